//! What to do if a node cannot start with its data. The advice must be possible for this node: only Multi-Paxos has a
//! recovery rule for lost votes, only the protocols with a leader have backups and membership changes, and the only
//! node of a cluster has no peers that could help.

use std::path::Path;

use paxos_node::{Identity, StoreError, WalError, dangling_link};
use paxos_process::NodeId;

use crate::{
    NodeError, Protocol,
    options::identity::{COORDINATION, program_of},
    os::cause::MUST_STAY_DOWN,
};

/// What the advice for a node with a store depends on.
pub(crate) struct Advice<'a> {
    pub(crate) protocol: Protocol,
    pub(crate) node: NodeId,
    pub(crate) directory: &'a Path,
    /// The options with which a command reaches the cluster.
    pub(crate) target: String,
    /// If not, the node is the only member, or its cluster has grown and it has lost the addresses with its disk.
    pub(crate) knows_peers: bool,
}

impl Advice<'_> {
    /// Adds advice to the error, if there is any. For damaged data, this is what the protocol allows. For the data of
    /// another protocol, this is the value of --protocol with which it was written.
    pub(crate) fn added_to(&self, error: StoreError) -> NodeError {
        match &error {
            StoreError::Wal(WalError::Corrupt { .. } | WalError::Missing { .. }) => {
                NodeError::DamagedData(if_damaged(&error.to_string(), &self.without_data()))
            }
            StoreError::Foreign { found, expected, .. }
                if self.protocol.has_leader()
                    && found.membership.split(' ').next() != expected.membership.split(' ').next() // not just quorums
                    && **found == (Identity { membership: found.membership.clone(), ..*expected.clone() }) =>
            {
                NodeError::ForeignData(format!(
                    "{error}\n\
                     help: if the membership changed while this node was down, add a current member to --peers and \
                     start that member first"
                ))
            }
            StoreError::Foreign { found, expected, .. } if is_coordination(found) != is_coordination(expected) => {
                let machine = found.protocol.split_once(' ').map(|(_, machine)| machine);
                let owner = if is_coordination(found) { "the coordination service" } else { "another state machine" };
                let directory = self.directory.display();
                let program = program_of(machine);
                NodeError::ForeignData(format!(
                    "the data in {directory} belongs to {owner}\n\
                     help: run `{program} node` instead, or use another directory"
                ))
            }
            StoreError::Foreign { found, .. } => {
                let mut others = Protocol::ALL.into_iter().filter(|other| *other != self.protocol);
                match others.find(|other| other.words() == found.protocol) {
                    Some(other) => NodeError::ForeignData(format!(
                        "the data in {directory} was written with --protocol {old}, but this node was started with \
                         --protocol {new}\n\
                         help: each protocol has its own data format, so start the node with --protocol {old}",
                        directory = self.directory.display(),
                        old = other.name(),
                        new = self.protocol.name()
                    )),
                    None => NodeError::of_store(&error),
                }
            }
            _ => NodeError::of_store(&error),
        }
    }

    /// What to do with a node whose data cannot be used. The text continues a condition in a `help:` line.
    pub(crate) fn without_data(&self) -> String {
        let directory = self.directory.display();
        match (self.protocol.recalls(), self.knows_peers) {
            (true, true) => format!(
                "move the whole directory {directory} away and start the node without --new-cluster\n\
                 note: with an empty directory, the node knows that it has lost its data. It votes again once it has \
                 heard from all the other nodes"
            ),
            (true, false) => format!(
                "the node can recover only from other members, but it doesn't know any\n\
                 help: if the cluster has other members, move the whole directory {directory} away, add a current \
                 member to --peers and start the node without --new-cluster\n\
                 {ONLY_MEMBER}"
            ),
            (false, _) => format!(
                "the node {MUST_STAY_DOWN}, because {} can't recover a node that has lost its votes{}",
                self.protocol.title(),
                self.without_node()
            ),
        }
    }

    /// The error message for a node that was started with --new-cluster, although a peer has shown that it has lost its
    /// data. `why` says so. Its protocol has no recovery rule.
    pub(crate) fn remembered(&self, why: &str) -> String {
        format!(
            "{why}. {} can't recover such a node, so it {MUST_STAY_DOWN}{}\n\
             help: if the cluster really is new, the other nodes still have an older cluster's data. In that case, \
             start all nodes with empty directories",
            self.protocol.title(),
            self.without_node()
        )
    }

    /// The error message for a node that finds no data and was started without --new-cluster. Its protocol has no
    /// recovery rule. The cluster `may_be_new` unless the node has reached it.
    pub(crate) fn forgotten(&self, may_be_new: bool) -> String {
        let new =
            if may_be_new { "\nhelp: if this is a new cluster, use --new-cluster with an empty directory" } else { "" };
        let harm = if self.protocol == Protocol::Raft {
            "two leaders could be elected"
        } else {
            "a second value could be chosen"
        };
        format!(
            "{} found no data in {}{new}\n\
             help: if the data is in another directory, pass that directory to --data. If it is on a disk that isn't \
             mounted, mount that disk\n\
             note: if the data is lost, this node {MUST_STAY_DOWN}, because {} can't recover its votes. If the node \
             ran without them, it could vote twice and {harm}{}",
            self.node,
            self.directory.display(),
            self.protocol.title(),
            self.without_node()
        )
    }

    /// Further lines for a node that must stay down: how its cluster can go on.
    fn without_node(&self) -> String {
        let outlook = match (self.knows_peers, self.protocol.has_leader()) {
            (true, _) => "\nnote: the cluster remains available as long as the other nodes form a quorum",
            (false, true) => "",
            (false, false) => "\nnote: it is the only member, so a new cluster has to be created",
        };
        if !self.protocol.has_leader() {
            return outlook.into();
        }
        format!(
            "{outlook}\n\
             help: to replace it with a node that has a new ID, run `paxos members replace {} NEW=HOST:PORT {}`, where \
             NEW is that ID. If too few members remain to form a quorum, restore a backup as a new cluster instead",
            self.node.0, self.target
        )
    }
}

fn is_coordination(identity: &Identity) -> bool {
    identity.protocol.split_once(' ').is_some_and(|(_, machine)| machine == COORDINATION)
}

/// Adds to the `error` about a damaged log what to do, and what to do `otherwise`: without a copy of the log.
pub(crate) fn if_damaged(error: &str, otherwise: &str) -> String {
    let error = error.trim_end_matches('.');
    format!(
        "{error}\n\
         help: if you have a copy of the log that was made after this node last stopped, restore it\n\
         help: if you don't, {otherwise}"
    )
}

/// If the node has failed because it has an old copy of its data, adds what to do `otherwise`: without the newer data.
pub(crate) fn if_old_copy(error: NodeError, otherwise: &str) -> NodeError {
    match error {
        NodeError::OldCopy(text) => {
            NodeError::OldCopy(format!("{text}\nhelp: if you have no complete directory, {otherwise}"))
        }
        error => error,
    }
}

/// The error message for a node that has --expect-data, but no data. A node of a single decision has no `protocol`.
pub(crate) fn unexpected(node: NodeId, directory: &Path, protocol: Option<Protocol>, knows_peers: bool) -> String {
    let mount = dangling_link(directory).unwrap_or_else(|| "if the data is on another disk, mount that disk".into());
    let title = protocol.map_or("single-decree Paxos", Protocol::title);
    let lost = match protocol {
        Some(protocol) if protocol.recalls() && knows_peers => {
            "start the node once without --expect-data, so that it recovers from its peers".into()
        }
        Some(protocol) if protocol.recalls() => {
            format!("add a current member to --peers and start the node once without --expect-data\n{ONLY_MEMBER}")
        }
        Some(protocol) if protocol.has_leader() => format!(
            "don't start the node again, because {title} can't recover its votes. Replace it with a node that has a \
             new ID (see `paxos members --help`). If too few members remain to form a quorum, restore a backup as a \
             new cluster instead"
        ),
        Some(_) | None => format!("don't start the node again, because {title} can't recover its votes"),
    };
    format!(
        "{node} was started with --expect-data, but found no data in {}\n\
         help: {mount}\n\
         help: if the node is new, start it once without --expect-data\n\
         help: if the data is lost, {lost}",
        directory.display()
    )
}

/// What a node of Multi-Paxos logs about its votes while it recovers.
pub(crate) const fn while_recovering(knows_peers: bool) -> &'static str {
    if knows_peers {
        "it won't vote until all other nodes have replied. If this is the first start of a new cluster, stop all \
         nodes and start them with --new-cluster"
    } else {
        "it can't vote, and it knows no other node to recover from. If this is the first start of a new cluster, \
         restart it with --new-cluster. If it was the only member, restore a backup as a new cluster"
    }
}

/// The advice for a node that finds no leader at the addresses that it has.
pub(crate) const OLD_PEERS: &str = "If the other nodes have moved or been replaced, add a current member to --peers \
                                    and restart this node";

const ONLY_MEMBER: &str =
    "help: if it was the only member, restore a backup as a new cluster (see `paxos restore --help`)";

#[cfg(test)]
mod tests {
    use paxos_kv::Batch;
    use paxos_messages::{multi, single};
    use paxos_node::Store;
    use paxos_quorums::Quorums;

    use super::*;
    use crate::{Decree, cluster::must_stay_down, identity, program::basic};

    fn advice(protocol: Protocol, directory: &Path, knows_peers: bool) -> Advice<'_> {
        Advice { protocol, node: NodeId(1), directory, target: String::new(), knows_peers }
    }

    #[test]
    fn a_node_without_data_is_advised_only_what_its_protocol_can_do() {
        let directory = Path::new("n1");
        for (protocol, knows_peers) in Protocol::ALL.into_iter().flat_map(|it| [(it, true), (it, false)]) {
            let advice = advice(protocol, directory, knows_peers);
            let mut texts = vec![advice.without_data()];
            if !protocol.recalls() {
                texts.extend([advice.forgotten(true), advice.forgotten(false), advice.remembered("")]);
            }
            assert!(texts.iter().all(|text| must_stay_down(text) != protocol.recalls()), "{texts:#?}");
            texts.push(unexpected(NodeId(1), directory, Some(protocol), knows_peers));
            let is_raft = protocol == Protocol::Raft;
            for text in texts {
                let promises_recovery = text.contains("votes again") || text.contains("it recovers");
                assert_eq!(promises_recovery, protocol.recalls() && knows_peers, "{text}");
                assert_eq!(text.contains("`paxos members "), is_raft, "{text}");
                assert_eq!(text.contains("backup"), is_raft || protocol.recalls() && !knows_peers, "{text}");
                assert!(knows_peers || !text.contains("remains available"), "{text}");
            }
        }
        assert!(while_recovering(false).contains("backup") && !while_recovering(false).contains("until"));
    }

    #[test]
    fn a_damaged_log_comes_with_the_advice_of_its_protocol() {
        for protocol in Protocol::ALL {
            let error = || StoreError::Wal(WalError::Missing { file: "wal".into() });
            let advice = advice(protocol, Path::new("n1"), true).added_to(error()).to_string();
            let (away, down) = (advice.contains("away and start"), advice.contains("must stay down permanently"));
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
            let error = advice(protocol, directory.path(), true).added_to(error).to_string();
            for words in expected {
                assert!(error.contains(words), "{words:?} in {error}");
            }
        };
        let opened = Store::<single::Record<Decree>>::open(&directory, of(basic::PROTOCOL));
        let words = ["protocol \"paxos-log/1\", but this", "protocol \"basic-paxos/1\"", "another directory"];
        check(opened.map(drop).unwrap_err(), Protocol::Multi, &words);
        let opened = Store::<paxos_raft::Record<Batch>>::open(&directory, of(Protocol::Raft.words()));
        let words = ["started with --protocol raft", "was written with --protocol multi"];
        check(opened.map(drop).unwrap_err(), Protocol::Raft, &words);
        let open = |words| Store::<()>::open(directory.path().join("etcd"), of(words)).map(drop);
        open("paxos-log/1 etcd/1").unwrap();
        check(open("paxos-log/1").unwrap_err(), Protocol::Multi, &["coordination service", "etcd node`"]);
    }
}
