//! A simulation of a state machine finds a mistake in it. Without the mistake, a checkpoint restores it.

use std::cell::Cell;

use paxos_kv::StateMachine;
use paxos_models::simulated::{Example, custom};
use paxos_sim::{
    conformance::a_checkpoint_answers_like_the_log,
    timed::{Violation, simulate},
};
use serde::{Deserialize, Serialize};

use crate::{few, restored::has_gap};

thread_local! {
    /// If this is not 0, `apply` depends on more than the state and the command.
    static MISTAKE: Cell<u64> = const { Cell::new(0) };
}

/// The sum of all commands.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Sum(u64);

impl StateMachine for Sum {
    const NAME: &'static str = "sum/1";
    type Command = u64;
    type Query = ();
    type Answer = u64;

    fn apply(&mut self, number: u64) -> u64 {
        self.0 = self.0.wrapping_add(number).wrapping_add(MISTAKE.replace(MISTAKE.get().wrapping_mul(3)));
        number // no answer shows the mistake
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
fn a_state_machine_with_a_mistake_is_found() {
    MISTAKE.set(1);
    let found = (0..20).find_map(|seed| simulate(&custom::<Sum>(3), seed, &mut ()).violation);
    let Some(Violation::Complaint(problem)) = found else { panic!("{found:?}") };
    assert!(problem.contains("differs from the state first seen at that point"), "{problem}");
}

#[test]
fn a_restored_state_machine_answers_like_the_original() {
    MISTAKE.set(0);
    a_checkpoint_answers_like_the_log(&custom::<Sum>(3), 0..few(), |service| has_gap(service.replica()));
}
