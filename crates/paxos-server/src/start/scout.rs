//! Asks other nodes for their members: at the start of a node, and while it has no leader.
//!
//! The links of the node cannot do this. Peers refuse a node that has taken today's members for the first ones, and a
//! node that has taken over an address refuses calls for the earlier owner. But every node answers an operator.

use std::{
    io,
    path::PathBuf,
    sync::{
        Arc,
        mpsc::{self, RecvTimeoutError},
    },
    time::{Duration, Instant},
};

use paxos_host::start::{ANSWER_TIMEOUT, Rejection, Round, Sighting, Verdict, WATCH_INTERVAL, Warning, Watch};
use paxos_kv::{Ask, Reply, client::Config};
use paxos_node::{Address, ClientError, Fingerprint, KnownNodes, Roster};
use paxos_process::{NodeId, NodeSet};
use tracing::warn;

use crate::{
    node::{owner::Access, settings::Settings},
    operator::inspect::Operator,
    options::{advice::OLD_PEERS, identity::words_with},
    os::threads::spawn,
};

/// Asks other nodes for the members.
#[derive(Clone)]
pub(super) struct Scout {
    node: NodeId,
    /// The addresses at the start. They include that of this node, which can have a new owner too.
    addresses: Vec<Address>,
    /// The name and the key of the cluster.
    cluster: Config,
    protocol: String,
    data: PathBuf,
}

/// Ends the thread of [`Scout::watch`] when it is dropped.
pub(super) struct WatchThread {
    _running: mpsc::Sender<()>,
    contradiction: mpsc::Receiver<Sighting>,
}

impl WatchThread {
    /// The answer for which the node was stopped, because it had wrong first members.
    pub(super) fn contradiction(self) -> Option<Sighting> {
        self.contradiction.try_recv().ok()
    }
}

impl Scout {
    pub(super) fn new(settings: &Settings) -> Self {
        let (nodes, cluster) = settings.for_client();
        let protocol = words_with(settings.protocol, settings.machine.as_deref());
        Self {
            node: settings.id,
            addresses: nodes.into_values().collect(),
            cluster,
            protocol,
            data: settings.data.clone(),
        }
    }

    /// Asks all addresses at the same time. The answers end after `limit`, or when all addresses have answered or
    /// failed.
    pub(super) fn look(&self, limit: Duration) -> impl Iterator<Item = Sighting> + use<> {
        self.ask_all(self.addresses.clone(), limit).flatten()
    }

    /// Drives the watch over the running `node` on a new thread.
    pub(super) fn watch(
        self,
        mut watch: Watch,
        node: Arc<dyn Access>,
        roster: Roster,
        known: Option<KnownNodes>,
    ) -> io::Result<WatchThread> {
        let (running, ended) = mpsc::channel();
        let (found, contradiction) = mpsc::channel();
        spawn(&format!("{} scout", self.node), move || {
            while ended.recv_timeout(WATCH_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let answer = node.ask(Ask::Status.into()).ok().and_then(|answer| answer.blocking_recv().ok());
                let Some(Reply::Status(status)) = answer else { continue };
                if !watch.tick(status.leader.is_some()) {
                    continue;
                }
                let round = self.round(&roster, 0 < status.applied.0);
                let knows_peers = 0 < round.asked;
                match watch.judge(&Round { met: known.as_ref().map(KnownNodes::met).unwrap_or_default(), ..round }) {
                    Verdict::Continue => {}
                    Verdict::Warn(why) => {
                        let advice = self.advice(&why, knows_peers);
                        warn!(target: "paxos::node", node = %self.node, "cannot find a leader. {advice}");
                    }
                    Verdict::Removed => roster.change([], NodeSet::only(self.node)),
                    Verdict::Contradiction(peer) => {
                        let _ = found.send(peer); // the run may have ended already
                        return node.stop();
                    }
                }
            }
        })?;
        Ok(WatchThread { _running: running, contradiction })
    }

    fn round(&self, roster: &Roster, has_applied: bool) -> Round {
        let peers = (0..NodeId::LIMIT).map(NodeId).filter(|peer| *peer != self.node);
        let addresses: Vec<_> = peers.filter_map(|peer| roster.address(peer)).collect();
        let mut round = Round { has_applied, asked: addresses.len(), ..Round::default() };
        for answer in self.ask_all(addresses, ANSWER_TIMEOUT) {
            match answer {
                Ok(peer) => round.peers.push(peer),
                Err(rejection) => _ = round.rejections.insert(rejection),
            }
        }
        Round { is_removed: roster.is_removed(), ..round }
    }

    fn ask_all(&self, addresses: Vec<Address>, limit: Duration) -> mpsc::IntoIter<Result<Sighting, Rejection>> {
        let (found, answers) = mpsc::channel();
        let deadline = Instant::now() + limit;
        for address in addresses {
            let scout = self.clone();
            let found = found.clone();
            // Without a thread, the address counts as silent.
            let _ = spawn("scout", move || _ = scout.ask(&address, deadline).map(|it| found.send(it).is_ok()));
        }
        answers.into_iter()
    }

    fn ask(&self, address: &Address, deadline: Instant) -> Option<Result<Sighting, Rejection>> {
        let Config { cluster, key, .. } = &self.cluster;
        let mut operator =
            match address.reach(deadline, |at, until| Operator::operate(at, cluster, key.as_ref(), until)) {
                Err(ClientError::Refused(why)) => return Some(Err(Rejection::Connection(address.to_string(), why))),
                operator => operator.ok()?,
            };
        let Reply::Founding { members, protocol } = operator.ask(&Ask::Founding, deadline).ok()? else { return None };
        let Reply::Members(report) = operator.ask(&Ask::Members, deadline).ok()? else { return None };
        Some(Ok(Sighting {
            node: report.node,
            address: address.to_string(),
            protocol,
            first: members.quorums,
            now: report.configuration,
            has_begun: 0 < report.learned.0,
            is_same_cluster: Fingerprint::of_directory(&self.data).is_same_cluster(operator.fingerprint()),
        }))
    }

    fn advice(&self, warning: &Warning, knows_peers: bool) -> String {
        let cause = |rejection: &Rejection| match rejection {
            Rejection::Connection(address, why) => {
                format!("The node at {address} is running but rejects this one: {why}. ")
            }
            Rejection::Protocol(node, address, protocol) => {
                format!("{node} at {address} uses the protocol {protocol:?}, but this node uses {:?}. ", self.protocol)
            }
        };
        match warning {
            Warning::MayBeRemoved(node, address) => format!(
                "{node} at {address} reports that {} was removed. If {node} belongs to this node's cluster, stop \
                 this node permanently. Otherwise, correct --peers",
                self.node
            ),
            Warning::Peers { rejections, are_silent } => {
                let start = if *are_silent && knows_peers { "Start the other nodes, or wait for them. " } else { "" };
                rejections.iter().map(cause).collect::<String>() + start + OLD_PEERS
            }
        }
    }
}
