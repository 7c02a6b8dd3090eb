//! Recognises heartbeats, for code that must work with the messages of any log protocol.

use paxos_process::NodeId;

use super::Message;
use crate::{Ballot, Slot};

/// Identifies the messages that report how much of a log is chosen, such as a leader's heartbeats.
pub trait ReportsChosen {
    /// If this message is a heartbeat or a similar report, returns the leader's ballot and the first slot that `sender`
    /// doesn't know to be chosen. In a leaderless protocol, the ballot is always the same.
    fn chosen_report(&self, sender: NodeId) -> Option<(Ballot, Slot)>;
}

/// In Multi-Paxos, only [`Message::Heartbeat`] counts. Its ballot already identifies the sender.
impl<V> ReportsChosen for Message<V> {
    fn chosen_report(&self, _: NodeId) -> Option<(Ballot, Slot)> {
        if let Self::Heartbeat { ballot, chosen, .. } = self { Some((*ballot, *chosen)) } else { None }
    }
}
