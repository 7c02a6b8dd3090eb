//! `paxos sweep`: simulates thousands of seeds in virtual time, on all cores.
//!
//! The result does not depend on the number of threads. The results of the runs are added in the order of their seeds.
//! Seeds after the lowest one that fails do not count, even if another thread has already run them.

mod found;
pub(crate) mod report;
pub(crate) mod total;

use std::{
    process::ExitCode,
    sync::{
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
        mpsc,
    },
    thread,
    time::{Duration, Instant},
};

use paxos_catalogue::{Decision, Graph, Log, Make, Options, Registered, Visitor};
use paxos_coordination::Member;
use paxos_kv::Batch;
use paxos_models::simulated;
use paxos_multi::Replica;
use paxos_mutants::WrongService;
use paxos_quick::{
    flags::sweep::{Faults, Sweep},
    output::invalid,
    progress,
};
use paxos_registers::Egalitarian;
use paxos_sim::timed::{Conditions, System, simulate_under};

use self::{
    found::save,
    report::Report,
    total::{SeedResults, Swept, Total},
};
use paxos_play::{mutants::mutant, worlds::visit};

pub(crate) fn run(flags: &Sweep) -> anyhow::Result<ExitCode> {
    let mutant = mutant(flags.mutant);
    match (flags.protocol.as_str(), mutant) {
        ("kv", None) => sweep(flags, |nodes| {
            let log = |id, quorums, options| Replica::new(id, quorums, options).changeable(Batch::CHANGES);
            let store = move |id, quorums, options| simulated::service(log)(id, quorums, options).changeable();
            simulated::kv(nodes, simulated::STORE, store).spare(flags.spare)
        }),
        ("kv", Some(_)) if 0 < flags.spare => {
            Err(invalid("the mutants of the store have fixed members: leave out --spare").into())
        }
        ("kv", Some(_)) => sweep(flags, |nodes| {
            let wrong = |id, quorums, options| WrongService::new(mutant, id, quorums, options);
            simulated::kv(nodes, simulated::STORE, wrong)
        }),
        ("etcd", _) => sweep(flags, |nodes| simulated::coordination(nodes, |member: Member| member).spare(flags.spare)),
        ("epaxos", None) => sweep(flags, |nodes| {
            let store = |id, quorums, _| Egalitarian::new(id, quorums).retaining(simulated::OPTIONS.retain);
            simulated::kv(nodes, simulated::STORE, store)
        }),
        (protocol, _) => {
            let options = Options { log: simulated::OPTIONS, ..Options::default() };
            visit(protocol, mutant, &options, Sweeping(flags))
        }
    }
}

/// A sweep of a protocol of the catalogue, or of one of its mutants.
struct Sweeping<'a>(&'a Sweep);

impl Visitor<String> for Sweeping<'_> {
    type Output = anyhow::Result<ExitCode>;

    fn decision<P: Decision<String>>(self, make: impl Make<P>) -> Self::Output {
        let is_fast = self.0.protocol == "fast";
        sweep(self.0, |nodes| if is_fast { simulated::fast(nodes, make) } else { simulated::basic(nodes, make) })
    }

    fn log<P: Log<String>>(self, make: impl Make<P>) -> Self::Output {
        // Looking for changes in all commands takes time, so only a sweep with spare nodes does it.
        let spare = self.0.spare;
        let make = move |id, quorums, _| if 0 < spare { make(id, quorums).with_changes() } else { make(id, quorums) };
        sweep(self.0, |nodes| simulated::multi(nodes, make).spare(spare))
    }

    fn registers<P: Registered>(self, make: impl Make<P>) -> Self::Output {
        sweep(self.0, |nodes| simulated::cas(nodes, make))
    }

    fn graph<P: Graph>(self, make: impl Make<P>) -> Self::Output {
        sweep(self.0, |nodes| simulated::graph(nodes, make))
    }
}

fn sweep<S: Swept + Sync>(flags: &Sweep, system: impl Fn(u8) -> S) -> anyhow::Result<ExitCode> {
    let (first, end) = part(flags.seeds, flags.shard);
    let (whole, stop) = (system(flags.nodes), progress::stop_on_interrupt()?);
    let began = Instant::now();
    let total = run_all(flags, &whole, (first, end), &stop)?;
    let seconds = began.elapsed().as_secs_f64();
    let broken = match &total.violation {
        Some((seed, violation)) => Some(save(flags, &system, *seed, violation, &stop)?),
        None => None,
    };
    let first_run = simulate_under(&whole, conditions(flags, &whole, flags.seeds.0), flags.seeds.0, &mut ());
    let report = Report {
        protocol: flags.protocol.clone(),
        nodes: flags.nodes,
        spare: flags.spare,
        mutant: flags.mutant.map(|mutant| mutant.to_string()),
        faults: flags.faults.as_ref().map(ToString::to_string),
        failing_ms: flags.failing.map(|failing| failing.as_millis() as u64),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: report::commit(),
        first_run: format!("{:016x}", first_run.fingerprint()),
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
pub(crate) fn run_all<S: Swept + Sync>(
    flags: &Sweep,
    system: &S,
    (first, end): (u64, u64),
    stop: &AtomicBool,
) -> anyhow::Result<Total> {
    let mut total = Total::new(first, flags.nodes, flags.history.as_deref(), flags.trace.as_deref())?;
    let bar = progress::bar("sweeping", "seeds", end - first, flags.json);
    let jobs = flags.jobs.map_or_else(|| thread::available_parallelism().map_or(1, usize::from), usize::from);
    let (next, added) = (AtomicU64::new(first), AtomicU64::new(first));
    let (done, results) = mpsc::channel();
    let work = |done: mpsc::Sender<_>| {
        while !stop.load(Relaxed) {
            let seed = next.fetch_add(1, Relaxed);
            if end <= seed {
                break;
            }
            // No thread runs far ahead of a slow seed, because waiting results use memory.
            while added.load(Relaxed).saturating_add(AHEAD) <= seed {
                thread::sleep(PAUSE);
            }
            if done.send((seed, SeedResults::of(flags, system, seed))).is_err() {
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

/// The conditions for the run of a seed, such as its faults.
pub(crate) fn conditions(flags: &Sweep, system: &impl System, seed: u64) -> Conditions {
    let mut conditions = Conditions::swarm(seed, system.setting().quorums.members(), &system.limits());
    if let Some(Faults(kinds)) = &flags.faults {
        conditions.only(kinds);
    }
    if let Some(failing) = flags.failing {
        let failing = u64::try_from(failing.as_nanos()).unwrap_or(u64::MAX);
        conditions.lasting = conditions.lasting.min(failing);
    }
    conditions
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
