//! The messages, records, timers, requests and outputs of a replica.

mod display;

use alloc::{boxed::Box, vec::Vec};
use core::{ops::RangeInclusive, time::Duration};

use paxos_messages::{Ballot, CommandId, Phase, Timed, Timeouts, Vote, single};

use crate::{Cell, Command, Content, Deps, Numbers};

/// An event of a replica.
pub type Event<C> = paxos_process::Event<Message<C>, Timer, Request<C>>;
/// The effects of a replica.
pub type Effects<C> = paxos_process::Effects<Message<C>, Record<C>, Timer, Output<C>>;

/// A message between nodes. In each, `id` is the command that it is about.
///
/// With [`sending_once`](crate::Replica::sending_once), an owner also sends `Waiting`, `PreAcceptOk` and `AcceptOk`, as
/// short forms of `PreAccept`, `Accept` and `Commit`.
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
    /// The owner proposes a command, with the conflicts that it knows. These are its *first* dependencies.
    PreAccept { id: CommandId, command: C, deps: Deps },
    /// The first dependencies, and the conflicts that the sender knows.
    PreAcceptOk { id: CommandId, deps: Deps },
    /// Phase 2a of Paxos: the slow path of the owner, or the end of a recovery.
    Accept { id: CommandId, ballot: Ballot, content: Content<C> },
    /// Phase 2b of Paxos.
    AcceptOk { id: CommandId, ballot: Ballot },
    /// This content is chosen.
    Commit { id: CommandId, content: Content<C> },
    /// Phase 1a of Paxos: a node begins a recovery.
    Recover { id: CommandId, ballot: Ballot },
    /// Phase 1b of Paxos.
    RecoverOk { id: CommandId, ballot: Ballot, report: Report<C> },
    /// "The owner may have committed this command with these first dependencies. Do you know of a contradiction?"
    Validate { id: CommandId, ballot: Ballot, command: C, deps: Deps },
    /// The conflicting commands that would have no order with it. With `is_refuted`, such a command is committed.
    /// `doubts` are not committed at the sender, so they may still get an order.
    ValidateOk { id: CommandId, ballot: Ballot, is_refuted: bool, doubts: Vec<CommandId> },
    /// A recovery waits for other commands. It has found this many nodes that added nothing to the first dependencies.
    Waiting { id: CommandId, matching: u8 },
    /// The sender has promised a higher ballot.
    Refused { id: CommandId, promised: Ballot },
    /// The sender runs. It has heard of the commands in `known`, and all those in `committed` are committed there.
    Heartbeat { known: Deps, committed: Deps },
    /// Asks for the contents of committed commands.
    Fetch { ids: Vec<CommandId> },
    /// The answer to `Fetch`.
    Commits { contents: Vec<(CommandId, Content<C>)> },
    /// The sender has executed the command, and no longer has its content. Ask it for a snapshot.
    Gone { id: CommandId },
    /// Asks for the page `index` of `snapshot`, or else for the first page of a snapshot that contains the command.
    FetchPage { id: CommandId, snapshot: u64, index: u32 },
    /// The answer to `FetchPage`.
    Page(Box<Page<C::Key, C::State>>),
}

impl<C: Command> Message<C> {
    /// The command that the message is about, if there is only one.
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

    /// The ballot of the message, if it has one.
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

    /// The phase of the message. The whole recovery until its `Accept` counts as an election.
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

/// What a node tells a recovery about a command.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Report<C> {
    /// The node has not helped to commit the command.
    Nothing,
    /// It has pre-accepted the command, and added nothing to these first dependencies.
    Matching(C, Deps),
    /// Its vote in the highest ballot.
    Voted(Vote<Content<C>>),
}

/// A record on the disk of a node.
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
    /// The node has seen a command, in a `PreAccept` or in a `Validate`.
    Seen {
        /// The ID of the command.
        id: CommandId,
        /// The command.
        command: C,
        /// Its first dependencies.
        first: Deps,
        /// The answer to the `PreAccept`. `None` after a `Validate`.
        answered: Option<Deps>,
    },
    /// A promise or a vote in the instance of this command.
    Of(CommandId, single::Record<Content<C>>),
    /// The chosen content. No message waits for this record.
    Committed(CommandId, Content<C>),
    /// A page of a snapshot. The snapshot counts when its last page is there.
    Page(Box<Page<C::Key, C::State>>),
}

/// The timers of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Timer {
    /// Tell all nodes which commands are committed here.
    Heartbeat,
    /// Repeat the requests that have had no answer since this timer last fired.
    Retry,
    /// Recover the commands that have not been committed since this timer last fired.
    Suspicion,
}

impl Timed for Timer {
    fn length(self, Timeouts { heartbeat, election, retry }: &Timeouts) -> RangeInclusive<Duration> {
        match self {
            Self::Heartbeat => *heartbeat..=*heartbeat,
            Self::Retry => retry.clone(),
            Self::Suspicion => election.clone(),
        }
    }
}

/// A request of the application.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Request<C> {
    /// Execute this command on all nodes. It waits until the earlier commands of this node on its key are executed
    /// here, unless the replica has a [pipeline](crate::Replica::pipelining). The replica does not limit the waiting
    /// commands.
    Propose(C),
    /// Recover this command now, and not only after a timeout. It is ignored if the node does not know of the command
    /// before it, because all skipped numbers would need a recovery too.
    Recover(CommandId),
    /// Forget the contents of all executed commands. A node that lacks one of them then needs a snapshot.
    Compact,
}

/// A report to the application.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Output<C: Command> {
    /// The content of a command is chosen. If it is a no-op, its owner proposes the command again, with a new ID.
    Committed(CommandId, Content<C>),
    /// A command was executed. After a restart, this can be reported again.
    Executed {
        /// The ID of the command.
        id: CommandId,
        /// The command.
        command: C,
        /// Its result.
        answer: C::Answer,
        /// Whether the application of this node has proposed the command since the node started.
        is_asked: bool,
    },
    /// The node has merged a snapshot into its state. The commands in it are not reported.
    Installed,
    /// A command of this application was decided in a snapshot. It was executed, or it has become a no-op.
    Unknown(C),
}

/// A part of a snapshot that fits into a message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Page<K, S> {
    /// The number of executed commands in the snapshot. One node never sends two different snapshots with the same
    /// number.
    pub snapshot: u64,
    /// The position of this page, from 0.
    pub index: u32,
    /// Some of the keys.
    pub keys: Vec<(K, Cell<S>)>,
    /// Some of the executed commands after a gap.
    pub later: Vec<CommandId>,
    /// Only in the last page: the executed commands until the first gap, and the commands that concern all keys.
    pub end: Option<(Deps, Numbers)>,
}
