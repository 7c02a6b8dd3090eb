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

/// The name of the state machine of the coordination service.
pub(crate) const COORDINATION: &str = "etcd/1";
