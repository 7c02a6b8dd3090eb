//! Tests all short sequences of messages against a second implementation of the rules.

mod catching_up;
mod joined;
mod selective;

use alloc::{collections::VecDeque, vec, vec::Vec};

use chacha20::ChaCha8Rng;
use paxos_messages::multi::{PART, PARTS, SnapshotPart};
use paxos_process::{NodeId, NodeSet, Outgoing};
use rand::{RngExt, SeedableRng};

use super::*;
use crate::testing::{BALLOTS, ballot, receive, step};

const ME: NodeId = NodeId(2);
const LEADER: NodeId = NodeId(1);

const fn command(value: u64) -> Entry<u64> {
    Entry::Command(value)
}

fn quorums() -> Quorums {
    Quorums::majority(NodeSet::first(3)).unwrap()
}

fn learner() -> Learner<u64> {
    Learner::new(quorums(), 0)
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

/// A learner that has learned this number of slots, with command n in slot n.
fn knowing(slots: u64) -> Learner<u64> {
    let mut learner = learner();
    learn(&mut learner, 0..slots);
    assert_eq!(learner.learned(), Slot(slots));
    learner
}

/// Restores a learner from these records.
fn restored(records: impl IntoIterator<Item = Record<u64>>) -> Learner<u64> {
    let mut learner = learner();
    records.into_iter().for_each(|record| learner.replay(record));
    learner
}

fn values(learner: &Learner<u64>) -> Vec<Option<Entry<u64>>> {
    (0..learner.learned().0).map(|slot| learner.chosen(Slot(slot)).cloned()).collect()
}

/// The outputs that a learner produces when it redelivers everything it knows.
fn told(learner: &Learner<u64>) -> Vec<Output<u64>> {
    let mut out = Effects::new();
    learner.tell(&mut out);
    out.outputs
}

fn part(upto: Slot, total: u64, offset: u64, part: &[u8]) -> SnapshotPart {
    SnapshotPart { upto, total, offset, part: part.into() }
}

const fn heartbeat(ballot: Ballot, chosen: Slot) -> Message<u64> {
    Message::Heartbeat { ballot, round: 0, chosen, everywhere: Slot(0) }
}

/// Proposals, votes and marks for two slots in two ballots. The second ballot proposes different values.
fn messages() -> Vec<(NodeId, Message<u64>)> {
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
fn believable(received: &[&(NodeId, Message<u64>)], slot: Slot) -> Vec<Entry<u64>> {
    let proposals = received.iter().filter_map(|(_, message)| match message {
        Message::Accept { ballot, slot: of, value, .. } if *of == slot => Some((*ballot, value.clone())),
        _ => None,
    });
    let is_chosen = |ballot: Ballot| {
        let vote = Message::Accepted { ballot, slot };
        let voters = (1..=3).filter(|voter| received.contains(&&(NodeId(*voter), vote.clone()))).count();
        let marked = (slot.0 + 1..=2).any(|mark| received.contains(&&(LEADER, heartbeat(ballot, Slot(mark)))));
        voters >= 2 || marked
    };
    proposals.filter(|(ballot, _)| is_chosen(*ballot)).map(|(_, value)| value).collect()
}

#[test]
fn a_learner_learns_only_chosen_values_in_slot_order() {
    let messages = messages();
    let (all, mut marks_not_believed, mut exact) = (messages.len(), 0, 0);
    for sequence in 0..all.pow(4) {
        let (mut learner, mut outputs) = (learner(), Vec::new());
        let received = [0, 1, 2, 3].map(|turn| &messages[sequence / all.pow(turn) % all]);
        for (from, message) in received {
            outputs.extend(receive(&mut learner, *from, message.clone()).outputs);
        }
        for (slot, output) in (0..).map(Slot).zip(&outputs) {
            let Output::Chosen { slot: of, value } = output else { panic!("{output:?}") };
            assert_eq!(*of, slot, "slot order, without gaps and repetitions: {received:?}");
            assert!(believable(&received, slot).contains(value), "{slot} {value:?} after {received:?}");
        }
        assert_eq!(learner.learned().0, outputs.len() as u64);
        let lacks = |it: &Message<u64>| matches!(it, Message::Heartbeat { chosen, .. } if learner.learned() < *chosen);
        assert_eq!(learner.is_behind(), received.iter().any(|(_, it)| lacks(it)), "a marked value is missing");
        // With one ballot, the learner must learn all believable values. With two, a proposal in the higher ballot can
        // replace one in the lower ballot.
        let is_one_ballot = messages.chunks(all / BALLOTS.len()).any(|of| received.iter().all(|it| of.contains(it)));
        let prefix = (0..2).map(Slot).take_while(|slot| !believable(&received, *slot).is_empty()).count();
        if is_one_ballot {
            assert_eq!(outputs.len(), prefix, "{received:?}");
            exact += usize::from(prefix > 0);
        }
        marks_not_believed += usize::from(prefix == 0 && learner.is_behind());
    }
    assert!(exact > 0 && marks_not_believed > 0, "a case was not tested");
}

/// A mark from a lower ballot doesn't replace one from a higher ballot. A mark from a higher ballot does replace one
/// from a lower ballot that confirmed nothing.
#[test]
fn the_mark_of_the_highest_ballot_counts() {
    let [low, high] = BALLOTS;
    for messages in [
        [heartbeat(high, Slot(1)), heartbeat(low, Slot(2)), accept(high, 0)],
        [heartbeat(low, Slot(1)), accept(high, 0), heartbeat(high, Slot(1))],
    ] {
        let mut learner = learner();
        messages.into_iter().for_each(|message| _ = receive(&mut learner, LEADER, message));
        assert_eq!(values(&learner), [Some(command(0))]);
    }
}

/// If slot 1 is chosen before slot 0, later messages about slot 1 do not change its value.
#[test]
fn a_value_after_a_gap_stays_chosen() {
    for ballot in BALLOTS {
        let mut learner = learner();
        learn(&mut learner, [1]);
        receive(&mut learner, LEADER, accept(ballot, 1));
        receive(&mut learner, LEADER, Message::Accepted { ballot, slot: Slot(1) });
        learn(&mut learner, [0]);
        assert_eq!(values(&learner), [Some(command(0)), Some(command(1))]);
    }
}

#[test]
fn a_learner_ignores_nodes_that_are_not_members() {
    let mut learner = learner();
    for message in [
        Message::Learn { slot: Slot(0), value: command(1) },
        heartbeat(BALLOTS[1], Slot(5)),
        Message::Fetch { from: Slot(0), partial: None },
        Message::Snapshot(part(Slot(4), 0, 0, &[])),
    ] {
        assert!(receive(&mut learner, NodeId(9), message).is_empty());
    }
    assert_eq!(learner, self::learner());
}

#[test]
fn a_learner_follows_its_peers_but_counts_only_the_votes_of_acceptors() {
    let (peer, ballot) = (NodeId(9), ballot(1, 9));
    let mut learner = learner().with_peers(NodeSet::only(peer));
    receive(&mut learner, peer, accept(ballot, 0));
    for voter in [peer, LEADER] {
        receive(&mut learner, voter, Message::Accepted { ballot, slot: Slot(0) });
    }
    receive(&mut learner, NodeId(8), heartbeat(ballot, Slot(1)));
    assert_eq!(values(&learner), []);
    receive(&mut learner, peer, heartbeat(ballot, Slot(1)));
    assert_eq!(values(&learner), [Some(command(0))]);
}

#[test]
fn after_a_change_of_members_a_learner_needs_a_quorum_of_the_new_voters() {
    let mut learner = learner();
    learner.set_voters(Quorums::majority(NodeSet::first(5)).unwrap());
    receive(&mut learner, LEADER, accept(BALLOTS[0], 0));
    let vote = Message::Accepted { ballot: BALLOTS[0], slot: Slot(0) };
    assert_eq!([1, 2, 5].map(|voter| receive(&mut learner, NodeId(voter), vote.clone()).outputs.len()), [0, 0, 1]);
}

#[test]
#[should_panic(expected = "Agreement: s0")]
fn a_learner_stops_at_a_second_value_in_a_slot() {
    receive(&mut knowing(1), LEADER, Message::Learn { slot: Slot(0), value: command(9) });
}

/// The state after applying all slots below `upto`: five distinct bytes.
fn state(upto: Slot) -> [u8; 5] {
    core::array::from_fn(|index| 10 * upto.0 as u8 + index as u8)
}

/// After a crash, a learner knows only values that it knew before, and it knows all of them again once the leader
/// resends its mark. This holds even when a checkpoint replaces the earlier records.
#[test]
fn a_restarted_learner_knows_all_values_after_the_next_mark() {
    for seed in 0..500 {
        let (mut rng, mut original, mut records) = (ChaCha8Rng::seed_from_u64(seed), learner(), Vec::new());
        for turn in 0..40 {
            let (slot, chosen) = (Slot(rng.random_range(0..8)), Slot(rng.random_range(0..8)));
            let value = command(slot.0);
            let mut out = Effects::new();
            match rng.random_range(0..6) {
                0 | 1 => {
                    // A replica does the same when its acceptor votes.
                    records.push(Record::Accepted(slot, Vote { ballot: BALLOTS[0], value: value.clone() }));
                    original.proposal(slot, BALLOTS[0], value, true);
                    original.mark_chosen_below(BALLOTS[0], chosen, &mut out);
                }
                2 => original.vote(NodeId(rng.random_range(1..=3)), slot, BALLOTS[0], &mut out),
                3 => out = receive(&mut original, LEADER, Message::Learn { slot, value }),
                4 => out = receive(&mut original, LEADER, heartbeat(BALLOTS[0], chosen)),
                _ => {
                    let offset = rng.random_range(0..5_usize);
                    let cut = &state(slot)[offset..(offset + rng.random_range(1..=4)).min(5)];
                    out = receive(&mut original, LEADER, Message::Snapshot(part(slot, 5, offset as u64, cut)));
                }
            }
            for output in &out.outputs {
                let Output::Installed { upto, state: whole } = output else { continue };
                assert_eq!(whole.as_slice(), state(*upto), "{seed} {turn}: the parts are in order");
            }
            records.append(&mut out.records);
            if rng.random_range(0..10) == 0 {
                records.retain(|record| matches!(record, Record::Accepted(slot, _) if original.learned() <= *slot));
                records = [original.checkpoint(), records].concat();
            }
            let mut again = restored(records.iter().cloned());
            assert!(again.learned() <= original.learned(), "{seed} {turn}: the restarted learner knows more");
            again.mark_chosen_below(BALLOTS[0], original.learned(), &mut Effects::new());
            assert_eq!(again.learned(), original.learned(), "{seed} {turn}: {records:?}");
            for slot in (0..8).map(Slot) {
                let both = again.chosen(slot).zip(original.chosen(slot));
                assert!(both.is_none_or(|(again, original)| again == original), "{seed} {turn} {slot}");
            }
            assert_eq!(again.log.partial(), original.log.partial(), "{seed} {turn}: the transfer continues");
        }
    }
}

#[test]
fn a_checkpoint_delivers_the_same_values() {
    for (learned, upto) in (0..5).flat_map(|learned| (0..=learned).map(move |upto| (learned, upto))) {
        let mut original = knowing(learned);
        step(&mut original, Event::Request(Request::Compact { upto: Slot(upto), state: b"state"[..].into() }));
        let again = restored(original.checkpoint());
        assert_eq!(told(&original), told(&again));
        let after = told(&again).iter().filter(|output| matches!(output, Output::Chosen { .. })).count() as u64;
        assert_eq!(after, learned - upto, "the snapshot and the values after it");
    }
}

/// Extreme slots and sizes in messages can't make a learner panic, send unbounded replies or store too much.
#[test]
fn a_learner_survives_a_wrong_member() {
    let far = [Slot(0), Slot(5), Slot(u64::MAX - 1), Slot(u64::MAX)];
    let mut messages = Vec::new();
    for slot in far {
        let ballot = BALLOTS[1];
        messages.push(Message::Accept { ballot, slot, value: command(slot.0), chosen: slot });
        messages.push(Message::Accepted { ballot, slot });
        messages.push(Message::Heartbeat { ballot, round: u64::MAX, chosen: slot, everywhere: slot });
        messages.push(Message::Learn { slot, value: command(slot.0) });
        messages.extend([Some((slot, u64::MAX)), None].map(|partial| Message::Fetch { from: slot, partial }));
        for (total, offset) in [(0, 0), (1, 0), (1, 1), (1, u64::MAX), (u64::MAX, 0), (u64::MAX, u64::MAX)] {
            messages.push(Message::Snapshot(part(slot, total, offset, b"x")));
            messages.push(Message::Snapshot(part(slot, total, offset, b"")));
        }
    }
    let all = messages.len();
    for sequence in 0..all.pow(3) {
        let mut learner = learner();
        for turn in 0..3_u32 {
            let message = messages[sequence / all.pow(turn) % all].clone();
            let out = receive(&mut learner, LEADER, message);
            assert!(out.sends.len() <= PAGE as usize && out.outputs.len() <= 4);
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
    let mut learner = learner();
    let ([low, high], higher) = (BALLOTS, ballot(3, 1));
    receive(&mut learner, LEADER, Message::Accept { ballot: high, slot: Slot(0), value: command(1), chosen: Slot(0) });
    for (voter, ballot, voters) in [(3, high, (0, 3, 0)), (1, low, (0, 3, 0)), (1, higher, (0, 0, 1))] {
        receive(&mut learner, NodeId(voter), Message::Accepted { ballot, slot: Slot(0) });
        let in_ballot = |ballot| learner.voters(Slot(0), Some(ballot)).iter().next().map_or(0, |node| node.0);
        assert_eq!((in_ballot(low), in_ballot(high), in_ballot(higher)), voters, "n{voter} in {ballot}");
    }
    assert_eq!(learner.voters(Slot(0), None).union(learner.voters(Slot(1), Some(higher))), NodeSet::EMPTY);
}

/// A mark is recorded only once, and only up to the last learned slot.
#[test]
fn a_learner_records_a_mark_once() {
    let mut learner = learner();
    let mut hears = |message| receive(&mut learner, LEADER, message).records;
    let mark = |slot| Record::<u64>::Chosen(BALLOTS[0], Slot(slot));
    hears(accept(BALLOTS[0], 0));
    hears(accept(BALLOTS[0], 1));
    assert!(!hears(heartbeat(BALLOTS[0], Slot(0))).contains(&mark(0)), "the mark confirms no slot");
    assert!(hears(heartbeat(BALLOTS[0], Slot(1))).contains(&mark(1)));
    assert!(!hears(heartbeat(BALLOTS[0], Slot(1))).contains(&mark(1)), "the mark is already recorded");
    assert!(hears(heartbeat(BALLOTS[0], Slot(5))).contains(&mark(2)), "the learner does not know the other slots");
}

/// This ballot's leader may have proposed a losing value in a slot that it hasn't marked.
#[test]
fn a_learner_records_no_longer_mark_than_it_has_received() {
    let out = receive(&mut knowing(3), LEADER, heartbeat(BALLOTS[0], Slot(1)));
    assert_eq!(out.records, [Record::Chosen(BALLOTS[0], Slot(1))]);
}

#[test]
fn a_learner_records_a_value_unless_the_vote_of_its_acceptor_has_it() {
    let record = Record::Learned(Slot(0), command(0));
    let mut learner = learner();
    learner.proposal(Slot(0), BALLOTS[0], command(0), true);
    assert!(!receive(&mut learner, LEADER, heartbeat(BALLOTS[0], Slot(1))).records.contains(&record));

    let mut learner = self::learner();
    learner.proposal(Slot(0), BALLOTS[0], command(9), true);
    let out = receive(&mut learner, LEADER, Message::Learn { slot: Slot(0), value: command(0) });
    assert_eq!(out.records, [record], "the vote has lost");
}
