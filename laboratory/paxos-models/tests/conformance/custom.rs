//! Simulates a user-defined state machine. The simulation must detect a non-deterministic version, and a checkpoint
//! must restore the correct version.

use std::cell::Cell;

use paxos_kv::StateMachine;
use paxos_models::simulated::{Example, custom};
use paxos_sim::{
    conformance::a_checkpoint_answers_like_the_log,
    timed::{Violation, simulate},
};
use serde::{Deserialize, Serialize};

use crate::{default_seed_count, restored::has_gap};

thread_local! {
    /// State outside the state machine. Unless it is 0, it leaks into `apply` and makes it non-deterministic.
    static HIDDEN_STATE: Cell<u64> = const { Cell::new(0) };
}

/// A state machine that adds up its commands.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Sum(u64);

impl StateMachine for Sum {
    const NAME: &'static str = "sum/1";
    type Command = u64;
    type Query = ();
    type Answer = u64;

    fn apply(&mut self, number: u64) -> u64 {
        let noise = HIDDEN_STATE.replace(HIDDEN_STATE.get().wrapping_mul(3));
        self.0 = self.0.wrapping_add(number).wrapping_add(noise);
        number // the response doesn't reveal the bug
    }

    fn read(&self, (): ()) -> u64 {
        self.0
    }
}

impl Example for Sum {
    fn example(number: u64) -> u64 {
        number
    }
}

#[test]
fn a_non_deterministic_state_machine_is_detected() {
    HIDDEN_STATE.set(1);
    let violation = (0..20).find_map(|seed| simulate(&custom::<Sum>(3), seed, &mut ()).violation);
    let Some(Violation::Complaint(problem)) = violation else { panic!("{violation:?}") };
    assert!(problem.contains("differs from the state first seen at that point"), "{problem}");
}

#[test]
fn a_restored_state_machine_behaves_like_the_original() {
    HIDDEN_STATE.set(0);
    // Compare each restored node with one that has replayed its whole log, unless that log has a gap.
    a_checkpoint_answers_like_the_log(&custom::<Sum>(3), 0..default_seed_count(), |service| has_gap(service.replica()));
}
