//! Opens the log of a node with a store.

use std::time::SystemTime;

use paxos_catalogue::StoreNode;
use paxos_host::start::{Opened, data::Records};
use paxos_node::{Beginning, KnownNodes, NodeData};

use crate::{NodeError, node::target::advice, operator::readiness::last_write, start::host::Host};

/// An open log, with the traces of earlier runs that this run will overwrite.
pub(super) struct OpenLog<R: StoreNode> {
    pub(super) data: NodeData<R::Record>,
    /// When an earlier run has last written to the log.
    pub(super) last_write: Option<SystemTime>,
    /// Whether an earlier run may have been connected to a peer.
    pub(super) was_connected: bool,
}

impl<R: StoreNode> OpenLog<R> {
    pub(super) fn open(host: &Host, beginning: Beginning) -> Result<Self, NodeError> {
        let settings = &host.settings;
        settings.expect_data()?; // a disk can go away while the node waits for peers or for a name server
        let last_write = last_write(&settings.data);
        let mut data = NodeData::open_with(&settings.data, settings.identity(), beginning, Self::begins_recovery)
            .map_err(|error| advice(settings, None).added_to(error))
            .inspect_err(|error| {
                if let NodeError::DamagedData(_) = error {
                    host.has_lost_its_data();
                }
            })?;
        data.store = data.store.long_past(settings.config.checkpoint_past);
        Ok(Self { data, last_write, was_connected: KnownNodes::exist_in(&settings.data) })
    }

    pub(super) fn content(&self) -> Opened {
        Opened { origin: self.data.origin, records: Records::of(&self.data.records, Self::begins_recovery) }
    }

    /// Removes the log if it has no promise and no vote. Returns whether it has done so.
    pub(super) fn remove_if_unused(host: &Host) -> Result<bool, NodeError> {
        let removed = Self::open(host, Beginning::Member)?.data.remove_if_unused(Self::begins_recovery);
        let data = host.settings.data.display();
        removed.map_err(|error| NodeError::Disk(format!("cannot remove the unused log in {data}: {error}")))
    }

    fn begins_recovery(record: &R::Record) -> bool {
        R::recovers(record) == Some(true)
    }
}
