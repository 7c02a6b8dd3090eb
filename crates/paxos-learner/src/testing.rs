//! Test fixtures shared by the single-decree and Multi-Paxos learners.

use paxos_messages::Ballot;
use paxos_process::{Effects, EffectsOf, Event, EventOf, NodeId, Process};

/// Two ballots from the same proposer, the lower one first.
pub(crate) const BALLOTS: [Ballot; 2] = [ballot(1, 1), ballot(2, 1)];

pub(crate) const fn ballot(round: u64, node: u8) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

/// Runs one step and returns its effects. Checks that the learner neither waits for a sync nor sets a timer.
pub(crate) fn step<L: Process>(learner: &mut L, event: EventOf<L>) -> EffectsOf<L> {
    let mut out = Effects::new();
    learner.step(event, &mut out);
    assert!(out.sends_after_sync.is_empty() && out.timers.is_empty(), "a learner promises nothing");
    out
}

/// Delivers `message` from node `from` and returns the learner's effects.
pub(crate) fn receive<L: Process>(learner: &mut L, from: NodeId, message: L::Message) -> EffectsOf<L> {
    step(learner, Event::Receive { from, message })
}
