//! Counts the votes of all simulated nodes, so that the benchmark knows when a value is chosen before any node does.
//!
//! In Egalitarian Paxos, a command counts as chosen once a node has committed it, as in the papers.

use std::collections::BTreeMap;

use paxos_kv::{Batch, Command, members::Configuration};
use paxos_messages::{Ballot, Fact, Slot, Vote, multi::Entry};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

/// The session and sequence number that identify a client's command.
type CommandId = (u64, u64);

/// The votes in one slot, each with the nodes that have cast it.
type SlotVotes = BTreeMap<Vote<Entry<Batch>>, NodeSet>;

/// Tallies the votes in every slot of a run.
#[derive(Clone, Debug)]
pub(crate) struct VoteTally {
    configuration: Configuration,
    /// Whether each slot belongs to one node's command, as in Egalitarian Paxos.
    has_owners: bool,
    /// The votes in each slot, or `None` once a value has been chosen there.
    slots: BTreeMap<Slot, Option<SlotVotes>>,
    /// The number of slots chosen in a fast ballot.
    pub(crate) fast_slots: u64,
    /// The number of slots chosen in any ballot.
    pub(crate) chosen_slots: u64,
}

impl VoteTally {
    pub(crate) const fn new(quorums: Quorums, has_owners: bool) -> Self {
        Self {
            configuration: Configuration::first(quorums, 1),
            has_owners,
            slots: BTreeMap::new(),
            fast_slots: 0,
            chosen_slots: 0,
        }
    }

    /// Counts any votes that `fact` reports for `node`. Returns the commands that become chosen as a result.
    pub(crate) fn observe(&mut self, node: NodeId, fact: &Fact<Entry<Batch>>) -> Vec<CommandId> {
        match fact {
            Fact::Voted { slot, vote } => self.count_vote(node, *slot, vote.clone()),
            Fact::VotedAll { ballot, from: first_slot, values } => {
                let slots = (first_slot.0..).map(Slot);
                let votes = values.iter().map(|value| Vote { ballot: *ballot, value: value.clone() });
                slots.zip(votes).flat_map(|(slot, vote)| self.count_vote(node, slot, vote)).collect()
            }
            Fact::Learned { slot, value } if self.has_owners => {
                let Some(Some(votes)) = self.slots.insert(*slot, None) else { return Vec::new() };
                let is_fast = votes.keys().all(|vote| vote.ballot == Ballot::FAST);
                self.fast_slots += u64::from(is_fast);
                self.chosen_slots += 1;
                command_ids(value)
            }
            _ => Vec::new(),
        }
    }

    fn count_vote(&mut self, node: NodeId, slot: Slot, vote: Vote<Entry<Batch>>) -> Vec<CommandId> {
        let Some(votes) = self.slots.entry(slot).or_insert_with(|| Some(SlotVotes::new())) else { return Vec::new() };
        let voters = votes.entry(vote.clone()).or_default();
        voters.insert(node);

        let is_fast = vote.ballot == Ballot::FAST;
        let quorums = self.configuration.voters(slot);
        let is_quorum = |voters| if is_fast { quorums.is_fast(voters) } else { quorums.is_phase2(voters) };
        if self.has_owners || !is_quorum(*voters) {
            return Vec::new();
        }

        self.fast_slots += u64::from(is_fast);
        self.chosen_slots += 1;
        self.slots.insert(slot, None);

        // A chosen membership change determines the quorums of later slots.
        if let Entry::Command(batch) = &vote.value
            && let Some(next_configuration) = batch.change().and_then(|change| self.configuration.after(slot, &change))
        {
            self.configuration = next_configuration;
        }
        command_ids(&vote.value)
    }
}

fn command_ids(value: &Entry<Batch>) -> Vec<CommandId> {
    let Entry::Command(batch) = value else { return Vec::new() };
    let ids = batch.commands().filter_map(|command| match command {
        Ok(Command::Do { session, sequence, .. }) => Some((session.0, sequence)),
        _ => None,
    });
    ids.collect()
}
