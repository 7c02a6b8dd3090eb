//! Counts how many seeds of the tests kill each mutant, in the layers with random runs.
//!
//! ```text
//! cargo run --release -p paxos-mutants --example how_often
//! cargo run --release -p paxos-mutants --example how_often -- L5 M15
//! ```
//!
//! If only one seed in a thousand kills a mutant, this result is not reliable. After a change of any message, the same
//! seed gives another run, and the mutant may survive. If ten of the seeds kill the mutant, an unrelated change hardly
//! matters: the chance that none of the new runs kills it is e⁻¹⁰. So the exit code is 1 if a layer must kill a mutant,
//! but fewer than [`ENOUGH`] of its seeds do.

use std::{env, panic, process::ExitCode, sync::atomic::AtomicBool, thread, time::Instant};

use paxos_mutants::{Effort, Layer, Mutant, deaths, in_order};

/// The number of seeds that should kill a mutant if the layer must kill it.
const ENOUGH: usize = 10;

/// The search for a mutant stops after this number of seeds that kill it.
const MANY: usize = 100;

fn main() -> ExitCode {
    panic::set_hook(Box::new(|_| {})); // a node that stops counts as a kill, so its panic message is not printed
    let named: Vec<String> = env::args().skip(1).collect();
    let asked = |mutant: &Mutant| named.is_empty() || named.iter().any(|name| name == mutant.name());
    let layers = [Layer::Simulation, Layer::Linearizability];
    let pairs = Mutant::all().filter(asked).flat_map(|mutant| layers.map(|layer| (mutant, layer)));
    let pairs: Vec<_> = pairs.filter(|(mutant, layer)| layer.blind_to(*mutant).is_none()).collect();
    let (never, mut rare) = (AtomicBool::new(false), 0);
    println!("{:<5} {:<16} {:>14} {:<9} {:>8}  first seeds and last failure", "", "layer", "failing seeds", "", "time");
    let print = |(line, is_rare): (String, bool)| {
        println!("{line}");
        rare += usize::from(is_rare);
    };
    thread::scope(|scope| in_order(scope, &pairs, &never, |(mutant, layer)| count(*mutant, *layer), print));
    println!(
        "{rare} of {} rows are RARE: the layer must catch the mutant, but fewer than {ENOUGH} seeds do",
        pairs.len()
    );
    ExitCode::from(u8::from(0 < rare))
}

/// Returns the line about a mutant and a layer, and whether too few seeds kill the mutant.
fn count(mutant: Mutant, layer: Layer) -> (String, bool) {
    let start = Instant::now();
    // The seeds that kill the mutant, and the way in which each of them kills it.
    let (seeds, mut ways): (Vec<u64>, Vec<String>) = deaths(mutant, layer, Effort::QUICK).take(MANY).unzip();
    let (seconds, how) = (start.elapsed().as_secs_f64(), ways.pop().unwrap_or_default());
    let (must, is_rare) = match mutant.must_die_by(layer) {
        true if seeds.len() < ENOUGH => ("RARE", true),
        true => ("", false),
        false => ("may miss", false),
    };
    let first = seeds.iter().take(5).map(u64::to_string).collect::<Vec<_>>().join(" ");
    let many = if seeds.len() == MANY { format!("{MANY} by {}", seeds[MANY - 1]) } else { seeds.len().to_string() };
    (format!("{mutant:<5} {layer:<16} {many:>14} {must:<9} {seconds:>6.1} s  {first}  {how}"), is_rare)
}
