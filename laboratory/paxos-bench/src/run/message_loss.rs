//! Discards the responses that arrived only because the benchmark stopped dropping messages.
//!
//! After the measurement, the benchmark repairs the links and waits for the outstanding operations. Normally these are
//! few. But if message loss had halted the cluster, their latency would only show when the links were repaired.

use crate::{Operation, Outcome, Setting};

/// Returns the outcome as it was at the end of the measurement, or `None` unless message loss had halted the cluster.
pub(super) fn cut_off_if_halted(setting: &Setting, outcome: &Outcome) -> Option<Outcome> {
    let has_loss = setting.flaws().any(|flaw| flaw.loss() > 0.0);
    if !has_loss || !is_halted(setting, outcome) {
        return None;
    }

    let (_, until) = outcome.measured;
    let mut cut_off = Outcome { given_up: until, ..outcome.clone() };
    for operation in &mut cut_off.operations {
        operation.answered.take_if(|at| *at >= until);
        operation.chosen.take_if(|at| *at >= until);
    }
    Some(cut_off)
}

/// Returns whether the cluster never recovered from its last failure, or left most of a fixed request rate unanswered.
fn is_halted(setting: &Setting, outcome: &Outcome) -> bool {
    let (from, until) = outcome.measured;
    let is_answered_since =
        |start, operation: &Operation| operation.answered.is_some_and(|at| (start..until).contains(&at));

    let stays_down = setting.expected_recovery().map(|delay| from + delay).is_some_and(|recovery| {
        recovery < until && !outcome.operations.iter().any(|operation| is_answered_since(recovery, operation))
    });

    // A closed loop has at most one late operation per client, and a longer measurement makes those negligible.
    let in_time = outcome.measured_operations().filter(|operation| is_answered_since(from, operation)).count();
    stays_down || setting.is_open_loop() && 2 * in_time < outcome.measured_operations().count()
}
