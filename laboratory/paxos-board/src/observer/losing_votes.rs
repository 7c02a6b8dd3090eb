//! Explains what happens to the votes of a minority. A different value is chosen in their slot, and the nodes that cast
//! them find out later.

use std::collections::BTreeSet;

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};

use super::{Decree, Observer};
use crate::phrases::{TOO_FEW_TEXT, list_nodes};

/// The slots in which a node has learned that its vote lost.
#[derive(Clone, Default)]
pub(crate) struct LosingVotes {
    /// All such slots, so that each is explained only once.
    explained_slots: BTreeSet<Slot>,
    /// The most recent such slot, and the highest slot that had been learned at that time.
    last_explained: Option<(Slot, Slot)>,
}

impl<V: Decree> Observer<V> {
    /// Called when `node` learns the chosen `value`. If the node had voted for a different value, adds an explanation,
    /// at most once per slot.
    pub(super) fn explain_losing_votes(&mut self, node: NodeId, slot: Slot, value: &V) {
        let own_losing_votes = self.unchosen_votes(slot).filter(|(_, voters)| voters.contains(node));
        let Some((losing_value, voters)) = own_losing_votes.last() else { return };
        let losing_value = losing_value.to_string();
        let voter_names = list_nodes(voters);

        let Some(narrator) = &mut self.narrator else { return };
        if !self.losing_votes.explained_slots.insert(slot) {
            return;
        }

        let (verb, noun) = if self.kind.is_raft() { ("stored", "copies") } else { ("voted for", "votes") };
        narrator.reasons.push(format!(
            "{voter_names} had {verb} {losing_value} in {slot}, but there were {TOO_FEW_TEXT} {noun} to choose it. \
             {node} now learns that {value} is chosen in that slot."
        ));
        self.losing_votes.last_explained = self.highest_learned.as_ref().map(|(highest, _)| (slot, *highest));
    }

    /// Returns the first slot in which one of the `running` nodes holds a losing vote. Once the node has learned the
    /// result, the slot is still returned until a few more slots have been learned.
    pub(crate) fn contested_slot(&self, running: NodeSet) -> Option<Slot> {
        let &(Slot(highest_learned), _) = self.highest_learned.as_ref()?;
        if let Some((slot, Slot(highest_when_explained))) = self.losing_votes.last_explained
            && highest_learned < highest_when_explained + PINNED_FOR_SLOTS
        {
            return Some(slot);
        }

        let first_losing_slot = |node: NodeId| {
            // A node votes only a few slots ahead of what it has learned, so checking four is enough.
            let Slot(first_unlearned) = self.nodes[&node].learned_end();
            let mut slots = (first_unlearned..=highest_learned).take(4).map(Slot);
            slots.find(|slot| self.unchosen_votes(*slot).any(|(_, voters)| voters.contains(node)))
        };
        running.iter().filter_map(first_losing_slot).min()
    }

    /// Returns the values in `slot` that have votes but aren't chosen. There is one item per value and ballot, with its
    /// voters, lowest ballot first.
    fn unchosen_votes(&self, slot: Slot) -> impl Iterator<Item = (&V, NodeSet)> {
        let slot_votes = move || self.votes.iter().filter(move |(proposal, _)| proposal.slot == slot);
        let is_chosen = move |value: &V| {
            slot_votes().any(|(proposal, votes)| proposal.value == *value && votes.chosen_position.is_some())
        };

        let values_with_voters = slot_votes().map(|(proposal, votes)| (&proposal.value, votes.voters));
        values_with_voters.filter(move |(value, _)| !is_chosen(value))
    }
}

/// Once its result is learned, a contested slot stays in view until this many more slots have been learned. This gives
/// the student time to see the result.
const PINNED_FOR_SLOTS: u64 = 4;
