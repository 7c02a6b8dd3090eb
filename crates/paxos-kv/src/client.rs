//! The client of the store. It finds the leader, repeats requests if necessary, and makes sure that each write is
//! executed at most once.
//!
//! A [`Client`] has one session, and one connection to each node that it needs. You can clone it for any number of
//! concurrent callers. All clones share the session and the connections.
//!
//! ```no_run
//! use paxos_kv::client::Client;
//!
//! async fn paint() -> Result<(), Box<dyn std::error::Error>> {
//!     let client = Client::open("here")?; // the directory of `cargo paxos cluster --cluster here`
//!     client.put("colour", "blue").await?;
//!     assert_eq!(client.get("colour").await?, Some("blue".into()));
//!     Ok(())
//! }
//! ```
//!
//! # Other members
//!
//! The client asks for the members every second, and when a node names a leader that it does not know. So it finds new
//! nodes, as long as one of the nodes that it knows is running. [`Client::change_members`] adds and removes nodes.
//!
//! # Other clusters
//!
//! Two clusters can have the same name and key. So a new client asks all its addresses, and believes the cluster that
//! has more than half of the answers. It then refuses the nodes of other clusters, unless one of them answers at more
//! than half of its addresses, as after a restore. The client then changes to this cluster, and opens a new session. A
//! write that the old cluster may have got ends with [`Error::Unknown`]. [`Client::stay`] prevents the change.
//!
//! # Repeated requests
//!
//! - A write keeps its number when it is repeated, also at another node. So it is executed at most once.
//! - At the deadline, the error shows whether the write may have been executed ([`Error::Unknown`]), or was not
//!   executed and never will be ([`Error::NotDone`]). As soon as a node may have proposed the write, only an answer can
//!   show its outcome.
//! - If the session has expired, the client opens a new one. If no earlier attempt can have executed the write, the
//!   client sends it again in the new session. Otherwise the outcome of the write is unknown, because the store no
//!   longer has its answer.
//!
//! # Overload
//!
//! A session has room for 1,024 writes in progress, with 8 MiB of commands and 1 MiB of answers. Further callers wait,
//! in the order of their arrival. One that has no room after three quarters of its time ends with [`Error::NotDone`],
//! never with [`Error::Failed`].
//!
//! # Unknown outcomes
//!
//! Four parts can report that the outcome of a write is unknown. The first three report it to the client, and the
//! client reports it to its caller:
//!
//! 1. **The connection** ([`ClientError::is_unknown`](paxos_node::ClientError::is_unknown)). The request may have been
//!    sent, but there is no valid answer: it is late, or the connection is broken. The client repeats the request with
//!    the same number. If this method returns false, the request was never sent or was rejected, and it will never be
//!    executed.
//! 2. **A node** ([`Reply::Unknown`]). The node has proposed the command, and is no longer the leader. It has not seen
//!    the command chosen, but this can still happen. The client repeats the request with the same number.
//! 3. **The store** ([`Failure::is_unknown`]). The command was chosen, and was not executed *now*. It may have been
//!    executed before, but the store no longer has the answer. To repeat it would not help. The client returns
//!    [`Error::Unknown`], unless the session has expired and no earlier attempt can have executed the write.
//! 4. **The client** ([`Error::Unknown`]). One of the cases above has happened, and no answer with the outcome has
//!    arrived before the deadline. The write was executed once, or will be executed once, or never.

pub mod blocking;
mod connections;
mod custom;
pub mod file;
mod leader;
mod link;
mod members;
mod patience;
mod refusals;
mod runtime;
mod session;
mod slots;
mod survey;

use std::{
    boxed::Box,
    collections::BTreeMap,
    net::SocketAddr,
    string::{String, ToString},
    sync::Arc,
    time::Duration,
};

use core::{error, fmt};
pub use paxos_messages::{Bytes, Slot};
pub use paxos_node::{Address, Key, Tls, TlsOptions};
pub use paxos_process::NodeId;
use tokio::time::Instant;

use self::{
    leader::{FinalReply, Leader},
    link::{Link, Own},
    session::Session,
};
pub use self::{link::AskOwn, members::ChangeError, runtime::Runtime};
use crate::{Ask, Failure, Found, Operation, Outcome, Page, Query, Reply, Status, Written};

/// The nodes, the name and the key of a cluster, and the time limits for requests.
#[derive(Clone)]
pub struct Config {
    /// The addresses of all nodes of the cluster, or of some of them.
    pub nodes: BTreeMap<NodeId, SocketAddr>,
    /// The name of the cluster.
    pub cluster: String,
    /// The key of the cluster, if it has one. It also carries the certificates of [`Tls`].
    pub key: Option<Key>,
    /// The time limit for an operation, including all repeated requests.
    pub deadline: Duration,
    /// The time limit for one node, before the client asks another one. After it was too short, it grows up to five
    /// times.
    pub attempt: Duration,
}

impl Config {
    /// Settings for a cluster without a key. The time limits are ten seconds for an operation, and one second for a
    /// node.
    #[must_use]
    pub const fn new(nodes: BTreeMap<NodeId, SocketAddr>, cluster: String) -> Self {
        let deadline = Duration::from_secs(10);
        let attempt = Duration::from_secs(1);
        Self { nodes, cluster, key: None, deadline, attempt }
    }
}

/// A client of the store. Clones use the same session and connections.
#[derive(Clone)]
pub struct Client(Arc<Shared>);

struct Shared {
    deadline: Duration,
    leader: Arc<Leader>,
    session: Session,
}

impl Client {
    /// Creates a client of this cluster. It connects when you send the first request, and uses the tokio runtime of the
    /// caller.
    ///
    /// # Panics
    ///
    /// If `config` contains no nodes.
    #[must_use]
    pub fn new(config: Config) -> Self {
        let nodes = config.nodes.iter().map(|(node, address)| (*node, Address::from(*address))).collect();
        Self::at(nodes, config)
    }

    /// Creates a client like [`new`](Self::new) for nodes with host names. A name is resolved for each connection, so
    /// the client also finds a node that has kept its name and got a new address. `nodes` replaces [`Config::nodes`].
    ///
    /// # Panics
    ///
    /// If `nodes` is empty.
    #[must_use]
    pub fn at(nodes: BTreeMap<NodeId, Address>, config: Config) -> Self {
        Self::with(nodes, &config, None)
    }

    /// For `paxos-server`: a client that reaches the node `own` without a connection. `find` returns `None` while this
    /// node does not run. The connections are on `runtime`, so they work while the runtimes of the callers are idle.
    #[doc(hidden)]
    pub fn beside(
        nodes: BTreeMap<NodeId, Address>,
        config: &Config,
        own: NodeId,
        runtime: Runtime,
        find: impl Fn() -> Option<AskOwn> + Send + Sync + 'static,
    ) -> Self {
        Self::with(nodes, config, Some(Own { node: own, find: Box::new(find), runtime })).stay()
    }

    fn with(nodes: BTreeMap<NodeId, Address>, config: &Config, own: Option<Own>) -> Self {
        let deadline = config.deadline;
        let session = Session::new();
        Self(Arc::new(Shared { deadline, leader: Arc::new(Leader::new(config, nodes, own)), session }))
    }

    /// From now on, this client and its clones never change to [another cluster](self#other-clusters). Use this if
    /// several requests must reach the same store, such as those for the pages of a range.
    #[must_use]
    pub fn stay(self) -> Self {
        self.0.leader.stay();
        self
    }

    /// Returns the value of a key. The result includes every write that was answered before this call.
    ///
    /// # Errors
    ///
    /// If there is no answer in time, or if the key is too long.
    pub async fn get(&self, key: impl Into<Bytes>) -> Result<Option<Bytes>, Error> {
        match self.read(Ask::Read(Query::Get { key: key.into() })).await? {
            Found::Value(value) => Ok(value),
            Found::Page(_) => Err(Error::mismatch()),
        }
    }

    /// Returns the first entries from `start` on and before `end`. The result includes every write that was answered
    /// before this call.
    ///
    /// # Errors
    ///
    /// If there is no answer in time, if a key is too long, or if the store cannot read ranges because it has no log.
    pub async fn range(&self, start: impl Into<Bytes>, end: Option<Bytes>, limit: u32) -> Result<Page, Error> {
        match self.read(Ask::Read(Query::Range { start: start.into(), end, limit })).await? {
            Found::Page(page) => Ok(page),
            Found::Value(_) => Err(Error::mismatch()),
        }
    }

    /// Reads from the state of a single node, which can be old.
    ///
    /// # Errors
    ///
    /// If there is no answer in time, or if the query is not valid for this store.
    pub async fn read_stale(&self, query: Query) -> Result<Found, Error> {
        self.read(Ask::ReadStale(query)).await
    }

    async fn read(&self, ask: Ask) -> Result<Found, Error> {
        match self.0.leader.ask(&ask, Instant::now() + self.0.deadline).await?.reply {
            Reply::Found(found) => Ok(found),
            Reply::Failed(failure) => Err(Error::Failed(failure)),
            _ => Err(Error::mismatch()),
        }
    }

    /// Sets the value of a key. Returns whether the key had a value before.
    ///
    /// # Errors
    ///
    /// The same as for [`execute`](Self::execute).
    pub async fn put(&self, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Result<bool, Error> {
        match self.write(Operation::Put { key: key.into(), value: value.into() }).await? {
            Written::Put { existed } => Ok(existed),
            _ => Err(Error::mismatch()),
        }
    }

    /// Removes a key. Returns whether the key had a value.
    ///
    /// # Errors
    ///
    /// The same as for [`execute`](Self::execute).
    pub async fn delete(&self, key: impl Into<Bytes>) -> Result<bool, Error> {
        match self.write(Operation::Delete { key: key.into() }).await? {
            Written::Deleted { existed } => Ok(existed),
            _ => Err(Error::mismatch()),
        }
    }

    /// Sets the value of a key if the current value is `expected` (`None`: if the key has no value). Returns whether
    /// this was the case.
    ///
    /// # Errors
    ///
    /// The same as for [`execute`](Self::execute).
    pub async fn compare_and_swap(
        &self,
        key: impl Into<Bytes>,
        expected: Option<Bytes>,
        value: impl Into<Bytes>,
    ) -> Result<bool, Error> {
        match self.write(Operation::CompareAndSwap { key: key.into(), expected, value: value.into() }).await? {
            Written::Compared { swapped, .. } => Ok(swapped),
            _ => Err(Error::mismatch()),
        }
    }

    /// Appends bytes to the value of a key. Returns the new length of the value.
    ///
    /// # Errors
    ///
    /// The same as for [`execute`](Self::execute).
    pub async fn append(&self, key: impl Into<Bytes>, suffix: impl Into<Bytes>) -> Result<u64, Error> {
        match self.write(Operation::Append { key: key.into(), suffix: suffix.into() }).await? {
            Written::Appended { length } => Ok(length),
            _ => Err(Error::mismatch()),
        }
    }

    async fn write(&self, operation: Operation) -> Result<Written, Error> {
        match self.execute(operation).await? {
            Outcome::Wrote(written) => Ok(written),
            _ => Err(Error::mismatch()),
        }
    }

    /// Executes an operation once, and returns its outcome.
    ///
    /// # Errors
    ///
    /// - [`Error::NotDone`] and [`Error::Failed`]: the operation was not executed, and never will be.
    /// - [`Error::Unknown`]: the operation may have been executed, or may still be executed. The outcome is also
    ///   unknown if you drop the future.
    pub async fn execute(&self, operation: Operation) -> Result<Outcome, Error> {
        self.execute_at_leader(operation).await.map(|(outcome, ..)| outcome)
    }

    /// Also returns the node that has answered, and the link to it.
    async fn execute_at_leader(&self, operation: Operation) -> Result<(Outcome, NodeId, Link), Error> {
        let Shared { deadline: time, leader, session } = &*self.0;
        let deadline = Instant::now() + *time;
        let caller = session.join(&operation);
        loop {
            let place = caller.place(leader, *time, deadline).await?;
            let ask = Ask::Execute(place.command(operation.clone()));
            let Some(FinalReply { reply, may_be_done, node, link }) =
                leader.ask_in(Some(place.era()), &ask, deadline).await?
            else {
                caller.has_expired();
                continue;
            };
            match reply {
                // This client has not acknowledged the operation. So the session has expired, or belongs to another
                // client.
                Reply::Done(Outcome::Failed(failure)) if failure.is_unknown() => {
                    caller.has_expired();
                    if may_be_done {
                        return Err(Error::Unknown(failure.to_string()));
                    }
                }
                // The store keeps this refusal as the answer to all copies. So none is executed, and a new number is
                // safe.
                Reply::Done(Outcome::Failed(Failure::TooManyUnderWay)) => caller.was_refused(),
                // An earlier attempt may have reached a node that knows this command.
                Reply::Failed(failure) if may_be_done => return Err(Error::Unknown(failure.to_string())),
                Reply::Done(Outcome::Failed(failure)) | Reply::Failed(failure) => return Err(Error::Failed(failure)),
                Reply::Done(outcome) => {
                    caller.has_outcome(&outcome);
                    return Ok((outcome, node, link));
                }
                _ => return Err(Error::mismatch()),
            }
        }
    }

    /// Returns the status of one node.
    ///
    /// # Errors
    ///
    /// If the client does not know `node`, or if it does not answer in time.
    pub async fn status(&self, node: NodeId) -> Result<Status, Error> {
        match self.0.leader.ask_node(node, &Ask::Status, Instant::now() + self.0.deadline).await? {
            Reply::Status(status) => Ok(status),
            _ => Err(Error::mismatch()),
        }
    }

    /// Why a node has refused this client, if one has. An [`Error`] says this only in words.
    #[doc(hidden)]
    #[must_use]
    pub fn mismatch(&self) -> Option<paxos_node::Mismatch> {
        *self.0.leader.mismatch()
    }
}

/// Why a request has no result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// The operation was not executed, and never will be. The text gives the reason, such as what happened at each
    /// node before the deadline.
    NotDone(String),
    /// It is unknown whether the operation was executed, or will be. The text gives the reason.
    Unknown(String),
    /// The store has refused the operation, for example because a key is too long or the store is full. It was not
    /// executed.
    Failed(Failure),
}

impl Error {
    fn mismatch() -> Self {
        Self::Unknown("the response does not match the request".into())
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotDone(why) => write!(f, "the request was not executed: {why}"),
            Self::Unknown(why) => write!(f, "outcome unknown: {why}"),
            Self::Failed(failure) => failure.fmt(f),
        }
    }
}

impl error::Error for Error {}
