//! Checks a run of `paxos demo` and prints the verdict. The checks use only the client history, in which a *call* is
//! one request with its response, and the nodes' final states.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use paxos_judge::{Action, Call, End, check_appends};
use paxos_kv::{Failure, MAX_KEY, MAX_STORE, MAX_VALUE};
use paxos_process::NodeId;
use serde_json::{Value, json};

use super::super::screen::Screen;
use crate::{
    checks::{Checks, counted},
    load::LoadResults,
};

/// Everything that the demo has observed during a run.
pub(super) struct RunReport {
    /// The clients' results up to the final restart.
    pub(super) results: LoadResults,
    /// The number of keys that couldn't be read after the final restart.
    pub(super) unread_keys: u64,
    /// All client requests and responses, including the final reads.
    pub(super) history: Vec<Call>,
    pub(super) failovers: Vec<Failover>,
    pub(super) user_commands: UserCommands,
    /// The state that all nodes ended in, as its digest and the first unapplied slot. `None` if their states differ or
    /// a node didn't respond.
    pub(super) final_state: Option<(u64, u64)>,
    pub(super) elapsed: Duration,
}

/// A summary of the commands that the user supplied.
pub(super) struct UserCommands {
    pub(super) total: usize,
    /// How many of the commands were sent.
    pub(super) sent: usize,
    /// The keys that the commands use. Generated commands use different keys.
    pub(super) keys: BTreeSet<String>,
}

/// A leader that the demo killed, and the failover that followed. Times are in nanoseconds since the start of the
/// history.
pub(super) struct Failover {
    pub(super) old_leader: NodeId,
    pub(super) new_leader: NodeId,
    /// The new leader's ballot.
    pub(super) ballot: String,
    pub(super) killed_at: u64,
    /// When the demo found out about the new leader.
    pub(super) elected_at: u64,
}

/// The results of the checks, and statistics derived from the history.
pub(super) struct Verdict {
    pub(super) checks: Checks,
    /// The number of operations that were rejected for exceeding each of the store's limits.
    rejections: BTreeMap<Failure, u64>,
    /// For each failover, the longest time without an acknowledged write, if it could be measured.
    write_gaps: Vec<Option<Duration>>,
}

impl Verdict {
    /// Runs all checks on `report`.
    pub(super) fn check(report: &RunReport) -> Self {
        let write_gaps: Vec<_> =
            report.failovers.iter().map(|failover| longest_write_gap(&report.history, failover)).collect();
        let append_check = check_appends(generated_calls(report));
        let rejections = count_rejections(&report.history);
        // A failed operation is acceptable only if it exceeded one of the store's size limits.
        let unexplained_failures = report.results.failed.saturating_sub(rejections.values().sum());
        let UserCommands { total, sent, .. } = report.user_commands;
        let unread_keys = report.unread_keys;

        let state_description = match report.final_state {
            Some((digest, slots)) => {
                format!("all nodes have the same state (digest {digest:016x} after {})", counted(slots, "slot"))
            }
            None => "all nodes have the same state".into(),
        };
        let note_if_nonzero = |count: u64, description: &str| {
            if count == 0 { String::new() } else { format!(" ({count} {description})") }
        };

        let mut checks = Checks::default();
        checks.add(
            unread_keys == 0,
            format!(
                "every key could be read after all nodes had restarted{}",
                note_if_nonzero(unread_keys, "could not")
            ),
        );
        checks.add(
            append_check.wrong.is_empty(),
            format!(
                "no acknowledged write was lost or applied twice ({} checked)",
                counted(append_check.checked, "append")
            ),
        );
        checks.check_history(&report.history);
        checks.reasons.extend(append_check.wrong.into_iter().take(MAX_LISTED_APPENDS));
        checks.add(report.final_state.is_some(), state_description);
        checks.add(
            unexplained_failures == 0,
            format!(
                "every operation got a response or was reported as having an unknown outcome{}",
                note_if_nonzero(unexplained_failures, "not executed")
            ),
        );
        if total > 0 {
            checks.add(sent == total, format!("all your commands were sent ({sent} of {total})"));
        }

        Self { checks, rejections, write_gaps }
    }

    /// Prints the verdict, the reasons for any failed checks, the failover times and the totals.
    pub(super) fn show(&self, report: &RunReport, screen: &mut Screen) -> anyhow::Result<()> {
        screen.print_verdict(&self.checks, "")?;
        for (failure, count) in &self.rejections {
            screen.print_line(&format!("  The store rejected {}: {failure}", counted(*count, "command")))?;
        }
        for reason in &self.checks.reasons {
            screen.print_line(reason)?;
        }

        for (failover, gap) in report.failovers.iter().zip(&self.write_gaps) {
            let Failover { old_leader: victim, new_leader, ballot, .. } = failover;
            let pause = match gap {
                Some(gap) => format!("writes paused for {:.0} ms", gap.as_secs_f64() * 1e3),
                None => "the pause in writes could not be measured".to_owned(),
            };
            screen.print_line(&format!("  Failover from {victim} to {new_leader} (ballot {ballot}): {pause}."))?;
        }

        let results = &report.results;
        screen.print_line(&format!(
            "  Before the final restart: {} acknowledged, {} served, {} with an unknown outcome.\n  \
             Total time: {:.1} s.",
            counted(results.acknowledged_writes, "write"),
            counted(results.completed - results.acknowledged_writes, "read"),
            counted(results.unknown, "operation"),
            report.elapsed.as_secs_f64()
        ))
    }

    pub(super) fn to_json(&self, report: &RunReport) -> Value {
        let milliseconds = |time: Duration| time.as_secs_f64() * 1e3;
        let failovers = report.failovers.iter().zip(&self.write_gaps).map(|(failover, gap)| {
            json!({
                "killed": failover.old_leader.to_string(), "leader": failover.new_leader.to_string(),
                "ballot": failover.ballot, "at_seconds": failover.killed_at as f64 / 1e9,
                "without_acknowledged_write_ms": gap.map(milliseconds),
            })
        });
        let rejections =
            self.rejections.iter().map(|(failure, count)| json!({ "why": failure.to_string(), "commands": count }));
        let results = &report.results;

        json!({
            "verdict": self.checks.verdict(),
            "checks": self.checks.to_json(),
            "why": self.checks.reasons.first(),
            "fail_over_ms": self.write_gaps.iter().map(|gap| gap.map(milliseconds)).collect::<Vec<_>>(),
            "kills": failovers.collect::<Vec<_>>(),
            "acknowledged_writes": results.acknowledged_writes,
            "answered": results.completed,
            "unknown": results.unknown,
            "not_done": results.failed.saturating_sub(self.rejections.values().sum()),
            "refused": rejections.collect::<Vec<_>>(),
            "operations_per_second": results.throughput(),
            "p50_ms": milliseconds(results.percentile(50.0)),
            "p99_ms": milliseconds(results.percentile(99.0)),
            "digest": report.final_state.map(|(digest, _)| format!("{digest:016x}")),
            "applied": report.final_state.map(|(_, slot)| slot),
            "seconds": report.elapsed.as_secs_f64(),
        })
    }
}

/// Returns the calls on generated keys. The user's commands are excluded because `check_appends` requires every append
/// to be unique, and the user may append the same text twice.
fn generated_calls(report: &RunReport) -> impl Iterator<Item = &Call> {
    report.history.iter().filter(|call| !report.user_commands.keys.contains(&call.key))
}

/// Returns the longest gap between two acknowledged writes that overlaps the failover. Such a gap starts before the new
/// leader was known and ends after the old leader was killed. Returns `None` unless writes were acknowledged both
/// before and after the failover.
fn longest_write_gap(history: &[Call], failover: &Failover) -> Option<Duration> {
    let acknowledgement_time = |call: &Call| match (&call.action, call.end) {
        (Action::Get { .. }, _) | (_, End::Failed(_) | End::Unknown) => None,
        (_, End::Returned(time)) => Some(time),
    };
    let mut times: Vec<u64> = history.iter().filter_map(acknowledgement_time).collect();
    times.sort_unstable();
    if *times.first()? > failover.killed_at || *times.last()? <= failover.elected_at {
        return None;
    }

    let gaps = times.windows(2).map(|pair| (pair[0], pair[1]));
    let overlapping_gaps = gaps.filter(|&(start, end)| end > failover.killed_at && start <= failover.elected_at);
    overlapping_gaps.map(|(start, end)| Duration::from_nanos(end - start)).max()
}

/// Counts the failed operations that each of the store's limits can explain. Operations that failed for any other
/// reason aren't counted.
fn count_rejections(history: &[Call]) -> BTreeMap<Failure, u64> {
    let bytes_written = |call: &Call| match &call.action {
        Action::Get { .. } | Action::Delete { .. } => 0,
        Action::Put { value, .. } | Action::CompareAndSwap { value, .. } => value.len(),
        Action::Append { suffix, .. } => suffix.len(),
    };

    // Compute upper bounds on the size that each value, and the whole store, can have reached.
    let mut value_bounds: BTreeMap<&str, usize> = BTreeMap::new();
    let mut store_bound: usize = 0;
    let is_failed = |call: &&Call| matches!(call.end, End::Failed(_));
    for call in history.iter().filter(|call| !is_failed(call)) {
        *value_bounds.entry(&call.key).or_default() += bytes_written(call);
        store_bound += call.key.len() + bytes_written(call) + ENTRY_OVERHEAD_BYTES;
    }

    // Attribute each failed operation to the first limit that it may have exceeded.
    let mut rejections = BTreeMap::new();
    for call in history.iter().filter(is_failed) {
        let key_size = call.key.len();
        let write_size = bytes_written(call);
        let is_append = matches!(call.action, Action::Append { .. });
        let existing_size = if is_append { value_bounds.get(call.key.as_str()).copied().unwrap_or(0) } else { 0 };
        let limits = [
            (Failure::KeyTooLong, key_size > MAX_KEY),
            (Failure::ValueTooLong, existing_size + write_size > MAX_VALUE),
            (
                Failure::StoreFull,
                write_size > 0 && store_bound + key_size + write_size + ENTRY_OVERHEAD_BYTES > MAX_STORE,
            ),
        ];
        if let Some((failure, _)) = limits.into_iter().find(|(_, is_exceeded)| *is_exceeded) {
            *rejections.entry(failure).or_default() += 1;
        }
    }
    rejections
}

/// The bytes that the store counts for each entry in addition to its key and value.
const ENTRY_OVERHEAD_BYTES: usize = 16;
/// The maximum number of lost or duplicated appends that the verdict lists.
const MAX_LISTED_APPENDS: usize = 5;

#[cfg(test)]
mod tests {
    use super::*;

    fn call(key: &str, action: Action, invoked_at: u64, end: End) -> Call {
        Call { client: 1, key: key.into(), action, invoke: invoked_at, end }
    }

    /// Returns an append to the key `k`.
    fn append(suffix: &str, invoked_at: u64, end: End) -> Call {
        call("k", Action::append(suffix), invoked_at, end)
    }

    /// Returns a read of the key `k` that finds `result`.
    fn get(result: &str, invoked_at: u64) -> Call {
        call("k", Action::Get { result: Some(result.into()) }, invoked_at, End::Returned(invoked_at + 1))
    }

    /// Applies `change` to a run that passes all checks, and asserts that exactly the `expected` checks now fail.
    #[track_caller]
    fn assert_failures_after(change: impl FnOnce(&mut RunReport), expected: &[&str]) {
        checks_after(change).assert_failures(expected);
    }

    /// Returns the results of the checks after applying `change` to a run that passes them all.
    fn checks_after(change: impl FnOnce(&mut RunReport)) -> Checks {
        let user_commands = UserCommands { total: 1, sent: 1, keys: BTreeSet::from(["log".to_owned()]) };
        let history = vec![append("1;", 1, End::Returned(2)), get("1;", 10)];
        let results = LoadResults { completed: 2, acknowledged_writes: 1, ..LoadResults::default() };
        let elapsed = Duration::ZERO;
        let mut report = RunReport {
            results,
            unread_keys: 0,
            history,
            failovers: Vec::new(),
            user_commands,
            final_state: Some((7, 2)),
            elapsed,
        };

        change(&mut report);
        Verdict::check(&report).checks
    }

    #[test]
    fn a_duplicated_append_is_reported() {
        let reasons = checks_after(|report| report.history[1] = get("1;1;", 10)).reasons;
        assert!(reasons.iter().any(|line| line.contains("appears 2 times")), "{reasons:?}");
    }

    #[test]
    fn every_check_can_fail() {
        assert_failures_after(|_| {}, &[]);
        assert_failures_after(|report| report.unread_keys = 1, &["every key could be read"]);
        assert_failures_after(|report| report.final_state = None, &["the same state"]);
        assert_failures_after(|report| report.results.failed = 1, &["every operation got a response"]);
        assert_failures_after(|report| report.user_commands.sent = 0, &["all your commands were sent"]);
        assert_failures_after(
            |report| report.history[1] = get("1;1;", 10),
            &["lost or applied twice", "is linearizable"],
        );

        let never_written = Call { key: "other".into(), ..get("never written", 11) };
        assert_failures_after(|report| report.history.push(never_written), &["is linearizable"]);
    }

    #[test]
    fn user_appends_need_not_be_unique() {
        for (suffixes, value) in [(["1;", "1;"], "1;1;"), (["abc", "1;"], "abc1;")] {
            let calls =
                (20..).step_by(2).zip(suffixes).map(|(time, suffix)| append(suffix, time, End::Returned(time + 1)));
            let on_user_key = calls.chain([get(value, 30)]).map(|call| Call { key: "log".into(), ..call });
            assert_failures_after(|report| report.history.extend(on_user_key), &[]);
        }
    }

    #[test]
    fn only_store_limits_excuse_a_failed_operation() {
        let failed_put = |key_size: usize, value_size: usize| {
            call(&"k".repeat(key_size), Action::put("v".repeat(value_size)), 20, End::Failed(21))
        };
        // Asserts that the one failed call counts as the `expected` rejection. With `None`, it must fail a check.
        let assert_rejection = |calls: Vec<Call>, expected: Option<Failure>| {
            assert_eq!(count_rejections(&calls), expected.into_iter().map(|failure| (failure, 1)).collect());
            let add_failure = |report: &mut RunReport| {
                report.history.extend(calls);
                report.results.failed = 1;
            };
            assert_failures_after(
                add_failure,
                if expected.is_some() { &[] } else { &["every operation got a response"] },
            );
        };

        assert_rejection(vec![failed_put(MAX_KEY, MAX_VALUE)], None);
        assert_rejection(vec![failed_put(MAX_KEY + 1, 1)], Some(Failure::KeyTooLong));
        assert_rejection(vec![failed_put(1_000, MAX_VALUE + 1)], Some(Failure::ValueTooLong));

        let append_to_full_value = |suffix_size: usize| {
            let append = call(&"k".repeat(9), Action::append("v".repeat(suffix_size)), 22, End::Failed(23));
            vec![Call { end: End::Returned(21), ..failed_put(9, MAX_VALUE) }, append]
        };
        assert_rejection(append_to_full_value(0), None);
        assert_rejection(append_to_full_value(1), Some(Failure::ValueTooLong));
    }

    #[test]
    fn the_write_gap_is_the_longest_one_that_overlaps_the_failover() {
        // Writes are acknowledged at these times. The gap from 35 to 90 overlaps both failovers below.
        let history: Vec<_> =
            [10, 20, 35, 90, 95, 300].map(|time| append("1;", time - 1, End::Returned(time))).to_vec();
        let failover = |killed_at, elected_at| Failover {
            old_leader: NodeId(1),
            new_leader: NodeId(2),
            ballot: String::new(),
            killed_at,
            elected_at,
        };

        assert_eq!(longest_write_gap(&history, &failover(30, 80)), Some(Duration::from_nanos(55)));
        assert_eq!(
            longest_write_gap(&history, &failover(36, 85)),
            Some(Duration::from_nanos(55)),
            "it began before the kill"
        );
        assert_eq!(longest_write_gap(&[], &failover(30, 80)), None);
        assert_eq!(longest_write_gap(&history, &failover(5, 25)), None, "no write precedes the kill");
        assert_eq!(longest_write_gap(&history, &failover(92, 400)), None, "no write follows the election");
    }
}
