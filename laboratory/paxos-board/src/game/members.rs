//! The members of a log, and the buttons that change them.

use paxos_members::{Configuration, Goal};
use paxos_process::NodeId;

use super::{Decree, Game};
use crate::{Request, kind::sizes, words::list};

impl<V: Decree> Game<V> {
    /// The members after all chosen changes. `None` if the page has no reason to show them.
    pub(super) fn configuration(&self) -> Option<&Configuration> {
        self.seen.voters.configuration().filter(|now| self.offers_changes || 0 < now.members.number)
    }

    /// Which nodes are a quorum now, as sentences without the last full stop.
    pub(super) fn quorums(&self) -> String {
        let Some(now) = self.configuration() else { return sizes(&self.world.setting().quorums) };
        let voters = list(now.members.voters());
        match now.old.zip(now.switch()) {
            Some((old, first)) => format!("In {first}, the voters change from {} to {voters}", list(old.members())),
            None => format!("Voters: {voters}. {}", sizes(&now.members.quorums).replace("nodes", "voters")),
        }
    }

    pub(super) fn role(&self, id: NodeId) -> Option<&'static str> {
        let now = self.configuration()?;
        Some(match (now.old.unwrap_or(now.members.quorums).members().contains(id), now.members.voters().contains(id)) {
            (true, true) => "voter",
            (true, false) => "old voter",
            (false, true) => "new voter",
            _ if now.members.learners.contains(id) => "learner",
            _ if now.removed.contains(id) => "removed",
            _ => "spare",
        })
    }

    /// The changes that concern this node. They are requests to the leader.
    pub(super) fn changes(&self, id: NodeId) -> Vec<Request> {
        // The log of the labs knows only one change, and no learners.
        let is_free = !self.kind.is_store && self.kind.name != "lab";
        let offered = self.configuration().filter(|now| is_free && !now.removed.contains(id));
        let Some(now) = offered else { return Vec::new() };
        let running = self.world.setting().quorums.members().iter().filter(|node| self.world.is_up(*node));
        let leader = running.filter_map(|node| Some((self.world.leads(node)?, node))).max();
        let request = |name, asks, goal: Goal| {
            let command = goal.next(now).map_err(|objection| objection.to_string()).and_then(|next| {
                let (mut next, (_, leader)) =
                    next.zip(leader).ok_or("there is no leader, so ask a voter to lead first")?;
                next.addresses.clear(); // simulated nodes need none
                Ok(format!("request {leader} propose {next}"))
            });
            let (why_not, command) = (command.clone().err(), command.unwrap_or_default());
            Request { name, asks: format!("Ask the leader to {asks}"), command, value: None, why_not }
        };
        let address = now.members.addresses.get(&id).cloned().unwrap_or_else(|| id.to_string());
        let joins = Goal { joins: Some((id, address)), ..Goal::default() };
        let remove = request("Remove", format!("remove {id}"), Goal { leaves: Some(id), ..Goal::default() });
        if now.members.voters().contains(id) {
            vec![remove]
        } else if now.members.learners.contains(id) {
            vec![request("Make voter", format!("make {id} a voter"), joins), remove]
        } else {
            vec![request("Add", format!("add {id} as a learner"), joins)]
        }
    }
}
