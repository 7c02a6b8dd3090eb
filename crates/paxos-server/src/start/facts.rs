//! Collects the options and the files that decide about the start of a node.

use paxos_host::start::{Disk, Log, Options};
use paxos_node::Identity;

use crate::{
    NodeError, cluster,
    data::{marks, members_file::MembersFile},
    node::settings::Settings,
    options::identity::words_with,
};

pub(super) fn options(settings: &Settings) -> Options {
    Options {
        node: settings.id,
        address: settings.own.to_string(),
        knows_peers: settings.knows_peers(),
        first: settings.quorums,
        intent: settings.config.intent(),
        expects_data: settings.config.expect_data,
        protocol: words_with(settings.protocol, settings.machine.as_deref()),
        has_leader: settings.protocol.has_leader(),
        recovers: settings.protocol.recalls(),
    }
}

pub(super) fn disk(settings: &Settings) -> Result<Disk, NodeError> {
    let data = &settings.data;
    Ok(Disk {
        is_empty: cluster::is_empty(data),
        log: match Identity::of_log(data) {
            Some(identity) => Log::Of(identity.membership),
            None if data.join("wal").exists() => Log::Unreadable,
            None => Log::Absent,
        },
        members: settings.members_file.as_ref().map(MembersFile::members),
        disagreement: marks::read(data, marks::DISAGREEMENT)?,
        second_cluster: marks::read(data, marks::SECOND_CLUSTER)?,
    })
}
