//! Unit checks for Egalitarian Paxos. Each sends a few messages to node 1, and yields its name and whether it passed.

use paxos_epaxos::{CommandId, Content, Deps, Message, Note, Output, Report, Request};
use paxos_messages::{Ballot, Vote};
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use super::{
    Check,
    harness::{Harness, SameInterfaceAs},
};
use crate::wrong_epaxos::Epaxos;

/// The ID of `owner`'s first command.
const fn first_id(owner: u8) -> CommandId {
    CommandId { owner: NodeId(owner), number: 1 }
}

const fn ballot(round: u64, node: u8) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

/// Dependencies on the first command of each of `owners`.
fn depends_on(owners: &[u8]) -> Deps {
    owners.iter().copied().map(first_id).collect()
}

/// The first command of `owner`, which appends the owner's number to `x`.
fn append_command(owner: u8) -> Note {
    Note::Append('x', owner.to_string())
}

fn pre_accept(owner: u8) -> Message<Note> {
    Message::PreAccept { id: first_id(owner), command: append_command(owner), deps: depends_on(&[]) }
}

fn commit(owner: u8, deps: &[u8]) -> Message<Note> {
    Message::Commit { id: first_id(owner), content: Content::Command(append_command(owner), depends_on(deps)) }
}

const fn proposes_no_op(message: &Message<Note>) -> bool {
    matches!(message, Message::Accept { content: Content::Noop, .. })
}

pub(super) fn checks<P: SameInterfaceAs<Epaxos>>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    [recovery_checks(&make), commit_path_checks(&make), execution_checks(&make)].concat()
}

fn recovery_checks<P: SameInterfaceAs<Epaxos>>(make: &impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let id = first_id(5);
    let own_ballot = ballot(1, 1);

    // This node has voted for the command, but its recovery finds a vote for a no-op in a higher ballot.
    let mut voter = Harness::new(make, 5);
    let content = Content::Command(append_command(5), depends_on(&[]));
    voter.receive(5, Message::Accept { id, ballot: ballot(0, 5), content });
    voter.receive(2, Message::Recover { id, ballot: ballot(1, 2) }).request(Request::Recover(id));

    let no_op_vote = Vote { ballot: ballot(1, 2), value: Content::Noop };
    voter.receive(2, Message::RecoverOk { id, ballot: ballot(2, 1), report: Report::Voted(no_op_vote) });
    voter.receive(3, Message::RecoverOk { id, ballot: ballot(2, 1), report: Report::Nothing });

    // Nodes 1 to 3 have pre-accepted the command, and node 3 knows of a conflicting command from node 4.
    let after_validation = |is_refuted| {
        let mut node = Harness::new(make, 5);
        node.receive(5, pre_accept(5)).request(Request::Recover(id));
        for from in [2, 3] {
            let report = Report::Matching(append_command(5), depends_on(&[]));
            node.receive(from, Message::RecoverOk { id, ballot: own_ballot, report });
        }
        node.receive(2, Message::ValidateOk { id, ballot: own_ballot, is_refuted: false, doubts: Vec::new() });
        node.receive(3, Message::ValidateOk { id, ballot: own_ballot, is_refuted, doubts: vec![first_id(4)] });
        node
    };

    let stops_waiting = |matching| {
        let waiting = Message::Waiting { id: first_id(4), matching };
        after_validation(false).receive(4, waiting).has_sent(proposes_no_op)
    };

    // This node receives `Validate` after it has already voted for a no-op in the same ballot.
    let mut late_validator = Harness::new(make, 5);
    late_validator.receive(2, Message::Accept { id, ballot: ballot(1, 2), content: Content::Noop });
    let validate = Message::Validate { id, ballot: ballot(1, 2), command: append_command(5), deps: depends_on(&[]) };
    late_validator.receive(2, validate).receive(3, Message::Recover { id, ballot: ballot(2, 3) });
    let reports_no_op = |message: &Message<Note>| {
        matches!(message, Message::RecoverOk { report: Report::Voted(Vote { value: Content::Noop, .. }), .. })
    };

    vec![
        ("a_recovery_takes_the_vote_of_the_highest_ballot", voter.has_sent(proposes_no_op)),
        ("a_refuted_command_becomes_a_no_op", after_validation(true).has_sent(proposes_no_op)),
        ("only_enough_matching_nodes_end_a_wait", [stops_waiting(1), stops_waiting(2)] == [false, true]),
        ("a_late_validate_keeps_the_vote", late_validator.has_sent(reports_no_op)),
    ]
}

fn commit_path_checks<P: SameInterfaceAs<Epaxos>>(make: &impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let owner_after_reply = |deps: &[u8]| {
        let mut owner = Harness::new(make, 3);
        owner.request(Request::Propose(append_command(1)));
        owner.receive(2, Message::PreAcceptOk { id: first_id(1), deps: depends_on(deps) });
        owner
    };
    let is_vote = |message: &Message<Note>| matches!(message, Message::AcceptOk { .. });
    let takes_slow_path = owner_after_reply(&[3]).has_sent(|message| matches!(message, Message::Accept { .. }));
    let vote_waits = owner_after_reply(&[]).out.sends_after_sync.iter().any(|sent| is_vote(&sent.message));
    let pre_accept_waits = Harness::new(make, 3).request(Request::Propose(append_command(1))).out.sends.is_empty();

    // The node sees node 2's command, executes it as given by `commit_message`, and then discards it.
    let keeps_dependency = |commit_message| {
        let mut node = Harness::new(make, 3);
        node.receive(2, pre_accept(2)).receive(2, commit_message).request(Request::Compact).receive(3, pre_accept(3));
        node.has_sent(|message| *message == Message::PreAcceptOk { id: first_id(3), deps: depends_on(&[2]) })
    };
    let no_op_commit = Message::Commit { id: first_id(2), content: Content::Noop };

    vec![
        ("an_added_dependency_needs_the_slow_path", takes_slow_path),
        ("the_vote_of_the_owner_waits_for_the_disk", vote_waits),
        ("a_pre_accept_waits_for_the_disk", pre_accept_waits),
        ("a_forgotten_command_is_still_a_dependency", keeps_dependency(commit(2, &[]))),
        ("a_forgotten_no_op_is_still_a_dependency", keeps_dependency(no_op_commit)),
    ]
}

fn execution_checks<P: SameInterfaceAs<Epaxos>>(make: &impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let executed_with_result = |text: &'static str| {
        move |output: &Output<Note>| match output {
            Output::Executed { answer, .. } => answer == text,
            _ => false,
        }
    };

    // This node executes node 2's first command, and then receives a snapshot that doesn't include it.
    let mut snapshot_receiver = Harness::new(make, 3);
    snapshot_receiver.receive(2, commit(2, &[])).receive(3, Message::Gone { id: first_id(3) });
    let end = Some((depends_on(&[3]), paxos_epaxos::KeyCounters::default()));
    let only_page = paxos_epaxos::Page { snapshot: 1, index: 0, keys: Vec::new(), later: Vec::new(), end };
    snapshot_receiver.receive(3, Message::Page(only_page.into()));

    let second_commit = Message::Commit {
        id: CommandId { number: 2, ..first_id(2) },
        content: Content::Command(append_command(2), depends_on(&[2])),
    };
    let keeps_executed_command = snapshot_receiver.receive(2, second_commit).has_output(executed_with_result("22"));

    // Node 2's command depends on node 3's. In the first case, node 3's also depends on node 2's.
    let new_node = || Harness::new(make, 3);
    let executes_cycle_by_id =
        new_node().receive(2, commit(2, &[3])).receive(3, commit(3, &[2])).has_output(executed_with_result("23"));
    let ignores_dependency = new_node().receive(2, commit(2, &[3])).has_output(executed_with_result("2"));

    vec![
        ("a_snapshot_keeps_what_the_node_has_executed", keeps_executed_command),
        ("a_cycle_is_executed_by_its_ids", executes_cycle_by_id),
        ("a_command_waits_for_an_unknown_dependency", !ignores_dependency),
    ]
}
