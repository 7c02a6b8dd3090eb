//! The operations on an open log: append, sync and replace.
//!
//! Bytes reach the log in three ways:
//!
//! - [`Wal::sync`] appends a group of records to the file.
//! - A checkpoint writes a *whole new log* alongside the old one, syncs it and renames it over the old one, so the
//!   directory holds a complete log at all times.
//! - Opening a log rewrites the recovered records in the same way. If there is no disk space for a second log, the most
//!   recent records are rewritten in place instead.
//!
//! Rewriting the log on opening is what makes it safe to rely on the recovered records. After a process crashes,
//! records that it wrote but didn't sync are still in the page cache. The next process would read them and send replies
//! that depend on them, and a power failure could then erase them.
//!
//! Syncing again isn't enough. After a *failed* sync, "pages are always marked clean" on ext4, XFS and Btrfs, so the
//! next sync succeeds without writing anything (Rebello et al., *Can Applications Recover from fsync Failures?*, USENIX
//! ATC 2020). Both kinds of rewrite avoid this problem. A new file's pages have never been part of a failed sync. In
//! the old file, rewriting the same bytes marks their pages as dirty.
//!
//! The *length note* is a high-water mark in the file `lock`. The records below it are known to be on disk, so they
//! don't have to be rewritten in place, and a log that is missing any of them is rejected (see `note.rs`).

use std::{
    mem,
    path::{Path, PathBuf},
    thread,
};

use crate::{
    Recovered, TornTail, WalError, create_directory,
    directory::Directory,
    error::io_error,
    format,
    log_file::{LogFile, NewLog},
    note, recovery,
};

/// A write-ahead log that is open for writing. It is locked, so no other process can open it.
///
/// Dropping it doesn't sync, so any unsynced records are lost just as in a crash. Never send a reply that depends on an
/// unsynced record. Dropping does record how many records have been synced, so that the log won't open if it loses any
/// of them later.
#[derive(Debug)]
pub struct Wal {
    log: LogFile,
    /// The records appended since the last sync, encoded and ready to be written as one group. The buffer is reused.
    pending_group: Vec<u8>,
    /// Whether a write has failed. It is set before each write and cleared on success. See [`WalError::Poisoned`].
    poisoned: bool,
    /// All records below this sequence number are durable.
    synced_sequence: u64,
    /// The length of the file in bytes when the length note was last written.
    length_at_last_note: u64,
    /// The first sequence number of the most recently started replacement log. Each replacement gets a higher number
    /// than the one before.
    latest_new_log_sequence: u64,
    /// The locked directory. This must be the last field, because fields are dropped in order and the lock must outlive
    /// the file.
    directory: Directory,
}

impl Wal {
    /// Creates an empty log in `dir`, and the directory too if it doesn't exist. Call this only at a node's first
    /// start, and let the operator decide which start that is. A missing log doesn't show that a node is new, because
    /// its disk may be lost or not mounted.
    ///
    /// The directory stays locked until the [`Wal`] is dropped.
    ///
    /// # Errors
    ///
    /// - [`WalError::Exists`] if the directory contains a log, and [`WalError::Missing`] if it used to.
    /// - [`WalError::InUse`] if the log is open. The call doesn't wait for the lock.
    /// - [`WalError::Io`] if the operating system reports an error.
    pub fn create(dir: impl AsRef<Path>) -> Result<Self, WalError> {
        let dir = dir.as_ref();
        create_directory(dir).map_err(|error| io_error("create", dir, error))?;

        let directory = Directory::lock(dir)?;
        if directory.open_log()?.is_some() {
            return Err(WalError::Exists { directory: dir.to_owned() });
        }

        let log = LogFile::create(&directory)?;
        Self::start(directory, log)
    }

    /// Opens the log that an earlier run left in `dir`, and returns it with all of its records.
    ///
    /// When this returns, all the records are durable. Any torn tail (an incomplete final write) has been removed and
    /// is reported in [`Recovered::torn`]. The directory stays locked until the [`Wal`] is dropped.
    ///
    /// # Errors
    ///
    /// - [`WalError::NotFound`] if the directory doesn't exist or has never contained a log. Nothing has been created.
    /// - [`WalError::InUse`] if the log is already open. The call doesn't wait for the lock.
    /// - [`WalError::Corrupt`], [`WalError::Version`] or [`WalError::Missing`] if the log can't be trusted. Nothing on
    ///   disk has been changed.
    /// - [`WalError::Io`] if the operating system reports an error. The log still contains all of its records.
    pub fn open(dir: impl AsRef<Path>) -> Result<(Self, Recovered), WalError> {
        let mut records = Vec::new();
        let (wal, torn) = Self::open_with(dir, |record| records.push(record.to_vec()))?;
        Ok((wal, Recovered { records, torn }))
    }

    /// Like [`open`](Self::open), but passes each record to `on_record` in order instead of collecting them, which
    /// suits large logs. All the records are durable before `on_record` is first called. Also returns the torn tail
    /// that was removed, if any.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`open`](Self::open), without having called `on_record`.
    pub fn open_with(
        dir: impl AsRef<Path>,
        on_record: impl FnMut(&[u8]),
    ) -> Result<(Self, Option<TornTail>), WalError> {
        let dir = dir.as_ref();
        let not_found = || WalError::NotFound { directory: dir.to_owned() };
        // Check this first, because locking the directory creates a file in it.
        if !Directory::has_files(dir)? {
            return Err(not_found());
        }

        let directory = Directory::lock(dir)?;
        let file = directory.open_log()?.ok_or_else(not_found)?;
        let (log, contents) = LogFile::reopen(&directory, file)?;

        if let Some(torn) = contents.torn {
            let file = directory.log_path.display();
            tracing::warn!(
                %file, torn.offset, torn.bytes,
                "removed a torn tail from the log: the last write was incomplete and had not been synced"
            );
        }

        let wal = Self::start(directory, log)?;
        let torn = contents.torn;
        contents.drain_records(on_record);
        Ok((wal, torn))
    }

    /// Notes in the lock file that `log` exists and how long it is. All of its records must be durable.
    fn start(mut directory: Directory, log: LogFile) -> Result<Self, WalError> {
        directory.mark_as_used()?;
        directory.write_length_note(log.next_sequence)?;

        Ok(Self {
            synced_sequence: log.next_sequence,
            length_at_last_note: log.length,
            log,
            pending_group: Vec::new(),
            poisoned: false,
            latest_new_log_sequence: 0,
            directory,
        })
    }

    /// Appends one record, which stays in memory until the next [`sync`](Self::sync).
    ///
    /// This doesn't allocate once the internal buffer is large enough to hold the records between two syncs.
    ///
    /// # Errors
    ///
    /// - [`WalError::RecordTooLong`] if the record is longer than [`MAX_RECORD`](crate::MAX_RECORD) bytes. The record
    ///   isn't appended, and the log remains usable.
    /// - [`WalError::Poisoned`] after a failed write or sync.
    pub fn append(&mut self, record: &[u8]) -> Result<(), WalError> {
        self.check_not_poisoned()?;
        format::encode_record(&mut self.pending_group, self.log.next_sequence, record)?;
        self.log.next_sequence += 1;
        Ok(())
    }

    /// Makes all appended records durable with one write and one `fdatasync`, or does nothing if there are none. Once
    /// this returns `Ok`, it is safe to send the messages that depend on those records.
    ///
    /// It occasionally updates the length note in `lock` too, for example when the log has grown by a megabyte.
    ///
    /// # Errors
    ///
    /// [`WalError::Io`] if the write or the sync fails. Until the log is reopened, it is then unknown whether the
    /// records are on disk. Exit the process: every later call returns [`WalError::Poisoned`].
    pub fn sync(&mut self) -> Result<(), WalError> {
        self.check_not_poisoned()?;
        if self.pending_group.is_empty() {
            return Ok(());
        }

        self.poisoned = true;
        self.log.append(&self.pending_group).map_err(|error| io_error("append to", self.path(), error))?;
        self.synced_sequence = self.log.next_sequence;

        // If a record that ends with pages of zeros were corrupted later, it would look like a torn write. The length
        // note proves that it was durable (see `recovery.rs`).
        let trailing_zeros = self.pending_group.iter().rev().take_while(|byte| **byte == 0).count() as u64;
        let zeros_start = self.log.length - trailing_zeros;
        let ends_with_zero_page = zeros_start.next_multiple_of(recovery::PAGE_BYTES as u64) < self.log.length;
        let is_note_due = self.log.length >= self.length_at_last_note + note::UPDATE_INTERVAL_BYTES;
        if ends_with_zero_page || is_note_due {
            self.write_length_note()?;
        }

        self.poisoned = false;
        self.pending_group.clear();
        Ok(())
    }

    /// Atomically replaces the whole log with `records`. After a crash, the directory contains either the old log or
    /// the new one, never a mixture.
    ///
    /// Every appended record is replaced, even if it is unsynced, so replaying `records` must restore a state that
    /// reflects all of them. When this returns `Ok`, `records` are durable.
    ///
    /// # Errors
    ///
    /// - [`WalError::RecordTooLong`] if one of `records` is too long. The log is left unchanged.
    /// - [`WalError::Io`] if the operating system reports an error. If the new log can't be written, for example
    ///   because the disk is full, the old log is unchanged and remains usable. If the new log is written but can't
    ///   replace the old one, every later call returns [`WalError::Poisoned`].
    /// - [`WalError::Poisoned`] after a failed write or sync.
    pub fn checkpoint<'a>(&mut self, records: impl IntoIterator<Item = &'a [u8]>) -> Result<(), WalError> {
        self.check_not_poisoned()?;

        let mut new_log = self.create_new_log(self.log.next_sequence)?;
        let write_result =
            records.into_iter().try_for_each(|record| new_log.push(record)).and_then(|()| new_log.sync());
        if let Err(error) = write_result {
            self.abandon(new_log);
            return Err(error);
        }

        self.replace_by(new_log)
    }

    /// Starts a replacement log alongside this one, for a checkpoint that is written incrementally. The current log
    /// remains usable in the meantime. When the new log is complete, pass it to [`replace_by`](Self::replace_by).
    /// Calling this method invalidates any new log from an earlier call.
    ///
    /// # Errors
    ///
    /// - [`WalError::Io`] if the file can't be created. The current log is unchanged and remains usable.
    /// - [`WalError::Poisoned`] after a failed write or sync.
    pub fn begin_new(&mut self) -> Result<NewLog, WalError> {
        self.check_not_poisoned()?;
        self.create_new_log(self.log.next_sequence + RESERVED_SEQUENCE_NUMBERS)
    }

    /// Creates a replacement log whose first sequence number is at least `min_first_sequence`. The number also
    /// identifies the log, so it is higher than that of any earlier replacement.
    fn create_new_log(&mut self, min_first_sequence: u64) -> Result<NewLog, WalError> {
        self.latest_new_log_sequence = min_first_sequence.max(self.latest_new_log_sequence + 1);
        NewLog::create(&self.directory, self.latest_new_log_sequence)
    }

    /// Discards a new log without replacing the current one, and removes its file.
    pub fn abandon(&self, new_log: NewLog) {
        drop(new_log);
        if let Err(error) = self.directory.remove_new_log() {
            tracing::warn!(
                %error,
                "cannot remove an unfinished checkpoint. It stays on the disk until the log is reopened"
            );
        }
    }

    /// Atomically replaces this log with `new_log`. Replaying `new_log` must restore a state that reflects every record
    /// in this log, including unsynced ones. When this returns `Ok`, all the records in `new_log` are durable.
    ///
    /// # Errors
    ///
    /// [`WalError::Io`] if the operating system reports an error. Every later call then returns [`WalError::Poisoned`].
    ///
    /// # Panics
    ///
    /// If [`begin_new`](Self::begin_new) or [`checkpoint`](Self::checkpoint) has started another log since `new_log`.
    pub fn replace_by(&mut self, mut new_log: NewLog) -> Result<(), WalError> {
        self.check_not_poisoned()?;
        assert!(
            new_log.first_sequence == self.latest_new_log_sequence,
            "only the log from the latest call to `begin_new` can replace the current one"
        );

        self.poisoned = true;
        new_log.sync()?;
        assert!(self.log.next_sequence <= new_log.log.next_sequence, "sequence numbers must never decrease");
        let mut old_log = Some(mem::replace(&mut self.log, new_log.log));
        self.directory.put_new_log_in_place(&mut old_log)?;

        // Freeing a large file takes longer than a write can afford to wait, so do it on another thread, and gradually
        // unless disk space is short. If the thread can't be spawned, the file is closed here.
        if let Some(old_log) = old_log {
            let has_ample_space =
                self.free_space().is_some_and(|free_bytes| free_bytes > AMPLE_SPACE_FACTOR * old_log.length);
            let _ = thread::Builder::new()
                .name("old log".into())
                .spawn(move || if has_ample_space { old_log.free_gradually() } else { drop(old_log) });
        }

        self.pending_group.clear();
        self.synced_sequence = self.log.next_sequence;
        self.write_length_note()?;
        self.poisoned = false;
        Ok(())
    }

    /// Returns the free space on the log's disk in bytes, or `None` if it is unknown.
    #[must_use]
    pub fn free_space(&self) -> Option<u64> {
        self.directory.free_space()
    }

    /// Returns the length in bytes that the log file will have after the next sync. Each append increases it and a
    /// checkpoint usually reduces it, so you can use it to decide when to take a checkpoint.
    pub fn len_bytes(&self) -> u64 {
        self.log.length + self.pending_group.len() as u64
    }

    /// Returns the path of the log file, for use in error and log messages.
    pub fn path(&self) -> &Path {
        self.directory.log_path.as_path()
    }

    /// Puts the log into the state that follows a failed write. This is for injecting disk faults.
    #[doc(hidden)]
    pub const fn poison(&mut self) {
        self.poisoned = true;
    }

    /// Updates the length note to cover all the records that have been synced.
    fn write_length_note(&mut self) -> Result<(), WalError> {
        self.directory.write_length_note(self.synced_sequence)?;
        self.length_at_last_note = self.log.length;
        Ok(())
    }

    fn check_not_poisoned(&self) -> Result<(), WalError> {
        if self.poisoned { Err(WalError::Poisoned { file: PathBuf::from(self.path()) }) } else { Ok(()) }
    }

    /// Redirects the log's writes to `file`, so that tests can simulate a failing disk.
    #[cfg(test)]
    pub(crate) fn redirect_writes_to(&mut self, file: std::fs::File) {
        self.log.file = file;
    }
}

impl Drop for Wal {
    /// Updates the length note, unless the disk has failed. If the log is cut short while its node is down, the missing
    /// records then can't be mistaken for a write that a crash interrupted.
    fn drop(&mut self) {
        if !self.poisoned
            && let Err(error) = self.write_length_note()
        {
            tracing::warn!(%error, "cannot record the log's length, so the loss of its last records would go undetected");
        }
    }
}

/// How many sequence numbers are set aside for records appended to the current log while its replacement is being
/// written.
const RESERVED_SEQUENCE_NUMBERS: u64 = 1 << 32;

/// A replaced log is freed gradually only if the disk's free space is more than this many times its length.
const AMPLE_SPACE_FACTOR: u64 = 8;
