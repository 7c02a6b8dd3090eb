//! The mistakes that the judge sees in the calls of a rule.

use std::{
    mem,
    sync::{Arc, Mutex},
};

use paxos_lab_log::{Command, Entry, Rules, Vote};
use paxos_messages::Ballot;
use paxos_process::NodeId;

use crate::{
    far::{self, ballot},
    notes::{lock, on_call, on_case},
};

/// A lab of the log, as the judge knows it.
pub(super) struct Lab {
    pub(super) name: &'static str,
    /// Returns the rules of this lab, which now make a remark about each wrong call, with the solutions of the other
    /// labs.
    pub(super) watch: fn(Rules, Remarks) -> Rules,
    /// Calls such rules in all cases, the smallest first.
    pub(super) cases: fn(&Rules, &mut Cases),
    /// The requests that any node can get in a random run.
    pub(super) requests: &'static [&'static str],
    /// Scripts to try, beside those of the wrong versions.
    pub(super) scripts: &'static [&'static str],
    /// Scripts with this many slots or reads. They are tried only after a case has failed.
    pub(super) long: fn(usize) -> Vec<String>,
    /// Distant slots that the cases have, and at which a run can begin. Empty if a rule may need the whole log.
    pub(super) begins: &'static [usize],
    /// How an unsafe call of this lab leads to a wrong value, for a case that no run reaches.
    pub(super) danger: &'static str,
}

/// A mistake in one call, as a sentence without its full stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Remark {
    pub(super) text: String,
    pub(super) kind: Kind,
}

/// What can follow from a mistake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A wrong value.
    Unsafe,
    /// A client waits.
    Idle,
    /// A client waits, unless a later call makes up for it. So this alone does not fail an answer.
    Late,
    /// The call itself does this harm.
    Harmful(String),
}

/// A remark, if there is a mistake. The sentence lacks its subject, which is the node.
pub(super) type Finding = Option<(Kind, String)>;

/// Where the rules of one node put their remarks.
#[derive(Clone)]
pub(super) struct Remarks {
    node: NodeId,
    /// The remarks of all nodes. `None` in a search, which needs none.
    all: Option<Arc<Mutex<Vec<Remark>>>>,
}

impl Remarks {
    pub(super) const IGNORED: Self = Self { node: NodeId(1), all: None };

    pub(super) fn new() -> Self {
        Self { all: Some(Arc::default()), ..Self::IGNORED }
    }

    pub(super) fn of(&self, node: NodeId) -> Self {
        Self { node, all: self.all.clone() }
    }

    /// Judges a call that has returned.
    pub(super) fn judge(&self, find: impl FnOnce() -> Finding) {
        on_call();
        if let Some(all) = &self.all {
            lock(all).extend(find().map(|(kind, text)| Remark { text: format!("{} {text}", self.node), kind }));
        }
    }

    /// The remarks since the last call.
    pub(super) fn take(&self) -> Vec<Remark> {
        self.all.as_ref().map(|all| mem::take(&mut *lock(all))).unwrap_or_default()
    }
}

/// The results of the small cases.
pub(super) struct Cases {
    remarks: Remarks,
    /// The number of cases so far.
    pub(super) count: usize,
    /// Each case that has failed, with its first mistake.
    pub(super) failed: Vec<(String, Remark)>,
    /// Scripts that lead to the first failed cases.
    pub(super) scripts: Vec<String>,
}

impl Cases {
    /// Two answers that fail in the same way in this many cases count as the same mistake.
    const ENOUGH: usize = 2_000;

    const SCRIPTS: usize = 4;

    pub(super) fn of(lab: &Lab, rules: &Rules) -> Self {
        let mut cases = Self { remarks: Remarks::new(), count: 0, failed: Vec::new(), scripts: Vec::new() };
        (lab.cases)(&(lab.watch)(rules.clone(), cases.remarks.clone()), &mut cases);
        on_case(String::new);
        cases
    }

    /// Makes the calls of one case. Its description continues "This happens when".
    pub(super) fn ask(&mut self, describe: impl Fn() -> String, calls: impl FnOnce()) {
        self.ask_with_end(describe, || {
            calls();
            None
        });
    }

    /// The same for a case to which `script` can lead. It gets the result of the calls.
    pub(super) fn ask_with_script<T>(
        &mut self,
        describe: impl Fn() -> String,
        calls: impl FnOnce() -> T,
        script: impl FnOnce(T) -> Option<String>,
    ) {
        let (before, mut result) = (self.failed.len(), None);
        self.ask(describe, || result = Some(calls()));
        if before < self.failed.len() && self.scripts.len() < Self::SCRIPTS {
            self.scripts.extend(result.and_then(script));
        }
    }

    /// The same as [`ask`](Self::ask), for a case that can also find a mistake when all calls are over.
    pub(super) fn ask_with_end(&mut self, describe: impl Fn() -> String, calls: impl FnOnce() -> Finding) {
        if self.failed.len() < Self::ENOUGH {
            self.count += 1;
            on_case(&describe);
            let end = calls();
            self.remarks.judge(|| end);
            let first = self.remarks.take().into_iter().find(|remark| remark.kind != Kind::Late);
            self.failed.extend(first.map(|remark| (describe(), remark)));
        }
    }
}

/// All sequences of up to `longest` items, the shortest first. `next` returns the items that can follow a sequence.
pub(super) fn sequences<T: Clone>(longest: usize, next: impl Fn(&[T]) -> Vec<T>) -> Vec<Vec<T>> {
    let (mut all, mut done) = (vec![Vec::new()], 0);
    while let Some(start) = all.get(done).filter(|start| start.len() < longest).cloned() {
        all.extend(next(&start).into_iter().map(|item| [start.as_slice(), &[item]].concat()));
        done += 1;
    }
    all
}

/// The ballots of the cases, in order. Neither their rounds nor their nodes alone give this order.
pub(super) const BALLOTS: [Ballot; 3] = [ballot(1, 2), ballot(2, 1), ballot(2, 2)];

/// The number of ballots in long cases.
pub(super) const ALL_BALLOTS: usize = BALLOTS.len() + far::BALLOTS.len();

/// One of the [`BALLOTS`], or of the higher ones that follow them in long cases.
pub(super) fn nth_ballot(position: usize) -> Ballot {
    BALLOTS.get(position).copied().unwrap_or_else(|| far::BALLOTS[position - BALLOTS.len()])
}

/// The vote of a case in its [`nth_ballot`]. The values have no order that a rule could use, and include no-ops and a
/// repeated command.
pub(super) fn vote(slot: u64, ballot: usize) -> Vote {
    let letter = [['x', 'z', 'y'], ['w', '-', 'v'], ['-', 'x', 'u']][slot as usize % 3][ballot % 3];
    let value = if letter == '-' { Entry::Noop } else { Entry::Command(Command::Letter(letter)) };
    Vote { ballot: nth_ballot(ballot), value }
}

/// A value, for a sentence.
pub(super) fn quoted(value: &Entry) -> String {
    if *value == Entry::Noop { "a no-op".to_owned() } else { format!("`{value}`") }
}

/// A vote, for a sentence.
pub(super) fn named(vote: &Vote) -> String {
    format!("{} in {}", quoted(&vote.value), vote.ballot)
}
