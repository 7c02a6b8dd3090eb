//! An in-memory log that simulations can crash, truncate and corrupt.
//!
//! It is written and recovered by the same code as a [`Wal`](crate::Wal) (`format.rs` and `recovery.rs`), so the
//! results of a simulation also hold for a log on disk. It also simulates the *length note*, the high-water mark that a
//! real log keeps in its lock file to detect truncation.

use std::path::Path;

use crate::{
    Recovered, WalError,
    format::{self, FILE_HEADER_BYTES, RECORD_HEADER_BYTES},
    recovery,
};

/// An in-memory image of a log file, for simulations.
///
/// ```
/// use paxos_wal::{Image, WalError};
///
/// let mut image = Image::new();
/// image.append(b"promised b1.1").unwrap();
/// let synced = image.bytes().len();
/// image.append(b"accepted b1.1 x").unwrap();
///
/// // A crash cuts off the end of the unsynced bytes.
/// let torn = image.bytes()[..synced + 7].to_vec();
/// assert_eq!(Image::recover(torn).unwrap().records, [b"promised b1.1"]);
///
/// // A synced byte is corrupted, so the record can't be recovered.
/// let mut damaged = image.bytes().to_vec();
/// damaged[synced - 1] ^= 1;
/// assert!(matches!(Image::recover(damaged), Err(WalError::Corrupt { .. })));
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Image {
    bytes: Vec<u8>,
    /// The sequence number that the next record will have.
    next_sequence: u64,
    /// The simulated length note: the value of `next_sequence` at the time this log replaced the previous one.
    noted_sequence: u64,
}

impl Image {
    /// Creates an empty log, with the same bytes that [`Wal::create`](crate::Wal::create) writes.
    #[must_use]
    pub fn new() -> Self {
        Self::starting_at(1)
    }

    /// Creates an empty log whose first record will have the number `first_sequence`.
    fn starting_at(first_sequence: u64) -> Self {
        Self {
            bytes: format::encode_file_header(first_sequence).to_vec(),
            next_sequence: first_sequence,
            noted_sequence: first_sequence,
        }
    }

    /// Appends one record.
    ///
    /// # Errors
    ///
    /// [`WalError::RecordTooLong`] if the record is longer than [`MAX_RECORD`](crate::MAX_RECORD) bytes. The log is
    /// left unchanged.
    pub fn append(&mut self, record: &[u8]) -> Result<(), WalError> {
        format::encode_record(&mut self.bytes, self.next_sequence, record)?;
        self.next_sequence += 1;
        Ok(())
    }

    /// Returns a replacement for this log that contains `records`, like the one written by a checkpoint or by opening a
    /// log. Its sequence numbers continue where this log's left off.
    ///
    /// # Errors
    ///
    /// [`WalError::RecordTooLong`] if a record is too long.
    pub fn replaced<'a>(&self, records: impl IntoIterator<Item = &'a [u8]>) -> Result<Self, WalError> {
        Self::starting_at(self.next_sequence).with_records(records)
    }

    /// Appends `records` and updates the length note to cover them.
    fn with_records<'a>(mut self, records: impl IntoIterator<Item = &'a [u8]>) -> Result<Self, WalError> {
        for record in records {
            self.append(record)?;
        }
        self.noted_sequence = self.next_sequence;
        Ok(self)
    }

    /// Simulates reopening this log after a crash that left `bytes` in its file. Returns the replacement log and the
    /// recovered records. The file must contain every record that this log's length note covers. (Unlike an image, a
    /// real log also updates the note whenever it has grown by a megabyte.)
    ///
    /// # Errors
    ///
    /// [`WalError::Corrupt`] and [`WalError::Version`], as for [`Wal::open`](crate::Wal::open).
    pub fn reopened(&self, bytes: Vec<u8>) -> Result<(Self, Recovered), WalError> {
        let contents = recovery::read_from_memory(&bytes, Path::new(IN_MEMORY_PATH))?;
        contents.check_not_truncated(self.noted_sequence, Path::new(IN_MEMORY_PATH))?;

        let new_log = Self::starting_at(contents.next_sequence).with_records(contents.records())?;
        Ok((new_log, Recovered { records: contents.records().map(<[u8]>::to_vec).collect(), torn: contents.torn }))
    }

    /// Returns the contents of the log file: the file header followed by the records.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Recovers the records from a log file that contains `bytes`, as if it had no length note. This runs the same code
    /// as opening a log on disk.
    ///
    /// # Errors
    ///
    /// [`WalError::Corrupt`] and [`WalError::Version`], as for [`Wal::open`](crate::Wal::open).
    pub fn recover(bytes: Vec<u8>) -> Result<Recovered, WalError> {
        let contents = recovery::read_from_memory(&bytes, Path::new(IN_MEMORY_PATH))?;
        Ok(Recovered { records: contents.records().map(<[u8]>::to_vec).collect(), torn: contents.torn })
    }

    /// The length of the file header in bytes.
    pub const HEADER: usize = FILE_HEADER_BYTES;

    /// The length of each record's header in bytes.
    pub const RECORD_HEADER: usize = RECORD_HEADER_BYTES;
}

impl Default for Image {
    fn default() -> Self {
        Self::new()
    }
}

/// The placeholder for the file's path in error messages.
const IN_MEMORY_PATH: &str = "(in memory)";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Damage;

    #[test]
    fn a_log_shorter_than_its_length_note_is_rejected() {
        let mut image = Image::new().replaced([&b"a"[..], b"b"]).unwrap();
        let noted_length = image.bytes().len();
        image.append(b"c").unwrap();

        // The note doesn't cover the last record, so the log opens without it.
        let (new_log, recovered) = image.reopened(image.bytes()[..noted_length].to_vec()).unwrap();
        assert_eq!(recovered.records, [b"a", b"b"]);
        assert_eq!(
            new_log,
            Image::starting_at(3).with_records([&b"a"[..], b"b"]).unwrap(),
            "the numbers continue after the recovered records"
        );

        for end in Image::HEADER..noted_length {
            let result = image.reopened(image.bytes()[..end].to_vec());
            let is_cut_short =
                matches!(result, Err(WalError::Corrupt { damage: Damage::CutShort { expected: 3, .. }, .. }));
            assert!(is_cut_short, "cut to {end} bytes: {result:?}");
        }
    }
}
