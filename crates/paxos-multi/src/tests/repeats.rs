//! A leader with receipts retransmits lost values promptly, and doesn't retransmit values that are merely delayed.

use paxos_process::{Effects, Event, Process};

use super::*;

const LEADER: NodeId = NodeId(1);
const THIRD: NodeId = NodeId(3);

/// A three-node cluster with receipts that has chosen one value.
fn with_receipts(thrifty: bool) -> Cluster {
    let mut cluster = Cluster::of(majority(3), |id| {
        Replica::new(id, majority(3), Options::default()).thrifty(thrifty).with_receipts(true)
    });
    cluster.request(LEADER, Request::Campaign).settle();
    cluster.request(LEADER, Request::Propose(0));
    (0..3).for_each(|_| cluster.apply(Choice::Fire(LEADER, Timer::Heartbeat)));
    (0..2).for_each(|_| cluster.fire(LEADER, Timer::Heartbeat));
    cluster
}

#[test]
fn a_proposal_in_a_queue_is_not_repeated() {
    for (thrifty, receivers) in [(false, 2), (true, 1)] {
        let mut cluster = with_receipts(thrifty);
        cluster.request(LEADER, Request::Propose(9));
        (0..10).for_each(|_| cluster.apply(Choice::Fire(LEADER, Timer::Heartbeat)));
        let accepts = cluster.world.network().iter().filter(|packet| matches!(packet.message, Message::Accept { .. }));
        assert_eq!(accepts.count(), receivers);
    }
}

/// This holds even if the follower that a thrifty leader has selected is down.
#[test]
fn a_lost_proposal_is_chosen_after_two_heartbeats() {
    for (thrifty, crashes) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut cluster = with_receipts(thrifty);
        let slot = cluster.node(LEADER).learner().learned();
        cluster.request(LEADER, Request::Propose(9));
        (0..cluster.world.network().len()).for_each(|_| cluster.apply(Choice::Drop(0)));
        if crashes {
            cluster.apply(Choice::Crash(NodeId(2)));
        }
        (0..2).for_each(|_| cluster.fire(LEADER, Timer::Heartbeat));
        assert_eq!(cluster.node(LEADER).learner().learned(), slot.next(), "{thrifty} {crashes}");
    }
}

#[test]
fn a_page_is_repeated_only_after_a_receipt_or_a_lost_disk() {
    let leader = with_receipts(false).node(LEADER).clone();
    let (ballot, round) = (leader.leads().unwrap(), leader.reads.round());
    let alive = |round| Message::Alive { ballot, round, learned: Slot(0) };
    for (between, pages) in [(alive(round), 1), (alive(round + 1), 2), (Message::Recall { life: 1 }, 2)] {
        let (mut leader, mut out) = (leader.clone(), Effects::new());
        let fetch = Message::Fetch { from: Slot(0), partial: None };
        for message in [fetch.clone(), between.clone(), fetch] {
            leader.step(Event::Receive { from: THIRD, message }, &mut out);
        }
        let sent = out.sends.iter().filter(|sent| matches!(sent.message, Message::Learn { slot: Slot(0), .. }));
        assert_eq!(sent.count(), pages, "{between:?}");
    }
}

/// A node that has lost its disk fetches values but doesn't reply to heartbeats.
#[test]
fn a_node_that_sends_no_receipts_gets_a_lost_page_again() {
    let (mut leader, mut out) = (with_receipts(false).node(LEADER).clone(), Effects::new());
    let fetch = || Event::Receive { from: THIRD, message: Message::Fetch { from: Slot(0), partial: None } };
    for event in [fetch(), Event::Timeout(Timer::Election), fetch()] {
        leader.step(event, &mut out);
    }
    assert!(leader.leads().is_some());
    assert_eq!(out.sends.iter().filter(|sent| matches!(sent.message, Message::Learn { slot: Slot(0), .. })).count(), 2);
}
