//! Saves a file under a name that the program has picked. The user didn't ask for that name, so an existing file must
//! not be overwritten.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

/// Writes `bytes` to `preferred`, and returns the path that was used. If a file with different contents already has
/// that name, the next free one is used instead, such as `M2-2.script`.
pub(crate) fn save_without_overwriting(preferred: &Path, bytes: &[u8]) -> io::Result<PathBuf> {
    let mut path = preferred.to_owned();
    let mut number = 1;

    loop {
        match File::create_new(&path) {
            Ok(mut file) => return file.write_all(bytes).map(|()| path),
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            Err(_) if has_contents(&path, bytes) => return Ok(path),
            Err(_) => {}
        }

        number += 1;
        path = numbered(preferred, number);
    }
}

/// Whether `path` is a regular file that contains exactly `bytes`. A pipe or a file of another length is never read.
fn has_contents(path: &Path, bytes: &[u8]) -> bool {
    let could_match = fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() == bytes.len() as u64);
    could_match && fs::read(path).is_ok_and(|contents| contents == bytes)
}

/// Inserts `-NUMBER` before the extension of `path`.
fn numbered(path: &Path, number: u64) -> PathBuf {
    let mut name = path.file_stem().unwrap_or_default().to_owned();
    name.push(format!("-{number}"));
    if let Some(extension) = path.extension() {
        name.push(".");
        name.push(extension);
    }
    path.with_file_name(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn saving_never_overwrites_different_contents() {
        let directory = tempfile::tempdir().unwrap();
        let preferred = directory.path().join("M2.script");

        let texts = ["one", "one", "two", "one", "two"];
        let paths = texts.map(|text| save_without_overwriting(&preferred, text.as_bytes()).unwrap());

        let names = ["M2.script", "M2.script", "M2-2.script", "M2.script", "M2-2.script"];
        assert_eq!(paths, names.map(|name| directory.path().join(name)));
    }
}
