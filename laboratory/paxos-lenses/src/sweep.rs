//! `paxos sweep`: simulates thousands of seeds in virtual time, using all cores. Each seed selects a service, its
//! features and the faults to inject. The simulations themselves are in `paxos-sweep`.
//!
//! The result doesn't depend on the number of threads, because the runs are added up in seed order. Seeds above the
//! lowest failing one are ignored, even if another thread has already run them. `--shard` runs one slice of the seeds,
//! so that several machines can share a sweep.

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

use paxos_quick::{
    flags::sweep::{self as sweep_flags, Sweep},
    output::{called, invalid},
    progress,
};
use paxos_sim::panics;
use paxos_sweep::{Combination, ExtraOutputs, Faults, Plan};

use self::{
    failure::shrink_and_save,
    report::Report,
    totals::{OutputFiles, SeedResults, Totals},
};
use crate::reporting::check_writable;

/// Runs the seeds, shrinks and saves the first failing run if there is one, and prints the report.
pub(crate) fn run(flags: &Sweep) -> anyhow::Result<ExitCode> {
    let plan = plan_from_flags(flags)?;
    check_writable(&[flags.out.as_deref(), flags.script.as_deref()])?;

    let (sweep_first_seed, _) = flags.seeds;
    let (first_seed, end_seed) = flags.shard_seeds();
    let started_at = Instant::now();
    let stop = progress::stop_on_interrupt()?;
    let files =
        OutputFiles { history: flags.history.as_deref(), trace: flags.trace.as_deref(), first_seed: sweep_first_seed };
    let mut totals = run_seeds(&plan, (first_seed, end_seed), &files, (flags.jobs, flags.json), &stop)?;
    let seconds = started_at.elapsed().as_secs_f64();

    // A file that can't be written fails the command, but only after the verdict has been printed.
    let mut save_result = totals.finish().map_err(anyhow::Error::from);
    let failure = match &totals.violation {
        Some((seed, violation)) => {
            Some(shrink_and_save(flags, &plan.combination_for(*seed), violation, &stop, &mut save_result)?)
        }
        None => None,
    };

    // `paxos merge` compares this run's fingerprint to detect shards that were run with different code.
    let first_run =
        plan.combination_for(sweep_first_seed).run(ExtraOutputs { fingerprint: true, ..ExtraOutputs::default() });

    let node_counts = sample_sizes(&plan, |run| run.nodes);
    let spare_counts = sample_sizes(&plan, |run| run.spare);
    let mut varying_flags = Vec::new();
    for (flag, sizes) in [("nodes", &node_counts), ("spare", &spare_counts)] {
        if sizes.len() > 1 {
            varying_flags.push(flag.to_owned());
        }
    }

    let report = Report {
        protocol: plan.protocol.unwrap_or_else(|| "all".to_owned()),
        nodes: *node_counts.first().expect("every seed selects a size"),
        drawn: varying_flags,
        spare: *spare_counts.first().expect("every seed selects a size"),
        mutant: plan.mutant,
        features: flags.with.clone().map(|sweep_flags::Features(names)| names.join(",")),
        faults: plan.faults.as_ref().map(ToString::to_string),
        failing_ms: flags.failing.map(|failing| failing.as_millis() as u64),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: paxos_quick::version::commit(),
        first_run: format!("{:016x}", first_run.fingerprint),
        seeds: vec![(first_seed, totals.next_seed)],
        wanted: (first_seed, end_seed),
        of: flags.seeds,
        choices: totals.counts.choices,
        simulated_ms: totals.simulated_ms,
        seconds,
        counts: totals.counts_by_name(),
        broken: failure,
    };

    if let Some(file) = &flags.out {
        save_result = save_result.and(report.write(file));
    }
    report.print(flags.json)?;
    save_result?;
    Ok(report.exit_code())
}

/// Translates the flags into a plan, which fixes what the user specified and leaves the rest to each seed.
fn plan_from_flags(flags: &Sweep) -> anyhow::Result<Plan> {
    let parse_features = |sweep_flags::Features(names): &sweep_flags::Features| {
        names.iter().map(|name| name.parse()).collect::<Result<_, String>>()
    };
    let features = flags.with.as_ref().map(parse_features);

    let plan = Plan {
        protocol: flags.protocol().map(str::to_owned),
        mutant: flags.mutant.map(|mutant| mutant.to_string()),
        nodes: flags.nodes,
        spare: flags.spare,
        features: features.transpose().map_err(invalid)?,
        // `--faults` lists the kinds of random faults and the targeted faults.
        faults: flags.faults.clone().map(|sweep_flags::Faults(kinds, targeted)| Faults { kinds, targeted }),
        max_fault_duration: flags.failing,
        is_traced: flags.trace.is_some(),
    };
    plan.check().map_err(invalid)?;
    Ok(plan)
}

/// Returns the values of one cluster size across the first 200 seeds. These seeds cover every size that the flags
/// allow, and are the same for all shards of a sweep.
fn sample_sizes(plan: &Plan, select_size: fn(Combination) -> u8) -> BTreeSet<u8> {
    (0..200).map(|seed| select_size(plan.combination_for(seed))).collect()
}

/// Runs the seeds in `first_seed..end_seed` on `jobs` threads (by default, one per core), until all are done, one fails
/// or `stop` is set. A run that has started is always finished. `json` hides the progress bar.
///
/// A failure to write one of the `files` also ends the sweep. The caller must check for it with [`Totals::finish`].
pub(crate) fn run_seeds(
    plan: &Plan,
    (first_seed, end_seed): (u64, u64),
    files: &OutputFiles<'_>,
    (jobs, json): (Option<u8>, bool),
    stop: &AtomicBool,
) -> anyhow::Result<Totals> {
    let mut totals = Totals::new(first_seed, plan.nodes.unwrap_or(3), files)?;
    let bar = progress::bar("sweeping", "seeds", end_seed - first_seed, json);
    let thread_count = match jobs {
        Some(jobs) => usize::from(jobs),
        None => thread::available_parallelism().map_or(1, usize::from),
    };

    let next_seed = AtomicU64::new(first_seed);
    let lowest_pending_seed = AtomicU64::new(first_seed);
    let (sender, receiver) = mpsc::channel();

    let worker = |sender: mpsc::Sender<_>| {
        while !stop.load(Relaxed) {
            let claimed_seed = next_seed.try_update(Relaxed, Relaxed, |seed| (seed < end_seed).then(|| seed + 1));
            let Ok(seed) = claimed_seed else { break };

            // Don't run too far ahead of a slow seed, because results take up memory while they wait to be added.
            while seed >= lowest_pending_seed.load(Relaxed).saturating_add(MAX_SEEDS_AHEAD) {
                thread::sleep(POLL_INTERVAL);
            }

            // A panic during a step becomes a violation. This catches the others, such as one at startup.
            let seed_results = panics::catch(|| SeedResults::simulate(&plan.combination_for(seed), files));
            if sender.send((seed, seed_results)).is_err() {
                break; // a seed has failed or a file can't be written, so no more results are needed
            }
        }
    };
    let worker = &worker;

    let mut panic = None;
    thread::scope(|scope| {
        for _ in 0..thread_count {
            let sender = sender.clone();
            scope.spawn(move || worker(sender));
        }
        drop(sender);

        for (seed, result) in receiver {
            match result {
                Ok(results) => totals.add(seed, results),
                Err(message) => panic = Some((seed, message)),
            }
            lowest_pending_seed.store(totals.next_seed, Relaxed);
            bar.set_message(format!(", {} s simulated", totals.simulated_ms / 1_000));
            bar.inc(1);
            if panic.is_some() || totals.write_error.is_some() || totals.violation.is_some() {
                break;
            }
        }
        lowest_pending_seed.store(u64::MAX, Relaxed); // release any workers that are waiting
    });

    bar.finish_and_clear();
    if let Some((seed, message)) = panic {
        let flags = plan.combination_for(seed).flags();
        anyhow::bail!(
            "the run with seed {seed} panicked: {message}\nhelp: repeat it with `{} sweep {flags}`",
            called()
        );
    }
    Ok(totals)
}

/// How many seeds the workers may run ahead of the slowest one.
const MAX_SEEDS_AHEAD: u64 = 10_000;
/// How often a worker that is too far ahead checks whether it can continue.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
