//! Tests that a proposer waits for promises from a phase 1 quorum. With majorities, both phases use the same quorums,
//! so only flexible quorums can show whether it checks the right kind.

use paxos_proposer::{
    messages::{Ballot, Slot},
    process::{Effects, Event, NodeId, NodeSet, Process},
    quorums::Quorums,
};

/// The sizes of the phase 1 and phase 2 quorums among five acceptors.
const QUORUM_SIZES: [(u8, u8); 2] = [(4, 2), (2, 4)];
/// The first ballot of node 1, which is the proposer.
const BALLOT: Ballot = Ballot { round: 1, node: NodeId(1) };

#[test]
fn single_decree_proposer_waits_for_a_phase_1_quorum() {
    use paxos_proposer::{
        messages::single::{Message, Request},
        single::Proposer,
    };

    for (phase1_size, phase2_size) in QUORUM_SIZES {
        let quorums = Quorums::flexible(NodeSet::first(5), phase1_size, phase2_size).unwrap();
        let mut proposer = Proposer::new(BALLOT.node, quorums);
        proposer.step(Event::Request(Request::Propose('a')), &mut Effects::new());

        // Nodes 1, 2 and so on promise in turn, so the count is also the sender's ID.
        for promise_count in 1..=phase1_size {
            let mut out = Effects::new();
            let message = Message::Promise { ballot: BALLOT, accepted: None };
            proposer.step(Event::Receive { from: NodeId(promise_count), message }, &mut out);

            let has_proposed = out.sends.iter().any(|sent| matches!(sent.message, Message::Accept { .. }));
            assert_eq!(has_proposed, promise_count == phase1_size, "{promise_count} of {phase1_size} promises");
        }
    }
}

#[test]
fn multi_paxos_proposer_waits_for_a_phase_1_quorum() {
    use paxos_proposer::{
        messages::multi::{Message, Request, Until},
        multi::Proposer,
    };

    for (phase1_size, phase2_size) in QUORUM_SIZES {
        let quorums = Quorums::flexible(NodeSet::first(5), phase1_size, phase2_size).unwrap();
        let mut proposer = Proposer::new(BALLOT.node, quorums, 1);
        proposer.step(Event::Request(Request::Campaign), &mut Effects::new());

        // Nodes 1, 2 and so on promise in turn, so the count is also the sender's ID.
        for promise_count in 1..=phase1_size {
            let mut out = Effects::new();
            let message =
                Message::Promise { ballot: BALLOT, from: Slot(0), until: Until::End, chosen: Slot(0), accepted: None };
            proposer.step(Event::Receive { from: NodeId(promise_count), message }, &mut out);
            assert_eq!(
                proposer.leads().is_some(),
                promise_count == phase1_size,
                "{promise_count} of {phase1_size} promises"
            );

            proposer.step(Event::Request(Request::Propose('a')), &mut out);
            let has_proposed = out.sends.iter().any(|sent| matches!(sent.message, Message::Accept { .. }));
            assert_eq!(has_proposed, promise_count == phase1_size, "{promise_count} of {phase1_size} promises");
        }
    }
}
