//! Statistics over several runs, with confidence intervals.
//!
//! An interval comes from the differences between whole runs, not between operations. The operations of one run depend
//! on each other, because one random event can delay a thousand of them.
//!
//! A percentile is computed from the operations of all runs together. The mean of the percentiles of single runs would
//! not be a percentile.

use hdrhistogram::Histogram;
use paxos_plot::Bar;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::{Metric, Run, Times, run::histogram};

/// A value with its 95 % confidence interval. If the whole experiment were repeated 100 times, about 95 of the
/// intervals would contain the true value. With few runs, the intervals of `estimate` are too short: with five runs,
/// only about 82 of them would contain it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Estimate {
    /// The value.
    pub value: f64,
    /// The lower end of the interval.
    pub low: f64,
    /// The upper end of the interval.
    pub high: f64,
}

impl Estimate {
    /// A number that is certain.
    pub(crate) const fn exactly(value: f64) -> Self {
        Self { value, low: value, high: value }
    }

    /// The product of two numbers that are not negative. Its interval assumes the worst for both, so it is a little too
    /// wide.
    pub(crate) fn times(self, other: Self) -> Self {
        Self { value: self.value * other.value, low: self.low * other.low, high: self.high * other.high }
    }

    /// The quotient, like the [product](Self::times).
    pub(crate) fn over(self, other: Self) -> Self {
        Self { value: self.value / other.value, low: self.low / other.high, high: self.high / other.low }
    }

    /// The distance to the farther end of the interval.
    pub(crate) fn margin(&self) -> f64 {
        (self.high - self.value).max(self.value - self.low)
    }

    /// The value with this many decimals. Its margin follows, if it comes from several `runs`.
    pub(crate) fn shown(&self, decimals: usize, runs: usize) -> String {
        let margin = if 1 < runs { format!(" ± {:.decimals$}", self.margin()) } else { String::new() };
        format!("{:.decimals$}{margin}", self.value)
    }

    /// A bar of this length, with its expected value.
    pub(crate) const fn bar(self, theory: Option<f64>) -> Bar {
        let Self { value, low, high } = self;
        Bar { value, low, high, theory }
    }
}

/// A number that is computed from several runs.
pub type Statistic<'a> = &'a dyn Fn(&[&Run]) -> f64;

/// The same, with its data.
pub type Number = Box<dyn Fn(&[&Run]) -> f64>;

/// Computes `statistic` for all runs. The interval comes from random samples of these runs (the percentile bootstrap of
/// Efron, 1979). With a single run, both ends of the interval are the value itself. There must be a run.
pub(crate) fn estimate(runs: &[Run], statistic: Statistic<'_>) -> Estimate {
    let value = statistic(&runs.iter().collect::<Vec<_>>());
    let mut rng = ChaCha8Rng::seed_from_u64(runs.len() as u64);
    let draw = |_| statistic(&runs.iter().map(|_| &runs[rng.random_range(0..runs.len())]).collect::<Vec<_>>());
    let draws = (100 * DRAWS / runs.len()).clamp(DRAWS / 5, DRAWS);
    let mut again: Vec<f64> = if runs.len() == 1 { vec![value] } else { (0..draws).map(draw).collect() };
    again.sort_by(f64::total_cmp);
    let part = |part: f64| again[((again.len() - 1) as f64 * part).round() as usize];
    Estimate { value, low: part(0.025).min(value), high: part(0.975).max(value) }
}

/// A percentile of the latency, in milliseconds, over the operations of all runs.
pub fn percentile(percent: f64) -> impl Fn(&[&Run]) -> f64 {
    percentile_of(percent, |run| &run.latency)
}

/// A percentile of another time, such as the time until a command is chosen. NaN if there is no such time.
pub fn percentile_of(percent: f64, times: impl Fn(&Run) -> &Histogram<u32>) -> impl Fn(&[&Run]) -> f64 {
    move |runs| {
        let all = merged(runs, &times);
        if all.is_empty() { f64::NAN } else { all.value_at_quantile(percent / 100.0) as f64 / 1_000.0 }
    }
}

/// The mean of a time in milliseconds, over the operations of all runs.
pub fn mean_of(times: impl Fn(&Run) -> &Histogram<u32>) -> impl Fn(&[&Run]) -> f64 {
    move |runs| merged(runs, &times).mean() / 1_000.0
}

/// The times of all runs together.
fn merged(runs: &[&Run], times: impl Fn(&Run) -> &Histogram<u32>) -> Histogram<u32> {
    let mut all = histogram();
    runs.iter().for_each(|run| all.add(times(run)).expect("a histogram that grows has room"));
    all
}

/// The median of a metric over the runs.
pub fn median(metric: Metric) -> impl Fn(&[&Run]) -> f64 {
    move |runs| {
        let mut numbers: Vec<f64> = runs.iter().map(|run| run.number(metric)).collect();
        numbers.sort_by(f64::total_cmp);
        let middle = numbers.len() / 2;
        if numbers.len() % 2 == 1 { numbers[middle] } else { f64::midpoint(numbers[middle - 1], numbers[middle]) }
    }
}

/// The smallest value of a metric that this percentage of the runs does not exceed.
fn over_runs(metric: Metric, percent: f64) -> impl Fn(&[&Run]) -> f64 {
    move |runs| {
        let mut numbers: Vec<f64> = runs.iter().map(|run| run.number(metric)).collect();
        numbers.sort_by(f64::total_cmp);
        numbers[((percent * numbers.len() as f64 / 100.0).ceil() as usize).clamp(1, numbers.len()) - 1]
    }
}

/// The mean of the mean latencies of the regions. So each region has the same weight, although clients near the leader
/// send more requests.
fn mean_of_regions(runs: &[&Run], times: fn(&Run) -> &[Times]) -> f64 {
    let places = runs.iter().map(|run| times(run).len()).min().unwrap_or(0);
    let means = (0..places).map(|place| mean_of(|run| &times(run)[place])(runs)).filter(|mean| 0.0 < *mean);
    let (count, sum) = means.fold((0, 0.0), |(count, sum), mean| (count + 1, sum + mean));
    sum / f64::from(count)
}

/// The number with this name:
///
/// - a metric such as `answered`: its median over the runs,
/// - a metric with a percentile, such as `gap-p99`: this percentile over the runs,
/// - a metric with `-mean`, such as `gap-mean`: its mean over the runs,
/// - a percentile of the latency such as `p99`,
/// - `committed`: the mean time of the regions until a command is chosen,
/// - or `mean`: the mean latency of the regions.
pub fn statistic(name: &str) -> Number {
    let metric = |name: &str| Metric::ALL.into_iter().find(|metric| metric.name() == name);
    let percent = |name: &str| name.strip_prefix('p')?.parse().ok();
    if let Some(metric) = name.strip_suffix("-mean").and_then(metric) {
        return Box::new(move |runs| runs.iter().map(|run| run.number(metric)).sum::<f64>() / runs.len() as f64);
    }
    let both = name.rsplit_once('-').and_then(|(first, last)| metric(first).zip(percent(last)));
    match (metric(name), both, percent(name)) {
        (Some(metric), ..) => Box::new(median(metric)),
        (_, Some((metric, percent)), _) => Box::new(over_runs(metric, percent)),
        (.., Some(percent)) => Box::new(percentile(percent)),
        _ if name == "committed" => Box::new(|runs| mean_of_regions(runs, |run| &run.places_until_chosen)),
        _ => Box::new(|runs| mean_of_regions(runs, |run| &run.places)),
    }
}

/// The number of random samples for an interval. With more than 100 runs there are fewer, because each takes longer.
const DRAWS: usize = 200;
