//! Looks for a short run in which the rules of a student do harm.
//!
//! A search from an empty log does not reach a third election in time. So the searches and the random runs begin in the
//! middle of the stored runs, which lead to the moments at which a rule of this lab matters.

use std::{
    hash::{DefaultHasher, Hash as _, Hasher as _},
    num::NonZero,
};

use paxos_check::{Limits, Verdict, check};
use paxos_lab_log::{Rules, WRONG};
use paxos_process::NodeId;
use paxos_sim::{Bounds, Header, Script, write_path};

use super::{
    long::{BEGIN, SIZES, begun_at, later, rivals, with_large_reads},
    play::{Play, REQUIRED, command},
    remarks::{Kind, Lab, Remark, Remarks},
};
use crate::search::without_header;

/// The states of each search that begins in a stored run, and of the search for a shorter run.
const STATES: usize = 5_000;
const STATES_TO_SHORTEN: usize = 60_000;
/// The number of random runs, and the steps of each.
const RANDOM_RUNS: usize = 120;
const RANDOM_STEPS: usize = 30;
/// The number of commands in all replays that make one run shorter.
const COMMANDS_TO_SHORTEN: usize = 8_000;
/// The longest run that a search tries to shorten, and the most slots or rounds that are put before a stored run.
const SEARCHED: usize = 30;
const EARLIER: usize = 128;
/// After the long runs of this size, a run that skips rounds or slots is easier to read.
const SKIPS_AFTER: usize = 16;

/// The commands of a run, and its cluster.
type Run = (Header, Vec<String>);

pub(super) struct Hunt<'a> {
    lab: &'a Lab,
    rules: &'a Rules,
    /// The number of searched states.
    pub(super) states: usize,
    /// The first mistake in any run, also without harm.
    pub(super) remark: Option<Remark>,
    /// The first run in which a mistake only costs time.
    delayed: Option<Play>,
}

impl<'a> Hunt<'a> {
    pub(super) const fn new(lab: &'a Lab, rules: &'a Rules) -> Self {
        Self { lab, rules, states: 0, remark: None, delayed: None }
    }

    /// The best run that the judge can find. A wrong value says more than a client that waits. Of several equally good
    /// runs, that of `favourite` wins. `of_cases` are scripts that lead to failed cases.
    pub(super) fn find(&mut self, favourite: Option<&str>, of_cases: &[String]) -> Option<Play> {
        let known = WRONG.iter().filter(|wrong| wrong.lab == self.lab.name).map(|wrong| wrong.script);
        let stored: Vec<Run> =
            favourite.into_iter().chain(known).chain(self.lab.scripts.iter().copied()).map(read).collect();
        let mut found: Vec<Play> = stored.iter().filter_map(|(header, lines)| self.harmful(header, lines)).collect();
        if found.is_empty() {
            found.extend(stored.iter().filter_map(|run| self.search(run, run.1.len() / 2, usize::MAX, STATES)));
        }
        if found.is_empty() && self.remark.is_some() {
            let of_case = self.first_harmful(of_cases.iter().map(|script| whole(script)));
            found.extend(of_case.or_else(|| self.long(&stored)));
        }
        if found.is_empty() {
            // If the cases have found a mistake, it is worth more runs.
            let runs = if self.remark.is_some() { 8 * RANDOM_RUNS } else { RANDOM_RUNS };
            found.extend((0..runs).zip(stored.iter().cycle()).filter_map(|(seed, run)| self.random(run, seed)).take(3));
        }
        let Some(best) = found.into_iter().map(|play| self.shrink(play)).min_by_key(rank) else {
            return self.delayed.take();
        };
        let skips_slots = best.commands.iter().any(|line| line.contains(BEGIN));
        if best.harm.as_ref()?.invariant.is_none() || SEARCHED < best.commands.len() || skips_slots {
            return Some(best);
        }
        let run = (best.header.clone(), best.commands.clone());
        Some(self.search(&run, 0, run.1.len() - 1, STATES_TO_SHORTEN).unwrap_or(best))
    }

    /// Tries ever longer runs: those of the lab, and the stored ones in later slots and in higher rounds.
    fn long(&mut self, stored: &[Run]) -> Option<Play> {
        let reads = self.lab.name == "read";
        SIZES.into_iter().find_map(|size| {
            let moved = stored.iter().filter(|_| size <= EARLIER).flat_map(|(header, lines)| {
                [later(lines, 1, size, reads), later(lines, size + 1, 0, reads)].map(|lines| (header.clone(), lines))
            });
            let own = (self.lab.long)(size);
            let found = self.first_harmful(own.iter().map(|script| whole(script)).chain(moved));
            found.or_else(|| (size == SKIPS_AFTER).then(|| self.far(stored))?)
        })
    }

    /// Tries short runs with the large numbers of the cases: ballots, slots and names of reads.
    fn far(&mut self, stored: &[Run]) -> Option<Play> {
        let own = [1, 4].into_iter().flat_map(self.lab.long).map(|script| whole(&script));
        let short: Vec<Run> = stored.iter().cloned().chain(own).collect();
        let begun = self.lab.begins.iter().flat_map(|slot| {
            short.iter().map(|(header, lines)| (header.clone(), begun_at(lines, header.quorums.members().len(), *slot)))
        });
        let reads = short.iter().filter(|_| self.lab.name == "read");
        let reads = reads.map(|(header, lines)| (header.clone(), with_large_reads(lines)));
        self.first_harmful(rivals().map(|script| whole(&script)).chain(reads).chain(begun))
    }

    fn first_harmful(&mut self, mut runs: impl Iterator<Item = Run>) -> Option<Play> {
        runs.find_map(|(header, lines)| self.harmful(&header, &lines))
    }

    fn begin(&self, header: &Header, lines: &[String], remarks: Remarks) -> Play {
        Play::new(self.lab, self.rules, header, remarks).after(lines)
    }

    /// The same commands with the solution.
    fn correct(&self, play: &Play) -> Play {
        Play::new(self.lab, &Rules::correct(), &play.header, Remarks::IGNORED).after(&play.commands)
    }

    fn finish(&mut self, play: Play) -> Option<Play> {
        let commands = play.commands.len();
        let mut play = play.finish();
        if self.remark.is_none() {
            self.remark = play.remarks.iter().find(|remark| remark.kind != Kind::Late).cloned();
        }
        if play.harm.is_some() {
            return Some(play);
        }
        if self.delayed.is_none() && play.remarks.iter().any(|remark| remark.kind == Kind::Idle) {
            play.commands.truncate(commands);
            self.delayed = self.slower(&play);
        }
        None
    }

    /// The run of a play up to the moment at which the solution has finished, if a client still waits then.
    fn slower(&self, play: &Play) -> Option<Play> {
        let heartbeats = (0..=1).find(|many| self.correct(play).finish_within(*many).harm.is_none())?;
        let mut own = self.begin(&play.header, &play.commands, Remarks::new()).finish_within(heartbeats);
        DELAY.clone_into(&mut own.harm.as_mut()?.sentence);
        own.remarks.iter().any(|remark| remark.kind == Kind::Idle).then_some(own)
    }

    /// Plays these commands, and returns the run if it does harm.
    pub(super) fn harmful(&mut self, header: &Header, lines: &[String]) -> Option<Play> {
        self.finish(self.begin(header, lines, Remarks::new()))
    }

    /// Plays the first `cut` commands of a run. Then the model checker tries its other requests with all orders of
    /// messages.
    fn search(&mut self, (header, lines): &Run, cut: usize, depth: usize, states: usize) -> Option<Play> {
        let request = |line: &String| {
            let (node, request) = line.strip_prefix("request n")?.split_once(' ')?;
            Some((NodeId(node.parse().ok()?), request.parse().ok()?))
        };
        let fires = lines[cut..].iter().filter(|line| line.starts_with("fire")).count() as u32;
        let bounds = Bounds { fires, ..Bounds::requests(lines[cut..].iter().filter_map(request).collect()) };
        let limits = Limits {
            invariants: REQUIRED.to_vec(),
            states,
            depth,
            threads: NonZero::<usize>::MIN,
            ..Limits::default()
        };
        let Play { world, mut commands, .. } = self.begin(header, &lines[..cut], Remarks::IGNORED);
        let world = world.with_nothing_spent();
        let report = check(&world, &bounds, &limits, |_| {});
        self.states += report.progress.states;
        let Verdict::Violated { path, .. } = report.verdict else { return None };
        commands.extend(without_header(&write_path(header, "", world, &path)).lines().map(str::to_owned));
        self.harmful(header, &commands)
    }

    /// Plays a part of a run, and goes on with random steps.
    fn random(&mut self, (header, lines): &Run, seed: usize) -> Option<Play> {
        let mut hash = DefaultHasher::new();
        let mut below = |end: usize| {
            seed.hash(&mut hash);
            (hash.finish() % end as u64) as usize
        };
        let mut play = self.begin(header, &lines[..=below(lines.len())], Remarks::new());
        for _ in 0..RANDOM_STEPS {
            let nodes: Vec<NodeId> = play.running().collect();
            let start = below(nodes.len());
            let mut in_turn = nodes.iter().cycle().skip(start).take(nodes.len());
            let leader = in_turn.find(|node| play.world.process(**node).leads().is_some());
            let network = play.world.network();
            let line = match (below(20), leader, network.get(below(network.len().max(1)))) {
                (0, ..) | (_, None, None) => format!("request {} campaign", nodes[start]),
                (1, Some(leader), _) => format!("fire {leader} Heartbeat"),
                (2..6, Some(leader), _) | (_, Some(leader), None) => {
                    format!("request {leader} {}", self.lab.requests[below(self.lab.requests.len())])
                }
                (6, _, Some(packet)) => command("duplicate", packet),
                // A candidate does not repeat its messages, and `Play::finish` expects that it is elected.
                (7..10, _, Some(packet)) if !packet.message.to_string().starts_with("Pr") => command("drop", packet),
                (_, _, Some(packet)) => command("deliver", packet),
            };
            play.apply(&line);
        }
        self.finish(play)
    }

    /// Leaves out commands, as long as the run still does harm.
    fn shrink(&mut self, mut best: Play) -> Play {
        let (mut position, mut tried, mut played) = (0, 0, 0);
        while tried < best.commands.len() && played < COMMANDS_TO_SHORTEN {
            played += best.commands.len() * best.commands.len().div_ceil(SEARCHED); // a long log makes each command slower
            let mut lines = best.commands.clone();
            position %= lines.len();
            let is_needed = lines.remove(lines.len() - 1 - position).contains(BEGIN);
            let shorter = if is_needed { None } else { self.harmful(&best.header, &lines) };
            // Without a change of voters, for example, a client of the solution can wait too.
            let is_fair = |play: &Play| !rank(play).0 || self.correct(play).finish().harm.is_none();
            match shorter.filter(|shorter| rank(shorter) < rank(&best) && is_fair(shorter)) {
                Some(shorter) => (best, tried) = (shorter, 0),
                None => (position, tried) = (position + 1, tried + 1),
            }
        }
        best
    }
}

const DELAY: &str = "This is safe, but too slow to pass: your code needs more heartbeats than the reference solution \
                     to finish this run.";

fn rank(play: &Play) -> (bool, usize) {
    (play.harm.as_ref().is_none_or(|harm| harm.is_waiting), play.commands.len())
}

/// A stored run, without the ending that `Play::finish` adds.
fn read(text: &str) -> Run {
    let (header, lines) = whole(text);
    (header, lines.into_iter().take_while(|line| line != "stabilize").collect())
}

fn whole(text: &str) -> Run {
    let script = Script::parse(text).expect("the grader's own scripts are valid");
    let lines = script.texts().1.into_iter().map(str::to_owned).collect();
    (script.header, lines)
}
