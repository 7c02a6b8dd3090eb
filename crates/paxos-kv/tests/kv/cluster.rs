//! Tests snapshot transfer in a simulated cluster. `paxos-models` runs similar clusters with random faults.

use paxos_kv::{Ask, Batch, Command, Options, Outcome, Output, Reply, Request, Service, SessionId, Written};
use paxos_messages::{Tunable as _, Tuning, multi::Timer};
use paxos_multi::Replica;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, ChoiceOf, Setting, World};

use crate::append;

type KvNode = Service<Replica<Batch>>;

/// Applies `choice`, delivers all resulting messages and returns the nodes' outputs.
fn apply_and_settle(world: &mut World<KvNode>, choice: &ChoiceOf<KvNode>) -> Vec<(NodeId, Output)> {
    let mut outputs = Vec::new();
    world.apply(choice, &mut outputs);
    world.stabilize(&mut outputs);
    outputs
}

/// Creates a three-node cluster in which n1 is the leader and sessions 1 to 3 are open.
fn cluster_with_leader(options: Options) -> World<KvNode> {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let new_replica = move |id| Replica::new(id, quorums, paxos_multi::Options { window: 4, retain: 0 });
    let mut world =
        World::new(Setting::new(quorums), move |id| Service::new(new_replica(id), options).tuned(Tuning::NONE));

    let open_session = |token| Request::client(token, Ask::Execute(Command::Open { nonce: 0 }));
    for request in [Request::Campaign, open_session(0), open_session(1), open_session(2)] {
        apply_and_settle(&mut world, &Choice::Request(NodeId(1), request));
    }
    world
}

#[test]
fn a_restarted_node_catches_up_from_a_snapshot_that_includes_stored_responses() {
    let mut world = cluster_with_leader(Options { compact_after: 100, ..Options::default() });
    let append_request = |node_id, sequence| {
        let operation = append("k", "x");
        let command = Command::Do { session: SessionId(1), sequence, acknowledged: sequence, operation };
        Choice::Request(NodeId(node_id), Request::client(1, Ask::Execute(command)))
    };

    // n3 is down during twelve writes and misses all their messages.
    apply_and_settle(&mut world, &Choice::Crash(NodeId(3)));
    for sequence in 0..12 {
        apply_and_settle(&mut world, &append_request(1, sequence));
    }
    while let Some(index) = world.network().iter().position(|packet| packet.to == NodeId(3)) {
        world.apply(&Choice::Drop(index), &mut ());
    }

    // After it restarts, the leader's heartbeats make it catch up.
    let mut outputs = apply_and_settle(&mut world, &Choice::Restart(NodeId(3)));
    for _ in 0..5 {
        outputs.extend(apply_and_settle(&mut world, &Choice::Fire(NodeId(1), Timer::Heartbeat)));
    }
    let is_restored = outputs.iter().any(|(id, output)| *id == NodeId(3) && matches!(output, Output::Restored { .. }));
    assert!(is_restored, "the log no longer has the missing slots, so the node needs the snapshot");
    assert_eq!(world.process(NodeId(3)).machine(), world.process(NodeId(1)).machine());

    // As the new leader, n3 responds to a retry of the last write without executing it again.
    apply_and_settle(&mut world, &Choice::Request(NodeId(3), Request::Campaign));
    let stored_response = Reply::Done(Outcome::Wrote(Written::Appended { length: 12 }));
    let outputs = apply_and_settle(&mut world, &append_request(3, 11));
    assert!(outputs.contains(&(NodeId(3), Output::Answer { token: 1, reply: stored_response })));
}
