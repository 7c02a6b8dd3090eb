//! Detects what the numbers in a file of round-trip times mean: their unit, and whether they are in fact one-way
//! delays.

use super::fields::{Row, parse_millis, parse_millis_with_unit, parse_unit};
use crate::{MILLISECOND, Time};

/// How to interpret the numbers in a file.
#[derive(Debug, Default)]
pub(super) struct Scale {
    /// The unit of bare numbers, if the file specifies one.
    pub(super) unit: Option<Time>,
    is_one_way: bool,
    /// Notes for the user, if the file mentions anything other than round trips in milliseconds.
    pub(super) notes: Vec<String>,
}

impl Scale {
    /// Detects the scale from the file's headings and prose.
    ///
    /// `label` is the field that describes the times: the top-left cell of a table, or the last header field of a list.
    /// Whatever it leaves open is taken from the titles and comments in `text`. If those contradict each other, the
    /// times are read as round trips in milliseconds.
    pub(super) fn detect(label: &str, rows: &[Row], text: &str) -> Self {
        let prose = collect_prose(rows, text);

        // The label decides the unit. Otherwise, all mentions of a unit must agree.
        let is_label = true;
        let label_unit = mentioned_units(label, is_label).first().map(|unit| {
            let (header_line, _) = rows[0];
            (header_line, *unit)
        });
        let units_in_line = |&(line_number, line): &(usize, &str)| {
            let is_label = false;
            mentioned_units(line, is_label).into_iter().map(move |unit| (line_number, unit))
        };
        let mentions: Vec<(usize, Time)> = label_unit.into_iter().chain(prose.iter().flat_map(units_in_line)).collect();
        let unanimous_unit = mentions.first().filter(|(_, first)| mentions.iter().all(|(_, unit)| unit == first));
        let unit = label_unit.as_ref().or(unanimous_unit).map(|(_, unit)| *unit);

        let one_way_line = prose.iter().find(|(_, line)| mentions_one_way(line)).map(|(line_number, _)| *line_number);
        let is_one_way = mentions_one_way(label)
            || one_way_line.is_some() && !prose.iter().any(|(_, line)| mentions_round_trip(line));

        let other_unit_line =
            mentions.iter().find(|(_, unit)| *unit != MILLISECOND).map(|(line_number, _)| *line_number);
        let kind = if is_one_way { "one-way delays" } else { "round trips" };
        // Each of these units is 1,000 times the previous one.
        let unit_name = ["ns", "µs", "ms", "s"][unit.unwrap_or(MILLISECOND).ilog10() as usize / 3];
        let note = one_way_line.or(other_unit_line).map(|line_number| {
            format!(
                "line {line_number}: reading the times as {kind} in {unit_name}. To change this, use a header such as \
                 rtt_ms or one_way_us"
            )
        });
        Self { unit, is_one_way, notes: note.into_iter().collect() }
    }

    /// Converts a field to a round-trip time in milliseconds.
    pub(super) fn parse_round_trip(&self, field: &str) -> Option<f64> {
        let millis = parse_millis_with_unit(field, self.unit.unwrap_or(MILLISECOND))?;
        Some(if self.is_one_way { millis * 2.0 } else { millis })
    }
}

/// Returns all the text outside the rows of numbers, with its line numbers.
fn collect_prose<'a>(rows: &'a [Row], text: &'a str) -> Vec<(usize, &'a str)> {
    let mut prose = Vec::new();
    for (line_number, line) in paxos_text::lines(text) {
        let Ok(index) = rows.binary_search_by_key(&line_number, |(row_line, _)| *row_line) else {
            prose.push((line_number, line));
            continue;
        };

        let (_, fields) = &rows[index];
        if fields.iter().all(|field| parse_millis(field).is_none()) {
            prose.extend(fields.iter().map(|field| (line_number, field.as_str())));
        }
    }
    prose
}

pub(super) fn mentions_one_way(text: &str) -> bool {
    contains_phrase(text, &["one way", "oneway", "1 way", "owd", "unidirectional", "half rtt", "rtt 2"])
}

fn mentions_round_trip(text: &str) -> bool {
    contains_phrase(text, &["rtt", "rtts", "round trip", "round trips", "roundtrip", "two way", "ping"])
}

/// Returns whether `text` contains one of the phrases as whole words, ignoring case and punctuation.
fn contains_phrase(text: &str, phrases: &[&str]) -> bool {
    let words = split_camel_case(text).to_lowercase().replace(|letter: char| !letter.is_alphanumeric(), " ");
    let text = format!(" {words} ");
    phrases.iter().any(|phrase| text.contains(&format!(" {phrase} ")))
}

/// Inserts a space between the words of a camel-case name such as `oneWayMicros`.
fn split_camel_case(text: &str) -> String {
    let mut spaced_text = String::new();
    let mut previous = ' ';
    for letter in text.chars() {
        if previous.is_lowercase() && letter.is_uppercase() {
            spaced_text.push(' ');
        }
        spaced_text.push(letter);
        previous = letter;
    }
    spaced_text
}

/// Returns the time units that `text` mentions.
///
/// `us`, `s` and `seconds` also have other meanings, as in "US regions" or "for 60 seconds". Outside a label, they
/// therefore count only in brackets or after a word such as "in".
fn mentioned_units(text: &str, is_label: bool) -> Vec<Time> {
    let lead_words = "in unit units rtt latency latencies delay delays ping time times way one-way avg mean";
    let introduces_unit = |word: &str| lead_words.split(' ').any(|lead| lead.eq_ignore_ascii_case(word));

    // In `Region(s)`, the brackets mark a plural rather than seconds.
    let is_plural =
        |word: &str| word.strip_suffix("(s)").is_some_and(|noun| !noun.is_empty() && !introduces_unit(noun));
    let singular_words: Vec<_> = text.split(' ').filter(|word| !is_plural(word)).collect();
    let text = split_camel_case(&singular_words.join(" ")).replace(['(', '['], " in ").replace("'s", "");

    // Split into words, and put an empty one in front so that each word has a predecessor.
    let words = text.split(|letter: char| !letter.is_alphanumeric() && (is_label || letter != '-'));
    let words: Vec<&str> = [""].into_iter().chain(words.filter(|word| !word.is_empty())).collect();

    let unit_of_word = |[previous, word]: &[&str; 2]| {
        let is_introduced = introduces_unit(previous);
        let is_meant_as_unit = match *word {
            // A unit after a number belongs to that number.
            _ if parse_millis(previous).is_some() => false,
            "US" | "NS" | "MS" | "S" => is_label && (words.len() == 2 || is_introduced && *previous != "in"),
            "us" | "ns" | "s" => is_introduced || is_label && words.last() == Some(word),
            _ => is_label || is_introduced || !word.is_ascii() || word.to_lowercase().contains("osecond"),
        };
        parse_unit(word).filter(|unit| is_meant_as_unit || *unit == MILLISECOND && parse_millis(previous).is_none())
    };
    words.array_windows().filter_map(unit_of_word).collect()
}
