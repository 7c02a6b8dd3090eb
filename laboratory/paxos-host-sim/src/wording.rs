//! Phrases for the lines that describe a run.

use paxos_process::NodeSet;

/// The nodes as a phrase, such as `n1, n2 and n3`.
pub(crate) fn names(nodes: NodeSet) -> String {
    match Vec::from_iter(nodes.iter().map(|node| node.to_string())).as_slice() {
        [] => "no nodes".to_owned(),
        [only] => only.clone(),
        [others @ .., last] => format!("{} and {last}", others.join(", ")),
    }
}
