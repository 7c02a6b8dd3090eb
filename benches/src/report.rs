//! Computes the values that several benchmarks print: quantiles, whether a target was met, and the machine's load.

use std::fs;

/// Returns a quantile of `values`. `fraction` ranges from 0 to 1, and 0.5 gives the median.
///
/// # Panics
///
/// If `values` is empty.
pub fn quantile(mut values: Vec<f64>, fraction: f64) -> f64 {
    values.sort_by(f64::total_cmp);
    let last_index = values.len() - 1;
    values[(last_index as f64 * fraction).round() as usize]
}

/// Returns the label that shows whether a target was met or missed.
pub const fn verdict(is_met: bool) -> &'static str {
    if is_met { "met" } else { "missed" }
}

/// Returns the machine's load averages over 1, 5 and 15 minutes, or `unknown`. They show whether other programs may
/// have slowed the benchmark down.
pub fn load_average() -> String {
    match fs::read_to_string("/proc/loadavg") {
        Ok(text) => text.split(' ').take(3).collect::<Vec<_>>().join(" "),
        Err(_) => String::from("unknown"),
    }
}
