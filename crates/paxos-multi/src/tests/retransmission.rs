//! Tests that a leader with receipts retransmits lost values promptly, and doesn't retransmit values that are merely
//! delayed.
//!
//! A *receipt* is a reply to a heartbeat, which shows that all earlier messages to that node have left the send queue.
//! A *page* is the reply to a `Fetch`. A *thrifty* leader sends its proposals only to a quorum.

use paxos_process::{Effects, Event, Process};

use super::*;

const LEADER: NodeId = NodeId(1);
const FOLLOWER: NodeId = NodeId(3);

/// A three-node cluster with receipts that has chosen one value.
fn cluster_with_receipts(is_thrifty: bool) -> Cluster {
    let mut cluster = Cluster::with_replicas(majority(3), |id| {
        Replica::new(id, majority(3), Options::default()).tuned(Tuning::NONE).thrifty(is_thrifty).with_receipts(true)
    });
    cluster.request(LEADER, Request::Campaign).deliver_all();

    // Fire the timer three times before any message is delivered, then twice with delivery to collect the receipts.
    cluster.request(LEADER, Request::Propose(0));
    for _ in 0..3 {
        cluster.apply(Choice::Fire(LEADER, Timer::Heartbeat));
    }
    for _ in 0..2 {
        cluster.fire(LEADER, Timer::Heartbeat);
    }
    cluster
}

#[test]
fn queued_proposal_is_not_retransmitted() {
    for (thrifty, recipient_count) in [(false, 2), (true, 1)] {
        let mut cluster = cluster_with_receipts(thrifty);
        cluster.request(LEADER, Request::Propose(9));

        // The heartbeat timer keeps firing while no message is delivered.
        for _ in 0..10 {
            cluster.apply(Choice::Fire(LEADER, Timer::Heartbeat));
        }

        let accepts = cluster.world.network().iter().filter(|packet| matches!(packet.message, Message::Accept { .. }));
        assert_eq!(accepts.count(), recipient_count);
    }
}

/// A lost proposal is chosen even if the follower that a thrifty leader has selected is down.
#[test]
fn lost_proposal_is_chosen_after_two_heartbeats() {
    for (thrifty, follower_crashes) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut cluster = cluster_with_receipts(thrifty);
        let slot = cluster.node(LEADER).learner().learned();

        cluster.request(LEADER, Request::Propose(9));
        // Lose every message in flight.
        for _ in 0..cluster.world.network().len() {
            cluster.apply(Choice::Drop(0));
        }
        if follower_crashes {
            cluster.apply(Choice::Crash(NodeId(2)));
        }

        for _ in 0..2 {
            cluster.fire(LEADER, Timer::Heartbeat);
        }
        assert_eq!(cluster.node(LEADER).learner().learned(), slot.next(), "{thrifty} {follower_crashes}");
    }
}

#[test]
fn page_is_retransmitted_only_after_a_receipt_or_a_lost_disk() {
    let leader = cluster_with_receipts(false).node(LEADER).clone();
    let ballot = leader.leads().unwrap();
    let round = leader.reads.round();
    let alive = |round| Message::Alive { ballot, round, learned: Slot(0) };

    // Only a reply to a later heartbeat is a receipt. `Recall` shows that the follower has lost its disk.
    for (between_fetches, expected_pages) in
        [(alive(round), 1), (alive(round + 1), 2), (Message::Recall { incarnation: 1 }, 2)]
    {
        let mut leader = leader.clone();
        let mut out = Effects::new();
        let fetch = Message::Fetch { from: Slot(0), partial: None };
        for message in [fetch.clone(), between_fetches.clone(), fetch] {
            leader.step(Event::Receive { from: FOLLOWER, message }, &mut out);
        }

        let learns =
            out.sends.iter().filter(|outgoing| matches!(outgoing.message, Message::Learn { slot: Slot(0), .. }));
        assert_eq!(learns.count(), expected_pages, "{between_fetches:?}");
    }
}

/// A node that has lost its disk fetches values but doesn't reply to heartbeats.
#[test]
fn page_is_retransmitted_to_a_node_that_sends_no_receipts() {
    let mut leader = cluster_with_receipts(false).node(LEADER).clone();
    let mut out = Effects::new();
    let fetch = || Event::Receive { from: FOLLOWER, message: Message::Fetch { from: Slot(0), partial: None } };

    // After the election timeout, the leader no longer considers the silent follower alive.
    for event in [fetch(), Event::Timeout(Timer::Election), fetch()] {
        leader.step(event, &mut out);
    }

    assert!(leader.leads().is_some());
    assert_eq!(
        out.sends.iter().filter(|outgoing| matches!(outgoing.message, Message::Learn { slot: Slot(0), .. })).count(),
        2
    );
}
