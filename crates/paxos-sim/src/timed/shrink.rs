//! Shrinks a failing simulation as a whole, by using fewer kinds of faults and a shorter *fault phase*, the first part
//! of the run, in which faults are injected.
//!
//! [`minimise_within`](crate::minimise_within) removes individual events from a run. That doesn't work if the cluster
//! failed to recover or a client saw an incorrect result, because these failures depend on the clock and on how the run
//! ends. However, the seed also selects a list of *fault kinds*, and that list can be shortened. Removing a kind
//! changes everything after its first occurrence, so the search has to rerun the simulation to see whether it still
//! fails.

use super::{Conditions, System, Violation, conditions::MILLISECOND, event_queue::nanoseconds, simulate_under};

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
    let mut rerun = |conditions: &Conditions| {
        if !should_continue() {
            return Outcome::Cancelled;
        }
        let run = simulate_under(system, conditions.clone(), seed, &mut ());
        if run.violation.is_some_and(|found| found.is_like(violation)) {
            Outcome::Reproduced
        } else {
            Outcome::NotReproduced
        }
    };

    loop {
        let previous = conditions.clone();

        // Try to disable each kind of fault.
        for kind in conditions.faults() {
            let mut candidate = conditions.clone();
            candidate.disable(kind);
            match rerun(&candidate) {
                Outcome::Reproduced => conditions = candidate,
                Outcome::NotReproduced => {}
                Outcome::Cancelled => return conditions,
            }
        }

        let max_duration = nanoseconds(system.limits().faults);
        // Try to shorten the fault phase to half of its duration, then three quarters, then seven eighths.
        for eighths in [4, 6, 7] {
            let duration = conditions.lasting.min(max_duration) / 8 * eighths;
            // Whole milliseconds are easier to report.
            let candidate = Conditions { lasting: duration - duration % MILLISECOND, ..conditions.clone() };
            match rerun(&candidate) {
                Outcome::Reproduced => {
                    conditions = candidate;
                    break;
                }
                Outcome::NotReproduced => {}
                Outcome::Cancelled => return conditions,
            }
        }

        if conditions == previous || conditions.lasting < MIN_FAULT_PHASE_NANOS {
            return conditions;
        }
    }
}

/// The result of rerunning the simulation under simpler conditions.
enum Outcome {
    /// The run ended with the same kind of violation.
    Reproduced,
    NotReproduced,
    /// The caller has stopped the search, so nothing was run.
    Cancelled,
}

/// The search stops once the fault phase is shorter than this, in nanoseconds.
const MIN_FAULT_PHASE_NANOS: u64 = 10 * MILLISECOND;
