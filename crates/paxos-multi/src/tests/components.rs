//! Tests of individual components: replies to a `Probe` (pre-vote), new leaders, recovery from disk loss, and
//! `ProgressTracker`. Most tests pass events directly to one replica in a cluster of three.

use paxos_messages::multi::{Event, Record, Until};
use paxos_process::Process;

use super::*;

type Effects = paxos_messages::multi::Effects<u64>;

/// The node under test.
const THIS_NODE: NodeId = NodeId(1);
const NODE_2: NodeId = NodeId(2);
const NODE_3: NodeId = NodeId(3);
/// The number that identifies a recovering node's current start.
const INCARNATION: u64 = 7;

const fn ballot(round: u64, node: u8) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

fn new_node() -> Replica<u64> {
    Replica::new(THIS_NODE, majority(3), Options::default()).tuned(Tuning::NONE)
}

fn step(node: &mut Replica<u64>, event: Event<u64>) -> Effects {
    let mut out = Effects::new();
    node.step(event, &mut out);
    out
}

fn receive(node: &mut Replica<u64>, from: NodeId, message: Message<u64>) -> Effects {
    step(node, Event::Receive { from, message })
}

const fn heartbeat(ballot: Ballot) -> Message<u64> {
    Message::Heartbeat { ballot, round: 0, chosen: Slot(0), everywhere: Slot(0) }
}

/// A promise from an acceptor that has no votes and knows of no chosen slots.
const fn promise(ballot: Ballot, until: Until) -> Message<u64> {
    Message::Promise { ballot, from: Slot(0), until, chosen: Slot(0), accepted: None }
}

#[test]
fn node_with_a_leader_ignores_a_probe() {
    let mut node = new_node();
    let mut probe_replies_after = |event| {
        step(&mut node, event);
        let out = receive(&mut node, NODE_2, Message::Probe { round: 7 });
        out.sends.into_iter().map(|outgoing| (outgoing.to, outgoing.message)).collect::<Vec<_>>()
    };
    let willing = [(NodeSet::only(NODE_2), Message::Willing { round: 7, promised: None })];

    assert_eq!(probe_replies_after(Event::Start), willing);

    for timer in [Timer::Suspicion, Timer::Election] {
        assert_eq!(probe_replies_after(Event::Receive { from: NODE_3, message: heartbeat(ballot(4, 3)) }), []);
        assert_eq!(probe_replies_after(Event::Timeout(timer)), willing, "{timer:?}");
    }
}

/// A node opens a ballot above its own acceptor's promise, even if it knows of no other ballot after a restart.
#[test]
fn candidate_opens_a_ballot_above_its_own_promise() {
    let mut node = new_node();
    node.replay(Record::Promised(ballot(7, 2)));
    let out = step(&mut node, Event::Request(Request::Campaign));
    assert_eq!(out.sends_after_sync[0].message, Message::Prepare { ballot: ballot(8, 1), from: Slot(0) });
}

/// A leader refuses a heartbeat with a lower ballot and steps down on receiving one with a higher ballot.
#[test]
fn leader_steps_down_for_a_higher_ballot() {
    for (other_ballot, steps_down) in [(ballot(1, 2), true), (ballot(2, 2), true), (ballot(1, 0), false)] {
        let mut node = Cluster::led_by(majority(3), THIS_NODE).node(THIS_NODE).clone();
        let own_ballot = node.leads().expect("the node leads");
        assert_eq!(own_ballot < other_ballot, steps_down);

        let out = receive(&mut node, NODE_2, heartbeat(other_ballot));
        assert_eq!((node.leads(), node.serves()), if steps_down { (None, false) } else { (Some(own_ballot), true) });
        let leader_changes = [Output::Follows { leader: None }, Output::Follows { leader: Some(NODE_2) }];
        assert_eq!(out.outputs, if steps_down { &leader_changes[..] } else { &[] });
    }
}

/// A node that has lost its disk sends nothing that counts towards a quorum: no promises, votes or other replies.
#[test]
fn node_without_its_disk_sends_no_reply_that_counts() {
    let leader_ballot = ballot(1, 2);
    let slot = Slot(0);
    let requests = [
        Message::Probe { round: 1 },
        Message::Prepare { ballot: leader_ballot, from: slot },
        Message::Accept { ballot: leader_ballot, slot, value: Entry::Command(5), chosen: slot },
        heartbeat(leader_ballot),
        Message::Recall { incarnation: 1 },
        Message::Campaign,
    ];
    let recovering =
        Replica::without_memory(THIS_NODE, majority(3), Options::default(), INCARNATION).tuned(Tuning::NONE);

    for (initial, has_disk) in [(new_node(), true), (recovering, false)] {
        for request in &requests {
            let mut node = initial.clone();
            // A node accepts a leadership transfer only from its current leader.
            if *request == Message::Campaign {
                receive(&mut node, NODE_2, heartbeat(leader_ballot));
            }

            let out = receive(&mut node, NODE_2, request.clone());
            let messages = out.sends.iter().chain(&out.sends_after_sync).map(|outgoing| &outgoing.message);
            let counting_replies = messages.filter(|message| !matches!(message, Message::Recall { .. })).count();
            assert_eq!(counting_replies > 0, has_disk, "{request:?}: {out:?}");
        }
    }
}

/// A promise that spans many messages (pages) can take longer than the election timeout, so the timer restarts at each
/// page after which the proposer must ask for more.
#[test]
fn requesting_more_pages_of_a_promise_restarts_the_election_timer() {
    for (until, restarts_timer) in [(Until::Ask(Slot(8)), true), (Until::Next(Slot(8)), false)] {
        let mut node = new_node();
        step(&mut node, Event::Request(Request::Campaign));

        let out = receive(&mut node, NODE_2, promise(ballot(1, 1), until));
        assert_eq!(!out.timers.is_empty(), restarts_timer, "{until:?}: {:?}", out.timers);
    }
}

/// A leader doesn't count its own reply if its acceptor has lost its data.
#[test]
fn recovering_acceptor_does_not_confirm_a_read() {
    for is_recovering in [false, true] {
        let mut node = new_node();
        let own_ballot = ballot(1, 1);
        step(&mut node, Event::Request(Request::Campaign));
        for from in [NODE_2, NODE_3] {
            receive(&mut node, from, promise(own_ballot, Until::End));
        }
        assert!(node.serves());

        // Give the leader the acceptor and the recovery state of a node that has lost its disk.
        if is_recovering {
            let recovering = Replica::without_memory(node.id, node.quorums, node.options, 8).tuned(Tuning::NONE);
            node.acceptor = recovering.acceptor;
            node.recovery = recovering.recovery;
        }

        step(&mut node, Event::Request(Request::Read(1)));
        let round = node.reads.round();

        let mut outputs = Vec::new();
        for (from, is_readable) in [(NODE_2, !is_recovering), (NODE_3, true)] {
            let reply = Message::Alive { ballot: own_ballot, round, learned: Slot(0) };
            outputs.extend(receive(&mut node, from, reply).outputs);
            assert_eq!(outputs.contains(&Output::Readable(1)), is_readable, "recovering: {is_recovering}");
        }
    }
}

/// A node that has lost its disk needs a reply to its current start from each of the three other nodes. After a failed
/// election it asks them all again, so it doesn't depose a leader while one of them is down.
#[test]
fn recovering_node_needs_a_reply_from_every_other_node() {
    let possible_replies = [None, Some(ballot(1, 3)), Some(ballot(2, 2))];
    let others = members(4).without(THIS_NODE);
    let recall_recipients = |recovery: &Recovery| {
        let mut out = Effects::new();
        recovery.send_requests(others, &mut out);
        out.sends_after_sync.first().map_or(NodeSet::EMPTY, |outgoing| outgoing.to)
    };

    // Try every combination of replies. Each peer has an index into `possible_replies`, where 3 means no reply.
    for combination in 0..4_usize.pow(3) {
        let mut recovery = Recovery::new(INCARNATION);
        let reply_indices: Vec<_> = (0..3_u32).map(|peer| combination / 4_usize.pow(peer) % 4).collect();
        for (peer, index) in others.iter().zip(&reply_indices) {
            recovery.on_reply(peer, INCARNATION - 1, Some(ballot(9, 9))); // a reply to an earlier start
            if let Some(highest) = possible_replies.get(*index) {
                recovery.on_reply(peer, INCARNATION, *highest);
            }
        }

        let silent_peers: NodeSet =
            others.iter().zip(&reply_indices).filter(|(_, index)| **index == 3).map(|(peer, _)| peer).collect();
        assert_eq!(
            recall_recipients(&recovery),
            silent_peers,
            "only nodes without an answer are asked, after the sync"
        );

        let expected =
            silent_peers.is_empty().then(|| reply_indices.iter().map(|index| possible_replies[*index]).max().unwrap());
        assert_eq!(recovery.take_highest_ballot(THIS_NODE, &majority(4)), expected, "{reply_indices:?}");
        if silent_peers.is_empty() {
            let next_attempt = (recovery.take_highest_ballot(THIS_NODE, &majority(4)), recall_recipients(&recovery));
            assert_eq!(next_attempt, (None, others), "the next election");
        }
    }
}

/// A node that has lost its disk can't recover if it is a quorum by itself, or if every quorum for one of the phases
/// includes it. It then doesn't start an election, which would only depose the leader.
#[test]
fn node_recovers_only_if_the_other_nodes_are_a_quorum() {
    let cases = [(3, 3, 1, false), (3, 1, 3, false), (4, 4, 2, false), (4, 3, 2, true), (4, 2, 3, true)];
    for (count, phase1, phase2, recovers) in cases {
        let quorums = Quorums::flexible(members(count), phase1, phase2).unwrap();
        let mut recovery = Recovery::new(INCARNATION);
        for peer in members(count).without(THIS_NODE) {
            recovery.on_reply(peer, INCARNATION, None);
        }

        assert_eq!(recovery.take_highest_ballot(THIS_NODE, &quorums).is_some(), recovers, "{quorums}");
    }
}

#[test]
fn learned_by_all_follows_the_slowest_node() {
    let mut progress = ProgressTracker::new();
    let others = members(3).without(THIS_NODE);
    assert_eq!(progress.learned_by_all(others, Slot(9)), Slot(0), "no node has sent a report");
    assert_eq!(progress.learned_by_all(NodeSet::EMPTY, Slot(9)), Slot(9), "a cluster of one node");

    for (node, slot, expected) in [(NODE_2, 4, 0), (NODE_3, 3, 3), (NODE_3, 7, 4), (NODE_3, 2, 4), (NODE_2, 20, 7)] {
        progress.record(node, Slot(slot));
        assert_eq!(progress.learned_by_all(others, Slot(9)), Slot(expected), "a late report changes nothing");
    }

    progress.record(NODE_3, Slot(20));
    assert_eq!(progress.learned_by_all(others, Slot(9)), Slot(9), "this node has learned fewer slots");
}

#[test]
fn leader_selects_nodes_in_round_robin_order() {
    let mut progress = ProgressTracker::new();
    let nodes: NodeSet = [NODE_2, NodeId(4), NodeId(7)].into_iter().collect();

    for expected in [2, 4, 7, 2, 4] {
        assert_eq!(progress.next_round_robin(nodes), NodeSet::only(NodeId(expected)));
    }

    assert_eq!(progress.next_round_robin(NodeSet::only(NODE_2)), NodeSet::only(NODE_2));
    assert_eq!(progress.next_round_robin(NodeSet::EMPTY), NodeSet::EMPTY);
}
