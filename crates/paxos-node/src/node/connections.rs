//! Starts the connections of a node: its listener, and a link to each peer.
//!
//! Nothing here depends on the type of the process, so a program with many protocols compiles this code only once.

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
use tracing::{debug, warn};

use crate::{
    Identity, Key, KnownNodes, Peers, Roster, Stats,
    link::{Link, NodeContext, PeerQueues, PeerVersions, SILENCE_TIMEOUT, SharedPasts, host_part},
    listen::{Listener, Recipient},
    network::Network,
};

/// The fields of [`Config`](crate::Config) that the connections need.
pub(super) struct Endpoint {
    pub(super) identity: Identity,
    pub(super) listen: SocketAddr,
    pub(super) peers: BTreeMap<NodeId, SocketAddr>,
    pub(super) key: Option<Key>,
    pub(super) seed: u64,
    pub(super) delay: Duration,
}

/// The running connections of a node.
pub(super) struct Connections {
    pub(super) address: SocketAddr,
    pub(super) net: PeerQueues,
    /// The nodes for which `net` has a queue.
    pub(super) receivers: NodeSet,
    pub(super) pasts: SharedPasts,
    pub(super) stats: Stats,
    pub(super) network: Network,
    pub(super) relief: JoinHandle<()>,
}

impl Endpoint {
    /// Listens at once. The handshakes begin when the process has [replayed](SharedPasts::replayed) its records.
    pub(super) fn connect(self, peers: Peers, process: Arc<dyn Recipient>) -> io::Result<Connections> {
        let listener = TcpListener::bind(self.listen)?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        let (Peers { addresses, known, leases, roster: changing, keeps_file_limit }, id) = (peers, self.identity.node);
        let places = self.peers.into_iter().map(|(id, at)| (id, at.into())).chain(addresses);
        let roster = changing.clone().unwrap_or_else(|| Roster::new(id, places.collect()));
        let (peers, stats) = (roster.peers(), Stats::new(roster.peers()));
        // The first messages to a new member can wait in its queue before the roster has its address.
        let receivers = if changing.is_some() { (0..NodeId::LIMIT).map(NodeId).collect() } else { peers };
        let ((net, queues), pasts) = (PeerQueues::new(receivers, stats.clone()), SharedPasts::new(id, known.clone()));
        warn_if_open(id, address, self.key.as_ref());
        let watching = self
            .key
            .as_ref()
            .and_then(Key::tls)
            .map(|tls| tls.clone().watch(id, own_hosts(id, roster.clone()), stats.clone()));

        let leases = leases.unwrap_or_default();
        let own = NodeContext {
            identity: leases.append_duration_to(self.identity),
            key: self.key,
            known_nodes: known.clone(),
            leases: leases.clone(),
            roster: changing,
            versions: PeerVersions::default(),
            pasts: pasts.clone(),
            stats: stats.clone(),
        };
        let incoming = Arc::new(
            Listener::new(own.clone(), peers, Arc::clone(&process), keeps_file_limit).with_message_delay(self.delay),
        );
        let (delay, seed) = (self.delay, self.seed);
        let link = move |peer, address| Link {
            context: own.clone(),
            peer,
            address,
            delay,
            silence_timeout: SILENCE_TIMEOUT,
            seed,
        };
        let links = Link::run_all(roster.clone(), queues.into_iter().collect(), link);
        let watched = pasts.clone();
        let (network, relief) = Network::start(format!("{id} relief"), async move {
            let listener = tokio::net::TcpListener::from_std(listener).expect("the runtime supports sockets");
            tokio::spawn(stop_if_unfit(id, known, watched.clone(), roster, process));
            watching.map(tokio::spawn);
            leases.wait_for_old_leases(id).await;
            watched.wait_until_replayed().await;
            tokio::spawn(links);
            incoming.run(listener).await;
        })?;
        Ok(Connections { address, net, receivers, pasts, stats, network, relief })
    }
}

/// The hosts at which peers and clients look for this node. They change when it moves.
fn own_hosts(node: NodeId, roster: Roster) -> impl Fn() -> Vec<String> {
    move || {
        [roster.address(node), roster.published(node)].iter().flatten().map(|at| host_part(&at.to_string())).collect()
    }
}

fn warn_if_open(node: NodeId, address: SocketAddr, key: Option<&Key>) {
    let needs_certificate = key.and_then(Key::tls).is_some_and(|tls| !tls.options().allow_plaintext);
    let is_open = !needs_certificate && key.and_then(Key::if_has_secret).is_none();
    if is_open && address.ip().is_loopback() {
        debug!(%node, "no cluster key is set, so connections are not authenticated");
    } else if is_open {
        warn!(%node, %address, "no cluster key is set, so connections are not authenticated");
    }
}

/// Stops a node that has lost its data, has an old copy of it, or was removed.
async fn stop_if_unfit(
    id: NodeId,
    known: Option<KnownNodes>,
    pasts: SharedPasts,
    roster: Roster,
    process: Arc<dyn Recipient>,
) {
    let lost = async {
        match known {
            Some(known) => known.found_lost().await,
            None => pending().await,
        }
    };
    select! {
        () = lost => {}
        () = pasts.wait_for_old_copy() => {}
        () = roster.wait_for_removal(id) => {}
    }
    process.stop();
}
