//! Tests of the loop with a scripted process and a disk that can fail. One list records all calls to the disk and the
//! network.
//!
//! The inbox is filled before the loop starts. So the events of each batch depend only on the batch limit, and not on
//! time.

use std::{
    cell::RefCell,
    time::{Duration, Instant},
};

use super::*;
use crate::{Clock, Matching, Postbox, mailbox};
use paxos_process::{Awaited, EffectsOf, NodeSet};

mod beside;
mod callers;
mod seclusion;

const ME: NodeId = NodeId(1);
const PEER: NodeSet = NodeSet::only(NodeId(2));
/// The only timer that waits for messages.
const AWAITS: u8 = 9;
/// The timers from this one on set themselves again, up to a limit.
const AGAIN: u8 = 20;

/// An instruction for the scripted process.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
enum Do {
    Send(NodeSet, u8),
    Record(u8),
    Vote(NodeSet, u8),
    SetTimer(u8),
    CancelTimer(u8),
    Output(u8),
}

/// A process that follows instructions and records its events. If one of its timers fires, it cancels the timer with
/// the next number.
#[derive(Default)]
struct Scripted {
    events: Vec<String>,
    records: Vec<u8>,
}

impl Process for Scripted {
    type Message = u8;
    type Record = u8;
    type Timer = u8;
    type Request = Vec<Do>;
    type Output = u8;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        match event {
            Event::Start => self.events.push("start".into()),
            Event::Receive { from, message } => self.events.push(format!("{message} from {from}")),
            Event::Timeout(timer) => {
                self.events.push(format!("timeout {timer}"));
                out.cancel_timer(timer + 1);
                if AGAIN <= timer && self.events.len() < 20 {
                    out.set_timer(timer);
                }
            }
            Event::Request(instructions) => instructions.into_iter().for_each(|instruction| match instruction {
                Do::Send(to, message) => out.send(to, message),
                Do::Record(record) => {
                    self.records.push(record);
                    out.persist(record);
                }
                Do::Vote(to, message) => out.send_after_sync(to, message),
                Do::SetTimer(timer) => out.set_timer(timer),
                Do::CancelTimer(timer) => out.cancel_timer(timer),
                Do::Output(output) => out.emit(output),
            }),
        }
    }

    fn replay(&mut self, record: u8) {
        self.events.push(format!("replay {record}"));
    }

    fn checkpoint(&self) -> Vec<u8> {
        self.records.clone()
    }

    fn awaited(&self, timer: u8) -> Option<Awaited> {
        (timer == AWAITS).then_some(Awaited::Others)
    }

    /// 134 joins 3 and 4.
    fn parts(message: &u8) -> Option<impl Iterator<Item = u8>> {
        (100 <= *message).then(|| [message / 10 % 10, message % 10].into_iter())
    }

    fn record_parts(record: &u8) -> Option<impl Iterator<Item = u8>> {
        Self::parts(record)
    }
}

/// All calls to the disk and the network, in order.
type Calls = RefCell<Vec<String>>;

struct TestDisk<'a> {
    calls: &'a Calls,
    setting: Setting,
}

impl Disk<u8> for TestDisk<'_> {
    type Error = &'static str;

    fn append(&mut self, record: &u8) -> Result<(), &'static str> {
        self.setting.room = self.setting.room.saturating_sub(1);
        self.calls.borrow_mut().push(format!("append {record}"));
        Ok(())
    }

    fn accepts_joined(&self, record: &u8) -> bool {
        *record < 200
    }

    fn sync(&mut self) -> Result<(), &'static str> {
        self.calls.borrow_mut().push("sync".into());
        if self.setting.sync_fails { Err("input/output error") } else { Ok(()) }
    }

    fn is_long(&self) -> bool {
        self.setting.room == 0
    }

    fn wants_snapshot(&mut self) -> bool {
        std::mem::take(&mut self.setting.wants_snapshot)
    }

    fn checkpoint(&mut self, records: Vec<u8>) -> Result<(), &'static str> {
        self.setting.room = usize::MAX;
        self.calls.borrow_mut().push(format!("checkpoint {records:?}"));
        Ok(())
    }
}

impl Outbox<u8> for &Calls {
    /// Only n2 knows joined messages.
    fn accept_joined(&mut self, to: NodeSet, _: &u8) -> NodeSet {
        to.intersection(PEER)
    }

    fn send(&mut self, to: NodeSet, message: &u8) {
        self.borrow_mut().push(format!("send {message} to {to}"));
    }
}

/// The size of the mailbox in bytes. It is large enough for every test.
const MAILBOX: usize = 1 << 20;

/// Answers like [`Matching`]. The process makes a snapshot by sending 99.
struct WithSnapshot(Matching<Scripted>);

impl Answers<Scripted> for WithSnapshot {
    type Ask = Vec<Do>;
    type Reply = u8;

    fn ask(&mut self, token: u64, ask: Vec<Do>) -> Vec<Do> {
        self.0.ask(token, ask)
    }

    fn snapshot(&self) -> Option<Vec<Do>> {
        Some(vec![Do::Send(PEER, 99)])
    }

    fn answered(&mut self, output: u8, tell: &mut dyn FnMut(u64, u8)) {
        self.0.answered(output, tell);
    }
}

/// The records and the behaviour of the disk.
#[derive(Clone, Copy)]
struct Setting {
    recovered: &'static [u8],
    sync_fails: bool,
    /// The number of appends until the log is long.
    room: usize,
    wants_snapshot: bool,
}

const WORKS: Setting = Setting { recovered: &[], sync_fails: false, room: usize::MAX, wants_snapshot: false };
const FAILS: Setting = Setting { sync_fails: true, ..WORKS };

/// What happens until the process has handled all requests.
struct Run {
    result: Result<(), &'static str>,
    calls: Vec<String>,
    events: Vec<String>,
    answers: Vec<Option<u8>>,
}

impl Setting {
    /// An odd output answers requests with an odd number of instructions, and an even output answers requests with an
    /// even number of instructions.
    fn run(self, batch_limit: usize, requests: &[&[Do]]) -> Run {
        let (postbox, inbox) = mailbox(MAILBOX);
        let answers: Vec<_> = requests.iter().map(|request| postbox.ask(request.to_vec(), 0).unwrap()).collect();
        postbox.stop();
        let clock = Clock::new(0, Box::new(|_| Duration::ZERO..=Duration::ZERO));
        let answering = Matching::<Scripted>::new(|request, output| request.len() % 2 == usize::from(output % 2));
        let mut local = Local::new(inbox, clock, WithSnapshot(answering), batch_limit);
        let (calls, mut process) = (Calls::default(), Scripted::default());
        let mut disk = TestDisk { calls: &calls, setting: self };
        let result = drive(ME, &mut process, self.recovered.to_vec(), &mut disk, &mut &calls, &mut local, &mut ());
        drop(local); // so a caller without an answer gets an error and does not wait
        let answers = answers.into_iter().map(|answer| answer.blocking_recv().ok()).collect();
        Run { result, calls: calls.take(), events: process.events, answers }
    }
}

#[test]
fn proposals_leave_before_the_write_and_votes_after_the_sync() {
    let run = WORKS.run(10, &[&[Do::Vote(PEER, 7), Do::Record(1), Do::Send(PEER, 8)]]);
    assert_eq!(run.result, Ok(()));
    assert_eq!(run.calls, ["send 8 to {n2}", "append 1", "sync", "send 7 to {n2}"]);
}

#[test]
fn joined_messages_and_records_are_divided_where_this_is_necessary() {
    let others = PEER.with(NodeId(3));
    let run = WORKS.run(10, &[&[Do::Vote(others, 134), Do::Send(others, 7), Do::Record(112), Do::Record(212)]]);
    let sent = ["send 7 to {n2,n3}", "append 112", "append 1", "append 2", "sync"];
    assert_eq!(run.calls, [&sent[..], &["send 3 to {n3}", "send 4 to {n3}", "send 134 to {n2}"]].concat());
}

#[test]
fn one_sync_serves_a_whole_batch() {
    let requests = [1, 2].map(|n| [Do::Record(n), Do::Vote(PEER, n)]);
    let requests = requests.each_ref().map(|request| &request[..]);
    assert_eq!(WORKS.run(10, &requests).calls, ["append 1", "append 2", "sync", "send 1 to {n2}", "send 2 to {n2}"]);
    let one_by_one = ["append 1", "sync", "send 1 to {n2}", "append 2", "sync", "send 2 to {n2}"];
    assert_eq!(WORKS.run(1, &requests).calls, one_by_one);
}

#[test]
fn a_vote_waits_for_the_records_of_earlier_batches() {
    // The record was appended in an earlier batch and is not stable yet. The vote has no record of its own.
    let run_1 = WORKS.run(1, &[&[Do::Record(1)], &[Do::Vote(PEER, 7)]]);
    assert_eq!(run_1.calls, ["append 1", "sync", "send 7 to {n2}"]);
    // Once everything is stable, a further vote needs no sync.
    let run_2 = WORKS.run(1, &[&[Do::Record(1), Do::Vote(PEER, 7)], &[Do::Vote(PEER, 7)]]);
    assert_eq!(run_2.calls, ["append 1", "sync", "send 7 to {n2}", "send 7 to {n2}"]);
}

#[test]
fn a_failed_sync_ends_the_loop_and_the_vote_is_never_sent() {
    let requests: [&[Do]; 2] = [&[Do::Record(1), Do::Vote(PEER, 7)], &[Do::Record(2), Do::Vote(PEER, 8)]];
    let run = FAILS.run(1, &requests);
    assert_eq!(run.result, Err("input/output error"));
    assert_eq!(run.calls, ["append 1", "sync"], "no vote, no retry, no further step");
}

#[test]
fn records_that_no_vote_waits_for_are_stable_at_the_end() {
    let run = WORKS.run(10, &[&[Do::Record(1)]]);
    assert_eq!((run.result, run.calls), (Ok(()), vec!["append 1".into(), "sync".into()]));
    let run = FAILS.run(10, &[&[Do::Record(1)]]);
    assert_eq!(run.result, Err("input/output error"), "also the last sync may fail");
}

#[test]
fn records_are_replayed_in_order_before_the_start() {
    let run = Setting { recovered: &[3, 1, 2], ..WORKS }.run(10, &[]);
    assert_eq!(run.events, ["replay 3", "replay 1", "replay 2", "start"]);
    assert!(run.calls.is_empty(), "replaying writes nothing");
}

#[test]
fn messages_of_a_process_to_itself_follow_the_same_rules() {
    let request = [Do::Vote(PEER.with(ME), 7), Do::Record(1), Do::Send(NodeSet::only(ME), 8)];
    let requests: [&[Do]; 3] = [&request, &[], &[]];
    let run = WORKS.run(1, &requests);
    assert_eq!(run.events, ["start", "8 from n1", "7 from n1"]);
    assert_eq!(run.calls, ["append 1", "sync", "send 7 to {n2}"], "no message to itself uses the network");
    let run = FAILS.run(1, &requests);
    assert_eq!(run.events, ["start"], "no message comes back when the disk has failed");
}

#[test]
fn a_long_log_is_replaced_when_all_of_it_is_stable() {
    let requests: [&[Do]; 2] = [&[Do::Record(1), Do::Send(PEER, 5)], &[Do::Record(2), Do::Vote(PEER, 7)]];
    let run = Setting { room: 2, ..WORKS }.run(1, &requests);
    let expected = ["send 5 to {n2}", "append 1", "append 2", "sync", "send 7 to {n2}", "checkpoint [1, 2]"];
    assert_eq!(run.calls, expected);
    let run = Setting { room: 1, ..WORKS }.run(1, &requests);
    assert_eq!(run.calls[..4], ["send 5 to {n2}", "append 1", "sync", "checkpoint [1]"], "also without a vote");
}

#[test]
fn a_disk_that_is_nearly_full_asks_the_process_once_for_a_snapshot() {
    let run = Setting { wants_snapshot: true, ..WORKS }.run(1, &[&[], &[Do::Record(1)]]);
    assert_eq!(run.calls, ["send 99 to {n2}", "append 1", "sync"]);
}

/// All timers here are due immediately. The empty requests cause further batches, in which another timer could fire.
#[test]
fn a_timer_fires_once_unless_it_is_cancelled() {
    let set_twice = [Do::SetTimer(1), Do::SetTimer(2), Do::CancelTimer(1), Do::SetTimer(2)];
    assert_eq!(WORKS.run(1, &[&set_twice, &[], &[]]).events, ["start", "timeout 2"]);
    for batch_limit in [1, 2] {
        let run = WORKS.run(batch_limit, &[&[Do::SetTimer(1), Do::SetTimer(2)], &[], &[], &[]]);
        assert_eq!(run.events, ["start", "timeout 1"], "the first timer cancels the second one");
    }
}

/// A leader must not answer a read when its lease has ended, so requests wait until all timers that are due have fired.
#[test]
fn requests_wait_for_all_timers_that_are_due() {
    let run = WORKS.run(2, &[&[Do::SetTimer(1), Do::SetTimer(3)], &[], &[Do::CancelTimer(3)]]);
    assert_eq!(run.events, ["start", "timeout 1", "timeout 3"], "the last request comes too late to cancel the timer");
}

/// A message can ask for a read too. The first request sets three timers, and sends message 7 to the process itself.
#[test]
fn messages_wait_for_timers_that_are_due_unless_these_wait_for_messages() {
    for (timers, expected) in [
        ([1, 3, AWAITS], ["start", "timeout 1", "timeout 3", "7 from n1", "8 from n2", "timeout 9"]),
        ([1, 3, 5], ["start", "timeout 1", "timeout 3", "timeout 5", "7 from n1", "8 from n2"]),
    ] {
        let (postbox, inbox) = mailbox(MAILBOX);
        let first = timers.map(Do::SetTimer).into_iter().chain([Do::Send(NodeSet::only(ME), 7)]);
        let _answer = postbox.ask(first.collect(), 0).unwrap();
        let mut local = Local::new(
            inbox,
            Clock::new(0, Box::new(|_| Duration::ZERO..=Duration::ZERO)),
            Matching::new(|_, _| true),
            10,
        );
        let (calls, mut process) = (Calls::default(), Scripted::default());
        let mut disk = TestDisk { calls: &calls, setting: WORKS };
        drive(ME, &mut process, vec![], &mut disk, &mut &calls, &mut local, &mut Meanwhile(Some(postbox))).unwrap();
        assert_eq!(process.events, expected);
    }
}

/// On a slow machine, a timer is overdue again before the next one has fired. Here each of two timers sets itself
/// again.
#[test]
fn new_timers_do_not_keep_waiting_inputs_out() {
    let run = WORKS.run(1, &[&[Do::SetTimer(AGAIN), Do::SetTimer(AGAIN + 2)], &[Do::Output(1)]]);
    assert!(run.answers[1].is_some() && run.events.len() < 20, "{:?}", run.events);
}

/// While the process handles its first request, message 8 arrives, and then the request to stop.
struct Meanwhile(Option<Postbox<Scripted, Matching<Scripted>>>);

impl Observer<Scripted> for Meanwhile {
    fn stepping(&mut self, event: &EventOf<Scripted>) {
        if let Some(postbox) = self.0.as_ref().filter(|_| matches!(event, Event::Request(_))) {
            postbox.messages(NodeId(2), vec![8], 0);
            postbox.stop();
        }
    }
}

#[test]
fn an_output_answers_its_callers_and_does_not_wait_for_the_disk() {
    let run = WORKS.run(10, &[&[Do::Output(1)], &[Do::Output(2), Do::Send(PEER, 1)], &[]]);
    assert_eq!(run.answers, [Some(1), Some(2), Some(2)]);
    let request = [Do::Output(5), Do::Record(1), Do::Vote(PEER, 1)];
    let run = FAILS.run(10, &[&request]);
    assert_eq!((run.result, run.answers), (Err("input/output error"), vec![Some(5)]));
}

/// Ends the loop by dropping the only postbox: when timer 1 fires, or at the first sync.
struct HangUp(Option<Postbox<Scripted, Matching<Scripted>>>);

impl Observer<Scripted> for HangUp {
    fn stepping(&mut self, event: &EventOf<Scripted>) {
        self.0.take_if(|_| matches!(event, Event::Timeout(1)));
    }
    fn synced(&mut self) {
        self.0 = None;
    }
}

#[test]
fn an_idle_loop_waits_for_its_timer_and_syncs_when_it_is_quiet() {
    // In the second case, the loop ends at the sync, long before the timer would fire.
    for (record, timer, expected_calls, expected_events) in [
        (None, Duration::from_millis(1), &[][..], &["start", "timeout 1"][..]),
        (Some(Do::Record(1)), Duration::from_secs(20), &["append 1", "sync"], &["start"]),
    ] {
        let (postbox, inbox) = mailbox(MAILBOX);
        let request = record.into_iter().chain([Do::SetTimer(1), Do::Output(5)]).collect();
        let answer = postbox.ask(request, 0).unwrap();
        let clock = Clock::new(0, Box::new(move |_| timer..=timer));
        let mut local = Local::new(inbox, clock, Matching::new(|_, _| true), 10);
        let (calls, mut process) = (Calls::default(), Scripted::default());
        let mut disk = TestDisk { calls: &calls, setting: WORKS };
        drive(ME, &mut process, vec![], &mut disk, &mut &calls, &mut local, &mut HangUp(Some(postbox))).unwrap();
        assert!(calls.take() == expected_calls && process.events == expected_events, "{:?}", process.events);
        assert_eq!(answer.blocking_recv(), Ok(5));
    }
}
