//! Checks of Egalitarian Paxos, on node 1.

use paxos_epaxos::{CommandId, Content, Deps, Message, Note, Output, Report, Request};
use paxos_messages::{Ballot, Vote};
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use super::{
    Check,
    bench::{Bench, Like},
};
use crate::wrong_epaxos::Epaxos;

const fn of(owner: u8) -> CommandId {
    CommandId { owner: NodeId(owner), number: 1 }
}

const fn ballot(round: u64, node: u8) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

fn after(owners: &[u8]) -> Deps {
    owners.iter().copied().map(of).collect()
}

/// The first command of `owner` appends its number to `x`.
fn note(owner: u8) -> Note {
    Note::Append('x', owner.to_string())
}

fn pre_accept(owner: u8) -> Message<Note> {
    Message::PreAccept { id: of(owner), command: note(owner), deps: after(&[]) }
}

fn commit(owner: u8, deps: &[u8]) -> Message<Note> {
    Message::Commit { id: of(owner), content: Content::Command(note(owner), after(deps)) }
}

const fn proposes_no_op(message: &Message<Note>) -> bool {
    matches!(message, Message::Accept { content: Content::Noop, .. })
}

pub(super) fn checks<P: Like<Epaxos>>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    [recovery(&make), paths(&make), execution(&make)].concat()
}

fn recovery<P: Like<Epaxos>>(make: &impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let (id, mine) = (of(5), ballot(1, 1));
    let mut voted = Bench::new(make, 5);
    voted.receive(5, Message::Accept { id, ballot: ballot(0, 5), content: Content::Command(note(5), after(&[])) });
    voted.receive(2, Message::Recover { id, ballot: ballot(1, 2) }).request(Request::Recover(id));
    for (from, report) in
        [(2, Report::Voted(Vote { ballot: ballot(1, 2), value: Content::Noop })), (3, Report::Nothing)]
    {
        voted.receive(from, Message::RecoverOk { id, ballot: ballot(2, 1), report });
    }
    // Nodes 1 to 3 have pre-accepted the command. Node 3 knows of a conflicting command of node 4.
    let validated = |is_refuted| {
        let mut node = Bench::new(make, 5);
        node.receive(5, pre_accept(5)).request(Request::Recover(id));
        for from in [2, 3] {
            node.receive(from, Message::RecoverOk { id, ballot: mine, report: Report::Matching(note(5), after(&[])) });
        }
        node.receive(2, Message::ValidateOk { id, ballot: mine, is_refuted: false, doubts: Vec::new() });
        node.receive(3, Message::ValidateOk { id, ballot: mine, is_refuted, doubts: vec![of(4)] });
        node
    };
    let aborts = |matching| validated(false).receive(4, Message::Waiting { id: of(4), matching }).sends(proposes_no_op);
    let mut late = Bench::new(make, 5);
    late.receive(2, Message::Accept { id, ballot: ballot(1, 2), content: Content::Noop });
    late.receive(2, Message::Validate { id, ballot: ballot(1, 2), command: note(5), deps: after(&[]) });
    let reports_no_op = |message: &Message<Note>| {
        matches!(message, Message::RecoverOk { report: Report::Voted(Vote { value: Content::Noop, .. }), .. })
    };
    vec![
        ("a_recovery_takes_the_vote_of_the_highest_ballot", voted.sends(proposes_no_op)),
        ("a_refuted_command_becomes_a_no_op", validated(true).sends(proposes_no_op)),
        ("only_enough_matching_nodes_end_a_wait", [aborts(1), aborts(2)] == [false, true]),
        (
            "a_late_validate_keeps_the_vote",
            late.receive(3, Message::Recover { id, ballot: ballot(2, 3) }).sends(reports_no_op),
        ),
    ]
}

fn paths<P: Like<Epaxos>>(make: &impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let answered = |deps: &[u8]| {
        let mut owner = Bench::new(make, 3);
        owner.request(Request::Propose(note(1))).receive(2, Message::PreAcceptOk { id: of(1), deps: after(deps) });
        owner
    };
    let is_vote = |message: &Message<Note>| matches!(message, Message::AcceptOk { .. });
    // The node has seen the command of node 2, and has executed this content and forgotten it.
    let remembers = |decided| {
        let mut node = Bench::new(make, 3);
        node.receive(2, pre_accept(2)).receive(2, decided).request(Request::Compact).receive(3, pre_accept(3));
        node.sends(|message| *message == Message::PreAcceptOk { id: of(3), deps: after(&[2]) })
    };
    vec![
        (
            "an_added_dependency_needs_the_slow_path",
            answered(&[3]).sends(|message| matches!(message, Message::Accept { .. })),
        ),
        (
            "the_vote_of_the_owner_waits_for_the_disk",
            answered(&[]).out.sends_after_sync.iter().any(|sent| is_vote(&sent.message)),
        ),
        (
            "a_pre_accept_waits_for_the_disk",
            Bench::new(make, 3).request(Request::Propose(note(1))).out.sends.is_empty(),
        ),
        ("a_forgotten_command_is_still_a_dependency", remembers(commit(2, &[]))),
        ("a_forgotten_no_op_is_still_a_dependency", remembers(Message::Commit { id: of(2), content: Content::Noop })),
    ]
}

fn execution<P: Like<Epaxos>>(make: &impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let gives = |text: &'static str| move |output: &Output<Note>| matches!(output, Output::Executed { answer, .. } if answer == text);
    let mut merged = Bench::new(make, 3);
    merged.receive(2, commit(2, &[])).receive(3, Message::Gone { id: of(3) });
    let (keys, later, end) = (Vec::new(), Vec::new(), Some((after(&[3]), paxos_epaxos::Numbers::default())));
    merged.receive(3, Message::Page(paxos_epaxos::Page { snapshot: 1, index: 0, keys, later, end }.into()));
    let second =
        Message::Commit { id: CommandId { number: 2, ..of(2) }, content: Content::Command(note(2), after(&[2])) };
    let node = || Bench::new(make, 3);
    vec![
        ("a_snapshot_keeps_what_the_node_has_executed", merged.receive(2, second).outputs(gives("22"))),
        (
            "a_cycle_is_executed_by_its_ids",
            node().receive(2, commit(2, &[3])).receive(3, commit(3, &[2])).outputs(gives("23")),
        ),
        ("a_command_waits_for_an_unknown_dependency", !node().receive(2, commit(2, &[3])).outputs(gives("2"))),
    ]
}
