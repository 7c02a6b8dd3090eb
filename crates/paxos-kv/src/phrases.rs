//! Phrases that several error messages share.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};

use paxos_process::NodeSet;

/// Formats a set of nodes as an English list, such as `n1, n2 and n3`.
pub(crate) fn list_nodes(nodes: NodeSet) -> String {
    let names: Vec<String> = nodes.iter().map(|node| node.to_string()).collect();
    match names.as_slice() {
        [others @ .., last] if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        names => names.concat(),
    }
}
