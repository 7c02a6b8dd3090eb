//! Fuzzes the code that reassembles a snapshot from the parts that another node sends. Parts can arrive in any order or
//! more than once, belong to different snapshots, and declare an incorrect length.
//!
//! Properties:
//!
//! - An installed snapshot has the declared length, and each of its bytes was received for that snapshot at that
//!   offset.
//! - If the node crashes after the last part and replays its records, it recovers the same state, including the parts
//!   of an incomplete snapshot.

use std::collections::BTreeMap;

use paxos_messages::{
    Bytes, Slot, Tunable as _, Tuning,
    multi::{Effects, Event, Message, Output, SnapshotPart},
};
use paxos_multi::{Options, Replica};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

use super::{Seed, seed};

pub(super) fn fuzz(input: &[u8]) {
    let mut replica = new_replica();
    let mut restarted = new_replica();
    let mut received_bytes = BTreeMap::new();
    let mut out = Effects::new();

    for part in decode_parts(input) {
        record_received(&part, &mut received_bytes);
        let message = Message::Snapshot(part.clone());
        replica.step(Event::Receive { from: NodeId(2), message }, &mut out);

        for output in &out.outputs {
            if let Output::Installed { upto, state } = output {
                let length = state.len() as u64;
                assert_eq!((*upto, length), (part.upto, part.total), "{part} installed a different snapshot");

                for (offset, byte) in (0..).zip(state.as_slice()) {
                    let was_received = received_bytes[&(*upto, offset)].contains(byte);
                    assert!(was_received, "the snapshot up to {upto} has a byte that never arrived");
                }
            }
        }

        // Rebuild a second replica from the records, as a restart would.
        for record in out.records.drain(..) {
            restarted.replay(record);
        }
        out.clear();
    }

    assert_eq!(restarted.checkpoint(), replica.checkpoint(), "the node has different snapshot parts after a restart");
}

fn new_replica() -> Replica<String> {
    let quorums = Quorums::majority(NodeSet::first(3)).expect("three nodes are a cluster");
    Replica::new(NodeId(1), quorums, Options::default()).tuned(Tuning::NONE)
}

/// Interprets every six bytes of `input` as a snapshot part: the snapshot's slot and total length, the part's offset
/// and length, the byte that fills it, and flags. Flag bits 0, 1 and 2 turn the slot, the total length and the offset
/// into values near `u64::MAX`.
fn decode_parts(input: &[u8]) -> impl Iterator<Item = SnapshotPart> {
    let (chunks, _) = input.as_chunks::<6>();
    chunks.iter().map(|&[upto, total, offset, length, fill, flags]| {
        let widen = |number: u8, flag_bit: u8| {
            let is_huge = flags >> flag_bit & 1 == 1;
            if is_huge { u64::MAX - u64::from(number) } else { number.into() }
        };
        let part = Bytes::from(vec![fill; length.into()]);
        SnapshotPart { upto: Slot(widen(upto, 0)), total: widen(total, 1), offset: widen(offset, 2), part }
    })
}

/// Adds the bytes of `part` to `received`, which maps a snapshot's slot and an offset to all bytes that have arrived
/// for that position.
fn record_received(part: &SnapshotPart, received: &mut BTreeMap<(Slot, u64), Vec<u8>>) {
    for (index, byte) in (0..).zip(part.part.as_slice()) {
        if let Some(offset) = part.offset.checked_add(index) {
            received.entry((part.upto, offset)).or_default().push(*byte);
        }
    }
}

pub(super) fn seeds() -> Vec<Seed> {
    // See `decode_parts` for the meaning of the six bytes.
    let first_part = [9, 8, 0, 5, 1, 0];
    let second_part = [9, 8, 5, 3, 2, 0];
    let other_snapshot = [12, 4, 0, 2, 3, 0];
    let huge_total = [12, 4, 0, 2, 3, 2];

    vec![
        seed("whole", [first_part, second_part].concat()),
        seed("again", [first_part, first_part, second_part, second_part].concat()),
        seed("another-one-between", [first_part, other_snapshot, second_part, first_part].concat()),
        seed("empty", [9, 0, 0, 0, 0, 0]),
        seed("far-too-long", huge_total),
        seed("last-slot-of-all", [0, 3, 0, 3, 7, 1]),
    ]
}
