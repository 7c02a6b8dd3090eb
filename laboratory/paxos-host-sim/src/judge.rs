//! Knows what has really happened in a run, and gives its verdict.
//!
//! | a run fails if | where this is checked |
//! |---|---|
//! | an acknowledged write is lost or doubled, or two nodes apply different commands | here |
//! | a client or tool takes the answer of another cluster for its own | `client.rs`, `users.rs` |
//! | nodes of two clusters connect, or an old copy passes a peer that knows better | `links.rs` |
//! | a member ends as a removed node, or gives up intact data | `life.rs` |
//! | a leader allows voters without a running quorum | `answers.rs` |
//! | a change is reported as done, but is not | `operator/changes.rs` |
//! | the reported tolerance is not true | `operator/tolerance.rs` |
//! | after the faults, a member cannot vote, or a change does not end | `operator/repairs.rs` |
//!
//! The manual promises nothing after a slip beyond one of its [limits](Limit). Such a run ends at once and is counted,
//! whether or not harm would follow. So a limit can never excuse a violation afterwards.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    fmt::{self, Display},
    rc::Rc,
    time::Duration,
};

use paxos_kv::Batch;
use paxos_members::Configuration;
use paxos_messages::{Slot, multi::Entry};
use paxos_quorums::Quorums;
use paxos_sim::timed::Violation;

use crate::{clock::Clock, wording::names};

/// The results of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The problem, if there was one.
    pub violation: Option<Violation>,
    /// The steps of the operator and what they have led to, each with its time.
    pub steps: Vec<String>,
    /// The number of events by their names.
    pub tally: BTreeMap<&'static str, u64>,
    /// The virtual time of the run.
    pub time: Duration,
    /// The number of times that a node has handled events.
    pub turns: u64,
}

/// The name for the number of runs that have ended at a limit of the manual.
///
/// Don't reword it: `paxos merge` looks up this key in the files that `paxos sweep --out` has saved.
pub const BEYOND_A_LIMIT: &str = "runs beyond a limit of the manual";

/// The cluster for which the operator has set up a node. Only the judge knows this: all clusters have the same name and
/// key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Cluster(pub(crate) usize);

/// A limit that `running-a-store.md` or `lost-disk.md` states.
#[derive(Clone, Copy)]
pub(crate) enum Limit {
    /// A node without data reaches another cluster before its own.
    NodeMeetsStranger,
    /// Another cluster gives most of the answers to a new tool.
    ToolMeetsStrangers,
    /// A node that is not new has --new-cluster. It has no peer, or its first one has this option too and does not know
    /// it.
    FalseFounders,
    /// An old copy reaches a peer that does not know its missing part.
    UnseenOldCopy,
    /// The voters that have their data are no quorum.
    MajorityLost,
}

pub(crate) struct Judge {
    clock: Rc<Clock>,
    outcome: RefCell<Outcome>,
    clusters: RefCell<Vec<Truth>>,
    has_decided: Cell<bool>,
}

/// What one cluster has done.
struct Truth {
    first: Quorums,
    /// The newest members that any node has known to be chosen.
    members: Configuration,
    log: BTreeMap<Slot, Entry<Batch>>,
    acknowledged: Vec<u32>,
}

impl Judge {
    pub(crate) fn new(clock: Rc<Clock>) -> Self {
        let outcome = Outcome { tally: [(BEYOND_A_LIMIT, 0)].into(), ..Outcome::default() };
        Self { clock, outcome: outcome.into(), clusters: RefCell::default(), has_decided: false.into() }
    }

    pub(crate) fn has_decided(&self) -> bool {
        self.has_decided.get()
    }

    pub(crate) fn outcome(&self) -> Outcome {
        Outcome { time: self.clock.now(), ..self.outcome.take() }
    }

    /// Adds a line to the story of the run.
    pub(crate) fn tell(&self, step: impl Display) {
        if !self.has_decided() {
            self.outcome.borrow_mut().steps.push(format!("{:7.2} s  {step}", self.clock.now().as_secs_f64()));
        }
    }

    /// Counts an event, and returns its number.
    pub(crate) fn count(&self, event: &'static str) -> u64 {
        *self.outcome.borrow_mut().tally.entry(event).and_modify(|count| *count += 1).or_insert(1)
    }

    pub(crate) fn count_turn(&self) {
        self.outcome.borrow_mut().turns += 1;
    }

    pub(crate) fn fail(&self, violation: Violation) {
        self.tell(&violation);
        if !self.has_decided.replace(true) {
            self.outcome.borrow_mut().violation = Some(violation);
        }
    }

    pub(crate) fn complain(&self, problem: String) {
        self.fail(Violation::Complaint(problem));
    }

    pub(crate) fn end_at(&self, limit: Limit) {
        let name = match limit {
            Limit::NodeMeetsStranger => "runs ended because an empty node met another cluster",
            Limit::ToolMeetsStrangers => "runs ended because a tool met mostly another cluster",
            Limit::FalseFounders => "runs ended because no peer could notice a wrong --new-cluster",
            Limit::UnseenOldCopy => "runs ended because a peer could not notice an old copy",
            Limit::MajorityLost => "runs ended because the majority was lost",
        };
        if !self.has_decided.replace(true) {
            self.count(BEYOND_A_LIMIT);
            self.count(name);
        }
    }

    pub(crate) fn add_cluster(&self, first: Quorums) -> Cluster {
        let mut clusters = self.clusters.borrow_mut();
        clusters.push(Truth {
            first,
            members: Configuration::first(first, 1),
            log: BTreeMap::new(),
            acknowledged: Vec::new(),
        });
        Cluster(clusters.len() - 1)
    }

    pub(crate) fn first(&self, cluster: Cluster) -> Quorums {
        self.clusters.borrow()[cluster.0].first
    }

    pub(crate) fn members(&self, cluster: Cluster) -> Configuration {
        self.clusters.borrow()[cluster.0].members.clone()
    }

    pub(crate) fn see_members(&self, cluster: Cluster, chosen: &Configuration) {
        let age = |it: &Configuration| (it.members.number, it.old.is_none());
        if age(&self.members(cluster)) < age(chosen) {
            self.clusters.borrow_mut()[cluster.0].members = chosen.clone();
            let learners = chosen.members.learners;
            self.tell(format_args!(
                "  {cluster} has a new configuration (voters: {}; learners: {}){}",
                names(chosen.members.voters()),
                if learners.is_empty() { "none".to_owned() } else { names(learners) },
                if chosen.old.is_some() { ", but still needs its old voters" } else { "" }
            ));
        }
    }

    pub(crate) fn see_applied(&self, cluster: Cluster, slot: Slot, entry: Entry<Batch>) {
        let earlier = self.clusters.borrow_mut()[cluster.0].log.insert(slot, entry.clone());
        if earlier.is_some_and(|earlier| earlier != entry) {
            self.complain(format!("two nodes in {cluster} applied different commands in {slot}"));
        }
    }

    pub(crate) fn see_acknowledged(&self, cluster: Cluster, write: u32) {
        self.count("writes acknowledged");
        self.clusters.borrow_mut()[cluster.0].acknowledged.push(write);
    }

    /// The number of writes that each cluster has acknowledged so far.
    pub(crate) fn acknowledged(&self) -> Vec<usize> {
        self.clusters.borrow().iter().map(|truth| truth.acknowledged.len()).collect()
    }

    /// A read has `found` these writes. It began when the writes `before` were [acknowledged](Self::acknowledged).
    pub(crate) fn see_read(&self, cluster: Cluster, before: &[usize], found: &[u32]) {
        let distinct: BTreeSet<_> = found.iter().collect();
        let due = before.get(cluster.0).copied().unwrap_or(0);
        let clusters = self.clusters.borrow();
        if let Some(write) = clusters[cluster.0].acknowledged[..due].iter().find(|write| !distinct.contains(write)) {
            self.complain(format!("{cluster} lost write {write}, which it had acknowledged"));
        } else if distinct.len() < found.len() {
            self.complain(format!("{cluster} executed a write twice"));
        }
    }
}

impl Display for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cluster {}", self.0 + 1)
    }
}
