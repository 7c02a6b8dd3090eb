//! Reads a log without modifying its directory, which may hold the last copy of the data or be on a read-only disk.

use std::{
    fs::{File, TryLockError},
    io::ErrorKind,
    path::Path,
};

use crate::{Wal, WalError, directory::USED_MARKER, error::io_error, note::LengthNote, recovery::read_back};

impl Wal {
    /// Reads the log in `dir` without writing anything. It passes the same records to `on_record` as
    /// [`open_with`](Self::open_with) would, and ignores a torn tail (an incomplete final write). The log can't be
    /// opened for writing while it is being read.
    ///
    /// # Errors
    ///
    /// If the log is in use, missing, corrupt or unreadable.
    pub fn read(dir: impl AsRef<Path>, on_record: impl FnMut(&[u8])) -> Result<(), WalError> {
        let lock_path = dir.as_ref().join("lock");
        let log_path = dir.as_ref().join("wal");
        let read_log = || {
            let mut file = File::open(&log_path).map_err(|error| io_error("open", &log_path, error))?;
            read_back(&mut file, &log_path)
        };

        let contents = match File::open(&lock_path) {
            // Without a lock file, there is no lock to take and no length note (the log's high-water mark) to check.
            Err(error) if error.kind() == ErrorKind::NotFound => read_log()?,
            Err(error) => return Err(io_error("open", &lock_path, error)),
            Ok(lock_file) => {
                lock_file.try_lock_shared().map_err(|error| match error {
                    TryLockError::WouldBlock => WalError::InUse { directory: dir.as_ref().to_owned() },
                    TryLockError::Error(error) => io_error("lock", &lock_path, error),
                })?;

                // Don't return an error before the lock is released. `Directory::drop` explains why closing the file
                // isn't enough.
                let note_result = LengthNote::read(&lock_file, USED_MARKER.len() as u64);
                let log_result = read_log();
                let _ = lock_file.unlock();

                let length_note = note_result.map_err(|error| io_error("read", &lock_path, error))?;
                let contents = log_result?;
                contents.check_not_truncated(length_note.next_sequence(), &log_path)?;
                contents
            }
        };

        contents.drain_records(on_record);
        Ok(())
    }
}
