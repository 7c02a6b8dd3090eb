//! Tests for consecutive slots that share a tally because their proposals or votes arrived in one message.

use core::ops::Range;

use paxos_messages::multi::Proposals;

use super::*;

/// Each ballot proposes different values.
fn proposals(ballot: Ballot, slots: Range<u64>) -> Proposals<u64> {
    Proposals::new(Slot(slots.start), ballot, slots.map(|slot| command(100 * ballot.round + slot))).unwrap()
}

/// A message about some of the first eight slots. It never reports a value for a slot below `learned`.
fn any_message(rng: &mut ChaCha8Rng, learned: Slot) -> Message<u64> {
    let ballot = BALLOTS[rng.random_range(0..2)];
    let (from, chosen) = (rng.random_range(0..6), Slot(rng.random_range(0..7)));
    let until = from + rng.random_range(1..=3);
    match rng.random_range(0..20) {
        0..4 => Message::AcceptAll { proposals: proposals(ballot, from..until), chosen: Slot(0) },
        4..6 => Message::AcceptAll { proposals: proposals(ballot, from..until), chosen: chosen.min(Slot(from)) },
        6..13 => Message::AcceptedAll { ballot, from: Slot(from), until: Slot(until) },
        13..16 => heartbeat(ballot, chosen),
        16..19 => Message::Learn { slot: Slot(learned.0 + from / 2), value: command(7) },
        _ => Message::Snapshot(part(chosen, 0, 0, b"")),
    }
}

#[test]
fn a_joined_message_has_the_effect_of_its_parts() {
    for seed in 0..2_000 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let (mut joined, mut apart, mut history) = (learner(), learner(), Vec::new());
        for _ in 0..12 {
            let (from, message) = (NodeId(rng.random_range(1..=3)), any_message(&mut rng, joined.learned()));
            let parts = message.parts().map_or_else(|| vec![message.clone()], Iterator::collect);
            let expected: Vec<_> = parts.into_iter().flat_map(|part| receive(&mut apart, from, part).outputs).collect();
            history.push((from, message.clone()));
            assert_eq!(receive(&mut joined, from, message).outputs, expected, "{history:?}");
        }
    }
}

/// The mark confirms slot 1 but not slot 2, even after a higher ballot replaces the mark or proposes in these slots.
#[test]
fn a_mark_inside_a_joined_proposal_confirms_only_the_slots_below_it() {
    let [low, high] = BALLOTS;
    for newer in [heartbeat(high, Slot(2)), Message::AcceptAll { proposals: proposals(high, 1..3), chosen: Slot(0) }] {
        let mut learner = learner();
        receive(&mut learner, LEADER, Message::AcceptAll { proposals: proposals(low, 1..3), chosen: Slot(0) });
        receive(&mut learner, LEADER, heartbeat(low, Slot(2)));
        receive(&mut learner, LEADER, newer);
        learn(&mut learner, [0]);
        assert_eq!(values(&learner), [Some(command(0)), Some(command(101))]);
    }
}

#[test]
fn a_replay_confirms_joined_votes_by_a_mark_of_their_ballot_or_when_they_are_settled() {
    let [low, high] = BALLOTS;
    let learned = |record| values(&restored([Record::AcceptedAll(proposals(low, 0..3)), record]));
    let first_two = [Some(command(100)), Some(command(101))];
    assert_eq!(learned(Record::Chosen(low, Slot(2))), first_two);
    assert_eq!(learned(Record::Chosen(high, Slot(2))), []);
    assert_eq!(learned(Record::Settled(Slot(2))), first_two);
}
