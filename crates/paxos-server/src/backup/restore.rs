//! Restores a backup by creating the data directories of a new cluster before its nodes start.
//!
//! The new cluster's identity differs from the old one's in two ways:
//!
//! - It has a different *name*, which every version checks, so it rejects the old cluster's nodes and clients.
//!   Rejecting the clients matters because one of them may hold a session that isn't in the backup, and the new cluster
//!   would give the same session number to another client.
//! - Its *cluster ID* is derived from the backup's checksum, so nodes that were restored from different backups reject
//!   each other.

use std::{io, net::SocketAddr, path::Path};

use paxos_kv::{Custom, Machine, Program, StateMachine};
use paxos_node::{Identity, Store, StoreError};
use paxos_process::NodeId;
use paxos_quorums::{Quorums, Rule};

use super::{
    content::{BackupRecord, MultiRecord, RaftRecord},
    error::BackupError,
    file::Backup,
};
use crate::{
    Protocol,
    cluster::LocalCluster,
    data::programs,
    options::identity::{COORDINATION_MACHINE, identity, protocol_id},
};

impl Backup {
    /// Restores the data of `node` into `directory`, which must be new or empty. Call this for each member in
    /// `quorums`, with the same backup and the same new name in `cluster`. The protocol and the members may differ from
    /// the old cluster's.
    ///
    /// # Errors
    ///
    /// Fails if `cluster` is the old cluster's name, if `node` isn't a member, if the protocol doesn't support backups,
    /// if the backup is of the coordination service, or if the directory has other data or can't be written.
    pub fn restore(
        &self,
        directory: &Path,
        node: NodeId,
        cluster: &str,
        protocol: Protocol,
        quorums: &Quorums,
    ) -> Result<(), BackupError> {
        let summary = self.summary();
        let members = quorums.members();

        self.check_safe_to_restore()?;
        if cluster == summary.cluster {
            return Err(BackupError::SameName(cluster.to_owned()));
        }
        if !members.contains(node) {
            return Err(BackupError::NoMember(node));
        }

        // Keep the deleted and overwritten values in a log of the key-value store off the new node.
        let mut executed = None;
        if summary.machine.is_none() && !self.content.entries.is_empty() {
            executed = Some(self.content.executed::<paxos_kv::Store>(Machine::into_restored_snapshot)?);
        }
        let content = executed.as_ref().unwrap_or(&self.content);

        // Record the types of a custom state machine, so that the node can reject a program that would misread its
        // data.
        let write_programs = |staging: &Path| match &self.content.program {
            Some(program) => programs::record_program(staging, node, program),
            None => Ok(()),
        };

        let seed = self.seed();
        let identity = identity(&protocol_id(protocol, summary.machine.as_deref()), node, cluster, quorums);
        let result = match protocol {
            Protocol::Multi => {
                seed.create(directory, identity, members, MultiRecord::initial_log(content), write_programs)
            }
            Protocol::Raft => {
                seed.create(directory, identity, members, RaftRecord::initial_log(content), write_programs)
            }
            _ => return Err(BackupError::Protocol),
        };
        Ok(result?)
    }

    /// Creates a cluster on this machine, as [`LocalCluster::create`] does, and restores the backup to all of its
    /// nodes. The cluster gets a new name and a new key. If the restore is interrupted, call this method again.
    ///
    /// # Errors
    ///
    /// Fails if the protocol doesn't support backups, if the backup is of the coordination service, if the directory
    /// already contains another cluster, or if the cluster can't be created.
    pub fn restore_local(
        &self,
        directory: &Path,
        protocol: Protocol,
        rule: Rule,
        node_count: u8,
        port: Option<u16>,
    ) -> Result<LocalCluster, BackupError> {
        self.check_safe_to_restore()?;
        if !protocol.has_leader() {
            return Err(BackupError::Protocol);
        }

        let restore_node = |cluster: &LocalCluster, id| -> anyhow::Result<()> {
            Ok(self.restore(&cluster.data(id), id, &cluster.name, protocol, &cluster.quorums()?)?)
        };

        // An earlier call may have been interrupted just after it had created the cluster. Restoring a node that has a
        // log succeeds only if it has exactly this data.
        if LocalCluster::exists(directory) {
            let is_this_restore = |cluster: &LocalCluster| {
                let first_port = cluster.members.values().next().map(SocketAddr::port);
                (cluster.protocol, cluster.rule, cluster.members.len()) == (protocol, rule, node_count.into())
                    && port.is_none_or(|port| first_port == Some(port))
                    && cluster.members.keys().all(|id| cluster.data(*id).join("wal").exists())
                    && cluster.members.keys().all(|id| restore_node(cluster, *id).is_ok())
            };
            let cluster = LocalCluster::open(directory).ok().filter(is_this_restore);
            // Taking the lock removes the marker of the interrupted call.
            let cluster = cluster.filter(|_| LocalCluster::lock(directory).is_ok());
            return cluster.ok_or_else(|| BackupError::Exists(directory.to_owned()));
        }

        let machine = self.summary().machine.as_deref();
        let result = LocalCluster::lock(directory).and_then(|_lock| {
            LocalCluster::create_with(
                machine,
                directory,
                protocol,
                rule,
                node_count,
                port,
                Some((&restore_node, has_only_restored_records)),
            )
        });

        // Pass on a `BackupError` from `restore_node` unchanged, and report any other failure as a write error.
        let as_write_error = |error| BackupError::Write(directory.to_owned(), io::Error::other(format!("{error:#}")));
        result.map_err(|error| error.downcast().unwrap_or_else(as_write_error))
    }

    /// Executes any log and erases any stored responses in a backup of the custom state machine `M`, so that a restore
    /// doesn't copy deleted and overwritten values. The checksum stays the same, and with it the new cluster's ID.
    ///
    /// If `M` can't execute the log, the backup is left as it is. The restored node then reports the problem.
    pub(crate) fn execute_log<M: StateMachine>(&mut self) {
        if self.content.check_types(&Program::of::<M>()).is_ok()
            && let Ok(content) = self.content.executed::<Custom<M>>(Machine::into_restored_snapshot)
        {
            self.content = content;
        }
    }

    /// Rejects a backup of the coordination service (`paxos-etcd`) unless it was built by [`prepared`](Self::prepared).
    /// Restoring it unchanged would reissue revisions, which clients use as fencing tokens.
    fn check_safe_to_restore(&self) -> Result<(), BackupError> {
        let is_safe = self.is_prepared || self.summary().machine.as_deref() != Some(COORDINATION_MACHINE);
        if is_safe { Ok(()) } else { Err(BackupError::Coordination) }
    }
}

/// Whether the log in `directory` is empty or contains only the kinds of record that a restore writes. If so, a
/// restored node has never promised or voted.
fn has_only_restored_records(directory: &Path, identity: Identity) -> Result<bool, StoreError> {
    fn check<R: BackupRecord>(directory: &Path, identity: Identity) -> Result<bool, StoreError> {
        let (_, records) = Store::<R>::open(directory, identity)?;
        Ok(records.iter().all(R::may_be_restored))
    }

    if identity.protocol.starts_with(&protocol_id(Protocol::Raft, None)) {
        check::<RaftRecord>(directory, identity)
    } else {
        check::<MultiRecord>(directory, identity)
    }
}
