//! Writes a state machine into a snapshot, and checks that the snapshot restores it.
//!
//! Each part is decoded as soon as it is written, and joined to the parts before it. At the end, the result must equal
//! the state. Otherwise the node stops before the snapshot replaces the log, so a corrected program can still read
//! everything.

use alloc::{format, string::String, vec::Vec};
use core::{any::type_name, fmt::Display};

use paxos_codec::{decode_long, encode_in_pieces, encode_long};

use super::{StateMachine, program::RAISE};
use crate::{
    hash::Fold,
    wire::{Reader, put_u64},
};

/// A state that is being saved.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Saving<M> {
    /// Bytes that are not written yet.
    bytes: Vec<u8>,
    /// `None` if the state has only one part.
    parts: Option<Parts<M>>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Parts<M> {
    /// The state at the beginning.
    whole: M,
    /// The first part that is not written.
    next: Option<M>,
    /// What a node would restore from the written parts.
    joined: Option<M>,
    /// The number of written parts.
    count: u64,
    /// The last part whose number is a power of two. If the parts form a cycle, such a part comes again (Brent, *An
    /// Improved Monte Carlo Factorization Algorithm*, 1980).
    earlier: Option<M>,
}

impl<M: StateMachine> Saving<M> {
    /// Begins with `bytes`, and continues with the parts of `machine`. Also returns the number of bytes that are known.
    pub(super) fn new(mut bytes: Vec<u8>, machine: &M) -> (Self, usize) {
        let begin = |first| Parts { whole: machine.clone(), next: Some(first), joined: None, count: 0, earlier: None };
        let parts = machine.part(None).map(begin);
        if parts.is_none() {
            let written = put(&mut bytes, machine);
            if written.len() <= LONGEST && read_back::<M>(written) != *machine {
                refuse::<M>(DIFFERS, ALL_FIELDS);
            }
        }
        let length = bytes.len();
        (Self { bytes, parts }, length)
    }

    /// Appends parts until `out` has `end` bytes. Returns whether all are written and checked.
    pub(super) fn write(&mut self, out: &mut Vec<u8>, end: usize) -> bool {
        out.append(&mut self.bytes);
        let Some(parts) = &mut self.parts else { return true };
        while let Some(part) = parts.next.take() {
            parts.write(part, out);
            if end <= out.len() && parts.next.is_some() {
                return false;
            }
        }
        if parts.joined.as_ref() != Some(&parts.whole) {
            refuse::<M>(DIFFERS, format_args!("{ALL_PARTS}. {ALL_FIELDS}"));
        }
        self.parts = None;
        true
    }
}

impl<M: StateMachine> Parts<M> {
    fn write(&mut self, part: M, out: &mut Vec<u8>) {
        let before = out.len();
        let decoded: M = read_back(put(out, &part));
        // Endless parts need not repeat themselves, for example if they are numbered.
        let is_far_too_long = before / LONGEST < out.len() / LONGEST && length(&self.whole) < out.len() / 2;
        if is_far_too_long || self.earlier.as_ref() == Some(&part) {
            refuse::<M>(
                "produces an endless sequence of parts",
                "Make `part` continue after `after`, and return `None` at the end",
            );
        }
        self.count += 1;
        if self.count.is_power_of_two() {
            self.earlier = Some(part.clone());
        }
        self.next = self.whole.part(Some(&part));
        // Of two equal parts, the original is cheaper. Its maps join to maps that share their memory with the state, so
        // there is nearly nothing to compare and to free at the end.
        let part = if decoded == part { part } else { decoded };
        match &mut self.joined {
            Some(joined) => joined.join(part),
            None => self.joined = Some(part),
        }
    }
}

/// Reads all remaining parts, and joins them. The error says what is wrong, and what to do.
pub(super) fn join_parts<M: StateMachine>(reader: &mut Reader<'_>) -> Result<M, String> {
    let next = |reader: &mut Reader<'_>| {
        decode_long::<M>(reader.part().ok_or("a part is incomplete")?).map_err(|error| {
            format!(
                "{} cannot be decoded: {error}. Start the node with the types that wrote the snapshot. {RAISE}",
                type_name::<M>()
            )
        })
    };
    let mut machine = next(reader)?;
    while !reader.is_empty() {
        machine.join(next(reader)?);
    }
    Ok(machine)
}

/// A hash of the encoded state. Unlike `Hash`, it depends neither on the platform nor on the compiler. Unlike a hash of
/// the snapshot, it does not depend on the size of the parts.
pub(super) fn hash<M: StateMachine>(machine: &M) -> Option<u64> {
    let mut fold = Fold::new();
    encode_in_pieces(machine, &mut |piece| fold = fold.bytes(piece)).ok()?;
    Some(fold.finish())
}

fn length<M: StateMachine>(machine: &M) -> usize {
    let mut length = 0;
    let _ = encode_in_pieces(machine, &mut |piece| length += piece.len()); // `put` reports errors
    length
}

/// Appends the length of a part, and the part. Returns the bytes of the part.
fn put<'a, M: StateMachine>(out: &'a mut Vec<u8>, part: &M) -> &'a [u8] {
    let part =
        encode_long(part).unwrap_or_else(|error| refuse::<M>(format_args!("cannot be saved: {error}"), NO_NAMES));
    put_u64(out, part.len() as u64);
    out.extend_from_slice(&part);
    &out[out.len() - part.len()..]
}

fn read_back<M: StateMachine>(part: &[u8]) -> M {
    decode_long(part).unwrap_or_else(|error| refuse::<M>(format_args!("cannot be restored: {error}"), NO_NAMES))
}

fn refuse<M>(problem: impl Display, remedy: impl Display) -> ! {
    panic!(
        "{} {problem}. {remedy}. This snapshot has not replaced the log, so you can start the fixed program with the \
         same data. If you have changed a type, first delete the file `programs` in the data directory",
        type_name::<M>()
    )
}

const DIFFERS: &str = "is different after being saved and restored";
const ALL_FIELDS: &str = "Save all its fields, and don't use #[serde(skip)]. If an earlier snapshot exists, a skipped \
                          field must stay skipped: leave it out of `==`, or rebuild it when the state is decoded";
const ALL_PARTS: &str = "Put every field that isn't split up in the first `part`, and make `join` add all later parts";
const NO_NAMES: &str = "Snapshots don't contain field names, so remove the serde attributes `tag`, `untagged`, \
                        `flatten` and `skip_serializing_if`, and types such as `serde_json::Value`";
/// A replica ignores a longer snapshot, and keeps its log.
const LONGEST: usize = 1 << 30;
