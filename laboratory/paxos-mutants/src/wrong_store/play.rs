//! Scripts, searches and simulations of a node and its disk.

use std::{
    collections::{HashSet, VecDeque},
    fmt::Write as _,
    ops::Range,
    str::FromStr,
};

use paxos_text::{lines, without_comment};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::{Happens, WORDS, WrongStore};
use crate::Mutant;

/// The result of replaying a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored {
    /// The script, with the effects written below each command.
    pub text: String,
    /// Whether the node lost a promise or a vote that it had sent.
    pub forgot: bool,
    /// The line of the command that was not possible, counted from 1. `None` if all commands were possible.
    pub stuck: Option<usize>,
}

/// Replays a script of a node and its disk. `wrong` selects the wrong rule. The replay skips comments, the header, and
/// the effects that an earlier replay has written below the commands.
///
/// # Errors
///
/// The first line that is not a valid command.
pub fn play(text: &str, wrong: Option<Mutant>) -> Result<Stored, String> {
    let (mut store, mut out, mut forgot) = (WrongStore::new(wrong), String::new(), false);
    for (number, line) in lines(text).filter(|(_, line)| !is_result(line)) {
        _ = writeln!(out, "{line}");
        if !is_command(line) {
            continue;
        }
        let happens = line.parse::<Happens>().map_err(|error| format!("line {number}: {error}"))?;
        if !store.may(happens) {
            return Ok(Stored { text: out, forgot, stuck: Some(number) });
        }
        store.apply(happens, &mut |what| _ = writeln!(out, "    {what}"));
        forgot |= store.forgets();
    }
    Ok(Stored { text: out, forgot, stuck: None })
}

/// The lines of the header, and the commands. `None` if the script is about a cluster, and not about a disk.
#[must_use]
pub fn store_texts(script: &str) -> Option<(Vec<&str>, Vec<&str>)> {
    let written = lines(script).map(|(_, line)| without_comment(line).trim()).filter(|line| !is_result(line));
    let (commands, head): (Vec<&str>, Vec<&str>) = written.partition(|line| is_command(line));
    let is_about_a_disk = head.iter().any(|line| line.split_whitespace().eq(["protocol", "store"]));
    is_about_a_disk.then(|| (head.into_iter().filter(|line| !line.is_empty()).collect(), commands))
}

/// Whether a replay has written this line below a command. No command begins with one of these words. Saved scripts
/// contain such lines, so words can be added to this list but never removed.
fn is_result(line: &str) -> bool {
    let results = ["writes", "says", "its", "ends:", "the", "does", "remembers", "violates"];
    line.split_whitespace().next().is_some_and(|word| results.contains(&word))
}

fn is_command(line: &str) -> bool {
    let first = line.split_whitespace().next();
    first.is_some_and(|word| !word.starts_with('#') && !["protocol", "mutant"].contains(&word))
}

impl FromStr for Happens {
    type Err = String;

    fn from_str(line: &str) -> Result<Self, String> {
        let parse = || {
            Some(match *without_comment(line).split_whitespace().collect::<Vec<_>>().as_slice() {
                ["prepare", round] => Self::Prepare(round.parse().ok()?),
                ["accept", round, value] => Self::Accept(round.parse().ok()?, value.parse().ok()?),
                ["damage", place] => Self::Damage(place.parse().ok()?),
                [word] => WORDS.iter().find(|(known, _)| *known == word)?.1,
                _ => return None,
            })
        };
        parse().ok_or_else(|| {
            format!(
                "invalid command {line:?}: expected `prepare ROUND`, `accept ROUND LETTER`, `damage POSITION`, \
                 `compact`, `fail`, `stop`, `power-cut` or `restart`"
            )
        })
    }
}

/// Writes `path` as a script, with `about` as a comment at the beginning and with the effects below each command.
///
/// # Panics
///
/// Never, because every event is written as a valid command.
#[must_use]
pub fn store_script(about: &str, wrong: Mutant, path: &[Happens]) -> String {
    let mut text: String = about.lines().map(|line| format!("# {line}").trim_end().to_owned() + "\n").collect();
    _ = writeln!(text, "protocol store\nmutant {wrong}\n");
    path.iter().for_each(|happens| _ = writeln!(text, "{happens}"));
    play(&text, Some(wrong)).expect("a generated script should parse").text
}

/// The events that are possible next. Each kind of event can happen twice, but a compaction, a failed sync and a
/// damaged record only once.
fn choices(store: &WrongStore, path: &[Happens]) -> Vec<Happens> {
    let requests = [Happens::Prepare(1), Happens::Prepare(2), Happens::Accept(1, 'a'), Happens::Accept(2, 'b')];
    let all = requests.into_iter().chain(WORDS.map(|(_, happens)| happens));
    let damages = (0..4).map(Happens::Damage);
    let spent = |happens: &Happens| {
        let kind = std::mem::discriminant(happens);
        let times = path.iter().filter(|before| std::mem::discriminant(*before) == kind).count();
        times >= if matches!(happens, Happens::Compact | Happens::Fail | Happens::Damage(_)) { 1 } else { 2 }
    };
    all.chain(damages).filter(|happens| store.may(*happens) && !spent(happens)).collect()
}

/// Searches all runs of at most `depth` choices for a shortest run in which the node loses a promise or a vote that it
/// had sent. Also returns the number of states in the search.
#[must_use]
pub fn search_store(wrong: Option<Mutant>, depth: usize) -> (Option<Vec<Happens>>, usize) {
    let mut frontier = VecDeque::from([(WrongStore::new(wrong), Vec::new())]);
    let mut seen = HashSet::new();
    while let Some((store, path)) = frontier.pop_front() {
        for happens in if path.len() < depth { choices(&store, &path) } else { Vec::new() } {
            let (mut next, mut longer) = (store.clone(), path.clone());
            next.apply(happens, &mut |_| {});
            longer.push(happens);
            if next.forgets() {
                return (Some(longer), seen.len());
            }
            // Different events can lead to the same state of the node and its disk. For this search, these are
            // different states, because the events so far limit which events can still happen.
            let mut spent: Vec<String> = longer.iter().map(|happens| format!("{happens}")).collect();
            spent.sort();
            if seen.insert((next.clone(), spent)) {
                frontier.push_back((next, longer));
            }
        }
    }
    (None, seen.len())
}

/// The first of `seeds` in which the node loses a promise or a vote that it had sent.
pub(crate) fn simulate_store(wrong: Option<Mutant>, mut seeds: Range<u64>) -> Option<u64> {
    seeds.find(|seed| {
        let (mut rng, mut store) = (ChaCha8Rng::seed_from_u64(*seed), WrongStore::new(wrong));
        (0..40).any(|_| {
            let round = rng.random_range(1..=6);
            let happens = match rng.random_range(0..20) {
                0..=6 => Happens::Prepare(round),
                7..=11 => Happens::Accept(round, char::from(b'a' + round as u8)),
                12 => Happens::Compact,
                13 => Happens::Fail,
                14 => Happens::Stop,
                15 => Happens::PowerCut,
                16 => Happens::Damage(rng.random_range(0..4)),
                _ => Happens::Restart,
            };
            if store.may(happens) {
                store.apply(happens, &mut |_| {});
            }
            store.forgets()
        })
    })
}

#[cfg(test)]
mod tests {
    use super::store_texts;

    #[test]
    fn the_results_in_a_saved_script_are_not_commands() {
        let results = [
            "writes Promised b1.2",
            "says Promise b1.2",
            "its sync fails",
            "ends: its disk has failed",
            "the log is 0 records",
            "does not start: its log is damaged",
            "remembers nothing, no vote",
            "violates DurableBeforeVote",
        ];
        let script = format!("protocol store\nprepare 1\n    {}\n", results.join("\n    "));
        assert_eq!(store_texts(&script), Some((vec!["protocol store"], vec!["prepare 1"])));
    }
}
