//! `paxos sweep`: simulates thousands of seeds in virtual time, using all cores. Each seed selects a service, its
//! features and the faults to inject. The simulations themselves are in `paxos-sweep`.
//!
//! The result doesn't depend on the number of threads, because the runs are added up in seed order. Seeds above the
//! lowest failing one are ignored, even if another thread has already run them.

mod failure;
mod labels;
pub(crate) mod report;
pub(crate) mod totals;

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
    failure::shrink_and_save,
    report::Report,
    totals::{OutputFiles, SeedResults, Totals},
};

/// Runs the seeds, shrinks and saves the first failing run if there is one, and prints the report.
pub(crate) fn run(flags: &Sweep) -> anyhow::Result<ExitCode> {
    let features =
        flags.with.as_ref().map(|names| names.0.iter().map(|name| name.parse()).collect::<Result<_, String>>());
    let plan = Plan {
        protocol: flags.protocol().map(str::to_owned),
        mutant: flags.mutant.map(|mutant| mutant.to_string()),
        nodes: flags.nodes,
        spare: flags.spare,
        features: features.transpose().map_err(invalid)?,
        // `--faults` lists the kinds of random faults and the targeted faults ("aims").
        faults: flags.faults.clone().map(|faults| Faults { kinds: faults.0, aims: faults.1 }),
        max_fault_duration: flags.failing,
        is_traced: flags.trace.is_some(),
    };
    plan.check().map_err(invalid)?;

    let (sweep_first_seed, _) = flags.seeds;
    let (first, end) = shard_range(flags.seeds, flags.shard);
    let started_at = Instant::now();
    let stop = progress::stop_on_interrupt()?;
    let files =
        OutputFiles { history: flags.history.as_deref(), trace: flags.trace.as_deref(), first_seed: sweep_first_seed };
    let totals = run_seeds(&plan, (first, end), &files, (flags.jobs, flags.json), &stop)?;
    let seconds = started_at.elapsed().as_secs_f64();

    let failure = match &totals.violation {
        Some((seed, violation)) => Some(shrink_and_save(flags, &plan.combination_for(*seed), violation, &stop)?),
        None => None,
    };

    // `paxos merge` compares this run's fingerprint to detect shards that were run with different code.
    let first_run =
        plan.combination_for(sweep_first_seed).run(ExtraOutputs { fingerprint: true, ..ExtraOutputs::default() });
    // The first 200 seeds cover every cluster size that the flags allow, and are the same for all shards of a sweep.
    let sample_sizes = |select_size: fn(Combination) -> u8| {
        (0..200).map(|seed| select_size(plan.combination_for(seed))).collect::<BTreeSet<_>>()
    };
    let node_counts = sample_sizes(|run| run.nodes);
    let spare_counts = sample_sizes(|run| run.spare);

    let report = Report {
        protocol: plan.protocol.unwrap_or_else(|| "all".to_owned()),
        nodes: *node_counts.first().expect("every seed selects a size"),
        drawn: [("nodes", &node_counts), ("spare", &spare_counts)]
            .iter()
            .filter(|(_, sizes)| sizes.len() > 1)
            .map(|(flag, _)| (*flag).to_owned())
            .collect(),
        spare: *spare_counts.first().expect("every seed selects a size"),
        mutant: plan.mutant,
        features: flags.with.clone().map(|names| names.0.join(",")),
        faults: plan.faults.as_ref().map(ToString::to_string),
        failing_ms: flags.failing.map(|failing| failing.as_millis() as u64),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: paxos_quick::version::commit(),
        first_run: format!("{:016x}", first_run.fingerprint),
        seeds: vec![(first, totals.next_seed)],
        wanted: (first, end),
        of: flags.seeds,
        choices: totals.counts.choices,
        simulated_ms: totals.simulated_ms,
        seconds,
        counts: totals.counts_by_name(),
        broken: failure,
    };

    if let Some(file) = &flags.out {
        report.write(file)?;
    }
    report.print(flags.json)?;
    Ok(report.exit_code())
}

/// Runs the seeds in `first..end` on `jobs` threads (by default, one per core), until all are done, one fails or `stop`
/// is set. A run that has started is always finished. `json` hides the progress bar.
pub(crate) fn run_seeds(
    plan: &Plan,
    (first, end): (u64, u64),
    files: &OutputFiles<'_>,
    (jobs, json): (Option<u8>, bool),
    stop: &AtomicBool,
) -> anyhow::Result<Totals> {
    let mut totals = Totals::new(first, plan.nodes.unwrap_or(3), files)?;
    let bar = progress::bar("sweeping", "seeds", end - first, json);
    let jobs = jobs.map_or_else(|| thread::available_parallelism().map_or(1, usize::from), usize::from);

    let next_seed = AtomicU64::new(first);
    let lowest_pending_seed = AtomicU64::new(first);
    let (sender, results) = mpsc::channel();

    let worker = |sender: mpsc::Sender<_>| {
        while !stop.load(Relaxed) {
            let Ok(seed) = next_seed.fetch_update(Relaxed, Relaxed, |seed| (seed < end).then(|| seed + 1)) else {
                break;
            };
            // Don't run too far ahead of a slow seed, because results take up memory while they wait to be added.
            while seed >= lowest_pending_seed.load(Relaxed).saturating_add(MAX_SEEDS_AHEAD) {
                thread::sleep(POLL_INTERVAL);
            }
            if sender.send((seed, SeedResults::simulate(&plan.combination_for(seed), files))).is_err() {
                break; // a seed has failed or a file can't be written, so no more results are needed
            }
        }
    };
    let worker = &worker;

    thread::scope(|scope| {
        for _ in 0..jobs {
            let sender = sender.clone();
            scope.spawn(move || worker(sender));
        }
        drop(sender);

        let mut write_result = Ok(());
        for (seed, result) in results {
            write_result = totals.add(seed, result);
            lowest_pending_seed.store(totals.next_seed, Relaxed);
            bar.set_message(format!(", {} s simulated", totals.simulated_ms / 1_000));
            bar.inc(1);
            if write_result.is_err() || totals.violation.is_some() {
                break;
            }
        }
        lowest_pending_seed.store(u64::MAX, Relaxed); // release any workers that are waiting
        write_result
    })?;

    bar.finish_and_clear();
    totals.finish()?;
    Ok(totals)
}

/// How many seeds the workers may run ahead of the slowest one.
const MAX_SEEDS_AHEAD: u64 = 10_000;
/// How often a worker that is too far ahead checks whether it can continue.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Returns the range of seeds for `shard`, which is given as (index, number of shards). Together, the shards contain
/// each seed exactly once.
fn shard_range((first, end): (u64, u64), shard: Option<(u64, u64)>) -> (u64, u64) {
    let Some((index, shard_count)) = shard else { return (first, end) };
    let shard_start =
        |index: u64| first + (u128::from(end - first) * u128::from(index) / u128::from(shard_count)) as u64;
    (shard_start(index), shard_start(index + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_cover_every_seed_exactly_once() {
        for (end, shard_count) in [(10, 3), (10, 10), (3, 5), (u64::MAX, 7)] {
            let ranges: Vec<_> =
                (0..shard_count).map(|index| shard_range((1, end), Some((index, shard_count)))).collect();

            let (starts, ends): (Vec<_>, Vec<_>) = ranges.iter().copied().unzip();
            assert_eq!((starts[0], ends[ends.len() - 1]), (1, end));
            assert!(starts[1..] == ends[..ends.len() - 1], "{ranges:?}");
        }
    }
}
