//! Builds the parts of the view that concern a log: the table of slots, the leaders and the clients.

use paxos_messages::{Memory, Slot, Vote};
use paxos_process::NodeId;

use super::{Decree, Game};
use crate::{
    Client, Table,
    application::ClientState,
    clock::{ClusterState, Leader},
    phrases::last_n,
    table::{Row, build_table},
};

impl<V: Decree> Game<V> {
    /// Marks the log as having a rule that may be incorrect, such as one that a student wrote. The page then describes
    /// what the nodes do without claiming that a rule of the protocol is the cause.
    #[must_use]
    pub fn with_unknown_rule(mut self) -> Self {
        if let Some(narrator) = &mut self.observer.narrator {
            narrator.is_correct = false;
        }
        self
    }

    /// Builds the table of slots, limited to the last `limit` columns.
    pub(super) fn table_view(&self, limit: usize) -> Table {
        let row = |(id, history): (&NodeId, _)| {
            let has_unsynced = self.cluster.unsynced_count(*id) > 0;
            let durable_memory = has_unsynced.then(|| stringify_votes(self.cluster.memory_after_crash(*id), limit));
            Row { history, memory: stringify_votes(self.cluster.memory(*id), limit), durable_memory }
        };
        let rows: Vec<Row<'_>> = self.observer.nodes.iter().map(row).collect();

        let first_unchosen = self.configuration().is_some().then(|| self.first_unchosen_slot());

        // With a clock, new slots would soon push a slot in which a minority's votes lost out of view, so pin that
        // slot.
        let pinned = if self.clock.is_some() && self.observer.narrator.is_some() {
            self.observer.contested_slot(self.connectivity().running)
        } else {
            None
        };

        build_table(&self.kind, &rows, &self.observer.voters, first_unchosen, limit, pinned)
    }

    fn first_unchosen_slot(&self) -> Slot {
        // The decisions are in slot order.
        let mut slot = Slot(0);
        for decision in self.observer.decisions() {
            if decision.proposal.slot == slot {
                slot = slot.next();
            }
        }
        slot
    }

    /// Describes the clients and their last `limit` calls. Returns `None` unless the example application is running.
    pub(super) fn client_view(&self, limit: usize) -> Option<Client> {
        let application = &self.observer.narrator.as_ref()?.application;
        let state = self.cluster_state();

        let caller_view = |client: &ClientState| {
            let leader_has_quorum = state.leader_of(client.side).map(|leader| state.connectivity.can_choose(leader));
            application.caller_view(client, leader_has_quorum)
        };
        let callers = state.clients.iter().filter(|client| !client.has_left()).map(caller_view).collect();

        let next_read = self.observer.highest_request_number.saturating_add(1);
        Some(application.client_view(self.suggested_node()?, next_read, limit, callers))
    }

    /// Returns the current connectivity, leaders and clients.
    pub(super) fn cluster_state(&self) -> ClusterState {
        let narrator = self.observer.narrator.as_ref();
        let connectivity = self.connectivity();

        let as_leader = |node: NodeId| {
            let ballot = self.cluster.leader_ballot(node)?;
            let is_serving = narrator?.is_serving(node);
            Some(Leader { node, ballot, ballot_text: self.kind.format_ballot(ballot), is_serving })
        };
        let mut leaders: Vec<Leader> = connectivity.running.iter().filter_map(as_leader).collect();
        leaders.sort_by_key(|leader| leader.ballot);

        let clients = match narrator.zip(self.suggested_node()) {
            Some((narrator, node)) => narrator.application.place_clients(&connectivity.sides(), node),
            None => Vec::new(),
        };
        ClusterState { connectivity, leaders, clients }
    }

    /// Returns the best node to send a request to: the newest running leader, or else any running node.
    fn suggested_node(&self) -> Option<NodeId> {
        let rank = |node: &NodeId| (self.cluster.is_up(*node), self.cluster.leader_ballot(*node));
        // `max_by_key` returns the last of several equal maxima, so reversing makes the lowest ID win a tie.
        self.observer.nodes.keys().rev().copied().max_by_key(rank)
    }

    /// Returns the application's text on a node, or `None` if the node is down or there is no application.
    pub(super) fn application_text(&self, id: NodeId) -> Option<String> {
        let narrator = self.observer.narrator.as_ref().filter(|_| self.cluster.is_up(id))?;
        Some(self.cluster.application_text(id).unwrap_or_else(|| narrator.application.text(id)))
    }
}

/// Keeps the last `limit` votes in a node's memory and converts their values to strings.
fn stringify_votes<V: Decree>(Memory { promised, promises, from, votes }: Memory<V>, limit: usize) -> Memory<String> {
    let votes = last_n(&votes, limit)
        .iter()
        .map(|(slot, vote)| (*slot, Vote { ballot: vote.ballot, value: vote.value.to_string() }));
    Memory { promised, promises, from, votes: votes.collect() }
}
