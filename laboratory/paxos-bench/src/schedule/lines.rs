//! Splits a schedule into words, as a person or a spreadsheet has written it.

use crate::{
    place::fields::{ERROR_CELL, error_cell, is_blank, split},
    units::{node, time, time_unit},
};

/// The number and the words of each line with a fault. The time is the first word, and a number has its unit.
///
/// The error names a line that could be both a comment and a part of a fault.
pub(super) fn read(text: &str) -> Result<Vec<(usize, Vec<String>)>, String> {
    let is_rule = |line: &str| line.chars().all(|letter| "-+|:= ".contains(letter));
    let lines = paxos_text::lines(text)
        .filter(|(_, line)| !is_rule(line) && !line.starts_with("sep=") && !line.starts_with("```"));
    let lines: Vec<(usize, &str)> = lines.collect();
    // Only titles can stand above a header. Without a header, such a line is a mistake.
    let has_time =
        |words: Vec<String>| words.first().is_some_and(|it| is_number(it)) || words.iter().any(|it| time(it).is_some());
    let above = lines.iter().take_while(|(_, line)| !has_time(words(line)));
    let header = above.filter_map(|(number, line)| Some((*number, Header::of(line)?))).last();
    for (number, line) in &lines {
        let above = header.as_ref().filter(|(first, _)| first < number).map(|(_, header)| header);
        check_comment(line, above).map_err(|why| format!("line {number}: {why}"))?;
    }
    let rows = lines.iter().filter(|(number, _)| header.as_ref().is_none_or(|(first, _)| first < number));
    let row = |(number, line): &(usize, &str)| {
        (*number, header.as_ref().map_or_else(|| words(line), |(_, header)| header.words(line)))
    };
    Ok(rows.map(row).filter(|(_, words)| !words.is_empty()).collect())
}

/// Refuses a line in which `#` may begin a cell instead of a comment. With a space after it, it always begins a
/// comment.
fn check_comment(line: &str, header: Option<&Header>) -> Result<(), String> {
    let header = header.filter(|header| header.separates(line));
    let has_index = header.is_some_and(|header| header.columns[0].0 == Column::Unused);
    if has_index && line.strip_prefix('#').is_some_and(is_number) {
        return Err("# could start either a row number or a comment\nhelp: remove it, or add a space after it".into());
    }
    let cell = match header.and_then(|header| Some((header.fields(line)?, header.words(line)))) {
        Some((fields, words)) => fields.iter().find_map(|(_, field)| later_cell(field, &words)).map(str::to_owned),
        None if line.starts_with('#') => first_cell(line, header.is_some()).map(str::to_owned),
        None => later_cell(line, &words(line)).map(str::to_owned),
    };
    cell.map_or(Ok(()), |cell| Err(format!("{cell} {ERROR_CELL}")))
}

/// The first cell of a line that begins with `#`, if it is an error, or stands in the place of the time of a fault.
fn first_cell(line: &str, is_row: bool) -> Option<&str> {
    let (cell, rest) = line.split_at(line.find(SEPARATORS).or_else(|| line.find(' ')).unwrap_or(line.len()));
    let has_space = line.trim_start_matches('#').starts_with(' ');
    let is_turned_off = words(cell.trim_start_matches('#')).iter().any(|it| is_number(it) || 0 < forms(it).count());
    let rest = words(rest);
    let has_name = rest.iter().take(if is_row { usize::MAX } else { 1 }).any(|word| 0 < forms(word).count());
    let is_whole = match &rest[..] {
        [name] => forms(name).any(|form| form == name || form.ends_with(']')),
        _ => has_name && rest.iter().any(|word| is_number(word) || node(word).is_some()),
    };
    error_cell(line).or_else(|| (is_whole && cell != "#" && !has_space && !is_turned_off).then_some(cell))
}

/// The cell at the first `#` of `text`, if it is an error, or if the `words` that remain of its line could need it.
fn later_cell<'a>(text: &'a str, words: &[String]) -> Option<&'a str> {
    let (before, rest) = text.split_at(text.find('#')?);
    let cell = rest.split(SEPARATORS).next()?;
    let begins_cell = before.is_empty() || before.ends_with([',', ';', '|', '"']);
    let has_space = cell == "#" || cell[1..].starts_with(' ');
    let is_needed = words.last().is_none_or(|last| forms(last).any(|form| form != last));
    error_cell(rest).or_else(|| (begins_cell && !has_space && is_needed).then_some(cell))
}

/// The forms of the faults with this name, such as `crash N`.
fn forms(name: &str) -> impl Iterator<Item = &'static str> {
    super::FAULTS.iter().map(|(form, ..)| *form).filter(move |form| form.split(' ').next() == Some(name))
}

/// The header of a table.
struct Header {
    /// `None` if spaces separate the fields. A fault then has several fields, so the columns say nothing.
    separator: Option<u8>,
    /// The kind of each column, and the unit that its name has in brackets.
    columns: Vec<(Column, String)>,
    /// The unit of times that have none.
    unit: String,
}

/// The kinds of columns, in the order of a line without a header.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Column {
    Time,
    Fault,
    Node,
    Other,
    /// The number of the row, or a comment.
    Unused,
}

impl Header {
    fn of(line: &str) -> Option<Self> {
        let is_comment = line.starts_with('#') && !line.starts_with("#,") && !line.starts_with("#;");
        let parts = |text: &str| -> Vec<String> {
            text.to_lowercase().split(|letter: char| !letter.is_alphanumeric()).map(String::from).collect()
        };
        let column = |name: &str| {
            let has = |known: &str| parts(name).iter().any(|part| known.split(' ').any(|it| it == part));
            match name {
                _ if has("time at when t offset timestamp") || time_unit(name).is_some() => Column::Time,
                _ if has("fault event action what command failure") => Column::Fault,
                _ if has("node nodes from to target") => Column::Node,
                "" | "#" => Column::Unused,
                _ if has("index no nr step comment comments note notes remark remarks description") => Column::Unused,
                _ => Column::Other,
            }
        };
        let separator = [b';', b'|', b'\t', b','].into_iter().find(|mark| line.as_bytes().contains(mark));
        let names = split(line, separator.unwrap_or(b' ')).ok()?;
        let in_brackets = |name: &str| name.split(['(', ')', '[', ']']).nth(1).unwrap_or_default().trim().to_owned();
        let columns: Vec<_> = names.iter().map(|name| (column(name), in_brackets(name))).collect();
        let time = columns.iter().position(|(column, _)| *column == Column::Time)?;
        let named = parts(if separator.is_some() { &names[time] } else { line });
        let unit = named.into_iter().find(|part| time_unit(part).is_some()).unwrap_or_default();
        // A line such as `at start crash-leader` is a mistake, and must not vanish as a header.
        let has_fault = words(line).iter().any(|word| super::FAULTS.iter().any(|(form, ..)| form == word));
        let is_header = !is_comment && !has_fault && 1 < names.len() && !names.iter().any(|name| is_number(name));
        is_header.then_some(Self { separator, columns, unit })
    }

    fn separates(&self, line: &str) -> bool {
        self.separator.is_some_and(|mark| line.as_bytes().contains(&mark))
    }

    /// The fields of a row that can belong to its fault, each with its column and the unit of that.
    fn fields(&self, line: &str) -> Option<Vec<((Column, &str), String)>> {
        let separator = self.separator.filter(|_| self.separates(line) && !line.starts_with('#'))?;
        let fields = split(line, separator).ok()?;
        // A line loses the tab at its beginning, so a header can lack the empty name of the first column.
        let is_shifted = separator == b'\t' && self.columns.len() < fields.len() && is_number(&fields[1]);
        let named = self.columns.iter().map(|(column, unit)| (*column, unit.as_str()));
        let columns = is_shifted.then_some((Column::Unused, "")).into_iter().chain(named);
        let all = columns.chain(std::iter::repeat((Column::Other, ""))).zip(fields);
        Some(all.filter(|((column, _), _)| *column != Column::Unused).collect())
    }

    fn words(&self, line: &str) -> Vec<String> {
        let mut words = match self.fields(line) {
            Some(mut fields) => {
                fields.retain(|(_, field)| !is_blank(field));
                fields.sort_by_key(|((column, _), _)| *column);
                let quoted = |((column, unit), field): &((Column, &str), String)| {
                    let is_amount = *column == Column::Other && field.ends_with(|letter: char| letter.is_ascii_digit());
                    format!("\"{field}{}\" ", if is_amount { unit } else { "" })
                };
                words(&fields.iter().map(quoted).collect::<Vec<_>>().concat())
            }
            None => words(line),
        };
        if let Some(time) = words.first_mut().filter(|time| time.ends_with(|letter: char| letter.is_ascii_digit())) {
            *time += &self.unit;
        }
        words
    }
}

fn words(line: &str) -> Vec<String> {
    let line = line.split('#').next().unwrap_or_default();
    // If commas separate the fields, a number can have one only within quotes.
    let is_in_number = |at: usize| line[..at].ends_with(|it: char| it.is_ascii_digit()) && is_number(&line[at + 1..]);
    let is_quoted = |at: usize| line[..at].matches('"').count() % 2 == 1;
    let has_fields = line.match_indices(',').any(|(at, _)| !is_in_number(at) && !is_quoted(at));
    let spaced = line.char_indices().map(|(at, letter)| match letter {
        ',' if is_in_number(at) && (is_quoted(at) || !has_fields) => ',',
        ',' | ';' | '|' | ':' | '=' | '"' | '“' | '”' => ' ',
        _ => letter,
    });
    let is_filler = |word: &str| ["at", "node"].iter().any(|filler| filler.eq_ignore_ascii_case(word));
    let mut words: Vec<String> = Vec::new();
    for word in spaced.collect::<String>().split_whitespace().filter(|word| !is_filler(word)) {
        let link = word.split_once(['-', '–']).filter(|(one, other)| node(one).and(node(other)).is_some());
        let (count, is_unit) = (words.len(), !word.contains(|letter: char| letter.is_ascii_digit()));
        let has_amount =
            words.get(1).is_some_and(|name| ["loss", "delay", "slow"].iter().any(|it| name.starts_with(it)));
        match (words.last_mut(), link) {
            (_, Some((one, other))) => words.extend([one, other].map(String::from)),
            (Some(last), _) if is_number(last) && (time_unit(word).is_some() || has_amount && is_unit) => *last += word,
            (Some(last), _) if count == 2 && ["off", "disk", "link"].contains(&word) => *last += &format!("-{word}"),
            // The case of a unit matters: `Mb` can mean bits, and `MB` cannot.
            _ if is_number(word) => words.push(word.to_owned()),
            _ => words.push(word.to_lowercase().replace('_', "-")),
        }
    }
    words
}

/// Whether a word begins as a number does.
fn is_number(word: &str) -> bool {
    word.trim_start_matches(['+', '-', '.']).starts_with(|letter: char| letter.is_ascii_digit())
}

const SEPARATORS: [char; 4] = [',', ';', '|', '\t'];
