//! Writes the state of a machine as bytes, and restores it. Such a snapshot replaces the slots that are removed from
//! the log.
//!
//! Equal states give equal bytes. Numbers are little-endian:
//!
//! ```text
//! "paxos-kv", version u16, next slot u64, commands u64
//! sessions opened u64, sessions open u64, and for each open session, in ascending order:
//!   session u64, used u64, acknowledged u64, answers u32, and for each answer:
//!     kind u8, number u64, and for an answer of a state machine of your own: this number of bytes
//! keys u64, and the state as bytes: see `store.rs` and `custom.rs`
//! hash of everything above u64
//! ```
//!
//! The sessions are part of the state. Without them, a node that has installed the snapshot could execute a command
//! twice, when its client repeats the request.

use alloc::{
    string::{String, ToString},
    vec::Vec,
};
use core::{error::Error, fmt};

use paxos_messages::{Bytes, Slot};

use crate::{
    MAX_SESSIONS, Machine, SessionId, State, WINDOW,
    hash::Fold,
    session::{self, Session, Sessions},
    wire::{Reader, put_u64},
};

impl Machine {
    /// Adds the hash of a snapshot to `body`. Fuzzing needs this: otherwise [`restore`](Self::restore) would refuse
    /// nearly all generated inputs because of their hash.
    #[doc(hidden)]
    #[must_use]
    pub fn sealed(mut body: Vec<u8>) -> Bytes {
        let hash = Fold::new().bytes(&body).finish();
        put_u64(&mut body, hash);
        body.into()
    }

    /// Restores the store from the bytes of a [`snapshot`](Self::snapshot).
    ///
    /// # Errors
    ///
    /// If the bytes are not a snapshot, have another version, or are damaged.
    pub fn restore(bytes: &Bytes) -> Result<Self, RestoreError> {
        Self::of_snapshot(bytes)
    }
}

impl<S: State> Machine<S> {
    /// Returns the whole state as bytes. For 100,000 keys this takes about ten milliseconds.
    ///
    /// # Panics
    ///
    /// If the bytes would not restore a state machine of your own.
    #[must_use]
    pub fn snapshot(&self) -> Bytes {
        Writing::new(self).advance(usize::MAX).expect("a piece without a limit contains the whole snapshot")
    }

    /// The beginning of a snapshot, before the entries.
    fn head(&self) -> Vec<u8> {
        let mut out = Vec::new();
        out.extend_from_slice(MAGIC);
        out.extend_from_slice(&VERSION.to_le_bytes());
        for number in [self.applied.0, self.commands, self.sessions.opened, self.sessions() as u64] {
            put_u64(&mut out, number);
        }
        for (id, session) in &self.sessions.open {
            for number in [id.0, session.used, session.acknowledged] {
                put_u64(&mut out, number);
            }
            out.extend_from_slice(&(session.answers().len() as u32).to_le_bytes());
            for answer in session.answers() {
                let (kind, number, bytes) = session::encode(answer.as_ref());
                out.push(kind);
                put_u64(&mut out, number);
                out.extend_from_slice(bytes);
            }
        }
        put_u64(&mut out, self.keys() as u64);
        out
    }

    /// Restores a machine with any state from the bytes of a [`snapshot`](Self::snapshot).
    ///
    /// # Errors
    ///
    /// If the bytes are not a snapshot, have another version, or are damaged.
    pub fn of_snapshot(snapshot: &Bytes) -> Result<Self, RestoreError> {
        Self::decode(snapshot, &mut None)
    }

    /// The same as [`of_snapshot`](Self::of_snapshot), with an error for the user.
    pub(crate) fn restore_or_explain(snapshot: &Bytes) -> Result<Self, String> {
        let mut explanation = None;
        Self::decode(snapshot, &mut explanation).map_err(|error| explanation.unwrap_or_else(|| error.to_string()))
    }

    fn decode(snapshot: &Bytes, explanation: &mut Option<String>) -> Result<Self, RestoreError> {
        let bytes = snapshot.as_slice();
        let (head, rest) = bytes.split_at_checked(MAGIC.len()).ok_or(RestoreError::Short)?;
        if head != MAGIC {
            return Err(RestoreError::NoSnapshot);
        }
        let mut reader = Reader::new(rest);
        match reader.u16().ok_or(RestoreError::Short)? {
            VERSION => {}
            version => return Err(RestoreError::Version(version)),
        }
        let (body, hash) = bytes.split_last_chunk::<8>().ok_or(RestoreError::Short)?;
        if Fold::new().bytes(body).finish() != u64::from_le_bytes(*hash) {
            return Err(RestoreError::Damaged);
        }
        let head = MAGIC.len() + size_of_val(&VERSION);
        let mut reader = Reader::new(body.get(head..).ok_or(RestoreError::Short)?);
        let (applied, commands) = (reader.u64().ok_or(RestoreError::Short)?, reader.u64().ok_or(RestoreError::Short)?);
        // The store continues to count from these numbers, so there must be room above them. Opening a session is a
        // command, so the limit also applies to the numbers of sessions.
        if LAST < applied.max(commands) {
            return Err(RestoreError::Numbers);
        }
        let sessions = sessions(&mut reader, commands).ok_or(RestoreError::Sessions)?;
        let keys = reader.u64().ok_or(RestoreError::Entries)?;
        let mut unread = body.len() - reader.left()..body.len();
        let state = S::restore_or_explain(keys, snapshot, &mut unread).map_err(|why| {
            *explanation = why;
            RestoreError::Entries
        })?;
        match unread.len() {
            0 => Ok(Self { applied: Slot(applied), commands, sessions, state }),
            more => Err(RestoreError::Long(more)),
        }
    }
}

/// Reads the sessions. Their numbers must ascend, because equal states have equal bytes. No session may have been
/// opened or used by a command that the state does not include.
fn sessions(reader: &mut Reader<'_>, commands: u64) -> Option<Sessions> {
    let mut sessions = Sessions::new();
    sessions.opened = reader.u64().filter(|opened| *opened <= commands)?;
    for _ in 0..reader.u64().filter(|open| *open <= MAX_SESSIONS as u64)? {
        let id = SessionId(reader.u64()?);
        let (used, acknowledged) = (reader.u64()?, reader.u64()?);
        let mut session = Session::new(used, acknowledged);
        for _ in 0..reader.u32().filter(|answers| u64::from(*answers) <= WINDOW)? {
            let (kind, number) = (reader.byte()?, reader.u64()?);
            session.restore(session::decode(kind, number, |length| reader.take(length))?);
        }
        let ascends = sessions.open.last_key_value().is_none_or(|(last, _)| *last < id);
        if sessions.opened < id.0 || commands < session.used || !ascends {
            return None;
        }
        sessions.restore(id, session);
    }
    Some(sessions)
}

/// A snapshot that is written in pieces, while the machine continues to work.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Writing<S: State> {
    upto: Slot,
    state: S::Saving,
    out: Vec<u8>,
    /// The position of the state.
    begins: usize,
    /// When everything is written: the hash of the first bytes, and their number.
    hashed: Option<(Fold, usize)>,
}

impl<S: State> Writing<S> {
    pub(crate) fn new(machine: &Machine<S>) -> Self {
        let ((state, length), mut out) = (machine.state.save(), machine.head());
        let begins = out.len();
        out.reserve_exact(length + HASH);
        Self { upto: machine.applied, state, out, begins, hashed: None }
    }

    /// The first slot that is not in the snapshot.
    pub(crate) const fn upto(&self) -> Slot {
        self.upto
    }

    /// Writes about `piece` more bytes, or continues with the hash. Returns the snapshot when it is complete.
    pub(crate) fn advance(&mut self, piece: usize) -> Option<Bytes> {
        let out = &mut self.out;
        let (fold, hashed) = match self.hashed {
            Some(hashed) => hashed,
            None if S::write(&mut self.state, out, out.len().saturating_add(piece)) => {
                (Fold::new().word(out.len() as u64), 0)
            }
            None => return None,
        };
        let end = hashed.saturating_add(piece.max(8) & !7).min(out.len());
        let fold = fold.words(&out[hashed..end]);
        self.hashed = Some((fold, end));
        (end == out.len()).then(|| {
            put_u64(out, fold.finish());
            core::mem::take(out).into()
        })
    }

    /// Returns the [`Sharing`] with which the machine takes over the memory of the finished snapshot.
    pub(crate) const fn sharing(&self, snapshot: Bytes) -> Sharing {
        Sharing { snapshot, next: self.begins }
    }
}

/// A snapshot whose memory the machine takes over for its own state, so that each value is in memory only once.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Sharing {
    snapshot: Bytes,
    /// The position of the first value that is not shared yet.
    next: usize,
}

impl Sharing {
    /// Shares about `piece` more bytes. Returns whether there are more.
    pub(crate) fn advance<S: State>(&mut self, machine: &mut Machine<S>, piece: usize) -> bool {
        let mut rest = self.next..self.snapshot.len() - HASH;
        machine.state.share(&self.snapshot, &mut rest, piece);
        self.next = rest.start;
        !rest.is_empty()
    }
}

/// Why bytes are not a valid snapshot of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreError {
    /// The bytes do not begin like a snapshot.
    NoSnapshot,
    /// The bytes have another version of the format.
    Version(u16),
    /// The bytes end before the state is complete.
    Short,
    /// The bytes are damaged: the hash is wrong.
    Damaged,
    /// The number of slots or commands is too high to be possible, although the hash is right.
    Numbers,
    /// The sessions are not valid, although the hash is right.
    Sessions,
    /// The entries are not valid, although the hash is right.
    Entries,
    /// This many bytes follow after the complete state, although the hash is right.
    Long(usize),
}

impl fmt::Display for RestoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoSnapshot => f.write_str("not a snapshot of a replicated state"),
            Self::Version(version) => {
                write!(f, "the snapshot has format version {version}, but this program reads version {VERSION}")
            }
            Self::Short => f.write_str("the snapshot is incomplete"),
            Self::Damaged => f.write_str("the snapshot is damaged: its hash does not match its content"),
            Self::Numbers => f.write_str("the snapshot has an impossible number of slots or commands"),
            Self::Sessions => f.write_str("the sessions in the snapshot are invalid"),
            Self::Entries => {
                f.write_str("the entries in the snapshot are invalid: too few, too long, or in the wrong order")
            }
            Self::Long(bytes) => {
                write!(f, "the snapshot is followed by {bytes} extra byte{}", if *bytes == 1 { "" } else { "s" })
            }
        }
    }
}

impl Error for RestoreError {}

const MAGIC: &[u8; 8] = b"paxos-kv";
const VERSION: u16 = 1;
/// The bytes of the hash at the end.
const HASH: usize = size_of::<u64>();
/// The highest valid number of slots or commands. Half of all numbers are above it, so the counters cannot overflow
/// later.
const LAST: u64 = u64::MAX / 2;

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;
    use crate::Operation;

    fn put(machine: &mut Machine, key: u32, value: &[u8]) {
        machine.state.run(&Operation::Put { key: format!("key {key:05}").as_bytes(), value });
    }

    #[test]
    fn a_snapshot_in_pieces_is_the_state_at_its_beginning_and_then_shares_its_memory() {
        let mut machine = Machine::new();
        (0..2_000).for_each(|key| put(&mut machine, key, &[key as u8; 700]));
        let before = machine.clone();
        for piece in [1, 5_000, 1_000_000, usize::MAX] {
            let (mut writing, mut changed) = (Writing::new(&machine), 0);
            let snapshot = loop {
                if let Some(snapshot) = writing.advance(piece) {
                    break snapshot;
                }
                put(&mut machine, changed % 2_100, b"changed meanwhile");
                changed += 1;
            };
            assert_eq!(Machine::restore(&snapshot).as_ref(), Ok(&before), "in pieces of {piece} bytes");
            assert_eq!(snapshot, before.snapshot());
            let (mut sharing, now) = (writing.sharing(snapshot.clone()), machine.clone());
            while sharing.advance(&mut machine, piece) {}
            assert_eq!(machine, now, "the same values");
            let memory = snapshot.as_slice().as_ptr_range();
            let is_shared = |value: &[u8]| memory.contains(&value.as_ptr());
            let shared = machine.state.entries(&[]).filter(|(_, value)| is_shared(value)).count();
            assert_eq!(shared, 2_000_usize.saturating_sub(changed as usize));
            machine = before.clone();
        }
    }
}
