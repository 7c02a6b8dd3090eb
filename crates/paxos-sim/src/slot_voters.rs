//! The voters of each slot, for a [`Watch`](crate::Watch), which sees the votes of a run but not its world.

use std::{hash::Hash, ops::RangeInclusive};

use paxos_members::Configuration;
use paxos_messages::{Ballot, CommandId, Observed, Slot, Vote};
use paxos_process::NodeSet;
use paxos_quorums::Quorums;

use crate::{World, invariants::Voters};

/// Decides which votes choose a value, in the same way as the invariants.
#[derive(Clone, Debug)]
pub struct SlotVoters {
    first: Quorums,
    /// The result of the chosen changes. `None` if the members cannot change.
    configuration: Option<Configuration>,
    gives_up_votes: bool,
    voters: Voters<String>,
    /// The votes for changes, in slot order.
    votes: Vec<(Slot, Vote<String>, NodeSet)>,
}

impl SlotVoters {
    /// The same voters in all slots.
    #[must_use]
    pub const fn fixed(first: Quorums) -> Self {
        Self { first, configuration: None, gives_up_votes: false, voters: Voters::new(), votes: Vec::new() }
    }

    /// The voters of a world in which no node has voted yet.
    #[must_use]
    pub fn of<P: Observed + Clone + Hash>(world: &World<P>) -> Self {
        let all = world.setting().quorums;
        let members = all.members().iter().find_map(|node| world.process(node).first_members()?.parse().ok());
        let configuration = members.map(|members| Configuration { members, ..Configuration::first(all, 1) });
        let first = configuration.as_ref().map_or(all, |first| first.members.quorums);
        let mut new = Self { configuration, gives_up_votes: P::GIVES_UP_VOTES, ..Self::fixed(first) };
        new.voters.have_owners = P::HAS_OWNERS;
        new
    }

    /// `nodes` are all that have voted so far for the value with this text. Returns the slots in which
    /// [`is_quorum`](Self::is_quorum) may have another result now. After a change of members, these are all later
    /// slots.
    pub fn voted(&mut self, slot: Slot, ballot: Ballot, value: &str, nodes: NodeSet) -> RangeInclusive<Slot> {
        let Some(now) = &mut self.configuration else { return slot..=slot };
        let Ok(change) = value.parse() else { return slot..=slot };
        let vote = Vote { ballot, value: value.to_owned() };
        self.voters.add(slot, &vote.value, change);
        match self.votes.binary_search_by(|(at, cast, _)| (*at, cast).cmp(&(slot, &vote))) {
            Ok(place) => self.votes[place].2 = nodes,
            Err(place) => self.votes.insert(place, (slot, vote, nodes)),
        }
        let next = self.voters.update(&self.votes, &self.first, self.gives_up_votes);
        if 0 < next.members.number {
            *now = next;
        }
        slot..=Slot::END
    }

    /// Whether the votes of `nodes` in `ballot` choose a value in `slot`.
    #[must_use]
    pub fn is_quorum(&self, slot: Slot, ballot: Ballot, nodes: NodeSet) -> bool {
        self.voters.choose(slot, ballot, nodes, &self.first, self.gives_up_votes)
    }

    /// The name of a slot for a reader: `s3`, or the command if the slots have owners.
    #[must_use]
    pub fn name(&self, slot: Slot) -> String {
        if self.voters.have_owners { CommandId::of(slot).to_string() } else { slot.to_string() }
    }

    /// The voters of `slot`, as far as changes are chosen.
    #[must_use]
    pub fn of_slot(&self, slot: Slot) -> Quorums {
        self.voters.of(slot).unwrap_or(self.first)
    }

    /// The members after all chosen changes. `None` if they cannot change.
    #[must_use]
    pub const fn configuration(&self) -> Option<&Configuration> {
        self.configuration.as_ref()
    }
}
