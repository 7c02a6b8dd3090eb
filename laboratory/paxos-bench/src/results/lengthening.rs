//! Repeats the points whose measurement turns out to be too short. The benchmark derives a length from an estimate of
//! the latency, and a wrong estimate should neither cost the user a result nor make it imprecise.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
};

use super::{Measured, Missing, Results, length_rule::TooShort};
use crate::{
    Setting, Time,
    window::{format_time, round_up},
};

impl Results {
    /// Repeats these `seeds` and the saved ones with a longer measurement until it is long enough, and marks a point as
    /// failed if that costs too much. Simulated points with overrides are also repeated if their results are imprecise.
    ///
    /// A length that the user has set is never changed. The point then fails, and the repetitions only find a length to
    /// recommend.
    pub(super) fn check_lengths(&mut self, seeds: &Range<u64>, stop: &AtomicBool) {
        let is_overridden = |key| self.overridden_keys().contains(&key);
        let is_real = self.backend.is_real();
        let is_derived = !is_overridden("length");
        let keeps_keys = is_real || is_overridden("workload.keys") || is_overridden("workload");
        let keeps_warm_up = !is_derived || is_overridden("warm_up");
        let wants_precision = is_derived && !is_real && !self.overrides().is_empty();

        let saved_seeds = self.points.iter().flat_map(|point| point.saved_seeds.iter().copied());
        let all_seeds: BTreeSet<u64> = seeds.clone().chain(saved_seeds).collect();

        // Every repetition at least doubles the length, so the cost of the next one eventually ends the loop.
        let mut imprecise_points = Vec::new();
        let mut rejected_points = BTreeMap::new();
        let mut is_any_lengthened = true;
        while is_any_lengthened {
            self.run_cells(&|_| true, all_seeds.iter().copied(), stop, &|| {});

            // After an interruption, imprecise runs are better than none.
            for (index, imprecise) in imprecise_points.drain(..) {
                if Measured::is_unmeasured(&self.points[index]) {
                    self.points[index] = imprecise;
                }
            }

            is_any_lengthened = false;
            for (index, point) in self.points.iter_mut().enumerate().filter(|(_, point)| point.holds()) {
                match point.check_length(is_real) {
                    Ok(()) if wants_precision && !stop.load(Relaxed) => {
                        let Some(longer) = point.precise_setting() else { continue };
                        imprecise_points.push((index, point.clone()));
                        point.start_over(longer);
                    }
                    Ok(()) => continue,
                    Err(TooShort { reason, .. }) if point.cell.setting.is_counted() => {
                        let advice = "use more operations or a shorter warm_up";
                        point.missing = Some(Missing::Failed(format!("{reason}: {advice}")));
                    }
                    Err(TooShort { reason, next_length }) => {
                        if !is_derived {
                            rejected_points.entry(index).or_insert_with(|| (point.clone(), reason.clone()));
                        }
                        if let Err(obstacle) = point.lengthen(next_length, keeps_warm_up, keeps_keys, is_real) {
                            point.missing = Some(Missing::Failed(format!("{reason}: {obstacle}")));
                        }
                    }
                }
                is_any_lengthened |= point.is_unmeasured();
            }
        }

        for (index, (rejected, reason)) in rejected_points {
            let longer = &self.points[index];
            let length = format_time(longer.cell.setting.length);
            let advice = if longer.holds() {
                format!("use --set length={length}")
            } else if longer.is_unmeasured() {
                format!("try --set length={length}")
            } else if longer.cell.setting.length == rejected.cell.setting.length {
                continue; // no repetition was affordable, and the point already says so
            } else {
                format!("no run of up to {length} was valid either ({})", longer.why_in_short())
            };
            let missing = Missing::Failed(format!("{reason}: {advice}"));
            self.points[index] = Measured { missing: Some(missing), ..rejected };
        }
    }
}

impl Measured {
    /// Discards the runs and sets a greater `length`, or says why such a run isn't practical.
    fn lengthen(&mut self, length: Time, keeps_warm_up: bool, keeps_keys: bool, is_real: bool) -> Result<(), String> {
        let protocol = self.cell.contender.protocol;

        let mut longer = Setting { length, ..self.cell.setting.clone() };
        // The warm-up came from the same estimate, but a longer one could move a fault out of the measurement.
        if !keeps_warm_up && !self.has_timed_faults() {
            let growth = length as f64 / self.cell.setting.length as f64;
            longer.warm_up = round_up((growth * longer.warm_up as f64) as Time);
        }
        if !keeps_keys {
            longer = longer.with_keys_that_fit(protocol).unwrap_or(longer);
        }
        longer.check_cost(protocol, &self.all_runs(), is_real).map_err(|reason| {
            format!("try --set length={} (the run wasn't repeated with it, because {reason})", format_time(length))
        })?;

        self.start_over(longer);
        Ok(())
    }

    /// Returns the setting with a longer measurement, if the results are imprecise and precise ones are cheap.
    pub(crate) fn precise_setting(&self) -> Option<Setting> {
        let runs = self.all_runs();
        let longer = self.cell.setting.grown_if_cheap(self.growth_for_precision()?, &runs)?;

        let is_real = false;
        longer.check_cost(self.cell.contender.protocol, &runs, is_real).is_ok().then_some(longer)
    }

    fn start_over(&mut self, longer: Setting) {
        let previous = std::mem::replace(&mut self.cell.setting, longer);
        self.first_setting.get_or_insert(previous);
        self.lengthened_for = self.runs.drain(..).map(|run| run.seed).collect();
    }
}
