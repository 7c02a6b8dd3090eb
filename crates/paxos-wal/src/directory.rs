//! The directory of a log: its lock, its files, and its free space.

use std::{
    fs::{self, File, TryLockError},
    io::{self, ErrorKind, Read, Seek, Write},
    path::{Path, PathBuf},
};

use crate::{WalError, create_directory, error::io_error, note::Note, private_file, sync_directory};

/// A locked directory. Dropping this value unlocks it.
#[derive(Debug)]
pub(crate) struct Directory {
    path: PathBuf,
    pub(crate) log: PathBuf,
    pub(crate) new_log: PathBuf,
    lock: File,
    lock_path: PathBuf,
    /// The note in the lock file. It follows the text that marks the directory as used.
    note: Note,
}

impl Directory {
    /// Creates the directory if necessary, and locks it. The operating system unlocks it when the process ends, even
    /// after a crash. The file `lock` then remains, which does not mean that the directory is locked.
    pub(crate) fn lock(path: &Path) -> Result<Self, WalError> {
        create_directory(path).map_err(|error| io_error("create", path, error))?;
        let lock_path = path.join("lock");
        // Do not truncate the file. It shows whether the directory was used: see `mark_as_used`.
        let lock = private_file().read(true).write(true).create(true).truncate(false).open(&lock_path);
        let lock = lock.map_err(|error| io_error("open", &lock_path, error))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(WalError::InUse { directory: PathBuf::from(path) }),
            Err(TryLockError::Error(error)) => return Err(io_error("lock", &lock_path, error)),
        }
        let note = Note::read(&lock, USED.len() as u64).map_err(|error| io_error("read", &lock_path, error))?;
        let (log, new_log) = (path.join("wal"), path.join("wal.new"));
        Ok(Self { path: PathBuf::from(path), log, new_log, lock, lock_path, note })
    }

    /// Opens the log. Returns `None` if the directory has never contained one.
    pub(crate) fn open_log(&self) -> Result<Option<File>, WalError> {
        match File::options().read(true).write(true).open(&self.log) {
            Ok(file) => Ok(Some(file)),
            Err(error) if error.kind() != ErrorKind::NotFound => Err(io_error("open", &self.log, error)),
            Err(_) if self.was_used()? => Err(WalError::Missing { file: self.log.clone() }),
            Err(_) => Ok(None),
        }
    }

    /// Creates an empty `wal.new`. It replaces a file that an interrupted checkpoint may have left.
    pub(crate) fn create_new_log(&self) -> Result<File, WalError> {
        self.remove_new_log()?;
        let new = private_file().append(true).create_new(true).open(&self.new_log);
        new.map_err(|error| io_error("create", &self.new_log, error))
    }

    /// Removes the file that an interrupted checkpoint may have left, because it can be large.
    pub(crate) fn remove_new_log(&self) -> Result<(), WalError> {
        match fs::remove_file(&self.new_log) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(io_error("remove", &self.new_log, error)),
            _ => Ok(()),
        }
    }

    /// The free space on this disk in bytes. `None` if it is unknown.
    pub(crate) fn free_space(&self) -> Option<u64> {
        free_space(&self.path)
    }

    /// Renames `wal.new` to `wal`, which replaces the old log in one step, and makes the name stable.
    pub(crate) fn put_new_log_in_place(&self) -> Result<(), WalError> {
        fs::rename(&self.new_log, &self.log)
            .and_then(|()| sync_directory(&self.path))
            .map_err(|error| io_error("replace", &self.log, error))
    }

    /// Marks the lock file to show that the directory contains a log. If the log is lost later, the directory does not
    /// look like a new one. Call this after the log has its name. The first call also makes the name of the directory
    /// stable.
    pub(crate) fn mark_as_used(&self) -> Result<(), WalError> {
        self.mark().map_err(|error| io_error("write", &self.lock_path, error))
    }

    fn mark(&self) -> io::Result<()> {
        let (mut lock, mut first) = (&self.lock, [0]);
        lock.rewind()?;
        // Some directories have zeros in the place of the text.
        if lock.read(&mut first)? == 1 && first != [0] {
            return Ok(());
        }
        self.keep_names_above()?;
        lock.rewind()?;
        lock.write_all(USED)?;
        lock.sync_all()
    }

    /// The sequence number that the next record must have at least. See `note.rs`.
    pub(crate) fn noted(&self) -> u64 {
        self.note.next_sequence()
    }

    /// Notes that all records below this number are stable.
    pub(crate) fn note(&mut self, next_sequence: u64) -> Result<(), WalError> {
        self.note.write(&self.lock, next_sequence).map_err(|error| io_error("write", &self.lock_path, error))
    }

    /// Syncs all parent directories, because each of them can be new: this process may have created them, or an earlier
    /// process that crashed before it could sync them.
    fn keep_names_above(&self) -> io::Result<()> {
        for above in fs::canonicalize(&self.path)?.ancestors().skip(1) {
            match sync_directory(above) {
                // A process without access to a directory has not created it.
                Err(error) if error.kind() == ErrorKind::PermissionDenied => {}
                synced => synced?,
            }
        }
        Ok(())
    }

    fn was_used(&self) -> Result<bool, WalError> {
        let lock = self.lock.metadata().map_err(|error| io_error("read", &self.lock_path, error))?;
        Ok(0 < lock.len())
    }
}

impl Drop for Directory {
    /// Unlocks the directory explicitly. Closing the file would unlock it only after all copies of its descriptor are
    /// closed. A child process that is just being started has such a copy, and would keep the directory locked for a
    /// moment.
    fn drop(&mut self) {
        if let Err(error) = self.lock.unlock() {
            tracing::warn!(
                file = %self.lock_path.display(), %error,
                "cannot unlock the file. The lock will be released when the process exits"
            );
        }
    }
}

/// The free space in bytes on the disk with this file or directory. `None` if it is unknown.
#[cfg(unix)]
pub(crate) fn free_space(path: &Path) -> Option<u64> {
    let disk = nix::sys::statvfs::statvfs(path).ok()?;
    // Some file systems do not report their size.
    (0 < disk.blocks()).then(|| (disk.blocks_available() as u64).saturating_mul(disk.fragment_size() as u64))
}

#[cfg(not(unix))]
pub(crate) fn free_space(_path: &Path) -> Option<u64> {
    None
}

/// The start of the lock file. This text must not change, because every version finds the note right after it.
pub(crate) const USED: &[u8] = b"This directory holds a write-ahead log: its node has made promises.\n";
