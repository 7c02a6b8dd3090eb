//! Checks of CASPaxos registers, on node 1 of three.

use paxos_cas::{Edit, Message, Output, Register, Request};
use paxos_messages::Ballot;
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use super::{
    Check,
    bench::{Bench, Like},
};
use crate::wrong_cas::Registers;

pub(super) fn checks<P: Like<Registers>>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let node = || Bench::new(&make, 3);
    let ballot = |round, node| Ballot { round, node: NodeId(node) };
    let (key, first) = ('x', ballot(1, 1));
    let empty = || Register::<String, Vec<Edit>>::empty(None);
    let accept = |ballot, next| Message::Accept { key, ballot, register: empty(), next };
    let votes = |message: &P::Message| matches!(message, Message::Accepted { .. });

    let mut collector = node();
    let promise = Message::Promise { key, ballot: first, accepted: None, forgotten: None };
    collector.request(Request::Collect(key)).receive(2, promise);
    let mut collects = |from| {
        let vote = Message::Accepted { key, ballot: first };
        collector.receive(from, vote).outputs(|output| *output == Output::Collected(key))
    };
    // Node 2 removes the register. Then an older `Accept` arrives from node 3.
    let mut removed = node();
    removed.receive(2, accept(ballot(2, 2), None)).receive(2, Message::Forget { key, ballot: ballot(2, 2) });
    let mut promised = node();
    promised.receive(2, accept(ballot(1, 2), Some(ballot(2, 2))));
    vec![
        ("a_register_is_removed_when_all_nodes_have_voted", [collects(2), collects(3)] == [false, true]),
        ("a_removed_register_keeps_its_promise", !removed.receive(3, accept(ballot(1, 3), None)).sends(votes)),
        ("a_vote_promises_the_next_ballot", !promised.receive(3, accept(ballot(1, 3), None)).sends(votes)),
    ]
}
