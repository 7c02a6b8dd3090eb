//! Computes statistics over several runs, with confidence intervals.
//!
//! An interval is based on the variation between whole runs. The operations within a run aren't independent samples,
//! because a single random event can delay a thousand of them.
//!
//! A percentile is computed over the pooled operations of all runs, because the mean of each run's percentile wouldn't
//! be a percentile.

use hdrhistogram::Histogram;
use paxos_plot::Bar;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::{Metric, Run, Times, run::empty_histogram};

/// A value with its 95% confidence interval.
///
/// If the whole experiment were repeated 100 times, about 95 of the intervals would contain the true value. With few
/// runs, the computed intervals are too narrow: with five runs, only about 82 of them would contain it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Estimate {
    /// The estimated value.
    pub value: f64,
    /// The lower bound of the interval.
    pub low: f64,
    /// The upper bound of the interval.
    pub high: f64,
}

impl Estimate {
    /// Returns an estimate with no uncertainty.
    pub(crate) const fn exactly(value: f64) -> Self {
        Self { value, low: value, high: value }
    }

    /// Multiplies two non-negative estimates. The interval assumes the worst case for both, so it is slightly too wide.
    pub(crate) fn multiplied_by(self, other: Self) -> Self {
        Self { value: self.value * other.value, low: self.low * other.low, high: self.high * other.high }
    }

    /// Divides two estimates, making the same assumptions as [`multiplied_by`](Self::multiplied_by).
    pub(crate) fn divided_by(self, other: Self) -> Self {
        Self { value: self.value / other.value, low: self.low / other.high, high: self.high / other.low }
    }

    /// Returns the distance from the value to the farther bound of the interval.
    pub(crate) fn margin(&self) -> f64 {
        (self.high - self.value).max(self.value - self.low)
    }

    /// Formats the value with `decimals` decimal places, followed by its margin if it is based on more than one run.
    pub(crate) fn format(&self, decimals: usize, run_count: usize) -> String {
        if self.value.is_nan() {
            return "unknown".to_owned();
        }

        let margin = if run_count > 1 { format!(" ± {:.decimals$}", self.margin()) } else { String::new() };
        format!("{:.decimals$}{margin}", self.value)
    }

    /// Converts the estimate to a bar for a chart. `theory` is the theoretically expected value.
    pub(crate) const fn to_bar(self, theory: Option<f64>) -> Bar {
        let Self { value, low, high } = self;
        Bar { value, low, high, theory }
    }
}

/// A function that computes one number from several runs.
pub type Statistic<'a> = &'a dyn Fn(&[&Run]) -> f64;

/// An owned [`Statistic`].
pub type Number = Box<dyn Fn(&[&Run]) -> f64>;

/// Computes `statistic` over `runs`, which must not be empty. The confidence interval comes from resampling the runs
/// (the percentile bootstrap; Efron, 1979). With a single run, both bounds equal the value.
pub(crate) fn estimate(runs: &[Run], statistic: Statistic<'_>) -> Estimate {
    let value = statistic(&runs.iter().collect::<Vec<_>>());

    let mut rng = ChaCha8Rng::seed_from_u64(runs.len() as u64);
    let resample = |_| {
        let sampled_runs: Vec<_> = runs.iter().map(|_| &runs[rng.random_range(0..runs.len())]).collect();
        statistic(&sampled_runs)
    };
    let resample_count = (100 * MAX_RESAMPLES / runs.len()).clamp(MAX_RESAMPLES / 5, MAX_RESAMPLES);
    let mut resampled: Vec<f64> =
        if runs.len() == 1 { vec![value] } else { (0..resample_count).map(resample).collect() };
    resampled.sort_by(f64::total_cmp);

    let quantile = |fraction: f64| resampled[((resampled.len() - 1) as f64 * fraction).round() as usize];
    Estimate { value, low: quantile(0.025).min(value), high: quantile(0.975).max(value) }
}

/// Returns a statistic that computes a latency percentile in milliseconds, over the operations of all runs. Unlike
/// [`statistic`], it counts an operation without a response up to the time when the benchmark stopped waiting.
pub fn percentile(percent: f64) -> impl Fn(&[&Run]) -> f64 {
    move |runs| percentile_ms(&Times::pool(runs.iter().map(|run| &run.latency)), percent)
}

/// Like [`percentile`], but for the histogram that `times` selects, such as the time until a command is chosen. The
/// result is NaN if that histogram is empty in every run.
pub fn percentile_of(percent: f64, times: impl Fn(&Run) -> &Histogram<u32>) -> impl Fn(&[&Run]) -> f64 {
    move |runs| percentile_ms(&merge_histograms(runs, &times), percent)
}

fn percentile_ms(times: &Histogram<u32>, percent: f64) -> f64 {
    if times.is_empty() { f64::NAN } else { times.value_at_quantile(percent / 100.0) as f64 / MICROS_PER_MILLI }
}

/// Returns a statistic that computes the mean of the histogram that `times` selects, in milliseconds, over the
/// operations of all runs.
pub fn mean_of(times: impl Fn(&Run) -> &Histogram<u32>) -> impl Fn(&[&Run]) -> f64 {
    move |runs| merge_histograms(runs, &times).mean() / MICROS_PER_MILLI
}

fn merge_histograms(runs: &[&Run], times: impl Fn(&Run) -> &Histogram<u32>) -> Histogram<u32> {
    let mut pooled = empty_histogram();
    for run in runs {
        pooled.add(times(run)).expect("a histogram that grows has room");
    }
    pooled
}

/// Returns a statistic that computes the median of a metric over the runs.
pub fn median(metric: Metric) -> impl Fn(&[&Run]) -> f64 {
    move |runs| {
        let mut values: Vec<f64> = runs.iter().map(|run| run.number(metric)).collect();
        values.sort_by(f64::total_cmp);
        let middle = values.len() / 2;
        if values.len() % 2 == 1 { values[middle] } else { f64::midpoint(values[middle - 1], values[middle]) }
    }
}

/// Returns a statistic that computes a nearest-rank percentile of a metric: the smallest value that at least `percent`
/// percent of the runs don't exceed.
fn percentile_over_runs(metric: Metric, percent: f64) -> impl Fn(&[&Run]) -> f64 {
    move |runs| {
        let mut values: Vec<f64> = runs.iter().map(|run| run.number(metric)).collect();
        values.sort_by(f64::total_cmp);
        let rank = (percent * values.len() as f64 / 100.0).ceil() as usize;
        values[rank.clamp(1, values.len()) - 1]
    }
}

/// Averages the regions' mean latencies. This gives every region the same weight, even though clients near the leader
/// send more requests.
fn mean_of_regions(runs: &[&Run], times: fn(&Run) -> &[Times]) -> f64 {
    let region_count = runs.iter().map(|run| times(run).len()).min().unwrap_or(0);
    let mean_in = |region: usize| Times::pooled_mean(runs.iter().map(|run| &times(run)[region])) / MICROS_PER_MILLI;
    let means = (0..region_count).map(mean_in).filter(|mean| *mean > 0.0);
    let (count, sum) = means.fold((0, 0.0), |(count, sum), mean| (count + 1, sum + mean));
    sum / f64::from(count)
}

/// Returns the statistic with this name. The name is one of:
///
/// - a metric, such as `answered`, for its median over the runs;
/// - a metric and a percentile, such as `gap-p99`, for that percentile over the runs;
/// - a metric and `-mean`, such as `gap-mean`, for its mean over the runs;
/// - a percentile, such as `p99`, for that percentile of the latency;
/// - `committed`, for the mean time until a command is chosen, averaged over the regions;
/// - `mean`, or any unrecognised name, for the mean latency, averaged over the regions.
///
/// A latency is NaN if any operation got no response, because it would only show when the benchmark stopped waiting.
pub fn statistic(name: &str) -> Number {
    let parse_metric = |name: &str| Metric::ALL.into_iter().find(|metric| metric.name() == name);
    let parse_percent = |name: &str| name.strip_prefix('p')?.parse().ok();
    if let Some(metric) = name.strip_suffix("-mean").and_then(parse_metric) {
        return Box::new(move |runs| runs.iter().map(|run| run.number(metric)).sum::<f64>() / runs.len() as f64);
    }

    let metric_and_percent =
        name.rsplit_once('-').and_then(|(prefix, suffix)| parse_metric(prefix).zip(parse_percent(suffix)));
    match (parse_metric(name), metric_and_percent, parse_percent(name)) {
        (Some(metric), ..) => Box::new(median(metric)),
        (_, Some((metric, percent)), _) => Box::new(percentile_over_runs(metric, percent)),
        (.., Some(percent)) => if_latency_is_known(None, percentile(percent)),
        _ if name == "committed" => {
            if_latency_is_known(None, |runs| mean_of_regions(runs, |run| &run.places_until_chosen))
        }
        _ => if_latency_is_known(None, |runs| mean_of_regions(runs, |run| &run.places)),
    }
}

/// Returns the statistic for the mean latency in one region, which is NaN under the same condition as in [`statistic`].
pub(crate) fn mean_in_region(index: usize) -> Number {
    if_latency_is_known(Some(index), mean_of(move |run| &run.places[index]))
}

fn if_latency_is_known(region: Option<usize>, latency: impl Fn(&[&Run]) -> f64 + 'static) -> Number {
    Box::new(move |runs| {
        let is_known = runs.iter().all(|run| run.known_latency(region).is_some());
        if is_known { latency(runs) } else { f64::NAN }
    })
}

/// The number of bootstrap samples for an interval. Fewer are used above 100 runs, because each sample takes longer.
const MAX_RESAMPLES: usize = 200;
const MICROS_PER_MILLI: f64 = 1_000.0;
