//! Draws a scenario's figures from its results.
//!
//! [`draw`] produces the charts that a scenario file asks for, and [`custom_figures`] chooses suitable charts for a
//! user's overrides.

use std::iter::once;

use paxos_plot::{Axis, Bar, Bars, Chart, Curve, Curves, Figure, Line, Mark, Point, Series};
use serde::Deserialize;

use super::{Drawing, THEORY_HUE, machine, notes::annotate, regions};
use crate::{
    Arrivals, Cell, Costs, Estimate, Fault, MILLISECOND, Measured, Results, Run, SECOND, Setting, Statistic, Time,
    Timing,
    cell::number_in_label,
    names::{join_non_empty, with_details},
    scope::Quantity,
    statistics::statistic,
};

/// The type of chart in a figure.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Form {
    /// One line for each of the scenario's curves.
    #[default]
    Curves,
    /// Like `Curves`, but with throughput on the horizontal axis.
    OverThroughput,
    /// Like `Curves`, plus a line for the capacity of the leader's network link.
    Limited,
    /// Like `Curves`, plus the commit latency of Egalitarian Paxos and the theoretical latency of its fast path.
    Paths,
    /// One bar per point, with the simulator's prediction or the paper's result if there is one.
    Bars,
    /// The simulator's predictions divided by the measured values.
    Ratios,
    /// One bar per region.
    Regions,
    /// The cumulative distribution of a value over the runs.
    Distribution,
    /// The throughput in each tenth of a second of the first run.
    Timeline,
    /// Whichever chart suits the user's overrides.
    Own,
}

/// Draws the figure called `name` from the results of one panel.
pub(super) fn draw(
    drawing: &Drawing,
    name: &str,
    panel: &str,
    results: &Results,
    predictions: &[(&Measured, Run)],
) -> Figure {
    let x = drawing.x.clone();
    let y = drawing.y.clone();
    let plotted: Statistic<'_> = &*statistic(&drawing.of);
    let paper = if results.overrides().is_empty() { &drawing.paper[..] } else { &[] };
    let paper_marks = paper.iter().flat_map(|(text, values)| values.iter().map(|x| Mark { x: *x, text: text.clone() }));

    let line_chart = |curves, marks| Chart::Curves(Curves { x, y: y.clone(), curves, marks });

    let chart = match drawing.chart {
        Form::Curves => line_chart(results.curves(plotted), Vec::new()),
        Form::OverThroughput => {
            let throughput = statistic("answered");
            line_chart(results.curves_over(&|point| point.number(&throughput), plotted), Vec::new())
        }
        Form::Limited => {
            let mut curves = results.curves(plotted);
            curves.extend(results.has_leader().then(|| link_capacity_curve(results)));
            line_chart(curves, Vec::new())
        }
        Form::Paths => {
            let mut curves = results.curves(plotted);
            curves.extend(regions::epaxos_curves(results));
            line_chart(curves, Vec::new())
        }
        Form::Distribution => line_chart(
            step_curves(results, |runs| cumulative_distribution(runs, plotted)),
            paper_marks.chain(election_timeout_marks(results)).collect(),
        ),
        Form::Timeline => line_chart(step_curves(results, |runs| timeline(&runs[0])), fault_marks(results)),
        Form::Bars => {
            let theory = |cell: &Cell| machine::predicted_value(predictions, cell, plotted);
            Chart::Bars(with_paper_results(bar_chart(results, y, plotted, &theory), paper))
        }
        Form::Ratios => Chart::Bars(machine::prediction_ratios(y, predictions)),
        Form::Regions => Chart::Bars(regions::latency_bars(y, results)),
        Form::Own => return main_custom_figure(name, results),
    };

    let figure = Figure::new(name, &drawing.title(panel, results), &drawing.caption(results), chart);
    annotate(figure, drawing.drawn_results(results), &drawing.plotted_quantities())
}

impl Drawing {
    /// Returns the figure's own title if it holds, and otherwise one that names the quantity and the panel.
    fn title(&self, panel: &str, results: &Results) -> String {
        if results.is_described_by(&self.title) {
            return self.title.replace("{panel}", panel);
        }

        let quantity = if matches!(self.chart, Form::Distribution) { &self.x.label } else { &self.y.label };
        let (initial, rest) = quantity.split_at(usize::from(!quantity.starts_with("p99")));
        let panel = results.main_cell().map(|cell| cell.display(panel)).unwrap_or_default();
        with_details(&(initial.to_uppercase() + rest), &panel)
    }

    /// Returns the caption, without the sentences about protocols that have no valid point in `results`.
    fn caption(&self, results: &Results) -> String {
        let is_drawn = |name: &str| results.valid_points().any(|point| point.cell.contender.name == name);
        let applies = |protocols: &str| protocols.split(' ').all(|choices| choices.split('|').any(is_drawn));

        let about_protocols = self.about.iter().filter(|(protocols, _)| applies(protocols));
        let sentences: Vec<_> = once(&self.says).chain(about_protocols.map(|(_, sentence)| sentence)).collect();
        join_non_empty(&sentences, " ")
    }

    /// Returns the quantities on the figure's axes.
    fn plotted_quantities(&self) -> Vec<Quantity> {
        match self.chart {
            Form::OverThroughput => vec![Quantity::Throughput, Quantity::from_statistic(&self.of)],
            Form::Timeline => vec![Quantity::Throughput],
            Form::Ratios => vec![Quantity::Throughput, Quantity::Median],
            Form::Regions => vec![Quantity::Mean],
            _ => vec![Quantity::from_statistic(&self.of)],
        }
    }

    /// Returns only those points and runs of `results` that the figure draws.
    fn drawn_results(&self, results: &Results) -> Results {
        let mut drawn = results.clone();
        match self.chart {
            Form::Timeline => {
                for point in drawn.points.iter_mut().filter(|point| point.holds()) {
                    point.runs.truncate(1);
                }
            }
            Form::Ratios => drawn.points.retain(|point| machine::is_held_out(&point.cell)),
            _ => {}
        }
        drawn
    }
}

impl Results {
    /// Returns one curve per series, plotting `y` against each cell's `x` value.
    pub fn curves(&self, y: Statistic<'_>) -> Vec<Curve> {
        self.curves_over(&|point| point.cell.x, y)
    }

    /// Returns one curve per series, plotting `y` against another value such as the throughput.
    fn curves_over(&self, x: &dyn Fn(&Measured) -> f64, y: Statistic<'_>) -> Vec<Curve> {
        let to_point = |measured: &Measured| {
            let Estimate { value, low, high } = measured.estimate(y)?;
            Some(Point { x: x(measured), y: value, low, high })
        };

        let to_curve = |(name, hue): (String, u8)| {
            let mut on_curve: Vec<_> = self.points.iter().filter(|measured| measured.cell.series == name).collect();
            // The user can list a setting's values in any order.
            on_curve.sort_by(|left, right| left.cell.x.total_cmp(&right.cell.x));
            let points = on_curve.into_iter().filter_map(to_point).collect();
            Curve { points, name, hue, line: Line::Measured }
        };
        self.series().into_iter().map(to_curve).collect()
    }
}

/// Returns a step curve for each valid point. `to_points` computes the steps from the point's runs.
fn step_curves(results: &Results, to_points: impl Fn(&[Run]) -> Vec<Point>) -> Vec<Curve> {
    let to_curve = |Measured { cell, runs, .. }: &Measured| Curve {
        name: cell.series.clone(),
        hue: cell.contender.hue,
        line: Line::Steps,
        points: to_points(runs),
    };
    results.points.iter().filter(|point| point.holds()).map(to_curve).collect()
}

/// Returns the cumulative distribution of a statistic: for each value, the percentage of runs that don't exceed it.
fn cumulative_distribution(runs: &[Run], statistic: Statistic<'_>) -> Vec<Point> {
    let mut values: Vec<f64> = runs.iter().map(|run| statistic(&[run])).collect();
    values.sort_by(f64::total_cmp);
    let step = |(rank, value): (u32, &f64)| Point::exact(*value, 100.0 * f64::from(rank) / values.len() as f64);

    // The curve starts at 0% at the smallest value.
    let origin = values.first().map(|smallest| (0, smallest));
    origin.into_iter().chain((1..).zip(&values)).map(step).collect()
}

/// Returns the throughput in each tenth of a second of a run.
fn timeline(run: &Run) -> Vec<Point> {
    let to_point = |(tenth, responses): (usize, &u64)| Point::exact(tenth as f64 / 10.0, 10.0 * *responses as f64);
    run.timeline.iter().enumerate().map(to_point).collect()
}

/// Builds a bar chart with one group per `x` value and one colour per series. `theory` returns a bar's expected value.
fn bar_chart(results: &Results, y: Axis, statistic: Statistic<'_>, theory: &dyn Fn(&Cell) -> Option<f64>) -> Bars {
    let positions = results.places();
    let to_series = |(name, hue): (String, u8)| {
        let bar_at = |(x, _): &(f64, String)| {
            let point = results.at(&name, *x)?;
            Some(point.estimate(statistic)?.to_bar(theory(&point.cell)))
        };
        let is_unplanned = |index: &usize| results.at(&name, positions[*index].0).is_none();
        let absent_from = (0..positions.len()).filter(is_unplanned).collect();
        Series { bars: positions.iter().map(bar_at).collect(), absent_from, name, hue }
    };

    let series = results.series().into_iter().map(to_series).collect();
    Bars { y, groups: positions.iter().map(|(_, label)| label.clone()).collect(), series }
}

/// Adds a paper's results as bars below ours. Their name shows where they come from, even in a figure without notes.
fn with_paper_results(mut chart: Bars, paper: &[(String, Vec<f64>)]) -> Bars {
    for (name, values) in paper {
        let Some(our_index) = chart.series.iter().position(|series| series.name == *name) else { continue };
        let paper_bars =
            values.iter().map(|&value| Some(Bar { value, low: value, high: value, theory: None })).collect();
        let series =
            Series { name: format!("paper: {name}"), hue: THEORY_HUE, bars: paper_bars, absent_from: Vec::new() };
        chart.series.insert(our_index + 1, series);
    }
    chart
}

/// Returns the maximum number of large values per second that the leader's link can carry. The leader sends a copy of
/// each value to every other node.
fn link_capacity_curve(results: &Results) -> Curve {
    let default_setting = Setting { costs: Costs::SERVER, ..Setting::default() };
    let setting = first_setting(results).unwrap_or(&default_setting);
    let follower_count = setting.nodes.len().saturating_sub(1) as u64;
    let nanos_per_byte = (follower_count * setting.costs.wire) as f64 / 1_000.0;

    let sizes = results.places().into_iter().map(|(payload, _)| payload).filter(|payload| *payload >= 4_096.0);
    let points = sizes.map(|payload| Point::exact(payload, SECOND as f64 / (payload * nanos_per_byte))).collect();
    Curve { name: "capacity of the leader's link".into(), hue: THEORY_HUE, line: Line::Theory, points }
}

fn first_setting(results: &Results) -> Option<&Setting> {
    results.points.first().map(|point| &point.cell.setting)
}

/// Marks the shortest and longest election timeout, if the leader crashes and all points have the same timeouts.
fn election_timeout_marks(results: &Results) -> Vec<Mark> {
    let crashes_leader = |cell: &&Cell| cell.faults().any(|(_, fault)| fault == Fault::CrashLeader);
    let has_common_timing =
        |cell: &&Cell| results.points.iter().all(|point| point.cell.setting.timing == cell.setting.timing);
    let Some(Cell { setting, .. }) = results.main_cell().filter(crashes_leader).filter(has_common_timing) else {
        return Vec::new();
    };

    let Timing { election: (shortest, longest), .. } = setting.timing;
    let marks = [(shortest, "shortest timeout"), (longest, "longest timeout")];
    marks.map(|(at, text)| Mark { x: at as f64 / MILLISECOND as f64, text: text.into() }).into()
}

/// Marks the crashes and restarts on a timeline.
fn fault_marks(results: &Results) -> Vec<Mark> {
    let Some(cell) = results.main_cell() else { return Vec::new() };
    let to_mark = |(at, fault): (Time, Fault)| {
        let text = match fault {
            Fault::CrashLeader | Fault::Crash(_) => fault.describe(),
            Fault::Restart | Fault::RestartOne(_) => "the node restarts".to_owned(),
            _ => return None,
        };
        Some(Mark { x: (at as f64 - cell.setting.warm_up as f64) / SECOND as f64, text })
    };
    cell.faults().filter_map(to_mark).collect()
}

/// The name suffixes of the extra figures that [`custom_figures`] can draw.
pub(crate) const EXTRA_FIGURE_SUFFIXES: [&str; 4] = ["-latency", "-gap", "-regions", "-gaps"];

/// Draws the figures for a user's overrides, most important first. After a failure that is the downtime, and with
/// several regions it is the latency.
pub(crate) fn custom_figures(name: &str, results: &Results) -> Vec<Figure> {
    let any_setting =
        |predicate: fn(&Setting) -> bool| results.points.iter().any(|point| predicate(&point.cell.setting));

    let extra_figure = |suffix: &str, title, label, statistic_name| {
        let values = || {
            results.points.iter().filter(|point| point.holds()).map(|point| point.number(&statistic(statistic_name)))
        };
        let lowest = values().fold(f64::INFINITY, f64::min);
        let is_logarithmic = values().all(|value| value > 0.0) && values().any(|high| high > 30.0 * lowest);
        let y = Axis::new(label, "ms", is_logarithmic);
        plot_against_setting(&format!("{name}{suffix}"), title, y, statistic_name, results)
    };

    let [latency_suffix, gap_suffix, regions_suffix, gaps_suffix] = EXTRA_FIGURE_SUFFIXES;

    let mut figures = vec![main_custom_figure(name, results)];
    if any_setting(|setting| setting.clients.len() > 1) {
        let title = "Mean latency across regions";
        figures.insert(0, extra_figure(latency_suffix, title, "mean latency across regions", "mean"));
        figures.extend(latency_by_region_figure(&format!("{name}{regions_suffix}"), results));
    } else {
        figures.push(extra_figure(latency_suffix, "Median latency", "median latency", "p50"));
    }

    if any_setting(|setting| setting.last_failure().is_some()) {
        figures.insert(0, extra_figure(gap_suffix, "Downtime", "longest time without a reply", "gap"));
        figures.push(downtime_per_run_figure(&format!("{name}{gaps_suffix}"), results));
    }
    figures
}

/// Returns a copy of the results in which each row of the table is a separate series.
fn one_series_per_row(results: &Results) -> Results {
    let mut rows = results.clone();
    if results.places().len() != 1 {
        for row in &mut rows.points {
            row.cell.series = results.row_name(row);
        }
    }
    rows
}

/// Draws a bar for each region and row. Returns `None` if the rows have their clients in different regions.
fn latency_by_region_figure(name: &str, results: &Results) -> Option<Figure> {
    let first = first_setting(results)?;
    let has_same_regions =
        |setting: &Setting| setting.clients == first.clients && setting.network.regions == first.network.regions;
    if !results.points.iter().all(|point| has_same_regions(&point.cell.setting)) {
        return None;
    }

    let y = Axis::new("mean latency", "ms", LINEAR);
    let mut chart = Chart::Bars(regions::latency_bars(y, &one_series_per_row(results)));
    chart.remove_theory(); // the theory doesn't account for the disks or reads that a user may have added
    let figure = Figure::new(name, "Latency by region", "Each group shows the clients in one region.", chart);
    Some(annotate(figure, results.clone(), &[Quantity::Mean]))
}

/// Draws the distribution of the downtime over each row's runs.
fn downtime_per_run_figure(name: &str, results: &Results) -> Figure {
    let x = Axis::new("longest time without a reply", "ms", LINEAR);
    let y = Axis::new("cumulative share of runs", "%", LINEAR);
    let curves = step_curves(&one_series_per_row(results), |runs| cumulative_distribution(runs, &*statistic("gap")));
    let chart = Chart::Curves(Curves { x, y, curves, marks: Vec::new() });

    let figure = Figure::new(name, "Downtime in each run", "Each step is one run.", chart);
    annotate(figure, results.clone(), &[Quantity::Gap])
}

/// Makes every throughput axis start at zero. Otherwise the slowest curve would appear to have no throughput at all.
pub(crate) fn start_throughput_axes_at_zero(figure: &mut Figure) {
    if let Chart::Curves(Curves { x, y, .. }) = &mut figure.chart {
        for axis in [x, y] {
            axis.zero = axis.unit == "ops/s";
        }
    }
}

/// Draws the throughput if the clients send requests as fast as they can, and the p99 latency otherwise.
fn main_custom_figure(name: &str, results: &Results) -> Figure {
    let is_closed_loop = results.points.iter().all(|point| point.cell.setting.workload.arrivals == Arrivals::Closed);
    let (title, y, statistic_name) = if is_closed_loop {
        ("Throughput", Axis::new("throughput", "ops/s", LINEAR), "answered")
    } else {
        ("Tail latency", Axis::new("p99 latency", "ms", LOGARITHMIC), "p99")
    };
    plot_against_setting(name, title, y, statistic_name, results)
}

/// Plots a statistic against the varied setting, as curves if the points' labels are quantities and as bars otherwise.
fn plot_against_setting(name: &str, title: &str, y: Axis, statistic_name: &str, results: &Results) -> Figure {
    let plotted = Quantity::from_statistic(statistic_name);
    let statistic: Statistic<'_> = &*statistic(statistic_name);
    let positions = results.places();
    let quantities = positions.iter().filter(|(_, label)| !label.starts_with("leader="));
    let numbers: Vec<_> = quantities.filter_map(|(_, label)| number_in_label(label)).collect();

    // Curves with two positions are drawn as bars too, but then a point that wasn't planned would look like a void one.
    let has_all_points = results.points.len() == positions.len() * results.series().len();
    let min_positions = if has_all_points { 2 } else { 3 };

    let chart = if positions.len() >= min_positions && numbers.len() == positions.len() {
        let (_, first_label) = &positions[0];
        let key = first_label.split_once('=').map_or("", |(key, _)| key);
        let (first_number, unit) = numbers[0];
        let (last_number, _) = numbers[numbers.len() - 1];
        let is_logarithmic = numbers.iter().all(|(number, _)| *number > 0.0) && last_number >= 10.0 * first_number;

        let x = Axis::new(key, unit, is_logarithmic);
        Chart::Curves(Curves { x, y, curves: results.curves(statistic), marks: Vec::new() })
    } else {
        Chart::Bars(bar_chart(results, y, statistic, &|_| None))
    };

    let figure = Figure::new(name, title, "The command below reproduces this figure.", chart);
    annotate(figure, results.clone(), &[plotted])
}

// The scales that `Axis::new` accepts.
const LINEAR: bool = false;
const LOGARITHMIC: bool = true;
