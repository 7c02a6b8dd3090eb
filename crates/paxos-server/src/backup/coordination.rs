//! Recognises a backup of the coordination service (the etcd-compatible `paxos-etcd`) and prepares it for a restore.
//!
//! Such a backup can't be restored unchanged: the new cluster would reissue revisions, which clients use as fencing
//! tokens. Instead, `paxos-etcd`, which can decode the state, derives a second backup that is safe to restore.

use std::path::Path;

use paxos_codec::decode_first;
use paxos_kv::{Machine, State};
use paxos_messages::{Slot, multi::Entry};
use paxos_node::Identity;
use paxos_process::NodeId;

use super::{
    content::Content,
    error::BackupError,
    file::{Backup, MAGIC},
    summary::Summary,
    take::initial_summary,
};
use crate::{
    Protocol,
    options::identity::{COORDINATION_MACHINE, protocol_id},
};

impl Backup {
    /// The first bytes of a file written by `etcdctl snapshot save`.
    #[doc(hidden)]
    pub const ETCDCTL_MAGIC: &[u8] = b"paxos-etcd backup 1\n";

    /// Builds a backup that is safe to restore, in which `state` is the new cluster's initial state. The checksum
    /// depends only on `state` and the old cluster's name, so every machine derives the same cluster ID.
    #[doc(hidden)]
    pub fn prepared(old_cluster: Option<&str>, state: impl State) -> Result<Self, BackupError> {
        let mut machine = Machine::with(state);
        machine.apply(Slot(0), &Entry::Noop, drop); // a snapshot must cover at least one slot
        let content = Content { snapshot_end: 1, snapshot: machine.snapshot(), ..Content::default() };
        drop(machine);

        // The node ID and the time are fixed, because they would otherwise affect the checksum.
        let summary = initial_summary(
            old_cluster.unwrap_or_default(),
            NodeId(0),
            &protocol_id(Protocol::Multi, Some(COORDINATION_MACHINE)),
        )?;
        let mut backup = Self::new(&Summary { time: 0, slots: 1, ..summary }, content)?;
        backup.is_prepared = true;
        Ok(backup)
    }

    /// Whether `directory` holds the data of a node of the coordination service.
    pub(crate) fn is_coordination_directory(directory: &Path) -> bool {
        let protocol = protocol_id(Protocol::Multi, Some(COORDINATION_MACHINE));
        Identity::read(directory).is_ok_and(|identity| identity.protocol == protocol)
    }

    /// Whether `bytes` start like a backup of the coordination service, written by either `etcdctl snapshot save` or
    /// `paxos backup`.
    pub(crate) fn is_coordination_backup(bytes: &[u8]) -> bool {
        let header = &bytes[..bytes.len().min(MAX_HEADER_BYTES)];
        let summary: Option<Summary> = header.strip_prefix(MAGIC).and_then(|mut rest| decode_first(&mut rest).ok());
        header.starts_with(Self::ETCDCTL_MAGIC)
            || summary.is_some_and(|summary| summary.machine.as_deref() == Some(COORDINATION_MACHINE))
    }
}

/// An upper bound on the size of a backup's header, which includes the summary.
const MAX_HEADER_BYTES: usize = 64 << 10;
