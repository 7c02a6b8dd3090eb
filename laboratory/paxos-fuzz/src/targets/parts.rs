//! Parts of snapshots from another node. They can arrive in any order and more than once, belong to several snapshots,
//! and announce a wrong length.
//!
//! Rules:
//!
//! - An installed snapshot has the announced length. Each of its bytes was received for this snapshot and this
//!   position.
//! - If the node crashes after the last part and replays its records, it has the same state again. This includes the
//!   parts of an incomplete snapshot.

use std::collections::BTreeMap;

use paxos_messages::{
    Bytes, Slot,
    multi::{Effects, Event, Message, Output, SnapshotPart},
};
use paxos_multi::{Options, Replica};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

use super::{Seed, seed};

pub(super) fn run(input: &[u8]) {
    let (mut replica, mut restarted, mut said) = (replica(), replica(), BTreeMap::new());
    let mut out = Effects::new();
    for part in parts(input) {
        note(&part, &mut said);
        let message = Message::Snapshot(part.clone());
        replica.step(Event::Receive { from: NodeId(2), message }, &mut out);
        for output in &out.outputs {
            if let Output::Installed { upto, state } = output {
                assert_eq!(
                    (*upto, state.len() as u64),
                    (part.upto, part.total),
                    "{part} installed a different snapshot"
                );
                let place = |(at, byte): (u64, &u8)| said[&(*upto, at)].contains(byte);
                assert!(
                    (0..).zip(state.as_slice()).all(place),
                    "the snapshot up to {upto} has a byte that never arrived"
                );
            }
        }
        out.records.drain(..).for_each(|record| restarted.replay(record));
        out.clear();
    }
    assert_eq!(restarted.checkpoint(), replica.checkpoint(), "the node has different snapshot parts after a restart");
}

fn replica() -> Replica<String> {
    let quorums = Quorums::majority(NodeSet::first(3)).expect("three nodes are a cluster");
    Replica::new(NodeId(1), quorums, Options::default())
}

/// Creates parts of snapshots. Six bytes of the input describe a part: its snapshot, the length of the snapshot, the
/// offset of the part, the length of the part, the byte that fills it, and flags. Each flag turns one of the first
/// three numbers into a very large one.
fn parts(input: &[u8]) -> impl Iterator<Item = SnapshotPart> {
    let (chunks, _) = input.as_chunks::<6>();
    chunks.iter().map(|&[upto, total, offset, length, fill, large]| {
        let far =
            |number: u8, bit: u8| if large >> bit & 1 == 1 { u64::MAX - u64::from(number) } else { number.into() };
        let part = Bytes::from(vec![fill; length.into()]);
        SnapshotPart { upto: Slot(far(upto, 0)), total: far(total, 1), offset: far(offset, 2), part }
    })
}

/// Adds the bytes of a part to `said`. For each position of each snapshot, `said` contains all bytes that were
/// received.
fn note(part: &SnapshotPart, said: &mut BTreeMap<(Slot, u64), Vec<u8>>) {
    for (at, byte) in (0..).zip(part.part.as_slice()) {
        if let Some(place) = part.offset.checked_add(at) {
            said.entry((part.upto, place)).or_default().push(*byte);
        }
    }
}

pub(super) fn seeds() -> Vec<Seed> {
    let (first, second) = ([9, 8, 0, 5, 1, 0], [9, 8, 5, 3, 2, 0]);
    let (other, announced) = ([12, 4, 0, 2, 3, 0], [12, 4, 0, 2, 3, 2]);
    vec![
        seed("whole", [first, second].concat()),
        seed("again", [first, first, second, second].concat()),
        seed("another-one-between", [first, other, second, first].concat()),
        seed("empty", [9, 0, 0, 0, 0, 0]),
        seed("far-too-long", announced),
        seed("last-slot-of-all", [0, 3, 0, 3, 7, 1]),
    ]
}
