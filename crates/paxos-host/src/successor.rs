//! Chooses the node to which a leader hands over, before it stops or because its disk hangs.

use core::time::Duration;

use paxos_process::{NodeId, NodeSet, Syncs};

/// Another voter that can vote now, as its leader has measured it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Follower {
    /// Its ID.
    pub node: NodeId,
    /// See [`readiness`](crate::readiness). A follower of Multi-Paxos learns slots before its disk has them, so a slow
    /// disk does not show here.
    pub lag: Duration,
    /// The time of its last sync, or of the running one if this is longer.
    pub last_sync: Duration,
}

/// Why a leader wants to hand over.
#[derive(Clone, Copy)]
pub enum Reason<'a> {
    /// It will stop, so any successor is better than none. It has already asked these nodes in vain.
    Stop(NodeSet),
    /// Its disk is [behind](Syncs::is_behind). The function says whether some nodes can elect a leader and choose
    /// values.
    Disk(&'a dyn Fn(NodeSet) -> bool),
}

/// The follower that can serve first. `None` if the leader should stay.
///
/// A leader flees from its disk only if the disks of a quorum work. Otherwise no successor could be elected before the
/// stall ends, and the change would only cost an election, and restart the leases of all clients.
#[must_use]
pub fn successor(reason: Reason<'_>, followers: &[Follower]) -> Option<Follower> {
    // A successor must catch up, and then sync its ballot and its first vote.
    let delay = |follower: &Follower| follower.lag.saturating_add(follower.last_sync.saturating_mul(2));
    let followers = followers.iter().copied();
    match reason {
        Reason::Stop(asked) => followers.min_by_key(|follower| (asked.contains(follower.node), delay(follower))),
        Reason::Disk(is_quorum) => {
            let working = followers.filter(|follower| follower.last_sync < TOO_SLOW);
            let nodes = working.clone().map(|follower| follower.node).collect();
            working.min_by_key(delay).filter(|_| is_quorum(nodes))
        }
    }
}

/// A disk works if its last sync is shorter than this.
pub(crate) const TOO_SLOW: Duration = Syncs::LONG.checked_div(2).unwrap();

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    /// The successor among n2, n3 and so on, which have these lags and syncs in milliseconds.
    fn among(reason: Reason<'_>, times: &[(u64, u64)]) -> Option<u8> {
        let follower = |(node, (lag, sync)): (u8, &(u64, u64))| Follower {
            node: NodeId(node),
            lag: Duration::from_millis(*lag),
            last_sync: Duration::from_millis(*sync),
        };
        successor(reason, &(2..).zip(times).map(follower).collect::<Vec<_>>()).map(|best| best.node.0)
    }

    #[test]
    fn a_leader_that_stops_prefers_a_quick_disk_but_takes_any() {
        let first = Reason::Stop(NodeSet::EMPTY);
        assert_eq!(among(first, &[(0, 900), (40, 1), (30, 1), (2_000, 0)]), Some(4));
        assert_eq!(among(first, &[(0, 900), (0, 800)]), Some(3));
        assert_eq!(among(Reason::Stop(NodeSet::only(NodeId(2))), &[(0, 1), (40, 1)]), Some(3));
    }

    #[test]
    fn a_leader_flees_from_its_disk_only_to_a_quorum_of_working_ones() {
        let of_five = Reason::Disk(&|nodes| 3 <= nodes.len());
        assert_eq!(among(of_five, &[(0, 500), (2_000, 1), (1_500, 1), (2_000, 1)]), Some(4));
        assert_eq!(among(of_five, &[(0, 800), (0, 800), (0, 1), (0, 1)]), None);
    }
}
