//! [`Replicated`], the handle through which your program starts and uses an embedded node, which is a node that runs
//! inside your own process.

mod backlog;
mod backup;
mod commands;
mod error;
mod error_text;
mod feed;
mod node;
mod reports;

use std::{any::Any, borrow::Cow, fmt, net::SocketAddr, path::Path, sync::Arc, time::Duration};

use paxos_kv::{
    Ask, Custom, Failure, NodePart, Reply, StateMachine, Status,
    client::Client,
    members::{Goal, Objection, Report},
    round_trip_error,
};
use paxos_messages::Slot;
use paxos_process::NodeId;
use tokio::sync::watch;

pub use self::{
    commands::{Commands, Executed, FollowError},
    error::Error,
};
use self::{error_text::adapt_error, node::EmbeddedNode, reports::Phase};
use crate::{
    Config, NodeError,
    backup::{BackupError, Completeness, Summary},
    node::settings::Settings,
    operator::{
        readiness::Readiness,
        wire::{Question, unpack},
    },
    os::ending::StopMode,
    start::host::Host,
};

/// A handle to a running node that replicates the state machine `M`. Clones refer to the same node.
///
/// The node runs on its own threads, so a busy async runtime doesn't delay its votes. The handle has its own thread
/// too, so you can use it from any number of runtimes, and an idle runtime doesn't hold up the others. Neither the node
/// nor the handle changes process-wide settings such as signal handlers, the panic hook or the open file limit. The
/// node logs to your global `tracing` subscriber.
///
/// ```no_run
/// # use paxos_server::{Config, Replicated, StateMachine};
/// # #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
/// # struct Sum(u64);
/// # impl StateMachine for Sum {
/// #     const NAME: &'static str = "sum/1";
/// #     type Command = u64;
/// #     type Query = ();
/// #     type Answer = u64;
/// #     fn apply(&mut self, number: u64) -> u64 { self.0 = self.0.wrapping_add(number); self.0 }
/// #     fn read(&self, _: ()) -> u64 { self.0 }
/// # }
/// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
/// let mut nodes = Vec::new();
/// for config in Config::on_loopback("data", 3)? {
///     nodes.push(Replicated::<Sum>::start(config).await?);
/// }
/// nodes[0].apply(7).await?;
/// nodes[0].shutdown().await?;
/// assert_eq!(nodes[1].read(|sum| sum.0).await?, 7);
/// # Ok(()) }
/// ```
///
/// # Dropping
///
/// You can drop any future at any time. Its command is then executed at most once.
///
/// Dropping the last handle stops the node without a leadership transfer, and blocks until the node has released its
/// ports and data directory. That takes a few milliseconds plus a disk sync, and at most 30 s if the disk hangs. To
/// stop the node without blocking, use [`shutdown`](Self::shutdown).
#[derive(Clone)]
#[must_use = "the node stops when its last handle is dropped"]
pub struct Replicated<M: StateMachine> {
    node: Arc<EmbeddedNode>,
    /// Extracts the state machine from the node's type-erased state. The concrete type of that state also depends on
    /// the [`NodePart`], which isn't a type parameter of the handle.
    extract_machine: fn(&dyn Any) -> Option<Cow<'_, M>>,
}

impl<M: StateMachine> Replicated<M> {
    /// Starts a node, and returns once it is listening and has replayed its log. This doesn't wait for a quorum, so you
    /// can start a cluster's nodes one after another.
    ///
    /// If the node first has to wait to be [added](Self::add_member), or for its own host name to resolve, this returns
    /// early. Any later startup error is then reported by [`ended`](Self::ended).
    ///
    /// # Errors
    ///
    /// Fails if the configuration is invalid, the address is in use, or the node must not run with the data that it
    /// finds.
    pub async fn start(config: Config) -> Result<Self, NodeError> {
        Self::start_with_part::<()>(config).await
    }

    /// Like [`start`](Self::start), but also runs a [`NodePart`], which is local to this node and isn't replicated. Use
    /// the [`client`](Self::client) to send queries to it.
    pub async fn start_with_part<P: NodePart<M>>(config: Config) -> Result<Self, NodeError> {
        let settings = Settings::from_config(config, Some(M::NAME)).map_err(adapt_error)?;
        let node = EmbeddedNode::start(settings, Host::run_custom::<M, P>).await?;
        Ok(Self { node: Arc::new(node), extract_machine: |state| Some(state.downcast_ref::<Custom<M, P>>()?.view()) })
    }

    /// Executes a command exactly once and returns the state machine's answer. A follower forwards the command to the
    /// leader, and retries if the leader changes.
    ///
    /// # Errors
    ///
    /// After [`Error::Unknown`], the command may have been executed, or may be executed later. Any other error
    /// guarantees that it never will be.
    pub async fn apply(&self, command: M::Command) -> Result<M::Answer, Error> {
        let result = self.node.run_write(self.client().try_apply::<M>(&command)).await;
        let outcome = result.map_err(|error| Self::diagnose_encoding(error, &command))?;
        outcome.map_err(Error::Outdated)
    }

    /// Like [`apply`](Self::apply), but also returns a slot that comes after the command, which you can pass to
    /// [`read_after`](Self::read_after).
    pub async fn apply_with_slot(&self, command: M::Command) -> Result<(M::Answer, Slot), Error> {
        let result = self.node.run_write(self.client().try_apply_with_slot::<M>(&command)).await;
        let outcome = result.map_err(|error| Self::diagnose_encoding(error, &command))?;
        outcome.map_err(Error::Outdated)
    }

    /// Replaces `error` with [`Error::Encoding`] if the real cause is that `command` can't be encoded and decoded.
    /// `NotDone` would invite the caller to retry, which can't help.
    fn diagnose_encoding(error: Error, command: &M::Command) -> Error {
        match error {
            Error::NotDone(_) | Error::Failed(Failure::Unreadable) => {
                round_trip_error(command).map_or(error, Error::Encoding)
            }
            error => error,
        }
    }

    /// Performs a linearizable read. The state passed to `read` includes every command that completed on any node
    /// before this call.
    ///
    /// `read` runs on the node's thread, and the node can't vote until it returns. For slow work, return a clone of the
    /// data and process it afterwards.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NotDone`] if there is no quorum or this node's state has diverged, and [`Error::Panicked`] if
    /// `read` panics.
    pub async fn read<T: Send + 'static>(&self, read: impl FnOnce(&M) -> T + Send + 'static) -> Result<T, Error> {
        self.node.run_read(async { self.with_machine(self.node.current_slot().await?, read).await }).await
    }

    /// Like [`read`](Self::read), but doesn't contact any other node. The state may be stale, and may even go backwards
    /// across a restart. [`readiness`](Self::readiness) reports how stale it may be.
    pub async fn read_local<T: Send + 'static>(&self, read: impl FnOnce(&M) -> T + Send + 'static) -> Result<T, Error> {
        self.read_after(Slot(0), read).await
    }

    /// Like [`read_local`](Self::read_local), but first waits until this node has applied all slots below `slot`. Pass
    /// the slot returned by [`apply_with_slot`](Self::apply_with_slot) to read your own write on any node.
    pub async fn read_after<T: Send + 'static>(
        &self,
        slot: Slot,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.node.run_read(self.with_machine(slot, read)).await
    }

    /// Reads the state like [`read`](Self::read), and subscribes to all the commands that this node executes
    /// afterwards. The stream starts exactly where the state ends, with no overlap and no gap.
    ///
    /// ```no_run
    /// # use paxos_server::{Error, Replicated, StateMachine};
    /// /// Keeps a copy of the state outside the node.
    /// async fn mirror<M: StateMachine>(node: Replicated<M>) -> Result<(), Error> {
    ///     loop {
    ///         let (mut copy, mut commands) = node.follow(M::clone).await?;
    ///         // After an error, start over with a new copy of the state.
    ///         while let Ok(executed) = commands.next().await
    ///             && executed.version == M::VERSION
    ///         {
    ///             copy.apply(executed.command);
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`read`](Self::read).
    pub async fn follow<T: Send + 'static>(
        &self,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<(T, Commands<M>), Error> {
        self.node.run_read(async { self.subscribe(self.node.current_slot().await?, read).await }).await
    }

    /// Like [`follow`](Self::follow), but reads the state like [`read_local`](Self::read_local), so it doesn't need a
    /// quorum. After a restart, the stream may redeliver commands that an earlier stream has already delivered. Compare
    /// their slots and positions to detect duplicates.
    pub async fn follow_local<T: Send + 'static>(
        &self,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<(T, Commands<M>), Error> {
        self.node.run_read(self.subscribe(Slot(0), read)).await
    }

    /// Like `with_machine`, but also subscribes to the commands that follow the state passed to `read`.
    async fn subscribe<T: Send + 'static>(
        &self,
        slot: Slot,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<(T, Commands<M>), Error> {
        let add_reader = self.node.subscribe_fn();
        let (value, (reader, first_slot)) =
            self.with_machine(slot, move |machine| (read(machine), add_reader())).await?;
        Ok((value, Commands::new(reader, self.node.phase.clone(), first_slot)))
    }

    /// Calls `read` with the state machine, on the node's thread, once the node has applied all slots below `slot`.
    async fn with_machine<T: Send + 'static>(
        &self,
        slot: Slot,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let extract_machine = self.extract_machine;
        let visitor =
            move |state: &dyn Any| read(&extract_machine(state).expect("the node was started with this type"));

        // The second check covers a suspension that starts while the read is waiting.
        self.node.ensure_not_suspended()?;
        let value = self.node.visit(slot, visitor).await?;
        self.node.ensure_not_suspended()?;
        Ok(value)
    }

    /// Returns this node's ID.
    #[must_use]
    pub fn id(&self) -> NodeId {
        self.node.id
    }

    /// Returns a channel that tracks the leader, as far as this node knows. The value is `None` during an election, and
    /// is always `None` with a leaderless protocol. The channel closes when the node stops. Copy the value out
    /// immediately, because holding a borrow can block the node.
    ///
    /// Don't use this as a lock: two nodes can briefly both believe that they are the leader.
    #[must_use]
    pub fn leader(&self) -> watch::Receiver<Option<NodeId>> {
        self.node.leader.clone()
    }

    /// Returns this node's slots and counters, as shown by `paxos kv status`. This doesn't need a quorum.
    pub async fn status(&self) -> Result<Status, Error> {
        match self.node.run_read(self.node.send_request(Slot(0), Ask::Status.into())).await? {
            Reply::Status(status) => Ok(status),
            other => unreachable!("expected the node's status, but got {other:?}"),
        }
    }

    /// Reports whether this node believes that it can currently vote, and how stale its state may be. This doesn't need
    /// a quorum.
    pub async fn readiness(&self) -> Result<Readiness, Error> {
        let reply = self.node.run_read(self.node.send_request(Slot(0), Question::Readiness.into())).await?;
        unpack(&reply).map_err(|error| Error::NotDone(error.to_string()))
    }

    /// Returns the address of the [metrics](Config::metrics) endpoint, if the node is currently serving one.
    #[must_use]
    pub fn metrics_address(&self) -> Option<SocketAddr> {
        if let Phase::Running { metrics } = *self.node.phase.borrow() { metrics } else { None }
    }

    /// Returns the leader's view of the cluster's members and their progress.
    pub async fn members(&self) -> Result<Report, Error> {
        let client = self.client().clone();
        self.node.run_read(self.node.runtime.run(async move { Ok(client.members().await?) })).await
    }

    /// Adds the node `id` at `address` (`HOST:PORT`), and returns once it has caught up and become a voter. Start the
    /// new node with [`Start::Join`](crate::Start::Join), either before or during this call. A node ID can never be
    /// reused.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Refused`] if the change is impossible or would leave the cluster without a quorum, and
    /// [`Error::Unknown`] if it hasn't completed after ten minutes. If no leader responds within the
    /// [deadline](Config::deadline), the call fails at that point: with [`Error::Unknown`] if the change may have been
    /// proposed, and otherwise with [`Error::NotDone`]. Calling the method again resumes the change.
    pub async fn add_member(&self, id: NodeId, address: impl fmt::Display) -> Result<(), Error> {
        self.change_members(Goal { joins: Some((id, address.to_string())), ..Goal::default() }).await
    }

    /// Removes a node from the cluster. That node then stops with [`NodeError::Removed`]. Fails in the same cases as
    /// [`add_member`](Self::add_member).
    pub async fn remove_member(&self, id: NodeId) -> Result<(), Error> {
        self.change_members(Goal { leaves: Some(id), ..Goal::default() }).await
    }

    /// Adds `new` like [`add_member`](Self::add_member), and removes `old` in the same change. `old` may be down.
    /// Fails in the same cases as [`add_member`](Self::add_member).
    pub async fn replace_member(&self, old: NodeId, new: NodeId, address: impl fmt::Display) -> Result<(), Error> {
        self.change_members(Goal { joins: Some((new, address.to_string())), leaves: Some(old), ..Goal::default() })
            .await
    }

    /// Changes a member's address. Before calling this, either start the node at its new address or stop it. Fails in
    /// the same cases as [`add_member`](Self::add_member).
    pub async fn move_member(&self, id: NodeId, address: impl fmt::Display) -> Result<(), Error> {
        let client = self.client().clone();
        let addresses = [(validate_id(id)?, address.to_string())].into();
        let change = async move { client.move_members(&addresses, MEMBERSHIP_CHANGE_TIMEOUT).await };
        self.node.run_write(self.node.runtime.run(change)).await.map(drop)
    }

    /// Performs a membership change and waits for it to complete.
    async fn change_members(&self, goal: Goal) -> Result<(), Error> {
        for id in goal.joins.iter().map(|(id, _)| *id).chain(goal.leaves) {
            validate_id(id)?;
        }

        let client = self.client().clone();
        let change = async move { client.change_members(&goal, MEMBERSHIP_CHANGE_TIMEOUT, |_, _| {}).await };
        self.node.run_write(self.node.runtime.run(change)).await.map(drop)
    }

    /// Saves a [backup](crate::backup) to a new file while the node keeps running. The backup includes every command
    /// that completed before this call. If you drop the future, for example after a timeout, no file is left.
    ///
    /// # Errors
    ///
    /// Fails without creating a file if this node can't reach a leader with a quorum, or catch up with it, within the
    /// [deadline](Config::deadline). Also fails if the node's state has diverged, if the file already exists or can't
    /// be written, if the node has stopped, or if the protocol is neither Multi-Paxos nor Raft.
    pub async fn backup(&self, path: impl AsRef<Path>) -> Result<Summary, BackupError> {
        self.node.runtime.enter(self.node.backup(path.as_ref().to_owned())).await
    }

    /// Saves what this node knows to a new file, without asking any other node. **Completed commands may be missing**,
    /// so use this only to rescue the data of a cluster that has lost its quorum or whose nodes have diverged.
    ///
    /// # Errors
    ///
    /// Fails if the file already exists or can't be written, if the node has stopped or has no data, or if the protocol
    /// is neither Multi-Paxos nor Raft.
    pub async fn backup_without_quorum(&self, path: impl AsRef<Path>) -> Result<Summary, BackupError> {
        self.node.runtime.enter(self.node.save_backup(path.as_ref().to_owned(), Completeness::Unknown)).await
    }

    /// Returns the underlying client. Use it for anything that the handle doesn't offer, such as sending queries,
    /// fetching the status of other nodes, adding learners or changing the quorums. Its methods need a tokio runtime
    /// with timers enabled.
    #[must_use]
    pub fn client(&self) -> &Client {
        &self.node.client
    }

    /// Waits until the node has stopped, and returns the reason. By then, the node has released its ports and data
    /// directory.
    pub async fn ended(&self) -> NodeError {
        self.node.ended().await
    }

    /// Shuts the node down gracefully, for all of its handles, and waits until it has stopped. A leader first spends up
    /// to two election timeouts transferring leadership to another node. The next leader completes any commands that
    /// are still in flight.
    ///
    /// # Errors
    ///
    /// Returns an error if the node has failed, either during the shutdown or earlier. Being removed from the cluster
    /// doesn't count as a failure.
    pub async fn shutdown(&self) -> Result<(), NodeError> {
        // Request the shutdown only once, because a second request would cut the leadership transfer short.
        self.node.shutdown_once.call_once(|| self.node.shutdown_signal.request(StopMode::Graceful));
        match self.ended().await {
            NodeError::Stopped | NodeError::Removed => Ok(()),
            failure => Err(failure),
        }
    }
}

impl<M: StateMachine> fmt::Debug for Replicated<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replicated").field("machine", &M::NAME).field("id", &self.id()).finish_non_exhaustive()
    }
}

/// Rejects a node ID that is out of range.
const fn validate_id(id: NodeId) -> Result<NodeId, Error> {
    if id.0 < NodeId::LIMIT { Ok(id) } else { Err(Error::Refused(Objection::Unknown(id))) }
}

/// How long to wait for a membership change. It has to be long enough for a new node to receive the entire state.
const MEMBERSHIP_CHANGE_TIMEOUT: Duration = Duration::from_secs(600);
