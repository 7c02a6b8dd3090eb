//! The messages, records, timers, requests and outputs of a replica.
//!
//! A command's *owner* is the node that proposed it. *Recovery* is how a node finishes a command whose owner may have
//! failed.

mod display;

use alloc::{boxed::Box, vec::Vec};
use core::{ops::RangeInclusive, time::Duration};

use paxos_messages::{Ballot, CommandId, Phase, Timed, Timeouts, Vote, single};

use crate::{Cell, Command, Content, Deps, KeyCounters};

/// An input to a [`Replica`](crate::Replica): its startup, a message, a timeout or a request.
pub type Event<C> = paxos_process::Event<Message<C>, Timer, Request<C>>;
/// The messages, records, timer operations and outputs that a [`Replica`](crate::Replica) produces in a step.
pub type Effects<C> = paxos_process::Effects<Message<C>, Record<C>, Timer, Output<C>>;

/// A message between nodes. The `id` field identifies the command that the message concerns.
///
/// With [`sending_once`](crate::Replica::sending_once), an owner also uses `Waiting`, `PreAcceptOk` and `AcceptOk` as
/// short forms of `PreAccept`, `Accept` and `Commit`, respectively. A short form omits the command itself.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(
    feature = "serde",
    serde(bound(
        serialize = "C: serde::Serialize, Page<C::Key, C::State>: serde::Serialize",
        deserialize = "C: serde::Deserialize<'de>, Page<C::Key, C::State>: serde::Deserialize<'de>"
    ))
)]
#[expect(missing_docs, reason = "the text of each variant explains its fields")]
pub enum Message<C: Command> {
    /// The owner proposes a command. `deps` holds its *initial dependencies*, the conflicts that the owner knows of.
    PreAccept { id: CommandId, command: C, deps: Deps },
    /// The reply to `PreAccept`. `deps` holds the initial dependencies plus any other conflicts that the sender knows
    /// of.
    PreAcceptOk { id: CommandId, deps: Deps },
    /// Paxos phase 2a, which requests a vote. It is used on the owner's slow path and as the last step of recovery.
    Accept { id: CommandId, ballot: Ballot, content: Content<C> },
    /// Paxos phase 2b: the sender has voted in `ballot`.
    AcceptOk { id: CommandId, ballot: Ballot },
    /// Announces that `content` has been chosen for the command.
    Commit { id: CommandId, content: Content<C> },
    /// Paxos phase 1a: the sender starts to recover the command in `ballot`.
    Recover { id: CommandId, ballot: Ballot },
    /// Paxos phase 1b: the sender promises `ballot` and reports what it knows about the command.
    RecoverOk { id: CommandId, ballot: Ballot, report: Report<C> },
    /// Asks whether the receiver knows of a command that contradicts the initial dependencies `deps`. A recovering node
    /// sends it when the owner may have committed them on the fast path.
    Validate { id: CommandId, ballot: Ballot, command: C, deps: Deps },
    /// The reply to `Validate`, which reports the conflicting commands that would be left unordered with respect to
    /// `id`. `is_refuted` is true if one of them is committed. `doubts` lists those that aren't committed at the
    /// sender, and so may still become ordered.
    ValidateOk { id: CommandId, ballot: Ballot, is_refuted: bool, doubts: Vec<CommandId> },
    /// Announces that the recovery of `id` is waiting for other commands. `matching` is its number of *witnesses*, the
    /// nodes that added nothing to the initial dependencies.
    Waiting { id: CommandId, matching: u8 },
    /// Rejects a request because the sender has promised the higher ballot `promised`.
    Refused { id: CommandId, promised: Ballot },
    /// Shows that the sender is alive. It has heard of the commands in `known` and has committed all those in
    /// `committed`.
    Heartbeat { known: Deps, committed: Deps },
    /// Requests the contents of committed commands that the sender has missed. With no IDs, it only announces that the
    /// sender understands short forms.
    Fetch { ids: Vec<CommandId> },
    /// The reply to `Fetch`.
    Commits { contents: Vec<(CommandId, Content<C>)> },
    /// The sender has executed the command and discarded its content, so the receiver should request a snapshot.
    Gone { id: CommandId },
    /// Requests page `index` of `snapshot`. If that page is unavailable, the reply is the first page of a snapshot that
    /// includes command `id`. See [`Page`] for how snapshots are numbered.
    FetchPage { id: CommandId, snapshot: u64, index: u32 },
    /// The reply to `FetchPage`.
    Page(Box<Page<C::Key, C::State>>),
}

impl<C: Command> Message<C> {
    /// The command that the message concerns, if there is exactly one.
    #[must_use]
    pub const fn id(&self) -> Option<CommandId> {
        match self {
            Self::PreAccept { id, .. }
            | Self::PreAcceptOk { id, .. }
            | Self::Accept { id, .. }
            | Self::AcceptOk { id, .. }
            | Self::Commit { id, .. }
            | Self::Recover { id, .. }
            | Self::RecoverOk { id, .. }
            | Self::Validate { id, .. }
            | Self::ValidateOk { id, .. }
            | Self::Waiting { id, .. }
            | Self::Refused { id, .. }
            | Self::Gone { id } => Some(*id),
            Self::Heartbeat { .. }
            | Self::Fetch { .. }
            | Self::Commits { .. }
            | Self::FetchPage { .. }
            | Self::Page(_) => None,
        }
    }

    /// The ballot that the message belongs to, if any.
    #[must_use]
    pub const fn ballot(&self) -> Option<Ballot> {
        match self {
            Self::PreAccept { .. } | Self::PreAcceptOk { .. } => Some(Ballot::FAST),
            Self::Accept { ballot, .. }
            | Self::AcceptOk { ballot, .. }
            | Self::Recover { ballot, .. }
            | Self::RecoverOk { ballot, .. }
            | Self::Validate { ballot, .. }
            | Self::ValidateOk { ballot, .. } => Some(*ballot),
            _ => None,
        }
    }

    /// The protocol phase that the message belongs to. Every step of recovery before its `Accept` counts as an
    /// election.
    #[must_use]
    pub const fn phase(&self) -> Phase {
        match self {
            Self::PreAccept { .. } | Self::Accept { .. } => Phase::Propose,
            Self::PreAcceptOk { .. } | Self::AcceptOk { .. } | Self::Refused { .. } => Phase::Decide,
            Self::Recover { .. }
            | Self::RecoverOk { .. }
            | Self::Validate { .. }
            | Self::ValidateOk { .. }
            | Self::Waiting { .. } => Phase::Elect,
            Self::Commit { .. }
            | Self::Heartbeat { .. }
            | Self::Fetch { .. }
            | Self::Commits { .. }
            | Self::Gone { .. }
            | Self::FetchPage { .. }
            | Self::Page(_) => Phase::Learn,
        }
    }
}

/// What a node reports about a command in its reply to `Recover`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Report<C> {
    /// The node has neither voted nor pre-accepted the command with its initial dependencies.
    Nothing,
    /// The node pre-accepted the command without adding to these initial dependencies, which makes it a *witness*.
    Matching(C, Deps),
    /// The node has voted, and this is its vote with the highest ballot.
    Voted(Vote<Content<C>>),
}

/// A change to a node's durable state, which the driver writes to disk and replays after a restart.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(
    feature = "serde",
    serde(bound(
        serialize = "C: serde::Serialize, Page<C::Key, C::State>: serde::Serialize",
        deserialize = "C: serde::Deserialize<'de>, Page<C::Key, C::State>: serde::Deserialize<'de>"
    ))
)]
pub enum Record<C: Command> {
    /// The node has received a command in a `PreAccept` or a `Validate`.
    Seen {
        /// The ID of the command.
        id: CommandId,
        /// The command.
        command: C,
        /// The command's initial dependencies.
        first: Deps,
        /// The dependencies that the node sent in reply to the `PreAccept`, or `None` if the command came in a
        /// `Validate`.
        answered: Option<Deps>,
    },
    /// A promise or a vote in this command's Paxos instance.
    Of(CommandId, single::Record<Content<C>>),
    /// The content chosen for a command. The node acts on a commit without waiting for this record to be synced.
    Committed(CommandId, Content<C>),
    /// One page of a snapshot. The snapshot takes effect only once its last page has been recorded.
    Page(Box<Page<C::Key, C::State>>),
}

/// The timers of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Timer {
    /// Sends a heartbeat, which tells the other nodes which commands this node has committed.
    Heartbeat,
    /// Retransmits the requests that have had no reply since this timer last fired.
    Retry,
    /// Starts recovery for commands that have remained uncommitted since this timer last fired.
    Suspicion,
}

/// Takes each timer's length from the configured timeouts. There are no elections, so the election timeout is used to
/// detect stalled commands.
impl Timed for Timer {
    fn length(self, Timeouts { heartbeat, election, retry }: &Timeouts) -> RangeInclusive<Duration> {
        match self {
            Self::Heartbeat => *heartbeat..=*heartbeat,
            Self::Retry => retry.clone(),
            Self::Suspicion => election.clone(),
        }
    }
}

/// A request from the application to its replica.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Request<C> {
    /// Proposes a command for execution on all nodes. The command is queued until this node has executed its own
    /// earlier commands on the same key, unless [pipelining](crate::Replica::pipelining) is enabled. The replica
    /// doesn't limit the length of the queue.
    Propose(C),
    /// Starts recovery of this command without waiting for a timeout. The request is ignored if the node doesn't know
    /// of the owner's previous command, because every skipped number would then need to be recovered too.
    Recover(CommandId),
    /// Discards the contents of all executed commands. A node that has missed one of them will then need a snapshot.
    Compact,
}

/// A notification from a replica to its application.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Output<C: Command> {
    /// The content of a command has been chosen. If it is a no-op, the owner proposes the command again under a new ID.
    Committed(CommandId, Content<C>),
    /// A command has been executed. The same command may be reported again after a restart.
    Executed {
        /// The ID of the command.
        id: CommandId,
        /// The command.
        command: C,
        /// The result of executing the command.
        answer: C::Answer,
        /// Whether the local application proposed this command since the node last started.
        is_asked: bool,
    },
    /// The node has merged a snapshot into its state. The commands in the snapshot are not reported individually.
    Installed,
    /// The outcome of a command that the local application proposed is unknown, because the command arrived as part of
    /// a snapshot. It was either executed or replaced by a no-op.
    Unknown(C),
}

/// One chunk of a snapshot, small enough to fit in a message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Page<K, S> {
    /// Identifies the snapshot by the number of executed commands in it. A node never sends two different snapshots
    /// with the same number.
    pub snapshot: u64,
    /// The position of this page in the snapshot, counting from 0.
    pub index: u32,
    /// This page's share of the keys.
    pub keys: Vec<(K, Cell<S>)>,
    /// This page's share of the executed commands that come after a gap in their owner's numbers.
    pub later: Vec<CommandId>,
    /// Set only on the last page. It holds each owner's executed commands up to the first gap, followed by the highest
    /// commands that read all keys or write any key.
    pub end: Option<(Deps, KeyCounters)>,
}
