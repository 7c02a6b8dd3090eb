//! Tests the event loop with a separate disk thread. The first sync blocks until the process has sent message 8
//! ([`FINISH_SYNC`]), which lets each test decide what happens while that sync is running.
//!
//! In the recorded calls, "piece" is a chunk of a new log, "replace" installs that log, and "raise" raises the log's
//! format version.

use std::{
    sync::{Condvar, Mutex},
    thread,
};

use paxos_process::SyncPolicy;

use super::*;
use crate::clients::Input;

/// Starts a sync on the disk thread. As with a leader's own vote, no other node is waiting for this vote.
const START_SYNC: &[Instruction] = &[Instruction::Record(1), Instruction::Vote(NodeSet::only(THIS_NODE), 1)];
/// Allows the running sync to finish.
const FINISH_SYNC: Instruction = Instruction::Send(PEER, 8);
/// A record whose size is half of [`SyncPolicy::MAX_UNSYNCED_BYTES`], the amount of unsynced data at which a disk
/// counts as falling behind.
const LARGE_RECORD: u8 = 50;
/// A record that makes the observer request a newer log format.
const NEW_FORMAT_RECORD: u8 = 60;

/// A mock disk and network that records all calls in one list.
#[derive(Default)]
struct MockIo {
    calls: Mutex<Vec<String>>,
    call_recorded: Condvar,
    sync_fails: bool,
    sync_panics: bool,
    /// Whether the log is due for compaction. This takes effect after the first recorded call.
    is_long: Mutex<bool>,
    /// The number of chunks of the new log that are still to be written, or `None` if the disk writes the log all at
    /// once.
    remaining_chunks: Option<Mutex<u8>>,
    /// Whether the disk abandons the new log after its first chunk and requests a snapshot instead.
    is_full: bool,
    /// Whether to stop the process only once it has sent vote 2, instead of right after its last request.
    stops_after_vote: bool,
}

impl MockIo {
    fn record_call(&self, call: String) {
        self.calls.lock().unwrap().push(call);
        self.call_recorded.notify_all();
    }

    /// Blocks until `call` has been recorded, or for at most twice [`SyncPolicy::SLOW_SYNC`], the duration at which a
    /// disk counts as falling behind.
    fn wait_for(&self, call: &str) {
        let is_missing = |calls: &mut Vec<String>| calls.iter().all(|recorded| recorded != call);
        drop(self.call_recorded.wait_timeout_while(self.calls.lock().unwrap(), 2 * SyncPolicy::SLOW_SYNC, is_missing));
    }

    /// Runs the event loop until it has handled `requests`, and returns its result and the recorded calls. The run is
    /// retried if the machine was so slow that the disk appeared to hang.
    fn run(new_mock: impl Fn() -> Self, requests: &[&[Instruction]]) -> (Result<(), &'static str>, Vec<String>) {
        let attempt = |_| {
            let (mailbox_sender, inbox) = mailbox(MAILBOX_BYTES);
            let mock = new_mock();
            let start = Instant::now();

            let _responses: Vec<_> =
                requests.iter().map(|request| mailbox_sender.ask(request.to_vec(), REQUEST_BYTES).unwrap()).collect();
            if !mock.stops_after_vote {
                mailbox_sender.stop();
            }

            let clock = Clock::new(0, Box::new(|_| Duration::ZERO..=Duration::ZERO));
            let mut local = Local::new(inbox, clock, PassThroughAnswers, UNBATCHED);
            let mut disk = &mock;
            let shared_disk = SharedDisk::new(&mut disk);
            let run_job = || shared_disk.run_pending_job();
            let wake_loop = || mailbox_sender.force_push(Input::DiskJobFinished);

            let result = thread::scope(|scope| {
                if mock.stops_after_vote {
                    scope.spawn(|| {
                        mock.wait_for("send 2 to {n2}");
                        mailbox_sender.stop();
                    });
                }
                let disk_thread = DiskThread::start(THIS_NODE, scope, &run_job, &wake_loop).unwrap();
                run_event_loop(
                    &mut ScriptedProcess::default(),
                    &shared_disk,
                    Some(&disk_thread),
                    DriverContext::new(THIS_NODE, &mut &mock, &mut local, &mut FormatRaiser),
                )
            });

            (start.elapsed() < SyncPolicy::SLOW_SYNC).then(|| (result, mock.calls.lock().unwrap().clone()))
        };

        (0..10).find_map(attempt).expect("the process waits for its disk")
    }
}

impl Disk<u8> for &MockIo {
    type Error = &'static str;

    fn append(&mut self, record: &u8) -> Result<(), &'static str> {
        self.record_call(format!("append {record}"));
        Ok(())
    }

    fn bytes_of(record: &u8) -> u64 {
        if *record == LARGE_RECORD { SyncPolicy::MAX_UNSYNCED_BYTES / 2 } else { 1 }
    }

    fn sync(&mut self) -> Result<(), &'static str> {
        self.wait_for("send 8 to {n2}");
        thread::sleep(Duration::from_millis(50)); // long enough to expose a loop that doesn't wait for this sync
        assert!(!self.sync_panics, "the disk has a bug");
        self.record_call("sync".into());
        if self.sync_fails { Err("input/output error") } else { Ok(()) }
    }

    fn is_long(&self) -> bool {
        *self.is_long.lock().unwrap() && !self.calls.lock().unwrap().is_empty()
    }

    fn checkpoint(&mut self, records: Vec<u8>) -> Result<(), &'static str> {
        *self.is_long.lock().unwrap() = false;
        self.record_call(format!("checkpoint {records:?}"));
        Ok(())
    }

    fn begin_checkpoint(&mut self, records: Vec<u8>) -> Result<Option<Vec<u8>>, &'static str> {
        if self.remaining_chunks.is_some() { self.checkpoint(records).map(|()| None) } else { Ok(Some(records)) }
    }

    /// Records one chunk. After the last one, reports a complete new log with a dummy record count of 0.
    fn continue_checkpoint(&mut self) -> Result<Option<usize>, &'static str> {
        let mut remaining_chunks = self.remaining_chunks.as_ref().expect("the checkpoint has pieces").lock().unwrap();
        *remaining_chunks -= 1;
        self.record_call("piece".into());
        Ok((*remaining_chunks == 0).then_some(0))
    }

    /// Returns false if the disk is full, because it then abandons the new log.
    fn has_checkpoint(&self) -> bool {
        !self.is_full
    }

    /// Like a real disk, this one requests a snapshot only once. The request is lost unless the loop checks for it
    /// right after the chunk.
    fn take_snapshot_request(&mut self) -> bool {
        self.is_full && self.calls.lock().unwrap().last().is_some_and(|call| call == "piece")
    }

    fn raise_version(&mut self) -> Result<(), &'static str> {
        self.record_call("raise".into());
        Ok(())
    }

    fn end_checkpoint(&mut self) -> Result<(), &'static str> {
        self.record_call("replace".into());
        Ok(())
    }
}

impl Outbox<u8> for &MockIo {
    fn send(&mut self, to: NodeSet, message: &u8) {
        self.record_call(format!("send {message} to {to}"));
    }
}

/// An observer that requests a newer log format once the process has produced [`NEW_FORMAT_RECORD`].
struct FormatRaiser;

impl Observer<ScriptedProcess> for FormatRaiser {
    fn stepped(&mut self, process: &ScriptedProcess) -> bool {
        process.records.last() == Some(&NEW_FORMAT_RECORD)
    }
}

/// Passes requests through unchanged. The process "transfers leadership" by sending message 77, and "takes a snapshot"
/// by sending message 99.
struct PassThroughAnswers;

impl Answers<ScriptedProcess> for PassThroughAnswers {
    type Ask = Vec<Instruction>;
    type Reply = u8;

    fn ask(&mut self, _: u64, request: Vec<Instruction>) -> Vec<Instruction> {
        request
    }

    fn transfer_request(&mut self) -> Option<Vec<Instruction>> {
        Some(vec![Instruction::Send(PEER, 77)])
    }

    fn snapshot(&self) -> Option<Vec<Instruction>> {
        Some(vec![Instruction::Send(PEER, 99)])
    }

    fn answered(&mut self, _: u8, _: &mut dyn FnMut(u64, u8)) {}
}

/// Requests that cast votes while a sync is running. That sync covers everything that vote 2 needs. Vote 3 needs a
/// newer record, and vote 4 is queued behind it.
const VOTES_DURING_SYNC: &[&[Instruction]] = &[
    START_SYNC,
    &[Instruction::Vote(PEER, 2)],
    &[Instruction::Record(3), Instruction::Vote(PEER, 3)],
    &[Instruction::Vote(PEER, 4), FINISH_SYNC],
];

#[test]
fn the_process_keeps_running_and_each_sync_releases_only_the_votes_it_covers() {
    let (result, calls) = MockIo::run(MockIo::default, VOTES_DURING_SYNC);

    let first_sync = ["sync", "send 2 to {n2}", "append 3"];
    let second_sync = ["sync", "send 3 to {n2}", "send 4 to {n2}"];
    assert_eq!(calls, [&["append 1", "send 8 to {n2}"][..], &first_sync, &second_sync].concat());
    assert_eq!(result, Ok(()));
}

#[test]
fn a_failed_background_sync_stops_the_loop_before_any_vote_is_sent() {
    let (result, calls) = MockIo::run(|| MockIo { sync_fails: true, ..MockIo::default() }, VOTES_DURING_SYNC);
    assert_eq!(calls, ["append 1", "send 8 to {n2}", "sync"]);
    assert_eq!(result, Err("input/output error"));
}

#[test]
#[should_panic(expected = "the disk has a bug")]
fn a_panic_on_the_disk_thread_propagates_to_the_loop() {
    let _ = MockIo::run(|| MockIo { sync_panics: true, ..MockIo::default() }, VOTES_DURING_SYNC);
}

#[test]
fn a_new_log_contains_each_record_exactly_once() {
    let (_, calls) = MockIo::run(|| MockIo { is_long: true.into(), ..MockIo::default() }, VOTES_DURING_SYNC);
    assert_eq!(calls[2..6], ["sync", "send 2 to {n2}", "checkpoint [1]", "append 3"]);
}

#[test]
fn a_new_log_replaces_the_old_one_only_when_both_have_all_appended_records() {
    let new_mock = || MockIo { is_long: true.into(), remaining_chunks: Some(2.into()), ..MockIo::default() };
    let (_, mut calls) = MockIo::run(new_mock, VOTES_DURING_SYNC);
    calls.retain(|call| !call.starts_with("send"));
    assert_eq!(calls, ["append 1", "sync", "checkpoint [1]", "piece", "append 3", "sync", "piece", "replace"]);
}

#[test]
fn abandoning_a_new_log_triggers_a_snapshot_and_no_more_chunks() {
    let new_mock =
        || MockIo { is_long: true.into(), remaining_chunks: Some(9.into()), is_full: true, ..MockIo::default() };
    // Four large records reach the limit on unsynced data. The process then has to wait for the first sync and chunk,
    // and the next sync starts immediately.
    let large_records = [vec![Instruction::Record(LARGE_RECORD); 4], vec![FINISH_SYNC]].concat();
    let (_, calls) = MockIo::run(new_mock, &[START_SYNC, &large_records, &[], &[]]);

    let count = |call| calls.iter().filter(|recorded| *recorded == call).count();
    assert_eq!((count("piece"), count("send 99 to {n2}")), (1, 1), "{calls:?}");
}

#[test]
fn the_format_is_raised_after_the_running_sync_and_before_the_next_record() {
    let (_, calls) = MockIo::run(
        MockIo::default,
        &[START_SYNC, &[Instruction::Record(NEW_FORMAT_RECORD)], &[Instruction::Record(2), FINISH_SYNC]],
    );
    assert_eq!(calls[..5], ["append 1", "send 8 to {n2}", "sync", "raise", "append 60"]);
}

#[test]
fn a_finished_sync_wakes_an_idle_loop() {
    let new_mock = || MockIo { stops_after_vote: true, ..MockIo::default() };
    let (_, calls) = MockIo::run(new_mock, &[START_SYNC, &[Instruction::Vote(PEER, 2), FINISH_SYNC]]);
    assert_eq!(calls, ["append 1", "send 8 to {n2}", "sync", "send 2 to {n2}"]);
}

#[test]
fn too_much_unsynced_data_triggers_a_leadership_transfer_and_then_blocks() {
    let large_record: &[Instruction] = &[Instruction::Record(LARGE_RECORD)];
    let requests = [
        START_SYNC,
        large_record,
        large_record,
        large_record,
        &[Instruction::Record(LARGE_RECORD), FINISH_SYNC],
        &[Instruction::Send(PEER, 9)],
    ];
    let (_, mut calls) = MockIo::run(MockIo::default, &requests);

    calls.retain(|call| !call.starts_with("append"));
    calls.dedup(); // the leadership transfer may be requested more than once
    let position = |call| calls.iter().position(|recorded| recorded == call);
    assert_eq!(calls[..3], ["send 77 to {n2}", "send 8 to {n2}", "sync"]);
    assert!(position("sync") < position("send 9 to {n2}"), "{calls:?}");
}
