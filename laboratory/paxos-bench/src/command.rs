//! Works out the commands that reproduce a scenario's results.
//!
//! Several commands may have added runs to the results, so the options of the latest one aren't enough. The protocols
//! and seeds are derived from the stored runs instead. One command covers only consecutive seeds, so there may be
//! several commands, whose runs are pooled in one directory.

use std::{collections::BTreeSet, ops::Range};

use crate::{Effort, Measured, Results, Scenario, format_option};

/// The commands that reproduce a scenario's runs.
pub(crate) struct Reproduction {
    /// The words that start the program, such as `cargo paxos`.
    program: String,
    scenario_name: &'static str,
    /// The options of each `bench run` command.
    options: Vec<String>,
    /// Whether `bench reproduce` makes the same runs.
    is_default: bool,
    /// False if the commands also make runs that the results lack, because they can't select single points.
    pub(crate) is_exact: bool,
}

impl Reproduction {
    pub(crate) fn of(scenario: &'static Scenario, results: &Results) -> Self {
        let mut planner = Planner::new(scenario, results);
        let commands = planner.plan();

        let common_options = results.options_without_selectors();
        let options: Vec<_> = commands.iter().map(|command| common_options.clone() + &command.selectors()).collect();
        let is_default = !results.backend.is_real() && (options == [""] || options == [" --quick"]);
        let program = results.origin.called.clone();
        Self { program, scenario_name: &scenario.name, options, is_default, is_exact: !planner.adds_runs }
    }

    /// Returns the commands that draw the figure called `name` again, one per line.
    pub(crate) fn commands_for_figure(&self, name: &str) -> String {
        if self.is_default {
            return format!("{} bench reproduce {name}{}", self.program, self.options[0]);
        }

        let out = format_option("--out", &rerun_name(self.scenario_name, &self.options.concat()));
        let command = |options| format!("{} bench run {}{options}{out}", self.program, self.scenario_name);
        self.options.iter().map(command).collect::<Vec<_>>().join("\n")
    }
}

/// Returns a name for the output of a printed command. It depends on the command's `arguments`, so that the command
/// neither replaces the user's own output nor pools its runs with those of another printed command.
#[doc(hidden)]
pub fn rerun_name(subject: &str, arguments: &str) -> String {
    format!("rerun-{subject}-{:08x}", hash(arguments) >> 32)
}

/// Returns the 64-bit FNV-1a hash of `text`, which is the same in every build.
pub(crate) fn hash(text: &str) -> u64 {
    text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3))
}

/// The protocols and seeds that one command selects.
struct Command {
    /// `None` for the scenario's own protocols.
    protocols: Option<Vec<&'static str>>,
    seeds: Seeds,
}

/// The values of `--seed` and `--runs`.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Seeds {
    first: u64,
    /// `None` for the default, with which `--quick` gives noisy points more runs than the others.
    count: Option<u64>,
}

impl Command {
    fn selectors(&self) -> String {
        let options = [
            ("--protocols", self.protocols.as_ref().map(|names| names.join(","))),
            ("--runs", self.seeds.count.map(|count| count.to_string())),
            ("--seed", (self.seeds.first > 0).then(|| self.seeds.first.to_string())),
        ];
        options.into_iter().filter_map(|(name, value)| Some(format_option(name, &value?))).collect()
    }
}

/// Chooses commands until they cover all the stored runs.
struct Planner<'a> {
    scenario: &'a Scenario,
    results: &'a Results,
    effort: Effort,
    /// The points that have runs. A point that failed is left out, because it stopped at an arbitrary run.
    points: Vec<Point<'a>>,
    /// Whether a chosen command makes a run that isn't stored.
    adds_runs: bool,
}

struct Point<'a> {
    measured: &'a Measured,
    stored: BTreeSet<u64>,
    /// The stored seeds that none of the chosen commands runs.
    uncovered: BTreeSet<u64>,
}

impl<'a> Planner<'a> {
    fn new(scenario: &'a Scenario, results: &'a Results) -> Self {
        let effort = results.effort();

        let with_runs = results.points.iter().filter(|point| point.missing.is_none() && !point.runs.is_empty());
        let points = with_runs.map(|measured| {
            let stored: BTreeSet<_> = measured.runs.iter().map(|run| run.seed).collect();
            Point { measured, uncovered: stored.clone(), stored }
        });
        Self { scenario, results, effort, points: points.collect(), adds_runs: false }
    }

    fn plan(&mut self) -> Vec<Command> {
        let Self { scenario, results, .. } = *self;
        let mut commands = Vec::new();
        let mut covered_protocols = BTreeSet::new();

        // Only a command without `--protocols` checks the expected results.
        if results.whole || !results.has_option("--protocols") {
            let own: BTreeSet<_> = scenario.cells(self.effort).iter().map(|cell| cell.contender.name).collect();
            let group = self.group(&|name| own.contains(name));
            commands
                .extend(self.cover_exactly(&group, true).into_iter().map(|seeds| Command { protocols: None, seeds }));
            if !commands.is_empty() {
                covered_protocols = own;
            }
        }

        for protocol in results.distinct_by(|cell| cell.contender.name).map(|cell| cell.contender.name) {
            let group = self.group(&|name| name == protocol);
            let mut needed = self.cover_exactly(&group, false);
            needed.extend(self.cover_rest(&group));
            // A protocol without results still has a row, which gives the reason.
            if group.is_empty() && !covered_protocols.contains(protocol) {
                needed.push(self.requested_seeds(protocol));
            }

            for seeds in needed {
                let same_seeds = commands.iter_mut().filter(|command| command.seeds == seeds);
                match same_seeds.filter_map(|command| command.protocols.as_mut()).next() {
                    Some(protocols) => protocols.push(protocol),
                    None => commands.push(Command { protocols: Some(vec![protocol]), seeds }),
                }
            }
        }

        if commands.is_empty() {
            commands.push(Command { protocols: None, seeds: Seeds { first: 0, count: None } });
        }
        commands
    }

    /// Returns the indices of the points whose protocol is selected.
    fn group(&self, is_selected: &dyn Fn(&str) -> bool) -> Vec<usize> {
        (0..self.points.len()).filter(|index| is_selected(self.points[*index].measured.cell.contender.name)).collect()
    }

    /// Covers as many of the group's runs as is possible without making a run that isn't stored. `is_whole` is true for
    /// a command without `--protocols`.
    fn cover_exactly(&mut self, group: &[usize], is_whole: bool) -> Vec<Seeds> {
        let Some(first_index) = group.first() else { return Vec::new() };
        let mut shared = self.points[*first_index].stored.clone();
        shared.retain(|seed| group.iter().all(|index| self.points[*index].stored.contains(seed)));

        let mut chosen = Vec::new();
        for range in consecutive_ranges(&shared) {
            let explicit = Seeds { first: range.start, count: Some(range.end - range.start) };
            let with_default_count = range.clone().map(|first| Seeds { first, count: None });

            // Omit `--runs` if that makes no difference, or if it is the only way to get a noisy point's extra runs.
            for seeds in with_default_count.chain([explicit]) {
                let requests = || {
                    let points = group.iter().map(|index| &self.points[*index]);
                    points.map(|point| (point, self.run_seeds(point.measured, seeds, is_whole)))
                };
                let is_stored = requests().all(|(point, mut run)| run.all(|seed| point.stored.contains(&seed)));
                let spans_range = requests().all(|(_, run)| run.start == range.start && run.end >= range.end);
                let is_needed = |seed: &u64| spans_range || !shared.contains(seed);

                if is_stored && requests().any(|(point, run)| point.uncovered.range(run).any(is_needed)) {
                    self.mark_covered(group, seeds, is_whole);
                    chosen.push(seeds);
                }
            }
        }
        chosen
    }

    /// Covers the runs that only some of the group's points have, as after an interruption.
    fn cover_rest(&mut self, group: &[usize]) -> Vec<Seeds> {
        let rest = group.iter().flat_map(|index| &self.points[*index].uncovered).copied().collect();
        let ranges = consecutive_ranges(&rest);
        self.adds_runs |= !ranges.is_empty();
        ranges.into_iter().map(|range| Seeds { first: range.start, count: Some(range.end - range.start) }).collect()
    }

    fn mark_covered(&mut self, group: &[usize], seeds: Seeds, is_whole: bool) {
        for index in group {
            let covered = self.run_seeds(self.points[*index].measured, seeds, is_whole);
            self.points[*index].uncovered.retain(|seed| !covered.contains(seed));
        }
    }

    /// Returns the seeds with which a command runs `point`.
    fn run_seeds(&self, point: &Measured, seeds: Seeds, is_whole: bool) -> Range<u64> {
        seeds.first..seeds.first + seeds.count.unwrap_or_else(|| self.default_run_count(point, is_whole))
    }

    fn default_run_count(&self, point: &Measured, is_whole: bool) -> u64 {
        let (quick_count, full_count) = self.scenario.seeds;
        match self.effort {
            Effort::Full => full_count,
            Effort::Quick => match point.cell.min_quick_runs(is_whole) {
                Some(count) if self.results.is_quick_simulation() => count.max(quick_count),
                _ => quick_count,
            },
        }
    }

    /// Returns the seeds that the latest command requested for `protocol`.
    fn requested_seeds(&self, protocol: &str) -> Seeds {
        let results = self.results;
        let point = results.points.iter().find(|point| point.cell.contender.name == protocol);
        let point = point.expect("the protocol was taken from the points");

        let range = point.requested_seeds.clone().unwrap_or(0..results.seeds);
        let count = range.end - range.start;
        Seeds { first: range.start, count: (count != self.default_run_count(point, false)).then_some(count) }
    }
}

/// Splits `seeds` into ranges without gaps, each short enough for one command.
fn consecutive_ranges(seeds: &BTreeSet<u64>) -> Vec<Range<u64>> {
    let mut ranges: Vec<Range<u64>> = Vec::new();
    for &seed in seeds {
        match ranges.last_mut() {
            Some(range) if range.end == seed && range.end - range.start < MAX_RUNS => range.end += 1,
            _ => ranges.push(seed..seed + 1),
        }
    }
    ranges
}

/// The largest value that `--runs` accepts.
const MAX_RUNS: u64 = 10_000;
