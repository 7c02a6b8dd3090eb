//! Runs a process as a node: the store on each protocol, and a single decision.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
    net::{SocketAddr, TcpListener},
};

use anyhow::Context as _;
use paxos_catalogue::Subject;
use paxos_node::{
    Answers, Config, Durations, Faulty, Handle, Identity, KnownNodes, Leases, MetricsServer, Node, Observer, Peers,
    Roster, Store,
};
use serde_json::json;
use tracing::{info, warn};

use crate::{LogFormat, cluster, ending::Stopping, lines, listening, logging::say_removed, settings::Settings};

/// A process, its data, and everything else that depends on its protocol.
pub(super) struct Hosted<P: Subject, A, O> {
    pub(super) identity: Identity,
    pub(super) process: P,
    /// The records that the log in `store` had at the start.
    pub(super) records: Vec<P::Record>,
    pub(super) store: Store<P::Record>,
    pub(super) known: Option<KnownNodes>,
    pub(super) leases: Leases,
    /// `None` if the members cannot change.
    pub(super) roster: Option<Roster>,
    pub(super) durations: Durations<P::Timer>,
    pub(super) answers: A,
    pub(super) observer: O,
}

impl Settings {
    /// Returns the address at which the node listens, or `None` if the user stops the node before it is known. If the
    /// address is in use, a new node fails here, before it writes anything.
    pub(super) fn address(&self, stopping: &Stopping) -> anyhow::Result<Option<SocketAddr>> {
        let listen = self.listen.or_else(|| listening::at(self.id, &self.own, &self.peers, stopping));
        if let Some(listen) = listen.filter(|_| cluster::is_empty(&self.data)) {
            TcpListener::bind(listen).with_context(|| format!("cannot listen on {listen}"))?;
        }
        Ok(listen)
    }

    /// Runs the process until it is stopped, or until a peer shows that the node has lost its data. In the second case,
    /// returns the explanation. `begun` gets the handle of the running node. It returns the server of the counters, whose
    /// port is closed when the node reports that it has stopped.
    pub(super) fn host<P: Subject, A: Answers<P> + Send + 'static>(
        &self,
        listen: SocketAddr,
        hosted: Hosted<P, A, impl Observer<P> + Send + 'static>,
        begun: impl FnOnce(Handle<P, A>) -> anyhow::Result<Option<MetricsServer>>,
    ) -> anyhow::Result<Option<String>> {
        let Hosted { identity, process, records, store, known, leases, roster, durations, answers, observer } = hosted;
        let (id, memory, count) = (self.id, store.path().to_owned(), records.len());
        let (seed, delay) = (RandomState::new().hash_one(id), self.flags.common.delay);
        let config =
            Config { identity, listen, peers: BTreeMap::new(), durations, answers, key: self.key.clone(), seed, delay };
        let peers = roster.clone().map_or_else(|| Peers::at(self.peers.clone()), Peers::changing);
        let peers = peers.known(known.clone()).leases(leases);
        let faults = self.flags.disk_faults.unwrap_or_default(); // by default, no fault ever happens
        if let Some(faults) = self.flags.disk_faults {
            warn!(target: "paxos::node", node = %id, ?faults, "disk faults are injected, as requested");
        }
        let node = Node::start_among(peers, config, process, records, Faulty::new(store, faults), observer)
            .with_context(|| format!("cannot listen on {listen}"))?;
        let (address, handle) = (node.address(), node.handle());
        let metrics = begun(handle.clone())?;
        info!(target: "paxos::node", node = %id, %address, records = count, "ready");
        lines::on_stdout(match self.log_format {
            LogFormat::Text => {
                let clients = self.serve.as_ref().map(|(_, at, _)| format!(" for nodes and at {at} for clients"));
                format!(
                    "{id} is ready at {address}{}, with its memory in {}",
                    clients.unwrap_or_default(),
                    memory.display()
                )
            }
            LogFormat::Json => {
                let serving = metrics.as_ref().map(MetricsServer::address);
                json!({ "ready": id.to_string(), "address": address, "records": count, "metrics": serving }).to_string()
            }
        });
        node.join()?;
        drop(metrics);
        info!(target: "paxos::node", node = %id, dropped = handle.dropped(), "stopped");
        if roster.is_some_and(|roster| roster.is_removed()) {
            say_removed(id, self.log_format);
            return Ok(None);
        }
        Ok(known.and_then(|known| known.lost()))
    }
}
