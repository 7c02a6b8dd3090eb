//! Describes a log's membership for the page, and provides the buttons that change it.

use paxos_members::{Configuration, Goal};
use paxos_process::NodeId;

use super::{Decree, Game};
use crate::{Request, kind::describe_quorum_sizes, phrases::list_nodes};

impl<V: Decree> Game<V> {
    /// Returns the membership after all chosen changes. Returns `None` if there is nothing to show, because the page
    /// offers no changes and none has been chosen.
    pub(super) fn configuration(&self) -> Option<&Configuration> {
        let config = self.observer.voters.configuration()?;
        let has_changed = config.members.number > 0;
        (self.offers_membership_changes || has_changed).then_some(config)
    }

    /// Describes the current voters and quorums, omitting the final full stop.
    pub(super) fn describe_quorums(&self) -> String {
        let Some(config) = self.configuration() else { return describe_quorum_sizes(&self.cluster.setting().quorums) };

        let voters = list_nodes(config.members.voters());
        match config.old.zip(config.switch()) {
            Some((old_quorums, first_slot)) => {
                format!("In {first_slot}, the voters change from {} to {voters}", list_nodes(old_quorums.members()))
            }
            None => format!(
                "Voters: {voters}. {}",
                describe_quorum_sizes(&config.members.quorums).replace("nodes", "voters")
            ),
        }
    }

    /// Returns the node's role in the current membership, or `None` if the page doesn't show the membership.
    pub(super) fn role(&self, id: NodeId) -> Option<&'static str> {
        let config = self.configuration()?;
        let is_old_voter = config.old.unwrap_or(config.members.quorums).members().contains(id);
        let is_new_voter = config.members.voters().contains(id);

        Some(match (is_old_voter, is_new_voter) {
            (true, true) => "voter",
            (true, false) => "old voter",
            (false, true) => "new voter",
            _ if config.members.learners.contains(id) => "learner",
            _ if config.removed.contains(id) => "removed",
            _ => "spare",
        })
    }

    /// Returns the membership changes that the page offers for the node `id`. Each is a request to the leader.
    pub(super) fn membership_requests(&self, id: NodeId) -> Vec<Request> {
        // The labs' log supports only one predefined change, and has no learners.
        let supports_any_change = !self.kind.is_store && self.kind.name != "lab";
        let config = self.configuration().filter(|config| supports_any_change && !config.removed.contains(id));
        let Some(config) = config else { return Vec::new() };

        let running = self.cluster.setting().quorums.members().iter().filter(|node| self.cluster.is_up(*node));
        let newest_leader = running.filter_map(|node| Some((self.cluster.leader_ballot(node)?, node))).max();
        let leader = newest_leader.map(|(_, node)| node);

        let command_for = |goal: Goal| -> Result<String, String> {
            let change = goal.next(config).map_err(|rejection| rejection.to_string())?;
            let (mut change, leader) = change.zip(leader).ok_or("there is no leader, so ask a voter to lead first")?;
            change.addresses.clear(); // simulated nodes don't need addresses
            Ok(format!("request {leader} propose {change}"))
        };
        let request = |name, description, goal: Goal| {
            let command = command_for(goal);
            let why_not = command.clone().err();
            let command = command.unwrap_or_default();
            Request { name, asks: format!("Ask the leader to {description}"), command, value: None, why_not }
        };

        let address = config.members.addresses.get(&id).cloned().unwrap_or_else(|| id.to_string());
        let join_goal = Goal { joins: Some((id, address)), ..Goal::default() };
        let remove = request("Remove", format!("remove {id}"), Goal { leaves: Some(id), ..Goal::default() });

        if config.members.voters().contains(id) {
            vec![remove]
        } else if config.members.learners.contains(id) {
            vec![request("Make voter", format!("make {id} a voter"), join_goal), remove]
        } else {
            vec![request("Add", format!("add {id} as a learner"), join_goal)]
        }
    }
}
