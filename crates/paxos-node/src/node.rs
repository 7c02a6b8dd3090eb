//! A node: a thread for its process and its connections, a thread for its disk, and a handle for it.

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
    Address, Answers, AskError, Clock, Disk, Durations, Identity, Key, KnownNodes, Leases, Local, Observer, OldCopy,
    Postbox, Roster, Stats,
    clients::{self, Input},
    drive::{self, Around, Desk, DiskThread},
    mailbox,
    pacing::Pacing,
};

mod connections;

use connections::{Connections, Endpoint};

/// The settings of a node.
pub struct Config<P: Process, A: Answers<P>> {
    /// The identity of this node, the same as in its store. The node rejects connections from other clusters, and from
    /// nodes with other members, quorums or protocols.
    pub identity: Identity,
    /// The address at which the node listens. Port 0 selects any free port, and [`Node::address`] returns it.
    pub listen: SocketAddr,
    /// The other nodes of the cluster, and their addresses.
    pub peers: BTreeMap<NodeId, SocketAddr>,
    /// The length of each timer, as a range for a random choice.
    pub durations: Durations<P::Timer>,
    /// Translates between clients and the process.
    pub answers: A,
    /// The key of the cluster. Only programs with this key can be peers or clients. Without a key, the node accepts
    /// every program that can reach the port and knows the name of the cluster. It then logs a warning, unless it
    /// listens on a loopback address.
    pub key: Option<Key>,
    /// The seed for the random durations of timers, and of the delay before a new connection.
    pub seed: u64,
    /// The time by which each message to a peer is delayed. Use zero, or simulate a slow network.
    pub delay: Duration,
}

/// How a node finds and recognizes its peers, in addition to [`Config::peers`].
#[derive(Default)]
pub struct Peers {
    addresses: BTreeMap<NodeId, Address>,
    known: Option<KnownNodes>,
    leases: Option<Leases>,
    roster: Option<Roster>,
    keeps_file_limit: bool,
}

impl Peers {
    /// The addresses of peers, which can be host names. An address in [`Config::peers`] is not used if there is one for
    /// the same peer here.
    #[must_use]
    pub const fn at(addresses: BTreeMap<NodeId, Address>) -> Self {
        Self { addresses, known: None, leases: None, roster: None, keeps_file_limit: false }
    }

    /// The peers of a cluster whose members can change. [`Config::peers`] is not used. The node accepts all nodes of
    /// its cluster that were not removed. It stops when it [was removed](Roster::is_removed) itself.
    #[must_use]
    pub fn changing(roster: Roster) -> Self {
        Self { roster: Some(roster), ..Self::default() }
    }

    /// Refuses a peer that has the data of another cluster. `known` stores the cluster ID, and the data ID of each
    /// node. If a peer shows that this node has lost its own data, the node stops, and [`KnownNodes::lost`] explains
    /// why.
    #[must_use]
    pub fn known(self, known: impl Into<Option<KnownNodes>>) -> Self {
        Self { known: known.into(), ..self }
    }

    /// Lets nodes with different leases and election timeouts work together. `leases` must also limit the timers of the
    /// leases in [`Config::durations`].
    #[must_use]
    pub fn leases(self, leases: Leases) -> Self {
        Self { leases: Some(leases), ..self }
    }

    /// A node raises the process's limit of open files if it is too low for 4,096 clients. With `keeps`, the node
    /// accepts fewer clients instead.
    #[must_use]
    pub fn keep_file_limit(self, keeps: bool) -> Self {
        Self { keeps_file_limit: keeps, ..self }
    }
}

/// A running node.
pub struct Node<P: Process, A: Answers<P>> {
    address: SocketAddr,
    handle: Handle<P, A>,
    driving: JoinHandle<Driven>,
    relief: JoinHandle<()>,
}

/// A handle for the process of a running node. You can use it from any thread.
pub struct Handle<P: Process, A: Answers<P>> {
    postbox: Postbox<P, A>,
    stats: Stats,
}

impl<P, A> Node<P, A>
where
    P: Process<Message: Serialize + DeserializeOwned + Send, Record: Send, Timer: Send, Request: Send, Output: Send>
        + Send
        + 'static,
    A: Answers<P> + Send + 'static,
{
    /// Starts `process`, and connects it to its peers. `recovered` contains the records that `disk` had at the start.
    /// Returns as soon as the node listens.
    ///
    /// # Errors
    ///
    /// If the node cannot listen, usually because the address is in use, or if threads cannot be started.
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
        Self::start_among(Peers::default(), config, process, recovered, disk, observer)
    }

    /// The same as [`start`](Self::start), but peers can have host names, and the node can recognize them by their data
    /// IDs: see [`Peers`].
    ///
    /// # Errors
    ///
    /// The same as for [`start`](Self::start).
    pub fn start_among<D>(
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
        let ((postbox, inbox), id) = (mailbox(INBOX), identity.node);
        let seclusion = peers.leases.clone().unwrap_or_default().quarantine();
        let endpoint = Endpoint { identity, listen, peers: addresses, key, seed, delay };
        let Connections { address, net, receivers, pasts, stats, network, relief } =
            endpoint.connect(peers, Arc::new(postbox.clone()))?;

        stats.lock().log_bytes = disk.len_bytes();
        let measured = stats.measure(disk);
        let clock = Clock::new(seed, durations).paced(Pacing::new(id, stats.clone()));
        let local = Local::new(inbox, clock, answers, BATCH).serving(network).secluded(seclusion);
        let own = postbox.clone();
        let run = move || {
            // Also a panic drops `local`, which closes the connections.
            let (mut local, mut disk, mut net) = (local, measured, net.with_pasts(pasts.clone()));
            recovered.into_iter().for_each(|record| process.replay(record));
            pasts.finish_replay(&|node| process.past(node), receivers);
            let desk = Desk::new(&mut disk);
            with_disk_thread(id, &|| desk.work(), &|| own.force_push(Input::DiskJobFinished), &mut |thread| {
                drive::run(&mut process, &desk, Some(thread), Around::new(id, &mut net, &mut local, &mut observer))
            })?;
            process.missing_past().into_iter().for_each(|missing| pasts.report_missing(missing));
            pasts.old_copy().map_or(Ok(()), |old_copy| Err(old_copy.into()))
        };
        let driving = spawn(id, Box::new(run))?;
        Ok(Self { address, handle: Handle { postbox, stats }, driving, relief })
    }
}

impl<P: Process, A: Answers<P>> Node<P, A> {
    /// The address at which the node listens.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// A handle to send requests to the node, and to stop it.
    #[must_use]
    pub fn handle(&self) -> Handle<P, A> {
        self.handle.clone()
    }

    /// Waits until the node has ended, because it was stopped or has failed. Its connections are then closed, and its
    /// disk is unlocked.
    ///
    /// # Errors
    ///
    /// If the disk has failed or has an [`OldCopy`] of the data, or if the process has panicked.
    pub fn join(self) -> Result<(), NodeError> {
        drop(self.handle);
        match (self.driving.join(), self.relief.join()) {
            (Ok(Ok(())), Ok(())) => Ok(()),
            (Ok(Err(error)), _) => Err(NodeError::Disk(error)),
            (Err(panic), _) | (_, Err(panic)) => Err(NodeError::Panicked(message_of(&*panic))),
        }
    }
}

impl<P: Process, A: Answers<P>> Handle<P, A> {
    /// Sends a request to the process. The receiver gets the answer. It gets an error if the node ends before there is
    /// an answer, or if too many requests are waiting.
    ///
    /// # Errors
    ///
    /// If the request is longer than [`MAX_REQUEST`](crate::MAX_REQUEST) or cannot be encoded, or if the inbox of the
    /// process is full. The process then does not receive the request.
    pub fn ask(&self, ask: A::Ask) -> Result<oneshot::Receiver<A::Reply>, AskError>
    where
        A::Ask: Serialize,
    {
        let bytes = clients::check_request_size(&ask)?;
        self.postbox.ask(ask, bytes)
    }

    /// Like [`ask`](Self::ask), for a request of `bytes` bytes, which can be longer than a frame. The process must
    /// divide or refuse such a request, because a record that is too long ends the node.
    ///
    /// # Errors
    ///
    /// [`AskError::Busy`] if the inbox of the process is full.
    pub fn ask_sized(&self, ask: A::Ask, bytes: usize) -> Result<oneshot::Receiver<A::Reply>, AskError> {
        self.postbox.ask(ask, bytes)
    }

    /// Calls `visit` on the thread of the process, between two steps. The node does nothing else meanwhile, and a panic
    /// ends it. If the node ends first, `visit` is dropped.
    ///
    /// # Errors
    ///
    /// [`AskError::Busy`] if the inbox of the process is full.
    pub fn visit(&self, visit: impl FnOnce(&P) + Send + 'static) -> Result<(), AskError> {
        if self.postbox.inspect(Box::new(visit)) { Ok(()) } else { Err(AskError::Busy) }
    }

    /// Stops the node after it has handled all earlier requests. Its records are synced, and its connections are
    /// closed.
    pub fn stop(&self) {
        self.postbox.stop();
    }

    /// The counters of this node.
    #[must_use]
    pub const fn stats(&self) -> &Stats {
        &self.stats
    }

    /// The number of messages and requests that wait for the process.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.postbox.waiting()
    }

    /// The number of incoming and outgoing messages that were dropped, usually because a queue was full.
    #[must_use]
    pub fn dropped(&self) -> u64 {
        self.stats.counts().dropped
    }
}

impl<P: Process, A: Answers<P>> Clone for Handle<P, A> {
    fn clone(&self) -> Self {
        Self { postbox: self.postbox.clone(), stats: self.stats.clone() }
    }
}

/// Why a node has ended without being stopped.
#[derive(Debug)]
pub enum NodeError {
    /// The disk has failed, and no vote that waited for it was sent. Or the error is an [`OldCopy`]: the disk lacks
    /// records that it has synced.
    Disk(Box<dyn Error + Send + Sync>),
    /// The process has panicked: an invariant is violated, or the recovered records belong to another process. The text
    /// is the message of the panic.
    Panicked(String),
}

impl fmt::Display for NodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Disk(error) if error.is::<OldCopy>() => error.fmt(f),
            Self::Disk(error) => write!(f, "the node stopped because its storage failed: {error}"),
            Self::Panicked(what) => write!(f, "the node stopped because continuing could do more harm: {what}"),
        }
    }
}

impl Error for NodeError {}

/// Starts the thread of the process. The box lets all protocols share the code that starts a thread.
fn spawn(id: NodeId, drive: Box<dyn FnOnce() -> Driven + Send>) -> io::Result<JoinHandle<Driven>> {
    thread::Builder::new().name(format!("{id} drive")).spawn(drive)
}

/// Calls `run` with a thread for the disk: see [`DiskThread::start`]. That thread has ended when this returns.
fn with_disk_thread(
    id: NodeId,
    work: &(dyn Fn() + Sync),
    wake: &(dyn Fn() + Sync),
    run: &mut dyn FnMut(&DiskThread) -> Driven,
) -> Driven {
    thread::scope(|scope| {
        let thread = DiskThread::start(id, scope, work, wake);
        run(&thread.map_err(|error| format!("cannot start the disk thread: {error}"))?)
    })
}

type Driven = Result<(), Box<dyn Error + Send + Sync>>;

/// The message of a panic.
fn message_of(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("a panic without a message").to_owned()
}

/// Maximum size of the inputs that wait for the process, in bytes.
const INBOX: usize = 64 << 20;
/// A batch with this many events takes no further input. It can have more events, because all events of one input stay
/// in the same batch.
const BATCH: usize = 4096;
