//! Checks that the result of a model checker search doesn't depend on the number of threads.

use std::num::NonZero;

use paxos_check::Limits;
use paxos_mutants::{Mutant, Search};

#[test]
fn shortest_counterexample_is_independent_of_thread_count() {
    for mutant in [Mutant::M2, Mutant::M3b, Mutant::M6, Mutant::L4] {
        let scenario = mutant.scenario().expect("the mutant has a simulated cluster");
        for max_states in [2_000, Limits::default().states] {
            let search = |threads| {
                let invariants = mutant.violated_invariant().into_iter().collect();
                let threads = NonZero::new(threads).unwrap();
                let limits = Limits { invariants, states: max_states, threads, ..Limits::default() };
                let result = Search { scenario, mutant: Some(mutant), limits }.run(&mut |_| {});

                let progress = result.progress;
                let counts = [progress.states, progress.choices, progress.depth, progress.frontier];
                (result.violation.map(|(invariant, run)| (invariant, run.script)), result.is_exhaustive, counts)
            };

            let single_threaded = search(1);
            for threads in [2, 5] {
                assert_eq!(search(threads), single_threaded, "{mutant}, {threads} threads");
            }
        }
    }
}
