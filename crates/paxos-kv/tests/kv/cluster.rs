//! A simulated cluster in which a node needs a snapshot. `paxos-models` runs such clusters with random faults.

use paxos_kv::{Ask, Batch, Command, Options, Outcome, Output, Reply, Request, Service, SessionId, Written};
use paxos_messages::multi::Timer;
use paxos_multi::Replica;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, ChoiceOf, Setting, World};

use crate::append;

type Kv = Service<Replica<Batch>>;

/// Applies this choice, delivers all messages, and returns the outputs.
fn apply(world: &mut World<Kv>, choice: &ChoiceOf<Kv>) -> Vec<(NodeId, Output)> {
    let mut outputs = Vec::new();
    world.apply(choice, &mut outputs);
    world.stabilize(&mut outputs);
    outputs
}

/// Three nodes. The first one leads, and sessions 1 to 3 are open.
fn cluster(options: Options) -> World<Kv> {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let replica = move |id| Replica::new(id, quorums, paxos_multi::Options { window: 4, retain: 0 });
    let mut world = World::new(Setting::new(quorums), move |id| Service::new(replica(id), options));
    let open = |token| Request::client(token, Ask::Execute(Command::Open { nonce: 0 }));
    for request in [Request::Campaign, open(0), open(1), open(2)] {
        apply(&mut world, &Choice::Request(NodeId(1), request));
    }
    world
}

#[test]
fn a_node_that_was_down_installs_a_snapshot_with_the_earlier_answers() {
    let mut world = cluster(Options { compact_after: 100, ..Options::default() });
    let append = |node, sequence| {
        let operation = append("k", "x");
        let command = Command::Do { session: SessionId(1), sequence, acknowledged: sequence, operation };
        Choice::Request(NodeId(node), Request::client(1, Ask::Execute(command)))
    };
    apply(&mut world, &Choice::Crash(NodeId(3)));
    (0..12).for_each(|sequence| _ = apply(&mut world, &append(1, sequence)));
    while let Some(lost) = world.network().iter().position(|packet| packet.to == NodeId(3)) {
        world.apply(&Choice::Drop(lost), &mut ());
    }
    let mut outputs = apply(&mut world, &Choice::Restart(NodeId(3)));
    (0..5).for_each(|_| outputs.extend(apply(&mut world, &Choice::Fire(NodeId(1), Timer::Heartbeat))));
    let is_restored = outputs.iter().any(|(id, output)| *id == NodeId(3) && matches!(output, Output::Restored { .. }));
    assert!(is_restored, "the log no longer has the missing slots, so the node needs the snapshot");
    assert_eq!(world.process(NodeId(3)).machine(), world.process(NodeId(1)).machine());

    apply(&mut world, &Choice::Request(NodeId(3), Request::Campaign));
    let reply = Reply::Done(Outcome::Wrote(Written::Appended { length: 12 }));
    assert!(apply(&mut world, &append(3, 11)).contains(&(NodeId(3), Output::Answer { token: 1, reply })));
}
