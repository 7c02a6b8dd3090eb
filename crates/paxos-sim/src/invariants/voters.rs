//! Works out who votes in each slot of a log whose membership can change. The voters are derived from the votes for the
//! membership changes, regardless of what the processes believe.
//!
//! One rule covers both Multi-Paxos and Raft. In Multi-Paxos, a change in slot i determines the voters from slot i + α
//! on, where α is the membership's [window](Members::window). Raft behaves the same way with α = 1: a quorum of the old
//! voters commits the change's entry, and a quorum of the new voters commits each entry after it. A Raft leader waits
//! for both quorums only because it can't know which of them the next election will use.

use paxos_members::{Change, Configuration, Members};
use paxos_messages::{Ballot, CommandId, Slot, Vote};
use paxos_process::{NodeSet, Value};
use paxos_quorums::{Egalitarian, Quorums};

/// The membership changes in a run, and the quorums that result from them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Voters<V> {
    /// The initial members, if some of the world's nodes aren't voters at the start.
    pub(crate) initial_members: Option<Members>,
    /// Whether each slot belongs to one node, as in Egalitarian Paxos. See
    /// [`Observed::HAS_OWNERS`](paxos_messages::Observed::HAS_OWNERS).
    pub(crate) slots_have_owners: bool,
    /// The membership changes that have received at least one vote, in slot order. Each comes with its slot and the
    /// value that encodes it.
    changes: Vec<(Slot, V, Change)>,
    /// The points at which the voters change, oldest first.
    switches: Vec<VoterSwitch>,
}

/// A point in the log at which a chosen membership change takes effect.
#[derive(Clone, Debug, PartialEq, Eq)]
struct VoterSwitch {
    /// The first slot in which the new voters vote.
    first_slot: Slot,
    /// The lowest ballot that chose the change.
    ballot: Ballot,
    quorums: Quorums,
}

impl<V: Value> Voters<V> {
    pub(crate) const fn new() -> Self {
        Self { initial_members: None, slots_have_owners: false, changes: Vec::new(), switches: Vec::new() }
    }

    /// Whether votes from `nodes` in `ballot` are enough to choose a value in `slot`. `world_quorums` are the quorums
    /// over all of the world's nodes.
    ///
    /// In Raft (`gives_up_votes`), votes in a lower ballot than a change's may belong to a log that doesn't contain the
    /// change, so they can't choose anything in the slots after it.
    pub(crate) fn is_quorum(
        &self,
        slot: Slot,
        ballot: Ballot,
        nodes: NodeSet,
        world_quorums: &Quorums,
        gives_up_votes: bool,
    ) -> bool {
        match self.switches.iter().rfind(|switch| switch.first_slot <= slot) {
            Some(switch) => switch.quorums.is_phase2(nodes) && (ballot >= switch.ballot || !gives_up_votes),
            // In Egalitarian Paxos, a fast quorum must include the slot's owner.
            None if ballot == Ballot::FAST && self.slots_have_owners => {
                nodes.contains(CommandId::of(slot).owner) && Egalitarian::of(world_quorums).is_fast(nodes)
            }
            None if ballot == Ballot::FAST => world_quorums.is_fast(nodes),
            None => self.initial_members.as_ref().map_or(world_quorums, |members| &members.quorums).is_phase2(nodes),
        }
    }

    /// Records that an acceptor has voted in `slot` for `value`, which encodes `change`.
    pub(crate) fn add_change(&mut self, slot: Slot, value: &V, change: Change) {
        let search = self
            .changes
            .binary_search_by(|(other_slot, other_value, _)| (*other_slot, other_value).cmp(&(slot, value)));
        if let Err(position) = search {
            self.changes.insert(position, (slot, value.clone(), change));
        }
    }

    /// Returns how many times the voters have changed.
    #[cfg(feature = "random")]
    pub(crate) const fn switch_count(&self) -> usize {
        self.switches.len()
    }

    /// Returns the quorums of `slot`, or `None` if it still has the initial voters.
    pub(crate) fn quorums_at(&self, slot: Slot) -> Option<Quorums> {
        self.switches.iter().rfind(|switch| switch.first_slot <= slot).map(|switch| switch.quorums)
    }

    /// Recomputes which changes are chosen, and returns the resulting configuration. Call this after each new vote for
    /// a change.
    pub(crate) fn recompute(
        &mut self,
        votes: &[(Slot, Vote<V>, NodeSet)],
        world_quorums: &Quorums,
        gives_up_votes: bool,
    ) -> Configuration {
        let initial_quorums = self.initial_members.as_ref().map_or(*world_quorums, |members| members.quorums);
        let mut configuration = Configuration::first(initial_quorums, 1);
        self.switches.clear();

        // Apply the changes in slot order, because each one can determine the voters that choose the next.
        for (slot, value, change) in &self.changes {
            let start = votes.partition_point(|(vote_slot, ..)| vote_slot < slot);
            let mut slot_votes = votes[start..].iter().take_while(|(vote_slot, ..)| vote_slot == slot);
            let choosing_vote = slot_votes.find(|(_, vote, nodes)| {
                vote.value == *value && self.is_quorum(*slot, vote.ballot, *nodes, world_quorums, gives_up_votes)
            });

            if let (Some((_, vote, _)), Some(next_configuration)) = (choosing_vote, configuration.after(*slot, change))
            {
                if let Some(first_slot) = next_configuration.switch() {
                    self.switches.push(VoterSwitch {
                        first_slot,
                        ballot: vote.ballot,
                        quorums: next_configuration.members.quorums,
                    });
                }
                configuration = next_configuration;
            }
        }

        configuration
    }
}
