//! Manages the directory that holds a log: locks it, creates and renames its files, and reports its free space.
//!
//! The directory contains the log (`wal`), possibly an unfinished replacement for it (`wal.new`), and the file `lock`.
//! Besides being locked, that file stores a marker that shows that the directory has been used, and the *length note*,
//! which records how far the log is known to reach so that a truncated log is detected (see `note.rs`).

use std::{
    fs::{self, File, TryLockError},
    io::{self, ErrorKind, Read, Seek, Write},
    path::{Path, PathBuf},
};

use crate::{WalError, error::io_error, note::LengthNote, private_file, sync_directory};

/// A log directory that this process has locked. Dropping this value releases the lock.
#[derive(Debug)]
pub(crate) struct Directory {
    path: PathBuf,
    pub(crate) log_path: PathBuf,
    /// The path of `wal.new`, where a replacement log is written.
    pub(crate) new_log_path: PathBuf,
    lock_file: File,
    lock_path: PathBuf,
    /// The length note, which is stored in the lock file right after [`USED_MARKER`].
    length_note: LengthNote,
}

impl Directory {
    /// Whether `path` contains a log or a lock file.
    pub(crate) fn has_files(path: &Path) -> Result<bool, WalError> {
        let exists = |name| path.join(name).try_exists().map_err(|error| io_error("open", path, error));
        Ok(exists("wal")? || exists("lock")?)
    }

    /// Locks an existing directory. The operating system releases the lock when the process exits, even after a crash.
    /// The `lock` file stays behind, so its existence doesn't mean that the directory is locked.
    pub(crate) fn lock(path: &Path) -> Result<Self, WalError> {
        let lock_path = path.join("lock");
        // Don't truncate the file, because its contents show whether the directory has been used. See `mark_as_used`.
        let open_result = private_file().read(true).write(true).create(true).truncate(false).open(&lock_path);
        let lock_file = open_result.map_err(|error| io_error("open", &lock_path, error))?;
        match lock_file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(WalError::InUse { directory: PathBuf::from(path) }),
            Err(TryLockError::Error(error)) => return Err(io_error("lock", &lock_path, error)),
        }

        let length_note = LengthNote::read(&lock_file, USED_MARKER.len() as u64)
            .map_err(|error| io_error("read", &lock_path, error))?;
        let log_path = path.join("wal");
        let new_log_path = path.join("wal.new");
        Ok(Self { path: PathBuf::from(path), log_path, new_log_path, lock_file, lock_path, length_note })
    }

    /// Opens the log file. Returns `None` if the directory has never contained a log, and [`WalError::Missing`] if it
    /// has but the file is gone.
    pub(crate) fn open_log(&self) -> Result<Option<File>, WalError> {
        match File::options().read(true).write(true).open(&self.log_path) {
            Ok(file) => Ok(Some(file)),
            Err(error) if error.kind() != ErrorKind::NotFound => Err(io_error("open", &self.log_path, error)),
            Err(_) if self.was_used()? => Err(WalError::Missing { file: self.log_path.clone() }),
            Err(_) => Ok(None),
        }
    }

    /// Creates an empty `wal.new`, replacing any file left by an interrupted checkpoint.
    pub(crate) fn create_new_log(&self) -> Result<File, WalError> {
        self.remove_new_log()?;
        let open_result = private_file().append(true).create_new(true).open(&self.new_log_path);
        open_result.map_err(|error| io_error("create", &self.new_log_path, error))
    }

    /// Removes `wal.new` if it exists. An interrupted checkpoint can leave a large file behind.
    pub(crate) fn remove_new_log(&self) -> Result<(), WalError> {
        match fs::remove_file(&self.new_log_path) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(io_error("remove", &self.new_log_path, error)),
            _ => Ok(()),
        }
    }

    /// Returns the free space on the directory's disk in bytes, or `None` if it is unknown.
    pub(crate) fn free_space(&self) -> Option<u64> {
        free_space(&self.path)
    }

    /// Atomically replaces the old log by renaming `wal.new` to `wal`, and makes the rename durable.
    ///
    /// `old_log` is the open log, if there is one. Some systems, such as Wine, can't rename over an open file, so it is
    /// closed if the first attempt fails. Otherwise it stays open, because closing it would free all of its blocks at
    /// once. The directory remains locked either way.
    pub(crate) fn put_new_log_in_place<Log>(&self, old_log: &mut Option<Log>) -> Result<(), WalError> {
        let mut result = fs::rename(&self.new_log_path, &self.log_path);
        if result.is_err() && old_log.is_some() {
            *old_log = None;
            result = fs::rename(&self.new_log_path, &self.log_path);
        }

        if let Err(error) = result {
            let help = "help: close any program that has this file open, such as a virus scanner or a backup tool, \
                        check that the directory is writable, and start again";
            return Err(io_error("replace", &self.log_path, io::Error::new(error.kind(), format!("{error}\n{help}"))));
        }
        sync_directory(&self.path).map_err(|error| io_error("replace", &self.log_path, error))
    }

    /// Writes a marker to the lock file to show that the directory contains a log. If the log is lost later, the marker
    /// keeps the directory from being mistaken for a new one. Call this only after the log has been renamed into place.
    /// The first call also makes the directory's own entry durable.
    pub(crate) fn mark_as_used(&self) -> Result<(), WalError> {
        self.write_marker_if_missing().map_err(|error| io_error("write", &self.lock_path, error))
    }

    fn write_marker_if_missing(&self) -> io::Result<()> {
        let mut lock_file = &self.lock_file;
        let mut first_byte = [0];
        lock_file.rewind()?;
        // The marker is present unless the file is empty or starts with a zero, which happens in older directories.
        let has_marker = lock_file.read(&mut first_byte)? == 1 && first_byte != [0];
        if has_marker {
            return Ok(());
        }

        self.sync_ancestors()?;
        lock_file.rewind()?;
        lock_file.write_all(USED_MARKER)?;
        lock_file.sync_all()
    }

    /// Returns the lower bound for the log's next sequence number, according to the length note. See `note.rs`.
    pub(crate) fn noted_sequence(&self) -> u64 {
        self.length_note.next_sequence()
    }

    /// Updates the length note to record that all records below `next_sequence` are durable.
    pub(crate) fn write_length_note(&mut self, next_sequence: u64) -> Result<(), WalError> {
        self.length_note
            .write(&self.lock_file, next_sequence)
            .map_err(|error| io_error("write", &self.lock_path, error))
    }

    /// Syncs the ancestor directories, because any of them may be new. They may have been created by this process, or
    /// by an earlier one that crashed before it could sync them.
    fn sync_ancestors(&self) -> io::Result<()> {
        for ancestor in ancestors_on_same_file_system(&self.path)? {
            match sync_directory(&ancestor) {
                // This process can't have created a directory that it can't access or write to, so skip it.
                Err(error) if matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem) => {}
                result => result?,
            }
        }
        Ok(())
    }

    /// Whether the directory has ever contained a log, in which case its lock file isn't empty.
    fn was_used(&self) -> Result<bool, WalError> {
        let metadata = self.lock_file.metadata().map_err(|error| io_error("read", &self.lock_path, error))?;
        Ok(metadata.len() > 0)
    }
}

impl Drop for Directory {
    /// Releases the lock explicitly. Closing the file would release it only once every copy of the file descriptor is
    /// closed. A child process briefly holds such a copy while it is being spawned, and would keep the directory
    /// locked.
    fn drop(&mut self) {
        if let Err(error) = self.lock_file.unlock() {
            tracing::warn!(
                file = %self.lock_path.display(), %error,
                "cannot unlock the file. The lock will be released when the process exits"
            );
        }
    }
}

/// Returns the ancestors of `path`, up to the root of its file system. A node can't have created the directories above
/// that, and they may be on a read-only volume, as `/` is on macOS.
#[cfg(unix)]
pub(crate) fn ancestors_on_same_file_system(path: &Path) -> io::Result<Vec<PathBuf>> {
    use std::os::unix::fs::MetadataExt;

    let device = fs::metadata(path)?.dev();
    let mut ancestors = Vec::new();
    for ancestor in fs::canonicalize(path)?.ancestors().skip(1) {
        if fs::metadata(ancestor)?.dev() != device {
            break;
        }
        ancestors.push(ancestor.to_owned());
    }
    Ok(ancestors)
}

/// Returns no ancestors, because only Unix can sync a directory.
#[cfg(not(unix))]
fn ancestors_on_same_file_system(_path: &Path) -> io::Result<Vec<PathBuf>> {
    Ok(Vec::new())
}

/// Returns the free space in bytes on the disk that holds `path`, or `None` if it is unknown.
#[cfg(unix)]
pub(crate) fn free_space(path: &Path) -> Option<u64> {
    let stats = nix::sys::statvfs::statvfs(path).ok()?;
    // Some file systems do not report their size.
    (stats.blocks() > 0).then(|| (stats.blocks_available() as u64).saturating_mul(stats.fragment_size() as u64))
}

#[cfg(not(unix))]
pub(crate) fn free_space(_path: &Path) -> Option<u64> {
    None
}

/// The text at the start of the lock file, which marks the directory as used. It must not change, because every version
/// expects the length note right after it.
pub(crate) const USED_MARKER: &[u8] = b"This directory holds a write-ahead log: its node has made promises.\n";
