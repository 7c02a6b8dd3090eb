//! [`Replicated`], the handle with which your own program starts and uses a node.

mod backlog;
mod backup;
mod commands;
mod error;
mod feed;
mod node;
mod reports;
mod wording;

use std::{any::Any, borrow::Cow, fmt, net::SocketAddr, path::Path, sync::Arc, time::Duration};

use paxos_kv::{
    Ask, Custom, Failure, NodePart, Reply, StateMachine, Status,
    client::Client,
    encoding_mistake,
    members::{Goal, Objection, Report},
};
use paxos_messages::Slot;
use paxos_process::NodeId;
use tokio::sync::watch;

pub use self::{
    commands::{Commands, Executed, FollowError},
    error::Error,
};
use self::{node::EmbeddedNode, reports::Phase, wording::node_error};
use crate::{
    Config, NodeError,
    backup::{BackupError, Summary},
    node::settings::Settings,
    operator::{
        readiness::Readiness,
        wire::{Question, unpack},
    },
    os::ending::StopMode,
    start::host::Host,
};

/// A running node with the state machine `M`. Clones are handles of the same node.
///
/// The node has threads of its own, so a busy runtime does not delay its votes. So has the handle: you can use it from
/// any number of runtimes, and an idle one delays no other. Neither changes anything that belongs to the whole process,
/// such as signal handlers, the panic hook or the limit of open files. The node logs with `tracing`, to your global
/// subscriber.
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
/// You can drop each future at any time. A command is then executed once or never.
///
/// Dropping the last handle stops the node without a handover. It blocks until the ports and the directory are free: a
/// few milliseconds and a sync, and at most 30 s if the disk hangs. [`shutdown`](Self::shutdown) does not block.
#[derive(Clone)]
#[must_use = "the node stops when its last handle is dropped"]
pub struct Replicated<M: StateMachine> {
    node: Arc<EmbeddedNode>,
    /// Finds the state machine in the state of the store, whose type also depends on the [`NodePart`].
    machine: fn(&dyn Any) -> Option<Cow<'_, M>>,
}

impl<M: StateMachine> Replicated<M> {
    /// Starts a node, and returns when it listens and has read its log. This waits for no quorum, so you can start the
    /// nodes of a cluster one after the other.
    ///
    /// A node that must wait until it is [added](Self::add_member), or until its own host name exists, is returned
    /// before that. [`ended`](Self::ended) then reports its errors.
    ///
    /// # Errors
    ///
    /// If the options are invalid, if the address is in use, or if the node must not run with its data.
    pub async fn start(config: Config) -> Result<Self, NodeError> {
        Self::start_with_part::<()>(config).await
    }

    /// The same as [`start`](Self::start), with a part that is not replicated: see [`NodePart`]. Send its queries with
    /// the [`client`](Self::client).
    pub async fn start_with_part<P: NodePart<M>>(config: Config) -> Result<Self, NodeError> {
        let settings = Settings::from_config(config, Some(M::NAME)).map_err(node_error)?;
        let node = EmbeddedNode::start(settings, Host::run_custom::<M, P>).await?;
        Ok(Self { node: Arc::new(node), machine: |state| Some(state.downcast_ref::<Custom<M, P>>()?.view()) })
    }

    /// Executes a command once, and returns its answer. A follower passes the command to the leader, and repeats it if
    /// the leader changes.
    ///
    /// # Errors
    ///
    /// After [`Error::Unknown`], the command may have been executed, or may still be. After any other error, it never
    /// is.
    pub async fn apply(&self, command: M::Command) -> Result<M::Answer, Error> {
        let result = self.node.writing(self.client().try_apply::<M>(&command)).await;
        result.map_err(|error| Self::cause(error, &command))?.map_err(Error::Outdated)
    }

    /// The same as [`apply`](Self::apply), but also returns a slot that comes after the command, for
    /// [`read_after`](Self::read_after).
    pub async fn apply_with_slot(&self, command: M::Command) -> Result<(M::Answer, Slot), Error> {
        let result = self.node.writing(self.client().try_apply_with_slot::<M>(&command)).await;
        result.map_err(|error| Self::cause(error, &command))?.map_err(Error::Outdated)
    }

    /// `NotDone` invites the caller to try again, but that is useless if the command cannot be decoded.
    fn cause(error: Error, command: &M::Command) -> Error {
        match error {
            Error::NotDone(_) | Error::Failed(Failure::Unreadable) => {
                encoding_mistake(command).map_or(error, Error::Encoding)
            }
            error => error,
        }
    }

    /// Reads linearizably: the state includes every command that was answered before this call, at any node.
    ///
    /// `read` runs on the thread of this node, which does not vote meanwhile. For long work, return a clone of the
    /// data.
    ///
    /// # Errors
    ///
    /// [`Error::NotDone`] without a quorum, and [`Error::Panicked`] if `read` panics.
    pub async fn read<T: Send + 'static>(&self, read: impl FnOnce(&M) -> T + Send + 'static) -> Result<T, Error> {
        self.node.reading(async { self.visit(self.node.current_slot().await?, read).await }).await
    }

    /// Reads like [`read`](Self::read), but asks no other node. The state can be old, and after a restart older than
    /// before. [`readiness`](Self::readiness) says how old.
    pub async fn read_local<T: Send + 'static>(&self, read: impl FnOnce(&M) -> T + Send + 'static) -> Result<T, Error> {
        self.read_after(Slot(0), read).await
    }

    /// Reads like [`read_local`](Self::read_local), as soon as this node has applied all slots below `slot`. A user who
    /// keeps the slot of [`apply_with_slot`](Self::apply_with_slot) thus sees that command at every node.
    pub async fn read_after<T: Send + 'static>(
        &self,
        slot: Slot,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.node.reading(self.visit(slot, read)).await
    }

    /// Reads like [`read`](Self::read), and also returns the stream of all commands that this node executes after this
    /// state. No command is in both, and none is between them.
    ///
    /// ```no_run
    /// # use paxos_server::{Error, Replicated, StateMachine};
    /// /// Keeps a copy of the state outside the node.
    /// async fn mirror<M: StateMachine>(node: Replicated<M>) -> Result<(), Error> {
    ///     loop {
    ///         let (mut copy, mut commands) = node.follow(M::clone).await?;
    ///         // After an error, begin again with the state.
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
    /// The same as for [`read`](Self::read).
    pub async fn follow<T: Send + 'static>(
        &self,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<(T, Commands<M>), Error> {
        self.node.reading(async { self.subscribe(self.node.current_slot().await?, read).await }).await
    }

    /// The same as [`follow`](Self::follow), but reads like [`read_local`](Self::read_local), so it needs no quorum.
    /// After a restart, the stream can repeat commands that an earlier one has delivered: compare their slots and
    /// positions.
    pub async fn follow_local<T: Send + 'static>(
        &self,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<(T, Commands<M>), Error> {
        self.node.reading(self.subscribe(Slot(0), read)).await
    }

    async fn subscribe<T: Send + 'static>(
        &self,
        slot: Slot,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<(T, Commands<M>), Error> {
        let subscribe = self.node.subscription();
        let (value, (reader, first_slot)) = self.visit(slot, move |machine| (read(machine), subscribe())).await?;
        Ok((value, Commands::new(reader, self.node.phase.clone(), first_slot)))
    }

    async fn visit<T: Send + 'static>(
        &self,
        slot: Slot,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let machine = self.machine;
        self.node.visit(slot, move |state| read(&machine(state).expect("the node was started with this type"))).await
    }

    /// The ID of this node.
    #[must_use]
    pub fn id(&self) -> NodeId {
        self.node.id
    }

    /// The leader, as far as this node knows. It is `None` during an election, and always in a protocol without a
    /// leader. The channel closes when the node ends. Copy the value at once, because a borrowed value makes the node
    /// wait.
    ///
    /// This is no lock: for a moment, two nodes can both believe that they lead.
    #[must_use]
    pub fn leader(&self) -> watch::Receiver<Option<NodeId>> {
        self.node.leader.clone()
    }

    /// The slots and counters of this node, as in `paxos kv status`. This needs no quorum.
    pub async fn status(&self) -> Result<Status, Error> {
        match self.node.reading(self.node.ask(Slot(0), Ask::Status.into())).await? {
            Reply::Status(status) => Ok(status),
            other => unreachable!("expected the node's status, but got {other:?}"),
        }
    }

    /// Whether this node can vote now, as far as it knows, and how old its state may be. This needs no quorum.
    pub async fn readiness(&self) -> Result<Readiness, Error> {
        let reply = self.node.reading(self.node.ask(Slot(0), Question::Readiness.into())).await?;
        unpack(&reply).map_err(|error| Error::NotDone(error.to_string()))
    }

    /// The address of the [metrics](Config::metrics), while the node serves them.
    #[must_use]
    pub fn metrics_address(&self) -> Option<SocketAddr> {
        if let Phase::Runs { metrics } = *self.node.phase.borrow() { metrics } else { None }
    }

    /// The members and their progress, as the leader knows them.
    pub async fn members(&self) -> Result<Report, Error> {
        let client = self.client().clone();
        self.node.reading(self.node.runtime.run(async move { Ok(client.members().await?) })).await
    }

    /// Adds the node `id` at `HOST:PORT`, and returns when it has caught up and votes. Start it with
    /// [`Start::Join`](crate::Start::Join), before this call or meanwhile. An ID is never used twice.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`] if the change is impossible or would cost the quorum. [`Error::Unknown`] if it is not
    /// complete after ten minutes. A repeated call continues the change.
    pub async fn add_member(&self, id: NodeId, address: impl fmt::Display) -> Result<(), Error> {
        self.change(Goal { joins: Some((id, address.to_string())), ..Goal::default() }).await
    }

    /// Removes a node, which then ends with [`NodeError::Removed`]. The errors are those of
    /// [`add_member`](Self::add_member).
    pub async fn remove_member(&self, id: NodeId) -> Result<(), Error> {
        self.change(Goal { leaves: Some(id), ..Goal::default() }).await
    }

    /// Adds `new` like [`add_member`](Self::add_member), and removes `old` in the same change. `old` may be down.
    pub async fn replace_member(&self, old: NodeId, new: NodeId, address: impl fmt::Display) -> Result<(), Error> {
        self.change(Goal { joins: Some((new, address.to_string())), leaves: Some(old), ..Goal::default() }).await
    }

    /// Stores another address for a member. Start the node there first, or stop it. The errors are those of
    /// [`add_member`](Self::add_member).
    pub async fn move_member(&self, id: NodeId, address: impl fmt::Display) -> Result<(), Error> {
        let (client, addresses) = (self.client().clone(), [(valid(id)?, address.to_string())].into());
        let change = async move { client.move_members(&addresses, CHANGE).await };
        self.node.writing(self.node.runtime.run(change)).await.map(drop)
    }

    async fn change(&self, goal: Goal) -> Result<(), Error> {
        for id in goal.joins.iter().map(|(id, _)| *id).chain(goal.leaves) {
            valid(id)?;
        }
        let client = self.client().clone();
        let change = async move { client.change_members(&goal, CHANGE, |_, _| {}).await };
        self.node.writing(self.node.runtime.run(change)).await.map(drop)
    }

    /// Saves a [backup](crate::backup) in a new file, while the node goes on working. It has every command that was
    /// answered before this call. But if no quorum confirms this within the [deadline](Config::deadline), the backup
    /// has only what this node knows: check [`Summary::is_complete`].
    ///
    /// # Errors
    ///
    /// If the file exists or cannot be written, if the node has ended, or if its protocol is not Multi-Paxos or Raft.
    pub async fn backup(&self, path: impl AsRef<Path>) -> Result<Summary, BackupError> {
        self.node.runtime.enter(self.node.backup(path.as_ref().to_owned())).await
    }

    /// The client behind this handle, for all else: queries, the status of other nodes, learners and other quorums. Its
    /// calls need a tokio runtime with time.
    #[must_use]
    pub fn client(&self) -> &Client {
        &self.node.client
    }

    /// Waits until the node has ended, and returns the reason. Its ports and its directory are then free.
    pub async fn ended(&self) -> NodeError {
        self.node.ended().await
    }

    /// Stops the node for all its handles, and waits until it has ended. A leader first hands over to another node, for
    /// at most two election timeouts. The next leader completes the commands that are in progress.
    ///
    /// # Errors
    ///
    /// If the node has failed, now or earlier. A removal is no failure.
    pub async fn shutdown(&self) -> Result<(), NodeError> {
        // A second request would cut the handover short.
        self.node.shutdown.call_once(|| self.node.stopping.request(StopMode::Graceful));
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

const fn valid(id: NodeId) -> Result<NodeId, Error> {
    if id.0 < NodeId::LIMIT { Ok(id) } else { Err(Error::Refused(Objection::Unknown(id))) }
}

/// The time limit for a change of the members, in which a new node must receive the whole state.
const CHANGE: Duration = Duration::from_secs(600);
