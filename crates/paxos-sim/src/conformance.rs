//! Tests that every protocol must pass: they check the rules of [`Process`](paxos_process::Process).
//!
//! [`conformance!`](crate::conformance!) creates these tests for a [`System`]. Each test simulates many seeds, with
//! many kinds of faults. So messages arrive twice, late, and at nodes that have restarted. Every protocol of this
//! workspace must pass these tests.
//!
//! [`a_checkpoint_answers_like`] tests the checkpoint of any process, also of a role that is used alone.
//!
//! Other tests check single rules. The rules have the same numbers as in the documentation of `paxos-process`, and the
//! mutants are in `paxos-mutants`:
//!
//! - Rule 1, a vote waits for all earlier records: [`a_driver_keeps_the_order`], which also tests a driver of your own,
//!   the tests of `drive.rs` in `paxos-node`, `repeated_prepare.script` in `paxos-basic`, and the mutants B1 and B2.
//! - Rule 2, unique numbers are records: `no_ballot_is_used_twice_across_restarts` in `paxos-proposer`, and the mutant
//!   M6b.
//! - Rules 3, 5 and 6, messages of a process to itself, batches and storage errors: the tests of `drive.rs`, and those
//!   of `paxos-node` with a disk that fails.
//! - Rule 4, timers are names: the tests of `clock.rs` in `paxos-node`.
//! - Rule 7, a process returns no errors: the tests of the roles, with every message in every state.

mod order;
mod restored;

use std::{fmt::Display, ops::Range};

use paxos_messages::{Memory, Observed};
use paxos_process::{EffectsOf, NodeId, NodeSet};

pub use self::{
    order::{Fragile, Promiser, a_driver_keeps_the_order},
    restored::{a_checkpoint_answers_like, a_checkpoint_answers_like_the_log},
};
use crate::{
    Choice, Happening, Trace, Watch, World,
    timed::{Counts, Kind, Run, System, simulate, stands_by},
};

/// Creates a module with a test for each function of [`conformance`](mod@crate::conformance). The tests run a
/// [`System`](crate::timed::System) with the given seeds, or with the first twenty.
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

/// The same seed always gives the same choices, and exactly the same trace.
///
/// # Panics
///
/// If it does not. Then a run that fails could not be repeated.
pub fn the_same_seed_is_the_same_run<S: System<Process: Observed<Decree: Display>>>(system: &S, seeds: Range<u64>) {
    let traced = |seed| {
        let mut trace = Trace::new(Vec::new(), system.setting().quorums.members());
        let Run { path, .. } = simulate(system, seed, &mut trace);
        (path, trace.finish().expect("writing to memory never fails"))
    };
    for seed in seeds {
        let (one, two) = (traced(seed), traced(seed));
        let same = one.0.iter().zip(&two.0).take_while(|(one, two)| one == two).count();
        assert!(one.0 == two.0, "seed {seed}: two runs with this seed diverge at step {}", same + 1);
        assert!(one.1 == two.1, "seed {seed}: two runs with this seed take the same steps but write different traces");
    }
}

/// No seed violates an invariant, and the cluster makes progress again after the faults of each run.
///
/// # Panics
///
/// If a run violates an invariant, or does not recover. Also if no message was lost, no message arrived twice, no node
/// crashed, no log was opened again, or no value was learned. Then nothing was tested.
pub fn every_run_holds_and_recovers<S: System>(system: &S, seeds: Range<u64>) {
    let mut counts = Counts::new();
    for seed in seeds {
        let run = simulate(system, seed, &mut ());
        assert_eq!(run.violation, None, "the run with seed {seed} failed");
        counts.merge(&run.counts);
    }
    for kind in [Kind::Lost, Kind::Copied, Kind::Crashed, Kind::Recovered, Kind::Learned] {
        assert!(0 < counts.of(kind), "no run tested \"{kind}\". Use more seeds");
    }
}

/// The same state and the same event give the same next state and the same effects. Two clusters that start in the same
/// way and take the same choices stay equal.
///
/// # Panics
///
/// If they do not, for example because a step uses a clock, random numbers, or a map without an order.
pub fn every_step_is_deterministic<S: System>(system: &S, seeds: Range<u64>) {
    for seed in seeds {
        let run = simulate(system, seed, &mut ());
        let mut twins = [(); 2].map(|()| World::new(system.setting(), |id| system.make(id)));
        for choice in &run.path {
            let [one, other] = twins.each_mut().map(|world| {
                let obstacle = world.obstacle(choice);
                assert!(obstacle.is_none(), "seed {seed} is not deterministic: cannot replay {choice:?}: {obstacle:?}");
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
                one == other,
                "seed {seed}: {choice:?} is not deterministic: its effects were {one:?} in one run and {other:?} in \
                 another"
            );
            for id in system.setting().quorums.members() {
                let [one, other] = &twins;
                let same = one.process(id) == other.process(id) && one.timers(id) == other.timers(id);
                assert!(
                    same,
                    "seed {seed}: {id} is not deterministic: its state after {choice:?} differs between runs"
                );
            }
        }
        assert!(twins[0] == twins[1], "seed {seed} is not deterministic: the final state differs between runs");
    }
}

/// A process that is restored from a checkpoint keeps everything that it has promised: it has the same promise, and
/// every vote that can still matter.
///
/// # Panics
///
/// If it does not. After the next checkpoint and the next crash, the node could break its promises.
pub fn a_checkpoint_keeps_promises_and_votes<S: System>(system: &S, seeds: Range<u64>) {
    for seed in seeds {
        let run = simulate(system, seed, &mut ());
        let mut world = World::new(system.setting(), |id| system.make(id));
        let mut blanks: Vec<(NodeId, S::Process)> =
            system.setting().quorums.members().iter().map(|id| (id, system.make(id))).collect();
        let last = run.path.len().saturating_sub(1);
        for (number, choice) in run.path.iter().enumerate() {
            world.apply(choice, &mut ());
            for (id, blank) in &mut blanks {
                if *choice == Choice::Lose(*id) {
                    *blank = world.process(*id).clone();
                }
                if number == last || number.is_multiple_of(STRIDE) {
                    let (found, said) = (replayed(blank, world.process(*id)), world.process(*id).memory());
                    let stands = stands_by(&found, &said);
                    assert!(stands, "seed {seed}: {id}'s checkpoint restores {found:?} instead of {said:?}");
                }
            }
        }
    }
}

/// The earlier name of [`a_checkpoint_keeps_promises_and_votes`].
#[deprecated(note = "use `a_checkpoint_keeps_promises_and_votes`")]
pub fn a_checkpoint_stands_by_what_was_said<S: System>(system: &S, seeds: Range<u64>) {
    a_checkpoint_keeps_promises_and_votes(system, seeds);
}

/// The durable state of a process that was equal to `blank` and has replayed a checkpoint of `process`.
fn replayed<P: Observed + Clone>(blank: &P, process: &P) -> Memory<P::Decree> {
    let mut again = blank.clone();
    process.checkpoint().into_iter().for_each(|record| again.replay(record));
    again.memory()
}

/// The number of choices from one checkpoint to the next.
const STRIDE: usize = 8;
