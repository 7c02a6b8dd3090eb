//! Turns the observer's knowledge into sentences, mostly as [`Evidence`] for a violated invariant.

use paxos_messages::{CommandId, Slot};
use paxos_process::{NodeId, NodeSet};

use super::{Decision, Decree, Observer, Proposal};
use crate::{
    Evidence,
    phrases::{list_nodes, node_names},
};

impl<V: Decree> Observer<V> {
    /// Creates evidence about `nodes`, dated at the current command.
    pub(crate) fn evidence(&self, nodes: NodeSet, text: String) -> Evidence {
        Evidence { text, nodes: node_names(nodes), at: self.position }
    }

    /// Creates the evidence that a value is chosen, naming its voters.
    pub(crate) fn chosen_evidence(&self, decision: &Decision<'_, V>) -> Evidence {
        let Proposal { slot, ballot, value } = decision.proposal;
        let voter_names = list_nodes(decision.voters);
        let ballot = self.kind.format_ballot(*ballot);

        let text =
            format!("{voter_names} voted for {value} in {ballot}, so {value} is chosen{}.", self.slot_suffix(*slot));
        Evidence { at: decision.position, ..self.evidence(decision.voters, text) }
    }

    /// Creates the evidence that `node` made a proposal in the command at `position`.
    pub(crate) fn proposal_evidence(
        &self,
        Proposal { ballot, value, .. }: &Proposal<V>,
        (node, position): (NodeId, usize),
    ) -> Evidence {
        let text = format!("{node} has proposed {value} in {}.", self.kind.format_ballot(*ballot));
        Evidence { at: position, ..self.evidence(NodeSet::only(node), text) }
    }

    /// Returns a phrase such as ` in s3` for the end of a sentence. It is empty if the protocol has no slots.
    pub(super) fn slot_suffix(&self, slot: Slot) -> String {
        if self.kind.has_slots() { format!(" in {}", self.voters.name(slot)) } else { String::new() }
    }

    /// Returns a sentence, with a leading space, about whose votes count in `slot`. It is empty if every node is an
    /// ordinary voter.
    pub(crate) fn describe_voters(&self, slot: Slot) -> String {
        // In Egalitarian Paxos, each slot holds a command that one node owns.
        if self.has_owners {
            return format!(
                " In b0.0, the last vote must come from the command's owner, {}.",
                CommandId::of(slot).owner
            );
        }

        let voters = self.voters.of_slot(slot).members();
        let everyone_votes = voters.len() == self.nodes.len();
        if everyone_votes { String::new() } else { format!(" Only votes from {} count in {slot}.", list_nodes(voters)) }
    }
}
