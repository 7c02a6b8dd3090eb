//! Tests that scripts cannot express: the size of quorums, and nodes of two versions. The tests of `paxos-models`
//! measure the cost of a decision.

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
/// The ballot after the fast one.
const NEXT: Ballot = Ballot { round: 0, node: COORDINATOR };
const HIGHER: Ballot = Ballot { round: 2, node: NodeId(2) };

fn quorums(nodes: u8) -> Quorums {
    Quorums::fast(NodeSet::first(nodes)).unwrap()
}

fn replica(id: u8) -> Replica<char> {
    Replica::new(NodeId(id), quorums(3))
}

fn world(quorums: Quorums, loopback: Loopback) -> World<Replica<char>> {
    World::new(Setting { quorums, disk: Disk::AtOnce, loopback }, |id| Replica::new(id, quorums))
}

#[test]
fn only_a_fast_quorum_decides_without_a_timer() {
    for nodes in 1..=5 {
        let quorums = quorums(nodes);
        for up in quorums.members().subsets() {
            let mut world = world(quorums, Loopback::AtOnce);
            for id in quorums.members().difference(up) {
                world.apply(&Choice::Crash(id), &mut ());
            }
            let Some(last) = up.iter().last() else { continue };
            world.apply(&Choice::Request(last, Request::Propose('a')), &mut ());
            world.stabilize(&mut ());
            // The proposer counts the votes, and informs the other nodes.
            let know = |world: &World<Replica<char>>| {
                up.iter().filter(|id| world.process(*id).learner().learned().is_some()).collect::<NodeSet>()
            };
            assert_eq!(know(&world), if quorums.is_fast(up) { up } else { NodeSet::EMPTY }, "{quorums} of {up}");
            // With fewer nodes, the timer of the proposer must fire, and a majority is enough.
            if !quorums.is_fast(up) {
                world.apply(&Choice::Fire(last, Timer::Retry), &mut ());
                world.stabilize(&mut ());
                assert_eq!(know(&world), if quorums.is_phase1(up) { up } else { NodeSet::EMPTY }, "{quorums} of {up}");
            }
            assert_eq!(world.violated(&Invariant::ALL), None);
        }
    }
}

/// While nodes are updated one after the other, old and new versions must decide together without a timeout. A node of
/// an earlier version sends its vote in the fast ballot only to the coordinator. So the test drops the other votes of
/// such nodes.
#[test]
fn nodes_of_two_versions_decide_without_a_timer() {
    let quorums = quorums(3);
    for earlier in 0..1 << 3 {
        let is_lost = |packet: &Packet<Message<char>>| {
            let is_vote = matches!(packet.message, Message::Accepted { ballot: Ballot::FAST, .. });
            is_vote && packet.to != COORDINATOR && earlier >> (packet.from.0 - 1) & 1 == 1
        };
        for proposer in quorums.members().iter() {
            let mut world = world(quorums, Loopback::InFlight);
            world.apply(&Choice::Request(proposer, Request::Propose('a')), &mut ());
            while let Some(packet) = world.network().first() {
                let choice = if is_lost(packet) { Choice::Drop(0) } else { Choice::Deliver(0) };
                world.apply(&choice, &mut ());
            }
            for id in quorums.members().iter() {
                assert_eq!(world.process(id).learner().learned(), Some(&'a'), "{id}, asked {proposer}, {earlier:b}");
            }
        }
    }
}

/// A node learns the value from a fast quorum of votes, or from another node. Then its proposer stops, and later
/// requests get this value.
#[test]
fn a_proposer_stops_when_its_node_learns_the_value() {
    for messages in
        [vec![Message::Accepted { ballot: Ballot::FAST, value: 'a' }; 3], vec![Message::Learn { value: 'a' }]]
    {
        let (mut node, mut out) = (replica(1), Effects::new());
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
fn one_log_restores_all_roles() {
    let (mut original, mut out) = (replica(1), Effects::new());
    for message in [Message::Accept { ballot: Ballot::FAST, value: 'a' }, Message::Prepare { ballot: HIGHER }] {
        original.step(Event::Receive { from: NodeId(2), message }, &mut out);
    }
    let vote = Record::Accepted(Vote { ballot: Ballot::FAST, value: 'a' });
    assert_eq!(out.records, [Record::Round(NEXT), vote, Record::Promised(HIGHER)]);
    for records in [out.records, original.checkpoint()] {
        let mut again = replica(1);
        records.into_iter().for_each(|record| again.replay(record));
        assert_eq!((again.acceptor(), again.proposer().opened()), (original.acceptor(), Some(NEXT)));
        assert_eq!(again.checkpoint(), original.checkpoint());
    }
}
