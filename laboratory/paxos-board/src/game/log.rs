//! The table of slots, and the client of a log.

use paxos_messages::{Memory, Slot, Vote};
use paxos_process::NodeId;

use super::{Decree, Game};
use crate::{
    Client, Table,
    application::Sender,
    clock::{Leader, Situation},
    table::{Row, table},
    words::last,
};

impl<V: Decree> Game<V> {
    /// For a log with a rule that may be wrong, such as that of a student. The page then says what the nodes do, but
    /// does not claim that a rule of the protocol is the cause.
    #[must_use]
    pub fn with_unknown_rule(mut self) -> Self {
        self.seen.story.iter_mut().for_each(|story| story.is_correct = false);
        self
    }

    pub(super) fn table(&self, most: usize) -> Table {
        let row = |(id, known): (&NodeId, _)| {
            let stable = (0 < self.world.unsynced(*id)).then(|| as_text(self.world.memory_after_crash(*id), most));
            Row { known, memory: as_text(self.world.memory(*id), most), stable }
        };
        let rows: Vec<Row<'_>> = self.seen.nodes.iter().map(row).collect();
        let chosen = self.seen.chosen().map(|((slot, ..), ..)| *slot);
        let open = self
            .configuration()
            .map(|_| chosen.fold(Slot(0), |open, slot| if slot == open { open.next() } else { open }));
        // With a clock, the log soon pushes this slot out of view.
        let pinned =
            self.clock.as_ref().and(self.seen.story.as_ref()).and_then(|_| self.seen.contested(self.reach().running));
        table(&self.kind, &rows, &self.seen.voters, open, most, pinned)
    }

    pub(super) fn client(&self, most: usize) -> Option<Client> {
        let (application, now) = (&self.seen.story.as_ref()?.application, self.situation());
        let caller = |sender: &Sender| {
            application.caller(sender, now.leader_of(sender.side).map(|leader| now.reach.can_choose(leader)))
        };
        let callers = now.senders.iter().filter(|sender| !sender.has_left()).map(caller).collect();
        Some(application.client(self.best_receiver()?, self.seen.number.saturating_add(1), most, callers))
    }

    pub(super) fn situation(&self) -> Situation {
        let (story, reach) = (self.seen.story.as_ref(), self.reach());
        let leader = |node: NodeId| {
            let ballot = self.world.leads(node).filter(|_| story.is_some_and(|story| story.serves(node)))?;
            Some(Leader { node, ballot, shown: self.kind.ballot(ballot) })
        };
        let mut leaders: Vec<Leader> = reach.running.iter().filter_map(leader).collect();
        leaders.sort_by_key(|leader| leader.ballot);
        let senders =
            story.zip(self.best_receiver()).map(|(story, node)| story.application.senders(&reach.sides(), node));
        Situation { reach, leaders, senders: senders.unwrap_or_default() }
    }

    /// The newest leader, or else a running node.
    fn best_receiver(&self) -> Option<NodeId> {
        let rank = |node: &NodeId| (self.world.is_up(*node), self.world.leads(*node));
        self.seen.nodes.keys().rev().copied().max_by_key(rank)
    }

    pub(super) fn text(&self, id: NodeId) -> Option<String> {
        let story = self.seen.story.as_ref().filter(|_| self.world.is_up(id))?;
        Some(self.world.text(id).unwrap_or_else(|| story.application.text(id)))
    }
}

/// The last `most` votes of a node, with their values as text.
fn as_text<V: Decree>(Memory { promised, promises, from, votes }: Memory<V>, most: usize) -> Memory<String> {
    let votes = last(&votes, most)
        .iter()
        .map(|(slot, vote)| (*slot, Vote { ballot: vote.ballot, value: vote.value.to_string() }));
    Memory { promised, promises, from, votes: votes.collect() }
}
