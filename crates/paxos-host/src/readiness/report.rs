//! A node's report on whether it can vote and on how stale its state may be, and the text in which an operator sees
//! that report.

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

use crate::successor::{Follower, SLOW_SYNC_THRESHOLD};

/// A node's report on whether it can vote now, how much of the log it has, and how stale that may be.
///
/// The `Display` implementation describes the report in full sentences.
// Nodes of different versions exchange this type, so adding a field would require a new kind of request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Readiness {
    /// The node that made the report.
    pub node: NodeId,
    /// The leader, as far as this node knows.
    pub leader: Option<NodeId>,
    /// Why the node can't vote now. `None` if it can, or if it is a learner that could vote if it were promoted.
    pub obstacle: Option<Obstacle>,
    /// The first slot that the node hasn't applied.
    pub applied: Slot,
    /// The number of later entries that the node stores but doesn't know to be chosen.
    pub unconfirmed: u64,
    /// The staleness of the node's state: the time since it last had all the slots that were reported to it as chosen.
    /// `None` if that hasn't happened since it started, and always `None` for CASPaxos.
    pub age: Option<Duration>,
    /// The node's uptime. `None` if its leader's measurement contradicts the times in this report.
    pub running: Option<Duration>,
    /// The time since the node last wrote to its log before its current run.
    pub last_write: Option<Duration>,
    /// The newest configuration in the node's log. In Raft, that configuration may not be chosen yet.
    pub members: Option<Configuration>,
    /// The peers that the node is connected to.
    #[doc(hidden)]
    pub connected: NodeSet,
    /// The node's measurements of the other members, if it is the leader or the protocol is leaderless.
    #[doc(hidden)]
    pub followers: BTreeMap<NodeId, Verdict>,
}

/// The result of measuring a node: its lag (how far its log is behind, in time) if it can vote, and otherwise the
/// reason why it can't.
pub type Verdict = Result<Duration, Obstacle>;

/// The reason why a node can't vote now.
///
/// The `Display` implementation completes a sentence that starts with the node's name, as in "n2 is catching up".
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Obstacle {
    /// The node is down, or its messages aren't arriving.
    Silent,
    /// The node's process hasn't finished a step for several seconds.
    Stuck,
    /// The node has lost its data and is still recovering.
    Recovers,
    /// The node doesn't know of a leader.
    NoLeader,
    /// The node needs a quorum, but only these nodes are connected.
    NoQuorum(NodeSet),
    /// The node has no connection to this peer.
    Unconnected(NodeId),
    /// The node connected only a moment ago, or there wasn't enough time to measure it.
    Unmeasured,
    /// The node is missing slots that were chosen several seconds ago.
    Behind,
    /// The node's state differs from a peer's, and no quorum shares it. Such a node still votes, but it isn't ready,
    /// because it serves no clients.
    Diverged,
}

impl Readiness {
    /// If this node is the leader, marks only itself and the nodes that can vote as alive in `report`.
    #[doc(hidden)]
    pub fn set_alive(&self, report: &mut Report) {
        if self.leads() {
            report.alive = self.can_vote().with(report.node);
        }
    }

    /// Returns the nodes that can vote now. A follower knows this only about itself.
    #[must_use]
    pub fn can_vote(&self) -> NodeSet {
        let ready_followers = self.followers.iter().filter(|(_, verdict)| verdict.is_ok()).map(|(node, _)| *node);
        ready_followers.chain(self.obstacle.is_none().then_some(self.node)).collect()
    }

    /// Returns the other voters that can vote now, to which this node could transfer leadership if it is the leader.
    ///
    /// `last_sync` returns the sync duration that a node has reported. If a node hasn't reported one, its disk doesn't
    /// count as working.
    #[doc(hidden)]
    pub fn possible_successors(&self, last_sync: impl Fn(NodeId) -> Option<Duration>) -> Vec<Follower> {
        let voters = self.members.as_ref().map(|configuration| configuration.members.voters()).unwrap_or_default();
        let as_successor = |node| {
            let lag = self.followers.get(&node)?.ok()?;
            Some(Follower { node, lag, last_sync: last_sync(node).unwrap_or(SLOW_SYNC_THRESHOLD) })
        };
        voters.iter().filter_map(as_successor).collect()
    }

    /// Corrects this report with the `leader`'s measurement of the node. If messages to the node have been waiting in a
    /// queue, the node underestimates how stale its state is.
    #[doc(hidden)]
    pub fn add_verdict_of(&mut self, leader: &Self) {
        let leader_verdict = leader.followers.get(&self.node);
        if self.obstacle.is_none() && matches!(leader_verdict, Some(Err(Obstacle::Behind | Obstacle::Silent))) {
            self.obstacle = Some(Obstacle::Behind);
            self.age = None;
            self.running = None;
        }
    }

    /// Whether the node considers itself the leader.
    #[doc(hidden)]
    pub fn leads(&self) -> bool {
        self.leader == Some(self.node)
    }
}

impl fmt::Display for Readiness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, applied: Slot(slot_count), unconfirmed, .. } = self;
        let slots = if *slot_count == 1 { "1 slot".into() } else { format!("{slot_count} slots") };
        let Some(obstacle) = self.obstacle else { return write!(f, "{node} can vote and has applied {slots}.") };

        write!(f, "{node} {obstacle}. It has applied {slots}. ")?;
        match (self.age, self.running) {
            (Some(age), _) => {
                write!(f, "Its state may be {} old, or older if its link is slow.", format_duration(age))?;
            }
            (None, None) => f.write_str("Its state could be arbitrarily old.")?,
            (None, Some(uptime)) => {
                write!(
                    f,
                    "Its state could be arbitrarily old, because it hasn't been confirmed since the node started {} \
                     ago.",
                    format_duration(uptime)
                )?;
                if let Some(time_since_write) = self.last_write {
                    write!(
                        f,
                        " Before that start, its log was last written {} ago.",
                        format_duration(time_since_write)
                    )?;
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
            Self::Diverged => f.write_str("isn't serving clients because its state has diverged"),
        }
    }
}

/// Formats an age as an approximate text such as `5 min`, rounding up.
#[must_use]
pub fn format_duration(age: Duration) -> String {
    let seconds = age.as_secs().saturating_add(1);
    let units = [(86_400, "days"), (3_600, "h"), (60, "min")];

    // Use the largest unit that fits at least twice.
    let (unit_seconds, unit) =
        units.into_iter().find(|(unit_seconds, _)| seconds >= 2 * unit_seconds).unwrap_or((1, "s"));
    format!("{} {unit}", seconds.div_ceil(unit_seconds))
}
