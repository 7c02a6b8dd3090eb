//! The checker, which records what really happens in a simulated run and decides whether the run has failed.
//!
//! | a run fails if | where this is checked |
//! |---|---|
//! | an acknowledged write is lost or executed twice, or two nodes apply different commands | here |
//! | a client or tool mistakes another cluster's response for one from its own | `client.rs`, `users.rs` |
//! | nodes of two clusters connect, or a peer that knows of newer data accepts an old copy | `links.rs` |
//! | a member exits as though it had been removed, or discards intact data | `lifecycle.rs` |
//! | a leader allows a change to voters that don't have a running quorum | `requests.rs` |
//! | a membership change is reported as done, but wasn't made | `operator/changes.rs` |
//! | the reported fault tolerance is incorrect | `operator/tolerance.rs` |
//! | after the faults stop, a member can't vote or a change doesn't finish | `operator/repairs.rs` |
//!
//! The documentation guarantees nothing once an operator's mistake goes beyond one of its [limits](DocumentedLimit).
//! Such a run ends immediately and is counted, whether or not any harm would have followed. This way, a limit can never
//! be used to excuse a violation after the fact.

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

use crate::{clock::Clock, text::format_nodes};

/// The result of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The violation that ended the run, if any.
    pub violation: Option<Violation>,
    /// A timestamped log of the operator's steps and their consequences.
    pub steps: Vec<String>,
    /// How often each kind of event occurred, by name.
    pub event_counts: BTreeMap<&'static str, u64>,
    /// The length of the run in virtual time.
    pub duration: Duration,
    /// The number of event batches that the nodes handled.
    pub turns: u64,
}

/// The key in [`Outcome::event_counts`] for the number of runs that ended because they exceeded a documented limit.
///
/// Don't reword it: `paxos merge` looks up this key in the files that `paxos sweep --out` has saved.
pub const BEYOND_A_LIMIT: &str = "runs beyond a limit of the manual";

/// Identifies the cluster for which the operator set up a node. Only the checks and the operator use this. The nodes
/// can't tell clusters apart by name or key, because those are the same for all clusters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Cluster {
    /// The cluster's position in the order of creation, starting at 0.
    pub(crate) index: usize,
}

/// A situation in which the host's guarantees no longer hold, according to `running-a-store.md` or `lost-disk.md`.
#[derive(Clone, Copy)]
pub(crate) enum DocumentedLimit {
    /// A node without data reaches another cluster before its own.
    EmptyNodeMeetsOtherCluster,
    /// A newly started tool gets most of its responses from another cluster.
    ToolMeetsOtherCluster,
    /// A node that isn't new is started with `--new-cluster`. Either it has no peers, or the first peer that it reaches
    /// was also started with that option and doesn't know the node.
    UndetectedFalseFounder,
    /// A node that runs on an old copy of its data reaches a peer that doesn't know what the copy is missing.
    UndetectedOldCopy,
    /// The voters that still have their data don't form a quorum.
    MajorityLost,
}

/// Collects the outcome of a run, and checks each cluster's commands and reads against its history.
pub(crate) struct Checker {
    clock: Rc<Clock>,
    outcome: RefCell<Outcome>,
    clusters: RefCell<Vec<ClusterHistory>>,
    /// Whether the run has failed or exceeded a limit. Only the first such event counts.
    has_verdict: Cell<bool>,
}

/// What has really happened in one cluster.
struct ClusterHistory {
    initial_members: Quorums,
    /// The newest configuration that any node has known to be chosen.
    configuration: Configuration,
    applied_entries: BTreeMap<Slot, Entry<Batch>>,
    /// The IDs of the acknowledged writes, in the order in which they were acknowledged.
    acknowledged_writes: Vec<u32>,
}

impl Checker {
    pub(crate) fn new(clock: Rc<Clock>) -> Self {
        let outcome = Outcome { event_counts: [(BEYOND_A_LIMIT, 0)].into(), ..Outcome::default() };
        Self { clock, outcome: outcome.into(), clusters: RefCell::default(), has_verdict: false.into() }
    }

    pub(crate) fn has_verdict(&self) -> bool {
        self.has_verdict.get()
    }

    pub(crate) fn take_outcome(&self) -> Outcome {
        Outcome { duration: self.clock.now(), ..self.outcome.take() }
    }

    /// Adds a timestamped line to the run's log.
    pub(crate) fn log(&self, line: impl Display) {
        if !self.has_verdict() {
            self.outcome.borrow_mut().steps.push(format!("{:7.2} s  {line}", self.clock.now().as_secs_f64()));
        }
    }

    /// Counts an event, and returns how often it has now occurred.
    pub(crate) fn count(&self, event: &'static str) -> u64 {
        let mut outcome = self.outcome.borrow_mut();
        let count = outcome.event_counts.entry(event).or_default();
        *count += 1;
        *count
    }

    pub(crate) fn count_turn(&self) {
        self.outcome.borrow_mut().turns += 1;
    }

    /// Ends the run with `violation`, unless it already has a verdict.
    pub(crate) fn fail(&self, violation: Violation) {
        self.log(&violation);
        if !self.has_verdict.replace(true) {
            self.outcome.borrow_mut().violation = Some(violation);
        }
    }

    pub(crate) fn fail_with_message(&self, message: String) {
        self.fail(Violation::Complaint(message));
    }

    /// Ends the run without a violation, and counts it as having exceeded `limit`.
    pub(crate) fn end_beyond_limit(&self, limit: DocumentedLimit) {
        let event = match limit {
            DocumentedLimit::EmptyNodeMeetsOtherCluster => "runs ended because an empty node met another cluster",
            DocumentedLimit::ToolMeetsOtherCluster => "runs ended because a tool met mostly another cluster",
            DocumentedLimit::UndetectedFalseFounder => "runs ended because no peer could notice a wrong --new-cluster",
            DocumentedLimit::UndetectedOldCopy => "runs ended because a peer could not notice an old copy",
            DocumentedLimit::MajorityLost => "runs ended because the majority was lost",
        };

        if !self.has_verdict.replace(true) {
            self.count(BEYOND_A_LIMIT);
            self.count(event);
        }
    }

    /// Starts the history of a new cluster, and returns that cluster's identity.
    pub(crate) fn add_cluster(&self, initial_members: Quorums) -> Cluster {
        let mut clusters = self.clusters.borrow_mut();
        clusters.push(ClusterHistory {
            initial_members,
            configuration: Configuration::first(initial_members, 1),
            applied_entries: BTreeMap::new(),
            acknowledged_writes: Vec::new(),
        });
        Cluster { index: clusters.len() - 1 }
    }

    pub(crate) fn initial_members(&self, cluster: Cluster) -> Quorums {
        self.clusters.borrow()[cluster.index].initial_members
    }

    pub(crate) fn configuration(&self, cluster: Cluster) -> Configuration {
        self.clusters.borrow()[cluster.index].configuration.clone()
    }

    /// Records a chosen configuration if it is newer than the one that the checker knows.
    pub(crate) fn on_configuration_chosen(&self, cluster: Cluster, chosen: &Configuration) {
        // For the same change, the configuration that no longer needs the old voters is the newer one.
        let version = |configuration: &Configuration| (configuration.members.number, configuration.old.is_none());
        if version(chosen) <= version(&self.configuration(cluster)) {
            return;
        }
        self.clusters.borrow_mut()[cluster.index].configuration = chosen.clone();

        let learners = chosen.members.learners;
        self.log(format_args!(
            "  {cluster} has a new configuration (voters: {}; learners: {}){}",
            format_nodes(chosen.members.voters()),
            if learners.is_empty() { "none".to_owned() } else { format_nodes(learners) },
            if chosen.old.is_some() { ", but still needs its old voters" } else { "" }
        ));
    }

    /// Records that a node has applied `entry`, and checks that no other node applied a different one in that slot.
    pub(crate) fn on_applied(&self, cluster: Cluster, slot: Slot, entry: Entry<Batch>) {
        let earlier_entry = self.clusters.borrow_mut()[cluster.index].applied_entries.insert(slot, entry.clone());
        if earlier_entry.is_some_and(|earlier| earlier != entry) {
            self.fail_with_message(format!("two nodes in {cluster} applied different commands in {slot}"));
        }
    }

    pub(crate) fn on_write_acknowledged(&self, cluster: Cluster, write_id: u32) {
        self.count("writes acknowledged");
        self.clusters.borrow_mut()[cluster.index].acknowledged_writes.push(write_id);
    }

    /// Returns the number of writes that each cluster has acknowledged so far, indexed by cluster.
    pub(crate) fn acknowledged_counts(&self) -> Vec<usize> {
        self.clusters.borrow().iter().map(|history| history.acknowledged_writes.len()).collect()
    }

    /// Checks that a read contains every write that was acknowledged before the read started, and no write twice.
    /// `counts_at_start` is the result of [`acknowledged_counts`](Self::acknowledged_counts) at that time.
    pub(crate) fn check_read(&self, cluster: Cluster, counts_at_start: &[usize], writes_read: &[u32]) {
        let distinct_writes: BTreeSet<_> = writes_read.iter().collect();
        let required_count = counts_at_start.get(cluster.index).copied().unwrap_or(0);
        let clusters = self.clusters.borrow();
        let required_writes = &clusters[cluster.index].acknowledged_writes[..required_count];

        if let Some(write) = required_writes.iter().find(|write| !distinct_writes.contains(write)) {
            self.fail_with_message(format!("{cluster} lost write {write}, which it had acknowledged"));
        } else if distinct_writes.len() < writes_read.len() {
            self.fail_with_message(format!("{cluster} executed a write twice"));
        }
    }
}

impl Display for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cluster {}", self.index + 1)
    }
}
