//! Tests for properties that the simulator's scripts can't express: costs, and rules that must hold for every ballot,
//! quorum and set of acceptors.
//!
//! Most tests use the register [`JUDGED`], which is the only one that the invariant checkers observe.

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
type ReplicaOutput = Output<char, Edit, alloc::string::String, Register>;

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);

fn majority(members: NodeSet) -> Quorums {
    Quorums::majority(members).unwrap()
}

/// Creates a simulated cluster of `node_count` nodes, of which only `acceptors` are members at first.
fn new_world(node_count: u8, acceptors: NodeSet) -> World<Replica> {
    let setting =
        Setting { quorums: majority(NodeSet::first(node_count)), disk: Disk::AtOnce, loopback: Loopback::AtOnce };
    World::new(setting, |id| Replica::new(id, majority(acceptors)))
}

/// Parses an edit such as `put red` into a request for the observed register.
fn edit_request(text: &str) -> Request<char, Edit> {
    Request::Change(JUDGED, text.parse().unwrap())
}

/// Applies `choice`, delivers every message that can be delivered, and returns the outputs of node `id`.
fn run_choice(world: &mut World<Replica>, id: NodeId, choice: &paxos_sim::ChoiceOf<Replica>) -> Vec<ReplicaOutput> {
    let mut outputs = Vec::new();
    world.apply(choice, &mut outputs);
    world.stabilize(&mut outputs);
    outputs.into_iter().filter(|(node, _)| *node == id).map(|(_, output)| output).collect()
}

fn run_request(world: &mut World<Replica>, id: NodeId, request: Request<char, Edit>) -> Vec<ReplicaOutput> {
    run_choice(world, id, &Choice::Request(id, request))
}

/// Returns the register's new value. Panics unless `outputs` is exactly one successful change.
fn changed_value(outputs: &[ReplicaOutput]) -> Option<&str> {
    let [Output::Changed { register, .. }] = outputs else { panic!("expected one change: {outputs:?}") };
    register.value.as_deref()
}

/// Cuts every link to or from `nodes`, and restores all other links.
fn isolate(world: &mut World<Replica>, nodes: NodeSet) {
    world.set_links(|from, to| !nodes.contains(from) && !nodes.contains(to));
}

/// Explores every sequence of messages about two registers, and checks that:
///
/// - a node refuses exactly the ballots that are lower than its promise,
/// - a vote also promises the next ballot,
/// - only a `Forget` for the latest vote removes a register, and the register's promise survives, and
/// - the log and a checkpoint both restore the same acceptors, so that a restart can't change a promise.
#[test]
fn acceptors_keep_their_promises() {
    let ballots = [(1, 1), (1, 2), (2, 1)].map(|(round, node)| Ballot { round, node: NodeId(node) });
    let keyed_ballots = [JUDGED, 'y'].into_iter().flat_map(|key| ballots.map(|ballot| (key, ballot)));
    let messages: Vec<_> = keyed_ballots
        .flat_map(|(key, ballot)| {
            let accept = |next| Message::Accept { key, ballot, register: Register::empty(None), next };
            let next = Ballot::above(Some(ballot), N1);
            [Message::Prepare { key, ballot }, accept(None), accept(next), Message::Forget { key, ballot }]
                .map(|message| (key, ballot, message))
        })
        .collect();

    // Search depth-first through the acceptor states that these messages can reach.
    let mut visited = BTreeSet::new();
    let mut unexplored = vec![Acceptors::<char, Register>::new()];
    while let Some(before) = unexplored.pop() {
        for (key, ballot, message) in &messages {
            let mut acceptors = before.clone();
            let mut from_log = before.clone();
            let mut out = crate::Effects::<char, Edit, Vec<Edit>>::new();
            let promised = before.promised(key);
            let ballot = Some(*ballot);

            let expected_promise = if let Message::Forget { ballot, .. } = message {
                acceptors.forget(*key, *ballot, &mut out);
                let is_latest_vote =
                    before.of(key).and_then(Acceptor::accepted).is_some_and(|vote| vote.ballot == *ballot);
                assert_eq!(acceptors.of(key), before.of(key).filter(|_| !is_latest_vote), "{message} to {before:?}");
                if is_latest_vote { promised.max(before.forgotten()) } else { promised }
            } else {
                acceptors.receive(N1, message.clone(), &mut out);
                assert_eq!(!out.sends.is_empty(), ballot < promised, "{message} to {before:?}");
                match message {
                    _ if ballot < promised => promised,
                    Message::Accept { next, .. } => ballot.max(*next),
                    _ => ballot,
                }
            };
            assert_eq!(acceptors.promised(key), expected_promise, "{message} to {before:?}");

            for sent in &out.sends_after_sync {
                let Message::Promise { ballot, forgotten, .. } = &sent.message else { continue };
                assert!(*forgotten <= Some(*ballot), "a register starts above its own ballot: {}", sent.message);
            }

            // Both the log and a checkpoint must restore the same state.
            for record in out.records {
                from_log.replay(record);
            }
            assert_eq!(from_log, acceptors, "{message} to {before:?}");

            let mut from_checkpoint = Acceptors::new();
            for record in acceptors.checkpoint() {
                from_checkpoint.replay(record);
            }
            assert_eq!(from_checkpoint, acceptors);

            if visited.insert(acceptors.clone()) {
                unexplored.push(acceptors);
            }
        }
    }

    assert!(visited.len() > 100, "{}", visited.len());
}

/// A node caches a copy of the register for its next change. The copy may be large, so the node must drop it as soon as
/// another node's ballot makes it useless, but no earlier.
#[test]
fn a_cached_register_is_dropped_once_it_is_useless() {
    let mut world = new_world(3, NodeSet::first(3));
    // An idle node differs from one restored from its checkpoint only in its cache.
    let has_cached_copy = |world: &World<Replica>, id| {
        let mut restored = Replica::new(id, majority(NodeSet::first(3)));
        for record in world.process(id).checkpoint() {
            restored.replay(record);
        }
        *world.process(id) != restored
    };

    for (writer, other) in [(N1, N2), (N2, N1), (N2, N1)] {
        run_request(&mut world, writer, edit_request("append a"));
        assert!(has_cached_copy(&world, writer), "{writer} has made the last change");
        assert!(!has_cached_copy(&world, other), "{other} has a useless copy");
    }

    run_request(&mut world, N2, edit_request("delete"));
    assert_eq!(run_request(&mut world, N1, Request::Collect(JUDGED)), [Output::Collected(JUDGED)]);
    assert!(NodeSet::first(3).iter().all(|id| !has_cached_copy(&world, id)), "the register is removed");
}

/// When the timer fires, only the changes that have been running for a full timeout are retried. While no replies
/// arrive, the delay between attempts must grow, but only up to 16 timeouts, so that a change doesn't wait much longer
/// than that once the other nodes are back.
#[test]
fn slow_changes_are_retried_with_capped_backoff() {
    let mut replica = Replica::new(N1, majority(NodeSet::first(3)));
    let mut out = crate::Effects::new();
    for key in ['x', 'y'] {
        replica.step(crate::Event::Request(Request::Change(key, Edit::Get)), &mut out);
    }

    let mut retries = Vec::new();
    for timeout_number in 1..=64 {
        out.clear();
        replica.step(crate::Event::Timeout(Timer::Retry), &mut out);
        retries.extend(out.sends.iter().filter_map(|sent| match sent.message {
            Message::Prepare { key, .. } => Some((key, timeout_number)),
            _ => None,
        }));
    }

    // `y` was requested after the timer had been set, so it is always retried one timeout later than `x`.
    let expected_retries = [1, 3, 7, 15, 31, 47, 63]
        .into_iter()
        .flat_map(|timeout_number| [('x', timeout_number), ('y', timeout_number + 1)]);
    assert_eq!(retries, expected_retries.collect::<Vec<_>>());
}

#[test]
fn requests_round_trip_through_text() {
    for text in ["x get", "x put red", "x swap red blue", "y append a", "x delete", "collect x", "members n1 n2 n4"] {
        assert_eq!(text.parse::<Request<char, Edit>>().map(|request| request.to_string()), Ok(text.to_string()));
    }

    for invalid_text in
        ["", "x", "x buy", "x put", "x put a b", "x swap a", "xy get", "collect", "members", "members n64", "members a"]
    {
        assert!(invalid_text.parse::<Request<char, Edit>>().is_err(), "{invalid_text:?}");
    }

    let ballot = Ballot { round: 1, node: N1 };
    let refused = Message::<char, Register>::Refused { key: 'x', ballot, promised: ballot, phase: Phase::Decide };
    assert_eq!((refused.phase(), refused.to_string().as_str()), (Phase::Decide, "Refused x b1.1 for b1.1"));
    assert_eq!(Record::<char, Register>::Members(NodeSet::first(2)).to_string(), "Members {n1,n2}");
}
