//! Splits a fault schedule into lines of words. The schedule may be handwritten or exported from a spreadsheet, so this
//! accepts various separators, headers and column orders.

use crate::{
    place::fields::{SPREADSHEET_ERROR_HELP, is_blank, split_fields, spreadsheet_error},
    units::{parse_node, parse_time, time_unit},
};

/// Returns the line number and the words of each line that contains a fault. The first word is the time, and each unit
/// is attached to its number.
///
/// Fails if a `#` could be either the start of a comment or part of a fault, or if a line is too long.
pub(super) fn split_lines(text: &str) -> Result<Vec<(usize, Vec<String>)>, String> {
    if let Some((number, _)) = paxos_text::lines(text).find(|(_, line)| line.chars().count() > MAX_LINE_LENGTH) {
        return Err(format!(
            "line {number} has more than {MAX_LINE_LENGTH} characters\n\
             help: write one fault per line, such as `500ms crash-leader`"
        ));
    }

    let is_horizontal_rule = |line: &str| line.chars().all(|character| "-+|:= ".contains(character));
    let lines = paxos_text::lines(text)
        .filter(|(_, line)| !is_horizontal_rule(line) && !line.starts_with("sep=") && !line.starts_with("```"));
    let lines: Vec<(usize, &str)> = lines.collect();

    // Only titles may come before a header. If there is no header, such lines are kept and are later rejected.
    let has_time = |words: Vec<String>| {
        words.first().is_some_and(|word| looks_like_number(word)) || words.iter().any(|word| parse_time(word).is_some())
    };
    let preamble = lines.iter().take_while(|(_, line)| !has_time(split_words(line)));
    let header = preamble.filter_map(|(number, line)| Some((*number, Header::parse(line)?))).last();

    for (number, line) in &lines {
        let line_header = header.as_ref().filter(|(header_line, _)| header_line < number).map(|(_, header)| header);
        reject_ambiguous_comment(line, line_header).map_err(|reason| format!("line {number}: {reason}"))?;
    }

    let mut rows = Vec::new();
    for (number, line) in lines {
        let words = match &header {
            Some((header_line, _)) if number <= *header_line => continue,
            Some((_, header)) => header.split_row(line),
            None => split_words(line),
        };
        if !words.is_empty() {
            rows.push((number, words));
        }
    }
    Ok(rows)
}

/// Rejects a line in which `#` might start a spreadsheet cell instead of a comment. A `#` followed by a space always
/// starts a comment.
fn reject_ambiguous_comment(line: &str, header: Option<&Header>) -> Result<(), String> {
    let header = header.filter(|header| header.has_separator(line));
    let has_row_numbers = header.is_some_and(|header| matches!(header.columns[0], (Column::Unused, _)));
    if has_row_numbers && line.strip_prefix('#').is_some_and(looks_like_number) {
        return Err("# could start either a row number or a comment\nhelp: remove it, or add a space after it".into());
    }

    let ambiguous_cell = match header.and_then(|header| Some((header.fields(line)?, header.split_row(line)))) {
        Some((fields, words)) => {
            fields.iter().find_map(|(_, field)| ambiguous_later_cell(field, &words)).map(str::to_owned)
        }
        None if line.starts_with('#') => ambiguous_first_cell(line, header.is_some()).map(str::to_owned),
        None => ambiguous_later_cell(line, &split_words(line)).map(str::to_owned),
    };
    ambiguous_cell.map_or(Ok(()), |cell| Err(format!("{cell} {SPREADSHEET_ERROR_HELP}")))
}

/// Returns the first cell of a line that starts with `#`, if the cell is a spreadsheet error or stands where a fault's
/// time should be. `is_row` is true if the line is a row of a table.
fn ambiguous_first_cell(line: &str, is_row: bool) -> Option<&str> {
    let cell_end = line.find(SEPARATORS).or_else(|| line.find(' ')).unwrap_or(line.len());
    let (cell, rest) = line.split_at(cell_end);
    let has_space = line.trim_start_matches('#').starts_with(' ');
    let cell_words = split_words(cell.trim_start_matches('#'));
    let is_commented_out_fault = cell_words.iter().any(|word| looks_like_number(word) || is_fault_name(word));

    let rest = split_words(rest);
    let max_words_searched = if is_row { usize::MAX } else { 1 };
    let has_fault_name = rest.iter().take(max_words_searched).any(|word| is_fault_name(word));
    let is_complete_fault = match &rest[..] {
        // A name on its own is complete if the fault's arguments are absent or optional.
        [name] => syntaxes_of(name).any(|syntax| syntax == name || syntax.ends_with(']')),
        _ => has_fault_name && rest.iter().any(|word| looks_like_number(word) || parse_node(word).is_some()),
    };

    let replaces_time = is_complete_fault && cell != "#" && !has_space && !is_commented_out_fault;
    spreadsheet_error(line).or_else(|| replaces_time.then_some(cell))
}

/// Returns the cell at the first `#` in `text`, if the cell is a spreadsheet error or might be a missing part of the
/// fault. `words` are the line's words without the comment.
fn ambiguous_later_cell<'a>(text: &'a str, words: &[String]) -> Option<&'a str> {
    let (before, rest) = text.split_at(text.find('#')?);
    let cell = rest.split(SEPARATORS).next()?;

    let starts_cell = before.is_empty() || before.ends_with([',', ';', '|', '"']);
    let has_space = cell == "#" || cell[1..].starts_with(' ');
    let may_be_incomplete = words.last().is_none_or(|last| syntaxes_of(last).any(|syntax| syntax != last));
    spreadsheet_error(rest).or_else(|| (starts_cell && !has_space && may_be_incomplete).then_some(cell))
}

fn is_fault_name(word: &str) -> bool {
    syntaxes_of(word).next().is_some()
}

/// Returns the syntax of each fault with this name, such as `crash N`.
fn syntaxes_of(name: &str) -> impl Iterator<Item = &'static str> {
    super::FAULTS.iter().map(|(syntax, ..)| *syntax).filter(move |syntax| syntax.split(' ').next() == Some(name))
}

/// The header row of a schedule that is written as a table.
struct Header {
    /// `None` if the fields are separated by spaces. A fault then spans several fields, so the columns can't be used.
    separator: Option<u8>,
    /// The kind of each column, and the unit given in brackets in its name.
    columns: Vec<(Column, String)>,
    /// The unit for times that are written without one.
    default_time_unit: String,
}

/// The kinds of column, in the order in which they appear in a schedule without a header.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Column {
    Time,
    Fault,
    Node,
    Other,
    /// A row number or a comment.
    Unused,
}

impl Header {
    /// Parses `line` as a header, or returns `None` if it isn't one.
    fn parse(line: &str) -> Option<Self> {
        let is_comment = line.starts_with('#') && !line.starts_with("#,") && !line.starts_with("#;");
        let name_parts = |text: &str| -> Vec<String> {
            text.to_lowercase().split(|character: char| !character.is_alphanumeric()).map(String::from).collect()
        };

        let classify = |name: &str| {
            let has_any_of =
                |keywords: &str| name_parts(name).iter().any(|part| keywords.split(' ').any(|keyword| keyword == part));
            match name {
                _ if has_any_of("time at when t offset timestamp") || time_unit(name).is_some() => Column::Time,
                _ if has_any_of("fault event action what command failure") => Column::Fault,
                _ if has_any_of("node nodes from to target") => Column::Node,
                "" | "#" => Column::Unused,
                _ if has_any_of("index no nr step comment comments note notes remark remarks description") => {
                    Column::Unused
                }
                _ => Column::Other,
            }
        };

        let separator = b";|\t,".iter().copied().find(|candidate| line.as_bytes().contains(candidate));
        let names = split_fields(line, separator.unwrap_or(b' ')).ok()?;

        let bracketed_unit = |name: &str| name.split(['(', ')', '[', ']']).nth(1).unwrap_or_default().trim().to_owned();
        let columns: Vec<_> = names.iter().map(|name| (classify(name), bracketed_unit(name))).collect();

        let time_column = columns.iter().position(|(column, _)| *column == Column::Time)?;
        let time_name_parts = name_parts(if separator.is_some() { &names[time_column] } else { line });
        let default_time_unit = time_name_parts.into_iter().find(|part| time_unit(part).is_some()).unwrap_or_default();

        // A line such as `at start crash-leader` is an invalid fault, and must not be skipped as a header.
        let has_fault = split_words(line).iter().any(|word| super::FAULTS.iter().any(|(syntax, ..)| syntax == word));
        let is_header =
            !is_comment && !has_fault && names.len() > 1 && !names.iter().any(|name| looks_like_number(name));
        is_header.then_some(Self { separator, columns, default_time_unit })
    }

    /// Whether `line` contains this header's separator.
    fn has_separator(&self, line: &str) -> bool {
        self.separator.is_some_and(|separator| line.as_bytes().contains(&separator))
    }

    /// Returns the fields of a row that can be part of its fault, each with its column's kind and unit.
    fn fields(&self, line: &str) -> Option<Vec<((Column, &str), String)>> {
        let separator = self.separator.filter(|_| self.has_separator(line) && !line.starts_with('#'))?;
        let fields = split_fields(line, separator).ok()?;

        // Lines are trimmed, so a tab-separated header whose first column is unnamed has lost that column.
        let is_shifted = separator == b'\t' && self.columns.len() < fields.len() && looks_like_number(&fields[1]);
        let named_columns = self.columns.iter().map(|(column, unit)| (*column, unit.as_str()));
        let columns = is_shifted.then_some((Column::Unused, "")).into_iter().chain(named_columns);
        let labelled_fields = columns.chain(std::iter::repeat((Column::Other, ""))).zip(fields);
        Some(labelled_fields.filter(|((column, _), _)| *column != Column::Unused).collect())
    }

    /// Splits a row into words, in the order of a schedule without a header, and appends the units from this header.
    fn split_row(&self, line: &str) -> Vec<String> {
        let mut words = match self.fields(line) {
            Some(mut fields) => {
                fields.retain(|(_, field)| !is_blank(field));
                fields.sort_by_key(|((column, _), _)| *column);

                let quote_with_unit = |((column, unit), field): &((Column, &str), String)| {
                    let is_amount = *column == Column::Other && ends_with_digit(field);
                    format!("\"{field}{}\" ", if is_amount { unit } else { "" })
                };
                split_words(&fields.iter().map(quote_with_unit).collect::<Vec<_>>().concat())
            }
            None => split_words(line),
        };

        if let Some(time) = words.first_mut().filter(|time| ends_with_digit(time)) {
            *time += &self.default_time_unit;
        }
        words
    }
}

/// Splits a line into normalised words. Drops comments and filler words, splits a link such as `1-2` into its nodes,
/// attaches each unit to its number, and hyphenates two-word fault names such as `power off`.
fn split_words(line: &str) -> Vec<String> {
    let line = line.split('#').next().unwrap_or_default();

    // If commas separate the fields, a number can contain a comma only inside quotes.
    let is_in_number = |at: usize| ends_with_digit(&line[..at]) && looks_like_number(&line[at + 1..]);
    let is_quoted = |at: usize| line[..at].matches('"').count() % 2 == 1;
    let is_comma_separated = line.match_indices(',').any(|(at, _)| !is_in_number(at) && !is_quoted(at));
    let spaced = line.char_indices().map(|(at, character)| match character {
        ',' if is_in_number(at) && (is_quoted(at) || !is_comma_separated) => ',',
        ',' | ';' | '|' | ':' | '=' | '"' | '“' | '”' => ' ',
        _ => character,
    });

    let is_filler = |word: &str| ["at", "node"].iter().any(|filler| filler.eq_ignore_ascii_case(word));
    let mut words: Vec<String> = Vec::new();
    for word in spaced.collect::<String>().split_whitespace().filter(|word| !is_filler(word)) {
        let link = word.split_once(['-', '–']).filter(|(one, other)| parse_node(one).and(parse_node(other)).is_some());
        let word_count = words.len();
        let is_unit = !word.contains(|character: char| character.is_ascii_digit());
        let takes_amount =
            words.get(1).is_some_and(|name| ["loss", "delay", "slow"].iter().any(|prefix| name.starts_with(prefix)));

        match (words.last_mut(), link) {
            (_, Some((one, other))) => words.extend([one, other].map(String::from)),
            (Some(last), _) if looks_like_number(last) && (time_unit(word).is_some() || takes_amount && is_unit) => {
                *last += word;
            }
            (Some(last), _) if word_count == 2 && ["off", "disk", "link"].contains(&word) => {
                *last += &format!("-{word}");
            }
            // A unit's case matters, because `Mb` can mean bits and `MB` can't.
            _ if looks_like_number(word) => words.push(word.to_owned()),
            _ => words.push(word.to_lowercase().replace('_', "-")),
        }
    }
    words
}

/// Whether `word` starts like a number.
fn looks_like_number(word: &str) -> bool {
    word.trim_start_matches(['+', '-', '.']).starts_with(|character: char| character.is_ascii_digit())
}

fn ends_with_digit(text: &str) -> bool {
    text.ends_with(|character: char| character.is_ascii_digit())
}

/// The time to split a line grows with the square of its length, and a longer line suggests the wrong file.
const MAX_LINE_LENGTH: usize = 4_096;

const SEPARATORS: [char; 4] = [',', ';', '|', '\t'];
