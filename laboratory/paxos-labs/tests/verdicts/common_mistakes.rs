//! Lab answers with the kinds of mistake that students make. `main.rs` compares the grader's verdicts on them with a
//! golden file.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use paxos_labs::{
    Rules,
    count::NodeId,
    decide::{Effects, Event, Message, Parts, Record},
    promise::{self, Ballot},
    vote::{Acceptor, Answer, Disk, Vote},
};

/// Promises lower ballots too, although it remembers the highest one.
pub(crate) fn promises_lower_ballots(acceptor: &mut Acceptor, ballot: Ballot) -> promise::Answer {
    acceptor.promised = acceptor.promised.max(Some(ballot));
    promise::Answer::Promise(acceptor.accepted.clone())
}

/// The rule from lab 2, with a flag to enable each of its four steps: comparing the ballot with the promise, raising
/// the promise, writing the vote, and waiting for the sync.
pub(crate) fn partial_accept<const COMPARES: bool, const RAISES: bool, const WRITES: bool, const SYNCS: bool>(
    acceptor: &mut Acceptor,
    vote: Vote,
    disk: &mut Disk,
) -> Answer {
    if COMPARES && Some(vote.ballot) < acceptor.promised {
        return Answer::Refuse;
    }

    if RAISES {
        acceptor.promised = acceptor.promised.max(Some(vote.ballot));
    }
    if WRITES {
        disk.write(vote.clone());
    }
    acceptor.accepted = Some(vote);
    if SYNCS { Answer::VoteAfterSync } else { Answer::Vote }
}

pub(crate) fn writes_before_refusing(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    disk.write(vote.clone());
    partial_accept::<true, true, false, true>(acceptor, vote, disk)
}

pub(crate) fn votes_only_in_promised_ballot(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    if acceptor.promised == Some(vote.ballot) { (Rules::CORRECT.accept)(acceptor, vote, disk) } else { Answer::Refuse }
}

pub(crate) fn clears_promise_after_voting(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    let answer = (Rules::CORRECT.accept)(acceptor, vote, disk);
    if answer != Answer::Refuse {
        acceptor.promised = None;
    }
    answer
}

/// Picks the most frequent value. The `HashMap` breaks ties at random, which makes the rule nondeterministic.
pub(crate) fn most_frequent(reports: &[Vote], own_value: char) -> char {
    let mut counts = HashMap::new();
    for vote in reports {
        *counts.entry(vote.value).or_insert(0) += 1;
    }
    counts.into_iter().max_by_key(|(_, count)| *count).map_or(own_value, |(value, _)| value)
}

/// Picks the most frequent value, and uses the ballots only to break ties. This works in a three-node cluster.
pub(crate) fn most_frequent_then_highest(reports: &[Vote], own_value: char) -> char {
    let frequency = |vote: &Vote| reports.iter().filter(|other| other.value == vote.value).count();
    reports.iter().max_by_key(|vote| (frequency(vote), vote.ballot)).map_or(own_value, |vote| vote.value)
}

pub(crate) fn ignores_votes_for_own_value(reports: &[Vote], own_value: char) -> char {
    let other_votes = reports.iter().filter(|vote| vote.value != own_value);
    other_votes.max_by_key(|vote| vote.ballot).map_or(own_value, |vote| vote.value)
}

pub(crate) fn prefers_own_value(reports: &[Vote], own_value: char) -> char {
    if reports.iter().any(|vote| vote.value == own_value) {
        own_value
    } else {
        (Rules::CORRECT.choose)(reports, own_value)
    }
}

/// Counts only each node's last vote. This is safe, but it can report a value too late.
pub(crate) fn counts_only_last_votes(received_votes: &[(NodeId, Vote)], node_count: usize) -> Option<char> {
    let last_votes: BTreeMap<NodeId, Vote> = received_votes.iter().cloned().collect();
    (Rules::CORRECT.count)(&last_votes.into_iter().collect::<Vec<_>>(), node_count)
}

pub(crate) fn swaps_refusal_ballots(node: &mut Parts, event: Event, out: &mut Effects) {
    match event {
        Event::Receive { message: Message::Refused { ballot, promised, .. }, .. } => {
            node.proposer.refused(promised, ballot, out);
        }
        event => (Rules::CORRECT.step)(node, event, out),
    }
}

pub(crate) fn panics_on_duplicate_accept(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    assert_ne!(acceptor.accepted.as_ref(), Some(&vote), "this cannot happen");
    (Rules::CORRECT.accept)(acceptor, vote, disk)
}

pub(crate) fn retries_on_every_refusal(node: &mut Parts, event: Event, out: &mut Effects) {
    let is_refusal = matches!(event, Event::Receive { message: Message::Refused { .. }, .. });
    (Rules::CORRECT.step)(node, event, out);
    if is_refusal {
        node.proposer.retry(out);
    }
}

pub(crate) fn waits_for_all_nodes(received_votes: &[(NodeId, Vote)], node_count: usize) -> Option<char> {
    let voters_for = |vote: &Vote| -> BTreeSet<NodeId> {
        received_votes.iter().filter(|(_, other)| other == vote).map(|(from, _)| *from).collect()
    };
    received_votes.iter().map(|(_, vote)| vote).find(|vote| voters_for(vote).len() == node_count).map(|vote| vote.value)
}

/// Neither stores its promise nor reports its vote.
pub(crate) fn forgets_promise_and_vote(acceptor: &mut Acceptor, ballot: Ballot) -> promise::Answer {
    if Some(ballot) < acceptor.promised { promise::Answer::Refuse } else { promise::Answer::Promise(None) }
}

pub(crate) fn ignores_refused_and_learn(node: &mut Parts, event: Event, out: &mut Effects) {
    if !matches!(event, Event::Receive { message: Message::Refused { .. } | Message::Learn { .. }, .. }) {
        (Rules::CORRECT.step)(node, event, out);
    }
}

/// Compares ballots as strings, which works only up to round 9.
pub(crate) fn compares_ballots_as_strings(acceptor: &mut Acceptor, ballot: Ballot) -> promise::Answer {
    if acceptor.promised.is_some_and(|promised| ballot.to_string() < promised.to_string()) {
        return promise::Answer::Refuse;
    }
    acceptor.promised = Some(ballot);
    promise::Answer::Promise(acceptor.accepted.clone())
}

pub(crate) fn restores_only_early_rounds(node: &mut Parts, record: Record) {
    if !matches!(record, Record::Round(ballot) if ballot.round > 3) {
        (Rules::CORRECT.replay)(node, record);
    }
}

/// Packs a ballot into a single number, which works only for up to eight nodes.
pub(crate) fn packs_ballots(acceptor: &mut Acceptor, ballot: Ballot) -> promise::Answer {
    let pack = |ballot: Ballot| 8 * ballot.round + u64::from(ballot.node.0);
    if Some(pack(ballot)) < acceptor.promised.map(pack) {
        return promise::Answer::Refuse;
    }
    acceptor.promised = Some(ballot);
    promise::Answer::Promise(acceptor.accepted.clone())
}

/// After round 2, keeps its old vote if the new one is for the same value.
pub(crate) fn keeps_old_vote(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    let old_vote = acceptor.accepted.clone().filter(|old_vote| old_vote.value == vote.value && vote.ballot.round > 2);
    let answer = (Rules::CORRECT.accept)(acceptor, vote, disk);
    acceptor.accepted = old_vote.or_else(|| acceptor.accepted.take());
    answer
}

pub(crate) fn refuses_after_round_200(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    if vote.ballot.round > 200 { Answer::Refuse } else { (Rules::CORRECT.accept)(acceptor, vote, disk) }
}

pub(crate) fn truncates_rounds(reports: &[Vote], own_value: char) -> char {
    reports.iter().max_by_key(|vote| (vote.ballot.round as u32, vote.ballot.node)).map_or(own_value, |vote| vote.value)
}
