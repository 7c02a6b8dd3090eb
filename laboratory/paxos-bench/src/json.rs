//! Converts a scenario's results to the JSON that `--json` prints.

use serde_json::{Map, Value, json};

use crate::{Experiment, Metric};

impl Experiment {
    /// Returns all points with their statistics, the expected results and the warnings as JSON. If `from_sending` is
    /// true, latency is measured from the moment a request was sent.
    pub fn to_json(&self, from_sending: bool) -> Value {
        let points = self.results.points.iter().map(|point| {
            let names = Metric::ALL.into_iter().map(Metric::name).chain(["p50", "p90", "p99", "mean", "gap-p99"]);
            let estimates: Vec<_> =
                names.filter_map(|name| Some((name.to_owned(), point.named(name, from_sending)?))).collect();
            let values: Map<_, _> =
                estimates.iter().map(|(name, estimate)| (name.clone(), json!(estimate.value))).collect();
            let intervals: Map<_, _> = estimates
                .into_iter()
                .filter(|_| point.has_interval())
                .map(|(name, estimate)| (name, json!([estimate.low, estimate.high])))
                .collect();

            let cell = &point.cell;
            let region_names = &cell.setting.network.regions;
            let region_means: Map<_, _> = point
                .region_latencies()
                .into_iter()
                .map(|(region, mean)| (region_names[region].clone(), json!(mean)))
                .collect();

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
        });

        json!({
            "scenario": self.scenario.name,
            "changed": self.changed(),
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
