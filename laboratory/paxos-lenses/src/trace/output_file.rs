//! Writes the output file of `paxos trace`, which can contain a store's values.
//!
//! The output goes to a temporary file that is renamed once it is complete. A failure therefore leaves an existing file
//! unchanged, and someone who has already opened that file can't read the new contents.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::{self, Path, PathBuf},
};

use anyhow::Context as _;
use tempfile::NamedTempFile;

/// Writes `contents` to `path`. If `is_private` is set, only the owner can read the file. Otherwise, an existing file
/// keeps its permissions. Devices, pipes and open file descriptors are written to directly.
pub(super) fn write(path: &Path, contents: &[u8], is_private: bool) -> anyhow::Result<()> {
    let result = regular_file_at(path).and_then(|regular_file| match regular_file {
        Some(file) => replace(&file, contents, is_private),
        None => File::options().append(true).open(path)?.write_all(contents),
    });
    result.with_context(|| format!("cannot write {}", path.display()))
}

/// Follows symbolic links to the regular file that `path` names, which doesn't have to exist yet. Returns `None` if it
/// names anything else.
fn regular_file_at(path: &Path) -> io::Result<Option<PathBuf>> {
    match fs::metadata(path) {
        Ok(metadata) if !metadata.is_file() => return Ok(None),
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error), // such as a cycle of links
        _ => {}
    }

    let mut path = path::absolute(path)?;
    loop {
        // `/dev/stdout` leads to a file descriptor. Even if that refers to a regular file, the file must stay in place.
        let directory = path.parent().unwrap_or(&path).canonicalize()?;
        if directory == Path::new("/dev/fd") || directory.starts_with("/proc") {
            return Ok(None);
        }

        match fs::read_link(&path) {
            Ok(target) => path = directory.join(target),
            Err(_) => return Ok(Some(path)),
        }
    }
}

/// Atomically creates or replaces the regular file at the absolute `path`.
fn replace(path: &Path, contents: &[u8], is_private: bool) -> io::Result<()> {
    let directory = path.parent().unwrap_or(path);
    let old_file = fs::metadata(path).ok();

    // A `NamedTempFile` is private from the start, whereas `File::create_new` uses the default permissions.
    let mut new_file = if is_private || old_file.is_some() {
        NamedTempFile::new_in(directory)?
    } else {
        tempfile::Builder::new().make_in(directory, |path| File::create_new(path))?
    };
    if let Some(old_file) = old_file
        && !is_private
    {
        new_file.as_file().set_permissions(old_file.permissions())?;
    }

    new_file.as_file_mut().write_all(contents)?;
    new_file.as_file().sync_all()?;
    new_file.persist(path)?;
    Ok(())
}
