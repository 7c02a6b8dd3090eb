//! Tests every message in every state of a small acceptor. The tests for `Prepare` and `Accept` restate the rules as a
//! table of expected results.

use alloc::{vec, vec::Vec};

use super::*;
use crate::testing::{SENDER, ballot, check_ignored, check_restored, receive, restored};

/// Four ballots cover every case: a message's ballot can be lower than, equal to or higher than the acceptor's promise
/// and vote.
const BALLOTS: [Ballot; 4] = [ballot(1, 1), ballot(1, 2), ballot(2, 1), ballot(2, 2)];

/// Every acceptor state: each promise, combined with no vote and with every vote up to the promised ballot.
fn states() -> Vec<Acceptor<char>> {
    let mut states = vec![Acceptor::new()];
    for promised in BALLOTS {
        states.push(Acceptor { promised: Some(promised), accepted: None });
        for ballot in BALLOTS.into_iter().filter(|ballot| *ballot <= promised) {
            let voted = |value| Acceptor { promised: Some(promised), accepted: Some(Vote { ballot, value }) };
            states.extend(['a', 'b'].map(voted));
        }
    }
    states
}

#[test]
fn prepare_in_every_state() {
    let mut cases = [0; 4];
    for (before, ballot) in states().iter().flat_map(|state| BALLOTS.map(|ballot| (state.clone(), ballot))) {
        let mut after = before.clone();
        let answer = receive(&mut after, Message::Prepare { ballot });
        let promise = vec![Message::Promise { ballot, accepted: before.accepted.clone() }];
        let has_voted = before.accepted.as_ref().is_some_and(|vote| vote.ballot == ballot);
        let (case, expected, promised) = match before.promised {
            Some(promised) if ballot < promised => {
                let refused = Message::Refused { ballot, promised, phase: Phase::Elect };
                (0, (vec![], vec![], vec![refused]), promised)
            }
            Some(promised) if ballot == promised && has_voted => (1, (vec![], vec![], vec![]), promised),
            Some(promised) if ballot == promised => (2, (vec![], promise, vec![]), promised),
            Some(_) | None => (3, (vec![Record::Promised(ballot)], promise, vec![]), ballot),
        };
        cases[case] += 1;
        assert_eq!(answer, expected, "{before:?} {ballot}");
        assert_eq!(after, Acceptor { promised: Some(promised), ..before });
    }
    assert!(!cases.contains(&0), "a case was not tested: {cases:?}");
}

#[test]
fn accept_in_every_state() {
    let mut cases = [0; 4];
    let votes = BALLOTS.into_iter().flat_map(|ballot| ['a', 'b'].map(|value| Vote { ballot, value }));
    for (before, vote) in votes.flat_map(|vote| states().into_iter().map(move |state| (state, vote.clone()))) {
        let (mut after, Vote { ballot, value }) = (before.clone(), vote.clone());
        let answer = receive(&mut after, Message::Accept { ballot, value });
        let accepted = vec![Message::Accepted { ballot, value }];
        let voted = Acceptor { promised: Some(ballot), accepted: Some(vote.clone()) };
        let (case, expected, state) = match (before.promised, &before.accepted) {
            (Some(promised), _) if ballot < promised => {
                let refused = Message::Refused { ballot, promised, phase: Phase::Decide };
                (0, (vec![], vec![], vec![refused]), &before)
            }
            (_, Some(cast)) if *cast == vote => (1, (vec![], accepted, vec![]), &before),
            (_, Some(cast)) if cast.ballot == ballot => (2, (vec![], vec![], vec![]), &before),
            _ => (3, (vec![Record::Accepted(vote)], accepted, vec![]), &voted),
        };
        cases[case] += 1;
        assert_eq!((answer, &after), (expected, state), "{before:?} {ballot} {value}");
    }
    assert!(!cases.contains(&0), "a case was not tested: {cases:?}");
}

#[test]
fn an_acceptor_ignores_messages_for_other_roles() {
    let (low, high) = (BALLOTS[0], BALLOTS[3]);
    let messages = [
        Message::Promise { ballot: high, accepted: None },
        Message::Accepted { ballot: high, value: 'c' },
        Message::Refused { ballot: low, promised: high, phase: Phase::Elect },
        Message::Learn { value: 'c' },
    ];
    let mut events = messages.map(|message| Event::Receive { from: SENDER, message }).to_vec();
    events.extend([Event::Start, Event::Timeout(Timer::Retry)]);
    events.extend([Request::Propose('c'), Request::Learn].map(Event::Request));
    check_ignored(&states(), &events);
}

#[test]
fn a_checkpoint_restores_every_state() {
    for state in states() {
        assert_eq!(restored::<Acceptor<char>>(state.checkpoint()), state);
        let Memory { promised, votes, .. } = state.memory();
        assert_eq!((state.promised(), state.accepted()), (promised, votes.first().map(|(_, vote)| vote)));
    }
}

#[test]
fn records_and_checkpoints_restore_the_state() {
    let messages = BALLOTS.map(|ballot| [Message::Prepare { ballot }, Message::Accept { ballot, value: 'a' }]);
    check_restored::<Acceptor<char>>(messages.as_flattened());
}

#[test]
#[should_panic(expected = "PromisesOnlyGrow: promised b1.1")]
fn an_acceptor_refuses_a_log_with_decreasing_promises() {
    restored::<Acceptor<char>>([Record::Promised(BALLOTS[1]), Record::Promised(BALLOTS[0])]);
}

#[test]
#[should_panic(expected = "PromisesOnlyGrow: voted in b1.1")]
fn an_acceptor_refuses_a_log_with_a_vote_below_its_promise() {
    let vote = Vote { ballot: BALLOTS[0], value: 'a' };
    restored::<Acceptor<char>>([Record::Promised(BALLOTS[1]), Record::Accepted(vote)]);
}
