//! Tests of when the writer starts its disk jobs, how long the node waits for them, and what the writer advises about a
//! slow disk. `exhaustive.rs` checks the order of the jobs in all short sequences of events.

mod exhaustive;

use alloc::vec::Vec;

use super::{
    Action::{Append, RaiseFormat, RunJob, SendVotes, TakeCheckpoint},
    Activity::{Busy, Idle, Stopping},
    *,
};

const MS: Duration = Duration::from_millis(1);
const THIS_NODE: NodeSet = NodeSet::only(NodeId(1));
const PEER: NodeSet = NodeSet::only(NodeId(2));
/// A sync on a fast disk that no other node is waiting for.
const SYNC: Action = RunJob(Job::Sync, Some(Duration::from_millis(2)));
/// The job that writes one chunk of a new log, with the same timeout.
const WRITE_CHUNK: Action = RunJob(Job::WriteChunk, Some(Duration::from_millis(2)));
/// The outcome of writing a chunk that isn't the last one.
const CHUNK_WRITTEN: JobOutcome = JobOutcome::ChunkWritten { is_complete: false, wants_snapshot: false };

/// A writer, together with its clock and the log status that its driver reports.
struct Node {
    writer: Writer,
    now: Duration,
    log: LogStatus,
}

impl Node {
    fn new() -> Self {
        Self { writer: Writer::new(NodeId(1), true), now: Duration::ZERO, log: LogStatus::default() }
    }

    /// A node that has started to sync a record for a vote to itself.
    fn syncing() -> Self {
        let mut node = Self::new();
        assert_eq!(node.run_batch(Busy, 1, &[THIS_NODE]), [Append, SYNC]);
        node
    }

    /// A node that has started to write the first chunk of a new log.
    fn writing_new_log() -> Self {
        let mut node = Self::new();
        node.log.is_long = true;
        assert_eq!(node.run_batch(Busy, 1, &[]), [Append, TakeCheckpoint, SYNC]);
        node.log.is_long = false;
        assert_eq!(node.finish_job(JobOutcome::Synced(MS)), [WRITE_CHUNK]);
        node
    }

    /// Runs a batch with `bytes` of records and one vote for each set of recipients, and returns the resulting actions.
    fn run_batch(&mut self, activity: Activity, bytes: u64, votes: &[NodeSet]) -> Vec<Action> {
        if bytes > 0 {
            self.writer.add_records(self.now, bytes);
        }
        for recipients in votes {
            self.writer.add_vote(self.now, *recipients);
        }

        self.writer.end_batch(activity);
        self.take_actions()
    }

    /// Finishes the running job, and returns the resulting actions.
    fn finish_job(&mut self, outcome: JobOutcome) -> Vec<Action> {
        self.writer.on_job_finished(self.now, outcome);
        self.take_actions()
    }

    /// Collects the writer's actions. The limit keeps a writer that never stops from hanging the test.
    fn take_actions(&mut self) -> Vec<Action> {
        let next_action = || {
            let action = self.writer.next_action(self.now)?;
            if action == Append {
                self.writer.on_appended(self.now, self.log);
            }
            Some(action)
        };
        core::iter::from_fn(next_action).take(10).collect()
    }

    /// Sets the clock.
    fn at_ms(&mut self, milliseconds: u32) -> &mut Self {
        self.now = milliseconds * MS;
        self
    }

    fn advice(&mut self) -> Advice {
        self.writer.advice(self.now)
    }
}

#[test]
fn records_without_a_vote_wait_for_an_idle_moment_unless_they_are_large() {
    let mut node = Node::new();
    assert_eq!(node.run_batch(Busy, 1, &[]), [Append]);
    assert_eq!(node.writer.next_wakeup(node.now), Some(MAX_SYNC_DELAY));
    assert_eq!(node.at_ms(9).run_batch(Idle, 0, &[]), [Append]);
    assert_eq!(node.at_ms(10).run_batch(Busy, 0, &[]), [Append]);
    assert_eq!(node.run_batch(Idle, 0, &[]), [Append, SYNC]);

    // 8 MiB of records start a sync even while the process is busy.
    assert_eq!(node.run_batch(Busy, (8 << 20) - 1, &[]), []);
    assert_eq!(node.at_ms(11).finish_job(JobOutcome::Synced(MS)), []);
    assert_eq!(
        node.writer.next_wakeup(node.now),
        Some(11 * MS + MAX_SYNC_DELAY),
        "the quiet moment begins after the sync"
    );
    assert_eq!(node.run_batch(Busy, 0, &[]), [Append]);
    assert_eq!(node.run_batch(Busy, 1, &[]), [Append, SYNC]);
}

#[test]
fn a_slow_disk_pauses_until_the_next_vote_or_for_a_fraction_of_a_sync() {
    let paused_node = || {
        let mut node = Node::syncing();
        node.run_batch(Busy, 1, &[THIS_NODE]);
        assert_eq!(node.at_ms(32).finish_job(JobOutcome::Synced(32 * MS)), [SendVotes(1)]);
        assert_eq!(node.run_batch(Busy, 0, &[]), [Append]);
        node
    };

    let append_and_sync = [Append, RunJob(Job::Sync, Some(Duration::ZERO))];
    // The pause is a quarter of the average sync duration, which is now 2.5 ms.
    assert_eq!(paused_node().writer.next_wakeup(32 * MS), Some(32 * MS + 5 * MS / 8));
    assert_eq!(paused_node().run_batch(Busy, 0, &[THIS_NODE]), append_and_sync);
    assert_eq!(paused_node().at_ms(33).run_batch(Idle, 0, &[]), append_and_sync);
}

#[test]
fn the_process_waits_without_a_timeout_only_when_stopping_or_without_a_disk_thread() {
    assert_eq!(Node::new().run_batch(Busy, 1, &[PEER]), [Append, RunJob(Job::Sync, Some(20 * MS))]);

    let mut single_threaded = Node { writer: Writer::new(NodeId(1), false), ..Node::new() };
    assert_eq!(single_threaded.run_batch(Busy, 1, &[THIS_NODE]), [Append, RunJob(Job::Sync, None)]);
    assert_eq!(Node::new().run_batch(Stopping, 1, &[]), [Append, RunJob(Job::Sync, None)]);

    // Even with a timeout, the process has to wait once a job has taken two seconds, or once the node is stopping.
    let mut node = Node::syncing();
    assert!(!node.writer.must_wait(1_999 * MS) && node.writer.must_wait(2_000 * MS));
    node.writer.end_batch(Stopping);
    assert!(node.writer.must_wait(MS));
}

#[test]
fn a_new_log_is_written_one_chunk_per_busy_batch() {
    let mut node = Node::writing_new_log();
    assert_eq!(node.finish_job(CHUNK_WRITTEN), []);
    assert_eq!(node.run_batch(Idle, 0, &[]), [Append]);
    assert_eq!(node.run_batch(Busy, 0, &[]), [Append, WRITE_CHUNK]);

    let after_last_chunk = node.finish_job(JobOutcome::ChunkWritten { is_complete: true, wants_snapshot: false });
    assert_eq!(after_last_chunk, [RunJob(Job::ReplaceLog, Some(2 * MS))]);
    assert_eq!(node.finish_job(JobOutcome::LogReplaced), []);
    assert_eq!(node.run_batch(Busy, 0, &[]), [Append]);
}

#[test]
fn a_snapshot_request_from_a_chunk_is_passed_on_once_during_the_next_job() {
    let mut node = Node::writing_new_log();
    node.finish_job(JobOutcome::ChunkWritten { is_complete: false, wants_snapshot: true });
    assert_eq!(node.run_batch(Busy, 0, &[]), [Append, WRITE_CHUNK]);
    assert_eq!([node.advice().take_snapshot, node.advice().take_snapshot], [true, false]);
}

#[test]
fn a_leadership_transfer_is_advised_once_a_vote_has_waited_for_a_second() {
    let mut node = Node::syncing();
    assert_eq!(node.writer.next_wakeup(MS), Some(SyncPolicy::SLOW_SYNC));
    assert_eq!(node.at_ms(999).advice(), Advice::default());
    assert_eq!(
        node.at_ms(1_000).advice(),
        Advice { take_snapshot: false, transfer_leadership: true, warning: Some(SyncPolicy::SLOW_SYNC) }
    );

    // The advice is repeated every 100 ms, but the warning isn't.
    assert_eq!(node.writer.next_wakeup(node.now), Some(1_100 * MS));
    assert_eq!(node.at_ms(1_099).advice(), Advice::default());
    assert_eq!(node.at_ms(1_100).advice(), Advice { transfer_leadership: true, ..Advice::default() });

    // The wait counts from the first vote, even if the sync started earlier.
    let mut node = Node::new();
    node.run_batch(Busy, 1, &[]);
    assert_eq!(node.at_ms(10).run_batch(Idle, 0, &[]), [Append, SYNC]);
    node.at_ms(900).run_batch(Busy, 1, &[THIS_NODE]);
    assert_eq!(
        [node.at_ms(1_899).advice().transfer_leadership, node.at_ms(1_900).advice().transfer_leadership],
        [false, true]
    );
}
