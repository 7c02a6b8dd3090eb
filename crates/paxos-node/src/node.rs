//! Starts and controls a node. One thread runs the process (the protocol's state machine) and its connections, and
//! another runs slow disk operations. A third, the *relief thread*, takes over the connections while the process is
//! busy. Other threads talk to the node through a [`Handle`].

use std::{
    any::Any,
    collections::BTreeMap,
    error::Error,
    fmt, io,
    net::SocketAddr,
    sync::Arc,
    thread::{self, JoinHandle},
    time::Duration,
};

use paxos_process::{NodeId, Process};
use serde::{Serialize, de::DeserializeOwned};
use tokio::sync::oneshot;

use crate::{
    Address, Answers, AskError, Clock, Disk, Durations, Identity, Key, KnownNodes, Leases, Local, MailboxSender,
    Observer, OldCopy, Roster, Stats,
    clients::{self, Input},
    drive::{self, DiskThread, DriverContext, SharedDisk},
    mailbox,
    pacing::Pacing,
};

mod connections;

use connections::{Connections, NetworkConfig};

/// A node's configuration.
pub struct Config<P: Process, A: Answers<P>> {
    /// The node's identity, which must match the one in its store. The node rejects connections from other clusters,
    /// and from nodes with different members, quorums or protocols.
    pub identity: Identity,
    /// The address to listen on. Use port 0 to pick any free port, and call [`Node::address`] to find out which one.
    pub listen: SocketAddr,
    /// The addresses of the other nodes in the cluster.
    pub peers: BTreeMap<NodeId, SocketAddr>,
    /// The range from which each timer's duration is picked at random.
    pub durations: Durations<P::Timer>,
    /// Translates client requests into the process's requests, and its outputs into responses.
    pub answers: A,
    /// The cluster key. Only programs that hold it can connect as peers or clients. Without a key, the node accepts any
    /// program that can reach its port, so `listen` must be a loopback address unless you set
    /// [`Peers::allow_unauthenticated`].
    pub key: Option<Key>,
    /// The seed for randomising timer durations and reconnection delays.
    pub seed: u64,
    /// An artificial delay for every message to a peer. Set this to zero unless you want to simulate a slow network.
    pub delay: Duration,
}

/// Options that control how a node finds and recognises its peers, in addition to [`Config::peers`].
#[derive(Default)]
pub struct Peers {
    addresses: BTreeMap<NodeId, Address>,
    /// The cluster ID and the IDs of the nodes' data directories, which are used to detect lost data.
    known_nodes: Option<KnownNodes>,
    leases: Option<Leases>,
    /// The current peers, if the membership can change.
    roster: Option<Roster>,
    keeps_file_limit: bool,
    allows_unauthenticated: bool,
}

impl Peers {
    /// Creates options with the given peer addresses, which may be host names. They take precedence over the addresses
    /// for the same peers in [`Config::peers`].
    #[must_use]
    pub const fn at(addresses: BTreeMap<NodeId, Address>) -> Self {
        Self {
            addresses,
            known_nodes: None,
            leases: None,
            roster: None,
            keeps_file_limit: false,
            allows_unauthenticated: false,
        }
    }

    /// Creates options for a cluster whose membership can change. The peers come from `roster`, and [`Config::peers`]
    /// is ignored. The node accepts any node of its cluster that hasn't been removed, and stops if it
    /// [is removed](Roster::is_removed) itself.
    #[must_use]
    pub fn changing(roster: Roster) -> Self {
        Self { roster: Some(roster), ..Self::default() }
    }

    /// Makes the node reject peers whose data belongs to another cluster. `known_nodes` stores the cluster ID and each
    /// node's data ID, a random number that identifies its data directory. If a peer proves that this node has lost its
    /// own data, the node stops and [`KnownNodes::lost`] gives the reason.
    #[must_use]
    pub fn known(self, known_nodes: impl Into<Option<KnownNodes>>) -> Self {
        Self { known_nodes: known_nodes.into(), ..self }
    }

    /// Allows nodes with different lease and election timeout settings to work together. You must also use `leases` to
    /// limit the lease timers in [`Config::durations`].
    #[must_use]
    pub fn leases(self, leases: Leases) -> Self {
        Self { leases: Some(leases), ..self }
    }

    /// Sets whether to leave the operating system's open-file limit unchanged. By default, a node raises the limit if
    /// it is too low for 4,096 clients. If `keep` is true, the node accepts fewer clients instead.
    #[must_use]
    pub fn keep_file_limit(self, keep: bool) -> Self {
        Self { keeps_file_limit: keep, ..self }
    }

    /// Sets whether a node that doesn't authenticate its callers may listen on an address other than loopback. Allow
    /// this only if you trust every program on the network, because any of them can then act as a peer or a client.
    #[must_use]
    pub fn allow_unauthenticated(self, allow: bool) -> Self {
        Self { allows_unauthenticated: allow, ..self }
    }
}

/// A running node.
pub struct Node<P: Process, A: Answers<P>> {
    address: SocketAddr,
    handle: Handle<P, A>,
    event_loop_thread: JoinHandle<EventLoopResult>,
    /// The thread that runs the connections' I/O while the event loop is busy.
    relief_thread: JoinHandle<()>,
}

/// A handle for sending requests to a running node. It can be used from any thread.
pub struct Handle<P: Process, A: Answers<P>> {
    /// The sending end of the process's inbox.
    mailbox_sender: MailboxSender<P, A>,
    stats: Stats,
}

impl<P, A> Node<P, A>
where
    P: Process<Message: Serialize + DeserializeOwned + Send, Record: Send, Timer: Send, Request: Send, Output: Send>
        + Send
        + 'static,
    A: Answers<P> + Send + 'static,
{
    /// Starts `process` and connects it to its peers. `recovered` holds the records that were read from `disk` at
    /// startup. Returns as soon as the node is listening.
    ///
    /// # Errors
    ///
    /// If the node cannot listen, usually because the address is in use, or if a thread cannot be spawned. Fails with
    /// [`InvalidInput`](io::ErrorKind::InvalidInput) if the address isn't loopback and the node has no
    /// [key](Config::key) that authenticates its callers.
    pub fn start<D>(
        config: Config<P, A>,
        process: P,
        recovered: Vec<P::Record>,
        disk: D,
        observer: impl Observer<P> + Send + 'static,
    ) -> io::Result<Self>
    where
        D: Disk<P::Record, Error: Into<Box<dyn Error + Send + Sync>>> + Send + 'static,
    {
        Self::start_with_peers(Peers::default(), config, process, recovered, disk, observer)
    }

    /// Like [`start`](Self::start), but with the additional options in [`Peers`], such as addressing peers by host name
    /// and recognising them by their data IDs.
    ///
    /// # Errors
    ///
    /// Same as [`start`](Self::start).
    pub fn start_with_peers<D>(
        peers: Peers,
        config: Config<P, A>,
        mut process: P,
        recovered: Vec<P::Record>,
        disk: D,
        mut observer: impl Observer<P> + Send + 'static,
    ) -> io::Result<Self>
    where
        D: Disk<P::Record, Error: Into<Box<dyn Error + Send + Sync>>> + Send + 'static,
    {
        let Config { identity, listen, peers: addresses, durations, answers, key, seed, delay } = config;
        let (mailbox_sender, inbox) = mailbox(MAX_INBOX_BYTES);
        let id = identity.node;
        let protocol = identity.protocol.clone();
        // After a restart, messages are withheld for as long as a lease from the previous run may still be valid.
        let quarantine = peers.leases.clone().unwrap_or_default().quarantine();

        let network_config = NetworkConfig { identity, listen, peers: addresses, key, seed, delay };
        let Connections { address, outbox, recipients, pasts: past_tracker, stats, network, relief_thread } =
            network_config.start_connections(peers, Arc::new(mailbox_sender.clone()))?;

        stats.lock().log_bytes = disk.len_bytes();
        let measured_disk = stats.measure(disk);
        let clock = Clock::new(seed, durations).with_pacing(Pacing::new(id, protocol, stats.clone()));
        let local =
            Local::new(inbox, clock, answers, MAX_BATCH_EVENTS).with_network(network).with_quarantine(quarantine);
        let disk_sender = mailbox_sender.clone();

        let event_loop = move || {
            // The closure owns `local`, so the connections are closed even if it panics.
            let mut local = local;
            let mut disk = measured_disk;
            let mut outbox = outbox.with_pasts(past_tracker.clone());

            for record in recovered {
                process.replay(record);
            }
            // A "past" summarises what a node has stored. Peers compare these to detect an old copy of the data.
            past_tracker.finish_replay(&|node| process.past(node), recipients);

            let shared_disk = SharedDisk::new(&mut disk);
            let run_job = || shared_disk.run_pending_job();
            let wake_loop = || disk_sender.force_push(Input::DiskJobFinished);
            with_disk_thread(id, &run_job, &wake_loop, &mut |disk_thread| {
                let context = DriverContext::new(id, &mut outbox, &mut local, &mut observer);
                drive::run_event_loop(&mut process, &shared_disk, Some(disk_thread), context)
            })?;

            // The loop also stops if the node turns out to be running on an old copy of its data.
            if let Some(missing_past) = process.missing_past() {
                past_tracker.report_missing(missing_past);
            }
            match past_tracker.old_copy() {
                Some(old_copy) => Err(old_copy.into()),
                None => Ok(()),
            }
        };

        let event_loop_thread = spawn_event_loop(id, Box::new(event_loop))?;
        Ok(Self { address, handle: Handle { mailbox_sender, stats }, event_loop_thread, relief_thread })
    }
}

impl<P: Process, A: Answers<P>> Node<P, A> {
    /// Returns the address that the node is listening on.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns a handle for sending requests to the node and stopping it.
    #[must_use]
    pub fn handle(&self) -> Handle<P, A> {
        self.handle.clone()
    }

    /// Blocks until the node has been stopped or has failed. When this returns, the node's connections are closed and
    /// its disk is unlocked.
    ///
    /// # Errors
    ///
    /// If the disk failed or holds an [`OldCopy`] of the data, or if the process panicked.
    pub fn join(self) -> Result<(), NodeError> {
        drop(self.handle);
        match (self.event_loop_thread.join(), self.relief_thread.join()) {
            (Ok(Ok(())), Ok(())) => Ok(()),
            (Ok(Err(error)), _) => Err(NodeError::Disk(error)),
            (Err(panic), _) | (_, Err(panic)) => Err(NodeError::Panicked(panic_message(&*panic))),
        }
    }
}

impl<P: Process, A: Answers<P>> Handle<P, A> {
    /// Sends a request to the process and returns a receiver for the response. The receiver yields an error if the node
    /// stops before responding, or if too many requests are already pending.
    ///
    /// # Errors
    ///
    /// If the request is longer than [`MAX_REQUEST`](crate::MAX_REQUEST) or cannot be encoded, or if the process's
    /// inbox is full. In these cases the process never receives the request.
    pub fn ask(&self, request: A::Ask) -> Result<oneshot::Receiver<A::Reply>, AskError>
    where
        A::Ask: Serialize,
    {
        let bytes = clients::check_request_size(&request)?;
        self.mailbox_sender.ask(request, bytes)
    }

    /// Like [`Handle::ask`], but the caller supplies the request's size in `bytes`, which may exceed a frame. The
    /// process must split or reject such a request, because an oversized record stops the node.
    ///
    /// # Errors
    ///
    /// Returns [`AskError::Busy`] if the process's inbox is full.
    pub fn ask_sized(&self, request: A::Ask, bytes: usize) -> Result<oneshot::Receiver<A::Reply>, AskError> {
        self.mailbox_sender.ask(request, bytes)
    }

    /// Calls `inspect` with a reference to the process, on the process's thread and between two steps. The node does
    /// nothing else during the call, and stops if `inspect` panics. If the node stops first, `inspect` is dropped
    /// without being called.
    ///
    /// # Errors
    ///
    /// Returns [`AskError::Busy`] if the process's inbox is full.
    pub fn visit(&self, inspect: impl FnOnce(&P) + Send + 'static) -> Result<(), AskError> {
        if self.mailbox_sender.inspect(Box::new(inspect)) { Ok(()) } else { Err(AskError::Busy) }
    }

    /// Asks the node to stop once it has handled all earlier requests. The node syncs its records and closes its
    /// connections.
    pub fn stop(&self) {
        self.mailbox_sender.stop();
    }

    /// Returns the node's statistics.
    #[must_use]
    pub const fn stats(&self) -> &Stats {
        &self.stats
    }

    /// Returns the number of messages and requests that are queued for the process.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.mailbox_sender.waiting()
    }

    /// Returns the number of incoming and outgoing messages that have been dropped, usually because a queue was full.
    #[must_use]
    pub fn dropped(&self) -> u64 {
        self.stats.counts().dropped
    }
}

impl<P: Process, A: Answers<P>> Clone for Handle<P, A> {
    fn clone(&self) -> Self {
        Self { mailbox_sender: self.mailbox_sender.clone(), stats: self.stats.clone() }
    }
}

/// A failure that caused a node to stop.
#[derive(Debug)]
pub enum NodeError {
    /// The disk failed, and none of the votes that were waiting for it were sent. The error can also be an [`OldCopy`],
    /// which means that the disk is missing records that it had already synced.
    Disk(Box<dyn Error + Send + Sync>),
    /// The process panicked with this message. Either an invariant was violated, or the recovered records belong to
    /// another process.
    Panicked(String),
}

impl fmt::Display for NodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Disk(error) if error.is::<OldCopy>() => error.fmt(f),
            Self::Disk(error) => write!(f, "the node stopped because its storage failed: {error}"),
            Self::Panicked(message) => write!(f, "the node stopped because continuing could do more harm: {message}"),
        }
    }
}

impl Error for NodeError {}

/// Spawns the event loop's thread. The closure is boxed so that all protocols share one copy of the spawning code.
fn spawn_event_loop(
    id: NodeId,
    event_loop: Box<dyn FnOnce() -> EventLoopResult + Send>,
) -> io::Result<JoinHandle<EventLoopResult>> {
    thread::Builder::new().name(format!("{id} drive")).spawn(event_loop)
}

/// Starts a disk thread (see [`DiskThread::start`]) and passes it to `run_loop`. The thread has exited by the time this
/// function returns.
fn with_disk_thread(
    id: NodeId,
    run_job: &(dyn Fn() + Sync),
    wake_loop: &(dyn Fn() + Sync),
    run_loop: &mut dyn FnMut(&DiskThread) -> EventLoopResult,
) -> EventLoopResult {
    thread::scope(|scope| {
        let disk_thread = DiskThread::start(id, scope, run_job, wake_loop)
            .map_err(|error| format!("cannot start the disk thread: {error}"))?;
        run_loop(&disk_thread)
    })
}

type EventLoopResult = Result<(), Box<dyn Error + Send + Sync>>;

/// Extracts the message from a panic's payload.
fn panic_message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("a panic without a message").to_owned()
}

/// The maximum total size of the inputs that are queued for the process (64 MiB).
const MAX_INBOX_BYTES: usize = 64 << 20;
/// A batch takes no more inputs once it holds this many events. It can still exceed the limit, because the events from
/// one input are never split across batches.
const MAX_BATCH_EVENTS: usize = 4096;
