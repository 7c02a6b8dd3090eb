//! Conformance tests, which check that a protocol follows the rules of [`Process`](paxos_process::Process).
//!
//! [`conformance!`](crate::conformance!) generates these tests for a [`System`], which is a protocol together with its
//! workload. Each test simulates many seeds with many kinds of faults, so messages are duplicated, delayed and
//! delivered to nodes that have since restarted. Every protocol in this workspace must pass them.
//!
//! [`a_checkpoint_answers_like`] tests a process's checkpoint, meaning the records that replace its log on disk. It
//! works for any process, including a role that is used on its own.
//!
//! Individual rules are also tested elsewhere. The list below uses the rule numbers from the `paxos-process`
//! documentation. A *driver* is the code that performs a process's I/O, and a *mutant* is a version of the code in
//! `paxos-mutants` with one rule deliberately broken.
//!
//! - Rule 1 (a vote waits for all earlier records): [`a_driver_keeps_the_order`], which can also test your own driver;
//!   `drive/tests.rs` in `paxos-node`; `repeated_prepare.script` in `paxos-basic`; and mutants B1 (which never waits
//!   for the disk) and B2 (in which a reply waits only for its own record).
//! - Rule 2 (unique numbers are recorded first): `no_ballot_is_used_twice_across_restarts` in `paxos-proposer`, and
//!   mutant M6b (which reuses a ballot after a restart).
//! - Rules 3, 5 and 6 (messages to self, batching and storage errors): `drive/tests.rs` in `paxos-node`, and that
//!   crate's tests that use a failing disk.
//! - Rule 4 (timers are only names): the unit tests in `paxos-node`'s `clock.rs`.
//! - Rule 7 (a process never returns an error): the roles' tests, which try every message in every state.

mod checkpoint;
mod sync_barrier;

use std::{fmt::Display, ops::Range};

use paxos_messages::{Memory, Observed};
use paxos_process::{EffectsOf, NodeId, NodeSet};

pub use self::{
    checkpoint::{a_checkpoint_answers_like, a_checkpoint_answers_like_the_log},
    sync_barrier::{Fragile, Promiser, a_driver_keeps_the_order},
};
use crate::{
    Choice, Happening, Trace, Watch, World,
    timed::{Counts, Kind, Run, System, keeps_promises_and_votes, simulate},
};

/// Generates a module that runs the [`conformance`](mod@crate::conformance) tests on a
/// [`System`](crate::timed::System). The tests use the given seeds, or the first twenty by default.
///
/// ```text
/// paxos_sim::conformance!(basic, simulated::basic(3, paxos_basic::Replica::<String>::new));
/// paxos_sim::conformance!(multi, simulated::multi(3, paxos_multi::Replica::<String>::new), 0..100);
/// ```
#[macro_export]
macro_rules! conformance {
    ($name:ident, $system:expr) => {
        $crate::conformance!($name, $system, 0..20);
    };
    ($name:ident, $system:expr, $seeds:expr) => {
        $crate::conformance!(
            $name, $system, $seeds,
            the_same_seed_is_the_same_run,
            every_run_holds_and_recovers,
            every_step_is_deterministic,
            a_checkpoint_keeps_promises_and_votes
        );
    };
    ($name:ident, $system:expr, $seeds:expr, $($test:ident),*) => {
        mod $name {
            use super::*;

            $(
                #[test]
                fn $test() {
                    $crate::conformance::$test(&$system, $seeds);
                }
            )*
        }
    };
}

/// Checks that the same seed always produces the same choices and exactly the same trace.
///
/// # Panics
///
/// If two runs with the same seed differ, in which case a failing run couldn't be reproduced. Also panics if there are
/// no seeds or no run takes a step.
pub fn the_same_seed_is_the_same_run<S: System<Process: Observed<Decree: Display>>>(system: &S, seeds: Range<u64>) {
    let run_with_trace = |seed| {
        let mut trace = Trace::new(Vec::new(), system.setting().quorums.members());
        let Run { path, .. } = simulate(system, seed, &mut trace);
        (path, trace.finish().expect("writing to memory never fails"))
    };

    let mut tested_steps = 0;
    for seed in seeds {
        let (first_path, first_trace) = run_with_trace(seed);
        let (second_path, second_trace) = run_with_trace(seed);
        tested_steps += first_path.len();

        let common_prefix_len =
            first_path.iter().zip(&second_path).take_while(|(first, second)| first == second).count();
        assert!(
            first_path == second_path,
            "seed {seed}: two runs with this seed diverge at step {}",
            common_prefix_len + 1
        );
        assert!(
            first_trace == second_trace,
            "seed {seed}: two runs with this seed take the same steps but write different traces"
        );
    }

    assert_tested(tested_steps);
}

/// Checks safety and liveness: no run violates an invariant, and the cluster makes progress again once the faults stop.
///
/// # Panics
///
/// If a run violates an invariant or doesn't recover. Also panics if the seeds are too few to be a meaningful test:
/// between them, the runs must lose a message, duplicate a message, crash a node, reopen a log and learn a value.
pub fn every_run_holds_and_recovers<S: System>(system: &S, seeds: Range<u64>) {
    let mut counts = Counts::new();
    for seed in seeds {
        let run = simulate(system, seed, &mut ());
        assert_eq!(run.violation, None, "the run with seed {seed} failed");
        counts.merge(&run.counts);
    }

    for kind in [Kind::Lost, Kind::Copied, Kind::Crashed, Kind::Recovered, Kind::Learned] {
        assert!(counts.of(kind) > 0, "no run tested \"{kind}\". Use more seeds");
    }
}

/// Checks that a step's next state and effects depend only on the current state and the event. Two identical clusters
/// make the same choices and must stay equal throughout.
///
/// # Panics
///
/// If the clusters diverge, for example because a step reads a clock, uses random numbers or iterates over an unordered
/// map. Also panics if there are no seeds or no run takes a step.
pub fn every_step_is_deterministic<S: System>(system: &S, seeds: Range<u64>) {
    let mut tested_steps = 0;
    for seed in seeds {
        let run = simulate(system, seed, &mut ());
        tested_steps += run.path.len();

        // Replay the run's choices in two identical worlds, and compare them after each choice.
        let mut twins = [(); 2].map(|()| World::new(system.setting(), |id| system.make(id)));

        for choice in &run.path {
            let [first_effects, second_effects] = twins.each_mut().map(|world| {
                let obstacle = world.obstacle(choice);
                assert!(obstacle.is_none(), "seed {seed} is not deterministic: cannot replay {choice:?}: {obstacle:?}");

                // Rebuild the step's effects from the events that the world reports.
                let mut effects = EffectsOf::<S::Process>::new();
                let mut watch = |happening: Happening<'_, S::Process>| match happening {
                    Happening::Sent(packet) => effects.send(NodeSet::only(packet.to), packet.message.clone()),
                    Happening::Wrote(_, record) => effects.persist(record.clone()),
                    Happening::TimerSet(_, timer) => effects.set_timer(timer),
                    Happening::Told(_, output) => effects.emit(output.clone()),
                    _ => {}
                };
                world.apply(choice, &mut watch as &mut dyn Watch<S::Process>);
                effects
            });

            assert!(
                first_effects == second_effects,
                "seed {seed}: {choice:?} is not deterministic: its effects were {first_effects:?} in one run and \
                 {second_effects:?} in another"
            );

            for id in system.setting().quorums.members() {
                let [first, second] = &twins;
                let is_same_state = first.process(id) == second.process(id) && first.timers(id) == second.timers(id);
                assert!(
                    is_same_state,
                    "seed {seed}: {id} is not deterministic: its state after {choice:?} differs between runs"
                );
            }
        }

        assert!(twins[0] == twins[1], "seed {seed} is not deterministic: the final state differs between runs");
    }

    assert_tested(tested_steps);
}

/// Checks that a process restored from a checkpoint has the same promise as the original, and every vote that can still
/// matter.
///
/// # Panics
///
/// If the checkpoint omits any of these. A node that crashed after writing such a checkpoint could break its promises.
/// Also panics if there are no seeds or no run takes a step.
pub fn a_checkpoint_keeps_promises_and_votes<S: System>(system: &S, seeds: Range<u64>) {
    let mut tested_steps = 0;
    for seed in seeds {
        let run = simulate(system, seed, &mut ());
        tested_steps += run.path.len();

        let mut world = World::new(system.setting(), |id| system.make(id));
        // The state in which each node starts before replaying any records. After a node loses its disk, this is the
        // state in which it starts its recovery.
        let mut blank_processes: Vec<(NodeId, S::Process)> =
            system.setting().quorums.members().iter().map(|id| (id, system.make(id))).collect();
        let last_index = run.path.len().saturating_sub(1);

        for (index, choice) in run.path.iter().enumerate() {
            world.apply(choice, &mut ());
            for (id, blank) in &mut blank_processes {
                if *choice == Choice::Lose(*id) {
                    *blank = world.process(*id).clone();
                }
                if index == last_index || index.is_multiple_of(CHOICES_PER_CHECKPOINT) {
                    let restored = restore_from_checkpoint(blank, world.process(*id));
                    let original = world.process(*id).memory();
                    let is_preserved = keeps_promises_and_votes(&restored, &original);
                    assert!(
                        is_preserved,
                        "seed {seed}: {id}'s checkpoint restores {restored:?} instead of {original:?}"
                    );
                }
            }
        }
    }

    assert_tested(tested_steps);
}

/// Fails a test whose runs took no steps, because it would otherwise pass without having checked anything.
#[track_caller]
fn assert_tested(steps: usize) {
    assert!(steps > 0, "nothing was tested, because there are no seeds or no run took a step");
}

/// Replays a checkpoint of `process` into a copy of `blank`, and returns the resulting acceptor state.
fn restore_from_checkpoint<P: Observed + Clone>(blank: &P, process: &P) -> Memory<P::Decree> {
    let mut restored = blank.clone();
    for record in process.checkpoint() {
        restored.replay(record);
    }
    restored.memory()
}

/// How many choices [`a_checkpoint_keeps_promises_and_votes`] makes between two checkpoints.
const CHOICES_PER_CHECKPOINT: usize = 8;
