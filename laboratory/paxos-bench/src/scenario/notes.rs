//! Writes the notes that appear below a figure.
//!
//! Readers copy a figure without its table, so it needs its own warnings. Its notes are derived only from what it
//! draws: its points, their runs and the quantities on its axes. They are brief, because the report has the details.

use paxos_plot::{Chart, Figure};

use crate::{Measured, Results, scope::Quantity};

/// Adds the display names and notes to a figure that plots the quantities in `plotted` for all the points and runs in
/// `drawn`.
pub(super) fn annotate(mut figure: Figure, mut drawn: Results, plotted: &[Quantity]) -> Figure {
    // A figure of one panel names its points without the panel.
    if drawn.distinct_by(|cell| &cell.panel).count() == 1 {
        for point in &mut drawn.points {
            point.cell.panel.clear();
        }
    }
    drawn.apply_display_names(&mut figure.chart);

    let warnings = drawn.figure_warnings(plotted).into_iter();
    // The command below the figure shows the changed settings, but not the lines of a schedule.
    let faults = drawn.setup().into_iter().filter(|line| line.starts_with("Faults"));
    let run_description = describe_runs(&drawn, &figure.chart);
    figure.notes = warnings.chain(describe_missing_points(&drawn)).chain(faults).chain(run_description).collect();
    figure
}

/// Says why a figure leaves out some of its points. Returns `None` if they are all valid.
fn describe_missing_points(drawn: &Results) -> Option<String> {
    let mut missing = drawn.points.iter().filter(|point| !point.holds());
    let first = missing.next()?;
    let example = format!("{} is {}", drawn.row_name(first), first.why_in_short());
    Some(match missing.count() {
        0 => format!("One point is missing: {example}."),
        others => format!("{} points are missing. For example, {example}.", others + 1),
    })
}

/// Describes the number of runs behind each point and what the chart's intervals mean. Returns `None` if no point is
/// valid.
fn describe_runs(drawn: &Results, chart: &Chart) -> Option<String> {
    let valid_points = || drawn.points.iter().filter(|point| point.holds());
    // After an interruption, some points have fewer runs than others.
    let min_runs = valid_points().map(|point| point.runs.len()).min()?;
    let max_runs = valid_points().map(|point| point.runs.len()).max()?;

    // Later commands may have added any seeds. The commands below the figure then list them.
    let first_seed = valid_points().flat_map(|point| &point.runs).map(|run| run.seed).min()?;
    let counts_from_first = |point: &Measured| point.runs.iter().zip(first_seed..).all(|(run, seed)| run.seed == seed);
    let has_consecutive_seeds = valid_points().all(counts_from_first);
    if max_runs == 1 {
        let seeds =
            if has_consecutive_seeds { format!("seed {first_seed}") } else { "with different seeds".to_owned() };
        return Some(format!("One run per point ({seeds})."));
    }

    let run_count = if min_runs == max_runs { min_runs.to_string() } else { format!("{min_runs} to {max_runs}") };
    let spread = if valid_points().filter(|point| point.runs.len() > 1).all(Measured::is_deterministic) {
        " All runs of a point gave identical results.".to_owned()
    } else if has_intervals(chart) {
        // Whether a curve gets a band depends on the width at which the figure is drawn, which isn't known yet.
        let marks = match chart {
            Chart::Curves(_) => "Error bars or bands",
            Chart::Bars(_) => "Error bars",
        };
        // With five runs, a 95% interval contains the true mean in about 82 of 100 cases, and with ten runs in 90.
        let caveat = if min_runs < 20 { " (too narrow with so few runs)" } else { "" };
        format!(" {marks} are 95% confidence intervals{caveat}.")
    } else {
        String::new()
    };
    let seeds = if has_consecutive_seeds { format!(", from seed {first_seed}") } else { String::new() };
    Some(format!("{run_count} runs per point{seeds}.{spread}"))
}

fn has_intervals(chart: &Chart) -> bool {
    match chart {
        Chart::Curves(chart) => chart.curves.iter().flat_map(|curve| &curve.points).any(|point| point.low < point.high),
        Chart::Bars(chart) => {
            chart.series.iter().flat_map(|series| &series.bars).flatten().any(|bar| bar.low < bar.high)
        }
    }
}
