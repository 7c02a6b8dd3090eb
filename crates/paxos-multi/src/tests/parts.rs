//! Tests of individual components: replies to a `Probe`, new leaders, recovery from disk loss, and `ProgressTracker`.

use paxos_messages::multi::{Event, Record, Until};
use paxos_process::Process;

use super::*;

type Effects = paxos_messages::multi::Effects<u64>;

const ME: NodeId = NodeId(1);
const OTHER: NodeId = NodeId(2);
const THIRD: NodeId = NodeId(3);

const fn ballot(round: u64, node: u8) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

fn node() -> Replica<u64> {
    Replica::new(ME, majority(3), Options::default())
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
fn a_node_with_a_leader_does_not_answer_a_probe() {
    let mut node = node();
    let mut answers = |event| {
        step(&mut node, event);
        let out = receive(&mut node, OTHER, Message::Probe { round: 7 });
        out.sends.into_iter().map(|sent| (sent.to, sent.message)).collect::<Vec<_>>()
    };
    let willing = [(NodeSet::only(OTHER), Message::Willing { round: 7, promised: None })];
    assert_eq!(answers(Event::Start), willing);
    for timer in [Timer::Suspicion, Timer::Election] {
        assert_eq!(answers(Event::Receive { from: THIRD, message: heartbeat(ballot(4, 3)) }), []);
        assert_eq!(answers(Event::Timeout(timer)), willing, "{timer:?}");
    }
}

/// A node opens a ballot above its own acceptor's promise, even if it knows of no other ballot after a restart.
#[test]
fn a_candidate_opens_a_ballot_above_its_own_promise() {
    let mut node = node();
    node.replay(Record::Promised(ballot(7, 2)));
    let out = step(&mut node, Event::Request(Request::Campaign));
    assert_eq!(out.sends_after_sync[0].message, Message::Prepare { ballot: ballot(8, 1), from: Slot(0) });
}

/// A leader refuses a heartbeat with a lower ballot and steps down on receiving one with a higher ballot.
#[test]
fn a_leader_steps_down_for_a_higher_ballot() {
    for (other, gives_way) in [(ballot(1, 2), true), (ballot(2, 2), true), (ballot(1, 0), false)] {
        let mut node = Cluster::led_by(majority(3), ME).node(ME).clone();
        let led = node.leads().expect("the node leads");
        assert_eq!(led < other, gives_way);
        let out = receive(&mut node, OTHER, heartbeat(other));
        assert_eq!((node.leads(), node.serves()), if gives_way { (None, false) } else { (Some(led), true) });
        let follows = [Output::Follows { leader: None }, Output::Follows { leader: Some(OTHER) }];
        assert_eq!(out.outputs, if gives_way { &follows[..] } else { &[] });
    }
}

/// A node that has lost its disk sends nothing that counts towards a quorum: no promises, votes or other replies.
#[test]
fn a_node_without_its_disk_sends_no_answer_that_counts() {
    let (led, slot) = (ballot(1, 2), Slot(0));
    let questions = [
        Message::Probe { round: 1 },
        Message::Prepare { ballot: led, from: slot },
        Message::Accept { ballot: led, slot, value: Entry::Command(5), chosen: slot },
        heartbeat(led),
        Message::Recall { life: 1 },
        Message::Campaign,
    ];
    let without_memory = Replica::without_memory(ME, majority(3), Options::default(), 7);
    for (before, memory) in [(node(), true), (without_memory, false)] {
        for question in &questions {
            let mut node = before.clone();
            if *question == Message::Campaign {
                receive(&mut node, OTHER, heartbeat(led));
            }
            let out = receive(&mut node, OTHER, question.clone());
            let sent = out.sends.iter().chain(&out.sends_after_sync).map(|sent| &sent.message);
            let counted = sent.filter(|sent| !matches!(sent, Message::Recall { .. })).count();
            assert_eq!(counted > 0, memory, "{question:?}: {out:?}");
        }
    }
}

/// A reply with many pages can take longer than the election timeout, so the timer restarts at each page after which
/// the proposer must ask for more.
#[test]
fn each_page_of_a_long_answer_restarts_the_election_timer() {
    for (until, given) in [(Until::Ask(Slot(8)), true), (Until::Next(Slot(8)), false)] {
        let mut node = node();
        step(&mut node, Event::Request(Request::Campaign));
        let out = receive(&mut node, OTHER, promise(ballot(1, 1), until));
        assert_eq!(!out.timers.is_empty(), given, "{until:?}: {:?}", out.timers);
    }
}

/// A leader doesn't count its own reply if its acceptor has lost its data.
#[test]
fn a_recovering_acceptor_confirms_no_read() {
    for mute in [false, true] {
        let (mut node, led) = (node(), ballot(1, 1));
        step(&mut node, Event::Request(Request::Campaign));
        [OTHER, THIRD].into_iter().for_each(|from| _ = receive(&mut node, from, promise(led, Until::End)));
        assert!(node.serves());
        if mute {
            let lost = Replica::without_memory(node.id, node.quorums, node.options, 8);
            (node.acceptor, node.recall) = (lost.acceptor, lost.recall);
        }
        step(&mut node, Event::Request(Request::Read(1)));
        let round = node.reads.round();
        let mut outputs = Vec::new();
        for (from, answered) in [(OTHER, !mute), (THIRD, true)] {
            outputs.extend(receive(&mut node, from, Message::Alive { ballot: led, round, learned: Slot(0) }).outputs);
            assert_eq!(outputs.contains(&Output::Readable(1)), answered, "mute: {mute}");
        }
    }
}

/// A node that has lost its disk needs a reply to its current start from each of the three other nodes. After a failed
/// election it asks them all again, so it doesn't depose a leader while one of them is down.
#[test]
fn a_recovering_node_needs_an_answer_from_every_other_node() {
    let (highest, others) = ([None, Some(ballot(1, 3)), Some(ballot(2, 2))], members(4).without(ME));
    let asked = |recall: &Recovery| {
        let mut out = Effects::new();
        recall.ask(others, &mut out);
        out.sends_after_sync.first().map_or(NodeSet::EMPTY, |sent| sent.to)
    };
    for answers in 0..4_usize.pow(3) {
        let mut recall = Recovery::new(7);
        let sent: Vec<_> = (0..3_u32).map(|peer| answers / 4_usize.pow(peer) % 4).collect();
        for (peer, what) in others.iter().zip(&sent) {
            recall.answer(peer, 6, Some(ballot(9, 9))); // a reply to an earlier start
            if let Some(highest) = highest.get(*what) {
                recall.answer(peer, 7, *highest);
            }
        }
        let silent: NodeSet = others.iter().zip(&sent).filter(|(_, what)| **what == 3).map(|(peer, _)| peer).collect();
        assert_eq!(asked(&recall), silent, "only nodes without an answer are asked, after the sync");
        let expected = silent.is_empty().then(|| sent.iter().map(|what| highest[*what]).max().unwrap());
        assert_eq!(recall.highest(ME, &majority(4)), expected, "{sent:?}");
        if silent.is_empty() {
            assert_eq!((recall.highest(ME, &majority(4)), asked(&recall)), (None, others), "the next election");
        }
    }
}

/// A node that has lost its disk can't recover if it is a quorum by itself, or if every quorum for one of the phases
/// includes it. It then doesn't start an election, which would only depose the leader.
#[test]
fn a_node_recovers_only_if_the_other_nodes_are_a_quorum() {
    let cases = [(3, 3, 1, false), (3, 1, 3, false), (4, 4, 2, false), (4, 3, 2, true), (4, 2, 3, true)];
    for (count, phase1, phase2, recovers) in cases {
        let (quorums, mut recall) = (Quorums::flexible(members(count), phase1, phase2).unwrap(), Recovery::new(7));
        members(count).without(ME).iter().for_each(|peer| recall.answer(peer, 7, None));
        assert_eq!(recall.highest(ME, &quorums).is_some(), recovers, "{quorums}");
    }
}

#[test]
fn the_progress_of_the_slowest_node_counts() {
    let (mut progress, others) = (ProgressTracker::new(), members(3).without(ME));
    assert_eq!(progress.learned_by_all(others, Slot(9)), Slot(0), "no node has sent a report");
    assert_eq!(progress.learned_by_all(NodeSet::EMPTY, Slot(9)), Slot(9), "a cluster of one node");
    for (node, slot, everywhere) in [(OTHER, 4, 0), (THIRD, 3, 3), (THIRD, 7, 4), (THIRD, 2, 4), (OTHER, 20, 7)] {
        progress.learned(node, Slot(slot));
        assert_eq!(progress.learned_by_all(others, Slot(9)), Slot(everywhere), "a late report changes nothing");
    }
    progress.learned(THIRD, Slot(20));
    assert_eq!(progress.learned_by_all(others, Slot(9)), Slot(9), "this node has learned fewer slots");
}

#[test]
fn the_leader_asks_another_node_each_time() {
    let mut progress = ProgressTracker::new();
    let some: NodeSet = [OTHER, NodeId(4), NodeId(7)].into_iter().collect();
    for expected in [2, 4, 7, 2, 4] {
        assert_eq!(progress.next_of(some), NodeSet::only(NodeId(expected)));
    }
    assert_eq!(progress.next_of(NodeSet::only(OTHER)), NodeSet::only(OTHER));
    assert_eq!(progress.next_of(NodeSet::EMPTY), NodeSet::EMPTY);
}
