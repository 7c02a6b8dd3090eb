//! Tests that can't be written as scripts (the text files in `tests/scripts`), such as those for quorum sizes and
//! mixed-version clusters. The tests in `paxos-models` measure the cost of a decision.

use alloc::vec;

use paxos_messages::{
    Ballot, Vote,
    single::{Effects, Event, Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Process, TimerOp};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, Disk, Invariant, Loopback, Packet, Setting, World};

use crate::Replica;

const COORDINATOR: NodeId = NodeId(1);
/// The ballot right after the fast one, in which the coordinator recovers from a collision.
const RECOVERY_BALLOT: Ballot = Ballot { round: 0, node: COORDINATOR };
const HIGHER_BALLOT: Ballot = Ballot { round: 2, node: NodeId(2) };

fn fast_quorums(node_count: u8) -> Quorums {
    Quorums::fast(NodeSet::first(node_count)).unwrap()
}

fn new_replica(id: u8) -> Replica<char> {
    Replica::new(NodeId(id), fast_quorums(3))
}

/// Creates a simulated cluster whose disks sync immediately. `loopback` determines how a node's messages to itself are
/// delivered.
fn new_world(quorums: Quorums, loopback: Loopback) -> World<Replica<char>> {
    World::new(Setting { quorums, disk: Disk::AtOnce, loopback }, |id| Replica::new(id, quorums))
}

#[test]
fn only_a_fast_quorum_decides_without_a_timeout() {
    for node_count in 1..=5 {
        let quorums = fast_quorums(node_count);
        for running_nodes in quorums.members().subsets() {
            let mut world = new_world(quorums, Loopback::AtOnce);
            for id in quorums.members().difference(running_nodes) {
                world.apply(&Choice::Crash(id), &mut ());
            }

            let Some(proposer) = running_nodes.iter().last() else { continue };
            world.apply(&Choice::Request(proposer, Request::Propose('a')), &mut ());
            world.stabilize(&mut ());

            // The proposer counts the votes and notifies the other nodes.
            let nodes_that_learned = |world: &World<Replica<char>>| {
                running_nodes.iter().filter(|id| world.process(*id).learner().learned().is_some()).collect::<NodeSet>()
            };
            let expected = if quorums.is_fast(running_nodes) { running_nodes } else { NodeSet::EMPTY };
            assert_eq!(nodes_that_learned(&world), expected, "{quorums} of {running_nodes}");

            // Without a fast quorum, the proposer has to wait for its retry timer, after which a majority is enough.
            if !quorums.is_fast(running_nodes) {
                world.apply(&Choice::Fire(proposer, Timer::Retry), &mut ());
                world.stabilize(&mut ());
                let expected = if quorums.is_phase1(running_nodes) { running_nodes } else { NodeSet::EMPTY };
                assert_eq!(nodes_that_learned(&world), expected, "{quorums} of {running_nodes}");
            }

            assert_eq!(world.violated(&Invariant::ALL), None);
        }
    }
}

/// A decision needs no timeout as long as the coordinator receives the fast votes. The test drops the copies that some
/// nodes address to the others.
#[test]
fn votes_that_reach_only_the_coordinator_need_no_timeout() {
    let quorums = fast_quorums(3);

    // Each bit of the mask marks one node whose copies are lost.
    for lossy_nodes_mask in 0..1 << 3 {
        let is_lost = |packet: &Packet<Message<char>>| {
            let is_fast_vote = matches!(packet.message, Message::Accepted { ballot: Ballot::FAST, .. });
            let is_from_lossy_node = lossy_nodes_mask & (1 << (packet.from.0 - 1)) != 0;
            is_fast_vote && packet.to != COORDINATOR && is_from_lossy_node
        };

        for proposer in quorums.members().iter() {
            let mut world = new_world(quorums, Loopback::InFlight);
            world.apply(&Choice::Request(proposer, Request::Propose('a')), &mut ());

            // Deliver the messages in order, without firing any timers.
            while let Some(packet) = world.network().first() {
                let choice = if is_lost(packet) { Choice::Drop(0) } else { Choice::Deliver(0) };
                world.apply(&choice, &mut ());
            }

            for id in quorums.members().iter() {
                assert_eq!(
                    world.process(id).learner().learned(),
                    Some(&'a'),
                    "{id}, asked {proposer}, {lossy_nodes_mask:b}"
                );
            }
        }
    }
}

/// A node can learn the value from a fast quorum of votes or from another node. Either way, its proposer stops and
/// later requests return the learned value.
#[test]
fn a_proposer_stops_when_its_node_learns_the_value() {
    let fast_quorum_of_votes = vec![Message::Accepted { ballot: Ballot::FAST, value: 'a' }; 3];
    let notification = vec![Message::Learn { value: 'a' }];

    for messages in [fast_quorum_of_votes, notification] {
        let mut node = new_replica(1);
        let mut out = Effects::new();
        node.step(Event::Request(Request::Propose('a')), &mut Effects::new());

        for (from, message) in (1..).map(NodeId).zip(messages) {
            node.step(Event::Receive { from, message }, &mut out);
        }
        assert_eq!(out.timers, [TimerOp::Cancel(Timer::Retry)]);

        out.clear();
        node.step(Event::Request(Request::Propose('b')), &mut out);
        assert_eq!((out.outputs, out.records), (vec![Output::Learned('a')], vec![]));
    }
}

#[test]
fn replaying_the_log_or_a_checkpoint_restores_all_roles() {
    let mut original = new_replica(1);
    let mut out = Effects::new();
    for message in [Message::Accept { ballot: Ballot::FAST, value: 'a' }, Message::Prepare { ballot: HIGHER_BALLOT }] {
        original.step(Event::Receive { from: NodeId(2), message }, &mut out);
    }

    let vote = Record::Accepted(Vote { ballot: Ballot::FAST, value: 'a' });
    assert_eq!(out.records, [Record::Round(RECOVERY_BALLOT), vote, Record::Promised(HIGHER_BALLOT)]);

    for records in [out.records, original.checkpoint()] {
        let mut restored = new_replica(1);
        for record in records {
            restored.replay(record);
        }

        assert_eq!((restored.acceptor(), restored.proposer().opened()), (original.acceptor(), Some(RECOVERY_BALLOT)));
        assert_eq!(restored.checkpoint(), original.checkpoint());
    }
}

#[test]
fn a_client_outside_the_quorums_stops_once_it_has_learned_the_value() {
    let mut client = new_replica(10);
    client.step(Event::Request(Request::Propose('a')), &mut Effects::new());

    let mut out = Effects::new();
    for from in NodeSet::first(3) {
        let message = Message::Accepted { ballot: Ballot::FAST, value: 'a' };
        client.step(Event::Receive { from, message }, &mut out);
    }
    assert_eq!(out.outputs, [Output::Learned('a')]);
    assert_eq!(out.timers.last(), Some(&TimerOp::Cancel(Timer::Retry)));

    // A timeout that was already on its way doesn't open a ballot.
    let mut out = Effects::new();
    client.step(Event::Timeout(Timer::Retry), &mut out);
    assert!(out.is_empty());
}
