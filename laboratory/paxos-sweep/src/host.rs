//! Connects a *sweep* (a simulation of many seeds) to `paxos-host-sim`, which simulates the `host` and `host-raft`
//! services. The *host* is the logic that nodes, clients and tools run around a protocol.

use std::time::Duration;

use paxos_catalogue::{Options, Protocol};
use paxos_host_sim::{FAULTS, Mutant, Setup, simulate};
use paxos_sim::{
    Header,
    timed::{Conditions, Counts, TargetedFault, Violation},
};
use rand::RngExt;

use crate::{
    Combination, ExtraOutputs, Feature, Outcome, SweepMutant,
    combination::{RandomPart, rng_stream},
    simulated::{RunScript, Simulation},
};

/// A simulated cluster of complete nodes. From its [`Conditions`], it uses only the kinds of faults and the duration of
/// the fault phase.
pub(crate) struct HostSimulation<'a> {
    pub(crate) combination: &'a Combination,
    pub(crate) options: Options,
    pub(crate) mutant: Option<SweepMutant>,
}

impl Simulation for HostSimulation<'_> {
    fn pick_conditions(&self, seed: u64) -> Conditions {
        let mut rng = rng_stream(seed, RandomPart::HostConditions);
        let duration_ms = [3_000, 8_000, 20_000, 20_000][rng.random_range(0..4)];
        let duration_nanos = duration_ms * NANOS_PER_MILLISECOND;

        let fault_kinds = FAULTS.into_iter().filter(|_| rng.random_bool(0.7));
        let strikes = fault_kinds.map(|kind| (kind, duration_nanos)).collect();
        Conditions { strikes, lasting: duration_nanos, ..Conditions::default() }
    }

    fn run(&self, conditions: Conditions, seed: u64, _: ExtraOutputs) -> Outcome {
        let Self { combination, options, mutant } = *self;
        let run = simulate(Setup {
            seed,
            protocol: if combination.protocol == "host" { Protocol::Multi } else { Protocol::Raft },
            options,
            initial_members: combination.quorums(),
            spare_members: combination.spare,
            faults: conditions.faults(),
            has_old_copies: combination.faults.targeted.contains(&TargetedFault::OldCopy),
            has_slow_disks: combination.faults.targeted.contains(&TargetedFault::PowerCut),
            has_operator_mistakes: combination.has_feature(Feature::Slips),
            has_other_clusters: combination.has_feature(Feature::Clusters),
            fault_period: Duration::from_nanos(conditions.lasting),
            mutant: mutant.map(|mutant| match mutant {
                SweepMutant::X4 => Mutant::TracksOnlyOneChange,
                SweepMutant::X5 => Mutant::ClientKeepsSession,
                SweepMutant::X6 => Mutant::ToolIgnoresClusterId,
                _ => panic!("{mutant} is not a mutant of the host"),
            }),
        });

        let mut counts = Counts::new();
        counts.choices = run.turns;

        let step_bytes = run.steps.iter().flat_map(|step| step.bytes());
        let fingerprint = step_bytes.fold(run.turns, |hash, byte| hash.wrapping_mul(31) ^ u64::from(byte));

        Outcome {
            violation: run.violation,
            counts,
            tally: run.event_counts.into_iter().collect(),
            milliseconds: run.duration.as_millis() as u64,
            calls: Vec::new(),
            trace: Vec::new(),
            fingerprint,
            steps: run.steps,
        }
    }

    fn shrink(
        &self,
        mut smallest: Conditions,
        seed: u64,
        violation: &Violation,
        should_continue: &mut dyn FnMut() -> bool,
    ) -> Conditions {
        let mut still_fails = |conditions: &Conditions| {
            if !should_continue() {
                return false;
            }
            let outcome = self.run(conditions.clone(), seed, ExtraOutputs::default());
            outcome.violation.is_some_and(|found| found.is_like(violation))
        };

        // Each iteration removes something, so the loop terminates.
        while let Some(candidate) = smaller_conditions(&smallest).into_iter().find(&mut still_fails) {
            smallest = candidate;
        }
        smallest
    }

    /// Returns `None`, because a script can't express a run of the host.
    fn script(&self, _: Conditions, _: u64, _: Header, _: Option<&mut dyn FnMut(usize) -> bool>) -> Option<RunScript> {
        None
    }
}

/// Returns the variations of `conditions` that have a shorter fault phase or one fewer kind of fault.
fn smaller_conditions(conditions: &Conditions) -> Vec<Conditions> {
    let duration_ms = conditions.lasting / NANOS_PER_MILLISECOND;
    let shorter_durations = [1, 4, 6, 7].map(|eighths| duration_ms * eighths / 8 * NANOS_PER_MILLISECOND);
    let with_shorter_phase = shorter_durations
        .into_iter()
        .filter(|nanos| *nanos > 0)
        .map(|nanos| Conditions { lasting: nanos, ..conditions.clone() });

    let with_fewer_faults = (0..conditions.strikes.len()).map(|index| {
        let mut candidate = conditions.clone();
        candidate.strikes.remove(index);
        candidate
    });

    with_shorter_phase.chain(with_fewer_faults).collect()
}

/// [`Conditions`] measures time in nanoseconds.
const NANOS_PER_MILLISECOND: u64 = 1_000_000;
