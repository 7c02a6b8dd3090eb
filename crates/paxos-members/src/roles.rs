//! Learners whose role is decided by the change that adds them.
//!
//! An operator with a [`Goal`](crate::Goal) waits until the learner has caught up, and then asks for its vote. A caller
//! that does not wait must leave this wish in the cluster. A command of its own would not do: it could be executed
//! without the change, and would then count for the member of another caller. So the change itself carries the role,
//! and the number of its call.
//!
//! [`Members`] has no field for them, and all versions must read a change alike. So they are a note in the place of the
//! address of n0, which nodes store but do not call:
//!
//! ```text
//! members 2: n1 n2 n3, learners n4 n5, n0 at roles/vote=4/stay=5/calls=9c01e7d2+51aa03f8, n4 at host:7004, n5 at host:7005
//! ```

use alloc::{format, string::ToString, vec::Vec};
use core::fmt;

use paxos_process::{NodeId, NodeSet};

use crate::{Members, text::is_address};

/// The roles that the learners were added with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roles {
    vote: NodeSet,
    stay: NodeSet,
    /// The calls that have added a member, the newest first. The oldest ones are dropped when the note is full.
    calls: Vec<u32>,
}

impl Roles {
    /// The roles in the note of these members. There are none without a note.
    #[must_use]
    pub fn of(members: &Members) -> Self {
        members.addresses.get(&NOTE).and_then(|text| Self::read(text)).unwrap_or_default()
    }

    /// Whether this entry of [`Members::addresses`] is the note.
    #[must_use]
    pub fn is_note(members: &Members, node: NodeId) -> bool {
        node == NOTE && !members.nodes().contains(node) && Self::of(members) != Self::default()
    }

    /// Copies the note of the members `now` into the `next` ones, unless they have their own. The leader calls this,
    /// because only an [`Addition`](crate::Addition) plans a change with a note.
    pub fn carry(now: &Members, next: &mut Members) {
        if Self::is_note(now, NOTE) && !next.nodes().contains(NOTE) {
            next.addresses.entry(NOTE).or_insert_with(|| now.addresses[&NOTE].clone());
        }
    }

    /// Whether `learner` should vote when it has caught up. `None` if its change has not said so.
    #[must_use]
    pub fn should_vote(&self, learner: NodeId) -> Option<bool> {
        self.vote.union(self.stay).contains(learner).then(|| self.vote.contains(learner))
    }

    pub(crate) fn has_call(&self, call: u32) -> bool {
        self.calls.contains(&call)
    }

    /// Notes the role and the call of the learner `new`. Forgets the roles of nodes that are not among the `learners`.
    pub(crate) fn add(&mut self, new: NodeId, should_vote: bool, call: u32, learners: NodeSet) {
        let (vote, stay) = (self.vote.intersection(learners), self.stay.intersection(learners));
        (self.vote, self.stay) = if should_vote { (vote.with(new), stay) } else { (vote, stay.with(new)) };
        self.calls.insert(0, call);
        while !is_address(&self.to_string()) {
            self.calls.pop(); // all IDs leave room for five calls
        }
    }

    fn read(text: &str) -> Option<Self> {
        let (vote, rest) = text.strip_prefix("roles/vote=")?.split_once("/stay=")?;
        let (stay, calls) = rest.split_once("/calls=")?;
        let node = |id: &str| NodeId::try_from(id.parse::<u8>().ok()?).ok();
        let nodes = |list: &str| list.split_terminator('+').map(node).collect::<Option<NodeSet>>();
        let calls = calls.split_terminator('+').map(|call| u32::from_str_radix(call, 16).ok());
        Some(Self { vote: nodes(vote)?, stay: nodes(stay)?, calls: calls.collect::<Option<_>>()? })
    }
}

// This text is a format: logs and snapshots store it, and nodes of other versions parse it.
impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes = |nodes: NodeSet| nodes.iter().map(|node| node.0.to_string()).collect::<Vec<_>>().join("+");
        let calls: Vec<_> = self.calls.iter().map(|call| format!("{call:08x}")).collect();
        write!(f, "roles/vote={}/stay={}/calls={}", nodes(self.vote), nodes(self.stay), calls.join("+"))
    }
}

/// The ID whose address is the note. Clients of etcd take it for a missing member, so their clusters rarely have this
/// node.
pub(crate) const NOTE: NodeId = NodeId(0);
