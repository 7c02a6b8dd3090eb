//! The rules of Basic Paxos that can be broken. Each function contains one correct rule and its broken versions.
//!
//! `bug` selects a [`Mutant`], a version with one broken rule, by a code such as M2. `None` selects the correct rule,
//! as does any mutant that the function doesn't mention.

use std::collections::BTreeMap;

use paxos_messages::{Ballot, Phase, Vote};
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quorums::Quorums;

use crate::Mutant;

/// An acceptor's promises. The correct rules compare ballots with `promised`, but some mutants use `prepared` instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Promises {
    /// The ballot of the last `Prepare` for which the acceptor recorded a promise.
    pub(super) prepared: Option<Ballot>,
    /// The highest ballot that the acceptor has promised, either explicitly or by voting in it.
    pub(super) promised: Option<Ballot>,
}

/// The lowest ballot that the acceptor may promise, or `None` if there is no limit. Correct: its highest promise, where
/// a vote also counts as a promise.
pub(super) const fn prepare_floor(bug: Option<Mutant>, promises: Promises) -> Option<Ballot> {
    match bug {
        Some(Mutant::M2) => promises.prepared, // a vote does not raise the promise
        Some(Mutant::A1) => None,              // every ballot gets a promise
        _ => promises.promised,
    }
}

/// The acceptor's promise after it grants a `Prepare` for `ballot`. Correct: the higher of `promised` and `ballot`.
pub(super) fn promise_after(bug: Option<Mutant>, promised: Option<Ballot>, ballot: Ballot) -> Option<Ballot> {
    match bug {
        Some(Mutant::A1) => Some(ballot), // a lower ballot replaces a higher promise
        _ => promised.max(Some(ballot)),
    }
}

/// The lowest ballot in which the acceptor may vote, or `None` if there is no limit. Correct: the same as for a
/// promise.
pub(super) const fn accept_floor(bug: Option<Mutant>, promises: Promises) -> Option<Ballot> {
    match bug {
        Some(Mutant::M2 | Mutant::M2b) => promises.prepared, // a vote doesn't raise the limit
        Some(Mutant::A2) => None,                            // votes even below its promise
        _ => promises.promised,
    }
}

/// The vote that a promise for `ballot` reports. Correct: the vote, with the ballot in which it was cast.
pub(super) fn reported_vote<V: Value>(bug: Option<Mutant>, vote: &Vote<V>, ballot: Ballot) -> Vote<V> {
    match bug {
        Some(Mutant::M4) => Vote { ballot, value: vote.value.clone() }, // only one ballot is stored: the promised one
        _ => vote.clone(),
    }
}

/// Whether an acceptor's promises and votes wait until its records are on disk. Correct: yes.
pub(super) const fn replies_wait_for_sync(bug: Option<Mutant>) -> bool {
    !matches!(bug, Some(Mutant::M1))
}

/// The next ballot for `node`, which is higher than `highest_seen`, or `None` if the rounds have run out. Correct: the
/// ballot contains the node's ID, so no other node can use it.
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

/// Whether a promise for `ballot` counts towards `current_ballot`. Correct: only if they are the same.
pub(super) fn should_count_promise(bug: Option<Mutant>, ballot: Ballot, current_ballot: Ballot) -> bool {
    match bug {
        Some(Mutant::M5) => ballot <= current_ballot, // promises for older ballots count too
        _ => ballot == current_ballot,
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

/// Chooses the reaction to a refusal. Correct: the proposer continues, and remembers the ballot that it must exceed.
pub(super) const fn refusal_reaction(bug: Option<Mutant>) -> RefusalReaction {
    match bug {
        Some(Mutant::M11) => RefusalReaction::GiveUp,
        Some(Mutant::M12) => RefusalReaction::RetryImmediately,
        Some(Mutant::V2) => RefusalReaction::ForgetBallot,
        _ => RefusalReaction::Continue,
    }
}

/// Adds a promise or a vote from node `from` to the set of nodes that have replied. Correct: count distinct acceptors
/// rather than messages.
pub(super) fn count_reply(bug: Option<Mutant>, phase: Phase, repliers: NodeSet, from: NodeId) -> NodeSet {
    match (bug, phase) {
        // Every message counts, so a duplicate is mistaken for a reply from another node.
        (Some(Mutant::M9), _) | (Some(Mutant::M9b), Phase::Elect) if repliers.contains(from) => {
            let other_node = (1..NodeId::LIMIT).map(NodeId).find(|node| !repliers.contains(*node));
            other_node.map_or(repliers, |node| repliers.with(node))
        }
        _ => repliers.with(from),
    }
}

/// The value to propose. `reports` are the votes that a quorum has reported, in order of arrival. Correct: the value
/// of the vote with the highest ballot, or the proposer's own value if there are no votes.
pub(super) fn safe_value<V: Value>(bug: Option<Mutant>, reports: &[Vote<V>], own_value: &V) -> V {
    let adopted_value = match bug {
        Some(Mutant::M3) => most_frequent_value(reports),
        Some(Mutant::M3b) => None, // the reported votes are ignored
        Some(Mutant::M3c) => reports.last().map(|vote| &vote.value),
        Some(Mutant::M3d) => reports.iter().min_by_key(|vote| vote.ballot).map(|vote| &vote.value),
        // Reversing makes the first of several votes with the highest ballot win.
        _ => reports.iter().rev().max_by_key(|vote| vote.ballot).map(|vote| &vote.value),
    };
    adopted_value.unwrap_or(own_value).clone()
}

/// The value with the most votes. The smallest value wins a tie.
fn most_frequent_value<V: Value>(votes: &[Vote<V>]) -> Option<&V> {
    let mut counts = BTreeMap::<&V, usize>::new();
    for vote in votes {
        *counts.entry(&vote.value).or_default() += 1;
    }
    counts.into_iter().rev().max_by_key(|(_, count)| *count).map(|(value, _)| value)
}

/// Whether `nodes` form a quorum for `phase`. Correct: `quorums` decides.
pub(super) fn is_quorum(bug: Option<Mutant>, phase: Phase, quorums: &Quorums, nodes: NodeSet) -> bool {
    let cluster_size = quorums.members().len();
    let majority = cluster_size / 2 + 1;

    match (bug, phase) {
        // Half of the nodes, rounded down.
        (Some(Mutant::M10), _) => nodes.len() >= cluster_size / 2,
        // Half, rounded up, which is a majority only if the number of nodes is odd.
        (Some(Mutant::M10b), _) => nodes.len() >= cluster_size.div_ceil(2),
        // The two phases' quorum sizes add up to the cluster size, but must exceed it to overlap.
        (Some(Mutant::M22), Phase::Elect) => nodes.len() + majority >= cluster_size,
        (_, Phase::Elect) => quorums.is_phase1(nodes),
        _ => quorums.is_phase2(nodes),
    }
}

/// Whether a learner has enough votes. Correct: only if they come from a quorum.
pub(super) const fn has_enough_votes(bug: Option<Mutant>, has_quorum: bool) -> bool {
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

/// When the driver holds back a `Prepare`, a promise or a vote until the disk has synced.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Barrier {
    /// Always, so the message waits for every record so far.
    EveryRecord,
    /// Only if the same step wrote a record. Otherwise the message can overtake earlier records.
    OwnRecord,
    /// Never.
    Nothing,
}

/// Chooses the driver's barrier. Correct: a message waits for every record, from this step and from earlier ones.
pub(super) const fn barrier(bug: Option<Mutant>) -> Barrier {
    match bug {
        Some(Mutant::B1) => Barrier::Nothing,
        Some(Mutant::B2) => Barrier::OwnRecord,
        _ => Barrier::EveryRecord,
    }
}
