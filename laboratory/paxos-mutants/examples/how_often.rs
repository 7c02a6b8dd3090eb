//! Counts how many of the tests' seeds *kill* each mutant (detect its broken rule) in the randomised test layers.
//!
//! ```text
//! cargo run --release -p paxos-mutants --example how_often
//! cargo run --release -p paxos-mutants --example how_often -- L5 M15
//! ```
//!
//! A kill that only one seed in a thousand achieves is unreliable. After a change to any message, the same seed
//! produces a different run, and the mutant may survive. If ten seeds kill the mutant, an unrelated change hardly
//! matters, because the chance that none of the new runs kills it is e⁻¹⁰. The exit code is therefore 1 if a layer must
//! kill a mutant but fewer than [`MIN_KILLING_SEEDS`] of its seeds do.

use std::{env, panic, process::ExitCode, sync::atomic::AtomicBool, thread, time::Instant};

use paxos_mutants::{Layer, Mutant, SeedBudget, killing_seeds, map_in_parallel};

/// How many seeds should kill a mutant in a layer that must kill it.
const MIN_KILLING_SEEDS: usize = 10;

/// Counting stops once this many seeds have killed the mutant.
const MAX_KILLING_SEEDS: usize = 100;

fn main() -> ExitCode {
    panic::set_hook(Box::new(|_| {})); // a panic counts as a kill, so don't print its message

    let selected_names: Vec<String> = env::args().skip(1).collect();
    let is_selected =
        |mutant: &Mutant| selected_names.is_empty() || selected_names.iter().any(|name| name == mutant.name());
    let layers = [Layer::Simulation, Layer::Linearizability];
    let pairs = Mutant::all().filter(is_selected).flat_map(|mutant| layers.map(|layer| (mutant, layer)));
    let pairs: Vec<_> = pairs.filter(|(mutant, layer)| layer.blind_to(*mutant).is_none()).collect();

    let stop = AtomicBool::new(false);
    let mut rare_rows = 0;
    println!("{:<5} {:<16} {:>14} {:<9} {:>8}  first seeds and last failure", "", "layer", "failing seeds", "", "time");
    let print_row = |(row, is_rare): (String, bool)| {
        println!("{row}");
        rare_rows += usize::from(is_rare);
    };
    thread::scope(|scope| {
        map_in_parallel(scope, &pairs, &stop, |(mutant, layer)| count_killing_seeds(*mutant, *layer), print_row);
    });

    println!(
        "{rare_rows} of {} rows are RARE: the layer must catch the mutant, but fewer than {MIN_KILLING_SEEDS} seeds do",
        pairs.len()
    );
    ExitCode::from(u8::from(rare_rows > 0))
}

/// Returns the table row for `mutant` and `layer`, and whether too few seeds kill the mutant.
fn count_killing_seeds(mutant: Mutant, layer: Layer) -> (String, bool) {
    let start = Instant::now();
    let (seeds, mut failures): (Vec<u64>, Vec<_>) =
        killing_seeds(mutant, layer, SeedBudget::QUICK).take(MAX_KILLING_SEEDS).unzip();
    let seconds = start.elapsed().as_secs_f64();
    let last_failure = failures.pop().map(|failure| failure.to_string()).unwrap_or_default();

    let must_be_killed = mutant.must_be_killed_by(layer);
    let is_rare = must_be_killed && seeds.len() < MIN_KILLING_SEEDS;
    let remark = if is_rare {
        "RARE"
    } else if must_be_killed {
        ""
    } else {
        "may miss"
    };

    let first_seeds = seeds.iter().take(5).map(u64::to_string).collect::<Vec<_>>().join(" ");
    let count = if seeds.len() == MAX_KILLING_SEEDS {
        format!("{MAX_KILLING_SEEDS} by {}", seeds[MAX_KILLING_SEEDS - 1])
    } else {
        seeds.len().to_string()
    };

    let row =
        format!("{mutant:<5} {layer:<16} {count:>14} {remark:<9} {seconds:>6.1} s  {first_seeds}  {last_failure}");
    (row, is_rare)
}
