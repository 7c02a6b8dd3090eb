//! Early answers to heartbeats, with disks that sync only when a test says so.

use paxos_messages::multi::Output;
use paxos_sim::Packet;

use super::*;

/// n1 leads, and all nodes have its first entry.
fn led() -> World<Replica<u64>> {
    let make = |id| Replica::new(id, majority(3), Options::default()).with_early_answers(true);
    let mut world = World::new(Setting::new(majority(3)), make);
    run(&mut world, LEADER, Request::Campaign);
    world
}

/// Applies `choice`, and delivers all messages, but syncs no disk. Returns the number of confirmed reads, and the nodes
/// that have sent `Appended`.
fn without_sync(world: &mut World<Replica<u64>>, choice: &Choice<Timer, Request<u64>>) -> (usize, NodeSet) {
    let (mut reads, mut senders) = (0, NodeSet::EMPTY);
    let mut watch = |happening: Happening<'_, Replica<u64>>| {
        reads += usize::from(matches!(happening, Happening::Told(_, Output::Readable(_))));
        if let Happening::Sent(Packet { from, message: Message::Appended { .. }, .. }) = happening {
            senders.insert(*from);
        }
    };
    world.apply(choice, &mut watch);
    for _ in 0..100 {
        _ = world.try_apply(&Choice::Deliver(0), &mut watch);
    }
    assert_eq!((world.network().len(), world.violated(&Invariant::ALL)), (0, None));
    (reads, senders)
}

#[test]
fn a_read_needs_no_sync_and_its_answers_choose_nothing() {
    let mut world = led();
    without_sync(&mut world, &Choice::Request(LEADER, Request::Propose(7)));
    without_sync(&mut world, &Choice::Sync(LEADER));
    assert_eq!(
        without_sync(&mut world, &Choice::Request(LEADER, Request::Read(1))),
        (1, NodeSet::only(OTHER).with(THIRD))
    );
    assert_eq!(world.process(LEADER).chosen(), Slot(1), "only the leader has the command on its disk");
    without_sync(&mut world, &Choice::Sync(OTHER));
    assert_eq!(world.process(LEADER).chosen(), Slot(2));
}

#[test]
fn a_follower_gives_no_early_answer_before_its_term_is_stable() {
    let mut world = led();
    without_sync(&mut world, &Choice::Request(OTHER, Request::Campaign));
    for id in [OTHER, LEADER] {
        without_sync(&mut world, &Choice::Sync(id));
    }
    assert!(world.process(OTHER).leads().is_some() && world.has_unsynced(THIRD));
    without_sync(&mut world, &Choice::Sync(LEADER));
    assert_eq!(without_sync(&mut world, &Choice::Fire(OTHER, Timer::Heartbeat)).1, NodeSet::only(LEADER));
}

/// A power cut now would leave a log that does not have a later bookmark.
#[test]
fn the_bookmark_of_a_leader_waits_for_its_own_disk() {
    let mut world = led();
    without_sync(&mut world, &Choice::Request(LEADER, Request::Propose(7)));
    let mut after_sync = |id| {
        without_sync(&mut world, &Choice::Sync(id));
        let leader = world.process(LEADER);
        (leader.chosen().0, leader.bookmark().unwrap().end.0)
    };
    assert_eq!([OTHER, THIRD, LEADER].map(&mut after_sync), [(1, 1), (2, 1), (2, 2)]);
}
