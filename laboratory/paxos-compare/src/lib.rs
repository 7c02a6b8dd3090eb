//! The `paxos bench` command, which benchmarks the protocols against each other and checks every run for correctness.
//! The runs themselves are implemented in `paxos-bench`.

mod how;
mod output;
mod place;
mod show;

use std::{fs, path::Path, process::ExitCode, sync::atomic::Ordering::Relaxed};

use anyhow::{Context as _, anyhow};
use paxos_bench::{Claim, Contender, Effort, Experiment, PATHS, SHORT_NAMES, Scenario, contenders, scenarios};
use paxos_plot::Report;
use paxos_quick::{
    flags::bench::{Bench, BenchCommand, Run, ScenarioOptions},
    output::{UNDECIDED, called, invalid, on_stderr, say},
    progress::stop_on_interrupt,
};
use serde_json::json;

use how::{Planned, plan};
use output::{Baseline, Output};
use show::{show, to_json, verdict};

/// Runs the command `bench`.
///
/// # Errors
///
/// If an option is invalid, or if a file cannot be read or written.
pub fn run(bench: &Bench) -> anyhow::Result<ExitCode> {
    match &bench.command {
        BenchCommand::List { scenario: Some(name), .. } => settings(name),
        BenchCommand::List { scenario: None, json } => list(*json),
        BenchCommand::Report { directory, bare } => draw(directory, *bare)?,
        BenchCommand::Place(flags) => return place::run(flags),
        BenchCommand::Run(flags) => return run_all(flags),
        BenchCommand::Compare { protocols, scenario, from_sending, out, how } => {
            return compare(protocols, scenario, *from_sending, out.as_deref(), how);
        }
        BenchCommand::Reproduce { figure, check, quick, bare } => {
            return reproduce(figure, check.as_deref(), *quick, *bare);
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Draws a report again from its data.
fn draw(directory: &Path, bare: bool) -> anyhow::Result<()> {
    anyhow::ensure!(
        !directory.is_file(),
        "{} is not a directory\nhelp: specify the directory that `{} bench run` wrote its report to",
        directory.display(),
        called()
    );
    let file = directory.join("report.json");
    let text = fs::read_to_string(&file).with_context(|| format!("cannot read {}", file.display()))?;
    let report: Report = serde_json::from_str(&text).map_err(|error| {
        anyhow!(
            "cannot read {} as a report: {error}\nhelp: create a report with `{} bench run`",
            file.display(),
            called()
        )
    })?;
    paxos_bench::draw(directory, &report).with_context(|| format!("cannot write to {}", directory.display()))?;
    for figure in report.sections.iter().flat_map(|section| &section.figures).filter(|_| bare) {
        fs::write(directory.join("figures").join(format!("{}-bare.svg", figure.name)), figure.bare_svg())?;
    }
    say(directory.join("report.html").display());
    Ok(())
}

/// Prints the settings at the first point of a scenario, after the short names of settings.
fn settings(name: &str) {
    let cells = find(name).cells(Effort::Quick);
    on_stderr("Shorthand settings for --set. If you give several values, as in batch=1,16, each one is measured:");
    for (name, example, what) in SHORT_NAMES {
        on_stderr(format_args!("  {:22} {what}", format!("{name}={example}")));
    }
    on_stderr("\nAll settings. In --set, use a dot for nested names, as in workload.payload=4000:");
    for (path, _, what) in PATHS {
        on_stderr(format_args!("  {path:22} {what}"));
    }
    say(serde_json::to_string_pretty(&cells[0].setting).expect("settings are plain data"));
}

fn list(json: bool) {
    if json {
        let scenarios = scenarios().iter().map(|scenario| {
            json!({ "name": scenario.name, "title": scenario.title, "asks": scenario.asks, "expects": scenario.expects,
                "paper": scenario.paper() })
        });
        let protocols = contenders().iter().map(|it| json!({ "name": it.name, "title": it.title, "about": it.about }));
        return say(json!({ "scenarios": scenarios.collect::<Vec<_>>(), "protocols": protocols.collect::<Vec<_>>() }));
    }
    say("Scenarios");
    scenarios().iter().for_each(|scenario| say(format!("  {:12} {}", scenario.name, scenario.asks)));
    say("\nProtocols");
    contenders().iter().for_each(|it| say(format!("  {:12} {}: {}", it.name, it.display_title(), it.about)));
}

fn run_all(flags: &Run) -> anyhow::Result<ExitCode> {
    let named: Vec<_> = flags.scenarios.iter().map(|name| find(name)).collect();
    let wanted: Vec<&Scenario> = if named.is_empty() { scenarios().iter().collect() } else { named };
    let protocols = flags.protocols.as_deref().map(known).filter(|named| !named.is_empty());
    // All options are checked before the first run begins.
    let runs = wanted.into_iter().map(|scenario| plan(scenario, &flags.how, protocols.as_deref()));
    let runs = runs.collect::<anyhow::Result<Vec<_>>>()?;
    let baseline = flags.how.baseline.as_deref().map(Baseline::open).transpose()?;
    let output = Output::open(&flags.out, how::place(&flags.how).unwrap_or_else(|| flags.out.clone()))?;
    let (all, valid, stopped) = measure(runs, &flags.how, Some(&output), baseline.as_ref(), show)?;
    let page = flags.out.join("report.html");
    if flags.how.json {
        let scenarios: Vec<_> = all.iter().map(|experiment| to_json(experiment, false, baseline.as_ref())).collect();
        let page = page.display().to_string();
        say(json!({ "report": page, "valid": valid, "scenarios": scenarios, "stopped": stopped }));
    } else {
        for claim in valid.iter().filter(|claim| !claim.held) {
            say(format_args!("Condition not met: {}: {}", claim.says, claim.found));
        }
        say(format!("\nWrote the report to {}. Its data files are in the same directory.", page.display()));
    }
    if stopped {
        on_stderr(CONTINUES);
    }
    // With --quick, a busy machine does not cause an error. The report says that the machine was busy.
    let conditions = if flags.how.quick { &[][..] } else { &valid };
    Ok(verdict(&all, conditions, stopped))
}

/// Runs these scenarios, and prints the results of each one with `show`. Returns all results, the conditions under
/// which they are valid, and whether the user has stopped the command.
fn measure(
    runs: Vec<Planned>,
    how: &ScenarioOptions,
    output: Option<&Output>,
    baseline: Option<&Baseline>,
    show: impl Fn(&Experiment),
) -> anyhow::Result<(Vec<Experiment>, Vec<Claim>, bool)> {
    let stop = stop_on_interrupt()?;
    let (mut all, mut valid) = (Vec::new(), Vec::new());
    for planned in runs {
        let experiment = how::run(planned, how, output.map(|output| &output.archive), &stop)?;
        if !how.json {
            show(&experiment);
            baseline.iter().for_each(|baseline| baseline.show(&experiment));
        }
        all.push(experiment);
        // Write the report after each scenario, so that its results are not lost if a later scenario fails.
        valid = output.map_or_else(|| Ok(Vec::new()), |output| output.report(&all))?;
        if stop.load(Relaxed) {
            break;
        }
    }
    Ok((all, valid, stop.load(Relaxed)))
}

fn compare(
    protocols: &[Option<String>],
    scenario: &str,
    from_sending: bool,
    out: Option<&Path>,
    how: &ScenarioOptions,
) -> anyhow::Result<ExitCode> {
    let (protocols, scenario) = (known(protocols), find(scenario));
    if protocols.is_empty() {
        return Err(invalid("--protocols must list at least one protocol").into());
    }
    let planned = plan(scenario, how, Some(&protocols))?;
    let baseline = how.baseline.as_deref().map(Baseline::open).transpose()?;
    let output = out.map(|out| Output::open(out, how::place(how).unwrap_or_else(|| out.to_owned()))).transpose()?;
    let show = |experiment: &Experiment| say(experiment.table(from_sending));
    let (all, _, stopped) = measure(vec![planned], how, output.as_ref(), baseline.as_ref(), show)?;
    if how.json {
        all.iter().for_each(|experiment| say(to_json(experiment, from_sending, baseline.as_ref())));
    }
    if stopped {
        on_stderr(if out.is_some() { CONTINUES } else { "Stopped before all runs had finished." });
    }
    Ok(verdict(&all, &[], stopped))
}

fn reproduce(name: &str, check: Option<&Path>, quick: bool, bare: bool) -> anyhow::Result<ExitCode> {
    let scenario = scenarios().iter().find(|scenario| scenario.figures().any(|figure| figure == name)).expect(KNOWN);
    let how = ScenarioOptions { quick, ..ScenarioOptions::default() };
    let planned = plan(scenario, &how, None)?;
    let stop = stop_on_interrupt()?;
    let experiment = how::run(planned, &how, None, &stop)?;
    if stop.load(Relaxed) {
        return Ok(ExitCode::from(UNDECIDED));
    }
    let figure = experiment.shown.figures.iter().find(|figure| figure.name == name);
    let figure = figure
        .with_context(|| format!("cannot draw {name} with --quick\nhelp: run the command again without --quick"))?;
    let svg = if bare { figure.bare_svg() } else { figure.svg() };
    let Some(file) = check else {
        say(svg.trim_end());
        return Ok(ExitCode::SUCCESS);
    };
    let known = fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
    // The command below a figure depends on how the program was started.
    let [known, svg] = [known, svg].map(|text| text.trim_end().replace("cargo paxos", "paxos"));
    let same = known == svg;
    say(format!("{}: {}", file.display(), if same { "identical" } else { "different" }));
    Ok(ExitCode::from(u8::from(!same)))
}

fn find(name: &str) -> &'static Scenario {
    paxos_bench::scenario(name).expect(KNOWN)
}

fn known(names: &[Option<String>]) -> Vec<&'static Contender> {
    names.iter().flatten().map(|name| paxos_bench::contender(name).expect(KNOWN)).collect()
}

const CONTINUES: &str = "Stopped before all runs had finished. Run the same command again to continue.";
const KNOWN: &str = "the command line accepts only names that the laboratory knows";
