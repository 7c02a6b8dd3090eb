//! Detects runs that haven't reached a steady state, by comparing the latency in the two halves of the measurement.

use serde::{Deserialize, Serialize};

use crate::{MILLISECOND, Time};

/// The mean latency of the operations that were due in each half of a measurement, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Halves {
    pub(crate) first: f64,
    pub(crate) second: f64,
    /// The variance of the difference between the two means, assuming that the operations are independent.
    pub(crate) variance: f64,
}

impl Halves {
    /// Computes the means from each operation's due time and latency. Returns `None` if either half has fewer than two
    /// operations.
    pub(super) fn from_samples(samples: impl Iterator<Item = (Time, Time)> + Clone, midpoint: Time) -> Option<Self> {
        let mean_and_variance = |is_in_half: &dyn Fn(Time) -> bool| {
            let in_half = samples.clone().filter(|(due, _)| is_in_half(*due));
            let latencies: Vec<f64> = in_half.map(|(_, latency)| latency as f64 / MILLISECOND as f64).collect();

            let count = latencies.len() as f64;
            let mean = latencies.iter().sum::<f64>() / count;
            let squared_deviations: f64 = latencies.iter().map(|latency| (latency - mean) * (latency - mean)).sum();
            (count > 1.0).then(|| (mean, squared_deviations / (count - 1.0) / count))
        };

        let (first, first_variance) = mean_and_variance(&|due| due < midpoint)?;
        let (second, second_variance) = mean_and_variance(&|due| due >= midpoint)?;
        Some(Self { first, second, variance: first_variance + second_variance })
    }

    /// Describes the two means if they differ by more than 5% and by more than three standard errors.
    pub(crate) fn describe_drift(self) -> Option<String> {
        let Self { first, second, variance } = self;
        let standard_error = variance.sqrt();
        let threshold = (first.min(second) / 20.0).max(3.0 * standard_error);
        ((first - second).abs() > threshold).then(|| {
            format!("latency averaged {first:.2} ms in the first half of the run and {second:.2} ms in the second")
        })
    }
}
