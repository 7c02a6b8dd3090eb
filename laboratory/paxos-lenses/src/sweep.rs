//! `paxos sweep`: simulates thousands of seeds in virtual time, on all cores.
//!
//! The result does not depend on the number of threads. The results of the runs are added in the order of their seeds.
//! Seeds after the lowest one that fails do not count, even if another thread has already run them.

mod found;
mod labels;
pub(crate) mod report;
pub(crate) mod total;

use std::{
    collections::BTreeSet,
    process::ExitCode,
    sync::{
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
        mpsc,
    },
    thread,
    time::{Duration, Instant},
};

use paxos_quick::{flags::sweep::Sweep, output::invalid, progress};
use paxos_sweep::{Combination, ExtraOutputs, Faults, Plan};

use self::{
    found::save,
    report::Report,
    total::{Files, SeedResults, Total},
};

pub(crate) fn run(flags: &Sweep) -> anyhow::Result<ExitCode> {
    let features =
        flags.with.as_ref().map(|with| with.0.iter().map(|name| name.parse()).collect::<Result<_, String>>());
    let plan = Plan {
        protocol: flags.protocol().map(str::to_owned),
        mutant: flags.mutant.map(|mutant| mutant.to_string()),
        nodes: flags.nodes,
        spare: flags.spare,
        features: features.transpose().map_err(invalid)?,
        faults: flags.faults.clone().map(|faults| Faults { kinds: faults.0, aims: faults.1 }),
        max_fault_duration: flags.failing,
        is_traced: flags.trace.is_some(),
    };
    plan.check().map_err(invalid)?;
    let (first, end) = part(flags.seeds, flags.shard);
    let (began, stop) = (Instant::now(), progress::stop_on_interrupt()?);
    let files = Files { history: flags.history.as_deref(), trace: flags.trace.as_deref(), origin: flags.seeds.0 };
    let total = run_all(&plan, (first, end), &files, (flags.jobs, flags.json), &stop)?;
    let seconds = began.elapsed().as_secs_f64();
    let broken = match &total.violation {
        Some((seed, violation)) => Some(save(flags, &plan.combination_for(*seed), violation, &stop)?),
        None => None,
    };
    let first_run =
        plan.combination_for(flags.seeds.0).run(ExtraOutputs { fingerprint: true, ..ExtraOutputs::default() });
    // These seeds draw every size that the flags allow, and they are the same for all parts of a sweep.
    let sizes =
        |size: fn(Combination) -> u8| (0..200).map(|seed| size(plan.combination_for(seed))).collect::<BTreeSet<_>>();
    let (nodes, spare) = (sizes(|run| run.nodes), sizes(|run| run.spare));
    let report = Report {
        protocol: plan.protocol.unwrap_or_else(|| "all".to_owned()),
        nodes: *nodes.first().expect("every seed selects a size"),
        drawn: [("nodes", &nodes), ("spare", &spare)]
            .iter()
            .filter(|(_, sizes)| 1 < sizes.len())
            .map(|(flag, _)| (*flag).to_owned())
            .collect(),
        spare: *spare.first().expect("every seed selects a size"),
        mutant: plan.mutant,
        features: flags.with.clone().map(|with| with.0.join(",")),
        faults: plan.faults.as_ref().map(ToString::to_string),
        failing_ms: flags.failing.map(|failing| failing.as_millis() as u64),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: paxos_quick::version::commit(),
        first_run: format!("{:016x}", first_run.fingerprint),
        seeds: vec![(first, total.next)],
        wanted: (first, end),
        of: flags.seeds,
        choices: total.counts.choices,
        simulated_ms: total.milliseconds,
        seconds,
        counts: total.named(),
        broken,
    };
    if let Some(out) = &flags.out {
        report.write(out)?;
    }
    report.print(flags.json)?;
    Ok(report.exit_code())
}

/// Runs these seeds on all cores, until all are run, one has failed, or the sweep is stopped. Each run that has begun
/// is finished.
pub(crate) fn run_all(
    plan: &Plan,
    (first, end): (u64, u64),
    files: &Files<'_>,
    (jobs, json): (Option<u8>, bool),
    stop: &AtomicBool,
) -> anyhow::Result<Total> {
    let mut total = Total::new(first, plan.nodes.unwrap_or(3), files)?;
    let bar = progress::bar("sweeping", "seeds", end - first, json);
    let jobs = jobs.map_or_else(|| thread::available_parallelism().map_or(1, usize::from), usize::from);
    let (next, added) = (AtomicU64::new(first), AtomicU64::new(first));
    let (done, results) = mpsc::channel();
    let work = |done: mpsc::Sender<_>| {
        while !stop.load(Relaxed) {
            let Ok(seed) = next.fetch_update(Relaxed, Relaxed, |seed| (seed < end).then(|| seed + 1)) else { break };
            // No thread runs far ahead of a slow seed, because waiting results use memory.
            while added.load(Relaxed).saturating_add(AHEAD) <= seed {
                thread::sleep(PAUSE);
            }
            if done.send((seed, SeedResults::of(&plan.combination_for(seed), files))).is_err() {
                break; // no more results are needed: a seed has failed, or a file cannot be written
            }
        }
    };
    let work = &work;
    thread::scope(|scope| {
        for _ in 0..jobs {
            let done = done.clone();
            scope.spawn(move || work(done));
        }
        drop(done);
        let mut written = Ok(());
        for (seed, result) in results {
            written = total.add(seed, result);
            added.store(total.next, Relaxed);
            bar.set_message(format!(", {} s simulated", total.milliseconds / 1_000));
            bar.inc(1);
            if written.is_err() || total.violation.is_some() {
                break;
            }
        }
        added.store(u64::MAX, Relaxed); // no thread has to wait any more
        written
    })?;
    bar.finish_and_clear();
    total.finish()?;
    Ok(total)
}

/// How many seeds the threads may run ahead of a slow one.
const AHEAD: u64 = 10_000;
/// The time between two checks of a thread that is too far ahead.
const PAUSE: Duration = Duration::from_millis(10);

/// The seeds of one part. Together, the parts contain every seed once.
fn part((first, end): (u64, u64), shard: Option<(u64, u64)>) -> (u64, u64) {
    let Some((part, parts)) = shard else { return (first, end) };
    let bound = |part: u64| first + (u128::from(end - first) * u128::from(part) / u128::from(parts)) as u64;
    (bound(part), bound(part + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_contain_all_seeds() {
        for (end, parts) in [(10, 3), (10, 10), (3, 5), (u64::MAX, 7)] {
            let bounds: Vec<_> = (0..parts).map(|number| part((1, end), Some((number, parts)))).collect();
            assert_eq!((bounds[0].0, bounds[bounds.len() - 1].1), (1, end));
            assert!(bounds.windows(2).all(|two| two[0].1 == two[1].0), "{bounds:?}");
        }
    }
}
