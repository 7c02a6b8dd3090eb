//! Tests the single-decree learner with all short sequences of votes, and with every message in several states.

use alloc::{vec, vec::Vec};

use paxos_messages::Phase;
use paxos_process::Outgoing;

use super::*;
use crate::testing::{BALLOTS, receive, step};

const LEARNER_ID: NodeId = NodeId(1);

fn new_learner() -> Learner<char> {
    Learner::new(LEARNER_ID, Quorums::majority(NodeSet::first(3)).unwrap())
}

/// Every vote for two values in two ballots, paired with its sender: one of three acceptors, or the non-member 9.
fn possible_votes() -> Vec<(u8, Vote<char>)> {
    [1, 2, 3, 9]
        .into_iter()
        .flat_map(|from| BALLOTS.into_iter().map(move |ballot| (from, ballot)))
        .flat_map(|(from, ballot)| ['a', 'b'].map(|value| (from, Vote { ballot, value })))
        .collect()
}

#[test]
fn a_learner_learns_when_a_quorum_has_cast_the_same_vote() {
    // Try every sequence of three votes, and compute the expected result by counting the distinct members that have
    // cast each vote.
    let votes = possible_votes();
    for sequence_number in 0..votes.len().pow(3) {
        // The digits of `sequence_number`, in base `votes.len()`, select three votes.
        let sequence =
            [0, 1, 2].map(|position| votes[sequence_number / votes.len().pow(position) % votes.len()].clone());
        let mut learner = new_learner();
        let mut outputs = Vec::new();

        for (from, Vote { ballot, value }) in sequence.clone() {
            let out = receive(&mut learner, NodeId(from), Message::Accepted { ballot, value });
            assert_eq!(out.records, [], "the learner of one decision has no records");
            let report = Outgoing { to: NodeSet::first(3).without(LEARNER_ID), message: Message::Learn { value } };
            assert_eq!(out.sends, vec![report; out.outputs.len()], "a value learned from votes is sent once");
            outputs.extend(out.outputs);
        }

        let voter_count = |vote: &Vote<char>| (1..=3).filter(|from| sequence.contains(&(*from, vote.clone()))).count();
        let chosen = sequence.iter().find(|(_, vote)| voter_count(vote) >= 2).map(|(_, vote)| vote.value);
        assert_eq!(learner.learned().copied(), chosen, "{sequence:?}");
        assert_eq!(outputs, chosen.map(Output::Learned).as_slice());
    }
}

#[test]
fn classic_and_fast_ballots_need_their_own_quorum_sizes() {
    let fast_quorums = Quorums::fast(NodeSet::first(5)).unwrap();
    let majority_of_four = Quorums::majority(NodeSet::first(4)).unwrap();
    for (quorums, ballot, quorum_size) in
        [(majority_of_four, BALLOTS[0], 3), (fast_quorums, BALLOTS[0], 3), (fast_quorums, Ballot::FAST, 4)]
    {
        let mut learner = Learner::new(LEARNER_ID, quorums);
        let votes_needed = (1..=5)
            .find(|from| !receive(&mut learner, NodeId(*from), Message::Accepted { ballot, value: 'a' }).is_empty());
        assert_eq!(votes_needed, Some(quorum_size), "{quorums}");
    }

    let mut learner = Learner::new(LEARNER_ID, fast_quorums);
    // Votes for different values aren't added together.
    for (from, value) in [(1, 'a'), (2, 'a'), (3, 'a'), (4, 'b'), (5, 'b')] {
        assert!(receive(&mut learner, NodeId(from), Message::Accepted { ballot: Ballot::FAST, value }).is_empty());
    }
}

#[test]
fn a_learner_does_not_forward_a_reported_value() {
    let mut learner = new_learner();

    let out = receive(&mut learner, NodeId(2), Message::Learn { value: 'a' });
    assert_eq!(out.outputs, [Output::Learned('a')]);
    assert!(out.sends.is_empty());

    assert!(receive(&mut learner, NodeId(3), Message::Learn { value: 'a' }).is_empty(), "a value is reported once");
    for (from, Vote { ballot, value }) in possible_votes() {
        assert!(receive(&mut learner, NodeId(from), Message::Accepted { ballot, value }).is_empty(), "a late vote");
    }
}

#[test]
fn a_learner_responds_to_requests_once_it_knows_the_value() {
    for request in [Request::Learn, Request::Propose('b')] {
        let mut learner = new_learner();
        assert!(step(&mut learner, Event::Request(request.clone())).is_empty());

        receive(&mut learner, NodeId(2), Message::Learn { value: 'a' });
        assert_eq!(step(&mut learner, Event::Request(request)).outputs, [Output::Learned('a')]);
    }
}

#[test]
fn a_learner_ignores_non_members_and_messages_for_other_roles() {
    let mut with_one_vote = new_learner();
    receive(&mut with_one_vote, NodeId(2), Message::Accepted { ballot: BALLOTS[0], value: 'a' });
    let mut with_value = new_learner();
    receive(&mut with_value, NodeId(2), Message::Learn { value: 'a' });

    // Each message is paired with its sender. Node 9 isn't a member.
    let messages = [
        (9, Message::Learn { value: 'z' }),
        (9, Message::Accepted { ballot: BALLOTS[0], value: 'a' }),
        (2, Message::Prepare { ballot: BALLOTS[0] }),
        (2, Message::Promise { ballot: BALLOTS[0], accepted: None }),
        (2, Message::Accept { ballot: BALLOTS[0], value: 'z' }),
        (2, Message::Refused { ballot: BALLOTS[0], promised: BALLOTS[1], phase: Phase::Decide }),
    ];
    let events = messages.map(|(from, message)| Event::Receive { from: NodeId(from), message });

    for event in events.into_iter().chain([Event::Start, Event::Timeout(Timer::Retry)]) {
        for before in [&new_learner(), &with_one_vote, &with_value] {
            let mut after = before.clone();
            assert!(step(&mut after, event.clone()).is_empty() && after == *before, "{before:?} {event:?}");
        }
    }
}

#[test]
fn a_single_decree_learner_has_no_records() {
    let mut learner = new_learner();
    learner.replay(Record::Promised(BALLOTS[0]));
    assert_eq!((learner.checkpoint(), learner.learned()), (vec![], None));
}

#[test]
#[should_panic(expected = "Agreement: ")]
fn a_learner_panics_on_a_conflicting_value() {
    let mut learner = new_learner();
    receive(&mut learner, NodeId(2), Message::Learn { value: 'a' });
    receive(&mut learner, NodeId(3), Message::Learn { value: 'b' });
}
