//! The rule for files that hold a secret, which are the cluster key and TLS private keys: only the file's owner and its
//! group may read or write them. The group is allowed because service managers and container platforms use it to give
//! a service access to a file that root owns.

use std::{fs, path::Path};

/// Fails with a message for the user if other users can read or write `file`.
pub(super) fn check_private(file: &Path) -> Result<(), String> {
    let Some(mode) = regular_file_mode(file) else { return Ok(()) };
    let access = if mode & READABLE_BY_OTHERS != 0 {
        "read"
    } else if mode & WRITABLE_BY_OTHERS != 0 {
        "write"
    } else {
        return Ok(());
    };

    // The commands must work in any directory, and also if `file` is a link such as /dev/stdin.
    let target = fs::canonicalize(file).unwrap_or_else(|_| file.to_owned());
    let original = shell_word(&target.to_string_lossy());
    let copy = shell_word(&format!("private-{}", target.file_name().unwrap_or_default().display()));
    Err(format!(
        "cannot use the key file {}, because every user can {access} it (mode {mode:03o})\n\
         help: run `chmod o-rwx {original}`\n\
         help: if that fails or has no effect, as on a read-only file system or a Windows drive under WSL, run \
         `(umask 077; cp -i {original} ~/{copy})` and give the copy's path in your options or configuration file\n\
         help: if the file is a mounted secret, set its mode where it is mounted, as with `defaultMode: 0440` in \
         Kubernetes",
        file.display()
    ))
}

/// Returns the permission bits of a regular file. Other files, such as pipes, don't store what is read from them.
#[cfg(unix)]
fn regular_file_mode(file: &Path) -> Option<u32> {
    use std::os::unix::fs::MetadataExt as _;

    let metadata = fs::metadata(file).ok()?;
    metadata.is_file().then(|| metadata.mode() & 0o777)
}

/// Only Unix has permission bits.
#[cfg(not(unix))]
const fn regular_file_mode(_: &Path) -> Option<u32> {
    None
}

/// Quotes `path` if a Unix shell requires it.
fn shell_word(path: &str) -> String {
    let is_plain = path.chars().all(|character| character.is_ascii_alphanumeric() || "/._-".contains(character));
    if is_plain { path.to_owned() } else { format!("'{}'", path.replace('\'', r"'\''")) }
}

const READABLE_BY_OTHERS: u32 = 0o004;
const WRITABLE_BY_OTHERS: u32 = 0o002;
