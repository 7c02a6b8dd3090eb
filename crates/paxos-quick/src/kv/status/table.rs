//! The table of `paxos kv status`. Each column is as wide as its longest text.

use std::time::Duration;

use paxos_process::NodeId;
use paxos_server::{Inspection, inspect::Inspected, states::Comparison};

use super::mean_sync;
use crate::kv::Named;

/// A node, its address, and its state or the reason why it is unknown.
struct Row(String, String, Result<[String; 8], String>);

/// The lines of the table.
pub(super) fn table(
    Named { config, silent, .. }: &Named,
    inspected: &Inspected,
    states: &Comparison,
    leader: Option<NodeId>,
) -> Vec<String> {
    let titles = ["ballot", "chosen", "applied", "keys", "queue", "sync", "log", "digest"].map(str::to_owned);
    let mut rows = vec![Row("node".into(), "address".into(), Ok(titles))];
    for (node, found) in inspected {
        let star = if leader == Some(*node) { "*" } else { "" };
        let found = found.as_ref().map(|found| cells(found, digest(*node, found, states))).map_err(ToString::to_string);
        rows.push(Row(format!("{node}{star}"), config.nodes[node].to_string(), found));
    }
    rows.extend(silent.iter().map(|(address, why)| Row("?".into(), address.to_string(), Err(why.clone()))));
    lines(&rows)
}

fn digest(node: NodeId, Inspection { status, .. }: &Inspection, states: &Comparison) -> String {
    let own = (status.digest != 0).then_some((status.applied, status.digest));
    match if states.is_status_partial { states.compared.get(&node).copied() } else { own } {
        Some((slot, digest)) if slot == status.applied => format!("{digest:016x}"),
        Some((slot, digest)) => format!("{digest:016x} at {}", slot.0),
        None => "-".into(),
    }
}

fn cells(inspection: &Inspection, digest: String) -> [String; 8] {
    let status = &inspection.status;
    [
        status.ballot.map_or("-".into(), |ballot| ballot.to_string()),
        status.chosen.0.to_string(),
        status.applied.0.to_string(),
        status.keys.to_string(),
        format!("{}+{}+{}", status.queued, status.under_way, status.reads),
        format!("{} / {}", short(mean_sync(inspection)), short(inspection.longest_sync)),
        format!("{}K", inspection.log_bytes.div_ceil(1024)),
        digest,
    ]
}

fn lines(rows: &[Row]) -> Vec<String> {
    let width = |cell: &dyn Fn(&Row) -> usize| rows.iter().map(cell).max().unwrap_or(0);
    let (name, address) = (width(&|row| row.0.len()), width(&|row| row.1.len()));
    let widths: [usize; 8] =
        std::array::from_fn(|column| width(&|row| row.2.as_ref().map_or(0, |cells| cells[column].len())));
    let line = |Row(node, at, found): &Row| {
        let rest = match found {
            Err(why) => why.clone(),
            Ok([ballot, numbers @ .., digest]) => {
                let numbers = numbers.iter().zip(&widths[1..]).map(|(cell, width)| format!("  {cell:>width$}"));
                format!("{ballot:<0$}{1}  {digest}", widths[0], numbers.collect::<String>())
            }
        };
        format!("{node:<name$}  {at:<address$}  {rest}")
    };
    rows.iter().map(line).collect()
}

/// A duration in few characters.
fn short(time: Duration) -> String {
    let milliseconds = time.as_secs_f64() * 1e3;
    if milliseconds < 10.0 { format!("{milliseconds:.1}ms") } else { format!("{milliseconds:.0}ms") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_addresses_keep_their_column() {
        let cells = |digit: &str| std::array::from_fn(|column| digit.repeat(column + 1));
        let rows = [
            Row("n1*".into(), "127.0.0.1:7001".into(), Ok(cells("1"))),
            Row("n2".into(), "[2001:db8:85a3:8d3:1319:8a2e:370:7348]:7001".into(), Ok(cells("2"))),
            Row("n3".into(), "10.0.0.1:7001".into(), Err("cannot connect".into())),
        ];
        let lines = lines(&rows);
        let at = |line: usize, text: &str| lines[line].find(text).unwrap();
        assert_eq!(at(0, " 1 "), at(1, " 2 "), "{lines:#?}");
        assert_eq!(at(0, "11111111"), at(1, "22222222"));
        assert_eq!(at(2, "cannot"), at(0, " 1 ") + 1);
    }
}
