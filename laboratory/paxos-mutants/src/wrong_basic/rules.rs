//! The rules of Basic Paxos. Each function contains one correct rule and its broken versions.
//!
//! `None` selects the correct rule, as does any [`Mutant`] that the function doesn't mention. Read this file from top
//! to bottom to see all the rules of Basic Paxos and all the bugs in its mutants.

use std::collections::BTreeMap;

use paxos_messages::{Ballot, Phase, Vote};
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quorums::Quorums;

use crate::Mutant;

/// An acceptor's promises. The correct rules compare ballots with `promised`, but some mutants use `prepared` instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Promises {
    /// The ballot of the last `Prepare` to which the acceptor replied with a promise.
    pub(super) prepared: Option<Ballot>,
    /// The highest ballot that the acceptor has promised, either explicitly or by voting in it.
    pub(super) promised: Option<Ballot>,
}

/// The lowest ballot that the acceptor may promise. Correct: its highest promise, where a vote also counts as a
/// promise.
pub(super) const fn prepare_floor(bug: Option<Mutant>, acceptor: Promises) -> Option<Ballot> {
    match bug {
        Some(Mutant::M2) => acceptor.prepared, // a vote does not raise the promise
        Some(Mutant::A1) => None,              // every ballot gets a promise
        _ => acceptor.promised,
    }
}

/// The acceptor's promise after it replies to a `Prepare` for `ballot`. Correct: the higher of the two ballots.
pub(super) fn promise_after(bug: Option<Mutant>, promised: Option<Ballot>, ballot: Ballot) -> Option<Ballot> {
    match bug {
        Some(Mutant::A1) => Some(ballot), // the ballot of the last request
        _ => promised.max(Some(ballot)),
    }
}

/// The lowest ballot in which the acceptor votes. Correct: its highest promise, where a vote also counts as a promise.
pub(super) const fn accept_floor(bug: Option<Mutant>, acceptor: Promises) -> Option<Ballot> {
    match bug {
        Some(Mutant::M2 | Mutant::M2b) => acceptor.prepared, // only the last `Prepare`, not the votes since then
        Some(Mutant::A2) => None,                            // a promise counts only for elections
        _ => acceptor.promised,
    }
}

/// The vote that a promise for `ballot` reports. Correct: the vote, with the ballot in which it was cast.
pub(super) fn reported_vote<V: Value>(bug: Option<Mutant>, vote: &Vote<V>, ballot: Ballot) -> Vote<V> {
    match bug {
        Some(Mutant::M4) => Vote { ballot, value: vote.value.clone() }, // only one ballot is stored: the promised one
        _ => vote.clone(),
    }
}

/// Whether an acceptor's replies wait until its records are on disk. Correct: yes.
pub(super) const fn replies_wait_for_sync(bug: Option<Mutant>) -> bool {
    !matches!(bug, Some(Mutant::M1))
}

/// The next ballot for `node`, which is higher than any that it has seen. Correct: the ballot contains the node's ID,
/// so no other node can use it.
pub(super) fn next_ballot(bug: Option<Mutant>, highest_seen: Option<Ballot>, node: NodeId) -> Option<Ballot> {
    match bug {
        Some(Mutant::M6) => Ballot::above(highest_seen, NodeId(0)), // just a counter, so nodes can pick the same ballot
        _ => Ballot::above(highest_seen, node),
    }
}

/// Whether a ballot is written to disk before it is used. Correct: yes, so that the node cannot use it again after a
/// restart.
pub(super) const fn ballots_are_recorded(bug: Option<Mutant>) -> bool {
    !matches!(bug, Some(Mutant::M6b))
}

/// Whether a promise for `ballot` counts in the ballot `current`. Correct: only if they are the same.
pub(super) fn promise_counts(bug: Option<Mutant>, ballot: Ballot, current: Ballot) -> bool {
    match bug {
        Some(Mutant::M5) => ballot <= current, // promises for older ballots count too
        _ => ballot == current,
    }
}

/// What a proposer does after a refusal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RefusalReaction {
    /// Continues, because other nodes may still promise. When its timer fires, it opens a ballot above the one that the
    /// refusal reported.
    Continue,
    /// Continues too, but forgets the reported ballot, so its next ballot only exceeds its own previous one.
    ForgetBallot,
    /// Stops counting promises for the current ballot, and waits for its timer.
    GiveUp,
    /// Opens a higher ballot immediately.
    RetryImmediately,
}

/// What a proposer does after a refusal. Correct: it continues, and remembers the ballot that it must exceed.
pub(super) const fn after_refusal(bug: Option<Mutant>) -> RefusalReaction {
    match bug {
        Some(Mutant::M11) => RefusalReaction::GiveUp,
        Some(Mutant::M12) => RefusalReaction::RetryImmediately,
        Some(Mutant::V2) => RefusalReaction::ForgetBallot,
        _ => RefusalReaction::Continue,
    }
}

/// Adds a promise or a vote from node `from` to the set of nodes that have replied. Correct: count distinct acceptors
/// rather than messages.
pub(super) fn count_reply(bug: Option<Mutant>, phase: Phase, replied: NodeSet, from: NodeId) -> NodeSet {
    match (bug, phase) {
        // Every message counts, so a duplicate is mistaken for a reply from another node.
        (Some(Mutant::M9), _) | (Some(Mutant::M9b), Phase::Elect) if replied.contains(from) => {
            let other_node = (1..NodeId::LIMIT).map(NodeId).find(|node| !replied.contains(*node));
            other_node.map_or(replied, |node| replied.with(node))
        }
        _ => replied.with(from),
    }
}

/// The value to propose. `reports` are the votes that a quorum has reported, in order of arrival. Correct: the value
/// of the vote with the highest ballot, or the proposer's own value if there are no votes.
pub(super) fn safe_value<V: Value>(bug: Option<Mutant>, reports: &[Vote<V>], own_value: &V) -> V {
    let highest = || reports.iter().rev().max_by_key(|vote| vote.ballot);
    let adopted = match bug {
        Some(Mutant::M3) => {
            let mut counts = BTreeMap::<&V, usize>::new();
            for vote in reports {
                *counts.entry(&vote.value).or_default() += 1;
            }
            let most_frequent = counts.into_iter().rev().max_by_key(|(_, votes)| *votes);
            return most_frequent.map_or(own_value, |(value, _)| value).clone();
        }
        Some(Mutant::M3b) => None,           // the reported votes are ignored
        Some(Mutant::M3c) => reports.last(), // the vote that was reported last
        Some(Mutant::M3d) => reports.iter().min_by_key(|vote| vote.ballot), // the vote with the lowest ballot
        _ => highest(),
    };
    adopted.map_or(own_value, |vote| &vote.value).clone()
}

/// Whether `nodes` form a quorum for `phase`. Correct: `quorums` decides.
pub(super) fn is_quorum(bug: Option<Mutant>, phase: Phase, quorums: &Quorums, nodes: NodeSet) -> bool {
    let size = quorums.members().len();
    match (bug, phase) {
        (Some(Mutant::M10), _) => nodes.len() >= size / 2,          // half
        (Some(Mutant::M10b), _) => nodes.len() >= size.div_ceil(2), // more than half of three, but half of four
        (Some(Mutant::M22), Phase::Elect) => nodes.len() + size / 2 + 1 >= size, // quorum sizes add up to n
        (_, Phase::Elect) => quorums.is_phase1(nodes),
        _ => quorums.is_phase2(nodes),
    }
}

/// Whether a learner has enough votes. Correct: only if they come from a quorum.
pub(super) const fn votes_suffice(bug: Option<Mutant>, has_quorum: bool) -> bool {
    matches!(bug, Some(Mutant::M7)) || has_quorum // for M7, a single vote is enough
}

/// The key under which `vote` is counted. Correct: only votes for the same value in the same ballot are added up.
pub(super) fn tally_key<V: Value>(bug: Option<Mutant>, vote: &Vote<V>) -> (Option<Ballot>, V) {
    let ballot = match bug {
        Some(Mutant::M8) => None, // all votes for the value are counted together
        _ => Some(vote.ballot),
    };
    (ballot, vote.value.clone())
}

/// The records that must be on disk before a promise or a vote may leave the node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Barrier {
    /// Every record so far.
    EveryRecord,
    /// Only the record of the same step, if there is one.
    OwnRecord,
    /// No records at all.
    Nothing,
}

/// What a promise or a vote waits for. Correct: every record so far, from this step and from earlier ones.
pub(super) const fn barrier(bug: Option<Mutant>) -> Barrier {
    match bug {
        Some(Mutant::B1) => Barrier::Nothing,
        Some(Mutant::B2) => Barrier::OwnRecord,
        _ => Barrier::EveryRecord,
    }
}
