//! Opens, writes and replaces the log file.
//!
//! [`LogFile`] is an open file, and [`NewLog`] builds the replacement that is later renamed over it. The *length note*
//! mentioned below is a high-water mark in the lock file: all records below it are known to be durable.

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
    recovery::{self, LogContents},
};

/// A log that is being written to replace the current one. See [`Wal::begin_new`](crate::Wal::begin_new).
#[derive(Debug)]
pub struct NewLog {
    pub(crate) log: LogFile,
    /// Bytes that haven't been written to the file yet.
    buffer: Vec<u8>,
    /// The number of bytes written since the last periodic sync. See [`push`](Self::push).
    unsynced_bytes: usize,
    /// Whether a write has failed, which makes this log unusable. It is set before each write and cleared on success.
    poisoned: bool,
    pub(crate) first_sequence: u64,
    path: PathBuf,
}

impl NewLog {
    /// Creates `wal.new` and buffers its file header.
    pub(crate) fn create(directory: &Directory, first_sequence: u64) -> Result<Self, WalError> {
        let log = LogFile { file: directory.create_new_log()?, length: 0, next_sequence: first_sequence };
        let buffer = format::encode_file_header(first_sequence).to_vec();
        let path = directory.new_log_path.clone();
        Ok(Self { log, buffer, unsynced_bytes: 0, poisoned: false, first_sequence, path })
    }

    /// Reserves `byte_count` bytes of disk space, so that no other log on the same disk can take them. If the system
    /// can't reserve space, this only checks that enough is free. Another [`LEFT_FREE`] bytes must remain for the logs
    /// in use, because a node stops if it can't append a vote to its log.
    ///
    /// # Errors
    ///
    /// [`WalError::Io`] if the disk doesn't have enough space. In that case, stop using this log. The old log is
    /// unaffected.
    pub fn reserve(&mut self, byte_count: u64) -> Result<(), WalError> {
        let is_reserved =
            try_preallocate(&self.log.file, byte_count).map_err(|error| io_error("write", &self.path, error))?;

        let required_bytes = if is_reserved { LEFT_FREE } else { byte_count + LEFT_FREE };
        if free_space(&self.path).is_some_and(|free_bytes| free_bytes < required_bytes) {
            let error = io::Error::new(
                ErrorKind::StorageFull,
                "not enough free space, because the rest of the disk is reserved for the logs in use",
            );
            return Err(io_error("write", &self.path, error));
        }
        Ok(())
    }

    /// Appends one record.
    ///
    /// # Errors
    ///
    /// - [`WalError::RecordTooLong`] if the record is longer than [`MAX_RECORD`](crate::MAX_RECORD) bytes.
    /// - [`WalError::Io`] if the operating system reports an error, for example because the disk is full. In that case,
    ///   stop using this log. The old log is unaffected.
    /// - [`WalError::Poisoned`] if the buffer has to be written after an earlier write has failed.
    pub fn push(&mut self, record: &[u8]) -> Result<(), WalError> {
        format::encode_record(&mut self.buffer, self.log.next_sequence, record)?;
        self.log.next_sequence += 1;

        if self.buffer.len() >= FLUSH_THRESHOLD_BYTES {
            // Sync the new log periodically, because it shares a disk with the current log. Otherwise the current log's
            // next sync would have to wait until all of the new log's data had been written.
            let is_sync_due = self.unsynced_bytes >= SYNC_THRESHOLD_BYTES;
            self.flush(if is_sync_due { File::sync_data } else { |_| Ok(()) })?;
        }
        Ok(())
    }

    /// Returns the length of this log in bytes, including records that are still buffered.
    #[must_use]
    pub const fn len_bytes(&self) -> u64 {
        self.log.length + self.buffer.len() as u64
    }

    /// Writes any buffered records and makes the whole log durable.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`push`](Self::push).
    pub fn sync(&mut self) -> Result<(), WalError> {
        // `fsync` makes the new file's contents and metadata durable. It must precede the rename, or the new name could
        // reach the disk before the contents do.
        self.flush(File::sync_all)
    }

    /// Writes the buffer to the file and then calls `sync_file`, which decides how the file is synced, if at all.
    fn flush(&mut self, sync_file: fn(&File) -> io::Result<()>) -> Result<(), WalError> {
        if self.poisoned {
            return Err(WalError::Poisoned { file: self.path.clone() });
        }

        self.poisoned = true;
        let result = self.log.write(&self.buffer).and_then(|()| sync_file(&self.log.file));
        result.map_err(|error| io_error("write", &self.path, error))?;

        // If the threshold had been reached, the caller requested a sync, so start counting again.
        self.unsynced_bytes =
            if self.unsynced_bytes >= SYNC_THRESHOLD_BYTES { 0 } else { self.unsynced_bytes + self.buffer.len() };
        self.buffer.clear();
        self.poisoned = false;
        Ok(())
    }
}

/// Reserves disk space for the first `bytes` bytes of a file without changing its length. Returns false if the file
/// system doesn't support this.
#[cfg(target_os = "linux")]
fn try_preallocate(file: &File, bytes: u64) -> io::Result<bool> {
    use nix::fcntl::{FallocateFlags, fallocate};

    let Ok(length) = bytes.max(1).try_into() else { return Ok(false) };
    match fallocate(file, FallocateFlags::FALLOC_FL_KEEP_SIZE, 0, length).map_err(io::Error::from) {
        Err(error) if error.kind() == ErrorKind::StorageFull => Err(error),
        result => Ok(result.is_ok()),
    }
}

#[cfg(not(target_os = "linux"))]
fn try_preallocate(_file: &File, _bytes: u64) -> io::Result<bool> {
    Ok(false)
}

/// An open log file. All of its bytes are durable, except while it is being written as a new log or after an error.
#[derive(Debug)]
pub(crate) struct LogFile {
    pub(crate) file: File,
    /// The length of the file in bytes.
    pub(crate) length: u64,
    /// The sequence number of the next record. Records that are still only in memory already have their numbers.
    pub(crate) next_sequence: u64,
}

impl LogFile {
    /// Recovers an existing log and rewrites its records, because the previous process may have written them without
    /// syncing (see `wal.rs`). Returns the log and its contents.
    pub(crate) fn reopen(directory: &Directory, mut file: File) -> Result<(Self, LogContents), WalError> {
        let contents = recovery::read_back(&mut file, &directory.log_path)?;
        contents.check_not_truncated(directory.noted_sequence(), &directory.log_path)?;

        // A file left by an interrupted checkpoint may be taking up the space that the copy needs.
        let remove_unfinished_copy = || {
            if let Err(error) = directory.remove_new_log() {
                tracing::warn!(%error, "cannot remove an unfinished copy of the log, so it stays on the disk");
            }
        };
        remove_unfinished_copy();
        if let Some(log) = Self::write_copy(directory, &contents) {
            directory.put_new_log_in_place(&mut Some(file))?;
            return Ok((log, contents));
        }

        // No copy could be written, so rewrite in place the records that the length note doesn't cover.
        remove_unfinished_copy();
        let (start_offset, chunks) = contents.bytes_from(directory.noted_sequence());
        let end_offset = contents.end_offset;
        file.seek(SeekFrom::Start(start_offset))
            .and_then(|_| chunks.into_iter().try_for_each(|chunk| file.write_all(chunk)))
            .and_then(|()| file.set_len(end_offset))
            .and_then(|()| file.sync_all())
            .map_err(|error| io_error("write", &directory.log_path, error))?;
        Ok((Self { file, length: end_offset, next_sequence: contents.next_sequence }, contents))
    }

    /// Writes a copy of the log to `wal.new`, with new sequence numbers. Once the caller has installed it and updated
    /// the length note, an old backup of the log is rejected, because its numbers end before the noted one. Returns
    /// `None` if the copy can't be written, usually for lack of disk space.
    fn write_copy(directory: &Directory, contents: &LogContents) -> Option<Self> {
        let length = contents.end_offset;
        let required_bytes = length + length / 4 + LEFT_FREE; // the copy, with a margin of 25%
        if directory.free_space().is_some_and(|free_bytes| free_bytes < required_bytes) {
            return None;
        }

        let mut new_log = NewLog::create(directory, contents.next_sequence).ok()?;
        new_log.reserve(length).ok()?;
        contents.records().try_for_each(|record| new_log.push(record)).ok()?;
        new_log.sync().ok()?;
        Some(new_log.log)
    }

    /// Creates a directory's first log, which is empty.
    pub(crate) fn create(directory: &Directory) -> Result<Self, WalError> {
        let mut new_log = NewLog::create(directory, FIRST_SEQUENCE)?;
        new_log.sync()?;
        directory.put_new_log_in_place(&mut None::<File>)?;
        Ok(new_log.log)
    }

    /// Appends `group`, the encoded records that share one sync, to the file and makes it durable.
    pub(crate) fn append(&mut self, group: &[u8]) -> io::Result<()> {
        self.write(group)?;
        self.file.sync_data()
    }

    /// Gradually frees the disk blocks of a log that has been replaced. On many disks, freeing blocks stalls all syncs
    /// for about a millisecond per megabyte. If the file still has a name, such as a hard link in a backup, it is only
    /// closed.
    pub(crate) fn free_gradually(self) {
        #[cfg(unix)]
        if self.file.metadata().is_ok_and(|metadata| std::os::unix::fs::MetadataExt::nlink(&metadata) == 0) {
            for remaining_steps in (1..self.length / TRUNCATION_STEP_BYTES).rev() {
                let start = std::time::Instant::now();
                _ = self.file.set_len(remaining_steps * TRUNCATION_STEP_BYTES); // closing the file frees the rest
                // Sleep so that the current log's syncs have the disk to themselves most of the time.
                std::thread::sleep(TRUNCATION_SLEEP_FACTOR * start.elapsed());
            }
        }
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all(bytes)?;
        self.length += bytes.len() as u64;
        Ok(())
    }
}

/// The sequence number of a directory's first record. It isn't 0, because a file system returns zeros for blocks that
/// were never written, and those must not look like a record.
const FIRST_SEQUENCE: u64 = 1;

/// A new log's buffer is written to the file once it holds this many bytes.
const FLUSH_THRESHOLD_BYTES: usize = 1 << 16;

/// A new log is synced once roughly this many of its bytes are unsynced.
const SYNC_THRESHOLD_BYTES: usize = 512 << 10;

/// A replaced log is freed by truncating this many bytes at a time.
#[cfg(unix)]
const TRUNCATION_STEP_BYTES: u64 = 256 << 10;

/// After each truncation, the thread sleeps this many times as long as the truncation took.
#[cfg(unix)]
const TRUNCATION_SLEEP_FACTOR: u32 = 8;

/// The disk space in bytes that a new log must leave free for the logs in use. See [`NewLog::reserve`].
pub const LEFT_FREE: u64 = 4 << 20;
