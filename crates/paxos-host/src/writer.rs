//! Decides when the disk of a node works, and keeps each vote until all earlier records are stable.
//!
//! The disk works in *rounds*. A round appends the waiting records, and syncs them. If the log is long, it then writes
//! a piece of a new log, and at last replaces the old one. Nothing is appended during a round, so a sync covers exactly
//! the records from before it:
//!
//! ```text
//! records   r1  r2 │ r3        r4 │
//! votes     v1     │    v2        │
//! disk             ├─ sync r1 r2 ─┼─ sync r3 r4 ─┤
//! sent                            v1             v2
//! ```
//!
//! [`Syncs`] decides whether the process goes on during a round. The records and the votes stay with the driver, which
//! is `paxos-node` or `paxos-sim`. After each batch, it reports them, calls [`Writer::end_batch`], and carries out each
//! [`Order`] of [`Writer::next`].

use core::{mem, time::Duration};

use paxos_process::{NodeId, NodeSet, QUIET, Syncs};

/// What waits for the disk of one node, and what the disk does.
#[derive(Debug)]
pub struct Writer {
    node: NodeId,
    /// Whether the process can go on during a job.
    has_thread: bool,
    syncs: Syncs,
    /// What the running sync covers. Without one, these votes can leave.
    current: Group,
    /// What the next sync must cover.
    next: Group,
    stage: Stage,
    /// How long the process waits for each job of this round. `None` means until its end.
    patience: Option<Duration>,
    /// The last batch, until it has had its chance to begin a round.
    batch: Option<Activity>,
    /// The end of the [pause](Syncs::pause) before the next sync.
    pause: Option<Duration>,
    /// Whether this round begins a new log, and the driver has not taken its checkpoint yet.
    needs_checkpoint: bool,
    /// Whether a new log is being written.
    is_copying: bool,
    must_raise_format: bool,
    wants_snapshot: bool,
    /// When the node was last advised to hand over.
    advised: Option<Duration>,
    /// When it was last advised to warn of its disk.
    warned: Option<Duration>,
}

/// Records that share a sync, and the votes that wait for it.
#[derive(Debug, Default)]
struct Group {
    /// `None` without records. Otherwise, the time since which a sync could have begun.
    since: Option<Duration>,
    bytes: u64,
    votes: usize,
    /// When the first vote has begun to wait.
    first_vote: Option<Duration>,
    /// Whether another node waits for one of the votes.
    is_urgent: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// No round runs.
    Resting,
    /// The driver will get this job next.
    Before(Job),
    /// The disk has had this job since this time.
    During(Job, Duration),
}

/// What the process has done in a turn of its driver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// It has handled events.
    Busy,
    /// It had no events. A sync that no vote needs would delay a request, so it waits for such a moment.
    Idle,
    /// All records must become stable now.
    Ending,
}

/// What a driver must do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Send this many of the waiting votes, the oldest ones.
    Send(usize),
    /// Raise the format of the log.
    RaiseFormat,
    /// Append the waiting records, and call [`Writer::appended`].
    Append,
    /// Take a checkpoint of the process, for the next [`Job::Copy`]. It must have the same state as the appended
    /// records, so it cannot be taken after the sync.
    TakeCheckpoint,
    /// Give the disk this job, and wait for it up to this time, or without a limit. Call [`Writer::ended`] at its end.
    Run(Job, Option<Duration>),
}

/// The work of a disk that can take long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Job {
    /// Makes the appended records stable.
    Sync,
    /// Writes one piece of a new log, so that no vote waits for long.
    Copy,
    /// Replaces the old log by the new one.
    Replace,
}

/// The result of a [`Job`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Done {
    /// The sync has taken this long.
    Synced(Duration),
    /// A piece of the new log is written.
    Copied {
        /// Whether it was the last one.
        is_complete: bool,
        /// Whether the disk has too little room, so that the process should make a snapshot.
        wants_snapshot: bool,
    },
    /// The new log is in use.
    Replaced,
}

/// What a driver knows after [`Order::Append`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Appended {
    /// Whether the log should be replaced by a checkpoint.
    pub is_long: bool,
    /// Whether the disk has given up the new log, if it was writing one.
    pub has_given_up: bool,
    /// Whether this node is a quorum, so that each decision waits for its sync.
    pub decides_alone: bool,
}

/// How the process can help its disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Advice {
    /// It should make a snapshot.
    pub snapshot: bool,
    /// It should hand over to a [successor](crate::successor), if it leads.
    pub hand_over: bool,
    /// The node should warn that the job of its disk has lasted this long.
    pub warning: Option<Duration>,
}

impl Writer {
    /// The writer of a node that has just started. Without a second thread, its process waits for each job.
    #[must_use]
    pub fn new(node: NodeId, has_thread: bool) -> Self {
        Self {
            node,
            has_thread,
            syncs: Syncs::default(),
            current: Group::default(),
            next: Group::default(),
            stage: Stage::Resting,
            patience: None,
            batch: None,
            pause: None,
            needs_checkpoint: false,
            is_copying: false,
            must_raise_format: false,
            wants_snapshot: false,
            advised: None,
            warned: None,
        }
    }

    /// The process has made records of this size. Report the records of a batch before its votes.
    pub fn add_records(&mut self, now: Duration, bytes: u64) {
        self.next.since.get_or_insert(now);
        self.next.bytes += bytes;
    }

    /// The process has made a vote for these nodes. It waits for all records so far, also those of earlier batches.
    pub fn add_vote(&mut self, now: Duration, to: NodeSet) {
        let group = if self.next.since.is_some() { &mut self.next } else { &mut self.current };
        group.votes += 1;
        group.first_vote.get_or_insert(now);
        group.is_urgent |= to != NodeSet::only(self.node);
        self.pause = None;
    }

    /// The format of the log must be raised before the next record is appended.
    pub const fn raise_format(&mut self) {
        self.must_raise_format = true;
    }

    /// All records and votes of a batch are reported. At most one round begins after each batch.
    pub const fn end_batch(&mut self, activity: Activity) {
        self.batch = Some(activity);
        if matches!(activity, Activity::Ending) {
            self.patience = None;
        }
    }

    /// The next order, if there is one before the next batch or the end of the running job.
    pub fn next(&mut self, now: Duration) -> Option<Order> {
        if self.current.since.is_none() && 0 < self.current.votes {
            return Some(Order::Send(mem::take(&mut self.current).votes));
        }
        match self.stage {
            Stage::Resting if mem::take(&mut self.must_raise_format) => Some(Order::RaiseFormat),
            Stage::Resting => self.batch.map(|_| Order::Append),
            Stage::Before(_) if mem::take(&mut self.needs_checkpoint) => Some(Order::TakeCheckpoint),
            Stage::Before(job) => {
                self.stage = Stage::During(job, now);
                Some(Order::Run(job, self.patience))
            }
            Stage::During(..) => {
                self.batch = None;
                None
            }
        }
    }

    /// The driver has appended all records. A round begins, if it is time for one.
    ///
    /// # Panics
    ///
    /// If the last order was not [`Order::Append`].
    pub fn appended(&mut self, now: Duration, log: Appended) {
        assert_eq!(self.stage, Stage::Resting, "nothing is appended during a round");
        assert!(self.current.since.is_none() && self.current.votes == 0, "the last sync has released its votes");
        let activity = self.batch.take().expect("records are appended after a batch");
        self.is_copying &= !log.has_given_up;
        if !self.is_due(now, activity, log.is_long) {
            return;
        }
        let can_go_on = self.has_thread && activity != Activity::Ending;
        self.patience = self.syncs.patience(self.next.is_urgent || log.decides_alone).filter(|_| can_go_on);
        self.needs_checkpoint = log.is_long;
        self.is_copying |= log.is_long;
        self.pause = None;
        self.current = mem::take(&mut self.next);
        assert!(self.current.since.is_some() || self.is_copying, "a round starts only if there is something to write");
        self.stage = Stage::Before(if self.current.since.is_some() { Job::Sync } else { Job::Copy });
    }

    fn is_due(&self, now: Duration, activity: Activity, is_long: bool) -> bool {
        match activity {
            Activity::Ending => self.next.since.is_some(),
            _ if 0 < self.next.votes => self.pause.is_none_or(|end| end <= now),
            _ if Syncs::MANY / 4 <= self.next.bytes => true,
            Activity::Idle => self.next.since.is_some_and(|since| since + QUIET <= now),
            // An idle process begins no round for a new log, because the end of each round would begin the next one.
            Activity::Busy => is_long || self.is_copying && self.next.since.is_none(),
        }
    }

    /// The running job has succeeded. After a failure, the driver ends, and no vote leaves any more.
    ///
    /// # Panics
    ///
    /// If the disk had no such job.
    pub fn ended(&mut self, now: Duration, done: Done) {
        self.stage = match (self.stage, done) {
            (Stage::During(Job::Sync, _), Done::Synced(time)) => {
                self.syncs.synced(time);
                self.current.since = None;
                self.current.bytes = 0;
                self.next.since = self.next.since.map(|_| now);
                self.pause = (0 < self.next.votes).then(|| now + self.syncs.pause());
                if self.is_copying { Stage::Before(Job::Copy) } else { Stage::Resting }
            }
            (Stage::During(Job::Copy, _), Done::Copied { is_complete, wants_snapshot }) => {
                // Under load, a job always runs when the driver looks for advice. It cannot ask the disk then.
                self.wants_snapshot |= wants_snapshot;
                if is_complete { Stage::Before(Job::Replace) } else { Stage::Resting }
            }
            (Stage::During(Job::Replace, _), Done::Replaced) => {
                self.is_copying = false;
                Stage::Resting
            }
            (stage, done) => panic!("unexpected result {done:?} in the stage {stage:?}"),
        };
    }

    /// Whether the disk has a job.
    #[must_use]
    pub const fn has_job(&self) -> bool {
        matches!(self.stage, Stage::During(..))
    }

    /// Whether the process must handle no event until the running job has ended.
    #[must_use]
    pub fn must_wait(&self, now: Duration) -> bool {
        self.job_time(now).is_some_and(|time| self.patience.is_none() || Syncs::must_wait(time, self.unstable_bytes()))
    }

    /// What the process should do for its disk before its next batch.
    pub fn advice(&mut self, now: Duration) -> Advice {
        let mut advice = Advice { snapshot: mem::take(&mut self.wants_snapshot), ..Advice::default() };
        let bytes = self.unstable_bytes();
        let Some(time) = self.job_time(now).filter(|time| Syncs::is_behind(*time, bytes)) else { return advice };
        advice.warning = has_passed(&mut self.warned, now, BETWEEN_WARNINGS).then_some(time);
        // The followers have got the proposal when the first vote was made. Only since then can their disks have shown
        // that they do not hang too.
        let first_vote = self.current.first_vote.or(self.next.first_vote);
        let waited = first_vote.map_or(Duration::ZERO, |first| now.saturating_sub(first));
        advice.hand_over = Syncs::is_behind(waited, bytes) && has_passed(&mut self.advised, now, BETWEEN_ADVICE);
        advice
    }

    /// The time at which an idle driver must take its next turn. The end of a job also begins one.
    #[must_use]
    pub fn next_turn(&self, now: Duration) -> Option<Duration> {
        match self.stage {
            Stage::During(_, since) => Some((since + Syncs::LONG).max(now + BETWEEN_ADVICE)),
            Stage::Resting | Stage::Before(_) => self.pause.or(self.next.since.map(|since| since + QUIET)),
        }
    }

    /// The number of waiting votes.
    #[must_use]
    pub const fn votes(&self) -> usize {
        self.current.votes + self.next.votes
    }

    /// The size of the records that are not stable.
    #[must_use]
    pub const fn unstable_bytes(&self) -> u64 {
        self.current.bytes + self.next.bytes
    }

    /// How long the running job has lasted.
    #[must_use]
    pub const fn job_time(&self, now: Duration) -> Option<Duration> {
        if let Stage::During(_, since) = self.stage { Some(now.saturating_sub(since)) } else { None }
    }
}

/// Whether `time` has passed since `last`. If so, the time begins again.
fn has_passed(last: &mut Option<Duration>, now: Duration, time: Duration) -> bool {
    let has_passed = last.is_none_or(|last| last + time <= now);
    if has_passed {
        *last = Some(now);
    }
    has_passed
}

/// A leader drops the advice to hand over if its successor does not catch up soon. So the advice is repeated.
const BETWEEN_ADVICE: Duration = Duration::from_millis(100);
const BETWEEN_WARNINGS: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests;
