//! Tests for learners that detect lost values and request them selectively. `s0` means slot 0, and a snapshot travels
//! in parts of up to `MAX_PART_BYTES` bytes.

use super::*;

/// Lets one heartbeat interval pass with `source` as the node to fetch from. Returns the `from` and `partial` fields of
/// each `Fetch` that is sent.
fn tick(learner: &mut Learner<u64>, source: NodeId) -> Vec<(Slot, Option<(Slot, u64)>)> {
    let mut out = Effects::new();
    learner.fetch_again(NodeSet::only(source), &mut out);
    let fields = out.sends.into_iter().map(|request| match request.message {
        Message::Fetch { from: first_slot, partial } => (first_slot, partial),
        other => panic!("{other:?} is not a Fetch"),
    });
    fields.collect()
}

#[test]
fn a_learner_requests_all_gaps_together() {
    let mut learner = loss_detecting_learner();
    learn(&mut learner, [2, 3, 5, 9]);
    // A `partial` field of `(end, 0)` limits a request to the slots below `end`.
    let expected_requests = [(0, 2), (4, 5), (6, 9)].map(|(start, end)| (Slot(start), Some((Slot(end), 0))));
    assert_eq!(tick(&mut learner, LEADER), expected_requests);
}

#[test]
fn a_learner_requests_a_proposed_value_unless_a_heartbeat_has_confirmed_it() {
    let mut learner = loss_detecting_learner();
    for message in [accept(BALLOTS[0], 2), accept(BALLOTS[0], 3), heartbeat(BALLOTS[0], Slot(3))] {
        receive(&mut learner, LEADER, message);
    }
    learner.note_chosen_below(Slot(6));

    assert_eq!(tick(&mut learner, LEADER), [(Slot(0), Some((Slot(2), 0))), (Slot(3), None)]);
}

/// A heartbeat has overtaken the proposals for s0 to s9, and the first of them has now arrived.
fn learner_behind_a_slow_link() -> Learner<u64> {
    let ballot = Ballot { round: 1, node: LEADER };
    let mut learner = loss_detecting_learner();
    receive(&mut learner, LEADER, Message::Heartbeat { ballot, round: 0, chosen: Slot(10), everywhere: Slot(0) });
    receive(&mut learner, LEADER, Message::Accept { ballot, slot: Slot(0), value: command(0), chosen: Slot(0) });
    learner
}

#[test]
fn a_learner_waits_for_proposals_that_are_only_late() {
    let mut learner = learner_behind_a_slow_link();
    let intervals_waited = (0..100).position(|_| !tick(&mut learner, LEADER).is_empty());
    // A late proposal makes the leader count as lagging until the eighth interval.
    assert_eq!(intervals_waited, Some(7));
}

#[test]
fn a_learner_still_expects_late_proposals_after_it_has_caught_up() {
    let mut learner = learner_behind_a_slow_link();
    learn(&mut learner, 1..10);
    assert!(!learner.is_behind());

    receive(&mut learner, LEADER, heartbeat(BALLOTS[0], Slot(20)));
    assert_eq!(tick(&mut learner, LEADER), []);
}

#[test]
fn a_learner_does_not_wait_for_a_leader_whose_proposals_arrive_on_time() {
    let mut learner = loss_detecting_learner();
    receive(&mut learner, LEADER, accept(BALLOTS[0], 0));
    receive(&mut learner, LEADER, heartbeat(BALLOTS[0], Slot(10)));

    assert_eq!(tick(&mut learner, LEADER), [(Slot(1), None)]);
}

#[test]
fn a_learner_does_not_wait_for_a_former_leaders_proposals() {
    assert_eq!(tick(&mut learner_behind_a_slow_link(), OTHER_NODE), [(Slot(1), None)]);
}

/// Returns the parts that `sender` sends in reply to the requests in `out`.
fn replies(sender: &mut Learner<u64>, out: Effects<u64>) -> Vec<Message<u64>> {
    let replies = out.sends.into_iter().flat_map(|request| receive(sender, LEARNER_ID, request.message).sends);
    replies.map(|reply| reply.message).collect()
}

/// Both snapshots start with a part of the same length, which the hash in `transfers.rs` normally prevents.
#[test]
fn early_parts_from_different_senders_are_not_mixed() {
    let total = 1 + 2 * MAX_PART_BYTES as u64;
    let snapshot_messages = |byte| {
        let full_part = |offset| Message::Snapshot(snapshot_part(Slot(5), total, offset, &[byte; MAX_PART_BYTES]));
        [
            Message::Snapshot(snapshot_part(Slot(5), total, 0, &[byte])),
            full_part(1),
            full_part(1 + MAX_PART_BYTES as u64),
        ]
    };

    let mut learner = loss_detecting_learner();
    let [first, _, last] = snapshot_messages(1);
    for message in [first, last] {
        receive(&mut learner, LEADER, message);
    }
    for message in snapshot_messages(2) {
        receive(&mut learner, OTHER_NODE, message);
    }

    assert!(
        redelivered_outputs(&learner) == [Output::Installed { upto: Slot(5), state: vec![2; total as usize].into() }]
    );
}

/// A duplicate of the first part makes the learner discard the others, so it must request them again.
#[test]
fn a_transfer_that_restarts_requests_all_parts_again() {
    let total = 1 + 100 * MAX_PART_BYTES as u64;
    let first_part = Message::Snapshot(snapshot_part(Slot(5), total, 0, &[7]));
    let mut learner = loss_detecting_learner();
    receive(&mut learner, LEADER, first_part.clone());
    receive(&mut learner, LEADER, Message::Snapshot(snapshot_part(Slot(5), total, 1, &[7; MAX_PART_BYTES])));

    let out = receive(&mut learner, LEADER, first_part);
    assert_eq!(out.sends[0].message, Message::Fetch { from: Slot(0), partial: Some((Slot(5), 1)) });
}

#[test]
fn parts_that_arrive_in_reverse_order_are_recorded_in_order() {
    // 251 is prime, so no two parts have the same bytes.
    let state = Bytes::from((0..5 * MAX_PART_BYTES).map(|index| (index % 251) as u8).collect::<Vec<_>>());
    let mut sender = learner_with_slots(5);
    step(&mut sender, Event::Request(Request::Compact { upto: Slot(5), state: state.clone() }));

    let mut learner = loss_detecting_learner();
    let mut out = Effects::new();
    learner.note_chosen_below(Slot(5));
    learner.fetch(NodeSet::only(LEADER), &mut out);

    // The short first part arrives alone, and makes the learner request the others.
    let first_part = replies(&mut sender, out).remove(0);
    let mut out = receive(&mut learner, LEADER, first_part);
    let mut records = core::mem::take(&mut out.records);
    for message in replies(&mut sender, out).into_iter().rev() {
        records.extend(receive(&mut learner, LEADER, message).records);
    }

    let installed = [Output::Installed { upto: Slot(5), state }];
    assert!(redelivered_outputs(&learner) == installed && redelivered_outputs(&restore(records)) == installed);
}
