//! Tests the CASPaxos store's responses to clients and the number of messages that it sends. `paxos-models` covers
//! faults, by simulating the store.

use alloc::vec::Vec;

use paxos_kv::{
    Ask, Command, Failure, MAX_KEY, MAX_VALUE, Operation, Options, Outcome, Output, Query, Reply, Request, SessionId,
    Tunable as _, Tuning, Written,
};
use paxos_messages::Bytes;
use paxos_process::{Effects, Event, NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, Disk, Happening, Loopback, Setting, World};

use crate::{Key, Registers};

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);

fn three_node_cluster() -> World<Registers> {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let setting = Setting { quorums, disk: Disk::AtOnce, loopback: Loopback::AtOnce };
    World::new(setting, |id| Registers::new(id, quorums))
}

/// Sends all requests to node `id` at once, then delivers all messages. Returns the responses in request order, and the
/// number of messages sent between nodes.
fn send_requests(world: &mut World<Registers>, id: NodeId, requests: Vec<Ask>) -> (Vec<Reply>, usize) {
    let mut responses = Vec::new();
    let mut message_count = 0;
    let mut observer = |happening: Happening<'_, Registers>| match happening {
        Happening::Told(_, Output::Answer { token, reply }) => responses.push((*token, reply.clone())),
        Happening::Sent(packet) if packet.from != packet.to => message_count += 1,
        _ => {}
    };

    for (token, request) in (0..).zip(requests) {
        world.apply(&Choice::Request(id, Request::client(token, request)), &mut observer);
    }
    world.stabilize(&mut observer);

    responses.sort_by_key(|(token, _)| *token);
    (responses.into_iter().map(|(_, reply)| reply).collect(), message_count)
}

/// The key that most tests use.
fn test_key() -> Bytes {
    b"k"[..].into()
}

/// A request that appends one byte to the test key.
fn append(session: u64, sequence: u64) -> Ask {
    let operation = Operation::Append { key: test_key(), suffix: b"x"[..].into() };
    Ask::Execute(Command::Do { session: SessionId(session), sequence, acknowledged: 0, operation })
}

/// A request that writes `value` to a key derived from `number`.
fn put(number: u64, value: &Bytes) -> Ask {
    let operation = Operation::Put { key: number.to_be_bytes()[..].into(), value: value.clone() };
    Ask::Execute(Command::Do { session: SessionId(1), sequence: number, acknowledged: 0, operation })
}

/// The response to an append that leaves the value with this length.
fn appended(length: u64) -> Reply {
    Reply::Done(Outcome::Wrote(Written::Appended { length }))
}

/// CASPaxos updates a register with one *change* at a time. The first operation starts a change, and the others must
/// wait for it and then go out together as a second change.
#[test]
fn queued_operations_are_batched_into_one_change() {
    let mut world = three_node_cluster();
    let (responses, message_count) =
        send_requests(&mut world, N1, (0..100).map(|sequence| append(1, sequence)).collect());
    assert_eq!(responses, (1..=100).map(appended).collect::<Vec<_>>());
    // A round trip to two peers takes four messages. The first change needs two round trips, and the second only one.
    assert_eq!(message_count, 8 + 4, "the first change, and the next one at the same node");
}

#[test]
fn unsupported_and_invalid_operations_are_rejected_immediately() {
    let mut world = three_node_cluster();
    let range = || Query::Range { start: test_key(), end: None, limit: 1 };
    let operation = Operation::Read(range());
    let range_as_command = Ask::Execute(Command::Do { session: SessionId(1), sequence: 0, acknowledged: 0, operation });
    let oversized_key = Ask::Read(Query::Get { key: [0; MAX_KEY + 1][..].into() });

    let (responses, message_count) = send_requests(
        &mut world,
        N1,
        [Ask::Read(range()), Ask::ReadStale(range()), range_as_command, oversized_key].into(),
    );

    let expected = [Failure::NoRanges, Failure::NoRanges, Failure::NoRanges, Failure::KeyTooLong].map(Reply::Failed);
    assert_eq!((responses, message_count), (expected.into(), 0));
}

#[test]
fn the_status_reflects_what_the_node_has_voted_for() {
    let mut world = three_node_cluster();
    send_requests(&mut world, N1, [Ask::Execute(Command::Open { nonce: 7 }), append(1, 0)].into());
    send_requests(&mut world, N1, [Ask::Read(Query::Get { key: b"absent"[..].into() })].into());

    let status = world.process(N2).status();
    assert_eq!((status.keys, status.bytes, status.sessions, status.under_way), (1, 2, 1, 0));
    assert_eq!((status.leader, status.leads), (None, false));
    // Reading the absent key has left acceptor state for it too.
    assert_eq!(world.process(N2).replica().acceptors().keys().filter(|key| **key != Key::Sessions).count(), 2);
}

/// The clients of a node that can't reach its peers keep retrying, so the node must reject new requests at some point
/// instead of queuing them all. The limits must hold for many operations on one key, for operations on many keys, and
/// for large values.
#[test]
fn a_node_without_a_quorum_rejects_requests_when_its_queue_is_full() {
    let same_key = |_: u64| append(1, 0);
    let distinct_keys = |number: u64| Ask::Read(Query::Get { key: number.to_be_bytes()[..].into() });
    let large_value: Bytes = [0; MAX_VALUE][..].into();
    let large_puts = |number: u64| put(number, &large_value);
    let max_large_puts = (Options::default().queue_bytes / MAX_VALUE) as u64;
    let max_operations = 16_384;
    let cases: [(&dyn Fn(u64) -> Ask, u64); 3] =
        [(&same_key, max_operations), (&distinct_keys, max_operations), (&large_puts, max_large_puts)];

    for (make_request, limit) in cases {
        let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
        let mut node = Registers::new(N1, quorums);
        let mut out = Effects::new();

        for token in 0..limit {
            node.step(Event::Request(Request::client(token, make_request(token))), &mut out);
        }
        assert_eq!(out.outputs, []);

        node.step(Event::Request(Request::client(limit, make_request(limit))), &mut out);
        assert_eq!(out.outputs, [Output::Answer { token: limit, reply: Reply::Busy }]);
    }
}

/// A request must free its queue capacity when it gets a response, even if the response is that its outcome is unknown.
#[test]
fn responding_to_a_request_frees_queue_capacity() {
    let large_value: Bytes = [0; MAX_VALUE][..].into();
    let twice_the_limit = 2 * (Options::default().queue_bytes / MAX_VALUE) as u64;

    let mut world = three_node_cluster();
    let expected = [Reply::Done(Outcome::Wrote(Written::Put { existed: false }))];
    for number in 0..twice_the_limit {
        let (responses, _) = send_requests(&mut world, N1, [put(number, &large_value)].into());
        assert_eq!(responses, expected);
    }

    // This node isn't an acceptor, so each of its changes ends immediately with an unknown outcome.
    let non_acceptor = NodeId(4);
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let mut node = Registers::new(non_acceptor, quorums);
    let mut out = Effects::new();
    for token in 0..twice_the_limit {
        node.step(Event::Request(Request::client(token, put(token, &large_value))), &mut out);
        assert_eq!(out.outputs.pop(), Some(Output::Answer { token, reply: Reply::Unknown }));
    }
}

#[test]
fn a_new_egalitarian_store_has_the_shipped_tuning() {
    let store = crate::Egalitarian::new(NodeId(1), Quorums::majority(NodeSet::first(3)).unwrap());
    assert_eq!(store, store.clone().tuned(Tuning::SHIPPED));
    assert_ne!(store, store.clone().tuned(Tuning::NONE));
}
