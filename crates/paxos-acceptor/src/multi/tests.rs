//! Tests every message in every state of a small acceptor. The tests for `Prepare` and `Accept` restate the rules as a
//! table of expected results.
//!
//! In all of these states, slot 0 is known to be chosen, so the tests cover slots below, at and above the first slot
//! that holds votes.

use alloc::{vec, vec::Vec};

use paxos_messages::{
    Memory,
    multi::{Proposals, Until},
};
use paxos_process::Past;

use super::*;
use crate::testing::{SENDER, ballot, check_ignored, check_restored, receive, restored};

/// Three ballots cover every case: a message's ballot can be lower than, equal to or higher than the acceptor's promise
/// and vote.
const BALLOTS: [Ballot; 3] = [ballot(1, 1), ballot(1, 2), ballot(2, 1)];
const FROM: Slot = Slot(1);

const fn vote(ballot: Ballot, command: char) -> Vote<Entry<char>> {
    Vote { ballot, value: Entry::Command(command) }
}

/// Every possible vote up to the promised ballot, including no vote at all.
fn votes(promised: Option<Ballot>) -> Vec<Option<Vote<Entry<char>>>> {
    let ballots = BALLOTS.into_iter().filter(|ballot| Some(*ballot) <= promised);
    let cast = ballots.flat_map(|ballot| [Some(vote(ballot, 'a')), Some(vote(ballot, 'b'))]);
    core::iter::once(None).chain(cast).collect()
}

/// Every state: each promise, combined with every vote up to its ballot in slots 1 and 2. The highest vote may also
/// have been cast in slot 0, whose votes are discarded. Each state occurs both with and without `mute`.
fn states() -> Vec<Acceptor<char>> {
    let mut states = Vec::new();
    for promised in [None, Some(BALLOTS[0]), Some(BALLOTS[1]), Some(BALLOTS[2])] {
        let all = votes(promised);
        for (one, two) in all.iter().flat_map(|one| all.iter().map(move |two| (one, two))) {
            let mut votes = SharedSlots::new();
            one.iter().for_each(|vote| votes.insert(Slot(1), vote.clone()));
            two.iter().for_each(|vote| votes.insert(Slot(2), vote.clone()));
            let highest = votes.iter().map(|(_, vote)| vote.ballot).max();
            for (voted, mute) in [(highest, false), (highest, true), (promised, false), (promised, true)] {
                states.push(Acceptor { promised, voted, from: FROM, votes: votes.clone(), mute });
            }
        }
    }
    states
}

/// The expected reply to a `Prepare` that starts at slot `first`. Each vote starts a new page.
fn pages(acceptor: &Acceptor<char>, ballot: Ballot, first: Slot) -> Vec<Message<char>> {
    let votes: Vec<_> = acceptor.votes.iter().filter(|(slot, _)| first <= *slot).collect();
    let mut begins: Vec<Slot> = votes.iter().map(|(slot, _)| *slot).collect();
    if begins.first() != Some(&first) {
        begins.insert(0, first);
    }
    let page = |(index, from): (usize, &Slot)| {
        let accepted = votes.iter().find(|(slot, _)| slot == from).map(|(_, vote)| (*vote).clone());
        let until = begins.get(index + 1).map_or(Until::End, |next| Until::Next(*next));
        Message::Promise { ballot, from: *from, until, chosen: acceptor.from, accepted }
    };
    begins.iter().enumerate().map(page).collect()
}

#[test]
fn prepare_in_every_state() {
    let mut cases = [0; 5];
    let questions = || BALLOTS.into_iter().flat_map(|ballot| (0..4).map(move |first| (ballot, Slot(first))));
    for (before, (ballot, first)) in states().iter().flat_map(|state| questions().map(move |asked| (state, asked))) {
        let mut after = before.clone();
        let answer = receive(&mut after, Message::Prepare { ballot, from: first });
        let promise = pages(before, ballot, first);
        let promised = Acceptor { promised: Some(ballot), ..before.clone() };
        let nothing = || (vec![], vec![], vec![]);
        let (case, expected, state) = match before.promised {
            _ if before.mute => (0, nothing(), before),
            Some(promised) if ballot < promised => {
                let refused = Message::Refused { ballot, promised, phase: Phase::Elect };
                (1, (vec![], vec![], vec![refused]), before)
            }
            Some(promised) if ballot == promised && before.voted == Some(ballot) => (2, nothing(), before),
            Some(promised) if ballot == promised => (3, (vec![], promise, vec![]), before),
            Some(_) | None => (4, (vec![Record::Promised(ballot)], promise, vec![]), &promised),
        };
        cases[case] += 1;
        assert_eq!((answer, &after), (expected, state), "{before:?} {ballot} {first}");
    }
    assert!(!cases.contains(&0), "a case was not tested: {cases:?}");
}

#[test]
fn accept_in_every_state() {
    let mut cases = [0; 6];
    let slots = || BALLOTS.into_iter().flat_map(|ballot| (0..4).map(move |slot| (ballot, Slot(slot))));
    let votes = || slots().flat_map(|(ballot, slot)| ['a', 'b'].map(|value| (slot, vote(ballot, value))));
    for (before, (slot, vote)) in states().iter().flat_map(|state| votes().map(move |vote| (state, vote))) {
        let (mut after, Vote { ballot, value }) = (before.clone(), vote.clone());
        let answer = receive(&mut after, Message::Accept { ballot, slot, value, chosen: Slot(0) });
        let accepted = vec![Message::Accepted { ballot, slot }];
        let mut voted = Acceptor { promised: Some(ballot), voted: Some(ballot), ..before.clone() };
        voted.votes.insert(slot, vote.clone());
        let nothing = || (vec![], vec![], vec![]);
        let (case, expected, state) = match (before.promised, before.votes.get(slot)) {
            _ if before.mute => (0, nothing(), before),
            _ if slot < before.from => (1, nothing(), before),
            (Some(promised), _) if ballot < promised => {
                let refused = Message::Refused { ballot, promised, phase: Phase::Decide };
                (2, (vec![], vec![], vec![refused]), before)
            }
            (_, Some(cast)) if *cast == vote => (3, (vec![], accepted, vec![]), before),
            (_, Some(cast)) if cast.ballot == ballot => (4, nothing(), before),
            _ => (5, (vec![Record::Accepted(slot, vote)], accepted, vec![]), &voted),
        };
        cases[case] += 1;
        assert_eq!((answer, &after), (expected, state), "{before:?} {ballot} {slot}");
    }
    assert!(!cases.contains(&0), "a case was not tested: {cases:?}");
}

/// Splits a batched message or record into its parts. Any other item is returned unchanged.
fn parts<T: Clone, I: Iterator<Item = T>>(joined: &T, parts: Option<I>) -> Vec<T> {
    parts.map_or_else(|| vec![joined.clone()], Iterator::collect)
}

/// A batch has the same effect as its individual proposals, except that a refusal is sent only once.
#[test]
fn accept_all_in_every_state() {
    let mut joined_votes = 0;
    for (before, ballot) in states().iter().flat_map(|state| BALLOTS.map(|ballot| (state, ballot))) {
        for first in (0..4).map(Slot) {
            let proposals = Proposals::new(first, ballot, ['a', 'b'].map(Entry::Command)).unwrap();
            let (mut one_by_one, mut expected, mut has_voted) = (before.clone(), Effects::new(), true);
            for (slot, value) in proposals.iter().filter(|(slot, _)| FROM <= *slot) {
                has_voted &= one_by_one.accept(SENDER, slot, ballot, value, &mut expected);
            }
            assert_eq!(before.clone().accept_all(SENDER, &proposals, &mut Effects::new()), has_voted);

            let mut after = before.clone();
            let (records, votes, refusals) = receive(&mut after, Message::AcceptAll { proposals, chosen: Slot(0) });
            assert_eq!(after, one_by_one, "{before:?} {ballot} {first}");
            assert!(records.iter().flat_map(|record| parts(record, record.parts())).eq(expected.records));
            let single_votes = expected.sends_after_sync.into_iter().map(|sent| sent.message);
            assert!(votes.iter().flat_map(|vote| parts(vote, vote.parts())).eq(single_votes));
            assert!(refusals.into_iter().eq(expected.sends.into_iter().take(1).map(|sent| sent.message)));
            joined_votes += usize::from(matches!(votes[..], [Message::AcceptedAll { .. }]));

            let mut restarted = before.clone();
            records.into_iter().for_each(|record| restarted.replay(record));
            assert_eq!(restarted, after, "{before:?} {ballot} {first}");
        }
    }
    assert!(0 < joined_votes, "no votes were joined");
}

#[test]
fn an_acceptor_ignores_messages_for_other_roles() {
    let (low, high, slot) = (BALLOTS[0], BALLOTS[2], Slot(7));
    let messages = [
        Message::Probe { round: 1 },
        Message::Willing { round: 1, promised: Some(high) },
        Message::Campaign,
        Message::Promise { ballot: high, from: slot, until: Until::End, chosen: slot, accepted: None },
        Message::Accepted { ballot: high, slot },
        Message::Refused { ballot: low, promised: high, phase: Phase::Elect },
        Message::Heartbeat { ballot: high, round: 1, chosen: slot, everywhere: slot },
        Message::Alive { ballot: high, round: 1, learned: slot },
        Message::Fetch { from: slot, partial: None },
        Message::Learn { slot, value: Entry::Noop },
        Message::Recall { life: 1 },
        Message::Remind { life: 1, highest: Some(high) },
    ];
    let mut events = messages.map(|message| Event::Receive { from: SENDER, message }).to_vec();
    events.extend([Event::Start, Event::Timeout(Timer::Election)]);
    events.extend([Request::Propose('c'), Request::Campaign].map(Event::Request));
    check_ignored(&states(), &events);
}

/// A proposer that follows up on each `Ask` receives every vote exactly once, in contiguous pages, with at most `PAGE`
/// votes per reply.
#[test]
fn a_proposer_gets_every_vote_of_a_long_answer_once() {
    for count in [0, 1, PAGE - 1, PAGE, PAGE + 1, 2 * PAGE, 2 * PAGE + 1] {
        let mut acceptor = Acceptor::new();
        let slots: Vec<Slot> = (0..count as u64).map(|index| Slot(3 * index + 1)).collect(); // with gaps
        for slot in &slots {
            let value = Entry::Command('a');
            receive(&mut acceptor, Message::Accept { ballot: BALLOTS[0], slot: *slot, value, chosen: Slot(0) });
        }
        let (mut reported, mut asked, mut at, mut answers) = (Vec::new(), Some(Slot(0)), Slot(0), 0);
        while let Some(first) = asked.take() {
            answers += 1;
            let (_, pages, _) = receive(&mut acceptor, Message::Prepare { ballot: BALLOTS[2], from: first });
            assert!(pages.len() <= PAGE + 1, "{count}: {} pages at once", pages.len());
            for (index, page) in pages.iter().enumerate() {
                let Message::Promise { from, until, accepted, .. } = page else { panic!("{page:?}") };
                assert_eq!(*from, at, "{count}: a page begins at the end of the last page");
                reported.extend(accepted.iter().map(|_| *from));
                match until {
                    Until::Next(next) => at = *next,
                    Until::Ask(next) => (at, asked) = (*next, Some(*next)),
                    Until::End => {}
                }
                assert_eq!(matches!(until, Until::Next(_)), index + 1 < pages.len(), "{count}: the last page");
            }
        }
        assert_eq!(reported, slots, "{count}");
        assert_eq!(answers, count.div_ceil(PAGE).max(1), "{count}");
    }
}

#[test]
fn an_acceptor_removes_votes_only_in_chosen_slots() {
    for before in states() {
        for slot in (0..4).map(Slot) {
            let mut after = before.clone();
            after.forget_below(slot);
            let from = slot.max(before.from);
            assert_eq!(after.from, from, "the first slot with votes never decreases");
            assert!(after.votes.iter().eq(before.votes.iter().filter(|(slot, _)| from <= *slot)));
            assert_eq!((after.promised, after.voted), (before.promised, before.voted), "a promise stays valid");
        }
    }
}

#[test]
fn an_acceptor_without_its_data_does_not_answer_until_it_has_recovered() {
    for highest in [None, Some(BALLOTS[1])] {
        let mut acceptor = Acceptor::<char>::without_memory();
        let answer = receive(&mut acceptor, Message::Prepare { ballot: BALLOTS[2], from: Slot(0) });
        assert!(answer == (vec![], vec![], vec![]) && acceptor.is_recovering());
        let mut out = Effects::new();
        acceptor.recall(highest, Slot(2), &mut out);
        assert_eq!(out.records, [Record::Recalled(highest, Slot(2))]);
        assert_eq!((acceptor.promised(), acceptor.from, acceptor.is_recovering()), (highest, Slot(2), false));
        let mut again = Effects::new();
        acceptor.recall(Some(BALLOTS[0]), Slot(0), &mut again);
        assert!(again.is_empty(), "a second call changes nothing");
    }
}

/// Other nodes know what the acceptor promised before it lost its disk. That must not cause it to be stopped as a stale
/// copy.
#[test]
fn a_recovering_acceptor_lacks_no_past() {
    assert_eq!(Acceptor::<char>::without_memory().own_past(), Past::ALL);
    assert_eq!(Acceptor::<char>::new().own_past(), Past::NONE);
}

#[test]
fn a_replay_lowers_no_promise_and_restores_no_forgotten_vote() {
    let (low, high) = (Some(BALLOTS[0]), BALLOTS[2]);
    let records = [Record::Accepted(Slot(3), vote(high, 'a')), Record::Recalled(low, FROM)];
    let mut acceptor: Acceptor<char> = restored(records);
    assert_eq!(acceptor.promised(), Some(high));
    let answer = receive(&mut acceptor, Message::Prepare { ballot: high, from: Slot(0) });
    assert_eq!(answer, (vec![], vec![], vec![]), "the acceptor has voted in this ballot");
    acceptor.replay(Record::Accepted(Slot(0), vote(high, 'b')));
    assert_eq!(acceptor.accepted(Slot(0)), None);
}

#[test]
fn the_memory_shows_every_state() {
    for state in states() {
        let Memory { promised, votes, .. } = state.memory();
        assert_eq!(state.promised(), promised);
        assert!((0..4).map(Slot).filter_map(|slot| Some((slot, state.accepted(slot)?.clone()))).eq(votes), "{state:?}");
    }
}

#[test]
fn a_checkpoint_restores_every_state() {
    // A recovering acceptor promises nothing.
    for state in states().into_iter().filter(|state| !state.is_recovering() || state.promised().is_none()) {
        assert_eq!(restored::<Acceptor<char>>(state.checkpoint()), state);
    }
}

#[test]
fn records_and_checkpoints_restore_the_state() {
    let accept = |ballot, slot| Message::Accept { ballot, slot, value: Entry::Command('a'), chosen: Slot(0) };
    let messages = [BALLOTS[0], BALLOTS[2]]
        .map(|ballot| [Message::Prepare { ballot, from: Slot(0) }, accept(ballot, Slot(0)), accept(ballot, Slot(1))]);
    check_restored::<Acceptor<char>>(messages.as_flattened());
}

/// Extreme slots and ballots do no harm, and each proposal adds at most one vote to the state.
#[test]
fn an_acceptor_survives_a_wrong_proposer() {
    let highest = ballot(u64::MAX, 1);
    let mut acceptor = Acceptor::new();
    for slot in [Slot(u64::MAX), Slot(0), Slot(u64::MAX - 1)] {
        let value = Entry::Command('a');
        receive(&mut acceptor, Message::Accept { ballot: BALLOTS[0], slot, value, chosen: Slot(u64::MAX) });
        let (_, pages, _) = receive(&mut acceptor, Message::Prepare { ballot: highest, from: slot });
        assert!(pages.len() <= 3);
        acceptor = Acceptor { promised: Some(BALLOTS[0]), ..acceptor };
    }
    acceptor.forget_below(Slot(u64::MAX - 1));
    assert_eq!(acceptor.votes.iter().count(), 1, "{acceptor:?}");
}

#[test]
#[should_panic(expected = "PromisesOnlyGrow: promised b1.1")]
fn an_acceptor_refuses_a_log_with_decreasing_promises() {
    restored::<Acceptor<char>>([Record::Promised(BALLOTS[1]), Record::Promised(BALLOTS[0])]);
}

#[test]
#[should_panic(expected = "PromisesOnlyGrow: voted in b1.1")]
fn an_acceptor_refuses_a_log_with_a_vote_below_its_promise() {
    restored::<Acceptor<char>>([Record::Promised(BALLOTS[1]), Record::Accepted(Slot(5), vote(BALLOTS[0], 'a'))]);
}
