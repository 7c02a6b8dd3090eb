//! In each protocol, the peers of a node can tell an old copy of its data from the data that it has used last.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use paxos_epaxos::{Message, Note, Output, Request, Timer};
use paxos_messages::{multi, single};
use paxos_process::{Effects, Event, EventOf, NodeId, NodeSet, Past, Process, TimerOp};
use paxos_quorums::Quorums;

#[test]
fn basic_paxos() {
    let mut cluster = Cluster::new(|id| paxos_basic::Replica::new(id, majority()));
    let missing = cluster.missing_after(single::Request::Propose('a'));
    assert_eq!(missing, ["its own ballot in round 1", "its vote in ballot b1.1"]);
}

#[test]
fn fast_paxos() {
    let mut cluster = Cluster::new(|id| paxos_fast::Replica::new(id, Quorums::fast(NODES).unwrap()));
    assert_eq!(cluster.missing_after(single::Request::Propose('a'))[1], "its vote in ballot b0.0");
}

#[test]
fn multi_paxos() {
    let mut cluster = Cluster::new(|id| paxos_multi::Replica::new(id, majority(), paxos_multi::Options::default()));
    let missing = cluster.missing_after(multi::Request::Campaign);
    assert_eq!(missing, ["its own ballot in round 1", "its promise of ballot b1.1"]);
    assert_eq!(cluster.missing_after(multi::Request::Propose('a'))[1], "its vote for slot 0 in ballot b1.1");
    cluster.fire(multi::Timer::Heartbeat);
    assert_eq!(cluster.missing_after(multi::Request::Propose('b'))[1], "its vote for slot 1 in ballot b1.1");
}

#[test]
fn a_node_that_recovers_from_a_lost_disk_lacks_nothing() {
    let node = paxos_multi::Replica::<char>::without_memory(N1, majority(), paxos_multi::Options::default(), 7);
    assert_eq!(node.past(N1).lacks(Past::ALL), None);
}

#[test]
fn raft() {
    let mut cluster = Cluster::new(|id| paxos_raft::Replica::new(id, majority(), paxos_raft::Options::default()));
    assert_eq!(cluster.missing_after(multi::Request::Campaign), ["its term 1", "its entry for slot 0 in term 1"]);
    assert_eq!(cluster.missing_after(multi::Request::Propose('a'))[1], "its entry for slot 1 in term 1");
}

#[test]
fn a_log_without_a_leader() {
    let mut cluster = Cluster::new(|id| paxos_instances::OfBasic::new(id, majority(), Default::default()));
    assert_eq!(cluster.missing_after(multi::Request::Propose('a')), ["its promise or vote for slot 0"; 2]);
    assert_eq!(cluster.missing_after(multi::Request::Propose('b')), ["its promise or vote for slot 1"; 2]);
}

#[test]
fn cas_paxos_also_after_a_register_was_removed() {
    use paxos_cas::{Edit, Replica, Request};
    let mut cluster = Cluster::new(|id| Replica::<char, Edit>::new(id, majority()));
    let missing = cluster.missing_after(Request::Change('x', Edit::Delete));
    assert_eq!(missing, ["its promise of ballot b1.1", "its vote in ballot b1.1"]);
    assert_eq!(cluster.missing_after(Request::Change('x', Edit::Delete))[1], "its vote in ballot b2.1");
    cluster.missing_after(Request::Collect('x'));
    assert_eq!(cluster.nodes[&N2].process.acceptors().keys().count(), 0);
}

#[test]
fn egalitarian_paxos() {
    let mut cluster = Cluster::new(egalitarian);
    let missing = cluster.missing_after(append("a"));
    assert_eq!(missing, ["its command number 1", "its reply to a command numbered 1"]);
    let copy = cluster.nodes[&N2].log.clone();
    cluster.step(N3, Event::Request(append("b")));
    cluster.fire(Timer::Heartbeat);
    assert_eq!(cluster.missing(N2, &copy), "the last of its 2 committed commands");
}

/// The drivers have not compared what they know, for example because the peers have an earlier version.
#[test]
fn an_owner_that_uses_a_number_again_stops_and_reports_no_result() {
    for (key, is_compacted) in [('x', false), ('y', false), ('x', true)] {
        let mut cluster = Cluster::new(egalitarian);
        cluster.step(N1, Event::Request(append("a")));
        cluster.step(N1, Event::Request(append("b")));
        if is_compacted {
            cluster.step(N2, Event::Request(Request::Compact));
        }
        let (mut old, mut out) = (egalitarian(N1), Effects::new());
        old.step(Event::Request(Request::Propose(Note::Append(key, "new".into()))), &mut out);
        let peer = &mut cluster.nodes.get_mut(&N2).unwrap().process;
        for _ in 0..2 {
            let mut answers = Effects::new();
            for message in sent(&mut out) {
                peer.step(Event::Receive { from: N1, message }, &mut answers);
            }
            sent(&mut answers).for_each(|message| old.step(Event::Receive { from: N2, message }, &mut out));
        }
        assert_eq!(out.outputs, Vec::<Output<Note>>::new());
        let number = 1 + u8::from(is_compacted);
        assert_eq!(old.missing_past().unwrap().to_string(), format!("its command number {number}"));
        out.clear();
        old.step(Event::Timeout(Timer::Heartbeat), &mut out);
        assert!(out.is_empty());
    }
}

#[test]
fn the_recovery_of_an_unused_number_does_not_stop_its_owner() {
    let mut cluster = Cluster::new(egalitarian);
    cluster.step(N2, Event::Request(Request::Recover("c1.1".parse().unwrap())));
    cluster.fire(Timer::Heartbeat);
    cluster.step(N1, Event::Request(append("a")));
    assert_eq!(cluster.nodes[&N1].process.keys().get(&'x').unwrap(), "a");
}

fn egalitarian(id: NodeId) -> paxos_epaxos::Replica<Note> {
    paxos_epaxos::Replica::new(id, majority())
}

fn append(text: &str) -> Request<Note> {
    Request::Propose(Note::Append('x', text.into()))
}

fn sent(out: &mut paxos_epaxos::Effects<Note>) -> impl Iterator<Item = Message<Note>> {
    out.sends.drain(..).chain(out.sends_after_sync.drain(..)).map(|sent| sent.message)
}

fn majority() -> Quorums {
    Quorums::majority(NODES).unwrap()
}

/// Three nodes that lose no message.
struct Cluster<P: Process> {
    new: fn(NodeId) -> P,
    nodes: BTreeMap<NodeId, Node<P>>,
}

struct Node<P: Process> {
    process: P,
    log: Vec<P::Record>,
    /// The number of records that a vote has waited for.
    synced: usize,
    timers: BTreeSet<P::Timer>,
    /// What the messages of this node to its peers have proved.
    proved: Past,
}

impl<P: Process> Cluster<P> {
    fn new(new: fn(NodeId) -> P) -> Self {
        let node = |process| Node { process, log: Vec::new(), synced: 0, timers: BTreeSet::new(), proved: Past::NONE };
        let mut cluster = Self { new, nodes: NODES.iter().map(|id| (id, node(new(id)))).collect() };
        NODES.iter().for_each(|id| cluster.step(id, Event::Start));
        cluster
    }

    /// Copies the data of n1 and n2, and sends n1 a request. Returns what the copies then lack.
    fn missing_after(&mut self, request: P::Request) -> [String; 2] {
        let copies = [N1, N2].map(|id| (id, self.nodes[&id].log.clone()));
        self.step(N1, Event::Request(request));
        copies.map(|(id, copy)| self.missing(id, &copy))
    }

    /// What node `id` lacks after a start with these records, as far as its peers know.
    fn missing(&self, id: NodeId, records: &[P::Record]) -> String {
        let mut restarted = (self.new)(id);
        records.iter().for_each(|record| restarted.replay(record.clone()));
        restarted.past(id).lacks(self.nodes[&id].proved).map(|missing| missing.to_string()).unwrap_or_default()
    }

    fn fire(&mut self, timer: P::Timer) {
        for id in NODES {
            if self.nodes[&id].timers.contains(&timer) {
                self.step(id, Event::Timeout(timer));
            }
        }
    }

    fn step(&mut self, id: NodeId, event: EventOf<P>) {
        let mut events = VecDeque::from([(id, event)]);
        for _ in 0..1_000 {
            let Some((from, event)) = events.pop_front() else { return };
            let (node, mut out) = (self.nodes.get_mut(&from).unwrap(), Effects::new());
            node.process.step(event, &mut out);
            node.log.extend(out.records);
            if !out.sends_after_sync.is_empty() {
                node.synced = node.log.len();
            }
            for operation in out.timers {
                match operation {
                    TimerOp::Set(timer) => node.timers.insert(timer),
                    TimerOp::Cancel(timer) => node.timers.remove(&timer),
                };
            }
            for sent in out.sends.into_iter().chain(out.sends_after_sync) {
                if !sent.to.without(from).is_empty() {
                    node.proved = node.proved.merge(P::past_in(&sent.message));
                }
                events.extend(sent.to.iter().map(|to| (to, Event::Receive { from, message: sent.message.clone() })));
            }
            self.check_that_no_node_would_stop();
        }
        panic!("the messages do not end");
    }

    fn check_that_no_node_would_stop(&self) {
        for (id, node) in &self.nodes {
            assert_eq!(node.process.missing_past(), None);
            assert_eq!(self.missing(*id, &node.log[..node.synced]), "", "{id} after a crash");
            assert_eq!(self.missing(*id, &node.process.checkpoint()), "", "{id} after a checkpoint");
            for peer in NODES.without(*id) {
                assert_eq!(node.proved.lacks(self.nodes[&peer].process.past(*id)), None, "{peer} about {id}");
            }
        }
    }
}

const NODES: NodeSet = NodeSet::first(3);
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
