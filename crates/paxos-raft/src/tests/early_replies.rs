//! Tests of early replies, with which a follower replies to heartbeats while its disk is still syncing. The simulated
//! disks sync only when a test tells them to.

use paxos_messages::multi::Output;
use paxos_sim::Packet;

use super::*;

/// Creates a cluster with early replies, in which n1 leads and every node has its first entry.
fn cluster_with_early_replies() -> World<Replica<u64>> {
    let new_replica =
        |id| Replica::new(id, majority(3), Options::default()).tuned(Tuning::NONE).with_early_answers(true);
    let mut world = World::new(Setting::new(majority(3)), new_replica);
    submit(&mut world, LEADER, Request::Campaign);
    world
}

/// Applies `choice` and delivers all resulting messages, without any further disk syncs. Returns the number of
/// confirmed reads and the nodes that sent an `Appended`.
fn apply_and_deliver(world: &mut World<Replica<u64>>, choice: &Choice<Timer, Request<u64>>) -> (usize, NodeSet) {
    let mut confirmed_reads = 0;
    let mut repliers = NodeSet::EMPTY;
    let mut observe = |happening: Happening<'_, Replica<u64>>| {
        confirmed_reads += usize::from(matches!(happening, Happening::Told(_, Output::Readable(_))));
        if let Happening::Sent(Packet { from, message: Message::Appended { .. }, .. }) = happening {
            repliers.insert(*from);
        }
    };

    world.apply(choice, &mut observe);

    // Unlike `stabilize`, this doesn't sync the disks. The assertion below checks that 100 deliveries were enough.
    for _ in 0..100 {
        _ = world.try_apply(&Choice::Deliver(0), &mut observe);
    }

    assert_eq!((world.network().len(), world.violated(&Invariant::ALL)), (0, None));
    (confirmed_reads, repliers)
}

#[test]
fn early_replies_confirm_a_read_but_commit_nothing() {
    let mut world = cluster_with_early_replies();
    apply_and_deliver(&mut world, &Choice::Request(LEADER, Request::Propose(7)));
    apply_and_deliver(&mut world, &Choice::Sync(LEADER));

    let (confirmed_reads, repliers) = apply_and_deliver(&mut world, &Choice::Request(LEADER, Request::Read(1)));
    assert_eq!((confirmed_reads, repliers), (1, NodeSet::only(N2).with(N3)));
    assert_eq!(world.process(LEADER).chosen(), Slot(1), "only the leader has the command on its disk");

    apply_and_deliver(&mut world, &Choice::Sync(N2));
    assert_eq!(world.process(LEADER).chosen(), Slot(2));
}

#[test]
fn a_follower_replies_early_only_once_its_term_is_durable() {
    let mut world = cluster_with_early_replies();

    // n2 wins an election with n1's vote, while n3 still hasn't synced the new term.
    apply_and_deliver(&mut world, &Choice::Request(N2, Request::Campaign));
    for id in [N2, LEADER] {
        apply_and_deliver(&mut world, &Choice::Sync(id));
    }
    assert!(world.process(N2).leads().is_some() && world.has_unsynced(N3));

    apply_and_deliver(&mut world, &Choice::Sync(LEADER));
    let (_, repliers) = apply_and_deliver(&mut world, &Choice::Fire(N2, Timer::Heartbeat));
    assert_eq!(repliers, NodeSet::only(LEADER));
}

/// The bookmark must not pass the leader's durable entries, because after a power cut its log wouldn't contain that
/// position.
#[test]
fn a_leaders_bookmark_waits_for_its_own_disk() {
    let mut world = cluster_with_early_replies();
    apply_and_deliver(&mut world, &Choice::Request(LEADER, Request::Propose(7)));

    // Syncs one node's disk, and returns the leader's commit index and bookmark.
    let mut sync_node = |id| {
        apply_and_deliver(&mut world, &Choice::Sync(id));
        let leader = world.process(LEADER);
        (leader.chosen().0, leader.bookmark().unwrap().end.0)
    };

    assert_eq!(sync_node(N2), (1, 1));
    assert_eq!(sync_node(N3), (2, 1)); // the followers commit the entry without the leader's disk
    assert_eq!(sync_node(LEADER), (2, 2));
}
