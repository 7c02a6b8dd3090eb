//! Reads the log of a stopped node without changing its directory.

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
    /// Reads the owner of a log like [`of_log`](Self::of_log), but explains a failure.
    ///
    /// # Errors
    ///
    /// If the log cannot be read, or does not begin with an identity.
    pub fn read(directory: &Path) -> Result<Self, StoreError> {
        Self::of_log(directory).ok_or_else(|| match Wal::read(directory, |_| {}) {
            Ok(()) => StoreError::Nameless { file: directory.join("wal") },
            Err(error) => error.into(),
        })
    }
}

impl<R: DeserializeOwned> Store<R> {
    /// Returns the records of the log in `directory`, and writes nothing. Check its [owner](Identity::read) first.
    ///
    /// # Errors
    ///
    /// If the log is open, missing or damaged, or if a record cannot be decoded.
    pub fn read(directory: &Path) -> Result<Vec<R>, StoreError> {
        let (mut records, mut wrong) = (Vec::new(), None::<(usize, DecodeError)>);
        Wal::read(directory, |bytes| match decode(bytes) {
            Ok(Entry::<Identity, R>::Record(record)) => records.push(record),
            Ok(Entry::Identity(_) | Entry::Changed) => {}
            Err(error) => _ = wrong.get_or_insert((1 + records.len(), error)),
        })?;
        wrong.map_or(Ok(records), |(position, error)| {
            Err(StoreError::Unreadable { file: directory.join("wal"), position, error })
        })
    }
}
