//! Tests that, in every protocol, peers can detect a node that has restarted from an outdated copy of its data.
//!
//! A node's messages prove that it has stored certain promises, votes and commands. A summary of these is called its
//! [`Past`]. An outdated copy must be missing part of that past, whereas the node's current data must always contain
//! all of it.
//!
//! In the expected texts, `b2.1` is the ballot of node 1 in round 2.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use paxos_epaxos::{Message, Note, Output, Request, Timer};
use paxos_messages::{Tunable as _, Tuning, multi, single};
use paxos_process::{Effects, Event, EventOf, NodeId, NodeSet, Past, Process, TimerOp};
use paxos_quorums::Quorums;

#[test]
fn basic_paxos_detects_an_outdated_copy() {
    let mut cluster = Cluster::new(|id| paxos_basic::Replica::new(id, majority()));
    let missing = cluster.missing_after(single::Request::Propose('a'));
    assert_eq!(missing, ["its own ballot in round 1", "its vote in ballot b1.1"]);
}

#[test]
fn fast_paxos_detects_an_outdated_copy() {
    let mut cluster = Cluster::new(|id| paxos_fast::Replica::new(id, Quorums::fast(NODES).unwrap()));
    assert_eq!(cluster.missing_after(single::Request::Propose('a'))[1], "its vote in ballot b0.0");
}

#[test]
fn multi_paxos_detects_an_outdated_copy() {
    let mut cluster = Cluster::new(|id| {
        paxos_multi::Replica::new(id, majority(), paxos_multi::Options::default()).tuned(Tuning::NONE)
    });

    let missing = cluster.missing_after(multi::Request::Campaign);
    assert_eq!(missing, ["its own ballot in round 1", "its promise of ballot b1.1"]);

    assert_eq!(cluster.missing_after(multi::Request::Propose('a'))[1], "its vote for slot 0 in ballot b1.1");
    cluster.fire_timer(multi::Timer::Heartbeat);
    assert_eq!(cluster.missing_after(multi::Request::Propose('b'))[1], "its vote for slot 1 in ballot b1.1");
}

#[test]
fn a_node_recovering_from_a_lost_disk_is_not_considered_outdated() {
    let node = paxos_multi::Replica::<char>::without_memory(N1, majority(), paxos_multi::Options::default(), 7)
        .tuned(Tuning::NONE);
    // Even a peer that claims to know everything can't show that this node is missing anything.
    assert_eq!(node.past(N1).lacks(Past::ALL), None);
}

#[test]
fn raft_detects_an_outdated_copy() {
    let mut cluster =
        Cluster::new(|id| paxos_raft::Replica::new(id, majority(), paxos_raft::Options::default()).tuned(Tuning::NONE));
    assert_eq!(cluster.missing_after(multi::Request::Campaign), ["its term 1", "its entry for slot 0 in term 1"]);
    assert_eq!(cluster.missing_after(multi::Request::Propose('a'))[1], "its entry for slot 1 in term 1");
}

#[test]
fn a_leaderless_log_detects_an_outdated_copy() {
    let mut cluster =
        Cluster::new(|id| paxos_instances::OfBasic::new(id, majority(), Default::default()).tuned(Tuning::NONE));
    assert_eq!(cluster.missing_after(multi::Request::Propose('a')), ["its promise or vote for slot 0"; 2]);
    assert_eq!(cluster.missing_after(multi::Request::Propose('b')), ["its promise or vote for slot 1"; 2]);
}

#[test]
fn caspaxos_detects_an_outdated_copy_and_remembers_removed_registers() {
    use paxos_cas::{Edit, Replica, Request};

    let mut cluster = Cluster::new(|id| Replica::<char, Edit>::new(id, majority()));

    let missing = cluster.missing_after(Request::Change('x', Edit::Delete));
    assert_eq!(missing, ["its promise of ballot b1.1", "its vote in ballot b1.1"]);
    assert_eq!(cluster.missing_after(Request::Change('x', Edit::Delete))[1], "its vote in ballot b2.1");

    // The checks after each step confirm that removing the register doesn't make any node look outdated.
    cluster.missing_after(Request::Collect('x'));
    assert_eq!(cluster.nodes[&N2].process.acceptors().keys().count(), 0);
}

#[test]
fn epaxos_detects_an_outdated_copy() {
    let mut cluster = Cluster::new(epaxos_replica);
    let missing = cluster.missing_after(append_request("a"));
    assert_eq!(missing, ["its command number 1", "its reply to a command numbered 1"]);

    let outdated_copy = cluster.nodes[&N2].records.clone();
    cluster.deliver(N3, Event::Request(append_request("b")));
    cluster.fire_timer(Timer::Heartbeat);
    assert_eq!(cluster.describe_missing(N2, &outdated_copy), "the last of its 2 committed commands");
}

/// Normally the programs that run the nodes compare their pasts. Here they haven't, for example because the peers run
/// an earlier version. The protocol itself must notice that the outdated node is reusing a command number.
#[test]
fn an_epaxos_node_that_reuses_a_command_number_stops_without_a_result() {
    for (key, is_compacted) in [('x', false), ('y', false), ('x', true)] {
        let mut cluster = Cluster::new(epaxos_replica);
        cluster.deliver(N1, Event::Request(append_request("a")));
        cluster.deliver(N1, Event::Request(append_request("b")));
        if is_compacted {
            cluster.deliver(N2, Event::Request(Request::Compact));
        }

        // n1 restarts with an empty disk, proposes another command and exchanges two rounds of messages with n2.
        let mut outdated_n1 = epaxos_replica(N1);
        let mut out = Effects::new();
        outdated_n1.step(Event::Request(Request::Propose(Note::Append(key, "new".into()))), &mut out);
        let peer = &mut cluster.nodes.get_mut(&N2).unwrap().process;
        for _ in 0..2 {
            let mut replies = Effects::new();
            for message in drain_messages(&mut out) {
                peer.step(Event::Receive { from: N1, message }, &mut replies);
            }
            for message in drain_messages(&mut replies) {
                outdated_n1.step(Event::Receive { from: N2, message }, &mut out);
            }
        }

        assert_eq!(out.outputs, Vec::<Output<Note>>::new());
        let missing_number = 1 + u8::from(is_compacted);
        assert_eq!(outdated_n1.missing_past().unwrap().to_string(), format!("its command number {missing_number}"));

        // The stopped node ignores all further events.
        out.clear();
        outdated_n1.step(Event::Timeout(Timer::Heartbeat), &mut out);
        assert!(out.is_empty());
    }
}

#[test]
fn recovering_an_unused_command_number_does_not_stop_its_owner() {
    let mut cluster = Cluster::new(epaxos_replica);
    cluster.deliver(N2, Event::Request(Request::Recover("c1.1".parse().unwrap())));
    cluster.fire_timer(Timer::Heartbeat);

    cluster.deliver(N1, Event::Request(append_request("a")));
    assert_eq!(cluster.nodes[&N1].process.keys().get(&'x').unwrap(), "a");
}

fn epaxos_replica(id: NodeId) -> paxos_epaxos::Replica<Note> {
    paxos_epaxos::Replica::new(id, majority()).tuned(Tuning::NONE)
}

fn append_request(text: &str) -> Request<Note> {
    Request::Propose(Note::Append('x', text.into()))
}

fn drain_messages(out: &mut paxos_epaxos::Effects<Note>) -> impl Iterator<Item = Message<Note>> {
    out.sends.drain(..).chain(out.sends_after_sync.drain(..)).map(|sent| sent.message)
}

fn majority() -> Quorums {
    Quorums::majority(NODES).unwrap()
}

/// Three nodes on a reliable network.
struct Cluster<P: Process> {
    new_process: fn(NodeId) -> P,
    nodes: BTreeMap<NodeId, Node<P>>,
}

/// A process with its disk and timers.
struct Node<P: Process> {
    process: P,
    records: Vec<P::Record>,
    /// The number of records that are known to be durable, because a vote has waited for them to be synced.
    synced_count: usize,
    timers: BTreeSet<P::Timer>,
    /// What this node's messages to its peers prove that it has stored.
    proven_past: Past,
}

impl<P: Process> Cluster<P> {
    fn new(new_process: fn(NodeId) -> P) -> Self {
        let new_node = |process| Node {
            process,
            records: Vec::new(),
            synced_count: 0,
            timers: BTreeSet::new(),
            proven_past: Past::NONE,
        };
        let mut cluster = Self { new_process, nodes: NODES.iter().map(|id| (id, new_node(new_process(id)))).collect() };

        for id in NODES {
            cluster.deliver(id, Event::Start);
        }
        cluster
    }

    /// Copies the records of n1 and n2, then sends `request` to n1. Describes what each of the two copies is missing
    /// afterwards, first n1's and then n2's.
    fn missing_after(&mut self, request: P::Request) -> [String; 2] {
        let outdated_copies = [N1, N2].map(|id| (id, self.nodes[&id].records.clone()));
        self.deliver(N1, Event::Request(request));
        outdated_copies.map(|(id, copy)| self.describe_missing(id, &copy))
    }

    /// Describes what node `id` would be missing if it restarted from `records`, judging by the messages that it has
    /// sent. Returns an empty string if nothing would be missing.
    fn describe_missing(&self, id: NodeId, records: &[P::Record]) -> String {
        let mut restarted = (self.new_process)(id);
        for record in records {
            restarted.replay(record.clone());
        }
        restarted.past(id).lacks(self.nodes[&id].proven_past).map(|missing| missing.to_string()).unwrap_or_default()
    }

    /// Fires `timer` on every node that has set it.
    fn fire_timer(&mut self, timer: P::Timer) {
        for id in NODES {
            if self.nodes[&id].timers.contains(&timer) {
                self.deliver(id, Event::Timeout(timer));
            }
        }
    }

    /// Delivers `event` to node `id`, followed by all the messages that result. Checks every node after each step.
    fn deliver(&mut self, id: NodeId, event: EventOf<P>) {
        let mut events = VecDeque::from([(id, event)]);
        for _ in 0..1_000 {
            let Some((node_id, event)) = events.pop_front() else { return };
            let node = self.nodes.get_mut(&node_id).unwrap();
            let mut out = Effects::new();
            node.process.step(event, &mut out);

            node.records.extend(out.records);
            if !out.sends_after_sync.is_empty() {
                node.synced_count = node.records.len();
            }

            for operation in out.timers {
                match operation {
                    TimerOp::Set(timer) => node.timers.insert(timer),
                    TimerOp::Cancel(timer) => node.timers.remove(&timer),
                };
            }

            for sent in out.sends.into_iter().chain(out.sends_after_sync) {
                // A message proves something only if it goes to another node.
                if !sent.to.without(node_id).is_empty() {
                    node.proven_past = node.proven_past.merge(P::past_in(&sent.message));
                }
                events.extend(
                    sent.to.iter().map(|to| (to, Event::Receive { from: node_id, message: sent.message.clone() })),
                );
            }

            self.assert_no_node_looks_outdated();
        }
        panic!("the messages do not end");
    }

    /// Checks that no node would be mistaken for an outdated copy, whether it keeps running or restarts from its synced
    /// records or a checkpoint. Also checks that no peer infers more about a node than the node's messages prove.
    fn assert_no_node_looks_outdated(&self) {
        for (id, node) in &self.nodes {
            assert_eq!(node.process.missing_past(), None);
            assert_eq!(self.describe_missing(*id, &node.records[..node.synced_count]), "", "{id} after a crash");
            assert_eq!(self.describe_missing(*id, &node.process.checkpoint()), "", "{id} after a checkpoint");
            for peer in NODES.without(*id) {
                assert_eq!(node.proven_past.lacks(self.nodes[&peer].process.past(*id)), None, "{peer} about {id}");
            }
        }
    }
}

const NODES: NodeSet = NodeSet::first(3);
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
