//! The simulation finds a wrong state machine, and names the seed.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use paxos_kv::StateMachine;
use paxos_workload::Simulation;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Stamp(u64);

impl StateMachine for Stamp {
    const NAME: &'static str = "stamp";
    /// Whether to panic.
    type Command = bool;
    type Query = ();
    type Answer = ();

    fn apply(&mut self, panics: bool) {
        static CLOCK: AtomicU64 = AtomicU64::new(0);
        assert!(!panics);
        self.0 = CLOCK.fetch_add(1, Relaxed);
    }

    fn read(&self, (): ()) {}
}

#[test]
#[should_panic(expected = "must depend only on the state")]
fn a_state_machine_that_reads_a_clock_fails() {
    Simulation::<Stamp>::new(|_| false).run(0..5);
}

#[test]
#[should_panic(expected = "seed 3")]
fn a_panic_names_its_seed() {
    Simulation::<Stamp>::new(|_| true).run(3..4);
}
