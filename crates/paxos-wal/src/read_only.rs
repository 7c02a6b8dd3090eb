//! Reads a log without changing its directory, which may be the last copy of the data, or on a read-only disk.

use std::{
    fs::{File, TryLockError},
    io::ErrorKind,
    path::Path,
};

use crate::{Wal, WalError, directory::USED, error::io_error, note::Note, recovery::read_back};

impl Wal {
    /// Passes the same records to `each` as [`open_with`](Self::open_with), but writes nothing. An incomplete end is
    /// ignored. The log cannot be opened while it is read.
    ///
    /// # Errors
    ///
    /// If the log is open, missing or damaged, or cannot be read.
    pub fn read(dir: impl AsRef<Path>, each: impl FnMut(&[u8])) -> Result<(), WalError> {
        let (lock_path, log) = (dir.as_ref().join("lock"), dir.as_ref().join("wal"));
        let read_log = || read_back(&mut File::open(&log).map_err(|error| io_error("open", &log, error))?, &log);
        let read = match File::open(&lock_path) {
            Err(error) if error.kind() == ErrorKind::NotFound => read_log()?,
            Err(error) => return Err(io_error("open", &lock_path, error)),
            Ok(lock) => {
                lock.try_lock_shared().map_err(|error| match error {
                    TryLockError::WouldBlock => WalError::InUse { directory: dir.as_ref().to_owned() },
                    TryLockError::Error(error) => io_error("lock", &lock_path, error),
                })?;
                let (note, read) = (Note::read(&lock, USED.len() as u64), read_log());
                let _ = lock.unlock(); // `Directory::drop` explains why closing is not enough
                let (note, read) = (note.map_err(|error| io_error("read", &lock_path, error))?, read?);
                read.check_length(note.next_sequence(), &log)?;
                read
            }
        };
        read.pass_to(each);
        Ok(())
    }
}
