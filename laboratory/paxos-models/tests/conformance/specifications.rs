//! Checks that our acceptor and proposer reach as many states as TLC, the TLA+ model checker, finds in Lamport's
//! specification of Paxos.

use paxos_models::lamport::{GraphSize, count};

#[test]
fn two_ballots_have_as_many_states_as_tlc_finds() {
    let ballots = 2;
    let max_states = 10_000;
    assert_eq!(count(ballots, max_states), GraphSize { states: 3_921, depth: 17 });
}
