//! Tries all short sequences of batches and results, with a disk that checks each order.

use alloc::collections::VecDeque;

use super::*;

/// What can happen next to a writer.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// A batch, with a record or without one, and with a vote or without one.
    Batch { record: bool, vote: bool },
    /// A batch with a record, after which the log is long.
    LogGrows,
    /// The disk gives up the new log, and a batch follows.
    GiveUp,
    /// The next record needs a new format.
    NewFormat,
    /// An idle turn, after a quiet moment.
    Quiet,
    /// The running job ends slowly. If it is a piece of a new log, more pieces follow.
    JobEnds,
    /// The last piece of a new log is written.
    CopyEnds,
}

const STEPS: [Step; 10] = [
    Step::Batch { record: true, vote: true },
    Step::Batch { record: true, vote: false },
    Step::Batch { record: false, vote: true },
    Step::Batch { record: false, vote: false },
    Step::LogGrows,
    Step::GiveUp,
    Step::NewFormat,
    Step::Quiet,
    Step::JobEnds,
    Step::CopyEnds,
];

/// Enough for a vote during each job of a new log, and a round after it.
const DEPTH: usize = 6;

#[test]
fn a_vote_leaves_exactly_when_all_earlier_records_are_stable() {
    let mut met = Vec::new();
    search(&mut Vec::new(), &mut met);
    assert!([Job::Sync, Job::Copy, Job::Replace].iter().all(|job| met.contains(job)), "votes met only {met:?}");
}

/// Checks `steps` and all their continuations. `met` collects the jobs during which votes have waited.
fn search(steps: &mut Vec<Step>, met: &mut Vec<Job>) {
    let Some(disk) = Disk::after(steps) else { return };
    met.extend(disk.job.filter(|job| !disk.votes.is_empty() && !met.contains(job)));
    disk.comes_to_rest();
    if steps.len() < DEPTH {
        Disk::after(steps).expect("the same steps").ends();
        for step in STEPS {
            steps.push(step);
            search(steps, met);
            steps.pop();
        }
    }
}

/// A writer, and what its orders have really done. Each record has one byte.
struct Disk<'a> {
    steps: &'a [Step],
    writer: Writer,
    now: Duration,
    /// The numbers of records that were made, that were appended, and that are stable.
    made: u64,
    appended: u64,
    stable: u64,
    /// For each waiting vote, the number of records before it.
    votes: VecDeque<u64>,
    job: Option<Job>,
    log: Log,
    needs_format: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Log {
    Short,
    Long,
    /// There is a checkpoint, and the new log is not complete.
    Copying,
    Copied,
}

impl<'a> Disk<'a> {
    /// `None` if one of the steps is impossible.
    fn after(steps: &'a [Step]) -> Option<Self> {
        let mut disk = Self {
            steps,
            writer: Writer::new(NodeId(1), true),
            now: Duration::ZERO,
            made: 0,
            appended: 0,
            stable: 0,
            votes: VecDeque::new(),
            job: None,
            log: Log::Short,
            needs_format: false,
        };
        for step in steps {
            match *step {
                Step::Batch { record, vote } => disk.batch(Busy, record, vote),
                Step::LogGrows if disk.log == Log::Short => {
                    disk.log = Log::Long;
                    disk.batch(Busy, true, false);
                }
                Step::GiveUp if disk.log == Log::Copying && disk.job.is_none() => {
                    disk.log = Log::Short;
                    disk.batch(Busy, false, false);
                }
                Step::NewFormat if !disk.needs_format => {
                    disk.needs_format = true;
                    disk.writer.raise_format();
                    disk.obey();
                }
                Step::Quiet => {
                    disk.now += QUIET;
                    disk.batch(Idle, false, false);
                }
                Step::JobEnds if disk.job.is_some() => disk.end_job(false),
                Step::CopyEnds if disk.job == Some(Job::Copy) => disk.end_job(true),
                _ => return None,
            }
        }
        Some(disk)
    }

    fn batch(&mut self, activity: Activity, record: bool, vote: bool) {
        if record {
            self.made += 1;
            self.writer.add_records(self.now, 1);
        }
        if vote {
            self.votes.push_back(self.made);
            self.writer.add_vote(self.now, PEER);
        }
        self.writer.end_batch(activity);
        self.obey();
    }

    fn end_job(&mut self, is_complete: bool) {
        self.now += 30 * MS;
        let done = match self.job.take().expect("a job runs") {
            Job::Sync => {
                self.stable = self.appended;
                Done::Synced(30 * MS)
            }
            Job::Copy => {
                self.log = if is_complete { Log::Copied } else { Log::Copying };
                Done::Copied { is_complete, wants_snapshot: false }
            }
            Job::Replace => {
                self.log = Log::Short;
                Done::Replaced
            }
        };
        self.writer.ended(self.now, done);
        self.obey();
    }

    /// Carries out all orders, and compares what the writer reports with the facts.
    fn obey(&mut self) {
        let has_stopped = (0..10).any(|_| self.writer.next(self.now).map(|order| self.carry_out(order)).is_none());
        self.check(has_stopped, "the orders end");
        self.check(self.votes.front().is_none_or(|records| self.stable < *records), "no vote waits without a reason");
        self.check(self.writer.votes() == self.votes.len(), "the writer counts the votes");
        self.check(self.writer.unstable_bytes() == self.made - self.stable, "the writer counts the bytes");
        self.check(self.writer.has_job() == self.job.is_some(), "the writer knows the job");
        self.check(self.job.is_some() || !self.needs_format, "a resting disk raises its format");
    }

    fn carry_out(&mut self, order: Order) {
        self.check(self.job.is_none() || matches!(order, Send(_)), "the disk does one thing at a time");
        match order {
            Send(count) => {
                for _ in 0..count {
                    let is_stable = self.votes.pop_front().is_some_and(|records| records <= self.stable);
                    self.check(is_stable, "a vote leaves after the sync of all earlier records");
                }
            }
            RaiseFormat => self.needs_format = false,
            Append => {
                self.check(!self.needs_format, "the format is raised before the next record");
                self.appended = self.made;
                let (is_long, has_given_up) = (self.log == Log::Long, self.log != Log::Copying);
                self.writer.appended(self.now, Appended { is_long, has_given_up, decides_alone: false });
            }
            TakeCheckpoint => {
                self.check(self.log == Log::Long && self.appended == self.made, "a checkpoint equals the records");
                self.log = Log::Copying;
            }
            Run(job, _) => {
                let is_needed = match job {
                    Job::Sync => self.stable < self.appended,
                    Job::Copy => self.log == Log::Copying,
                    Job::Replace => self.log == Log::Copied && self.stable == self.appended,
                };
                self.check(is_needed, "the disk is ready for its job");
                self.job = Some(job);
            }
        }
    }

    /// An idle driver takes only the turns for which the writer asks. All records must then become stable.
    fn comes_to_rest(mut self) {
        for _ in 0..10 {
            if self.job.is_some() {
                self.end_job(true);
            } else if let Some(next) = self.writer.next_turn(self.now) {
                self.now = self.now.max(next);
                self.batch(Idle, false, false);
            } else {
                return self.check(self.stable == self.made, "an idle node syncs all records");
            }
        }
        self.check(false, "an idle node comes to rest");
    }

    /// A node that ends waits for each job, and for nothing else.
    fn ends(mut self) {
        for _ in 0..10 {
            self.batch(Ending, false, false);
            if self.job.is_none() {
                return self.check(self.stable == self.made, "a node that ends syncs all records");
            }
            self.check(self.writer.must_wait(self.now), "a node that ends waits for its disk");
            self.end_job(true);
        }
        self.check(false, "a node ends");
    }

    #[track_caller]
    fn check(&self, holds: bool, rule: &str) {
        assert!(holds, "expected that {rule}, after {:?}", self.steps);
    }
}
