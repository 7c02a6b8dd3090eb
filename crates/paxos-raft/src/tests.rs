//! Tests that can't be written as scripts (the text files in `tests/scripts`), such as those for the cost of an
//! election, for every way in which two logs can differ, and for large snapshots. Most of them run on a `World`, which
//! is a simulated cluster.

mod batching;
mod early_replies;
mod log_repair;

use alloc::{collections::BTreeSet, string::ToString, vec, vec::Vec};

use paxos_messages::{
    Slot, Tunable as _, Tuning,
    multi::{Entry, MAX_PART_BYTES, PARTS_PER_FETCH, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, Disk, Happening, Invariant, Loopback, Setting, World};

use crate::{Effects, Event, Message, Options, Position, Record, Replica, Term};

/// The initial leader, n1.
const LEADER: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);

fn majority(node_count: u8) -> Quorums {
    Quorums::majority(NodeSet::first(node_count)).unwrap()
}

/// Creates a cluster in which n1 has been elected and all disks sync immediately.
fn cluster_with_leader(quorums: Quorums, options: Options) -> World<Replica<u64>> {
    let setting = Setting { quorums, disk: Disk::AtOnce, loopback: Loopback::AtOnce };
    let mut world = World::new(setting, |id| Replica::new(id, quorums, options).tuned(Tuning::NONE));

    submit(&mut world, LEADER, Request::Campaign);
    assert!(world.process(LEADER).serves());
    world
}

/// Delivers messages until none are left, and then checks the invariants.
fn deliver_all(world: &mut World<Replica<u64>>) {
    world.stabilize(&mut ());
    assert_eq!(world.violated(&Invariant::ALL), None);
}

/// Submits a request to a node and delivers all resulting messages.
fn submit(world: &mut World<Replica<u64>>, id: NodeId, request: Request<u64>) {
    world.apply(&Choice::Request(id, request), &mut ());
    deliver_all(world);
}

/// Fires a node's timer and delivers all resulting messages.
fn fire_timer(world: &mut World<Replica<u64>>, id: NodeId, timer: Timer) {
    world.apply(&Choice::Fire(id, timer), &mut ());
    deliver_all(world);
}

/// Cuts every link to and from `nodes`, and restores all other links.
fn isolate(world: &mut World<Replica<u64>>, nodes: NodeSet) {
    world.set_links(|from, to| !nodes.contains(from) && !nodes.contains(to));
}

/// An election takes 2(N-1) messages however long the log is, because votes don't report any entries.
#[test]
fn election_cost_is_independent_of_log_length() {
    for command_count in [0, 5, 50] {
        let mut world = cluster_with_leader(majority(5), Options::default());
        for command in 0..command_count {
            submit(&mut world, LEADER, Request::Propose(command));
        }
        fire_timer(&mut world, LEADER, Timer::Heartbeat);

        let mut election_messages = 0;
        let mut count_messages = |happening: Happening<'_, Replica<u64>>| {
            let Happening::Sent(packet) = happening else { return };
            let is_election_message = matches!(packet.message, Message::RequestVote { .. } | Message::Vote { .. });
            election_messages += usize::from(is_election_message && packet.from != packet.to);
        };
        world.apply(&Choice::Request(N2, Request::Campaign), &mut count_messages);
        world.stabilize(&mut count_messages);

        assert_eq!((election_messages, world.process(N2).serves()), (8, true));
    }
}

#[test]
fn committing_requires_a_phase2_quorum() {
    let grid = Quorums::grid(NodeSet::first(4), 2).unwrap();
    for quorums in [majority(3), majority(4), Quorums::flexible(NodeSet::first(5), 4, 2).unwrap(), grid] {
        for reachable in quorums.members().subsets().filter(|nodes| nodes.contains(LEADER)) {
            let mut world = cluster_with_leader(quorums, Options::default());
            isolate(&mut world, quorums.members().difference(reachable));

            submit(&mut world, LEADER, Request::Propose(7));
            let is_committed = world.process(LEADER).chosen() == Slot(2); // the leader's no-op and the command
            assert_eq!(is_committed, quorums.is_phase2(reachable), "{quorums} of {reachable}");
        }
    }
}

/// A large snapshot must arrive in full even if every third part is lost once. The transfer must resume where it
/// stopped.
#[test]
fn a_large_snapshot_is_transferred_despite_lost_parts() {
    // n3 misses a command, and the other nodes then replace their logs with a snapshot.
    let mut world = cluster_with_leader(majority(3), Options { retain: 0, ..Options::default() });
    isolate(&mut world, NodeSet::only(N3));
    submit(&mut world, LEADER, Request::Propose(1));
    fire_timer(&mut world, LEADER, Timer::Heartbeat);

    // The snapshot fills more than two pages of `PARTS_PER_FETCH` parts each, and ends with a short part.
    let full_parts = 2 * PARTS_PER_FETCH + 3;
    let state: Vec<u8> = (0..MAX_PART_BYTES * full_parts + 5).map(|offset| (offset / MAX_PART_BYTES) as u8).collect();
    for id in [LEADER, N2] {
        submit(&mut world, id, Request::Compact { upto: Slot(2), state: state.clone().into() });
    }

    // Reconnect n3, and drop every third part the first time it is sent.
    isolate(&mut world, NodeSet::EMPTY);
    let mut lost_offsets = BTreeSet::new();
    let mut rounds = 0;
    while world.process(N3).chosen() < Slot(2) {
        rounds += 1;
        assert!(rounds < 50, "the transfer makes no progress: {:?}", world.process(N3).log().partial());
        world.apply(&Choice::Fire(LEADER, Timer::Heartbeat), &mut ());
        while let Some(packet) = world.network().first() {
            let is_lost = matches!(&packet.message, Message::InstallSnapshot { part, .. }
                if (part.offset / MAX_PART_BYTES as u64).is_multiple_of(3) && lost_offsets.insert(part.offset));
            let choice = if is_lost { Choice::Drop(0) } else { Choice::Deliver(0) };
            world.apply(&choice, &mut ());
        }
    }

    assert_eq!(lost_offsets.len(), (full_parts + 1).div_ceil(3), "each lost part was sent again");
    let follower = world.process(N3);
    assert_eq!((follower.chosen(), follower.log().first()), (Slot(2), Slot(2)));

    // Normal replication continues after the snapshot.
    fire_timer(&mut world, LEADER, Timer::Heartbeat);
    submit(&mut world, LEADER, Request::Propose(2));
    fire_timer(&mut world, LEADER, Timer::Heartbeat);
    assert_eq!(world.process(N3).chosen(), Slot(3));
}

/// A node with leases must take over immediately, even from a leader without leases, which keeps sending heartbeats.
#[test]
fn leases_do_not_delay_a_leadership_transfer() {
    for nodes_with_leases in [NodeSet::first(3), NodeSet::only(N2)] {
        let quorums = majority(3);
        let options = Options::default();
        let setting = Setting { quorums, disk: Disk::AtOnce, loopback: Loopback::AtOnce };
        let mut world = World::new(setting, |id| {
            Replica::new(id, quorums, options).tuned(Tuning::NONE).leased(nodes_with_leases.contains(id))
        });

        // After it starts, a node with leases doesn't vote until this timer has fired.
        for id in nodes_with_leases {
            fire_timer(&mut world, id, Timer::Suspicion);
        }
        submit(&mut world, LEADER, Request::Campaign);
        fire_timer(&mut world, LEADER, Timer::Heartbeat);

        submit(&mut world, LEADER, Request::Transfer(N2));
        assert!(world.process(N2).serves(), "{nodes_with_leases}");
    }
}

/// The *constrained election* scenario (OmniPaxos, EuroSys 2023, §2): only n3 is connected to a quorum, but its log is
/// too short. Multi-Paxos would elect n3, which would then learn the missing values. In Raft, the nodes that have the
/// whole log won't vote for n3 and can't reach anyone else, so no leader is elected.
#[test]
fn a_node_with_a_short_log_cannot_lead() {
    let all_nodes = NodeSet::first(5);
    let mut world = cluster_with_leader(majority(5), Options::default());
    isolate(&mut world, NodeSet::only(N3));
    submit(&mut world, LEADER, Request::Propose(1));
    world.set_links(|from, to| from == N3 || to == N3);

    for round in 0..5 {
        for id in all_nodes.without(N3) {
            fire_timer(&mut world, id, Timer::Election); // a leader without a quorum steps down
        }
        submit(&mut world, N3, Request::Campaign);
        assert!(round == 0 || all_nodes.iter().all(|id| world.process(id).leads().is_none()), "no node leads");
    }

    // Restore the link between n1 and n2. Now n2, which has the whole log, is connected to a quorum too.
    world.set_links(|from, to| from == N3 || to == N3 || [(LEADER, N2), (N2, LEADER)].contains(&(from, to)));
    submit(&mut world, N2, Request::Campaign);
    assert!(world.process(N2).serves());
}

/// The scripts cover the text format of all other messages.
#[test]
fn received_is_displayed_with_its_byte_count() {
    let received = Message::<char>::Received { term: Term(2), upto: Slot(3), bytes: 2 };
    assert_eq!(received.to_string(), "Received t2 2 bytes of the snapshot to s3");
}
