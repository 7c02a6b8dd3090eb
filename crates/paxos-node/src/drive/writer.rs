//! Takes the records of a process to its disk, and keeps each vote until all earlier records are stable.
//!
//! The disk works in *rounds*. A round appends the waiting records, and syncs them. If the log is long, it then writes a piece
//! of a new log, and at last replaces the old one. Nothing is appended during a round, so a sync covers exactly the records from
//! before it:
//!
//! ```text
//! records   r1  r2 │ r3        r4 │
//! votes     v1     │    v2        │
//! disk             ├─ sync r1 r2 ─┼─ sync r3 r4 ─┤
//! sent                            v1             v2
//! ```
//!
//! [`Syncs`] decides whether the process goes on during a round.

use std::{
    mem,
    time::{Duration, Instant},
};

use paxos_codec::MAX_PAYLOAD;
use paxos_process::{EventOf, NodeId, NodeSet, Outgoing, Process, QUIET, Syncs};
use tracing::warn;

use super::{
    Around, Desk, DiskThread,
    job::{Done, Job},
};
use crate::{Answers, Disk, Local, Observer, Outbox};

/// The records and the votes of a process that wait for its disk.
pub(super) struct Writer<'a, 'd, P: Process, D, E> {
    id: NodeId,
    desk: &'a Desk<'d, D, P::Record, E>,
    thread: Option<&'a DiskThread>,
    syncs: Syncs,
    /// The records that are not appended yet, because a round runs.
    records: Vec<P::Record>,
    /// What the next sync must cover.
    next: Group<P::Message>,
    /// What the running sync covers. Without one, these votes can leave.
    current: Group<P::Message>,
    /// When the other thread has got its job, while it has one.
    asked: Option<Instant>,
    /// How long the process waits for each job of this round.
    patience: Option<Duration>,
    /// The end of the [pause](Syncs::pause) before the next sync.
    pause: Option<Instant>,
    /// The state of the process at the beginning of this round, if it will replace the log.
    checkpoint: Option<Vec<P::Record>>,
    /// Whether a new log is being written.
    is_copying: bool,
    /// Whether the disk has asked for a snapshot, and whether its version must be raised before the next round.
    wants_snapshot: bool,
    must_raise: bool,
    /// When the node has last advised its process to hand over, and when it has last warned of its disk.
    advised: Option<Instant>,
    warned: Option<Instant>,
}

/// Records that share a sync, and the votes that wait for it.
struct Group<M> {
    /// `None` without records. Otherwise, the time since which a sync could have begun.
    since: Option<Instant>,
    bytes: u64,
    votes: Vec<Outgoing<M>>,
}

/// What the process does in this turn of the loop.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Activity {
    /// It has handled events.
    Busy,
    /// It had no events. A sync that no vote needs would delay a request, so it waits for such a moment.
    Idle,
    /// All records must become stable now.
    Ending,
}

impl<'a, 'd, P: Process, D: Disk<P::Record, Error: Into<E>>, E> Writer<'a, 'd, P, D, E> {
    pub(super) fn new(id: NodeId, desk: &'a Desk<'d, D, P::Record, E>, thread: Option<&'a DiskThread>) -> Self {
        let [next, current] = [(); 2].map(|()| Group { since: None, bytes: 0, votes: Vec::new() });
        let (syncs, records, asked, patience, pause, checkpoint, is_copying) = Default::default();
        let (wants_snapshot, must_raise, advised, warned) = Default::default();
        Self {
            id,
            desk,
            thread,
            syncs,
            records,
            next,
            current,
            asked,
            patience,
            pause,
            checkpoint,
            is_copying,
            wants_snapshot,
            must_raise,
            advised,
            warned,
        }
    }

    /// Takes the records and the votes of a batch.
    pub(super) fn take(&mut self, records: &mut Vec<P::Record>, votes: &mut Vec<Outgoing<P::Message>>) {
        if !records.is_empty() {
            self.next.since.get_or_insert_with(Instant::now);
            self.next.bytes += records.iter().map(bytes_of::<P, D>).sum::<u64>();
            self.records.append(records);
        }
        // A vote waits for all records so far, also those of earlier batches.
        let group = if self.next.since.is_some() { &mut self.next } else { &mut self.current };
        self.pause.take_if(|_| !votes.is_empty());
        group.votes.append(votes);
    }

    /// Lets the disk go on, and sends the votes whose records are stable. After an error, no vote may leave any more.
    pub(super) fn work(
        &mut self,
        activity: Activity,
        process: &P,
        around: &mut Around<'_, P, impl Outbox<P::Message>, impl Answers<P>, impl Observer<P>>,
    ) -> Result<(), E> {
        if let Some((thread, asked)) = self.thread.zip(self.asked) {
            if activity == Activity::Ending || Syncs::must_wait(asked.elapsed(), self.unstable_bytes()) {
                self.patience = None;
            }
            if thread.has_ended(self.patience.and(Some(Duration::ZERO))) {
                self.asked = None;
                let job = self.after_job(around)?;
                self.run(job, around)?;
            }
        }
        self.release(around);
        if self.asked.is_none() {
            let is_long = self.append(around.observer).map_err(Into::into)?;
            let job = self.begin_round(activity, is_long, process);
            self.run(job, around)?;
        }
        Ok(())
    }

    /// Appends the waiting records. Returns whether the log is long.
    fn append(&mut self, observer: &mut impl Observer<P>) -> Result<bool, D::Error> {
        let mut desk = self.desk.lock();
        let disk = &mut *desk.disk;
        if mem::take(&mut self.must_raise) {
            disk.raise_version()?;
        }
        self.records.drain(..).try_for_each(|record| append(&record, disk, observer))?;
        self.is_copying &= disk.has_checkpoint();
        Ok(disk.is_long())
    }

    /// Returns the first job of a new round, if it is time for one.
    fn begin_round(&mut self, activity: Activity, is_long: bool, process: &P) -> Option<Job<P::Record>> {
        let has_votes = !self.next.votes.is_empty();
        let is_due = match activity {
            Activity::Ending => self.next.since.is_some(),
            _ if has_votes => self.pause.is_none_or(|end| end <= Instant::now()),
            _ if Syncs::MANY / 4 <= self.next.bytes => true,
            Activity::Idle => self.next.since.is_some_and(|since| QUIET <= since.elapsed()),
            // An idle process begins no round for a new log, because the end of each round would begin the next one.
            Activity::Busy => is_long || self.is_copying && self.next.since.is_none(),
        };
        if !is_due {
            return None;
        }
        let alone = NodeSet::only(self.id);
        let is_urgent = self.next.votes.iter().any(|vote| vote.to != alone) || process.is_quorum(alone);
        self.patience = self.syncs.patience(is_urgent).filter(|_| activity != Activity::Ending);
        // The checkpoint must have the same state as the appended records, so it cannot be taken after the sync.
        self.checkpoint = is_long.then(|| process.checkpoint());
        self.pause = None;
        mem::swap(&mut self.current, &mut self.next);
        if self.current.since.is_some() { Some(Job::Sync) } else { self.copy() }
    }

    /// Runs `job` and the later jobs of its round, until one of them takes too long.
    fn run(
        &mut self,
        mut job: Option<Job<P::Record>>,
        around: &mut Around<'_, P, impl Outbox<P::Message>, impl Answers<P>, impl Observer<P>>,
    ) -> Result<(), E> {
        while job.is_some() {
            self.desk.lock().job = job;
            if let Some(thread) = self.thread.filter(|_| self.patience.is_some()) {
                thread.ask();
                if !thread.has_ended(self.patience) {
                    self.asked = Some(Instant::now());
                    if self.current.since.is_some() {
                        around.observer.syncing();
                    }
                    break;
                }
            } else {
                self.desk.work();
            }
            job = self.after_job(around)?;
        }
        Ok(())
    }

    /// Takes the result of a job. Returns the next job of the round.
    fn after_job(
        &mut self,
        around: &mut Around<'_, P, impl Outbox<P::Message>, impl Answers<P>, impl Observer<P>>,
    ) -> Result<Option<Job<P::Record>>, E> {
        let done = self.desk.lock().result.take().expect("a job has ended")?;
        Ok(match done {
            Done::Synced(time) => {
                let now = Instant::now();
                self.syncs.synced(time);
                around.observer.synced();
                (self.current.since, self.current.bytes) = (None, 0);
                self.release(around);
                self.next.since = self.next.since.map(|_| now);
                self.pause = (!self.next.votes.is_empty()).then(|| now + self.syncs.pause());
                self.copy()
            }
            Done::Copied(complete) => {
                self.wants_snapshot |= self.desk.lock().disk.wants_snapshot();
                complete
                    .inspect(|(count, _)| around.observer.checkpointing(*count))
                    .map(|(count, records)| Job::Replace(count, records))
            }
            Done::Replaced(count) => {
                around.observer.checkpointed(count);
                self.is_copying = false;
                None
            }
        })
    }

    /// The job for the next piece of a new log, if there is one.
    fn copy(&mut self) -> Option<Job<P::Record>> {
        self.is_copying |= self.checkpoint.is_some();
        self.is_copying.then(|| Job::Copy(self.checkpoint.take()))
    }

    /// Sends the votes whose records are stable.
    fn release(&mut self, around: &mut Around<'_, P, impl Outbox<P::Message>, impl Answers<P>, impl Observer<P>>) {
        if self.current.since.is_none() && !self.current.votes.is_empty() {
            around.send(&mut self.current.votes);
        }
    }

    /// See [`Disk::raise_version`]. If a round runs, this happens after it.
    pub(super) fn raise_version(&mut self) -> Result<(), E> {
        self.must_raise = self.asked.is_some();
        if self.must_raise { Ok(()) } else { self.desk.lock().disk.raise_version().map_err(Into::into) }
    }

    /// Adds the requests to `batch` with which the process can help its disk: it makes a snapshot, or hands over.
    pub(super) fn advise(&mut self, local: &mut Local<P, impl Answers<P>>, batch: &mut Vec<EventOf<P>>) {
        if mem::take(&mut self.wants_snapshot) || self.asked.is_none() && self.desk.lock().disk.wants_snapshot() {
            local.snapshot(batch);
        }
        let Some(time) = self.asked.map(|asked| asked.elapsed()) else { return };
        if !Syncs::is_behind(time, self.unstable_bytes()) || !has_passed(&mut self.advised, BETWEEN_ADVICE) {
            return;
        }
        if has_passed(&mut self.warned, BETWEEN_WARNINGS) {
            warn!(
                target: "paxos::node", node = %self.id, sync_ms = time.as_millis() as u64, unsynced_bytes = self.unstable_bytes(),
                "the disk is too slow, or hangs. If this goes on, the node answers nothing until the disk has synced"
            );
        }
        local.hand_over(batch);
    }

    /// The time until [`work`](Self::work) or [`advise`](Self::advise) has something to do. The end of a job is an input.
    pub(super) fn next_work(&self) -> Option<Duration> {
        match (self.asked, self.pause) {
            (Some(asked), _) => Some(Syncs::LONG.saturating_sub(asked.elapsed()).max(BETWEEN_ADVICE)),
            (None, Some(end)) => Some(end.saturating_duration_since(Instant::now())),
            (None, None) => self.next.since.map(|since| QUIET.saturating_sub(since.elapsed())),
        }
    }

    const fn unstable_bytes(&self) -> u64 {
        self.current.bytes + self.next.bytes
    }
}

/// Appends a record. If the record joins others and is too long for the disk, appends its parts instead.
fn append<P: Process, D: Disk<P::Record>>(
    record: &P::Record,
    disk: &mut D,
    observer: &mut impl Observer<P>,
) -> Result<(), D::Error> {
    if let Some(mut parts) = P::record_parts(record)
        && !disk.accepts_joined(record)
    {
        return parts.try_for_each(|part| append(&part, disk, observer));
    }
    disk.append(record)?;
    observer.appended(record);
    Ok(())
}

/// A disk may not know the size of a joined record that is longer than a payload.
fn bytes_of<P: Process, D: Disk<P::Record>>(record: &P::Record) -> u64 {
    let bytes = D::bytes_of(record);
    let parts = (MAX_PAYLOAD as u64 <= bytes).then(|| P::record_parts(record)).flatten();
    parts.map_or(bytes, |parts| parts.map(|part| D::bytes_of(&part)).sum())
}

/// Whether `time` has passed since `last`. If so, the time begins again.
fn has_passed(last: &mut Option<Instant>, time: Duration) -> bool {
    let has_passed = last.is_none_or(|last| time <= last.elapsed());
    if has_passed {
        *last = Some(Instant::now());
    }
    has_passed
}

/// A leader ignores the advice to hand over if it has not heard from its successor just now. So the advice is repeated.
const BETWEEN_ADVICE: Duration = Duration::from_millis(100);
const BETWEEN_WARNINGS: Duration = Duration::from_secs(60);
