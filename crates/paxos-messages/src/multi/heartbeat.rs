//! Heartbeats, for code that works with the messages of any log.

use paxos_process::NodeId;

use super::Message;
use crate::{Ballot, Slot};

/// Finds the messages that report how far a log is chosen, such as the heartbeats of a leader.
pub trait Heartbeat {
    /// If this message is such a report, returns the ballot of the leader, and the first slot that the sender does not
    /// know to be chosen. `from` is the sender. In a protocol without a leader, the ballot is always the same.
    fn sign_of_life(&self, from: NodeId) -> Option<(Ballot, Slot)>;
}

impl<V> Heartbeat for Message<V> {
    fn sign_of_life(&self, _: NodeId) -> Option<(Ballot, Slot)> {
        if let Self::Heartbeat { ballot, chosen, .. } = self { Some((*ballot, *chosen)) } else { None }
    }
}
