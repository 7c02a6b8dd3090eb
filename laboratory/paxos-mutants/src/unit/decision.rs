//! Unit checks for Basic Paxos. Each sends a few messages to node 1, and yields its name and whether it passed.

use paxos_basic::Replica;
use paxos_messages::{
    Ballot, Phase, Vote,
    single::{Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, TimerOp};
use paxos_quorums::Quorums;

use super::{
    Check,
    harness::{Harness, SameInterfaceAs},
};

const fn ballot(round: u64, node: u8) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

const OWN_BALLOT: Ballot = ballot(1, 1);
const LOW_BALLOT: Ballot = ballot(1, 2);
const HIGH_BALLOT: Ballot = ballot(2, 2);

const fn prepare(ballot: Ballot) -> Message<char> {
    Message::Prepare { ballot }
}

const fn accept(ballot: Ballot, value: char) -> Message<char> {
    Message::Accept { ballot, value }
}

const fn promise(ballot: Ballot, accepted: Option<Vote<char>>) -> Message<char> {
    Message::Promise { ballot, accepted }
}

const fn reported_vote(ballot: Ballot, value: char) -> Option<Vote<char>> {
    Some(Vote { ballot, value })
}

const fn is_refusal(message: &Message<char>) -> bool {
    matches!(message, Message::Refused { .. })
}

impl<P: SameInterfaceAs<Replica<char>>> Harness<P> {
    /// Returns a node that has just been asked to propose `x`, and the ballot that it opened.
    fn proposing(make: &impl Fn(NodeId, Quorums) -> P, node_count: u8) -> (Self, Ballot) {
        let mut node = Self::new(make, node_count);
        node.request(Request::Propose('x'));
        let ballot = node.opened_ballot().unwrap_or(OWN_BALLOT);
        (node, ballot)
    }

    fn opened_ballot(&self) -> Option<Ballot> {
        self.sent().find_map(|message| if let Message::Prepare { ballot } = message { Some(*ballot) } else { None })
    }

    fn proposed_value(&self) -> Option<char> {
        self.sent().find_map(|message| if let Message::Accept { value, .. } = message { Some(*value) } else { None })
    }

    /// Whether the node replies, but only after a sync.
    fn waits_for_disk(&self) -> bool {
        self.out.sends.is_empty() && !self.out.sends_after_sync.is_empty()
    }
}

pub(super) fn checks<P: SameInterfaceAs<Replica<char>>>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    [acceptor_checks(&make), proposer_checks(&make), quorum_checks(&make)].concat()
}

fn acceptor_checks<P: SameInterfaceAs<Replica<char>>>(make: &impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let new_node = || Harness::new(make, 3);

    // This acceptor votes in a ballot whose `Prepare` it hasn't received.
    let mut voter = new_node();
    voter.receive(2, accept(HIGH_BALLOT, 'b'));
    let refuses_prepare = voter.receive(3, prepare(LOW_BALLOT)).has_sent(is_refusal);
    let refuses_accept = voter.receive(3, accept(LOW_BALLOT, 'a')).has_sent(is_refusal);

    let next_ballot = ballot(3, 2);
    let reports_vote = voter
        .receive(2, prepare(next_ballot))
        .has_sent(|message| *message == promise(next_ballot, reported_vote(HIGH_BALLOT, 'b')));

    let mut acceptor = new_node();
    let reply_waits = acceptor.receive(2, prepare(HIGH_BALLOT)).waits_for_disk();
    // The `Prepare` arrives again, when the record for the first reply may not be on disk yet.
    let duplicate_reply_waits = acceptor.receive(2, prepare(HIGH_BALLOT)).waits_for_disk();

    let (mut proposer, opened_ballot) = Harness::proposing(make, 3);
    let records = std::mem::take(&mut proposer.out.records);

    let refuses_after_promise =
        |message| new_node().receive(2, prepare(HIGH_BALLOT)).receive(3, message).has_sent(is_refusal);

    vec![
        ("a_lower_prepare_is_refused", refuses_after_promise(prepare(LOW_BALLOT))),
        ("a_lower_accept_is_refused", refuses_after_promise(accept(LOW_BALLOT, 'a'))),
        ("a_vote_raises_the_promise", refuses_prepare),
        ("a_vote_is_not_overwritten_by_a_lower_one", refuses_accept),
        ("a_vote_is_reported_with_its_own_ballot", reports_vote),
        ("an_answer_waits_for_the_disk", reply_waits),
        ("a_repeated_answer_waits_for_the_disk", duplicate_reply_waits),
        ("a_ballot_is_recorded_before_it_is_used", records.contains(&Record::Round(opened_ballot))),
        ("a_ballot_has_the_name_of_its_node", proposer.opened_ballot().is_some_and(|ballot| ballot.node == NodeId(1))),
    ]
}

fn proposer_checks<P: SameInterfaceAs<Replica<char>>>(make: &impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    // Four of seven nodes promise: the proposer itself, and three others that report `votes` in this order.
    let adopted_value = |votes: [Option<Vote<char>>; 3]| {
        let (mut node, opened_ballot) = Harness::proposing(make, 7);
        (2..).zip(votes).find_map(|(from, vote)| node.receive(from, promise(opened_ballot, vote)).proposed_value())
    };
    let old_vote = reported_vote(ballot(0, 2), 'a');
    let new_vote = reported_vote(ballot(0, 3), 'b');
    let report_orders = [
        [new_vote.clone(), old_vote.clone(), None],
        [old_vote.clone(), new_vote.clone(), None],
        [old_vote.clone(), old_vote, new_vote],
    ];
    let adopts_highest_vote = report_orders.into_iter().all(|votes| adopted_value(votes) == Some('b'));

    let (mut retrying_node, first_ballot) = Harness::proposing(make, 3);
    let proposal_after_late_promise =
        retrying_node.fire(Timer::Retry).receive(2, promise(first_ballot, None)).proposed_value();

    let (mut refused_node, opened_ballot) = Harness::proposing(make, 3);
    refused_node.receive(3, Message::Refused { ballot: opened_ballot, promised: ballot(7, 3), phase: Phase::Elect });
    let backs_off =
        refused_node.sent().next().is_none() && refused_node.out.timers.contains(&TimerOp::Set(Timer::Retry));

    vec![
        ("the_value_of_the_highest_vote_is_adopted", adopts_highest_vote),
        ("a_late_promise_of_an_older_ballot_does_not_count", proposal_after_late_promise.is_none()),
        ("a_refused_proposer_waits_before_it_tries_again", backs_off),
        (
            "one_refusal_does_not_end_the_round",
            refused_node.receive(2, promise(opened_ballot, None)).proposed_value() == Some('x'),
        ),
        ("the_next_ballot_is_above_a_refusal", refused_node.fire(Timer::Retry).opened_ballot() > Some(ballot(7, 3))),
    ]
}

fn quorum_checks<P: SameInterfaceAs<Replica<char>>>(make: &impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    // Whether node 1 learns `a` from `votes`, given as `(sender, ballot)`.
    let learns = |node_count, votes: &[(u8, Ballot)]| {
        let mut node = Harness::new(make, node_count);
        let vote = |ballot| Message::Accepted { ballot, value: 'a' };
        votes.iter().any(|(from, ballot)| {
            node.receive(*from, vote(*ballot)).has_output(|output| *output == Output::Learned('a'))
        })
    };

    // Whether node 1 is elected by its own promise and those of `promised_by`.
    let is_elected = |node_count, promised_by: &[u8]| {
        let (mut node, opened_ballot) = Harness::proposing(make, node_count);
        node.proposed_value().is_some()
            || promised_by
                .iter()
                .any(|from| node.receive(*from, promise(opened_ballot, None)).proposed_value().is_some())
    };

    let two_votes = [(1, OWN_BALLOT), (2, OWN_BALLOT)];
    let needs_majority =
        learns(3, &two_votes) && !learns(3, &two_votes[..1]) && !learns(4, &two_votes) && !is_elected(4, &[2]);
    let counts_duplicates = learns(3, &[(2, OWN_BALLOT), (2, OWN_BALLOT)]) || is_elected(5, &[2, 2]);

    vec![
        ("a_majority_of_votes_chooses_and_no_less", needs_majority),
        ("a_majority_of_promises_elects_and_no_less", is_elected(3, &[2]) && !is_elected(3, &[])),
        ("votes_of_two_ballots_are_not_added_up", !learns(3, &[(1, OWN_BALLOT), (2, HIGH_BALLOT)])),
        ("two_answers_of_one_acceptor_count_once", !counts_duplicates),
    ]
}
