//! Finds out what the numbers of a file mean: their unit, and whether they are round trips or one-way delays.

use super::fields::{Row, in_unit, number, unit};
use crate::{MILLISECOND, Time};

/// What the numbers of a file mean.
#[derive(Debug, Default)]
pub(super) struct Scale {
    /// The unit of numbers that have none, if the file names one.
    pub(super) unit: Option<Time>,
    is_one_way: bool,
    /// Sentences for the user, if the file names anything but round trips in milliseconds.
    pub(super) notes: Vec<String>,
}

impl Scale {
    /// `label` is the field that names the times: the corner of a table, or the last field of the header of a list.
    /// Where it says nothing, the titles and comments of `text` count. If these contradict each other, the times are
    /// round trips in ms.
    pub(super) fn of(label: &str, rows: &[Row], text: &str) -> Self {
        let mut prose = Vec::new();
        for (nth, line) in paxos_text::lines(text) {
            match rows.binary_search_by_key(&nth, |(nth, _)| *nth).map(|at| &rows[at].1) {
                Ok(fields) if fields.iter().any(|field| number(field).is_some()) => {}
                Ok(fields) => prose.extend(fields.iter().map(|field| (nth, field.as_str()))),
                Err(_) => prose.push((nth, line)),
            }
        }
        let named = units(label, true).first().map(|unit| (rows[0].0, *unit));
        let of_line = |&(nth, line): &(usize, &str)| units(line, false).into_iter().map(move |unit| (nth, unit));
        let mentioned: Vec<(usize, Time)> = named.into_iter().chain(prose.iter().flat_map(of_line)).collect();
        let agreed = mentioned.first().filter(|(_, first)| mentioned.iter().all(|(_, unit)| unit == first));
        let unit = named.as_ref().or(agreed).map(|(_, unit)| *unit);

        let one_way = prose.iter().find(|(_, line)| is_one_way(line)).map(|(nth, _)| *nth);
        let is_one_way = is_one_way(label) || one_way.is_some() && !prose.iter().any(|(_, line)| is_round_trip(line));
        let other_unit = mentioned.iter().find(|(_, unit)| *unit != MILLISECOND).map(|(nth, _)| *nth);
        let kind = if is_one_way { "one-way delays" } else { "round trips" };
        let name = ["ns", "µs", "ms", "s"][unit.unwrap_or(MILLISECOND).ilog10() as usize / 3];
        let note = one_way.or(other_unit).map(|nth| {
            format!(
                "line {nth}: reading the times as {kind} in {name}. To change this, use a header such as rtt_ms or \
                 one_way_us"
            )
        });
        Self { unit, is_one_way, notes: note.into_iter().collect() }
    }

    /// The round trip in milliseconds that a field means.
    pub(super) fn round_trip(&self, field: &str) -> Option<f64> {
        Some(in_unit(field, self.unit.unwrap_or(MILLISECOND))? * if self.is_one_way { 2.0 } else { 1.0 })
    }
}

pub(super) fn is_one_way(text: &str) -> bool {
    says(text, &["one way", "oneway", "1 way", "owd", "unidirectional", "half rtt", "rtt 2"])
}

fn is_round_trip(text: &str) -> bool {
    says(text, &["rtt", "rtts", "round trip", "round trips", "roundtrip", "two way", "ping"])
}

fn says(text: &str, phrases: &[&str]) -> bool {
    let text = format!(" {} ", spaced(text).to_lowercase().replace(|letter: char| !letter.is_alphanumeric(), " "));
    phrases.iter().any(|phrase| text.contains(&format!(" {phrase} ")))
}

/// The text with a space between the words of a name such as `oneWayMicros`.
fn spaced(text: &str) -> String {
    let before = [' '].into_iter().chain(text.chars());
    let space = |before: char, letter: char| (before.is_lowercase() && letter.is_uppercase()).then_some(' ');
    before.zip(text.chars()).flat_map(|(before, letter)| space(before, letter).into_iter().chain([letter])).collect()
}

/// The units that a text gives to its times. `us`, `s` and `seconds` have other meanings too, as in "US regions" or
/// "for 60 seconds". So outside of a label, they count only after a word such as "in", or in brackets.
fn units(text: &str, is_label: bool) -> Vec<Time> {
    let leads = "in unit units rtt latency latencies delay delays ping time times way one-way avg mean";
    let is_lead = |word: &str| leads.split(' ').any(|lead| lead.eq_ignore_ascii_case(word));
    // In `Region(s)`, the brackets have a plural.
    let is_plural = |word: &str| word.strip_suffix("(s)").is_some_and(|noun| !noun.is_empty() && !is_lead(noun));
    let text: Vec<_> = text.split(' ').filter(|word| !is_plural(word)).collect();
    let text = spaced(&text.join(" ")).replace(['(', '['], " in ").replace("'s", "");
    let words = text.split(|letter: char| !letter.is_alphanumeric() && (is_label || letter != '-'));
    let words: Vec<&str> = [""].into_iter().chain(words.filter(|word| !word.is_empty())).collect();
    let of_word = |[before, word]: &[&str; 2]| {
        let is_announced = is_lead(before);
        let counts = match *word {
            _ if number(before).is_some() => false,
            "US" | "NS" | "MS" | "S" => is_label && (words.len() == 2 || is_announced && *before != "in"),
            "us" | "ns" | "s" => is_announced || is_label && words.last() == Some(word),
            _ => is_label || is_announced || !word.is_ascii() || word.to_lowercase().contains("osecond"),
        };
        unit(word).filter(|unit| counts || *unit == MILLISECOND && number(before).is_none())
    };
    words.array_windows().filter_map(of_word).collect()
}
