//! The file of a log: how it is opened, written and replaced.

use std::{
    fs::File,
    io::{self, ErrorKind, Seek, SeekFrom, Write},
    path::PathBuf,
};

use crate::{
    WalError,
    directory::{Directory, free_space},
    error::io_error,
    format,
    recovery::{self, ReadBack},
};

/// A log that will replace another one. See [`Wal::begin_new`](crate::Wal::begin_new).
#[derive(Debug)]
pub struct NewLog {
    pub(crate) log: LogFile,
    /// The bytes that are not written yet.
    chunk: Vec<u8>,
    /// The number of bytes that are written but not synced.
    unsynced: usize,
    /// Set while the file is written. It stays set if that fails.
    failed: bool,
    pub(crate) first_sequence: u64,
    path: PathBuf,
}

impl NewLog {
    pub(crate) fn begin(directory: &Directory, first_sequence: u64) -> Result<Self, WalError> {
        let log = LogFile { file: directory.create_new_log()?, bytes: 0, next_sequence: first_sequence };
        let chunk = format::file_header(first_sequence).to_vec();
        let path = directory.new_log.clone();
        Ok(Self { log, chunk, unsynced: 0, failed: false, first_sequence, path })
    }

    /// Reserves space for this many bytes, so that no other log on this disk takes it. Where the system cannot reserve
    /// space, this only checks that there is enough. [`LEFT_FREE`] bytes are left to the current logs: a node ends when
    /// it cannot append a vote to its log.
    ///
    /// # Errors
    ///
    /// [`WalError::Io`] if the disk does not have this much space. Do not use this log then. The old log is unchanged.
    pub fn reserve(&mut self, bytes: u64) -> Result<(), WalError> {
        let is_reserved = reserve(&self.log.file, bytes).map_err(|error| io_error("write", &self.path, error))?;
        let needed = if is_reserved { LEFT_FREE } else { bytes + LEFT_FREE };
        if free_space(&self.path).is_some_and(|free| free < needed) {
            let full = io::Error::new(
                ErrorKind::StorageFull,
                "not enough free space, because the rest of the disk is reserved for the logs in use",
            );
            return Err(io_error("write", &self.path, full));
        }
        Ok(())
    }

    /// Adds one record.
    ///
    /// # Errors
    ///
    /// - [`WalError::RecordTooLong`] if the record has more than [`MAX_RECORD`](crate::MAX_RECORD) bytes.
    /// - [`WalError::Io`] if the operating system reports an error, for example because the disk is full. Do not use
    ///   this log then. The old log is unchanged.
    pub fn push(&mut self, record: &[u8]) -> Result<(), WalError> {
        format::push_record(&mut self.chunk, self.log.next_sequence, record)?;
        self.log.next_sequence += 1;
        if CHUNK <= self.chunk.len() {
            // The new log is synced from time to time, because the current log is on the same disk. Otherwise, the next
            // sync of the current log would wait until all data of the new log is written.
            self.write(if SYNC_EVERY <= self.unsynced { File::sync_data } else { |_| Ok(()) })?;
        }
        Ok(())
    }

    /// The length of this log in bytes, including the records that are not written yet.
    #[must_use]
    pub const fn len_bytes(&self) -> u64 {
        self.log.bytes + self.chunk.len() as u64
    }

    /// Makes all records stable.
    ///
    /// # Errors
    ///
    /// The same as for [`push`](Self::push).
    pub fn sync(&mut self) -> Result<(), WalError> {
        // `fsync` makes the content and the metadata of the new file stable. It must come before the rename, because
        // the new name can reach the disk before the content of the file.
        self.write(File::sync_all)
    }

    /// Writes the chunk, and then calls `sync`.
    fn write(&mut self, sync: fn(&File) -> io::Result<()>) -> Result<(), WalError> {
        if self.failed {
            return Err(WalError::Poisoned { file: self.path.clone() });
        }
        self.failed = true;
        let written = self.log.write(&self.chunk).and_then(|()| sync(&self.log.file));
        written.map_err(|error| io_error("write", &self.path, error))?;
        self.unsynced = if SYNC_EVERY <= self.unsynced { 0 } else { self.unsynced + self.chunk.len() };
        self.chunk.clear();
        self.failed = false;
        Ok(())
    }
}

/// Reserves space for the first `bytes` bytes of a file, without changing its length. Returns false if the file system
/// cannot do this.
#[cfg(target_os = "linux")]
fn reserve(file: &File, bytes: u64) -> io::Result<bool> {
    use nix::fcntl::{FallocateFlags, fallocate};

    let Ok(length) = bytes.max(1).try_into() else { return Ok(false) };
    match fallocate(file, FallocateFlags::FALLOC_FL_KEEP_SIZE, 0, length).map_err(io::Error::from) {
        Err(error) if error.kind() == ErrorKind::StorageFull => Err(error),
        reserved => Ok(reserved.is_ok()),
    }
}

#[cfg(not(target_os = "linux"))]
fn reserve(_file: &File, _bytes: u64) -> io::Result<bool> {
    Ok(false)
}

/// The file of a log. All its bytes are stable, except in a new log that is being written, and after an error.
#[derive(Debug)]
pub(crate) struct LogFile {
    pub(crate) file: File,
    /// The length of the file in bytes.
    pub(crate) bytes: u64,
    /// The number of the next record. Records that are only in memory are already counted.
    pub(crate) next_sequence: u64,
}

impl LogFile {
    /// Reads a log, and makes its records stable. Returns the log and its records.
    pub(crate) fn reopen(directory: &Directory, mut file: File) -> Result<(Self, ReadBack), WalError> {
        let read = recovery::read_back(&mut file, &directory.log)?;
        read.check_length(directory.noted(), &directory.log)?;
        // The file of an interrupted checkpoint may occupy the space that is needed here.
        let clear = || {
            if let Err(error) = directory.remove_new_log() {
                tracing::warn!(%error, "cannot remove an unfinished copy of the log, so it stays on the disk");
            }
        };
        clear();
        if let Some(log) = Self::copy(directory, &read)? {
            return Ok((log, read));
        }
        clear();
        let (start, again) = read.from(directory.noted());
        let end = read.end;
        file.seek(SeekFrom::Start(start))
            .and_then(|_| again.into_iter().try_for_each(|piece| file.write_all(piece)))
            .and_then(|()| file.set_len(end))
            .and_then(|()| file.sync_all())
            .map_err(|error| io_error("write", &directory.log, error))?;
        Ok((Self { file, bytes: end, next_sequence: read.next_sequence }, read))
    }

    /// Replaces the log by a copy, in which the records have new numbers. The caller then writes a note with the new
    /// numbers. From then on, an old backup of the log is refused, because it ends before the note. Returns `None` if
    /// no copy can be written, usually because the disk has no room for it.
    fn copy(directory: &Directory, read: &ReadBack) -> Result<Option<Self>, WalError> {
        let bytes = read.end;
        if directory.free_space().is_some_and(|free| free < bytes + bytes / 4 + LEFT_FREE) {
            return Ok(None);
        }
        let Ok(mut new) = NewLog::begin(directory, read.next_sequence) else { return Ok(None) };
        if new.reserve(bytes).is_err()
            || read.records().try_for_each(|record| new.push(record)).and_then(|()| new.sync()).is_err()
        {
            return Ok(None);
        }
        directory.put_new_log_in_place()?;
        Ok(Some(new.log))
    }

    /// Creates the first log of a directory. It has no records.
    pub(crate) fn create(directory: &Directory) -> Result<(Self, ReadBack), WalError> {
        let mut new = NewLog::begin(directory, FIRST_SEQUENCE)?;
        new.sync()?;
        directory.put_new_log_in_place()?;
        Ok((new.log, ReadBack::nothing(FIRST_SEQUENCE)))
    }

    /// Writes a group of records at the end of the file, and makes them stable.
    pub(crate) fn append(&mut self, group: &[u8]) -> io::Result<()> {
        self.write(group)?;
        self.file.sync_data()
    }

    /// Frees the blocks of a log that was replaced, a few at a time. On many disks, all syncs wait while blocks are
    /// freed, about a millisecond for each megabyte. A file that still has a name, such as a hard link in a backup, is
    /// only closed.
    pub(crate) fn free_slowly(self) {
        #[cfg(unix)]
        if self.file.metadata().is_ok_and(|file| std::os::unix::fs::MetadataExt::nlink(&file) == 0) {
            for pieces in (1..self.bytes / FREED).rev() {
                let start = std::time::Instant::now();
                _ = self.file.set_len(pieces * FREED); // closing the file frees the rest
                // With this pause, the syncs of the current log have the disk for most of the time.
                std::thread::sleep(8 * start.elapsed());
            }
        }
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all(bytes)?;
        self.bytes += bytes.len() as u64;
        Ok(())
    }
}

/// The number of the first record. It is not 0: a file system returns zeros for blocks that were never written, and
/// these must not look like a record.
const FIRST_SEQUENCE: u64 = 1;

/// A new log is written in pieces of about this size, in bytes.
const CHUNK: usize = 1 << 16;
/// A new log is synced when about this many of its bytes wait for a sync.
const SYNC_EVERY: usize = 512 << 10;
/// An old log is freed in pieces of this size, in bytes.
#[cfg(unix)]
const FREED: u64 = 256 << 10;
/// A new log leaves this many bytes of the disk to the current logs: see [`NewLog::reserve`].
pub const LEFT_FREE: u64 = 4 << 20;
