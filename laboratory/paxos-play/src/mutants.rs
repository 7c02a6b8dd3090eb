//! The `paxos mutants` command, which shows which kinds of test catch which deliberate bugs.
//!
//! A *mutant* is a version of a protocol with one bug, and a *layer* is a kind of test, such as the unit tests or the
//! model checker. A layer *kills* a mutant if one of its tests fails. The *references* are the correct protocols, which
//! must pass the same tests.
//!
//! This file prints the *kill matrix*, with a row for each mutant and a column for each layer. `single.rs` reports on
//! one mutant in detail.

mod outcome_text;
mod single;

use std::{
    panic,
    process::{ExitCode, exit},
    sync::atomic::Ordering,
    thread,
};

use clap::ValueEnum;
use paxos_mutants::{
    CheckerResult, Layer, Mutant, Outcome, ReferenceResult, SeedBudget, map_in_parallel, model_check_references,
    test_references, test_with_layer,
};
use paxos_quick::{
    flags::{mutants::Mutants, names},
    output::{self, UNDECIDED, say},
    progress::{bar, stop_on_interrupt},
};
use serde_json::json;

/// Returns the mutant that a command-line argument names, if the argument was given. A test checks that every name that
/// the command line accepts has a mutant.
pub fn mutant_from_flag(flag: Option<names::Mutant>) -> Option<Mutant> {
    flag.map(|flag| flag.name().parse().expect("every mutant on the command line should exist"))
}

/// A row of the kill matrix: one mutant and its outcome in each layer.
struct Row {
    mutant: Mutant,
    outcomes: Vec<(Layer, Outcome)>,
    /// The model checker's detailed result, if it searched this mutant.
    checker_result: Option<CheckerResult>,
}

impl Row {
    /// Returns whether the mutant was killed by every tested layer that must kill it.
    fn is_killed(&self) -> bool {
        self.outcomes.iter().all(|(layer, outcome)| !self.mutant.must_be_killed_by(*layer) || outcome.is_killed())
    }

    /// Returns the row as `--json` prints it.
    fn to_json(&self) -> serde_json::Value {
        let mutant = self.mutant;
        let checker_result = self.checker_result.as_ref();
        let counterexample = checker_result.and_then(|result| result.counterexample.as_ref());
        let first_violation = checker_result.and_then(|result| result.first_violation);

        let layer_entry = |(layer, outcome): &(Layer, Outcome)| {
            let (verdict, details) = match outcome {
                Outcome::Dies(failure) => ("dies", failure.to_string()),
                Outcome::Survives(bound) => ("survives", bound.to_string()),
                Outcome::Blind(reason) => ("blind", (*reason).to_owned()),
            };
            let is_required = mutant.must_be_killed_by(*layer);
            (layer.name().to_owned(), json!({"outcome": verdict, "by": details, "must": is_required}))
        };

        json!({
            "mutant": mutant.name(),
            "protocol": mutant.protocol(),
            "rule": mutant.rule(),
            "story": mutant.explanation(),
            "killed": self.is_killed(),
            "layers": self.outcomes.iter().map(layer_entry).collect::<serde_json::Map<_, _>>(),
            "breaks": mutant.violated_invariant().map(|invariant| invariant.name()),
            "first_sign": first_violation.map(|(invariant, _)| invariant.name()),
            "first_sign_choices": first_violation.map(|(_, choices)| choices),
            "choices": counterexample.map(|run| run.choices),
            "states": checker_result.map(|result| result.progress.states),
            "script": mutant.script(),
        })
    }
}

/// Runs the `mutants` command. Its `--help` explains the exit codes.
///
/// # Errors
///
/// Fails if the Ctrl-C handler can't be installed.
pub fn run(flags: &Mutants) -> anyhow::Result<ExitCode> {
    // A mutant may fail one of a node's assertions. That is an expected outcome here, so silence the panic messages.
    if cfg!(panic = "unwind") {
        panic::set_hook(Box::new(|_| {}));
    }

    let exit_code = match mutant_from_flag(flags.mutant) {
        Some(mutant) => Ok(single::run(flags, mutant)),
        None => run_matrix(flags),
    };

    drop(panic::take_hook());
    exit_code
}

/// Returns the layer that `--layer` names, or all layers if the flag is absent.
fn selected_layers(flags: &Mutants) -> Vec<Layer> {
    let requested_layer = flags.layer.as_ref().and_then(ValueEnum::to_possible_value);
    let is_selected = |layer: &Layer| requested_layer.as_ref().is_none_or(|value| value.get_name() == layer.name());
    Layer::ALL.into_iter().filter(is_selected).collect()
}

const fn seed_budget(flags: &Mutants) -> SeedBudget {
    if flags.quick { SeedBudget::QUICK } else { SeedBudget::FULL }
}

/// Tests `mutant` in the selected layers and returns its row of the matrix.
fn test_mutant(flags: &Mutants, mutant: Mutant) -> Row {
    let mut row = Row { mutant, outcomes: Vec::new(), checker_result: None };
    for layer in selected_layers(flags) {
        if layer == Layer::Checker {
            // Keep the model checker's detailed result as well as its outcome.
            row.checker_result = paxos_mutants::model_check_mutant(mutant, &mut |_| {});
        }

        let outcome = match &row.checker_result {
            Some(result) if layer == Layer::Checker => Outcome::from_counterexample(result.counterexample.as_ref()),
            _ => test_with_layer(mutant, layer, seed_budget(flags)),
        };
        row.outcomes.push((layer, outcome));
    }
    row
}

/// Tests all mutants and then the references, prints the results, and returns the exit code.
fn run_matrix(flags: &Mutants) -> anyhow::Result<ExitCode> {
    let layers = selected_layers(flags);
    if !flags.json {
        print_key_and_header(&layers);
    }

    let stop_flag = stop_on_interrupt()?;
    let mutants = Mutant::all().collect::<Vec<_>>();
    // The text output shows progress by printing each row. JSON is printed only at the end, so it needs a progress bar.
    let hide_bar = !flags.json;
    let bar = bar("testing", "mutants", mutants.len() as u64, hide_bar);

    let mut rows = Vec::new();
    let mut reference_results = Vec::new();
    let mut reference_failures = Vec::new();
    thread::scope(|scope| {
        // Test the mutants.
        let on_row = |row: Row| {
            bar.inc(1);
            if !flags.json {
                print_row(&row);
            }
            rows.push(row);
        };
        map_in_parallel(scope, &mutants, &stop_flag, |mutant| test_mutant(flags, *mutant), on_row);
        bar.finish_and_clear();

        // Test the references in each layer.
        let checker_results: Vec<CheckerResult> = rows.iter().filter_map(|row| row.checker_result.clone()).collect();
        map_in_parallel(
            scope,
            &layers,
            &stop_flag,
            |layer| test_references(*layer, seed_budget(flags)),
            |failures| reference_failures.extend(failures),
        );

        // Model-check the references. The search runs as a one-item job so that Ctrl-C can interrupt the wait for it.
        map_in_parallel(
            scope,
            &[()],
            &stop_flag,
            move |()| model_check_references(&checker_results),
            |results| reference_results = results,
        );
        let failed_searches = reference_results.iter().filter(|result| !result.survived());
        reference_failures.extend(failed_searches.map(|result| result.scenario.to_string()));

        let was_interrupted = stop_flag.load(Ordering::Relaxed);
        print_summary(flags, &rows, was_interrupted, &reference_results, &reference_failures);

        let all_passed = reference_failures.is_empty() && rows.iter().all(Row::is_killed);
        let exit_code = if !all_passed {
            1
        } else if was_interrupted {
            UNDECIDED
        } else {
            0
        };
        if was_interrupted {
            exit(exit_code.into()); // don't wait for the tests that are still running, which can take a long time
        }
        Ok(ExitCode::from(exit_code))
    })
}

/// Prints the key to the matrix and its header. The key comes first because the rows take minutes to appear.
fn print_key_and_header(layers: &[Layer]) {
    say("Each row is a mutant, a version of a protocol with one deliberate bug. Each column is a layer of tests, and");
    say("each cell shows how that layer caught the bug:\n");
    for layer in layers {
        say(format_args!("  {layer:<16} {}", outcome_text::column_key(*layer)));
    }
    say("\n`missed` means that the layer could have caught the bug but didn't, and `n/a` that it can't see the bug.\n");

    let headings: Vec<String> = layers.iter().map(|layer| format_cell(*layer, layer.name())).collect();
    say(format!("mutant {}", headings.join("  ")).trim_end());
}

fn print_row(row: &Row) {
    let format_outcome = |(layer, outcome): &(Layer, Outcome)| format_cell(*layer, &outcome_text::summary(outcome));
    let cells: Vec<String> = row.outcomes.iter().map(format_outcome).collect();
    say(format!("{:<6} {}", row.mutant, cells.join("  ")).trim_end());
}

/// Prints the summary that follows the matrix. With `--json`, it prints all the results as one object instead.
fn print_summary(
    flags: &Mutants,
    rows: &[Row],
    was_interrupted: bool,
    reference_results: &[ReferenceResult],
    reference_failures: &[String],
) {
    let killed_count = rows.iter().filter(|row| row.is_killed()).count();

    if flags.json {
        let rows: Vec<_> = rows.iter().map(Row::to_json).collect();
        // After an interruption, it is unknown whether the references survive, unless one has already failed.
        let references_survive =
            if was_interrupted && reference_failures.is_empty() { None } else { Some(reference_failures.is_empty()) };
        return say(json!({
            "killed": killed_count, "mutants": rows, "stopped": was_interrupted,
            "reference_survives": references_survive, "reference_dies_by": reference_failures,
        }));
    }

    let searched_states: usize = reference_results.iter().map(|reference| reference.result.progress.states).sum();
    say("");
    if searched_states > 0 {
        say(format_args!(
            "The model checker also searched the correct protocols to the depth at which it catches the mutants: {} \
             states in {} simulated {}.",
            output::grouped(searched_states),
            reference_results.len(),
            if reference_results.len() == 1 { "cluster" } else { "clusters" }
        ));
    }

    for failure in reference_failures {
        say(format_args!("A correct protocol FAILED a test: {failure}"));
    }
    for row in rows.iter().filter(|row| !row.is_killed()) {
        say(format_args!("{} was MISSED by a layer that must catch it.", row.mutant));
    }

    if was_interrupted {
        let mutant_count = Mutant::all().count();
        say(format_args!(
            "Stopped after testing {} of {mutant_count} mutants and catching {killed_count}. Running the command again \
             starts from the beginning.",
            rows.len()
        ));
    } else {
        let verdict = if reference_failures.is_empty() { "passed" } else { "FAILED" };
        let noun = if flags.layer.is_some() { "selected layer" } else { "layer" };
        say(format_args!(
            "{killed_count} of {} mutants were caught by every {noun} that must catch them. The correct protocols \
             {verdict} the same tests.",
            rows.len()
        ));
    }

    let program = output::called();
    say(format_args!("help: to see one mutant's bug and the reason for each result, run `{program} mutants M2`"));
}

/// Pads or truncates `text` to the width of the layer's column.
fn format_cell(layer: Layer, text: &str) -> String {
    let width = match layer {
        Layer::Unit => 48,
        Layer::Script => 58,
        Layer::Checker => 10,
        Layer::Simulation => 36,
        Layer::Linearizability => 40,
    };

    let text: String = if text.chars().count() <= width {
        text.to_owned()
    } else {
        text.chars().take(width - 1).chain(['…']).collect()
    };
    format!("{text:<width$}")
}
