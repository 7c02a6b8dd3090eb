//! Creates the data of a new cluster from a backup, before its nodes run.
//!
//! The new cluster has a new identity in two ways:
//!
//! - It has another *name*, which every version checks. This refuses the old nodes, and also the old clients. An old
//!   client can have a session that the backup lacks, and the new cluster gives the same number to another client.
//! - Its *cluster ID* comes from the checksum of the backup. So nodes that were restored from different backups refuse
//!   each other.

use std::{io, path::Path};

use paxos_process::NodeId;
use paxos_quorums::{Quorums, Rule};

use super::{
    content::{MultiRecord, RaftRecord, Record as _},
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
    /// Creates the data of `node` in a new or empty `directory`. Do this for each member in `quorums`, with the same
    /// backup and the same new name `cluster`. The protocol and the members can differ from those of the old cluster.
    ///
    /// # Errors
    ///
    /// If the name is the old one, if the protocol has no backups, or if the directory has files or cannot be written.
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
        self.check_prepared()?;
        if cluster == summary.cluster {
            return Err(BackupError::SameName(cluster.to_owned()));
        }
        if !members.contains(node) {
            return Err(BackupError::NoMember(node));
        }
        let owner = identity(&protocol_id(protocol, summary.machine.as_deref()), node, cluster, quorums);
        match protocol {
            Protocol::Multi => self.seed().create(directory, owner, members, MultiRecord::restored(&self.content)),
            Protocol::Raft => self.seed().create(directory, owner, members, RaftRecord::restored(&self.content)),
            _ => return Err(BackupError::Protocol),
        }?;
        let note = |program| programs::record_program(directory, node, program);
        self.content.program.iter().try_for_each(note).map_err(|error| BackupError::writing(directory, error))
    }

    /// Creates a cluster on this machine like [`LocalCluster::create`], with a new name and a new key, and restores all
    /// its nodes. If this is interrupted, call it again.
    ///
    /// # Errors
    ///
    /// If the protocol has no backups, or if the cluster cannot be created.
    pub fn restore_local(
        &self,
        directory: &Path,
        protocol: Protocol,
        rule: Rule,
        nodes: u8,
        port: Option<u16>,
    ) -> Result<LocalCluster, BackupError> {
        self.check_prepared()?;
        if !protocol.has_leader() {
            return Err(BackupError::Protocol);
        }
        if LocalCluster::exists(directory) {
            return Err(BackupError::Exists(directory.to_owned()));
        }
        let restore =
            |new: &LocalCluster, id| Ok(self.restore(&new.data(id), id, &new.name, protocol, &new.quorums()?)?);
        let machine = self.summary().machine.as_deref();
        let created = LocalCluster::lock(directory).and_then(|_lock| {
            LocalCluster::create_with(machine, directory, protocol, rule, nodes, port, Some(&restore))
        });
        let other = |error| BackupError::Write(directory.to_owned(), io::Error::other(format!("{error:#}")));
        created.map_err(|error| error.downcast().unwrap_or_else(other))
    }

    fn check_prepared(&self) -> Result<(), BackupError> {
        let is_safe = self.is_prepared || self.summary().machine.as_deref() != Some(COORDINATION_MACHINE);
        if is_safe { Ok(()) } else { Err(BackupError::Coordination) }
    }
}
