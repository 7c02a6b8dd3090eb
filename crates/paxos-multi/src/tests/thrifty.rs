//! Tests of a thrifty leader, which asks only as many acceptors as it needs: what this saves and costs, and what
//! happens when one of them doesn't reply.

use paxos_quorums::Weights;

use super::*;

const LEADER: NodeId = NodeId(1);

/// A cluster led by n1. One command has been chosen, so the leader knows which acceptors reply.
fn thrifty_cluster(quorums: Quorums) -> Cluster {
    let mut cluster = Cluster::with_replicas(quorums, |id| {
        Replica::new(id, quorums, Options::default()).tuned(Tuning::NONE).thrifty(true)
    });
    for request in [Request::Campaign, Request::Propose(0)] {
        cluster.request(LEADER, request).deliver_all();
    }
    cluster
}

/// Proposes `command`, delivers all messages, and returns the other nodes that the leader asked for votes.
fn proposal_recipients(cluster: &mut Cluster, command: u64) -> NodeSet {
    cluster.request(LEADER, Request::Propose(command));
    let is_accept = |packet: &&paxos_sim::Packet<Message<u64>>| matches!(packet.message, Message::Accept { .. });
    let recipients = cluster.world.network().iter().filter(is_accept).map(|packet| packet.to).collect();
    cluster.deliver_all();
    recipients
}

/// The leader asks only the acceptors needed for a quorum, including with grid and weighted quorums, and even if others
/// have voted too.
#[test]
fn thrifty_leader_asks_only_a_quorum() {
    let assert_recipients = |quorums: Quorums, expected: &[u8]| {
        let recipients = proposal_recipients(&mut thrifty_cluster(quorums), 1);
        assert_eq!(recipients, expected.iter().copied().map(NodeId).collect(), "{quorums}");
    };

    assert_recipients(majority(4), &[2, 3]);
    assert_recipients(majority(1), &[]);
    assert_recipients(Quorums::flexible(members(5), 4, 2).unwrap(), &[2]);
    assert_recipients(Quorums::flexible(members(3), 3, 1).unwrap(), &[]);
    assert_recipients(Quorums::grid(members(6), 3).unwrap(), &[4]);

    // The last two arguments of `weighted` are the total weights needed in phase 1 and in phase 2.
    let weights = Weights::of([2, 1, 1, 1, 3]).unwrap();
    assert_recipients(Quorums::weighted(members(5), weights, 4, 5).unwrap(), &[2, 3, 4]);
    assert_recipients(Quorums::weighted(members(5), weights, 3, 6).unwrap(), &[4, 5]);
}

/// Whichever nodes stop, the cluster makes progress if the rest can choose a value and either have a leader or can
/// elect one.
#[test]
fn thrifty_leader_makes_progress_with_every_quorum() {
    for quorums in [majority(3), majority(5), Quorums::flexible(members(5), 4, 2).unwrap()] {
        for crashed in quorums.members().subsets() {
            let running = quorums.members().difference(crashed);
            let mut cluster = thrifty_cluster(quorums);
            for id in crashed {
                cluster.apply(Choice::Crash(id));
            }

            let can_elect = running.contains(LEADER) || quorums.is_phase1(running);
            assert_eq!(
                cluster.makes_progress(7),
                can_elect && quorums.is_phase2(running),
                "{quorums} without {crashed}"
            );
        }
    }
}
