//! What a running node does when the members change: it connects to the new ones, stores them, and reports them.

use std::{path::PathBuf, sync::Arc};

use paxos_catalogue::StoreNode;
use paxos_kv::{
    Reply,
    members::{Configuration, Members, Objection, Report},
};
use paxos_messages::Slot;
use paxos_node::{Address, Counts, KnownNodes, Roster};
use paxos_process::{NodeId, NodeSet};
use tracing::{info, warn};

use crate::{
    identity::words_with,
    members_file::{MEMBERS, update_members},
    owner::Owner,
    settings::Settings,
};

/// The members of a running node.
#[derive(Clone)]
pub(super) struct Following {
    pub(super) roster: Roster,
    pub(super) known: Option<KnownNodes>,
    node: NodeId,
    first: Members,
    protocol: String,
    file: PathBuf,
    owner: Arc<dyn Owner>,
    /// The newest configuration that the roster has.
    used: Version,
    /// The newest one that is known to be chosen.
    chosen: Version,
}

/// The number and the slot of a change, and whether it is settled.
type Version = (u64, Slot, bool);

impl Following {
    /// `first` is the configuration of a node without records.
    pub(super) fn new(settings: &Settings, first: &Configuration, owner: Arc<dyn Owner>) -> Self {
        let (node, file) = (settings.id, settings.data.join(MEMBERS));
        let roster =
            Roster::new(node, settings.peers.clone().into_iter().chain([(node, settings.own.clone())]).collect());
        settings.members_file.iter().for_each(|file| roster.change(file.peers.clone(), file.removed));
        roster.call_first(settings.alive);
        let (protocol, used) = (words_with(settings.protocol, settings.machine.as_deref()), version(first));
        Self { roster, known: None, node, first: first.members.clone(), protocol, file, owner, used, chosen: used }
    }

    /// Call this after each batch of the process. Returns whether the members have ever changed.
    pub(super) fn follow(&mut self, process: &impl StoreNode) -> bool {
        let Some(used) = process.configuration() else { return false };
        if version(used) != self.used {
            self.used = version(used);
            self.known.iter().for_each(KnownNodes::members_have_changed);
            let members = used.members.addresses.iter().filter(|(node, _)| used.nodes().contains(**node));
            self.roster.change(members.filter_map(|(node, at)| Some((*node, at.parse().ok()?))), NodeSet::EMPTY);
        }
        // Raft uses a configuration before it is chosen. Until then, the log may need the removed nodes.
        if self.chosen != self.used
            && let Some(now) = process.report().map(|report| report.configuration)
            && version(&now) != self.chosen
        {
            self.chosen = version(&now);
            self.roster.change([], now.may_stop());
            info!(target: "paxos::node", node = %self.node, "{now}");
            if let Err(error) = update_members(&self.file, &self.first.quorums, &now) {
                warn!(target: "paxos::node", node = %self.node, "{error:#}"); // the log has them too
            }
            self.owner.members(&now);
        }
        0 < used.members.number
    }

    /// Adds the addresses that the log does not have. So the first change stores the addresses of all nodes. Also corrects
    /// which nodes run: a closed connection shows the end of a node before the leader misses its answers.
    pub(super) fn complete(&self, report: &mut Report, counts: &Counts) {
        report.alive = report.alive.intersection(connected(counts).with(self.node));
        let now = &mut report.configuration;
        for (node, address) in now.nodes().iter().filter_map(|node| Some((node, self.roster.address(node)?))) {
            now.members.addresses.entry(node).or_insert_with(|| address.to_string());
        }
    }

    /// The answer to `Ask::Founding`.
    pub(super) fn founding(&self) -> Reply {
        Reply::Founding { members: Box::new(self.first.clone()), protocol: self.protocol.clone() }
    }

    /// The objection to a change that only a real node can have. Nodes must be able to use each address, because they read
    /// them at each start. And nodes of an older version must neither get the first change nor continue without it.
    ///
    /// A node that is down may have any version. It must not prevent the change, because it may be dead. So it is enough
    /// that the updated nodes are a quorum. They refuse an older node when it returns.
    pub(super) fn objection(&self, next: &Members, counts: &Counts) -> Option<Objection> {
        let is_invalid = |at: &&String| at.parse::<Address>().ok().is_none_or(|at| at.is_unspecified());
        if let Some(address) = next.addresses.values().find(is_invalid) {
            return Some(Objection::InvalidAddress(address.clone()));
        }
        let quorums = (next.number == 1).then_some(self.first.quorums)?;
        let nodes = |understands| {
            quorums
                .members()
                .iter()
                .filter(|node| self.roster.understands(*node) == Some(understands))
                .collect::<NodeSet>()
        };
        let (old, updated) = (nodes(false).intersection(connected(counts)), nodes(true));
        if !old.is_empty() {
            return Some(Objection::Version(old));
        }
        let is_quorum = quorums.is_phase1(updated) && quorums.is_phase2(updated);
        (!is_quorum).then(|| Objection::Version(quorums.members().difference(updated)))
    }
}

fn connected(counts: &Counts) -> NodeSet {
    counts.peers.iter().filter(|(_, peer)| peer.connected).map(|(node, _)| *node).collect()
}

const fn version(configuration: &Configuration) -> Version {
    (configuration.members.number, configuration.since, configuration.old.is_none())
}
