//! Phrases that several error messages share.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};

use paxos_process::NodeSet;

/// A text such as `n1, n2 and n3`.
pub(crate) fn list(nodes: NodeSet) -> String {
    match &nodes.iter().map(|node| node.to_string()).collect::<Vec<_>>()[..] {
        [others @ .., last] if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        names => names.concat(),
    }
}
