//! [`Commands`], a subscription to the commands that a node executes.

use std::{error, fmt, marker::PhantomData};

use paxos_codec::decode;
use paxos_kv::StateMachine;
use paxos_messages::Slot;
use tokio::{select, sync::watch, task::coop::consume_budget};

use super::{
    backlog::Lagged,
    feed::{EncodedCommand, FeedItem, Reader},
    reports::{Phase, wait_until_ended},
};
use crate::NodeError;

/// A stream of the commands that a node executes after a call to [`Replicated::follow`](crate::Replicated::follow).
///
/// Each command is delivered once, in log order, and has the same slot and position on every node. The stream includes
/// the commands of all clients and of any [`NodePart`](crate::NodePart). It leaves out queries, rejected commands, and
/// duplicates caused by client retries.
///
/// The node never waits for a reader. Across all readers, it buffers at most 65,536 unread commands, and at most 16 MiB
/// of commands and answers. A reader that lags further has [fallen behind](FollowError::FallenBehind). Nothing is
/// buffered while there are no readers.
///
/// The stream doesn't keep its node running, and doesn't survive a restart. A new stream starts from a state that
/// reflects the commands executed in the meantime, but doesn't deliver those commands. If work must not be lost, keep
/// it in the state until a command marks it as done.
#[must_use = "the node keeps commands for this stream until it is dropped"]
pub struct Commands<M> {
    reader: Reader,
    /// The node's lifecycle phase, which tells the stream when the node has stopped.
    phase: watch::Receiver<Phase>,
    first_slot: Slot,
    /// Records the state machine's type without owning one, so the stream is `Send` and `Sync` for any `M`.
    machine: PhantomData<fn() -> M>,
}

/// A command that a node has executed, with its answer. `C` and `A` are the state machine's command and answer types.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Executed<C, A> {
    /// The log slot that contains the command. To see the command's effect on another node, pass `slot.next()` to
    /// [`read_after`](crate::Replicated::read_after).
    pub slot: Slot,
    /// The command's index among the commands executed in this slot, starting at 0.
    pub position: u32,
    /// The state machine [version](StateMachine::VERSION) that executed the command. During a rolling upgrade, this is
    /// older than your program's version.
    pub version: u32,
    /// The command.
    pub command: C,
    /// The state machine's answer, or `None` if it is longer than 256 KiB or can't be encoded and decoded.
    pub answer: Option<A>,
}

/// The reason why [`Commands::next`] didn't return a command.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FollowError {
    /// The reader has missed commands, because it was too slow, or because the node installed a snapshot or discovered
    /// that its data was lost or its state had diverged. Every later call returns this error too, so call
    /// [`follow`](crate::Replicated::follow) again.
    FallenBehind,
    /// [`upgrade`](StateMachine::upgrade) converted the state at this point in the stream. No commands were missed, and
    /// the next call resumes the stream. However, a reader that keeps its own copy of the state must call `follow`
    /// again.
    Upgraded {
        /// The version that is now in effect.
        version: u32,
    },
    /// An earlier version executed a command that this version's command type can't decode. The next call resumes the
    /// stream after that command.
    Undecodable(String),
    /// The node has stopped, and the reader has received all the commands that it executed.
    Ended(NodeError),
}

impl<M: StateMachine> Commands<M> {
    pub(super) const fn new(reader: Reader, phase: watch::Receiver<Phase>, first_slot: Slot) -> Self {
        Self { reader, phase, first_slot, machine: PhantomData }
    }

    /// Returns the slot at which the stream started. The state that `follow` read includes exactly the slots below it.
    #[must_use]
    pub const fn first_slot(&self) -> Slot {
        self.first_slot
    }

    /// Waits for the next command, with no timeout. This method is cancel safe: no command is lost if you drop the
    /// future, as `select!` and `timeout` do.
    ///
    /// # Errors
    ///
    /// Returns a [`FollowError`] if the reader has fallen behind, the state was upgraded, the command can't be decoded,
    /// or the node has stopped.
    pub async fn next(&mut self) -> Result<Executed<M::Command, M::Answer>, FollowError> {
        // On a busy node there is always a command ready, so yield now and then to let other tasks run.
        consume_budget().await;

        // Once the node has stopped, deliver any remaining items before reporting the end.
        let item = select! {
            biased;
            item = self.reader.next() => item?,
            reason = wait_until_ended(&self.phase) => self.reader.try_next()?.ok_or(FollowError::Ended(reason))?,
        };

        match item {
            FeedItem::Command(encoded) => Self::decode_command(&encoded),
            FeedItem::Upgrade { version } => Err(FollowError::Upgraded { version }),
        }
    }

    /// Decodes a command and its answer. An answer that can't be decoded becomes `None`.
    fn decode_command(encoded: &EncodedCommand) -> Result<Executed<M::Command, M::Answer>, FollowError> {
        let EncodedCommand { slot, position, version, .. } = *encoded;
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

impl From<Lagged> for FollowError {
    fn from(_: Lagged) -> Self {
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
            Self::Undecodable(reason) => {
                write!(
                    f,
                    "cannot decode a command from an earlier version: {reason}. Every version must be able to decode \
                     all earlier commands"
                )
            }
            Self::Ended(reason) => reason.fmt(f),
        }
    }
}

impl error::Error for FollowError {}
