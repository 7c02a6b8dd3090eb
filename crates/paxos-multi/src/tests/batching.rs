//! Tests that a message covering consecutive slots has the same effect as one message per slot.

use chacha20::ChaCha8Rng;
use paxos_messages::multi::Proposals;
use paxos_process::{Event, Process};
use rand::{RngExt, SeedableRng};

use super::*;

type Effects = paxos_messages::multi::Effects<u64>;

/// Splits a batched message into its single-slot parts. Any other message is returned unchanged.
fn split_batch(message: &Message<u64>) -> Vec<Message<u64>> {
    message.parts().map_or_else(|| vec![message.clone()], Iterator::collect)
}

/// Everything that a message can change and that others can observe.
fn observable_state(replica: &Replica<u64>, out: &Effects) -> impl PartialEq + core::fmt::Debug + use<> {
    let sends = out.sends.iter().chain(&out.sends_after_sync);

    // A vote doesn't matter if the same message has revealed that its slot is chosen.
    let learned = replica.learner().learned();
    let is_relevant = |part: &Message<u64>| !matches!(part, Message::Accepted { slot, .. } if *slot < learned);
    let relevant_parts = |message| split_batch(message).into_iter().filter(is_relevant);
    let mut sends: Vec<_> =
        sends.flat_map(|outgoing| relevant_parts(&outgoing.message).map(|part| (outgoing.to, part))).collect();
    // The parts of a batch are each refused separately, so count consecutive identical refusals as one.
    sends.dedup_by(|later, earlier| later == earlier && matches!(later, (_, Message::Refused { .. })));

    // The order in which a message reports chosen values and a new leader does not matter.
    let mut outputs = out.outputs.clone();
    outputs.sort_unstable();

    (replica.acceptor().memory(), replica.learner().learned(), replica.leads(), sends, outputs)
}

/// One replica receives batched messages and another receives their parts. Both must reach the same state and produce
/// the same effects.
#[test]
fn batched_message_has_the_same_effect_as_its_parts() {
    let initial =
        Replica::new(NodeId(1), majority(3), Options { window: WINDOW, ..Options::default() }).tuned(Tuning::NONE);
    let mut batch_count = 0;
    let mut output_count = 0;

    for seed in 1..2_000 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut random_below = |end: u64| rng.random_range(0..end);
        let mut batched = initial.clone();
        let mut unbatched = initial.clone();
        // The ballot and the slot range of the latest batch, so that a later message can vote for it.
        let mut last_batch = None;

        // Send a short sequence of random messages. Few ballots and slots make it likely that they interact.
        for _ in 0..12 {
            let sender = NodeId(random_below(3) as u8 + 1);
            let ballot = Ballot { round: 1 + random_below(2), node: NodeId(2) };
            let first_slot = Slot(random_below(6));
            let chosen_end = Slot(random_below(8));
            let value = |slot| Entry::Command(10 * slot + ballot.round);
            let message = match (random_below(5), last_batch) {
                (0, _) => Message::Accept { ballot, slot: first_slot, value: value(first_slot.0), chosen: Slot(0) },
                (1, Some((ballot, from, until))) => Message::AcceptedAll { ballot, from, until },
                (2, _) => Message::Heartbeat { ballot, round: 0, chosen: chosen_end, everywhere: Slot(0) },
                (3, _) => Message::Prepare { ballot, from: first_slot },
                _ => {
                    let values = (first_slot.0..=first_slot.0 + random_below(4)).map(value);
                    let proposals = Proposals::new(first_slot, ballot, values).unwrap();
                    last_batch = Some((ballot, first_slot, proposals.slots().end));
                    Message::AcceptAll { proposals, chosen: Slot(0) }
                }
            };

            let parts = split_batch(&message);
            batch_count += usize::from(parts.len() > 1);

            let mut batched_out = Effects::new();
            let mut unbatched_out = Effects::new();
            batched.step(Event::Receive { from: sender, message: message.clone() }, &mut batched_out);
            for message in parts {
                unbatched.step(Event::Receive { from: sender, message }, &mut unbatched_out);
            }

            output_count += batched_out.outputs.len();
            assert_eq!(
                observable_state(&batched, &batched_out),
                observable_state(&unbatched, &unbatched_out),
                "seed {seed}: {message:?}"
            );
        }
    }

    // Check that the random messages exercised both batching and learning.
    assert!(batch_count > 4_000 && output_count > 4_000, "{batch_count} joined messages, {output_count} values");
}
