//! Unit checks for the fast ballot of Fast Paxos. They run on node 1, which is the coordinator.

use paxos_basic::Replica;
use paxos_messages::{
    Ballot,
    single::{Message, Output},
};
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use super::{
    Check,
    harness::{Harness, SameInterfaceAs},
};

pub(super) fn checks<P: SameInterfaceAs<Replica<char>>>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let make_fast = |id, quorums: Quorums| make(id, Quorums::fast(quorums.members()).expect("the cluster has nodes"));
    let vote = |value| Message::Accepted { ballot: Ballot::FAST, value };

    let learns_from = |voter_count| {
        let mut node = Harness::new(&make_fast, 3);
        (1..=voter_count).any(|from| node.receive(from, vote('a')).has_output(|output| *output == Output::Learned('a')))
    };

    // With four nodes, three votes choose a value. `a` has two, and the missing vote may also be for `a`.
    let mut coordinator = Harness::new(&make_fast, 4);
    coordinator.receive(1, vote('a')).receive(2, vote('a')).receive(4, vote('b'));
    let expected_accept = Message::Accept { ballot: Ballot { round: 0, node: NodeId(1) }, value: 'a' };
    let proposes_possibly_chosen_value = coordinator.has_sent(|message| *message == expected_accept);

    vec![
        ("three_of_three_choose_in_the_fast_ballot_and_no_less", learns_from(3) && !learns_from(2)),
        ("after_a_collision_what_may_be_chosen_is_proposed", proposes_possibly_chosen_value),
    ]
}
