//! Searches for a counterexample: a short run in which a student's rules harm a client.
//!
//! The *stored runs* are the scripts that expose the lab's known bugs. A search that starts from an empty log would
//! take too long to reach a third election, so the model checker and the random runs start partway through these.

use std::{
    hash::{DefaultHasher, Hash as _, Hasher as _},
    num::NonZero,
};

use paxos_check::{Limits, Verdict, check};
use paxos_lab_log::{Rules, WRONG};
use paxos_process::NodeId;
use paxos_sim::{Bounds, Header, Script, write_path};

use super::{
    harness::{Impact, Lab, Mistake, MistakeLog},
    long_runs::{BEGIN_AT_REQUEST, RUN_SIZES, ballot_order_scripts, starting_at, with_history, with_large_read_ids},
    playback::{Playback, REQUIRED_INVARIANTS, packet_command},
};
use crate::search::without_header;

/// The state limit for each search that starts partway through a stored run.
const MAX_SEARCH_STATES: usize = 5_000;
/// The state limit when searching for a shorter counterexample.
const MAX_SHORTENING_STATES: usize = 60_000;
const RANDOM_RUNS: usize = 120;
/// The number of random steps in each random run.
const RANDOM_STEPS: usize = 30;
/// The total number of commands that may be replayed while shrinking one run.
const MAX_SHRINK_COMMANDS: usize = 8_000;
/// The number of commands in the longest run that the model checker tries to shorten.
const MAX_SEARCHED_COMMANDS: usize = 30;
/// The maximum number of slots or rounds that are prepended to a stored run.
const MAX_HISTORY_SIZE: usize = 128;
/// Runs that skip rounds or slots are tried right after the long runs of this size, because they are easier to read
/// than even longer runs.
const SKIP_SIZE_THRESHOLD: usize = 16;

/// A parsed script: the header that describes its cluster, and its commands.
type ParsedScript = (Header, Vec<String>);

/// The search for a counterexample to one answer.
pub(super) struct CounterexampleSearch<'a> {
    lab: &'a Lab,
    rules: &'a Rules,
    /// The number of states that the model checker has explored.
    pub(super) states: usize,
    /// The first mistake seen so far, even if it did no harm.
    pub(super) first_mistake: Option<Mistake>,
    /// The first run in which a mistake only slowed the cluster down.
    slow_run: Option<Playback>,
}

impl<'a> CounterexampleSearch<'a> {
    pub(super) const fn new(lab: &'a Lab, rules: &'a Rules) -> Self {
        Self { lab, rules, states: 0, first_mistake: None, slow_run: None }
    }

    /// Returns the best counterexample that the grader can find, as defined by [`rank`].
    ///
    /// The `preferred_script` wins ties. `case_scripts` lead to the test cases that the answer failed.
    pub(super) fn find(&mut self, preferred_script: Option<&str>, case_scripts: &[String]) -> Option<Playback> {
        let known_bug_scripts = WRONG.iter().filter(|wrong| wrong.lab == self.lab.name).map(|wrong| wrong.script);
        let stored_runs: Vec<ParsedScript> = preferred_script
            .into_iter()
            .chain(known_bug_scripts)
            .chain(self.lab.extra_scripts.iter().copied())
            .map(parse_stored_run)
            .collect();

        // Try one strategy after another until one finds a harmful run.
        let mut harmful_runs: Vec<Playback> =
            stored_runs.iter().filter_map(|(header, lines)| self.try_run(header, lines)).collect();
        if harmful_runs.is_empty() {
            for run @ (_, lines) in &stored_runs {
                harmful_runs.extend(self.model_check(run, lines.len() / 2, usize::MAX, MAX_SEARCH_STATES));
            }
        }
        if harmful_runs.is_empty() && self.first_mistake.is_some() {
            let case_run = self.first_harmful(case_scripts.iter().map(|script| parse_script(script)));
            harmful_runs.extend(case_run.or_else(|| self.try_long_runs(&stored_runs)));
        }
        if harmful_runs.is_empty() {
            // If a mistake has already been seen, it is worth trying more runs.
            let run_count = if self.first_mistake.is_some() { 8 * RANDOM_RUNS } else { RANDOM_RUNS };
            let seeded_runs = (0..run_count).zip(stored_runs.iter().cycle());
            harmful_runs.extend(seeded_runs.filter_map(|(seed, run)| self.try_random_run(run, seed)).take(3));
        }

        // Shrink the runs, and let the model checker try to shorten the best one further.
        let Some(best) = harmful_runs.into_iter().map(|playback| self.shrink(playback)).min_by_key(rank) else {
            return self.slow_run.take();
        };

        let skips_slots = best.commands.iter().any(|line| line.contains(BEGIN_AT_REQUEST));
        if best.harm.as_ref()?.invariant.is_none() || best.commands.len() > MAX_SEARCHED_COMMANDS || skips_slots {
            return Some(best);
        }

        let run = (best.header.clone(), best.commands.clone());
        let shorter_depth = best.commands.len() - 1;
        Some(self.model_check(&run, 0, shorter_depth, MAX_SHORTENING_STATES).unwrap_or(best))
    }

    /// Tries longer and longer runs: the lab's own, and the stored runs shifted to later slots and higher rounds.
    fn try_long_runs(&mut self, stored_runs: &[ParsedScript]) -> Option<Playback> {
        let with_reads = self.lab.name == "read";
        RUN_SIZES.into_iter().find_map(|size| {
            let shifted_runs = stored_runs.iter().filter(|_| size <= MAX_HISTORY_SIZE).flat_map(|(header, lines)| {
                let in_later_slots = with_history(lines, 1, size, with_reads);
                let in_higher_rounds = with_history(lines, size + 1, 0, with_reads);
                [(header.clone(), in_later_slots), (header.clone(), in_higher_rounds)]
            });

            let lab_scripts = (self.lab.long_scripts)(size);
            let harmful_run =
                self.first_harmful(lab_scripts.iter().map(|script| parse_script(script)).chain(shifted_runs));
            if harmful_run.is_none() && size == SKIP_SIZE_THRESHOLD {
                self.try_large_numbers(stored_runs)
            } else {
                harmful_run
            }
        })
    }

    /// Tries short runs with the large ballots, slots and read IDs that the cases use.
    fn try_large_numbers(&mut self, stored_runs: &[ParsedScript]) -> Option<Playback> {
        let lab_runs = [1, 4].into_iter().flat_map(self.lab.long_scripts).map(|script| parse_script(&script));
        let short_runs: Vec<ParsedScript> = stored_runs.iter().cloned().chain(lab_runs).collect();

        let with_large_slots = self.lab.start_slots.iter().flat_map(|slot| {
            short_runs
                .iter()
                .map(|(header, lines)| (header.clone(), starting_at(lines, header.quorums.members().len(), *slot)))
        });
        let read_runs = short_runs.iter().filter(|_| self.lab.name == "read");
        let with_large_ids = read_runs.map(|(header, lines)| (header.clone(), with_large_read_ids(lines)));

        self.first_harmful(
            ballot_order_scripts().map(|script| parse_script(&script)).chain(with_large_ids).chain(with_large_slots),
        )
    }

    fn first_harmful(&mut self, mut runs: impl Iterator<Item = ParsedScript>) -> Option<Playback> {
        runs.find_map(|(header, lines)| self.try_run(&header, &lines))
    }

    /// Starts a run with the student's rules and applies `lines`.
    fn start(&self, header: &Header, lines: &[String], mistake_log: MistakeLog) -> Playback {
        Playback::new(self.lab, self.rules, header, mistake_log).apply_all(lines)
    }

    /// Replays the commands of `playback` with the reference solution.
    fn replay_with_solution(&self, playback: &Playback) -> Playback {
        Playback::new(self.lab, &Rules::correct(), &playback.header, MistakeLog::DISABLED).apply_all(&playback.commands)
    }

    /// Finishes a run and returns it if it did harm. Along the way, this records the first mistake and the first slow
    /// run.
    fn finish(&mut self, playback: Playback) -> Option<Playback> {
        let command_count = playback.commands.len();
        let mut playback = playback.finish();

        if self.first_mistake.is_none() {
            self.first_mistake = playback.mistakes.iter().find(|mistake| mistake.impact != Impact::Delay).cloned();
        }
        if playback.harm.is_some() {
            return Some(playback);
        }

        if self.slow_run.is_none() && playback.mistakes.iter().any(|mistake| mistake.impact == Impact::Stall) {
            playback.commands.truncate(command_count);
            self.slow_run = self.compare_speed(&playback);
        }
        None
    }

    /// Replays a run with only as many heartbeats as the solution needs to finish it. Returns the run if the student's
    /// rules leave a client waiting at that point.
    fn compare_speed(&self, playback: &Playback) -> Option<Playback> {
        let heartbeats =
            (0..=1).find(|heartbeats| self.replay_with_solution(playback).finish_within(*heartbeats).harm.is_none())?;
        let mut student_run =
            self.start(&playback.header, &playback.commands, MistakeLog::new()).finish_within(heartbeats);
        TOO_SLOW_MESSAGE.clone_into(&mut student_run.harm.as_mut()?.explanation);

        let has_stalled = student_run.mistakes.iter().any(|mistake| mistake.impact == Impact::Stall);
        has_stalled.then_some(student_run)
    }

    /// Plays `lines`, and returns the run if it does harm.
    pub(super) fn try_run(&mut self, header: &Header, lines: &[String]) -> Option<Playback> {
        self.finish(self.start(header, lines, MistakeLog::new()))
    }

    /// Plays the first `prefix_len` commands of a run. The model checker then tries the run's remaining requests with
    /// every order of message delivery.
    fn model_check(
        &mut self,
        (header, lines): &ParsedScript,
        prefix_len: usize,
        max_depth: usize,
        max_states: usize,
    ) -> Option<Playback> {
        let parse_request = |line: &String| {
            let (node, request) = line.strip_prefix("request n")?.split_once(' ')?;
            Some((NodeId(node.parse().ok()?), request.parse().ok()?))
        };

        let timer_count = lines[prefix_len..].iter().filter(|line| line.starts_with("fire")).count() as u32;
        let bounds = Bounds {
            fires: timer_count,
            ..Bounds::requests(lines[prefix_len..].iter().filter_map(parse_request).collect())
        };
        let limits = Limits {
            invariants: REQUIRED_INVARIANTS.to_vec(),
            states: max_states,
            depth: max_depth,
            threads: NonZero::<usize>::MIN,
            ..Limits::default()
        };

        let Playback { world, mut commands, .. } = self.start(header, &lines[..prefix_len], MistakeLog::DISABLED);
        let world = world.with_nothing_spent();
        let report = check(&world, &bounds, &limits, |_| {});
        self.states += report.progress.states;

        let Verdict::Violated { path, .. } = report.verdict else { return None };
        commands.extend(without_header(&write_path(header, "", world, &path)).lines().map(str::to_owned));
        self.try_run(header, &commands)
    }

    /// Plays a random prefix of a run, and continues with random steps.
    fn try_random_run(&mut self, (header, lines): &ParsedScript, seed: usize) -> Option<Playback> {
        // Each call feeds the seed into the hasher again, which gives a reproducible sequence of numbers.
        let mut hasher = DefaultHasher::new();
        let mut random_below = |end: usize| {
            seed.hash(&mut hasher);
            (hasher.finish() % end as u64) as usize
        };

        let mut playback = self.start(header, &lines[..=random_below(lines.len())], MistakeLog::new());
        for _ in 0..RANDOM_STEPS {
            let nodes: Vec<NodeId> = playback.running_nodes().collect();
            let first_index = random_below(nodes.len());
            let mut rotated_nodes = nodes.iter().cycle().skip(first_index).take(nodes.len());
            let leader = rotated_nodes.find(|node| playback.world.process(**node).leads().is_some());

            let network = playback.world.network();
            let roll = random_below(20);
            let random_packet = network.get(random_below(network.len().max(1)));

            let line = match (roll, leader, random_packet) {
                (0, ..) | (_, None, None) => format!("request {} campaign", nodes[first_index]),
                (1, Some(leader), _) => format!("fire {leader} Heartbeat"),
                (2..6, Some(leader), _) | (_, Some(leader), None) => {
                    let requests = self.lab.random_requests;
                    format!("request {leader} {}", requests[random_below(requests.len())])
                }
                (6, _, Some(packet)) => packet_command("duplicate", packet),
                // Never drop a `Prepare` or a `Promise`. A candidate doesn't retransmit, and `Playback::finish` expects
                // it to be elected.
                (7..10, _, Some(packet)) if !packet.message.to_string().starts_with("Pr") => {
                    packet_command("drop", packet)
                }
                (_, _, Some(packet)) => packet_command("deliver", packet),
            };
            playback.apply(&line);
        }

        self.finish(playback)
    }

    /// Removes commands one at a time, starting from the end, as long as the run still does harm.
    fn shrink(&mut self, mut best: Playback) -> Playback {
        let mut offset_from_end = 0;
        let mut failed_attempts = 0;
        let mut replay_cost = 0;

        while failed_attempts < best.commands.len() && replay_cost < MAX_SHRINK_COMMANDS {
            // Each command counts for more in a long run, because a long log makes it slower.
            replay_cost += best.commands.len() * best.commands.len().div_ceil(MAX_SEARCHED_COMMANDS);

            let mut lines = best.commands.clone();
            offset_from_end %= lines.len();
            let is_slot_skip = lines.remove(lines.len() - 1 - offset_from_end).contains(BEGIN_AT_REQUEST);

            let shorter = if is_slot_skip { None } else { self.try_run(&best.header, &lines) };

            // A waiting client only counts if the solution would serve it. Removing a membership change, for example,
            // can make a client wait even with the solution.
            let is_students_fault = |playback: &Playback| {
                let (is_only_waiting, _) = rank(playback);
                !is_only_waiting || self.replay_with_solution(playback).finish().harm.is_none()
            };
            match shorter.filter(|shorter| rank(shorter) < rank(&best) && is_students_fault(shorter)) {
                Some(shorter) => {
                    best = shorter;
                    failed_attempts = 0;
                }
                None => {
                    offset_from_end += 1;
                    failed_attempts += 1;
                }
            }
        }

        best
    }
}

const TOO_SLOW_MESSAGE: &str = "This is safe, but too slow to pass: your code needs more heartbeats than the reference \
                                solution to finish this run.";

/// The sort key for counterexamples, best first. An incorrect value is more convincing than a waiting client, and after
/// that a shorter run is better.
fn rank(playback: &Playback) -> (bool, usize) {
    (playback.harm.as_ref().is_none_or(|harm| harm.is_waiting), playback.commands.len())
}

/// Parses a stored run, and drops the ending that `Playback::finish` added to it.
fn parse_stored_run(text: &str) -> ParsedScript {
    let (header, lines) = parse_script(text);
    (header, lines.into_iter().take_while(|line| line != "stabilize").collect())
}

fn parse_script(text: &str) -> ParsedScript {
    let script = Script::parse(text).expect("the grader's own scripts are valid");
    let (_, commands) = script.texts();
    let lines = commands.into_iter().map(str::to_owned).collect();
    (script.header, lines)
}
