//! Removes the irrelevant columns from a file of round-trip times: a row index, and any extra statistics for each pair
//! of locations.

use super::{
    fields::{Row, can_be_name, is_header, is_name, is_total_row},
    scale::mentions_one_way,
};

/// Removes the first column if it only numbers the rows, as in files written by pandas and R.
pub(super) fn drop_index(rows: &mut [Row]) {
    let (_, first_row) = &rows[0];
    let header_len = usize::from(is_header(first_row));
    let (header, body) = rows.split_at_mut(header_len);
    let numbers: Option<Vec<u64>> = body.iter().map(|(_, fields)| fields[0].parse().ok()).collect();
    let Some(numbers) = numbers.filter(|numbers| !numbers.is_empty()) else { return };

    let is_index_heading =
        |heading: &str| ["", "#"].contains(&heading) || contains_word(heading, "index idx id no nr row");
    let has_index_heading = header.iter().any(|(_, names)| is_index_heading(&names[0]));
    let names_follow = body.iter().all(|(_, fields)| fields.get(1).is_some_and(|field| is_name(field)));
    let is_consecutive =
        numbers[0] <= 1 && numbers.iter().zip(numbers[0]..).all(|(number, expected)| *number == expected);
    let holds_times = header.iter().any(|(_, names)| column_rank(&names[0]).suggests_times());

    let is_index = !holds_times && (names_follow || has_index_heading && is_consecutive);
    if !is_index || body.iter().any(|(_, fields)| fields.len() < 2) {
        return;
    }

    // R doesn't write a heading for this column, so the header may have no field to remove.
    let max_fields = body.iter().map(|(_, fields)| fields.len()).max().unwrap_or(0);
    let header_with_index = header.iter_mut().filter(|(_, names)| has_index_heading || names.len() >= max_fields);
    for (_, fields) in header_with_index.chain(body) {
        fields.remove(0);
    }
}

/// Reduces a list of pairs with extra columns, such as `from,to,min,avg,max`, to two locations and one time per row. If
/// there were several columns to choose from, returns a note that tells the user which one is used.
pub(super) fn select_time_column(rows: &mut [Row]) -> Result<Option<String>, String> {
    let (header_line, header) = rows[0].clone();
    let body: Vec<&Row> = rows[1..].iter().filter(|(_, fields)| !is_total_row(fields)).collect();

    let has_name = |fields: &[String], column: usize| fields.get(column).is_some_and(|field| can_be_name(field));
    let has_locations =
        |column: usize| body.iter().any(|(_, fields)| fields.get(column).is_some_and(|field| is_name(field)));

    let find_column =
        |words| (0..header.len()).find(|column| has_locations(*column) && contains_word(&header[*column], words));
    let named_endpoints =
        find_column("from src source origin sender").zip(find_column("to dst dest destination target receiver"));
    let named_endpoints = named_endpoints.filter(|(from, to)| from != to);
    let (from, to) = named_endpoints.unwrap_or((0, 1));

    // Leave the rows alone unless they are a list of pairs with extra or reordered columns.
    let incomplete_row = body.iter().find(|(_, fields)| !has_name(fields, from) || !has_name(fields, to));
    let is_pair_list = named_endpoints.is_some() || incomplete_row.is_none() && has_locations(to);
    let is_matrix = named_endpoints.is_none()
        && body.iter().any(|(_, fields)| fields.iter().take(2).any(|name| header[1..].contains(name)))
        && is_header(&header);
    let has_nothing_to_drop = header.len() < 3 || header.len() == 3 && from + to == 1;
    if !is_pair_list || is_matrix || has_nothing_to_drop {
        return Ok(None);
    }

    if let Some((line, _)) = incomplete_row {
        return Err(format!("line {line}: expected two location names"));
    }
    if !is_header(&header) {
        let advice = "add a header that names the columns, such as from,to,min,avg,max";
        return if is_name(&header[1]) {
            Err(format!("line {header_line}: found several numbers for one pair of locations\nhelp: {advice}"))
        } else {
            Ok(None)
        };
    }

    let other_columns: Vec<usize> = (0..header.len()).filter(|column| ![from, to].contains(column)).collect();
    let Some(time_column) = best_time_column(&header, &other_columns) else {
        return Err(format!(
            "line {header_line}: cannot tell which column contains the round-trip times\n\
             help: name that column avg, and no other"
        ));
    };

    // Reduce each row to three fields. If the unit has its own column, append it to the time.
    let unit_column = other_columns
        .into_iter()
        .find(|column| contains_word(&header[*column], "unit units") && *column != time_column);
    for (line, fields) in rows {
        if fields.len() > header.len() {
            return Err(format!(
                "line {line}: found {} fields, but the header has only {}",
                fields.len(),
                header.len()
            ));
        }

        let field = |column: usize| fields.get(column).cloned().unwrap_or_default();
        let has_time = *line != header_line && !field(time_column).is_empty();
        let unit = unit_column.filter(|_| has_time).map(field).unwrap_or_default();
        *fields = vec![field(from), field(to), field(time_column) + &unit];
    }

    Ok((header.len() > 3).then(|| format!("line {header_line}: using only the column {:?}", header[time_column])))
}

/// Picks the candidate column whose heading best describes a typical round trip. Returns `None` if none stands out.
fn best_time_column(header: &[String], candidates: &[usize]) -> Option<usize> {
    let rank_of = |column: &usize| column_rank(&header[*column]);
    let best_rank = candidates.iter().map(rank_of).min()?;
    let best_columns: Vec<usize> = candidates.iter().copied().filter(|column| rank_of(column) == best_rank).collect();

    match best_columns[..] {
        [column] if candidates.len() == 1 || best_rank.suggests_times() => Some(column),
        _ => None,
    }
}

/// How well a column's heading describes a typical round trip. The lowest rank is the best, and one-way delays lose
/// ties.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ColumnRank {
    preference: usize,
    is_one_way: bool,
}

impl ColumnRank {
    const fn suggests_times(&self) -> bool {
        self.preference < UNRANKED
    }
}

fn column_rank(heading: &str) -> ColumnRank {
    let is_other_statistic =
        contains_word(heading, "min max mdev std stdev stddev jitter loss count p90 p95 p99 bandwidth date");
    let preferred_words = ["avg average mean", "median p50", "rtt latency ping delay trip", "ms"];
    let preference = preferred_words.iter().position(|words| contains_word(heading, words));
    let preference = preference.filter(|_| !is_other_statistic).unwrap_or(UNRANKED);
    ColumnRank { preference, is_one_way: mentions_one_way(heading) }
}

/// Returns whether `heading` contains one of the space-separated `words`.
fn contains_word(heading: &str, words: &str) -> bool {
    heading
        .to_lowercase()
        .split(|letter: char| !letter.is_alphanumeric())
        .any(|part| words.split(' ').any(|word| word == part))
}

/// The preference of a column whose heading doesn't suggest a typical round trip.
const UNRANKED: usize = usize::MAX;
