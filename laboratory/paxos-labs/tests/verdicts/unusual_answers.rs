//! Unusual lab answers for testing the grader. Most of them work in the usual examples without following the rule. The
//! ones marked as correct differ from the solution, but must pass.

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

pub(crate) fn always_refuses(_: &mut Acceptor, _: Ballot) -> Answer {
    Answer::Refuse
}

/// Compares node IDs instead of ballots, which works for two proposers in their first round.
pub(crate) fn compares_node_ids(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {
    if acceptor.promised.is_some_and(|promised| promised.node == NodeId(2)) && ballot.node == NodeId(1) {
        return Answer::Refuse;
    }
    acceptor.promised = Some(ballot);
    Answer::Promise(acceptor.accepted.clone())
}

/// Forgets its vote if a duplicate `Prepare` arrives for the ballot in which it voted.
pub(crate) fn forgets_vote_on_duplicate_prepare(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {
    if acceptor.accepted.as_ref().is_some_and(|vote| vote.ballot == ballot) && acceptor.promised == Some(ballot) {
        acceptor.accepted = None;
    }
    (Rules::CORRECT.prepare)(acceptor, ballot)
}

/// Correct: refuses a ballot that it has already promised.
pub(crate) fn refuses_equal_ballot(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {
    if acceptor.promised == Some(ballot) { Answer::Refuse } else { (Rules::CORRECT.prepare)(acceptor, ballot) }
}

/// Nondeterministic: follows the rule on every second call, and refuses otherwise.
pub(crate) fn refuses_every_other_call(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {
    static CALLS: AtomicU32 = AtomicU32::new(0);
    if CALLS.fetch_add(1, Relaxed).is_multiple_of(2) {
        (Rules::CORRECT.prepare)(acceptor, ballot)
    } else {
        Answer::Refuse
    }
}

/// Never votes a second time.
pub(crate) fn votes_only_once(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> vote::Answer {
    if acceptor.accepted.is_some() { vote::Answer::Refuse } else { (Rules::CORRECT.accept)(acceptor, vote, disk) }
}

/// Ignores timeouts, so it never starts a second ballot.
pub(crate) fn never_retries(node: &mut Parts, event: Event, out: &mut Effects) {
    if !matches!(event, Event::Timeout(_)) {
        (Rules::CORRECT.step)(node, event, out);
    }
}

/// Doesn't stop the proposer when the node's own learner counts a majority.
pub(crate) fn keeps_proposing_after_majority(node: &mut Parts, event: Event, out: &mut Effects) {
    match event {
        Event::Receive { from, message: Message::Accepted { ballot, value } } => {
            node.learner.vote(from, Vote { ballot, value }, out);
        }
        event => (Rules::CORRECT.step)(node, event, out),
    }
}

/// Stops the proposer after the first vote, although the remaining votes may be lost.
pub(crate) fn stops_after_first_vote(node: &mut Parts, event: Event, out: &mut Effects) {
    let is_vote = matches!(event, Event::Receive { message: Message::Accepted { .. }, .. });
    keeps_proposing_after_majority(node, event, out);
    if is_vote {
        node.proposer.stop(out);
    }
}

/// Correct: never stops the proposer, but lets it start a new ballot only if no value has been learned.
pub(crate) fn retries_until_learned(node: &mut Parts, event: Event, out: &mut Effects) {
    match event {
        Event::Timeout(_) if node.learner.learned().is_some() => {}
        Event::Receive { message: Message::Learn { .. }, .. } => keeps_proposing_after_learn_message(node, event, out),
        event => keeps_proposing_after_majority(node, event, out),
    }
}

/// Correct: repeats its last vote without comparing ballots, and writes each new vote twice.
pub(crate) fn repeats_votes(acceptor: &mut Acceptor, vote: Vote, disk: &mut Disk) -> vote::Answer {
    if acceptor.accepted.as_ref() == Some(&vote) {
        return vote::Answer::VoteAfterSync;
    }

    if Some(vote.ballot) >= acceptor.promised {
        disk.write(vote.clone());
    }
    (Rules::CORRECT.accept)(acceptor, vote, disk)
}

/// Correct: explicitly restores a promise along with each vote.
pub(crate) fn replays_vote_as_promise(node: &mut Parts, record: Record) {
    if let Record::Accepted(vote) = &record {
        node.acceptor.replay_promise(vote.ballot);
    }
    (Rules::CORRECT.replay)(node, record);
}

/// Passes a request to the proposer even after the value is learned, so that client never gets a response.
pub(crate) fn proposes_after_learning(node: &mut Parts, event: Event, out: &mut Effects) {
    match event {
        Event::Request(Request::Propose(value)) => node.proposer.propose(value, out),
        event => (Rules::CORRECT.step)(node, event, out),
    }
}

/// Doesn't stop the proposer when another node announces the chosen value.
pub(crate) fn keeps_proposing_after_learn_message(node: &mut Parts, event: Event, out: &mut Effects) {
    match event {
        Event::Receive { message: Message::Learn { value }, .. } => node.learner.learn(value, out),
        event => (Rules::CORRECT.step)(node, event, out),
    }
}

pub(crate) fn ignores_refusals(node: &mut Parts, event: Event, out: &mut Effects) {
    if !matches!(event, Event::Receive { message: Message::Refused { .. }, .. }) {
        (Rules::CORRECT.step)(node, event, out);
    }
}

/// After a restart, loses any promise above round 2.
pub(crate) fn restores_only_early_promises(node: &mut Parts, record: Record) {
    if !matches!(record, Record::Promised(ballot) if ballot.round > 2) {
        (Rules::CORRECT.replay)(node, record);
    }
}

/// Ignores any `Prepare` above round 7.
pub(crate) fn ignores_late_prepares(node: &mut Parts, event: Event, out: &mut Effects) {
    if !matches!(&event, Event::Receive { message: Message::Prepare { ballot }, .. } if ballot.round > 7) {
        (Rules::CORRECT.step)(node, event, out);
    }
}

/// Loses its vote in a restart.
pub(crate) fn never_restores_votes(node: &mut Parts, record: Record) {
    if !matches!(record, Record::Accepted(_)) {
        (Rules::CORRECT.replay)(node, record);
    }
}

/// Treats two votes as a majority, whatever the size of the cluster.
pub(crate) fn assumes_three_nodes(received_votes: &[(NodeId, Vote)], _: usize) -> Option<char> {
    (Rules::CORRECT.count)(received_votes, 3)
}

/// Treats ballots with the same round as equal, ignoring their node IDs.
pub(crate) fn compares_only_rounds(received_votes: &[(NodeId, Vote)], node_count: usize) -> Option<char> {
    let mut relabelled_votes = received_votes.to_vec();
    for (_, vote) in &mut relabelled_votes {
        vote.ballot.node = NodeId(1);
    }
    (Rules::CORRECT.count)(&relabelled_votes, node_count)
}

/// Correct, even though its `HashMap` iterates over the votes in a different order on each call.
pub(crate) fn counts_in_hash_map(received_votes: &[(NodeId, Vote)], node_count: usize) -> Option<char> {
    let mut voters_by_vote = HashMap::<&Vote, HashSet<NodeId>>::new();
    for (from, vote) in received_votes {
        voters_by_vote.entry(vote).or_default().insert(*from);
    }
    voters_by_vote.into_iter().find(|(_, voters)| 2 * voters.len() > node_count).map(|(vote, _)| vote.value)
}
