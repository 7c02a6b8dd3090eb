//! Tests the service on a mock replica: the requests that it makes to the log, and its responses to clients.
//!
//! Each client request has a *token*, the first argument of `execute` and `client_request`, which identifies its
//! response. The *pipeline* limits how many batches of commands a leader has in flight. Before it serves a read, a
//! leader asks the log for a *confirmation* that it still leads.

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

/// The response to an append that leaves the value with this length.
fn appended(length: u64) -> Reply {
    Reply::Done(Outcome::Wrote(Written::Appended { length }))
}

/// The response to a read that finds `value`.
fn found(value: Option<&str>) -> Reply {
    Reply::Found(Found::Value(value.map(bytes)))
}

/// The command with this sequence number in session 1, which appends one byte to the key `k`.
fn append_command(sequence: u64) -> Command {
    command(sequence, append("k", "x"))
}

const NOT_LEADER: Reply = Reply::NotLeader { leader: None };

#[test]
fn a_follower_redirects_clients_to_the_leader() {
    let mut node = TestNode::new(Options::default());
    node.execute(1, append_command(0));
    node.client_request(2, Ask::Read(get("k")));
    assert_eq!(node.take_responses(), [(1, NOT_LEADER), (2, NOT_LEADER)]);

    node.emit(Output::Follows { leader: Some(NodeId(3)) });
    node.execute(3, append_command(0));
    assert_eq!(node.take_responses(), [(3, Reply::NotLeader { leader: Some(NodeId(3)) })]);
    assert_eq!(node.take_replica_requests(), []);
}

#[test]
fn commands_join_the_next_batch_while_the_pipeline_is_full() {
    let mut node = TestNode::leader(Options { pipeline: 2, batch_commands: 3, ..Options::default() });
    for sequence in 0..7 {
        node.execute(100 + sequence, append_command(sequence));
    }
    let first_batches = node.take_proposals();
    assert_eq!(
        first_batches,
        [Batch::of(&[append_command(0)]), Batch::of(&[append_command(1)])],
        "the pipeline has room for two batches"
    );
    assert_eq!(node.take_responses(), []);

    node.choose(Entry::Command(first_batches[0].clone()));
    assert_eq!(node.take_responses(), [(100, appended(1))]);
    assert_eq!(
        node.take_proposals(),
        [Batch::of(&[append_command(2), append_command(3), append_command(4)])],
        "a batch has at most three commands"
    );

    node.choose(Entry::Command(first_batches[1].clone()));
    assert_eq!(node.take_responses(), [(101, appended(2))]);
    assert_eq!(node.take_proposals(), [Batch::of(&[append_command(5), append_command(6)])]);

    node.choose(Entry::Command(Batch::of(&[append_command(2), append_command(3), append_command(4)])));
    assert_eq!(node.take_responses(), [(102, appended(3)), (103, appended(4)), (104, appended(5))]);
    assert_eq!(node.take_replica_requests(), [], "no command waits");
}

#[test]
fn batch_size_and_queue_size_are_limited() {
    let options = Options { pipeline: 1, batch_bytes: 1_000, queue_bytes: 2_000, ..Options::default() };
    let mut node = TestNode::leader(options);
    let large_put = |sequence| command(sequence, put("k", &"v".repeat(400)));

    for sequence in 0..7 {
        node.execute(sequence, large_put(sequence));
    }
    assert_eq!(node.take_responses(), [(5, Reply::Busy), (6, Reply::Busy)]);

    let mut batch_sizes = Vec::new();
    for _ in 0..3 {
        let [batch] = &node.take_proposals()[..] else { panic!("expected one batch") };
        batch_sizes.push(batch.commands().count());
        node.choose(Entry::Command(batch.clone()));
    }
    assert_eq!(batch_sizes, [1, 2, 2]);
    assert_eq!(node.take_responses().len(), 5);

    node.execute(8, large_put(8));
    assert_eq!(node.take_proposals().len(), 1, "there is room again");
}

#[test]
fn an_oversized_command_is_not_proposed() {
    let mut node = TestNode::leader(Options::default());
    let key = Bytes::from(vec![0; MAX_KEY + 1]);

    node.execute(1, command(0, Operation::Delete { key: key.clone() }));
    node.client_request(2, Ask::Read(Query::Get { key: key.clone() }));
    node.client_request(3, Ask::ReadStale(Query::Get { key }));

    let failed = Reply::Failed(Failure::KeyTooLong);
    assert_eq!(node.take_responses(), [(1, failed.clone()), (2, failed.clone()), (3, failed)]);
    assert_eq!(node.take_replica_requests(), []);
}

#[test]
fn a_deposed_leader_reports_the_outcomes_of_its_commands() {
    let mut node = TestNode::leader(Options { pipeline: 2, ..Options::default() });
    for sequence in 0..4 {
        node.execute(sequence, append_command(sequence));
    }
    let proposed_batches = node.take_proposals();

    node.emit(Output::Follows { leader: None });
    assert_eq!(node.take_responses(), [(2, NOT_LEADER), (3, NOT_LEADER)], "these were not proposed");
    node.execute(4, append_command(4));
    node.client_request(5, Ask::Read(get("k")));
    assert_eq!(node.take_responses(), [(4, NOT_LEADER), (5, NOT_LEADER)]);
    assert_eq!(node.take_replica_requests(), [], "later commands are not proposed either");

    // Under the new leader, a batch from another node is chosen, followed by one of this node's two batches.
    node.emit(Output::Follows { leader: Some(NodeId(2)) });
    node.heartbeat(2);
    node.choose(Entry::Command(Batch::of(&[append_command(9)])));
    assert_eq!(node.take_responses(), [], "a batch of another node answers no client of this node");
    node.choose(Entry::Command(proposed_batches[1].clone()));
    assert_eq!(node.take_responses(), [(1, appended(2))]);

    // The other batch still isn't chosen after many heartbeats, so its outcome is reported as unknown.
    let mut heartbeats = 1;
    while node.service.status().under_way > 0 {
        assert_eq!(node.take_responses(), []);
        node.heartbeat(2);
        heartbeats += 1;
        assert!(heartbeats < 20, "the command never gets an answer");
    }
    assert_eq!(node.take_responses(), [(0, Reply::Unknown)]);
    assert!(heartbeats > 1, "one heartbeat is too early");

    node.choose(Entry::Command(proposed_batches[0].clone()));
    assert_eq!(node.take_responses(), [], "a request is answered once");
}

#[test]
fn the_outcome_becomes_unknown_after_a_while_without_a_leader() {
    let mut node = TestNode::leader(Options::default());
    node.execute(1, append_command(0));
    node.step(Event::Timeout(Timer::Heartbeat));
    for _ in 0..20 {
        node.heartbeat(2);
    }
    assert_eq!(node.take_responses(), [], "a leader waits for its batch");

    node.emit(Output::Follows { leader: None });
    for _ in 0..20 {
        node.step(Event::Timeout(Timer::Election));
    }
    assert_eq!(node.take_responses(), [(1, Reply::Unknown)]);
}

#[test]
fn a_rejection_by_the_log_is_passed_on_to_the_client() {
    let mut node = TestNode::leader(Options { pipeline: 1, ..Options::default() });
    for (token, reason, reply) in [
        (1, Refusal::Busy, Reply::Busy),
        (2, Refusal::NotLeader(Some(NodeId(2))), Reply::NotLeader { leader: Some(NodeId(2)) }),
    ] {
        node.execute(token, append_command(token));
        let [batch] = &node.take_proposals()[..] else { panic!("expected one proposal") };
        node.emit(Output::Refused { value: batch.clone(), why: reason });
        assert_eq!(node.take_responses(), [(token, reply)]);
    }
}

/// A re-elected leader must have its whole pipeline available, even if clients retry their commands. The new batches
/// are then identical to the ones that it proposed before it was deposed.
#[test]
fn batches_from_an_earlier_leadership_do_not_occupy_the_pipeline() {
    let mut node = TestNode::leader(Options::default());
    let pipeline_depth = Options::default().pipeline as u64;
    for sequence in 0..pipeline_depth {
        node.execute(sequence, append_command(sequence));
    }
    assert_eq!(node.take_proposals().len() as u64, pipeline_depth);

    // The node is deposed and re-elected, and the clients retry with new tokens.
    node.emit(Output::Follows { leader: None });
    node.emit(Output::Leads { ballot: BALLOT });
    for sequence in 0..pipeline_depth {
        node.execute(10 + sequence, append_command(sequence));
    }
    let retried_batches = node.take_proposals();
    assert_eq!(retried_batches.len() as u64, pipeline_depth);

    for batch in retried_batches {
        node.choose(Entry::Command(batch));
    }
    let expected: Vec<_> = (0..pipeline_depth).map(|sequence| (10 + sequence, appended(sequence + 1))).collect();
    assert_eq!(node.take_responses(), expected, "the newest requests get the answers");

    for index in 0..pipeline_depth {
        node.execute(20 + index, append_command(pipeline_depth + index));
    }
    assert_eq!(node.take_proposals().len() as u64, pipeline_depth, "all places are free");

    // One of the old batches is chosen too, but isn't executed again. The outcome of the other old batches is unknown.
    node.execute(30, append_command(2 * pipeline_depth));
    node.choose(Entry::Command(Batch::of(&[append_command(2)])));
    assert_eq!(node.take_responses(), [(2, appended(3))]);
    assert_eq!(node.take_proposals(), [], "an old batch frees no place in the pipeline");
    for _ in 0..20 {
        node.heartbeat(1);
    }
    assert_eq!(node.take_responses(), [0, 1, 3].map(|token| (token, Reply::Unknown)));
    assert_eq!(node.service.status().under_way, pipeline_depth);
}

#[test]
fn a_rejection_applies_to_the_newest_of_identical_batches() {
    let mut node = TestNode::leader(Options::default());
    node.execute(1, append_command(0));
    node.emit(Output::Follows { leader: None });
    node.emit(Output::Leads { ballot: BALLOT });
    node.execute(2, append_command(0));
    let [first, second] = &node.take_proposals()[..] else { panic!("expected two proposals") };
    assert_eq!(first, second);

    node.emit(Output::Refused { value: second.clone(), why: Refusal::Busy });
    assert_eq!(node.take_responses(), [(2, Reply::Busy)], "the first batch may still be chosen");

    node.choose(Entry::Command(first.clone()));
    assert_eq!(node.take_responses(), [(1, appended(1))]);
}

#[test]
fn reads_share_a_confirmation_requested_after_they_arrived() {
    let mut node = TestNode::leader(Options::default());
    node.client_request(1, Ask::Read(get("k")));
    assert_eq!(node.take_replica_requests(), [Request::Read(1)]);
    node.client_request(2, Ask::Read(get("k")));
    node.client_request(3, Ask::Read(get("k")));
    assert_eq!(
        (node.take_replica_requests(), node.take_responses()),
        (vec![], vec![]),
        "one confirmation is in progress"
    );

    node.choose(Entry::Command(Batch::of(&[command(0, put("k", "v"))])));
    node.emit(Output::Readable(1));
    assert_eq!(node.take_responses(), [(1, found(Some("v")))], "the later reads wait for the next confirmation");
    assert_eq!(node.take_replica_requests(), [Request::Read(2)]);

    node.emit(Output::Readable(1));
    assert_eq!(node.take_responses(), [], "a confirmation is used once");

    node.emit(Output::Readable(2));
    assert_eq!(node.take_responses(), [(2, found(Some("v"))), (3, found(Some("v")))]);
    assert_eq!(node.take_replica_requests(), []);
}

#[test]
fn overlapping_confirmations_are_limited_and_serve_only_their_own_reads() {
    let mut node = TestNode::leader(Options { pipeline: 2, ..Options::default() });
    node.service = node.service.tuned(Tuning::named(&["short_waits"]));

    for token in 1..=4 {
        node.client_request(token, Ask::Read(get("k")));
    }
    assert_eq!(node.take_replica_requests(), [Request::Read(1), Request::Read(2)]);

    node.emit(Output::Readable(2));
    assert_eq!((node.take_responses(), node.take_replica_requests()), (vec![(2, found(None))], vec![Request::Read(3)]));

    node.client_request(5, Ask::Read(get("k")));
    node.emit(Output::Follows { leader: None });
    assert_eq!(node.take_responses(), [1, 3, 4, 5].map(|token| (token, NOT_LEADER)));
}

#[test]
fn a_read_is_rejected_if_leadership_is_not_confirmed() {
    let mut node = TestNode::leader(Options::default());
    node.client_request(1, Ask::Read(get("k")));
    node.emit(Output::Unreadable { read: 1, why: Refusal::NotLeader(Some(NodeId(2))) });
    assert_eq!(node.take_responses(), [(1, Reply::NotLeader { leader: Some(NodeId(2)) })]);

    node.client_request(2, Ask::Read(get("k")));
    node.client_request(3, Ask::Read(get("k")));
    node.emit(Output::Follows { leader: None });
    assert_eq!(node.take_responses(), [(2, NOT_LEADER), (3, NOT_LEADER)]);
    node.emit(Output::Readable(2));
    assert_eq!(node.take_responses(), []);
}

#[test]
fn a_follower_serves_stale_reads_and_status_requests() {
    let mut node = TestNode::new(Options::default());
    node.choose(Entry::Command(Batch::of(&[Command::Open { nonce: 0 }, command(0, put("k", "v"))])));
    node.emit(Output::Follows { leader: Some(NodeId(2)) });
    node.heartbeat(2);

    node.client_request(1, Ask::ReadStale(get("k")));
    node.client_request(2, Ask::Status);
    let [(1, read), (2, Reply::Status(status))] = &node.take_responses()[..] else { panic!("expected two answers") };
    assert_eq!(*read, found(Some("v")));

    let Status { leader, leads, applied, digest, keys, bytes, sessions, .. } = *status;
    assert_eq!((leader, leads, applied), (Some(NodeId(2)), false, Slot(1)));
    assert_eq!((digest, keys, bytes, sessions), (node.service.machine().digest(), 1, 2, 1));
    assert_eq!(status.ballot.map(|ballot| ballot.node), Some(NodeId(2)));
}

#[test]
fn a_growing_log_is_compacted_into_snapshots() {
    let mut node = TestNode::leader(Options { compact_after: 1_000, ..Options::default() });
    let mut snapshots = Vec::new();
    for sequence in 0..40 {
        let operation = put(&sequence.to_string(), &"v".repeat(100));
        node.choose(Entry::Command(Batch::of(&[command(sequence, operation)])));
        for request in node.take_replica_requests() {
            let Request::Compact { upto, state } = request else { panic!("expected only snapshots") };
            assert_eq!(upto, node.service.machine().applied());
            snapshots.push((sequence, state));
        }
    }

    // The first snapshot is due after `compact_after` bytes, and the second after four times the size of the first.
    let (first_sequence, state) = &snapshots[0];
    assert_eq!(*first_sequence, 7, "eight batches of 131 bytes are more than 1,000");
    let [_, (second_sequence, _)] = &snapshots[..] else { panic!("{} snapshots", snapshots.len()) };
    let threshold_bytes = 4 * state.len() as u64;
    let batch_bytes = 131;
    let bytes_between_snapshots = (second_sequence - first_sequence) * batch_bytes;
    assert!(
        (threshold_bytes..threshold_bytes + batch_bytes).contains(&bytes_between_snapshots),
        "the next one waits for four times this size"
    );

    // Another node installs the snapshot, which includes the stored responses to clients.
    let mut other_node = TestNode::new(Options::default());
    let upto = Slot(9);
    other_node.emit(Output::Installed { upto, state: state.clone() });
    assert_eq!((other_node.service.machine().applied(), other_node.service.machine().keys()), (upto, 8));

    other_node.emit(Output::Leads { ballot: BALLOT });
    let retried = command(0, put("0", &"v".repeat(100)));
    other_node.execute(1, retried.clone());
    other_node.choose(Entry::Command(Batch::of(&[retried])));
    let original_response = Reply::Done(Outcome::Wrote(Written::Put { existed: false }));
    assert_eq!(other_node.take_responses(), [(1, original_response)], "the same answer as the first time");
}

/// The node takes this snapshot only if the `shrinking` tuning option is enabled.
#[test]
fn a_state_that_has_shrunk_is_snapshotted_without_further_writes() {
    for (tuning, expects_snapshot) in [(Tuning::SHIPPED, true), (Tuning::named(&["short_waits", "measured"]), false)] {
        let mut node = TestNode::leader(Options::default());
        node.service = node.service.tuned(tuning);

        // Write 4 MB, then delete a little over a quarter of it.
        let value = "v".repeat(100_000);
        let puts = (0..40).map(|key| put(&key.to_string(), &value));
        let deletions = (0..11).map(|key| Operation::Delete { key: bytes(&key.to_string()) });
        for (sequence, operation) in (0..).zip(puts.chain(deletions)) {
            node.choose(Entry::Command(Batch::of(&[command(sequence, operation)])));
        }
        assert!(node.take_replica_requests().is_empty(), "one step writes only a piece");

        // Without writes, heartbeats must drive the snapshot to completion.
        for _ in 0..10 {
            node.step(Event::Timeout(Timer::Heartbeat));
        }

        let is_small_snapshot =
            |request: &Request<Batch>| matches!(request, Request::Compact { state, .. } if state.len() < 3_100_000);
        let requests = node.take_replica_requests();
        assert_eq!(requests.len(), usize::from(expects_snapshot));
        assert!(requests.iter().all(is_small_snapshot));
        assert_eq!(node.service.shrink_count(), u64::from(expects_snapshot));
    }
}

#[test]
fn a_snapshot_can_be_requested_before_the_log_has_grown() {
    let mut node = TestNode::leader(Options::default());
    node.step(Event::Request(paxos_kv::Request::Snapshot));
    assert!(node.take_replica_requests().is_empty(), "the next batch begins the snapshot");

    node.choose(Entry::Command(Batch::of(&[command(0, put("k", "v"))])));
    assert!(matches!(node.take_replica_requests()[..], [Request::Compact { upto: Slot(2), .. }]));
}

#[test]
#[should_panic(expected = "cannot restore the snapshot up to s9: not a snapshot")]
fn a_node_stops_if_a_snapshot_is_damaged() {
    TestNode::new(Options::default()).emit(Output::Installed { upto: Slot(9), state: bytes("nonsense") });
}

/// Two clients open sessions at two nodes that both believe they are the leader. Each client must get its own session.
/// If they shared one, the store would mistake one client's operation for a duplicate of the other's.
#[test]
fn two_clients_never_get_the_same_session() {
    let open_batch = |nonce| Batch::of(&[Command::Open { nonce }]);
    let mut node = TestNode::leader(Options::default());
    node.execute(1, Command::Open { nonce: 1 });

    node.emit(Output::Follows { leader: Some(NodeId(2)) });
    node.choose(Entry::Command(open_batch(2)));
    assert_eq!(node.take_responses(), []);

    node.choose(Entry::Command(open_batch(1)));
    let [(1, Reply::Done(Outcome::Opened(session)))] = node.take_responses()[..] else { panic!("expected one answer") };
    assert_eq!(session.0, 3, "session 1 was open before, and session 2 belongs to the other client");
}

#[test]
fn commands_that_arrive_together_share_a_batch() {
    use paxos_process::{Event, Process as _};

    let mut node = TestNode::leader(Options::default());
    let commands = [1, 2, 3].map(|nonce| Command::Open { nonce });
    let events = commands.clone().map(|command| Event::Request(paxos_kv::Request::client(0, Ask::Execute(command))));

    node.service.step_all(events, &mut node.out);
    assert_eq!(node.take_proposals(), [Batch::of(&commands)]);
}
