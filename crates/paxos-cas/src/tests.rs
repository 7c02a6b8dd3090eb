//! Tests that scripts cannot express: costs, and rules that must hold for every ballot, quorum and set of acceptors.

use alloc::{collections::BTreeSet, format, string::ToString, vec, vec::Vec};

use paxos_acceptor::single::Acceptor;
use paxos_messages::{Ballot, Phase};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, Disk, Invariant, Loopback, Packet, Setting, World};

use crate::{Acceptors, Edit, JUDGED, Message, Output, Record, RegisterOf, Request, Timer};

mod members;

type Replica = crate::Replica<char, Edit, Vec<Edit>>;
type Register = RegisterOf<Edit, Vec<Edit>>;
type Answer = Output<char, Edit, alloc::string::String, Register>;

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);

fn majority(members: NodeSet) -> Quorums {
    Quorums::majority(members).unwrap()
}

fn world(nodes: u8, acceptors: NodeSet) -> World<Replica> {
    let setting = Setting { quorums: majority(NodeSet::first(nodes)), disk: Disk::AtOnce, loopback: Loopback::AtOnce };
    World::new(setting, |id| Replica::new(id, majority(acceptors)))
}

fn edit(text: &str) -> Request<char, Edit> {
    Request::Change(JUDGED, text.parse().unwrap())
}

/// Applies a choice, delivers all messages that can arrive, and returns the outputs of this node.
fn make(world: &mut World<Replica>, id: NodeId, choice: &paxos_sim::ChoiceOf<Replica>) -> Vec<Answer> {
    let mut outputs = Vec::new();
    world.apply(choice, &mut outputs);
    world.stabilize(&mut outputs);
    outputs.into_iter().filter(|(by, _)| *by == id).map(|(_, output)| output).collect()
}

fn ask(world: &mut World<Replica>, id: NodeId, request: Request<char, Edit>) -> Vec<Answer> {
    make(world, id, &Choice::Request(id, request))
}

/// The value in the only answer.
fn value(outputs: &[Answer]) -> Option<&str> {
    let [Output::Changed { register, .. }] = outputs else { panic!("expected one change: {outputs:?}") };
    register.value.as_deref()
}

/// Cuts all links of these nodes, and restores all others.
fn isolate(world: &mut World<Replica>, nodes: NodeSet) {
    world.set_links(|from, to| !nodes.contains(from) && !nodes.contains(to));
}

/// After any sequence of messages about two registers, a node must keep its promises: it refuses exactly the lower
/// ballots. With its vote, it also promises the next ballot. Only the `Forget` of the last vote removes a register, and
/// its promise stays. The log and a checkpoint must restore the same acceptors. Otherwise a promise could change with a
/// restart.
#[test]
fn acceptors_keep_their_promises() {
    let ballots = [(1, 1), (1, 2), (2, 1)].map(|(round, node)| Ballot { round, node: NodeId(node) });
    let questions = [JUDGED, 'y'].into_iter().flat_map(|key| ballots.map(|ballot| (key, ballot)));
    let questions: Vec<_> = questions
        .flat_map(|(key, ballot)| {
            let accept = |next| Message::Accept { key, ballot, register: Register::empty(None), next };
            let next = Ballot::above(Some(ballot), ONE);
            [Message::Prepare { key, ballot }, accept(None), accept(next), Message::Forget { key, ballot }]
                .map(|question| (key, ballot, question))
        })
        .collect();
    let (mut seen, mut open) = (BTreeSet::new(), vec![Acceptors::<char, Register>::new()]);
    while let Some(before) = open.pop() {
        for (key, ballot, question) in &questions {
            let (mut acceptors, mut again) = (before.clone(), before.clone());
            let mut out = crate::Effects::<char, Edit, Vec<Edit>>::new();
            let (promised, ballot) = (before.promised(key), Some(*ballot));
            let expected = if let Message::Forget { ballot, .. } = question {
                acceptors.forget(*key, *ballot, &mut out);
                let is_last = before.of(key).and_then(Acceptor::accepted).is_some_and(|vote| vote.ballot == *ballot);
                assert_eq!(acceptors.of(key), before.of(key).filter(|_| !is_last), "{question} to {before:?}");
                if is_last { promised.max(before.forgotten()) } else { promised }
            } else {
                acceptors.receive(ONE, question.clone(), &mut out);
                assert_eq!(!out.sends.is_empty(), ballot < promised, "{question} to {before:?}");
                match question {
                    _ if ballot < promised => promised,
                    Message::Accept { next, .. } => ballot.max(*next),
                    _ => ballot,
                }
            };
            assert_eq!(acceptors.promised(key), expected, "{question} to {before:?}");
            for sent in &out.sends_after_sync {
                let Message::Promise { ballot, forgotten, .. } = &sent.message else { continue };
                assert!(*forgotten <= Some(*ballot), "a register starts above its own ballot: {}", sent.message);
            }
            out.records.into_iter().for_each(|record| again.replay(record));
            assert_eq!(again, acceptors, "{question} to {before:?}");
            let mut copy = Acceptors::new();
            acceptors.checkpoint().into_iter().for_each(|record| copy.replay(record));
            assert_eq!(copy, acceptors);
            if seen.insert(acceptors.clone()) {
                open.push(acceptors);
            }
        }
    }
    assert!(100 < seen.len(), "{}", seen.len());
}

/// For its next change, a node keeps a copy of the register, which may be large. It must remove this copy as soon as a
/// ballot of another node makes it useless, but not earlier.
#[test]
fn a_node_removes_a_useless_copy() {
    let mut world = world(3, NodeSet::first(3));
    let keeps_a_copy = |world: &World<Replica>, id| {
        let mut fresh = Replica::new(id, majority(NodeSet::first(3)));
        world.process(id).checkpoint().into_iter().for_each(|record| fresh.replay(record));
        *world.process(id) != fresh
    };
    for (writer, other) in [(ONE, TWO), (TWO, ONE), (TWO, ONE)] {
        ask(&mut world, writer, edit("append a"));
        assert!(keeps_a_copy(&world, writer), "{writer} has made the last change");
        assert!(!keeps_a_copy(&world, other), "{other} has a useless copy");
    }
    ask(&mut world, TWO, edit("delete"));
    assert_eq!(ask(&mut world, ONE, Request::Collect(JUDGED)), [Output::Collected(JUDGED)]);
    assert!(NodeSet::first(3).iter().all(|id| !keeps_a_copy(&world, id)), "the register is removed");
}

/// When the timer fires, only changes that have taken long may start again. Without answers, the time between two
/// attempts must grow, but only to 16 times the length of the timer. So a change does not wait much longer than this
/// after the other nodes are back.
#[test]
fn only_slow_changes_start_again() {
    let (mut replica, mut out) = (Replica::new(ONE, majority(NodeSet::first(3))), crate::Effects::new());
    for key in ['x', 'y'] {
        replica.step(crate::Event::Request(Request::Change(key, Edit::Get)), &mut out);
    }
    let mut tried = Vec::new();
    for timer in 1..=64 {
        out.clear();
        replica.step(crate::Event::Timeout(Timer::Retry), &mut out);
        tried.extend(out.sends.iter().filter_map(|sent| match sent.message {
            Message::Prepare { key, .. } => Some((key, timer)),
            _ => None,
        }));
    }
    let expected = [1, 3, 7, 15, 31, 47, 63].into_iter().flat_map(|timer| [('x', timer), ('y', timer + 1)]);
    assert_eq!(tried, expected.collect::<Vec<_>>());
}

#[test]
fn requests_can_be_parsed_from_their_text() {
    for text in ["x get", "x put red", "x swap red blue", "y append a", "x delete", "collect x", "members n1 n2 n4"] {
        assert_eq!(text.parse::<Request<char, Edit>>().map(|request| request.to_string()), Ok(text.to_string()));
    }
    for wrong in
        ["", "x", "x buy", "x put", "x put a b", "x swap a", "xy get", "collect", "members", "members n64", "members a"]
    {
        assert!(wrong.parse::<Request<char, Edit>>().is_err(), "{wrong:?}");
    }
    let ballot = Ballot { round: 1, node: ONE };
    let refused = Message::<char, Register>::Refused { key: 'x', ballot, promised: ballot, phase: Phase::Decide };
    assert_eq!((refused.phase(), refused.to_string().as_str()), (Phase::Decide, "Refused x b1.1 for b1.1"));
    assert_eq!(vec![Record::<char, Register>::Members(NodeSet::first(2))][0].to_string(), "Members {n1,n2}");
}
