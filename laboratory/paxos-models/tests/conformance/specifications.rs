//! Checks that our acceptor and proposer reach as many states as TLC, the TLA+ model checker, finds in Lamport's
//! specification of Paxos.

use paxos_models::lamport::{GraphSize, count};

#[test]
fn two_ballots_have_as_many_states_as_tlc_finds() {
    assert_eq!(count(2, 10_000), GraphSize { states: 3_921, depth: 17 });
}
