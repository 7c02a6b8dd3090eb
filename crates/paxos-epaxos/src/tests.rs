//! Unit tests that run replicas on an in-memory network and control which messages arrive. `paxos-models` also
//! model-checks and simulates the replica under all kinds of faults.
//!
//! `c4.1` is the fourth command of node 1, which is called its *owner*. A cluster's node IDs start at 1, so node `n` is
//! at index `n - 1`.

mod options;

use alloc::{collections::VecDeque, format, string::String, vec::Vec};

use paxos_messages::{Tunable as _, Tuning};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

use crate::{CommandId, Effects, Event, Message, Note, Record, Replica, Request, Timer};

/// An in-memory cluster in which records are durable immediately.
struct Cluster {
    nodes: Vec<Replica<Note>>,
    /// The records that each node has written.
    logs: Vec<Vec<Record<Note>>>,
    /// The undelivered messages, as `(from, to, message)`.
    in_flight: VecDeque<(u8, u8, Message<Note>)>,
}

fn new_replica(id: u8, cluster_size: u8) -> Replica<Note> {
    Replica::new(NodeId(id), Quorums::majority(NodeSet::first(cluster_size)).unwrap()).tuned(Tuning::NONE)
}

impl Cluster {
    fn new(size: u8) -> Self {
        let nodes: Vec<_> = (1..=size).map(|id| new_replica(id, size)).collect();
        Self { logs: nodes.iter().map(|_| Vec::new()).collect(), nodes, in_flight: VecDeque::new() }
    }

    /// Runs `action` on node `id`, then stores the records and queues the messages that it produced.
    fn with_node(&mut self, id: u8, action: impl FnOnce(&mut Replica<Note>, &mut Effects<Note>)) {
        let mut out = Effects::new();
        action(&mut self.nodes[usize::from(id) - 1], &mut out);

        self.logs[usize::from(id) - 1].extend(out.records);
        for sent in out.sends.into_iter().chain(out.sends_after_sync) {
            self.in_flight.extend(sent.to.iter().map(|to| (id, to.0, sent.message.clone())));
        }
    }

    fn step(&mut self, id: u8, event: Event<Note>) {
        self.with_node(id, |node, out| node.step(event, out));
    }

    /// Submits a request to node `id`, written in the syntax of scripts.
    fn request(&mut self, id: u8, text: &str) {
        self.step(id, Event::Request(text.parse().unwrap()));
    }

    /// Delivers the messages that match `should_deliver`, including any that are sent as a result, until none is left.
    fn deliver_if(&mut self, should_deliver: impl Fn(u8, u8, &Message<Note>) -> bool) {
        while let Some(position) =
            self.in_flight.iter().position(|(from, to, message)| should_deliver(*from, *to, message))
        {
            let (from, to, message) = self.in_flight.remove(position).unwrap();
            self.step(to, Event::Receive { from: NodeId(from), message });
        }
    }

    /// Delivers the messages between `nodes` and drops all others.
    fn deliver_among(&mut self, nodes: &[u8]) {
        self.deliver_if(|from, to, _| nodes.contains(&from) && nodes.contains(&to));
        self.in_flight.clear();
    }

    /// Fires `timer` on each of `nodes`, and then delivers only the messages between them.
    fn tick(&mut self, timer: Timer, nodes: &[u8]) {
        for id in nodes {
            self.step(*id, Event::Timeout(timer));
        }
        self.deliver_among(nodes);
    }

    /// Returns the string that node `id` stores under `key`.
    fn value(&self, id: u8, key: char) -> String {
        self.nodes[usize::from(id) - 1].keys().get(&key).cloned().unwrap_or_default()
    }
}

/// Tries to build an endless dependency chain. Nodes 1 and 2 take turns appending to one key, and each `PreAccept`
/// arrives just after its receiver has been given its own next command.
///
/// Returns how many of the 100 commands node 1 has committed, and how many it has executed.
fn run_dependency_chain(propose: fn(&mut Replica<Note>, Note, &mut Effects<Note>)) -> (usize, u64) {
    let mut cluster = Cluster::new(3);
    for id in [1, 2].into_iter().cycle().take(100) {
        cluster.with_node(id, |node, out| propose(node, Note::Append('x', "a".into()), out));
        // Hold back each `PreAccept` until its receiver's turn. Node 3 receives nothing.
        cluster.deliver_if(|_, to, message| to == id || to != 3 && !matches!(message, Message::PreAccept { .. }));
    }

    let node = &cluster.nodes[0];
    let blocked_count = node.open().filter(|(_, content)| content.is_some()).count();
    (blocked_count + node.executed() as usize, node.executed())
}

#[test]
fn execution_stalls_without_a_pipeline_limit() {
    // Calling `start_command` directly bypasses the limit of one open command per key.
    assert_eq!(run_dependency_chain(Replica::start_command), (99, 0));
}

#[test]
fn execution_progresses_with_one_open_command_per_key() {
    let (committed, executed) =
        run_dependency_chain(|node, command, out| node.step(Event::Request(Request::Propose(command)), out));
    assert!(executed >= 60 && committed <= executed as usize + 2, "{committed} committed, {executed} executed");
}

/// Nodes 1 and 2 have each discarded a command that the other has missed, and node 3 is down.
#[test]
fn two_nodes_that_need_each_others_snapshot_both_catch_up() {
    let mut cluster = Cluster::new(3);
    for (id, request) in [(1, "x append a"), (2, "y append b")] {
        cluster.request(id, request);
        cluster.deliver_among(&[id, 3]);
        cluster.request(id, "compact");
    }

    for _ in 0..3 {
        cluster.tick(Timer::Heartbeat, &[1, 2]);
    }

    for id in [1, 2] {
        assert_eq!([cluster.value(id, 'x'), cluster.value(id, 'y')], ["a", "b"]);
    }
}

/// The snapshot spans several pages. A node that crashes between their records restarts with its old state, and can
/// then install the snapshot from the beginning.
#[test]
fn a_snapshot_takes_effect_only_after_its_last_page() {
    let mut cluster = Cluster::new(3);
    let large_value = "a".repeat(200_000);
    for key in ['x', 'y', 'z'] {
        cluster.request(1, &format!("{key} append {large_value}"));
        cluster.deliver_among(&[1, 2]);
    }
    cluster.request(1, "compact");

    for _ in 0..2 {
        cluster.tick(Timer::Heartbeat, &[1, 3]);
    }
    // Node 3 has recorded the snapshot as three pages.
    let log = cluster.logs[2].clone();
    assert_eq!((log.len(), cluster.value(3, 'z') == large_value), (3, true));

    for surviving_pages in 0..=3 {
        let mut restarted = new_replica(3, 3);
        for record in &log[..surviving_pages] {
            restarted.replay(record.clone());
        }
        let expected = if surviving_pages == 3 { (3, 3) } else { (0, 0) };
        assert_eq!((restarted.executed(), restarted.keys().range(..).count()), expected);

        for record in &log {
            restarted.replay(record.clone());
        }
        assert!(restarted.keys() == cluster.nodes[2].keys());
    }
}

/// The graph search must not overflow the stack or start from scratch for each command.
#[test]
fn a_long_chain_executes_once_its_first_command_commits() {
    let mut node = new_replica(3, 3);
    let mut out = Effects::new();
    let chain_length = 50_000;
    let command_id = |number| CommandId { owner: NodeId(1), number };

    // Each command depends on the previous one, and the first commit arrives last.
    for number in (2..=chain_length).chain([1]) {
        let command = if number % 1_000 == 0 { Note::Append('x', "a".into()) } else { Note::Get('x') };
        let previous = (number > 1).then(|| command_id(number - 1));
        let content = crate::Content::Command(command, previous.into_iter().collect());
        node.step(
            Event::Receive { from: NodeId(1), message: Message::Commit { id: command_id(number), content } },
            &mut out,
        );

        assert_eq!(node.executed(), if number == 1 { chain_length } else { 0 });
        out.clear();
    }
}

#[test]
fn only_the_next_live_node_recovers_a_command() {
    let mut cluster = Cluster::new(5);
    cluster.request(1, "x append a");
    // Node 1's `PreAccept` arrives, but then nodes 1 and 2 fall silent.
    cluster.deliver_if(|from, _, _| from == 1);

    for _ in 0..2 {
        assert_eq!(cluster.value(3, 'x'), "");
        cluster.tick(Timer::Heartbeat, &[3, 4, 5]);
        cluster.tick(Timer::Suspicion, &[3, 4, 5]);
    }

    assert_eq!([3, 4, 5].map(|id| cluster.value(id, 'x')), ["a"; 3]);
    // Node 5 has promised only one recovery ballot, and it belongs to node 3.
    let promises = cluster.logs[4].iter().map(|record| format!("{record}")).filter(|text| text.contains("Promised"));
    assert_eq!(promises.collect::<Vec<_>>(), ["c1.1 Promised b1.3"]);
}

/// Checks that nodes 2 and 3, which form a majority, execute a command of node 2 while node 1 can send messages but not
/// receive any.
fn assert_progress_while_node_1_cannot_receive(mut cluster: Cluster) {
    cluster.request(2, "x append b");

    for timer in [Timer::Heartbeat, Timer::Retry, Timer::Heartbeat, Timer::Suspicion].repeat(40) {
        for id in 1..=3 {
            cluster.step(id, Event::Timeout(timer));
        }
        cluster.deliver_if(|_, to, _| to != 1);
        cluster.in_flight.clear();
    }

    assert_eq!([cluster.value(2, 'x'), cluster.value(3, 'x')], ["ab"; 2]);
}

#[test]
fn a_command_is_recovered_if_fetching_it_never_succeeds() {
    let mut cluster = Cluster::new(3);
    cluster.request(1, "x append a");
    // Node 1 commits its command, but the `Commit` messages are lost.
    cluster.deliver_if(|_, _, message| !matches!(message, Message::Commit { .. }));
    cluster.in_flight.clear();

    assert_progress_while_node_1_cannot_receive(cluster);
}

#[test]
fn an_owner_without_a_quorum_does_not_interrupt_other_recoveries() {
    let mut cluster = Cluster::new(3);
    cluster.request(1, "x append a");
    cluster.request(1, "recover c1.1");

    assert_progress_while_node_1_cannot_receive(cluster);
}

#[test]
fn a_stalled_snapshot_download_is_abandoned() {
    let mut cluster = Cluster::new(3);
    cluster.request(1, "x append a");
    cluster.deliver_among(&[1, 2]);

    // Node 3 starts to download a snapshot from node 1, which never receives its requests.
    cluster.step(3, Event::Receive { from: NodeId(1), message: Message::Gone { id: "c1.1".parse().unwrap() } });
    for timer in [Timer::Heartbeat, Timer::Suspicion].repeat(20) {
        for id in 1..=3 {
            cluster.step(id, Event::Timeout(timer));
        }
        cluster.deliver_if(|_, to, _| to != 1);
    }

    assert!(!cluster.nodes[2].transfers.is_receiving() && cluster.value(3, 'x') == "a");
}

/// Node 0's slow ballot must differ from the fast ballot, in which the owner's own vote is enough to commit.
#[test]
fn node_0_needs_a_majority_on_the_slow_path() {
    let members = NodeSet::first(2).with(NodeId(0));
    let mut node = Replica::<Note>::new(NodeId(0), Quorums::majority(members).unwrap()).tuned(Tuning::NONE);
    let mut out = Effects::new();
    node.step(Event::Request("x append a".parse().unwrap()), &mut out);

    let id = CommandId { owner: NodeId(0), number: 1 };
    let deps = ["c1.1".parse().unwrap()].into_iter().collect();
    node.step(Event::Receive { from: NodeId(1), message: Message::PreAcceptOk { id, deps } }, &mut out);

    assert!(out.sends.iter().any(|sent| matches!(sent.message, Message::Accept { .. })));
}

#[test]
fn a_request_to_recover_an_unknown_command_is_ignored() {
    let mut cluster = Cluster::new(3);
    cluster.request(2, "recover c4000000000.1");
    assert!(cluster.in_flight.is_empty() && cluster.logs[1].is_empty());
}

/// Four out of seven nodes are a majority but not a fast quorum. The first command waits for a timeout. The second
/// takes the slow path immediately, because the owner has noticed by then that the other nodes are down.
#[test]
fn an_owner_stops_waiting_for_an_unreachable_fast_quorum() {
    let mut cluster = Cluster::new(7);
    let live_nodes = [1, 2, 3, 4];

    cluster.request(1, "x append a");
    cluster.deliver_among(&live_nodes);
    for _ in 0..2 {
        assert_eq!(cluster.value(1, 'x'), "");
        cluster.tick(Timer::Retry, &live_nodes);
    }

    for _ in 0..2 {
        cluster.tick(Timer::Heartbeat, &live_nodes);
        cluster.tick(Timer::Suspicion, &live_nodes);
    }

    cluster.request(1, "x append b");
    cluster.deliver_among(&live_nodes);
    assert_eq!(cluster.value(4, 'x'), "ab");
}

#[test]
fn a_single_node_cluster_executes_commands() {
    let mut cluster = Cluster::new(1);
    for request in ["x append a", "all get", "x append b"] {
        cluster.request(1, request);
    }
    cluster.deliver_among(&[1]);

    assert_eq!((cluster.value(1, 'x'), cluster.nodes[0].is_quiescent()), ("ab".into(), true));
}

#[test]
fn valid_requests_round_trip_and_invalid_ones_are_rejected() {
    for text in ["x append two words", "x get", "all get", "recover c12.3", "compact"] {
        assert_eq!(text.parse::<Request<Note>>().map(|request| format!("{request}")).as_deref(), Ok(text));
    }

    for text in ["", "x append", "xy get", "all append a", "x get a", "recover c0.1", "recover c1.64", "recover"] {
        assert!(text.parse::<Request<Note>>().is_err(), "{text}");
    }
}

#[test]
fn a_new_replica_has_the_shipped_tuning_until_it_is_turned_off() {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let replica = Replica::<Note>::new(NodeId(1), quorums);

    assert_eq!(replica, replica.clone().tuned(Tuning::SHIPPED));
    assert_eq!(replica.tuned(Tuning::NONE), Replica::untuned(NodeId(1), quorums));
}
