//! Formats the lists, votes and Markdown tables that appear in problems and answers.

use std::{collections::BTreeSet, fmt::Display};

use paxos_messages::Vote;

use crate::roles::{Cluster, Protocol, Value};

/// Joins items as in an English sentence: `a`, `a and b`, or `a, b and c`.
pub(crate) fn join_with_and(items: impl IntoIterator<Item: Display>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    match items.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => items.concat(),
    }
}

/// Formats a vote, such as `red in b1.1`.
pub(crate) fn format_vote(vote: &Vote<Value>) -> String {
    format!("{} in {}", vote.value, vote.ballot)
}

/// Returns a phrase such as ` in s0` for a log, or an empty string for Basic Paxos, which has no slots.
pub(crate) fn in_slot(protocol: Protocol, slot: usize) -> String {
    if protocol == Protocol::Log { format!(" in s{slot}") } else { String::new() }
}

/// Formats a Markdown table. The columns are aligned, so that it is also readable as plain text.
pub(crate) fn markdown_table(
    titles: impl IntoIterator<Item: Display>,
    rows: impl IntoIterator<Item = Vec<String>>,
) -> String {
    let mut all_rows: Vec<Vec<String>> = vec![titles.into_iter().map(|title| title.to_string()).collect()];
    all_rows.extend(rows);

    let column_width =
        |column: usize| all_rows.iter().map(|row| row[column].chars().count()).fold(MIN_COLUMN_WIDTH, usize::max);
    let widths: Vec<usize> = (0..all_rows[0].len()).map(column_width).collect();
    let separator_row = widths.iter().map(|width| "-".repeat(*width)).collect();
    all_rows.insert(1, separator_row);

    let format_row = |row: &Vec<String>| {
        let cells: Vec<_> = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}")).collect();
        format!("| {} |", cells.join(" | "))
    };
    all_rows.iter().map(format_row).collect::<Vec<_>>().join("\n")
}

/// Formats all of a cluster's votes as a table, with a row for each slot and ballot and a column for each acceptor.
pub(crate) fn vote_table(cluster: &Cluster) -> String {
    // Basic Paxos has no slot column.
    let skipped_columns = usize::from(cluster.protocol == Protocol::Basic);
    let slots_and_ballots: BTreeSet<_> = cluster.votes.iter().map(|cast| (cast.slot, cast.vote.ballot)).collect();

    let to_row = |(slot, ballot)| {
        let find_vote =
            |node| cluster.votes.iter().find(|cast| (cast.slot, cast.vote.ballot, cast.node) == (slot, ballot, node));
        let cells = cluster.nodes.iter().map(|node| find_vote(node).map_or(NO_VOTE, |cast| cast.vote.value).to_owned());
        [format!("s{slot}"), ballot.to_string()].into_iter().chain(cells).skip(skipped_columns).collect()
    };

    let node_names = cluster.nodes.iter().map(|node| node.to_string());
    let titles = ["slot", "ballot"].map(String::from).into_iter().chain(node_names).skip(skipped_columns);
    markdown_table(titles, slots_and_ballots.into_iter().map(to_row))
}

const MIN_COLUMN_WIDTH: usize = 3;

/// The table cell for an acceptor that hasn't voted.
pub(crate) const NO_VOTE: &str = "–";
