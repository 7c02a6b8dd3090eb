//! Converts a scenario's results to the JSON that `--json` prints.

use serde_json::{Map, Value, json};

use crate::{Experiment, Measured, Metric};

impl Experiment {
    /// Returns all points with their statistics, the expected results and the warnings as JSON. If `from_sending` is
    /// true, latency is measured from the moment a request was sent.
    pub fn to_json(&self, from_sending: bool) -> Value {
        let points = self.results.points.iter().map(|point| point_to_json(point, from_sending));

        json!({
            "scenario": self.scenario.name,
            "changed": self.changed(),
            "adjustments": self.adjustments(),
            "where": self.results.backend.to_string(),
            "settings": format!("{:016x}", self.fingerprint()),
            "latency": if from_sending { "from when it was sent" } else { "from when it should have been sent" },
            "setup": self.results.setup(),
            "claims": self.shown.claims,
            "warnings": self.warnings(),
            "points": points.collect::<Vec<_>>(),
        })
    }
}

/// Converts one point to JSON: its identity, whether it is valid, and its statistics with their confidence intervals.
fn point_to_json(point: &Measured, from_sending: bool) -> Value {
    let statistic_names = Metric::ALL.into_iter().map(Metric::name).chain(["p50", "p90", "p99", "mean", "gap-p99"]);
    let mut values = Map::new();
    let mut intervals = Map::new();
    for name in statistic_names {
        let Some(estimate) = point.named(name, from_sending) else {
            if point.holds() {
                values.insert(name.to_owned(), Value::Null);
            }
            continue;
        };
        values.insert(name.to_owned(), json!(estimate.value));
        if point.has_interval() {
            intervals.insert(name.to_owned(), json!([estimate.low, estimate.high]));
        }
    }

    let cell = &point.cell;
    let mut region_means = Map::new();
    for (region, mean) in point.region_latencies() {
        let mean = if from_sending { values["mean"].as_f64() } else { Some(mean) };
        region_means.insert(cell.setting.network.regions[region].clone(), json!(mean));
    }

    json!({
        "protocol": cell.contender.name,
        "series": cell.series,
        "panel": cell.panel,
        "x": cell.x,
        "label": cell.label,
        "runs": point.runs.len(),
        "counts": point.holds(),
        "why": point.why(),
        "steady": point.is_steady(),
        "regions": region_means,
        "median": values,
        "interval": intervals,
    })
}
