//! Checks a run: the client history, the final states of the nodes, and how the processes have ended.

use std::{ops::Range, time::Duration};

use paxos_judge::{Action, Call, End, check_appends};
use paxos_quick::{
    checks::{Checks, counted},
    load::LoadResults,
    output::UNDECIDED,
};
use serde_json::{Value, json};

use crate::{nemesis::Record, witness::DirectReads, words::label};

/// The facts about a run. Times are nanoseconds since the start of the history.
pub struct Facts {
    /// The results of the clients. The history also has the reads at the end.
    pub seen: LoadResults,
    /// The reads that were sent directly to each node. They are not in the history.
    pub direct: DirectReads,
    /// The number of keys that could not be read at the end.
    pub unread: u64,
    /// The state of all nodes at the end: its digest, and the first slot that is not applied. `None` if the nodes have
    /// different states, or if one of them gave no answer.
    pub state: Option<(u64, u64)>,
    /// Whether there is a log. Only then must all nodes have the same state.
    pub has_log: bool,
    /// The time in which faults were injected.
    pub faults: Range<u64>,
    /// How long it took until a write was acknowledged, after all nodes were ready again. `None` if there was no such
    /// write.
    pub available: Option<Duration>,
    /// The faults and the other events.
    pub record: Record,
    /// The result of the check of the recorded runs, if there are any.
    pub replayed: Option<Result<String, String>>,
    /// Whether the user has ended the faults early.
    pub interrupted: bool,
    /// The total time of the run.
    pub took: Duration,
}

/// The results of all checks.
pub struct Verdict(Checks);

impl Verdict {
    /// Checks these facts. A node may use at most `most_memory` bytes of memory.
    pub fn on(facts: &Facts, most_memory: u64) -> Self {
        let Record { wrong, memory, damaged, refused, .. } = &facts.record;
        let mut checks = Checks::default();
        checks.check_history(&facts.seen.history);
        checks.reasons.extend(wrong.iter().cloned());
        let appends = check_appends(&facts.seen.history);
        let (checked, lost) = (appends.checked, appends.wrong.len());
        let took = facts.available.map_or("none was".to_owned(), |took| format!("took {} ms", took.as_millis()));
        checks.add(
            lost == 0,
            format!("no acknowledged append was lost or applied twice ({checked} checked, {lost} wrong)"),
        );
        if let DirectReads { answered: answered @ 1.., stale } = &facts.direct {
            checks.reasons.extend(stale.iter().take(MOST_REASONS / 4).cloned());
            let text =
                format!("no node served a stale value to a direct read ({answered} checked, {} stale)", stale.len());
            checks.add(stale.is_empty(), text);
        }
        checks.add(facts.unread == 0, format!("every key could be read at the end ({} unreadable)", facts.unread));
        let problems = counted(wrong.len(), "problem");
        checks.add(
            wrong.is_empty(),
            format!("no node panicked, exited unexpectedly or otherwise misbehaved ({problems})"),
        );
        checks.add(
            facts.available.is_some_and(|took| took <= AVAILABLE),
            format!(
                "a write was acknowledged within {} s once all nodes were running again ({took})",
                AVAILABLE.as_secs()
            ),
        );
        if facts.has_log {
            let state = facts
                .state
                .map_or_else(String::new, |(digest, slot)| format!(" (digest {digest:016x} at slot {slot})"));
            checks.add(facts.state.is_some(), format!("all nodes have the same state{state}"));
        }
        if 0 < *damaged {
            let text =
                format!("every corrupted log was rejected with its file name and offset ({refused} of {damaged})");
            checks.add(refused == damaged, text);
        }
        if let Some(replayed) = &facts.replayed {
            let all = "the nodes' recorded runs can be replayed, and all invariants hold";
            checks.reasons.extend(replayed.as_ref().err().cloned());
            let text = replayed.as_ref().map_or_else(|_| all.to_owned(), |told| format!("{all} ({told})"));
            checks.add(replayed.is_ok(), text);
        }
        // Without /proc, the used memory is unknown, so this check is left out.
        if let Some(most) = memory.values().max() {
            let (limit, used) = (most_memory >> 20, most >> 20);
            let text = format!("no node used more than {limit} MiB of memory (peak: {used} MiB)");
            checks.add(*most <= most_memory, text);
        }
        Self(checks)
    }

    /// The exit code: 0 if all checks have passed, 1 if one has failed, or 3 if the history was too hard to check.
    pub fn code(&self) -> u8 {
        self.0.exit_code()
    }

    /// The verdict as lines of text.
    pub fn lines(&self, facts: &Facts) -> Vec<String> {
        let meaning = match self.code() {
            0 => "all checks passed",
            UNDECIDED => "the client history was too hard to check",
            _ => "at least one check failed",
        };
        let mut lines = vec![format!("Verdict: {} ({meaning})", self.0.verdict())];
        lines.extend(self.0.lines());
        lines.extend(self.0.reasons.iter().take(MOST_REASONS).map(|why| format!("       {why}")));
        let mut counts: Vec<String> =
            facts.record.counts.iter().map(|(what, times)| format!("{} ({times})", label(what))).collect();
        counts.sort_unstable();
        lines.push(format!("  Faults and events: {}", counts.join(", ")));
        let LoadResults { acknowledged_writes: acknowledged, completed: answered, unknown, failed, history, .. } =
            &facts.seen;
        let (without, longest) = without_writes(history, &facts.faults);
        let faulty = Duration::from_nanos(facts.faults.end - facts.faults.start);
        let reads = answered - acknowledged;
        lines.push(format!(
            "  {} acknowledged, {} served, {} with an unknown outcome, {failed} not executed",
            counted(acknowledged, "write"),
            counted(reads, "read"),
            counted(unknown, "operation")
        ));
        lines.push(format!(
            "  During {:.1} s of faults, no write was acknowledged for a total of {:.1} s (counting gaps of 0.5 s or \
             more; longest: {:.1} s)",
            faulty.as_secs_f64(),
            without.as_secs_f64(),
            longest.as_secs_f64()
        ));
        let interrupted = if facts.interrupted { " Interrupted: fault injection stopped early." } else { "" };
        lines.push(format!("  Total time: {:.1} s.{interrupted}", facts.took.as_secs_f64()));
        lines
    }

    /// The verdict and the facts as one JSON object.
    pub fn to_json(&self, facts: &Facts) -> Value {
        let LoadResults { acknowledged_writes: acknowledged, completed: answered, unknown, failed, history, .. } =
            &facts.seen;
        let (without, longest) = without_writes(history, &facts.faults);
        let memory = facts.record.memory.iter().map(|(node, bytes)| (node.to_string(), json!(bytes)));
        json!({
            "verdict": self.0.verdict(), "checks": self.0.to_json(), "why": self.0.reasons, "counts": facts.record.counts,
            "events": facts.record.events, "acknowledged_writes": acknowledged, "answered": answered,
            "unknown": unknown, "not_done": failed,
            "without_writes_seconds": without.as_secs_f64(), "longest_without_writes_seconds": longest.as_secs_f64(),
            "available_after_seconds": facts.available.map(|took| took.as_secs_f64()),
            "memory_bytes": memory.collect::<serde_json::Map<_, _>>(),
            "digest": facts.state.map(|(digest, _)| format!("{digest:016x}")), "applied": facts.state.map(|(_, slot)| slot),
            "interrupted": facts.interrupted, "seconds": facts.took.as_secs_f64(),
        })
    }
}

/// The total time in `faults` without an acknowledged write, and the longest gap. Gaps shorter than [`NOTICED`] do not
/// count.
fn without_writes(history: &[Call], faults: &Range<u64>) -> (Duration, Duration) {
    let is_write = |call: &&Call| !matches!(call.action, Action::Get { .. });
    let returned = history.iter().filter(is_write).filter_map(|call| match call.end {
        End::Returned(at) => Some(at),
        End::Failed(_) | End::Unknown => None,
    });
    let mut times: Vec<u64> = returned.filter(|at| faults.contains(at)).collect();
    times.extend([faults.start, faults.end]);
    times.sort_unstable();
    let gaps = times.windows(2).map(|pair| pair[1] - pair[0]).filter(|gap| NOTICED <= *gap);
    let (sum, longest) = gaps.fold((0, 0), |(sum, longest), gap| (sum + gap, gap.max(longest)));
    (Duration::from_nanos(sum), Duration::from_nanos(longest))
}

/// If all nodes run, the cluster must accept a write within this time. An election and a retry take a second, and more
/// on a busy machine.
const AVAILABLE: Duration = Duration::from_secs(10);
/// The shortest gap that a user notices, in nanoseconds.
const NOTICED: u64 = 500_000_000;
/// The maximum number of reasons that are printed.
const MOST_REASONS: usize = 12;

#[cfg(test)]
mod tests {
    use paxos_judge::Before;
    use paxos_process::NodeId;

    use super::*;

    fn append(suffix: &str, invoke: u64, end: End) -> Call {
        let action = Action::Append { suffix: suffix.into(), before: Before::default() };
        Call { client: 1, key: "k".into(), action, invoke, end }
    }

    fn get(result: &str, invoke: u64) -> Call {
        let action = Action::Get { result: Some(result.into()) };
        Call { client: 2, key: "k".into(), action, invoke, end: End::Returned(invoke + 1) }
    }

    /// Changes a run in which all checks pass. Then exactly the checks with these words in their texts must fail.
    #[track_caller]
    fn check(change: impl FnOnce(&mut Facts), failed: &[&str]) {
        let history = vec![append("1;", 1, End::Returned(2)), append("2;", 3, End::Returned(4)), get("1;2;", 10)];
        let mut facts = Facts {
            seen: LoadResults { history, acknowledged_writes: 2, completed: 3, ..LoadResults::default() },
            direct: DirectReads::default(),
            unread: 0,
            state: Some((7, 2)),
            has_log: true,
            faults: 0..9,
            available: Some(Duration::from_millis(300)),
            record: Record { memory: [(NodeId(1), 9 << 20)].into(), damaged: 1, refused: 1, ..Record::default() },
            replayed: None,
            interrupted: false,
            took: Duration::from_secs(1),
        };
        change(&mut facts);
        let verdict = Verdict::on(&facts, 10 << 20);
        let meaning = if failed.is_empty() { "all checks passed" } else { "at least one check failed" };
        assert_eq!(
            verdict.lines(&facts)[0],
            format!("Verdict: {} ({meaning})", verdict.to_json(&facts)["verdict"].as_str().unwrap())
        );
        verdict.0.assert_failures(failed);
    }

    #[test]
    fn every_check_can_fail() {
        check(|_| {}, &[]);
        check(|facts| facts.direct.note(NodeId(1), 2, 2), &[]);
        check(|facts| facts.direct.note(NodeId(1), 2, 1), &["a direct read"]);
        check(|facts| facts.unread = 1, &["every key could be read"]);
        check(|facts| facts.state = None, &["the same state"]);
        check(|facts| facts.record.wrong.push("n1: panicked".into()), &["no node panicked"]);
        check(|facts| facts.record.refused = 0, &["every corrupted log was rejected"]);
        check(|facts| facts.available = None, &["acknowledged within 10 s"]);
        check(|facts| facts.available = Some(Duration::from_secs(11)), &["acknowledged within 10 s"]);
        check(|facts| facts.record.memory.extend([(NodeId(2), 11 << 20)]), &["MiB of memory"]);
        check(|facts| facts.replayed = Some(Ok("1 choice".into())), &[]);
        check(|facts| facts.replayed = Some(Err("amnesia".into())), &["can be replayed"]);
        let both = ["history is linearizable", "lost or applied twice"];
        check(|facts| facts.seen.history[2] = get("1;", 10), &both);
        check(|facts| facts.seen.history[2] = get("1;2;2;", 10), &both);
        check(|facts| facts.seen.history.insert(2, get("1;", 6)), &both[..1]);
        // Two calls of one client overlap, so the history is invalid.
        check(|facts| facts.seen.history.push(get("1;2;", 10)), &both[..1]);
    }

    #[test]
    fn unknown_facts_are_not_checked() {
        check(|facts| facts.record.memory.clear(), &[]);
        check(|facts| (facts.record.damaged, facts.record.refused) = (0, 0), &[]);
    }

    #[test]
    fn only_noticeable_gaps_between_writes_count() {
        let second = 1_000_000_000;
        let history = [append("1;", 1, End::Returned(second)), append("2;", 1, End::Returned(second + second / 4))];
        let check = |faults, sum, longest| {
            let (found, most) = without_writes(&history, &faults);
            assert_eq!((found.as_millis(), most.as_millis()), (sum, longest));
        };
        check(0..2 * second, 1_750, 1_000);
        check(second..second + second / 2, 0, 0);
        check(3 * second..5 * second, 2_000, 2_000);
    }
}
