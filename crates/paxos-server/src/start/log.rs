//! Opens a store node's log on disk, summarises it for the startup logic, and removes it if it turns out to be unused.

use std::{fs, time::SystemTime};

use paxos_catalogue::StoreNode;
use paxos_host::start::{OpenedData, RESTORE_DIRECTORY, data::Records};
use paxos_node::{Beginning, KnownNodes, NodeData};

use crate::{NodeError, node::target::advice_for, operator::readiness::last_write, start::host::Host};

/// An open log, along with information about earlier runs that this run will overwrite.
pub(super) struct OpenLog<R: StoreNode> {
    pub(super) data: NodeData<R::Record>,
    /// When an earlier run last wrote to the log.
    pub(super) last_write: Option<SystemTime>,
    /// Whether an earlier run may have been connected to a peer.
    pub(super) was_connected: bool,
}

impl<R: StoreNode> OpenLog<R> {
    /// Opens the log in the node's data directory. `startup_mode` specifies what an empty log means.
    pub(super) fn open(host: &Host, startup_mode: Beginning) -> Result<Self, NodeError> {
        let settings = &host.settings;
        // Check again, because a disk may disappear while the node waits for peers or a name server.
        settings.check_expected_data()?;

        let last_write = last_write(&settings.data_dir);
        let mut data =
            NodeData::open_with(&settings.data_dir, settings.identity(), startup_mode, Self::starts_recovery)
                .map_err(|error| advice_for(settings, None).explain(error))
                .inspect_err(|error| {
                    if let NodeError::DamagedData(_) = error {
                        host.report_data_loss();
                    }
                })?;
        data.store = data.store.with_checkpoint_threshold(settings.config.checkpoint_threshold);

        // A restore may have been killed just after it had installed the log. If its directory stayed, a later loss of
        // the log would look like a restore that can be repeated. Usually neither of these paths exists.
        let staging = settings.data_dir.join(RESTORE_DIRECTORY);
        _ = fs::remove_file(staging.join("lock"));
        _ = fs::remove_dir(staging);

        Ok(Self { data, last_write, was_connected: KnownNodes::exist_in(&settings.data_dir) })
    }

    /// Summarises the log's contents for the startup logic.
    pub(super) fn summary(&self) -> OpenedData {
        OpenedData { origin: self.data.origin, records: Records::classify(&self.data.records, Self::starts_recovery) }
    }

    /// Removes the log if it contains no promises or votes, and returns whether it was removed.
    pub(super) fn remove_if_unused(host: &Host) -> Result<bool, NodeError> {
        let result = Self::open(host, Beginning::Member)?.data.remove_if_unused(Self::starts_recovery);
        let data_dir = host.settings.data_dir.display();
        result.map_err(|error| NodeError::Disk(format!("cannot remove the unused log in {data_dir}: {error}")))
    }

    /// Whether `record` notes that the node has lost its data and isn't voting.
    fn starts_recovery(record: &R::Record) -> bool {
        R::recovers(record) == Some(true)
    }
}
