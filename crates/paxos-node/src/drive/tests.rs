//! Tests the event loop with a scripted process and a disk that can fail. All calls to the disk and the network are
//! recorded in one list, so that the tests can check their order.
//!
//! The inbox is filled before the loop starts, so the contents of each batch depend only on the batch limit and not on
//! timing. Messages, records, timers and outputs are all plain numbers. A *vote* is a message that must wait until the
//! earlier records are durable, and a *joined* message or record combines several others.

use std::{
    cell::RefCell,
    time::{Duration, Instant},
};

use super::*;
use crate::{Clock, MailboxSender, Matching, mailbox};
use paxos_process::{Awaited, EffectsOf, NodeSet};

mod abandoned_requests;
mod disk_thread;
mod quarantine;

const THIS_NODE: NodeId = NodeId(1);
const PEER: NodeSet = NodeSet::only(NodeId(2));
/// The only timer that waits for messages.
const AWAITING_TIMER: u8 = 9;
/// Timers with this number or a higher one restart themselves when they fire, up to [`MAX_PERIODIC_EVENTS`].
const FIRST_PERIODIC_TIMER: u8 = 20;
/// Periodic timers stop once the process has recorded this many events.
const MAX_PERIODIC_EVENTS: usize = 20;
/// A batch limit that puts all of a test's requests in one batch.
const BATCHED: usize = 10;
/// A batch limit that gives each request its own batch.
const UNBATCHED: usize = 1;
/// The size that a request counts for in the mailbox. No test needs the mailbox to fill up.
const REQUEST_BYTES: usize = 0;

/// An instruction for the scripted process. A request is a list of these.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
enum Instruction {
    /// Sends a message immediately.
    Send(NodeSet, u8),
    /// Writes a record to the log.
    Record(u8),
    /// Sends a message once all earlier records are durable.
    Vote(NodeSet, u8),
    SetTimer(u8),
    CancelTimer(u8),
    Output(u8),
}

/// A process that executes the instructions in each request and records all other events. When timer `n` fires, it
/// cancels timer `n + 1`.
#[derive(Default)]
struct ScriptedProcess {
    events: Vec<String>,
    records: Vec<u8>,
}

impl Process for ScriptedProcess {
    type Message = u8;
    type Record = u8;
    type Timer = u8;
    type Request = Vec<Instruction>;
    type Output = u8;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        match event {
            Event::Start => self.events.push("start".into()),
            Event::Receive { from, message } => self.events.push(format!("{message} from {from}")),
            Event::Timeout(timer) => {
                self.events.push(format!("timeout {timer}"));
                out.cancel_timer(timer + 1);
                if timer >= FIRST_PERIODIC_TIMER && self.events.len() < MAX_PERIODIC_EVENTS {
                    out.set_timer(timer);
                }
            }
            Event::Request(instructions) => {
                for instruction in instructions {
                    match instruction {
                        Instruction::Send(to, message) => out.send(to, message),
                        Instruction::Record(record) => {
                            self.records.push(record);
                            out.persist(record);
                        }
                        Instruction::Vote(to, message) => out.send_after_sync(to, message),
                        Instruction::SetTimer(timer) => out.set_timer(timer),
                        Instruction::CancelTimer(timer) => out.cancel_timer(timer),
                        Instruction::Output(output) => out.emit(output),
                    }
                }
            }
        }
    }

    fn replay(&mut self, record: u8) {
        self.events.push(format!("replay {record}"));
    }

    fn checkpoint(&self) -> Vec<u8> {
        self.records.clone()
    }

    fn awaited(&self, timer: u8) -> Option<Awaited> {
        (timer == AWAITING_TIMER).then_some(Awaited::Others)
    }

    /// A three-digit number is a joined message whose parts are its last two digits. For example, 134 joins 3 and 4.
    fn parts(message: &u8) -> Option<impl Iterator<Item = u8>> {
        (*message >= 100).then(|| [message / 10 % 10, message % 10].into_iter())
    }

    fn record_parts(record: &u8) -> Option<impl Iterator<Item = u8>> {
        Self::parts(record)
    }
}

/// All calls to the disk and the network, in order.
type CallLog = RefCell<Vec<String>>;

/// A disk that only records the calls made to it. It accepts joined records below 200.
struct TestDisk<'a> {
    calls: &'a CallLog,
    config: DiskConfig,
}

impl Disk<u8> for TestDisk<'_> {
    type Error = &'static str;

    fn append(&mut self, record: &u8) -> Result<(), &'static str> {
        self.config.appends_until_long = self.config.appends_until_long.saturating_sub(1);
        self.calls.borrow_mut().push(format!("append {record}"));
        Ok(())
    }

    fn accepts_joined(&self, record: &u8) -> bool {
        *record < 200
    }

    fn sync(&mut self) -> Result<(), &'static str> {
        self.calls.borrow_mut().push("sync".into());
        if self.config.sync_fails { Err("input/output error") } else { Ok(()) }
    }

    fn is_long(&self) -> bool {
        self.config.appends_until_long == 0
    }

    fn take_snapshot_request(&mut self) -> bool {
        std::mem::take(&mut self.config.wants_snapshot)
    }

    fn checkpoint(&mut self, records: Vec<u8>) -> Result<(), &'static str> {
        self.config.appends_until_long = usize::MAX;
        self.calls.borrow_mut().push(format!("checkpoint {records:?}"));
        Ok(())
    }
}

impl Outbox<u8> for &CallLog {
    /// Only n2 understands joined messages.
    fn accept_joined(&mut self, to: NodeSet, _: &u8) -> NodeSet {
        to.intersection(PEER)
    }

    fn send(&mut self, to: NodeSet, message: &u8) {
        self.borrow_mut().push(format!("send {message} to {to}"));
    }
}

/// Large enough for every test.
const MAILBOX_BYTES: usize = 1 << 20;

/// Matches outputs to requests like [`Matching`], and also supports snapshots. The process "takes a snapshot" by
/// sending message 99.
struct MatchingWithSnapshots(Matching<ScriptedProcess>);

impl Answers<ScriptedProcess> for MatchingWithSnapshots {
    type Ask = Vec<Instruction>;
    type Reply = u8;

    fn ask(&mut self, token: u64, request: Vec<Instruction>) -> Vec<Instruction> {
        self.0.ask(token, request)
    }

    fn snapshot(&self) -> Option<Vec<Instruction>> {
        Some(vec![Instruction::Send(PEER, 99)])
    }

    fn answered(&mut self, output: u8, respond: &mut dyn FnMut(u64, u8)) {
        self.0.answered(output, respond);
    }
}

/// The test disk's initial records and behaviour.
#[derive(Clone, Copy)]
struct DiskConfig {
    recovered: &'static [u8],
    sync_fails: bool,
    /// The number of appends left before the log counts as long, which means that it is due for compaction.
    appends_until_long: usize,
    wants_snapshot: bool,
}

const HEALTHY_DISK: DiskConfig =
    DiskConfig { recovered: &[], sync_fails: false, appends_until_long: usize::MAX, wants_snapshot: false };
const FAILING_DISK: DiskConfig = DiskConfig { sync_fails: true, ..HEALTHY_DISK };

/// What happened during one run of the event loop.
struct Run {
    result: Result<(), &'static str>,
    calls: Vec<String>,
    events: Vec<String>,
    /// The response to each request, if it got one.
    responses: Vec<Option<u8>>,
}

impl DiskConfig {
    /// Runs the event loop on this disk until it has handled `requests`. Odd outputs are responses to requests with an
    /// odd number of instructions, and even outputs are responses to the other requests.
    fn run(self, batch_limit: usize, requests: &[&[Instruction]]) -> Run {
        let (mailbox_sender, inbox) = mailbox(MAILBOX_BYTES);
        let receivers: Vec<_> =
            requests.iter().map(|request| mailbox_sender.ask(request.to_vec(), REQUEST_BYTES).unwrap()).collect();
        mailbox_sender.stop();

        let clock = Clock::new(0, Box::new(|_| Duration::ZERO..=Duration::ZERO));
        let matching = Matching::<ScriptedProcess>::new(|request, output| request.len() % 2 == usize::from(output % 2));
        let mut local = Local::new(inbox, clock, MatchingWithSnapshots(matching), batch_limit);
        let calls = CallLog::default();
        let mut process = ScriptedProcess::default();
        let mut disk = TestDisk { calls: &calls, config: self };

        let result =
            drive(THIS_NODE, &mut process, self.recovered.to_vec(), &mut disk, &mut &calls, &mut local, &mut ());
        drop(local); // unanswered requests now fail instead of blocking below

        let responses = receivers.into_iter().map(|receiver| receiver.blocking_recv().ok()).collect();
        Run { result, calls: calls.take(), events: process.events, responses }
    }
}

#[test]
fn proposals_are_sent_before_the_write_and_votes_after_the_sync() {
    let run =
        HEALTHY_DISK.run(BATCHED, &[&[Instruction::Vote(PEER, 7), Instruction::Record(1), Instruction::Send(PEER, 8)]]);
    assert_eq!(run.result, Ok(()));
    assert_eq!(run.calls, ["send 8 to {n2}", "append 1", "sync", "send 7 to {n2}"]);
}

#[test]
fn joined_messages_and_records_are_split_only_when_necessary() {
    let peers = PEER.with(NodeId(3));
    let run = HEALTHY_DISK.run(
        BATCHED,
        &[&[
            Instruction::Vote(peers, 134),
            Instruction::Send(peers, 7),
            Instruction::Record(112),
            Instruction::Record(212),
        ]],
    );
    // n3 needs the parts of message 134, and the disk needs the parts of record 212.
    let calls_until_sync = ["send 7 to {n2,n3}", "append 112", "append 1", "append 2", "sync"];
    assert_eq!(run.calls, [&calls_until_sync[..], &["send 3 to {n3}", "send 4 to {n3}", "send 134 to {n2}"]].concat());
}

#[test]
fn one_sync_covers_a_whole_batch() {
    let requests = [1, 2].map(|n| [Instruction::Record(n), Instruction::Vote(PEER, n)]);
    let requests = requests.each_ref().map(|request| &request[..]);

    assert_eq!(
        HEALTHY_DISK.run(BATCHED, &requests).calls,
        ["append 1", "append 2", "sync", "send 1 to {n2}", "send 2 to {n2}"]
    );

    let one_by_one = ["append 1", "sync", "send 1 to {n2}", "append 2", "sync", "send 2 to {n2}"];
    assert_eq!(HEALTHY_DISK.run(UNBATCHED, &requests).calls, one_by_one);
}

#[test]
fn a_vote_waits_for_the_records_of_earlier_batches() {
    // The vote has no record of its own, but a record from an earlier batch is still unsynced.
    let run = HEALTHY_DISK.run(UNBATCHED, &[&[Instruction::Record(1)], &[Instruction::Vote(PEER, 7)]]);
    assert_eq!(run.calls, ["append 1", "sync", "send 7 to {n2}"]);

    // Once all records are durable, another vote doesn't need a sync.
    let run = HEALTHY_DISK
        .run(UNBATCHED, &[&[Instruction::Record(1), Instruction::Vote(PEER, 7)], &[Instruction::Vote(PEER, 7)]]);
    assert_eq!(run.calls, ["append 1", "sync", "send 7 to {n2}", "send 7 to {n2}"]);
}

#[test]
fn a_failed_sync_stops_the_loop_without_sending_the_vote() {
    let requests: [&[Instruction]; 2] =
        [&[Instruction::Record(1), Instruction::Vote(PEER, 7)], &[Instruction::Record(2), Instruction::Vote(PEER, 8)]];
    let run = FAILING_DISK.run(UNBATCHED, &requests);

    assert_eq!(run.result, Err("input/output error"));
    assert_eq!(run.calls, ["append 1", "sync"], "no vote, no retry, no further step");
}

#[test]
fn records_without_votes_are_synced_at_shutdown() {
    let run = HEALTHY_DISK.run(BATCHED, &[&[Instruction::Record(1)]]);
    assert_eq!((run.result, run.calls), (Ok(()), vec!["append 1".into(), "sync".into()]));

    let run = FAILING_DISK.run(BATCHED, &[&[Instruction::Record(1)]]);
    assert_eq!(run.result, Err("input/output error"), "also the last sync may fail");
}

#[test]
fn records_are_replayed_in_order_before_the_start_event() {
    let run = DiskConfig { recovered: &[3, 1, 2], ..HEALTHY_DISK }.run(BATCHED, &[]);
    assert_eq!(run.events, ["replay 3", "replay 1", "replay 2", "start"]);
    assert!(run.calls.is_empty(), "replaying writes nothing");
}

#[test]
fn messages_to_self_follow_the_same_durability_rules() {
    let request = [
        Instruction::Vote(PEER.with(THIS_NODE), 7),
        Instruction::Record(1),
        Instruction::Send(NodeSet::only(THIS_NODE), 8),
    ];
    let requests: [&[Instruction]; 3] = [&request, &[], &[]];

    let run = HEALTHY_DISK.run(UNBATCHED, &requests);
    assert_eq!(run.events, ["start", "8 from n1", "7 from n1"]);
    assert_eq!(run.calls, ["append 1", "sync", "send 7 to {n2}"], "no message to itself uses the network");

    let run = FAILING_DISK.run(UNBATCHED, &requests);
    assert_eq!(run.events, ["start"], "no message comes back when the disk has failed");
}

#[test]
fn a_long_log_is_replaced_once_it_is_fully_synced() {
    let requests: [&[Instruction]; 2] =
        [&[Instruction::Record(1), Instruction::Send(PEER, 5)], &[Instruction::Record(2), Instruction::Vote(PEER, 7)]];

    let run = DiskConfig { appends_until_long: 2, ..HEALTHY_DISK }.run(UNBATCHED, &requests);
    let expected = ["send 5 to {n2}", "append 1", "append 2", "sync", "send 7 to {n2}", "checkpoint [1, 2]"];
    assert_eq!(run.calls, expected);

    let run = DiskConfig { appends_until_long: 1, ..HEALTHY_DISK }.run(UNBATCHED, &requests);
    assert_eq!(run.calls[..4], ["send 5 to {n2}", "append 1", "sync", "checkpoint [1]"], "also without a vote");
}

#[test]
fn a_nearly_full_disk_requests_a_snapshot_once() {
    let run = DiskConfig { wants_snapshot: true, ..HEALTHY_DISK }.run(UNBATCHED, &[&[], &[Instruction::Record(1)]]);
    assert_eq!(run.calls, ["send 99 to {n2}", "append 1", "sync"]);
}

/// All timers expire immediately. The empty requests trigger extra batches, which give another timer the chance to
/// fire.
#[test]
fn a_timer_fires_once_unless_it_is_cancelled() {
    let set_twice =
        [Instruction::SetTimer(1), Instruction::SetTimer(2), Instruction::CancelTimer(1), Instruction::SetTimer(2)];
    assert_eq!(HEALTHY_DISK.run(UNBATCHED, &[&set_twice, &[], &[]]).events, ["start", "timeout 2"]);

    for batch_limit in [1, 2] {
        let run =
            HEALTHY_DISK.run(batch_limit, &[&[Instruction::SetTimer(1), Instruction::SetTimer(2)], &[], &[], &[]]);
        assert_eq!(run.events, ["start", "timeout 1"], "the first timer cancels the second one");
    }
}

/// A leader must not serve a read after its lease has expired, so requests wait until all overdue timers have fired.
#[test]
fn requests_wait_for_all_overdue_timers() {
    let batch_limit = 2;
    let run = HEALTHY_DISK.run(
        batch_limit,
        &[&[Instruction::SetTimer(1), Instruction::SetTimer(3)], &[], &[Instruction::CancelTimer(3)]],
    );
    assert_eq!(run.events, ["start", "timeout 1", "timeout 3"], "the last request comes too late to cancel the timer");
}

/// Messages must wait as well, because they can also carry a read. The only request sets three timers and makes the
/// process send message 7 to itself.
#[test]
fn messages_wait_for_overdue_timers_except_those_awaiting_messages() {
    for (timers, expected) in [
        ([1, 3, AWAITING_TIMER], ["start", "timeout 1", "timeout 3", "7 from n1", "8 from n2", "timeout 9"]),
        ([1, 3, 5], ["start", "timeout 1", "timeout 3", "timeout 5", "7 from n1", "8 from n2"]),
    ] {
        let (mailbox_sender, inbox) = mailbox(MAILBOX_BYTES);
        let instructions =
            timers.map(Instruction::SetTimer).into_iter().chain([Instruction::Send(NodeSet::only(THIS_NODE), 7)]);
        let _response = mailbox_sender.ask(instructions.collect(), REQUEST_BYTES).unwrap();

        let mut local = Local::new(
            inbox,
            Clock::new(0, Box::new(|_| Duration::ZERO..=Duration::ZERO)),
            Matching::new(|_, _| true),
            BATCHED,
        );
        let calls = CallLog::default();
        let mut process = ScriptedProcess::default();
        let mut disk = TestDisk { calls: &calls, config: HEALTHY_DISK };

        drive(
            THIS_NODE,
            &mut process,
            vec![],
            &mut disk,
            &mut &calls,
            &mut local,
            &mut PostMessageAndStop { mailbox_sender: Some(mailbox_sender) },
        )
        .unwrap();
        assert_eq!(process.events, expected);
    }
}

/// On a slow machine, one timer can expire again before the next has fired. This test simulates that with two timers
/// that keep restarting themselves.
#[test]
fn periodic_timers_do_not_starve_queued_inputs() {
    let run = HEALTHY_DISK.run(
        UNBATCHED,
        &[
            &[Instruction::SetTimer(FIRST_PERIODIC_TIMER), Instruction::SetTimer(FIRST_PERIODIC_TIMER + 2)],
            &[Instruction::Output(1)],
        ],
    );
    assert!(run.responses[1].is_some() && run.events.len() < MAX_PERIODIC_EVENTS, "{:?}", run.events);
}

/// An observer that posts message 8 from n2, followed by a stop request, while the process is handling its request.
struct PostMessageAndStop {
    mailbox_sender: Option<MailboxSender<ScriptedProcess, Matching<ScriptedProcess>>>,
}

impl Observer<ScriptedProcess> for PostMessageAndStop {
    fn stepping(&mut self, event: &EventOf<ScriptedProcess>) {
        if let Some(mailbox_sender) = &self.mailbox_sender
            && matches!(event, Event::Request(_))
        {
            mailbox_sender.messages(NodeId(2), vec![8], 0);
            mailbox_sender.stop();
        }
    }
}

#[test]
fn outputs_reach_their_callers_without_waiting_for_the_disk() {
    let run = HEALTHY_DISK
        .run(BATCHED, &[&[Instruction::Output(1)], &[Instruction::Output(2), Instruction::Send(PEER, 1)], &[]]);
    assert_eq!(run.responses, [Some(1), Some(2), Some(2)]);

    let request = [Instruction::Output(5), Instruction::Record(1), Instruction::Vote(PEER, 1)];
    let run = FAILING_DISK.run(BATCHED, &[&request]);
    assert_eq!((run.result, run.responses), (Err("input/output error"), vec![Some(5)]));
}

/// An observer that stops the loop by dropping the only mailbox sender, either when timer 1 fires or after the first
/// sync.
struct StopOnTimeoutOrSync {
    mailbox_sender: Option<MailboxSender<ScriptedProcess, Matching<ScriptedProcess>>>,
}

impl Observer<ScriptedProcess> for StopOnTimeoutOrSync {
    fn stepping(&mut self, event: &EventOf<ScriptedProcess>) {
        self.mailbox_sender.take_if(|_| matches!(event, Event::Timeout(1)));
    }

    fn synced(&mut self) {
        self.mailbox_sender = None;
    }
}

#[test]
fn an_idle_loop_fires_its_timer_and_syncs_its_records() {
    // In the second case, the sync stops the loop long before the timer would fire.
    for (record, timeout, expected_calls, expected_events) in [
        (None, Duration::from_millis(1), &[][..], &["start", "timeout 1"][..]),
        (Some(Instruction::Record(1)), Duration::from_secs(20), &["append 1", "sync"], &["start"]),
    ] {
        let (mailbox_sender, inbox) = mailbox(MAILBOX_BYTES);
        let request = record.into_iter().chain([Instruction::SetTimer(1), Instruction::Output(5)]).collect();
        let response = mailbox_sender.ask(request, REQUEST_BYTES).unwrap();

        let clock = Clock::new(0, Box::new(move |_| timeout..=timeout));
        let mut local = Local::new(inbox, clock, Matching::new(|_, _| true), BATCHED);
        let calls = CallLog::default();
        let mut process = ScriptedProcess::default();
        let mut disk = TestDisk { calls: &calls, config: HEALTHY_DISK };

        drive(
            THIS_NODE,
            &mut process,
            vec![],
            &mut disk,
            &mut &calls,
            &mut local,
            &mut StopOnTimeoutOrSync { mailbox_sender: Some(mailbox_sender) },
        )
        .unwrap();
        assert!(calls.take() == expected_calls && process.events == expected_events, "{:?}", process.events);
        assert_eq!(response.blocking_recv(), Ok(5));
    }
}
