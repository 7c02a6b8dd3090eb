//! Edge cases in membership changes that random runs rarely reach. Each test passes messages directly to one replica.
//! The random simulations in `paxos-models` test whole clusters.
//!
//! Commands are text. `members 1: n1 n4` is the first change, which makes n1 and n4 the voters. `settled below s3`
//! completes a change whose old voters were responsible for the slots below s3, and lets them stop.

use alloc::string::String;

use paxos_members::{Changeable, Commands};
use paxos_messages::multi::{Effects, Event, Proposals, Record};
use paxos_process::Process;

use super::*;

const WITH_LEASES: bool = true;
const WITHOUT_LEASES: bool = false;

/// A node in a log whose initial members are n1, n2 and n3 and whose window is 1. `out` collects all its effects.
struct Node {
    replica: Replica<String>,
    out: Effects<String>,
}

impl Node {
    fn new(id: u8, has_leases: bool) -> Self {
        let replica =
            Replica::new(NodeId(id), majority(3), Options { window: 1, ..Options::default() }).tuned(Tuning::NONE);
        Self { replica: replica.leased(has_leases).changeable(Commands::text()), out: Effects::new() }
    }

    fn receive(&mut self, from: u8, message: Message<String>) -> &mut Self {
        self.replica.step(Event::Receive { from: NodeId(from), message }, &mut self.out);
        self
    }

    /// Delivers a proposal from the owner of `ballot`.
    fn receive_accept(&mut self, ballot: Ballot, slot: u64, value: &str) -> &mut Self {
        self.receive(
            ballot.node.0,
            Message::Accept { ballot, slot: Slot(slot), value: command(value), chosen: Slot(0) },
        )
    }

    /// Delivers a message from n2 that reports `value` as chosen in `slot`.
    fn receive_learn(&mut self, slot: u64, value: &str) -> &mut Self {
        self.receive(2, Message::Learn { slot: Slot(slot), value: command(value) })
    }

    /// Delivers a heartbeat from the owner of `ballot`, which reports that all slots below `chosen` are chosen.
    fn receive_heartbeat(&mut self, ballot: Ballot, chosen: u64) -> &mut Self {
        self.receive(ballot.node.0, Message::Heartbeat { ballot, round: 0, chosen: Slot(chosen), everywhere: Slot(0) })
    }
}

fn command(value: &str) -> Entry<String> {
    Entry::Command(value.into())
}

const fn ballot(round: u64, node: u8) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

/// n1 proposes "a" to the new voters, restarts and forgets the change. Then votes from the old voters arrive.
#[test]
fn votes_count_only_in_slots_whose_voters_are_known() {
    let mut n1 = Node::new(1, WITHOUT_LEASES);
    let ballot = ballot(2, 1);
    let slot = Slot(1);
    n1.receive_accept(ballot, 1, "a");

    n1.receive(2, Message::Accepted { ballot, slot });
    n1.receive(3, Message::AcceptedAll { ballot, from: slot, until: Slot(2) });
    n1.receive(1, Message::Accepted { ballot, slot });
    n1.receive_learn(0, "members 1: n1 n4 n5");

    assert_eq!(n1.replica.learner().learned(), slot);
}

/// The value "b" is chosen in s1, which waits behind a gap. Meanwhile n3 votes for "c" there, in a ballot that chooses
/// nothing.
#[test]
fn vote_to_settle_makes_the_old_slots_survive_a_restart() {
    let mut n3 = Node::new(3, WITHOUT_LEASES);
    n3.receive_accept(ballot(1, 1), 1, "b");
    n3.receive_accept(ballot(1, 1), 2, "members 1: n3 n4");
    n3.receive_heartbeat(ballot(1, 1), 3);
    n3.receive_accept(ballot(2, 2), 1, "c");

    // n3 votes to settle the change only once it has learned all the old slots.
    n3.receive_accept(ballot(4, 4), 3, "settled below s3");
    assert_eq!(n3.replica.acceptor().accepted(Slot(3)), None, "it lacks s0");
    n3.receive_learn(0, "a").receive_accept(ballot(4, 4), 3, "settled below s3");

    let mut restarted = Node::new(3, WITHOUT_LEASES).replica;
    for record in n3.out.records.drain(..) {
        restarted.replay(record);
    }
    assert_eq!(restarted.learner().chosen(Slot(1)), Some(&command("b")));
    assert_eq!(restarted.configuration(), n3.replica.configuration());
}

/// n1 asks for a promise. n3 must wait if it has also followed another leader, or may have done so before it started.
#[test]
fn with_leases_only_the_sole_followed_leader_gets_an_immediate_promise() {
    for (has_just_started, heartbeats, promises_immediately) in [
        (false, &[ballot(1, 1)][..], true),
        (false, &[ballot(2, 2), ballot(1, 1)], false),
        (false, &[ballot(1, 2), ballot(2, 1)], false),
        (true, &[ballot(1, 1)], false),
    ] {
        let mut n3 = Node::new(3, WITH_LEASES);
        if has_just_started {
            n3.replica.step(Event::Start, &mut n3.out);
        }
        for heartbeat_ballot in heartbeats {
            n3.receive_heartbeat(*heartbeat_ballot, 0);
        }

        n3.receive(1, Message::Prepare { ballot: ballot(3, 1), from: Slot(0) });
        assert_eq!(n3.out.records.contains(&Record::Promised(ballot(3, 1))), promises_immediately, "{heartbeats:?}");
    }
}

#[test]
fn with_leases_only_a_removed_leader_is_replaced_immediately() {
    for (change, promises_immediately) in [("members 1: n2 n3", true), ("members 1: n1 n3 n4", false)] {
        let mut n3 = Node::new(3, WITH_LEASES);
        n3.receive_learn(0, change);
        n3.receive_heartbeat(ballot(1, 1), 1);

        n3.receive(2, Message::Prepare { ballot: ballot(2, 2), from: Slot(1) });
        assert_eq!(n3.out.records.contains(&Record::Promised(ballot(2, 2))), promises_immediately, "{change}");
    }
}

/// n1 has been removed but doesn't know it, and outdated voters have elected it. The previous leader, n4, still holds
/// its lease.
#[test]
fn with_leases_a_removed_leader_does_not_end_the_lease_of_another() {
    let mut n3 = Node::new(3, WITH_LEASES);
    n3.receive_learn(0, "members 1: n2 n3 n4");
    n3.receive_heartbeat(ballot(1, 4), 1);
    n3.receive_heartbeat(ballot(2, 1), 0);

    n3.receive(2, Message::Prepare { ballot: ballot(3, 2), from: Slot(1) });
    n3.replica.step(Event::Request(Request::Campaign), &mut n3.out);

    assert_eq!(n3.out.sends_after_sync, [], "neither a promise nor a ballot of its own");
}

#[test]
fn batched_proposal_to_settle_also_waits_for_the_old_slots() {
    let proposals = Proposals::new(Slot(1), ballot(1, 1), [command("settled below s1"), command("a")]).unwrap();
    let batch = Message::AcceptAll { proposals, chosen: Slot(0) };
    let mut n3 = Node::new(3, WITHOUT_LEASES);

    n3.receive(1, batch.clone());
    assert_eq!(n3.replica.acceptor().accepted(Slot(1)), None, "it lacks s0");

    n3.receive_learn(0, "members 1: n1 n3");
    n3.receive(1, batch);
    assert!(n3.replica.acceptor().accepted(Slot(1)).is_some());
    assert!(n3.out.records.contains(&Record::Settled(Slot(1))));
}

/// An old voter must be able to campaign, because the new voters may not know about the change.
#[test]
fn old_voter_campaigns_until_the_change_is_settled() {
    let can_campaign = |node: &mut Node| {
        node.out.clear();
        node.replica.step(Event::Request(Request::Campaign), &mut node.out);
        !node.out.sends_after_sync.is_empty()
    };

    let mut n1 = Node::new(1, WITHOUT_LEASES);
    assert!(can_campaign(n1.receive_learn(0, "members 1: n4 n5")));
    assert!(!can_campaign(n1.receive_learn(1, "settled below s1")));
}

#[test]
#[should_panic = "this log has a window of 1"]
fn replica_panics_if_its_window_is_larger_than_the_logs() {
    let replica =
        Replica::new(NodeId(1), majority(3), Options::default()).tuned(Tuning::NONE).changeable(Commands::text());
    Node { replica, out: Effects::new() }.receive_learn(0, "members 1: n1 n2");
}
