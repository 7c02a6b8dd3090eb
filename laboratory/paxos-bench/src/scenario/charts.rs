//! The forms of the figures.

use paxos_plot::{Axis, Bar, Bars, Chart, Curve, Curves, Figure, Line, Mark, Point, Series};
use serde::Deserialize;

use super::{Drawing, machine, notes::annotated, regions};
use crate::{
    Arrivals, Cell, Costs, Estimate, Fault, MILLISECOND, Measured, Results, Run, SECOND, Setting, Statistic, Time,
    Timing, cell::number, scope::Quantity, statistics::statistic,
};

/// The form of a figure.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Form {
    /// A line for each curve of the scenario.
    #[default]
    Curves,
    /// The same over the number of answers per second, instead of the places.
    OverThroughput,
    /// The same, with the most that the leader's network link can send.
    Limited,
    /// The same, with the time until Egalitarian Paxos commits, and the theory of its fast path.
    Paths,
    /// A bar for each point, with the prediction of the simulator or the number of the paper if there is one.
    Bars,
    /// The predictions, divided by the measured values.
    Ratios,
    /// A bar for each region.
    Regions,
    /// The share of the runs that have at most a certain value.
    Distribution,
    /// The answers in each tenth of a second of the first run.
    Timeline,
    /// The form that fits the changes of the user.
    Own,
}

/// The figure with this name, for the results of one panel.
pub(super) fn draw(
    drawing: &Drawing,
    name: &str,
    panel: &str,
    results: &Results,
    predictions: &[(&Measured, Run)],
) -> Figure {
    let (x, y) = (drawing.x.clone(), drawing.y.clone());
    let of: Statistic<'_> = &*statistic(&drawing.of);
    let paper = if results.changed().is_empty() { &drawing.paper[..] } else { &[] };
    let marks = paper.iter().flat_map(|(text, values)| values.iter().map(|x| Mark { x: *x, text: text.clone() }));
    let curves = |curves, marks| Chart::Curves(Curves { x, y: y.clone(), curves, marks });
    let chart = match drawing.chart {
        Form::Curves => curves(results.curves(of), Vec::new()),
        Form::OverThroughput => {
            let answered = statistic("answered");
            curves(results.curves_over(&|measured| measured.number(&answered), of), Vec::new())
        }
        Form::Limited => curves(results.curves(of).into_iter().chain([limit(results)]).collect(), Vec::new()),
        Form::Paths => curves(results.curves(of).into_iter().chain(regions::paths(results)).collect(), Vec::new()),
        Form::Distribution => {
            curves(steps(results, |runs| distribution(runs, of)), marks.chain(timeouts(results)).collect())
        }
        Form::Timeline => curves(steps(results, |runs| timeline(&runs[0])), faults(results)),
        Form::Bars => {
            Chart::Bars(beside_paper(bars(results, y, of, &|cell| machine::predicted(predictions, cell, of)), paper))
        }
        Form::Ratios => Chart::Bars(machine::ratios(y, predictions)),
        Form::Regions => Chart::Bars(regions::bars(y, results)),
        Form::Own => return first_own(name, results),
    };
    let figure = Figure::new(name, &drawing.title.replace("{panel}", panel), &drawing.says, chart);
    annotated(figure, drawing.drawn(results), &drawing.plotted())
}

impl Drawing {
    /// The quantities on its axes.
    fn plotted(&self) -> Vec<Quantity> {
        match self.chart {
            Form::OverThroughput => vec![Quantity::Throughput, Quantity::of(&self.of)],
            Form::Timeline => vec![Quantity::Throughput],
            Form::Ratios => vec![Quantity::Throughput, Quantity::Median],
            Form::Regions => vec![Quantity::Mean],
            _ => vec![Quantity::of(&self.of)],
        }
    }

    /// The points and runs of `results` that it draws.
    fn drawn(&self, results: &Results) -> Results {
        let mut drawn = results.clone();
        match self.chart {
            Form::Timeline => drawn.points.iter_mut().filter(|it| it.holds()).for_each(|it| it.runs.truncate(1)),
            Form::Ratios => drawn.points.retain(|point| machine::is_new(&point.cell)),
            _ => {}
        }
        drawn
    }
}

impl Results {
    /// A curve for each series, with `y` over the `x` value of each cell.
    pub fn curves(&self, y: Statistic<'_>) -> Vec<Curve> {
        self.curves_over(&|measured| measured.cell.x, y)
    }

    /// A curve for each series, with `y` over another measured value, such as the throughput.
    fn curves_over(&self, x: &dyn Fn(&Measured) -> f64, y: Statistic<'_>) -> Vec<Curve> {
        let point = |measured: &Measured| {
            let Estimate { value, low, high } = measured.estimate(y)?;
            Some(Point { x: x(measured), y: value, low, high })
        };
        let curve = |(name, hue): (String, u8)| {
            let points = self.points.iter().filter(|measured| measured.cell.series == name).filter_map(point).collect();
            Curve { points, name, hue, line: Line::Measured }
        };
        self.series().into_iter().map(curve).collect()
    }
}

/// A line with steps for each valid point, from its runs.
fn steps(results: &Results, points: impl Fn(&[Run]) -> Vec<Point>) -> Vec<Curve> {
    let curve = |Measured { cell, runs, .. }: &Measured| {
        let (name, hue) = (cell.series.clone(), cell.hue);
        Curve { name, hue, line: Line::Steps, points: points(runs) }
    };
    results.points.iter().filter(|measured| measured.holds()).map(curve).collect()
}

/// The percentage of the runs that have at most a certain value.
fn distribution(runs: &[Run], value: Statistic<'_>) -> Vec<Point> {
    let mut values: Vec<f64> = runs.iter().map(|run| value(&[run])).collect();
    values.sort_by(f64::total_cmp);
    let step = |(nth, value): (u32, &f64)| Point::exact(*value, 100.0 * f64::from(nth) / values.len() as f64);
    (0..).zip(values.first()).chain((1..).zip(&values)).map(step).collect()
}

/// The answers in each tenth of a second.
fn timeline(run: &Run) -> Vec<Point> {
    let point = |(tenth, answers): (usize, &u64)| Point::exact(tenth as f64 / 10.0, 10.0 * *answers as f64);
    run.timeline.iter().enumerate().map(point).collect()
}

/// A chart with a group of bars for each `x` value of the cells, and a colour for each series. `theory` returns the
/// expected value of a bar.
fn bars(results: &Results, y: Axis, of: Statistic<'_>, theory: &dyn Fn(&Cell) -> Option<f64>) -> Bars {
    let places = results.places();
    let series = |(name, hue): (String, u8)| {
        let at = |(x, _): &(f64, String)| {
            let measured = results.at(&name, *x)?;
            Some(measured.estimate(of)?.to_bar(theory(&measured.cell)))
        };
        Series { bars: places.iter().map(at).collect(), name, hue }
    };
    let series = results.series().into_iter().map(series).collect();
    Bars { y, groups: places.iter().map(|(_, label)| label.clone()).collect(), series }
}

/// Adds the numbers of a paper, each as a bar below ours. Its name shows its origin, also in a figure without notes.
fn beside_paper(mut bars: Bars, paper: &[(String, Vec<f64>)]) -> Bars {
    for (name, values) in paper {
        let Some(ours) = bars.series.iter().position(|series| series.name == *name) else { continue };
        let theirs = values.iter().map(|&value| Some(Bar { value, low: value, high: value, theory: None })).collect();
        bars.series.insert(ours + 1, Series { name: format!("paper: {name}"), hue: 9, bars: theirs });
    }
    bars
}

/// The most values that the leader can send per second, for large values. A copy leaves it for every other node.
fn limit(results: &Results) -> Curve {
    let usual = Setting { costs: Costs::SERVER, ..Setting::default() };
    let setting = first_setting(results).unwrap_or(&usual);
    let each = (setting.nodes.len().saturating_sub(1) as u64 * setting.costs.wire) as f64 / 1_000.0;
    let sizes = results.places().into_iter().map(|(payload, _)| payload).filter(|payload| 4_096.0 <= *payload);
    let points = sizes.map(|payload| Point::exact(payload, SECOND as f64 / (payload * each))).collect();
    Curve { name: "capacity of the leader's link".into(), hue: 9, line: Line::Theory, points }
}

fn first_setting(results: &Results) -> Option<&Setting> {
    results.points.first().map(|measured| &measured.cell.setting)
}

/// The shortest and the longest election timeout, if the leader crashes and all points have the same ones.
fn timeouts(results: &Results) -> Vec<Mark> {
    let crashes = |setting: &&Setting| setting.faults.iter().any(|(_, fault)| *fault == Fault::CrashLeader);
    let is_common =
        |first: &&Setting| results.points.iter().all(|measured| measured.cell.setting.timing == first.timing);
    let Some(setting) = first_setting(results).filter(crashes).filter(is_common) else { return Vec::new() };
    let Timing { election: (shortest, longest), .. } = setting.timing;
    let marks = [(shortest, "shortest timeout"), (longest, "longest timeout")];
    marks.map(|(at, text)| Mark { x: at as f64 / MILLISECOND as f64, text: text.into() }).into()
}

/// The crash of the leader, and its restart.
fn faults(results: &Results) -> Vec<Mark> {
    let Some(Setting { faults, warm_up, .. }) = first_setting(results) else { return Vec::new() };
    let mark = |(at, fault): &(Time, Fault)| {
        let text = match fault {
            Fault::CrashLeader => "the leader crashes",
            Fault::Restart | Fault::RestartOne(_) => "the node restarts",
            _ => return None,
        };
        Some(Mark { x: (*at as f64 - *warm_up as f64) / SECOND as f64, text: text.into() })
    };
    faults.iter().filter_map(mark).collect()
}

/// The endings of the names of the further figures of [`own`].
pub(crate) const FURTHER: [&str; 4] = ["-latency", "-gap", "-regions", "-gaps"];

/// The figures for the changes of a user, the most important one first. After a failure, the question is the outage,
/// and between places it is the latency.
pub(crate) fn own(name: &str, results: &Results) -> Vec<Figure> {
    let any = |has: fn(&Setting) -> bool| results.points.iter().any(|measured| has(&measured.cell.setting));
    let further = |ending: &str, title, label, of| {
        let values = || results.points.iter().filter(|it| it.holds()).map(|it| it.number(&statistic(of)));
        let is_wide = values().all(|it| 0.0 < it) && values().any(|one| values().any(|other| 30.0 * one < other));
        over_settings(&format!("{name}{ending}"), title, Axis::new(label, "ms", is_wide), of, results)
    };
    let [latency, gap, each_region, each_gap] = FURTHER;
    let mut figures = vec![first_own(name, results)];
    if any(|setting| 1 < setting.clients.len()) {
        figures.insert(0, further(latency, "Mean latency across regions", "mean latency across regions", "mean"));
        figures.extend(of_each_region(&format!("{name}{each_region}"), results));
    } else {
        figures.push(further(latency, "Median latency", "median latency", "p50"));
    }
    if any(|setting| setting.last_failure().is_some()) {
        figures.insert(0, further(gap, "Downtime", "longest time without a reply", "gap"));
        figures.push(of_each_outage(&format!("{name}{each_gap}"), results));
    }
    figures
}

/// The results with a curve for each row of the table.
fn by_rows(results: &Results) -> Results {
    let mut rows = results.clone();
    let has_one_place = results.places().len() == 1;
    for (nth, row) in rows.points.iter_mut().enumerate().filter(|_| !has_one_place) {
        row.cell.series = results.row_name(row);
        row.cell.hue = (nth % HUES) as u8;
    }
    rows
}

/// A bar for each region and row. `None` if the rows have their clients in different regions.
fn of_each_region(name: &str, results: &Results) -> Option<Figure> {
    let first = first_setting(results)?;
    let is_alike = |it: &Setting| it.clients == first.clients && it.network.regions == first.network.regions;
    results.points.iter().all(|measured| is_alike(&measured.cell.setting)).then(|| {
        let bars = regions::bars(Axis::new("mean latency", "ms", false), &by_rows(results));
        let mut chart = Chart::Bars(bars);
        chart.without_theory(); // it knows neither the disks nor the reads of a question
        let figure = Figure::new(name, "Latency by region", "Each group shows the clients in one region.", chart);
        annotated(figure, results.clone(), &[Quantity::Mean])
    })
}

fn of_each_outage(name: &str, results: &Results) -> Figure {
    let x = Axis::new("longest time without a reply", "ms", false);
    let y = Axis::new("cumulative share of runs", "%", false);
    let curves = steps(&by_rows(results), |runs| distribution(runs, &*statistic("gap")));
    let chart = Chart::Curves(Curves { x, y, curves, marks: Vec::new() });
    let figure = Figure::new(name, "Downtime in each run", "Each step is one run.", chart);
    annotated(figure, results.clone(), &[Quantity::Gap])
}

/// Lets each axis of throughput begin at zero. Otherwise, the slowest curve would seem to answer nothing.
pub(crate) fn starts_at_zero(figure: &mut Figure) {
    if let Chart::Curves(Curves { x, y, .. }) = &mut figure.chart {
        for axis in [x, y] {
            axis.zero = axis.unit == "ops/s";
        }
    }
}

/// The throughput if clients send requests as fast as they can, and otherwise the 99th percentile of the latency.
fn first_own(name: &str, results: &Results) -> Figure {
    let is_closed = results.points.iter().all(|measured| measured.cell.setting.workload.arrivals == Arrivals::Closed);
    let (title, y, of) = if is_closed {
        ("Throughput", Axis::new("throughput", "ops/s", false), "answered")
    } else {
        ("Tail latency", Axis::new("p99 latency", "ms", true), "p99")
    };
    over_settings(name, title, y, of, results)
}

/// Curves if the points are named by numbers, and otherwise bars.
fn over_settings(name: &str, title: &str, y: Axis, of: &str, results: &Results) -> Figure {
    let plotted = Quantity::of(of);
    let of: Statistic<'_> = &*statistic(of);
    let places = results.places();
    let numbers: Vec<_> = places.iter().filter_map(|(_, label)| number(label)).collect();
    let chart = if 1 < places.len() && numbers.len() == places.len() {
        let key = places[0].1.split_once('=').map_or("", |(key, _)| key);
        let is_wide =
            numbers.iter().all(|(number, _)| 0.0 < *number) && 10.0 * numbers[0].0 <= numbers[numbers.len() - 1].0;
        let x = Axis::new(key, numbers[0].1, is_wide);
        Chart::Curves(Curves { x, y, curves: results.curves(of), marks: Vec::new() })
    } else {
        Chart::Bars(bars(results, y, of, &|_| None))
    };
    let figure = Figure::new(name, title, "The command below reproduces this figure.", chart);
    annotated(figure, results.clone(), &[plotted])
}

/// The colours of the palette, without the grey of theoretical values.
const HUES: usize = 9;
