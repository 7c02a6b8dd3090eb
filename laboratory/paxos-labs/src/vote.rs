//! Lab 2: how an acceptor replies to an `Accept`, and what must be on its disk first. This module defines the types
//! that the student uses, the checks on the rule, and its test cases.

use paxos_process::NodeId;

pub use crate::{promise::Acceptor, types::Vote};
pub use paxos_messages::Ballot;

use crate::{
    diagnostics::{CaseResults, Faults, partial_fault, whole_fault},
    promise::{describe_promise_change, test_ballots, test_states},
    scenario::acceptor_scenarios,
};

/// An acceptor's reply to an `Accept`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Answer {
    /// The acceptor votes, and its vote is sent immediately.
    Vote,
    /// The acceptor votes, and its vote is sent once everything written so far is durable.
    VoteAfterSync,
    /// The acceptor refuses to vote.
    Refuse,
}

/// An acceptor's disk. After a restart, the acceptor recovers the last durable vote from it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Disk {
    pub(crate) written: Vec<Vote>,
}

impl Disk {
    /// Writes a vote. It becomes durable at the next sync, and is lost if the node crashes before then.
    pub fn write(&mut self, vote: Vote) {
        self.written.push(vote);
    }
}

/// The rule that the student writes. It handles an `Accept` that asks for the given vote.
pub type Accept = fn(&mut Acceptor, Vote, &mut Disk) -> Answer;

/// The outcome of handling an `Accept`: the acceptor's reply, its disk writes and its new state.
pub(crate) type Outcome = (Answer, Disk, Acceptor);

/// Runs `accept` on a copy of the state `before`, with an empty disk.
pub(crate) fn call_rule(accept: Accept, before: &Acceptor, vote: &Vote) -> Outcome {
    let mut after = before.clone();
    let mut disk = Disk::default();
    let answer = accept(&mut after, vote.clone(), &mut disk);
    (answer, disk, after)
}

/// Finds the faults in an acceptor's handling of an `Accept` for `vote`.
pub(crate) fn find_faults(node: NodeId, before: &Acceptor, vote: &Vote, outcome: &Outcome) -> Faults<Outcome> {
    let (answer, _, after) = outcome;
    let Vote { ballot, value } = vote;
    let higher_promise = before.promised.filter(|promised| ballot < promised);
    // If a duplicate `Accept` arrives after the vote, the acceptor may either repeat its vote or refuse, even if it has
    // promised a higher ballot since.
    let is_duplicate = before.accepted.as_ref() == Some(vote);

    let mut faults = Faults::<Outcome>::new();
    match (answer, higher_promise) {
        _ if is_duplicate && before != after => {
            let text =
                format!("{node} changed its state on a duplicate `Accept` for {ballot}, in which it had already voted");
            faults.push(partial_fault(text, |(.., state), (.., expected)| *state = expected));
        }
        _ if is_duplicate => {}
        (Answer::Refuse, Some(_)) if before != after => {
            let text = format!("{node} refused to vote in {ballot}, but still changed its state");
            faults.push(partial_fault(text, |(.., state), (.., expected)| *state = expected));
        }
        (Answer::Refuse, Some(_)) => {}
        (Answer::Refuse, None) => {
            let text = format!("{node} refused to vote in {ballot}, although it had not promised a higher ballot");
            faults.push(whole_fault(text));
        }
        (Answer::Vote | Answer::VoteAfterSync, Some(promised)) => {
            faults.push(whole_fault(format!("{node} voted in {ballot} after it had promised {promised}")));
        }
        (Answer::Vote | Answer::VoteAfterSync, None) => {
            if after.accepted.as_ref() != Some(vote) {
                let text =
                    format!("{node} voted for `{value}` in {ballot}, but did not record it in `acceptor.accepted`");
                faults.push(partial_fault(text, |(.., state), (.., expected)| state.accepted = expected.accepted));
            }
            if after.promised != Some(*ballot) {
                let promise_text = match after.promised {
                    promised if promised != before.promised => format!("it {}", describe_promise_change(before, after)),
                    None => "`acceptor.promised` was still `None`".to_owned(),
                    Some(promised) => format!("its highest promise was still {promised}"),
                };
                let text = format!("{node} voted in {ballot}, but {promise_text} (a vote also counts as a promise)");
                faults.push(partial_fault(text, |(.., state), (.., expected)| state.promised = expected.promised));
            }
        }
    }

    // The faults so far break the acceptor's rules, which another chapter explains.
    for (fault, _) in &mut faults {
        fault.chapter = Some(ACCEPTOR_CHAPTER);
    }

    // The disk writes are checked only if the decision to vote or refuse was correct.
    let is_decision_correct = is_duplicate || higher_promise.is_some() == (*answer == Answer::Refuse);
    if is_decision_correct {
        faults.extend(find_disk_faults(node, vote, is_duplicate, outcome));
    }
    faults
}

/// Finds the faults in what the acceptor wrote to disk before replying, which only a crash would expose. The vote for a
/// duplicate `Accept` is already on disk, so it needn't be written again.
fn find_disk_faults(node: NodeId, vote: &Vote, is_duplicate: bool, (answer, disk, _): &Outcome) -> Faults<Outcome> {
    let Vote { ballot, value } = vote;
    let mut faults = Faults::<Outcome>::new();

    if *answer == Answer::Refuse {
        if !disk.written.is_empty() && !is_duplicate {
            let text = format!("{node} refused to vote in {ballot}, but still wrote the vote to disk");
            faults.push(partial_fault(text, |(_, disk, _), (_, expected, _)| *disk = expected));
        }
        return faults;
    }

    if (disk.written.is_empty() && !is_duplicate) || disk.written.iter().any(|written| written != vote) {
        let problem = if disk.written.is_empty() { "did not write the vote" } else { "wrote a different vote" };
        let text = format!("{node} voted for `{value}` in {ballot}, but {problem} to disk");
        faults.push(partial_fault(text, |(_, disk, _), (_, expected, _)| *disk = expected));
    }

    if *answer == Answer::Vote {
        let text = format!("{node} sent its vote for `{value}` in {ballot} before the vote was synced to disk");
        faults.push(partial_fault(text, |(reply, ..), (expected, ..)| *reply = expected));
    }
    faults
}

/// Tests the rule on every combination of state and vote.
pub(crate) fn run_cases(accept: Accept, results: &mut CaseResults) {
    for before in test_states() {
        for ballot in test_ballots() {
            let votes = match before.accepted.clone() {
                // A ballot has only one value, so an `Accept` for the ballot of the last vote is a duplicate.
                Some(last_vote) if last_vote.ballot == ballot => vec![last_vote],
                // Try a new value, and also `a`, because a later ballot often has the value of the last vote.
                _ => ['c', 'a'].map(|value| Vote { ballot, value }).to_vec(),
            };

            for vote in votes {
                let describe = || format!("`Accept {ballot} {}` arrives, and {}", vote.value, before.describe());
                let check = |outcome: &Outcome| find_faults(NodeId(2), &before, &vote, outcome);
                let build_scenarios = |(reply, disk, after): &Outcome| {
                    let only_refused = *reply == Answer::Refuse && *after == before && disk.written.is_empty();
                    let state = (before.promised, before.accepted.as_ref());
                    acceptor_scenarios(state, ballot, Some(vote.value), only_refused)
                };
                results.run_case(describe, || call_rule(accept, &before, &vote), check, build_scenarios);
            }
        }
    }
}

/// The book chapter on the acceptor's rules. This lab's own chapter is about the disk.
const ACCEPTOR_CHAPTER: &str = include_str!("../labs/1-promise/chapter.txt");
