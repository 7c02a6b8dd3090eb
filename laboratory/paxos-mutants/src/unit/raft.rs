//! Unit checks for Raft. Each sends a few messages to node 1 of a three-node cluster, and yields its name and whether
//! it passed.

use paxos_messages::{
    Observed, Slot,
    multi::{Entry, Output, Request},
};
use paxos_process::NodeId;
use paxos_quorums::Quorums;
use paxos_raft::{Event, Message, Position, Record, Replica, Term};

use super::{
    Check,
    harness::{Harness, SameInterfaceAs},
};
use crate::Subject;

/// An `AppendEntries` from the leader of `term`. The new entry, if any, follows the position `before`. All slots below
/// `chosen` are committed.
fn append(term: u64, before: Position, entry: Option<char>, chosen: u64) -> Message<char> {
    let entry = entry.map(|value| (Term(term), Entry::Command(value)));
    Message::AppendEntries { term: Term(term), before, entry, chosen: Slot(chosen), everywhere: Slot(0), round: 0 }
}

const fn position(term: u64, end: u64) -> Position {
    Position { term: Term(term), end: Slot(end) }
}

const fn request_vote(term: u64) -> Message<char> {
    Message::RequestVote { term: Term(term), last: Position::ORIGIN }
}

pub(super) fn checks<P: SameInterfaceAs<Replica<char>> + Observed>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let is_vote = |message: &Message<char>| matches!(message, Message::Vote { .. });
    let is_chosen = |output: &Output<char>| matches!(output, Output::Chosen { .. });
    let is_readable = |output: &Output<char>| matches!(output, Output::Readable(_));
    let new_node = || Harness::new(&make, 3);

    // A node votes in term 1 and then restarts.
    let mut voter = new_node();
    let records = voter.receive(2, request_vote(1)).out.records.clone();
    let mut restarted = new_node();
    for record in records {
        restarted.node.replay(record);
    }

    // This follower has the entry `a` from term 1, which may not be on any other node.
    let mut follower = new_node();
    follower.receive(2, append(1, Position::ORIGIN, Some('a'), 0));
    let older_log_gets_vote = follower.receive(3, request_vote(2)).has_sent(is_vote);
    let is_behind = |message: &Message<char>| matches!(message, Message::Behind { .. });
    let rejects_mismatch = follower.receive(3, append(2, position(2, 1), Some('c'), 0)).has_sent(is_behind);
    let commits_unmatched_entry = follower.receive(3, append(2, Position::ORIGIN, None, 1)).has_output(is_chosen);

    // The first entry arrives again after the second.
    let mut duplicate_receiver = new_node();
    duplicate_receiver.receive(2, append(1, Position::ORIGIN, Some('a'), 0));
    duplicate_receiver.receive(2, append(1, position(1, 1), Some('b'), 0));
    duplicate_receiver.receive(2, append(1, Position::ORIGIN, Some('a'), 0));

    // The node leads in term 2, and its log contains an entry of term 1.
    let mut leader = new_node();
    leader.receive(2, append(1, Position::ORIGIN, Some('a'), 0)).request(Request::Campaign);
    leader.receive(2, Message::Vote { term: Term(2) });

    let appended = |matched| Message::Appended { term: Term(2), matched: Slot(matched), round: 0 };
    let serves_before_commit = leader.request(Request::Read(1)).has_output(is_readable);
    let commits_old_entry = leader.receive(2, appended(1)).has_output(is_chosen);
    let serves_without_quorum = leader.receive(2, appended(2)).request(Request::Read(2)).has_output(is_readable);

    vec![
        ("a_vote_is_given_once_in_a_term", !restarted.receive(3, request_vote(1)).has_sent(is_vote)),
        ("a_candidate_with_an_older_log_gets_no_vote", !older_log_gets_vote),
        ("an_entry_is_taken_after_one_of_the_same_term", rejects_mismatch),
        ("a_mark_counts_as_far_as_the_logs_are_equal", !commits_unmatched_entry),
        ("a_late_entry_deletes_no_later_ones", duplicate_receiver.node.memory().votes.len() == 2),
        ("a_new_leader_serves_after_an_entry_of_its_term", !serves_before_commit),
        ("entries_of_old_terms_are_not_counted", !commits_old_entry),
        ("a_read_waits_for_a_quorum", !serves_without_quorum),
    ]
}

/// Checks a follower that replies to heartbeats during a sync. It has `a` on disk and is still syncing `b`.
pub(super) fn early_reply_checks<P: SameInterfaceAs<Replica<char>>>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let mut follower = Harness::new(&make, 3);
    follower.receive(2, append(1, Position::ORIGIN, Some('a'), 0));

    // Bypass the harness, which would complete the sync by delivering the node's message to itself.
    let message = append(1, position(1, 1), Some('b'), 0);
    follower.node.step(Event::Receive { from: NodeId(2), message }, &mut follower.out);

    let durable_reply = Message::Appended { term: Term(1), matched: Slot(1), round: 0 };
    let reports_only_durable =
        follower.receive(2, append(1, position(1, 1), None, 0)).has_sent(|message| *message == durable_reply);

    vec![("an_early_answer_claims_only_stable_entries", reports_only_durable)]
}

/// Checks membership changes in which the old voters n2 and n3 leave.
pub(super) fn membership_checks<P: SameInterfaceAs<Replica<String>> + Subject>(
    make: impl Fn(NodeId, Quorums) -> P,
) -> Vec<Check> {
    // The node has an uncommitted joint entry from term 1. It campaigns in term 2, and n2 votes for it.
    let run_election = |voters: &str| {
        let mut candidate = Harness::new(&|id, quorums| make(id, quorums).with_changes(), 3);
        candidate.node.replay(Record::Term(Term(1)));
        candidate.node.replay(Record::Appended(Slot(0), Term(1), Entry::Command(format!("members 1: {voters}"))));

        candidate.request(Request::Campaign);
        let leads_alone = candidate.node.leads().is_some();
        candidate.receive(2, Message::Vote { term: Term(2) });
        (leads_alone, candidate)
    };

    let (leads_alone, leader) = run_election("n1");
    let (_, candidate_without_n4_vote) = run_election("n1 n4");

    vec![
        ("the_joint_phase_needs_the_old_voters", !leads_alone),
        ("a_change_counts_as_soon_as_it_is_in_the_log", candidate_without_n4_vote.node.leads().is_none()),
        ("a_new_leader_stays_in_the_joint_phase", !leader.has_output(|output| matches!(output, Output::Chosen { .. }))),
    ]
}
