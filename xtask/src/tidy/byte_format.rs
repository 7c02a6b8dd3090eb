//! Only `paxos-codec` may name bincode, so that a new byte format for records changes only one crate.

use super::Failure;
use super::workspace::TextFile;

/// Two other places must contain the name: the table of versions in the workspace's `Cargo.toml`, and this rule itself.
/// One example also shows how to use bincode directly. It shares no files or connections with the real nodes.
pub(crate) fn check(files: &[TextFile]) -> Vec<Failure> {
    let exempt = |path: &str| {
        ["Cargo.toml", "examples/Cargo.toml", "examples/basic_over_tcp.rs"].contains(&path)
            || path.starts_with("crates/paxos-codec/")
            || path.starts_with("xtask/")
    };
    files
        .iter()
        .filter(|file| (file.is_rust() || file.name() == "Cargo.toml") && !exempt(&file.path))
        .filter(|file| file.text.contains("bincode"))
        .map(|file| Failure::new(&file.path, PROBLEM, "use paxos-codec instead, and don't name bincode in comments"))
        .collect()
}

const PROBLEM: &str = "only paxos-codec may mention bincode, so that changing the byte format affects just one crate";
