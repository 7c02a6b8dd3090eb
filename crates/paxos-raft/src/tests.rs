//! Tests that scripts cannot express: the cost of an election, all ways in which logs can differ, and long snapshots.

mod early;
mod joined;
mod logs;

use alloc::{collections::BTreeSet, string::ToString, vec, vec::Vec};

use paxos_messages::{
    Slot,
    multi::{Entry, PART, PARTS, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, Disk, Happening, Invariant, Loopback, Setting, World};

use crate::{Effects, Event, Message, Options, Position, Record, Replica, Term};

const LEADER: NodeId = NodeId(1);
const OTHER: NodeId = NodeId(2);
const THIRD: NodeId = NodeId(3);

fn majority(count: u8) -> Quorums {
    Quorums::majority(NodeSet::first(count)).unwrap()
}

/// A world in which all disks sync at once, and node 1 leads.
fn led(quorums: Quorums, options: Options) -> World<Replica<u64>> {
    let setting = Setting { quorums, disk: Disk::AtOnce, loopback: Loopback::AtOnce };
    let mut world = World::new(setting, |id| Replica::new(id, quorums, options));
    run(&mut world, LEADER, Request::Campaign);
    assert!(world.process(LEADER).serves());
    world
}

fn settle(world: &mut World<Replica<u64>>) {
    world.stabilize(&mut ());
    assert_eq!(world.violated(&Invariant::ALL), None);
}

/// Sends a request, and delivers all messages.
fn run(world: &mut World<Replica<u64>>, id: NodeId, request: Request<u64>) {
    world.apply(&Choice::Request(id, request), &mut ());
    settle(world);
}

fn fire(world: &mut World<Replica<u64>>, id: NodeId, timer: Timer) {
    world.apply(&Choice::Fire(id, timer), &mut ());
    settle(world);
}

/// Cuts all links of these nodes, and restores all others.
fn isolate(world: &mut World<Replica<u64>>, nodes: NodeSet) {
    world.set_links(|from, to| !nodes.contains(from) && !nodes.contains(to));
}

/// An election must cost 2(N-1) messages for every length of the log, because votes report no entries.
#[test]
fn an_election_costs_the_same_for_every_log() {
    for commands in [0, 5, 50] {
        let mut world = led(majority(5), Options::default());
        for command in 0..commands {
            run(&mut world, LEADER, Request::Propose(command));
        }
        fire(&mut world, LEADER, Timer::Heartbeat);
        let mut election = 0;
        let mut watch = |happening: Happening<'_, Replica<u64>>| {
            let Happening::Sent(packet) = happening else { return };
            let elects = matches!(packet.message, Message::RequestVote { .. } | Message::Vote { .. });
            election += usize::from(elects && packet.from != packet.to);
        };
        world.apply(&Choice::Request(OTHER, Request::Campaign), &mut watch);
        world.stabilize(&mut watch);
        assert_eq!((election, world.process(OTHER).serves()), (8, true));
    }
}

#[test]
fn only_a_quorum_makes_progress() {
    let grid = Quorums::grid(NodeSet::first(4), 2).unwrap();
    for quorums in [majority(3), majority(4), Quorums::flexible(NodeSet::first(5), 4, 2).unwrap(), grid] {
        for up in quorums.members().subsets().filter(|up| up.contains(LEADER)) {
            let mut world = led(quorums, Options::default());
            isolate(&mut world, quorums.members().difference(up));
            run(&mut world, LEADER, Request::Propose(7));
            assert_eq!(world.process(LEADER).chosen() == Slot(2), quorums.is_phase2(up), "{quorums} of {up}");
        }
    }
}

/// A long snapshot must arrive completely, even if every third part is lost once. The transfer must continue where it
/// stopped.
#[test]
fn a_long_snapshot_arrives_in_parts() {
    let mut world = led(majority(3), Options { retain: 0, ..Options::default() });
    isolate(&mut world, NodeSet::only(THIRD));
    run(&mut world, LEADER, Request::Propose(1));
    fire(&mut world, LEADER, Timer::Heartbeat);
    let state: Vec<u8> = (0..PART * (2 * PARTS + 3) + 5).map(|at| (at / PART) as u8).collect();
    for id in [LEADER, OTHER] {
        run(&mut world, id, Request::Compact { upto: Slot(2), state: state.clone().into() });
    }
    isolate(&mut world, NodeSet::EMPTY);
    let (mut lost, mut rounds) = (BTreeSet::new(), 0);
    while world.process(THIRD).chosen() < Slot(2) {
        rounds += 1;
        assert!(rounds < 50, "the transfer makes no progress: {:?}", world.process(THIRD).log().partial());
        world.apply(&Choice::Fire(LEADER, Timer::Heartbeat), &mut ());
        while let Some(packet) = world.network().first() {
            let is_lost = matches!(&packet.message, Message::InstallSnapshot { part, .. }
                if (part.offset / PART as u64).is_multiple_of(3) && lost.insert(part.offset));
            world.apply(&if is_lost { Choice::Drop(0) } else { Choice::Deliver(0) }, &mut ());
        }
    }
    assert_eq!(lost.len(), (2 * PARTS + 4).div_ceil(3), "each lost part was sent again");
    let installed = world.process(THIRD);
    assert_eq!((installed.chosen(), installed.log().first()), (Slot(2), Slot(2)));
    fire(&mut world, LEADER, Timer::Heartbeat);
    run(&mut world, LEADER, Request::Propose(2));
    fire(&mut world, LEADER, Timer::Heartbeat);
    assert_eq!(world.process(THIRD).chosen(), Slot(3));
}

/// A node with leases must take over at once, also from a leader without leases, which goes on sending heartbeats.
#[test]
fn a_node_with_leases_does_not_wait_when_the_leader_hands_over() {
    for leased in [NodeSet::first(3), NodeSet::only(OTHER)] {
        let (quorums, options) = (majority(3), Options::default());
        let setting = Setting { quorums, disk: Disk::AtOnce, loopback: Loopback::AtOnce };
        let mut world = World::new(setting, |id| Replica::new(id, quorums, options).leased(leased.contains(id)));
        leased.iter().for_each(|id| fire(&mut world, id, Timer::Suspicion));
        run(&mut world, LEADER, Request::Campaign);
        fire(&mut world, LEADER, Timer::Heartbeat);
        run(&mut world, LEADER, Request::Transfer(OTHER));
        assert!(world.process(OTHER).serves(), "{leased}");
    }
}

/// *Constrained election* (OmniPaxos, EuroSys 2023, §2): only n3 is connected to a quorum, but its log is too short. In
/// Multi-Paxos, it would be elected and would then learn the rest. In Raft, the nodes with the whole log do not vote
/// for n3, and they are connected only to n3. So there is no leader.
#[test]
fn a_node_with_a_short_log_cannot_lead() {
    let all = NodeSet::first(5);
    let mut world = led(majority(5), Options::default());
    isolate(&mut world, NodeSet::only(THIRD));
    run(&mut world, LEADER, Request::Propose(1));
    world.set_links(|from, to| from == THIRD || to == THIRD);
    for round in 0..5 {
        for id in all.without(THIRD) {
            fire(&mut world, id, Timer::Election); // a leader without a quorum steps down
        }
        run(&mut world, THIRD, Request::Campaign);
        assert!(round == 0 || all.iter().all(|id| world.process(id).leads().is_none()), "no node leads");
    }
    // n2 has the log, and is now connected to a quorum too.
    world.set_links(|from, to| from == THIRD || to == THIRD || from.0 + to.0 == 3);
    run(&mut world, OTHER, Request::Campaign);
    assert!(world.process(OTHER).serves());
}

/// The scripts contain the texts of all other messages.
#[test]
fn a_node_reports_how_much_of_a_snapshot_it_has() {
    let received = Message::<char>::Received { term: Term(2), upto: Slot(3), bytes: 2 };
    assert_eq!(received.to_string(), "Received t2 2 bytes of the snapshot to s3");
}
