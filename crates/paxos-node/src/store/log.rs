//! The log of a node on disk. Its first record is the identity of the owner.
//!
//! If a node started with the log of another node, it would take over promises that it never made, and it would lose
//! its own promises. So the log contains the identity of its owner, and no other node can open it.

use std::{collections::VecDeque, error::Error, fmt, mem, path::Path, vec};

use paxos_codec::{DecodeError, EncodeError, MAX_PAYLOAD, decode, encode, encoded_len};
use paxos_wal::{Image, LEFT_FREE, NewLog, Wal};
use serde::{Serialize, de::DeserializeOwned};
use tracing::warn;

use super::{
    error::StoreError,
    identity::{Entry, Identity, Nameless},
    replacement::{Decision, PIECE, Replacement},
};
use crate::Disk;

/// The log of one node on disk. `R` is the type of its records.
pub struct Store<R> {
    wal: Wal,
    identity: Identity,
    replacement: Replacement,
    /// Whether the application should make a snapshot, so that the next log is shorter.
    wants_snapshot: bool,
    /// The length of the log at the last warning that it cannot be replaced.
    warned: u64,
    /// A buffer for one encoded record at a time.
    buffer: Vec<u8>,
    checkpoint: Option<Checkpoint<R>>,
    /// Whether the log contains [`Entry::Changed`].
    has_changed: bool,
}

/// A checkpoint that is being written.
struct Checkpoint<R> {
    new: NewLog,
    /// The records of the checkpoint that are not written yet.
    left: vec::IntoIter<R>,
    /// The encoded records that were appended since the checkpoint began.
    since: VecDeque<Vec<u8>>,
    /// The number of records that are written.
    written: usize,
    /// The size of a piece in bytes.
    piece: u64,
    /// The bytes that were appended since the last piece. The next piece is longer by at least twice this number.
    /// Otherwise, the process could append records faster than the checkpoint copies them.
    appended: u64,
    /// Whether the state has shrunk since the checkpoint began, so that another one must follow.
    is_outdated: bool,
}

impl<R: Serialize + DeserializeOwned> Store<R> {
    /// Opens the log in `directory`, or creates it. Returns the log and its records. The log is locked until the store
    /// is dropped.
    ///
    /// # Errors
    ///
    /// - The log is already open, or damaged, or cannot be read or written.
    /// - It belongs to another node, cluster or protocol, or was written with other members or quorums.
    /// - An old version wrote it without the name of the protocol, or one of its records cannot be decoded.
    pub fn open(directory: impl AsRef<Path>, identity: Identity) -> Result<(Self, Vec<R>), StoreError> {
        let misplaced = || DecodeError::Malformed("misplaced record".into());
        let (mut first, mut records, mut wrong) = (None, Vec::new(), None);
        let mut has_changed = false;
        let (wal, _) = Wal::open_with(directory, |bytes| {
            if first.is_none() {
                first = Some(bytes.to_vec());
            } else if wrong.is_none() {
                match decode(bytes) {
                    Ok(Entry::<Identity, R>::Record(record)) => records.push(record),
                    Ok(Entry::Changed) => has_changed = true,
                    Ok(Entry::Identity(_)) => wrong = Some(misplaced()),
                    Err(error) => wrong = Some(error),
                }
            }
        })?;
        let (replacement, wants_snapshot, warned) = (Replacement::new(LONG), false, 0);
        let (buffer, checkpoint) = (Vec::new(), None);
        let mut store = Self { wal, identity, replacement, wants_snapshot, warned, buffer, checkpoint, has_changed };
        store.look();
        let Some(first) = first else {
            store.push(&Entry::<_, R>::Identity(store.identity.clone()))?;
            store.wal.sync()?;
            return Ok((store, records));
        };
        // An invalid record is reported only if the log belongs to this node.
        let file = store.path().to_owned();
        match (decode(&first), wrong) {
            (Ok(Entry::<Identity, R>::Identity(owner)), _) if owner != store.identity => {
                Err(StoreError::Foreign { file, found: owner.into(), expected: store.identity.into() })
            }
            (Ok(Entry::Identity(_)), None) => Ok((store, records)),
            (Ok(Entry::Identity(_)), Some(error)) => {
                Err(StoreError::Unreadable { file, position: 1 + records.len(), error })
            }
            (Ok(Entry::Record(_) | Entry::Changed), _) => {
                Err(StoreError::Unreadable { file, position: 0, error: misplaced() })
            }
            (Err(_), _) if matches!(decode(&first), Ok(Entry::<Nameless, R>::Identity(_))) => {
                Err(StoreError::Nameless { file })
            }
            (Err(error), _) => Err(StoreError::Unreadable { file, position: 0, error }),
        }
    }

    /// Sets the length in bytes above which the log should be replaced by a checkpoint. The default is 1 MiB. A
    /// checkpoint writes the whole durable state of the process. If the disk is nearly full, the log is replaced
    /// earlier. After the state has shrunk, an eighth of this length is enough.
    #[must_use]
    pub const fn long_past(mut self, bytes: u64) -> Self {
        self.replacement.long = bytes;
        self
    }

    /// The path of the log file, for messages.
    #[must_use]
    pub fn path(&self) -> &Path {
        self.wal.path()
    }

    fn push<I: Serialize>(&mut self, entry: &Entry<I, impl Serialize>) -> Result<(), StoreError> {
        self.buffer.clear();
        encode(entry, &mut self.buffer)?;
        self.wal.append(&self.buffer)?;
        if let Some(checkpoint) = &mut self.checkpoint {
            checkpoint.since.push_back(self.buffer.clone());
            checkpoint.appended += self.buffer.len() as u64;
        }
        Ok(())
    }

    /// Measures the free space from time to time.
    fn look(&mut self) {
        self.replacement.look(self.wal.len_bytes(), || self.wal.free_space());
    }

    /// Begins the new log, if it is much shorter than this one and the disk has enough space for it.
    fn begin(&mut self, records: Vec<R>) -> Result<Option<Checkpoint<R>>, Box<dyn Error>> {
        let bytes =
            |record| Ok::<_, EncodeError>(Image::RECORD_HEADER + encoded_len(&Entry::<Identity, _>::Record(record))?);
        let needed = records.iter().map(bytes).sum::<Result<usize, _>>()? as u64;
        let free = self.wal.free_space();
        let decision = self.replacement.decide(self.wal.len_bytes(), needed, free);
        self.wants_snapshot = matches!(decision, Decision::Snapshot | Decision::NoSpace);
        match decision {
            Decision::Wait | Decision::Snapshot => Ok(None),
            Decision::NoSpace => {
                let (free, needed) = (free.unwrap_or(0) >> 20, (needed + LEFT_FREE).div_ceil(1 << 20));
                Err(format!("the disk has {free} MiB of free space, but a checkpoint needs {needed} MiB").into())
            }
            Decision::Write(piece) => {
                let mut checkpoint = self.begin_now(records, piece)?;
                if let Err(why) = checkpoint.new.reserve(needed) {
                    self.wal.abandon(checkpoint.new);
                    return Err(why.into());
                }
                Ok(Some(checkpoint))
            }
        }
    }

    fn begin_now(&mut self, records: Vec<R>, piece: u64) -> Result<Checkpoint<R>, StoreError> {
        let mut new = self.wal.begin_new()?;
        self.buffer.clear();
        encode(&Entry::<_, R>::Identity(&self.identity), &mut self.buffer)?;
        new.push(&self.buffer)?;
        if self.has_changed {
            self.buffer.clear();
            encode(&Entry::<Identity, R>::Changed, &mut self.buffer)?;
            new.push(&self.buffer)?;
        }
        Ok(Checkpoint {
            new,
            left: records.into_iter(),
            since: VecDeque::new(),
            written: 0,
            piece,
            appended: 0,
            is_outdated: false,
        })
    }

    /// Reports that the checkpoint is postponed, but not again before the log has grown by an eighth. The node
    /// continues to use the old log, which contains everything.
    fn put_off(&mut self, why: &dyn fmt::Display) {
        let length = self.len_bytes();
        if length < self.warned + self.warned / 8 {
            return;
        }
        self.warned = length;
        let file = self.path().display();
        warn!(
            target: "paxos::node", %file, length,
            "cannot replace the log with a shorter one for now, so it keeps growing: {why}"
        );
    }
}

impl<R: Serialize + DeserializeOwned> Disk<R> for Store<R> {
    type Error = StoreError;

    fn append(&mut self, record: &R) -> Result<(), StoreError> {
        self.push(&Entry::<Identity, _>::Record(record))
    }

    fn accepts_joined(&self, record: &R) -> bool {
        encoded_len(&Entry::<Identity, _>::Record(record)).is_ok()
    }

    fn bytes_of(record: &R) -> u64 {
        // Only a joined record can be longer than a payload.
        (Image::RECORD_HEADER + encoded_len(record).unwrap_or(MAX_PAYLOAD)) as u64
    }

    fn sync(&mut self) -> Result<(), StoreError> {
        self.wal.sync()?;
        self.look();
        Ok(())
    }

    /// The result is false while a checkpoint is being written, and for a while after a checkpoint was not possible or
    /// would not have made the log much shorter.
    fn is_long(&self) -> bool {
        self.checkpoint.is_none() && self.replacement.is_due(self.wal.len_bytes())
    }

    fn wants_snapshot(&mut self) -> bool {
        mem::take(&mut self.wants_snapshot)
    }

    fn expect_shorter_checkpoint(&mut self) {
        match &mut self.checkpoint {
            Some(checkpoint) => checkpoint.is_outdated = true,
            None => self.replacement.shrunk(),
        }
    }

    fn raise_version(&mut self) -> Result<(), StoreError> {
        if mem::replace(&mut self.has_changed, true) {
            return Ok(());
        }
        self.push(&Entry::<Identity, R>::Changed)?;
        self.sync()
    }

    fn len_bytes(&self) -> u64 {
        self.wal.len_bytes()
    }

    fn checkpoint(&mut self, records: Vec<R>) -> Result<(), StoreError> {
        let mut checkpoint = self.begin_now(records, PIECE)?;
        while !checkpoint.advance(&mut self.buffer)? {} // after an error, the next start removes the new log
        self.checkpoint = Some(checkpoint);
        self.end_checkpoint()
    }

    fn begin_checkpoint(&mut self, records: Vec<R>) -> Result<Option<Vec<R>>, StoreError> {
        match self.begin(records) {
            Ok(checkpoint) => self.checkpoint = checkpoint,
            Err(why) => self.put_off(&why),
        }
        Ok(None)
    }

    fn has_checkpoint(&self) -> bool {
        self.checkpoint.is_some()
    }

    fn continue_checkpoint(&mut self) -> Result<Option<usize>, StoreError> {
        let Some(checkpoint) = &mut self.checkpoint else { return Ok(None) };
        match checkpoint.advance(&mut self.buffer) {
            Ok(is_complete) => Ok(is_complete.then_some(checkpoint.written)),
            Err(why) => {
                if let Some(checkpoint) = self.checkpoint.take() {
                    self.wal.abandon(checkpoint.new);
                }
                self.put_off(&why);
                Ok(None)
            }
        }
    }

    fn end_checkpoint(&mut self) -> Result<(), StoreError> {
        if let Some(checkpoint) = self.checkpoint.take() {
            self.wal.replace_by(checkpoint.new)?;
            self.replacement.replaced(self.wal.len_bytes());
            if checkpoint.is_outdated {
                self.replacement.shrunk();
            }
            self.warned = 0;
            self.look();
        }
        Ok(())
    }
}

impl<R: Serialize> Checkpoint<R> {
    /// Writes the next piece. Returns whether everything is written and stable.
    fn advance(&mut self, buffer: &mut Vec<u8>) -> Result<bool, StoreError> {
        let appended = mem::take(&mut self.appended);
        // A checkpoint keeps its snapshot and the later records in memory. So it hurries, but votes wait for each
        // piece.
        let haste = (6 * appended).min(16 * PIECE);
        let end = self.new.len_bytes() + self.piece + 2 * appended + haste;
        while self.new.len_bytes() < end {
            if let Some(record) = self.left.next() {
                buffer.clear();
                encode(&Entry::<Identity, _>::Record(record), buffer)?;
                self.new.push(buffer)?;
            } else if let Some(record) = self.since.pop_front() {
                self.new.push(&record)?;
            } else {
                self.new.sync()?;
                return Ok(true);
            }
            self.written += 1;
        }
        Ok(false)
    }
}

/// The default length above which a log should be replaced by a checkpoint, in bytes.
const LONG: u64 = 1 << 20;

#[cfg(test)]
mod tests;
