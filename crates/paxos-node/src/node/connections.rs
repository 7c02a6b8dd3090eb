//! Starts a node's networking: its listener, a *link* (an outgoing connection) to each peer, and a task that stops the
//! node if its data turns out to be lost or outdated, or if it is removed from the cluster.
//!
//! Nothing here is generic over the process type, so a program with many protocols compiles this code only once.

use std::{
    collections::BTreeMap,
    future::pending,
    io,
    net::{SocketAddr, TcpListener},
    sync::Arc,
    thread::JoinHandle,
    time::Duration,
};

use paxos_process::{NodeId, NodeSet};
use tokio::select;
use tracing::warn;

use crate::{
    Identity, Key, KnownNodes, Peers, PortSecurity, Roster, Stats,
    link::{Link, NodeContext, PeerQueues, SILENCE_TIMEOUT, SharedPasts, host_part},
    listen::{Listener, Recipient},
    network::Network,
};

/// The parts of [`Config`](crate::Config) that the connections need.
pub(super) struct NetworkConfig {
    pub(super) identity: Identity,
    pub(super) listen: SocketAddr,
    pub(super) peers: BTreeMap<NodeId, SocketAddr>,
    pub(super) key: Option<Key>,
    pub(super) seed: u64,
    /// An artificial delay for messages to peers, which simulates a slow network.
    pub(super) delay: Duration,
}

/// A node's running connections, and the state that they share with the event loop.
pub(super) struct Connections {
    /// The address that the listener is bound to.
    pub(super) address: SocketAddr,
    pub(super) outbox: PeerQueues,
    /// The nodes for which `outbox` has a queue.
    pub(super) recipients: NodeSet,
    /// Tracks each node's *past*, a summary of what it is known to have stored, in order to detect an old copy of a
    /// node's data.
    pub(super) pasts: SharedPasts,
    pub(super) stats: Stats,
    pub(super) network: Network,
    /// The thread that runs the connections' I/O while the event loop is busy.
    pub(super) relief_thread: JoinHandle<()>,
}

impl NetworkConfig {
    /// Binds the listener and starts the network tasks. Handshakes don't start until the process has
    /// [replayed](SharedPasts::finish_replay) its records.
    pub(super) fn start_connections(
        self,
        peer_options: Peers,
        process_inbox: Arc<dyn Recipient>,
    ) -> io::Result<Connections> {
        self.check_security(peer_options.allows_unauthenticated)?;
        let listener = TcpListener::bind(self.listen)?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;

        // The roster lists the peers and their addresses. A cluster with fixed members gets one built from the
        // configuration.
        let Peers {
            addresses: address_overrides, known_nodes, leases, roster: dynamic_roster, keeps_file_limit, ..
        } = peer_options;
        let id = self.identity.node;
        let addresses = self.peers.into_iter().map(|(peer, address)| (peer, address.into())).chain(address_overrides);
        let roster = dynamic_roster.clone().unwrap_or_else(|| Roster::new(id, addresses.collect()));
        let peers = roster.peers();
        let stats = Stats::new(roster.peers());

        // If the membership can change, every possible node ID gets a queue. The first messages to a new member can
        // then wait there until the roster has its address.
        let recipients = if dynamic_roster.is_some() { (0..NodeId::LIMIT).map(NodeId).collect() } else { peers };
        let (outbox, queues) = PeerQueues::new(recipients, stats.clone());
        let pasts = SharedPasts::new(id, known_nodes.clone());

        // With TLS, a background task watches the node's certificate.
        let tls = self.key.as_ref().and_then(Key::tls);
        let certificate_watcher = tls.map(|tls| tls.clone().watch(id, host_lookup(id, roster.clone()), stats.clone()));

        // Prepare the listener and the links, which share the state that their handshakes need.
        let leases = leases.unwrap_or_default();
        let node_context = NodeContext {
            identity: leases.append_duration_to(self.identity),
            key: self.key,
            known_nodes: known_nodes.clone(),
            leases: leases.clone(),
            roster: dynamic_roster,
            pasts: pasts.clone(),
            stats: stats.clone(),
        };
        let connection_acceptor = Arc::new(
            Listener::new(node_context.clone(), peers, Arc::clone(&process_inbox), keeps_file_limit)
                .with_message_delay(self.delay),
        );
        let delay = self.delay;
        let seed = self.seed;
        let new_link = move |peer, address| Link {
            context: node_context.clone(),
            peer,
            address,
            delay,
            silence_timeout: SILENCE_TIMEOUT,
            seed,
        };
        let links = Link::run_all(roster.clone(), queues.into_iter().collect(), new_link);

        let task_pasts = pasts.clone();
        let (network, relief_thread) = Network::start(format!("{id} relief"), async move {
            let listener = tokio::net::TcpListener::from_std(listener).expect("the runtime supports sockets");
            tokio::spawn(stop_if_stale_or_removed(id, known_nodes, task_pasts.clone(), roster, process_inbox));
            if let Some(watcher) = certificate_watcher {
                tokio::spawn(watcher);
            }

            // Don't connect until any leases from before the restart have expired and the log has been replayed.
            leases.wait_for_old_leases(id).await;
            task_pasts.wait_until_replayed().await;
            tokio::spawn(links);
            connection_acceptor.run(listener).await;
        })?;
        Ok(Connections { address, outbox, recipients, pasts, stats, network, relief_thread })
    }

    /// Fails if the node's port would be open to the network, unless that is allowed.
    fn check_security(&self, allows_unauthenticated: bool) -> io::Result<()> {
        let node = self.identity.node;
        let address = self.listen;
        if !PortSecurity::Node(self.key.as_ref()).is_open_at(address) {
            return Ok(());
        }

        if allows_unauthenticated {
            warn!(%node, %address, "no cluster key is set, so connections are not authenticated");
            return Ok(());
        }
        let message = format!(
            "{node} refuses to serve {address} without authentication, because any program that can reach this \
             address could act as a peer or a client\n\
             help: set `Config::key` to the same key on every node. `Key::generate` creates one\n\
             help: if you trust every program on the network, use `Peers::allow_unauthenticated`"
        );
        Err(io::Error::new(io::ErrorKind::InvalidInput, message))
    }
}

/// Returns a function that lists the hosts at which peers and clients currently expect to find `node`. The hosts change
/// if the node moves.
fn host_lookup(node: NodeId, roster: Roster) -> impl Fn() -> Vec<String> {
    move || {
        let addresses = [roster.address(node), roster.published(node)];
        addresses.iter().flatten().map(|address| host_part(&address.to_string())).collect()
    }
}

/// Stops the process as soon as the node turns out to have lost its data, to be running on an old copy of it, or to
/// have been removed from the cluster.
async fn stop_if_stale_or_removed(
    id: NodeId,
    known_nodes: Option<KnownNodes>,
    pasts: SharedPasts,
    roster: Roster,
    process_inbox: Arc<dyn Recipient>,
) {
    let data_lost = async {
        match known_nodes {
            Some(known_nodes) => known_nodes.wait_for_data_loss().await,
            None => pending().await,
        }
    };

    select! {
        () = data_lost => {}
        () = pasts.wait_for_old_copy() => {}
        () = roster.wait_for_removal(id) => {}
    }
    process_inbox.stop();
}
