//! Records whether each new learner (a non-voting member) should later become a voter, as part of the change that adds
//! it.
//!
//! An operator with a [`Goal`](crate::Goal) waits for the learner to catch up and then promotes it. A caller that
//! doesn't wait has to store that intention in the cluster. A separate command wouldn't work: it could be executed
//! without the change, and would then apply to another caller's member. The change itself therefore carries the
//! learner's role and the ID of the request that added it.
//!
//! [`Members`] has no field for the role or the request ID, and all versions must parse a change in the same way. Both
//! are therefore encoded as a *note* that takes the place of n0's address, which nodes store but never connect to:
//!
//! ```text
//! members 2: n1 n2 n3, learners n4 n5, n0 at roles/vote=4/stay=5/calls=9c01e7d2+51aa03f8, n4 at host:7004, n5 at host:7005
//! ```

use alloc::{format, string::ToString, vec::Vec};
use core::fmt;

use paxos_process::{NodeId, NodeSet};

use crate::{Members, text::is_valid_address};

/// The roles with which the learners were added: each is either to be promoted to a voter or to stay a learner.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roles {
    /// The learners that should become voters once they have caught up.
    future_voters: NodeSet,
    permanent_learners: NodeSet,
    /// The IDs of the requests that have added a member, newest first. The oldest are dropped when the note is full.
    request_ids: Vec<u32>,
}

impl Roles {
    /// Reads the roles from the note in `members`. If there is no valid note, there are no roles.
    #[must_use]
    pub fn of(members: &Members) -> Self {
        members.addresses.get(&NOTE_ID).and_then(|text| Self::parse(text)).unwrap_or_default()
    }

    /// Whether the entry for `node` in [`Members::addresses`] is the roles note rather than an address.
    #[must_use]
    pub fn is_note(members: &Members, node: NodeId) -> bool {
        node == NOTE_ID && !members.nodes().contains(node) && Self::of(members) != Self::default()
    }

    /// Copies the roles note from `current` to `next`, unless `next` has its own. The leader calls this to preserve the
    /// note, because only the changes planned by an [`Addition`](crate::Addition) include one.
    pub fn copy_forward(current: &Members, next: &mut Members) {
        if Self::is_note(current, NOTE_ID) && !next.nodes().contains(NOTE_ID) {
            next.addresses.entry(NOTE_ID).or_insert_with(|| current.addresses[&NOTE_ID].clone());
        }
    }

    /// Whether `learner` should become a voter once it has caught up. `None` if the change that added it didn't specify
    /// a role.
    #[must_use]
    pub fn should_vote(&self, learner: NodeId) -> Option<bool> {
        if self.future_voters.contains(learner) {
            Some(true)
        } else if self.permanent_learners.contains(learner) {
            Some(false)
        } else {
            None
        }
    }

    /// Whether the request with this ID is recorded as having added a member.
    pub(crate) fn has_request(&self, request_id: u32) -> bool {
        self.request_ids.contains(&request_id)
    }

    /// Records the role of `new_learner` and the request that added it. Drops the roles of nodes that are no longer in
    /// `learners`.
    pub(crate) fn add(&mut self, new_learner: NodeId, should_vote: bool, request_id: u32, learners: NodeSet) {
        self.future_voters = self.future_voters.intersection(learners);
        self.permanent_learners = self.permanent_learners.intersection(learners);
        if should_vote {
            self.future_voters = self.future_voters.with(new_learner);
        } else {
            self.permanent_learners = self.permanent_learners.with(new_learner);
        }

        // The note must fit in an address, so drop the oldest requests if it is too long.
        self.request_ids.insert(0, request_id);
        while !is_valid_address(&self.to_string()) {
            self.request_ids.pop(); // five requests fit even if every node ID is listed
        }
    }

    /// Parses a note such as `roles/vote=4+6/stay=5/calls=9c01e7d2`. `vote` lists the future voters, `stay` the
    /// permanent learners, and `calls` the request IDs in hexadecimal.
    fn parse(text: &str) -> Option<Self> {
        let (future_voters, rest) = text.strip_prefix("roles/vote=")?.split_once("/stay=")?;
        let (permanent_learners, request_ids) = rest.split_once("/calls=")?;

        let parse_node = |id: &str| NodeId::try_from(id.parse::<u8>().ok()?).ok();
        let parse_nodes = |list: &str| list.split_terminator('+').map(parse_node).collect::<Option<NodeSet>>();
        let request_ids = request_ids.split_terminator('+').map(|id| u32::from_str_radix(id, 16).ok());
        Some(Self {
            future_voters: parse_nodes(future_voters)?,
            permanent_learners: parse_nodes(permanent_learners)?,
            request_ids: request_ids.collect::<Option<_>>()?,
        })
    }
}

// This format must stay stable: logs and snapshots store it, and nodes running other versions parse it.
impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let format_nodes = |set: NodeSet| set.iter().map(|node| node.0.to_string()).collect::<Vec<_>>().join("+");
        let request_ids: Vec<_> = self.request_ids.iter().map(|id| format!("{id:08x}")).collect();
        write!(
            f,
            "roles/vote={}/stay={}/calls={}",
            format_nodes(self.future_voters),
            format_nodes(self.permanent_learners),
            request_ids.join("+")
        )
    }
}

/// The node ID whose address entry holds the note. etcd clients treat ID 0 as a missing member, so their clusters
/// rarely have a real n0.
pub(crate) const NOTE_ID: NodeId = NodeId(0);
