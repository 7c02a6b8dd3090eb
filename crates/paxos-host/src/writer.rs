//! Schedules a node's disk work, and holds each vote back until all earlier records are durable.
//!
//! The *process* (the protocol's state machine) handles events in batches, and produces *records* to store and *votes*
//! to send. Here, a vote is any message that must wait for a sync, including a promise.
//!
//! The disk works in *rounds*. A round appends the waiting records and syncs them. If the log has grown too long, the
//! round then writes one chunk of a new log, which replaces the old log after its last chunk. Nothing is appended
//! during a round, so a sync covers exactly the records that came before it:
//!
//! ```text
//! records   r1  r2 │ r3        r4 │
//! votes     v1     │    v2        │
//! disk             ├─ sync r1 r2 ─┼─ sync r3 r4 ─┤
//! sent                            v1             v2
//! ```
//!
//! [`SyncPolicy`] decides whether the process keeps running during a round. The records and votes themselves stay with
//! the *driver*, the code in `paxos-node` or `paxos-sim` that performs the I/O. After each batch, the driver reports
//! them, calls [`Writer::end_batch`], and performs each [`Action`] that [`Writer::next_action`] returns.

use core::{mem, time::Duration};

use paxos_process::{MAX_SYNC_DELAY, NodeId, NodeSet, SyncPolicy};

/// Tracks the records and votes that are waiting for one node's disk, and what the disk is doing.
#[derive(Debug)]
pub struct Writer {
    node: NodeId,
    /// Whether the disk has its own thread, so that the process can keep running during a job.
    has_disk_thread: bool,
    /// The policy for timeouts and pauses, based on recent sync durations.
    sync_policy: SyncPolicy,
    /// The records that the running sync covers, and their votes. If no sync is running, these votes can be sent.
    current_group: SyncGroup,
    /// The records that the next sync must cover, and their votes.
    next_group: SyncGroup,
    stage: Stage,
    /// How long the process waits for each job of this round. `None` means until the job finishes.
    wait_timeout: Option<Duration>,
    /// The activity of the last batch, until that batch has had its chance to start a round.
    pending_batch: Option<Activity>,
    /// When the [pause](SyncPolicy::pause) before the next sync ends.
    pause_until: Option<Duration>,
    /// Whether this round starts a new log for which the driver has yet to take the checkpoint.
    needs_checkpoint: bool,
    is_writing_new_log: bool,
    /// Whether [`Action::RaiseFormat`] is due before the next append.
    must_raise_format: bool,
    /// Whether a chunk has reported a shortage of space since the last [`Writer::advice`].
    wants_snapshot: bool,
    /// When the node was last advised to transfer leadership.
    last_transfer_advice_at: Option<Duration>,
    /// When the node was last advised to warn about its disk.
    last_warning_at: Option<Duration>,
}

/// Records that share one sync, and the votes that wait for that sync.
#[derive(Debug, Default)]
struct SyncGroup {
    /// The earliest time at which a sync of these records could have started. `None` if there are no unsynced records.
    unsynced_since: Option<Duration>,
    /// The total size of the records.
    bytes: u64,
    vote_count: usize,
    /// When the first vote started waiting.
    first_vote_at: Option<Duration>,
    /// Whether another node is waiting for one of the votes.
    is_urgent: bool,
}

/// How far the current round has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    BetweenRounds,
    /// This job is the next one to be given to the driver.
    Ready(Job),
    /// The disk has been working on this job since this time.
    Running(Job, Duration),
}

/// What the process did in one iteration of its driver's loop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// The process handled events.
    Busy,
    /// The process had no events. A sync that no vote needs is put off until such a moment, so that it doesn't delay a
    /// request.
    Idle,
    /// The process is stopping, so all records must be made durable now.
    Stopping,
}

/// What a driver must do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Send this many of the waiting votes, oldest first.
    SendVotes(usize),
    /// Raise the log's format version.
    RaiseFormat,
    /// Append the waiting records, then call [`Writer::on_appended`].
    Append,
    /// Take a checkpoint of the process for the next [`Job::WriteChunk`]. The checkpoint must match the appended
    /// records exactly, so it can't wait until after the sync.
    TakeCheckpoint,
    /// Give this job to the disk and wait for it for at most this long, or until it finishes if the timeout is `None`.
    /// Call [`Writer::on_job_finished`] when it finishes.
    RunJob(Job, Option<Duration>),
}

/// A disk operation that can take a long time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Job {
    /// Makes the appended records durable.
    Sync,
    /// Writes one chunk of a new log. Writing in chunks keeps any vote from waiting for long.
    WriteChunk,
    /// Replaces the old log with the new one.
    ReplaceLog,
}

/// The result of a [`Job`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobOutcome {
    /// The sync took this long.
    Synced(Duration),
    /// A chunk of the new log was written.
    ChunkWritten {
        /// Whether it was the last chunk.
        is_complete: bool,
        /// Whether the disk is so short of space that the process should take a snapshot.
        wants_snapshot: bool,
    },
    /// The new log is now in use.
    LogReplaced,
}

/// What the driver reports about the log after [`Action::Append`].
#[derive(Clone, Copy, Debug, Default)]
pub struct LogStatus {
    /// Whether the log is long enough to be replaced with a checkpoint.
    pub is_long: bool,
    /// Whether the disk has abandoned the new log, if it was writing one.
    pub has_abandoned_new_log: bool,
    /// Whether this node is a quorum on its own, so that every decision waits for its sync.
    pub decides_alone: bool,
}

/// What the node should do about a disk that is slow or short of space.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Advice {
    /// Whether the process should take a snapshot.
    pub take_snapshot: bool,
    /// Whether the process, if it leads, should transfer leadership to a [successor](crate::successor).
    pub transfer_leadership: bool,
    /// If set, the node should log a warning that the disk's job has been running for this long.
    pub warning: Option<Duration>,
}

impl Writer {
    /// Creates the writer for a node that has just started. Without a disk thread, the process waits for every job.
    #[must_use]
    pub fn new(node: NodeId, has_disk_thread: bool) -> Self {
        Self {
            node,
            has_disk_thread,
            sync_policy: SyncPolicy::default(),
            current_group: SyncGroup::default(),
            next_group: SyncGroup::default(),
            stage: Stage::BetweenRounds,
            wait_timeout: None,
            pending_batch: None,
            pause_until: None,
            needs_checkpoint: false,
            is_writing_new_log: false,
            must_raise_format: false,
            wants_snapshot: false,
            last_transfer_advice_at: None,
            last_warning_at: None,
        }
    }

    /// Reports that the process has produced records with a total size of `bytes`. Report a batch's records before its
    /// votes.
    pub fn add_records(&mut self, now: Duration, bytes: u64) {
        self.next_group.unsynced_since.get_or_insert(now);
        self.next_group.bytes += bytes;
    }

    /// Reports that the process has produced a vote for these `recipients`. The vote waits for all records so far,
    /// including those from earlier batches.
    pub fn add_vote(&mut self, now: Duration, recipients: NodeSet) {
        let group =
            if self.next_group.unsynced_since.is_some() { &mut self.next_group } else { &mut self.current_group };
        group.vote_count += 1;
        group.first_vote_at.get_or_insert(now);
        group.is_urgent |= recipients != NodeSet::only(self.node);
        self.pause_until = None; // another vote is what the pause was waiting for
    }

    /// Requests that the log's format version be raised before the next record is appended.
    pub const fn request_format_raise(&mut self) {
        self.must_raise_format = true;
    }

    /// Marks the end of a batch, once all its records and votes have been reported. At most one round starts after each
    /// batch.
    pub const fn end_batch(&mut self, activity: Activity) {
        self.pending_batch = Some(activity);
        if matches!(activity, Activity::Stopping) {
            self.wait_timeout = None;
        }
    }

    /// Returns the next action, or `None` if there is nothing to do until the next batch or until the running job
    /// finishes.
    pub fn next_action(&mut self, now: Duration) -> Option<Action> {
        // Votes whose records are durable go first.
        if self.current_group.unsynced_since.is_none() && self.current_group.vote_count > 0 {
            return Some(Action::SendVotes(mem::take(&mut self.current_group).vote_count));
        }

        match self.stage {
            Stage::BetweenRounds if mem::take(&mut self.must_raise_format) => Some(Action::RaiseFormat),
            Stage::BetweenRounds => self.pending_batch.map(|_| Action::Append),
            Stage::Ready(_) if mem::take(&mut self.needs_checkpoint) => Some(Action::TakeCheckpoint),
            Stage::Ready(job) => {
                self.stage = Stage::Running(job, now);
                Some(Action::RunJob(job, self.wait_timeout))
            }
            Stage::Running(..) => {
                // No round can start while a job is running, so the batch misses its chance.
                self.pending_batch = None;
                None
            }
        }
    }

    /// Reports that the driver has appended all waiting records, and starts a round if one is due.
    ///
    /// # Panics
    ///
    /// Panics if the last action wasn't [`Action::Append`].
    pub fn on_appended(&mut self, now: Duration, log: LogStatus) {
        assert_eq!(self.stage, Stage::BetweenRounds, "nothing is appended during a round");
        assert!(
            self.current_group.unsynced_since.is_none() && self.current_group.vote_count == 0,
            "the last sync has released its votes"
        );

        let activity = self.pending_batch.take().expect("records are appended after a batch");
        if log.has_abandoned_new_log {
            self.is_writing_new_log = false;
        }
        if !self.is_round_due(now, activity, log.is_long) {
            return;
        }

        let can_keep_running = self.has_disk_thread && activity != Activity::Stopping;
        let is_urgent = self.next_group.is_urgent || log.decides_alone;
        self.wait_timeout = self.sync_policy.timeout(is_urgent).filter(|_| can_keep_running);
        self.needs_checkpoint = log.is_long;
        self.is_writing_new_log |= log.is_long;
        self.pause_until = None;
        self.current_group = mem::take(&mut self.next_group);

        assert!(
            self.current_group.unsynced_since.is_some() || self.is_writing_new_log,
            "a round starts only if there is something to write"
        );
        self.stage =
            Stage::Ready(if self.current_group.unsynced_since.is_some() { Job::Sync } else { Job::WriteChunk });
    }

    /// Whether to start a round after a batch with this `activity`. Unless the node is stopping or its log is too
    /// long, records that no vote is waiting for are synced only once they are large, or once they have waited for
    /// [`MAX_SYNC_DELAY`] and the process is idle.
    fn is_round_due(&self, now: Duration, activity: Activity, is_log_long: bool) -> bool {
        match activity {
            Activity::Stopping => self.next_group.unsynced_since.is_some(),
            _ if self.next_group.vote_count > 0 => self.pause_until.is_none_or(|end| now >= end),
            _ if self.next_group.bytes >= EAGER_SYNC_BYTES => true,
            Activity::Idle => self.next_group.unsynced_since.is_some_and(|since| now >= since + MAX_SYNC_DELAY),
            // Only a busy process starts a round for a new log. If an idle one did, the end of each round would start
            // the next.
            Activity::Busy => is_log_long || (self.is_writing_new_log && self.next_group.unsynced_since.is_none()),
        }
    }

    /// Reports that the running job has succeeded. If a job fails, the driver stops instead, and no more votes are
    /// sent.
    ///
    /// # Panics
    ///
    /// Panics if `outcome` doesn't belong to the running job.
    pub fn on_job_finished(&mut self, now: Duration, outcome: JobOutcome) {
        self.stage = match (self.stage, outcome) {
            (Stage::Running(Job::Sync, _), JobOutcome::Synced(duration)) => {
                self.sync_policy.synced(duration);
                self.current_group.unsynced_since = None;
                self.current_group.bytes = 0;
                // Records that arrived during this sync couldn't have been synced before now.
                self.next_group.unsynced_since = self.next_group.unsynced_since.map(|_| now);
                self.pause_until = (self.next_group.vote_count > 0).then(|| now + self.sync_policy.pause());
                if self.is_writing_new_log { Stage::Ready(Job::WriteChunk) } else { Stage::BetweenRounds }
            }
            (Stage::Running(Job::WriteChunk, _), JobOutcome::ChunkWritten { is_complete, wants_snapshot }) => {
                // Save the request for `advice`. Under load, a job is always running when the driver asks for advice,
                // so the driver can't query the disk itself.
                self.wants_snapshot |= wants_snapshot;
                if is_complete { Stage::Ready(Job::ReplaceLog) } else { Stage::BetweenRounds }
            }
            (Stage::Running(Job::ReplaceLog, _), JobOutcome::LogReplaced) => {
                self.is_writing_new_log = false;
                Stage::BetweenRounds
            }
            (stage, outcome) => panic!("unexpected result {outcome:?} in the stage {stage:?}"),
        };
    }

    /// Whether the disk is working on a job.
    #[must_use]
    pub const fn has_job(&self) -> bool {
        matches!(self.stage, Stage::Running(..))
    }

    /// Whether the process must stop handling events until the running job finishes.
    #[must_use]
    pub fn must_wait(&self, now: Duration) -> bool {
        self.job_duration(now)
            .is_some_and(|elapsed| self.wait_timeout.is_none() || SyncPolicy::must_wait(elapsed, self.unsynced_bytes()))
    }

    /// Whether the running job has taken so long that the process was paused. When such a job finishes, the driver must
    /// reset its [`MessageGaps`](paxos_process::MessageGaps). Otherwise the node would mistake its own pause for a slow
    /// peer, and a longer timeout would delay the election that follows the stall.
    #[must_use]
    pub fn is_stalled(&self, now: Duration) -> bool {
        self.job_duration(now).is_some_and(|elapsed| SyncPolicy::must_wait(elapsed, /* unsynced_bytes */ 0))
    }

    /// Returns what the node should do about its disk before the next batch.
    pub fn advice(&mut self, now: Duration) -> Advice {
        let mut advice = Advice { take_snapshot: mem::take(&mut self.wants_snapshot), ..Advice::default() };

        let bytes = self.unsynced_bytes();
        let Some(elapsed) = self.job_duration(now).filter(|elapsed| SyncPolicy::is_behind(*elapsed, bytes)) else {
            return advice;
        };
        advice.warning = restart_if_elapsed(&mut self.last_warning_at, now, WARNING_INTERVAL).then_some(elapsed);

        // Measure from the first waiting vote, which is when the followers received the proposal. Only since then can
        // their disks have shown that they haven't stalled too.
        let first_vote_at = self.current_group.first_vote_at.or(self.next_group.first_vote_at);
        let vote_wait = first_vote_at.map_or(Duration::ZERO, |start| now.saturating_sub(start));
        advice.transfer_leadership = SyncPolicy::is_behind(vote_wait, bytes)
            && restart_if_elapsed(&mut self.last_transfer_advice_at, now, TRANSFER_ADVICE_INTERVAL);
        advice
    }

    /// Returns when an idle driver must next run its loop. A job that finishes also wakes the driver.
    #[must_use]
    pub fn next_wakeup(&self, now: Duration) -> Option<Duration> {
        match self.stage {
            // Wake up when the disk counts as behind, and from then on to repeat the advice.
            Stage::Running(_, since) => Some((since + SyncPolicy::SLOW_SYNC).max(now + TRANSFER_ADVICE_INTERVAL)),
            Stage::BetweenRounds | Stage::Ready(_) => {
                self.pause_until.or(self.next_group.unsynced_since.map(|since| since + MAX_SYNC_DELAY))
            }
        }
    }

    /// The number of votes that are waiting to be sent.
    #[must_use]
    pub const fn waiting_votes(&self) -> usize {
        self.current_group.vote_count + self.next_group.vote_count
    }

    /// The total size of the records that aren't durable yet.
    #[must_use]
    pub const fn unsynced_bytes(&self) -> u64 {
        self.current_group.bytes + self.next_group.bytes
    }

    /// How long the running job has taken so far, or `None` if there is none.
    #[must_use]
    pub const fn job_duration(&self, now: Duration) -> Option<Duration> {
        if let Stage::Running(_, since) = self.stage { Some(now.saturating_sub(since)) } else { None }
    }
}

/// A rate limit: returns whether `interval` has elapsed since `last`, and if so restarts it at `now`.
fn restart_if_elapsed(last: &mut Option<Duration>, now: Duration, interval: Duration) -> bool {
    let has_elapsed = last.is_none_or(|last| now >= last + interval);
    if has_elapsed {
        *last = Some(now);
    }
    has_elapsed
}

/// The size of the waiting records at which a sync starts even though no vote needs it.
const EAGER_SYNC_BYTES: u64 = SyncPolicy::MAX_UNSYNCED_BYTES / 4;
/// How often the advice to transfer leadership is repeated. A leader drops the advice if its successor doesn't catch up
/// soon.
const TRANSFER_ADVICE_INTERVAL: Duration = Duration::from_millis(100);
/// The minimum interval between two warnings about a slow disk.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests;
