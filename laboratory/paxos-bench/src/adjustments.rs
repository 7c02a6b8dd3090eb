//! Reports the changes that the benchmark has made to a run by itself, because they can affect the results.

use crate::{Experiment, Measured, window::format_time};

impl Experiment {
    /// Returns a sentence for each kind of change: fewer keys, a shorter run or a longer one.
    pub(crate) fn adjustments(&self) -> Vec<String> {
        if self.changed().is_empty() {
            return Vec::from_iter(self.note_on_longer_runs());
        }
        [self.note_on_keys(), self.note_on_shorter_runs(), self.note_on_longer_runs()].into_iter().flatten().collect()
    }

    /// Says if the number of keys was reduced so that the store fits in memory.
    fn note_on_keys(&self) -> Option<String> {
        if self.results.backend.is_real() || self.is_overridden("workload.keys") || self.is_overridden("workload") {
            return None;
        }

        let cells = self.results.points.iter().map(|point| &point.cell);
        let reduced: Vec<_> = cells.filter(|cell| cell.setting.workload.keys == cell.setting.max_keys()).collect();
        let smallest = &reduced.iter().min_by_key(|cell| cell.setting.total_keys() as u64)?.setting;

        let advice = if smallest.workload.private {
            " (use --set workload.keys=N --set workload.private=true)"
        } else if reduced.iter().any(|cell| cell.contender.orders_by_key()) {
            ", which makes conflicts more likely (use --set workload.keys=N)"
        } else {
            " (use --set workload.keys=N)"
        };
        Some(format!("To save memory, runs use as few as {} keys{advice}.", smallest.total_keys()))
    }

    fn note_on_shorter_runs(&self) -> Option<String> {
        if self.results.backend.is_real() {
            return None;
        }

        let effort = self.results.effort();
        let scenario_length = self.scenario.cells(effort).iter().map(|cell| cell.setting.length).max()?;

        if !self.is_overridden("length") {
            let rows = self.list_rows(|Measured { cell, .. }| {
                let is_shortened = cell.setting.has_shortened_length(cell.contender.protocol, scenario_length);
                is_shortened.then_some(cell.setting.length)
            })?;
            return Some(format!("To save memory and time, runs are shortened to {rows} (use --set length=TIME)."));
        }

        let rows = self.list_rows(|Measured { cell, .. }| {
            let is_shortened = cell.setting.has_shortened_warm_up(cell.contender.protocol);
            (is_shortened && !self.is_overridden("warm_up")).then_some(cell.setting.warm_up)
        })?;
        Some(format!("To save memory and time, the warm-up is shortened to {rows} (use --set warm_up=TIME)."))
    }

    fn note_on_longer_runs(&self) -> Option<String> {
        let rows = self.list_rows(|point| point.first_setting.as_ref().map(|_| point.cell.setting.length))?;
        Some(format!("Runs that turned out to be too short were repeated with a greater length: {rows}."))
    }

    /// Lists the first few rows for which `time_of` returns a time, or returns `None` if there aren't any.
    fn list_rows(&self, time_of: impl Fn(&Measured) -> Option<u64>) -> Option<String> {
        let describe = |point| Some(format!("{} for {}", format_time(time_of(point)?), self.results.row_name(point)));
        let mut rows: Vec<_> = self.results.points.iter().filter_map(describe).collect();

        if rows.len() > MAX_LISTED_ROWS {
            let omitted_count = rows.split_off(MAX_LISTED_ROWS).len();
            rows.push(format!("and {omitted_count} more"));
        }
        (!rows.is_empty()).then(|| rows.join("; "))
    }

    fn is_overridden(&self, key: &str) -> bool {
        self.results.overridden_keys().contains(&key)
    }
}

const MAX_LISTED_ROWS: usize = 6;
