//! Splits a text into rows of fields, as a person, a spreadsheet or a web page has written them.

use crate::{MILLISECOND, SECOND, Time, units::time_unit};

/// The number of a line, and its fields.
pub(super) type Row = (usize, Vec<String>);

/// The lines with fields, without titles and empty columns.
pub(super) fn rows(text: &str) -> Result<Vec<Row>, String> {
    let broken = paxos_text::lines(text).find_map(|(number, line)| Some((number, error_cell(line)?)));
    if let Some((number, cell)) = broken {
        return Err(format!("line {number}: {cell} {ERROR_CELL}"));
    }
    let lines = lines(text);
    let separates = |mark: &u8| lines.len() <= 2 * lines.iter().filter(|(_, line)| has(line, (*mark).into())).count();
    let separator = [b';', b'|', b'\t', b','].into_iter().find(separates).unwrap_or(b' ');
    let row = |(number, line): &(usize, String)| {
        Ok((*number, split(line, separator).map_err(|error| format!("line {number}: {error}"))?))
    };
    let mut rows = lines.iter().map(row).collect::<Result<Vec<Row>, String>>()?;
    rows.retain(|(_, fields)| !fields.is_empty());
    let filled = |(_, fields): &Row| fields.iter().filter(|field| !field.is_empty()).count();
    let mut titles = rows.iter().take_while(|row| filled(row) < 2).count();
    // A row above the names can group them, for example by continent.
    if let [above, names, ..] = &rows[titles..] {
        titles += usize::from(is_header(&above.1) && is_header(&names.1) && filled(above) + 1 < names.1.len());
    }
    let has_header = rows.get(titles).is_some_and(|(_, fields)| is_header(fields));
    rows.drain(..if has_header { titles } else { 0 });
    let empty = rows.iter().map(|(_, fields)| fields.iter().take_while(|field| field.is_empty()).count()).min();
    rows.iter_mut().for_each(|(_, fields)| _ = fields.drain(..empty.unwrap_or(0)));
    Ok(rows)
}

pub(super) fn is_header(fields: &[String]) -> bool {
    let rest = || fields.iter().skip(1);
    rest().all(|field| can_be_name(field) || field.is_empty()) && rest().any(|field| is_name(field))
}

/// Whether a field means "no time" if it stands where a time belongs.
pub(crate) fn is_blank(field: &str) -> bool {
    DASHES.contains(&field) || ["x", "n/a", "#n/a", "na", "nan", "null"].iter().any(|it| it.eq_ignore_ascii_case(field))
}

/// The error of a spreadsheet with which `text` begins, such as `#REF!`, `#N/A` or `#####`. It looks like a comment.
/// Each language has its own errors, so only their form counts: capitals, with a mark or as a whole field.
pub(crate) fn error_cell(text: &str) -> Option<&str> {
    let end = text.find([',', ';', '|', '\t', '"', ' ']).unwrap_or(text.len());
    let (cell, rest) = text.split_at(end);
    let name = cell.strip_prefix('#').filter(|name| !name.is_empty())?;
    let has_capitals = !name.starts_with(|letter: char| letter.is_ascii_digit()) && !name.contains(char::is_lowercase);
    let has_mark = name.ends_with(['!', '?']) || name.contains('/');
    let is_field = !rest.is_empty() && !rest.starts_with(' ');
    (has_capitals && (has_mark || is_field)).then_some(cell)
}

/// Whether a field is a name if it stands where a name belongs. There, `NA` can be North America.
pub(super) fn can_be_name(field: &str) -> bool {
    !DASHES.contains(&field) && number(field).is_none()
}

/// Whether a field can only be a name.
pub(super) fn is_name(field: &str) -> bool {
    can_be_name(field) && !is_blank(field)
}

/// Whether this is the name of a row or a column that a spreadsheet has computed from the others.
pub(super) fn is_summary(name: &str) -> bool {
    let words = "total totals sum subtotal all mean average avg median min max minimum maximum std stdev stddev count \
                 summe gesamt gesamtergebnis mittelwert moyenne";
    let (name, fillers) =
        (name.to_lowercase(), ["", "grand", "général", "overall", "row", "column", "latency", "rtt", "ms"]);
    let rest: Vec<_> = name.split([' ', ':', '.', '(', ')']).filter(|word| !fillers.contains(word)).collect();
    matches!(rest[..], [word] if words.split(' ').any(|it| it == word))
}

/// Whether this is the row with the sum of a list of pairs.
pub(super) fn is_sum(fields: &[String]) -> bool {
    is_summary(&fields[0]) && fields.get(1).is_none_or(|it| !can_be_name(it))
}

/// A number of milliseconds, also with a decimal comma or with a unit.
pub(super) fn number(field: &str) -> Option<f64> {
    in_unit(field, MILLISECOND)
}

/// The same for a file whose numbers are in the unit `usual`, unless they have their own.
pub(super) fn in_unit(field: &str, usual: Time) -> Option<f64> {
    let digits = field.trim_end_matches(char::is_alphabetic);
    let unit = if digits.len() == field.len() { usual } else { unit(&field[digits.len()..])? };
    let number = digits.trim_end().replace(',', ".").parse().ok().filter(|number: &f64| number.is_finite())?;
    Some(if unit == MILLISECOND { number } else { number * unit as f64 / MILLISECOND as f64 })
}

/// The length of a unit of round trips. `min` is none, because it names a column.
pub(super) fn unit(word: &str) -> Option<Time> {
    time_unit(word).filter(|unit| *unit <= SECOND)
}

/// The lines with their numbers, without comments, rules, and the text around the tables of a Markdown page.
fn lines(text: &str) -> Vec<(usize, String)> {
    let text = text.trim_start_matches('\u{feff}').replace("\r\r\n", "\n").replace("\r\n", "\n");
    let all = || text.split(['\n', '\r']);
    let is_rule = |line: &str| line.chars().all(|letter| "-+|:=,;\" \t".contains(letter));
    let is_markdown = all().any(|line| is_rule(line) && line.contains('|') && line.contains('-'));
    // `#` can also be the name of a column that numbers the rows.
    let is_index = |line: &str| line.strip_prefix("#,").or(line.strip_prefix("#;")).is_some_and(|it| !is_rule(it));
    let is_comment =
        |line: &str| ["#", "sep=", "```"].iter().any(|mark| line.trim_start().starts_with(mark)) && !is_index(line);
    let has_data = |line: &str| !is_rule(line) && !is_comment(line) && (!is_markdown || line.contains('|'));
    let mut lines: Vec<(usize, String)> = Vec::new();
    for (nth, line) in (1..).zip(all()).filter(|(_, line)| has_data(line)) {
        match lines.last_mut() {
            // A browser copies a row of cloudping as its name and a tab, and then a line for each time.
            Some((_, row)) if row.ends_with('\t') && line.ends_with("ms") && number(line).is_some() => {
                row.extend([line, "\t"]);
            }
            // Tabs at the beginning of a line are empty fields, so the lines are not trimmed.
            _ => lines.push((nth, line.to_owned())),
        }
    }
    lines
}

/// Whether `mark` separates fields in this line. Within quotes or as a decimal comma, it does not.
fn has(line: &str, mark: char) -> bool {
    let mut words = line.split('"').step_by(2).flat_map(|unquoted| unquoted.split(' '));
    let is_decimal = |word: &str| mark == ',' && word != line.trim() && word.split(',').all(|it| number(it).is_some());
    words.any(|word| word.contains(mark) && !(is_decimal(word) && number(word).is_some()))
}

/// The fields of a line, without their quotes and markup.
pub(crate) fn split(line: &str, separator: u8) -> csv::Result<Vec<String>> {
    let mark = char::from(separator);
    // Building a reader takes much longer than splitting a line, and a list of pairs has many lines.
    let mut fields: Vec<String> = if line.contains('"') {
        // A quote counts only at the beginning of a field.
        let line = line.replace(&format!("{mark} \""), &format!("{mark}\""));
        let mut reader = csv::ReaderBuilder::new().has_headers(false).delimiter(separator).from_reader(line.as_bytes());
        reader.records().next().transpose()?.iter().flatten().map(without_markup).collect()
    } else {
        line.split(mark).map(without_markup).collect()
    };
    if mark == ' ' {
        fields.retain(|field| !field.is_empty());
        // A unit belongs to the number before it. But after the number of a row, `us` is a place.
        for at in (2..fields.len()).rev() {
            if unit(&fields[at]).is_some() && number(&fields[at - 1]).is_some() {
                let unit = fields.remove(at);
                fields[at - 1] += &unit;
            }
        }
        fields.retain(|field| field != "ms");
    }
    fields.truncate(fields.iter().rposition(|field| !field.is_empty()).map_or(0, |last| last + 1));
    Ok(fields)
}

/// The text of a field that is bold, in italics, code or a link.
fn without_markup(field: &str) -> String {
    let field = field.replace("**", "").replace("<br>", " ").replace(char::is_control, " ");
    let marks = [("<b>", "</b>"), ("__", "__"), ("_", "_"), ("*", "*"), ("`", "`")];
    let text = marks.iter().fold(field.trim(), |text, (open, close)| {
        text.strip_prefix(open).and_then(|rest| rest.strip_suffix(close)).unwrap_or(text)
    });
    text.strip_prefix('[').and_then(|link| link.split_once("](")).map_or(text, |(text, _)| text).trim().to_owned()
}

/// What to say after an [`error_cell`].
pub(crate) const ERROR_CELL: &str =
    "looks like a spreadsheet error\nhelp: fix the cell or, if it is a comment, add a space after the #";
const DASHES: [&str; 5] = ["", "-", "--", "–", "—"];
