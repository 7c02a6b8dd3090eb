//! Compacts the history for `--auto-compaction-retention`. The leader sends the same request as a client could.
//!
//! The store has no times. So each node notes its revision from time to time, and a new leader can continue. A node that has
//! restarted or was behind only keeps more than it must.

use std::{collections::VecDeque, time::Duration};

use paxos_coordination::{
    Call, Error, TICK,
    api::{CompactionRequest, Done},
};
use paxos_server::etcd::Retention;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use crate::node::Node;

/// Decides up to which revision the history may go.
struct Compactor {
    retention: Retention,
    /// Times and their revisions. Only the first one can be older than the retention.
    seen: VecDeque<(Duration, i64)>,
}

/// Runs until the node stops.
pub(crate) async fn run(node: Node, retention: Retention) {
    let pause = match retention {
        Retention::Time(time) => (time / 10).clamp(TICK, LONGEST_PAUSE),
        Retention::Revisions(_) => BETWEEN_COUNTS,
        _ => return,
    };
    let mut compactor = Compactor { retention, seen: VecDeque::new() };
    let id = node.shared.running.id;
    let start = Instant::now();
    let mut compacted = 1;
    info!(target: "paxos::node", node = %id, ?retention, "compacts the older history while it leads");
    loop {
        sleep(pause).await;
        let Ok(status) = node.status().await else { continue };
        let revision = compactor.note(start.elapsed(), status.header.map_or(0, |header| header.revision));
        if status.leader == u64::from(id.0) && compacted < revision {
            let done = node.call::<Done>(Call::Compact(CompactionRequest { revision, physical: false })).await;
            match done.err().filter(|refusal| !refusal.is(Error::Compacted)) {
                None => compacted = revision,
                Some(refusal) => {
                    let why = refusal.message();
                    warn!(target: "paxos::node", node = %id, revision, %why, "cannot compact the history, and will try again");
                }
            }
        }
    }
}

impl Compactor {
    /// The store has reached `revision` by `now`. Returns the first revision to keep, or a number below 1.
    fn note(&mut self, now: Duration, revision: i64) -> i64 {
        match self.retention {
            Retention::Time(time) => {
                self.seen.push_back((now, revision));
                let old = self.seen.partition_point(|(then, _)| time <= now - *then);
                self.seen.drain(..old.saturating_sub(1));
                if old == 0 { 0 } else { self.seen[0].1 }
            }
            Retention::Revisions(count) => revision - i64::from(count),
            _ => 0,
        }
    }
}

const LONGEST_PAUSE: Duration = Duration::from_secs(60);
const BETWEEN_COUNTS: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_revisions_of_the_retention_stay() {
        let kept = |retention| {
            let mut compactor = Compactor { retention, seen: VecDeque::new() };
            [(0, 10), (4, 20), (9, 30), (10, 40), (19, 50), (100, 60)]
                .map(|(now, revision)| compactor.note(Duration::from_secs(now), revision))
        };
        assert_eq!(kept(Retention::Time(Duration::from_secs(10))), [0, 0, 0, 10, 30, 50]);
        assert_eq!(kept(Retention::Revisions(25)), [-15, -5, 5, 15, 25, 35]);
    }
}
