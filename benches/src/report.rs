//! Computes the values that several benchmarks print: quantiles, whether a target was met, and the machine's load.

use std::fs;

/// Returns a quantile of `values`. `fraction` ranges from 0 to 1, and 0.5 gives the median.
///
/// # Panics
///
/// If `values` is empty.
pub fn quantile(mut values: Vec<f64>, fraction: f64) -> f64 {
    values.sort_by(f64::total_cmp);
    values[((values.len() - 1) as f64 * fraction).round() as usize]
}

/// Returns the label that shows whether a target was met or missed.
pub const fn verdict(is_met: bool) -> &'static str {
    if is_met { "met" } else { "missed" }
}

/// Returns the machine's load averages, or `unknown`. Results mean little without them, because other programs may have
/// slowed the benchmark down.
pub fn load_average() -> String {
    fs::read_to_string("/proc/loadavg")
        .map(|text| text.split(' ').take(3).collect::<Vec<_>>().join(" "))
        .unwrap_or_else(|_| String::from("unknown"))
}
