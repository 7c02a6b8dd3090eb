//! Prepares a backup of the coordination service for a restore.
//!
//! A backup of the coordination service is not restored as it is. The new cluster would give out revisions a second
//! time, and clients use them as fencing tokens. So `paxos-etcd`, which can decode the state, prepares another one.

use paxos_codec::decode_first;
use paxos_kv::{Machine, State};
use paxos_messages::{Slot, multi::Entry};
use paxos_process::NodeId;

use super::{
    content::Content,
    error::BackupError,
    file::{Backup, MAGIC},
    summary::Summary,
    take::source,
};
use crate::{
    Protocol,
    options::identity::{COORDINATION_MACHINE, protocol_id},
};

impl Backup {
    /// The beginning of a file of `etcdctl snapshot save`.
    #[doc(hidden)]
    pub const ETCDCTL_MAGIC: &[u8] = b"paxos-etcd backup 1\n";

    /// A backup with the first state of a new cluster, and the name of the old one. Its checksum depends on nothing
    /// else, so all machines get the same cluster ID.
    #[doc(hidden)]
    pub fn prepared(old_cluster: Option<&str>, state: impl State) -> Result<Self, BackupError> {
        let mut machine = Machine::with(state);
        machine.apply(Slot(0), &Entry::Noop, drop); // a snapshot has at least one slot
        let content = Content { upto: 1, snapshot: machine.snapshot(), ..Content::default() };
        drop(machine);
        let summary = source(
            old_cluster.unwrap_or_default(),
            NodeId(0),
            &protocol_id(Protocol::Multi, Some(COORDINATION_MACHINE)),
        )?;
        let mut backup = Self::new(&Summary { time: 0, slots: 1, ..summary }, content)?;
        backup.is_prepared = true;
        Ok(backup)
    }

    /// Whether these bytes begin like a backup of the coordination service.
    pub(crate) fn is_for_coordination(bytes: &[u8]) -> bool {
        let head = &bytes[..bytes.len().min(HEAD)];
        let summary: Option<Summary> = head.strip_prefix(MAGIC).and_then(|mut rest| decode_first(&mut rest).ok());
        head.starts_with(Self::ETCDCTL_MAGIC)
            || summary.is_some_and(|it| it.machine.as_deref() == Some(COORDINATION_MACHINE))
    }
}

/// More bytes than a summary has.
const HEAD: usize = 64 << 10;
