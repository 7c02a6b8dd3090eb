//! Lab 1: how an acceptor replies to a `Prepare`. This module defines the types that the student uses, the checks on
//! the rule, and its test cases.

use paxos_process::NodeId;

pub use crate::types::Vote;
pub use paxos_messages::Ballot;

use crate::{
    diagnostics::{CaseResults, Faults, format_vote, partial_fault, whole_fault},
    large_cases,
    scenario::acceptor_scenarios,
};

/// An acceptor's state. It is also stored on disk, so it survives a restart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Acceptor {
    /// The highest ballot that the acceptor has promised, or `None` if it hasn't promised any.
    pub promised: Option<Ballot>,
    /// The acceptor's last vote (a ballot and a value), or `None` if it hasn't voted.
    pub accepted: Option<Vote>,
}

impl Acceptor {
    /// Describes the state for use in a sentence.
    pub(crate) fn describe(&self) -> String {
        let vote = self.accepted.as_ref().map(|vote| format!(" and voted for {}", format_vote(vote)));
        format!("the acceptor has promised {}{}", format_promise(self.promised), vote.unwrap_or_default())
    }
}

/// An acceptor's reply to a `Prepare`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Answer {
    /// The acceptor promises the ballot and reports its last vote.
    Promise(Option<Vote>),
    /// The acceptor refuses to promise the ballot.
    Refuse,
}

/// The rule that the student writes. It handles a `Prepare` for the given ballot.
pub type Prepare = fn(&mut Acceptor, Ballot) -> Answer;

/// The outcome of handling a `Prepare`: the acceptor's reply and its new state.
pub(crate) type Outcome = (Answer, Acceptor);

/// Runs `prepare` on a copy of the state `before`.
pub(crate) fn call_rule(prepare: Prepare, before: &Acceptor, ballot: Ballot) -> Outcome {
    let mut after = before.clone();
    (prepare(&mut after, ballot), after)
}

/// Finds the faults in an acceptor's handling of `Prepare ballot`. If it has already promised this same ballot, it may
/// either promise again or refuse.
pub(crate) fn find_faults(
    node: NodeId,
    before: &Acceptor,
    ballot: Ballot,
    (answer, after): &Outcome,
) -> Faults<Outcome> {
    let mut faults = Faults::<Outcome>::new();
    if before.accepted != after.accepted {
        let text = format!("{node} changed its vote while handling `Prepare {ballot}`");
        faults.push(partial_fault(text, |(_, state), (_, expected)| state.accepted = expected.accepted));
    }

    match (answer, before.promised) {
        (Answer::Promise(_), Some(promised)) if ballot < promised => {
            let text = format!("{node} promised {ballot} after it had promised {promised}, which is higher");
            faults.push(whole_fault(text));
        }
        (Answer::Promise(reported), _) => {
            if before.accepted != *reported {
                let text = describe_misreported_vote(node, before, ballot, reported.as_ref());
                faults.push(partial_fault(text, |(reply, _), (expected, _)| *reply = expected));
            }
            if after.promised != Some(ballot) {
                let text = format!("{node} promised {ballot}, but did not record it in `acceptor.promised`");
                faults.push(partial_fault(text, |(_, state), (_, expected)| state.promised = expected.promised));
            }
        }
        (Answer::Refuse, Some(promised)) if ballot <= promised => {
            if before.promised != after.promised {
                let text = format!("{node} refused {ballot}, but still {}", describe_promise_change(before, after));
                faults.push(partial_fault(text, |(_, state), (_, expected)| state.promised = expected.promised));
            }
        }
        (Answer::Refuse, promised) => {
            let promised = promised.map_or("nothing".to_owned(), |promised| format!("only {promised}, which is lower"));
            faults.push(whole_fault(format!("{node} refused {ballot}, although it had promised {promised}")));
        }
    }

    faults
}

/// Returns a phrase such as `changed its promise from b1.2 to b1.1`.
pub(crate) fn describe_promise_change(before: &Acceptor, after: &Acceptor) -> String {
    format!("changed its promise from {} to {}", format_promise(before.promised), format_promise(after.promised))
}

fn format_promise(promised: Option<Ballot>) -> String {
    promised.map_or_else(|| "nothing".to_owned(), |ballot| ballot.to_string())
}

/// Describes a promise that fails to report the acceptor's last vote correctly.
fn describe_misreported_vote(node: NodeId, before: &Acceptor, ballot: Ballot, reported: Option<&Vote>) -> String {
    let actual_vote =
        before.accepted.as_ref().map_or("not voted".to_owned(), |vote| format!("voted for {}", format_vote(vote)));
    let report = reported.map(|vote| format!("reports a vote for {}", format_vote(vote)));
    let report = report.as_deref().unwrap_or("does not report this vote");
    format!("{node} had {actual_vote}, but its promise for {ballot} {report}")
}

/// Returns every acceptor state over the [`test_ballots`] in which the last vote is no higher than the promise.
pub(crate) fn test_states() -> Vec<Acceptor> {
    let mut states = vec![Acceptor::default()];
    for promised in test_ballots() {
        states.push(Acceptor { promised: Some(promised), accepted: None });
        for ballot in test_ballots().filter(|ballot| *ballot <= promised) {
            let with_vote = |value| Acceptor { promised: Some(promised), accepted: Some(Vote { ballot, value }) };
            states.extend(['a', 'b'].map(with_vote));
        }
    }
    states
}

/// Returns the ballots that the test cases use, including some that no short run reaches.
pub(crate) fn test_ballots() -> impl Iterator<Item = Ballot> {
    let small_ballots = (1..=3).flat_map(|round| (1..=3).map(move |node| (round, node)));
    let medium_ballots = [(7, 5), (70, 4)];
    // The large ballot in round 3 is already among the small ones.
    let large_ballots = large_cases::BALLOTS.into_iter().filter(|ballot| ballot.round != 3);

    small_ballots.chain(medium_ballots).map(|(round, node)| large_cases::ballot(round, node)).chain(large_ballots)
}

/// Tests the rule on every combination of state and ballot.
pub(crate) fn run_cases(prepare: Prepare, results: &mut CaseResults) {
    for before in test_states() {
        for ballot in test_ballots() {
            let describe = || format!("`Prepare {ballot}` arrives, and {}", before.describe());
            let check = |outcome: &Outcome| find_faults(NodeId(2), &before, ballot, outcome);
            let build_scenarios = |(reply, after): &Outcome| {
                let only_refused = *reply == Answer::Refuse && *after == before;
                acceptor_scenarios((before.promised, before.accepted.as_ref()), ballot, None, only_refused)
            };
            results.run_case(describe, || call_rule(prepare, &before, ballot), check, build_scenarios);
        }
    }
}
