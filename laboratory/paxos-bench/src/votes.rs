//! Counts the votes of all nodes. So the simulator knows when a value is chosen, before any node does.
//!
//! In Egalitarian Paxos, a command counts when a node has committed it, as in the papers.

use std::collections::BTreeMap;

use paxos_kv::{Batch, Command, members::Configuration};
use paxos_messages::{Ballot, Fact, Slot, Vote, multi::Entry};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

/// The votes in a slot, and the nodes that have cast each of them.
type Cast = BTreeMap<Vote<Entry<Batch>>, NodeSet>;

/// The votes of a run.
#[derive(Clone, Debug)]
pub(crate) struct Votes {
    members: Configuration,
    has_owners: bool,
    /// For each slot, the votes and the nodes that have cast them. `None` if a value is chosen there.
    slots: BTreeMap<Slot, Option<Cast>>,
    /// The number of slots that were chosen in a fast ballot, and in any ballot.
    pub(crate) chosen: (u64, u64),
}

impl Votes {
    pub(crate) const fn new(quorums: Quorums, has_owners: bool) -> Self {
        Self { members: Configuration::first(quorums, 1), has_owners, slots: BTreeMap::new(), chosen: (0, 0) }
    }

    /// Counts the votes of a node. Returns the session and the number of each command that is chosen with these votes.
    pub(crate) fn hear(&mut self, node: NodeId, fact: &Fact<Entry<Batch>>) -> Vec<(u64, u64)> {
        match fact {
            Fact::Voted { slot, vote } => self.vote(node, *slot, vote.clone()),
            Fact::VotedAll { ballot, from, values } => {
                let votes = values.iter().map(|value| Vote { ballot: *ballot, value: value.clone() });
                (from.0..).map(Slot).zip(votes).flat_map(|(slot, vote)| self.vote(node, slot, vote)).collect()
            }
            Fact::Learned { slot, value } if self.has_owners => {
                let Some(Some(votes)) = self.slots.insert(*slot, None) else { return Vec::new() };
                self.chosen = (
                    self.chosen.0 + u64::from(votes.keys().all(|vote| vote.ballot == Ballot::FAST)),
                    self.chosen.1 + 1,
                );
                commands(value)
            }
            _ => Vec::new(),
        }
    }

    fn vote(&mut self, node: NodeId, slot: Slot, vote: Vote<Entry<Batch>>) -> Vec<(u64, u64)> {
        let Some(votes) = self.slots.entry(slot).or_insert_with(|| Some(Cast::new())) else { return Vec::new() };
        let voters = votes.entry(vote.clone()).or_default();
        voters.insert(node);
        let (is_fast, quorums) = (vote.ballot == Ballot::FAST, self.members.voters(slot));
        if self.has_owners || !(if is_fast { quorums.is_fast(*voters) } else { quorums.is_phase2(*voters) }) {
            return Vec::new();
        }
        self.chosen = (self.chosen.0 + u64::from(is_fast), self.chosen.1 + 1);
        self.slots.insert(slot, None);
        if let Entry::Command(batch) = &vote.value
            && let Some(next) = batch.change().and_then(|change| self.members.after(slot, &change))
        {
            self.members = next;
        }
        commands(&vote.value)
    }
}

/// The session and the number of each command of a client in this value.
fn commands(value: &Entry<Batch>) -> Vec<(u64, u64)> {
    let Entry::Command(batch) = value else { return Vec::new() };
    let done = batch.commands().filter_map(|command| match command {
        Ok(Command::Do { session, sequence, .. }) => Some((session.0, sequence)),
        _ => None,
    });
    done.collect()
}
