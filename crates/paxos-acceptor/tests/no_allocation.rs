//! Tests that an acceptor stops allocating memory after its first steps. Its state has a fixed size, and its caller
//! reuses one `Effects` value for every step.

use paxos_acceptor::single::Acceptor;
use paxos_messages::{
    Ballot,
    single::{Effects, Event, Message},
};
use paxos_process::{NodeId, Process};

/// Sends a `Prepare` and an `Accept` for each round's ballot, and clears the effects after each round as a real node
/// would.
fn run_rounds(acceptor: &mut Acceptor<u64>, out: &mut Effects<u64>, rounds: std::ops::Range<u64>) {
    let proposer = NodeId(1);
    for round in rounds {
        let ballot = Ballot { round, node: proposer };
        acceptor.step(Event::Receive { from: proposer, message: Message::Prepare { ballot } }, out);
        acceptor.step(Event::Receive { from: proposer, message: Message::Accept { ballot, value: round } }, out);
        assert_eq!((out.records.len(), out.sends_after_sync.len()), (2, 2));
        out.clear();
    }
}

#[test]
fn does_not_allocate_in_steady_state() {
    let mut acceptor = Acceptor::new();
    let mut out = Effects::new();

    let warm_up = allocation_counter::measure(|| run_rounds(&mut acceptor, &mut out, 1..2));
    assert!(warm_up.count_total > 0, "the first step allocates memory for the effects");

    let steady_state = allocation_counter::measure(|| run_rounds(&mut acceptor, &mut out, 2..1_000));
    assert_eq!((steady_state.count_total, steady_state.bytes_total), (0, 0));
}
