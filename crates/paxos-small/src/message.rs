//! The log's messages and records, and their text form in scripted runs. This file contains no protocol rules.

use alloc::collections::BTreeMap;
use core::fmt;

use paxos_messages::{
    Ballot, Slot, Vote,
    multi::{Entry, Output, Timer},
};

/// A message between two nodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
#[expect(missing_docs, reason = "the sentence of each message explains its fields")]
// ANCHOR: message
pub enum Message<V> {
    /// "Promise me this ballot in all slots, and report your votes from slot `first` on."
    Prepare { ballot: Ballot, first: Slot },
    /// "I will not vote in a lower ballot. Here is my latest vote in each of those slots."
    Promise { ballot: Ballot, votes: Votes<V> },
    /// "Vote for this value in this slot."
    Accept { ballot: Ballot, slot: Slot, value: Entry<V> },
    /// "I have voted for your value in this slot."
    Accepted { ballot: Ballot, slot: Slot },
    /// "No, I have promised this higher ballot."
    Refused { promised: Ballot },
    /// "I am the leader of this ballot, and all slots below this one are chosen."
    Heartbeat { ballot: Ballot, chosen_below: Slot },
    /// The reply to a heartbeat: "This is the first slot whose value I don't know."
    Alive { missing: Slot },
    /// "This value is chosen in this slot."
    Learn { slot: Slot, value: Entry<V> },
}
// ANCHOR_END: message

/// A record that a node writes to its disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Record<V> {
    /// The node has promised this ballot for all slots.
    Promised(Ballot),
    /// The node has voted in this slot.
    Accepted(Slot, Vote<Entry<V>>),
    /// The node knows that this value is chosen in this slot.
    Learned(Slot, Entry<V>),
}

/// An acceptor's latest vote in each slot.
pub type Votes<V> = BTreeMap<Slot, Vote<Entry<V>>>;

/// The effects of a step: messages to send, records to write, timers to set and outputs for the application.
pub type Effects<V> = paxos_process::Effects<Message<V>, Record<V>, Timer, Output<V>>;

impl<V: fmt::Display> fmt::Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Prepare { ballot, first } => write!(f, "Prepare {ballot} from {first}"),
            Self::Promise { ballot, votes } => {
                write!(f, "Promise {ballot}")?;
                votes.iter().try_for_each(|(slot, Vote { ballot, value })| write!(f, " ({slot} {value} in {ballot})"))
            }
            Self::Accept { ballot, slot, value } => write!(f, "Accept {ballot} {slot} {value}"),
            Self::Accepted { ballot, slot } => write!(f, "Accepted {ballot} {slot}"),
            Self::Refused { promised } => write!(f, "Refused for {promised}"),
            Self::Heartbeat { ballot, chosen_below } => write!(f, "Heartbeat {ballot} chosen below {chosen_below}"),
            Self::Alive { missing } => write!(f, "Alive learned below {missing}"),
            Self::Learn { slot, value } => write!(f, "Learn {slot} {value}"),
        }
    }
}

impl<V: fmt::Display> fmt::Display for Record<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Promised(ballot) => write!(f, "Promised {ballot}"),
            Self::Accepted(slot, Vote { ballot, value }) => write!(f, "Accepted {ballot} {slot} {value}"),
            Self::Learned(slot, value) => write!(f, "Learned {slot} {value}"),
        }
    }
}
