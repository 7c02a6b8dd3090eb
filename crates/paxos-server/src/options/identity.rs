//! The identity of a node, on its disk and for the other nodes.

use paxos_host::start::membership;
use paxos_node::Identity;
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use crate::{Protocol, options::args::called};

/// The protocol in the identity of a node: its version, and the name of the state machine if it is not the key-value
/// store.
pub(crate) fn words_with(protocol: Protocol, machine: Option<&str>) -> String {
    machine.map_or_else(|| protocol.words().to_owned(), |machine| format!("{} {machine}", protocol.words()))
}

/// The identity of a node, on its disk and for the other nodes. `words` names the version of its records and messages,
/// such as `paxos-log/1`.
pub fn identity(words: &str, node: NodeId, cluster: &str, quorums: &Quorums) -> Identity {
    Identity { node, cluster: cluster.to_owned(), membership: membership(quorums), protocol: words.to_owned() }
}

/// What the user types before `node` for this state machine. `None` is the key-value store.
pub fn program_of(machine: Option<&str>) -> &'static str {
    // The user may have installed only one of `paxos` and `paxos-etcd`.
    let is_etcd_alone = || std::env::current_exe().is_ok_and(|this| this.file_stem() == Some("paxos-etcd".as_ref()));
    match machine {
        None => called(),
        Some(COORDINATION) if called() != "paxos" => "cargo paxos etcd",
        Some(COORDINATION) if is_etcd_alone() => "paxos-etcd",
        Some(COORDINATION) => "paxos etcd",
        Some(_) => "YOUR-PROGRAM", // the data name the state machine, but not the file of its program
    }
}

/// The name of the state machine of the coordination service. It is a part of the identity, so it cannot change.
pub(crate) const COORDINATION: &str = "etcd/1";

#[cfg(test)]
mod tests {
    use paxos_process::NodeSet;
    use paxos_quorums::Rule;

    use super::*;

    /// A node compares these texts with its log on disk, and with the handshakes of its peers.
    #[test]
    fn an_identity_has_the_words_of_released_versions() {
        let released = ["paxos-log/1", "raft-log/1", "basic-log/1", "fast-log/1", "cas-registers/1", "epaxos-keys/1"];
        assert_eq!(Protocol::ALL.map(|protocol| words_with(protocol, None)), released);
        assert_eq!(words_with(Protocol::Multi, Some(COORDINATION)), "paxos-log/1 etcd/1");
        for (rule, nodes, released) in [
            ("majority", 3, "{n1,n2,n3} 2 of 3"),
            ("flexible:3,2", 4, "{n1,n2,n3,n4} phase 1: 3, phase 2: 2 of 4"),
            ("grid:2", 4, "{n1,n2,n3,n4} grid of 2 columns of 4"),
            ("fast", 5, "{n1,n2,n3,n4,n5} 3 of 5, fast 4"),
        ] {
            let quorums = rule.parse::<Rule>().unwrap().of(NodeSet::first(nodes)).unwrap();
            assert_eq!(identity("", NodeId(1), "", &quorums).membership, released);
        }
    }
}
