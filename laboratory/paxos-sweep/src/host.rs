//! The services `host` and `host-raft`, which `paxos-host-sim` runs.

use std::time::Duration;

use paxos_catalogue::{Options, Protocol};
use paxos_host_sim::{FAULTS, Mutant, Setup, simulate};
use paxos_sim::{
    Header,
    timed::{Aim, Conditions, Counts, Violation},
};
use rand::RngExt;

use crate::{
    Combination, Feature, Outcome, Undone, Wanted,
    combination::stream,
    simulated::{Simulated, Written},
};

/// Of its [`Conditions`], a run of the host uses only the kinds of faults, and how long they happen.
pub(crate) struct Host<'a> {
    pub(crate) combination: &'a Combination,
    pub(crate) options: Options,
    pub(crate) undone: Option<Undone>,
}

impl Simulated for Host<'_> {
    fn swarm(&self, seed: u64) -> Conditions {
        let mut rng = stream(seed, 9);
        let lasting = [3_000, 8_000, 20_000, 20_000][rng.random_range(0..4)] * MILLISECOND;
        let strikes = FAULTS.into_iter().filter(|_| rng.random_bool(0.7)).map(|kind| (kind, lasting)).collect();
        Conditions { strikes, lasting, ..Conditions::default() }
    }

    fn run(&self, conditions: Conditions, seed: u64, _: Wanted) -> Outcome {
        let Self { combination, options, undone } = *self;
        let run = simulate(Setup {
            seed,
            protocol: if combination.protocol == "host" { Protocol::Multi } else { Protocol::Raft },
            options,
            first: combination.quorums(),
            spare: combination.spare,
            faults: conditions.faults(),
            has_old_copies: combination.faults.aims.contains(&Aim::OldCopy),
            has_slow_disks: combination.faults.aims.contains(&Aim::PowerCut),
            has_slips: combination.has(Feature::Slips),
            has_other_clusters: combination.has(Feature::Clusters),
            failing: Duration::from_nanos(conditions.lasting),
            mutant: undone.map(|undone| match undone {
                Undone::X4 => Mutant::OneMeasurement,
                Undone::X5 => Mutant::KeptSession,
                Undone::X6 => Mutant::TrustingTool,
                _ => panic!("{undone} is not a mutant of the host"),
            }),
        });
        let mut counts = Counts::new();
        counts.choices = run.turns;
        Outcome {
            violation: run.violation,
            counts,
            tally: run.tally.into_iter().collect(),
            milliseconds: run.time.as_millis() as u64,
            calls: Vec::new(),
            trace: Vec::new(),
            fingerprint: run
                .steps
                .iter()
                .flat_map(|step| step.bytes())
                .fold(run.turns, |sum, byte| sum.wrapping_mul(31) ^ u64::from(byte)),
            steps: run.steps,
        }
    }

    fn shrink(
        &self,
        mut least: Conditions,
        seed: u64,
        violation: &Violation,
        go_on: &mut dyn FnMut() -> bool,
    ) -> Conditions {
        let mut fails = |conditions: &Conditions| {
            go_on()
                && self
                    .run(conditions.clone(), seed, Wanted::default())
                    .violation
                    .is_some_and(|it| it.is_like(violation))
        };
        // Each turn removes something, so the loop ends.
        while let Some(smaller) = smaller(&least).into_iter().find(&mut fails) {
            least = smaller;
        }
        least
    }

    fn script(&self, _: Conditions, _: u64, _: Header, _: Option<&mut dyn FnMut(usize) -> bool>) -> Option<Written> {
        None
    }
}

/// The conditions with a shorter time of faults, or with one kind less.
fn smaller(whole: &Conditions) -> Vec<Conditions> {
    let times = [1, 4, 6, 7].map(|eighths| whole.lasting / MILLISECOND * eighths / 8 * MILLISECOND);
    let shorter =
        times.into_iter().filter(|lasting| 0 < *lasting).map(|lasting| Conditions { lasting, ..whole.clone() });
    let fewer = (0..whole.strikes.len()).map(|kind| {
        let mut fewer = whole.clone();
        fewer.strikes.remove(kind);
        fewer
    });
    shorter.chain(fewer).collect()
}

/// Conditions count in nanoseconds.
const MILLISECOND: u64 = 1_000_000;
