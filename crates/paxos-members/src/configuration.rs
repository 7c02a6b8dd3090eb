//! The members of a log, and what a change does to them.

use alloc::{collections::BTreeMap, string::String};

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

use crate::Objection;

/// The nodes of a log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Members {
    /// The first members have number 0, and each change has the next number. So a change that is chosen twice, or that
    /// was planned for other members, has no effect.
    pub number: u64,
    /// The voters, and which sets of them are quorums.
    pub quorums: Quorums,
    /// Nodes that get the log, but whose votes do not count.
    pub learners: NodeSet,
    /// Lamport's α: a change in slot i names the voters from slot i + α on. The first change sets it permanently. It is
    /// 1 in Raft.
    pub window: u64,
    /// Where the nodes listen, for drivers and clients. The protocols do not read the addresses. Each has 1 to 255
    /// visible ASCII characters, and no comma or semicolon. If n0 is no member, its entry can be a note with
    /// [`Roles`](crate::Roles).
    pub addresses: BTreeMap<NodeId, String>,
}

impl Members {
    /// The nodes whose votes count.
    #[must_use]
    pub const fn voters(&self) -> NodeSet {
        self.quorums.members()
    }

    /// The voters and the learners.
    #[must_use]
    pub const fn nodes(&self) -> NodeSet {
        self.voters().union(self.learners)
    }
}

/// A command that changes the members of a log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Change {
    /// These are the next members.
    To(Members),
    /// The old voters may stop, because a quorum of the new voters has stored all slots below this one. It is the first
    /// slot of the new voters. In Raft, this is the entry that ends the joint consensus.
    Settle(Slot),
}

/// The members of a log after some of its slots.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Configuration {
    /// The members that the last change has named.
    pub members: Members,
    /// The slot of this change. It is 0 for the first members.
    pub since: Slot,
    /// The voters before this change, until it is settled. `None` if the change has kept the voters and their quorums.
    pub old: Option<Quorums>,
    /// The nodes that were members, and are none now. Their IDs are never used again, because ballots contain them: a
    /// new node with an old ID could open the same ballot a second time.
    pub removed: NodeSet,
}

impl Configuration {
    /// The members with which a log begins. `window` is the α that the first change should have.
    #[must_use]
    pub const fn first(quorums: Quorums, window: u64) -> Self {
        let members = Members { number: 0, quorums, learners: NodeSet::EMPTY, window, addresses: BTreeMap::new() };
        Self { members, since: Slot(0), old: None, removed: NodeSet::EMPTY }
    }

    /// The configuration after `change` in `slot`. Returns `None` if the change has no effect.
    #[must_use]
    pub fn after(&self, slot: Slot, change: &Change) -> Option<Self> {
        match change {
            Change::To(members) => self.allows(members).is_ok().then(|| Self {
                members: members.clone(),
                since: slot,
                old: Some(self.members.quorums).filter(|old| *old != members.quorums),
                removed: self.removed.union(self.members.nodes().difference(members.nodes())),
            }),
            // The new voters themselves must choose this command.
            Change::Settle(first) => {
                (self.switch() == Some(*first) && *first <= slot).then(|| Self { old: None, ..self.clone() })
            }
        }
    }

    /// Whether `members` can be the next ones.
    ///
    /// # Errors
    ///
    /// The reason why the change would have no effect.
    pub fn allows(&self, members: &Members) -> Result<(), Objection> {
        let used = members.nodes().intersection(self.removed);
        if self.members.number.checked_add(1) != Some(members.number) {
            Err(Objection::Outdated)
        } else if self.old.is_some() {
            Err(Objection::InProgress) // so the slots that are not chosen yet have at most two sets of voters
        } else if let Some(node) = used.iter().next() {
            Err(Objection::Used(node))
        } else if members.window == 0 || 0 < self.members.number && members.window != self.members.window {
            Err(Objection::Window(self.members.window))
        } else {
            Ok(())
        }
    }

    /// The first slot of the new voters, while a change of the voters is not settled.
    #[must_use]
    pub fn switch(&self) -> Option<Slot> {
        self.old.map(|_| Slot(self.since.0.saturating_add(self.members.window)))
    }

    /// The voters of `slot`. It must be less than α slots after the last slot that this configuration includes, and not
    /// before this slot.
    #[must_use]
    pub fn voters(&self, slot: Slot) -> Quorums {
        self.old.filter(|_| Some(slot) < self.switch()).unwrap_or(self.members.quorums)
    }

    /// Whether an application may propose `change` now. It must have an effect, and the window of this node.
    #[must_use]
    pub fn may_propose(&self, change: &Change) -> bool {
        matches!(change, Change::To(next) if self.allows(next).is_ok() && next.window == self.members.window)
    }

    /// The old and the new voters. Only they may lead.
    #[must_use]
    pub fn all_voters(&self) -> NodeSet {
        self.old.map_or(NodeSet::EMPTY, |old| old.members()).union(self.members.voters())
    }

    /// The nodes that get the log: the members, and the old voters until the change is settled.
    #[must_use]
    pub fn nodes(&self) -> NodeSet {
        self.all_voters().union(self.members.learners)
    }

    /// The IDs that a new node can have.
    #[must_use]
    pub fn unused(&self) -> NodeSet {
        (0..NodeId::LIMIT).map(NodeId).collect::<NodeSet>().difference(self.nodes().union(self.removed))
    }

    /// The removed nodes that the log no longer needs.
    #[must_use]
    pub fn may_stop(&self) -> NodeSet {
        self.removed.difference(self.nodes())
    }
}
