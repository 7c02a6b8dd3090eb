//! Writes a state machine to a snapshot, and verifies that the snapshot restores the same state.
//!
//! A large state is split into *parts* by [`StateMachine::part`]. Each part is decoded as soon as it has been written,
//! and is joined to the earlier parts. The final result must equal the original state. If it doesn't, the node stops
//! before the snapshot replaces the log, so that a fixed program can still read all the data.

use alloc::{format, string::String, vec::Vec};
use core::{any::type_name, fmt::Display};

use paxos_codec::{decode_long, encode_in_pieces, encode_long};

use super::{StateMachine, program::RAISE_VERSION_HINT};
use crate::{
    hash::DigestHasher,
    wire::{Reader, put_u64},
};

/// A snapshot that is being written.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct SnapshotWriter<M> {
    /// Encoded bytes that haven't been written yet.
    pending_bytes: Vec<u8>,
    /// `None` if the state isn't split into parts.
    parts: Option<PartWriter<M>>,
}

/// Writes and verifies a state one part at a time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct PartWriter<M> {
    /// The state when the snapshot was started.
    original: M,
    /// The next part to write.
    next_part: Option<M>,
    /// The state that a node would restore from the parts written so far.
    restored: Option<M>,
    parts_written: u64,
    /// The last part whose number is a power of two. If the parts form a cycle, such a part eventually recurs (Brent,
    /// *An Improved Monte Carlo Factorization Algorithm*, 1980).
    cycle_marker: Option<M>,
}

impl<M: StateMachine> SnapshotWriter<M> {
    /// Starts a snapshot that consists of `bytes` followed by the parts of `machine`. Also returns the number of bytes
    /// that have been encoded so far.
    pub(super) fn new(mut bytes: Vec<u8>, machine: &M) -> (Self, usize) {
        let parts = machine.part(None).map(|first_part| PartWriter {
            original: machine.clone(),
            next_part: Some(first_part),
            restored: None,
            parts_written: 0,
            cycle_marker: None,
        });

        // A state that isn't split into parts is encoded and verified in one go.
        if parts.is_none() {
            let written = append_part(&mut bytes, machine);
            if written.len() <= MAX_SNAPSHOT_BYTES && decode_part::<M>(written) != *machine {
                abort_snapshot::<M>(STATE_DIFFERS_ERROR, ALL_FIELDS_HINT);
            }
        }

        let length = bytes.len();
        (Self { pending_bytes: bytes, parts }, length)
    }

    /// Appends parts until `out` has at least `target_len` bytes. Returns whether all parts have been written and
    /// verified.
    pub(super) fn write(&mut self, out: &mut Vec<u8>, target_len: usize) -> bool {
        out.append(&mut self.pending_bytes);
        let Some(parts) = &mut self.parts else { return true };

        while let Some(part) = parts.next_part.take() {
            parts.write(part, out);
            if out.len() >= target_len && parts.next_part.is_some() {
                return false;
            }
        }

        if parts.restored.as_ref() != Some(&parts.original) {
            abort_snapshot::<M>(STATE_DIFFERS_ERROR, format_args!("{ALL_PARTS_HINT}. {ALL_FIELDS_HINT}"));
        }
        self.parts = None;
        true
    }
}

impl<M: StateMachine> PartWriter<M> {
    /// Appends `part` to `out`, joins it to the restored state and fetches the next part. Panics if the parts never
    /// end.
    fn write(&mut self, part: M, out: &mut Vec<u8>) {
        let len_before = out.len();
        let decoded: M = decode_part(append_part(out, &part));

        // An endless sequence of parts doesn't have to repeat, for example if the parts are numbered. Whenever the
        // output passes a multiple of the snapshot limit, also check that it isn't over twice the size of the whole
        // state.
        let has_passed_limit = out.len() / MAX_SNAPSHOT_BYTES > len_before / MAX_SNAPSHOT_BYTES;
        let is_far_too_long = has_passed_limit && out.len() / 2 > encoded_len(&self.original);
        if is_far_too_long || self.cycle_marker.as_ref() == Some(&part) {
            abort_snapshot::<M>(
                "produces an endless sequence of parts",
                "Make `part` continue after `after`, and return `None` at the end",
            );
        }

        self.parts_written += 1;
        if self.parts_written.is_power_of_two() {
            self.cycle_marker = Some(part.clone());
        }
        self.next_part = self.original.part(Some(&part));

        // If `decoded` equals `part`, it is cheaper to join `part` itself. The joined maps then share memory with the
        // state, which leaves almost nothing to compare and free at the end.
        let part = if decoded == part { part } else { decoded };
        match &mut self.restored {
            Some(restored) => restored.join(part),
            None => self.restored = Some(part),
        }
    }
}

/// Reads all remaining parts and joins them. The error message gives the problem and the fix.
pub(super) fn join_parts<M: StateMachine>(reader: &mut Reader<'_>) -> Result<M, String> {
    let read_part = |reader: &mut Reader<'_>| {
        decode_long::<M>(reader.part().ok_or("a part is incomplete")?).map_err(|error| {
            format!(
                "{} cannot be decoded: {error}. Start the node with the types that wrote the snapshot. \
                 {RAISE_VERSION_HINT}",
                type_name::<M>()
            )
        })
    };

    let mut machine = read_part(reader)?;
    while !reader.is_empty() {
        machine.join(read_part(reader)?);
    }
    Ok(machine)
}

/// Hashes the encoded state. Unlike `Hash`, the result doesn't depend on the platform or the compiler. Unlike a hash of
/// the snapshot, it doesn't depend on the size of the parts.
pub(super) fn content_hash<M: StateMachine>(machine: &M) -> Option<u64> {
    let mut hasher = DigestHasher::new();
    encode_in_pieces(machine, &mut |chunk| hasher = hasher.bytes(chunk)).ok()?;
    Some(hasher.finish())
}

fn encoded_len<M: StateMachine>(machine: &M) -> usize {
    let mut length = 0;
    let _ = encode_in_pieces(machine, &mut |chunk| length += chunk.len()); // `append_part` reports errors
    length
}

/// Appends a part to `out`, prefixed with its length. Returns the part's encoded bytes.
fn append_part<'a, M: StateMachine>(out: &'a mut Vec<u8>, part: &M) -> &'a [u8] {
    let bytes = encode_long(part)
        .unwrap_or_else(|error| abort_snapshot::<M>(format_args!("cannot be saved: {error}"), NO_FIELD_NAMES_HINT));
    put_u64(out, bytes.len() as u64);
    out.extend_from_slice(&bytes);
    &out[out.len() - bytes.len()..]
}

fn decode_part<M: StateMachine>(bytes: &[u8]) -> M {
    decode_long(bytes)
        .unwrap_or_else(|error| abort_snapshot::<M>(format_args!("cannot be restored: {error}"), NO_FIELD_NAMES_HINT))
}

/// Stops the node with a message that gives the problem and its remedy.
fn abort_snapshot<M>(problem: impl Display, remedy: impl Display) -> ! {
    panic!(
        "{} {problem}. {remedy}. This snapshot has not replaced the log, so you can start the fixed program with the \
         same data. If you have changed a type or its serde attributes, first delete the file `programs` in the data \
         directory",
        type_name::<M>()
    )
}

const STATE_DIFFERS_ERROR: &str = "is different after being saved and restored";
const ALL_FIELDS_HINT: &str = "Save all its fields, and don't use #[serde(skip)]. If an earlier snapshot exists, a \
                               skipped field must stay skipped: leave it out of `==`, or rebuild it when the state is \
                               decoded";
const ALL_PARTS_HINT: &str =
    "Put every field that isn't split up in the first `part`, and make `join` add all later parts";
const NO_FIELD_NAMES_HINT: &str = "Snapshots don't contain field names, so remove the serde attributes `tag`, \
                                   `untagged`, `flatten` and `skip_serializing_if`, and types such as \
                                   `serde_json::Value`";
/// The maximum size of a snapshot. A replica ignores a longer one and keeps its log.
const MAX_SNAPSHOT_BYTES: usize = 1 << 30;
