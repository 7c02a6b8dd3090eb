//! Checks of the fast ballot, on node 1, which is the coordinator.

use paxos_basic::Replica;
use paxos_messages::{
    Ballot,
    single::{Message, Output},
};
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use super::{
    Check,
    bench::{Bench, Like},
};

pub(super) fn checks<P: Like<Replica<char>>>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let make = |id, quorums: Quorums| make(id, Quorums::fast(quorums.members()).expect("the cluster has nodes"));
    let vote = |value| Message::Accepted { ballot: Ballot::FAST, value };
    let learns_from = |voters| {
        let mut node = Bench::new(&make, 3);
        (1..=voters).any(|from| node.receive(from, vote('a')).outputs(|output| *output == Output::Learned('a')))
    };
    // `a` has two of four votes, and three votes choose a value. The missing vote may be for `a` too.
    let mut collision = Bench::new(&make, 4);
    collision.receive(1, vote('a')).receive(2, vote('a')).receive(4, vote('b'));
    let next = Message::Accept { ballot: Ballot { round: 0, node: NodeId(1) }, value: 'a' };
    vec![
        ("three_of_three_choose_in_the_fast_ballot_and_no_less", learns_from(3) && !learns_from(2)),
        ("after_a_collision_what_may_be_chosen_is_proposed", collision.sends(|message| *message == next)),
    ]
}
