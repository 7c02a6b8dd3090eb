//! [`Commands`], the stream of the commands that a node executes.

use std::{error, fmt, marker::PhantomData};

use paxos_codec::decode;
use paxos_kv::StateMachine;
use paxos_messages::Slot;
use tokio::{select, sync::watch, task::coop::consume_budget};

use super::{
    backlog::Dropped,
    feed::{Encoded, Item, Reader},
    reports::{Phase, ended},
};
use crate::NodeError;

/// The commands that a node executes, from [`Replicated::follow`](crate::Replicated::follow) on.
///
/// Each command comes once, in the order of the log, and with the same slot and position at all nodes. The stream has
/// the commands of all clients and of a [`NodePart`](crate::NodePart). It has no queries, no refused commands, and no
/// second copy of a command that its client has repeated.
///
/// The node never waits for a reader. For all readers together, it keeps at most 65,536 unread commands, and at most 16
/// MiB of them and their answers. A reader that needs more has [fallen behind](FollowError::FallenBehind). Without
/// readers, the node keeps nothing.
///
/// The stream does not keep its node running, and does not survive a restart. A new stream begins with a state that
/// includes the commands in between, but does not deliver them. So if no work may be lost, keep it in the state until a
/// command marks it as done.
#[must_use = "the node keeps commands for this stream until it is dropped"]
pub struct Commands<M> {
    reader: Reader,
    phase: watch::Receiver<Phase>,
    first_slot: Slot,
    machine: PhantomData<fn() -> M>,
}

/// A command that a node has executed. `C` and `A` are the commands and answers of the state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Executed<C, A> {
    /// The slot of the log that contains the command. To see its effect at another node, pass `slot.next()` to
    /// [`read_after`](crate::Replicated::read_after).
    pub slot: Slot,
    /// The number of commands that were executed before it in this slot.
    pub position: u32,
    /// The [version](StateMachine::VERSION) that has executed it. During an update, this is an earlier one than yours.
    pub version: u32,
    /// The command.
    pub command: C,
    /// Its answer. `None` if the answer is longer than 256 KiB, or cannot be encoded and decoded.
    pub answer: Option<A>,
}

/// Why [`Commands::next`] returns no command.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FollowError {
    /// The reader has missed commands, because it was too slow, or because the node has installed a snapshot or has
    /// found out that its data is lost. All further calls return this error: call [`follow`](crate::Replicated::follow)
    /// again.
    FallenBehind,
    /// At this place in the stream, [`upgrade`](StateMachine::upgrade) has converted the state. No command is missed,
    /// and the next call continues. But a reader with its own copy of the state must call `follow` again.
    Upgraded {
        /// The version that is now in effect.
        version: u32,
    },
    /// An earlier version has executed a command that the type of this version cannot decode. The next call continues.
    Undecodable(String),
    /// The node no longer runs, and the reader has got all its commands.
    Ended(NodeError),
}

impl<M: StateMachine> Commands<M> {
    pub(super) const fn new(reader: Reader, phase: watch::Receiver<Phase>, first_slot: Slot) -> Self {
        Self { reader, phase, first_slot, machine: PhantomData }
    }

    /// The slot at which the stream has begun. The state that `follow` has read includes exactly the slots below it.
    #[must_use]
    pub const fn first_slot(&self) -> Slot {
        self.first_slot
    }

    /// Waits for the next command, without a time limit. If you drop the future, as `select!` and `timeout` do, no
    /// command is lost.
    ///
    /// # Errors
    ///
    /// If the reader has fallen behind, at an upgrade, and at the end of the node: see [`FollowError`].
    pub async fn next(&mut self) -> Result<Executed<M::Command, M::Answer>, FollowError> {
        consume_budget().await; // a reader of a busy node always finds a command, and must let other tasks run
        let item = select! {
            biased;
            item = self.reader.next() => item?,
            why = ended(&self.phase) => self.reader.try_next()?.ok_or(FollowError::Ended(why))?,
        };
        match item {
            Item::Command(encoded) => Self::decoded(&encoded),
            Item::Upgrade { version } => Err(FollowError::Upgraded { version }),
        }
    }

    fn decoded(encoded: &Encoded) -> Result<Executed<M::Command, M::Answer>, FollowError> {
        let Encoded { slot, position, version, .. } = *encoded;
        let command = decode(&encoded.command).map_err(|error| FollowError::Undecodable(error.to_string()))?;
        let answer = encoded.answer.as_ref().and_then(|answer| decode(answer).ok());
        Ok(Executed { slot, position, version, command, answer })
    }
}

impl<M> fmt::Debug for Commands<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Commands").field("first_slot", &self.first_slot).finish_non_exhaustive()
    }
}

impl From<Dropped> for FollowError {
    fn from(_: Dropped) -> Self {
        Self::FallenBehind
    }
}

impl fmt::Display for FollowError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FallenBehind => f.write_str("the reader has fallen behind and missed commands. Call `follow` again"),
            Self::Upgraded { version } => {
                write!(
                    f,
                    "the state was upgraded to version {version}. Call `follow` to read it again, or `next` to \
                     continue"
                )
            }
            Self::Undecodable(why) => {
                write!(
                    f,
                    "cannot decode a command from an earlier version: {why}. Every version must be able to decode \
                     all earlier commands"
                )
            }
            Self::Ended(why) => why.fmt(f),
        }
    }
}

impl error::Error for FollowError {}
