//! Nodes that are catching up after an outage: what they still lack, and how long they still need.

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
pub(super) struct Behind {
    node: NodeId,
    /// The number of slots that another node has applied and this one has not.
    slots: u64,
    /// If the node receives a snapshot first: the received bytes, and the size.
    snapshot: Option<(u64, u64)>,
    /// The time for the rest of the snapshot, or of the slots. `None` if there was no progress.
    needs: Option<Duration>,
}

/// The progress of the nodes at one moment.
struct Look {
    at: Instant,
    /// The first slot that each node has not applied.
    applied: BTreeMap<NodeId, u64>,
    /// The received bytes and the size of a snapshot, for each node that receives one.
    snapshots: BTreeMap<NodeId, (u64, u64)>,
}

/// Finds the nodes that are catching up. In a busy cluster, every node lacks the newest slots for a moment. So a node
/// counts only if it still lacks, a while later, what another one had before. Replaces `inspected` by the state of the
/// nodes at the end.
pub(super) fn behind(
    config: &Config,
    inspected: &mut Inspected,
    overview: &Overview,
    deadline: Instant,
) -> Vec<Behind> {
    let may_catch_up = |node: NodeId| match overview.obstacle(node) {
        Some(Obstacle::NoLeader) => overview.leader.is_some(),
        Some(_) => true,
        None => overview.nodes.get(&node).is_some_and(|it| it.age.is_none()), // it measures no times
    };
    let had = applied(inspected).into_values().max().unwrap_or(0);
    let is_late =
        |applied: &BTreeMap<NodeId, u64>| applied.iter().any(|(node, applied)| *applied < had && may_catch_up(*node));
    if !is_late(&applied(inspected)) {
        return Vec::new();
    }
    thread::sleep(MOMENT);
    let before = Look::take(config, inspected, deadline);
    if !is_late(&before.applied) {
        return Vec::new();
    }
    thread::sleep(SAMPLE);
    Look::take(config, inspected, deadline).since(&before, had).into_iter().filter(|it| may_catch_up(it.node)).collect()
}

fn applied(inspected: &Inspected) -> BTreeMap<NodeId, u64> {
    inspected.iter().filter_map(|(node, found)| Some((*node, found.as_ref().ok()?.status.applied.0))).collect()
}

impl Look {
    fn take(config: &Config, inspected: &mut Inspected, deadline: Instant) -> Self {
        let at = Instant::now();
        inspected.extend(inspect(config, deadline).into_iter().filter(|(_, found)| found.is_ok()));
        let applied = applied(inspected);
        let most = applied.values().max().copied().unwrap_or(0);
        let late = applied.iter().filter(|(_, applied)| **applied < most).map(|(node, _)| *node);
        // A node with an older version does not answer this request. Then only its slots count.
        let answers = ask_all(config, late, &Ask::Progress, deadline).into_iter();
        let received = |answer| match answer {
            Ok(Reply::Progress { received, total }) if 0 < total => Some((received, total)),
            _ => None,
        };
        let snapshots = answers.filter_map(|(node, answer)| Some((node, received(answer)?))).collect();
        Self { at, applied, snapshots }
    }

    /// The nodes that have not applied all slots below `had` yet, and their progress since an earlier look.
    fn since(&self, before: &Self, had: u64) -> Vec<Behind> {
        let most = self.applied.values().max().copied().unwrap_or(0);
        let late = self.applied.iter().filter(|(_, applied)| **applied < had);
        let behind = late.map(|(&node, &applied)| {
            let snapshot = self.snapshots.get(&node).copied();
            let (now, then, end) = match (snapshot, before.snapshots.get(&node)) {
                (Some((now, total)), then) => (now, then.map_or(0, |(received, _)| *received), total),
                (None, _) => (applied, before.applied.get(&node).copied().unwrap_or(applied), most),
            };
            let (progress, time) = (now.saturating_sub(then), self.at - before.at);
            let needs = (0 < progress).then(|| time.mul_f64((end - now) as f64 / progress as f64));
            Behind { node, slots: most - applied, snapshot, needs }
        });
        behind.collect()
    }
}

impl Behind {
    pub(super) fn to_json(&self) -> Value {
        let snapshot = self.snapshot.map(|(received, total)| json!({ "received": received, "total": total }));
        json!({
            "node": self.node.to_string(), "missing_slots": self.slots, "snapshot": snapshot,
            "needs_seconds": self.needs.map(|needs| needs.as_secs_f64()),
        })
    }
}

impl fmt::Display for Behind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, slots, .. } = self;
        write!(f, "{node} is catching up: it is {} behind", crate::voters::slots(*slots))?;
        if let Some((received, total)) = self.snapshot {
            let [received, total] = [received, total].map(|bytes| bytes as f64 / 1e6);
            write!(f, " and has received {received:.1} of {total:.1} MB of a snapshot")?;
        }
        match self.needs {
            Some(needs) => write!(f, ". This will take about {} s", needs.as_secs_f64().ceil()),
            None => write!(f, ". It has made no progress in the last {SAMPLE:?}"),
        }
    }
}

/// After this time, a node that is not catching up has applied what another one had before.
const MOMENT: Duration = Duration::from_millis(50);
/// The time in which the progress is measured.
const SAMPLE: Duration = Duration::from_millis(500);

#[cfg(test)]
mod tests {
    use super::*;

    fn look(at: Instant, applied: [u64; 3], snapshot: Option<(u64, u64)>) -> Look {
        let snapshots = snapshot.into_iter().map(|snapshot| (NodeId(3), snapshot)).collect();
        Look { at, applied: (1..).map(NodeId).zip(applied).collect(), snapshots }
    }

    #[test]
    fn the_rest_takes_as_long_as_the_progress_says() {
        let start = Instant::now();
        // The text after a second, in which the applied slots and the snapshot of n3 have changed like this.
        let told = |applied: [[u64; 3]; 2], snapshot: [Option<(u64, u64)>; 2], had| {
            let after = look(start + Duration::from_secs(1), applied[1], snapshot[1]);
            let behind = after.since(&look(start, applied[0], snapshot[0]), had);
            behind.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
        };
        let text = told([[100, 99, 40], [110, 109, 60]], [None; 2], 100);
        assert_eq!(text, "n3 is catching up: it is 50 slots behind. This will take about 3 s");
        assert_eq!(told([[100, 99, 40], [110, 109, 101]], [None; 2], 100), "");
        let text = told([[9, 9, 0]; 2], [None; 2], 9);
        assert_eq!(text, "n3 is catching up: it is 9 slots behind. It has made no progress in the last 500ms");
        assert_eq!(
            told([[9, 9, 0]; 2], [Some((2_000_000, 9_000_000)), Some((3_000_000, 9_000_000))], 9),
            "n3 is catching up: it is 9 slots behind and has received 3.0 of 9.0 MB of a snapshot. This will take \
             about 6 s",
        );
    }
}
