//! Tests for behaviour that the scripted runs in `tests/scripts` can't express: when a node's proposer stops, and how a
//! single log on disk restores all roles.

use alloc::{vec, vec::Vec};

use paxos_messages::{
    Ballot, Vote,
    single::{Effects, Event, Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Process, TimerOp};
use paxos_quorums::Quorums;

use crate::Replica;

const BALLOT: Ballot = Ballot { round: 1, node: NodeId(1) };

/// Node 1 of a three-node cluster.
fn new_replica() -> Replica<char> {
    Replica::new(NodeId(1), Quorums::majority(NodeSet::first(3)).unwrap())
}

/// Delivers `message` from node `from` and returns the replica's effects.
fn receive(replica: &mut Replica<char>, from: u8, message: Message<char>) -> Effects<char> {
    let mut out = Effects::new();
    replica.step(Event::Receive { from: NodeId(from), message }, &mut out);
    out
}

#[test]
fn quorum_of_votes_stops_the_proposer() {
    let mut replica = new_replica();
    replica.step(Event::Request(Request::Propose('a')), &mut Effects::new());

    // The second of three votes completes the quorum.
    assert!(receive(&mut replica, 1, Message::Accepted { ballot: BALLOT, value: 'a' }).is_empty());
    let out = receive(&mut replica, 3, Message::Accepted { ballot: BALLOT, value: 'a' });
    assert_eq!(out.outputs, [Output::Learned('a')]);
    assert_eq!(out.timers, [TimerOp::Cancel(Timer::Retry)]);
    assert_eq!(out.sends.len(), 1);

    // A late vote has no effect.
    assert!(receive(&mut replica, 2, Message::Accepted { ballot: BALLOT, value: 'a' }).is_empty());

    // The node responds to later requests with the learned value, without opening a ballot.
    let mut out = Effects::new();
    replica.step(Event::Request(Request::Propose('b')), &mut out);
    assert_eq!((out.outputs, out.records), (vec![Output::Learned('a')], vec![]));
}

#[test]
fn one_log_restores_all_roles() {
    let mut original = new_replica();
    let mut log = Vec::new();
    let mut out = Effects::new();

    // Open a ballot, promise it and vote in it, collecting the records of both roles.
    original.step(Event::Request(Request::Propose('a')), &mut out);
    log.append(&mut out.records);
    log.append(&mut receive(&mut original, 1, Message::Prepare { ballot: BALLOT }).records);
    log.append(&mut receive(&mut original, 1, Message::Accept { ballot: BALLOT, value: 'a' }).records);

    let vote = Vote { ballot: BALLOT, value: 'a' };
    assert_eq!(log, [Record::Round(BALLOT), Record::Promised(BALLOT), Record::Accepted(vote.clone())]);

    // The full log and a checkpoint must restore the same state.
    for records in [log, original.checkpoint()] {
        let mut restarted = new_replica();
        for record in records {
            restarted.replay(record);
        }

        assert_eq!(restarted.acceptor(), original.acceptor());
        assert_eq!(restarted.proposer().opened(), original.proposer().opened());
        assert_eq!(restarted.checkpoint(), original.checkpoint());
    }

    assert_eq!(
        original.checkpoint(),
        [Record::Round(BALLOT), Record::Accepted(vote)],
        "the promise is part of the vote"
    );
}

#[test]
fn a_client_outside_the_quorums_stops_once_it_has_learned_the_value() {
    let id = NodeId(10);
    let ballot = Ballot { round: 1, node: id };
    let mut client = Replica::new(id, Quorums::majority(NodeSet::first(3)).unwrap());
    client.step(Event::Request(Request::Propose('a')), &mut Effects::new());

    receive(&mut client, 1, Message::Promise { ballot, accepted: None });
    let out = receive(&mut client, 2, Message::Promise { ballot, accepted: None });
    assert_eq!(out.sends[0].message, Message::Accept { ballot, value: 'a' });
    assert_eq!(out.sends[0].to, NodeSet::first(3));

    receive(&mut client, 1, Message::Accepted { ballot, value: 'a' });
    let out = receive(&mut client, 2, Message::Accepted { ballot, value: 'a' });
    assert_eq!(out.outputs, [Output::Learned('a')]);
    assert_eq!(out.timers, [TimerOp::Cancel(Timer::Retry)]);

    // A timeout that was already on its way doesn't open another ballot.
    let mut out = Effects::new();
    client.step(Event::Timeout(Timer::Retry), &mut out);
    assert!(out.is_empty());
}
