//! Checks of Raft, on node 1 of three.

use paxos_messages::{
    Observed, Slot,
    multi::{Entry, Output, Request},
};
use paxos_process::NodeId;
use paxos_quorums::Quorums;
use paxos_raft::{Event, Message, Position, Record, Replica, Term};

use super::{
    Check,
    bench::{Bench, Like},
};
use crate::Subject;

/// A message from the leader of `term`. If there is a new entry, it follows the position `before`. All slots below
/// `chosen` are chosen.
fn append(term: u64, before: Position, entry: Option<char>, chosen: u64) -> Message<char> {
    let entry = entry.map(|value| (Term(term), Entry::Command(value)));
    let (term, chosen, everywhere) = (Term(term), Slot(chosen), Slot(0));
    Message::AppendEntries { term, before, entry, chosen, everywhere, round: 0 }
}

const fn at(term: u64, end: u64) -> Position {
    Position { term: Term(term), end: Slot(end) }
}

const fn ask(term: u64) -> Message<char> {
    Message::RequestVote { term: Term(term), last: Position::ORIGIN }
}

pub(super) fn checks<P: Like<Replica<char>> + Observed>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let votes = |message: &Message<char>| matches!(message, Message::Vote { .. });
    let chosen = |output: &Output<char>| matches!(output, Output::Chosen { .. });
    let readable = |output: &Output<char>| matches!(output, Output::Readable(_));
    let node = || Bench::new(&make, 3);
    let mut voter = node();
    let records = voter.receive(2, ask(1)).out.records.clone();
    let mut restarted = node();
    records.into_iter().for_each(|record| restarted.node.replay(record));

    // The node has the entry `a` of term 1. Perhaps no other node has this entry.
    let mut ahead = node();
    ahead.receive(2, append(1, Position::ORIGIN, Some('a'), 0));
    let older_log_gets_vote = ahead.receive(3, ask(2)).sends(votes);
    let behind = |message: &Message<char>| matches!(message, Message::Behind { .. });
    let refuses = ahead.receive(3, append(2, at(2, 1), Some('c'), 0)).sends(behind);
    let believes = ahead.receive(3, append(2, Position::ORIGIN, None, 1)).outputs(chosen);

    let mut late = node();
    late.receive(2, append(1, Position::ORIGIN, Some('a'), 0)).receive(2, append(1, at(1, 1), Some('b'), 0));
    late.receive(2, append(1, Position::ORIGIN, Some('a'), 0));

    // The node leads in term 2, and its log contains an entry of term 1.
    let mut leader = node();
    leader.receive(2, append(1, Position::ORIGIN, Some('a'), 0)).request(Request::Campaign);
    leader.receive(2, Message::Vote { term: Term(2) });
    let appended = |matched| Message::Appended { term: Term(2), matched: Slot(matched), round: 0 };
    vec![
        ("a_vote_is_given_once_in_a_term", !restarted.receive(3, ask(1)).sends(votes)),
        ("a_candidate_with_an_older_log_gets_no_vote", !older_log_gets_vote),
        ("an_entry_is_taken_after_one_of_the_same_term", refuses),
        ("a_mark_counts_as_far_as_the_logs_are_equal", !believes),
        ("a_late_entry_deletes_no_later_ones", late.node.memory().votes.len() == 2),
        ("a_new_leader_serves_after_an_entry_of_its_term", !leader.request(Request::Read(1)).outputs(readable)),
        ("entries_of_old_terms_are_not_counted", !leader.receive(2, appended(1)).outputs(chosen)),
        ("a_read_waits_for_a_quorum", !leader.receive(2, appended(2)).request(Request::Read(2)).outputs(readable)),
    ]
}

/// The check for a follower with early answers. Its disk has `a`, and still syncs `b`.
pub(super) fn early<P: Like<Replica<char>>>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let mut follower = Bench::new(&make, 3);
    follower.receive(2, append(1, Position::ORIGIN, Some('a'), 0));
    let message = append(1, at(1, 1), Some('b'), 0);
    follower.node.step(Event::Receive { from: NodeId(2), message }, &mut follower.out);
    let stable = Message::Appended { term: Term(1), matched: Slot(1), round: 0 };
    let claims_stable = follower.receive(2, append(1, at(1, 1), None, 0)).sends(|message| *message == stable);
    vec![("an_early_answer_claims_only_stable_entries", claims_stable)]
}

/// Checks of a change of members. n2 and n3 are the old voters that leave.
pub(super) fn members<P: Like<Replica<String>> + Subject>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    // The node has a joint entry of term 1 that is not chosen. It campaigns in term 2, and n2 votes for it.
    let candidate = |voters: &str| {
        let mut bench = Bench::new(&|id, quorums| make(id, quorums).with_changes(), 3);
        bench.node.replay(Record::Term(Term(1)));
        bench.node.replay(Record::Appended(Slot(0), Term(1), Entry::Command(format!("members 1: {voters}"))));
        bench.request(Request::Campaign);
        let leads_alone = bench.node.leads().is_some();
        bench.receive(2, Message::Vote { term: Term(2) });
        (leads_alone, bench)
    };
    let ((leads_alone, leader), (_, without_n4)) = (candidate("n1"), candidate("n1 n4"));
    vec![
        ("the_joint_phase_needs_the_old_voters", !leads_alone),
        ("a_change_counts_as_soon_as_it_is_in_the_log", without_n4.node.leads().is_none()),
        ("a_new_leader_stays_in_the_joint_phase", !leader.outputs(|output| matches!(output, Output::Chosen { .. }))),
    ]
}
