//! The loop with a second thread for its disk. The first sync lasts until the process has sent message 8.

use std::{
    sync::{Condvar, Mutex},
    thread,
};

use paxos_process::Syncs;

use super::*;
use crate::clients::Input;

/// No other node waits for this vote, so the second thread makes the sync.
const LEAD: &[Do] = &[Do::Record(1), Do::Vote(NodeSet::only(ME), 1)];
const END_SYNC: Do = Do::Send(PEER, 8);
/// A record of this number is half as long as [`Syncs::MANY`].
const LARGE: u8 = 50;
const NEWER: u8 = 60;

#[derive(Default)]
struct Outside {
    calls: Mutex<Vec<String>>,
    has_called: Condvar,
    sync_fails: bool,
    sync_panics: bool,
    is_long: Mutex<bool>,
    /// The number of pieces of a new log that are missing. With `None`, the disk writes it at once.
    pieces: Option<Mutex<u8>>,
    /// Whether the disk gives up the new log after its first piece, and wants a snapshot instead.
    is_full: bool,
    /// Whether the process is stopped only when it has sent vote 2. Otherwise it is stopped after its requests.
    stops_after_vote: bool,
}

impl Outside {
    fn note(&self, call: String) {
        self.calls.lock().unwrap().push(call);
        self.has_called.notify_all();
    }

    fn wait_for(&self, call: &str) {
        let is_missing = |calls: &mut Vec<String>| calls.iter().all(|made| made != call);
        drop(self.has_called.wait_timeout_while(self.calls.lock().unwrap(), 2 * Syncs::LONG, is_missing));
    }

    /// Returns the result of the loop, and its calls. A run is repeated if the machine was so slow that the disk seemed
    /// to hang.
    fn run(make: impl Fn() -> Self, requests: &[&[Do]]) -> (Result<(), &'static str>, Vec<String>) {
        let run = |_| {
            let ((postbox, inbox), outside, start) = (mailbox(MAILBOX), make(), Instant::now());
            let _answers: Vec<_> = requests.iter().map(|request| postbox.ask(request.to_vec(), 0).unwrap()).collect();
            if !outside.stops_after_vote {
                postbox.stop();
            }
            let clock = Clock::new(0, Box::new(|_| Duration::ZERO..=Duration::ZERO));
            let (mut local, mut disk) = (Local::new(inbox, clock, HandsOver, 1), &outside);
            let desk = Desk::new(&mut disk);
            let (work, wake) = (|| desk.work(), || postbox.force_push(Input::DiskJobFinished));
            let result = thread::scope(|scope| {
                if outside.stops_after_vote {
                    scope.spawn(|| {
                        outside.wait_for("send 2 to {n2}");
                        postbox.stop();
                    });
                }
                let thread = DiskThread::start(ME, scope, &work, &wake).unwrap();
                run(
                    &mut Scripted::default(),
                    &desk,
                    Some(&thread),
                    Around::new(ME, &mut &outside, &mut local, &mut Raises),
                )
            });
            (start.elapsed() < Syncs::LONG).then(|| (result, outside.calls.lock().unwrap().clone()))
        };
        (0..10).find_map(run).expect("the process waits for its disk")
    }
}

impl Disk<u8> for &Outside {
    type Error = &'static str;

    fn append(&mut self, record: &u8) -> Result<(), &'static str> {
        self.note(format!("append {record}"));
        Ok(())
    }

    fn bytes_of(record: &u8) -> u64 {
        if *record == LARGE { Syncs::MANY / 2 } else { 1 }
    }

    fn sync(&mut self) -> Result<(), &'static str> {
        self.wait_for("send 8 to {n2}");
        thread::sleep(Duration::from_millis(50)); // a loop that does not wait for this sync shows it in this time
        assert!(!self.sync_panics, "the disk has a bug");
        self.note("sync".into());
        if self.sync_fails { Err("input/output error") } else { Ok(()) }
    }

    fn is_long(&self) -> bool {
        *self.is_long.lock().unwrap() && !self.calls.lock().unwrap().is_empty()
    }

    fn checkpoint(&mut self, records: Vec<u8>) -> Result<(), &'static str> {
        *self.is_long.lock().unwrap() = false;
        self.note(format!("checkpoint {records:?}"));
        Ok(())
    }

    fn begin_checkpoint(&mut self, records: Vec<u8>) -> Result<Option<Vec<u8>>, &'static str> {
        if self.pieces.is_some() { self.checkpoint(records).map(|()| None) } else { Ok(Some(records)) }
    }

    fn continue_checkpoint(&mut self) -> Result<Option<usize>, &'static str> {
        let mut missing = self.pieces.as_ref().expect("the checkpoint has pieces").lock().unwrap();
        *missing -= 1;
        self.note("piece".into());
        Ok((*missing == 0).then_some(0))
    }

    fn has_checkpoint(&self) -> bool {
        !self.is_full
    }

    /// A real disk also says this only once. Here, the wish is lost unless the loop asks right after the piece.
    fn wants_snapshot(&mut self) -> bool {
        self.is_full && self.calls.lock().unwrap().last().is_some_and(|call| call == "piece")
    }

    fn raise_version(&mut self) -> Result<(), &'static str> {
        self.note("raise".into());
        Ok(())
    }

    fn end_checkpoint(&mut self) -> Result<(), &'static str> {
        self.note("replace".into());
        Ok(())
    }
}

impl Outbox<u8> for &Outside {
    fn send(&mut self, to: NodeSet, message: &u8) {
        self.note(format!("send {message} to {to}"));
    }
}

/// Asks for a higher format when the process has made the record [`NEWER`].
struct Raises;

impl Observer<Scripted> for Raises {
    fn stepped(&mut self, process: &Scripted) -> bool {
        process.records.last() == Some(&NEWER)
    }
}

/// The process hands over by sending 77, and makes a snapshot by sending 99.
struct HandsOver;

impl Answers<Scripted> for HandsOver {
    type Ask = Vec<Do>;
    type Reply = u8;

    fn ask(&mut self, _: u64, ask: Vec<Do>) -> Vec<Do> {
        ask
    }

    fn hand_over(&mut self) -> Option<Vec<Do>> {
        Some(vec![Do::Send(PEER, 77)])
    }

    fn snapshot(&self) -> Option<Vec<Do>> {
        Some(vec![Do::Send(PEER, 99)])
    }

    fn answered(&mut self, _: u8, _: &mut dyn FnMut(u64, u8)) {}
}

/// Vote 2 needs no newer record than the running sync has. Vote 3 does, and vote 4 comes after it.
const DURING_SYNC: &[&[Do]] =
    &[LEAD, &[Do::Vote(PEER, 2)], &[Do::Record(3), Do::Vote(PEER, 3)], &[Do::Vote(PEER, 4), END_SYNC]];

#[test]
fn the_process_goes_on_and_a_sync_releases_only_the_votes_that_it_covers() {
    let (result, calls) = Outside::run(Outside::default, DURING_SYNC);
    let [first, second] = [["sync", "send 2 to {n2}", "append 3"], ["sync", "send 3 to {n2}", "send 4 to {n2}"]];
    assert_eq!(calls, [&["append 1", "send 8 to {n2}"][..], &first, &second].concat());
    assert_eq!(result, Ok(()));
}

#[test]
fn a_sync_that_fails_on_the_second_thread_ends_the_loop_before_any_vote_leaves() {
    let (result, calls) = Outside::run(|| Outside { sync_fails: true, ..Outside::default() }, DURING_SYNC);
    assert_eq!(calls, ["append 1", "send 8 to {n2}", "sync"]);
    assert_eq!(result, Err("input/output error"));
}

#[test]
#[should_panic(expected = "the disk has a bug")]
fn a_panic_on_the_second_thread_reaches_the_loop() {
    let _ = Outside::run(|| Outside { sync_panics: true, ..Outside::default() }, DURING_SYNC);
}

#[test]
fn a_new_log_has_each_record_once() {
    let (_, calls) = Outside::run(|| Outside { is_long: true.into(), ..Outside::default() }, DURING_SYNC);
    assert_eq!(calls[2..6], ["sync", "send 2 to {n2}", "checkpoint [1]", "append 3"]);
}

#[test]
fn a_new_log_replaces_the_old_one_only_when_both_have_all_appended_records() {
    let make = || Outside { is_long: true.into(), pieces: Some(2.into()), ..Outside::default() };
    let (_, mut calls) = Outside::run(make, DURING_SYNC);
    calls.retain(|call| !call.starts_with("send"));
    assert_eq!(calls, ["append 1", "sync", "checkpoint [1]", "piece", "append 3", "sync", "piece", "replace"]);
}

#[test]
fn a_disk_that_gives_up_its_new_log_gets_a_snapshot_and_no_further_piece() {
    let make = || Outside { is_long: true.into(), pieces: Some(9.into()), is_full: true, ..Outside::default() };
    // These records make the process wait for the first round, and begin the second one at once.
    let many = [vec![Do::Record(LARGE); 4], vec![END_SYNC]].concat();
    let (_, calls) = Outside::run(make, &[LEAD, &many, &[], &[]]);
    let count = |call| calls.iter().filter(|it| *it == call).count();
    assert_eq!((count("piece"), count("send 99 to {n2}")), (1, 1), "{calls:?}");
}

#[test]
fn the_format_is_raised_after_the_running_sync_and_before_the_next_record() {
    let (_, calls) = Outside::run(Outside::default, &[LEAD, &[Do::Record(NEWER)], &[Do::Record(2), END_SYNC]]);
    assert_eq!(calls[..5], ["append 1", "send 8 to {n2}", "sync", "raise", "append 60"]);
}

#[test]
fn the_end_of_a_sync_wakes_an_idle_loop() {
    let make = || Outside { stops_after_vote: true, ..Outside::default() };
    let (_, calls) = Outside::run(make, &[LEAD, &[Do::Vote(PEER, 2), END_SYNC]]);
    assert_eq!(calls, ["append 1", "send 8 to {n2}", "sync", "send 2 to {n2}"]);
}

#[test]
fn with_too_many_unsynced_records_the_process_hands_over_and_then_waits() {
    let large: &[Do] = &[Do::Record(LARGE)];
    let requests = [LEAD, large, large, large, &[Do::Record(LARGE), END_SYNC], &[Do::Send(PEER, 9)]];
    let (_, mut calls) = Outside::run(Outside::default, &requests);
    calls.retain(|call| !call.starts_with("append"));
    calls.dedup(); // the advice can be repeated
    let position = |call| calls.iter().position(|it| it == call);
    assert_eq!(calls[..3], ["send 77 to {n2}", "send 8 to {n2}", "sync"]);
    assert!(position("sync") < position("send 9 to {n2}"), "{calls:?}");
}
