//! Chooses the node to which a leader transfers leadership, either before it stops or because its disk has stalled.

use core::time::Duration;

use paxos_process::{NodeId, NodeSet, SyncPolicy};

/// A follower that can vote now, with the leader's measurements of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Follower {
    /// The follower's ID.
    pub node: NodeId,
    /// How far the follower's log is behind, as defined in [`readiness`](crate::readiness). A Multi-Paxos follower
    /// learns slots before they are on its disk, so the lag doesn't reveal a slow disk.
    pub lag: Duration,
    /// The duration of the follower's last sync, or of its current one if that has already taken longer.
    pub last_sync: Duration,
}

/// Why a leader wants to transfer leadership.
#[derive(Clone, Copy)]
pub enum TransferReason<'a> {
    /// The leader is about to stop, so any successor is better than none. Holds the nodes that it has already tried
    /// without success.
    Stopping(NodeSet),
    /// The leader's disk is [behind](SyncPolicy::is_behind). The function returns whether a set of nodes can elect a
    /// leader and choose values.
    SlowDisk(&'a dyn Fn(NodeSet) -> bool),
}

/// Returns the follower that could start serving soonest, or `None` if the leader should keep its role.
///
/// A leader with a slow disk transfers leadership only if a quorum has working disks. Otherwise no successor could be
/// elected before the stall ends, and the transfer would only cost an election and restart all the clients' leases.
#[must_use]
pub fn choose_successor(reason: TransferReason<'_>, followers: &[Follower]) -> Option<Follower> {
    // A successor has to catch up, and then sync twice: once for its ballot and once for its first vote.
    let takeover_time = |follower: &Follower| follower.lag.saturating_add(follower.last_sync.saturating_mul(2));
    let followers = followers.iter().copied();

    match reason {
        TransferReason::Stopping(already_tried) => {
            // `false` sorts first, so an untried node always beats one that was already tried.
            followers.min_by_key(|follower| (already_tried.contains(follower.node), takeover_time(follower)))
        }
        TransferReason::SlowDisk(is_quorum) => {
            let with_working_disk = followers.filter(|follower| follower.last_sync < SLOW_SYNC_THRESHOLD);
            let working_nodes = with_working_disk.clone().map(|follower| follower.node).collect();
            with_working_disk.min_by_key(takeover_time).filter(|_| is_quorum(working_nodes))
        }
    }
}

/// A disk counts as working if its last sync took less than this.
pub(crate) const SLOW_SYNC_THRESHOLD: Duration = SyncPolicy::SLOW_SYNC.checked_div(2).unwrap();

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    /// Chooses a successor among n2, n3 and so on, given each one's lag and sync duration in milliseconds.
    fn successor_among(reason: TransferReason<'_>, lags_and_syncs: &[(u64, u64)]) -> Option<u8> {
        let follower = |(node, (lag, sync)): (u8, &(u64, u64))| Follower {
            node: NodeId(node),
            lag: Duration::from_millis(*lag),
            last_sync: Duration::from_millis(*sync),
        };
        choose_successor(reason, &(2..).zip(lags_and_syncs).map(follower).collect::<Vec<_>>()).map(|best| best.node.0)
    }

    #[test]
    fn a_stopping_leader_prefers_a_fast_disk_but_accepts_any() {
        let first_attempt = TransferReason::Stopping(NodeSet::EMPTY);
        assert_eq!(successor_among(first_attempt, &[(0, 900), (40, 1), (30, 1), (2_000, 0)]), Some(4));
        assert_eq!(successor_among(first_attempt, &[(0, 900), (0, 800)]), Some(3));
        assert_eq!(successor_among(TransferReason::Stopping(NodeSet::only(NodeId(2))), &[(0, 1), (40, 1)]), Some(3));
    }

    #[test]
    fn a_leader_with_a_slow_disk_transfers_only_if_a_quorum_of_disks_works() {
        let three_of_five = TransferReason::SlowDisk(&|nodes| nodes.len() >= 3);
        assert_eq!(successor_among(three_of_five, &[(0, 500), (2_000, 1), (1_500, 1), (2_000, 1)]), Some(4));
        assert_eq!(successor_among(three_of_five, &[(0, 800), (0, 800), (0, 1), (0, 1)]), None);
    }
}
