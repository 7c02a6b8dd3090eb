//! Chooses the range and the ticks of a linear or logarithmic axis, and maps values to positions along it.

use crate::{
    Axis,
    number::{decimal_exponent, format_compact, format_ticks, from_scientific, is_drawable},
};

/// The range and ticks of an axis. The range includes every drawable value that the scale was created for.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Scale {
    min: f64,
    max: f64,
    pub(crate) log: bool,
    /// The value and label of each tick, in increasing order.
    pub(crate) ticks: Vec<(f64, String)>,
    /// The values of the faint, unlabelled grid lines that show the uneven spacing of a logarithmic axis.
    pub(crate) minor_ticks: Vec<f64>,
}

/// Where an axis starts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Start {
    /// At zero, as the lengths of bars require. A logarithmic axis has no zero, so it starts below the lowest value.
    Zero,
    /// Near the lowest value, or at zero if that leaves at most half of the axis empty.
    NearData,
}

impl Scale {
    /// Creates a scale for `values` with as many ticks as possible. `labels_fit` decides whether a candidate's labels
    /// are far enough apart.
    pub(crate) fn new(axis: &Axis, start: Start, values: &[f64], labels_fit: impl Fn(&Self) -> bool) -> Self {
        let can_show = |value: &&f64| is_drawable(**value) && (!axis.log || **value > 0.0);
        let low = values.iter().filter(can_show).copied().reduce(f64::min);
        let high = values.iter().filter(can_show).copied().reduce(f64::max);
        let default_range = if axis.log { (1.0, 10.0) } else { (0.0, 1.0) };
        let (low, high) = low.zip(high).unwrap_or(default_range);

        let all_integers = values.iter().filter(can_show).all(|value| value.fract() == 0.0);
        let linear_start = if axis.zero { Start::Zero } else { start };
        let candidate = |max_ticks| {
            if axis.log {
                Self::logarithmic(low, high, start, max_ticks)
            } else {
                Self::linear(low, high, linear_start, all_integers, max_ticks)
            }
        };

        let mut densest_first = (3..=MAX_TICKS).rev().map(candidate);
        densest_first.find(|scale| labels_fit(scale)).unwrap_or_else(|| candidate(2))
    }

    /// Returns the position of `value` along the axis, from 0 at its start to 1 at its end.
    pub(crate) fn normalise(&self, value: f64) -> f64 {
        let transform = |value: f64| if self.log { libm::log10(value) } else { value };
        (transform(value) - transform(self.min)) / (transform(self.max) - transform(self.min))
    }

    /// Returns whether this kind of axis can represent `value`. It doesn't check that the value is in range.
    pub(crate) fn can_show(&self, value: f64) -> bool {
        is_drawable(value) && (!self.log || value > 0.0)
    }

    /// Returns the value at which bars start.
    pub(crate) fn bar_origin(&self) -> f64 {
        if self.log { self.min } else { 0.0 }
    }

    /// Creates a linear scale whose ticks are 1, 2 or 5 times a power of ten apart.
    fn linear(mut low: f64, mut high: f64, start: Start, all_integers: bool, max_ticks: usize) -> Self {
        // Extend the range to zero if `start` calls for it.
        if start == Start::Zero || (low > 0.0 && low.abs() <= high.abs() / 2.0) {
            low = low.min(0.0);
        }
        if start == Start::Zero || (high < 0.0 && high.abs() <= low.abs() / 2.0) {
            high = high.max(0.0);
        }

        // If the values are equal apart from rounding errors, the axis runs from zero to some way beyond them.
        let magnitude = low.abs().max(high.abs());
        if high - low <= magnitude * 1e-9 {
            (low, high) = if magnitude == 0.0 { (0.0, 1.0) } else { (low.min(0.0) * 1.5, high.max(0.0) * 1.5) };
        } else if high - low < magnitude * MIN_RELATIVE_SPAN {
            // A narrower axis would make a negligible difference look like a trend.
            let padding = (magnitude * MIN_RELATIVE_SPAN - (high - low)) / 2.0;
            (low, high) = (low - padding, high + padding);
        }

        // Integer data gets integer ticks, because half a node would be meaningless. The exception is an axis from 0 to
        // 1, which probably shows proportions.
        let min_step = if all_integers && high - low > 1.0 { 1.0 } else { 0.0 };
        let steps_needed = |step: f64| (high / step).ceil() - (low / step).floor();
        let step = candidate_steps(high - low)
            .find(|step| *step >= min_step && steps_needed(*step) < max_ticks as f64)
            .expect("a large step needs only two ticks");

        // Each end of the axis is at a tick, unless most of the outermost step would then be empty.
        let first_index = (low / step + MAX_OVERHANG).floor() as i64;
        let last_index = (high / step - MAX_OVERHANG).ceil() as i64;
        let tick_values: Vec<f64> = (first_index..=last_index).map(|index| exact_multiple(index, step)).collect();

        Self {
            min: low.min(tick_values[0]),
            max: high.max(tick_values[tick_values.len() - 1]),
            log: false,
            ticks: tick_values.iter().copied().zip(format_ticks(&tick_values, step)).collect(),
            minor_ticks: Vec::new(),
        }
    }

    /// Creates a logarithmic scale over the narrowest suitable range whose ends are 1, 2 or 5 times a power of ten.
    fn logarithmic(low: f64, high: f64, start: Start, max_ticks: usize) -> Self {
        let first_exponent = decimal_exponent(low) - 1;
        let last_exponent = decimal_exponent(high) + 1;
        let in_each_decade = |digits: &[i64]| -> Vec<f64> {
            (first_exponent..=last_exponent)
                .flat_map(|exponent| digits.iter().map(move |digit| from_scientific(*digit, exponent)))
                .collect()
        };

        // Choose the range. The shortest bar must remain visible, and a single value must not lie on the edge.
        let round_values = in_each_decade(&[1, 2, 5]);
        let may_start_at_low = start == Start::NearData && low < high;
        let may_end_at_high = low < high;
        let is_valid_min = |value: f64| value < low || (may_start_at_low && value == low);
        let is_valid_max = |value: f64| value > high || (may_end_at_high && value == high);
        let min = *round_values.iter().rfind(|value| is_valid_min(**value)).expect("the first decade is below");
        let max = *round_values.iter().find(|value| is_valid_max(**value)).expect("the last decade is above");

        let in_range =
            |values: Vec<f64>| -> Vec<f64> { values.into_iter().filter(|value| (min..=max).contains(value)).collect() };

        // Use the densest ticks that fit: 1, 2 and 5 in each decade, then 1 and 3, and then every nth power of ten.
        let dense_choices = [in_range(round_values.clone()), in_range(in_each_decade(&[1, 3]))];
        let sparse_choices = (1..).map(|stride| {
            in_range(in_each_decade(&[1])).into_iter().filter(|tick| decimal_exponent(*tick) % stride == 0).collect()
        });
        let tick_values = dense_choices.into_iter().chain(sparse_choices).find(|ticks| ticks.len() <= max_ticks);
        let tick_values = tick_values.expect("a large distance needs only a few ticks");
        let tick_values = if tick_values.len() < 2 { vec![min, max] } else { tick_values };

        let mut minor_ticks = Vec::new();
        if last_exponent - first_exponent <= MAX_DECADES_WITH_MINOR_TICKS {
            minor_ticks = in_range(in_each_decade(&[1, 2, 3, 4, 5, 6, 7, 8, 9]));
            minor_ticks.retain(|value| !tick_values.contains(value));
        }

        let ticks = tick_values.into_iter().map(|value| (value, format_compact(value, 3))).collect();
        Self { min, max, log: true, ticks, minor_ticks }
    }
}

/// Returns 1, 2 and 5 times each power of ten in increasing order, starting far below `span`.
fn candidate_steps(span: f64) -> impl Iterator<Item = f64> {
    (decimal_exponent(span) - 2..).flat_map(|exponent| [1, 2, 5].map(|digit| from_scientific(digit, exponent)))
}

/// Returns `count * step` without the rounding error of a floating-point multiplication.
fn exact_multiple(count: i64, step: f64) -> f64 {
    let exponent = decimal_exponent(step);
    let leading_digit = (step / from_scientific(1, exponent)).round() as i64;
    from_scientific(count * leading_digit, exponent)
}

const MAX_TICKS: usize = 9;

/// A linear axis spans at least this fraction of its largest value.
const MIN_RELATIVE_SPAN: f64 = 0.2;

/// The largest span of exponents, including one spare at each end, for which a logarithmic axis has minor ticks.
const MAX_DECADES_WITH_MINOR_TICKS: i32 = 7;

/// How far the data may extend beyond the outermost tick, as a fraction of a step, before the axis gets another tick.
const MAX_OVERHANG: f64 = 0.2;

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates a scale with at most seven ticks, checks that it includes all drawable values, and returns its labels.
    fn tick_labels(log: bool, start: Start, values: &[f64]) -> Vec<String> {
        let axis = Axis { log, ..Axis::default() };
        let scale = Scale::new(&axis, start, values, |scale| scale.ticks.len() <= 7);
        for value in values.iter().filter(|value| scale.can_show(**value)) {
            assert!((-1e-9..=1.0 + 1e-9).contains(&scale.normalise(*value)), "{value} is not on {scale:?}");
        }
        scale.ticks.into_iter().map(|(_, label)| label).collect()
    }

    #[test]
    fn ticks_suit_the_range_of_the_values() {
        use Start::{NearData, Zero};
        for (is_log, start, values, expected) in [
            // Linear steps are 1, 2 or 5 times a power of ten.
            (false, NearData, &[3.0, 97.0][..], "0 20 40 60 80 100"),
            (false, NearData, &[0.0, 1.0], "0 0.2 0.4 0.6 0.8 1.0"),
            (false, NearData, &[100.0, 130.0], "100 105 110 115 120 125 130"),
            // Values that hardly differ don't fill the axis.
            (false, NearData, &[1000.6, 1000.95], "900 950 1000 1050 1100"),
            (false, NearData, &[-30.0, 20.0], "-30 -20 -10 0 10 20"),
            // An axis for bars includes zero.
            (false, Zero, &[100.0, 104.0], "0 20 40 60 80 100"),
            (false, Zero, &[-104.0, -100.0], "-100 -80 -60 -40 -20 0"),
            // Integer data gets integer ticks.
            (false, NearData, &[3.0, 5.0], "3 4 5"),
            (false, NearData, &[3.5, 5.0], "3.5 4.0 4.5 5.0"),
            // Logarithmic ticks are as dense as the limit allows.
            (true, NearData, &[1.0, 100.0], "1 2 5 10 20 50 100"),
            (true, NearData, &[0.3, 4000.0], "1 10 100 1k"),
            (true, NearData, &[0.0, 3.0, 4.0], "2 5"),
            // A single value still gets a range.
            (false, NearData, &[4.0], "0 1 2 3 4 5 6"),
            (false, NearData, &[0.0], "0 0.2 0.4 0.6 0.8 1.0"),
            (true, Zero, &[10.0], "5 10 20"),
        ] {
            assert_eq!(tick_labels(is_log, start, values).join(" "), expected, "{values:?}");
        }

        // Very wide ranges and missing data also get ticks.
        assert_eq!(tick_labels(true, NearData, &[1e-9, 1e9]).len(), 7);
        assert_eq!(tick_labels(false, NearData, &[f64::NAN]).len(), 6);
        assert_eq!(tick_labels(true, NearData, &[]).len(), 4);
    }
}
