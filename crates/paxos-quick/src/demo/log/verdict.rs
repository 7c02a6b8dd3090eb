//! Checks a run of the replicated store. It uses only the requests and answers of the clients, and the states of the
//! nodes at the end.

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
    load::Seen,
};

/// The facts about a run.
pub(super) struct Facts {
    /// The results of the clients before the restart.
    pub(super) seen: Seen,
    /// The number of keys that could not be read at the end.
    pub(super) unread: u64,
    /// All requests and answers of the clients, with the reads at the end.
    pub(super) history: Vec<Call>,
    pub(super) kills: Vec<Kill>,
    pub(super) given: Given,
    /// The state of all nodes at the end: its digest, and the first slot that is not applied. `None` if the nodes have
    /// different states, or if one of them gave no answer.
    pub(super) state: Option<(u64, u64)>,
    pub(super) took: Duration,
}

/// The commands of the user.
pub(super) struct Given {
    pub(super) commands: usize,
    /// The number of these commands that were sent.
    pub(super) asked: usize,
    /// The keys of these commands. Generated commands use other keys.
    pub(super) keys: BTreeSet<String>,
}

/// A leader that was killed. The times are nanoseconds since the start of the history.
pub(super) struct Kill {
    pub(super) victim: NodeId,
    /// The next leader.
    pub(super) leader: NodeId,
    pub(super) ballot: String,
    pub(super) killed: u64,
    /// When the new leader was known.
    pub(super) elected: u64,
}

/// The results of all checks.
pub(super) struct Verdict {
    pub(super) checks: Checks,
    /// For each limit of the store, the number of operations that were refused because of it.
    refused: BTreeMap<Failure, u64>,
    /// For each kill, the longest time without an acknowledged write.
    windows: Vec<Duration>,
}

impl Verdict {
    pub(super) fn on(facts: &Facts) -> Self {
        let windows: Vec<_> = facts.kills.iter().map(|kill| window(&facts.history, kill)).collect();
        let appends = check_appends(generated(facts));
        let refused = refused(&facts.history);
        let not_done = facts.seen.failed.saturating_sub(refused.values().sum());
        let Given { commands, asked, .. } = facts.given;
        let unread = facts.unread;
        let state = match facts.state {
            Some((digest, slots)) => {
                format!("all nodes have the same state (digest {digest:016x} after {})", counted(slots, "slot"))
            }
            None => "all nodes have the same state".into(),
        };
        let exceptions = |count: u64, what: &str| if count == 0 { String::new() } else { format!(" ({count} {what})") };
        let mut checks = Checks::default();
        checks.add(
            unread == 0,
            format!("every key could be read after all nodes had restarted{}", exceptions(unread, "could not")),
        );
        checks.add(
            appends.wrong.is_empty(),
            format!("no acknowledged write was lost or applied twice ({} checked)", counted(appends.checked, "append")),
        );
        checks.check_history(&facts.history);
        checks.why.extend(appends.wrong.into_iter().take(SHOWN_APPENDS));
        checks.add(facts.state.is_some(), state);
        checks.add(
            not_done == 0,
            format!(
                "every operation got a response or was reported as having an unknown outcome{}",
                exceptions(not_done, "not executed")
            ),
        );
        if commands > 0 {
            checks.add(asked == commands, format!("all your commands were sent ({asked} of {commands})"));
        }
        Self { checks, refused, windows }
    }

    pub(super) fn show(&self, facts: &Facts, screen: &mut Screen) -> anyhow::Result<()> {
        screen.verdict(&self.checks, "")?;
        for (failure, times) in &self.refused {
            screen.line(&format!("  The store rejected {}: {failure}", counted(*times, "command")))?;
        }
        for why in &self.checks.why {
            screen.line(why)?;
        }
        for (kill, window) in facts.kills.iter().zip(&self.windows) {
            let (Kill { victim, leader, ballot, .. }, ms) = (kill, window.as_secs_f64() * 1e3);
            screen.line(&format!(
                "  Failover from {victim} to {leader} (ballot {ballot}): writes paused for {ms:.0} ms."
            ))?;
        }
        let seen = &facts.seen;
        screen.line(&format!(
            "  Before the final restart: {} acknowledged, {} served, {} with an unknown outcome.\n  \
             Total time: {:.1} s.",
            counted(seen.acknowledged, "write"),
            counted(seen.answered - seen.acknowledged, "read"),
            counted(seen.unknown, "operation"),
            facts.took.as_secs_f64()
        ))
    }

    pub(super) fn to_json(&self, facts: &Facts) -> Value {
        let milliseconds = |time: Duration| time.as_secs_f64() * 1e3;
        let kills = facts.kills.iter().zip(&self.windows).map(|(kill, window)| {
            json!({
                "killed": kill.victim.to_string(), "leader": kill.leader.to_string(), "ballot": kill.ballot,
                "at_seconds": kill.killed as f64 / 1e9, "without_acknowledged_write_ms": milliseconds(*window),
            })
        });
        let refused =
            self.refused.iter().map(|(why, commands)| json!({ "why": why.to_string(), "commands": commands }));
        let seen = &facts.seen;
        json!({
            "verdict": self.checks.word(),
            "checks": self.checks.to_json(),
            "why": self.checks.why.first(),
            "fail_over_ms": self.windows.iter().map(|window| milliseconds(*window)).collect::<Vec<_>>(),
            "kills": kills.collect::<Vec<_>>(),
            "acknowledged_writes": seen.acknowledged, "answered": seen.answered, "unknown": seen.unknown,
            "not_done": seen.failed.saturating_sub(self.refused.values().sum()), "refused": refused.collect::<Vec<_>>(),
            "operations_per_second": seen.rate(),
            "p50_ms": milliseconds(seen.percentile(50.0)), "p99_ms": milliseconds(seen.percentile(99.0)),
            "digest": facts.state.map(|(digest, _)| format!("{digest:016x}")), "applied": facts.state.map(|(_, slot)| slot),
            "seconds": facts.took.as_secs_f64(),
        })
    }
}

/// The calls on generated keys. The commands of the user are left out, because `check_appends` needs appends that are
/// all different, and the user can append the same text twice.
fn generated(facts: &Facts) -> impl Iterator<Item = &Call> {
    facts.history.iter().filter(|call| !facts.given.keys.contains(&call.key))
}

/// The longest time between two acknowledged writes around a kill. Such a gap begins before the new leader was known,
/// and ends after the old leader was killed.
fn window(history: &[Call], kill: &Kill) -> Duration {
    let returned = |call: &Call| match (&call.action, call.end) {
        (Action::Get { .. }, _) | (_, End::Failed(_) | End::Unknown) => None,
        (_, End::Returned(at)) => Some(at),
    };
    let mut acknowledged: Vec<u64> = history.iter().filter_map(returned).collect();
    acknowledged.sort_unstable();
    let gaps = acknowledged.windows(2).filter(|pair| kill.killed < pair[1] && pair[0] <= kill.elected);
    Duration::from_nanos(gaps.map(|pair| pair[1] - pair[0]).max().unwrap_or(0))
}

/// For each limit of the store, the number of operations that the store was right to refuse because of this limit. An
/// operation that failed for another reason is not counted.
fn refused(history: &[Call]) -> BTreeMap<Failure, u64> {
    let written = |call: &Call| match &call.action {
        Action::Get { .. } | Action::Delete { .. } => 0,
        Action::Put { value, .. } | Action::CompareAndSwap { value, .. } => value.len(),
        Action::Append { suffix, .. } => suffix.len(),
    };
    // The maximum number of bytes that the value of each key, and the whole store, can have had at any time.
    let (mut values, mut all): (BTreeMap<&str, usize>, usize) = (BTreeMap::new(), 0);
    let is_failed = |call: &&Call| matches!(call.end, End::Failed(_));
    for call in history.iter().filter(|call| !is_failed(call)) {
        *values.entry(&call.key).or_default() += written(call);
        all += call.key.len() + written(call) + PER_ENTRY;
    }
    let mut refused = BTreeMap::new();
    for call in history.iter().filter(is_failed) {
        let (key, written) = (call.key.len(), written(call));
        let is_append = matches!(call.action, Action::Append { .. });
        let before = values.get(call.key.as_str()).copied().filter(|_| is_append).unwrap_or(0);
        let limits = [
            (Failure::KeyTooLong, MAX_KEY < key),
            (Failure::ValueTooLong, MAX_VALUE < before + written),
            (Failure::StoreFull, 0 < written && MAX_STORE < all + key + written + PER_ENTRY),
        ];
        if let Some((why, _)) = limits.into_iter().find(|(_, is_exceeded)| *is_exceeded) {
            *refused.entry(why).or_default() += 1;
        }
    }
    refused
}

/// The bytes that the store counts for an entry, in addition to its key and its value.
const PER_ENTRY: usize = 16;
/// The maximum number of lost or duplicated appends that the verdict lists.
const SHOWN_APPENDS: usize = 5;

#[cfg(test)]
mod tests {
    use super::*;

    fn call(key: &str, action: Action, invoke: u64, end: End) -> Call {
        Call { client: 1, key: key.into(), action, invoke, end }
    }

    fn append(suffix: &str, invoke: u64, end: End) -> Call {
        call("k", Action::append(suffix), invoke, end)
    }

    fn get(result: &str, invoke: u64) -> Call {
        call("k", Action::Get { result: Some(result.into()) }, invoke, End::Returned(invoke + 1))
    }

    /// Changes a run in which all checks pass. Then exactly the checks with these words in their texts must fail.
    #[track_caller]
    fn check(change: impl FnOnce(&mut Facts), failed: &[&str]) {
        checks_after(change).must_fail(failed);
    }

    fn checks_after(change: impl FnOnce(&mut Facts)) -> Checks {
        let given = Given { commands: 1, asked: 1, keys: BTreeSet::from(["log".to_owned()]) };
        let history = vec![append("1;", 1, End::Returned(2)), get("1;", 10)];
        let (seen, took) = (Seen { answered: 2, acknowledged: 1, ..Seen::default() }, Duration::ZERO);
        let mut facts = Facts { seen, unread: 0, history, kills: Vec::new(), given, state: Some((7, 2)), took };
        change(&mut facts);
        Verdict::on(&facts).checks
    }

    #[test]
    fn an_append_that_was_applied_twice_is_named() {
        let why = checks_after(|facts| facts.history[1] = get("1;1;", 10)).why;
        assert!(why.iter().any(|line| line.contains("appears 2 times")), "{why:?}");
    }

    #[test]
    fn every_check_can_fail() {
        check(|_| {}, &[]);
        check(|facts| facts.unread = 1, &["every key could be read"]);
        check(|facts| facts.state = None, &["the same state"]);
        check(|facts| facts.seen.failed = 1, &["every operation got a response"]);
        check(|facts| facts.given.asked = 0, &["all your commands were sent"]);
        check(|facts| facts.history[1] = get("1;1;", 10), &["lost or applied twice", "is linearizable"]);
        let never_written = Call { key: "other".into(), ..get("never written", 11) };
        check(|facts| facts.history.push(never_written), &["is linearizable"]);
    }

    #[test]
    fn the_appends_of_the_user_need_not_be_unique() {
        for (suffixes, value) in [(["1;", "1;"], "1;1;"), (["abc", "1;"], "abc1;")] {
            let calls = (20..).step_by(2).zip(suffixes).map(|(at, suffix)| append(suffix, at, End::Returned(at + 1)));
            let on_given_key = calls.chain([get(value, 30)]).map(|call| Call { key: "log".into(), ..call });
            check(|facts| facts.history.extend(on_given_key), &[]);
        }
    }

    #[test]
    fn an_operation_may_fail_only_because_of_the_limits_of_the_store() {
        let put =
            |key: usize, value: usize| call(&"k".repeat(key), Action::put("v".repeat(value)), 20, End::Failed(21));
        let refuses = |calls: Vec<Call>, expected: Option<Failure>| {
            assert_eq!(refused(&calls), expected.into_iter().map(|failure| (failure, 1)).collect());
            let failed = |facts: &mut Facts| {
                facts.history.extend(calls);
                facts.seen.failed = 1;
            };
            check(failed, if expected.is_some() { &[] } else { &["every operation got a response"] });
        };
        refuses(vec![put(MAX_KEY, MAX_VALUE)], None);
        refuses(vec![put(MAX_KEY + 1, 1)], Some(Failure::KeyTooLong));
        refuses(vec![put(1_000, MAX_VALUE + 1)], Some(Failure::ValueTooLong));
        let grown = |suffix: usize| {
            let append = call(&"k".repeat(9), Action::append("v".repeat(suffix)), 22, End::Failed(23));
            vec![Call { end: End::Returned(21), ..put(9, MAX_VALUE) }, append]
        };
        refuses(grown(0), None);
        refuses(grown(1), Some(Failure::ValueTooLong));
    }

    #[test]
    fn the_window_is_the_longest_gap_around_the_kill() {
        let history: Vec<_> = [10, 20, 35, 90, 95, 300].map(|at| append("1;", at - 1, End::Returned(at))).to_vec();
        let kill =
            |killed, elected| Kill { victim: NodeId(1), leader: NodeId(2), ballot: String::new(), killed, elected };
        assert_eq!(window(&history, &kill(30, 80)), Duration::from_nanos(55));
        assert_eq!(window(&history, &kill(36, 85)), Duration::from_nanos(55), "it began before the kill");
        assert_eq!(window(&[], &kill(30, 80)), Duration::ZERO);
    }
}
