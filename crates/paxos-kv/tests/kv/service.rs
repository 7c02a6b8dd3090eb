//! Tests of the service: its requests to the log, and its answers to clients.

use paxos_kv::{
    Ask, Batch, Command, Failure, Found, MAX_KEY, Operation, Options, Outcome, Query, Reply, Status, Tunable as _,
    Tuning, Written,
};
use paxos_messages::{
    Bytes, Slot,
    multi::{Entry, Output, Refusal, Request, Timer},
};
use paxos_process::{Event, NodeId, Process as _};

use crate::{
    append, bytes, command, get, put,
    scripted::{BALLOT, TestNode},
};

fn appended(length: u64) -> Reply {
    Reply::Done(Outcome::Wrote(Written::Appended { length }))
}

fn found(value: Option<&str>) -> Reply {
    Reply::Found(Found::Value(value.map(bytes)))
}

fn nth(sequence: u64) -> Command {
    command(sequence, append("k", "x"))
}

const NOT_LEADER: Reply = Reply::NotLeader { leader: None };

#[test]
fn a_follower_names_the_leader() {
    let mut node = TestNode::new(Options::default());
    node.execute(1, nth(0));
    node.ask(2, Ask::Read(get("k")));
    assert_eq!(node.answers(), [(1, NOT_LEADER), (2, NOT_LEADER)]);
    node.emit(Output::Follows { leader: Some(NodeId(3)) });
    node.execute(3, nth(0));
    assert_eq!(node.answers(), [(3, Reply::NotLeader { leader: Some(NodeId(3)) })]);
    assert_eq!(node.asked(), []);
}

#[test]
fn commands_join_the_next_batch_while_the_pipeline_is_full() {
    let mut node = TestNode::leading(Options { pipeline: 2, batch_commands: 3, ..Options::default() });
    (0..7).for_each(|number| node.execute(100 + number, nth(number)));
    let first = node.proposed();
    assert_eq!(first, [Batch::of(&[nth(0)]), Batch::of(&[nth(1)])], "the pipeline has room for two batches");
    assert_eq!(node.answers(), []);

    node.choose(Entry::Command(first[0].clone()));
    assert_eq!(node.answers(), [(100, appended(1))]);
    assert_eq!(node.proposed(), [Batch::of(&[nth(2), nth(3), nth(4)])], "a batch has at most three commands");
    node.choose(Entry::Command(first[1].clone()));
    assert_eq!(node.answers(), [(101, appended(2))]);
    assert_eq!(node.proposed(), [Batch::of(&[nth(5), nth(6)])]);
    node.choose(Entry::Command(Batch::of(&[nth(2), nth(3), nth(4)])));
    assert_eq!(node.answers(), [(102, appended(3)), (103, appended(4)), (104, appended(5))]);
    assert_eq!(node.asked(), [], "no command waits");
}

#[test]
fn the_sizes_of_batches_and_of_the_queue_are_limited() {
    let options = Options { pipeline: 1, batch_bytes: 1_000, queue_bytes: 2_000, ..Options::default() };
    let mut node = TestNode::leading(options);
    let big = |sequence| command(sequence, put("k", &"v".repeat(400)));
    (0..7).for_each(|number| node.execute(number, big(number)));
    assert_eq!(node.answers(), [(5, Reply::Busy), (6, Reply::Busy)]);
    let mut sizes = Vec::new();
    for _ in 0..3 {
        let [batch] = &node.proposed()[..] else { panic!("expected one batch") };
        sizes.push(batch.commands().count());
        node.choose(Entry::Command(batch.clone()));
    }
    assert_eq!(sizes, [1, 2, 2]);
    assert_eq!(node.answers().len(), 5);
    node.execute(8, big(8));
    assert_eq!(node.proposed().len(), 1, "there is room again");
}

#[test]
fn a_command_that_is_too_long_is_not_proposed() {
    let mut node = TestNode::leading(Options::default());
    let key = Bytes::from(vec![0; MAX_KEY + 1]);
    node.execute(1, command(0, Operation::Delete { key: key.clone() }));
    node.ask(2, Ask::Read(Query::Get { key: key.clone() }));
    node.ask(3, Ask::ReadStale(Query::Get { key }));
    let failed = Reply::Failed(Failure::KeyTooLong);
    assert_eq!(node.answers(), [(1, failed.clone()), (2, failed.clone()), (3, failed)]);
    assert_eq!(node.asked(), []);
}

#[test]
fn a_deposed_leader_reports_the_outcomes_of_its_commands() {
    let mut node = TestNode::leading(Options { pipeline: 2, ..Options::default() });
    (0..4).for_each(|number| node.execute(number, nth(number)));
    let proposed = node.proposed();
    node.emit(Output::Follows { leader: None });
    assert_eq!(node.answers(), [(2, NOT_LEADER), (3, NOT_LEADER)], "these were not proposed");
    node.execute(4, nth(4));
    node.ask(5, Ask::Read(get("k")));
    assert_eq!(node.answers(), [(4, NOT_LEADER), (5, NOT_LEADER)]);
    assert_eq!(node.asked(), [], "later commands are not proposed either");

    // Under the new leader, one of the two batches is chosen, and also a batch of another node.
    node.emit(Output::Follows { leader: Some(NodeId(2)) });
    node.heartbeat(2);
    node.choose(Entry::Command(Batch::of(&[nth(9)])));
    assert_eq!(node.answers(), [], "a batch of another node answers no client of this node");
    node.choose(Entry::Command(proposed[1].clone()));
    assert_eq!(node.answers(), [(1, appended(2))]);

    // The other batch is not chosen for a long time, so its outcome is unknown.
    let mut words = 1;
    while node.service.status().under_way > 0 {
        assert_eq!(node.answers(), []);
        node.heartbeat(2);
        words += 1;
        assert!(words < 20, "the command never gets an answer");
    }
    assert_eq!(node.answers(), [(0, Reply::Unknown)]);
    assert!(1 < words, "one heartbeat is too early");
    node.choose(Entry::Command(proposed[0].clone()));
    assert_eq!(node.answers(), [], "a request is answered once");
}

#[test]
fn the_outcome_is_unknown_after_a_while_without_a_leader() {
    let mut node = TestNode::leading(Options::default());
    node.execute(1, nth(0));
    node.step(Event::Timeout(Timer::Heartbeat));
    (0..20).for_each(|_| node.heartbeat(2));
    assert_eq!(node.answers(), [], "a leader waits for its batch");
    node.emit(Output::Follows { leader: None });
    (0..20).for_each(|_| node.step(Event::Timeout(Timer::Election)));
    assert_eq!(node.answers(), [(1, Reply::Unknown)]);
}

#[test]
fn a_command_that_the_log_refuses_is_not_executed() {
    let mut node = TestNode::leading(Options { pipeline: 1, ..Options::default() });
    for (token, why, reply) in [
        (1, Refusal::Busy, Reply::Busy),
        (2, Refusal::NotLeader(Some(NodeId(2))), Reply::NotLeader { leader: Some(NodeId(2)) }),
    ] {
        node.execute(token, nth(token));
        let [value] = &node.proposed()[..] else { panic!("expected one proposal") };
        node.emit(Output::Refused { value: value.clone(), why });
        assert_eq!(node.answers(), [(token, reply)]);
    }
}

/// A leader that is elected again must have its whole pipeline, even if clients repeat their commands. The new batches
/// are then equal to those that it proposed in its earlier leadership.
#[test]
fn repeated_commands_do_not_occupy_the_pipeline() {
    let mut node = TestNode::leading(Options::default());
    let pipeline = Options::default().pipeline as u64;
    (0..pipeline).for_each(|number| node.execute(number, nth(number)));
    assert_eq!(node.proposed().len() as u64, pipeline);
    node.emit(Output::Follows { leader: None });
    node.emit(Output::Leads { ballot: BALLOT });
    (0..pipeline).for_each(|number| node.execute(10 + number, nth(number)));
    let again = node.proposed();
    assert_eq!(again.len() as u64, pipeline);

    for batch in again {
        node.choose(Entry::Command(batch));
    }
    let answers: Vec<_> = (0..pipeline).map(|number| (10 + number, appended(number + 1))).collect();
    assert_eq!(node.answers(), answers, "the newest requests get the answers");
    (0..pipeline).for_each(|number| node.execute(20 + number, nth(pipeline + number)));
    assert_eq!(node.proposed().len() as u64, pipeline, "all places are free");

    // One of the old batches is chosen too, but not executed again. The outcome of the others is unknown.
    node.execute(30, nth(2 * pipeline));
    node.choose(Entry::Command(Batch::of(&[nth(2)])));
    assert_eq!(node.answers(), [(2, appended(3))]);
    assert_eq!(node.proposed(), [], "an old batch frees no place in the pipeline");
    (0..20).for_each(|_| node.heartbeat(1));
    assert_eq!(node.answers(), [0, 1, 3].map(|token| (token, Reply::Unknown)));
    assert_eq!(node.service.status().under_way, pipeline);
}

#[test]
fn a_refusal_applies_to_the_newest_of_equal_batches() {
    let mut node = TestNode::leading(Options::default());
    node.execute(1, nth(0));
    node.emit(Output::Follows { leader: None });
    node.emit(Output::Leads { ballot: BALLOT });
    node.execute(2, nth(0));
    let [first, second] = &node.proposed()[..] else { panic!("expected two proposals") };
    assert_eq!(first, second);
    node.emit(Output::Refused { value: second.clone(), why: Refusal::Busy });
    assert_eq!(node.answers(), [(2, Reply::Busy)], "the first batch may still be chosen");
    node.choose(Entry::Command(first.clone()));
    assert_eq!(node.answers(), [(1, appended(1))]);
}

#[test]
fn reads_share_a_confirmation_that_was_requested_after_them() {
    let mut node = TestNode::leading(Options::default());
    node.ask(1, Ask::Read(get("k")));
    assert_eq!(node.asked(), [Request::Read(1)]);
    node.ask(2, Ask::Read(get("k")));
    node.ask(3, Ask::Read(get("k")));
    assert_eq!((node.asked(), node.answers()), (vec![], vec![]), "one confirmation is in progress");

    node.choose(Entry::Command(Batch::of(&[command(0, put("k", "v"))])));
    node.emit(Output::Readable(1));
    assert_eq!(node.answers(), [(1, found(Some("v")))], "the later reads wait for the next confirmation");
    assert_eq!(node.asked(), [Request::Read(2)]);
    node.emit(Output::Readable(1));
    assert_eq!(node.answers(), [], "a confirmation is used once");
    node.emit(Output::Readable(2));
    assert_eq!(node.answers(), [(2, found(Some("v"))), (3, found(Some("v")))]);
    assert_eq!(node.asked(), []);
}

#[test]
fn overlapping_confirmations_answer_only_their_own_reads_and_have_a_limit() {
    let mut node = TestNode::leading(Options { pipeline: 2, ..Options::default() });
    node.service = node.service.with_overlapping_reads(true);
    (1..=4).for_each(|token| node.ask(token, Ask::Read(get("k"))));
    assert_eq!(node.asked(), [Request::Read(1), Request::Read(2)]);
    node.emit(Output::Readable(2));
    assert_eq!((node.answers(), node.asked()), (vec![(2, found(None))], vec![Request::Read(3)]));
    node.ask(5, Ask::Read(get("k")));
    node.emit(Output::Follows { leader: None });
    assert_eq!(node.answers(), [1, 3, 4, 5].map(|token| (token, NOT_LEADER)));
}

#[test]
fn a_read_without_a_confirmation_is_refused() {
    let mut node = TestNode::leading(Options::default());
    node.ask(1, Ask::Read(get("k")));
    node.emit(Output::Unreadable { read: 1, why: Refusal::NotLeader(Some(NodeId(2))) });
    assert_eq!(node.answers(), [(1, Reply::NotLeader { leader: Some(NodeId(2)) })]);

    node.ask(2, Ask::Read(get("k")));
    node.ask(3, Ask::Read(get("k")));
    node.emit(Output::Follows { leader: None });
    assert_eq!(node.answers(), [(2, NOT_LEADER), (3, NOT_LEADER)]);
    node.emit(Output::Readable(2));
    assert_eq!(node.answers(), []);
}

#[test]
fn stale_reads_and_the_status_need_no_leader() {
    let mut node = TestNode::new(Options::default());
    node.choose(Entry::Command(Batch::of(&[Command::Open { nonce: 0 }, command(0, put("k", "v"))])));
    node.emit(Output::Follows { leader: Some(NodeId(2)) });
    node.heartbeat(2);
    node.ask(1, Ask::ReadStale(get("k")));
    node.ask(2, Ask::Status);
    let [(1, read), (2, Reply::Status(status))] = &node.answers()[..] else { panic!("expected two answers") };
    assert_eq!(*read, found(Some("v")));
    let Status { leader, leads, applied, digest, keys, bytes, sessions, .. } = *status;
    assert_eq!((leader, leads, applied), (Some(NodeId(2)), false, Slot(1)));
    assert_eq!((digest, keys, bytes, sessions), (node.service.machine().digest(), 1, 2, 1));
    assert_eq!(status.ballot.map(|ballot| ballot.node), Some(NodeId(2)));
}

#[test]
fn a_snapshot_replaces_a_log_that_has_grown() {
    let mut node = TestNode::leading(Options { compact_after: 1_000, ..Options::default() });
    let mut snapshots = Vec::new();
    for sequence in 0..40 {
        let operation = put(&sequence.to_string(), &"v".repeat(100));
        node.choose(Entry::Command(Batch::of(&[command(sequence, operation)])));
        for request in node.asked() {
            let Request::Compact { upto, state } = request else { panic!("expected only snapshots") };
            assert_eq!(upto, node.service.machine().applied());
            snapshots.push((sequence, state));
        }
    }
    let (first, state) = &snapshots[0];
    assert_eq!(*first, 7, "eight batches of 131 bytes are more than 1,000");
    let [_, (second, _)] = &snapshots[..] else { panic!("{} snapshots", snapshots.len()) };
    let due = 4 * state.len() as u64;
    assert!((due..due + 131).contains(&((second - first) * 131)), "the next one waits for four times this size");

    // Another node installs the snapshot, which contains the answers to the clients.
    let mut other = TestNode::new(Options::default());
    let upto = Slot(9);
    other.emit(Output::Installed { upto, state: state.clone() });
    assert_eq!((other.service.machine().applied(), other.service.machine().keys()), (upto, 8));
    other.emit(Output::Leads { ballot: BALLOT });
    let retried = command(0, put("0", &"v".repeat(100)));
    other.execute(1, retried.clone());
    other.choose(Entry::Command(Batch::of(&[retried])));
    let done = Reply::Done(Outcome::Wrote(Written::Put { existed: false }));
    assert_eq!(other.answers(), [(1, done)], "the same answer as the first time");
}

#[test]
fn a_state_that_has_shrunk_gets_a_snapshot_without_further_writes_unless_the_run_is_old() {
    for (tuning, is_expected) in [(Tuning::SHIPPED, true), (Tuning::named(&["short_waits", "measured"]), false)] {
        let mut node = TestNode::leading(Options::default());
        node.service = node.service.tuned(tuning);
        let value = "v".repeat(100_000);
        let puts = (0..40).map(|key| put(&key.to_string(), &value));
        let deletions = (0..11).map(|key| Operation::Delete { key: bytes(&key.to_string()) });
        for (sequence, operation) in (0..).zip(puts.chain(deletions)) {
            node.choose(Entry::Command(Batch::of(&[command(sequence, operation)])));
        }
        assert!(node.asked().is_empty(), "one step writes only a piece");
        (0..10).for_each(|_| node.step(Event::Timeout(Timer::Heartbeat)));
        let is_short =
            |request: &Request<Batch>| matches!(request, Request::Compact { state, .. } if state.len() < 3_100_000);
        assert_eq!(node.asked().iter().map(is_short).collect::<Vec<_>>(), Vec::from_iter(is_expected.then_some(true)));
        assert_eq!(node.service.times_shrunk(), u64::from(is_expected));
    }
}

#[test]
fn a_snapshot_can_be_requested_before_the_log_has_grown() {
    let mut node = TestNode::leading(Options::default());
    node.step(Event::Request(paxos_kv::Request::Snapshot));
    assert!(node.asked().is_empty(), "the next batch begins the snapshot");
    node.choose(Entry::Command(Batch::of(&[command(0, put("k", "v"))])));
    assert!(matches!(node.asked()[..], [Request::Compact { upto: Slot(2), .. }]));
}

#[test]
#[should_panic(expected = "cannot restore the snapshot up to s9: not a snapshot")]
fn a_node_stops_if_a_snapshot_is_damaged() {
    TestNode::new(Options::default()).emit(Output::Installed { upto: Slot(9), state: bytes("nonsense") });
}

/// Two clients open sessions at two nodes that both believe that they lead. Each client must get its own session. In a
/// shared session, the store would take an operation of one client for a repeated operation of the other.
#[test]
fn two_clients_never_get_the_same_session() {
    let open = |nonce| Batch::of(&[Command::Open { nonce }]);
    let mut node = TestNode::leading(Options::default());
    node.execute(1, Command::Open { nonce: 1 });
    node.emit(Output::Follows { leader: Some(NodeId(2)) });
    node.choose(Entry::Command(open(2)));
    assert_eq!(node.answers(), []);
    node.choose(Entry::Command(open(1)));
    let [(1, Reply::Done(Outcome::Opened(session)))] = node.answers()[..] else { panic!("expected one answer") };
    assert_eq!(session.0, 3, "session 1 was open before, and session 2 belongs to the other client");
}

#[test]
fn commands_that_arrive_together_share_a_batch() {
    use paxos_process::{Event, Process as _};

    let mut node = TestNode::leading(Options::default());
    let commands = [1, 2, 3].map(|nonce| Command::Open { nonce });
    let asks = commands.clone().map(|command| Event::Request(paxos_kv::Request::client(0, Ask::Execute(command))));
    node.service.step_all(asks, &mut node.out);
    assert_eq!(node.proposed(), [Batch::of(&commands)]);
}
