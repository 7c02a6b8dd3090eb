//! Tests for behaviour that scripts can't express: when a node's proposer stops, and how a single log on disk restores
//! all roles.

use alloc::{vec, vec::Vec};

use paxos_messages::{
    Ballot, Vote,
    single::{Effects, Event, Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Process, TimerOp};
use paxos_quorums::Quorums;

use crate::Replica;

const B: Ballot = Ballot { round: 1, node: NodeId(1) };

fn replica() -> Replica<char> {
    Replica::new(NodeId(1), Quorums::majority(NodeSet::first(3)).unwrap())
}

fn receive(replica: &mut Replica<char>, from: u8, message: Message<char>) -> Effects<char> {
    let mut out = Effects::new();
    replica.step(Event::Receive { from: NodeId(from), message }, &mut out);
    out
}

#[test]
fn a_quorum_of_votes_stops_the_proposer() {
    let mut replica = replica();
    replica.step(Event::Request(Request::Propose('a')), &mut Effects::new());
    assert!(receive(&mut replica, 1, Message::Accepted { ballot: B, value: 'a' }).is_empty());
    let out = receive(&mut replica, 3, Message::Accepted { ballot: B, value: 'a' });
    assert_eq!(out.outputs, [Output::Learned('a')]);
    assert_eq!(out.timers, [TimerOp::Cancel(Timer::Retry)]);
    assert_eq!(out.sends.len(), 1);
    assert!(receive(&mut replica, 2, Message::Accepted { ballot: B, value: 'a' }).is_empty());

    // The node responds to later requests with the learned value, without opening a ballot.
    let mut out = Effects::new();
    replica.step(Event::Request(Request::Propose('b')), &mut out);
    assert_eq!((out.outputs, out.records), (vec![Output::Learned('a')], vec![]));
}

#[test]
fn one_log_restores_all_roles() {
    let mut original = replica();
    let mut log = Vec::new();
    let mut out = Effects::new();
    original.step(Event::Request(Request::Propose('a')), &mut out);
    log.append(&mut out.records);
    log.append(&mut receive(&mut original, 1, Message::Prepare { ballot: B }).records);
    log.append(&mut receive(&mut original, 1, Message::Accept { ballot: B, value: 'a' }).records);
    let vote = Vote { ballot: B, value: 'a' };
    assert_eq!(log, [Record::Round(B), Record::Promised(B), Record::Accepted(vote.clone())]);

    for records in [log, original.checkpoint()] {
        let mut again = replica();
        records.into_iter().for_each(|record| again.replay(record));
        assert_eq!(again.acceptor(), original.acceptor());
        assert_eq!(again.proposer().opened(), original.proposer().opened());
        assert_eq!(again.checkpoint(), original.checkpoint());
    }
    assert_eq!(original.checkpoint(), [Record::Round(B), Record::Accepted(vote)], "the promise is part of the vote");
}
