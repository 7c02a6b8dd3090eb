//! Leaves out the columns that have no places and no round trips: an index, and the other statistics of a pair.

use super::{
    fields::{Row, can_be_name, is_header, is_name, is_sum},
    scale::is_one_way,
};

/// Removes a first column that numbers the rows, as pandas and R write it.
pub(super) fn drop_index(rows: &mut [Row]) {
    let (header, body) = rows.split_at_mut(is_header(&rows[0].1).into());
    let numbers: Option<Vec<u64>> = body.iter().map(|(_, fields)| fields[0].parse().ok()).collect();
    let Some(numbers) = numbers.filter(|numbers| !numbers.is_empty()) else { return };
    let is_named =
        header.iter().any(|(_, names)| ["", "#"].contains(&&*names[0]) || has(&names[0], "index idx id no nr row"));
    let has_places = body.iter().all(|(_, fields)| fields.get(1).is_some_and(|field| is_name(field)));
    let counts = numbers[0] <= 1 && numbers.iter().zip(numbers[0]..).all(|(number, nth)| *number == nth);
    let has_times = header.iter().any(|(_, names)| rank(&names[0]).0 < UNKNOWN);
    if has_times || !(has_places || is_named && counts) || body.iter().any(|(_, fields)| fields.len() < 2) {
        return;
    }
    // R writes no name for this column.
    let longest = body.iter().map(|(_, fields)| fields.len()).max().unwrap_or(0);
    let header = header.iter_mut().filter(|(_, names)| is_named || longest <= names.len());
    header.chain(body).for_each(|(_, fields)| _ = fields.remove(0));
}

/// Reduces a list of pairs with more columns, such as `from,to,min,avg,max`, to two places and a time. Returns a
/// sentence that names the column of the times.
pub(super) fn select(rows: &mut [Row]) -> Result<Option<String>, String> {
    let (line, header) = rows[0].clone();
    let body: Vec<&Row> = rows[1..].iter().filter(|(_, fields)| !is_sum(fields)).collect();
    let has_name = |fields: &[String], column: usize| fields.get(column).is_some_and(|field| can_be_name(field));
    let has_places = |column: usize| body.iter().any(|(_, fields)| fields.get(column).is_some_and(|it| is_name(it)));
    let find = |words| (0..header.len()).find(|column| has_places(*column) && has(&header[*column], words));
    let named = find("from src source origin sender").zip(find("to dst dest destination target receiver"));
    let named = named.filter(|(from, to)| from != to);
    let (from, to) = named.unwrap_or((0, 1));
    let lacks_place = body.iter().find(|(_, fields)| !has_name(fields, from) || !has_name(fields, to));
    let is_list = named.is_some() || lacks_place.is_none() && has_places(to);
    let is_table = named.is_none()
        && body.iter().any(|(_, fields)| fields.iter().take(2).any(|name| header[1..].contains(name)))
        && is_header(&header);
    if !is_list || is_table || header.len() < 3 || header.len() == 3 && from + to == 1 {
        return Ok(None);
    }
    if let Some((line, _)) = lacks_place {
        return Err(format!("line {line}: expected two location names"));
    }
    if !is_header(&header) {
        let advice = "add a header that names the columns, such as from,to,min,avg,max";
        return if is_name(&header[1]) {
            Err(format!("line {line}: found several numbers for one pair of locations\nhelp: {advice}"))
        } else {
            Ok(None)
        };
    }
    let others: Vec<usize> = (0..header.len()).filter(|column| ![from, to].contains(column)).collect();
    let best = others.iter().map(|column| rank(&header[*column])).min();
    let time = match others.iter().filter(|column| Some(rank(&header[**column])) == best).collect::<Vec<_>>()[..] {
        [time] if others.len() == 1 || rank(&header[*time]).0 < UNKNOWN => *time,
        _ => {
            return Err(format!(
                "line {line}: cannot tell which column contains the round-trip times\n\
                 help: name that column avg, and no other"
            ));
        }
    };
    let unit = others.into_iter().find(|column| has(&header[*column], "unit units") && *column != time);
    for (number, fields) in rows {
        if header.len() < fields.len() {
            return Err(format!(
                "line {number}: found {} fields, but the header has only {}",
                fields.len(),
                header.len()
            ));
        }
        let field = |column: usize| fields.get(column).cloned().unwrap_or_default();
        let unit = unit.filter(|_| *number != line && !field(time).is_empty()).map(field).unwrap_or_default();
        *fields = vec![field(from), field(to), field(time) + &unit];
    }
    Ok((3 < header.len()).then(|| format!("line {line}: using only the column {:?}", header[time])))
}

/// The column with the lowest rank is the best measure of a usual round trip.
fn rank(name: &str) -> (usize, bool) {
    let is_other = has(name, "min max mdev std stdev stddev jitter loss count p90 p95 p99 bandwidth date");
    let kinds = ["avg average mean", "median p50", "rtt latency ping delay trip", "ms"];
    (kinds.iter().position(|words| has(name, words)).filter(|_| !is_other).unwrap_or(UNKNOWN), is_one_way(name))
}

/// Whether the name of a column has one of these words.
fn has(name: &str, words: &str) -> bool {
    name.to_lowercase()
        .split(|letter: char| !letter.is_alphanumeric())
        .any(|part| words.split(' ').any(|it| it == part))
}

/// The rank of a column whose name says nothing about a usual round trip.
const UNKNOWN: usize = usize::MAX;
