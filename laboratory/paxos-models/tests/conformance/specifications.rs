//! A complete search of Lamport's specification, with its expected number of states.

use paxos_models::lamport::{Counted, count};

#[test]
fn two_ballots_have_as_many_states_as_tlc_finds() {
    assert_eq!(count(2, 10_000), Counted { states: 3_921, depth: 17 });
}
