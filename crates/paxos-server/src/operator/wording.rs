//! How the operator's commands write about several nodes.

use std::{collections::BTreeMap, io::ErrorKind};

use paxos_node::ClientError;
use paxos_process::{NodeId, NodeSet};

/// A text such as `n1, n2 and n3`.
#[must_use]
pub fn names(nodes: NodeSet) -> String {
    match &nodes.iter().map(|node| node.to_string()).collect::<Vec<_>>()[..] {
        [others @ .., last] if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        names => names.concat(),
    }
}

/// The [`names`] of the nodes, followed by the words for one node or by those for several.
#[must_use]
pub fn clause(nodes: NodeSet, one: &str, several: &str) -> String {
    format!("{} {}", names(nodes), if nodes.len() == 1 { one } else { several })
}

/// What has happened at each node, on one line, in the same words as the errors of the store's client. A node without
/// an error has responded.
#[must_use]
pub fn each_node(errors: &[(NodeId, Option<&ClientError>)]) -> String {
    let mut groups: Vec<(NodeSet, [String; 2])> = Vec::new();
    for (node, error) in errors {
        let words = match error {
            None => [" is running", " are running"].map(String::from),
            Some(ClientError::Unreachable(error)) if error.kind() == ErrorKind::ConnectionRefused => {
                ["is", "are"].map(|is| format!(" {is} unreachable (connection refused)"))
            }
            Some(ClientError::TimedOut) => [" did not respond in time"; 2].map(String::from),
            Some(error) => [format!(": {error}"), format!(": {error}")],
        };
        match groups.iter().position(|(_, same)| *same == words) {
            Some(group) => _ = groups[group].0.insert(*node),
            None => groups.push((NodeSet::only(*node), words)),
        }
    }
    let clauses = groups.iter().map(|(nodes, words)| names(*nodes) + &words[usize::from(1 < nodes.len())]);
    clauses.collect::<Vec<_>>().join("; ")
}

/// The same as [`each_node`] for the results of an inspection.
#[must_use]
pub fn each_inspected<T>(inspected: &BTreeMap<NodeId, Result<T, ClientError>>) -> String {
    each_node(&inspected.iter().map(|(node, found)| (*node, found.as_ref().err())).collect::<Vec<_>>())
}
