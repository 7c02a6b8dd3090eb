//! Text formatting for a run's log and its failure messages.

use paxos_process::NodeSet;

/// Formats a set of nodes as an English list, such as `n1, n2 and n3`.
pub(crate) fn format_nodes(nodes: NodeSet) -> String {
    let names: Vec<_> = nodes.iter().map(|node| node.to_string()).collect();
    match names.as_slice() {
        [] => "no nodes".to_owned(),
        [only] => only.clone(),
        [others @ .., last] => format!("{} and {last}", others.join(", ")),
    }
}
