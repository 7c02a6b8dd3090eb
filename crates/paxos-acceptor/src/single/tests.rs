//! Tests every message in every state of a small acceptor. The tests for `Prepare` and `Accept` restate the rules as a
//! table of expected results.

use alloc::{vec, vec::Vec};

use paxos_messages::Slot;
use paxos_process::Past;

use super::*;
use crate::testing::{
    Reply, SENDER, assert_events_ignored, assert_records_restore_state, ballot, receive, restore_from,
};

/// Four ballots cover every case: a message's ballot can be lower than, equal to or higher than the acceptor's promise
/// and vote.
const BALLOTS: [Ballot; 4] = [ballot(1, 1), ballot(1, 2), ballot(2, 1), ballot(2, 2)];

/// Every acceptor state: each promise, combined with no vote and with every vote up to the promised ballot.
fn all_states() -> Vec<Acceptor<char>> {
    let mut states = vec![Acceptor::new()];
    for promised in BALLOTS {
        states.push(Acceptor { promised: Some(promised), accepted: None });
        for ballot in BALLOTS.into_iter().filter(|ballot| *ballot <= promised) {
            let with_vote = |value| Acceptor { promised: Some(promised), accepted: Some(Vote { ballot, value }) };
            states.extend(['a', 'b'].map(with_vote));
        }
    }
    states
}

#[test]
fn prepare_follows_the_rules_in_every_state() {
    // How often each row of the table below has applied. Every row must apply at least once.
    let mut case_counts = [0; 4];
    for before in all_states() {
        for ballot in BALLOTS {
            let mut after = before.clone();
            let reply = receive(&mut after, Message::Prepare { ballot });

            let promise = vec![Message::Promise { ballot, accepted: before.accepted.clone() }];
            let has_voted = before.accepted.as_ref().is_some_and(|vote| vote.ballot == ballot);
            let (case, expected_reply, expected_promise) = match before.promised {
                Some(promised) if ballot < promised => {
                    let refused = Message::Refused { ballot, promised, phase: Phase::Elect };
                    (0, Reply::refusal(refused), promised)
                }
                Some(promised) if ballot == promised && has_voted => (1, Reply::none(), promised),
                Some(promised) if ballot == promised => (2, Reply::after_sync(vec![], promise), promised),
                Some(_) | None => (3, Reply::after_sync(vec![Record::Promised(ballot)], promise), ballot),
            };

            case_counts[case] += 1;
            assert_eq!(reply, expected_reply, "{before:?} {ballot}");
            assert_eq!(after, Acceptor { promised: Some(expected_promise), ..before.clone() });
        }
    }

    assert!(!case_counts.contains(&0), "a case was not tested: {case_counts:?}");
}

#[test]
fn accept_follows_the_rules_in_every_state() {
    // How often each row of the table below has applied. Every row must apply at least once.
    let mut case_counts = [0; 4];
    let votes = BALLOTS.into_iter().flat_map(|ballot| ['a', 'b'].map(|value| Vote { ballot, value }));
    for (before, vote) in votes.flat_map(|vote| all_states().into_iter().map(move |state| (state, vote.clone()))) {
        let mut after = before.clone();
        let Vote { ballot, value } = vote.clone();
        let reply = receive(&mut after, Message::Accept { ballot, value });

        let accepted = vec![Message::Accepted { ballot, value }];
        let state_with_vote = Acceptor { promised: Some(ballot), accepted: Some(vote.clone()) };
        let (case, expected_reply, expected_state) = match (before.promised, &before.accepted) {
            (Some(promised), _) if ballot < promised => {
                let refused = Message::Refused { ballot, promised, phase: Phase::Decide };
                (0, Reply::refusal(refused), &before)
            }
            (_, Some(previous)) if *previous == vote => (1, Reply::after_sync(vec![], accepted), &before),
            (_, Some(previous)) if previous.ballot == ballot => (2, Reply::none(), &before),
            _ => (3, Reply::after_sync(vec![Record::Accepted(vote)], accepted), &state_with_vote),
        };

        case_counts[case] += 1;
        assert_eq!((reply, &after), (expected_reply, expected_state), "{before:?} {ballot} {value}");
    }

    assert!(!case_counts.contains(&0), "a case was not tested: {case_counts:?}");
}

#[test]
fn ignores_events_for_other_roles() {
    let low_ballot = BALLOTS[0];
    let high_ballot = BALLOTS[3];
    let messages = [
        Message::Promise { ballot: high_ballot, accepted: None },
        Message::Accepted { ballot: high_ballot, value: 'c' },
        Message::Refused { ballot: low_ballot, promised: high_ballot, phase: Phase::Elect },
        Message::Learn { value: 'c' },
    ];
    let mut events = messages.map(|message| Event::Receive { from: SENDER, message }).to_vec();
    events.extend([Event::Start, Event::Timeout(Timer::Retry)]);
    events.extend([Request::Propose('c'), Request::Learn].map(Event::Request));

    assert_events_ignored(&all_states(), &events);
}

#[test]
fn checkpoint_restores_every_state() {
    for state in all_states() {
        assert_eq!(restore_from::<Acceptor<char>>(state.checkpoint()), state);

        let Memory { promised, votes, .. } = state.memory();
        assert_eq!((state.promised(), state.accepted()), (promised, votes.first().map(|(_, vote)| vote)));
    }
}

#[test]
fn records_restore_the_state_after_every_message() {
    let messages = BALLOTS.map(|ballot| [Message::Prepare { ballot }, Message::Accept { ballot, value: 'a' }]);
    assert_records_restore_state::<Acceptor<char>>(messages.as_flattened());
}

#[test]
#[should_panic(expected = "PromisesOnlyGrow: promised b1.1")]
fn replay_panics_on_decreasing_promises() {
    restore_from::<Acceptor<char>>([Record::Promised(BALLOTS[1]), Record::Promised(BALLOTS[0])]);
}

#[test]
#[should_panic(expected = "PromisesOnlyGrow: voted in b1.1")]
fn replay_panics_on_a_vote_below_the_promise() {
    let vote = Vote { ballot: BALLOTS[0], value: 'a' };
    restore_from::<Acceptor<char>>([Record::Promised(BALLOTS[1]), Record::Accepted(vote)]);
}

/// Nodes compare summaries of their disks (`Past`) to find a node that has started from a stale copy.
#[test]
fn own_summary_reports_the_promise_and_whether_the_acceptor_voted_in_that_ballot() {
    let [low, high, ..] = BALLOTS;
    let mut acceptor = Acceptor::new();
    assert_eq!(acceptor.own_summary(), Past::NONE);

    receive(&mut acceptor, Message::Accept { ballot: low, value: 'a' });
    assert_eq!(acceptor.own_summary(), low.as_voted(Slot::END));

    receive(&mut acceptor, Message::Prepare { ballot: high });
    assert_eq!(acceptor.own_summary(), high.as_promised());
}

#[test]
fn summary_of_a_proposer_is_its_highest_ballot_with_a_promise_or_a_vote() {
    let mut acceptor = Acceptor::new();
    receive(&mut acceptor, Message::Accept { ballot: ballot(4, 1), value: 'a' });
    receive(&mut acceptor, Message::Prepare { ballot: ballot(5, 2) });
    assert_eq!([1, 2, 3].map(|node| acceptor.summary_of(NodeId(node))), [Past::opened(4), Past::opened(5), Past::NONE]);

    receive(&mut acceptor, Message::Prepare { ballot: ballot(6, 1) });
    assert_eq!(acceptor.summary_of(NodeId(1)), Past::opened(6));
}
