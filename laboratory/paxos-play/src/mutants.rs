//! `paxos mutants`: shows which layers of tests kill which mutants.

mod single;
mod words;

use std::{
    panic,
    process::{ExitCode, exit},
    sync::atomic::Ordering,
    thread,
};

use clap::ValueEnum;
use paxos_mutants::{
    CheckerResult, Layer, Mutant, Outcome, ReferenceResult, SeedBudget, checker, map_in_parallel,
    model_check_references, test_references, test_with_layer,
};
use paxos_quick::{
    flags::{mutants::Mutants, names},
    output::{self, UNDECIDED, say},
    progress::{bar, stop_on_interrupt},
};
use serde_json::json;

/// The mutant with this name. A test checks that the laboratory has all mutants of the command line.
pub fn mutant(named: Option<names::Mutant>) -> Option<Mutant> {
    named.map(|named| named.name().parse().expect("every mutant on the command line should exist"))
}

/// A mutant, and its result in each layer.
struct Row {
    mutant: Mutant,
    outcomes: Vec<(Layer, Outcome)>,
    /// The result of the checker, if it was used.
    kill: Option<CheckerResult>,
}

impl Row {
    /// Whether every layer that must kill the mutant has killed it.
    fn is_dead(&self) -> bool {
        self.outcomes.iter().all(|(layer, outcome)| !self.mutant.must_be_killed_by(*layer) || outcome.is_killed())
    }

    fn json(&self) -> serde_json::Value {
        let (mutant, kill) = (self.mutant, self.kill.as_ref());
        let shown = kill.and_then(|kill| kill.counterexample.as_ref());
        let sign = kill.and_then(|kill| kill.first_violation);
        let layer = |(layer, outcome): &(Layer, Outcome)| {
            let (verdict, why) = match outcome {
                Outcome::Dies(how) => ("dies", how.as_str()),
                Outcome::Survives(bound) => ("survives", bound.as_str()),
                Outcome::Blind(why) => ("blind", *why),
            };
            (layer.name().to_owned(), json!({"outcome": verdict, "by": why, "must": mutant.must_be_killed_by(*layer)}))
        };
        json!({
            "mutant": mutant.name(), "protocol": mutant.protocol(), "rule": mutant.rule(), "story": mutant.explanation(),
            "killed": self.is_dead(),
            "layers": self.outcomes.iter().map(layer).collect::<serde_json::Map<_, _>>(),
            "breaks": mutant.violated_invariant().map(|invariant| invariant.name()),
            "first_sign": sign.map(|(invariant, _)| invariant.name()),
            "first_sign_choices": sign.map(|(_, choices)| choices),
            "choices": shown.map(|shown| shown.choices),
            "states": kill.map(|kill| kill.progress.states),
            "script": mutant.script(),
        })
    }
}

/// Runs the command `mutants`. Its `--help` explains the exit codes.
///
/// # Errors
///
/// If the command cannot listen for Ctrl-C.
pub fn run(flags: &Mutants) -> anyhow::Result<ExitCode> {
    // A mutant can panic at an assertion of a node. Here this is an expected result, so the panic prints nothing.
    panic::set_hook(Box::new(|_| {}));
    let code = match mutant(flags.mutant) {
        Some(mutant) => Ok(single::run(flags, mutant)),
        None => all(flags),
    };
    drop(panic::take_hook());
    code
}

fn layers(flags: &Mutants) -> Vec<Layer> {
    let named = flags.layer.as_ref().and_then(ValueEnum::to_possible_value);
    let is_selected = |layer: &Layer| named.as_ref().is_none_or(|named| named.get_name() == layer.name());
    Layer::ALL.into_iter().filter(is_selected).collect()
}

const fn effort(flags: &Mutants) -> SeedBudget {
    if flags.quick { SeedBudget::QUICK } else { SeedBudget::FULL }
}

/// Tests a mutant in the selected layers, for one row of the matrix.
fn row(flags: &Mutants, mutant: Mutant) -> Row {
    let mut row = Row { mutant, outcomes: Vec::new(), kill: None };
    for layer in layers(flags) {
        if layer == Layer::Checker {
            row.kill = model_check_mutant(mutant, &mut |_| {}); // with the complete result, and not only the outcome
        }
        let outcome = match &row.kill {
            Some(kill) if layer == Layer::Checker => Outcome::from_counterexample(kill.counterexample.as_ref()),
            _ => test_with_layer(mutant, layer, effort(flags)),
        };
        row.outcomes.push((layer, outcome));
    }
    row
}

fn all(flags: &Mutants) -> anyhow::Result<ExitCode> {
    let layers = layers(flags);
    if !flags.json {
        introduce(&layers);
    }
    let (stop, mutants) = (stop_on_interrupt()?, Mutant::all().collect::<Vec<_>>());
    // Text output shows its progress with each row. JSON output comes only at the end, so it needs a progress bar.
    let bar = bar("testing", "mutants", mutants.len() as u64, !flags.json);
    let (mut rows, mut spared, mut dead) = (Vec::new(), Vec::new(), Vec::new());
    thread::scope(|scope| {
        let show = |row: Row| {
            bar.inc(1);
            if !flags.json {
                let brief = |(layer, outcome): &(Layer, Outcome)| cell(*layer, &words::brief(*layer, outcome));
                let cells: Vec<String> = row.outcomes.iter().map(brief).collect();
                say(format!("{:<6} {}", row.mutant, cells.join("  ")).trim_end());
            }
            rows.push(row);
        };
        map_in_parallel(scope, &mutants, &stop, |mutant| row(flags, *mutant), show);
        bar.finish_and_clear();
        let kills: Vec<CheckerResult> = rows.iter().filter_map(|row| row.kill.clone()).collect();
        map_in_parallel(
            scope,
            &layers,
            &stop,
            |layer| test_references(*layer, effort(flags)),
            |found| dead.extend(found),
        );
        map_in_parallel(scope, &[()], &stop, move |()| model_check_references(&kills), |found| spared = found);
        dead.extend(spared.iter().filter(|spared| !spared.survived()).map(|spared| spared.scenario.to_string()));
        let stopped = stop.load(Ordering::Relaxed);
        verdict(flags, &rows, stopped, &spared, &dead);
        let code = match (dead.is_empty() && rows.iter().all(Row::is_dead), stopped) {
            (false, _) => 1,
            (true, true) => UNDECIDED,
            (true, false) => 0,
        };
        if stopped {
            exit(code.into()); // running tests can take long, and their results are not needed
        }
        Ok(ExitCode::from(code))
    })
}

/// Prints the key to the matrix and its header. The key comes first because the rows take minutes to appear.
fn introduce(layers: &[Layer]) {
    say("Each row is a mutant, a version of a protocol with one deliberate bug. Each column is a layer of tests, and");
    say("each cell shows how that layer caught the bug:\n");
    for layer in layers {
        say(format_args!("  {layer:<16} {}", words::key(*layer)));
    }
    say("\n`missed` means that the layer could have caught the bug but didn't, and `n/a` that it can't see the bug.\n");
    let heads: Vec<String> = layers.iter().map(|layer| cell(*layer, layer.name())).collect();
    say(format!("mutant {}", heads.join("  ")).trim_end());
}

fn verdict(flags: &Mutants, rows: &[Row], stopped: bool, spared: &[ReferenceResult], dead: &[String]) {
    let killed = rows.iter().filter(|row| row.is_dead()).count();
    if flags.json {
        let rows: Vec<_> = rows.iter().map(Row::json).collect();
        let survives = if stopped && dead.is_empty() { None } else { Some(dead.is_empty()) };
        return say(json!({
            "killed": killed, "mutants": rows, "stopped": stopped, "reference_survives": survives,
            "reference_dies_by": dead,
        }));
    }
    let searched: usize = spared.iter().map(|spared| spared.result.progress.states).sum();
    say("");
    if 0 < searched {
        say(format_args!(
            "The model checker also searched the correct protocols to the depth at which it catches the mutants: {} \
             states in {} simulated {}.",
            output::grouped(searched),
            spared.len(),
            if spared.len() == 1 { "cluster" } else { "clusters" }
        ));
    }
    for how in dead {
        say(format_args!("A correct protocol FAILED a test: {how}"));
    }
    for row in rows.iter().filter(|row| !row.is_dead()) {
        say(format_args!("{} was MISSED by a layer that must catch it.", row.mutant));
    }
    if stopped {
        let all = Mutant::all().count();
        say(format_args!(
            "Stopped after testing {} of {all} mutants and catching {killed}. Running the command again starts from \
             the beginning.",
            rows.len()
        ));
    } else {
        let passed = if dead.is_empty() { "passed" } else { "FAILED" };
        let layer = if flags.layer.is_some() { "selected layer" } else { "layer" };
        say(format_args!(
            "{killed} of {} mutants were caught by every {layer} that must catch them. The correct protocols \
             {passed} the same tests.",
            rows.len()
        ));
    }
    let paxos = output::called();
    say(format_args!("help: to see one mutant's bug and the reason for each result, run `{paxos} mutants M2`"));
}

/// A cell of the matrix with the width of its column.
fn cell(layer: Layer, text: &str) -> String {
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
