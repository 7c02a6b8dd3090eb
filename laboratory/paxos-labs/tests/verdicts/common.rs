//! Answers with the mistakes of students.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use paxos_labs::{
    Rules,
    count::NodeId,
    decide::{Effects, Event, Message, Parts, Record},
    promise::{self, Ballot},
    vote::{Acceptor, Answer, Disk, Vote},
};

pub(crate) fn keeps(acceptor: &mut Acceptor, ballot: Ballot) -> promise::Answer {
    acceptor.promised = acceptor.promised.max(Some(ballot));
    promise::Answer::Promise(acceptor.accepted.clone())
}

/// The rule with only some of its parts.
pub(crate) fn only<const COMPARES: bool, const RAISES: bool, const WRITES: bool, const SYNCS: bool>(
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

pub(crate) fn writes_first(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    disk.write(vote.clone());
    only::<true, true, false, true>(acceptor, vote, disk)
}

pub(crate) fn equal_only(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    if acceptor.promised == Some(vote.ballot) { (Rules::CORRECT.accept)(acceptor, vote, disk) } else { Answer::Refuse }
}

pub(crate) fn takes_back(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    let answer = (Rules::CORRECT.accept)(acceptor, vote, disk);
    if answer != Answer::Refuse {
        acceptor.promised = None;
    }
    answer
}

/// Two values that are equally frequent come in a random order.
pub(crate) fn most_frequent(reports: &[Vote], own: char) -> char {
    let mut counts = HashMap::new();
    for vote in reports {
        *counts.entry(vote.value).or_insert(0) += 1;
    }
    counts.into_iter().max_by_key(|(_, count)| *count).map_or(own, |(value, _)| value)
}

/// Right in a cluster of three nodes.
pub(crate) fn most_then_highest(reports: &[Vote], own: char) -> char {
    let count = |vote: &Vote| reports.iter().filter(|other| other.value == vote.value).count();
    reports.iter().max_by_key(|vote| (count(vote), vote.ballot)).map_or(own, |vote| vote.value)
}

pub(crate) fn others_only(reports: &[Vote], own: char) -> char {
    let others = reports.iter().filter(|vote| vote.value != own);
    others.max_by_key(|vote| vote.ballot).map_or(own, |vote| vote.value)
}

pub(crate) fn own_first(reports: &[Vote], own: char) -> char {
    if reports.iter().any(|vote| vote.value == own) { own } else { (Rules::CORRECT.choose)(reports, own) }
}

/// Safe, but it can report a value too late.
pub(crate) fn last_votes(arrived: &[(NodeId, Vote)], nodes: usize) -> Option<char> {
    let last: BTreeMap<NodeId, Vote> = arrived.iter().cloned().collect();
    (Rules::CORRECT.count)(&last.into_iter().collect::<Vec<_>>(), nodes)
}

pub(crate) fn swapped(node: &mut Parts, event: Event, out: &mut Effects) {
    match event {
        Event::Receive { message: Message::Refused { ballot, promised, .. }, .. } => {
            node.proposer.refused(promised, ballot, out);
        }
        event => (Rules::CORRECT.step)(node, event, out),
    }
}

pub(crate) fn no_repeated_accept(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    assert_ne!(acceptor.accepted.as_ref(), Some(&vote), "this cannot happen");
    (Rules::CORRECT.accept)(acceptor, vote, disk)
}

pub(crate) fn impatient(node: &mut Parts, event: Event, out: &mut Effects) {
    let is_refusal = matches!(event, Event::Receive { message: Message::Refused { .. }, .. });
    (Rules::CORRECT.step)(node, event, out);
    if is_refusal {
        node.proposer.retry(out);
    }
}

pub(crate) fn all_nodes(arrived: &[(NodeId, Vote)], nodes: usize) -> Option<char> {
    let voters = |vote: &Vote| -> BTreeSet<NodeId> {
        arrived.iter().filter(|(_, other)| other == vote).map(|(from, _)| *from).collect()
    };
    arrived.iter().map(|(_, vote)| vote).find(|vote| voters(vote).len() == nodes).map(|vote| vote.value)
}

pub(crate) fn forgets(acceptor: &mut Acceptor, ballot: Ballot) -> promise::Answer {
    if Some(ballot) < acceptor.promised { promise::Answer::Refuse } else { promise::Answer::Promise(None) }
}

pub(crate) fn deaf(node: &mut Parts, event: Event, out: &mut Effects) {
    if !matches!(event, Event::Receive { message: Message::Refused { .. } | Message::Learn { .. }, .. }) {
        (Rules::CORRECT.step)(node, event, out);
    }
}

/// Right up to round 9.
pub(crate) fn compares_texts(acceptor: &mut Acceptor, ballot: Ballot) -> promise::Answer {
    if acceptor.promised.is_some_and(|promised| ballot.to_string() < promised.to_string()) {
        return promise::Answer::Refuse;
    }
    acceptor.promised = Some(ballot);
    promise::Answer::Promise(acceptor.accepted.clone())
}

pub(crate) fn early_rounds(node: &mut Parts, record: Record) {
    if !matches!(record, Record::Round(ballot) if 3 < ballot.round) {
        (Rules::CORRECT.replay)(node, record);
    }
}

/// Right for up to eight nodes.
pub(crate) fn packs(acceptor: &mut Acceptor, ballot: Ballot) -> promise::Answer {
    let packed = |ballot: Ballot| 8 * ballot.round + u64::from(ballot.node.0);
    if Some(packed(ballot)) < acceptor.promised.map(packed) {
        return promise::Answer::Refuse;
    }
    acceptor.promised = Some(ballot);
    promise::Answer::Promise(acceptor.accepted.clone())
}

pub(crate) fn keeps_old_vote(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    let old = acceptor.accepted.clone().filter(|old| old.value == vote.value && 2 < vote.ballot.round);
    let answer = (Rules::CORRECT.accept)(acceptor, vote, disk);
    acceptor.accepted = old.or_else(|| acceptor.accepted.take());
    answer
}

pub(crate) fn tires(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> Answer {
    if 200 < vote.ballot.round { Answer::Refuse } else { (Rules::CORRECT.accept)(acceptor, vote, disk) }
}

pub(crate) fn narrow(reports: &[Vote], own: char) -> char {
    reports.iter().max_by_key(|vote| (vote.ballot.round as u32, vote.ballot.node)).map_or(own, |vote| vote.value)
}
