//! The messages and records of this log: those of one decision, each with its slot, and a few for the log as a whole.

mod display;

use paxos_messages::{
    Ballot, Phase, Slot,
    multi::{self, Entry, Heartbeat, Output, Request, SnapshotPart, Timer},
    single,
};
use paxos_process::{BulkId, NodeId};

/// A message between the nodes of this log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Message<V> {
    /// A message of the protocol that decides this slot.
    Instance(Slot, single::Message<Entry<V>>),
    /// For a read: "For which slots have you received messages?"
    Ask {
        /// The number of the node's current start, so that an answer to an `Ask` from before a restart is not counted.
        life: u64,
        /// The number of this `Ask`, counted since the start.
        question: u64,
    },
    /// The answer to an `Ask`: "I have not voted in any slot from `upto` on."
    Heard {
        /// The `life` of the `Ask`.
        life: u64,
        /// The number of the `Ask`.
        question: u64,
        /// The first slot after all slots for which this node has received messages.
        upto: Slot,
    },
    /// To all others, at regular intervals: "I have learned all slots below `upto`." A node that has learned less can
    /// fetch them.
    Learned {
        /// The first slot that the sender has not learned.
        upto: Slot,
    },
    /// "I do not have the chosen values from `from` on." The answer contains the values of the next slots, or a
    /// snapshot.
    Fetch {
        /// The first slot that the sender has not learned.
        from: Slot,
        /// The snapshot that the sender has already received in part: its slot, and the number of bytes. The transfer
        /// continues there. With 0 bytes, it is instead the first slot whose value the sender already has.
        partial: Option<(Slot, u64)>,
    },
    /// A part of a snapshot. The whole snapshot replaces all slots below its `upto`.
    Snapshot(SnapshotPart),
}

impl<V> Message<V> {
    /// The phase of this message. Messages that do not belong to one decision are part of learning.
    pub const fn phase(&self) -> Phase {
        match self {
            Self::Instance(_, message) => message.phase(),
            Self::Ask { .. } | Self::Heard { .. } | Self::Learned { .. } | Self::Fetch { .. } | Self::Snapshot(_) => {
                Phase::Learn
            }
        }
    }

    /// The ID of the data in this message, if it is a chosen value or a part of a snapshot. See
    /// [`Process::bulk`](paxos_process::Process::bulk).
    pub const fn bulk(&self) -> Option<BulkId> {
        match self {
            Self::Instance(slot, single::Message::Learn { .. }) => Some((slot.0, 0)),
            Self::Snapshot(part) => Some(part.bulk()),
            _ => None,
        }
    }

    /// Converts a message of the learner into one of this log. Returns `None` for messages of other roles.
    pub(crate) fn of_learner(message: multi::Message<V>) -> Option<Self> {
        match message {
            multi::Message::Learn { slot, value } => Some(Self::Instance(slot, single::Message::Learn { value })),
            multi::Message::Fetch { from, partial } => Some(Self::Fetch { from, partial }),
            multi::Message::Snapshot(part) => Some(Self::Snapshot(part)),
            _ => None,
        }
    }
}

/// There is no leader, so the ballot is always [`Ballot::FAST`]. The slot shows how far the log is chosen.
impl<V> Heartbeat for Message<V> {
    fn sign_of_life(&self, _: NodeId) -> Option<(Ballot, Slot)> {
        if let Self::Learned { upto } = self { Some((Ballot::FAST, *upto)) } else { None }
    }
}

/// Records that must survive a crash.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record<V> {
    /// A record of the protocol that decides this slot.
    Instance(Slot, single::Record<Entry<V>>),
    /// All slots below this one are chosen. Earlier records contain their values: the chosen value that this node has
    /// learned, or the value of its last vote in the slot.
    Chosen(Slot),
    /// This value is chosen in this slot, which is the next one in order. It is not the value of this node's last vote
    /// there.
    Learned(Slot, Entry<V>),
    /// A part of a snapshot. After the last part, the snapshot replaces all slots below its `upto`.
    Snapshot(SnapshotPart),
    /// The number of the current start. It is recorded when this node sends its first `Ask` after the start.
    Life(u64),
}

/// An event for a replica.
pub type Event<V> = paxos_process::Event<Message<V>, Timer, Request<V>>;

/// The effects of a replica.
pub type Effects<V> = paxos_process::Effects<Message<V>, Record<V>, Timer, Output<V>>;
