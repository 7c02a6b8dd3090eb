//! Edge cases in membership changes that random runs rarely reach. Each test passes messages directly to one replica.
//! The sweeps in `paxos-models` test whole clusters.

use alloc::string::String;

use paxos_members::{Changeable, Commands};
use paxos_messages::multi::{Effects, Event, Proposals, Record};
use paxos_process::Process;

use super::*;

/// A node in a log whose initial members are n1, n2 and n3 and whose window is 1. `out` collects all its effects.
struct Node {
    replica: Replica<String>,
    out: Effects<String>,
}

impl Node {
    fn new(id: u8, leased: bool) -> Self {
        let replica = Replica::new(NodeId(id), majority(3), Options { window: 1, ..Options::default() });
        Self { replica: replica.leased(leased).changeable(Commands::text()), out: Effects::new() }
    }

    fn gets(&mut self, from: u8, message: Message<String>) -> &mut Self {
        self.replica.step(Event::Receive { from: NodeId(from), message }, &mut self.out);
        self
    }

    fn accepts(&mut self, ballot: Ballot, slot: u64, value: &str) -> &mut Self {
        self.gets(ballot.node.0, Message::Accept { ballot, slot: Slot(slot), value: command(value), chosen: Slot(0) })
    }

    fn learns(&mut self, slot: u64, value: &str) -> &mut Self {
        self.gets(2, Message::Learn { slot: Slot(slot), value: command(value) })
    }

    fn hears(&mut self, ballot: Ballot, chosen: u64) -> &mut Self {
        self.gets(ballot.node.0, Message::Heartbeat { ballot, round: 0, chosen: Slot(chosen), everywhere: Slot(0) })
    }
}

fn command(value: &str) -> Entry<String> {
    Entry::Command(value.into())
}

const fn b(round: u64, node: u8) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

/// n1 proposes `a` to the new voters, restarts and forgets the change. Then votes from the old voters arrive.
#[test]
fn votes_count_only_in_slots_whose_voters_are_known() {
    let mut n1 = Node::new(1, false);
    let (ballot, slot) = (b(2, 1), Slot(1));
    n1.accepts(ballot, 1, "a").gets(2, Message::Accepted { ballot, slot });
    n1.gets(3, Message::AcceptedAll { ballot, from: slot, until: Slot(2) }).gets(1, Message::Accepted { ballot, slot });
    assert_eq!(n1.learns(0, "members 1: n1 n4 n5").replica.learner().learned(), slot);
}

/// `b` is chosen in s1, which waits behind a gap. Meanwhile n3 votes for `c` there, in a ballot that chooses nothing.
#[test]
fn a_node_that_votes_to_settle_restores_the_old_slots() {
    let mut n3 = Node::new(3, false);
    n3.accepts(b(1, 1), 1, "b").accepts(b(1, 1), 2, "members 1: n3 n4").hears(b(1, 1), 3).accepts(b(2, 2), 1, "c");
    n3.accepts(b(4, 4), 3, "settled below s3");
    assert_eq!(n3.replica.acceptor().accepted(Slot(3)), None, "it lacks s0");
    n3.learns(0, "a").accepts(b(4, 4), 3, "settled below s3");
    let mut restarted = Node::new(3, false).replica;
    n3.out.records.drain(..).for_each(|record| restarted.replay(record));
    assert_eq!(restarted.learner().chosen(Slot(1)), Some(&command("b")));
    assert_eq!(restarted.configuration(), n3.replica.configuration());
}

#[test]
fn with_leases_only_the_sole_leader_gets_a_promise_at_once() {
    for (has_started, heartbeats, is_promised) in [
        (false, &[b(1, 1)][..], true),
        (false, &[b(2, 2), b(1, 1)], false),
        (false, &[b(1, 2), b(2, 1)], false),
        (true, &[b(1, 1)], false),
    ] {
        let mut n3 = Node::new(3, true);
        if has_started {
            n3.replica.step(Event::Start, &mut n3.out);
        }
        heartbeats.iter().for_each(|ballot| _ = n3.hears(*ballot, 0));
        n3.gets(1, Message::Prepare { ballot: b(3, 1), from: Slot(0) });
        assert_eq!(n3.out.records.contains(&Record::Promised(b(3, 1))), is_promised, "{heartbeats:?}");
    }
}

#[test]
fn with_leases_only_a_removed_leader_is_replaced_at_once() {
    for (members, is_promised) in [("members 1: n2 n3", true), ("members 1: n1 n3 n4", false)] {
        let mut n3 = Node::new(3, true);
        n3.learns(0, members).hears(b(1, 1), 1).gets(2, Message::Prepare { ballot: b(2, 2), from: Slot(1) });
        assert_eq!(n3.out.records.contains(&Record::Promised(b(2, 2))), is_promised, "{members}");
    }
}

/// n1 has been removed but doesn't know it, and outdated voters have elected it. n4 still holds its lease.
#[test]
fn with_leases_a_removed_leader_does_not_end_the_lease_of_another() {
    let mut n3 = Node::new(3, true);
    n3.learns(0, "members 1: n2 n3 n4").hears(b(1, 4), 1).hears(b(2, 1), 0);
    n3.gets(2, Message::Prepare { ballot: b(3, 2), from: Slot(1) });
    n3.replica.step(Event::Request(Request::Campaign), &mut n3.out);
    assert_eq!(n3.out.sends_after_sync, [], "neither a promise nor a ballot of its own");
}

#[test]
fn a_joined_proposal_to_settle_needs_the_old_slots_too() {
    let proposals = Proposals::new(Slot(1), b(1, 1), [command("settled below s1"), command("a")]).unwrap();
    let (mut n3, joined) = (Node::new(3, false), Message::AcceptAll { proposals, chosen: Slot(0) });
    assert_eq!(n3.gets(1, joined.clone()).replica.acceptor().accepted(Slot(1)), None, "it lacks s0");
    n3.learns(0, "members 1: n1 n3").gets(1, joined);
    assert!(n3.replica.acceptor().accepted(Slot(1)).is_some() && n3.out.records.contains(&Record::Settled(Slot(1))));
}

/// The new voters may not know about the change.
#[test]
fn an_old_voter_campaigns_until_the_change_is_settled() {
    let campaigns = |n1: &mut Node| {
        n1.out.clear();
        n1.replica.step(Event::Request(Request::Campaign), &mut n1.out);
        !n1.out.sends_after_sync.is_empty()
    };
    let mut n1 = Node::new(1, false);
    assert!(campaigns(n1.learns(0, "members 1: n4 n5")));
    assert!(!campaigns(n1.learns(1, "settled below s1")));
}

#[test]
#[should_panic = "this log has a window of 1"]
fn a_replica_with_a_larger_window_stops() {
    let replica = Replica::new(NodeId(1), majority(3), Options::default()).changeable(Commands::text());
    Node { replica, out: Effects::new() }.learns(0, "members 1: n1 n2");
}
