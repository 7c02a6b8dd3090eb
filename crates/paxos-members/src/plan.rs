//! Plans the changes that add, replace or remove a node, and checks each change before it is proposed.
//!
//! Any set of voters can safely follow any other. But if the new voters don't have a running quorum, the log stalls,
//! and no further change can fix that. A new node therefore first catches up as a non-voting *learner* (Ongaro's
//! dissertation, 2014, §4.2.1), and the leader rejects a change whose voters aren't responding.

use alloc::{
    collections::BTreeMap,
    string::{String, ToString},
};

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{Quorums, Rule};

use crate::{Configuration, Members, Objection, Roles, text::is_valid_address};

/// A node's view of the membership. Only a leader knows the other nodes' progress.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Report {
    /// The node that made this report.
    pub node: NodeId,
    /// The configuration that results from the slots below `learned`.
    pub configuration: Configuration,
    /// The first slot that this node doesn't know to be chosen.
    pub learned: Slot,
    /// The first slot that each node is missing, according to its latest report to this leader.
    pub progress: BTreeMap<NodeId, Slot>,
    /// This node and the nodes that have replied to it since its last quorum check. Right after a check, even running
    /// nodes are absent until they next reply. A leader in `paxos-server` has a clock, so it instead reports the nodes
    /// that can vote now.
    pub alive: NodeSet,
}

impl Report {
    /// Returns the number of chosen slots that `node` is missing, as far as this node knows.
    #[must_use]
    pub fn lag(&self, node: NodeId) -> u64 {
        let progress = if node == self.node { Some(&self.learned) } else { self.progress.get(&node) };
        self.learned.0.saturating_sub(progress.map_or(0, |slot| slot.0))
    }

    /// Returns the nodes that are responding and are missing at most 1,024 slots. This is an estimate for callers
    /// without a clock: slots can be large, so their number is only a rough guide.
    #[must_use]
    pub fn ready(&self) -> NodeSet {
        self.alive.iter().filter(|node| self.lag(*node) <= MAX_LAG_SLOTS).collect()
    }

    /// Checks whether the leader should propose a change to `members`.
    ///
    /// # Errors
    ///
    /// Returns an error if the change would have no effect or could stall the log.
    pub fn check(&self, members: &Members) -> Result<(), Objection> {
        self.check_with(members, self.ready())
    }

    /// Like [`check`](Self::check), for a caller that has measured which nodes are `ready` to vote.
    ///
    /// # Errors
    ///
    /// Returns an error if the change would have no effect or could stall the log.
    pub fn check_with(&self, members: &Members, ready: NodeSet) -> Result<(), Objection> {
        let current = &self.configuration;
        current.allows(members)?;
        if members.window != current.members.window {
            return Err(Objection::Window(current.members.window));
        }

        // In a short log, even a node with no slots at all counts as ready, so a new voter must also have received the
        // latest membership change.
        let slots_since_change = self.learned.0.saturating_sub(current.since.0);
        let mut added_voters = members.voters().difference(current.members.voters()).iter();
        if let Some(node) = added_voters.find(|node| !ready.contains(*node) || self.lag(*node) >= slots_since_change) {
            return Err(Objection::Behind(node));
        }

        // A quorum of ready voters is enough. If all of them had to respond, a dead voter could never be replaced.
        let old_quorums = current.members.quorums;
        let new_quorums = members.quorums;
        let changes_quorums = old_quorums != new_quorums;
        if changes_quorums && !(new_quorums.is_phase1(ready) && new_quorums.is_phase2(ready)) {
            return Err(Objection::NoQuorum(new_quorums.members().difference(ready)));
        }

        // If some slots after the change still belong to the old voters, the leader fills them in a new ballot, which
        // takes a phase-1 quorum. A working leader only proves that the old voters have a phase-2 quorum.
        if changes_quorums && members.window > 1 && !old_quorums.is_phase1(self.alive) {
            return Err(Objection::NoElection(old_quorums.members().difference(self.alive)));
        }
        Ok(())
    }
}

impl Configuration {
    /// Returns the change that moves members to new `addresses`. It can move several at once, so that two members can
    /// swap addresses.
    ///
    /// # Errors
    ///
    /// Returns an error if a node isn't a member, or if an address is invalid or would be shared by two members.
    pub fn moved(&self, addresses: &BTreeMap<NodeId, String>) -> Result<Members, Objection> {
        let mut next_members = Members { number: self.members.number.saturating_add(1), ..self.members.clone() };
        next_members.addresses.extend(addresses.clone());
        // Keep only the members' addresses, so that an unknown node is detected below.
        next_members.addresses.retain(|node, _| self.members.nodes().iter().any(|member| member == *node));

        for (node, address) in addresses {
            if !next_members.addresses.contains_key(node) {
                return Err(Objection::Unknown(*node));
            }
            if !is_valid_address(address) {
                return Err(Objection::InvalidAddress(address.clone()));
            }
            let conflict = next_members
                .addresses
                .iter()
                .find(|(other, other_address)| *other != node && *other_address == address);
            if let Some((other, _)) = conflict {
                return Err(Objection::Address(*other, address.clone()));
            }
        }
        Ok(next_members)
    }
}

/// An operator's request to add, replace or remove a node. Reaching the goal can take two changes, because a new node
/// starts as a learner.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Goal {
    /// The node to add, and its address.
    pub joins: Option<(NodeId, String)>,
    /// Whether the added node should stay a learner instead of becoming a voter.
    pub only_learns: bool,
    /// The node to remove. It leaves in the same change that makes the added node a voter.
    pub leaves: Option<NodeId>,
    /// The quorum rule for the new voters, or `None` to keep the current rule.
    pub rule: Option<Rule>,
}

impl Goal {
    /// Returns the next change towards this goal, or `None` if the goal has been reached. The result depends only on
    /// the configuration, so it is safe to start over after any step.
    ///
    /// # Errors
    ///
    /// Returns an error if the goal can't be reached, or if the previous change is still in progress.
    pub fn next(&self, current: &Configuration) -> Result<Option<Members>, Objection> {
        let mut next_members = current.members.clone();
        let mut voters = next_members.voters();
        next_members.addresses.retain(|node, _| current.members.nodes().contains(*node));

        // Work out who the voters will be once the goal is reached.
        if let Some(node) = self.leaves {
            if !next_members.nodes().union(current.removed).contains(node) {
                return Err(Objection::Unknown(node));
            }
            voters = voters.without(node);
        }
        if let Some((node, address)) = &self.joins {
            self.check_joining(*node, address, current)?;
            next_members.addresses.insert(*node, address.clone());
            if !self.only_learns {
                voters = voters.with(*node);
            }
        }

        // Check the final quorums before the first step, so that an impossible goal doesn't leave a learner behind.
        let quorums = self.target_quorums(voters, current.members.quorums)?;
        match self.joins {
            // First step: add the new node as a learner.
            Some((node, _)) if !next_members.nodes().contains(node) => {
                next_members.learners = next_members.learners.with(node);
            }
            // Final step: switch to the new voters.
            _ => {
                let learners = self.leaves.map_or(next_members.learners, |node| next_members.learners.without(node));
                next_members.quorums = quorums;
                next_members.learners = learners.difference(voters);
            }
        }

        if current.old.is_some() {
            return Err(Objection::InProgress);
        }
        let is_reached =
            next_members.quorums == current.members.quorums && next_members.learners == current.members.learners;
        if is_reached {
            return Ok(None);
        }
        Ok(Some(Members { number: next_members.number.saturating_add(1), ..next_members }))
    }

    /// Checks that no other change has conflicted with this goal. Call this before each [step](Self::next), with the
    /// same configuration. A step has no effect if another change gets in first, so when two operators try to replace
    /// the same node, only one succeeds.
    ///
    /// # Errors
    ///
    /// Returns an error if the new node's ID belongs to a removed node, if a node that should stay a learner is or will
    /// become a voter, or if the node to be replaced is already gone.
    pub fn check(&self, current: &Configuration) -> Result<(), Objection> {
        let Some((new_node, _)) = self.joins else { return Ok(()) };
        if current.removed.contains(new_node) {
            return Err(if current.unused().is_empty() { Objection::NoIdLeft } else { Objection::Used(new_node) });
        }

        let is_or_will_be_voter = current.members.voters().contains(new_node)
            || Roles::of(&current.members).should_vote(new_node) == Some(true);
        if self.only_learns && is_or_will_be_voter {
            return Err(Objection::Votes(new_node));
        }

        let adds_voter = !self.only_learns && !current.members.voters().contains(new_node);
        match self.leaves {
            Some(old_node) if adds_voter && current.removed.contains(old_node) => {
                Err(Objection::Replaced { old: old_node, new: new_node })
            }
            _ => Ok(()),
        }
    }

    /// Checks that `node` can join at `address`.
    fn check_joining(&self, node: NodeId, address: &str, current: &Configuration) -> Result<(), Objection> {
        // A member conflicts if it has the same ID but another address, or the same address but another ID.
        let mut member_addresses =
            current.members.addresses.iter().filter(|(other, _)| current.members.nodes().contains(**other));
        let conflict = member_addresses.find(|(other, other_address)| (**other == node) != (*other_address == address));

        if !is_valid_address(address) {
            Err(Objection::InvalidAddress(address.into()))
        } else if current.removed.contains(node) || self.leaves == Some(node) {
            Err(Objection::Used(node))
        } else if let Some((other, other_address)) = conflict {
            Err(Objection::Address(*other, other_address.clone()))
        } else {
            Ok(())
        }
    }

    /// Returns the quorums that `voters` will have, under this goal's rule or else the current one.
    fn target_quorums(&self, voters: NodeSet, current: Quorums) -> Result<Quorums, Objection> {
        match (self.leaves, self.rule, current.rule()) {
            (Some(last_voter), ..) if voters.is_empty() => Err(Objection::LastVoter(last_voter)),
            // Weights are assigned to the voters in order of ID, so with different voters they would silently move to
            // other nodes.
            (_, None, Rule::Weighted(..)) if voters != current.members() => {
                Err(Objection::Quorums("their weights must be specified".into()))
            }
            (_, rule, current_rule) => {
                rule.unwrap_or(current_rule).of(voters).map_err(|error| Objection::Quorums(error.to_string()))
            }
        }
    }
}

/// A node that is missing more slots than this counts as far behind. A node's latest report can be a heartbeat old, so
/// even one that keeps up with a busy log appears to be missing a few hundred slots.
const MAX_LAG_SLOTS: u64 = 1_024;
