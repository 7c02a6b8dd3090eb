//! Tests that a message covering consecutive slots has the same effect as one message per slot.

use chacha20::ChaCha8Rng;
use paxos_messages::multi::Proposals;
use paxos_process::{Event, Process};
use rand::{RngExt, SeedableRng};

use super::*;

type Effects = paxos_messages::multi::Effects<u64>;

/// The parts of a joined message, or the message itself.
fn parts(message: &Message<u64>) -> Vec<Message<u64>> {
    message.parts().map_or_else(|| vec![message.clone()], Iterator::collect)
}

/// Everything that a message can change and that others can observe.
fn state(replica: &Replica<u64>, out: &Effects) -> impl PartialEq + core::fmt::Debug + use<> {
    let sends = out.sends.iter().chain(&out.sends_after_sync);
    // A vote doesn't matter if the same message has revealed that its slot is chosen.
    let learned = replica.learner().learned();
    let matters = |part: &Message<u64>| !matches!(part, Message::Accepted { slot, .. } if *slot < learned);
    let parts = |message| parts(message).into_iter().filter(matters);
    let mut sends: Vec<_> = sends.flat_map(|sent| parts(&sent.message).map(|part| (sent.to, part))).collect();
    // One refusal of a ballot is enough.
    sends.dedup_by(|one, other| one == other && matches!(one.1, Message::Refused { .. }));
    // The order in which a message reports chosen values and a new leader does not matter.
    let mut outputs = out.outputs.clone();
    outputs.sort_unstable();
    (replica.acceptor().memory(), replica.learner().learned(), replica.leads(), sends, outputs)
}

/// One replica receives joined messages and another receives their parts. Both must reach the same state and produce
/// the same effects.
#[test]
fn a_joined_message_does_the_same_as_its_parts() {
    let node = Replica::new(NodeId(1), majority(3), Options { window: WINDOW, ..Options::default() });
    let (mut joined, mut chosen) = (0, 0);
    for seed in 1..2_000 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut below = |end: u64| rng.random_range(0..end);
        let (mut one, mut other) = (node.clone(), node.clone());
        let mut last = None;
        for _ in 0..12 {
            let from = NodeId(below(3) as u8 + 1);
            let ballot = Ballot { round: 1 + below(2), node: NodeId(2) };
            let (first, until) = (Slot(below(6)), Slot(below(8)));
            let value = |slot| Entry::Command(10 * slot + ballot.round);
            let message = match (below(5), last) {
                (0, _) => Message::Accept { ballot, slot: first, value: value(first.0), chosen: Slot(0) },
                (1, Some((ballot, from, until))) => Message::AcceptedAll { ballot, from, until },
                (2, _) => Message::Heartbeat { ballot, round: 0, chosen: until, everywhere: Slot(0) },
                (3, _) => Message::Prepare { ballot, from: first },
                _ => {
                    let values = (first.0..=first.0 + below(4)).map(value);
                    let proposals = Proposals::new(first, ballot, values).unwrap();
                    last = Some((ballot, first, proposals.slots().end));
                    Message::AcceptAll { proposals, chosen: Slot(0) }
                }
            };
            let parts = parts(&message);
            joined += usize::from(parts.len() > 1);
            let (mut out, mut others) = (Effects::new(), Effects::new());
            one.step(Event::Receive { from, message: message.clone() }, &mut out);
            parts.into_iter().for_each(|message| other.step(Event::Receive { from, message }, &mut others));
            chosen += out.outputs.len();
            assert_eq!(state(&one, &out), state(&other, &others), "seed {seed}: {message:?}");
        }
    }
    assert!(4_000 < joined && 4_000 < chosen, "{joined} joined messages, {chosen} values");
}
