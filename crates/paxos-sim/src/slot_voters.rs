//! Works out which nodes vote in each slot of a log whose membership can change. This is for observers
//! ([`Watch`](crate::Watch)), which see a run's votes but have no access to the simulated cluster.

use std::{hash::Hash, ops::RangeInclusive};

use paxos_members::Configuration;
use paxos_messages::{Ballot, CommandId, Observed, Slot, Vote};
use paxos_process::NodeSet;
use paxos_quorums::Quorums;

use crate::{World, invariants::Voters};

/// Tracks the voters of each slot and decides which votes form a quorum, using the same rules as the invariants.
#[derive(Clone, Debug)]
pub struct SlotVoters {
    initial_quorums: Quorums,
    /// The configuration after all chosen membership changes, or `None` if the membership is fixed.
    configuration: Option<Configuration>,
    /// Whether a new leader can make acceptors discard votes, as in Raft. See [`Observed::GIVES_UP_VOTES`].
    gives_up_votes: bool,
    voters: Voters<String>,
    /// The votes for membership changes in slot order, each with the acceptors that cast it.
    change_votes: Vec<(Slot, Vote<String>, NodeSet)>,
}

impl SlotVoters {
    /// Creates a tracker in which every slot uses `quorums`.
    #[must_use]
    pub const fn fixed(quorums: Quorums) -> Self {
        Self {
            initial_quorums: quorums,
            configuration: None,
            gives_up_votes: false,
            voters: Voters::new(),
            change_votes: Vec::new(),
        }
    }

    /// Creates a tracker for `world`. Call this before any node has voted.
    #[must_use]
    pub fn of<P: Observed + Clone + Hash>(world: &World<P>) -> Self {
        let world_quorums = world.setting().quorums;
        // Only processes that support membership changes report their initial members.
        let initial_members =
            world_quorums.members().iter().find_map(|node| world.process(node).initial_members()?.parse().ok());
        let configuration =
            initial_members.map(|members| Configuration { members, ..Configuration::first(world_quorums, 1) });
        let initial_quorums = configuration.as_ref().map_or(world_quorums, |initial| initial.members.quorums);

        let mut tracker = Self { configuration, gives_up_votes: P::GIVES_UP_VOTES, ..Self::fixed(initial_quorums) };
        tracker.voters.slots_have_owners = P::HAS_OWNERS;
        tracker
    }

    /// Records a vote for the value whose text is `value`. `nodes` are all the acceptors that have cast this vote so
    /// far.
    ///
    /// Returns the slots for which [`is_quorum`](Self::is_quorum) may now give a different result. For a membership
    /// change, that includes all later slots.
    pub fn voted(&mut self, slot: Slot, ballot: Ballot, value: &str, nodes: NodeSet) -> RangeInclusive<Slot> {
        // Any vote other than one for a membership change affects only its own slot.
        let Some(configuration) = &mut self.configuration else { return slot..=slot };
        let Ok(change) = value.parse() else { return slot..=slot };

        let vote = Vote { ballot, value: value.to_owned() };
        self.voters.add_change(slot, &vote.value, change);
        match self
            .change_votes
            .binary_search_by(|(other_slot, other_vote, _)| (*other_slot, other_vote).cmp(&(slot, &vote)))
        {
            Ok(position) => {
                let (_, _, recorded_nodes) = &mut self.change_votes[position];
                *recorded_nodes = nodes;
            }
            Err(position) => self.change_votes.insert(position, (slot, vote, nodes)),
        }

        let recomputed = self.voters.recompute(&self.change_votes, &self.initial_quorums, self.gives_up_votes);
        // Number 0 stands for the initial members, and means that no change has been chosen.
        if recomputed.members.number > 0 {
            *configuration = recomputed;
        }
        slot..=Slot::END
    }

    /// Whether votes from `nodes` in `ballot` are enough to choose a value in `slot`.
    #[must_use]
    pub fn is_quorum(&self, slot: Slot, ballot: Ballot, nodes: NodeSet) -> bool {
        self.voters.is_quorum(slot, ballot, nodes, &self.initial_quorums, self.gives_up_votes)
    }

    /// Returns a display name for `slot`: either its number, as in `s3`, or its command ID if each slot belongs to one
    /// node, as in Egalitarian Paxos.
    #[must_use]
    pub fn name(&self, slot: Slot) -> String {
        if self.voters.slots_have_owners { CommandId::of(slot).to_string() } else { slot.to_string() }
    }

    /// Returns the quorums of `slot`, according to the membership changes chosen so far.
    #[must_use]
    pub fn of_slot(&self, slot: Slot) -> Quorums {
        self.voters.quorums_at(slot).unwrap_or(self.initial_quorums)
    }

    /// Returns the configuration after all chosen membership changes, or `None` if the membership is fixed.
    #[must_use]
    pub const fn configuration(&self) -> Option<&Configuration> {
        self.configuration.as_ref()
    }
}
