//! Reads a stopped node's log without modifying its data directory, for example to make a backup.

use std::path::Path;

use paxos_codec::{DecodeError, decode};
use paxos_wal::Wal;
use serde::de::DeserializeOwned;

use super::{
    error::StoreError,
    identity::{Entry, Identity},
    log::Store,
};

impl Identity {
    /// Reads the identity that is stored in a log. Unlike [`of_log`](Self::of_log), this reports the reason for a
    /// failure.
    ///
    /// # Errors
    ///
    /// If the log cannot be read, or [`StoreError::MissingProtocol`] if it doesn't start with an identity in the
    /// current format.
    pub fn read(directory: &Path) -> Result<Self, StoreError> {
        // If there is no identity, read the whole log to find out whether it is missing or damaged.
        Self::of_log(directory).ok_or_else(|| match Wal::read(directory, |_| {}) {
            Ok(()) => StoreError::MissingProtocol { file: directory.join("wal") },
            Err(error) => error.into(),
        })
    }
}

impl<R: DeserializeOwned> Store<R> {
    /// Returns the records of the log in `directory` without writing anything. Check the log's [owner](Identity::read)
    /// first.
    ///
    /// # Errors
    ///
    /// If the log is open, missing or damaged, or if a record cannot be decoded.
    pub fn read(directory: &Path) -> Result<Vec<R>, StoreError> {
        let mut records = Vec::new();
        let mut first_error: Option<(usize, DecodeError)> = None;
        Wal::read(directory, |bytes| match decode(bytes) {
            Ok(Entry::<Identity, R>::Record(record)) => records.push(record),
            Ok(Entry::Identity(_) | Entry::Changed) => {}
            Err(error) => {
                let position = 1 + records.len(); // the identity is at position 0
                first_error.get_or_insert((position, error));
            }
        })?;

        match first_error {
            None => Ok(records),
            Some((position, error)) => Err(StoreError::Unreadable { file: directory.join("wal"), position, error }),
        }
    }
}
