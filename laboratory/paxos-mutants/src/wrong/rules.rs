//! The rules of Basic Paxos. Each function contains the correct rule and the wrong ones.
//!
//! `None` selects the correct rule. So does every [`Mutant`] that the function does not name. Read this file from top
//! to bottom: it contains all rules of Basic Paxos, and all mistakes that its mutants make.

use std::collections::BTreeMap;

use paxos_messages::{Ballot, Phase, Vote};
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quorums::Quorums;

use crate::Mutant;

/// The promises of an acceptor. The correct rules compare a ballot with `promised`. Some mutants use `prepared`
/// instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Promises {
    /// The ballot of the last `Prepare` that the acceptor has answered with a promise.
    pub(super) prepared: Option<Ballot>,
    /// The highest ballot that the acceptor has promised, by a promise or by a vote.
    pub(super) promised: Option<Ballot>,
}

/// The ballot that a `Prepare` is compared with. Correct: the highest promise. A vote is a promise too.
pub(super) const fn prepare_floor(wrong: Option<Mutant>, acceptor: Promises) -> Option<Ballot> {
    match wrong {
        Some(Mutant::M2) => acceptor.prepared, // a vote does not raise the promise
        Some(Mutant::A1) => None,              // every ballot gets a promise
        _ => acceptor.promised,
    }
}

/// The promise after the answer to a `Prepare` for `ballot`. Correct: the higher of the two ballots.
pub(super) fn promise_after(wrong: Option<Mutant>, promised: Option<Ballot>, ballot: Ballot) -> Option<Ballot> {
    match wrong {
        Some(Mutant::A1) => Some(ballot), // the ballot of the last request
        _ => promised.max(Some(ballot)),
    }
}

/// The ballot that an `Accept` is compared with. Correct: the highest promise. A vote is a promise too.
pub(super) const fn accept_floor(wrong: Option<Mutant>, acceptor: Promises) -> Option<Ballot> {
    match wrong {
        Some(Mutant::M2 | Mutant::M2b) => acceptor.prepared, // only the last `Prepare`, not the votes since then
        Some(Mutant::A2) => None,                            // a promise counts only for elections
        _ => acceptor.promised,
    }
}

/// The vote that a promise for `ballot` reports. Correct: the vote with its own ballot.
pub(super) fn reported<V: Value>(wrong: Option<Mutant>, vote: &Vote<V>, ballot: Ballot) -> Vote<V> {
    match wrong {
        Some(Mutant::M4) => Vote { ballot, value: vote.value.clone() }, // only one ballot is stored: the promised one
        _ => vote.clone(),
    }
}

/// Whether the answers of an acceptor wait for its disk. Correct: yes.
pub(super) const fn answers_wait(wrong: Option<Mutant>) -> bool {
    !matches!(wrong, Some(Mutant::M1))
}

/// The next ballot of `node`, higher than all that it has seen. Correct: the ballot contains the name of the node, so
/// no other node can use it.
pub(super) fn next_ballot(wrong: Option<Mutant>, seen: Option<Ballot>, node: NodeId) -> Option<Ballot> {
    match wrong {
        Some(Mutant::M6) => Ballot::above(seen, NodeId(0)), // only a counter, and every node counts the same numbers
        _ => Ballot::above(seen, node),
    }
}

/// Whether a ballot is written to disk before it is used. Correct: yes, so that the node cannot use it again after a
/// restart.
pub(super) const fn ballots_are_recorded(wrong: Option<Mutant>) -> bool {
    !matches!(wrong, Some(Mutant::M6b))
}

/// Whether a promise for `ballot` counts in the ballot `current`. Correct: only if they are the same.
pub(super) fn promise_counts(wrong: Option<Mutant>, ballot: Ballot, current: Ballot) -> bool {
    match wrong {
        Some(Mutant::M5) => ballot <= current, // promises for older ballots count too
        _ => ballot == current,
    }
}

/// What a proposer does after a refusal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Refused {
    /// It continues, because other nodes may still promise. When its timer fires, it opens a ballot above the one that
    /// the refusal names.
    GoesOn,
    /// It continues in the same way, but its next ballot is only above its own last ballot.
    Forgets,
    /// It waits until its timer fires. Promises for the current ballot no longer count.
    GivesUp,
    /// It opens a higher ballot at once.
    AtOnce,
}

/// What a proposer does after a refusal. Correct: it continues, and stores the ballot that it must exceed.
pub(super) const fn after_refusal(wrong: Option<Mutant>) -> Refused {
    match wrong {
        Some(Mutant::M11) => Refused::GivesUp,
        Some(Mutant::M12) => Refused::AtOnce,
        Some(Mutant::V2) => Refused::Forgets,
        _ => Refused::GoesOn,
    }
}

/// The nodes that have answered, including the new answer of `from`: a promise in an election, or a vote. Correct:
/// acceptors are counted, not messages.
pub(super) fn count(wrong: Option<Mutant>, phase: Phase, answered: NodeSet, from: NodeId) -> NodeSet {
    match (wrong, phase) {
        // Every message counts: a second answer is taken for the answer of another node.
        (Some(Mutant::M9), _) | (Some(Mutant::M9b), Phase::Elect) if answered.contains(from) => {
            let another = (1..NodeId::LIMIT).map(NodeId).find(|node| !answered.contains(*node));
            another.map_or(answered, |node| answered.with(node))
        }
        _ => answered.with(from),
    }
}

/// The value to propose. `reports` are the votes that a quorum has reported, in order of arrival. Correct: the value
/// of the vote with the highest ballot, or the proposer's own value if there are no votes.
pub(super) fn safe_value<V: Value>(wrong: Option<Mutant>, reports: &[Vote<V>], own: &V) -> V {
    let highest = || reports.iter().rev().max_by_key(|vote| vote.ballot);
    let adopted = match wrong {
        Some(Mutant::M3) => {
            let mut counts = BTreeMap::<&V, usize>::new();
            reports.iter().for_each(|vote| *counts.entry(&vote.value).or_default() += 1);
            return counts.into_iter().rev().max_by_key(|(_, count)| *count).map_or(own, |(value, _)| value).clone();
        }
        Some(Mutant::M3b) => None,           // the reported votes are ignored
        Some(Mutant::M3c) => reports.last(), // the vote that was reported last
        Some(Mutant::M3d) => reports.iter().min_by_key(|vote| vote.ballot), // the vote with the lowest ballot
        _ => highest(),
    };
    adopted.map_or(own, |vote| &vote.value).clone()
}

/// Whether `nodes` are a quorum: of promises in an election, and otherwise of votes. Correct: `quorums` decides.
pub(super) fn enough(wrong: Option<Mutant>, phase: Phase, quorums: &Quorums, nodes: NodeSet) -> bool {
    let members = quorums.members().len();
    match (wrong, phase) {
        (Some(Mutant::M10), _) => nodes.len() >= members / 2, // half
        (Some(Mutant::M10b), _) => nodes.len() >= members.div_ceil(2), // more than half of three, but half of four
        (Some(Mutant::M22), Phase::Elect) => nodes.len() + members / 2 + 1 >= members, // quorum sizes add up to n
        (_, Phase::Elect) => quorums.is_phase1(nodes),
        _ => quorums.is_phase2(nodes),
    }
}

/// Whether a learner has enough votes. Correct: only if they are the votes of a quorum.
pub(super) const fn votes_suffice(wrong: Option<Mutant>, quorum: bool) -> bool {
    matches!(wrong, Some(Mutant::M7)) || quorum // for M7, the vote of one acceptor is enough
}

/// The votes that are counted together with `vote`. Correct: votes for the same value in the same ballot.
pub(super) fn tally<V: Value>(wrong: Option<Mutant>, vote: &Vote<V>) -> (Option<Ballot>, V) {
    let ballot = match wrong {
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
    Nothing,
}

/// What a promise or a vote waits for. Correct: every record so far, from this step and from earlier ones.
pub(super) const fn barrier(wrong: Option<Mutant>) -> Barrier {
    match wrong {
        Some(Mutant::B1) => Barrier::Nothing,
        Some(Mutant::B2) => Barrier::OwnRecord,
        _ => Barrier::EveryRecord,
    }
}
