//! Runs the writer through all short sequences of batches and job outcomes, against a model disk that checks every
//! action.

use alloc::collections::VecDeque;

use super::*;

/// Something that can happen to a writer.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// A batch that may contain a record and may contain a vote.
    Batch { has_record: bool, has_vote: bool },
    /// A batch with a record, after which the log is long.
    LogGrows,
    /// The disk abandons the new log, and a batch follows.
    AbandonNewLog,
    /// The next record needs a newer log format.
    NewFormat,
    /// An idle batch, after the process has had no events for [`QUIET`].
    IdleBatch,
    /// The running job finishes slowly. If it wrote a chunk of a new log, more chunks follow.
    JobFinishes,
    /// The last chunk of a new log is written.
    LastChunkFinishes,
}

const ALL_STEPS: [Step; 10] = [
    Step::Batch { has_record: true, has_vote: true },
    Step::Batch { has_record: true, has_vote: false },
    Step::Batch { has_record: false, has_vote: true },
    Step::Batch { has_record: false, has_vote: false },
    Step::LogGrows,
    Step::AbandonNewLog,
    Step::NewFormat,
    Step::IdleBatch,
    Step::JobFinishes,
    Step::LastChunkFinishes,
];

/// Long enough for a vote during each of the jobs that write a new log, followed by another round.
const MAX_STEPS: usize = 6;

#[test]
fn a_vote_is_sent_exactly_when_all_earlier_records_are_durable() {
    let mut covered_jobs = Vec::new();
    explore(&mut Vec::new(), &mut covered_jobs);
    assert!(
        [Job::Sync, Job::WriteChunk, Job::ReplaceLog].iter().all(|job| covered_jobs.contains(job)),
        "votes met only {covered_jobs:?}"
    );
}

/// Checks `steps` and all their continuations. `covered_jobs` collects the jobs during which a vote had to wait.
fn explore(steps: &mut Vec<Step>, covered_jobs: &mut Vec<Job>) {
    let Some(disk) = ModelDisk::replay(steps) else { return };
    covered_jobs.extend(disk.job.filter(|job| !disk.votes.is_empty() && !covered_jobs.contains(job)));
    disk.check_idle_node_syncs();

    if steps.len() < MAX_STEPS {
        ModelDisk::replay(steps).expect("the same steps").check_stopping_node_syncs();
        for step in ALL_STEPS {
            steps.push(step);
            explore(steps, covered_jobs);
            steps.pop();
        }
    }
}

/// A writer, and a model of what its actions have actually done to the disk. Each record is one byte long.
struct ModelDisk<'a> {
    steps: &'a [Step],
    writer: Writer,
    now: Duration,
    /// The number of records that the process has produced.
    produced: u64,
    appended: u64,
    durable: u64,
    /// For each waiting vote, the number of records that were produced before it.
    votes: VecDeque<u64>,
    job: Option<Job>,
    log_state: LogState,
    needs_new_format: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum LogState {
    Short,
    Long,
    /// The checkpoint has been taken, but the new log isn't complete.
    WritingNewLog,
    NewLogComplete,
}

impl<'a> ModelDisk<'a> {
    /// Replays `steps` on a new writer. Returns `None` if one of them isn't possible at its point in the sequence.
    fn replay(steps: &'a [Step]) -> Option<Self> {
        let mut disk = Self {
            steps,
            writer: Writer::new(NodeId(1), true),
            now: Duration::ZERO,
            produced: 0,
            appended: 0,
            durable: 0,
            votes: VecDeque::new(),
            job: None,
            log_state: LogState::Short,
            needs_new_format: false,
        };

        for step in steps {
            match *step {
                Step::Batch { has_record, has_vote } => disk.run_batch(Busy, has_record, has_vote),
                Step::LogGrows if disk.log_state == LogState::Short => {
                    disk.log_state = LogState::Long;
                    disk.run_batch(Busy, true, false);
                }
                Step::AbandonNewLog if disk.log_state == LogState::WritingNewLog && disk.job.is_none() => {
                    disk.log_state = LogState::Short;
                    disk.run_batch(Busy, false, false);
                }
                Step::NewFormat if !disk.needs_new_format => {
                    disk.needs_new_format = true;
                    disk.writer.request_format_raise();
                    disk.perform_actions();
                }
                Step::IdleBatch => {
                    disk.now += QUIET;
                    disk.run_batch(Idle, false, false);
                }
                Step::JobFinishes if disk.job.is_some() => disk.finish_job(false),
                Step::LastChunkFinishes if disk.job == Some(Job::WriteChunk) => disk.finish_job(true),
                _ => return None,
            }
        }
        Some(disk)
    }

    fn run_batch(&mut self, activity: Activity, has_record: bool, has_vote: bool) {
        if has_record {
            self.produced += 1;
            self.writer.add_records(self.now, 1);
        }
        if has_vote {
            self.votes.push_back(self.produced);
            self.writer.add_vote(self.now, PEER);
        }

        self.writer.end_batch(activity);
        self.perform_actions();
    }

    fn finish_job(&mut self, is_complete: bool) {
        self.now += 30 * MS;
        let outcome = match self.job.take().expect("a job runs") {
            Job::Sync => {
                self.durable = self.appended;
                JobOutcome::Synced(30 * MS)
            }
            Job::WriteChunk => {
                self.log_state = if is_complete { LogState::NewLogComplete } else { LogState::WritingNewLog };
                JobOutcome::ChunkWritten { is_complete, wants_snapshot: false }
            }
            Job::ReplaceLog => {
                self.log_state = LogState::Short;
                JobOutcome::LogReplaced
            }
        };

        self.writer.on_job_finished(self.now, outcome);
        self.perform_actions();
    }

    /// Performs all the writer's actions, then compares what the writer reports with the model.
    fn perform_actions(&mut self) {
        let has_stopped =
            (0..10).any(|_| self.writer.next_action(self.now).map(|action| self.perform(action)).is_none());

        self.check(has_stopped, "the orders end");
        self.check(self.votes.front().is_none_or(|records| *records > self.durable), "no vote waits without a reason");
        self.check(self.writer.waiting_votes() == self.votes.len(), "the writer counts the votes");
        self.check(self.writer.unsynced_bytes() == self.produced - self.durable, "the writer counts the bytes");
        self.check(self.writer.has_job() == self.job.is_some(), "the writer knows the job");
        self.check(self.job.is_some() || !self.needs_new_format, "a resting disk raises its format");
    }

    fn perform(&mut self, action: Action) {
        self.check(self.job.is_none() || matches!(action, SendVotes(_)), "the disk does one thing at a time");

        match action {
            SendVotes(count) => {
                for _ in 0..count {
                    let is_durable = self.votes.pop_front().is_some_and(|records| records <= self.durable);
                    self.check(is_durable, "a vote leaves after the sync of all earlier records");
                }
            }
            RaiseFormat => self.needs_new_format = false,
            Append => {
                self.check(!self.needs_new_format, "the format is raised before the next record");
                self.appended = self.produced;
                let is_long = self.log_state == LogState::Long;
                let has_abandoned_new_log = self.log_state != LogState::WritingNewLog;
                self.writer.on_appended(self.now, LogStatus { is_long, has_abandoned_new_log, decides_alone: false });
            }
            TakeCheckpoint => {
                self.check(
                    self.log_state == LogState::Long && self.appended == self.produced,
                    "a checkpoint equals the records",
                );
                self.log_state = LogState::WritingNewLog;
            }
            RunJob(job, _) => {
                let is_needed = match job {
                    Job::Sync => self.durable < self.appended,
                    Job::WriteChunk => self.log_state == LogState::WritingNewLog,
                    Job::ReplaceLog => self.log_state == LogState::NewLogComplete && self.durable == self.appended,
                };
                self.check(is_needed, "the disk is ready for its job");
                self.job = Some(job);
            }
        }
    }

    /// Checks that all records become durable if an idle driver wakes up only when the writer asks it to.
    fn check_idle_node_syncs(mut self) {
        for _ in 0..10 {
            if self.job.is_some() {
                self.finish_job(true);
            } else if let Some(wakeup) = self.writer.next_wakeup(self.now) {
                self.now = self.now.max(wakeup);
                self.run_batch(Idle, false, false);
            } else {
                return self.check(self.durable == self.produced, "an idle node syncs all records");
            }
        }
        self.check(false, "an idle node comes to rest");
    }

    /// Checks that a stopping node syncs all its records, and waits for each job but for nothing else.
    fn check_stopping_node_syncs(mut self) {
        for _ in 0..10 {
            self.run_batch(Stopping, false, false);
            if self.job.is_none() {
                return self.check(self.durable == self.produced, "a node that ends syncs all records");
            }
            self.check(self.writer.must_wait(self.now), "a node that ends waits for its disk");
            self.finish_job(true);
        }
        self.check(false, "a node ends");
    }

    #[track_caller]
    fn check(&self, condition: bool, rule: &str) {
        assert!(condition, "expected that {rule}, after {:?}", self.steps);
    }
}
