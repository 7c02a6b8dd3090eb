//! Finds the places and their round trips in rows of fields.
//!
//! Public tables have gaps and mistakes. So an invalid time is stored with its reason, and only a selection that needs
//! it fails.

use std::collections::{BTreeMap, BTreeSet};

use unicode_normalization::{UnicodeNormalization as _, char::is_combining_mark};

use super::{
    columns,
    fields::{Row, can_be_name, is_blank, is_header, is_name, is_sum, number, rows},
    scale::Scale,
};
use crate::MILLISECOND;

/// The places of a file, and the round trips between them.
#[derive(Debug, Default)]
pub struct RoundTrips {
    pub(super) places: Vec<Place>,
    /// Each time in milliseconds with its line, or the reason why it is invalid.
    pub(super) times: BTreeMap<(usize, usize), Result<(f64, usize), String>>,
    by_key: BTreeMap<String, usize>,
    scale: Scale,
    /// Sentences for the user about how the file was read.
    pub(super) notes: Vec<String>,
    /// Whether the file has places that differ only in their spelling, such as San José and San Jose.
    has_similar_names: bool,
}

/// A name in the file. In a list of pairs, it has neither a row nor a column.
#[derive(Debug, Default)]
pub(super) struct Place {
    pub(super) name: String,
    pub(super) has_row: bool,
    pub(super) has_column: bool,
    /// Whether its row ends before the last column, so that its times may have moved to the left.
    pub(super) is_short: bool,
}

impl RoundTrips {
    /// Reads round trip times in milliseconds. The text is a table with the names of the places above its columns,
    /// before its rows, or both. Or it has a line for each pair of places, such as `Oslo,Rome,42`. Commas, semicolons,
    /// tabs, bars or spaces separate the fields. One direction of each pair is enough, and the time within a place is 0
    /// if it is missing. A header or a title can name another unit, or say that the times are one-way delays.
    ///
    /// # Errors
    ///
    /// When the text has neither form. The error is for the user.
    pub fn read(text: &str) -> Result<Self, String> {
        let mut rows = rows(text)?;
        if rows.is_empty() {
            return Err(format!("the file contains no round-trip times\nhelp: {EXAMPLE}"));
        }
        columns::drop_index(&mut rows);
        let column = columns::select(&mut rows)?;
        let (first, pairs) = (&rows[0].1, pairs(&rows));
        let mut scale = Scale::of(label(&rows, pairs.is_some()), &rows, text);
        let is_large = scale.unit.is_some_and(|unit| unit < MILLISECOND);
        check_thousands(&rows, ',', if is_large { 3 } else { 2 })?;
        // A spreadsheet that separates fields with semicolons separates thousands with points.
        if is_large && text.contains(';') {
            check_thousands(&rows, '.', 3)?;
        }
        let notes = column.into_iter().chain(scale.notes.drain(..)).collect();
        let mut trips = Self { scale, notes, ..Self::default() };
        if let Some(pairs) = pairs {
            trips.has_similar_names = pairs.iter().any(|(_, fields)| are_similar(&fields[..2]));
            for (line, fields) in pairs {
                let pair = (trips.place(&fields[0])?, trips.place(&fields[1])?);
                trips.add(*line, pair, fields.get(2).map_or("", String::as_str));
            }
        } else {
            trips.has_similar_names = is_header(first) && are_similar(first) || are_similar(&first_fields(&rows));
            // Azure spreads its columns over many tables, which all have the same word in the corner.
            let mut tables = rows.chunk_by(|_, (_, next)| !(is_header(next) && next[0] == first[0]));
            tables.try_for_each(|table| trips.add_table(table))?;
        }
        let mut times: Vec<f64> =
            trips.times.values().flatten().map(|(time, _)| *time).filter(|it| 0.0 < *it).collect();
        times.sort_by(f64::total_cmp);
        if let Some(usual) = times.get(times.len() / 2).filter(|usual| FAR < **usual && trips.scale.unit.is_none()) {
            trips.notes.push(format!("the median round trip is {usual} ms, which is unusually long. {OTHER_UNIT}"));
        }
        if trips.places.len() < 2 {
            Err(format!("expected at least two locations\nhelp: {EXAMPLE}"))
        } else {
            Ok(trips)
        }
    }

    /// The place with this name, or the only one whose name contains this code of a region, such as `eu-west-1`.
    pub(super) fn find(&self, name: &str) -> Option<usize> {
        let is_code = |word: &str| word.contains('-') && word.eq_ignore_ascii_case(name.trim());
        let mut coded = (0..self.places.len()).filter(|at| self.places[*at].name.split([' ', '(', ')']).any(is_code));
        self.by_key.get(&self.key(name)).copied().or_else(|| coded.next().filter(|_| coded.next().is_none()))
    }

    pub(super) fn named(&self, (from, to): (usize, usize)) -> String {
        format!("the round trip from {} to {}", self.places[from].name, self.places[to].name)
    }

    fn key(&self, name: &str) -> String {
        if self.has_similar_names { exact(name) } else { loose(name) }
    }

    fn place(&mut self, name: &str) -> Result<usize, String> {
        let place = *self.by_key.entry(self.key(name)).or_insert(self.places.len());
        if place == self.places.len() {
            self.places.push(Place { name: name.to_owned(), ..Place::default() });
        }
        if place < MOST_PLACES { Ok(place) } else { Err(format!("expected at most {MOST_PLACES} locations")) }
    }

    fn add(&mut self, line: usize, pair: (usize, usize), field: &str) {
        let time =
            match (self.scale.round_trip(field).filter(|time| (0.0..=LONGEST).contains(time)), self.times.get(&pair)) {
                _ if is_blank(field) => return,
                (_, Some(Err(_))) => return,
                (None, _) if self.scale.unit.is_none() && number(field).is_some_and(|time| LONGEST < time) => {
                    Err(format!("line {line}: invalid time {field:?}: expected at most {LONGEST} ms. {OTHER_UNIT}"))
                }
                (None, _) => Err(format!("line {line}: invalid time {field:?}: expected 0 to {LONGEST} milliseconds")),
                (Some(time), Some(&Ok((other, earlier)))) if other != time => Err(format!(
                    "line {line}: {} is {time} ms here, but {other} ms on line {earlier}",
                    self.named(pair)
                )),
                (Some(time), _) => Ok((time, line)),
            };
        self.times.insert(pair, time);
    }

    fn add_table(&mut self, rows: &[Row]) -> Result<(), String> {
        let (header, rows) = if is_header(&rows[0].1) { (Some(&rows[0].1), &rows[1..]) } else { (None, rows) };
        let names = first_fields(rows);
        let has_names = names.iter().any(|name| is_name(name));
        let heads = match header {
            // The field in the corner is empty, or a word such as "from".
            Some(header) if has_names && names.iter().all(|name| self.key(name) != self.key(&header[0])) => {
                &header[1..]
            }
            Some(header) => header,
            None if has_names => &names,
            None => return Err(format!("the locations have no names\nhelp: {EXAMPLE}")),
        };
        let mut columns = Vec::new();
        for name in heads {
            let place = self.place(name)?;
            if columns.contains(&place) {
                return Err(format!("two locations are named {name:?}"));
            }
            // Without a header, only the length of the rows shows which columns there are.
            self.places[place].has_column |= header.is_some() || rows.iter().any(|row| columns.len() + 1 < row.1.len());
            columns.push(place);
        }
        for (nth, (line, fields)) in rows.iter().enumerate() {
            let (from, times) = match columns.get(nth) {
                _ if has_names && can_be_name(&fields[0]) => (self.place(&fields[0])?, &fields[1..]),
                _ if has_names => return Err(format!("line {line}: expected a location name in the first field")),
                Some(place) => (*place, &fields[..]),
                None => return Err(format!("line {line}: there are more rows than locations")),
            };
            let (count, most) = (times.len(), columns.len());
            if most < count {
                return Err(format!("line {line}: the row has more times ({count}) than there are columns ({most})"));
            }
            self.places[from].has_row = true;
            self.places[from].is_short |= count < most;
            columns.iter().zip(times).for_each(|(to, time)| self.add(*line, (from, *to), time));
        }
        Ok(())
    }
}

/// The rows without their header and their sum, if each has two places and at most one time.
fn pairs(rows: &[Row]) -> Option<Vec<&Row>> {
    let (_, first) = &rows[0];
    let has_header = first.len() == 3 && is_header(first) && is_name(&first[2]);
    let pairs: Vec<&Row> = rows.iter().skip(has_header.into()).filter(|(_, fields)| !is_sum(fields)).collect();
    let is_pair = |(_, fields): &&Row| {
        let is_of_table = has_header && first[1..].contains(&fields[0]) && !first[1].eq_ignore_ascii_case("to");
        matches!(&fields[..], [one, other] | [one, other, _] if can_be_name(one) && can_be_name(other) && !is_of_table)
    };
    pairs.iter().all(is_pair).then_some(pairs)
}

/// The field of the header that says what the times are. It is empty if there is none.
fn label(rows: &[Row], are_pairs: bool) -> &str {
    let (first, names) = (&rows[0].1, first_fields(&rows[1..]));
    let is_corner = names.iter().any(|name| is_name(name)) && names.iter().all(|name| loose(name) != loose(&first[0]));
    match &first[..] {
        [_, _, times] if are_pairs && is_header(first) => times,
        [corner, ..] if !are_pairs && is_header(first) && is_corner => corner,
        _ => "",
    }
}

/// Refuses a file in which each `mark` in a number can also separate thousands, after at most this many `digits`.
fn check_thousands(rows: &[Row], mark: char, digits: usize) -> Result<(), String> {
    let fields = rows.iter().flat_map(|(line, fields)| fields.iter().map(move |field| (line, field)));
    let mut marked = fields.filter(|(_, field)| field.contains(mark) && number(field).is_some());
    let may_be_thousands = |(_, field): (_, &String)| {
        let (whole, rest) = field.split_once(mark).unwrap_or_default();
        whole.len() <= digits && whole != "0" && rest.bytes().take_while(u8::is_ascii_digit).count() == 3
    };
    let Some((line, field)) = marked.clone().next().filter(|_| marked.all(may_be_thousands)) else {
        return Ok(());
    };
    let [large, small] = ["", "."].map(|other| field.replace(mark, other));
    Err(format!("line {line}: {field} is ambiguous: write {large} or {small}{}", if mark == '.' { "0" } else { "" }))
}

fn first_fields(rows: &[Row]) -> Vec<String> {
    rows.iter().map(|(_, fields)| fields[0].clone()).collect()
}

fn are_similar(names: &[String]) -> bool {
    let count = |key: fn(&str) -> String| names.iter().map(|name| key(name)).collect::<BTreeSet<_>>().len();
    count(loose) < count(exact)
}

/// A name without case and commas.
fn exact(name: &str) -> String {
    name.trim().to_lowercase().nfkd().filter(|letter| *letter != ',').collect()
}

/// The same, also without accents, spaces and hyphens.
pub(super) fn loose(name: &str) -> String {
    exact(name).replace(|letter| is_combining_mark(letter) || " -_\u{200b}\u{2010}–".contains(letter), "")
}

const EXAMPLE: &str = "list round-trip times in milliseconds, as lines such as Oslo,Rome,42 or as a table with \
                       location names in its first row and column";
const OTHER_UNIT: &str = "If the times are in microseconds, put rtt_us in the top-left cell or above their column";
/// No usual round trip on Earth is longer, in milliseconds.
const FAR: f64 = 1_000.0;
const MOST_PLACES: usize = 2_000;
/// The longest round trip, in milliseconds.
const LONGEST: f64 = 60_000.0;
