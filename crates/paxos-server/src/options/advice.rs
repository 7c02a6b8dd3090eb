//! What to do if a node cannot start with its data. The advice depends on the protocol, because only Multi-Paxos has a
//! recovery rule for a node that has lost its votes. Each `target` has the options with which a command reaches the
//! cluster.

use std::path::Path;

use paxos_node::{Identity, StoreError, WalError};
use paxos_process::NodeId;

use crate::{
    NodeError, Protocol,
    options::identity::{COORDINATION, program_of},
};

/// Adds advice to the error, if there is any. For damaged data, this is what the protocol allows. For the data of
/// another protocol, this is the value of --protocol with which it was written.
pub(crate) fn advised(
    error: StoreError,
    protocol: Protocol,
    node: NodeId,
    directory: &Path,
    target: &str,
) -> NodeError {
    match &error {
        StoreError::Wal(WalError::Corrupt { .. } | WalError::Missing { .. }) => {
            NodeError::DamagedData(format!("{error} {COPY} {}", without_data(protocol, node, directory, target)))
        }
        StoreError::Foreign { found, expected, .. }
            if protocol.has_leader()
                && **found == (Identity { membership: found.membership.clone(), ..*expected.clone() }) =>
        {
            NodeError::ForeignData(format!(
                "{error}. If the members have changed while this node was down, add a current member to --peers, and start \
                 that member first"
            ))
        }
        StoreError::Foreign { found, expected, .. } if is_coordination(found) != is_coordination(expected) => {
            let machine = found.protocol.split_once(' ').map(|(_, machine)| machine);
            let owner = if is_coordination(found) { "the coordination service" } else { "another state machine" };
            let directory = directory.display();
            let program = program_of(machine);
            NodeError::ForeignData(format!(
                "{directory} has data of {owner}: use `{program} node`, or another directory"
            ))
        }
        StoreError::Foreign { found, .. } => {
            let mut others = Protocol::ALL.into_iter().filter(|other| *other != protocol);
            match others.find(|other| other.words() == found.protocol) {
                Some(other) => {
                    NodeError::ForeignData(format!("{error}. It was written with --protocol {}", other.name()))
                }
                None => NodeError::of_store(&error),
            }
        }
        _ => NodeError::of_store(&error),
    }
}

fn is_coordination(identity: &Identity) -> bool {
    identity.protocol.split_once(' ').is_some_and(|(_, machine)| machine == COORDINATION)
}

/// If the node has failed because it has an old copy of its data, adds what to do `otherwise`: without the newer data.
pub(crate) fn if_old_copy(error: NodeError, otherwise: &str) -> NodeError {
    match error {
        NodeError::OldCopy(text) => NodeError::OldCopy(format!("{text}. If you have no complete one, {otherwise}")),
        error => error,
    }
}

/// What to do with a node whose data in `directory` cannot be used.
pub(crate) fn without_data(protocol: Protocol, node: NodeId, directory: &Path, target: &str) -> String {
    if protocol.recalls() {
        format!(
            "move the whole directory {} away, and start the node without --new-cluster. With an empty directory, \
                     the node knows that its data is lost: it can vote after all other nodes have reported what it may \
                     have promised",
            directory.display()
        )
    } else {
        format!(
            "the node must stay down permanently, because {} has no recovery rule for a node that has lost its \
                     votes. The other nodes continue as long as they are a majority{}",
            protocol.title(),
            replacement(protocol, node, target)
        )
    }
}

/// The advice for a node that finds no leader at the addresses that it has.
pub(crate) const OLD_PEERS: &str = "If the other nodes were replaced or have moved, add a current member to --peers, and start \
    this node again. It then catches up, or learns that it was removed";

/// The first advice for a damaged log, for every protocol.
pub(crate) const COPY: &str =
    "If there is a copy of the log from after the last stop of this node, restore it. If there is none,";

/// The error message for a node that was started with --new-cluster, although it has lost its data. Its protocol has no
/// recovery rule.
pub(crate) fn remembered(protocol: Protocol, node: NodeId, target: &str) -> String {
    format!(
        "{node} was started with --new-cluster, but has lost its data. {} has no recovery rule for such a node, so it \
         must stay down permanently. The other nodes continue as long as they are a majority{}. If the cluster is really \
         new, the other nodes have data of an older one: start all nodes with empty directories",
        protocol.title(),
        replacement(protocol, node, target)
    )
}

/// The error message for a node that finds no data and was started without --new-cluster. Its protocol has no recovery
/// rule. The cluster `may_be_new` unless the node has reached it.
pub(crate) fn forgotten(protocol: Protocol, node: NodeId, directory: &Path, target: &str, may_be_new: bool) -> String {
    let new = if may_be_new { " If this is a new cluster, use --new-cluster and an empty directory." } else { "" };
    let two = if protocol == Protocol::Raft { "two nodes could lead" } else { "another value could be chosen" };
    format!(
        "{node} finds no data in {}. {} has no recovery rule for a node that has lost its votes: it could vote again, \
         and {two}.{new} If the data is in \
         another directory, use that directory for --data. If it is on a disk that is not mounted, mount this disk. If \
         the data is lost, this node must stay down permanently. \
         The other nodes continue as long as they are a majority{}",
        directory.display(),
        protocol.title(),
        replacement(protocol, node, target)
    )
}

/// Corrects the advice in the error of --expect-data, if the protocol has no recovery rule.
pub(crate) fn unexpected(error: String, protocol: Protocol) -> String {
    if protocol.recalls() {
        return error;
    }
    let replace =
        if protocol.has_leader() { ". Replace it by a node with a new ID: see `paxos members --help`" } else { "" };
    format!(
        "{}. If the data is lost, this node cannot return, because {} has no recovery rule{replace}",
        error.replace("If the data is lost, or if", "If"),
        protocol.title()
    )
}

/// A further sentence for a node that must stay down, if the members of its protocol can change.
fn replacement(protocol: Protocol, node: NodeId, target: &str) -> String {
    let advice =
        format!(". Replace it by a node with a new ID: `paxos members replace {} NEW=HOST:PORT {target}`", node.0);
    if protocol.has_leader() { advice } else { String::new() }
}

#[cfg(test)]
mod tests {
    use paxos_kv::Batch;
    use paxos_messages::{multi, single};
    use paxos_node::Store;
    use paxos_quorums::Quorums;

    use super::*;
    use crate::{Decree, identity, program::basic};

    #[test]
    fn a_damaged_log_comes_with_the_advice_of_its_protocol() {
        for protocol in Protocol::ALL {
            let error = || StoreError::Wal(WalError::Missing { file: "wal".into() });
            let advice = advised(error(), protocol, NodeId(1), Path::new("n1"), "").to_string();
            let (away, down) = (advice.contains("away, and start"), advice.contains("must stay down permanently"));
            assert_eq!((away, down), (protocol.recalls(), !protocol.recalls()), "{advice}");
        }
    }

    #[test]
    fn a_node_does_not_change_the_data_of_another_protocol() {
        let directory = tempfile::tempdir().unwrap();
        let id = NodeId(1);
        let quorums = Quorums::majority(paxos_process::NodeSet::first(3)).unwrap();
        let of = |words| identity(words, id, "paxos", &quorums);
        drop(Store::<multi::Record<Batch>>::open(&directory, of(Protocol::Multi.words())).unwrap());
        let check = |error: StoreError, protocol, expected: &[&str]| {
            let error = advised(error, protocol, id, directory.path(), "").to_string();
            for words in expected {
                assert!(error.contains(words), "{words:?} in {error}");
            }
        };
        let opened = Store::<single::Record<Decree>>::open(&directory, of(basic::PROTOCOL));
        let words = ["protocol \"paxos-log/1\", but this", "protocol \"basic-paxos/1\"", "another directory"];
        check(opened.map(drop).unwrap_err(), Protocol::Multi, &words);
        let opened = Store::<paxos_raft::Record<Batch>>::open(&directory, of(Protocol::Raft.words()));
        let words = ["protocol \"raft-log/1\"", "It was written with --protocol multi"];
        check(opened.map(drop).unwrap_err(), Protocol::Raft, &words);
        let open = |words| Store::<()>::open(directory.path().join("etcd"), of(words)).map(drop);
        open("paxos-log/1 etcd/1").unwrap();
        check(open("paxos-log/1").unwrap_err(), Protocol::Multi, &["coordination service", "etcd node`"]);
    }
}
