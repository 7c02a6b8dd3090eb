//! Tests of a thrifty leader, which asks only as many acceptors as it needs: what this saves and costs, and what
//! happens when one of them doesn't reply.

use paxos_quorums::Weights;

use super::*;

const LEADER: NodeId = NodeId(1);

/// A cluster led by n1. One command has been chosen, so the leader knows which acceptors reply.
fn settled(quorums: Quorums) -> Cluster {
    let mut cluster = Cluster::of(quorums, |id| Replica::new(id, quorums, Options::default()).thrifty(true));
    for request in [Request::Campaign, Request::Propose(0)] {
        cluster.request(LEADER, request).settle();
    }
    cluster
}

/// The nodes that the leader asks for votes, excluding itself.
fn asks(cluster: &mut Cluster, command: u64) -> NodeSet {
    cluster.request(LEADER, Request::Propose(command));
    let is_asked = |packet: &&paxos_sim::Packet<Message<u64>>| matches!(packet.message, Message::Accept { .. });
    let asked = cluster.world.network().iter().filter(is_asked).map(|packet| packet.to).collect();
    cluster.settle();
    asked
}

/// The leader asks only the acceptors needed for a quorum, including with grid and weighted quorums, and even if others
/// have voted too.
#[test]
fn a_thrifty_leader_asks_only_a_quorum() {
    let check = |quorums: Quorums, asked: &[u8]| {
        assert_eq!(asks(&mut settled(quorums), 1), asked.iter().copied().map(NodeId).collect(), "{quorums}");
    };
    check(majority(4), &[2, 3]);
    check(majority(1), &[]);
    check(Quorums::flexible(members(5), 4, 2).unwrap(), &[2]);
    check(Quorums::flexible(members(3), 3, 1).unwrap(), &[]);
    check(Quorums::grid(members(6), 3).unwrap(), &[4]);
    let weights = Weights::of([2, 1, 1, 1, 3]).unwrap();
    check(Quorums::weighted(members(5), weights, 4, 5).unwrap(), &[2, 3, 4]);
    check(Quorums::weighted(members(5), weights, 3, 6).unwrap(), &[4, 5]);
}

/// Whichever nodes stop, the cluster makes progress if the rest can choose a value and either have a leader or can
/// elect one.
#[test]
fn a_thrifty_leader_makes_progress_with_every_quorum() {
    for quorums in [majority(3), majority(5), Quorums::flexible(members(5), 4, 2).unwrap()] {
        for gone in quorums.members().subsets() {
            let left = quorums.members().difference(gone);
            let mut cluster = settled(quorums);
            gone.iter().for_each(|id| cluster.apply(Choice::Crash(id)));
            let can_elect = left.contains(LEADER) || quorums.is_phase1(left);
            assert_eq!(cluster.makes_progress(7), can_elect && quorums.is_phase2(left), "{quorums} without {gone}");
        }
    }
}
