//! Decides whether a run passed by checking the client history, the nodes' final states and how their processes exited.
//! It also formats the result as text or JSON.

use std::{ops::Range, time::Duration};

use paxos_judge::{Action, Call, End, check_appends};
use paxos_quick::{
    checks::{Checks, counted},
    load::LoadResults,
    output::UNDECIDED,
};
use serde_json::{Value, json};

use crate::{labels::counter_label, nemesis::Observations, witness::DirectReads};

/// Everything that is known about a finished run.
pub struct Facts {
    /// The clients' results. Their history includes the final reads.
    pub load_results: LoadResults,
    /// The results of the reads that were sent directly to each node. These aren't part of the history.
    pub direct_reads: DirectReads,
    /// The number of keys that couldn't be read at the end.
    pub unreadable_keys: u64,
    /// The final state that all nodes share, as `(digest, first unapplied slot)`. It is `None` if their states differ
    /// or a node didn't respond.
    pub common_state: Option<(u64, u64)>,
    /// Whether the protocol guarantees that all nodes reach the same state.
    pub must_converge: bool,
    /// The period during which faults were injected, in nanoseconds since the start of the history.
    pub fault_period: Range<u64>,
    /// The time from all nodes being ready again until a write was acknowledged, or `None` if none was.
    pub recovery_time: Option<Duration>,
    /// The injected faults, the violations and the other events.
    pub observations: Observations,
    /// The result of replaying the nodes' recordings, as a summary or an error message. It is `None` if the run wasn't
    /// recorded.
    pub replay_result: Option<Result<String, String>>,
    /// Whether the user stopped fault injection early.
    pub interrupted: bool,
    /// The total duration of the run.
    pub elapsed: Duration,
}

/// The results of all checks.
pub struct Verdict {
    checks: Checks,
}

impl Verdict {
    /// Runs all checks on `facts`. `max_memory_bytes` is the limit for each node.
    pub fn new(facts: &Facts, max_memory_bytes: u64) -> Self {
        let Observations { violations, peak_memory, corrupted_logs, rejected_logs, .. } = &facts.observations;
        let mut checks = Checks::default();

        checks.check_history(&facts.load_results.history);
        checks.reasons.extend(violations.iter().cloned());

        let appends = check_appends(&facts.load_results.history);
        let checked_count = appends.checked;
        let incorrect_count = appends.wrong.len();
        checks.add(
            incorrect_count == 0,
            format!(
                "no acknowledged append was lost or applied twice ({checked_count} checked, {incorrect_count} wrong)"
            ),
        );

        let DirectReads { served, stale } = &facts.direct_reads;
        if *served > 0 {
            // Leave room in the printed list for the other reasons.
            checks.reasons.extend(stale.iter().take(MAX_PRINTED_REASONS / 4).cloned());
            let text =
                format!("no node served a stale value to a direct read ({served} checked, {} stale)", stale.len());
            checks.add(stale.is_empty(), text);
        }

        checks.add(
            facts.unreadable_keys == 0,
            format!("every key could be read at the end ({} unreadable)", facts.unreadable_keys),
        );

        let problems = counted(violations.len(), "problem");
        checks.add(
            violations.is_empty(),
            format!("no node panicked, exited unexpectedly or otherwise misbehaved ({problems})"),
        );

        let recovery_text =
            facts.recovery_time.map_or("none was".to_owned(), |time| format!("took {} ms", time.as_millis()));
        checks.add(
            facts.recovery_time.is_some_and(|time| time <= MAX_RECOVERY_DELAY),
            format!(
                "a write was acknowledged within {} s once all nodes were running again ({recovery_text})",
                MAX_RECOVERY_DELAY.as_secs()
            ),
        );

        if facts.must_converge {
            let state_text = match facts.common_state {
                Some((digest, slot)) => format!(" (digest {digest:016x} at slot {slot})"),
                None => String::new(),
            };
            checks.add(facts.common_state.is_some(), format!("all nodes have the same state{state_text}"));
        }

        if *corrupted_logs > 0 {
            let text = format!(
                "every corrupted log was rejected with its file name and offset ({rejected_logs} of {corrupted_logs})"
            );
            checks.add(rejected_logs == corrupted_logs, text);
        }

        if let Some(replay_result) = &facts.replay_result {
            let check_name = "the nodes' recorded runs can be replayed, and all invariants hold";
            let text = match replay_result {
                Ok(summary) => format!("{check_name} ({summary})"),
                Err(error) => {
                    checks.reasons.push(error.clone());
                    check_name.to_owned()
                }
            };
            checks.add(replay_result.is_ok(), text);
        }

        // Without `/proc`, memory use is unknown and this check is skipped.
        if let Some(peak_bytes) = peak_memory.values().max() {
            let limit_mib = max_memory_bytes >> 20;
            let peak_mib = peak_bytes >> 20;
            let text = format!("no node used more than {limit_mib} MiB of memory (peak: {peak_mib} MiB)");
            checks.add(*peak_bytes <= max_memory_bytes, text);
        }

        Self { checks }
    }

    /// Keeps the run from passing if no fault was injected. A fault can be skipped because the cluster isn't ready for
    /// it, or because the run is interrupted.
    pub fn require_a_fault(&mut self, facts: &Facts) {
        let is_fault = |(counter_name, count): (&&str, &u64)| *count > 0 && !NON_FAULT_COUNTERS.contains(counter_name);
        if !facts.observations.counts.iter().any(is_fault) {
            self.checks.add_untested("the cluster tolerates the requested faults (undecided: none was injected)");
        }
    }

    /// Returns the exit code: 0 if all checks passed, 1 if any failed, or otherwise 3.
    pub fn exit_code(&self) -> u8 {
        self.checks.exit_code()
    }

    /// Formats the verdict and the run's statistics as lines of text.
    pub fn lines(&self, facts: &Facts) -> Vec<String> {
        let meaning = match self.exit_code() {
            0 => "all checks passed",
            UNDECIDED => "no check failed, but one was inconclusive",
            _ => "at least one check failed",
        };
        let mut lines = vec![format!("Verdict: {} ({meaning})", self.checks.verdict())];
        lines.extend(self.checks.lines());
        lines.extend(self.checks.reasons.iter().take(MAX_PRINTED_REASONS).map(|reason| format!("       {reason}")));

        let format_count = |(counter_name, count): (&&str, &u64)| format!("{} ({count})", counter_label(counter_name));
        let mut counts: Vec<String> = facts.observations.counts.iter().map(format_count).collect();
        counts.sort_unstable();
        lines.push(format!("  Faults and events: {}", counts.join(", ")));

        let LoadResults { acknowledged_writes, completed, unknown, failed, history, .. } = &facts.load_results;
        let reads = completed - acknowledged_writes;
        lines.push(format!(
            "  {} acknowledged, {} served, {} with an unknown outcome, {failed} not executed",
            counted(acknowledged_writes, "write"),
            counted(reads, "read"),
            counted(unknown, "operation")
        ));

        let (total_gap, longest_gap) = measure_write_gaps(history, &facts.fault_period);
        let fault_duration = Duration::from_nanos(facts.fault_period.end - facts.fault_period.start);
        lines.push(format!(
            "  During {:.1} s of faults, no write was acknowledged for a total of {:.1} s (counting gaps of 0.5 s or \
             more; longest: {:.1} s)",
            fault_duration.as_secs_f64(),
            total_gap.as_secs_f64(),
            longest_gap.as_secs_f64()
        ));

        let interruption_note = if facts.interrupted { " Interrupted: fault injection stopped early." } else { "" };
        lines.push(format!("  Total time: {:.1} s.{interruption_note}", facts.elapsed.as_secs_f64()));
        lines
    }

    /// Returns the verdict and the run's statistics as a JSON object.
    pub fn to_json(&self, facts: &Facts) -> Value {
        let LoadResults { acknowledged_writes, completed, unknown, failed, history, .. } = &facts.load_results;
        let (total_gap, longest_gap) = measure_write_gaps(history, &facts.fault_period);
        let peak_memory = facts.observations.peak_memory.iter().map(|(node, bytes)| (node.to_string(), json!(bytes)));

        json!({
            "verdict": self.checks.verdict(),
            "checks": self.checks.to_json(),
            "why": self.checks.reasons,
            "counts": facts.observations.counts,
            "events": facts.observations.events,
            "acknowledged_writes": acknowledged_writes,
            "answered": completed,
            "unknown": unknown,
            "not_done": failed,
            "without_writes_seconds": total_gap.as_secs_f64(),
            "longest_without_writes_seconds": longest_gap.as_secs_f64(),
            "available_after_seconds": facts.recovery_time.map(|time| time.as_secs_f64()),
            "memory_bytes": peak_memory.collect::<serde_json::Map<_, _>>(),
            "digest": facts.common_state.map(|(digest, _)| format!("{digest:016x}")),
            "applied": facts.common_state.map(|(_, slot)| slot),
            "interrupted": facts.interrupted,
            "seconds": facts.elapsed.as_secs_f64(),
        })
    }
}

/// Measures the gaps between acknowledged writes during `fault_period`, ignoring those shorter than
/// [`MIN_NOTICEABLE_GAP_NANOS`]. Returns their total length and the length of the longest.
fn measure_write_gaps(history: &[Call], fault_period: &Range<u64>) -> (Duration, Duration) {
    let is_write = |call: &&Call| !matches!(call.action, Action::Get { .. });
    let acknowledgement_times = history.iter().filter(is_write).filter_map(|call| match call.end {
        End::Returned(time) => Some(time),
        End::Failed(_) | End::Unknown => None,
    });

    let mut times: Vec<u64> = acknowledgement_times.filter(|time| fault_period.contains(time)).collect();
    times.extend([fault_period.start, fault_period.end]);
    times.sort_unstable();

    let gaps = times.windows(2).map(|pair| pair[1] - pair[0]).filter(|gap| *gap >= MIN_NOTICEABLE_GAP_NANOS);
    let total_nanos = gaps.clone().sum();
    let longest_nanos = gaps.max().unwrap_or(0);
    (Duration::from_nanos(total_nanos), Duration::from_nanos(longest_nanos))
}

/// The counters that can be above zero in a run without faults.
const NON_FAULT_COUNTERS: [&str; 3] = ["leaders", "snapshots received", "old copy left out"];
/// How soon the cluster must acknowledge a write once all nodes are running. An election and a retry take a second, or
/// longer on a busy machine.
const MAX_RECOVERY_DELAY: Duration = Duration::from_secs(10);
/// The shortest gap between writes that a user would notice.
const MIN_NOTICEABLE_GAP_NANOS: u64 = 500_000_000;
/// The maximum number of failure reasons to print.
const MAX_PRINTED_REASONS: usize = 12;

#[cfg(test)]
mod tests {
    use paxos_judge::Before;
    use paxos_process::NodeId;

    use super::*;

    fn append(suffix: &str, invoked_at: u64, end: End) -> Call {
        let action = Action::Append { suffix: suffix.into(), before: Before::default() };
        Call { client: 1, key: "k".into(), action, invoke: invoked_at, end }
    }

    fn get(result: &str, invoked_at: u64) -> Call {
        let action = Action::Get { result: Some(result.into()) };
        Call { client: 2, key: "k".into(), action, invoke: invoked_at, end: End::Returned(invoked_at + 1) }
    }

    /// Returns the facts of a run that passes.
    fn passing_facts() -> Facts {
        let history = vec![append("1;", 1, End::Returned(2)), append("2;", 3, End::Returned(4)), get("1;2;", 10)];
        Facts {
            load_results: LoadResults { history, acknowledged_writes: 2, completed: 3, ..LoadResults::default() },
            direct_reads: DirectReads::default(),
            unreadable_keys: 0,
            common_state: Some((7, 2)),
            must_converge: true,
            fault_period: 0..9,
            recovery_time: Some(Duration::from_millis(300)),
            observations: Observations {
                peak_memory: [(NodeId(1), 9 << 20)].into(),
                corrupted_logs: 1,
                rejected_logs: 1,
                ..Observations::default()
            },
            replay_result: None,
            interrupted: false,
            elapsed: Duration::from_secs(1),
        }
    }

    /// Applies `change` to the facts of a run that passes, and asserts that exactly the checks whose descriptions
    /// contain `expected_failures` fail.
    #[track_caller]
    fn assert_failures_after(change: impl FnOnce(&mut Facts), expected_failures: &[&str]) {
        let mut facts = passing_facts();
        change(&mut facts);
        let verdict = Verdict::new(&facts, 10 << 20);

        let meaning = if expected_failures.is_empty() { "all checks passed" } else { "at least one check failed" };
        let json = verdict.to_json(&facts);
        let json_verdict = json["verdict"].as_str().unwrap();
        assert_eq!(verdict.lines(&facts)[0], format!("Verdict: {json_verdict} ({meaning})"));
        verdict.checks.assert_failures(expected_failures);
    }

    #[test]
    fn every_check_can_fail() {
        assert_failures_after(|_| {}, &[]);
        assert_failures_after(|facts| facts.direct_reads.record_read(NodeId(1), 2, 2), &[]);
        assert_failures_after(|facts| facts.direct_reads.record_read(NodeId(1), 2, 1), &["a direct read"]);
        assert_failures_after(|facts| facts.unreadable_keys = 1, &["every key could be read"]);
        assert_failures_after(|facts| facts.common_state = None, &["the same state"]);
        assert_failures_after(|facts| facts.observations.violations.push("n1: panicked".into()), &["no node panicked"]);
        assert_failures_after(|facts| facts.observations.rejected_logs = 0, &["every corrupted log was rejected"]);
        assert_failures_after(|facts| facts.recovery_time = None, &["acknowledged within 10 s"]);
        assert_failures_after(
            |facts| facts.recovery_time = Some(Duration::from_secs(11)),
            &["acknowledged within 10 s"],
        );
        assert_failures_after(
            |facts| facts.observations.peak_memory.extend([(NodeId(2), 11 << 20)]),
            &["MiB of memory"],
        );
        assert_failures_after(|facts| facts.replay_result = Some(Ok("1 choice".into())), &[]);
        assert_failures_after(|facts| facts.replay_result = Some(Err("amnesia".into())), &["can be replayed"]);

        // A lost or duplicated append fails both history checks, but a stale read only fails the first.
        let history_checks = ["history is linearizable", "lost or applied twice"];
        assert_failures_after(|facts| facts.load_results.history[2] = get("1;", 10), &history_checks);
        assert_failures_after(|facts| facts.load_results.history[2] = get("1;2;2;", 10), &history_checks);
        assert_failures_after(|facts| facts.load_results.history.insert(2, get("1;", 6)), &history_checks[..1]);
        // Two calls from the same client overlap, which makes the history invalid.
        assert_failures_after(|facts| facts.load_results.history.push(get("1;2;", 10)), &history_checks[..1]);
    }

    #[test]
    fn a_run_whose_requested_faults_were_all_skipped_is_undecided() {
        for (counter_name, expected_exit_code) in [("old copy left out", UNDECIDED), ("old copy", 0)] {
            let mut facts = passing_facts();
            facts.observations.counts.extend([("leaders", 1), ("resets", 0), (counter_name, 1)]);

            let mut verdict = Verdict::new(&facts, 10 << 20);
            verdict.require_a_fault(&facts);
            assert_eq!(verdict.exit_code(), expected_exit_code, "{counter_name}");
        }
    }

    #[test]
    fn checks_without_data_are_skipped() {
        assert_failures_after(|facts| facts.observations.peak_memory.clear(), &[]);
        let corrupt_no_logs = |facts: &mut Facts| {
            facts.observations.corrupted_logs = 0;
            facts.observations.rejected_logs = 0;
        };
        assert_failures_after(corrupt_no_logs, &[]);
    }

    #[test]
    fn only_noticeable_gaps_between_writes_count() {
        let second = 1_000_000_000;
        let history = [append("1;", 1, End::Returned(second)), append("2;", 1, End::Returned(second + second / 4))];
        let check = |fault_period, expected_total_ms, expected_longest_ms| {
            let (total_gap, longest_gap) = measure_write_gaps(&history, &fault_period);
            assert_eq!((total_gap.as_millis(), longest_gap.as_millis()), (expected_total_ms, expected_longest_ms));
        };

        check(0..2 * second, 1_750, 1_000);
        check(second..second + second / 2, 0, 0);
        check(3 * second..5 * second, 2_000, 2_000);
    }
}
