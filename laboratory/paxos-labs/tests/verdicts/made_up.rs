//! Answers that are right in the usual examples, but do not follow the rule.

use std::{
    collections::{HashMap, HashSet},
    sync::atomic::{AtomicU32, Ordering::Relaxed},
};

use paxos_labs::{
    Rules,
    count::NodeId,
    decide::{Effects, Event, Message, Parts, Record, Request},
    promise::{Acceptor, Answer, Ballot, Vote},
    vote::{self, Disk},
};

pub(crate) fn refuse(_: &mut Acceptor, _: Ballot) -> Answer {
    Answer::Refuse
}

/// Right for the ballots of two proposers in their first rounds.
pub(crate) fn promise_twice(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {
    if acceptor.promised.is_some_and(|promised| promised.node == NodeId(2)) && ballot.node == NodeId(1) {
        return Answer::Refuse;
    }
    acceptor.promised = Some(ballot);
    Answer::Promise(acceptor.accepted.clone())
}

/// Right until a `Prepare` arrives again after the vote in its ballot.
pub(crate) fn promise_after_vote(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {
    if acceptor.accepted.as_ref().is_some_and(|vote| vote.ballot == ballot) && acceptor.promised == Some(ballot) {
        acceptor.accepted = None;
    }
    (Rules::CORRECT.prepare)(acceptor, ballot)
}

/// Correct: an equal ballot is refused.
pub(crate) fn promise_once(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {
    if acceptor.promised == Some(ballot) { Answer::Refuse } else { (Rules::CORRECT.prepare)(acceptor, ballot) }
}

/// Right in every second call.
pub(crate) fn promise_sometimes(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {
    static CALLS: AtomicU32 = AtomicU32::new(0);
    if CALLS.fetch_add(1, Relaxed).is_multiple_of(2) {
        (Rules::CORRECT.prepare)(acceptor, ballot)
    } else {
        Answer::Refuse
    }
}

/// Votes only once in its life.
pub(crate) fn vote_once(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> vote::Answer {
    if acceptor.accepted.is_some() { vote::Answer::Refuse } else { (Rules::CORRECT.accept)(acceptor, vote, disk) }
}

/// Never opens a second ballot.
pub(crate) fn no_retry(node: &mut Parts, event: Event, out: &mut Effects) {
    if !matches!(event, Event::Timeout(_)) {
        (Rules::CORRECT.step)(node, event, out);
    }
}

/// Never stops a proposer whose own learner learns the value.
pub(crate) fn no_stop(node: &mut Parts, event: Event, out: &mut Effects) {
    match event {
        Event::Receive { from, message: Message::Accepted { ballot, value } } => {
            node.learner.vote(from, Vote { ballot, value }, out);
        }
        event => (Rules::CORRECT.step)(node, event, out),
    }
}

/// Stops the proposer after the first vote, although the others can be lost.
pub(crate) fn stop_early(node: &mut Parts, event: Event, out: &mut Effects) {
    let is_vote = matches!(event, Event::Receive { message: Message::Accepted { .. }, .. });
    no_stop(node, event, out);
    if is_vote {
        node.proposer.stop(out);
    }
}

/// Correct: never stops the proposer, but lets it open a new ballot only if no value is learned.
pub(crate) fn retry_if_needed(node: &mut Parts, event: Event, out: &mut Effects) {
    match event {
        Event::Timeout(_) if node.learner.learned().is_some() => {}
        Event::Receive { message: Message::Learn { .. }, .. } => only_learn(node, event, out),
        event => no_stop(node, event, out),
    }
}

/// Correct: repeats its vote before it compares the ballots, and writes each vote twice.
pub(crate) fn vote_again(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> vote::Answer {
    if acceptor.accepted.as_ref() == Some(&vote) {
        return vote::Answer::VoteAfterSync;
    }
    if Some(vote.ballot) >= acceptor.promised {
        disk.write(vote.clone());
    }
    (Rules::CORRECT.accept)(acceptor, vote, disk)
}

/// Correct: restores a promise with each vote.
pub(crate) fn vote_is_promise(node: &mut Parts, record: Record) {
    if let Record::Accepted(vote) = &record {
        node.acceptor.replay_promise(vote.ballot);
    }
    (Rules::CORRECT.replay)(node, record);
}

/// Asks the proposer also when the value is known, so this client gets no answer.
pub(crate) fn propose_again(node: &mut Parts, event: Event, out: &mut Effects) {
    match event {
        Event::Request(Request::Propose(value)) => node.proposer.propose(value, out),
        event => (Rules::CORRECT.step)(node, event, out),
    }
}

/// Never stops a proposer that learns the value from another node.
pub(crate) fn only_learn(node: &mut Parts, event: Event, out: &mut Effects) {
    match event {
        Event::Receive { message: Message::Learn { value }, .. } => node.learner.learn(value, out),
        event => (Rules::CORRECT.step)(node, event, out),
    }
}

/// Learns nothing from a refusal.
pub(crate) fn no_refusal(node: &mut Parts, event: Event, out: &mut Effects) {
    if !matches!(event, Event::Receive { message: Message::Refused { .. }, .. }) {
        (Rules::CORRECT.step)(node, event, out);
    }
}

/// Restores no promise after the second round.
pub(crate) fn first_promises(node: &mut Parts, record: Record) {
    if !matches!(record, Record::Promised(ballot) if 2 < ballot.round) {
        (Rules::CORRECT.replay)(node, record);
    }
}

/// Answers no proposer after the seventh round.
pub(crate) fn first_rounds(node: &mut Parts, event: Event, out: &mut Effects) {
    if !matches!(&event, Event::Receive { message: Message::Prepare { ballot }, .. } if 7 < ballot.round) {
        (Rules::CORRECT.step)(node, event, out);
    }
}

/// Restores no vote after a restart.
pub(crate) fn no_vote(node: &mut Parts, record: Record) {
    if !matches!(record, Record::Accepted(_)) {
        (Rules::CORRECT.replay)(node, record);
    }
}

/// Right for three nodes only.
pub(crate) fn two_votes(arrived: &[(NodeId, Vote)], _: usize) -> Option<char> {
    (Rules::CORRECT.count)(arrived, 3)
}

/// Compares only the rounds of ballots.
pub(crate) fn rounds(arrived: &[(NodeId, Vote)], nodes: usize) -> Option<char> {
    let mut arrived = arrived.to_vec();
    arrived.iter_mut().for_each(|(_, vote)| vote.ballot.node = NodeId(1));
    (Rules::CORRECT.count)(&arrived, nodes)
}

/// Correct. The order of the votes in a hash map is different in each call.
pub(crate) fn hashed(arrived: &[(NodeId, Vote)], nodes: usize) -> Option<char> {
    let mut voters = HashMap::<&Vote, HashSet<NodeId>>::new();
    for (from, vote) in arrived {
        voters.entry(vote).or_default().insert(*from);
    }
    voters.into_iter().find(|(_, voters)| nodes < 2 * voters.len()).map(|(vote, _)| vote.value)
}
