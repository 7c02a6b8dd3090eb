//! Formats lists of nodes and their errors for the messages of operator commands.

use std::{collections::BTreeMap, io::ErrorKind};

use paxos_node::ClientError;
use paxos_process::{NodeId, NodeSet};

/// Lists the nodes in a form such as `n1, n2 and n3`.
#[must_use]
pub fn names(nodes: NodeSet) -> String {
    match &nodes.iter().map(|node| node.to_string()).collect::<Vec<_>>()[..] {
        [others @ .., last] if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        names => names.concat(),
    }
}

/// Returns the nodes' [`names`], followed by `singular` if there is exactly one node and by `plural` otherwise.
#[must_use]
pub fn clause(nodes: NodeSet, singular: &str, plural: &str) -> String {
    format!("{} {}", names(nodes), if nodes.len() == 1 { singular } else { plural })
}

/// Describes the outcome for each node on a single line, such as `n1 and n2 are running; n3 did not respond in time`.
/// The wording matches the store client's errors. A node without an error has responded, and nodes with the same
/// outcome are grouped together.
#[must_use]
pub fn each_node(errors: &[(NodeId, Option<&ClientError>)]) -> String {
    // Each group has the text that follows its names, in singular and plural form.
    let mut groups: Vec<(NodeSet, [String; 2])> = Vec::new();
    for (node, error) in errors {
        let suffixes = match error {
            None => [" is running", " are running"].map(String::from),
            Some(ClientError::Unreachable(error)) if error.kind() == ErrorKind::ConnectionRefused => {
                ["is", "are"].map(|verb| format!(" {verb} unreachable (connection refused)"))
            }
            Some(ClientError::TimedOut) => [" did not respond in time"; 2].map(String::from),
            Some(error) => [format!(": {error}"), format!(": {error}")],
        };

        match groups.iter_mut().find(|(_, group_suffixes)| *group_suffixes == suffixes) {
            Some((nodes, _)) => _ = nodes.insert(*node),
            None => groups.push((NodeSet::only(*node), suffixes)),
        }
    }

    let clauses = groups
        .iter()
        .map(|(nodes, [singular, plural])| names(*nodes) + if nodes.len() > 1 { plural } else { singular });
    clauses.collect::<Vec<_>>().join("; ")
}

/// Like [`each_node`], but takes each node's result from a query such as `inspect`.
#[must_use]
pub fn each_inspected<T>(inspected: &BTreeMap<NodeId, Result<T, ClientError>>) -> String {
    each_node(&inspected.iter().map(|(node, result)| (*node, result.as_ref().err())).collect::<Vec<_>>())
}
