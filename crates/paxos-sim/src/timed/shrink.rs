//! Shrinks a failing run as a whole, by using fewer kinds of faults and a shorter fault phase.
//!
//! [`minimise_within`](crate::minimise_within) removes individual choices from a run. That doesn't work if the cluster
//! failed to recover or a client saw an incorrect result, because these failures depend on the clock and on how the run
//! ends. However, the seed also selects a list of *fault kinds*, and that list can be shortened. Removing a kind
//! changes everything after its first occurrence, so the search has to rerun the simulation to see whether it still
//! fails.

use super::{Conditions, System, Violation, agenda::nanoseconds, conditions::MILLISECOND, simulate_under};

/// Shrinks `conditions` to fewer kinds of faults and a shorter fault phase, such that the same `seed` still produces
/// the same kind of `violation`.
///
/// Every remaining kind is necessary, unless the search stopped early because `should_continue` returned false or
/// because the fault phase had become very short.
pub fn shrink<S: System>(
    system: &S,
    mut conditions: Conditions,
    seed: u64,
    violation: &Violation,
    should_continue: &mut dyn FnMut() -> bool,
) -> Conditions {
    // Returns `None` if the caller wants the search to stop.
    let mut still_fails = |conditions: &Conditions| {
        if !should_continue() {
            return None;
        }
        let run = simulate_under(system, conditions.clone(), seed, &mut ());
        Some(run.violation.is_some_and(|found| found.is_like(violation)))
    };

    loop {
        let previous = conditions.clone();

        // Try to disable each kind of fault.
        for kind in conditions.faults() {
            let mut candidate = conditions.clone();
            candidate.disable(kind);
            match still_fails(&candidate) {
                Some(true) => conditions = candidate,
                Some(false) => {}
                None => return conditions,
            }
        }

        let max_duration = nanoseconds(system.limits().faults);
        // Try half of the duration, then three quarters, then seven eighths.
        for eighths in [4, 6, 7] {
            let duration = conditions.lasting.min(max_duration) / 8 * eighths;
            // Whole milliseconds are easier to report.
            let candidate = Conditions { lasting: duration - duration % MILLISECOND, ..conditions.clone() };
            match still_fails(&candidate) {
                Some(true) => {
                    conditions = candidate;
                    break;
                }
                Some(false) => {}
                None => return conditions,
            }
        }

        if conditions == previous || conditions.lasting < MIN_FAULT_PHASE_NANOS {
            return conditions;
        }
    }
}

/// The search stops once the fault phase is shorter than this, in nanoseconds.
const MIN_FAULT_PHASE_NANOS: u64 = 10 * MILLISECOND;
