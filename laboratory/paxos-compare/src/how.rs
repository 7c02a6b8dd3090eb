//! Checks the options of a run, and executes the run.

use std::{
    path::PathBuf,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
};

use anyhow::Context as _;
use clap::ValueEnum as _;
use paxos_bench::{
    Archive, Backend, Cell, Contender, Effort, Experiment, Processes, Results, Scenario, changed_points,
};
use paxos_quick::{
    flags::bench::{Environment, ScenarioOptions},
    output::{invalid, on_stderr},
    progress::bar,
};

/// The directory for the files of the processes. `None` if --not-durable needs a directory in memory, and the system
/// has none.
pub(super) fn place(how: &ScenarioOptions) -> Option<PathBuf> {
    if how.not_durable { Processes::in_memory() } else { Some(std::env::temp_dir()) }
}

/// The options as a user types them, each with a space before it.
fn options(how: &ScenarioOptions, protocols: Option<&[&'static Contender]>) -> String {
    let names = protocols.map(|all| all.iter().map(|it| it.name).collect::<Vec<_>>().join(","));
    let on = how.on.and_then(|on| Some(on.to_possible_value()?.get_name().to_owned()));
    let named = [
        ("--protocols", names),
        ("--runs", how.seeds.map(|seeds| seeds.to_string())),
        ("--seed", (0 < how.first_seed).then(|| how.first_seed.to_string())),
        ("--on", on),
        ("--schedule", how.faults.as_ref().map(|file| file.display().to_string())),
    ];
    let named = named.into_iter().filter_map(|(name, value)| Some(format!(" {name} {}", value?)));
    let changes = how.changes.iter().map(|change| format!(" --set '{change}'"));
    let flags = [(how.quick, " --quick"), (how.not_durable, " --not-durable")];
    let flags = flags.into_iter().filter(|(set, _)| *set).map(|(_, name)| name.to_owned());
    flags.chain(named).chain(changes).collect()
}

/// Where a scenario runs.
fn backend(how: &ScenarioOptions, scenario: &Scenario) -> anyhow::Result<Backend> {
    let on = how.on.unwrap_or(if scenario.for_real { Environment::Processes } else { Environment::Sim });
    Ok(match on {
        Environment::Sim => Backend::Simulator,
        Environment::Threads => Backend::Threads,
        Environment::Processes => {
            let program = std::env::current_exe().context("cannot find the path of this program")?;
            let problem = "--not-durable requires an in-memory file system at /dev/shm, which this system doesn't have";
            let place = place(how).ok_or_else(|| invalid(problem))?;
            Backend::Processes(Processes { program, place, optimised: paxos_server::IS_OPTIMISED })
        }
    })
}

/// The points of a scenario with the changes of the user. The error is a mistake of the user.
fn cells(
    how: &ScenarioOptions,
    scenario: &Scenario,
    protocols: Option<&[&'static Contender]>,
) -> Result<Vec<Cell>, String> {
    let effort = if how.quick { Effort::Quick } else { Effort::Full };
    let cells = protocols.map_or_else(|| scenario.cells(effort), |protocols| scenario.cells_of(effort, protocols));
    changed_points((scenario, cells), &how.changes, how.faults.as_deref(), &on_stderr)
}

/// Whether the user has changed nothing that the expected results of a scenario depend on.
fn is_usual(how: &ScenarioOptions) -> bool {
    how.changes.is_empty() && how.faults.is_none()
}

/// A scenario with checked options, and its points without runs.
pub(super) type Planned = (&'static Scenario, Results);

/// Checks the options.
pub(super) fn plan(
    scenario: &'static Scenario,
    how: &ScenarioOptions,
    protocols: Option<&[&'static Contender]>,
) -> anyhow::Result<Planned> {
    let backend = backend(how, scenario)?;
    let cells = cells(how, scenario, protocols).map_err(invalid)?;
    // With --quick, each point has only a few runs. With real processes, these depend too much on other programs on the
    // machine, so the expected results are not checked.
    let is_sure = !(how.quick && backend.is_real());
    let whole = protocols.is_none() && is_usual(how) && is_sure;
    let seeds = how.seeds.unwrap_or(if how.quick { scenario.seeds.0 } else { scenario.seeds.1 });
    Ok((scenario, Results::new(cells, backend, seeds, whole, &options(how, protocols))))
}

/// Runs a scenario, with a progress bar on the terminal. With an `archive`, it measures only what is missing, and
/// stores the results.
pub(super) fn run(
    (scenario, mut results): Planned,
    how: &ScenarioOptions,
    archive: Option<&Archive>,
    stop: &AtomicBool,
) -> anyhow::Result<Experiment> {
    let bar = bar(&scenario.name, "runs", results.points.len() as u64 * results.seeds, how.json);
    let seeds = how.first_seed..how.first_seed + results.seeds;
    if let Some(archive) = archive {
        archive.resume(scenario, &mut results, &seeds);
    }
    results.measure(seeds, stop, &|| bar.inc(1));
    results.try_without_limits(stop);
    bar.finish_and_clear();
    results.whole &= !stop.load(Relaxed);
    let experiment = Experiment::new(scenario, results);
    if let Some(archive) = archive
        && let Some(aside) = archive.save(&experiment).context("cannot save the results")?
    {
        on_stderr(format_args!(
            "The directory contained {} results from different settings or another build. They have been moved to {} \
             and aren't included in the report.",
            scenario.name,
            aside.display()
        ));
    }
    Ok(experiment)
}
