//! What a node says about its vote and about the age of its state.

use alloc::{
    collections::BTreeMap,
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::{fmt, time::Duration};

use paxos_members::{Configuration, Report};
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

use crate::successor::{Follower, TOO_SLOW};

/// Whether a node can vote now, what it knows, and how old this may be. `Display` says this in sentences.
// Nodes of different versions exchange this type, so another field needs another question.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Readiness {
    /// The node that reports.
    pub node: NodeId,
    /// The leader, as far as this node knows.
    pub leader: Option<NodeId>,
    /// Why the node cannot vote now. `None` if it can, or if it is a learner that could.
    pub obstacle: Option<Obstacle>,
    /// The first slot that the node has not applied.
    pub applied: Slot,
    /// The number of later entries that it stores, but does not know to be chosen.
    pub unconfirmed: u64,
    /// The time since the node last had all slots that were reported to it as chosen. `None` if this was not so since
    /// its start, and with CASPaxos.
    pub age: Option<Duration>,
    /// The time since its start. `None` if its program is too old to report times, or if its leader contradicts them.
    pub running: Option<Duration>,
    /// The time since the last write to its log before this start.
    pub last_write: Option<Duration>,
    /// The newest members in its log. With Raft, their change may not be chosen.
    pub members: Option<Configuration>,
    /// The peers to which it has a connection.
    #[doc(hidden)]
    pub connected: NodeSet,
    /// What a leader, or a node of a protocol without one, has measured about each other member.
    #[doc(hidden)]
    pub followers: BTreeMap<NodeId, Verdict>,
}

/// The lag of a node that can vote, or the reason why it cannot.
pub type Verdict = Result<Duration, Obstacle>;

/// Why a node cannot vote now. `Display` continues a sentence that begins with the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Obstacle {
    /// It is down, or its messages do not arrive.
    Silent,
    /// Its process has not finished a step for seconds.
    Stuck,
    /// It has lost its data, and has not recovered yet.
    Recovers,
    /// It knows no leader.
    NoLeader,
    /// It needs a quorum, but only these nodes are connected.
    NoQuorum(NodeSet),
    /// It has no connection to this node.
    Unconnected(NodeId),
    /// It has connected a moment ago, or there was too little time for the measurement.
    Unmeasured,
    /// It lacks slots that were chosen seconds ago.
    Behind,
}

impl Readiness {
    /// The report of a node that has measured nothing.
    #[doc(hidden)]
    pub const fn unmeasured(node: NodeId) -> Self {
        Self {
            node,
            leader: None,
            obstacle: Some(Obstacle::Unmeasured),
            applied: Slot(0),
            unconfirmed: 0,
            age: None,
            running: None,
            last_write: None,
            members: None,
            connected: NodeSet::EMPTY,
            followers: BTreeMap::new(),
        }
    }

    /// If this node leads, only the nodes that can vote count as alive in its `report`.
    #[doc(hidden)]
    pub fn set_alive(&self, report: &mut Report) {
        if self.leads() {
            report.alive = self.can_vote().with(report.node);
        }
    }

    /// The nodes that can vote now. A follower knows this only about itself.
    #[must_use]
    pub fn can_vote(&self) -> NodeSet {
        let followers = self.followers.iter().filter(|(_, verdict)| verdict.is_ok()).map(|(node, _)| *node);
        followers.chain(self.obstacle.is_none().then_some(self.node)).collect()
    }

    /// If this node leads: the other voters that can vote now. `last_sync` has what each has reported about its disk. A
    /// disk without a report does not count as working.
    #[doc(hidden)]
    pub fn possible_successors(&self, last_sync: impl Fn(NodeId) -> Option<Duration>) -> Vec<Follower> {
        let voters = self.members.as_ref().map(|now| now.members.voters()).unwrap_or_default();
        let follower = |node| {
            let lag = self.followers.get(&node)?.ok()?;
            Some(Follower { node, lag, last_sync: last_sync(node).unwrap_or(TOO_SLOW) })
        };
        voters.iter().filter_map(follower).collect()
    }

    /// Adds what the `leader` has measured. If the news of this node have waited in a queue, its own age is too low.
    #[doc(hidden)]
    pub fn add_verdict_of(&mut self, leader: &Self) {
        if let (None, Some(Err(Obstacle::Behind | Obstacle::Silent))) =
            (self.obstacle, leader.followers.get(&self.node))
        {
            (self.obstacle, self.age, self.running) = (Some(Obstacle::Behind), None, None);
        }
    }

    #[doc(hidden)]
    pub fn leads(&self) -> bool {
        self.leader == Some(self.node)
    }
}

impl fmt::Display for Readiness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, applied: Slot(slots), unconfirmed, .. } = self;
        let slots = if *slots == 1 { "1 slot".into() } else { format!("{slots} slots") };
        let Some(obstacle) = self.obstacle else { return write!(f, "{node} can vote and has applied {slots}.") };
        write!(f, "{node} {obstacle}. It has applied {slots}. ")?;
        match (self.age, self.running) {
            (Some(age), _) => write!(f, "Its state may be {} old, or older if its link is slow.", roughly(age))?,
            (None, None) => f.write_str("Its state could be arbitrarily old.")?,
            (None, Some(running)) => {
                write!(
                    f,
                    "Its state could be arbitrarily old, because it hasn't been confirmed since the node started {} \
                     ago.",
                    roughly(running)
                )?;
                if let Some(time) = self.last_write {
                    write!(f, " Before that start, its log was last written {} ago.", roughly(time))?;
                }
            }
        }
        match unconfirmed {
            0 => Ok(()),
            1 => f.write_str(" It stores 1 more slot but doesn't know whether it is chosen."),
            more => write!(f, " It stores {more} more slots but doesn't know whether they are chosen."),
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Silent => f.write_str("is not responding"),
            Self::Stuck => f.write_str("is not responding because its disk is hanging or it is overloaded"),
            Self::Recovers => f.write_str("has lost its data and won't vote until all other nodes have replied"),
            Self::NoLeader => f.write_str("doesn't know of a leader"),
            Self::NoQuorum(nodes) => match nodes.iter().map(|node| node.to_string()).collect::<Vec<_>>().as_slice() {
                [] | [_] => f.write_str("has no quorum because it isn't connected to any other member"),
                [others @ .., last] => {
                    write!(f, "has no quorum because only {} and {last} are connected", others.join(", "))
                }
            },
            Self::Unconnected(node) => write!(f, "has no connection to {node}"),
            Self::Unmeasured => f.write_str("hasn't yet shown that it has caught up"),
            Self::Behind => f.write_str("is catching up"),
        }
    }
}

/// An age as a text such as `5 min`, rounded up.
#[must_use]
pub fn roughly(age: Duration) -> String {
    let seconds = age.as_secs().saturating_add(1);
    let units = [(86_400, "days"), (3_600, "h"), (60, "min")];
    let (length, unit) = units.into_iter().find(|(length, _)| 2 * length <= seconds).unwrap_or((1, "s"));
    format!("{} {unit}", seconds.div_ceil(length))
}
