//! Gathers the inputs for the startup decisions in [`paxos_host::start`] from a node's settings and data directory.

use paxos_host::start::{DiskState, Intent, LogState, Options, RESTORE_DIRECTORY};
use paxos_node::Identity;

use crate::{
    NodeError, cluster,
    data::{markers, members_file::MembersFile},
    node::settings::Settings,
    options::identity::protocol_id,
};

/// Returns the options that affect how the node starts.
pub(super) fn start_options(settings: &Settings) -> Options {
    Options {
        node: settings.id,
        address: settings.own_address.to_string(),
        knows_peers: settings.knows_peers(),
        initial_members: settings.quorums,
        intent: settings.config.intent(),
        expects_data: settings.config.expect_data,
        protocol: protocol_id(settings.protocol, settings.machine.as_deref()),
        has_leader: settings.protocol.has_leader(),
        can_recover: settings.protocol.recovers_lost_disk(),
    }
}

/// Reads the state of the node's data directory, without modifying it.
pub(super) fn inspect_disk(settings: &Settings) -> Result<DiskState, NodeError> {
    let data_dir = &settings.data_dir;
    Ok(DiskState {
        is_empty: cluster::is_empty(data_dir),
        // The log's identity records the initial members. A `wal` path without a readable identity is an unreadable
        // log.
        log: match Identity::of_log(data_dir) {
            Some(identity) => LogState::Present(identity.membership),
            None if data_dir.join("wal").exists() => LogState::Unreadable,
            None => LogState::Absent,
        },
        members: settings.members_file.as_ref().map(MembersFile::stored_members),
        disagreement: markers::read(data_dir, markers::DISAGREEMENT_FILE)?,
        second_cluster: markers::read(data_dir, markers::SECOND_CLUSTER_FILE)?,
    })
}

/// Fails if a restore stopped before its log was in place, unless the node is about to repeat it. A new log would hide
/// the backup's data, and would also keep the restore from being repeated.
pub(super) fn check_no_unfinished_restore(settings: &Settings, disk: &DiskState) -> Result<(), NodeError> {
    let is_unfinished = disk.log == LogState::Absent && settings.data_dir.join(RESTORE_DIRECTORY).exists();
    if !is_unfinished || settings.config.intent() == Intent::FromBackup {
        return Ok(());
    }

    Err(NodeError::DamagedData(format!(
        "cannot start {}, because a restore into {} didn't finish\n\
         help: run the restore again, or empty the directory to abandon the restore",
        settings.id,
        settings.data_dir.display()
    )))
}
