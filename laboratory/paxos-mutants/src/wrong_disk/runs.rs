//! Runs a node and its disk in three ways: by replaying a script, by exhaustive search and by random simulation.

use std::{
    collections::{HashSet, VecDeque},
    fmt::Write as _,
    ops::Range,
    str::FromStr,
};

use paxos_text::{lines, without_comment};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::{DiskEvent, KEYWORDS, WrongDisk};
use crate::Mutant;

/// Searches and simulations corrupt only this many records at the start of the log.
const DAMAGEABLE_RECORDS: usize = 4;
const EVENTS_PER_SIMULATION: usize = 40;

/// The result of replaying a disk script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskScriptResult {
    /// The script, with the effects written below each command.
    pub text: String,
    /// Whether the node lost a promise or a vote that it had sent.
    pub lost_data: bool,
    /// The line number, counted from 1, of the command that wasn't possible. `None` if all commands were possible.
    pub stuck_at_line: Option<usize>,
}

/// Replays a script for a node and its disk. `bug` selects the rule to break. Comments, the header and any effects
/// written by an earlier replay are skipped.
///
/// # Errors
///
/// Describes the first line that isn't a valid command.
pub fn run_disk_commands(text: &str, bug: Option<Mutant>) -> Result<DiskScriptResult, String> {
    let mut disk = WrongDisk::new(bug);
    let mut transcript = String::new();
    let mut lost_data = false;

    for (line_number, line) in lines(text).filter(|(_, line)| !is_effect(line)) {
        _ = writeln!(transcript, "{line}");
        if !is_command(line) {
            continue;
        }

        let event = line.parse::<DiskEvent>().map_err(|error| format!("line {line_number}: {error}"))?;
        if !disk.is_possible(event) {
            return Ok(DiskScriptResult { text: transcript, lost_data, stuck_at_line: Some(line_number) });
        }
        disk.apply(event, &mut |effect| _ = writeln!(transcript, "    {effect}"));
        lost_data |= disk.has_lost_data();
    }

    Ok(DiskScriptResult { text: transcript, lost_data, stuck_at_line: None })
}

/// Splits a disk script into its header lines and its commands. Returns `None` if the script is for a cluster instead.
#[must_use]
pub fn split_disk_script(script: &str) -> Option<(Vec<&str>, Vec<&str>)> {
    let source_lines = lines(script).map(|(_, line)| without_comment(line).trim()).filter(|line| !is_effect(line));
    let (commands, header): (Vec<&str>, Vec<&str>) = source_lines.partition(|line| is_command(line));

    let is_disk_script = header.iter().any(|line| line.split_whitespace().eq(["protocol", "store"]));
    is_disk_script.then(|| (header.into_iter().filter(|line| !line.is_empty()).collect(), commands))
}

/// Whether `line` is an effect that a replay wrote below a command. No command starts with one of these words. Saved
/// scripts contain such lines, so words can be added to the list but never removed.
fn is_effect(line: &str) -> bool {
    let effect_words = ["writes", "says", "its", "ends:", "the", "does", "remembers", "violates"];
    line.split_whitespace().next().is_some_and(|word| effect_words.contains(&word))
}

fn is_command(line: &str) -> bool {
    let first_word = line.split_whitespace().next();
    first_word.is_some_and(|word| !word.starts_with('#') && !["protocol", "mutant"].contains(&word))
}

impl FromStr for DiskEvent {
    type Err = String;

    fn from_str(line: &str) -> Result<Self, String> {
        let words: Vec<&str> = without_comment(line).split_whitespace().collect();
        let parse = || match *words.as_slice() {
            ["prepare", round] => Some(Self::Prepare(round.parse().ok()?)),
            ["accept", round, value] => Some(Self::Accept(round.parse().ok()?, value.parse().ok()?)),
            ["damage", position] => Some(Self::Damage(position.parse().ok()?)),
            [word] => KEYWORDS.iter().find(|(keyword, _)| *keyword == word).map(|(_, event)| *event),
            _ => None,
        };

        parse().ok_or_else(|| {
            format!(
                "invalid command {line:?}: expected `prepare ROUND`, `accept ROUND LETTER`, `damage POSITION`, \
                 `compact`, `fail`, `stop`, `power-cut` or `restart`"
            )
        })
    }
}

/// Formats `path` as a script, with `comment` at the top and the effects below each command.
///
/// # Panics
///
/// Never, because every event is written as a valid command.
#[must_use]
pub fn format_disk_script(comment: &str, bug: Mutant, path: &[DiskEvent]) -> String {
    let mut text: String = comment.lines().map(|line| format!("# {line}").trim_end().to_owned() + "\n").collect();
    _ = writeln!(text, "protocol store\nmutant {bug}\n");
    for event in path {
        _ = writeln!(text, "{event}");
    }
    run_disk_commands(&text, Some(bug)).expect("a generated script should parse").text
}

/// Returns the events that can follow `path`. A compaction, a failed sync and a corrupted record can each happen once
/// per run, and every other kind of event twice.
fn next_events(disk: &WrongDisk, path: &[DiskEvent]) -> Vec<DiskEvent> {
    let requests = [DiskEvent::Prepare(1), DiskEvent::Prepare(2), DiskEvent::Accept(1, 'a'), DiskEvent::Accept(2, 'b')];
    let events = requests.into_iter().chain(KEYWORDS.map(|(_, event)| event));
    let damages = (0..DAMAGEABLE_RECORDS).map(DiskEvent::Damage);

    let is_exhausted = |event: &DiskEvent| {
        let kind = std::mem::discriminant(event);
        let occurrences = path.iter().filter(|earlier| std::mem::discriminant(*earlier) == kind).count();
        let limit =
            if matches!(event, DiskEvent::Compact | DiskEvent::FailNextSync | DiskEvent::Damage(_)) { 1 } else { 2 };
        occurrences >= limit
    };

    events.chain(damages).filter(|event| disk.is_possible(*event) && !is_exhausted(event)).collect()
}

/// Searches breadth first, up to `max_depth` choices, for a shortest run in which the node loses a promise or a vote
/// that it sent. Returns the run, if any, and the number of states visited.
#[must_use]
pub fn search_disk_runs(bug: Option<Mutant>, max_depth: usize) -> (Option<Vec<DiskEvent>>, usize) {
    let mut frontier = VecDeque::from([(WrongDisk::new(bug), Vec::new())]);
    let mut visited = HashSet::new();

    while let Some((disk, path)) = frontier.pop_front() {
        if path.len() >= max_depth {
            continue;
        }

        for event in next_events(&disk, &path) {
            let mut next_disk = disk.clone();
            let mut next_path = path.clone();
            next_disk.apply(event, &mut |_| {});
            next_path.push(event);
            if next_disk.has_lost_data() {
                return (Some(next_path), visited.len());
            }

            // Different events can leave the node and its disk in the same state. The search must still tell these
            // apart, because the events so far limit which ones can follow.
            let mut used_events: Vec<String> = next_path.iter().map(|event| format!("{event}")).collect();
            used_events.sort();
            if visited.insert((next_disk.clone(), used_events)) {
                frontier.push_back((next_disk, next_path));
            }
        }
    }

    (None, visited.len())
}

/// Finds the first of `seeds` in which the node loses a promise or a vote that it sent.
pub(crate) fn simulate_disk(bug: Option<Mutant>, mut seeds: Range<u64>) -> Option<u64> {
    seeds.find(|seed| {
        let mut rng = ChaCha8Rng::seed_from_u64(*seed);
        let mut disk = WrongDisk::new(bug);
        (0..EVENTS_PER_SIMULATION).any(|_| {
            let event = random_event(&mut rng);
            if disk.is_possible(event) {
                disk.apply(event, &mut |_| {});
            }
            disk.has_lost_data()
        })
    })
}

/// Picks an event, which may not be possible. The widths of the ranges are the events' relative frequencies.
fn random_event(rng: &mut ChaCha8Rng) -> DiskEvent {
    let round = rng.random_range(1..=6);
    match rng.random_range(0..20) {
        0..=6 => DiskEvent::Prepare(round),
        7..=11 => DiskEvent::Accept(round, char::from(b'a' + round as u8)),
        12 => DiskEvent::Compact,
        13 => DiskEvent::FailNextSync,
        14 => DiskEvent::Stop,
        15 => DiskEvent::PowerCut,
        16 => DiskEvent::Damage(rng.random_range(0..DAMAGEABLE_RECORDS)),
        _ => DiskEvent::Restart,
    }
}

#[cfg(test)]
mod tests {
    use super::split_disk_script;

    #[test]
    fn effects_in_a_saved_script_are_not_parsed_as_commands() {
        let effects = [
            "writes Promised b1.2",
            "says Promise b1.2",
            "its sync fails",
            "ends: its disk has failed",
            "the log is 0 records",
            "does not start: its log is damaged",
            "remembers nothing, no vote",
            "violates DurableBeforeVote",
        ];

        let script = format!("protocol store\nprepare 1\n    {}\n", effects.join("\n    "));
        assert_eq!(split_disk_script(&script), Some((vec!["protocol store"], vec!["prepare 1"])));
    }
}
