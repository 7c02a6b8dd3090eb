//! Finds the nodes that are catching up after an outage, and estimates how far behind they are and how long they will
//! take. The estimate comes from two samples of their progress.

use std::{
    collections::BTreeMap,
    fmt, thread,
    time::{Duration, Instant},
};

use paxos_kv::{Ask, Reply, client::Config};
use paxos_process::NodeId;
use paxos_server::{
    inspect::{Inspected, ask_all, inspect},
    overview::Overview,
    readiness::Obstacle,
};
use serde_json::{Value, json};

/// A node that is catching up.
#[derive(Debug, PartialEq)]
pub(super) struct LaggingNode {
    node: NodeId,
    /// How many slots this node is behind the most advanced node.
    missing_slots: u64,
    /// The bytes received so far and the total size, if the node is receiving a snapshot.
    snapshot: Option<(u64, u64)>,
    /// The estimated time to finish receiving the snapshot, if there is one, or the missing slots. `None` if the node
    /// made no progress during the measurement.
    time_remaining: Option<Duration>,
}

/// The progress of all nodes at one point in time.
struct ProgressSample {
    taken_at: Instant,
    /// The first slot that each node has not applied.
    applied: BTreeMap<NodeId, u64>,
    /// The bytes received so far and the total size, for each node that is receiving a snapshot.
    snapshots: BTreeMap<NodeId, (u64, u64)>,
}

/// Finds the nodes that are catching up, and refreshes `inspections` with the latest status of each node.
///
/// In a busy cluster, every node is briefly missing the newest slots. A node therefore counts as lagging only if, after
/// a delay, it still hasn't reached the slot that the most advanced node had reached at the start.
pub(super) fn find_lagging_nodes(
    config: &Config,
    inspections: &mut Inspected,
    overview: &Overview,
    deadline: Instant,
) -> Vec<LaggingNode> {
    // An obstacle is a reason why a node can't vote. Not knowing the leader counts only if there is one.
    let may_be_catching_up = |node: NodeId| match overview.obstacle(node) {
        Some(Obstacle::NoLeader) => overview.leader.is_some(),
        Some(_) => true,
        // A node reports an age once it has been up to date. Without one, it may still be behind.
        None => overview.nodes.get(&node).is_some_and(|readiness| readiness.age.is_none()),
    };

    let target_slot = applied_slots(inspections).into_values().max().unwrap_or(0);
    let has_lagging_node = |applied: &BTreeMap<NodeId, u64>| {
        applied.iter().any(|(node, slot)| *slot < target_slot && may_be_catching_up(*node))
    };
    if !has_lagging_node(&applied_slots(inspections)) {
        return Vec::new();
    }

    thread::sleep(GRACE_PERIOD);
    let first_sample = ProgressSample::take(config, inspections, deadline);
    if !has_lagging_node(&first_sample.applied) {
        return Vec::new();
    }

    thread::sleep(SAMPLE_INTERVAL);
    let second_sample = ProgressSample::take(config, inspections, deadline);
    let mut lagging_nodes = second_sample.lagging_nodes_since(&first_sample, target_slot);
    lagging_nodes.retain(|lagging| may_be_catching_up(lagging.node));
    lagging_nodes
}

/// Returns the first unapplied slot of each node that responded.
fn applied_slots(inspections: &Inspected) -> BTreeMap<NodeId, u64> {
    inspections.iter().filter_map(|(node, result)| Some((*node, result.as_ref().ok()?.status.applied.0))).collect()
}

impl ProgressSample {
    /// Queries the nodes for their progress, and stores their new status in `inspections`.
    fn take(config: &Config, inspections: &mut Inspected, deadline: Instant) -> Self {
        let taken_at = Instant::now();
        let successful_inspections = inspect(config, deadline).into_iter().filter(|(_, result)| result.is_ok());
        inspections.extend(successful_inspections);
        let applied = applied_slots(inspections);

        let max_applied = applied.values().max().copied().unwrap_or(0);
        let lagging_nodes = applied.iter().filter(|(_, slot)| **slot < max_applied).map(|(node, _)| *node);
        let replies = ask_all(config, lagging_nodes, &Ask::Progress, deadline).into_iter();
        let snapshot_progress = |reply| match reply {
            Ok(Reply::Progress { received, total }) if total > 0 => Some((received, total)),
            _ => None,
        };
        let snapshots = replies.filter_map(|(node, reply)| Some((node, snapshot_progress(reply)?))).collect();

        Self { taken_at, applied, snapshots }
    }

    /// Returns the nodes that haven't yet applied all slots below `target_slot`. Each node's remaining time is
    /// extrapolated from its progress since the `earlier` sample.
    fn lagging_nodes_since(&self, earlier: &Self, target_slot: u64) -> Vec<LaggingNode> {
        let max_applied = self.applied.values().max().copied().unwrap_or(0);
        let elapsed = self.taken_at - earlier.taken_at;

        let mut lagging_nodes = Vec::new();
        for (&node, &applied) in self.applied.iter().filter(|(_, slot)| **slot < target_slot) {
            // Progress is measured in bytes while the node is receiving a snapshot, and otherwise in slots.
            let snapshot = self.snapshots.get(&node).copied();
            let (current_position, previous_position, goal_position) = match snapshot {
                Some((received, total)) => {
                    (received, earlier.snapshots.get(&node).map_or(0, |(earlier_bytes, _)| *earlier_bytes), total)
                }
                None => (applied, earlier.applied.get(&node).copied().unwrap_or(applied), max_applied),
            };

            let progress = current_position.saturating_sub(previous_position);
            let remaining_intervals = || (goal_position - current_position) as f64 / progress as f64;
            let time_remaining = (progress > 0).then(|| elapsed.mul_f64(remaining_intervals()));
            lagging_nodes.push(LaggingNode { node, missing_slots: max_applied - applied, snapshot, time_remaining });
        }
        lagging_nodes
    }
}

impl LaggingNode {
    /// Describes the node in the format of `kv status --json`.
    pub(super) fn to_json(&self) -> Value {
        let snapshot = self.snapshot.map(|(received, total)| json!({ "received": received, "total": total }));
        json!({
            "node": self.node.to_string(), "missing_slots": self.missing_slots, "snapshot": snapshot,
            "needs_seconds": self.time_remaining.map(|time| time.as_secs_f64()),
        })
    }
}

impl fmt::Display for LaggingNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, missing_slots, .. } = self;
        write!(f, "{node} is catching up: it is {} behind", crate::membership::format_slots(*missing_slots))?;
        if let Some((received, total)) = self.snapshot {
            let [received, total] = [received, total].map(|bytes| bytes as f64 / BYTES_PER_MB);
            write!(f, " and has received {received:.1} of {total:.1} MB of a snapshot")?;
        }

        match self.time_remaining {
            Some(time) => write!(f, ". This will take about {} s", time.as_secs_f64().ceil()),
            None => write!(f, ". It has made no progress in the last {SAMPLE_INTERVAL:?}"),
        }
    }
}

const BYTES_PER_MB: f64 = 1e6;

/// How long to wait before the first sample. A node that is keeping up reaches the most advanced node's slot within
/// this time.
const GRACE_PERIOD: Duration = Duration::from_millis(50);
/// The time between the two samples from which a node's rate of progress is estimated.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(500);

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a sample for nodes n1 to n3, in which only n3 can be receiving a snapshot.
    fn sample(taken_at: Instant, applied: [u64; 3], snapshot: Option<(u64, u64)>) -> ProgressSample {
        let snapshots = snapshot.into_iter().map(|snapshot| (NodeId(3), snapshot)).collect();
        ProgressSample { taken_at, applied: (1..).map(NodeId).zip(applied).collect(), snapshots }
    }

    #[test]
    fn remaining_time_is_extrapolated_from_progress() {
        let start = Instant::now();
        // Formats the lagging nodes, given the applied slots and n3's snapshot in two samples taken a second apart.
        let describe = |applied: [[u64; 3]; 2], snapshot: [Option<(u64, u64)>; 2], target_slot| {
            let second_sample = sample(start + Duration::from_secs(1), applied[1], snapshot[1]);
            let lagging_nodes = second_sample.lagging_nodes_since(&sample(start, applied[0], snapshot[0]), target_slot);
            lagging_nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
        };

        // n3 applies 20 slots per second and has 50 to go.
        let text = describe([[100, 99, 40], [110, 109, 60]], [None; 2], 100);
        assert_eq!(text, "n3 is catching up: it is 50 slots behind. This will take about 3 s");

        // n3 has passed the target slot, so it is keeping up.
        assert_eq!(describe([[100, 99, 40], [110, 109, 101]], [None; 2], 100), "");

        // n3 is stuck.
        let text = describe([[9, 9, 0]; 2], [None; 2], 9);
        assert_eq!(text, "n3 is catching up: it is 9 slots behind. It has made no progress in the last 500ms");

        // n3 receives 1 MB of its snapshot per second and has 6 MB to go.
        assert_eq!(
            describe([[9, 9, 0]; 2], [Some((2_000_000, 9_000_000)), Some((3_000_000, 9_000_000))], 9),
            "n3 is catching up: it is 9 slots behind and has received 3.0 of 9.0 MB of a snapshot. This will take \
             about 6 s",
        );
    }
}
