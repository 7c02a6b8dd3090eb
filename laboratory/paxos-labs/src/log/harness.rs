//! The harness that labs 7 to 12 share. It defines what the grader needs to know about a lab, collects the mistakes
//! that a student's rules make, runs the test cases, and provides the ballots and votes that they use.

use std::{
    mem,
    sync::{Arc, Mutex},
};

use paxos_lab_log::{Command, Entry, Rules, Vote};
use paxos_messages::Ballot;
use paxos_process::NodeId;

use crate::{
    diagnostics::{note_rule_call, set_current_case},
    large_cases::{self, ballot},
    lock::lock,
    prints,
};

/// Everything that the grader needs to know about one lab.
pub(super) struct Lab {
    pub(super) name: &'static str,
    /// Wraps this lab's rules so that they log a mistake for every incorrect call. The result uses the solutions for
    /// all other labs.
    pub(super) instrument: fn(Rules, MistakeLog) -> Rules,
    /// Runs all of the lab's cases against the instrumented rules, smallest first.
    pub(super) run_cases: fn(&Rules, &mut Cases),
    /// The requests that a random run may send to a leader.
    pub(super) random_requests: &'static [&'static str],
    /// Scripts to try in addition to those of the known wrong versions.
    pub(super) extra_scripts: &'static [&'static str],
    /// Generates scripts with the given number of slots or reads. They are tried only after a mistake has been found.
    pub(super) long_scripts: fn(usize) -> Vec<String>,
    /// Large slot numbers that occur in the cases and at which a run can start. Empty if a rule may need the whole log.
    pub(super) start_slots: &'static [usize],
    /// Explains how an unsafe call leads to an incorrect value. It is shown if no run reaches the failed case.
    pub(super) risk: &'static str,
}

/// A mistake that a rule made in one call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Mistake {
    /// What the node did, as a sentence without its full stop.
    pub(super) text: String,
    pub(super) impact: Impact,
}

/// What a mistake can lead to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Impact {
    /// A client may see an incorrect value.
    Unsafe,
    /// A client has to wait or retry.
    Stall,
    /// A client has to wait unless a later call makes up for it, so this alone doesn't fail an answer.
    Delay,
    /// The call itself does the harm that this sentence describes.
    Harmful(String),
}

/// The result of checking a call: `None` if it was correct, and otherwise the mistake's impact and description. The
/// description omits its subject, which is the node.
pub(super) type Finding = Option<(Impact, String)>;

/// One node's handle to the list of mistakes that all nodes share.
#[derive(Clone)]
pub(super) struct MistakeLog {
    node: NodeId,
    /// The mistakes of all nodes, or `None` during a search, which doesn't need them.
    mistakes: Option<Arc<Mutex<Vec<Mistake>>>>,
}

impl MistakeLog {
    /// A log that skips all checks.
    pub(super) const DISABLED: Self = Self { node: NodeId(1), mistakes: None };

    pub(super) fn new() -> Self {
        Self { mistakes: Some(Arc::default()), ..Self::DISABLED }
    }

    /// Returns a handle that attributes its mistakes to `node`.
    pub(super) fn for_node(&self, node: NodeId) -> Self {
        Self { node, mistakes: self.mistakes.clone() }
    }

    /// Checks a call that has just returned, and logs the mistake if there is one.
    pub(super) fn check(&self, find_mistake: impl FnOnce() -> Finding) {
        note_rule_call();
        let Some(mistakes) = &self.mistakes else { return };

        if let Some((impact, text)) = prints::muted(find_mistake) {
            lock(mistakes).push(Mistake { text: format!("{} {text}", self.node), impact });
        }
    }

    /// Removes and returns the mistakes logged so far.
    pub(super) fn take(&self) -> Vec<Mistake> {
        self.mistakes.as_ref().map(|mistakes| mem::take(&mut *lock(mistakes))).unwrap_or_default()
    }
}

/// Runs a lab's cases and collects their results. A case is a sequence of direct calls to the rules, without a cluster.
pub(super) struct Cases {
    mistake_log: MistakeLog,
    pub(super) case_count: usize,
    /// The description and the first mistake of each failed case.
    pub(super) failed: Vec<(String, Mistake)>,
    /// Scripts for runs that reach the first few failed cases.
    pub(super) scripts: Vec<String>,
}

impl Cases {
    /// Testing stops after this many failures. Two answers that fail in the same way in all of them count as the same
    /// bug.
    const MAX_FAILED_CASES: usize = 2_000;

    const MAX_SCRIPTS: usize = 4;

    pub(super) fn run_all(lab: &Lab, rules: &Rules) -> Self {
        let mut cases = Self { mistake_log: MistakeLog::new(), case_count: 0, failed: Vec::new(), scripts: Vec::new() };
        let instrumented_rules = (lab.instrument)(rules.clone(), cases.mistake_log.clone());
        (lab.run_cases)(&instrumented_rules, &mut cases);

        // Clear the current case, so that a later panic or hang isn't blamed on it.
        set_current_case(String::new);
        cases
    }

    /// Runs one case by making its `calls`. Its description must complete the sentence "This happens when …".
    pub(super) fn run(&mut self, describe: impl Fn() -> String, calls: impl FnOnce()) {
        self.run_with_final_check(describe, || {
            calls();
            None
        });
    }

    /// Like [`run`](Self::run), for a case that a cluster run can reach. If the case fails, `make_script` builds that
    /// run from the result of the calls.
    pub(super) fn run_with_script<T>(
        &mut self,
        describe: impl Fn() -> String,
        calls: impl FnOnce() -> T,
        make_script: impl FnOnce(T) -> Option<String>,
    ) {
        let failures_before = self.failed.len();
        let mut result = None;
        self.run(describe, || result = Some(calls()));

        if self.failed.len() > failures_before && self.scripts.len() < Self::MAX_SCRIPTS {
            self.scripts.extend(result.and_then(make_script));
        }
    }

    /// Like [`run`](Self::run), but `calls` may also return a mistake that only shows once all calls have been made.
    pub(super) fn run_with_final_check(&mut self, describe: impl Fn() -> String, calls: impl FnOnce() -> Finding) {
        if self.failed.len() >= Self::MAX_FAILED_CASES {
            return;
        }

        self.case_count += 1;
        set_current_case(&describe);
        let final_finding = calls();
        self.mistake_log.check(|| final_finding);

        let first_mistake = self.mistake_log.take().into_iter().find(|mistake| mistake.impact != Impact::Delay);
        self.failed.extend(first_mistake.map(|mistake| (describe(), mistake)));
    }
}

/// Returns all sequences of up to `max_len` items, shortest first. `successors` returns the items that can follow a
/// given prefix.
pub(super) fn sequences<T: Clone>(max_len: usize, successors: impl Fn(&[T]) -> Vec<T>) -> Vec<Vec<T>> {
    let mut sequences = vec![Vec::new()];
    let mut next_to_extend = 0;
    while let Some(prefix) = sequences.get(next_to_extend).filter(|prefix| prefix.len() < max_len).cloned() {
        sequences.extend(successors(&prefix).into_iter().map(|item| [prefix.as_slice(), &[item]].concat()));
        next_to_extend += 1;
    }
    sequences
}

/// The ballots that the short cases use, in ascending order. Comparing only their rounds or only their nodes doesn't
/// give this order.
pub(super) const BALLOTS: [Ballot; 3] = [ballot(1, 2), ballot(2, 1), ballot(2, 2)];

/// The number of ballots that the long cases use.
pub(super) const BALLOT_COUNT: usize = BALLOTS.len() + large_cases::BALLOTS.len();

/// Returns the ballot at `index` in ascending order. The [`BALLOTS`] come first, followed by the higher ones that only
/// long cases use.
pub(super) fn nth_ballot(index: usize) -> Ballot {
    BALLOTS.get(index).copied().unwrap_or_else(|| large_cases::BALLOTS[index - BALLOTS.len()])
}

/// Returns the vote that the cases use for `slot` in the [`nth_ballot`]. The values follow no order that a rule could
/// exploit, and include no-ops and a duplicate command.
pub(super) fn case_vote(slot: u64, ballot_index: usize) -> Vote {
    let letters_by_slot = [['x', 'z', 'y'], ['w', '-', 'v'], ['-', 'x', 'u']];
    let letter = letters_by_slot[slot as usize % 3][ballot_index % 3];
    let value = if letter == '-' { Entry::Noop } else { Entry::Command(Command::Letter(letter)) };
    Vote { ballot: nth_ballot(ballot_index), value }
}

/// Formats a value for a message to the student.
pub(super) fn describe_value(value: &Entry) -> String {
    if *value == Entry::Noop { "a no-op".to_owned() } else { format!("`{value}`") }
}

/// Formats a vote's value and ballot for a message to the student.
pub(super) fn describe_vote(vote: &Vote) -> String {
    format!("{} in {}", describe_value(&vote.value), vote.ballot)
}
