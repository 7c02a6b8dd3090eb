//! Prints the table that compares the variants, followed by the path of criterion's plot.

use std::path::Path;

use crate::results::Comparison;

/// The heading for the first decision of a new cluster.
pub(crate) const FIRST_DECISION: &str = "first decision";
/// The heading for writes that arrive one at a time.
pub(crate) const SINGLE_WRITE: &str = "single write";
/// The variant that all the others are compared with.
const BASELINE: &str = "multi";
/// The width of a time and its ratio, such as `  1.83 µs  1.00×`.
const CELL_WIDTH: usize = 17;

/// Prints one row for each cluster size and variant, and one column for each workload. Prints nothing if this run has
/// no results.
pub(crate) fn print(comparisons: &[Comparison], results_dir: &Path) {
    let comparisons: Vec<_> = comparisons.iter().filter(|comparison| !comparison.times.is_empty()).collect();
    if comparisons.is_empty() {
        return;
    }

    println!("Total CPU time of all nodes, and its ratio to Multi-Paxos (`{BASELINE}`). Lower is better.\n");
    print_rows(&comparisons);
    println!();
    print_notes(&comparisons);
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

    if comparisons.iter().any(|comparison| comparison.workload == FIRST_DECISION) {
        println!("The first decision includes electing a leader, if the protocol has one.");
    }
    if comparisons.iter().any(|comparison| time_of(comparison, "cas").is_some()) {
        println!("`cas` has no learners: all nodes vote, but only the proposer executes a command.");
    }
    if comparisons.iter().any(|comparison| time_of(comparison, BASELINE).is_none()) {
        println!("To get the ratios marked n/a, use a filter that also matches `{BASELINE}`.");
    }
}

/// Prints the path of one plot, preferring the single write because it shows the protocols' steady state.
fn print_plot(comparisons: &[&Comparison], results_dir: &Path) {
    let single_write = comparisons.iter().find(|candidate| candidate.workload == SINGLE_WRITE);
    let comparison = single_write.unwrap_or(&comparisons[0]);
    let Some(plot) = &comparison.plot else { return };

    if comparisons.iter().any(|comparison| comparison.has_earlier_results) {
        println!("Unlike this table, criterion's plots also show skipped variants from earlier runs.");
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
