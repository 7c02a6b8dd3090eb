//! What becomes of the votes of a minority: another value is chosen in their slot, and their nodes learn this later.

use std::collections::BTreeSet;

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};

use super::{Decree, Seen};
use crate::words::{TOO_FEW, list};

#[derive(Clone, Default)]
pub(crate) struct Minority {
    /// The slots in which a node has learned that its vote has lost.
    explained: BTreeSet<Slot>,
    /// The last of these slots, and the highest slot that was learned at that moment.
    last: Option<(Slot, Slot)>,
}

impl<V: Decree> Seen<V> {
    /// Says once for each slot that votes have lost, when one of their nodes learns the chosen `value`.
    pub(super) fn explain_lost_votes(&mut self, node: NodeId, slot: Slot, value: &V) {
        let lost = self.lost_votes(slot).filter(|(.., voters)| voters.contains(node));
        let Some((voted, voters)) = lost.last().map(|(voted, voters)| (voted.to_string(), list(voters))) else {
            return;
        };
        let Some(story) = self.story.as_mut().filter(|_| self.minority.explained.insert(slot)) else { return };
        let (done, what) = if self.kind.name == "raft" { ("stored", "copies") } else { ("voted for", "votes") };
        story.reasons.push(format!(
            "{voters} had {done} {voted} in {slot}, but there were {TOO_FEW} {what} to choose it. {node} now learns \
             that {value} is chosen in that slot."
        ));
        self.minority.last = self.newest.as_ref().map(|(newest, _)| (slot, *newest));
    }

    /// The first slot in which running nodes have a vote that has lost, until a few slots after they have learned this.
    pub(crate) fn contested(&self, running: NodeSet) -> Option<Slot> {
        let newest = self.newest.as_ref()?.0;
        if let Some((slot, _)) = self.minority.last.filter(|(_, then)| newest.0 < then.0 + SHOWN_FOR) {
            return Some(slot);
        }
        let first_unknown = |node: NodeId| {
            // A node votes only a few slots ahead of what it has learned.
            let mut slots = (self.nodes[&node].end().0..=newest.0).take(4).map(Slot);
            slots.find(|slot| self.lost_votes(*slot).any(|(_, voters)| voters.contains(node)))
        };
        running.iter().filter_map(first_unknown).min()
    }

    /// The values in `slot` that are not chosen, each with its voters in one ballot, lowest ballot first.
    fn lost_votes(&self, slot: Slot) -> impl Iterator<Item = (&V, NodeSet)> {
        let all = move || self.votes.iter().filter(move |((of, ..), _)| *of == slot);
        let is_chosen = move |value: &V| all().any(|((.., it), votes)| it == value && votes.chosen.is_some());
        all().filter(move |((.., value), _)| !is_chosen(value)).map(|((.., value), votes)| (value, votes.voters))
    }
}

/// The number of slots that are chosen while a student can still see the result.
const SHOWN_FOR: u64 = 4;
