//! Advice for the operator of a node that can't start because its data is missing, damaged or belongs elsewhere.
//!
//! The advice must be something that this particular node can do. Only Multi-Paxos can recover lost votes (see
//! [`Protocol::recovers_lost_disk`]), only leader-based protocols support backups and membership changes, and a
//! single-node cluster has no peers to recover from.

use std::path::Path;

use paxos_node::{Identity, StoreError, WalError};
use paxos_process::NodeId;
use paxos_wal::dangling_link;

use crate::{
    NodeError, Protocol,
    options::identity::{COORDINATION_MACHINE, program_of},
    os::cause::MUST_STAY_DOWN_ERROR,
};

/// The facts about a store node that determine which advice it gets.
pub(crate) struct Advice<'a> {
    pub(crate) protocol: Protocol,
    pub(crate) node: NodeId,
    pub(crate) data_dir: &'a Path,
    /// The command-line flags that point a suggested command at this cluster.
    pub(crate) target_flags: String,
    /// Whether the node knows any other node. If it doesn't, either it is the only member, or the cluster has grown and
    /// the node lost the newer addresses along with its disk.
    pub(crate) knows_peers: bool,
}

impl Advice<'_> {
    /// Converts `error` to a `NodeError`, adding advice where there is any. For damaged data, the advice is whatever
    /// recovery the protocol allows. For another protocol's data, it is the `--protocol` value that the data was
    /// written with.
    pub(crate) fn explain(&self, error: StoreError) -> NodeError {
        match &error {
            StoreError::Wal(WalError::Corrupt { .. } | WalError::Missing { .. }) => {
                NodeError::DamagedData(with_damaged_log_advice(&error.to_string(), &self.data_loss_advice()))
            }
            // Only the membership differs, and it lists different nodes rather than just different quorums. A
            // membership has the form `{n1,n2,n3} 2 of 3`, so its first word is the set of nodes.
            StoreError::Foreign { found, expected, .. }
                if self.protocol.has_leader()
                    && found.membership.split(' ').next() != expected.membership.split(' ').next()
                    && **found == (Identity { membership: found.membership.clone(), ..*expected.clone() }) =>
            {
                NodeError::ForeignData(format!(
                    "{error}\n\
                     help: if the membership changed while this node was down, add a current member to --peers and \
                     start that member first"
                ))
            }
            // Either the data or this node belongs to the coordination service, but not both.
            StoreError::Foreign { found, expected, .. }
                if is_coordination_service(found) != is_coordination_service(expected) =>
            {
                let machine = found.protocol.split_once(' ').map(|(_, machine)| machine);
                let owner =
                    if is_coordination_service(found) { "the coordination service" } else { "another state machine" };
                let directory = self.data_dir.display();
                let program = program_of(machine);
                NodeError::ForeignData(format!(
                    "the data in {directory} belongs to {owner}\n\
                     help: run `{program} node` instead, or use another directory"
                ))
            }
            // Any other mismatch gets advice only if the data was written with another `--protocol`.
            StoreError::Foreign { found, .. } => {
                let mut other_protocols = Protocol::ALL.into_iter().filter(|other| *other != self.protocol);
                match other_protocols.find(|other| other.format_id() == found.protocol) {
                    Some(other) => NodeError::ForeignData(format!(
                        "the data in {directory} was written with --protocol {old}, but this node was started with \
                         --protocol {new}\n\
                         help: each protocol has its own data format, so start the node with --protocol {old}",
                        directory = self.data_dir.display(),
                        old = other.name(),
                        new = self.protocol.name()
                    )),
                    None => NodeError::from_store(&error),
                }
            }
            _ => NodeError::from_store(&error),
        }
    }

    /// Explains what to do with a node whose data is unusable. The text completes a line that starts with
    /// `help: if …,`.
    pub(crate) fn data_loss_advice(&self) -> String {
        let directory = self.data_dir.display();
        let can_recover = self.protocol.recovers_lost_disk();
        match (can_recover, self.knows_peers) {
            (true, true) => format!(
                "move the whole directory {directory} away and start the node without --new-cluster\n\
                 note: with an empty directory, the node knows that it has lost its data. It votes again once it has \
                 heard from all the other nodes"
            ),
            (true, false) => format!(
                "the node can recover only from other members, but it doesn't know any\n\
                 help: if the cluster has other members, move the whole directory {directory} away, add a current \
                 member to --peers and start the node without --new-cluster\n\
                 {ONLY_MEMBER_ADVICE}"
            ),
            (false, _) => format!(
                "the node {MUST_STAY_DOWN_ERROR}, because {} can't recover a node that has lost its votes{}",
                self.protocol.title(),
                self.replacement_advice()
            ),
        }
    }

    /// Returns the error message for a node that was started with `--new-cluster`, although a peer has proved that it
    /// has lost its data. `reason` describes that finding. Only for protocols without a recovery rule.
    pub(crate) fn not_new_message(&self, reason: &str) -> String {
        format!(
            "{reason}. {} can't recover such a node, so it {MUST_STAY_DOWN_ERROR}{}\n\
             help: if the cluster really is new, the other nodes still have an older cluster's data. In that case, \
             start all nodes with empty directories",
            self.protocol.title(),
            self.replacement_advice()
        )
    }

    /// Returns the error message for a node that has no data and was started without `--new-cluster`. `may_be_new` is
    /// false once the node has reached an existing cluster. Only for protocols without a recovery rule.
    pub(crate) fn no_data_message(&self, may_be_new: bool) -> String {
        let new_cluster_help =
            if may_be_new { "\nhelp: if this is a new cluster, use --new-cluster with an empty directory" } else { "" };
        let risk = if self.protocol == Protocol::Raft {
            "two leaders could be elected"
        } else {
            "a second value could be chosen"
        };

        format!(
            "{} found no data in {}{new_cluster_help}\n\
             help: if the data is in another directory, pass that directory to --data. If it is on a disk that isn't \
             mounted, mount that disk\n\
             note: if the data is lost, this node {MUST_STAY_DOWN_ERROR}, because {} can't recover its votes. If the \
             node ran without them, it could vote twice and {risk}{}",
            self.node,
            self.data_dir.display(),
            self.protocol.title(),
            self.replacement_advice()
        )
    }

    /// Returns extra lines that explain how the cluster can continue without a node that must stay down.
    fn replacement_advice(&self) -> String {
        let availability_note = match (self.knows_peers, self.protocol.has_leader()) {
            (true, _) => "\nnote: the cluster remains available as long as the other nodes form a quorum",
            (false, true) => "",
            (false, false) => "\nnote: it is the only member, so a new cluster has to be created",
        };
        if !self.protocol.has_leader() {
            return availability_note.into();
        }

        format!(
            "{availability_note}\n\
             help: to replace it with a node that has a new ID, run `paxos members replace {} NEW=HOST:PORT {}`, where \
             NEW is that ID. If too few members remain to form a quorum, restore a backup as a new cluster instead",
            self.node.0, self.target_flags
        )
    }
}

/// Whether `identity` belongs to the coordination service. Its `protocol` field ends with the state machine's name.
fn is_coordination_service(identity: &Identity) -> bool {
    identity.protocol.split_once(' ').is_some_and(|(_, machine)| machine == COORDINATION_MACHINE)
}

/// Appends advice to an `error` about a damaged log. `fallback` says what to do if the operator has no copy of the log.
pub(crate) fn with_damaged_log_advice(error: &str, fallback: &str) -> String {
    let error = error.trim_end_matches('.');
    format!(
        "{error}\n\
         help: if you have a copy of the log that was made after this node last stopped, restore it\n\
         help: if you don't, {fallback}"
    )
}

/// Appends advice to an `OldCopy` error and returns any other error unchanged. `fallback` says what to do if the
/// operator doesn't have the newer data.
pub(crate) fn with_old_copy_advice(error: NodeError, fallback: &str) -> NodeError {
    match error {
        NodeError::OldCopy(text) => {
            NodeError::OldCopy(format!("{text}\nhelp: if you have no complete directory, {fallback}"))
        }
        error => error,
    }
}

/// Returns the error message for a node that was started with `--expect-data` but has no data. `protocol` is `None` for
/// a single-decree node.
pub(crate) fn expected_data_message(
    node: NodeId,
    data_dir: &Path,
    protocol: Option<Protocol>,
    knows_peers: bool,
) -> String {
    let mount_advice =
        dangling_link(data_dir).unwrap_or_else(|| "if the data is on another disk, mount that disk".into());
    let first_start_flags =
        if protocol.is_some() { "without --expect-data" } else { "with --new-cluster instead of --expect-data" };
    let title = protocol.map_or("single-decree Paxos", Protocol::title);
    let recovery_advice = match protocol {
        Some(protocol) if protocol.recovers_lost_disk() && knows_peers => {
            "start the node once without --expect-data, so that it recovers from its peers".into()
        }
        Some(protocol) if protocol.recovers_lost_disk() => {
            format!(
                "add a current member to --peers and start the node once without --expect-data\n{ONLY_MEMBER_ADVICE}"
            )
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
         help: {mount_advice}\n\
         help: if the node is new, start it once {first_start_flags}\n\
         help: if the data is lost, {recovery_advice}",
        data_dir.display()
    )
}

/// Returns the log text that explains why a recovering Multi-Paxos node isn't voting.
pub(crate) const fn recovery_explanation(knows_peers: bool) -> &'static str {
    if knows_peers {
        "it won't vote until all other nodes have replied. If this is the first start of a new cluster, stop all \
         nodes and start them with --new-cluster"
    } else {
        "it can't vote, and it knows no other node to recover from. If this is the first start of a new cluster, \
         restart it with --new-cluster. If it was the only member, restore a backup as a new cluster"
    }
}

/// Advice for a node that can't find a leader at any of the addresses it knows.
pub(crate) const STALE_PEERS_ADVICE: &str =
    "If the other nodes have moved or been replaced, add a current member to --peers and restart this node";

/// Advice for a node that has lost its data and may have been the cluster's only member.
const ONLY_MEMBER_ADVICE: &str =
    "help: if it was the only member, restore a backup as a new cluster (see `paxos restore --help`)";

#[cfg(test)]
mod tests {
    use paxos_kv::Batch;
    use paxos_messages::{multi, single};
    use paxos_node::Store;
    use paxos_quorums::Quorums;

    use super::*;
    use crate::{Decree, identity, program::basic};

    fn advice(protocol: Protocol, data_dir: &Path, knows_peers: bool) -> Advice<'_> {
        Advice { protocol, node: NodeId(1), data_dir, target_flags: String::new(), knows_peers }
    }

    #[test]
    fn advice_after_data_loss_suggests_only_what_the_protocol_supports() {
        let data_dir = Path::new("n1");
        for (protocol, knows_peers) in
            Protocol::ALL.into_iter().flat_map(|protocol| [(protocol, true), (protocol, false)])
        {
            let advice = advice(protocol, data_dir, knows_peers);
            let mut texts = vec![advice.data_loss_advice()];
            if !protocol.recovers_lost_disk() {
                texts.extend([advice.no_data_message(true), advice.no_data_message(false), advice.not_new_message("")]);
            }
            assert!(
                texts.iter().all(|text| text.contains(MUST_STAY_DOWN_ERROR) != protocol.recovers_lost_disk()),
                "{texts:#?}"
            );

            texts.push(expected_data_message(NodeId(1), data_dir, Some(protocol), knows_peers));
            let is_raft = protocol == Protocol::Raft;
            for text in texts {
                let promises_recovery = text.contains("votes again") || text.contains("it recovers");
                assert_eq!(promises_recovery, protocol.recovers_lost_disk() && knows_peers, "{text}");
                assert_eq!(text.contains("`paxos members "), is_raft, "{text}");
                assert_eq!(text.contains("backup"), is_raft || protocol.recovers_lost_disk() && !knows_peers, "{text}");
                assert!(knows_peers || !text.contains("remains available"), "{text}");
            }
        }
        assert!(recovery_explanation(false).contains("backup") && !recovery_explanation(false).contains("until"));
    }

    #[test]
    fn advice_for_a_damaged_log_depends_on_the_protocol() {
        for protocol in Protocol::ALL {
            let error = || StoreError::Wal(WalError::Missing { file: "wal".into() });
            let advice = advice(protocol, Path::new("n1"), true).explain(error()).to_string();

            let suggests_recovery = advice.contains("away and start");
            let stays_down = advice.contains("must stay down permanently");
            assert_eq!(
                (suggests_recovery, stays_down),
                (protocol.recovers_lost_disk(), !protocol.recovers_lost_disk()),
                "{advice}"
            );
        }
    }

    #[test]
    fn data_from_another_protocol_is_rejected_with_advice() {
        let directory = tempfile::tempdir().unwrap();
        let id = NodeId(1);
        let quorums = Quorums::majority(paxos_process::NodeSet::first(3)).unwrap();
        let identity_for = |protocol_id| identity(protocol_id, id, "paxos", &quorums);
        drop(Store::<multi::Record<Batch>>::create(&directory, identity_for(Protocol::Multi.format_id())).unwrap());
        let assert_advice = |error: StoreError, protocol, expected: &[&str]| {
            let error = advice(protocol, directory.path(), true).explain(error).to_string();
            for fragment in expected {
                assert!(error.contains(fragment), "{fragment:?} in {error}");
            }
        };

        // The directory now holds a Multi-Paxos log. Open it as a single-decree node, and then as a Raft node.
        let opened = Store::<single::Record<Decree>>::open(&directory, identity_for(basic::BASIC_PROTOCOL_ID));
        let expected = ["protocol \"paxos-log/1\", but this", "protocol \"basic-paxos/1\"", "another directory"];
        assert_advice(opened.map(drop).unwrap_err(), Protocol::Multi, &expected);

        let opened = Store::<paxos_raft::Record<Batch>>::open(&directory, identity_for(Protocol::Raft.format_id()));
        let expected = ["started with --protocol raft", "was written with --protocol multi"];
        assert_advice(opened.map(drop).unwrap_err(), Protocol::Raft, &expected);

        // Open the coordination service's data as a key-value store.
        let etcd_directory = directory.path().join("etcd");
        drop(Store::<()>::create(&etcd_directory, identity_for("paxos-log/1 etcd/1")).unwrap());
        let opened = Store::<()>::open(&etcd_directory, identity_for("paxos-log/1"));
        assert_advice(opened.map(drop).unwrap_err(), Protocol::Multi, &["coordination service", "etcd node`"]);
    }
}
