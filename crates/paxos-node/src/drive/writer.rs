//! Takes the records of a process to its disk, and sends its votes. [`paxos_host::writer`] decides when.

use std::time::{Duration, Instant};

use paxos_codec::MAX_PAYLOAD;
use paxos_host::writer::{self, Activity, Appended, Order};
use paxos_process::{EventOf, NodeId, NodeSet, Outgoing, Process};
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
    rules: writer::Writer,
    /// The origin of the times in `rules`.
    started: Instant,
    /// The records that are not appended yet.
    records: Vec<P::Record>,
    /// The oldest one is first.
    votes: Vec<Outgoing<P::Message>>,
    /// The beginning of a new log, until its first piece is written.
    checkpoint: Option<Vec<P::Record>>,
    /// The fields of the next [`Job::Replace`].
    new_log: Option<(usize, Option<Vec<P::Record>>)>,
    /// The last [`Process::times_shrunk`] that the disk knows of.
    times_shrunk: u64,
}

impl<'a, 'd, P: Process, D: Disk<P::Record, Error: Into<E>>, E> Writer<'a, 'd, P, D, E> {
    pub(super) fn new(id: NodeId, desk: &'a Desk<'d, D, P::Record, E>, thread: Option<&'a DiskThread>) -> Self {
        Self {
            id,
            desk,
            thread,
            rules: writer::Writer::new(id, thread.is_some()),
            started: Instant::now(),
            records: Vec::new(),
            votes: Vec::new(),
            checkpoint: None,
            new_log: None,
            times_shrunk: 0,
        }
    }

    /// Takes the records and the votes of a batch.
    pub(super) fn take(&mut self, records: &mut Vec<P::Record>, votes: &mut Vec<Outgoing<P::Message>>) {
        let now = self.now();
        if !records.is_empty() {
            self.rules.add_records(now, records.iter().map(bytes_of::<P, D>).sum());
        }
        votes.iter().for_each(|vote| self.rules.add_vote(now, vote.to));
        self.records.append(records);
        self.votes.append(votes);
    }

    /// Lets the disk go on, and sends the votes whose records are stable. After an error, no vote may leave any more.
    pub(super) fn work(
        &mut self,
        activity: Activity,
        process: &P,
        around: &mut Around<'_, P, impl Outbox<P::Message>, impl Answers<P>, impl Observer<P>>,
    ) -> Result<(), E> {
        self.rules.end_batch(activity);
        if let Some(thread) = self.thread.filter(|_| self.rules.has_job()) {
            let patience = if self.rules.must_wait(self.now()) { None } else { Some(Duration::ZERO) };
            if thread.has_ended(patience) {
                self.end_job(around.observer)?;
            }
        }
        self.carry_out_orders(process, around)
    }

    /// See [`Disk::raise_version`]. If a round runs, this happens after it.
    pub(super) fn raise_version(
        &mut self,
        process: &P,
        around: &mut Around<'_, P, impl Outbox<P::Message>, impl Answers<P>, impl Observer<P>>,
    ) -> Result<(), E> {
        self.rules.raise_format();
        self.carry_out_orders(process, around)
    }

    fn carry_out_orders(
        &mut self,
        process: &P,
        around: &mut Around<'_, P, impl Outbox<P::Message>, impl Answers<P>, impl Observer<P>>,
    ) -> Result<(), E> {
        while let Some(order) = self.rules.next(self.now()) {
            match order {
                Order::Send(count) => {
                    let mut later = self.votes.split_off(count);
                    around.send(&mut self.votes);
                    self.votes.append(&mut later);
                }
                Order::RaiseFormat => self.desk.lock().disk.raise_version().map_err(Into::into)?,
                Order::Append => self.append(process, around.observer).map_err(Into::into)?,
                Order::TakeCheckpoint => self.checkpoint = Some(process.checkpoint()),
                Order::Run(job, patience) => self.run(job, patience, around.observer)?,
            }
        }
        Ok(())
    }

    fn append(&mut self, process: &P, observer: &mut impl Observer<P>) -> Result<(), D::Error> {
        let mut desk = self.desk.lock();
        let disk = &mut *desk.disk;
        self.records.drain(..).try_for_each(|record| append(&record, disk, observer))?;
        if self.times_shrunk != process.times_shrunk() {
            self.times_shrunk = process.times_shrunk();
            disk.expect_shorter_checkpoint();
        }
        let log = Appended {
            is_long: disk.is_long(),
            has_given_up: !disk.has_checkpoint(),
            decides_alone: process.is_quorum(NodeSet::only(self.id)),
        };
        self.rules.appended(self.now(), log);
        Ok(())
    }

    /// Begins a job, and waits for it as long as `patience`. Without a limit, this saves the time to wake the other
    /// thread.
    fn run(&mut self, job: writer::Job, patience: Option<Duration>, observer: &mut impl Observer<P>) -> Result<(), E> {
        self.desk.lock().job = Some(match job {
            writer::Job::Sync => Job::Sync,
            writer::Job::Copy => Job::Copy(self.checkpoint.take()),
            writer::Job::Replace => {
                let (count, records) = self.new_log.take().expect("the new log is complete");
                Job::Replace(count, records)
            }
        });
        if let Some(thread) = self.thread.filter(|_| patience.is_some()) {
            thread.ask();
            if !thread.has_ended(patience) {
                if job == writer::Job::Sync {
                    observer.syncing();
                }
                return Ok(());
            }
        } else {
            self.desk.work();
        }
        self.end_job(observer)
    }

    /// Takes the result of a job.
    fn end_job(&mut self, observer: &mut impl Observer<P>) -> Result<(), E> {
        let done = self.desk.lock().result.take().expect("a job has ended")?;
        let done = match done {
            Done::Synced(time) => {
                observer.synced();
                writer::Done::Synced(time)
            }
            Done::Copied(new_log) => {
                self.new_log = new_log.inspect(|(count, _)| observer.checkpointing(*count));
                let wants_snapshot = self.desk.lock().disk.wants_snapshot();
                writer::Done::Copied { is_complete: self.new_log.is_some(), wants_snapshot }
            }
            Done::Replaced(count) => {
                observer.checkpointed(count);
                writer::Done::Replaced
            }
        };
        self.rules.ended(self.now(), done);
        Ok(())
    }

    /// Adds the requests to `batch` with which the process can help its disk: it makes a snapshot, or hands over.
    pub(super) fn advise(&mut self, local: &mut Local<P, impl Answers<P>>, batch: &mut Vec<EventOf<P>>) {
        let advice = self.rules.advice(self.now());
        if advice.snapshot || !self.rules.has_job() && self.desk.lock().disk.wants_snapshot() {
            local.snapshot(batch);
        }
        if let Some(time) = advice.warning {
            warn!(
                target: "paxos::node", node = %self.id, sync_ms = time.as_millis() as u64, unsynced_bytes = self.rules.unstable_bytes(),
                "the disk is very slow or has hung. If this continues, the node will stop responding until the sync \
                 completes"
            );
        }
        if advice.hand_over {
            local.hand_over(batch);
        }
    }

    /// The time until [`work`](Self::work) or [`advise`](Self::advise) has something to do. The end of a job is an
    /// input.
    pub(super) fn next_work(&self) -> Option<Duration> {
        let now = self.now();
        self.rules.next_turn(now).map(|at| at.saturating_sub(now))
    }

    fn now(&self) -> Duration {
        self.started.elapsed()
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
