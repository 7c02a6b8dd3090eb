//! Tests for the Multi-Paxos learner, and the fixtures that its test modules share. The main test compares all short
//! sequences of messages against a second implementation of the rules.
//!
//! A *mark* is the leader's report, in a heartbeat or proposal, that all slots below a given one are chosen.

mod batched;
mod catching_up;
mod hashing;
mod requests;
mod selective;

use alloc::{collections::VecDeque, vec, vec::Vec};

use chacha20::ChaCha8Rng;
use paxos_messages::multi::{MAX_PART_BYTES, PARTS_PER_FETCH, SnapshotPart};
use paxos_process::{NodeId, NodeSet, Outgoing};
use rand::{RngExt, SeedableRng};

use super::*;
use crate::testing::{BALLOTS, ballot, receive, step};

/// The node of the learner under test.
const LEARNER_ID: NodeId = NodeId(2);
const LEADER: NodeId = NodeId(1);
const OTHER_NODE: NodeId = NodeId(3);

const fn command(value: u64) -> Entry<u64> {
    Entry::Command(value)
}

fn quorums() -> Quorums {
    Quorums::majority(NodeSet::first(3)).unwrap()
}

/// A learner in a three-node cluster that keeps no slots once a snapshot covers them.
fn new_learner() -> Learner<u64> {
    Learner::new(quorums(), 0)
}

fn loss_detecting_learner() -> Learner<u64> {
    new_learner().with_loss_detection(true)
}

/// A proposal of command n for slot n.
const fn accept(ballot: Ballot, slot: u64) -> Message<u64> {
    Message::Accept { ballot, slot: Slot(slot), value: command(slot), chosen: Slot(0) }
}

/// Has the leader report that command n is chosen in slot n, for each of these slots.
fn learn(learner: &mut Learner<u64>, slots: impl IntoIterator<Item = u64>) {
    for slot in slots {
        receive(learner, LEADER, Message::Learn { slot: Slot(slot), value: command(slot) });
    }
}

/// A learner that has learned `count` slots, with command n in slot n.
fn learner_with_slots(count: u64) -> Learner<u64> {
    let mut learner = new_learner();
    learn(&mut learner, 0..count);
    assert_eq!(learner.learned(), Slot(count));
    learner
}

/// Restores a learner from these records.
fn restore(records: impl IntoIterator<Item = Record<u64>>) -> Learner<u64> {
    let mut learner = new_learner();
    for record in records {
        learner.replay(record);
    }
    learner
}

/// The value of each learned slot, or `None` where a snapshot has replaced it.
fn learned_values(learner: &Learner<u64>) -> Vec<Option<Entry<u64>>> {
    (0..learner.learned().0).map(|slot| learner.chosen(Slot(slot)).cloned()).collect()
}

/// The outputs that a learner produces when it redelivers everything it knows.
fn redelivered_outputs(learner: &Learner<u64>) -> Vec<Output<u64>> {
    let mut out = Effects::new();
    learner.tell(&mut out);
    out.outputs
}

/// The part that starts at `offset` in a snapshot of `total` bytes, which covers the slots below `upto`.
fn snapshot_part(upto: Slot, total: u64, offset: u64, bytes: &[u8]) -> SnapshotPart {
    SnapshotPart { upto, total, offset, part: bytes.into() }
}

/// A heartbeat with the mark `chosen`.
const fn heartbeat(ballot: Ballot, chosen: Slot) -> Message<u64> {
    Message::Heartbeat { ballot, round: 0, chosen, everywhere: Slot(0) }
}

/// Proposals, votes and marks for two slots in two ballots, each with its sender. The second ballot proposes different
/// values, and voter 9 isn't a member.
fn possible_messages() -> Vec<(NodeId, Message<u64>)> {
    let mut messages = Vec::new();
    for ballot in BALLOTS {
        for slot in [Slot(0), Slot(1)] {
            let value = command(10 * ballot.round + slot.0);
            messages.push((LEADER, Message::Accept { ballot, slot, value, chosen: Slot(0) }));
            messages.extend([1, 3, 9].map(|voter| (NodeId(voter), Message::Accepted { ballot, slot })));
            messages.push((LEADER, heartbeat(ballot, slot.next())));
        }
    }
    messages
}

/// The values that these messages show to be chosen in `slot`: a quorum has voted for them in one ballot, or they were
/// proposed in the ballot of a mark.
fn confirmed_values(received: &[&(NodeId, Message<u64>)], slot: Slot) -> Vec<Entry<u64>> {
    let proposals = received.iter().filter_map(|(_, message)| match message {
        Message::Accept { ballot, slot: proposed_slot, value, .. } if *proposed_slot == slot => {
            Some((*ballot, value.clone()))
        }
        _ => None,
    });

    let is_chosen = |ballot: Ballot| {
        let vote = Message::Accepted { ballot, slot };
        let voter_count = (1..=3).filter(|voter| received.contains(&&(NodeId(*voter), vote.clone()))).count();
        let is_marked = (slot.0 + 1..=2).any(|mark| received.contains(&&(LEADER, heartbeat(ballot, Slot(mark)))));
        voter_count >= 2 || is_marked
    };

    proposals.filter(|(ballot, _)| is_chosen(*ballot)).map(|(_, value)| value).collect()
}

#[test]
fn a_learner_learns_only_chosen_values_in_slot_order() {
    let messages = possible_messages();
    let count = messages.len();
    let mut unconfirmed_mark_cases = 0;
    let mut exact_cases = 0;

    for sequence in 0..count.pow(4) {
        let mut learner = new_learner();
        let mut outputs = Vec::new();
        // The digits of `sequence`, in base `count`, select four messages.
        let received = [0, 1, 2, 3].map(|position| &messages[sequence / count.pow(position) % count]);
        for (from, message) in received {
            outputs.extend(receive(&mut learner, *from, message.clone()).outputs);
        }

        // Every delivered value must be confirmed, and delivered in order.
        for (slot, output) in (0..).map(Slot).zip(&outputs) {
            let Output::Chosen { slot: output_slot, value } = output else { panic!("{output:?}") };
            assert_eq!(*output_slot, slot, "slot order, without gaps and repetitions: {received:?}");
            assert!(confirmed_values(&received, slot).contains(value), "{slot} {value:?} after {received:?}");
        }
        assert_eq!(learner.learned().0, outputs.len() as u64);

        // The learner is behind if and only if a mark lies beyond what it has learned.
        let marks_missing_slot = |message: &Message<u64>| match message {
            Message::Heartbeat { chosen, .. } => *chosen > learner.learned(),
            _ => false,
        };
        let is_behind = received.iter().any(|(_, message)| marks_missing_slot(message));
        assert_eq!(learner.is_behind(), is_behind, "a marked value is missing");

        // With one ballot, the learner must learn all confirmed values. With two, a proposal in the higher ballot can
        // replace one in the lower ballot.
        let mut by_ballot = messages.chunks(count / BALLOTS.len());
        let is_one_ballot = by_ballot.any(|group| received.iter().all(|message| group.contains(message)));
        let confirmed_prefix =
            (0..2).map(Slot).take_while(|slot| !confirmed_values(&received, *slot).is_empty()).count();
        if is_one_ballot {
            assert_eq!(outputs.len(), confirmed_prefix, "{received:?}");
            exact_cases += usize::from(confirmed_prefix > 0);
        }
        unconfirmed_mark_cases += usize::from(confirmed_prefix == 0 && learner.is_behind());
    }

    assert!(exact_cases > 0 && unconfirmed_mark_cases > 0, "a case was not tested");
}

/// A mark from a lower ballot doesn't replace one from a higher ballot. A mark from a higher ballot does replace one
/// from a lower ballot that confirmed nothing.
#[test]
fn the_mark_from_the_highest_ballot_wins() {
    let [low, high] = BALLOTS;
    for messages in [
        [heartbeat(high, Slot(1)), heartbeat(low, Slot(2)), accept(high, 0)],
        [heartbeat(low, Slot(1)), accept(high, 0), heartbeat(high, Slot(1))],
    ] {
        let mut learner = new_learner();
        for message in messages {
            receive(&mut learner, LEADER, message);
        }
        assert_eq!(learned_values(&learner), [Some(command(0))]);
    }
}

#[test]
fn a_delayed_heartbeat_does_not_lower_the_mark() {
    let ballot = BALLOTS[0];
    let mut learner = new_learner();

    for message in [heartbeat(ballot, Slot(2)), heartbeat(ballot, Slot(1)), accept(ballot, 0), accept(ballot, 1)] {
        receive(&mut learner, LEADER, message);
    }
    assert_eq!(learner.learned(), Slot(2));
}

#[test]
fn a_mark_at_slot_zero_does_not_replace_an_earlier_mark() {
    let [low, high] = BALLOTS;
    let mut learner = new_learner();

    for message in [heartbeat(low, Slot(1)), heartbeat(high, Slot(0)), accept(low, 0)] {
        receive(&mut learner, LEADER, message);
    }
    assert_eq!(learned_values(&learner), [Some(command(0))]);
}

#[test]
fn replacing_a_mark_does_not_confirm_a_proposal_from_another_ballot() {
    let mut learner = new_learner();

    for message in [accept(ballot(1, 1), 0), heartbeat(ballot(2, 1), Slot(1)), heartbeat(ballot(3, 1), Slot(1))] {
        receive(&mut learner, LEADER, message);
    }
    assert_eq!(learned_values(&learner), []);
}

/// A learner that was told the value of slot 0, and then learned slot 1 in the lower ballot and slot 2 in the higher
/// one.
fn learner_with_mixed_ballots() -> Learner<u64> {
    let [low, high] = BALLOTS;
    let mut learner = learner_with_slots(1);
    for message in [accept(low, 1), heartbeat(low, Slot(2)), accept(high, 2), heartbeat(high, Slot(3))] {
        receive(&mut learner, LEADER, message);
    }
    learner
}

#[test]
fn a_learner_knows_the_ballot_of_each_value_that_came_from_a_proposal() {
    let [low, high] = BALLOTS;
    let learner = learner_with_mixed_ballots();
    assert_eq!([0, 1, 2, 3].map(|slot| learner.learned_in(Slot(slot))), [None, Some(low), Some(high), None]);
}

#[test]
fn values_count_as_chosen_in_a_ballot_only_if_all_are_known_to_come_from_it() {
    let [low, high] = BALLOTS;
    let mut learner = learner_with_mixed_ballots();
    assert!(learner.is_chosen_in(high, Slot(2)));
    assert!(!learner.is_chosen_in(high, Slot(1)));
    assert!(!learner.is_chosen_in(low, Slot(1)));

    step(&mut learner, Event::Request(Request::Compact { upto: Slot(2), state: Bytes::default() }));
    assert!(learner.is_chosen_in(high, Slot(2)));
    assert!(!learner.is_chosen_in(high, Slot(1)), "a snapshot doesn't keep the ballots");
}

/// If slot 1 is chosen before slot 0, later messages about slot 1 do not change its value.
#[test]
fn a_value_after_a_gap_stays_chosen() {
    for ballot in BALLOTS {
        let mut learner = new_learner();
        learn(&mut learner, [1]);

        receive(&mut learner, LEADER, accept(ballot, 1));
        receive(&mut learner, LEADER, Message::Accepted { ballot, slot: Slot(1) });
        learn(&mut learner, [0]);

        assert_eq!(learned_values(&learner), [Some(command(0)), Some(command(1))]);
    }
}

#[test]
fn votes_do_not_confirm_a_proposal_from_a_lower_ballot() {
    let [low, high] = BALLOTS;
    let mut learner = new_learner();
    for voter in [LEADER, OTHER_NODE] {
        receive(&mut learner, voter, Message::Accepted { ballot: high, slot: Slot(0) });
    }

    receive(&mut learner, LEADER, accept(low, 0));
    assert_eq!(learned_values(&learner), []);
}

/// `Slot::END` only marks the end of a range, and never holds a value.
#[test]
fn a_learner_ignores_a_value_for_the_end_slot() {
    let mut learner = new_learner();
    learn(&mut learner, [Slot::END.0]);
    assert_eq!(learner, new_learner());
}

#[test]
fn a_learner_ignores_nodes_that_are_not_members() {
    let mut learner = new_learner();
    for message in [
        Message::Learn { slot: Slot(0), value: command(1) },
        heartbeat(BALLOTS[1], Slot(5)),
        Message::Fetch { from: Slot(0), partial: None },
        Message::Snapshot(snapshot_part(Slot(4), 0, 0, &[])),
    ] {
        assert!(receive(&mut learner, NodeId(9), message).is_empty());
    }

    assert_eq!(learner, new_learner());
}

#[test]
fn a_learner_follows_its_peers_but_counts_only_the_votes_of_acceptors() {
    let peer = NodeId(9);
    let ballot = ballot(1, 9);
    let mut learner = new_learner().with_peers(NodeSet::only(peer));

    receive(&mut learner, peer, accept(ballot, 0));
    for voter in [peer, LEADER] {
        receive(&mut learner, voter, Message::Accepted { ballot, slot: Slot(0) });
    }
    receive(&mut learner, NodeId(8), heartbeat(ballot, Slot(1)));
    assert_eq!(learned_values(&learner), []);

    receive(&mut learner, peer, heartbeat(ballot, Slot(1)));
    assert_eq!(learned_values(&learner), [Some(command(0))]);
}

#[test]
fn a_membership_change_requires_a_quorum_of_the_new_voters() {
    let mut learner = new_learner();
    learner.set_voters(Quorums::majority(NodeSet::first(5)).unwrap());
    receive(&mut learner, LEADER, accept(BALLOTS[0], 0));

    let vote = Message::Accepted { ballot: BALLOTS[0], slot: Slot(0) };
    let output_counts = [1, 2, 5].map(|voter| receive(&mut learner, NodeId(voter), vote.clone()).outputs.len());
    assert_eq!(output_counts, [0, 0, 1]);
}

#[test]
#[should_panic(expected = "Agreement: s0")]
fn a_learner_panics_on_a_conflicting_value() {
    receive(&mut learner_with_slots(1), LEADER, Message::Learn { slot: Slot(0), value: command(9) });
}

/// The state after applying all slots below `upto`: five distinct bytes.
fn state_at(upto: Slot) -> [u8; 5] {
    core::array::from_fn(|index| 10 * upto.0 as u8 + index as u8)
}

/// After a crash, a learner knows only values that it knew before, and it knows all of them again once the leader
/// resends its mark. This holds even when a checkpoint replaces the earlier records.
#[test]
fn a_restarted_learner_knows_all_values_after_the_next_mark() {
    for seed in 0..500 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut original = new_learner();
        let mut records = Vec::new();

        for turn in 0..40 {
            let slot = Slot(rng.random_range(0..8));
            let chosen = Slot(rng.random_range(0..8));
            let value = command(slot.0);
            let mut out = Effects::new();

            // Apply a random event: a proposal, a vote, a chosen value, a heartbeat or a part of a snapshot.
            match rng.random_range(0..6) {
                0 | 1 => {
                    // A replica does the same when its acceptor votes.
                    records.push(Record::Accepted(slot, Vote { ballot: BALLOTS[0], value: value.clone() }));
                    original.on_proposal(slot, BALLOTS[0], value, true);
                    original.learn_chosen_below(BALLOTS[0], chosen, &mut out);
                }
                2 => original.on_vote(NodeId(rng.random_range(1..=3)), slot, BALLOTS[0], &mut out),
                3 => out = receive(&mut original, LEADER, Message::Learn { slot, value }),
                4 => out = receive(&mut original, LEADER, heartbeat(BALLOTS[0], chosen)),
                _ => {
                    let offset = rng.random_range(0..5_usize);
                    let bytes = &state_at(slot)[offset..(offset + rng.random_range(1..=4)).min(5)];
                    out =
                        receive(&mut original, LEADER, Message::Snapshot(snapshot_part(slot, 5, offset as u64, bytes)));
                }
            }

            for output in &out.outputs {
                let Output::Installed { upto, state: installed } = output else { continue };
                assert_eq!(installed.as_slice(), state_at(*upto), "{seed} {turn}: the parts are in order");
            }

            // Write the records, and occasionally replace the old ones with a checkpoint.
            records.append(&mut out.records);
            if rng.random_range(0..10) == 0 {
                records.retain(|record| matches!(record, Record::Accepted(slot, _) if *slot >= original.learned()));
                records = [original.checkpoint(), records].concat();
            }

            // Restart from the records and compare the result with the original.
            let mut restarted = restore(records.iter().cloned());
            assert!(restarted.learned() <= original.learned(), "{seed} {turn}: the restarted learner knows more");
            restarted.learn_chosen_below(BALLOTS[0], original.learned(), &mut Effects::new());
            assert_eq!(restarted.learned(), original.learned(), "{seed} {turn}: {records:?}");
            for slot in (0..8).map(Slot) {
                let values = restarted.chosen(slot).zip(original.chosen(slot));
                assert!(values.is_none_or(|(restarted, original)| restarted == original), "{seed} {turn} {slot}");
            }
            assert_eq!(
                restarted.log.partial_snapshot(),
                original.log.partial_snapshot(),
                "{seed} {turn}: the transfer continues"
            );
        }
    }
}

#[test]
fn a_checkpoint_delivers_the_same_values() {
    for (learned, upto) in (0..5).flat_map(|learned| (0..=learned).map(move |upto| (learned, upto))) {
        let mut original = learner_with_slots(learned);
        step(&mut original, Event::Request(Request::Compact { upto: Slot(upto), state: b"state"[..].into() }));

        let restarted = restore(original.checkpoint());
        let outputs = redelivered_outputs(&restarted);
        assert_eq!(redelivered_outputs(&original), outputs);
        let later_values = outputs.iter().filter(|output| matches!(output, Output::Chosen { .. })).count() as u64;
        assert_eq!(later_values, learned - upto, "the snapshot and the values after it");
    }
}

/// A former leader has no record that its vote in slot 0 was chosen, so its replay stops there.
#[test]
fn a_checkpoint_keeps_the_values_that_were_learned_before_a_restart() {
    let [low, high] = [ballot(1, 1), ballot(2, 1)];
    let vote = |slot, ballot, value| Record::Accepted(Slot(slot), Vote { ballot, value: command(value) });
    let learned = |slot| Record::Learned(Slot(slot), command(slot));
    let log = [vote(0, low, 0), vote(1, low, 9), learned(1), vote(2, high, 2), Record::Chosen(high, Slot(3))];

    let mut restarted = restore(log.into_iter().chain([vote(3, high, 3)]));
    assert_eq!(restarted.checkpoint(), [learned(1), learned(2)]);
    assert_eq!(restore(restarted.checkpoint()).checkpoint(), [learned(1), learned(2)]);

    // The log doesn't have a value that arrives beyond the gap, so neither does the checkpoint.
    learn(&mut restarted, [3, 5]);
    assert_eq!(restarted.checkpoint(), [learned(1), learned(2)]);

    learn(&mut restarted, [0]);
    assert_eq!(restarted.checkpoint(), [0, 1, 2, 3].map(learned));
}

/// Extreme slots and sizes in messages can't make a learner panic, send unbounded replies or store too much.
#[test]
fn a_learner_survives_extreme_values_in_messages() {
    let extreme_slots = [Slot(0), Slot(5), Slot(u64::MAX - 1), Slot(u64::MAX)];
    let mut messages = Vec::new();
    for slot in extreme_slots {
        let ballot = BALLOTS[1];
        messages.push(Message::Accept { ballot, slot, value: command(slot.0), chosen: slot });
        messages.push(Message::Accepted { ballot, slot });
        messages.push(Message::Heartbeat { ballot, round: u64::MAX, chosen: slot, everywhere: slot });
        messages.push(Message::Learn { slot, value: command(slot.0) });
        messages.extend([Some((slot, u64::MAX)), None].map(|partial| Message::Fetch { from: slot, partial }));
        for (total, offset) in [(0, 0), (1, 0), (1, 1), (1, u64::MAX), (u64::MAX, 0), (u64::MAX, u64::MAX)] {
            messages.push(Message::Snapshot(snapshot_part(slot, total, offset, b"x")));
            messages.push(Message::Snapshot(snapshot_part(slot, total, offset, b"")));
        }
    }

    // Try every sequence of three of these messages. The digits of `sequence`, in base `count`, select them.
    let count = messages.len();
    for sequence in 0..count.pow(3) {
        let mut learner = new_learner();
        for position in 0..3_u32 {
            let message = messages[sequence / count.pow(position) % count].clone();
            let out = receive(&mut learner, LEADER, message);
            assert!(out.sends.len() <= SLOTS_PER_FETCH as usize && out.outputs.len() <= 4);
        }

        let mut out = Effects::new();
        learner.fetch_again(NodeSet::only(LEADER), &mut out);
        learner.tell(&mut out);
        step(&mut learner, Event::Request(Request::Compact { upto: Slot(u64::MAX), state: Bytes::default() }));
        assert!(out.outputs.len() <= 4 && learner.checkpoint().len() <= 4);
    }
}

/// Only votes in a slot's highest known ballot count. A vote in a lower ballot changes nothing.
#[test]
fn a_learner_knows_the_voters_of_the_highest_ballot() {
    let mut learner = new_learner();
    let [low, high] = BALLOTS;
    let highest = ballot(3, 1);
    receive(&mut learner, LEADER, Message::Accept { ballot: high, slot: Slot(0), value: command(1), chosen: Slot(0) });

    // `expected` holds the voter in `low`, `high` and `highest`, or 0 if there is none.
    for (voter, ballot, expected) in [(3, high, (0, 3, 0)), (1, low, (0, 3, 0)), (1, highest, (0, 0, 1))] {
        receive(&mut learner, NodeId(voter), Message::Accepted { ballot, slot: Slot(0) });
        let voter_in = |ballot| learner.voters(Slot(0), Some(ballot)).iter().next().map_or(0, |node| node.0);
        assert_eq!((voter_in(low), voter_in(high), voter_in(highest)), expected, "n{voter} in {ballot}");
    }

    assert_eq!(learner.voters(Slot(0), None).union(learner.voters(Slot(1), Some(highest))), NodeSet::EMPTY);
}

/// A mark is recorded only once, and only up to the last learned slot.
#[test]
fn a_learner_records_a_mark_once() {
    let mut learner = new_learner();
    let mut records_for = |message| receive(&mut learner, LEADER, message).records;
    let mark_record = |slot| Record::<u64>::Chosen(BALLOTS[0], Slot(slot));
    records_for(accept(BALLOTS[0], 0));
    records_for(accept(BALLOTS[0], 1));

    assert!(!records_for(heartbeat(BALLOTS[0], Slot(0))).contains(&mark_record(0)), "the mark confirms no slot");
    assert!(records_for(heartbeat(BALLOTS[0], Slot(1))).contains(&mark_record(1)));
    assert!(!records_for(heartbeat(BALLOTS[0], Slot(1))).contains(&mark_record(1)), "the mark is already recorded");
    assert!(
        records_for(heartbeat(BALLOTS[0], Slot(5))).contains(&mark_record(2)),
        "the learner does not know the other slots"
    );
}

/// The recorded mark stops where the received one does, even if the learner knows later slots. This ballot's leader may
/// have proposed a losing value in a slot that it hasn't marked.
#[test]
fn a_recorded_mark_never_exceeds_the_received_one() {
    let out = receive(&mut learner_with_slots(3), LEADER, heartbeat(BALLOTS[0], Slot(1)));
    assert_eq!(out.records, [Record::Chosen(BALLOTS[0], Slot(1))]);
}

#[test]
fn a_learner_records_a_value_unless_its_acceptor_already_has() {
    let record = Record::Learned(Slot(0), command(0));
    let mut learner = new_learner();
    // The last argument says that the local acceptor has recorded the value in its vote.
    learner.on_proposal(Slot(0), BALLOTS[0], command(0), true);
    assert!(!receive(&mut learner, LEADER, heartbeat(BALLOTS[0], Slot(1))).records.contains(&record));

    // Here the acceptor has voted for a different value from the chosen one.
    let mut learner = new_learner();
    learner.on_proposal(Slot(0), BALLOTS[0], command(9), true);
    let out = receive(&mut learner, LEADER, Message::Learn { slot: Slot(0), value: command(0) });
    assert_eq!(out.records, [record], "the vote has lost");
}

/// The acceptor votes only for the second copy of the latest proposal, whose slot is waiting behind a gap.
#[test]
fn a_learner_does_not_record_a_value_that_its_acceptor_recorded_after_the_mark() {
    let mut learner = new_learner();
    learner.on_proposal(Slot(1), BALLOTS[0], command(1), false);
    receive(&mut learner, LEADER, heartbeat(BALLOTS[0], Slot(2)));
    learner.on_proposal(Slot(1), BALLOTS[0], command(1), true);

    let out = receive(&mut learner, LEADER, Message::Learn { slot: Slot(0), value: command(0) });
    assert_eq!(learner.learned(), Slot(2));
    assert_eq!(out.records, [Record::Learned(Slot(0), command(0))]);
}
