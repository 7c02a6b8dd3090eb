//! Automatic history compaction (`--auto-compaction-retention`). The leader sends the same `Compact` request that a
//! client could send.
//!
//! The store has no timestamps, so every node samples its revision periodically. This also lets a new leader carry on
//! where the old one stopped. A node that has restarted or fallen behind only errs by keeping more history than it has
//! to.
//!
//! As in etcd, retention by revision count is enforced only every five minutes, because a busy store goes through the
//! common setting of 1,000 revisions in under a second. It is enforced sooner if the store is at risk of filling up.

use std::{collections::VecDeque, time::Duration};

use paxos_coordination::{
    Call, Error, TICK,
    api::{CompactionRequest, Done},
};
use paxos_kv::MAX_STORE;
use paxos_server::etcd::Retention;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use crate::node::NodeHandle;

/// The store's revision at one point in time.
struct Sample {
    time: Duration,
    revision: i64,
}

/// Decides up to which revision the history can be discarded.
struct Compactor {
    retention: Retention,
    /// For retention by time: samples of the time and the revision, oldest first. Only the first can be older than the
    /// retention period.
    samples: VecDeque<Sample>,
    /// For retention by revision count: when `first_kept_revision` was last updated.
    last_update: Duration,
    /// The most free space that the store has had since `last_update`, in bytes.
    max_free_bytes: usize,
    /// The oldest revision to keep, as of `last_update`. The leader retries this compaction until it succeeds.
    first_kept_revision: i64,
}

/// Samples the revision, and compacts the history whenever this node is the leader. Runs until the node stops.
pub(crate) async fn run(node: NodeHandle, retention: Retention) {
    let (poll_interval, description) = match retention {
        Retention::Time(period) => {
            ((period / 10).clamp(TICK, MAX_POLL_INTERVAL), format!("the last {period:?} of history"))
        }
        Retention::Revisions(1) => (TICK, "the last revision".to_owned()),
        Retention::Revisions(count) => (TICK, format!("the last {count} revisions")),
        _ => return,
    };

    let mut compactor = Compactor::new(retention);
    let id = node.shared.running.id;
    let start = Instant::now();
    let mut compacted_revision = 1;
    info!(
        target: "paxos::node", node = %id, retention = description,
        "automatic compaction is enabled, and runs whenever this node is the leader"
    );

    loop {
        sleep(poll_interval).await;
        let Ok(status) = node.status().await else { continue };
        let current_revision = status.header.map_or(0, |header| header.revision);
        let revision = compactor.observe(start.elapsed(), current_revision, status.db_size as usize);

        if status.leader == u64::from(id.0) && revision > compacted_revision {
            let result = node.call::<Done>(Call::Compact(CompactionRequest { revision, physical: false })).await;
            match result {
                // A `Compacted` error counts as success, because that part of the history is already gone.
                Err(failure) if !failure.is_error(Error::Compacted) => warn!(
                    target: "paxos::node", node = %id, revision, why = %failure.message(),
                    "cannot compact the history, will try again"
                ),
                _ => compacted_revision = revision,
            }
        }
    }
}

impl Compactor {
    const fn new(retention: Retention) -> Self {
        Self {
            retention,
            samples: VecDeque::new(),
            last_update: Duration::ZERO,
            max_free_bytes: 0,
            first_kept_revision: 0,
        }
    }

    /// Records the store's `revision` and `size_bytes` at time `now`. Returns the oldest revision to keep, or a number
    /// below 1 if there is nothing to compact yet.
    fn observe(&mut self, now: Duration, revision: i64, size_bytes: usize) -> i64 {
        match self.retention {
            Retention::Time(period) => {
                self.samples.push_back(Sample { time: now, revision });

                // Of the samples that have left the retention period, keep only the newest.
                let expired_count = self.samples.partition_point(|sample| now - sample.time >= period);
                self.samples.drain(..expired_count.saturating_sub(1));
                if expired_count == 0 { 0 } else { self.samples[0].revision }
            }
            Retention::Revisions(count) => {
                let free_bytes = MAX_STORE.saturating_sub(size_bytes);
                self.max_free_bytes = self.max_free_bytes.max(free_bytes);

                // The store is filling up if it has lost half of its free space since the last update, or has little
                // left.
                let is_filling_up = free_bytes <= self.max_free_bytes / 2 || free_bytes < MIN_FREE_BYTES;
                let interval = if is_filling_up { URGENT_COMPACTION_INTERVAL } else { NORMAL_COMPACTION_INTERVAL };
                if now - self.last_update >= interval {
                    self.last_update = now;
                    self.max_free_bytes = free_bytes;
                    self.first_kept_revision = revision - i64::from(count);
                }
                self.first_kept_revision
            }
            _ => 0,
        }
    }
}

/// With retention by time, the revision is sampled ten times per retention period, but at least this often.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(60);
/// How often retention by revision count is enforced while the store is filling up.
const URGENT_COMPACTION_INTERVAL: Duration = Duration::from_secs(1);
/// How often retention by revision count is enforced otherwise.
const NORMAL_COMPACTION_INTERVAL: Duration = Duration::from_mins(5);
/// With less free space than this, a few large writes could fill the store before the compactor sees that half of the
/// space is gone.
const MIN_FREE_BYTES: usize = MAX_STORE / 16;

#[cfg(test)]
mod tests {
    use super::*;

    /// Feeds samples of (seconds, revision, size in MiB) to a compactor, and returns the oldest revision to keep after
    /// each.
    fn first_kept_revisions<const N: usize>(retention: Retention, samples: [(u64, i64, usize); N]) -> [i64; N] {
        let mut compactor = Compactor::new(retention);
        samples.map(|(seconds, revision, size_mib)| {
            compactor.observe(Duration::from_secs(seconds), revision, size_mib << 20)
        })
    }

    #[test]
    fn time_retention_keeps_the_revisions_of_that_period() {
        let samples = [(0, 10, 1), (4, 20, 1), (9, 30, 1), (10, 40, 1), (19, 50, 1), (100, 60, 1)];
        assert_eq!(first_kept_revisions(Retention::Time(Duration::from_secs(10)), samples), [0, 0, 0, 10, 30, 50]);
    }

    #[test]
    fn revision_retention_is_enforced_every_five_minutes() {
        for size in [1, 400] {
            let samples = [(1, 100), (299, 200), (300, 300), (599, 400), (600, 500)]
                .map(|(seconds, revision)| (seconds, revision, size));
            assert_eq!(first_kept_revisions(Retention::Revisions(25), samples), [0, 0, 275, 275, 475], "{size} MiB");
        }
    }

    #[test]
    fn revision_retention_is_enforced_sooner_if_the_store_is_filling_up() {
        let samples = [(1, 100, 0), (2, 200, 250), (3, 300, 260), (4, 400, 100), (5, 500, 300), (6, 600, 310)];
        assert_eq!(first_kept_revisions(Retention::Revisions(25), samples), [0, 0, 275, 275, 275, 575]);

        assert_eq!(
            first_kept_revisions(Retention::Revisions(25), [(1, 100, 500), (2, 200, 501), (2, 300, 502)]),
            [75, 175, 175],
            "nearly full"
        );
    }
}
