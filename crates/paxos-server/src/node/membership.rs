//! What a running node does when the members change: it connects to the new ones, stores them, and reports them.

use std::{
    path::PathBuf,
    sync::{Arc, Mutex},
};

use paxos_catalogue::StoreNode;
use paxos_kv::{
    Reply,
    members::{Configuration, Members, Objection, Report, Roles},
};
use paxos_messages::Slot;
use paxos_node::{Address, Counts, KnownNodes, Roster};
use paxos_process::{NodeId, NodeSet};
use tracing::{info, warn};

use crate::{
    data::members_file::{MEMBERS, update_members},
    node::{owner::Owner, reachability::Reaching, settings::Settings},
    options::identity::words_with,
};

/// The members of a running node.
#[derive(Clone)]
pub(crate) struct Following {
    pub(crate) roster: Roster,
    pub(crate) known: Option<KnownNodes>,
    pub(crate) reaching: Arc<Reaching>,
    /// The number of the change whose addresses the roster has, and the newest voters. Clones share them.
    newest: Arc<Mutex<(u64, NodeSet)>>,
    /// The number of the change in the file at the start. A node that reads its log again must not return to older addresses.
    stored: u64,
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
    pub(crate) fn new(settings: &Settings, first: &Configuration, owner: Arc<dyn Owner>) -> Self {
        let (node, file) = (settings.id, settings.data.join(MEMBERS));
        let (roster, stored) = (settings.roster(), settings.members_file.as_ref().map_or(0, |file| file.changes));
        if let Some(own) = roster.address(node).filter(|_| roster.is_elsewhere()) {
            warn!(
                target: "paxos::node", %node, %own,
                "the log has other addresses than --peers for all members, as in a copy of a cluster. So this node does not use \
                 them: name all members in --peers. The next change of members stores the new addresses"
            );
        }
        let (reaching, newest) =
            (Reaching::new(settings, roster.clone()), Arc::new(Mutex::new((stored, first.members.voters()))));
        roster.call_first(settings.alive);
        let (protocol, used) = (words_with(settings.protocol, settings.machine.as_deref()), version(first));
        let first = first.members.clone();
        Self { roster, known: None, reaching, newest, stored, node, first, protocol, file, owner, used, chosen: used }
    }

    /// Call this after each batch of the process. Returns whether the members have ever changed.
    pub(crate) fn follow(&mut self, process: &impl StoreNode) -> bool {
        let Some(used) = process.configuration() else { return false };
        self.follow_to(used, &|| process.report())
    }

    fn follow_to(&mut self, used: &Configuration, report: &dyn Fn() -> Option<Report>) -> bool {
        if version(used) != self.used {
            self.used = version(used);
            self.known.iter().for_each(KnownNodes::members_have_changed);
            self.roster.change([], NodeSet::EMPTY);
            let mut newest = self.newest.lock().expect("the lock is never poisoned");
            if self.stored < used.members.number.max(newest.0) {
                // Each change also has the addresses of the nodes that it removes.
                let members = used.members.addresses.iter().filter_map(|(node, at)| Some((*node, at.parse().ok()?)));
                self.roster.relocate(&members.collect());
                newest.0 = used.members.number;
            }
            newest.1 = used.members.voters();
        }
        // Raft uses a configuration before it is chosen. Until then, the log may need the removed nodes.
        if self.chosen != self.used
            && let Some(mut now) = report().map(|report| report.configuration)
            && version(&now) != self.chosen
        {
            self.chosen = version(&now);
            self.roster.change([], now.may_stop());
            info!(target: "paxos::node", node = %self.node, "{now}");
            if let Err(error) = update_members(&self.file, &self.first.quorums, &now) {
                warn!(target: "paxos::node", node = %self.node, "{error:#}"); // the log has them too
            }
            self.locate(&mut now);
            self.owner.members(&now);
        }
        0 < used.members.number
    }

    /// Corrects the addresses, and which nodes run: a closed connection shows the end of a node before the leader misses its
    /// answers.
    pub(crate) fn complete(&self, report: &mut Report, counts: &Counts) {
        report.alive = report.alive.intersection(connected(counts).with(self.node));
        self.locate(&mut report.configuration);
    }

    /// Gives the members the addresses that a client may follow. Changes are planned with them, so the first change stores the
    /// addresses of all nodes, and a change in a copy of a cluster replaces those of the original.
    pub(crate) fn locate(&self, now: &mut Configuration) {
        if self.newest().0 < now.members.number && !self.roster.is_elsewhere() {
            return; // the roster gets this change at the end of the batch
        }
        let mut strays = self.reaching.strays();
        for node in now.nodes() {
            // A voter can lead, so clients must find it before the operator has corrected its address.
            let used = self.roster.address(node).filter(|_| now.all_voters().contains(node)).map(|at| at.to_string());
            let stray = strays.remove(&node).filter(|at| Some(at) == used.as_ref());
            match stray.or_else(|| Some(self.roster.published(node)?.to_string())) {
                Some(address) => now.members.addresses.insert(node, address),
                None => now.members.addresses.remove(&node),
            };
        }
    }

    fn newest(&self) -> (u64, NodeSet) {
        *self.newest.lock().expect("the lock is never poisoned")
    }

    /// The answer to `Ask::Founding`.
    pub(crate) fn founding(&self) -> Reply {
        Reply::Founding { members: Box::new(self.first.clone()), protocol: self.protocol.clone() }
    }

    /// The objection to a change that only a real node can have. Nodes must be able to use each address, because they read
    /// them at each start.
    pub(crate) fn objection(&self, next: &Members, counts: &Counts) -> Option<Objection> {
        let is_invalid = |at: &str| at.parse::<Address>().ok().is_none_or(|at| at.is_unspecified());
        let mut addresses = next.addresses.iter().filter(|(node, _)| !Roles::is_note(next, **node));
        if let Some((_, address)) = addresses.find(|(_, at)| is_invalid(at)) {
            return Some(Objection::InvalidAddress(address.clone()));
        }
        self.older_nodes(next, counts).or_else(|| self.reaching.objection(next, self.newest().1))
    }

    /// Nodes of an older version must neither get the first change nor continue without it.
    ///
    /// A node that is down may have any version. It must not prevent the change, because it may be dead. So it is enough
    /// that the updated nodes are a quorum. They refuse an older node when it returns.
    fn older_nodes(&self, next: &Members, counts: &Counts) -> Option<Objection> {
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
