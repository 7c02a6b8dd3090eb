//! Formats the table that `paxos kv status` prints. Each column is as wide as its widest cell.

use std::time::Duration;

use paxos_process::NodeId;
use paxos_server::{Inspection, inspect::Inspected, states::Comparison};

use super::mean_sync_time;
use crate::kv::Named;

/// The number of columns from `ballot` to `digest`.
const STATUS_COLUMNS: usize = 8;

/// One line of the table.
struct Row {
    name: String,
    address: String,
    /// The node's status cells, or the reason why its status is unknown.
    status: Result<[String; STATUS_COLUMNS], String>,
}

/// Formats the table as a header line followed by one line per node. The leader is marked with `*`. An address at which
/// no node has reported its ID gets a line with `?` as its name.
pub(super) fn format_table(
    Named { config, silent: unresponsive_addresses, .. }: &Named,
    inspections: &Inspected,
    comparison: &Comparison,
    leader: Option<NodeId>,
) -> Vec<String> {
    let headers = ["ballot", "chosen", "applied", "keys", "queue", "sync", "log", "digest"].map(str::to_owned);
    let mut rows = vec![Row { name: "node".into(), address: "address".into(), status: Ok(headers) }];

    for (node, result) in inspections {
        let leader_mark = if leader == Some(*node) { "*" } else { "" };
        let status = match result {
            Ok(inspection) => Ok(status_cells(inspection, format_digest(*node, inspection, comparison))),
            Err(error) => Err(error.to_string()),
        };
        rows.push(Row { name: format!("{node}{leader_mark}"), address: config.nodes[node].to_string(), status });
    }
    for (address, reason) in unresponsive_addresses {
        rows.push(Row { name: "?".into(), address: address.to_string(), status: Err(reason.clone()) });
    }

    align_rows(&rows)
}

/// Formats a node's state digest, followed by its slot if that isn't the node's current slot, or `-` if there is no
/// digest. If the digests in the nodes' status don't cover the whole state, this uses the digest from `comparison`
/// instead.
fn format_digest(node: NodeId, Inspection { status, .. }: &Inspection, comparison: &Comparison) -> String {
    let slot_and_digest = if comparison.is_status_partial {
        comparison.compared.get(&node).copied()
    } else {
        (status.digest != 0).then_some((status.applied, status.digest))
    };

    match slot_and_digest {
        Some((slot, digest)) if slot == status.applied => format!("{digest:016x}"),
        Some((slot, digest)) => format!("{digest:016x} at {}", slot.0),
        None => "-".into(),
    }
}

/// Formats a node's status as one cell for each column from `ballot` to `digest`.
fn status_cells(inspection: &Inspection, digest: String) -> [String; STATUS_COLUMNS] {
    let status = &inspection.status;
    [
        status.ballot.map_or("-".into(), |ballot| ballot.to_string()),
        status.chosen.0.to_string(),
        status.applied.0.to_string(),
        status.keys.to_string(),
        format!("{}+{}+{}", status.queued, status.under_way, status.reads),
        format!("{} / {}", format_millis(mean_sync_time(inspection)), format_millis(inspection.longest_sync)),
        format!("{}K", inspection.log_bytes.div_ceil(1024)),
        digest,
    ]
}

/// Pads the cells so that the columns line up. Numbers are right-aligned, and an error replaces all the status cells.
fn align_rows(rows: &[Row]) -> Vec<String> {
    let max_width = |cell_width: &dyn Fn(&Row) -> usize| rows.iter().map(cell_width).max().unwrap_or(0);
    let name_width = max_width(&|row| row.name.len());
    let address_width = max_width(&|row| row.address.len());
    let status_widths: [usize; STATUS_COLUMNS] =
        std::array::from_fn(|column| max_width(&|row| row.status.as_ref().map_or(0, |cells| cells[column].len())));
    let [ballot_width, number_widths @ ..] = status_widths;

    let format_row = |Row { name: node, address, status }: &Row| {
        let status_text = match status {
            Err(reason) => reason.clone(),
            Ok([ballot, numbers @ .., digest]) => {
                let numbers: String =
                    numbers.iter().zip(&number_widths).map(|(cell, width)| format!("  {cell:>width$}")).collect();
                format!("{ballot:<ballot_width$}{numbers}  {digest}")
            }
        };
        format!("{node:<name_width$}  {address:<address_width$}  {status_text}")
    };

    rows.iter().map(format_row).collect()
}

/// Formats a duration in milliseconds, with one decimal place below 10 ms and none otherwise.
fn format_millis(duration: Duration) -> String {
    let milliseconds = duration.as_secs_f64() * 1e3;
    if milliseconds < 10.0 { format!("{milliseconds:.1}ms") } else { format!("{milliseconds:.0}ms") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_stay_aligned_with_long_addresses() {
        // Each column's cell repeats the digit once more than the previous one.
        let cells = |digit: &str| std::array::from_fn(|column| digit.repeat(column + 1));
        let row = |name: &str, address: &str, status| Row { name: name.into(), address: address.into(), status };
        let rows = [
            row("n1*", "127.0.0.1:7001", Ok(cells("1"))),
            row("n2", "[2001:db8:85a3:8d3:1319:8a2e:370:7348]:7001", Ok(cells("2"))),
            row("n3", "10.0.0.1:7001", Err("cannot connect".into())),
        ];

        let lines = align_rows(&rows);
        let offset_of = |line: usize, text: &str| lines[line].find(text).unwrap();

        assert_eq!(offset_of(0, " 1 "), offset_of(1, " 2 "), "{lines:#?}");
        assert_eq!(offset_of(0, "11111111"), offset_of(1, "22222222"));
        assert_eq!(offset_of(2, "cannot"), offset_of(0, " 1 ") + 1);
    }
}
