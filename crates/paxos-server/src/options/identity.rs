//! Builds a node's identity, which it stores with its data and presents to its peers. It holds the node's ID, cluster
//! name, initial members and protocol. This module also maps a state machine's name to the command that runs it.

use paxos_host::start::membership_text;
use paxos_node::Identity;
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use crate::{Protocol, options::args::called};

/// Returns the protocol field of an identity: the protocol's versioned name ([`Protocol::format_id`]), followed by the
/// state machine's name unless it is the key-value store.
pub(crate) fn protocol_id(protocol: Protocol, machine: Option<&str>) -> String {
    machine.map_or_else(|| protocol.format_id().to_owned(), |machine| format!("{} {machine}", protocol.format_id()))
}

/// Builds the identity that a node stores with its data and presents to its peers. `protocol_id` identifies the format
/// of its records and messages, such as `paxos-log/1`.
pub fn identity(protocol_id: &str, node: NodeId, cluster: &str, quorums: &Quorums) -> Identity {
    Identity {
        node,
        cluster: cluster.to_owned(),
        membership: membership_text(quorums),
        protocol: protocol_id.to_owned(),
    }
}

/// Returns the command that runs this state machine, which the user types before `node`. `None` stands for the
/// key-value store.
pub fn program_of(machine: Option<&str>) -> &'static str {
    // The user may have installed only one of `paxos` and `paxos-etcd`.
    let is_etcd_binary =
        || std::env::current_exe().is_ok_and(|executable| executable.file_stem() == Some("paxos-etcd".as_ref()));

    let is_run_by_cargo = || called() != "paxos";
    match machine {
        None => called(),
        Some(COORDINATION_MACHINE) if is_run_by_cargo() => "cargo paxos etcd",
        Some(COORDINATION_MACHINE) if is_etcd_binary() => "paxos-etcd",
        Some(COORDINATION_MACHINE) => "paxos etcd",
        Some(_) => "YOUR-PROGRAM", // the data records the state machine's name, but not its executable
    }
}

/// The name of the coordination service's state machine. It is part of the identity, so it must never change.
pub(crate) const COORDINATION_MACHINE: &str = "etcd/1";

#[cfg(test)]
mod tests {
    use paxos_process::NodeSet;
    use paxos_quorums::Rule;

    use super::*;

    /// These strings must not change, because a node compares them with its on-disk log and its peers' handshakes.
    #[test]
    fn identities_match_those_of_released_versions() {
        let released_ids =
            ["paxos-log/1", "raft-log/1", "basic-log/1", "fast-log/1", "cas-registers/1", "epaxos-keys/1"];
        assert_eq!(Protocol::ALL.map(|protocol| protocol_id(protocol, None)), released_ids);
        assert_eq!(protocol_id(Protocol::Multi, Some(COORDINATION_MACHINE)), "paxos-log/1 etcd/1");

        for (rule, node_count, released_membership) in [
            ("majority", 3, "{n1,n2,n3} 2 of 3"),
            ("flexible:3,2", 4, "{n1,n2,n3,n4} phase 1: 3, phase 2: 2 of 4"),
            ("grid:2", 4, "{n1,n2,n3,n4} grid of 2 columns of 4"),
            ("fast", 5, "{n1,n2,n3,n4,n5} 3 of 5, fast 4"),
        ] {
            let quorums = rule.parse::<Rule>().unwrap().of(NodeSet::first(node_count)).unwrap();
            assert_eq!(identity("", NodeId(1), "", &quorums).membership, released_membership);
        }
    }
}
