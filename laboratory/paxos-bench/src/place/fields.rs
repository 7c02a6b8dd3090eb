//! Splits a file of round-trip times into rows of fields, and classifies each field as a name, a time or a blank. The
//! text may have been typed by hand, exported from a spreadsheet or copied from a web page.

use crate::{MILLISECOND, SECOND, Time, units::time_unit};

/// A line number and that line's fields.
pub(super) type Row = (usize, Vec<String>);

/// Splits `text` into rows, dropping any titles above the header and any empty columns on the left.
pub(super) fn parse_rows(text: &str) -> Result<Vec<Row>, String> {
    let first_error =
        paxos_text::lines(text).find_map(|(line_number, line)| Some((line_number, spreadsheet_error(line)?)));
    if let Some((line_number, cell)) = first_error {
        return Err(format!("line {line_number}: {cell} {SPREADSHEET_ERROR_HELP}"));
    }

    // Use the first separator that occurs in at least half of the lines.
    let lines = data_lines(text);
    let is_common = |separator: &u8| {
        let line_count = lines.iter().filter(|(_, line)| contains_separator(line, (*separator).into())).count();
        2 * line_count >= lines.len()
    };
    let separator = b";|\t,".iter().copied().find(is_common).unwrap_or(b' ');

    let parse_row = |(line_number, line): &(usize, String)| {
        let fields = split_fields(line, separator).map_err(|error| format!("line {line_number}: {error}"))?;
        Ok((*line_number, fields))
    };
    let mut rows = lines.iter().map(parse_row).collect::<Result<Vec<Row>, String>>()?;
    rows.retain(|(_, fields)| !fields.is_empty());

    drop_titles(&mut rows);
    drop_empty_left_columns(&mut rows);
    Ok(rows)
}

/// Removes the leading rows with fewer than two filled fields, provided that a header follows them.
fn drop_titles(rows: &mut Vec<Row>) {
    let count_filled = |fields: &[String]| fields.iter().filter(|field| !field.is_empty()).count();
    let mut title_count = rows.iter().take_while(|(_, fields)| count_filled(fields) < 2).count();

    // A row above the names may group them, for example by continent. Treat it as another title.
    if let [(_, groups), (_, names), ..] = &rows[title_count..] {
        title_count += usize::from(is_header(groups) && is_header(names) && count_filled(groups) + 1 < names.len());
    }

    if rows.get(title_count).is_some_and(|(_, fields)| is_header(fields)) {
        rows.drain(..title_count);
    }
}

fn drop_empty_left_columns(rows: &mut [Row]) {
    let leading_blanks = |(_, fields): &Row| fields.iter().take_while(|field| field.is_empty()).count();
    let empty_columns = rows.iter().map(leading_blanks).min().unwrap_or(0);
    for (_, fields) in rows {
        fields.drain(..empty_columns);
    }
}

/// Returns whether a row looks like a header, which has names rather than numbers after its first field.
pub(super) fn is_header(fields: &[String]) -> bool {
    let rest = || fields.iter().skip(1);
    rest().all(|field| can_be_name(field) || field.is_empty()) && rest().any(|field| is_name(field))
}

/// Returns whether a field means "no value" when it appears where a time is expected.
pub(crate) fn is_blank(field: &str) -> bool {
    DASHES.contains(&field)
        || ["x", "n/a", "#n/a", "na", "nan", "null"].iter().any(|placeholder| placeholder.eq_ignore_ascii_case(field))
}

/// Returns the spreadsheet error at the start of `text`, such as `#REF!`, `#N/A` or `#####`, which would otherwise be
/// mistaken for a comment.
///
/// These errors differ between languages, so they are recognised by their form: capital letters that either come with
/// punctuation or fill a whole field.
pub(crate) fn spreadsheet_error(text: &str) -> Option<&str> {
    let end = text.find([',', ';', '|', '\t', '"', ' ']).unwrap_or(text.len());
    let (cell, rest) = text.split_at(end);
    let name = cell.strip_prefix('#').filter(|name| !name.is_empty())?;

    let is_upper_case = !name.starts_with(|letter: char| letter.is_ascii_digit()) && !name.contains(char::is_lowercase);
    let has_punctuation = name.ends_with(['!', '?']) || name.contains('/');
    let fills_field = !rest.is_empty() && !rest.starts_with(' ');
    (is_upper_case && (has_punctuation || fills_field)).then_some(cell)
}

/// Returns whether a field counts as a name when it appears where a name is expected. In that position, `NA` may stand
/// for North America.
pub(super) fn can_be_name(field: &str) -> bool {
    !DASHES.contains(&field) && parse_millis(field).is_none()
}

/// Returns whether a field can only be a name.
pub(super) fn is_name(field: &str) -> bool {
    can_be_name(field) && !is_blank(field)
}

/// Returns whether `name` labels a row or column that a spreadsheet computed from the others, such as "Grand Total".
pub(super) fn is_summary(name: &str) -> bool {
    let summary_words = "total totals sum subtotal all mean average avg median min max minimum maximum std stdev \
                         stddev count summe gesamt gesamtergebnis mittelwert moyenne";
    let name = name.to_lowercase();
    let filler_words = ["", "grand", "général", "overall", "row", "column", "latency", "rtt", "ms"];
    let words: Vec<_> = name.split([' ', ':', '.', '(', ')']).filter(|word| !filler_words.contains(word)).collect();
    matches!(words[..], [word] if summary_words.split(' ').any(|summary_word| summary_word == word))
}

/// Returns whether this is the totals row of a list of pairs.
pub(super) fn is_total_row(fields: &[String]) -> bool {
    is_summary(&fields[0]) && fields.get(1).is_none_or(|field| !can_be_name(field))
}

/// Parses a time in milliseconds. The field may use a decimal comma or specify another unit.
pub(super) fn parse_millis(field: &str) -> Option<f64> {
    parse_millis_with_unit(field, MILLISECOND)
}

/// Like [`parse_millis`], but a number without a unit is taken to be in `default_unit`.
pub(super) fn parse_millis_with_unit(field: &str, default_unit: Time) -> Option<f64> {
    let digits = field.trim_end_matches(char::is_alphabetic);
    let unit = if digits.len() == field.len() { default_unit } else { parse_unit(&field[digits.len()..])? };
    let number = digits.trim_end().replace(',', ".").parse().ok().filter(|number: &f64| number.is_finite())?;
    Some(if unit == MILLISECOND { number } else { number * unit as f64 / MILLISECOND as f64 })
}

/// Returns the length of the time unit that `word` names. Minutes are excluded, because `min` is a common column
/// heading.
pub(super) fn parse_unit(word: &str) -> Option<Time> {
    time_unit(word).filter(|unit| *unit <= SECOND)
}

/// Returns the numbered lines that contain data, skipping comments, horizontal rules and the prose around Markdown
/// tables.
fn data_lines(text: &str) -> Vec<(usize, String)> {
    // Normalise the line endings.
    let text = text.replace("\r\r\n", "\n").replace("\r\n", "\n");
    let all_lines = || text.split(['\n', '\r']);

    let is_horizontal_rule = |line: &str| line.chars().all(|letter| "-+|:=,;\" \t".contains(letter));
    let is_markdown = all_lines().any(|line| is_horizontal_rule(line) && line.contains('|') && line.contains('-'));
    // `#` may also be the heading of a column that numbers the rows.
    let is_index_heading =
        |line: &str| line.strip_prefix("#,").or(line.strip_prefix("#;")).is_some_and(|rest| !is_horizontal_rule(rest));
    let is_comment = |line: &str| {
        ["#", "sep=", "```"].iter().any(|prefix| line.trim_start().starts_with(prefix)) && !is_index_heading(line)
    };
    let has_data = |line: &str| !is_horizontal_rule(line) && !is_comment(line) && (!is_markdown || line.contains('|'));

    let mut lines: Vec<(usize, String)> = Vec::new();
    for (line_number, line) in (1..).zip(all_lines()).filter(|(_, line)| has_data(line)) {
        match lines.last_mut() {
            // A browser copies a row of the cloudping table as its name and a tab, followed by one line per time.
            Some((_, row)) if row.ends_with('\t') && line.ends_with("ms") && parse_millis(line).is_some() => {
                row.extend([line, "\t"]);
            }
            // Leading tabs are empty fields, so the line isn't trimmed.
            _ => lines.push((line_number, line.to_owned())),
        }
    }
    lines
}

/// Returns whether `separator` separates fields in this line. It doesn't count inside quotes or as a decimal comma.
fn contains_separator(line: &str, separator: char) -> bool {
    // After splitting at the quotes, every other part is outside them.
    let mut words = line.split('"').step_by(2).flat_map(|unquoted| unquoted.split(' '));
    let is_decimal = |word: &str| {
        separator == ',' && word != line.trim() && word.split(',').all(|part| parse_millis(part).is_some())
    };
    words.any(|word| word.contains(separator) && !(is_decimal(word) && parse_millis(word).is_some()))
}

/// Splits a line into fields, removing their quotes and markup.
pub(crate) fn split_fields(line: &str, separator: u8) -> csv::Result<Vec<String>> {
    let separator_char = char::from(separator);
    // Building a CSV reader takes much longer than splitting a line, and a list of pairs has many lines.
    let mut fields: Vec<String> = if line.contains('"') {
        // The reader recognises a quote only at the very start of a field.
        let line = line.replace(&format!("{separator_char} \""), &format!("{separator_char}\""));
        let mut reader = csv::ReaderBuilder::new().has_headers(false).delimiter(separator).from_reader(line.as_bytes());
        reader.records().next().transpose()?.iter().flatten().map(without_markup).collect()
    } else {
        line.split(separator_char).map(without_markup).collect()
    };

    if separator_char == ' ' {
        fields.retain(|field| !field.is_empty());
        // Attach a unit to the number before it. The second field is skipped, because `us` after a row number is a
        // location.
        for index in (2..fields.len()).rev() {
            if parse_unit(&fields[index]).is_some() && parse_millis(&fields[index - 1]).is_some() {
                let unit = fields.remove(index);
                fields[index - 1] += &unit;
            }
        }
        fields.retain(|field| field != "ms");
    }

    let len_without_trailing_blanks = fields.iter().rposition(|field| !field.is_empty()).map_or(0, |last| last + 1);
    fields.truncate(len_without_trailing_blanks);
    Ok(fields)
}

/// Strips bold, italic, code and link markup from a field.
fn without_markup(field: &str) -> String {
    let field = field.replace("**", "").replace("<br>", " ").replace(char::is_control, " ");
    let delimiters = [("<b>", "</b>"), ("__", "__"), ("_", "_"), ("*", "*"), ("`", "`")];
    let text = delimiters.iter().fold(field.trim(), |text, (open, close)| {
        text.strip_prefix(open).and_then(|rest| rest.strip_suffix(close)).unwrap_or(text)
    });

    let link = text.strip_prefix('[').and_then(|link| link.split_once("]("));
    link.map_or(text, |(link_text, _)| link_text).trim().to_owned()
}

/// The message that follows a [`spreadsheet_error`].
pub(crate) const SPREADSHEET_ERROR_HELP: &str =
    "looks like a spreadsheet error\nhelp: fix the cell or, if it is a comment, add a space after the #";

/// Fields that stand for an empty cell.
const DASHES: [&str; 5] = ["", "-", "--", "–", "—"];
