//! The operations of an open log: append, sync and replace.
//!
//! Bytes reach the log in three ways:
//!
//! - [`Wal::sync`] writes a group of records at the end of the file.
//! - A checkpoint writes a *whole new log* beside the old one, syncs it, and renames it over the old one. So the
//!   directory has a complete log at each moment.
//! - Opening a log does the same with the records that were read. If the disk has no room for a second log, it writes
//!   the last records again, in their place.
//!
//! The third way makes it safe to rely on the records that were read. If a process has crashed, records that it wrote
//! but did not sync are still in the page cache. The next process reads them and sends answers that depend on them. A
//! power failure could then remove them. Another sync is not enough: after a *failed* sync, "pages are always marked
//! clean" on ext4, XFS and Btrfs, so the next sync succeeds and writes nothing (Rebello et al., *Can Applications
//! Recover from fsync Failures?*, USENIX ATC 2020). The pages of a new file have never been part of a failed sync. In
//! the old file, writing the same bytes again marks their pages as changed, and the records before the note in `lock`
//! are known to be on disk.

use std::{
    mem,
    path::{Path, PathBuf},
    thread,
};

use crate::{
    Recovered, TornTail, WalError,
    directory::Directory,
    error::io_error,
    format,
    log_file::{LogFile, NewLog},
    note, recovery,
};

/// A log that is open for writing. It is locked, so no other process can open it.
///
/// Dropping it does not sync. Unsynced records are then lost, as in a crash. So never send an answer that depends on an
/// unsynced record.
#[derive(Debug)]
pub struct Wal {
    log: LogFile,
    /// The next group: appended records in the format of the file, which are not written yet. The buffer is reused.
    group: Vec<u8>,
    /// Set while the disk is written. It stays set if that fails. See [`WalError::Poisoned`].
    poisoned: bool,
    /// The length of the file when the last note was written.
    noted_bytes: u64,
    /// The first sequence number of the last new log that was begun. Each new log gets a higher one.
    newest: u64,
    /// The last field, because fields are dropped in order, and the lock must outlive the file.
    directory: Directory,
}

impl Wal {
    /// Opens the log in the directory `dir`, and returns all its records. Creates the directory and the log if they do
    /// not exist.
    ///
    /// When this returns, all records are on disk. An incomplete end has been removed, and is reported in
    /// [`Recovered::torn`]. The directory is locked until the [`Wal`] is dropped.
    ///
    /// # Errors
    ///
    /// - [`WalError::InUse`] if the log is already open. This does not wait.
    /// - [`WalError::Corrupt`], [`WalError::Version`] and [`WalError::Missing`] if the log cannot be trusted. Nothing
    ///   on disk was changed.
    /// - [`WalError::Io`] if the operating system reports an error. The log still contains all its records then.
    pub fn open(dir: impl AsRef<Path>) -> Result<(Self, Recovered), WalError> {
        let mut records = Vec::new();
        let (wal, torn) = Self::open_with(dir, |record| records.push(record.to_vec()))?;
        Ok((wal, Recovered { records, torn }))
    }

    /// The same as [`open`](Self::open), for a log with many records. Passes each record to `each`, in order, and does
    /// not keep them. All records are on disk before the first call. Returns the incomplete end that was removed, if
    /// there was one.
    ///
    /// # Errors
    ///
    /// The same as for [`open`](Self::open). `each` was then not called.
    pub fn open_with(dir: impl AsRef<Path>, each: impl FnMut(&[u8])) -> Result<(Self, Option<TornTail>), WalError> {
        let mut directory = Directory::lock(dir.as_ref())?;
        let (log, read) = match directory.open_log()? {
            Some(file) => LogFile::reopen(&directory, file)?,
            None => LogFile::create(&directory)?,
        };
        if let Some(torn) = read.torn {
            let file = directory.log.display();
            tracing::warn!(
                %file, torn.offset, torn.bytes,
                "removed a torn tail from the log: the last write was incomplete and had not been synced"
            );
        }
        directory.mark_as_used()?;
        directory.note(log.next_sequence)?;
        let noted_bytes = log.bytes;
        let torn = read.torn;
        read.pass_to(each);
        Ok((Self { log, group: Vec::new(), poisoned: false, noted_bytes, newest: 0, directory }, torn))
    }

    /// Appends one record. It is only in memory until the next [`sync`](Self::sync).
    ///
    /// Allocates no memory when the buffer is large enough for the records between two syncs.
    ///
    /// # Errors
    ///
    /// - [`WalError::RecordTooLong`] if the record has more than [`MAX_RECORD`](crate::MAX_RECORD) bytes. You can
    ///   continue to use the log without this record.
    /// - [`WalError::Poisoned`] after a failed write or sync.
    pub fn append(&mut self, record: &[u8]) -> Result<(), WalError> {
        self.check_usable()?;
        format::push_record(&mut self.group, self.log.next_sequence, record)?;
        self.log.next_sequence += 1;
        Ok(())
    }

    /// Writes all appended records to disk, with one write and one `fdatasync`. Does nothing if there are none.
    /// Sometimes, for example when the log has grown by a megabyte, it also writes the note in `lock`. Messages that
    /// depend on these records may leave after this has returned `Ok`.
    ///
    /// # Errors
    ///
    /// [`WalError::Io`] if the write or the sync fails. It is then unknown whether the records are on disk, until the
    /// log is opened again. End the process: every later call returns [`WalError::Poisoned`].
    pub fn sync(&mut self) -> Result<(), WalError> {
        self.check_usable()?;
        if self.group.is_empty() {
            return Ok(());
        }
        self.poisoned = true;
        self.log.append(&self.group).map_err(|error| io_error("append to", self.path(), error))?;
        // If a record that ends with pages of zeros were damaged later, it would look like a group that was cut off.
        // The note shows that it was stable: see `recovery.rs`.
        let zeros = self.group.iter().rev().take_while(|byte| **byte == 0).count() as u64;
        let looks_cut_off = (self.log.bytes - zeros).next_multiple_of(recovery::PAGE as u64) < self.log.bytes;
        if looks_cut_off || self.noted_bytes + note::EVERY <= self.log.bytes {
            self.note()?;
        }
        self.poisoned = false;
        self.group.clear();
        Ok(())
    }

    /// Replaces the whole log by `records` in one step. After a crash, the directory contains the old log or the new
    /// one, never a mixture.
    ///
    /// This replaces all appended records, also unsynced ones. So `records` must restore a state that includes all of
    /// them. When this returns `Ok`, `records` are on disk.
    ///
    /// # Errors
    ///
    /// - [`WalError::RecordTooLong`] if one of `records` is too long. The log is then unchanged.
    /// - [`WalError::Io`] if the operating system reports an error. If the new log cannot be written, for example
    ///   because the disk is full, the old log is unchanged and can still be used. If the new log is written but cannot
    ///   replace the old one, every later call returns [`WalError::Poisoned`].
    pub fn checkpoint<'a>(&mut self, records: impl IntoIterator<Item = &'a [u8]>) -> Result<(), WalError> {
        self.check_usable()?;
        let mut new = self.begin(self.log.next_sequence)?;
        if let Err(error) = records.into_iter().try_for_each(|record| new.push(record)).and_then(|()| new.sync()) {
            self.abandon(new);
            return Err(error);
        }
        self.replace_by(new)
    }

    /// Begins a new log beside this one, for a checkpoint that is written in pieces. This log can still be used. To
    /// replace this log, pass the new one to [`replace_by`](Self::replace_by). After this call, the new log of an
    /// earlier call cannot be used any more.
    ///
    /// # Errors
    ///
    /// [`WalError::Io`] if the file cannot be created. This log is unchanged, and can still be used.
    /// [`WalError::Poisoned`] after a failed write or sync.
    pub fn begin_new(&mut self) -> Result<NewLog, WalError> {
        self.check_usable()?;
        self.begin(self.log.next_sequence + SPARE)
    }

    fn begin(&mut self, first_sequence: u64) -> Result<NewLog, WalError> {
        self.newest = first_sequence.max(self.newest + 1);
        NewLog::begin(&self.directory, self.newest)
    }

    /// Removes a new log that will not replace this one.
    pub fn abandon(&self, new: NewLog) {
        drop(new);
        if let Err(error) = self.directory.remove_new_log() {
            tracing::warn!(
                %error,
                "cannot remove an unfinished checkpoint. It stays on the disk until the log is reopened"
            );
        }
    }

    /// Replaces this log by `new` in one step. `new` must restore a state that includes all records of this log, also
    /// unsynced ones. When this returns `Ok`, all records of `new` are on disk.
    ///
    /// # Errors
    ///
    /// [`WalError::Io`] if the operating system reports an error. Every later call then returns [`WalError::Poisoned`].
    ///
    /// # Panics
    ///
    /// If `new` is not the last new log that was begun.
    pub fn replace_by(&mut self, mut new: NewLog) -> Result<(), WalError> {
        self.check_usable()?;
        assert!(
            new.first_sequence == self.newest,
            "only the log from the latest call to `begin_new` can replace the current one"
        );
        self.poisoned = true;
        new.sync()?;
        assert!(self.log.next_sequence <= new.log.next_sequence, "sequence numbers must never decrease");
        self.directory.put_new_log_in_place()?;
        let old = mem::replace(&mut self.log, new.log);
        // To free a large file takes longer than a write may wait. If no thread can be started, the file is closed
        // here.
        let has_time = self.free_space().is_some_and(|free| 8 * old.bytes < free);
        let _ = thread::Builder::new()
            .name("old log".into())
            .spawn(move || if has_time { old.free_slowly() } else { drop(old) });
        self.group.clear();
        self.note()?;
        self.poisoned = false;
        Ok(())
    }

    /// The free space of the disk in bytes. `None` if it is unknown.
    #[must_use]
    pub fn free_space(&self) -> Option<u64> {
        self.directory.free_space()
    }

    /// The length of the log file in bytes, after the next sync. Each append increases it, and a checkpoint usually
    /// reduces it. Use it to decide when to make a checkpoint.
    pub fn len_bytes(&self) -> u64 {
        self.log.bytes + self.group.len() as u64
    }

    /// The path of the log file, for messages.
    pub fn path(&self) -> &Path {
        self.directory.log.as_path()
    }

    /// Writes the note that all records so far are in the file and stable.
    fn note(&mut self) -> Result<(), WalError> {
        self.directory.note(self.log.next_sequence)?;
        self.noted_bytes = self.log.bytes;
        Ok(())
    }

    fn check_usable(&self) -> Result<(), WalError> {
        if self.poisoned { Err(WalError::Poisoned { file: PathBuf::from(self.path()) }) } else { Ok(()) }
    }

    /// Replaces the file of the log by `file`, so that tests can use a disk that fails.
    #[cfg(test)]
    pub(crate) fn write_into(&mut self, file: std::fs::File) {
        self.log.file = file;
    }
}

/// The number of sequence numbers that are reserved for the old log while a new one is written.
const SPARE: u64 = 1 << 32;
