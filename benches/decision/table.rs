//! Prints the table that compares the variants, followed by the path of criterion's plot.

use std::path::Path;

use crate::{
    results::{BASELINE, Comparison},
    sampling::{ROUNDS, TABLE_CLOCK},
};

/// The heading for the first decision of a new cluster.
pub(crate) const FIRST_DECISION: &str = "first decision";
/// The heading for writes that arrive one at a time.
pub(crate) const SINGLE_WRITE: &str = "single write";
/// With three nodes, this variant is the same protocol as the baseline, so any difference between them is noise.
const CONTROL: &str = "flexible-only";
/// The variants can't be ranked if the control differs from the baseline by more than this.
const MAX_NOISE_PERCENT: f64 = 5.0;
/// The width of a time and its ratio, such as `  1.83 µs  1.00×`.
const CELL_WIDTH: usize = 17;

/// Prints one row for each cluster size and variant, and one column for each workload. Prints nothing if this run has
/// no results.
pub(crate) fn print(comparisons: &[Comparison], results_dir: &Path) {
    let comparisons: Vec<_> = comparisons.iter().filter(|comparison| !comparison.times.is_empty()).collect();
    if comparisons.is_empty() {
        return;
    }

    let (_, measured) = *TABLE_CLOCK;
    println!("Total {measured} of all nodes, and its ratio to Multi-Paxos (`{BASELINE}`). Lower is better.\n");
    print_rows(&comparisons);
    println!();
    print_notes(&comparisons);
    print_noise(&comparisons);
    print_plot(&comparisons, results_dir);
}

fn print_rows(comparisons: &[&Comparison]) {
    let workloads = distinct(comparisons.iter().map(|comparison| &comparison.workload));
    let cluster_sizes = distinct(comparisons.iter().map(|comparison| comparison.nodes));
    let variants = distinct(comparisons.iter().flat_map(|comparison| &comparison.times).map(|(name, _)| name));
    let name_width = variants.iter().map(|name| name.chars().count()).fold("variant".len(), usize::max);

    let print_row = |nodes: &str, variant: &str, cells: &[String]| {
        let mut line = format!("{nodes:>5}  {variant:name_width$}");
        for cell in cells {
            line += &format!("  {cell:>CELL_WIDTH$}");
        }
        println!("{}", line.trim_end());
    };

    let headings: Vec<_> = workloads.iter().map(|workload| workload.to_string()).collect();
    print_row("nodes", "variant", &headings);

    for nodes in cluster_sizes {
        for variant in &variants {
            let mut cells = Vec::new();
            for &workload in &workloads {
                let comparison =
                    comparisons.iter().find(|candidate| candidate.nodes == nodes && candidate.workload == *workload);
                cells.push(comparison.map_or_else(String::new, |comparison| format_cell(comparison, variant)));
            }

            if cells.iter().any(|cell| !cell.is_empty()) {
                print_row(&nodes.to_string(), variant, &cells);
            }
        }
    }
}

/// Formats a variant's time and its ratio to the baseline. Returns an empty string if this run hasn't measured the
/// variant.
fn format_cell(comparison: &Comparison, variant: &str) -> String {
    let Some(time) = time_of(comparison, variant) else { return String::new() };
    let ratio = match time_of(comparison, BASELINE) {
        Some(baseline) => format!("{:.2}×", time / baseline),
        None => "n/a".to_owned(),
    };

    let microseconds = time / 1000.0;
    format!("{microseconds:.2} µs {ratio:>6}")
}

fn print_notes(comparisons: &[&Comparison]) {
    println!("Each time is for one decision or write, and excludes the network and the disk.");
    println!("The ratios compare our implementations, which differ in more than their protocols.");

    if comparisons.iter().any(|comparison| comparison.workload == FIRST_DECISION) {
        println!("The first decision includes electing a leader, if the protocol has one.");
    }
    if comparisons.iter().any(|comparison| time_of(comparison, "cas").is_some()) {
        println!("`cas` has no learners: all nodes vote, but only the proposer executes a command.");
        println!("Its writes skip phase 1, because the same node wrote each key last.");
    }

    let mut batches =
        comparisons.iter().filter(|comparison| ![FIRST_DECISION, SINGLE_WRITE].contains(&&*comparison.workload));
    if batches.any(|comparison| time_of(comparison, "cas").or(time_of(comparison, "epaxos")).is_some()) {
        println!("With 64 writes at once, a log makes one decision, whereas `cas` and `epaxos` make 64,");
        println!("because their stores batch only writes to the same key. That explains part of the difference.");
        println!(
            "To compare equal numbers of decisions, use the variant `unbatched`: Multi-Paxos with one write per slot."
        );
    }
    if comparisons.iter().any(|comparison| time_of(comparison, BASELINE).is_none()) {
        println!("To get the ratios marked n/a, use a filter that also matches `{BASELINE}`.");
    }
}

/// Prints how the times were measured and how far they can be trusted.
fn print_noise(comparisons: &[&Comparison]) {
    println!(
        "\nThe table compares {ROUNDS} short samples of each variant, taken in rotation. Criterion's times above can"
    );
    println!(
        "differ, because it measures elapsed time for one variant after another, while the machine's load changes."
    );

    let deviations = comparisons.iter().filter(|comparison| comparison.nodes == 3).filter_map(|comparison| {
        let ratio = time_of(comparison, CONTROL)? / time_of(comparison, BASELINE)?;
        Some(100.0 * (ratio - 1.0).abs())
    });
    let Some(noise) = deviations.reduce(f64::max) else {
        println!("Noise: unknown. To measure it, use a filter that matches `{BASELINE}` and `{CONTROL}` with 3 nodes.");
        return;
    };

    println!(
        "Noise: {noise:.1}%, the largest difference between `{BASELINE}` and `{CONTROL}`, which are the same with 3 nodes."
    );
    if noise > MAX_NOISE_PERCENT {
        println!("warning: this run is too noisy to rank the variants\nhelp: close other programs and run it again");
    }
}

/// Prints the path of one plot, preferring the single write because it shows the protocols' steady state.
fn print_plot(comparisons: &[&Comparison], results_dir: &Path) {
    let single_write = comparisons.iter().find(|candidate| candidate.workload == SINGLE_WRITE);
    let comparison = single_write.unwrap_or(&comparisons[0]);
    let Some(plot) = &comparison.plot else { return };

    if comparisons.iter().any(|comparison| comparison.has_skipped_variants) {
        println!("Unlike this table, criterion's plots may also show skipped variants from earlier runs.");
    }
    println!("\nAll plots: {}", results_dir.join("report").join("index.html").display());
    println!("Comparison plot ({}, {} nodes): {}", comparison.workload, comparison.nodes, plot.display());
}

/// Returns the time of `variant` in nanoseconds, if this run has measured it.
fn time_of(comparison: &Comparison, variant: &str) -> Option<f64> {
    comparison.times.iter().find(|(name, _)| name == variant).map(|(_, time)| *time)
}

/// Removes duplicates, keeping the items in the order of their first appearance.
fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut unique = Vec::new();
    for item in items {
        if !unique.contains(&item) {
            unique.push(item);
        }
    }
    unique
}
