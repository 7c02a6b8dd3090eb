//! Unit checks for CASPaxos registers. They run on node 1 of a three-node cluster.

use paxos_cas::{Edit, Message, Output, Register, Request};
use paxos_messages::Ballot;
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use super::{
    Check,
    harness::{Harness, SameInterfaceAs},
};
use crate::wrong_cas::Registers;

pub(super) fn checks<P: SameInterfaceAs<Registers>>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let new_node = || Harness::new(&make, 3);
    let ballot = |round, node| Ballot { round, node: NodeId(node) };
    let key = 'x';
    let first_ballot = ballot(1, 1);
    let empty_register = || Register::<String, Vec<Edit>>::empty(None);
    let accept = |ballot, next_ballot| Message::Accept { key, ballot, register: empty_register(), next: next_ballot };
    let is_vote = |message: &P::Message| matches!(message, Message::Accepted { .. });

    // Node 1 removes ("collects") the register. It casts its own vote, and then receives the other two.
    let mut collector = new_node();
    let promise = Message::Promise { key, ballot: first_ballot, accepted: None, forgotten: None };
    collector.request(Request::Collect(key)).receive(2, promise);
    let mut collects_after_vote = |from| {
        let vote = Message::Accepted { key, ballot: first_ballot };
        collector.receive(from, vote).has_output(|output| *output == Output::Collected(key))
    };
    let waits_for_all_votes = [collects_after_vote(2), collects_after_vote(3)] == [false, true];

    // Node 2 removes the register. Then an older `Accept` arrives from node 3.
    let mut after_removal = new_node();
    after_removal.receive(2, accept(ballot(2, 2), None)).receive(2, Message::Forget { key, ballot: ballot(2, 2) });
    let votes_after_removal = after_removal.receive(3, accept(ballot(1, 3), None)).has_sent(is_vote);

    // Node 2's `Accept` also requests a promise for its next ballot, which is higher than node 3's.
    let mut after_vote = new_node();
    after_vote.receive(2, accept(ballot(1, 2), Some(ballot(2, 2))));
    let votes_below_next_ballot = after_vote.receive(3, accept(ballot(1, 3), None)).has_sent(is_vote);

    vec![
        ("a_register_is_removed_when_all_nodes_have_voted", waits_for_all_votes),
        ("a_removed_register_keeps_its_promise", !votes_after_removal),
        ("a_vote_promises_the_next_ballot", !votes_below_next_ballot),
    ]
}
