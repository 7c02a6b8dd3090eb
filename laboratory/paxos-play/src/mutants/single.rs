//! `paxos mutants NAME`: shows the script that exposes one mutant's deliberate bug, and whether each layer (kind of
//! test) *kills* the mutant by failing.
//!
//! `cargo paxos` runs this command in an unoptimised program, where a full search can take many minutes. By default,
//! the command therefore shortens the searches of simulated clusters, and says so in each row:
//!
//! - If a layer must kill the mutant, the command replays the run that the layer's search is known to find. This is
//!   the stored script for the model checker, and a seed from `seeds.txt` for a randomised layer. If that run no longer
//!   exposes the bug, the command falls back to the full search.
//! - If a layer is allowed to miss the mutant, the command tries only the first few seeds.
//!
//! `--layer` runs the full search. So does `--json`, because only a search can provide fields such as `states`.

use std::{process::ExitCode, time::Duration};

use paxos_mutants::{
    Exposure, Kill, Layer, Miss, Mutant, Outcome, SeedBudget, failure_with_seed, replay_with_mutant, test_with_layer,
};
use paxos_quick::{
    flags::mutants::Mutants,
    output::{UNDECIDED, called, say},
    progress::styled_bar,
};
use paxos_sim::Script;

use super::{Row, outcome_text, seed_budget, selected_layers};

/// Lines of the form `MUTANT LAYER SEED`, with the first seed that kills the mutant in that layer.
const KNOWN_SEEDS: &str = include_str!("../../../paxos-mutants/seeds.txt");

/// The number of seeds to try in a layer that is allowed to miss the mutant. Without optimisation, they take about a
/// second.
const SAMPLE_BUDGET: SeedBudget = SeedBudget { decisions: 500, logs: 25, stores: 15, others: 25 };

/// How often the model checker's progress line is redrawn. The checker itself reports only every few seconds.
const REDRAW_INTERVAL: Duration = Duration::from_millis(500);

/// Tests `mutant` in the selected layers, and returns the command's exit code.
pub(super) fn run(flags: &Mutants, mutant: Mutant) -> ExitCode {
    if !flags.json {
        say(mutant.script());
        say(format_args!(
            "The script above exposes the deliberate bug in mutant {mutant}. The table shows which kinds of test, \
             called layers,\ncatch this bug.\n"
        ));
        say(format_args!("{:<16} {:<9} details", "layer", "result"));
    }

    let may_shorten = flags.layer.is_none() && !flags.json;
    let mut row = Row { mutant, outcomes: Vec::new(), checker_result: None };
    let mut suggested_layer = None;
    for layer in selected_layers(flags) {
        let shortened_outcome = if may_shorten { run_shortened(mutant, layer, seed_budget(flags)) } else { None };
        let is_shortened = shortened_outcome.is_some();
        let outcome = shortened_outcome.unwrap_or_else(|| run_in_full(&mut row, layer, seed_budget(flags)));

        // The advice at the end names one shortened layer, preferably one that didn't kill the mutant.
        if is_shortened && (suggested_layer.is_none() || !outcome.is_killed()) {
            suggested_layer = Some(layer);
        }

        if !flags.json {
            print_layer_row(mutant, layer, &outcome, is_shortened);
        }
        row.outcomes.push((layer, outcome));
    }

    if let Some(layer) = suggested_layer {
        let quick_flag = if flags.quick { " --quick" } else { "" };
        say(
            "\nnote: a full search can take many minutes, so this command replays known runs or tries only a few seeds",
        );
        say(format_args!(
            "help: to run a full search, select its layer: `{} mutants {mutant}{quick_flag} --layer {layer}`",
            called()
        ));
    }

    let (verdict, exit_code) = if !row.is_killed() {
        ("missed", 1)
    } else if row.outcomes.iter().any(|(_, outcome)| outcome.is_killed()) {
        ("caught", 0)
    } else {
        ("undecided", UNDECIDED)
    };

    if flags.json {
        let mut fields = row.to_json();
        fields["verdict"] = verdict.into();
        fields["killed"] = (exit_code == 0).into();
        say(fields);
    } else if exit_code == UNDECIDED {
        say(format_args!(
            "\nundecided: this layer didn't catch {mutant}, and isn't required to\nhelp: omit --layer to run them all"
        ));
    }
    ExitCode::from(exit_code)
}

/// Prints a layer's row of the table. A shortened search that finds nothing proves nothing, so it is "undecided".
fn print_layer_row(mutant: Mutant, layer: Layer, outcome: &Outcome, is_shortened: bool) {
    let verdict = if is_shortened && !outcome.is_killed() { "undecided" } else { outcome_text::verdict(outcome) };
    let shortcut_note = match layer {
        _ if !is_shortened || !mutant.must_be_killed_by(layer) => "",
        Layer::Checker => " (a counterexample saved from an earlier search)",
        _ => " (a seed saved from an earlier search)",
    };
    say(format_args!("{layer:<16} {verdict:<9} {}{shortcut_note}", outcome_text::details(mutant, layer, outcome)));
}

/// Replays a known run or tries a few seeds in place of a layer's search. Returns `None` if the layer has to run in
/// full, either because it has no long search or because the known run no longer kills the mutant.
fn run_shortened(mutant: Mutant, layer: Layer, budget: SeedBudget) -> Option<Outcome> {
    match layer {
        _ if layer.blind_to(mutant).is_some() => None,
        Layer::Unit | Layer::Script => None,
        Layer::Checker => replay_counterexample(mutant),
        Layer::Simulation | Layer::Linearizability if mutant.must_be_killed_by(layer) => {
            rerun_known_seed(mutant, layer)
        }
        Layer::Simulation | Layer::Linearizability => Some(try_first_seeds(mutant, layer, budget)),
    }
}

/// Replays the mutant's stored script in place of a model checker search. Returns `None` if the script doesn't fail.
fn replay_counterexample(mutant: Mutant) -> Option<Outcome> {
    // The other mutants' scripts weren't found by the model checker.
    let Exposure::Search(..) = mutant.exposure() else { return None };

    let inject_bug = true;
    let replay_result = replay_with_mutant(mutant, mutant.script(), inject_bug).ok()?;
    replay_result.failure?;

    let script = Script::parse(mutant.script()).ok()?;
    let (_, commands) = script.texts();
    Some(Outcome::Dies(Kill::Counterexample { choices: commands.len() }))
}

/// Runs the seed that [`KNOWN_SEEDS`] lists for this mutant and layer. Returns `None` if there is no such seed or it no
/// longer kills the mutant.
fn rerun_known_seed(mutant: Mutant, layer: Layer) -> Option<Outcome> {
    let prefix = format!("{mutant} {layer} ");
    let seed = KNOWN_SEEDS.lines().find_map(|line| line.strip_prefix(&prefix)?.parse().ok())?;
    try_seed(seed, mutant, layer).map(Outcome::Dies)
}

/// Tries only the seeds in [`SAMPLE_BUDGET`]. If the mutant survives, the outcome says how many seeds a full search
/// has.
fn try_first_seeds(mutant: Mutant, layer: Layer, full_budget: SeedBudget) -> Outcome {
    let outcome = test_with_layer(mutant, layer, SAMPLE_BUDGET);
    if outcome.is_killed() {
        return outcome;
    }

    let [tried, total] = [SAMPLE_BUDGET, full_budget].map(|budget| budget.seeds(mutant, layer));
    Outcome::Survives(Miss::FirstSeeds { tried, total })
}

/// Runs a layer in full, with a progress bar for a search. Stores the model checker's detailed result in `row`.
fn run_in_full(row: &mut Row, layer: Layer, budget: SeedBudget) -> Outcome {
    let mutant = row.mutant;
    let hide_bar = false;

    match layer {
        Layer::Checker if matches!(mutant.exposure(), Exposure::Search(..)) => {
            let bar = styled_bar("searching: {human_pos} states after {elapsed}", 0, hide_bar);
            bar.enable_steady_tick(REDRAW_INTERVAL);
            row.checker_result =
                paxos_mutants::model_check_mutant(mutant, &mut |progress| bar.set_position(progress.states as u64));
            bar.finish_and_clear();

            let counterexample = row.checker_result.as_ref().and_then(|result| result.counterexample.as_ref());
            Outcome::from_counterexample(counterexample)
        }
        Layer::Simulation | Layer::Linearizability if layer.blind_to(mutant).is_none() => {
            let seed_count = budget.seeds(mutant, layer);
            let template = "searching {bar:30} {human_pos}/{human_len} seeds, at most {eta} to go";
            let bar = styled_bar(template, seed_count, hide_bar);
            let failure = bar.wrap_iter(0..seed_count).find_map(|seed| try_seed(seed, mutant, layer));
            bar.finish_and_clear();

            match failure {
                Some(kill) => Outcome::Dies(kill),
                None => Outcome::Survives(Miss::Seeds(seed_count)),
            }
        }
        _ => test_with_layer(mutant, layer, budget),
    }
}

/// Describes how `seed` kills the mutant, or returns `None` if it doesn't.
fn try_seed(seed: u64, mutant: Mutant, layer: Layer) -> Option<Kill> {
    let inject_bug = true;
    failure_with_seed(seed, mutant, inject_bug, layer).map(|failure| Kill::Seed(seed, failure))
}
