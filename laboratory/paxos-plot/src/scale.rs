//! An axis of numbers: its range, the position of each value, and the values that are written beside it.

use crate::{
    Axis,
    number::{decade, drawable, labels, scientific, short},
};

/// An axis with room for all values that it was created for.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Scale {
    from: f64,
    to: f64,
    pub(crate) log: bool,
    /// The values with a label, and their labels.
    pub(crate) ticks: Vec<(f64, String)>,
    /// Fainter lines between the ticks, which show that the steps of a logarithmic axis are not equal.
    pub(crate) between: Vec<f64>,
}

/// Where an axis begins.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Start {
    /// At zero, because the axis shows lengths. A logarithmic axis has no zero, so it begins below the lowest value.
    Zero,
    /// At zero if at most half of the axis is then empty, and otherwise near the lowest value.
    Near,
}

impl Scale {
    /// Creates an axis for `values`. It has as many ticks as possible: `fits` decides whether their labels have enough
    /// distance from each other.
    pub(crate) fn new(axis: &Axis, start: Start, values: &[f64], fits: impl Fn(&Self) -> bool) -> Self {
        let shown = |value: &&f64| drawable(**value) && (!axis.log || **value > 0.0);
        let low = values.iter().filter(shown).copied().reduce(f64::min);
        let high = values.iter().filter(shown).copied().reduce(f64::max);
        let (low, high) = low.zip(high).unwrap_or(if axis.log { (1.0, 10.0) } else { (0.0, 1.0) });
        let whole = values.iter().filter(shown).all(|value| value.fract() == 0.0);
        let linear = if axis.zero { Start::Zero } else { start };
        let of = |most| {
            if axis.log { Self::log(low, high, start, most) } else { Self::linear(low, high, linear, whole, most) }
        };
        (3..=MOST_TICKS).rev().map(of).find(|scale| fits(scale)).unwrap_or_else(|| of(2))
    }

    /// The position of a value, from 0 at the beginning of the axis to 1 at its end.
    pub(crate) fn at(&self, value: f64) -> f64 {
        let along = |value: f64| if self.log { libm::log10(value) } else { value };
        (along(value) - along(self.from)) / (along(self.to) - along(self.from))
    }

    /// Whether a value can be drawn on this axis.
    pub(crate) fn holds(&self, value: f64) -> bool {
        drawable(value) && (!self.log || value > 0.0)
    }

    /// The value at which bars begin.
    pub(crate) fn base(&self) -> f64 {
        if self.log { self.from } else { 0.0 }
    }

    fn linear(mut low: f64, mut high: f64, start: Start, whole: bool, most: usize) -> Self {
        if start == Start::Zero || low.abs() <= high.abs() / 2.0 && low > 0.0 {
            low = low.min(0.0);
        }
        if start == Start::Zero || high.abs() <= low.abs() / 2.0 && high < 0.0 {
            high = high.max(0.0);
        }
        // A single value, or values that differ only by rounding errors, get an axis that begins at zero and ends
        // beyond them.
        let size = low.abs().max(high.abs());
        if high - low <= size * 1e-9 {
            (low, high) = if size == 0.0 { (0.0, 1.0) } else { (low.min(0.0) * 1.5, high.max(0.0) * 1.5) };
        }
        // An axis of whole numbers has no fractions, because half a node would have no meaning. But an axis from 0 to 1
        // probably shows shares, so it has fractions.
        let least = if whole && high - low > 1.0 { 1.0 } else { 0.0 };
        let step = steps_from(high - low)
            .find(|step| *step >= least && (high / step).ceil() - (low / step).floor() < most as f64);
        let step = step.expect("a large step needs only two ticks");
        // The axis ends at a tick, unless most of the last step would be empty.
        let (first, last) = ((low / step + SPARE).floor() as i64, (high / step - SPARE).ceil() as i64);
        let ticks: Vec<f64> = (first..=last).map(|count| multiple(count, step)).collect();
        let named = ticks.iter().copied().zip(labels(&ticks, step)).collect();
        let (from, to) = (low.min(ticks[0]), high.max(ticks[ticks.len() - 1]));
        Self { from, to, log: false, ticks: named, between: Vec::new() }
    }

    fn log(low: f64, high: f64, start: Start, most: usize) -> Self {
        let (first, last) = (decade(low) - 1, decade(high) + 1);
        let all = |digits: &[i64]| -> Vec<f64> {
            (first..=last).flat_map(|power| digits.iter().map(move |digit| scientific(*digit, power))).collect()
        };
        // The narrowest range around the values that begins and ends with 1, 2 or 5 times a power of ten. The shortest
        // bar must be visible, and a single value must not be at the edge.
        let frame = all(&[1, 2, 5]);
        let (may_begin, may_end) = (start == Start::Near && low < high, low < high);
        let from = frame.iter().rfind(|tick| **tick < low || may_begin && **tick == low).copied();
        let from = from.expect("the first decade is below");
        let to = frame.iter().find(|tick| high < **tick || may_end && **tick == high).copied();
        let to = to.expect("the last decade is above");
        let inside =
            |ticks: Vec<f64>| -> Vec<f64> { ticks.into_iter().filter(|tick| (from..=to).contains(tick)).collect() };
        let few = |ticks: &Vec<f64>| ticks.len() <= most;
        let sparse =
            (1..).map(|every| inside(all(&[1])).into_iter().filter(|tick| decade(*tick) % every == 0).collect());
        let ticks = [inside(frame.clone()), inside(all(&[1, 3]))].into_iter().chain(sparse).find(few);
        let ticks = ticks.expect("a large distance needs only a few ticks");
        let ticks = if ticks.len() < 2 { vec![from, to] } else { ticks };
        let between = if last - first <= 7 { inside(all(&[1, 2, 3, 4, 5, 6, 7, 8, 9])) } else { Vec::new() };
        let between = between.into_iter().filter(|line| !ticks.contains(line)).collect();
        let named = ticks.into_iter().map(|tick| (tick, short(tick, 3))).collect();
        Self { from, to, log: true, ticks: named, between }
    }
}

/// 1, 2 and 5 times the powers of ten. The first values are far smaller than `span`.
fn steps_from(span: f64) -> impl Iterator<Item = f64> {
    (decade(span) - 2..).flat_map(|power| [1, 2, 5].map(|digit| scientific(digit, power)))
}

/// A multiple of a step, without the rounding errors of a multiplication.
fn multiple(count: i64, step: f64) -> f64 {
    let power = decade(step);
    scientific(count * (step / scientific(1, power)).round() as i64, power)
}

const MOST_TICKS: usize = 9;

/// If less than this part of the last step is used, the axis ends before this step does.
const SPARE: f64 = 0.2;

#[cfg(test)]
mod tests {
    use super::*;

    fn ticks(log: bool, start: Start, values: &[f64]) -> Vec<String> {
        let axis = Axis { log, ..Axis::default() };
        let scale = Scale::new(&axis, start, values, |scale| scale.ticks.len() <= 7);
        for value in values.iter().filter(|value| scale.holds(**value)) {
            assert!((-1e-9..=1.0 + 1e-9).contains(&scale.at(*value)), "{value} is not on {scale:?}");
        }
        scale.ticks.into_iter().map(|(_, label)| label).collect()
    }

    #[test]
    fn an_axis_has_the_steps_that_its_values_need() {
        use Start::{Near, Zero};
        for (log, start, values, expected) in [
            // Equal steps are one, two or five.
            (false, Near, &[3.0, 97.0][..], "0 20 40 60 80 100"),
            (false, Near, &[0.0, 1.0], "0 0.2 0.4 0.6 0.8 1.0"),
            (false, Near, &[100.0, 104.0], "100 101 102 103 104"),
            (false, Near, &[-30.0, 20.0], "-30 -20 -10 0 10 20"),
            // Lengths begin at zero.
            (false, Zero, &[100.0, 104.0], "0 20 40 60 80 100"),
            (false, Zero, &[-104.0, -100.0], "-100 -80 -60 -40 -20 0"),
            // An axis of whole numbers has no fractions.
            (false, Near, &[3.0, 5.0], "3 4 5"),
            (false, Near, &[3.5, 5.0], "3.5 4.0 4.5 5.0"),
            // Logarithmic steps are as fine as there is room.
            (true, Near, &[1.0, 100.0], "1 2 5 10 20 50 100"),
            (true, Near, &[0.3, 4000.0], "1 10 100 1k"),
            (true, Near, &[0.0, 3.0, 4.0], "2 5"),
            // An axis can have one value or none.
            (false, Near, &[4.0], "0 1 2 3 4 5 6"),
            (false, Near, &[0.0], "0 0.2 0.4 0.6 0.8 1.0"),
            (true, Zero, &[10.0], "5 10 20"),
        ] {
            assert_eq!(ticks(log, start, values).join(" "), expected, "{values:?}");
        }
        assert_eq!(ticks(true, Near, &[1e-9, 1e9]).len(), 7);
        assert_eq!(ticks(false, Near, &[f64::NAN]).len(), 6);
        assert_eq!(ticks(true, Near, &[]).len(), 4);
    }
}
