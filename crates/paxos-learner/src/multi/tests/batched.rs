//! Tests for consecutive slots that share a *tally* (one count of votes) because their proposals or votes arrived in
//! one message. A *mark* is the leader's report that all slots below a given one are chosen.

use core::ops::Range;

use paxos_messages::multi::Proposals;

use super::*;

/// A batch of proposals for `slots`. The command in slot n is `100 * round + n`, so each ballot proposes different
/// values.
fn proposals(ballot: Ballot, slots: Range<u64>) -> Proposals<u64> {
    Proposals::new(Slot(slots.start), ballot, slots.map(|slot| command(100 * ballot.round + slot))).unwrap()
}

/// A message about some of the first eight slots. It never reports a value for a slot below `learned`.
fn random_message(rng: &mut ChaCha8Rng, learned: Slot) -> Message<u64> {
    let ballot = BALLOTS[rng.random_range(0..2)];
    let start = rng.random_range(0..6);
    let chosen = Slot(rng.random_range(0..7));
    let end = start + rng.random_range(1..=3);

    // The width of each range sets how often that kind of message occurs.
    match rng.random_range(0..20) {
        0..4 => Message::AcceptAll { proposals: proposals(ballot, start..end), chosen: Slot(0) },
        4..6 => Message::AcceptAll { proposals: proposals(ballot, start..end), chosen: chosen.min(Slot(start)) },
        6..13 => Message::AcceptedAll { ballot, from: Slot(start), until: Slot(end) },
        13..16 => heartbeat(ballot, chosen),
        16..19 => Message::Learn { slot: Slot(learned.0 + start / 2), value: command(7) },
        _ => Message::Snapshot(snapshot_part(chosen, 0, 0, b"")),
    }
}

#[test]
fn a_batched_message_has_the_same_effect_as_its_parts() {
    for seed in 0..2_000 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut batched = new_learner();
        let mut unbatched = new_learner();
        let mut history = Vec::new();

        for _ in 0..12 {
            let sender = NodeId(rng.random_range(1..=3));
            let message = random_message(&mut rng, batched.learned());
            let parts = message.parts().map_or_else(|| vec![message.clone()], Iterator::collect);
            let expected: Vec<_> =
                parts.into_iter().flat_map(|part| receive(&mut unbatched, sender, part).outputs).collect();

            history.push((sender, message.clone()));
            assert_eq!(receive(&mut batched, sender, message).outputs, expected, "{history:?}");
        }
    }
}

/// The mark confirms slot 1 but not slot 2, even after a higher ballot replaces the mark or proposes in these slots.
#[test]
fn a_mark_inside_a_batch_confirms_only_the_slots_below_it() {
    let [low, high] = BALLOTS;
    for newer_message in
        [heartbeat(high, Slot(2)), Message::AcceptAll { proposals: proposals(high, 1..3), chosen: Slot(0) }]
    {
        let mut learner = new_learner();
        receive(&mut learner, LEADER, Message::AcceptAll { proposals: proposals(low, 1..3), chosen: Slot(0) });
        receive(&mut learner, LEADER, heartbeat(low, Slot(2)));

        receive(&mut learner, LEADER, newer_message);
        learn(&mut learner, [0]);
        assert_eq!(learned_values(&learner), [Some(command(0)), Some(command(101))]);
    }
}

/// A stored mark (`Chosen`) confirms only proposals from its own ballot, whereas `Settled` confirms any ballot.
#[test]
fn replayed_batches_are_confirmed_by_a_matching_mark_or_a_settled_record() {
    let [low, high] = BALLOTS;
    let values_after = |record| learned_values(&restore([Record::AcceptedAll(proposals(low, 0..3)), record]));
    let first_two = [Some(command(100)), Some(command(101))];

    assert_eq!(values_after(Record::Chosen(low, Slot(2))), first_two);
    assert_eq!(values_after(Record::Chosen(high, Slot(2))), []);
    assert_eq!(values_after(Record::Settled(Slot(2))), first_two);
}
