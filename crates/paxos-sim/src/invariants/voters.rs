//! The voters of each slot, if the members of a log can change. They follow from the votes for the changes, and not
//! from what the processes believe.
//!
//! One rule covers both logs. In Multi-Paxos, a change in slot i names the voters from slot i + α on. Raft looks the
//! same with α = 1: a quorum of the old voters makes the entry of a change permanent, and a quorum of the new voters
//! each entry after it. A leader of Raft waits for both sets, because it cannot know which of them the next election
//! will ask.

use paxos_members::{Change, Configuration, Members};
use paxos_messages::{Ballot, CommandId, Slot, Vote};
use paxos_process::{NodeSet, Value};
use paxos_quorums::{Egalitarian, Quorums};

/// The changes of members in a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Voters<V> {
    /// The first voters, if some nodes of the world are not among them.
    pub(crate) first: Option<Members>,
    /// See [`Observed::HAS_OWNERS`](paxos_messages::Observed::HAS_OWNERS).
    pub(crate) have_owners: bool,
    /// The changes with a vote, in slot order.
    changes: Vec<(Slot, V, Change)>,
    /// The chosen changes of voters: their first slot, the lowest ballot that has chosen the change, and the voters.
    switches: Vec<(Slot, Ballot, Quorums)>,
}

impl<V: Value> Voters<V> {
    pub(crate) const fn new() -> Self {
        Self { first: None, have_owners: false, changes: Vec::new(), switches: Vec::new() }
    }

    /// Whether these votes choose a value in `slot`. `all` are the quorums of all nodes of the world.
    ///
    /// In Raft (`gives_up_votes`), votes in a lower ballot than that of a change may belong to a log without the
    /// change. They choose nothing after it.
    pub(crate) fn choose(
        &self,
        slot: Slot,
        ballot: Ballot,
        nodes: NodeSet,
        all: &Quorums,
        gives_up_votes: bool,
    ) -> bool {
        match self.switches.iter().rfind(|(switch, ..)| *switch <= slot) {
            Some((_, since, quorums)) => quorums.is_phase2(nodes) && (*since <= ballot || !gives_up_votes),
            None if ballot == Ballot::FAST && self.have_owners => {
                nodes.contains(CommandId::of(slot).owner) && Egalitarian::of(all).is_fast(nodes)
            }
            None if ballot == Ballot::FAST => all.is_fast(nodes),
            None => self.first.as_ref().map_or(all, |first| &first.quorums).is_phase2(nodes),
        }
    }

    /// An acceptor has voted for `value` in `slot`, which is this change.
    pub(crate) fn add(&mut self, slot: Slot, value: &V, change: Change) {
        if let Err(place) = self.changes.binary_search_by(|(at, other, _)| (*at, other).cmp(&(slot, value))) {
            self.changes.insert(place, (slot, value.clone(), change));
        }
    }

    /// The number of chosen changes of the voters.
    #[cfg(feature = "random")]
    pub(crate) const fn switches(&self) -> usize {
        self.switches.len()
    }

    /// The voters of `slot`, if a chosen change has named them.
    pub(crate) fn of(&self, slot: Slot) -> Option<Quorums> {
        self.switches.iter().rfind(|(switch, ..)| *switch <= slot).map(|(.., quorums)| *quorums)
    }

    /// Finds the chosen changes again, after a new vote for one of them. Returns their result.
    pub(crate) fn update(
        &mut self,
        votes: &[(Slot, Vote<V>, NodeSet)],
        all: &Quorums,
        gives_up_votes: bool,
    ) -> Configuration {
        let mut now = Configuration::first(self.first.as_ref().map_or(*all, |first| first.quorums), 1);
        self.switches.clear();
        for (slot, value, change) in &self.changes {
            let mut there =
                votes[votes.partition_point(|(at, ..)| at < slot)..].iter().take_while(|(at, ..)| at == slot);
            let chosen = there.find(|(_, vote, nodes)| {
                vote.value == *value && self.choose(*slot, vote.ballot, *nodes, all, gives_up_votes)
            });
            if let Some(((_, vote, _), next)) = chosen.zip(now.after(*slot, change)) {
                self.switches.extend(next.switch().map(|switch| (switch, vote.ballot, next.members.quorums)));
                now = next;
            }
        }
        now
    }
}
