//! Tests real Multi-Paxos nodes when one of them loses its disk or stops while it is the leader, and how they batch
//! commands.

use std::{
    collections::BTreeMap,
    fs, thread,
    time::{Duration, Instant},
};

use paxos_messages::{
    Timed, Timeouts, Tunable as _, Tuning,
    multi::{Entry, Output, Record, Request},
};
use paxos_multi::{Options, Replica};
use paxos_node::{Beginning, Connection, KnownNodes, Matching, Node, NodeData, Peers};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_testbed::{WAIT_LIMIT, eventually};

use crate::{ClusterLayout, identity};

type MultiReplica = Replica<String>;
/// A node and its record of the data directories' IDs, which reports whether it has lost its data.
type RunningNode = (Node<MultiReplica, Matching<MultiReplica>>, Option<KnownNodes>);

/// Starts a node in the way that the [`NodeData`] documentation recommends.
fn start_node(layout: &ClusterLayout, timeouts: &Timeouts, id: u8, beginning: Beginning) -> RunningNode {
    let id = NodeId(id);
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let data = NodeData::<Record<String>>::open(layout.data_directory(id), identity(id), beginning).unwrap();
    let options = Options { window: CONCURRENT_COMMANDS as u64, ..Options::default() };
    let replica = match data.is_lost() {
        false => Replica::new(id, quorums, options).tuned(Tuning::NONE),
        // A replica "without memory" doesn't vote until it has recovered from its peers.
        true => Replica::without_memory(id, quorums, options, 1).tuned(Tuning::NONE),
    };

    let timeouts = timeouts.clone();
    let durations = Box::new(move |timer| Timed::length(timer, &timeouts));
    // Match each request with the output that responds to it.
    let answers = Matching::<MultiReplica>::new(|request, output| match (request, output) {
        (Request::Campaign, Output::Leads { .. }) => true,
        (Request::Propose(proposed), Output::Chosen { value: Entry::Command(chosen), .. }) => proposed == chosen,
        (Request::Propose(proposed), Output::Refused { value, .. }) => proposed == value,
        _ => false,
    });

    data.start(Peers::default(), layout.config(id, durations, answers), replica, ()).unwrap()
}

/// Proposes `value` to each of `nodes` in turn until it is chosen, and returns its slot. Returns `None` if `timeout`
/// expires first.
///
/// Each attempt has its own timeout. If a leader is replaced before another node has voted, its proposal is neither
/// chosen nor rejected.
fn propose_until_chosen(nodes: &[&RunningNode], value: &str, timeout: Duration) -> Option<u64> {
    let deadline = Instant::now() + timeout;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    let attempt_timeout = WAIT_LIMIT / 20;
    let await_response = |response| runtime.block_on(async { tokio::time::timeout(attempt_timeout, response).await });

    for (node, _) in nodes.iter().cycle().take_while(|_| Instant::now() < deadline) {
        if let Ok(response) = node.handle().ask(Request::Propose(value.into()))
            && let Ok(Ok(Output::Chosen { slot, .. })) = await_response(response)
        {
            return Some(slot.0);
        }
        thread::sleep(Duration::from_millis(5));
    }
    None
}

/// Waits until the node is connected to all of its peers.
fn wait_for_peers((node, _): &RunningNode) {
    eventually("the nodes connect", || node.handle().stats().counts().peers.values().all(|peer| peer.connected));
}

fn stop_node((node, _): RunningNode) {
    node.handle().stop();
    node.join().unwrap();
}

#[test]
fn losing_a_disk_does_not_lose_acknowledged_writes() {
    let layout = ClusterLayout::new();
    let start = |id, beginning| start_node(&layout, &Timeouts::default(), id, beginning);
    let [n1, n2, n3] = [1, 2, 3].map(|id| start(id, Beginning::NewCluster));
    propose_until_chosen(&[&n1, &n2, &n3], "before", WAIT_LIMIT).expect("three nodes");
    wait_for_peers(&n3); // n1 and n2 may have chosen the value before n3 connected to them

    stop_node(n3);
    let acknowledged_slot = propose_until_chosen(&[&n1, &n2], "acknowledged", WAIT_LIMIT).expect("two of three nodes");

    // n2 goes down, and n1 loses its disk. If n1 voted as if it were new, it could choose a different value together
    // with n3.
    stop_node(n2);
    stop_node(n1);
    fs::remove_dir_all(layout.data_directory(NodeId(1))).unwrap();
    let n3 = start(3, Beginning::NewCluster);
    let (node, known_nodes) = start(1, Beginning::NewCluster); // as if `--new-cluster` were still set

    // n3 remembers n1's earlier data, so n1 must stop on its own.
    let join_thread = thread::spawn(|| node.join().unwrap());
    eventually("n1 ends by itself", || join_thread.is_finished());
    join_thread.join().unwrap();
    let reason = known_nodes.unwrap().lost().expect("n3 knows that n1 had data before");
    assert!(reason.contains("n1 has lost its data"), "{reason}");

    // Restarted as a node that has lost its data, n1 must not vote until n2 is back.
    let n1 = start(1, Beginning::Lost);
    let early_slot = propose_until_chosen(&[&n1, &n3], "too early", Duration::from_secs(2));
    assert_eq!(early_slot, None, "n1 has voted, although it does not know its earlier votes");

    let n2 = start(2, Beginning::NewCluster);
    let later_slot = propose_until_chosen(&[&n1, &n2, &n3], "after", WAIT_LIMIT).expect("three nodes");
    assert!(acknowledged_slot < later_slot, "the acknowledged write has lost its slot");

    for node in [n1, n2, n3] {
        stop_node(node);
    }
}

/// The number of commands that are proposed concurrently.
const CONCURRENT_COMMANDS: usize = 500;

/// Makes the node the leader and proposes all the commands concurrently. Returns how many messages the leader sent to
/// each peer in the meantime.
async fn elect_and_propose_concurrently(node @ (leader, _): &RunningNode) -> BTreeMap<NodeId, u64> {
    let peer_counts = || leader.handle().stats().counts().peers.into_iter();
    wait_for_peers(node);

    let deadline = Instant::now() + WAIT_LIMIT;
    let connection: Connection<Request<String>, Output<String>> =
        Connection::connect(leader.address(), "test", None, deadline).await.unwrap();
    connection.ask(&Request::Campaign).await.unwrap();

    let initial_counts: BTreeMap<_, _> = peer_counts().collect();
    let responses: Vec<_> =
        (0..CONCURRENT_COMMANDS).map(|n| connection.ask(&Request::Propose(n.to_string()))).collect();
    for response in responses {
        tokio::time::timeout(WAIT_LIMIT, response).await.unwrap().unwrap();
    }

    peer_counts().map(|(peer, counts)| (peer, counts.sent - initial_counts[&peer].sent)).collect()
}

#[tokio::test]
async fn commands_are_batched_into_messages() {
    let endless_timeout = 10 * WAIT_LIMIT..=10 * WAIT_LIMIT; // keeps the nodes from starting elections on their own
    let layout = ClusterLayout::new();
    let timeouts = Timeouts { election: endless_timeout, ..Timeouts::default() };

    let [leader, n2, n3] = [1, 2, 3].map(|id| start_node(&layout, &timeouts, id, Beginning::NewCluster));
    let sent_counts = elect_and_propose_concurrently(&leader).await;
    assert!(sent_counts.values().all(|count| *count < CONCURRENT_COMMANDS as u64 / 2), "{sent_counts:?}");

    for node in [leader, n2, n3] {
        stop_node(node);
    }
}

/// The minimum election timeout is longer than the test's time limit, so only the closed connections can trigger the
/// election.
#[tokio::test]
async fn followers_notice_immediately_that_the_leader_has_stopped() {
    let election_timeout = 10 * WAIT_LIMIT..=10 * WAIT_LIMIT + Duration::from_millis(400);
    let layout = ClusterLayout::new();
    let timeouts = Timeouts { election: election_timeout, ..Timeouts::default() };
    let [leader, n2, n3] = [1, 2, 3].map(|id| start_node(&layout, &timeouts, id, Beginning::NewCluster));
    elect_and_propose_concurrently(&leader).await;

    let is_following_n1 = |(node, _): &RunningNode| {
        let response = node.handle().ask(Request::Propose("who leads?".into())).unwrap().blocking_recv();
        matches!(
            response,
            Ok(Output::Refused { why: paxos_multi::messages::multi::Refusal::NotLeader(Some(NodeId(1))), .. })
        )
    };

    // Blocking calls aren't allowed on the async runtime's thread.
    let test_thread = thread::spawn(move || {
        eventually("the followers know their leader", || is_following_n1(&n2) && is_following_n1(&n3));
        stop_node(leader);
        assert!(propose_until_chosen(&[&n2, &n3], "after", WAIT_LIMIT).is_some());
        for node in [n2, n3] {
            stop_node(node);
        }
    });
    test_thread.join().unwrap();
}
