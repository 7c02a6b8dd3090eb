//! A node whose options or data are older or newer than the members asks the addresses that it has.
//!
//! Its links cannot help it. Peers refuse a node that has taken today's members for the first ones, and a node that has
//! taken over an address refuses calls for the earlier owner. But every node answers an operator.
//!
//! An answer can come from another cluster with the same name. So a node with data believes that it was removed only if the
//! cluster IDs match.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::PathBuf,
    sync::{
        Arc, OnceLock,
        mpsc::{self, RecvTimeoutError},
    },
    time::{Duration, Instant},
};

use paxos_kv::{Ask, Reply, client::Config, members::Configuration};
use paxos_node::{Address, ClientError, Fingerprint, Roster};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use tracing::warn;

use crate::{
    node::{owner::Access, settings::Settings},
    operator::inspect::Operator,
    options::{advice::OLD_PEERS, identity::words_with},
    os::threads::spawn,
};

/// Asks other nodes for the members.
#[derive(Clone)]
pub(crate) struct Scout {
    node: NodeId,
    /// Includes the address of this node, which can have a new owner too.
    addresses: BTreeMap<NodeId, Address>,
    /// The name and the key of the cluster.
    cluster: Config,
    protocol: String,
    data: PathBuf,
    /// What this node takes for the first members.
    first: Quorums,
}

/// The answer of another node with the same name of the cluster, key and protocol.
#[derive(Clone)]
pub(crate) struct Sighting {
    pub(crate) node: NodeId,
    pub(crate) address: Address,
    pub(crate) first: Quorums,
    pub(crate) now: Configuration,
    /// Whether its log has a chosen slot. Otherwise, its first members may be a mistake too.
    pub(crate) has_begun: bool,
    /// The removed nodes, if its cluster ID matches that in the data of this node.
    pub(crate) certainly_removed: NodeSet,
}

impl Sighting {
    pub(crate) const fn has_changed(&self) -> bool {
        0 < self.now.members.number
    }
}

/// Ends the thread of [`Scout::watch`] when it is dropped.
pub(crate) struct Watch {
    _running: mpsc::Sender<()>,
    correction: Arc<OnceLock<Sighting>>,
}

impl Watch {
    /// The answer for which the node was stopped, because it had wrong first members.
    pub(crate) fn correction(&self) -> Option<Sighting> {
        self.correction.get().cloned()
    }
}

impl Scout {
    pub(crate) fn new(settings: &Settings) -> Self {
        let (addresses, cluster) = settings.for_client();
        let protocol = words_with(settings.protocol, settings.machine.as_deref());
        Self { node: settings.id, addresses, cluster, protocol, data: settings.data.clone(), first: settings.quorums }
    }

    /// Asks all addresses at the same time. The answers end after `limit`, or when all addresses have answered or failed.
    pub(crate) fn look(&self, limit: Duration) -> impl Iterator<Item = Sighting> + use<> {
        self.ask_all(limit).flatten()
    }

    /// The same as [`look`](Self::look), but also with the reason of each node that runs and refuses this one.
    fn ask_all(&self, limit: Duration) -> mpsc::IntoIter<Result<Sighting, String>> {
        let ((found, answers), deadline) = (mpsc::channel(), Instant::now() + limit);
        for address in self.addresses.values() {
            let (scout, address, found) = (self.clone(), address.clone(), found.clone());
            // Without a thread, the address counts as silent.
            let _ = spawn("scout", move || _ = scout.ask(address, deadline).map(|it| found.send(it).is_ok()));
        }
        answers.into_iter()
    }

    fn ask(&self, address: Address, deadline: Instant) -> Option<Result<Sighting, String>> {
        let Config { cluster, key, .. } = &self.cluster;
        let operator = address.reach(deadline, |at, until| Operator::operate(at, cluster, key.as_ref(), until));
        if let Err(ClientError::Refused(why)) = operator {
            return Some(Err(format!("The node at {address} runs, but refuses this one: {why}")));
        }
        let mut operator = operator.ok().filter(|operator| operator.node() != self.node)?;
        let Reply::Founding { members, protocol } = operator.ask(&Ask::Founding, deadline).ok()? else { return None };
        let Reply::Members(report) = operator.ask(&Ask::Members, deadline).ok()? else { return None };
        let (node, has_begun, now) = (report.node, 0 < report.learned.0, report.configuration);
        let is_same = Fingerprint::of_directory(&self.data).is_same_cluster(operator.fingerprint());
        let certainly_removed = if is_same { now.may_stop() } else { NodeSet::EMPTY };
        Some(if protocol == self.protocol {
            Ok(Sighting { node, address, first: members.quorums, now, has_begun, certainly_removed })
        } else {
            Err(format!("{node} at {address} runs, but uses {protocol:?}, and this node {:?}", self.protocol))
        })
    }

    /// Asks on a new thread, whenever the running `node` has been without a leader for a while. Calls `stop` if the node
    /// must start again with other first members. This needs a log that `is_unused`: it had no promise or vote at the start.
    pub(crate) fn watch(
        self,
        node: Arc<dyn Access>,
        is_unused: bool,
        roster: Roster,
        stop: Box<dyn Fn() + Send>,
    ) -> io::Result<Watch> {
        let ((running, ended), correction) = (mpsc::channel(), Arc::new(OnceLock::new()));
        let watch = Watch { _running: running, correction: Arc::clone(&correction) };
        spawn(&format!("{} scout", self.node), move || {
            if let Some(sighting) = self.until_corrected(&*node, is_unused, &roster, &ended) {
                correction.get_or_init(|| sighting);
                stop();
            }
        })?;
        Ok(watch)
    }

    fn until_corrected(
        mut self,
        node: &dyn Access,
        is_unused: bool,
        roster: &Roster,
        ended: &mpsc::Receiver<()>,
    ) -> Option<Sighting> {
        // Both are about the time since this node last knew a leader.
        let (mut rounds, mut logged) = (0, String::new());
        while ended.recv_timeout(ROUND) == Err(RecvTimeoutError::Timeout) {
            let answer = node.ask(Ask::Status.into()).ok().and_then(|answer| answer.blocking_recv().ok());
            let Some(Reply::Status(status)) = answer else { continue };
            (rounds, logged) = if status.leader.is_some() { (0, String::new()) } else { (rounds + 1, logged) };
            if rounds < ROUNDS {
                continue;
            }
            let peers = (0..NodeId::LIMIT).map(NodeId).filter(|peer| *peer != self.node);
            self.addresses = peers.filter_map(|peer| Some((peer, roster.address(peer)?))).collect();
            let answers: Vec<_> = self.ask_all(PATIENCE).collect();
            let refusals: BTreeSet<_> = answers.iter().filter_map(|answer| answer.clone().err()).collect();
            let (own, foreign): (Vec<_>, Vec<_>) = answers.into_iter().flatten().partition(|it| it.first == self.first);
            let may_be_wrong = is_unused && status.applied.0 == 0 && !own.iter().any(|other| other.has_begun);
            if let Some(other) = foreign.into_iter().find(|it| may_be_wrong && it.has_begun) {
                return Some(other);
            }
            if own.iter().any(|other| other.certainly_removed.contains(self.node)) {
                roster.change([], NodeSet::only(self.node));
            }
            if ROUNDS < rounds
                && !roster.is_removed()
                && let Some(advice) = self.advice(&own, &refusals).filter(|advice| *advice != logged)
            {
                warn!(target: "paxos::node", node = %self.node, "finds no leader. {advice}");
                logged = advice;
            }
        }
        None
    }

    /// What to do with a node without a leader, if these peers answer, and others refuse it.
    fn advice(&self, peers: &[Sighting], refusals: &BTreeSet<String>) -> Option<String> {
        // A node that has lost its disk has no cluster ID to compare.
        let reports = peers.iter().filter(|other| other.now.may_stop().contains(self.node));
        if let Some(Sighting { node, address, .. }) = reports.min_by_key(|other| other.node) {
            return Some(format!(
                "{node} at {address} reports that {} was removed. If this is its cluster, stop this node permanently. \
                 Otherwise, correct --peers",
                self.node
            ));
        }
        let is_silent = peers.len() + refusals.len() < self.addresses.len().max(1);
        let causes = refusals.iter().map(String::as_str).chain(is_silent.then_some("Start the other nodes"));
        Some(Vec::from_iter(causes).join(". ")).filter(|it| !it.is_empty()).map(|it| format!("{it}. {OLD_PEERS}"))
    }
}

/// The time for the answers, also on a slow network.
pub(crate) const PATIENCE: Duration = Duration::from_secs(10);
/// The time for the answers if a start waits for them, and can do without them.
pub(crate) const GLANCE: Duration = Duration::from_millis(500);
/// The pause between two checks whether the node knows a leader.
const ROUND: Duration = Duration::from_secs(1);
/// After this many checks without a leader, the node asks. It warns after one more. An ordinary election is shorter.
const ROUNDS: u64 = 2;
