//! The claims of Multi-Paxos and Raft with the tuning of a real node. The requests come in the given order.

use paxos_messages::multi::Request::{Campaign, Propose, Read};
use paxos_process::{EffectsOf, EventOf, NodeId, Process};
use paxos_sim::Bounds;

use super::{
    Claim,
    Protocol::{self, Answered, Joint, Multi, Raft, RaftApart},
    asks, majority, one_crash, short, short_crash,
};
use crate::changed::Change;

/// The claims about reads, crashes and changes of members in the replicas that real nodes run.
///
/// A claim about reads has the runs in which a replaced leader gets a read, and then an answer to an earlier one. So it
/// finds the mutants L12 and L13. A read also makes the leader send a heartbeat, which a follower of Raft answers
/// before its sync.
#[must_use]
pub fn shipped() -> Vec<Claim> {
    let (three, crash) = (short(majority(3)), short_crash(majority(3)));
    let in_order = |requests| Bounds { ahead: 1, ..asks(requests) };
    let reads = in_order(&[(1, Campaign), (1, Read(1)), (2, Campaign), (2, Propose('a')), (1, Read(2))]);
    // A new leader of Raft adds an entry of its own, so it needs no command.
    let raft_reads = in_order(&[(1, Campaign), (1, Read(1)), (2, Campaign), (1, Read(2))]);
    let one = one_crash(3, in_order(&[(1, Campaign), (1, Propose('a')), (1, Read(1))]));
    let apart = in_order(&[(1, Campaign), (1, Propose('X')), (2, Read(1))]);
    let joint = [(1, Campaign), (1, Propose("members 1: n2".to_owned())), (1, Read(1)), (2, Campaign)];
    let joint = Bounds { ahead: 1, ..asks(&joint) };
    let claim = |name, setting, protocol, states| Claim::new(name, setting, protocol, states).shipped();
    vec![
        claim("shipped-read-short", three, Protocol::Apart(reads), 50_943)
            .about("3-node log: 2 leaders, 1 command, 2 reads, no messages from n2 to n1 *"),
        claim("shipped-crash-short", crash, Multi(one.clone()), 41_574)
            .about("3-node log: 1 leader, 1 command, 1 read, 1 crash *")
            .up_to(15),
        claim("shipped-members-short", three, Answered(1, apart), 49_923)
            .about("voters change from n1 to n2, n3: 1 read *")
            .up_to(18),
        claim("shipped-raft-read-short", three, RaftApart(raft_reads), 3_350)
            .about("3-node Raft: 2 leaders, 2 reads, no messages from n2 to n1 *"),
        claim("shipped-raft-crash-short", crash, Raft(one), 35_916)
            .about("3-node Raft: 1 leader, 1 command, 1 read, 1 crash *")
            .up_to(16),
        claim("shipped-raft-members-short", short_crash(majority(2)), Joint(joint), 5_754)
            .about("Raft: n2 replaces n1, 1 read, both campaign *"),
    ]
}

/// The change of the node with this ID in a network that loses all messages from n2 to n1. A leader answers with old
/// data only if it does not hear of its successor, and without these messages, a search of all runs is small.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Apart(pub NodeId);

impl<P: Process> Change<P> for Apart {
    fn step(&mut self, process: &mut P, event: EventOf<P>, out: &mut EffectsOf<P>) {
        process.step(event, out);
        if self.0 == NodeId(2) {
            for sent in out.sends.iter_mut().chain(&mut out.sends_after_sync) {
                sent.to = sent.to.without(NodeId(1));
            }
        }
    }
}
