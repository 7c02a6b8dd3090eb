//! What the board has seen, as sentences for the reader.

use paxos_messages::{CommandId, Slot};
use paxos_process::{NodeId, NodeSet};

use super::{Decision, Decree, Proposal, Seen};
use crate::{
    Evidence,
    words::{list, names},
};

impl<V: Decree> Seen<V> {
    /// A fact that the current command has made true.
    pub(crate) fn evidence(&self, nodes: NodeSet, text: String) -> Evidence {
        Evidence { text, nodes: names(nodes), at: self.steps }
    }

    pub(crate) fn is_chosen(&self, ((slot, ballot, value), voters, at): Decision<'_, V>) -> Evidence {
        let ballot = self.kind.ballot(*ballot);
        let text =
            format!("{} voted for {value} in {ballot}, so {value} is chosen{}.", list(voters), self.within(*slot));
        Evidence { at, ..self.evidence(voters, text) }
    }

    pub(crate) fn is_proposed(&self, (_, ballot, value): &Proposal<V>, (node, at): (NodeId, usize)) -> Evidence {
        let text = format!("{node} has proposed {value} in {}.", self.kind.ballot(*ballot));
        Evidence { at, ..self.evidence(NodeSet::only(node), text) }
    }

    /// The end of a sentence about a slot. Empty if the protocol has no slots.
    pub(super) fn within(&self, slot: Slot) -> String {
        if self.kind.is_log() { format!(" in {}", self.voters.name(slot)) } else { String::new() }
    }

    /// A sentence that names the voters of `slot`, after a space. Empty if all nodes are voters.
    pub(crate) fn voters_of(&self, slot: Slot) -> String {
        if self.has_owners {
            return format!(
                " In b0.0, the last vote must come from the command's owner, {}.",
                CommandId::of(slot).owner
            );
        }
        let voters = self.voters.of_slot(slot).members();
        let are_all = voters.len() == self.nodes.len();
        if are_all { String::new() } else { format!(" Only votes from {} count in {slot}.", list(voters)) }
    }
}
