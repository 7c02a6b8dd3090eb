//! The client for the key-value store. It finds the leader, retries requests when necessary, and ensures that each
//! write is executed at most once.
//!
//! A [`Client`] has one session and one connection to each node that it uses. You can clone it for any number of
//! concurrent callers, and all clones share the session and the connections.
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
//! # Membership changes
//!
//! The client refreshes its list of members every second, and also when a node redirects it to a leader that it doesn't
//! know. It therefore discovers new nodes as long as at least one known node is running. To add and remove nodes, call
//! [`Client::change_members`].
//!
//! # Other clusters
//!
//! Two clusters can have the same name and key. A new client therefore contacts all its addresses and trusts the
//! cluster that sent more than half of the responses. From then on it rejects nodes from other clusters. If another
//! cluster responds at more than half of the addresses, as happens after a restore, the client switches to that cluster
//! and opens a new session. A write that the old cluster may have received fails with [`Error::Unknown`]. Call
//! [`Client::pin_cluster`] to prevent the switch.
//!
//! # Retries
//!
//! - A write keeps its sequence number when it is retried, even on another node, so it is executed at most once.
//! - When the deadline passes, the error tells you whether the write may have been executed ([`Error::Unknown`]) or was
//!   not executed and never will be ([`Error::NotDone`]). Once a node may have proposed the write, only a response can
//!   reveal its outcome.
//! - If the session has expired, the client opens a new one. It resends the write in the new session only if no earlier
//!   attempt can have executed it. Otherwise the outcome is unknown, because the store no longer has the response.
//!
//! # Overload
//!
//! A session can have up to 1,024 writes in progress, with 8 MiB of commands and 1 MiB of responses. Further callers
//! wait in order of arrival. A caller that is still waiting after three quarters of its timeout gets
//! [`Error::NotDone`], never [`Error::Failed`].
//!
//! # Unknown outcomes
//!
//! Four components can report that the outcome of a write is unknown. The first three report it to the client, and the
//! client reports it to its caller:
//!
//! 1. **The connection** ([`ClientError::is_unknown`](paxos_node::ClientError::is_unknown)). The request may have been
//!    sent, but no valid response has arrived, because it is late or the connection broke. The client retries with the
//!    same sequence number. If `is_unknown` returns false, the request was never sent or was rejected, and it will
//!    never be executed.
//! 2. **A node** ([`Reply::Unknown`]). The node proposed the command and then lost its leadership. As far as it knows,
//!    the command hasn't been chosen, but it still can be. The client retries with the same sequence number.
//! 3. **The store** ([`Failure::is_unknown`]). The command was chosen, but wasn't executed *this time*. It may have
//!    been executed earlier, but the store no longer has the response, so retrying wouldn't help. The client returns
//!    [`Error::Unknown`], unless the session has expired and no earlier attempt can have executed the write.
//! 4. **The client** ([`Error::Unknown`]). One of the cases above occurred, and no response revealed the outcome before
//!    the deadline. The write has been executed once, will be executed once, or will never be executed.

pub mod blocking;
mod connections;
mod custom;
mod failures;
pub mod file;
mod leader;
mod link;
mod members;
mod runtime;
mod session;
mod slots;
mod survey;
mod timeouts;
mod type_check;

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
    leader::{FinalReply, Router},
    link::{Link, LocalNode},
    session::Session,
    type_check::ClientTypes,
};
pub use self::{link::AskOwn, members::ChangeError, runtime::Runtime};
use crate::{Ask, Failure, Found, Operation, Outcome, Page, Query, Reply, Status, Written};

/// A client's configuration: the cluster's nodes, name and key, and the request timeouts.
#[derive(Clone)]
pub struct Config {
    /// The addresses of some or all of the cluster's nodes.
    pub nodes: BTreeMap<NodeId, SocketAddr>,
    /// The name of the cluster.
    pub cluster: String,
    /// The cluster's key, if it has one. The key also carries the [`Tls`] certificates.
    pub key: Option<Key>,
    /// The timeout for a whole operation, including all retries.
    pub deadline: Duration,
    /// The timeout for an attempt on one node, after which the client tries another node. If it proves too short, the
    /// client increases it to at most five times this value.
    pub attempt: Duration,
}

impl Config {
    /// Creates a configuration for a cluster without a key. The timeouts are ten seconds per operation and one second
    /// per attempt.
    #[must_use]
    pub const fn new(nodes: BTreeMap<NodeId, SocketAddr>, cluster: String) -> Self {
        let deadline = Duration::from_secs(10);
        let attempt = Duration::from_secs(1);
        Self { nodes, cluster, key: None, deadline, attempt }
    }
}

/// A client for the store. Clones share the same session and connections.
#[derive(Clone)]
pub struct Client(Arc<SharedState>);

/// The state that all clones of a client share.
struct SharedState {
    /// The timeout for a whole operation.
    timeout: Duration,
    /// Finds the leader and retries requests.
    router: Arc<Router>,
    /// Numbers the writes and limits how many are in progress.
    session: Session,
}

impl Client {
    /// Creates a client for the cluster in `config`. The client connects when you send the first request, and uses the
    /// caller's tokio runtime.
    ///
    /// # Panics
    ///
    /// If `config` contains no nodes.
    #[must_use]
    pub fn new(config: Config) -> Self {
        let nodes = config.nodes.iter().map(|(node, address)| (*node, Address::from(*address))).collect();
        Self::at(nodes, config)
    }

    /// Like [`new`](Self::new), but accepts host names. A name is resolved for every new connection, so the client
    /// still finds a node that has kept its name but changed its IP address. `nodes` is used instead of
    /// [`Config::nodes`].
    ///
    /// # Panics
    ///
    /// If `nodes` is empty.
    #[must_use]
    pub fn at(nodes: BTreeMap<NodeId, Address>, config: Config) -> Self {
        Self::build(nodes, &config, None)
    }

    /// Creates a client that runs in the same process as `local_node` and calls it without a connection. This is meant
    /// for `paxos-server`.
    ///
    /// `find_sender` returns the function that sends a request to the local node, or `None` while that node isn't
    /// running. Connections to the other nodes run on `runtime`, so they keep working while the callers' runtimes are
    /// idle.
    #[doc(hidden)]
    pub fn in_process(
        nodes: BTreeMap<NodeId, Address>,
        config: &Config,
        local_node: NodeId,
        runtime: Runtime,
        find_sender: impl Fn() -> Option<AskOwn> + Send + Sync + 'static,
    ) -> Self {
        Self::build(nodes, config, Some(LocalNode { node: local_node, find_sender: Box::new(find_sender), runtime }))
            .pin_cluster()
    }

    fn build(nodes: BTreeMap<NodeId, Address>, config: &Config, local_node: Option<LocalNode>) -> Self {
        let timeout = config.deadline;
        let session = Session::new();
        let router = Arc::new(Router::new(config, nodes, local_node));
        Self(Arc::new(SharedState { timeout, router, session }))
    }

    /// Pins this client and its clones to their cluster, so that they never switch to
    /// [another one](self#other-clusters). Use this when several requests must reach the same store, such as the
    /// requests for the pages of a range.
    #[must_use]
    pub fn pin_cluster(self) -> Self {
        self.0.router.pin_cluster();
        self
    }

    /// Returns the value of a key. The result reflects every write that completed before this call.
    ///
    /// # Errors
    ///
    /// If no response arrives in time, or if the key is too long.
    pub async fn get(&self, key: impl Into<Bytes>) -> Result<Option<Bytes>, Error> {
        match self.read(Ask::Read(Query::Get { key: key.into() })).await? {
            Found::Value(value) => Ok(value),
            Found::Page(_) => Err(Error::unexpected_response()),
        }
    }

    /// Returns the first entries whose keys are at least `start` and less than `end`. The result reflects every write
    /// that completed before this call.
    ///
    /// # Errors
    ///
    /// If no response arrives in time, if a key is too long, or if the store has no log and therefore can't read
    /// ranges.
    pub async fn range(&self, start: impl Into<Bytes>, end: Option<Bytes>, limit: u32) -> Result<Page, Error> {
        match self.read(Ask::Read(Query::Range { start: start.into(), end, limit })).await? {
            Found::Page(page) => Ok(page),
            Found::Value(_) => Err(Error::unexpected_response()),
        }
    }

    /// Reads from a single node's state, which may be stale.
    ///
    /// # Errors
    ///
    /// If no response arrives in time, or if the query is not valid for this store.
    pub async fn read_stale(&self, query: Query) -> Result<Found, Error> {
        self.read(Ask::ReadStale(query)).await
    }

    async fn read(&self, request: Ask) -> Result<Found, Error> {
        self.read_with_types(request, None).await
    }

    /// Sends a read. `types` is given if the query is for a custom state machine.
    async fn read_with_types(&self, request: Ask, types: Option<ClientTypes>) -> Result<Found, Error> {
        match self.0.router.send_with_types(&request, types, Instant::now() + self.0.timeout).await?.reply {
            Reply::Found(found) => Ok(found),
            Reply::Failed(failure) => Err(Error::Failed(failure)),
            _ => Err(Error::unexpected_response()),
        }
    }

    /// Sets the value of a key. Returns whether the key already had a value.
    ///
    /// # Errors
    ///
    /// The same as for [`execute`](Self::execute).
    pub async fn put(&self, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Result<bool, Error> {
        match self.write(Operation::Put { key: key.into(), value: value.into() }).await? {
            Written::Put { existed } => Ok(existed),
            _ => Err(Error::unexpected_response()),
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
            _ => Err(Error::unexpected_response()),
        }
    }

    /// Sets the value of a key if its current value is `expected`, where `None` means that the key must not exist.
    /// Returns whether the value was set.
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
            _ => Err(Error::unexpected_response()),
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
            _ => Err(Error::unexpected_response()),
        }
    }

    async fn write(&self, operation: Operation) -> Result<Written, Error> {
        match self.execute(operation).await? {
            Outcome::Wrote(written) => Ok(written),
            _ => Err(Error::unexpected_response()),
        }
    }

    /// Executes an operation once and returns its outcome.
    ///
    /// # Errors
    ///
    /// - [`Error::NotDone`] and [`Error::Failed`]: the operation was not executed, and never will be.
    /// - [`Error::Unknown`]: the operation may have been executed, or may still be executed. The outcome is also
    ///   unknown if you drop the future.
    pub async fn execute(&self, operation: Operation) -> Result<Outcome, Error> {
        self.execute_at_leader(operation, None).await.map(|(outcome, ..)| outcome)
    }

    /// Like [`execute`](Self::execute), but also returns the node that responded and the link to that node. `types`
    /// is given if the operation is for a custom state machine.
    async fn execute_at_leader(
        &self,
        operation: Operation,
        types: Option<ClientTypes>,
    ) -> Result<(Outcome, NodeId, Link), Error> {
        let SharedState { timeout, router, session } = &*self.0;
        let deadline = Instant::now() + *timeout;
        let caller = session.join_queue(&operation);

        loop {
            // The permit holds the session and sequence number to use, and the era, which identifies the cluster that
            // the session belongs to.
            let permit = caller.acquire_permit(router, *timeout, deadline).await?;
            let request = Ask::Execute(permit.command(operation.clone()));
            let Some(FinalReply { reply, may_have_executed, node, link }) =
                router.send_in_era(Some(permit.era()), &request, types, deadline).await?
            else {
                // The cluster was replaced before the operation had any effect, so retry in a new session.
                caller.on_session_expired();
                continue;
            };

            match reply {
                // This client hasn't acknowledged the operation, so the session must have expired or belong to another
                // client.
                Reply::Done(Outcome::Failed(failure)) if failure.is_unknown() => {
                    caller.on_session_expired();
                    if may_have_executed {
                        return Err(Error::Unknown(failure.to_string()));
                    }
                }
                // The store returns this rejection for every duplicate too, so none is executed and it is safe to retry
                // with a new sequence number.
                Reply::Done(Outcome::Failed(Failure::TooManyUnderWay)) => caller.on_rejected(),
                // An earlier attempt may have reached a node that does support this command.
                Reply::Failed(failure) if may_have_executed => return Err(Error::Unknown(failure.to_string())),
                Reply::Done(Outcome::Failed(failure)) | Reply::Failed(failure) => return Err(Error::Failed(failure)),
                Reply::Done(outcome) => {
                    caller.on_outcome(&outcome);
                    return Ok((outcome, node, link));
                }
                _ => return Err(Error::unexpected_response()),
            }
        }
    }

    /// Returns the status of one node.
    ///
    /// # Errors
    ///
    /// If the client doesn't know `node`, or if the node doesn't respond in time.
    pub async fn status(&self, node: NodeId) -> Result<Status, Error> {
        match self.0.router.send_to_node(node, &Ask::Status, Instant::now() + self.0.timeout).await? {
            Reply::Status(status) => Ok(status),
            _ => Err(Error::unexpected_response()),
        }
    }

    /// Returns the handshake mismatch for which a connection was last rejected, if any. An [`Error`] contains this only
    /// as text.
    #[doc(hidden)]
    #[must_use]
    pub fn mismatch(&self) -> Option<paxos_node::Mismatch> {
        *self.0.router.last_mismatch()
    }
}

/// The reason why a request didn't return a result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// The operation was not executed and never will be. The message gives the reason, such as what happened at each
    /// node before the deadline.
    NotDone(String),
    /// The operation may or may not have been executed, and it may still be executed later. The message gives the
    /// reason.
    Unknown(String),
    /// The store rejected the operation without executing it, for example because a key is too long or the store is
    /// full.
    Failed(Failure),
}

impl Error {
    fn unexpected_response() -> Self {
        Self::Unknown("the response does not match the request".into())
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotDone(reason) => write!(f, "the request was not executed: {reason}"),
            Self::Unknown(reason) => write!(f, "outcome unknown: {reason}"),
            Self::Failed(failure) => failure.fmt(f),
        }
    }
}

impl error::Error for Error {}
