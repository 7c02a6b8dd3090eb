//! The changes that add, replace or remove a node, and the checks before each of them.
//!
//! Any set of voters can safely follow any other. But if the new voters have no running quorum, the log stops, and no
//! further change can repair this. So a new node first gets the log as a learner (Ongaro's dissertation, 2014, §4.2.1),
//! and the leader refuses a change whose voters do not answer.

use alloc::{
    collections::BTreeMap,
    string::{String, ToString},
};

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{Quorums, Rule};

use crate::{Configuration, Members, Objection, Roles, text::is_address};

/// What a node knows about the members. Only a leader knows the other nodes' progress.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Report {
    /// The node that reports.
    pub node: NodeId,
    /// The configuration after all slots below `learned`.
    pub configuration: Configuration,
    /// The first slot that this node does not know to be chosen.
    pub learned: Slot,
    /// The first slot that each node lacks, as it has last reported to this leader.
    pub progress: BTreeMap<NodeId, Slot>,
    /// This node, and the nodes that have answered it since its last check. Right after a check, running nodes are
    /// missing until their next answer. A leader in `paxos-server` has a clock, and reports the nodes that can vote
    /// now.
    pub alive: NodeSet,
}

impl Report {
    /// The number of chosen slots that `node` lacks, as far as this node knows.
    #[must_use]
    pub fn lag(&self, node: NodeId) -> u64 {
        let progress = if node == self.node { Some(&self.learned) } else { self.progress.get(&node) };
        self.learned.0.saturating_sub(progress.map_or(0, |slot| slot.0))
    }

    /// The nodes that answer, and lack few slots. This is a guess for drivers without a clock, because slots can be
    /// large.
    #[must_use]
    pub fn ready(&self) -> NodeSet {
        self.alive.iter().filter(|node| self.lag(*node) <= NEAR).collect()
    }

    /// Whether the leader should propose these members.
    ///
    /// # Errors
    ///
    /// If the change would have no effect, or could stop the log.
    pub fn check(&self, members: &Members) -> Result<(), Objection> {
        self.check_with(members, self.ready())
    }

    /// The same as [`check`](Self::check), for a driver that has measured which nodes are `ready` to vote.
    ///
    /// # Errors
    ///
    /// If the change would have no effect, or could stop the log.
    pub fn check_with(&self, members: &Members, ready: NodeSet) -> Result<(), Objection> {
        let now = &self.configuration;
        now.allows(members)?;
        if members.window != now.members.window {
            return Err(Objection::Window(now.members.window));
        }
        // In a short log, a node without any slot is near too. So a new voter must also have the last change.
        let since = self.learned.0.saturating_sub(now.since.0);
        let mut new = members.voters().difference(now.members.voters()).iter();
        if let Some(node) = new.find(|node| !ready.contains(*node) || since <= self.lag(*node)) {
            return Err(Objection::Behind(node));
        }
        // A quorum is enough. If all voters had to answer, a dead one could never be replaced.
        let (old, new) = (now.members.quorums, members.quorums);
        if old != new && !(new.is_phase1(ready) && new.is_phase2(ready)) {
            return Err(Objection::NoQuorum(new.members().difference(ready)));
        }
        // If old slots remain after the change, the leader fills them in a new ballot. A working leader only shows that
        // the old voters have a phase-2 quorum.
        if old != new && 1 < members.window && !old.is_phase1(self.alive) {
            return Err(Objection::NoElection(old.members().difference(self.alive)));
        }
        Ok(())
    }
}

impl Configuration {
    /// The change that gives members these `addresses`. It can name several, so that two members can swap theirs.
    ///
    /// # Errors
    ///
    /// If a node is no member, or if an address is invalid or would belong to two members.
    pub fn moved(&self, addresses: &BTreeMap<NodeId, String>) -> Result<Members, Objection> {
        let mut next = Members { number: self.members.number.saturating_add(1), ..self.members.clone() };
        next.addresses.extend(addresses.clone());
        next.addresses.retain(|node, _| self.members.nodes().iter().any(|member| member == *node));
        for (node, address) in addresses {
            if !next.addresses.contains_key(node) {
                return Err(Objection::Unknown(*node));
            } else if !is_address(address) {
                return Err(Objection::InvalidAddress(address.clone()));
            } else if let Some((other, _)) = next.addresses.iter().find(|(other, at)| *other != node && *at == address)
            {
                return Err(Objection::Address(*other, address.clone()));
            }
        }
        Ok(next)
    }
}

/// What an operator wants. It can take two changes, because a new node is a learner first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Goal {
    /// A node that should be a member, and its address.
    pub joins: Option<(NodeId, String)>,
    /// Whether this node should stay a learner.
    pub only_learns: bool,
    /// A node that should no longer be a member. It leaves in the same change in which the other one becomes a voter.
    pub leaves: Option<NodeId>,
    /// The rule for the quorums of the new voters. By default, the rule stays the same.
    pub rule: Option<Rule>,
}

impl Goal {
    /// The next change towards this goal, or `None` if it is reached. The result depends only on the configuration. So
    /// it is harmless to begin again after any step.
    ///
    /// # Errors
    ///
    /// If the goal cannot be reached, or if the last change is not settled yet.
    pub fn next(&self, now: &Configuration) -> Result<Option<Members>, Objection> {
        let mut next = now.members.clone();
        let mut voters = next.voters();
        next.addresses.retain(|node, _| now.members.nodes().contains(*node));
        if let Some(node) = self.leaves {
            if !next.nodes().union(now.removed).contains(node) {
                return Err(Objection::Unknown(node));
            }
            voters = voters.without(node);
        }
        if let Some((node, address)) = &self.joins {
            self.check_joining(*node, address, now)?;
            next.addresses.insert(*node, address.clone());
            voters = if self.only_learns { voters } else { voters.with(*node) };
        }
        // The quorums are checked before the first step, so that an impossible goal leaves no learner behind.
        let quorums = self.quorums(voters, now.members.quorums)?;
        match self.joins {
            Some((node, _)) if !next.nodes().contains(node) => next.learners = next.learners.with(node),
            _ => {
                let learners = self.leaves.map_or(next.learners, |node| next.learners.without(node));
                (next.quorums, next.learners) = (quorums, learners.difference(voters));
            }
        }
        if now.old.is_some() {
            return Err(Objection::InProgress);
        }
        let is_reached = (next.quorums, next.learners) == (now.members.quorums, now.members.learners);
        Ok((!is_reached).then(|| Members { number: next.number.saturating_add(1), ..next }))
    }

    /// Checks that other changes have left room for this goal. Call this before each [step](Self::next), with the same
    /// configuration. A step has no effect after another change, so only one of two operators can replace a node.
    ///
    /// # Errors
    ///
    /// If the node that should be replaced is gone, if the learner is meant to vote, or if no ID is left.
    pub fn check(&self, now: &Configuration) -> Result<(), Objection> {
        let Some((new, _)) = self.joins else { return Ok(()) };
        if now.removed.contains(new) {
            return Err(if now.unused().is_empty() { Objection::NoIdLeft } else { Objection::Used(new) });
        }
        let votes = now.members.voters().contains(new) || Roles::of(&now.members).should_vote(new) == Some(true);
        if self.only_learns && votes {
            return Err(Objection::Votes(new));
        }
        let adds_voter = !self.only_learns && !now.members.voters().contains(new);
        match self.leaves {
            Some(old) if adds_voter && now.removed.contains(old) => Err(Objection::Replaced { old, new }),
            _ => Ok(()),
        }
    }

    fn check_joining(&self, node: NodeId, address: &str, now: &Configuration) -> Result<(), Objection> {
        let mut known = now.members.addresses.iter().filter(|(other, _)| now.members.nodes().contains(**other));
        if !is_address(address) {
            Err(Objection::InvalidAddress(address.into()))
        } else if now.removed.contains(node) || self.leaves == Some(node) {
            Err(Objection::Used(node))
        } else if let Some((other, at)) = known.find(|(other, at)| (**other == node) != (*at == address)) {
            Err(Objection::Address(*other, at.clone()))
        } else {
            Ok(())
        }
    }

    fn quorums(&self, voters: NodeSet, now: Quorums) -> Result<Quorums, Objection> {
        match (self.leaves, self.rule, now.rule()) {
            (Some(last), ..) if voters.is_empty() => Err(Objection::LastVoter(last)),
            // Weights belong to the voters in the order of their IDs, so other voters would get the weights in silence.
            (_, None, Rule::Weighted(..)) if voters != now.members() => {
                Err(Objection::Quorums("their weights must be specified".into()))
            }
            (_, rule, same) => rule.unwrap_or(same).of(voters).map_err(|why| Objection::Quorums(why.to_string())),
        }
    }
}

/// A node that lacks more slots than this is far behind. The last report of a node is up to one heartbeat old, so a
/// node that keeps up with a busy log seems to lack a few hundred slots.
const NEAR: u64 = 1_024;
