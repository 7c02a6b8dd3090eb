//! The log's messages and records. Most wrap those of a single slot's protocol, and a few concern the log as a whole.

mod display;

use paxos_messages::{
    Ballot, Phase, Slot,
    multi::{self, Entry, Output, ReportsChosen, Request, SnapshotPart, Timer},
    single,
};
use paxos_process::{BulkId, NodeId};

/// A message between the nodes of this log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Message<V> {
    /// A message of the protocol instance that decides this slot.
    Instance(Slot, single::Message<Entry<V>>),
    /// The query for a quorum read, in which a node finds out from a quorum how much of the log it must learn before it
    /// can read. It asks the receiver which slots it has received messages for.
    Ask {
        /// The sender's incarnation number, which distinguishes its runs. It keeps replies to queries from before a
        /// restart from being counted.
        #[cfg_attr(feature = "serde", serde(rename = "life"))] // the name in recorded runs
        incarnation: u64,
        /// The sequence number of this query within the incarnation.
        question: u64,
    },
    /// The reply to an `Ask`, which guarantees that the sender hasn't voted in any slot from `upto` onwards.
    Heard {
        /// The incarnation number, copied from the `Ask`.
        #[cfg_attr(feature = "serde", serde(rename = "life"))] // the name in recorded runs
        incarnation: u64,
        /// The query's sequence number, copied from the `Ask`.
        question: u64,
        /// The slot after the highest one for which the sender has received a message.
        upto: Slot,
    },
    /// A periodic broadcast announcing that the sender has learned all slots below `upto`. A node that is behind can
    /// then fetch them.
    Learned {
        /// The first slot that the sender has not learned.
        upto: Slot,
    },
    /// Requests the chosen values from slot `from` onwards. The reply contains either the next values or a snapshot.
    Fetch {
        /// The first slot that the sender has not learned.
        from: Slot,
        /// What the sender already has, as `(slot, bytes)`. If `bytes` is above 0, the sender has received that much of
        /// the snapshot that ends at `slot`, and the transfer can resume there. If it is 0, `slot` is instead the first
        /// slot whose value the sender already has.
        partial: Option<(Slot, u64)>,
    },
    /// One chunk of a snapshot. The complete snapshot replaces all slots below its `upto`.
    Snapshot(SnapshotPart),
}

impl<V> Message<V> {
    /// The protocol phase that this message belongs to. Messages that aren't part of one slot's protocol count as
    /// learning.
    pub const fn phase(&self) -> Phase {
        match self {
            Self::Instance(_, message) => message.phase(),
            Self::Ask { .. } | Self::Heard { .. } | Self::Learned { .. } | Self::Fetch { .. } | Self::Snapshot(_) => {
                Phase::Learn
            }
        }
    }

    /// Identifies the *bulk* data in this message, if it carries a chosen value or a snapshot chunk. Other messages may
    /// overtake bulk data: see [`Process::bulk`](paxos_process::Process::bulk).
    pub const fn bulk(&self) -> Option<BulkId> {
        match self {
            Self::Instance(slot, single::Message::Learn { .. }) => Some((slot.0, 0)),
            Self::Snapshot(part) => Some(part.bulk()),
            _ => None,
        }
    }

    /// Converts one of the learner's messages into a message of this log. Returns `None` for the messages of other
    /// roles.
    pub(crate) fn from_learner(message: multi::Message<V>) -> Option<Self> {
        match message {
            multi::Message::Learn { slot, value } => Some(Self::Instance(slot, single::Message::Learn { value })),
            multi::Message::Fetch { from: first_slot, partial } => Some(Self::Fetch { from: first_slot, partial }),
            multi::Message::Snapshot(part) => Some(Self::Snapshot(part)),
            _ => None,
        }
    }
}

/// `Learned` serves as the heartbeat, and its slot shows how much of the log is chosen. There is no leader, so the
/// ballot is always [`Ballot::FAST`].
impl<V> ReportsChosen for Message<V> {
    fn chosen_report(&self, _: NodeId) -> Option<(Ballot, Slot)> {
        if let Self::Learned { upto } = self { Some((Ballot::FAST, *upto)) } else { None }
    }
}

/// A change to a node's durable state, which the driver writes to disk and replays after a restart.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record<V> {
    /// A record of the protocol instance that decides this slot.
    Instance(Slot, single::Record<Entry<V>>),
    /// All slots below this one are chosen. Each slot's value is in an earlier record, either as a value that this node
    /// learned or as its latest vote in that slot.
    Chosen(Slot),
    /// The value chosen in the next slot of the log. Except in a checkpoint, it is recorded only if it isn't the value
    /// of this node's latest vote in that slot.
    Learned(Slot, Entry<V>),
    /// One chunk of a snapshot. After the last chunk, the snapshot replaces all slots below its `upto`.
    Snapshot(SnapshotPart),
    /// The node's incarnation number, which is recorded when the node sends its first `Ask` after starting.
    #[cfg_attr(feature = "serde", serde(rename = "Life"))] // the name in recorded runs
    Incarnation(u64),
}

/// An input to a [`Replica`](crate::Replica): its startup, a message, a timeout or a request.
pub type Event<V> = paxos_process::Event<Message<V>, Timer, Request<V>>;

/// The messages, records, timer operations and outputs that a [`Replica`](crate::Replica) produces in a step.
pub type Effects<V> = paxos_process::Effects<Message<V>, Record<V>, Timer, Output<V>>;
