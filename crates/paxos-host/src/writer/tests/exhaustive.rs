//! Runs the writer through all short sequences of batches and job outcomes, against a model disk that checks every
//! action.

use alloc::collections::VecDeque;

use super::*;

/// Something that can happen to a writer.
#[derive(Clone, Copy, Debug)]
enum Event {
    /// A batch that may contain a record and may contain a vote.
    Batch { has_record: bool, has_vote: bool },
    /// A batch with a record, after which the log is long.
    LogGrows,
    /// The disk abandons the new log, and a batch follows.
    AbandonNewLog,
    /// The next record needs a newer log format.
    NewFormat,
    /// An idle batch, after the process has had no events for [`MAX_SYNC_DELAY`].
    IdleBatch,
    /// The running job finishes slowly. If it wrote a chunk of a new log, more chunks follow.
    JobFinishes,
    /// The last chunk of a new log is written.
    LastChunkFinishes,
}

const ALL_EVENTS: [Event; 10] = [
    Event::Batch { has_record: true, has_vote: true },
    Event::Batch { has_record: true, has_vote: false },
    Event::Batch { has_record: false, has_vote: true },
    Event::Batch { has_record: false, has_vote: false },
    Event::LogGrows,
    Event::AbandonNewLog,
    Event::NewFormat,
    Event::IdleBatch,
    Event::JobFinishes,
    Event::LastChunkFinishes,
];

/// The maximum length of a sequence. This is enough for a vote during each of the jobs that write a new log, followed
/// by another round.
const MAX_EVENTS: usize = 6;
/// The limit on loops that must end by themselves, so that a bug fails the test instead of hanging it.
const MAX_ITERATIONS: usize = 10;

#[test]
fn a_vote_is_sent_exactly_when_all_earlier_records_are_durable() {
    let mut covered_jobs = Vec::new();
    explore(&mut Vec::new(), &mut covered_jobs);
    assert!(
        [Job::Sync, Job::WriteChunk, Job::ReplaceLog].iter().all(|job| covered_jobs.contains(job)),
        "votes met only {covered_jobs:?}"
    );
}

/// Checks `events` and all their continuations. `covered_jobs` collects the jobs during which a vote had to wait.
fn explore(events: &mut Vec<Event>, covered_jobs: &mut Vec<Job>) {
    let Some(disk) = ModelDisk::replay(events) else { return };
    covered_jobs.extend(disk.job.filter(|job| !disk.waiting_votes.is_empty() && !covered_jobs.contains(job)));
    disk.check_idle_node_syncs();

    if events.len() < MAX_EVENTS {
        ModelDisk::replay(events).expect("the same steps").check_stopping_node_syncs();
        for event in ALL_EVENTS {
            events.push(event);
            explore(events, covered_jobs);
            events.pop();
        }
    }
}

/// A writer, and a model of what its actions have actually done to the disk. Each record is one byte long.
struct ModelDisk<'a> {
    /// The events that led here, for failure messages.
    events: &'a [Event],
    writer: Writer,
    now: Duration,
    /// The number of records that the process has produced.
    produced_count: u64,
    appended_count: u64,
    durable_count: u64,
    /// For each waiting vote, the number of records that were produced before it.
    waiting_votes: VecDeque<u64>,
    job: Option<Job>,
    log_state: LogState,
    needs_new_format: bool,
}

/// How far the replacement of a long log has progressed.
#[derive(Clone, Copy, Debug, PartialEq)]
enum LogState {
    Short,
    Long,
    /// The checkpoint has been taken, but the new log isn't complete.
    WritingNewLog,
    NewLogComplete,
}

impl<'a> ModelDisk<'a> {
    /// Replays `events` on a new writer. Returns `None` if one of them isn't possible at its point in the sequence.
    fn replay(events: &'a [Event]) -> Option<Self> {
        let mut disk = Self {
            events,
            writer: Writer::new(NodeId(1), true),
            now: Duration::ZERO,
            produced_count: 0,
            appended_count: 0,
            durable_count: 0,
            waiting_votes: VecDeque::new(),
            job: None,
            log_state: LogState::Short,
            needs_new_format: false,
        };

        for event in events {
            match *event {
                Event::Batch { has_record, has_vote } => disk.run_batch(Busy, has_record, has_vote),
                Event::LogGrows if disk.log_state == LogState::Short => {
                    disk.log_state = LogState::Long;
                    disk.run_batch(Busy, true, false);
                }
                Event::AbandonNewLog if disk.log_state == LogState::WritingNewLog && disk.job.is_none() => {
                    disk.log_state = LogState::Short;
                    disk.run_batch(Busy, false, false);
                }
                Event::NewFormat if !disk.needs_new_format => {
                    disk.needs_new_format = true;
                    disk.writer.request_format_raise();
                    disk.perform_actions();
                }
                Event::IdleBatch => {
                    disk.now += MAX_SYNC_DELAY;
                    disk.run_batch(Idle, false, false);
                }
                Event::JobFinishes if disk.job.is_some() => disk.finish_job(false),
                Event::LastChunkFinishes if disk.job == Some(Job::WriteChunk) => disk.finish_job(true),
                _ => return None,
            }
        }
        Some(disk)
    }

    fn run_batch(&mut self, activity: Activity, has_record: bool, has_vote: bool) {
        if has_record {
            self.produced_count += 1;
            self.writer.add_records(self.now, 1);
        }
        if has_vote {
            self.waiting_votes.push_back(self.produced_count);
            self.writer.add_vote(self.now, PEER);
        }

        self.writer.end_batch(activity);
        self.perform_actions();
    }

    /// Finishes the running job after 30 ms. `is_complete` says whether a chunk is the last one of its log.
    fn finish_job(&mut self, is_complete: bool) {
        self.now += 30 * MS;
        let outcome = match self.job.take().expect("a job runs") {
            Job::Sync => {
                self.durable_count = self.appended_count;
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
        let mut has_stopped = false;
        for _ in 0..MAX_ITERATIONS {
            let Some(action) = self.writer.next_action(self.now) else {
                has_stopped = true;
                break;
            };
            self.perform(action);
        }

        self.check(has_stopped, "the orders end");
        self.check(
            self.waiting_votes.front().is_none_or(|earlier_records| *earlier_records > self.durable_count),
            "no vote waits without a reason",
        );
        self.check(self.writer.waiting_votes() == self.waiting_votes.len(), "the writer counts the votes");
        self.check(
            self.writer.unsynced_bytes() == self.produced_count - self.durable_count,
            "the writer counts the bytes",
        );
        self.check(self.writer.has_job() == self.job.is_some(), "the writer knows the job");
        self.check(self.job.is_some() || !self.needs_new_format, "a resting disk raises its format");
    }

    /// Checks that `action` is allowed now, and applies it to the model.
    fn perform(&mut self, action: Action) {
        self.check(self.job.is_none() || matches!(action, SendVotes(_)), "the disk does one thing at a time");

        match action {
            SendVotes(count) => {
                for _ in 0..count {
                    let is_durable = self
                        .waiting_votes
                        .pop_front()
                        .is_some_and(|earlier_records| earlier_records <= self.durable_count);
                    self.check(is_durable, "a vote leaves after the sync of all earlier records");
                }
            }
            RaiseFormat => self.needs_new_format = false,
            Append => {
                self.check(!self.needs_new_format, "the format is raised before the next record");
                self.appended_count = self.produced_count;
                let is_long = self.log_state == LogState::Long;
                let has_abandoned_new_log = self.log_state != LogState::WritingNewLog;
                self.writer.on_appended(self.now, LogStatus { is_long, has_abandoned_new_log, decides_alone: false });
            }
            TakeCheckpoint => {
                self.check(
                    self.log_state == LogState::Long && self.appended_count == self.produced_count,
                    "a checkpoint equals the records",
                );
                self.log_state = LogState::WritingNewLog;
            }
            RunJob(job, _) => {
                let is_needed = match job {
                    Job::Sync => self.durable_count < self.appended_count,
                    Job::WriteChunk => self.log_state == LogState::WritingNewLog,
                    Job::ReplaceLog => {
                        self.log_state == LogState::NewLogComplete && self.durable_count == self.appended_count
                    }
                };
                self.check(is_needed, "the disk is ready for its job");
                self.job = Some(job);
            }
        }
    }

    /// Checks that all records become durable if an idle driver wakes up only when the writer asks it to.
    fn check_idle_node_syncs(mut self) {
        for _ in 0..MAX_ITERATIONS {
            if self.job.is_some() {
                self.finish_job(true);
            } else if let Some(wakeup) = self.writer.next_wakeup(self.now) {
                self.now = self.now.max(wakeup);
                self.run_batch(Idle, false, false);
            } else {
                return self.check(self.durable_count == self.produced_count, "an idle node syncs all records");
            }
        }
        self.check(false, "an idle node comes to rest");
    }

    /// Checks that a stopping node syncs all its records, and waits for each job but for nothing else.
    fn check_stopping_node_syncs(mut self) {
        for _ in 0..MAX_ITERATIONS {
            self.run_batch(Stopping, false, false);
            if self.job.is_none() {
                return self.check(self.durable_count == self.produced_count, "a node that ends syncs all records");
            }
            self.check(self.writer.must_wait(self.now), "a node that ends waits for its disk");
            self.finish_job(true);
        }
        self.check(false, "a node ends");
    }

    #[track_caller]
    fn check(&self, condition: bool, rule: &str) {
        assert!(condition, "expected that {rule}, after {:?}", self.events);
    }
}
