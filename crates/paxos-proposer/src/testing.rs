//! Test fixtures shared by the single-decree and Multi-Paxos proposers.

use paxos_messages::Ballot;
use paxos_process::{Effects, EffectsOf, Event, EventOf, NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

/// The node whose proposer is under test.
pub(crate) const PROPOSER_ID: NodeId = NodeId(2);
/// The ballot that the proposers under test open after [`PROPOSER_ID`] has used b1.2 (round 1 of node 2).
pub(crate) const CURRENT_BALLOT: Ballot = ballot(2, 2);

pub(crate) const fn ballot(round: u64, node: u8) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

/// Majority quorums over nodes 1, 2 and 3.
pub(crate) fn quorums() -> Quorums {
    Quorums::majority(NodeSet::first(3)).unwrap()
}

/// Runs one step and returns its effects.
pub(crate) fn step<P: Process>(proposer: &mut P, event: EventOf<P>) -> EffectsOf<P> {
    let mut out = Effects::new();
    proposer.step(event, &mut out);
    out
}

/// Delivers `message` from node `from` and returns the proposer's effects.
pub(crate) fn receive<P: Process>(proposer: &mut P, from: u8, message: P::Message) -> EffectsOf<P> {
    step(proposer, Event::Receive { from: NodeId(from), message })
}
