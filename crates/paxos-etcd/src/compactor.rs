//! Compacts the history for `--auto-compaction-retention`. The leader sends the same request as a client could.
//!
//! The store has no times. So each node notes its revision from time to time, and a new leader can continue. A node
//! that has restarted or was behind only keeps more than it must.
//!
//! A number of revisions is applied only every five minutes, as in etcd, because a busy store passes the common 1,000
//! revisions in less than a second. It is applied earlier if the store would fill.

use std::{collections::VecDeque, time::Duration};

use paxos_coordination::{
    Call, Error, TICK,
    api::{CompactionRequest, Done},
};
use paxos_kv::MAX_STORE;
use paxos_server::etcd::Retention;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use crate::node::Node;

/// Decides up to which revision the history may go.
struct Compactor {
    retention: Retention,
    /// Times and their revisions. Only the first one can be older than the retention.
    seen: VecDeque<(Duration, i64)>,
    /// When a number of revisions was last applied.
    counted: Duration,
    /// The most room that the store has had since then.
    most_room: usize,
    /// The first revision that was to stay then. The leader asks for this compaction until it has succeeded.
    first_kept: i64,
}

/// Runs until the node stops.
pub(crate) async fn run(node: Node, retention: Retention) {
    let (pause, kept) = match retention {
        Retention::Time(time) => ((time / 10).clamp(TICK, LONGEST_PAUSE), format!("the last {time:?} of history")),
        Retention::Revisions(1) => (TICK, "the last revision".to_owned()),
        Retention::Revisions(count) => (TICK, format!("the last {count} revisions")),
        _ => return,
    };
    let mut compactor = Compactor::new(retention);
    let id = node.shared.running.id;
    let start = Instant::now();
    let mut compacted = 1;
    info!(
        target: "paxos::node", node = %id, retention = kept,
        "automatic compaction is enabled, and runs whenever this node is the leader"
    );
    loop {
        sleep(pause).await;
        let Ok(status) = node.status().await else { continue };
        let current = status.header.map_or(0, |header| header.revision);
        let revision = compactor.note(start.elapsed(), current, status.db_size as usize);
        if status.leader == u64::from(id.0) && compacted < revision {
            let done = node.call::<Done>(Call::Compact(CompactionRequest { revision, physical: false })).await;
            match done.err().filter(|refusal| !refusal.is(Error::Compacted)) {
                None => compacted = revision,
                Some(refusal) => {
                    let why = refusal.message();
                    warn!(
                        target: "paxos::node", node = %id, revision, %why,
                        "cannot compact the history, will try again"
                    );
                }
            }
        }
    }
}

impl Compactor {
    const fn new(retention: Retention) -> Self {
        Self { retention, seen: VecDeque::new(), counted: Duration::ZERO, most_room: 0, first_kept: 0 }
    }

    /// The store has reached `revision` and `size` by `now`. Returns the first revision to keep, or a number below 1.
    fn note(&mut self, now: Duration, revision: i64, size: usize) -> i64 {
        match self.retention {
            Retention::Time(time) => {
                self.seen.push_back((now, revision));
                let old = self.seen.partition_point(|(then, _)| time <= now - *then);
                self.seen.drain(..old.saturating_sub(1));
                if old == 0 { 0 } else { self.seen[0].1 }
            }
            Retention::Revisions(count) => {
                let room = MAX_STORE.saturating_sub(size);
                self.most_room = self.most_room.max(room);
                let would_fill = room <= self.most_room / 2 || room < LEAST_ROOM;
                let pause = if would_fill { SHORTEST_PAUSE } else { BETWEEN_COUNTS };
                if pause <= now - self.counted {
                    (self.counted, self.most_room, self.first_kept) = (now, room, revision - i64::from(count));
                }
                self.first_kept
            }
            _ => 0,
        }
    }
}

const LONGEST_PAUSE: Duration = Duration::from_secs(60);
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
const BETWEEN_COUNTS: Duration = Duration::from_mins(5);
/// With less room, a few long writes could fill the store before it has used half of its room.
const LEAST_ROOM: usize = MAX_STORE / 16;

#[cfg(test)]
mod tests {
    use super::*;

    /// What stays after each note of seconds, a revision and MiB.
    fn kept<const N: usize>(retention: Retention, notes: [(u64, i64, usize); N]) -> [i64; N] {
        let mut compactor = Compactor::new(retention);
        notes.map(|(now, revision, size)| compactor.note(Duration::from_secs(now), revision, size << 20))
    }

    #[test]
    fn the_revisions_of_a_time_stay() {
        let notes = [(0, 10, 1), (4, 20, 1), (9, 30, 1), (10, 40, 1), (19, 50, 1), (100, 60, 1)];
        assert_eq!(kept(Retention::Time(Duration::from_secs(10)), notes), [0, 0, 0, 10, 30, 50]);
    }

    #[test]
    fn a_number_of_revisions_is_applied_every_five_minutes() {
        for size in [1, 400] {
            let notes = [(1, 100), (299, 200), (300, 300), (599, 400), (600, 500)].map(|(now, last)| (now, last, size));
            assert_eq!(kept(Retention::Revisions(25), notes), [0, 0, 275, 275, 475], "{size} MiB");
        }
    }

    #[test]
    fn it_is_applied_earlier_if_the_store_would_fill() {
        let sizes = [(1, 100, 0), (2, 200, 250), (3, 300, 260), (4, 400, 100), (5, 500, 300), (6, 600, 310)];
        assert_eq!(kept(Retention::Revisions(25), sizes), [0, 0, 275, 275, 275, 575]);
        assert_eq!(
            kept(Retention::Revisions(25), [(1, 100, 500), (2, 200, 501), (2, 300, 502)]),
            [75, 175, 175],
            "nearly full"
        );
    }
}
