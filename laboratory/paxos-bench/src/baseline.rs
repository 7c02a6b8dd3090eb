//! Compares results with those of an earlier report: the difference, its interval, and a verdict.

use serde::Serialize;

use crate::{Experiment, Measured, statistics::statistic};

/// How a number differs from that of an earlier report.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Difference {
    /// The name of the number: `answered`, `p50` or `p99`.
    #[serde(skip)]
    pub name: &'static str,
    /// The earlier value.
    pub before: f64,
    /// The value now.
    pub now: f64,
    /// The difference in percent of the earlier value.
    pub percent: f64,
    /// The lower end of its 95 % confidence interval. It is not finite if there is no interval.
    pub low: f64,
    /// The upper end of this interval.
    pub high: f64,
    /// Whether the number is better or worse than before.
    #[serde(rename = "verdict")]
    pub change: Change,
}

/// Whether a number has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Change {
    /// The new value is better, and the interval does not contain zero.
    Better,
    /// The new value is worse, and the interval does not contain zero.
    Worse,
    /// The interval is narrow and contains zero, or the difference is below one percent.
    #[serde(rename = "no-change")]
    None,
    /// The reports do not show whether there is a change: there is only one run, a value is missing, or the interval is
    /// wide and contains zero.
    Unknown,
}

impl Change {
    /// The name that is printed.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Better => "better",
            Self::Worse => "worse",
            Self::None => "no change",
            Self::Unknown => "unknown: use more runs (--runs)",
        }
    }
}

/// Compares a point with the point of an earlier report that has the same settings, or else the same name. If there is
/// no such point, but the earlier report has only one point of this protocol, that point is used. The result is empty
/// if there is nothing to compare.
pub fn changes(earlier: &Experiment, now: &Measured) -> Vec<Difference> {
    let of_protocol = |other: &&Measured| other.holds() && other.cell.contender.name == now.cell.contender.name;
    let all: Vec<&Measured> = earlier.results.points.iter().filter(of_protocol).collect();
    let same = all.iter().find(|other| other.cell.setting == now.cell.setting);
    let same = same.or_else(|| {
        all.iter().find(|other| other.cell.name() == now.cell.name() && other.cell.label == now.cell.label)
    });
    let Some(before) = same.or_else(|| all.first().filter(|_| all.len() == 1)).filter(|_| now.holds()) else {
        return Vec::new();
    };
    // If the user has chosen another load, a different throughput says nothing about the program.
    let is_result = before.cell.setting.workload.arrivals == now.cell.setting.workload.arrivals;
    let names = ["answered", "p50", "p99"].into_iter().filter(|name| is_result || *name != "answered");
    names.map(|name| difference(name, before, now)).collect()
}

fn difference(name: &'static str, earlier: &Measured, now: &Measured) -> Difference {
    let (statistic, more_is_better) = (&*statistic(name), name == "answered");
    let [before, after] = [earlier, now].map(|measured| measured.number(statistic));
    let value = 100.0 * (after / before - 1.0);
    let each = |measured: &Measured| measured.runs.iter().map(|run| statistic(&[run])).collect::<Vec<_>>();
    let half = half_width(&each(earlier), &each(now)).map(|half| 100.0 * half / before);
    let (low, high) = half.map_or((f64::NEG_INFINITY, f64::INFINITY), |half| (value - half, value + half));
    let has_zero = low <= 0.0 && 0.0 <= high;
    let change = match half.filter(|_| value.is_finite()) {
        None => Change::Unknown,
        Some(half) if has_zero && UNSURE <= half => Change::Unknown,
        Some(_) if has_zero || value.abs() < LEAST => Change::None,
        Some(_) if (0.0 < value) == more_is_better => Change::Better,
        Some(_) => Change::Worse,
    };
    Difference { name, before, now: after, percent: value, low, high, change }
}

/// Half of the 95 % confidence interval of the difference of two means (Welch, 1947). `None` if one of them has a
/// single run.
fn half_width(one: &[f64], other: &[f64]) -> Option<f64> {
    let spread = |values: &[f64]| {
        let count = values.len() as f64;
        let mean = values.iter().sum::<f64>() / count;
        let variance = values.iter().map(|value| (value - mean).powi(2)).sum::<f64>() / (count - 1.0);
        (1 < values.len()).then_some((variance / count, count - 1.0))
    };
    let ((one, one_free), (other, other_free)) = (spread(one)?, spread(other)?);
    let error = one + other;
    if error == 0.0 {
        return Some(0.0); // the runs of each report are equal
    }
    let free = error.powi(2) / (one.powi(2) / one_free + other.powi(2) / other_free);
    let place = FREE.iter().rposition(|least| *least <= free).unwrap_or(0);
    Some(QUANTILES[place] * error.sqrt())
}

/// The 97.5 % quantiles of Student's t-distribution, for the degrees of freedom in `FREE`.
const QUANTILES: [f64; 12] = [12.71, 4.30, 3.18, 2.78, 2.57, 2.45, 2.31, 2.23, 2.13, 2.09, 2.04, 2.00];
/// The degrees of freedom of the quantiles, in the same order.
const FREE: [f64; 12] = [1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 15.0, 20.0, 30.0, 60.0];
/// A difference below this value, in percent, counts as no change.
const LEAST: f64 = 1.0;
/// If the interval contains zero and extends further than this to each side, in percent, it is unknown whether there is
/// a change.
const UNSURE: f64 = 5.0;
