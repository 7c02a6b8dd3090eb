//! Tests `paxos mutants NAME`, which reports whether each layer (kind of test) *kills*, or catches, one *mutant*: a
//! protocol with a deliberate bug, named by a code such as `M2`.
//!
//! `cargo paxos` runs this command in an unoptimised program, so it must avoid long searches and say what it skipped.

use std::process::Command;

use paxos_mutants::{Exposure, Layer, Mutant};
use serde_json::Value;

/// The maximum number of seeds that a layer may try for a single mutant.
const MAX_SEEDS: u64 = 500;

/// Runs `paxos mutants`, which must succeed, and returns its output.
fn run_mutants(arguments: &str) -> String {
    run_mutants_expecting(0, arguments)
}

/// Runs `paxos mutants`, which must exit with `exit_code`, and returns its output.
fn run_mutants_expecting(exit_code: i32, arguments: &str) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_paxos-play"));
    let output = command.arg("mutants").args(arguments.split(' ')).output().expect("the program starts");
    assert_eq!(output.status.code(), Some(exit_code), "mutants {arguments}: {output:?}");
    String::from_utf8(output.stdout).expect("the output is text")
}

/// Finds a layer's row in the output, and returns its verdict and its details.
fn layer_row(output: &str, layer: Layer) -> (&str, &str) {
    let row = output.lines().find_map(|line| line.strip_prefix(&format!("{layer:<16} ")));
    let (verdict, details) = row.and_then(|row| row.split_once(' ')).unwrap_or_else(|| panic!("{layer}: {output}"));
    (verdict, details.trim_start())
}

fn numbers_in(text: &str) -> Vec<u64> {
    text.split([' ', ':', '(']).filter_map(|word| word.parse().ok()).collect()
}

/// Returns the number of seeds that a randomised layer tried, according to the details in its row.
fn seeds_tried(details: &str) -> u64 {
    let first_number = *numbers_in(details).first().expect("a seed or a number of seeds");
    if details.contains("a seed saved") {
        1
    } else if details.contains("with seed ") {
        first_number + 1 // a search starts at seed 0
    } else {
        first_number
    }
}

#[test]
fn the_table_explains_each_result() {
    let output = run_mutants("M2");
    assert!(output.contains("\nlayer            result    details\n"), "{output}");

    let script_details = "the mutant's script violates Agreement at line 67; 0 of the 7 regular test scripts catch it";
    assert_eq!(layer_row(&output, Layer::Script), ("caught", script_details));

    let checker_details =
        "the model checker finds a violation after 11 steps (a counterexample saved from an earlier search)";
    assert_eq!(layer_row(&output, Layer::Checker), ("caught", checker_details));

    let blind_details = "this layer can't see the bug: the invariants don't cover the responses to clients";
    assert_eq!(layer_row(&run_mutants("S1"), Layer::Checker), ("n/a", blind_details));
}

#[test]
fn a_shortened_search_says_how_to_run_the_full_one() {
    let output = run_mutants("M2");
    let (verdict, details) = layer_row(&output, Layer::Linearizability);
    assert!(seeds_tried(details) <= MAX_SEEDS, "{details}");
    // Seed 48,252 kills M2, so it would be wrong to report that M2 survives.
    assert_eq!((verdict, details), ("undecided", "not caught by the first 500 of 50,000 seeds"));
    assert!(output.contains("paxos mutants M2 --layer linearizability`"), "{output}");

    let output = run_mutants("M2 --quick");
    assert!(output.contains("the first 500 of 10,000 seeds"), "{output}");
    assert!(output.contains("paxos mutants M2 --quick --layer linearizability`"), "{output}");
}

/// Every result must come from a saved run or a few seeds. A stale seed or script fails this test, because the command
/// then falls back to a search.
#[test]
fn no_mutant_needs_a_long_search() {
    for mutant in Mutant::all() {
        let output = run_mutants(mutant.name());
        if let Exposure::Search(..) = mutant.exposure() {
            let (_, details) = layer_row(&output, Layer::Checker);
            assert!(details.contains("a counterexample saved"), "{mutant}: {details}");
        }

        for layer in [Layer::Simulation, Layer::Linearizability] {
            let (verdict, details) = layer_row(&output, layer);
            if mutant.must_be_killed_by(layer) {
                assert!(
                    verdict == "caught" && details.contains("a seed saved"),
                    "{mutant} {layer}: {details}\nhelp: to update seeds.txt, run \
                     `UPDATE_GOLDEN=1 cargo test --workspace --test matrix the_kill_matrix`"
                );
            } else if layer.blind_to(mutant).is_none() {
                assert!(verdict != "missed" && seeds_tried(details) <= MAX_SEEDS, "{mutant} {layer}: {details}");
            }
        }
    }
}

/// Users' scripts read the JSON values, so they must not change.
#[test]
fn json_results_keep_their_wording() {
    for (name, layer, outcome, details) in [
        ("M2", "unit", "dies", "a_vote_raises_the_promise"),
        ("M2", "script", "dies", "violates Agreement, line 67; 0 of 7 stories"),
        ("M7", "checker", "dies", "3 choices"),
        ("S1", "checker", "blind", "the invariants do not check the answers to clients"),
    ] {
        let is_killed = outcome == "dies";
        let exit_code = if is_killed { 0 } else { 3 };
        let output = run_mutants_expecting(exit_code, &format!("{name} --layer {layer} --json"));

        let json: Value = serde_json::from_str(&output).expect("the output is JSON");
        assert_eq!(json["killed"], is_killed, "{name} {layer}");
        assert_eq!(json["layers"][layer]["outcome"], outcome, "{name} {layer}");
        assert_eq!(json["layers"][layer]["by"], details, "{name} {layer}");
    }
}

#[test]
fn full_searches_find_the_runs_that_are_replayed() {
    let default_output = run_mutants("M7");
    let json: Value = serde_json::from_str(&run_mutants("M7 --json")).expect("the output is JSON");

    for layer in [Layer::Checker, Layer::Simulation, Layer::Linearizability] {
        let search_output = run_mutants(&format!("M7 --layer {layer}"));
        let (verdict, search_details) = layer_row(&search_output, layer);
        assert_eq!(verdict, "caught");

        let (_, default_details) = layer_row(&default_output, layer);
        assert!(default_details.starts_with(&format!("{search_details} (")), "{search_details}: {default_output}");

        let json_details = json["layers"][layer.name()]["by"].as_str().expect("a text");
        let json_numbers = numbers_in(json_details);
        assert!(
            !json_numbers.is_empty() && json_numbers == numbers_in(search_details),
            "{json_details}: {search_details}"
        );
    }

    // Only a search can provide these fields.
    assert!(json["states"].is_u64() && json["first_sign"].is_string(), "{json}");
}
