//! A log in memory, for simulations that crash, truncate and damage it.
//!
//! It is written by the same functions as a [`Wal`](crate::Wal), and read by the same rules (`format.rs`,
//! `recovery.rs`). So the results of a simulation are also true for a log on disk.

use std::path::Path;

use crate::{
    Recovered, WalError,
    format::{self, FILE_HEADER, RECORD_HEADER},
    recovery,
};

/// A whole log in memory, for simulations.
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
/// // A synced byte has changed, so the content of the record is unknown.
/// let mut damaged = image.bytes().to_vec();
/// damaged[synced - 1] ^= 1;
/// assert!(matches!(Image::recover(damaged), Err(WalError::Corrupt { .. })));
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Image {
    bytes: Vec<u8>,
    next_sequence: u64,
    /// The note about the length of the log. It is the number that the next record had when this log replaced the
    /// earlier one.
    noted: u64,
}

impl Image {
    /// Creates an empty log, with the same bytes that [`Wal::open`](crate::Wal::open) writes in an empty directory.
    #[must_use]
    pub fn new() -> Self {
        Self::beginning_at(1)
    }

    fn beginning_at(sequence: u64) -> Self {
        Self { bytes: format::file_header(sequence).to_vec(), next_sequence: sequence, noted: sequence }
    }

    /// Adds one record.
    ///
    /// # Errors
    ///
    /// [`WalError::RecordTooLong`] if it has more than [`MAX_RECORD`](crate::MAX_RECORD) bytes. The log is then
    /// unchanged.
    pub fn append(&mut self, record: &[u8]) -> Result<(), WalError> {
        format::push_record(&mut self.bytes, self.next_sequence, record)?;
        self.next_sequence += 1;
        Ok(())
    }

    /// The log that replaces this one and contains these records. A checkpoint writes such a log, and so does opening a
    /// log. The sequence numbers continue.
    ///
    /// # Errors
    ///
    /// [`WalError::RecordTooLong`] if a record is too long.
    pub fn replaced<'a>(&self, records: impl IntoIterator<Item = &'a [u8]>) -> Result<Self, WalError> {
        Self::beginning_at(self.next_sequence).with(records)
    }

    fn with<'a>(mut self, records: impl IntoIterator<Item = &'a [u8]>) -> Result<Self, WalError> {
        for record in records {
            self.append(record)?;
        }
        self.noted = self.next_sequence;
        Ok(self)
    }

    /// Opens `bytes` as the file of this log after a crash. Returns the log that replaces it, and its records. The file
    /// must contain all records that the note of this log covers. (A real log also writes a note whenever it has grown
    /// by a megabyte. An image does not.)
    ///
    /// # Errors
    ///
    /// [`WalError::Corrupt`] and [`WalError::Version`], as for [`Wal::open`](crate::Wal::open).
    pub fn reopened(&self, bytes: Vec<u8>) -> Result<(Self, Recovered), WalError> {
        let read = recovery::read(&bytes, Path::new(IN_MEMORY))?;
        read.check_length(self.noted, Path::new(IN_MEMORY))?;
        let new = Self::beginning_at(read.next_sequence).with(read.records())?;
        Ok((new, Recovered { records: read.records().map(<[u8]>::to_vec).collect(), torn: read.torn }))
    }

    /// All bytes of the file: its header, and then the records.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The records that opening a file with these bytes would return, if there is no note about its length. It uses the
    /// same code as a log on disk.
    ///
    /// # Errors
    ///
    /// [`WalError::Corrupt`] and [`WalError::Version`], as for [`Wal::open`](crate::Wal::open).
    pub fn recover(bytes: Vec<u8>) -> Result<Recovered, WalError> {
        let read = recovery::read(&bytes, Path::new(IN_MEMORY))?;
        Ok(Recovered { records: read.records().map(<[u8]>::to_vec).collect(), torn: read.torn })
    }

    /// The length of the file header in bytes.
    pub const HEADER: usize = FILE_HEADER;

    /// The length of the header of each record in bytes.
    pub const RECORD_HEADER: usize = RECORD_HEADER;
}

impl Default for Image {
    fn default() -> Self {
        Self::new()
    }
}

/// The file name in error messages.
const IN_MEMORY: &str = "(in memory)";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Damage;

    #[test]
    fn a_log_that_ends_before_its_note_is_refused() {
        let mut image = Image::new().replaced([&b"a"[..], b"b"]).unwrap();
        let noted = image.bytes().len();
        image.append(b"c").unwrap();
        let behind = image.reopened(image.bytes()[..noted].to_vec()).unwrap();
        assert_eq!(behind.1.records, [b"a", b"b"]);
        assert_eq!(
            behind.0,
            Image::beginning_at(3).with([&b"a"[..], b"b"]).unwrap(),
            "the numbers continue after the recovered records"
        );
        for end in Image::HEADER..noted {
            let refused = image.reopened(image.bytes()[..end].to_vec());
            let is_known =
                matches!(refused, Err(WalError::Corrupt { damage: Damage::CutShort { expected: 3, .. }, .. }));
            assert!(is_known, "cut to {end} bytes: {refused:?}");
        }
    }
}
