//! Searches all runs of one protocol, and prints the limits and the verdict.

use std::{fmt::Display, process::ExitCode, str::FromStr, sync::atomic::Ordering};

use paxos_catalogue::{Decision, Graph, Log, Make, Subject, Visitor};
use paxos_check::{Limits, Progress, Report, Verdict, check, check_with_file};
use paxos_messages::{multi, single};
use paxos_mutants::Mutant;
use paxos_process::Value;
use paxos_quick::{
    checks::counted,
    flags::check::{SearchOptions, SelfDelivery},
    output::{UNDECIDED, grouped, invalid, say},
    progress,
    replay::invariant_note,
};
use paxos_sim::{Bounds, Header, Invariant, Loopback, Script, Setting, World, write_path};
use serde_json::json;

use crate::search::{self, Line};

/// A search of all runs of a protocol, or of one of its mutants.
pub(super) struct Searching<'a, Q> {
    pub(super) search: &'a SearchOptions,
    pub(super) name: &'static str,
    pub(super) mutant: Option<Mutant>,
    /// The options of this protocol, for the JSON output.
    pub(super) about: serde_json::Value,
    pub(super) setting: Setting,
    pub(super) bounds: Bounds<Q>,
    /// The script at whose end the search begins.
    pub(super) from: Option<Script>,
}

impl Visitor<char> for Searching<'_, single::Request<char>> {
    type Output = anyhow::Result<ExitCode>;

    fn decision<P: Decision<char>>(self, make: impl Make<P>) -> Self::Output {
        self.run(make)
    }
}

impl Visitor<String> for Searching<'_, multi::Request<String>> {
    type Output = anyhow::Result<ExitCode>;

    fn log<P: Log<String>>(self, make: impl Make<P>) -> Self::Output {
        self.run(make)
    }
}

impl Visitor<String> for Searching<'_, paxos_epaxos::Request<paxos_epaxos::Note>> {
    type Output = anyhow::Result<ExitCode>;

    fn graph<P: Graph>(self, make: impl Make<P>) -> Self::Output {
        self.run(make)
    }
}

impl<Q: Value + Display + FromStr<Err: Display> + Send + Sync> Searching<'_, Q> {
    fn run<P: Subject<Request = Q>>(&self, make: impl Make<P>) -> anyhow::Result<ExitCode> {
        let Self { search: flags, name, mutant, setting, .. } = self;
        let fresh = World::new(*setting, |id| make(id, setting.quorums));
        let begun = self.from.as_ref().map(|script| script.replay(fresh.clone(), &mut ())).transpose();
        let begun = begun.map_err(|error| invalid(format_args!("--from: {error}")))?;
        let world = begun.map_or_else(|| fresh.clone(), |begun| begun.world.with_nothing_spent());
        let bounds = Bounds {
            duplicates: flags.duplicates.into(),
            crashes: flags.crashes.into(),
            may_crash: setting.quorums.members(),
            ..self.bounds.clone()
        };
        let invariants = if flags.invariants.is_empty() { Invariant::ALL.to_vec() } else { flags.invariants.clone() };
        let stop = progress::stop_on_interrupt()?;
        let (bytes, depth) = (flags.max_memory.saturating_mul(1 << 20), flags.depth.unwrap_or(usize::MAX));
        let limits =
            Limits { invariants, states: flags.max_states, bytes, depth, threads: flags.threads.count(), stop };
        let line = Line::new("checking", flags.json);
        let tell = |progress: &_| line.show(progress);
        let report = match &flags.state_file {
            None => Ok(check(&world, &bounds, &limits, tell)),
            Some(file) => {
                let model = mutant.map_or_else(|| (*name).to_owned(), |mutant| format!("{name}, {}", mutant.name()));
                check_with_file(&world, &bounds, &limits, (file, &model), tell)
            }
        };
        line.clear();
        let report = report?;
        let (script, code) = match &report.verdict {
            Verdict::Violated { invariant, path } => {
                let Setting { quorums, disk, loopback } = *setting;
                let (protocol, mutant) = ((*name).to_owned(), mutant.map(|mutant| mutant.to_string()));
                let (options, expect) =
                    (self.from.as_ref().map(|from| from.header.options.clone()).unwrap_or_default(), Some(*invariant));
                let header = Header { protocol, quorums, disk, loopback, mutant, options, expect };
                let about = format!("A shortest run that violates {invariant}: {}.", counted(path.len(), "step"));
                // The commands of the first script come between the head and the choices that were found.
                let first = self.from.iter().flat_map(|from| from.texts().1).map(|command| format!("{command}\n"));
                let text = write_path(&header, &about, world, path).replacen(
                    "\n\n",
                    &format!("\n\n{}", first.collect::<String>()),
                    1,
                );
                (Some(Script::parse(&text)?.replay(fresh, &mut ())?.text), 1)
            }
            Verdict::Holds => (None, 0),
            Verdict::NotExhaustive => (None, UNDECIDED),
        };
        self.print(&report, &limits, script.as_deref());
        if let Some(script) = script {
            let default = format!("{}.script", mutant.map_or(*name, |mutant| mutant.name()));
            search::save(&script, flags.save.as_deref(), &default, flags.json)?;
        }
        Ok(ExitCode::from(code))
    }

    fn print<C>(&self, report: &Report<C>, limits: &Limits, script: Option<&str>) {
        let (flags, progress) = (self.search, &report.progress);
        let own = if self.setting.loopback == Loopback::AtOnce { SelfDelivery::AtOnce } else { SelfDelivery::InFlight };
        let (verdict, invariant, length, text) = match &report.verdict {
            Verdict::Violated { invariant, path } => {
                let steps = counted(path.len(), "step");
                let text = format!("violated: {invariant}, after {steps}\n{}", invariant_note(*invariant));
                ("violated", Some(invariant.name()), Some(path.len()), text)
            }
            Verdict::Holds => {
                let only = match own {
                    SelfDelivery::InFlight => String::new(),
                    SelfDelivery::AtOnce if self.from.is_some() => {
                        format!("\n{AT_ONCE}, as the script's `loopback` line specifies")
                    }
                    SelfDelivery::AtOnce => {
                        format!("\n{AT_ONCE}\nhelp: use --own in-flight to search the other runs too")
                    }
                };
                let which = if flags.invariants.is_empty() { "an invariant" } else { "an invariant that you selected" };
                ("holds", None, None, format!("holds: no run within the search bounds violates {which}{only}"))
            }
            Verdict::NotExhaustive => {
                ("not exhaustive", None, None, not_exhaustive(progress, limits, flags.state_file.is_some()))
            }
        };
        if flags.json {
            let mut found = json!({
                "protocol": self.name, "crashes": flags.crashes, "duplicates": flags.duplicates,
                "quorums": self.setting.quorums.to_string(), "own": own.name(), "depth_limit": flags.depth,
                "verdict": verdict, "invariant": invariant, "length": length, "script": script,
                "states": progress.states, "choices": progress.choices, "depth": progress.depth,
                "seconds": progress.elapsed.as_secs_f64(), "states_per_second": progress.states_per_second(),
                "bytes": progress.bytes, "resident": progress.resident, "state_file_bytes": progress.file_bytes, "threads": flags.threads.count().get(),
                "collision_chance": progress.collision_chance(),
            });
            if let (Some(found), Some(about)) = (found.as_object_mut(), self.about.as_object()) {
                found.extend(about.clone());
            }
            return say(found);
        }
        if let Some(script) = script {
            say(script);
        }
        say(format_args!(
            "search statistics: {} states, {} transitions, depth {}, {}, {} states/s, {}\n\
             note: states are compared by hash, and the chance that a collision hid one is at most {:.0e}",
            grouped(progress.states),
            grouped(progress.choices),
            progress.depth,
            search::time(progress.elapsed.as_secs_f64()),
            grouped(progress.states_per_second() as usize),
            search::memory(progress),
            progress.collision_chance()
        ));
        say(text);
    }
}

const AT_ONCE: &str = "note: the search covered only runs in which a node receives its own messages immediately";

/// The verdict of a search that ended early: what ended it, and how to get further.
fn not_exhaustive(progress: &Progress, limits: &Limits, has_file: bool) -> String {
    let (why, help) = if limits.states <= progress.states {
        ("reached its limit on the number of states", "raise --max-states, or use smaller bounds")
    } else if limits.depth <= progress.depth {
        ("reached its limit on the length of a run", "raise or remove --steps to search longer runs")
    } else if !limits.stop.load(Ordering::Relaxed) {
        ("reached its memory limit", "raise --max-memory, or use smaller bounds")
    } else if has_file {
        ("was interrupted", "run the same command to continue")
    } else {
        ("was interrupted", "use --state-file FILE to make a search resumable")
    };
    let saved = if has_file { "\nnote: a search with the same bounds will resume from the state file" } else { "" };
    format!(
        "not exhaustive: no violation was found, but the search {why} before it had covered every run\nhelp: \
         {help}{saved}"
    )
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn an_incomplete_search_names_the_limit_that_ended_it() {
        let elapsed = Duration::ZERO;
        let progress = Progress {
            states: 9,
            choices: 9,
            depth: 3,
            frontier: 1,
            bytes: 99,
            resident: None,
            elapsed,
            file_bytes: None,
        };
        let interrupted = Limits::default();
        interrupted.stop.store(true, Ordering::Relaxed);
        for (limits, help) in [
            (Limits { states: 9, ..Limits::default() }, "help: raise --max-states"),
            (Limits { depth: 3, ..Limits::default() }, "help: raise or remove --steps"),
            (Limits { bytes: 99, ..Limits::default() }, "help: raise --max-memory"),
            (interrupted, "help: run the same command"),
        ] {
            let text = not_exhaustive(&progress, &limits, true);
            assert!(text.contains(help), "{text}");
        }
    }
}
