//! Turns the observer's knowledge into sentences, mostly as [`Evidence`] for a violated invariant.
//!
//! A student compares these sentences with the table of slots, so they describe a vote as the table shows it: with its
//! slot and its ballot or, in Raft, the term in which the entry was created.

use std::collections::BTreeSet;

use paxos_messages::{CommandId, Slot};
use paxos_process::{NodeId, NodeSet};

use super::{Decision, Decree, Observer, Proposal, Votes};
use crate::{
    Evidence,
    phrases::{join_list, list_nodes, node_names},
    raft_entries::{RaftEntry, raft_entries},
};

impl<V: Decree> Observer<V> {
    /// Creates evidence about `nodes`, dated at the current command.
    pub(crate) fn evidence(&self, nodes: NodeSet, text: String) -> Evidence {
        Evidence { text, nodes: node_names(nodes), at: self.position }
    }

    /// Creates the evidence that a value is chosen, naming its voters.
    pub(crate) fn chosen_evidence(&self, Decision { proposal, voters, position }: &Decision<'_, V>) -> Evidence {
        let text = format!("{}, so {} is chosen.", self.describe_votes(proposal, *voters), proposal.value);
        Evidence { at: *position, ..self.evidence(*voters, text) }
    }

    /// Creates the evidence that `node` made a proposal in the command at `position`.
    pub(crate) fn proposal_evidence(&self, proposal: &Proposal<V>, (node, position): (NodeId, usize)) -> Evidence {
        let proposer = NodeSet::only(node);
        let mut text = format!("{node} has proposed {}", self.describe_proposal(proposal, proposer));
        if self.is_older_entry(proposal, proposer) {
            text += &format!(" again as the leader of {}", self.kind.format_ballot(proposal.ballot));
        }
        Evidence { at: position, ..self.evidence(proposer, text + ".") }
    }

    /// Creates the evidence that some nodes voted for `proposal`.
    pub(crate) fn vote_evidence(&self, proposal: &Proposal<V>, votes: &Votes) -> Evidence {
        let mut text = self.describe_votes(proposal, votes.voters);
        if self.is_older_entry(proposal, votes.voters) {
            let ballot = self.kind.format_ballot(proposal.ballot);
            text += &format!(", which counts as a vote for {} in {ballot}", proposal.value);
        }
        Evidence { at: votes.last_vote_position, ..self.evidence(votes.voters, text + ".") }
    }

    /// Creates the evidence that the votes for `proposal` aren't enough to choose it.
    pub(super) fn too_few_votes_evidence(&self, proposal: &Proposal<V>, votes: &Votes) -> Evidence {
        let voter_note = self.describe_voters(proposal.slot);
        let holders = self.entry_holders(proposal, votes.voters);
        if holders.is_subset(votes.voters) {
            let text = format!("Only {}.{voter_note}", self.describe_votes(proposal, votes.voters));
            return Evidence { at: votes.last_vote_position, ..self.evidence(votes.voters, text) };
        }

        // The table shows more copies of this Raft entry than it has votes, so explain which of them count (§5.4.2).
        let text = format!(
            "{} stored {}, but only {} acknowledged it in {term} with a log that ends in an entry from {term}.\
             {voter_note}",
            list_nodes(holders),
            self.describe_proposal(proposal, holders),
            list_nodes(votes.voters),
            term = self.kind.format_ballot(proposal.ballot),
        );
        self.evidence(holders, text)
    }

    /// Says that `voters` voted for `proposal`, as a sentence without a full stop.
    pub(crate) fn describe_votes(&self, proposal: &Proposal<V>, voters: NodeSet) -> String {
        let verb = if self.kind.is_raft() { "stored" } else { "voted for" };
        let text = format!("{} {verb} {}", list_nodes(voters), self.describe_proposal(proposal, voters));
        if self.is_older_entry(proposal, voters) {
            return format!("{text} and a later entry from {}", self.kind.format_ballot(proposal.ballot));
        }
        text
    }

    /// Describes `proposal` as the table shows it on `nodes`, such as `a in b1.1`, `a in s0 (ballot b1.1)` or
    /// `a in s0 (term t1)`.
    fn describe_proposal(&self, proposal: &Proposal<V>, nodes: NodeSet) -> String {
        let Proposal { slot, ballot, value } = proposal;
        let place = self.slot_suffix(*slot);

        if self.kind.is_raft() {
            let terms: Vec<String> = self.entry_terms(proposal, nodes).iter().map(|term| format!("t{term}")).collect();
            format!("{value}{place} (term {})", join_list(&terms, "or"))
        } else if self.kind.has_slots() {
            format!("{value}{place} (ballot {ballot})")
        } else {
            format!("{value} in {ballot}")
        }
    }

    /// Whether `proposal` is a Raft entry from before the term in which `nodes` proposed it or voted for it.
    fn is_older_entry(&self, proposal: &Proposal<V>, nodes: NodeSet) -> bool {
        self.kind.is_raft() && !self.entry_terms(proposal, nodes).contains(&proposal.ballot.round)
    }

    /// Returns the term of the Raft entry that `nodes` had when they proposed or voted for `proposal`. There are
    /// several terms only if a rule is broken. If the records are lost, the proposal's own term stands in.
    fn entry_terms(&self, Proposal { slot, ballot, value }: &Proposal<V>, nodes: NodeSet) -> BTreeSet<u64> {
        let value = value.to_string();
        // The node may have overwritten the entry since then.
        let is_proposal = |entry: &RaftEntry<'_>| entry.has_value(&value) && entry.term <= ballot.round;
        let entries =
            nodes.iter().filter_map(|id| raft_entries(&self.nodes[&id].disk, *slot, &value).find(is_proposal));

        let terms: BTreeSet<u64> = entries.map(|entry| entry.term).collect();
        if terms.is_empty() { BTreeSet::from([ballot.round]) } else { terms }
    }

    /// Returns the nodes whose disks now hold the Raft entry that `voters` voted for. It is empty for other protocols.
    fn entry_holders(&self, proposal: &Proposal<V>, voters: NodeSet) -> NodeSet {
        let value = proposal.value.to_string();
        let terms = self.entry_terms(proposal, voters);
        let is_copy =
            |entry: RaftEntry<'_>| entry.record.synced && entry.has_value(&value) && terms.contains(&entry.term);

        let has_copy =
            |id: &NodeId| raft_entries(&self.nodes[id].disk, proposal.slot, &value).next().is_some_and(is_copy);
        self.nodes.keys().copied().filter(has_copy).collect()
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
