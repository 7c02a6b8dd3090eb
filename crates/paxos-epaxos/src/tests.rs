//! Tests with a network that the test controls. `paxos-models` searches and simulates the replica with all kinds of
//! faults.

mod options;

use alloc::{collections::VecDeque, format, string::String, vec::Vec};

use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

use crate::{CommandId, Effects, Event, Message, Note, Record, Replica, Request, Timer};

/// Nodes whose records are stable at once, and the messages between them.
struct Cluster {
    nodes: Vec<Replica<Note>>,
    logs: Vec<Vec<Record<Note>>>,
    flying: VecDeque<(u8, u8, Message<Note>)>,
}

fn replica(id: u8, count: u8) -> Replica<Note> {
    Replica::new(NodeId(id), Quorums::majority(NodeSet::first(count)).unwrap())
}

impl Cluster {
    fn new(count: u8) -> Self {
        let nodes: Vec<_> = (1..=count).map(|id| replica(id, count)).collect();
        Self { logs: nodes.iter().map(|_| Vec::new()).collect(), nodes, flying: VecDeque::new() }
    }

    fn act(&mut self, id: u8, action: impl FnOnce(&mut Replica<Note>, &mut Effects<Note>)) {
        let mut out = Effects::new();
        action(&mut self.nodes[usize::from(id) - 1], &mut out);
        self.logs[usize::from(id) - 1].extend(out.records);
        for sent in out.sends.into_iter().chain(out.sends_after_sync) {
            self.flying.extend(sent.to.iter().map(|to| (id, to.0, sent.message.clone())));
        }
    }

    fn step(&mut self, id: u8, event: Event<Note>) {
        self.act(id, |node, out| node.step(event, out));
    }

    fn ask(&mut self, id: u8, request: &str) {
        self.step(id, Event::Request(request.parse().unwrap()));
    }

    /// Delivers the messages that `arrives` selects, until there are no more.
    fn deliver(&mut self, arrives: impl Fn(u8, u8, &Message<Note>) -> bool) {
        while let Some(position) = self.flying.iter().position(|(from, to, message)| arrives(*from, *to, message)) {
            let (from, to, message) = self.flying.remove(position).unwrap();
            self.step(to, Event::Receive { from: NodeId(from), message });
        }
    }

    /// Delivers the messages between these nodes, and loses all others.
    fn among(&mut self, nodes: &[u8]) {
        self.deliver(|from, to, _| nodes.contains(&from) && nodes.contains(&to));
        self.flying.clear();
    }

    fn tick(&mut self, timer: Timer, nodes: &[u8]) {
        nodes.iter().for_each(|id| self.step(*id, Event::Timeout(timer)));
        self.among(nodes);
    }

    fn text(&self, id: u8, key: char) -> String {
        self.nodes[usize::from(id) - 1].keys().get(&key).cloned().unwrap_or_default()
    }
}

/// Nodes 1 and 2 append in turn, and each `PreAccept` arrives just after its receiver has got its next command. Returns
/// how many of 100 commands node 1 has committed and executed.
fn chain(propose: fn(&mut Replica<Note>, Note, &mut Effects<Note>)) -> (usize, u64) {
    let mut cluster = Cluster::new(3);
    for id in [1, 2].into_iter().cycle().take(100) {
        cluster.act(id, |node, out| propose(node, Note::Append('x', "a".into()), out));
        cluster.deliver(|_, to, message| to == id || to != 3 && !matches!(message, Message::PreAccept { .. }));
    }
    let node = &cluster.nodes[0];
    (node.open().filter(|(_, content)| content.is_some()).count() + node.executed() as usize, node.executed())
}

#[test]
fn without_the_limit_of_one_open_command_nothing_is_executed() {
    assert_eq!(chain(Replica::begin), (99, 0));
}

#[test]
fn with_the_limit_execution_continues() {
    let (committed, executed) = chain(|node, note, out| node.step(Event::Request(Request::Propose(note)), out));
    assert!(60 <= executed && committed <= executed as usize + 2, "{committed} committed, {executed} executed");
}

/// Each of two nodes has forgotten a command that the other one lacks, and the third one has stopped.
#[test]
fn two_nodes_that_need_each_others_snapshot_both_catch_up() {
    let mut cluster = Cluster::new(3);
    for (id, request) in [(1, "x append a"), (2, "y append b")] {
        cluster.ask(id, request);
        cluster.among(&[id, 3]);
        cluster.ask(id, "compact");
    }
    (0..3).for_each(|_| cluster.tick(Timer::Heartbeat, &[1, 2]));
    for id in [1, 2] {
        assert_eq!([cluster.text(id, 'x'), cluster.text(id, 'y')], ["a", "b"]);
    }
}

/// The snapshot has several pages. After a crash between their records, the node has its old state, and begins again.
#[test]
fn a_snapshot_counts_only_with_all_its_pages() {
    let (mut cluster, long) = (Cluster::new(3), "a".repeat(200_000));
    for key in ['x', 'y', 'z'] {
        cluster.ask(1, &format!("{key} append {long}"));
        cluster.among(&[1, 2]);
    }
    cluster.ask(1, "compact");
    (0..2).for_each(|_| cluster.tick(Timer::Heartbeat, &[1, 3]));
    let log = cluster.logs[2].clone();
    assert_eq!((log.len(), cluster.text(3, 'z') == long), (3, true));
    for kept in 0..=3 {
        let mut restarted = replica(3, 3);
        log[..kept].iter().for_each(|record| restarted.replay(record.clone()));
        assert_eq!((restarted.executed(), restarted.keys().range(..).count()), if kept == 3 { (3, 3) } else { (0, 0) });
        log.iter().for_each(|record| restarted.replay(record.clone()));
        assert!(restarted.keys() == cluster.nodes[2].keys());
    }
}

/// The search for the order must neither overflow the stack, nor begin again for each command.
#[test]
fn a_node_executes_a_long_chain_that_has_waited_for_its_first_command() {
    let (mut node, mut out, count) = (replica(3, 3), Effects::new(), 50_000);
    let id = |number| CommandId { owner: NodeId(1), number };
    for number in (2..=count).chain([1]) {
        let note = if number % 1_000 == 0 { Note::Append('x', "a".into()) } else { Note::Get('x') };
        let content = crate::Content::Command(note, (1 < number).then(|| id(number - 1)).into_iter().collect());
        node.step(Event::Receive { from: NodeId(1), message: Message::Commit { id: id(number), content } }, &mut out);
        assert_eq!(node.executed(), if number == 1 { count } else { 0 });
        out.clear();
    }
}

#[test]
fn only_the_next_running_node_recovers_a_command() {
    let mut cluster = Cluster::new(5);
    cluster.ask(1, "x append a");
    cluster.deliver(|from, _, _| from == 1);
    for _ in 0..2 {
        assert_eq!(cluster.text(3, 'x'), "");
        cluster.tick(Timer::Heartbeat, &[3, 4, 5]);
        cluster.tick(Timer::Suspicion, &[3, 4, 5]);
    }
    assert_eq!([3, 4, 5].map(|id| cluster.text(id, 'x')), ["a"; 3]);
    let promised = cluster.logs[4].iter().map(|record| format!("{record}")).filter(|text| text.contains("Promised"));
    assert_eq!(promised.collect::<Vec<_>>(), ["c1.1 Promised b1.3"]);
}

/// Node 1 sends, but hears nothing. Nodes 2 and 3 are a majority, so they must execute a command of node 2.
fn continues_beside_a_deaf_node(mut cluster: Cluster) {
    cluster.ask(2, "x append b");
    for timer in [Timer::Heartbeat, Timer::Retry, Timer::Heartbeat, Timer::Suspicion].repeat(40) {
        (1..=3).for_each(|id| cluster.step(id, Event::Timeout(timer)));
        cluster.deliver(|_, to, _| to != 1);
        cluster.flying.clear();
    }
    assert_eq!([cluster.text(2, 'x'), cluster.text(3, 'x')], ["ab"; 2]);
}

#[test]
fn a_command_is_recovered_if_the_node_that_offers_it_never_answers() {
    let mut cluster = Cluster::new(3);
    cluster.ask(1, "x append a");
    cluster.deliver(|_, _, message| !matches!(message, Message::Commit { .. }));
    cluster.flying.clear();
    continues_beside_a_deaf_node(cluster);
}

#[test]
fn an_owner_without_a_quorum_does_not_interrupt_the_recoveries_of_others() {
    let mut cluster = Cluster::new(3);
    cluster.ask(1, "x append a");
    cluster.ask(1, "recover c1.1");
    continues_beside_a_deaf_node(cluster);
}

#[test]
fn a_snapshot_that_never_arrives_is_given_up() {
    let mut cluster = Cluster::new(3);
    cluster.ask(1, "x append a");
    cluster.among(&[1, 2]);
    cluster.step(3, Event::Receive { from: NodeId(1), message: Message::Gone { id: "c1.1".parse().unwrap() } });
    for timer in [Timer::Heartbeat, Timer::Suspicion].repeat(20) {
        (1..=3).for_each(|id| cluster.step(id, Event::Timeout(timer)));
        cluster.deliver(|_, to, _| to != 1);
    }
    assert!(!cluster.nodes[2].transfers.is_receiving() && cluster.text(3, 'x') == "a");
}

/// The slow ballot of node 0 must differ from the fast ballot, in which the vote of the owner is the last one.
#[test]
fn node_0_needs_a_majority_on_the_slow_path() {
    let members = NodeSet::first(2).with(NodeId(0));
    let (mut node, mut out) = (Replica::<Note>::new(NodeId(0), Quorums::majority(members).unwrap()), Effects::new());
    node.step(Event::Request("x append a".parse().unwrap()), &mut out);
    let (id, deps) = (CommandId { owner: NodeId(0), number: 1 }, ["c1.1".parse().unwrap()].into_iter().collect());
    node.step(Event::Receive { from: NodeId(1), message: Message::PreAcceptOk { id, deps } }, &mut out);
    assert!(out.sends.iter().any(|sent| matches!(sent.message, Message::Accept { .. })));
}

#[test]
fn a_request_cannot_invent_commands() {
    let mut cluster = Cluster::new(3);
    cluster.ask(2, "recover c4000000000.1");
    assert!(cluster.flying.is_empty() && cluster.logs[1].is_empty());
}

/// Four of seven nodes are a majority, but no fast quorum.
#[test]
fn without_a_fast_quorum_the_owner_waits_only_until_it_knows() {
    let (mut cluster, running) = (Cluster::new(7), [1, 2, 3, 4]);
    cluster.ask(1, "x append a");
    cluster.among(&running);
    for _ in 0..2 {
        assert_eq!(cluster.text(1, 'x'), "");
        cluster.tick(Timer::Retry, &running);
    }
    for _ in 0..2 {
        cluster.tick(Timer::Heartbeat, &running);
        cluster.tick(Timer::Suspicion, &running);
    }
    cluster.ask(1, "x append b");
    cluster.among(&running);
    assert_eq!(cluster.text(4, 'x'), "ab");
}

#[test]
fn one_node_is_a_cluster() {
    let mut cluster = Cluster::new(1);
    ["x append a", "all get", "x append b"].into_iter().for_each(|request| cluster.ask(1, request));
    cluster.among(&[1]);
    assert_eq!((cluster.text(1, 'x'), cluster.nodes[0].is_at_rest()), ("ab".into(), true));
}

#[test]
fn requests_are_read_as_they_are_written() {
    for text in ["x append two words", "x get", "all get", "recover c12.3", "compact"] {
        assert_eq!(text.parse::<Request<Note>>().map(|request| format!("{request}")).as_deref(), Ok(text));
    }
    for text in ["", "x append", "xy get", "all append a", "x get a", "recover c0.1", "recover c1.64", "recover"] {
        assert!(text.parse::<Request<Note>>().is_err(), "{text}");
    }
}
