//! Asks other nodes which members they know of, both at startup and while this node has no leader. In the second case,
//! a *watchdog* thread uses the replies to find out why there is no leader.
//!
//! The node's normal peer links can't be used for this. Peers reject a node that has mistaken the current members for
//! the initial ones, and a node that has taken over an address rejects connections meant for the previous owner.
//! However, every node responds to an operator's tools, so the queries connect in the same way as those tools.

use std::{
    io,
    path::PathBuf,
    sync::{
        Arc,
        mpsc::{self, RecvTimeoutError},
    },
    time::{Duration, Instant},
};

use paxos_host::start::{
    LeaderWatchdog, PeerStatus, QueryRound, RESPONSE_TIMEOUT, Rejection, Verdict, WATCHDOG_INTERVAL, Warning,
};
use paxos_kv::{Ask, Reply, client::Config};
use paxos_node::{Address, ClientError, Fingerprint, KnownNodes, Roster};
use paxos_process::{NodeId, NodeSet};
use tracing::warn;

use crate::{
    node::{owner::StoreHandle, settings::Settings},
    operator::inspect::Operator,
    options::{advice::STALE_PEERS_ADVICE, identity::protocol_id},
    os::threads::spawn,
};

/// Queries other nodes about the cluster's membership.
#[derive(Clone)]
pub(super) struct PeerDiscovery {
    node: NodeId,
    /// The addresses known at startup. They include this node's own address, which another node may have taken over.
    addresses: Vec<Address>,
    /// The client configuration, which holds the cluster's name and key.
    client_config: Config,
    protocol: String,
    data_dir: PathBuf,
}

/// Stops the thread started by [`PeerDiscovery::spawn_watchdog`] when dropped.
pub(super) struct WatchdogThread {
    _stop_sender: mpsc::Sender<()>,
    /// Receives the peer's reply that contradicts this node's initial members, if the watchdog finds one.
    contradiction: mpsc::Receiver<PeerStatus>,
}

impl WatchdogThread {
    /// If the node was stopped because its initial members were incorrect, returns the peer's reply that revealed this.
    pub(super) fn into_contradiction(self) -> Option<PeerStatus> {
        self.contradiction.try_recv().ok()
    }
}

impl PeerDiscovery {
    pub(super) fn new(settings: &Settings) -> Self {
        let (nodes, client_config) = settings.for_client();
        let protocol = protocol_id(settings.protocol, settings.machine.as_deref());
        Self {
            node: settings.id,
            addresses: nodes.into_values().collect(),
            client_config,
            protocol,
            data_dir: settings.data_dir.clone(),
        }
    }

    /// Queries all the addresses concurrently and yields the replies as they arrive. The iterator ends after `timeout`,
    /// or once every address has replied or failed.
    pub(super) fn discover(&self, timeout: Duration) -> impl Iterator<Item = PeerStatus> + use<> {
        self.query_all(self.addresses.clone(), timeout).flatten()
    }

    /// Drives `watchdog` on a new thread. Whenever the running node has no leader, the thread tries to find out why.
    pub(super) fn spawn_watchdog(
        self,
        mut watchdog: LeaderWatchdog,
        store: Arc<dyn StoreHandle>,
        roster: Roster,
        known_nodes: Option<KnownNodes>,
    ) -> io::Result<WatchdogThread> {
        let (stop_sender, stop_receiver) = mpsc::channel();
        let (contradiction_sender, contradiction) = mpsc::channel();

        spawn(&format!("{} scout", self.node), move || {
            while stop_receiver.recv_timeout(WATCHDOG_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let reply = store.submit(Ask::Status.into()).ok().and_then(|pending| pending.blocking_recv().ok());
                let Some(Reply::Status(status)) = reply else { continue };
                let is_query_due = watchdog.tick(status.leader.is_some());
                if !is_query_due {
                    continue;
                }

                let has_applied_slots = status.applied.0 > 0;
                let round = self.query_round(&roster, has_applied_slots);
                let knows_peers = round.address_count > 0;
                let known_peers = known_nodes.as_ref().map(KnownNodes::met).unwrap_or_default();

                match watchdog.evaluate(&QueryRound { known_peers, ..round }) {
                    Verdict::Continue => {}
                    Verdict::Warn(warning) => {
                        let advice = self.advice(&warning, knows_peers);
                        warn!(target: "paxos::node", node = %self.node, "cannot find a leader. {advice}");
                    }
                    // Mark this node as removed in its own roster.
                    Verdict::Removed => roster.change([], NodeSet::only(self.node)),
                    Verdict::Contradiction(peer) => {
                        let _ = contradiction_sender.send(peer); // the run may have ended already
                        return store.stop();
                    }
                }
            }
        })?;

        Ok(WatchdogThread { _stop_sender: stop_sender, contradiction })
    }

    /// Queries every other node at its current address, and collects the replies and rejections. `has_applied` is
    /// whether this node has applied any slot.
    fn query_round(&self, roster: &Roster, has_applied: bool) -> QueryRound {
        let peers = (0..NodeId::LIMIT).map(NodeId).filter(|peer| *peer != self.node);
        let addresses: Vec<_> = peers.filter_map(|peer| roster.address(peer)).collect();

        let mut round = QueryRound { has_applied, address_count: addresses.len(), ..QueryRound::default() };
        for reply in self.query_all(addresses, RESPONSE_TIMEOUT) {
            match reply {
                Ok(peer) => round.peers.push(peer),
                Err(rejection) => _ = round.rejections.insert(rejection),
            }
        }
        QueryRound { is_removed: roster.is_removed(), ..round }
    }

    /// Queries each address on its own thread, and yields the results as they arrive.
    fn query_all(&self, addresses: Vec<Address>, timeout: Duration) -> mpsc::IntoIter<Result<PeerStatus, Rejection>> {
        let (sender, receiver) = mpsc::channel();
        let deadline = Instant::now() + timeout;

        for address in addresses {
            let discovery = self.clone();
            let sender = sender.clone();
            // If the thread can't be started, the address counts as unresponsive.
            let _ = spawn("scout", move || {
                if let Some(reply) = discovery.query(&address, deadline) {
                    _ = sender.send(reply);
                }
            });
        }

        receiver.into_iter()
    }

    /// Asks the node at `address` for its initial and current members. Returns `None` if there is no usable reply.
    fn query(&self, address: &Address, deadline: Instant) -> Option<Result<PeerStatus, Rejection>> {
        let Config { cluster, key, .. } = &self.client_config;
        let connect = |address, deadline| Operator::operate(address, cluster, key.as_ref(), deadline);
        let mut client = match address.reach(deadline, connect) {
            Err(ClientError::Refused(reason)) => return Some(Err(Rejection::Connection(address.to_string(), reason))),
            result => result.ok()?,
        };

        let Reply::Founding { members, protocol } = client.ask(&Ask::Founding, deadline).ok()? else { return None };
        let Reply::Members(report) = client.ask(&Ask::Members, deadline).ok()? else { return None };
        Some(Ok(PeerStatus {
            node: report.node,
            address: address.to_string(),
            protocol,
            initial_members: members.quorums,
            configuration: report.configuration,
            has_chosen_slot: report.learned.0 > 0,
            is_same_cluster: Fingerprint::of_directory(&self.data_dir).is_same_cluster(client.fingerprint()),
        }))
    }

    /// Explains to the operator why the node may be unable to find a leader.
    fn advice(&self, warning: &Warning, knows_peers: bool) -> String {
        let describe_rejection = |rejection: &Rejection| match rejection {
            Rejection::Connection(address, reason) => {
                format!("The node at {address} is running but rejects this one: {reason}. ")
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
            Warning::MissingPeers { rejections, has_silent_peers } => {
                let start_hint =
                    if *has_silent_peers && knows_peers { "Start the other nodes, or wait for them. " } else { "" };
                rejections.iter().map(describe_rejection).collect::<String>() + start_hint + STALE_PEERS_ADVICE
            }
        }
    }
}
