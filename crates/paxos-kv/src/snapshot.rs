//! Serialises a machine's state as a snapshot, and restores it. A snapshot replaces the slots that are compacted out of
//! the log. [`SnapshotWriter`] writes one incrementally, and [`SnapshotSharing`] then lets the state reuse its memory.
//!
//! Equal states produce identical bytes. Numbers are little-endian:
//!
//! ```text
//! "paxos-kv", version u16, next slot u64, commands u64
//! sessions opened u64, sessions open u64, and for each open session, in ascending order:
//!   session u64, last used u64, acknowledged u64, responses u32, and for each response:
//!     kind u8, number u64, and for a custom state machine's response: that number of bytes
//! keys u64, and the state as bytes: see `store.rs` and `custom.rs`
//! checksum of everything above u64
//! ```
//!
//! The sessions are part of the snapshot. Without them, a node that installed it could execute a command a second time
//! when the client retried.

use alloc::{
    string::{String, ToString},
    vec::Vec,
};
use core::{error::Error, fmt};

use paxos_messages::{Bytes, Slot};

use crate::{
    MAX_SESSIONS, Machine, SessionId, State, WINDOW,
    hash::DigestHasher,
    session::{self, Session, Sessions},
    wire::{Reader, put_u64},
};

impl Machine {
    /// Appends the snapshot checksum to `body`. Fuzzing needs this, because [`restore`](Self::restore) would otherwise
    /// reject almost every generated input for having the wrong checksum.
    #[doc(hidden)]
    #[must_use]
    pub fn sealed(mut body: Vec<u8>) -> Bytes {
        let checksum = DigestHasher::new().bytes(&body).finish();
        put_u64(&mut body, checksum);
        body.into()
    }

    /// Restores the store from the bytes of a [`snapshot`](Self::snapshot).
    ///
    /// # Errors
    ///
    /// If the bytes are not a snapshot, use a different format version, or are corrupt.
    pub fn restore(bytes: &Bytes) -> Result<Self, RestoreError> {
        Self::of_snapshot(bytes)
    }
}

impl<S: State> Machine<S> {
    /// Serialises the whole state. This takes about ten milliseconds for 100,000 keys.
    ///
    /// # Panics
    ///
    /// If a custom state machine could not be restored from the resulting bytes.
    #[must_use]
    pub fn snapshot(&self) -> Bytes {
        SnapshotWriter::new(self).advance(usize::MAX).expect("a piece without a limit contains the whole snapshot")
    }

    /// Serialises only the current state, for a backup. This leaves out the state's
    /// [history](State::without_history), and the sessions, whose stored responses may hold deleted values.
    ///
    /// # Panics
    ///
    /// In the same cases as [`snapshot`](Self::snapshot).
    #[doc(hidden)]
    #[must_use]
    pub fn into_backup_snapshot(mut self) -> Bytes {
        self.sessions.close_all();
        self.state = self.state.without_history();
        self.snapshot()
    }

    /// Serialises the state for a restored node, with zeros in place of the sessions' stored responses. No client of
    /// the new cluster has one of these sessions. They stay open because the [digest](Self::digest) covers them, and
    /// another node may have been restored by a program that can't close them.
    ///
    /// # Panics
    ///
    /// In the same cases as [`snapshot`](Self::snapshot).
    #[doc(hidden)]
    #[must_use]
    pub fn into_restored_snapshot(mut self) -> Bytes {
        self.sessions.erase_payloads();
        self.snapshot()
    }

    /// Encodes the start of a snapshot, which is everything before the state's entries.
    fn encode_header(&self) -> Vec<u8> {
        let mut out = Vec::new();
        out.extend_from_slice(MAGIC);
        out.extend_from_slice(&FORMAT_VERSION.to_le_bytes());
        for number in [self.applied.0, self.command_count, self.sessions.last_id, self.sessions() as u64] {
            put_u64(&mut out, number);
        }

        for (id, session) in &self.sessions.by_id {
            for number in [id.0, session.last_used, session.acknowledged] {
                put_u64(&mut out, number);
            }
            out.extend_from_slice(&(session.responses().len() as u32).to_le_bytes());
            for response in session.responses() {
                let (kind, number, payload) = session::encode_response(response.as_ref());
                out.push(kind);
                put_u64(&mut out, number);
                out.extend_from_slice(payload);
            }
        }

        put_u64(&mut out, self.keys() as u64);
        out
    }

    /// Restores a machine with any state type from the bytes of a [`snapshot`](Self::snapshot).
    ///
    /// # Errors
    ///
    /// If the bytes are not a snapshot, use a different format version, or are corrupt.
    pub fn of_snapshot(snapshot: &Bytes) -> Result<Self, RestoreError> {
        Self::decode(snapshot, &mut None)
    }

    /// Like [`of_snapshot`](Self::of_snapshot), but the error is a message for the user.
    pub(crate) fn restore_or_explain(snapshot: &Bytes) -> Result<Self, String> {
        let mut explanation = None;
        Self::decode(snapshot, &mut explanation).map_err(|error| explanation.unwrap_or_else(|| error.to_string()))
    }

    /// Validates and decodes a snapshot. If the state rejects its bytes, it may leave a message in `explanation`.
    fn decode(snapshot: &Bytes, explanation: &mut Option<String>) -> Result<Self, RestoreError> {
        let bytes = snapshot.as_slice();
        let (magic, rest) = bytes.split_at_checked(MAGIC.len()).ok_or(RestoreError::Short)?;
        if magic != MAGIC {
            return Err(RestoreError::NoSnapshot);
        }
        let mut reader = Reader::new(rest);
        match reader.u16().ok_or(RestoreError::Short)? {
            FORMAT_VERSION => {}
            version => return Err(RestoreError::Version(version)),
        }

        let (body, checksum) = bytes.split_last_chunk::<8>().ok_or(RestoreError::Short)?;
        if DigestHasher::new().bytes(body).finish() != u64::from_le_bytes(*checksum) {
            return Err(RestoreError::Damaged);
        }

        let prefix_len = MAGIC.len() + size_of_val(&FORMAT_VERSION);
        let mut reader = Reader::new(body.get(prefix_len..).ok_or(RestoreError::Short)?);
        let applied = reader.u64().ok_or(RestoreError::Short)?;
        let command_count = reader.u64().ok_or(RestoreError::Short)?;
        // The store keeps counting from these values, so they need headroom. Opening a session is a command, so this
        // limit also covers session IDs.
        if applied.max(command_count) > MAX_COUNTER {
            return Err(RestoreError::Numbers);
        }

        let sessions = decode_sessions(&mut reader, command_count).ok_or(RestoreError::Sessions)?;
        let key_count = reader.u64().ok_or(RestoreError::Entries)?;
        let mut unread = body.len() - reader.remaining()..body.len();
        let state = S::restore(key_count, snapshot, &mut unread).map_err(|message| {
            *explanation = message;
            RestoreError::Entries
        })?;

        match unread.len() {
            0 => Ok(Self { applied: Slot(applied), command_count, sessions, state }),
            extra_bytes => Err(RestoreError::Long(extra_bytes)),
        }
    }
}

/// Decodes the sessions. Their IDs must be in ascending order, because equal states must have identical bytes. No
/// session may have been opened or used by a command that the state doesn't include.
fn decode_sessions(reader: &mut Reader<'_>, command_count: u64) -> Option<Sessions> {
    let mut sessions = Sessions::new();
    sessions.last_id = reader.u64().filter(|id| *id <= command_count)?;
    let session_count = reader.u64().filter(|count| *count <= MAX_SESSIONS as u64)?;

    for _ in 0..session_count {
        let id = SessionId(reader.u64()?);
        let last_used = reader.u64()?;
        let acknowledged = reader.u64()?;
        let mut session = Session::new(last_used, acknowledged);

        let response_count = reader.u32().filter(|count| u64::from(*count) <= WINDOW)?;
        for _ in 0..response_count {
            let kind = reader.byte()?;
            let number = reader.u64()?;
            session.restore_response(session::decode_response(kind, number, |length| reader.take(length))?);
        }

        let is_ascending = sessions.by_id.last_key_value().is_none_or(|(previous_id, _)| *previous_id < id);
        if id.0 > sessions.last_id || session.last_used > command_count || !is_ascending {
            return None;
        }
        sessions.restore(id, session);
    }
    Some(sessions)
}

/// Writes a snapshot in chunks, so that the machine can keep applying commands in between.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct SnapshotWriter<S: State> {
    upto: Slot,
    /// The state as it was when the snapshot started, and how much of it has been written.
    state_writer: S::Saving,
    buffer: Vec<u8>,
    /// The offset in `buffer` at which the state's bytes start.
    state_offset: usize,
    /// The running checksum and the number of bytes that it covers. `None` until the whole state has been written.
    checksum_progress: Option<(DigestHasher, usize)>,
}

impl<S: State> SnapshotWriter<S> {
    pub(crate) fn new(machine: &Machine<S>) -> Self {
        let (state_writer, state_len) = machine.state.save();
        let mut buffer = machine.encode_header();
        let state_offset = buffer.len();
        buffer.reserve_exact(state_len + CHECKSUM_BYTES);
        Self { upto: machine.applied, state_writer, buffer, state_offset, checksum_progress: None }
    }

    /// Returns the first slot that the snapshot doesn't cover.
    pub(crate) const fn upto(&self) -> Slot {
        self.upto
    }

    /// Writes about `chunk_bytes` more bytes or, once the state is written, extends the checksum over that many.
    /// Returns the snapshot when it is complete.
    pub(crate) fn advance(&mut self, chunk_bytes: usize) -> Option<Bytes> {
        let buffer = &mut self.buffer;
        let (hasher, hashed_len) = match self.checksum_progress {
            Some(progress) => progress,
            // The state has just been completed. Start the checksum with the length, as `DigestHasher::bytes` does.
            None if S::write(&mut self.state_writer, buffer, buffer.len().saturating_add(chunk_bytes)) => {
                (DigestHasher::new().word(buffer.len() as u64), 0)
            }
            None => return None,
        };

        // The hasher needs every chunk except the last to be a multiple of 8 bytes long.
        let aligned_chunk_bytes = chunk_bytes.max(8) / 8 * 8;
        let end = hashed_len.saturating_add(aligned_chunk_bytes).min(buffer.len());
        let hasher = hasher.raw_bytes(&buffer[hashed_len..end]);
        self.checksum_progress = Some((hasher, end));
        if end < buffer.len() {
            return None;
        }

        put_u64(buffer, hasher.finish());
        Some(core::mem::take(buffer).into())
    }

    /// Returns the [`SnapshotSharing`] that lets the machine reuse the finished snapshot's memory.
    pub(crate) const fn start_sharing(&self, snapshot: Bytes) -> SnapshotSharing {
        SnapshotSharing { snapshot, next_offset: self.state_offset }
    }
}

/// Incrementally points the machine's values at a snapshot's memory, so that each value is held in memory only once.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct SnapshotSharing {
    snapshot: Bytes,
    /// The offset of the first value that isn't shared yet.
    next_offset: usize,
}

impl SnapshotSharing {
    /// Shares about `chunk_bytes` more bytes. Returns whether any bytes remain.
    pub(crate) fn advance<S: State>(&mut self, machine: &mut Machine<S>, chunk_bytes: usize) -> bool {
        let mut remaining = self.next_offset..self.snapshot.len() - CHECKSUM_BYTES;
        machine.state.share(&self.snapshot, &mut remaining, chunk_bytes);
        self.next_offset = remaining.start;
        !remaining.is_empty()
    }
}

/// The reason why a snapshot could not be restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreError {
    /// The bytes don't start with the snapshot format's magic number.
    NoSnapshot,
    /// The snapshot uses a different format version.
    Version(u16),
    /// The snapshot is truncated.
    Short,
    /// The snapshot is corrupt: its checksum doesn't match.
    Damaged,
    /// The checksum matches, but the number of slots or commands is impossibly high.
    Numbers,
    /// The checksum matches, but the sessions are invalid.
    Sessions,
    /// The checksum matches, but the entries are invalid.
    Entries,
    /// The checksum matches, but this many extra bytes follow the state.
    Long(usize),
}

impl fmt::Display for RestoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoSnapshot => f.write_str("not a snapshot of a replicated state"),
            Self::Version(version) => {
                write!(f, "the snapshot has format version {version}, but this program reads version {FORMAT_VERSION}")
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
const FORMAT_VERSION: u16 = 1;
/// The length of the checksum at the end of a snapshot.
const CHECKSUM_BYTES: usize = size_of::<u64>();
/// The highest valid number of slots or commands. It leaves half of the `u64` range free, so that the counters cannot
/// overflow later.
const MAX_COUNTER: u64 = u64::MAX / 2;

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;
    use crate::Operation;

    fn put(machine: &mut Machine, key: u32, value: &[u8]) {
        machine.state.run(&Operation::Put { key: format!("key {key:05}").as_bytes(), value });
    }

    #[test]
    fn an_incremental_snapshot_ignores_later_writes_and_shares_its_memory() {
        let mut machine = Machine::new();
        for key in 0..2_000 {
            put(&mut machine, key, &[key as u8; 700]);
        }
        let original = machine.clone();

        for chunk_bytes in [1, 5_000, 1_000_000, usize::MAX] {
            // Keep writing to the store while the snapshot is in progress.
            let mut writer = SnapshotWriter::new(&machine);
            let mut write_count = 0;
            let snapshot = loop {
                if let Some(snapshot) = writer.advance(chunk_bytes) {
                    break snapshot;
                }
                put(&mut machine, write_count % 2_100, b"changed meanwhile");
                write_count += 1;
            };
            assert_eq!(Machine::restore(&snapshot).as_ref(), Ok(&original), "in pieces of {chunk_bytes} bytes");
            assert_eq!(snapshot, original.snapshot());

            // Sharing must preserve all values, and must cover exactly those that weren't overwritten.
            let mut sharing = writer.start_sharing(snapshot.clone());
            let before_sharing = machine.clone();
            while sharing.advance(&mut machine, chunk_bytes) {}
            assert_eq!(machine, before_sharing, "the same values");
            let snapshot_memory = snapshot.as_slice().as_ptr_range();
            let is_shared = |value: &[u8]| snapshot_memory.contains(&value.as_ptr());
            let shared_count = machine.state.entries(&[]).filter(|(_, value)| is_shared(value)).count();
            assert_eq!(shared_count, 2_000_usize.saturating_sub(write_count as usize));

            machine = original.clone();
        }
    }
}
