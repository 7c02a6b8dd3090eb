//! Runs a process as a node: the store on each protocol, and a single decision.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
    net::{SocketAddr, TcpListener},
    sync::Arc,
};

use paxos_catalogue::Subject;
use paxos_host::start::End;
use paxos_node::{
    Answers, Config, Durations, Faulty, Handle, Identity, KnownNodes, Leases, MetricsServer, Node, Observer, Peers,
    Roster, Store,
};
use tracing::{info, warn};

use crate::{
    NodeError, cluster,
    node::{
        owner::{Owner, Ready},
        settings::Settings,
    },
    os::ending::Stopping,
    start::listen_address,
};

/// Everything that a node needs to run. It changes nothing that belongs to the whole process.
pub(crate) struct Host {
    pub(crate) settings: Settings,
    pub(crate) stopping: Stopping,
    pub(crate) owner: Arc<dyn Owner>,
}

/// A process, its data, and everything else that depends on its protocol.
pub(crate) struct Hosted<P: Subject, A, O> {
    pub(crate) identity: Identity,
    pub(crate) process: P,
    /// The records that the log in `store` had at the start.
    pub(crate) records: Vec<P::Record>,
    pub(crate) store: Store<P::Record>,
    pub(crate) known: Option<KnownNodes>,
    pub(crate) leases: Leases,
    /// `None` if the members cannot change.
    pub(crate) roster: Option<Roster>,
    pub(crate) durations: Durations<P::Timer>,
    pub(crate) answers: A,
    pub(crate) observer: O,
}

impl Host {
    /// Returns the address at which the node listens. If it is in use, a new node fails here, before it writes
    /// anything.
    pub(crate) fn address(&self) -> Result<SocketAddr, NodeError> {
        let Settings { config, id, own, peers, data, .. } = &self.settings;
        listen_address::check_own(*id, own);
        let listen =
            config.listen.or_else(|| listen_address::at(*id, own, peers, &self.stopping, || self.owner.waits()));
        let listen = listen.ok_or(NodeError::Stopped)?;
        if cluster::is_empty(data) {
            TcpListener::bind(listen).map_err(|error| self.cannot_listen(listen, &error))?;
        }
        Ok(listen)
    }

    fn cannot_listen(&self, address: SocketAddr, error: &std::io::Error) -> NodeError {
        self.owner.fails(cluster::Cause::PortTaken);
        NodeError::listen(address, error)
    }

    /// The node is about to fail because it has no usable data. That is final if its protocol has no recovery rule.
    pub(super) fn has_lost_its_data(&self) {
        if !self.settings.protocol.recalls() {
            self.owner.fails(cluster::Cause::NoRecovery);
        }
    }

    /// Runs the process until it is stopped or removed, or until a peer shows that the node has lost its data. `begun`
    /// gets the handle of the running node. It returns the server of the counters, whose port is closed when the node
    /// reports that it has stopped.
    pub(crate) fn drive<P: Subject, A: Answers<P> + Send + 'static>(
        &self,
        listen: SocketAddr,
        hosted: Hosted<P, A, impl Observer<P> + Send + 'static>,
        begun: impl FnOnce(Handle<P, A>) -> Result<Option<MetricsServer>, NodeError>,
    ) -> Result<End, NodeError> {
        let Hosted { identity, process, records, store, known, leases, roster, durations, answers, observer } = hosted;
        let settings = &self.settings;
        let id = self.settings.id;
        let log = store.path().to_owned();
        let count = records.len();
        let seed = RandomState::new().hash_one(id);
        let delay = settings.config.delay;
        let key = settings.config.key.clone();
        let config = Config { identity, listen, peers: BTreeMap::new(), durations, answers, key, seed, delay };
        let peers = roster.clone().map_or_else(|| Peers::at(settings.peers.clone()), Peers::changing);
        let peers = peers.known(known.clone()).leases(leases).keep_file_limit(!self.owner.is_whole_process());
        let faults = settings.config.disk_faults.unwrap_or_default(); // by default, no fault ever happens
        if let Some(faults) = settings.config.disk_faults.map(described) {
            warn!(target: "paxos::node", node = %id, faults, "injecting disk faults, as requested");
        }
        let node = Node::start_among(peers, config, process, records, Faulty::new(store, faults), observer)
            .map_err(|error| self.cannot_listen(listen, &error))?;
        let address = node.address();
        let handle = node.handle();
        let server = begun(handle.clone());
        match &server {
            Ok(server) => {
                info!(target: "paxos::node", node = %id, %address, records = count, "ready");
                let metrics = server.as_ref().map(MetricsServer::address);
                self.owner.ready(&Ready { address, metrics, log: &log, records: count });
            }
            Err(_) => handle.stop(), // the port and the directory must be free when the error is reported
        }
        node.join().map_err(|error| match NodeError::of_driver(error) {
            NodeError::Panicked(message) => NodeError::Panicked(settings.evidence().secure(&message)),
            error => error,
        })?;
        drop(server?);
        log_stop(id, handle.dropped());
        let is_removed = roster.is_some_and(|roster| roster.is_removed());
        Ok(End { is_removed, lost: known.and_then(|known| known.lost()), contradiction: None })
    }
}

/// The faults that can happen, with their probabilities.
fn described(faults: paxos_node::DiskFaults) -> String {
    let all = [
        (faults.fsync, "a sync fails"),
        (faults.full, "the disk is full"),
        (faults.short, "a write is cut short"),
        (faults.slow, "a sync is slow"),
        (faults.lie, "a sync reports success without writing"),
    ];
    let possible = all.iter().filter(|(chance, _)| 0.0 < *chance);
    let mut parts: Vec<_> = possible.map(|(chance, fault)| format!("{fault} with probability {chance}")).collect();
    parts.push(format!("the random seed is {}", faults.seed));
    parts.join("; ")
}

fn log_stop(node: paxos_process::NodeId, dropped: u64) {
    if dropped == 0 {
        info!(target: "paxos::node", %node, dropped, "this node stopped");
    } else {
        info!(
            target: "paxos::node", %node, dropped,
            "this node stopped. While running, it dropped some network messages, which the protocol tolerates"
        );
    }
}
