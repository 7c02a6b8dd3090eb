//! Defines a log's membership, the commands that change it, and the effect of each command.
//!
//! Changing the voters takes two commands. [`Change::To`] names the new members, and [`Change::Settle`] later *settles*
//! the change, after which the old voters are no longer needed.

use alloc::{collections::BTreeMap, string::String};

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

use crate::Objection;

/// The members of a log: its voters and its learners.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Members {
    /// The version of this membership. It starts at 0, and each change must carry the next number. A change therefore
    /// has no effect if it is chosen twice or was planned against a different membership.
    pub number: u64,
    /// The voters and their quorum system.
    pub quorums: Quorums,
    /// The non-voting members. They receive the log, but their votes don't count.
    pub learners: NodeSet,
    /// The number of slots after which a change takes effect (Lamport's α): a change in slot i determines the voters
    /// from slot i + α onwards. The first change fixes this value permanently. In Raft, it is 1.
    pub window: u64,
    /// The address on which each node listens. Only drivers and clients use these, never the protocols. An address
    /// consists of 1 to 255 visible ASCII characters other than commas and semicolons. If n0 isn't a member, its entry
    /// may hold a note that encodes the [`Roles`](crate::Roles) instead.
    pub addresses: BTreeMap<NodeId, String>,
}

impl Members {
    /// Returns the nodes whose votes count.
    #[must_use]
    pub const fn voters(&self) -> NodeSet {
        self.quorums.members()
    }

    /// Returns all members, both voters and learners.
    #[must_use]
    pub const fn nodes(&self) -> NodeSet {
        self.voters().union(self.learners)
    }
}

/// A command that changes a log's membership.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Change {
    /// Switches to these members.
    To(Members),
    /// Completes a change of voters. The slot is the first one that belongs to the new voters. A quorum of them has
    /// stored every slot below it, so the old voters may stop. In Raft, this is the entry that ends joint consensus.
    Settle(Slot),
}

/// A log's membership as of a particular slot, including any change that is still in progress.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Configuration {
    /// The members specified by the latest change.
    pub members: Members,
    /// The slot of the latest change, or slot 0 for the initial members.
    pub since: Slot,
    /// The previous voters, until the latest change is settled. `None` if that change affected neither the voters nor
    /// their quorums.
    pub old: Option<Quorums>,
    /// The former members. Their IDs are never reused, because ballots contain node IDs: a new node with an old ID
    /// could open the same ballot a second time.
    pub removed: NodeSet,
}

impl Configuration {
    /// Creates a log's initial configuration. `window` is the α that the first change should specify.
    #[must_use]
    pub const fn first(quorums: Quorums, window: u64) -> Self {
        let members = Members { number: 0, quorums, learners: NodeSet::EMPTY, window, addresses: BTreeMap::new() };
        Self { members, since: Slot(0), old: None, removed: NodeSet::EMPTY }
    }

    /// Returns the configuration that results from applying `change` in `slot`, or `None` if the change has no effect.
    #[must_use]
    pub fn after(&self, slot: Slot, change: &Change) -> Option<Self> {
        match change {
            Change::To(members) if self.allows(members).is_ok() => {
                let old_quorums = self.members.quorums;
                let leaving_nodes = self.members.nodes().difference(members.nodes());
                Some(Self {
                    members: members.clone(),
                    since: slot,
                    old: (old_quorums != members.quorums).then_some(old_quorums),
                    removed: self.removed.union(leaving_nodes),
                })
            }
            // This command must be chosen by the new voters, so it only counts in one of their slots.
            Change::Settle(switch_slot) if self.switch() == Some(*switch_slot) && slot >= *switch_slot => {
                Some(Self { old: None, ..self.clone() })
            }
            Change::To(_) | Change::Settle(_) => None,
        }
    }

    /// Checks that `members` is a valid successor to this configuration.
    ///
    /// # Errors
    ///
    /// Returns the reason why a change to `members` would have no effect.
    pub fn allows(&self, members: &Members) -> Result<(), Objection> {
        let reused_ids = members.nodes().intersection(self.removed);
        // Only the first change may choose the window.
        let changes_fixed_window = self.members.number > 0 && members.window != self.members.window;

        if self.members.number.checked_add(1) != Some(members.number) {
            Err(Objection::Outdated)
        } else if self.old.is_some() {
            Err(Objection::InProgress) // limits the unchosen slots to at most two sets of voters
        } else if let Some(node) = reused_ids.iter().next() {
            Err(Objection::Used(node))
        } else if members.window == 0 || changes_fixed_window {
            Err(Objection::Window(self.members.window))
        } else {
            Ok(())
        }
    }

    /// While a change of voters is unsettled, returns the slot at which the new voters take over. Otherwise returns
    /// `None`.
    #[must_use]
    pub fn switch(&self) -> Option<Slot> {
        self.old.map(|_| Slot(self.since.0.saturating_add(self.members.window)))
    }

    /// Returns the voters for `slot`. If this configuration results from the log up to slot i, `slot` must be at least
    /// i and less than i + α. Earlier and later slots may have other voters.
    #[must_use]
    pub fn voters(&self, slot: Slot) -> Quorums {
        match self.old {
            Some(old_quorums) if Some(slot) < self.switch() => old_quorums,
            _ => self.members.quorums,
        }
    }

    /// Whether an application may propose `change` now. The change must have an effect and specify the same window as
    /// this node.
    #[must_use]
    pub fn may_propose(&self, change: &Change) -> bool {
        matches!(change, Change::To(next) if self.allows(next).is_ok() && next.window == self.members.window)
    }

    /// Returns both the old and the new voters. Only these nodes may lead.
    #[must_use]
    pub fn all_voters(&self) -> NodeSet {
        self.old.map_or(NodeSet::EMPTY, |old_quorums| old_quorums.members()).union(self.members.voters())
    }

    /// Returns the nodes that receive the log: the members, plus the old voters until the change is settled.
    #[must_use]
    pub fn nodes(&self) -> NodeSet {
        self.all_voters().union(self.members.learners)
    }

    /// Returns the IDs that are still available for new nodes.
    #[must_use]
    pub fn unused(&self) -> NodeSet {
        let all_ids: NodeSet = (0..NodeId::LIMIT).map(NodeId).collect();
        all_ids.difference(self.nodes().union(self.removed))
    }

    /// Returns the removed nodes that the log no longer needs and that can therefore be shut down.
    #[must_use]
    pub fn may_stop(&self) -> NodeSet {
        self.removed.difference(self.nodes())
    }
}
