//! Creates a backup file in steps, so that a save that fails or is abandoned leaves no file behind.

use std::{
    fs,
    hash::{BuildHasher, RandomState},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use paxos_wal::{private_file, sync_directory};

use super::error::BackupError;

/// A backup file that is deleted when this value is dropped, unless [`keep`](Self::keep) is called.
pub(crate) struct UnfinishedFile {
    target: PathBuf,
    /// The file's current name, which is a temporary one at first.
    path: Option<PathBuf>,
}

impl UnfinishedFile {
    /// Writes and syncs `contents` under a temporary name next to `target`.
    pub(super) fn write(contents: &[u8], target: &Path) -> Result<Self, BackupError> {
        let to_backup_error = |error| BackupError::from_write_error(target, error);
        let mut path = target.as_os_str().to_owned();
        path.push(format!(".unfinished-{:x}", RandomState::new().hash_one(0)));

        let mut file = private_file().write(true).create_new(true).open(&path).map_err(to_backup_error)?;
        let unfinished = Self { target: target.to_owned(), path: Some(path.into()) };
        file.write_all(contents).and_then(|()| file.sync_all()).map_err(to_backup_error)?;
        Ok(unfinished)
    }

    /// Gives the file its final name, which [`sync_parent`] then has to make durable.
    pub(crate) fn publish(self) -> Result<Self, BackupError> {
        let path = self.path.as_ref().expect("only `keep` takes the path");

        // Unlike a rename, a hard link never replaces an existing file. The rename is a fallback for file systems
        // without hard links.
        let result = fs::hard_link(path, &self.target).or_else(|_| match self.target.symlink_metadata() {
            Ok(_) => Err(io::ErrorKind::AlreadyExists.into()),
            Err(_) => fs::rename(path, &self.target),
        });
        result.map_err(|error| BackupError::from_write_error(&self.target, error))?;

        Ok(Self { target: self.target.clone(), path: Some(self.target.clone()) })
    }

    pub(crate) fn keep(mut self) {
        self.path = None;
    }
}

impl Drop for UnfinishedFile {
    fn drop(&mut self) {
        if let Some(path) = &self.path {
            let _ = fs::remove_file(path); // it may have been renamed
        }
    }
}

/// Syncs the directory that contains `file`.
pub(crate) fn sync_parent(file: &Path) -> Result<(), BackupError> {
    // The parent of a bare file name is an empty path.
    let directory = file.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    sync_directory(directory).map_err(|error| BackupError::from_write_error(file, error))
}
