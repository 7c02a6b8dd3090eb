//! The results of a sweep, as a file and on the terminal. `paxos merge` combines the results of several parts.

use std::{collections::BTreeMap, fs, path::Path, process::ExitCode};

use anyhow::Context as _;
use paxos_quick::{
    checks::counted,
    flags::sweep::Merge,
    output::{UNDECIDED, called, invalid, quoted, say},
    replay::invariant_note,
};
use paxos_sim::{Invariant, timed::Violation};
use paxos_text::{MAX_TEXT, json_value, read_file};
use serde::{Deserialize, Serialize};

use super::labels;
use crate::search::{say_how_to_play, time};

/// The results of the seeds that were run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Report {
    /// `all` if each seed has drawn one.
    pub(super) protocol: String,
    /// The number of nodes, or the least one if the seeds have drawn it.
    pub(super) nodes: u8,
    #[serde(default)]
    pub(super) spare: u8,
    /// Those of `nodes` and `spare` that the user has not set.
    #[serde(default)]
    pub(super) drawn: Vec<String>,
    pub(super) mutant: Option<String>,
    /// The features of all runs, if the user has set them.
    pub(super) features: Option<String>,
    /// The only allowed kinds of faults, if the user has set them.
    pub(super) faults: Option<String>,
    /// How long faults happen, in milliseconds, if the user has set this.
    pub(super) failing_ms: Option<u64>,
    /// The version of the program. With another version, the same seed can give another run.
    pub(super) version: String,
    /// The commit of the program, if it is known. With another commit, the same seed can give another run.
    pub(super) commit: Option<String>,
    /// The fingerprint of the run of the first seed in `of`. If two parts have the same fingerprint, the programs that
    /// wrote them probably have the same code.
    pub(super) first_run: String,
    /// The seeds that were run, as ranges in order. The end of each range is not included.
    pub(super) seeds: Vec<(u64, u64)>,
    /// The seeds that this report should contain.
    pub(super) wanted: (u64, u64),
    /// All seeds of the sweep to which this part belongs.
    pub(super) of: (u64, u64),
    pub(super) choices: u64,
    pub(super) simulated_ms: u64,
    pub(super) seconds: f64,
    /// The number of events of each kind.
    pub(super) counts: BTreeMap<String, u64>,
    pub(super) broken: Option<Broken>,
}

/// A seed whose run has a violation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Broken {
    pub(super) seed: u64,
    pub(super) violation: String,
    /// What the seed has drawn.
    #[serde(default)]
    pub(super) combination: String,
    /// The command that repeats the run after it was made smaller.
    pub(super) again: String,
    /// The file with the run as a script. If an invariant is violated, the script shows this.
    pub(super) script: Option<String>,
    /// The file with the client history, if the history shows the violation.
    pub(super) history: Option<String>,
    /// The steps of the operator in the smaller run, if it is one of the host.
    #[serde(default)]
    pub(super) steps: Vec<String>,
}

impl Report {
    pub(super) fn read(file: &Path) -> anyhow::Result<Self> {
        let text = read_file(file, MAX_TEXT).with_context(|| format!("cannot read {}", file.display()))?;
        serde_json::from_slice(json_value(text.as_bytes()))
            .with_context(|| format!("cannot read {} as a JSON results file from `sweep --out`", file.display()))
    }

    pub(super) fn write(&self, file: &Path) -> anyhow::Result<()> {
        let text = serde_json::to_string_pretty(self)? + "\n";
        fs::write(file, text).with_context(|| format!("cannot write {}", file.display()))
    }

    /// The number of seeds that were run.
    pub(super) fn runs(&self) -> u64 {
        self.seeds.iter().map(|(first, end)| end - first).sum()
    }

    /// Whether all seeds in `wanted` were run.
    pub(super) fn is_complete(&self) -> bool {
        self.seeds == [self.wanted]
    }

    /// Whether a client history was too hard to check.
    pub(super) fn is_undecided(&self) -> bool {
        self.counts.get(paxos_sweep::UNDECIDED_COUNTER).is_some_and(|many| 0 < *many)
    }

    /// Whether each run has ended at a limit of the manual, before its last checks.
    fn has_no_whole_run(&self) -> bool {
        self.counts.get(paxos_sweep::BEYOND_A_LIMIT) == Some(&self.runs())
    }

    /// The exit code of `sweep` and `merge`.
    pub(super) fn exit_code(&self) -> ExitCode {
        match self.broken {
            Some(_) => ExitCode::from(1),
            None if self.is_complete() && !self.is_undecided() && !self.has_no_whole_run() => ExitCode::SUCCESS,
            None => ExitCode::from(UNDECIDED),
        }
    }

    pub(super) fn print(&self, json: bool) -> anyhow::Result<()> {
        if json {
            say(serde_json::to_string(self)?);
            return Ok(());
        }
        let runs = self.runs();
        let ranges: Vec<String> = self.seeds.iter().map(|(first, end)| format!("{first}..{end}")).collect();
        let is_early = self.broken.is_some() && !self.is_complete();
        let early = if is_early { " (a sweep stops at its first violation)" } else { "" };
        let subject = match (&self.mutant, self.protocol.as_str()) {
            (Some(mutant), _) => format!("mutant {mutant}"),
            (None, "all") => "random protocols".to_owned(),
            (None, protocol) => format!("protocol {protocol}"),
        };
        say(format_args!(
            "tested {subject} with {}{}, seeds {}: {}{early}\n\
             simulated {} ({} of cluster time) in {}, at {:.0} seeds/s",
            counted(self.nodes, "node"),
            if self.drawn.iter().any(|flag| flag == "nodes") { " or more" } else { "" },
            ranges.join(", "),
            counted(runs, "run"),
            counted(self.choices, "step"),
            time(self.simulated_ms as f64 / 1e3),
            time(self.seconds),
            runs as f64 / self.seconds.max(1e-9),
        ));
        let shown = self.counts.iter().filter(|(_, count)| 0 < **count);
        say(format_args!("events in these runs: {}", labels::listed(shown)));
        // A run of the host counts only its own events, so a 0 would mislead.
        if !self.protocol.starts_with("host") && self.counts.values().any(|count| *count == 0) {
            say("note: faults that aren't listed never happened, so they weren't tested (--json shows all counts)");
        }
        self.print_verdict();
        Ok(())
    }

    fn print_verdict(&self) {
        let runs = self.runs();
        match &self.broken {
            Some(broken) => {
                if !broken.steps.is_empty() {
                    say(format_args!(
                        "the operator's steps after shrinking the run (results are indented):\n{}",
                        broken.steps.join("\n")
                    ));
                }
                say(violated(&broken.violation, broken.seed));
                let paxos = called();
                if !broken.combination.is_empty() {
                    say(format_args!(
                        "setup before shrinking (not every listed fault has to occur): {}",
                        broken.combination
                    ));
                }
                say(format_args!("to reproduce the failure: {}\n{REDUCED}", broken.again));
                if let Some(history) = &broken.history {
                    say(format_args!("to check the client history: {paxos} judge {}", quoted(history)));
                }
                match (&broken.script, broken.violation.parse::<Invariant>()) {
                    (Some(script), Ok(_)) => {
                        say(format_args!("to replay the saved script: {paxos} run {}", quoted(script)));
                        // Another machine can have written the script.
                        if let Ok(text) = fs::read_to_string(script) {
                            say_how_to_play(&text, script);
                        }
                    }
                    // The replay of a script checks only invariants, so it does not show this violation.
                    (Some(script), Err(_)) => say(format_args!(
                        "to see the run's steps (a script can't reproduce this kind of violation): {paxos} run {}",
                        quoted(script)
                    )),
                    (None, _) => {}
                }
            }
            None if self.is_complete() && self.is_undecided() => {
                say("undecided: no violation was found, but some client histories were too hard to check");
            }
            None if self.is_complete() && self.has_no_whole_run() => {
                say(format_args!("undecided: every run ended early {PAST_A_LIMIT}\nhelp: run more seeds"));
            }
            None if self.is_complete() => {
                say("held: every invariant was satisfied after every step, and every cluster recovered");
                if let Some(count @ 1..) = self.counts.get(paxos_sweep::BEYOND_A_LIMIT) {
                    say(format_args!(
                        "note: {count} of the {runs} runs skipped the final checks and ended early {PAST_A_LIMIT}"
                    ));
                }
            }
            None => {
                let (first, end) = self.wanted;
                let seeds = counted(end - first, "seed");
                say(format_args!("undecided: no violation was found, but the results cover only {runs} of {seeds}"));
            }
        }
    }
}

/// Names a violation and its seed, and then explains it. The details come last, because they can take many lines.
fn violated(violation: &str, seed: u64) -> String {
    let (name, details) = violation.split_once(": ").unwrap_or((violation, ""));
    let explanation = match name.parse() {
        Ok(invariant) => format!("\n{}", invariant_note(invariant)),
        Err(_) if name == Violation::DoesNotRecover.to_string() => {
            "\nnote: DoesNotRecover means that the cluster failed to recover after all faults had ended".to_owned()
        }
        Err(_) if details.is_empty() => String::new(),
        Err(_) => format!("\nwhat went wrong: {details}"),
    };
    format!("violated: {name}, with seed {seed}{explanation}")
}

/// Why the command that reproduces a failure differs from the seed's setup.
const REDUCED: &str = "note: this command may leave out nodes, features and faults that the failure doesn't need";

/// Why a run of the host ends before its final checks.
const PAST_A_LIMIT: &str = "because the simulated operator exceeded a documented limit (see docs/src/lost-disk.md)";

/// `paxos merge`: combines the results of the parts of a sweep.
pub(crate) fn run_merge(flags: &Merge) -> anyhow::Result<ExitCode> {
    let reports = flags.files.iter().map(|file| Report::read(file)).collect::<anyhow::Result<_>>();
    let reports = reports.map_err(|error| invalid(format_args!("{error:#}")))?;
    let (whole, twice) = merge(reports).map_err(invalid)?;
    if let Some(out) = &flags.out {
        whole.write(out)?;
    }
    whole.print(flags.json)?;
    if !flags.json {
        let missing =
            |(first, end)| say(format_args!("missing: seeds {first}..{end} are not in any of the merged files"));
        gaps(&whole).into_iter().for_each(missing);
        let is_twice = |(first, end)| {
            say(format_args!("note: seeds {first}..{end} are in more than one file, so they were counted twice"));
        };
        twice.into_iter().for_each(is_twice);
    }
    Ok(whole.exit_code())
}

/// The seeds that were not run.
fn gaps(whole: &Report) -> Vec<(u64, u64)> {
    let begins = whole.seeds.iter().map(|(first, _)| *first).chain([whole.wanted.1]);
    let ends = [whole.wanted.0].into_iter().chain(whole.seeds.iter().map(|(_, end)| *end));
    ends.zip(begins).filter(|(end, begin)| end < begin).collect()
}

/// Combines all reports. Also returns the seeds that are in two of them.
fn merge(reports: Vec<Report>) -> Result<(Report, Vec<(u64, u64)>), String> {
    let mut reports = reports.into_iter();
    let mut whole = reports.next().ok_or("there is nothing to merge")?;
    for other in reports {
        for (what, here, there) in [
            ("protocols", Some(&whole.protocol), Some(&other.protocol)),
            ("mutants", whole.mutant.as_ref(), other.mutant.as_ref()),
            ("versions", Some(&whole.version), Some(&other.version)),
            ("commits", whole.commit.as_ref(), other.commit.as_ref()),
            ("features", whole.features.as_ref(), other.features.as_ref()),
            ("faults", whole.faults.as_ref(), other.faults.as_ref()),
        ] {
            if here != there {
                let [here, there] = [here, there].map(|value| value.map_or("(not specified)", String::as_str));
                return Err(format!("cannot merge results from different {what}: {here} and {there}"));
            }
        }
        if whole.of != other.of {
            let [here, there] = [whole.of, other.of].map(|(first, end)| format!("{first}..{end}"));
            return Err(format!(
                "cannot merge results from different seed ranges: {here} and {there}\n\
                 help: give every part of a sweep the same --seeds, and split them with --shard"
            ));
        }
        if whole.failing_ms != other.failing_ms {
            return Err("cannot merge results with different values of --failing".to_owned());
        }
        if whole.nodes != other.nodes {
            let (here, there) = (whole.nodes, other.nodes);
            return Err(format!("cannot merge results with different numbers of nodes: {here} and {there}"));
        }
        if (whole.spare, &whole.drawn) != (other.spare, &other.drawn) {
            return Err("cannot merge results with different values of --nodes or --spare".to_owned());
        }
        // This check comes last, because most of the differences above also change the fingerprint.
        if whole.first_run != other.first_run {
            return Err(format!(
                "cannot merge results in which seed {} produced different runs\n\
                 note: the parts were probably run with different code, or only some of them with --trace",
                whole.of.0
            ));
        }
        whole.seeds.extend(other.seeds);
        whole.choices += other.choices;
        whole.simulated_ms += other.simulated_ms;
        whole.seconds += other.seconds;
        for (what, count) in other.counts {
            *whole.counts.entry(what).or_default() += count;
        }
        let both = [whole.broken.take(), other.broken];
        whole.broken = both.into_iter().flatten().min_by_key(|broken| broken.seed);
    }
    whole.wanted = whole.of;
    whole.seeds.sort_unstable();
    let (mut joined, mut twice): (Vec<(u64, u64)>, Vec<_>) = (Vec::new(), Vec::new());
    for (first, end) in whole.seeds {
        match joined.last_mut() {
            Some((_, last)) if first <= *last => {
                if first < *last {
                    twice.push((first, end.min(*last)));
                }
                *last = end.max(*last);
            }
            _ => joined.push((first, end)),
        }
    }
    whole.seeds = joined;
    Ok((whole, twice))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(seeds: (u64, u64)) -> Report {
        Report {
            protocol: "multi".into(),
            nodes: 3,
            version: "0".into(),
            commit: Some("c".into()),
            first_run: "1".into(),
            seeds: vec![seeds],
            wanted: seeds,
            of: (0, 20),
            choices: 10,
            counts: BTreeMap::from([("crashes".to_owned(), 2)]),
            ..Report::default()
        }
    }

    #[test]
    fn merged_parts_report_gaps_and_overlaps() {
        for (parts, missing, repeated) in [
            ([(10, 20), (0, 10)], vec![], vec![]),
            ([(0, 10), (12, 20)], vec![(10, 12)], vec![]),
            ([(0, 10), (10, 15)], vec![(15, 20)], vec![]),
            ([(5, 10), (12, 19)], vec![(0, 5), (10, 12), (19, 20)], vec![]),
            ([(0, 10), (5, 20)], vec![], vec![(5, 10)]),
        ] {
            let (whole, twice) = merge(parts.map(report).into()).expect("they belong together");
            assert_eq!((whole.is_complete(), whole.runs() == 20), (missing.is_empty(), missing.is_empty()));
            assert_eq!((gaps(&whole), twice, whole.choices, whole.counts["crashes"]), (missing, repeated, 20, 4));
        }
    }

    #[test]
    fn a_sweep_without_a_whole_run_is_undecided() {
        let ended_early =
            |runs| Report { counts: [(paxos_sweep::BEYOND_A_LIMIT.into(), runs)].into(), ..report((0, 2)) };
        assert_eq!([1, 2].map(|runs| ended_early(runs).exit_code()), [ExitCode::SUCCESS, UNDECIDED.into()]);
    }

    /// If one of these keys changed, `merge` would report that an undecided sweep in an existing file has passed.
    #[test]
    fn the_keys_in_saved_reports_still_decide_the_verdict() {
        for key in ["histories too hard to judge", "runs beyond a limit of the manual"] {
            let saved = Report { counts: [(key.to_owned(), 2)].into(), ..report((0, 2)) };
            assert_eq!(saved.exit_code(), ExitCode::from(UNDECIDED), "{key}");
        }
    }

    #[test]
    fn the_seed_comes_before_the_details_of_a_violation() {
        let violation = Violation::Complaint("no valid order:\n  client 5: get".into()).to_string();
        assert_eq!(
            violated(&violation, 7),
            "violated: Complaint, with seed 7\nwhat went wrong: no valid order:\n  client 5: get"
        );
    }

    #[test]
    fn parts_of_different_sweeps_are_refused() {
        // A different option usually changes the fingerprint too, and the error must still name the option.
        let part = Report { first_run: "2".into(), ..report((10, 20)) };
        for (other, difference) in [
            (Report { commit: None, ..part.clone() }, "commits"),
            (part.clone(), "different code"),
            (Report { of: (0, 30), ..part.clone() }, "seed ranges: 0..20 and 0..30"),
            (Report { failing_ms: Some(500), ..part.clone() }, "--failing"),
            (Report { nodes: 5, ..part }, "nodes"),
        ] {
            assert!(merge(vec![report((0, 10)), other]).is_err_and(|problem| problem.contains(difference)));
        }
    }
}
