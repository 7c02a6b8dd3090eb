//! Extracts the locations and the round-trip times between them from the rows of a user's file.
//!
//! Published tables often have gaps and errors. An invalid time is therefore stored along with its error, and only a
//! selection that needs that time fails.

use std::collections::{BTreeMap, BTreeSet};

use unicode_normalization::{UnicodeNormalization as _, char::is_combining_mark};

use super::{
    columns,
    fields::{Row, can_be_name, is_blank, is_header, is_name, is_total_row, parse_millis, parse_rows},
    scale::Scale,
};
use crate::MILLISECOND;

/// The locations in a file and the round-trip times between them.
#[derive(Debug, Default)]
pub struct RoundTrips {
    pub(super) locations: Vec<Location>,
    /// For each pair of indices into `locations`, the time in milliseconds and its line number, or the reason why the
    /// time is invalid.
    pub(super) times: BTreeMap<(usize, usize), Result<(f64, usize), String>>,
    /// Maps each normalised name to its index in `locations`.
    index_by_name: BTreeMap<String, usize>,
    scale: Scale,
    /// Notes for the user about how the file was interpreted.
    pub(super) notes: Vec<String>,
    /// Whether the file has distinct locations with nearly the same spelling, such as San José and San Jose.
    has_similar_names: bool,
}

/// A location named in the file. In a list of pairs, it has neither a row nor a column.
#[derive(Debug, Default)]
pub(super) struct Location {
    pub(super) name: String,
    pub(super) has_row: bool,
    pub(super) has_column: bool,
    /// Whether its row ends before the last column, in which case its times may have shifted to the left.
    pub(super) has_short_row: bool,
}

impl RoundTrips {
    /// Parses round-trip times in milliseconds.
    ///
    /// The text is either a table with the location names above its columns, in front of its rows or both, or a list
    /// with one line per pair of locations, such as `Oslo,Rome,42`. Fields are separated by commas, semicolons, tabs,
    /// vertical bars or spaces. One direction per pair is enough, and the time within a location defaults to 0. A
    /// header or title may specify another unit or state that the times are one-way delays.
    ///
    /// # Errors
    ///
    /// Returns a message for the user if the text is in neither form.
    pub fn read(text: &str) -> Result<Self, String> {
        let mut rows = parse_rows(text)?;
        if rows.is_empty() {
            return Err(format!("the file contains no round-trip times\nhelp: {FORMAT_HELP}"));
        }

        columns::drop_index(&mut rows);
        let column_note = columns::select_time_column(&mut rows)?;
        let (_, first_row) = &rows[0];
        let pairs = as_pair_list(&rows);

        let mut scale = Scale::detect(time_heading(&rows, pairs.is_some()), &rows, text);

        let has_small_unit = scale.unit.is_some_and(|unit| unit < MILLISECOND);
        let max_leading_digits = if has_small_unit { 3 } else { 2 };
        reject_ambiguous_thousands(&rows, ',', max_leading_digits)?;
        // A spreadsheet that separates fields with semicolons uses points as thousands separators.
        if has_small_unit && text.contains(';') {
            reject_ambiguous_thousands(&rows, '.', 3)?;
        }

        let notes = column_note.into_iter().chain(scale.notes.drain(..)).collect();
        let mut round_trips = Self { scale, notes, ..Self::default() };
        if let Some(pairs) = pairs {
            round_trips.has_similar_names = pairs.iter().any(|(_, fields)| contains_similar_names(&fields[..2]));
            for (line, fields) in pairs {
                let pair = (round_trips.find_or_add(&fields[0])?, round_trips.find_or_add(&fields[1])?);
                round_trips.add_time(*line, pair, fields.get(2).map_or("", String::as_str));
            }
        } else {
            round_trips.has_similar_names = is_header(first_row) && contains_similar_names(first_row)
                || contains_similar_names(&first_fields(&rows));
            // Azure splits its columns across many tables, which all have the same word in the top-left corner.
            let tables = rows.chunk_by(|_, (_, next)| !(is_header(next) && next[0] == first_row[0]));
            for table in tables {
                round_trips.add_table(table)?;
            }
        }

        round_trips.note_if_unusually_long();

        if round_trips.locations.len() < 2 {
            Err(format!("expected at least two locations\nhelp: {FORMAT_HELP}"))
        } else {
            Ok(round_trips)
        }
    }

    /// Adds a note if the file specifies no unit and its median time seems too long to be in milliseconds.
    fn note_if_unusually_long(&mut self) {
        let valid_times = self.times.values().flatten().map(|(time, _)| *time);
        let mut times: Vec<f64> = valid_times.filter(|time| *time > 0.0).collect();
        times.sort_by(f64::total_cmp);

        let Some(&median) = times.get(times.len() / 2) else { return };
        if median > MAX_TYPICAL_ROUND_TRIP_MS && self.scale.unit.is_none() {
            self.notes.push(format!("the median round trip is {median} ms, which is unusually long. {UNIT_HELP}"));
        }
    }

    /// Finds the location with this name, or the only one whose name contains it as a region code, such as `eu-west-1`.
    pub(super) fn find(&self, name: &str) -> Option<usize> {
        let is_code = |word: &str| word.contains('-') && word.eq_ignore_ascii_case(name.trim());
        let mut code_matches =
            (0..self.locations.len()).filter(|index| self.locations[*index].name.split([' ', '(', ')']).any(is_code));
        let name_match = self.index_by_name.get(&self.normalise(name)).copied();
        name_match.or_else(|| code_matches.next().filter(|_| code_matches.next().is_none()))
    }

    /// Describes a pair of locations for use in a message.
    pub(super) fn describe_pair(&self, (from, to): (usize, usize)) -> String {
        format!("the round trip from {} to {}", self.locations[from].name, self.locations[to].name)
    }

    fn normalise(&self, name: &str) -> String {
        if self.has_similar_names { strict_key(name) } else { loose_key(name) }
    }

    /// Returns the index of the location with this name, adding the location if it is new.
    fn find_or_add(&mut self, name: &str) -> Result<usize, String> {
        let index = *self.index_by_name.entry(self.normalise(name)).or_insert(self.locations.len());
        if index == self.locations.len() {
            self.locations.push(Location { name: name.to_owned(), ..Location::default() });
        }
        if index < MAX_LOCATIONS { Ok(index) } else { Err(format!("expected at most {MAX_LOCATIONS} locations")) }
    }

    /// Records the time in `field` for a pair of locations, or an error if it is invalid or contradicts an earlier
    /// time.
    fn add_time(&mut self, line: usize, pair: (usize, usize), field: &str) {
        let earlier_entry = self.times.get(&pair);
        if is_blank(field) || matches!(earlier_entry, Some(Err(_))) {
            return;
        }

        let parsed = self.scale.parse_round_trip(field).filter(|time| (0.0..=MAX_ROUND_TRIP_MS).contains(time));
        let may_be_microseconds =
            self.scale.unit.is_none() && parse_millis(field).is_some_and(|time| time > MAX_ROUND_TRIP_MS);
        let entry = match (parsed, earlier_entry) {
            (None, _) if may_be_microseconds => Err(format!(
                "line {line}: invalid time {field:?}: expected at most {MAX_ROUND_TRIP_MS} ms. {UNIT_HELP}"
            )),
            (None, _) => {
                Err(format!("line {line}: invalid time {field:?}: expected 0 to {MAX_ROUND_TRIP_MS} milliseconds"))
            }
            (Some(time), Some(&Ok((earlier_time, earlier_line)))) if earlier_time != time => Err(format!(
                "line {line}: {} is {time} ms here, but {earlier_time} ms on line {earlier_line}",
                self.describe_pair(pair)
            )),
            (Some(time), _) => Ok((time, line)),
        };
        self.times.insert(pair, entry);
    }

    /// Records the locations and times of a table that has one row per location.
    fn add_table(&mut self, rows: &[Row]) -> Result<(), String> {
        let (_, first_row) = &rows[0];
        let (header, rows) = if is_header(first_row) { (Some(first_row), &rows[1..]) } else { (None, rows) };
        let row_names = first_fields(rows);
        let has_row_names = row_names.iter().any(|name| is_name(name));
        let is_row_name = |field: &str| row_names.iter().any(|name| self.normalise(name) == self.normalise(field));
        let column_names = match header {
            // The top-left field is empty or a word such as "from".
            Some(header) if has_row_names && !is_row_name(&header[0]) => &header[1..],
            Some(header) => header,
            None if has_row_names => &row_names,
            None => return Err(format!("the locations have no names\nhelp: {FORMAT_HELP}")),
        };

        let mut columns = Vec::new();
        for name in column_names {
            let location = self.find_or_add(name)?;
            if columns.contains(&location) {
                return Err(format!("two locations are named {name:?}"));
            }
            // Without a header, only the length of the rows shows which columns exist.
            self.locations[location].has_column |=
                header.is_some() || rows.iter().any(|(_, fields)| fields.len() > columns.len() + 1);
            columns.push(location);
        }

        for (row_index, (line, fields)) in rows.iter().enumerate() {
            let (from, times) = match columns.get(row_index) {
                _ if has_row_names && can_be_name(&fields[0]) => (self.find_or_add(&fields[0])?, &fields[1..]),
                _ if has_row_names => return Err(format!("line {line}: expected a location name in the first field")),
                Some(location) => (*location, &fields[..]),
                None => return Err(format!("line {line}: there are more rows than locations")),
            };

            let time_count = times.len();
            let column_count = columns.len();
            if time_count > column_count {
                return Err(format!(
                    "line {line}: the row has more times ({time_count}) than there are columns ({column_count})"
                ));
            }

            self.locations[from].has_row = true;
            self.locations[from].has_short_row |= time_count < column_count;
            for (to, time) in columns.iter().zip(times) {
                self.add_time(*line, (from, *to), time);
            }
        }
        Ok(())
    }
}

/// If the file is a list of pairs, with two locations and at most one time per row, returns its rows without the header
/// and the totals.
fn as_pair_list(rows: &[Row]) -> Option<Vec<&Row>> {
    let (_, first_row) = &rows[0];
    let has_header = first_row.len() == 3 && is_header(first_row) && is_name(&first_row[2]);
    let pairs: Vec<&Row> = rows.iter().skip(has_header.into()).filter(|(_, fields)| !is_total_row(fields)).collect();

    let is_pair = |(_, fields): &&Row| {
        // A row that starts with one of the column names belongs to a table.
        let is_table_row =
            has_header && first_row[1..].contains(&fields[0]) && !first_row[1].eq_ignore_ascii_case("to");
        matches!(&fields[..], [from, to] | [from, to, _] if can_be_name(from) && can_be_name(to) && !is_table_row)
    };
    pairs.iter().all(is_pair).then_some(pairs)
}

/// Returns the header field that describes the times, or an empty string if there is none.
fn time_heading(rows: &[Row], is_pair_list: bool) -> &str {
    let (_, first_row) = &rows[0];
    let row_names = first_fields(&rows[1..]);
    let has_corner = row_names.iter().any(|name| is_name(name))
        && row_names.iter().all(|name| loose_key(name) != loose_key(&first_row[0]));
    match &first_row[..] {
        [_, _, times] if is_pair_list && is_header(first_row) => times,
        [corner, ..] if !is_pair_list && is_header(first_row) && has_corner => corner,
        _ => "",
    }
}

/// Rejects a file if `mark` could be a thousands separator in every number that contains it, that is, if it always has
/// at most `max_leading_digits` digits before it and three after it.
fn reject_ambiguous_thousands(rows: &[Row], mark: char, max_leading_digits: usize) -> Result<(), String> {
    let fields = rows.iter().flat_map(|(line, fields)| fields.iter().map(move |field| (line, field)));
    let mut numbers_with_mark = fields.filter(|(_, field)| field.contains(mark) && parse_millis(field).is_some());
    let may_be_thousands = |(_, field): (_, &String)| {
        let (before_mark, after_mark) = field.split_once(mark).unwrap_or_default();
        before_mark.len() <= max_leading_digits
            && before_mark != "0"
            && after_mark.bytes().take_while(u8::is_ascii_digit).count() == 3
    };

    let Some((line, field)) = numbers_with_mark.clone().next() else { return Ok(()) };
    if !numbers_with_mark.all(may_be_thousands) {
        return Ok(());
    }

    let [as_thousands, as_decimal] = ["", "."].map(|replacement| field.replace(mark, replacement));
    let padding = if mark == '.' { "0" } else { "" };
    Err(format!("line {line}: {field} is ambiguous: write {as_thousands} or {as_decimal}{padding}"))
}

fn first_fields(rows: &[Row]) -> Vec<String> {
    rows.iter().map(|(_, fields)| fields[0].clone()).collect()
}

/// Returns whether any of the names differ only in their accents, spaces or hyphens.
fn contains_similar_names(names: &[String]) -> bool {
    let count_distinct =
        |normalise: fn(&str) -> String| names.iter().map(|name| normalise(name)).collect::<BTreeSet<_>>().len();
    count_distinct(loose_key) < count_distinct(strict_key)
}

/// Normalises a name so that case and commas are ignored.
fn strict_key(name: &str) -> String {
    name.trim().to_lowercase().nfkd().filter(|letter| *letter != ',').collect()
}

/// Like [`strict_key`], but also ignores accents, spaces and hyphens.
pub(super) fn loose_key(name: &str) -> String {
    strict_key(name).replace(|letter| is_combining_mark(letter) || " -_\u{200b}\u{2010}–".contains(letter), "")
}

const FORMAT_HELP: &str = "list round-trip times in milliseconds, as lines such as Oslo,Rome,42 or as a table with \
                           location names in its first row and column";
const UNIT_HELP: &str = "If the times are in microseconds, put rtt_us in the top-left cell or above their column";

/// A typical round trip on Earth is never longer than this.
const MAX_TYPICAL_ROUND_TRIP_MS: f64 = 1_000.0;
const MAX_LOCATIONS: usize = 2_000;
const MAX_ROUND_TRIP_MS: f64 = 60_000.0;
