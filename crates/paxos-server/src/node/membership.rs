//! What a running node does when the members change: it connects to the new ones, stores them, and reports them.
//! The rules are in `paxos_host::membership`.

use std::{
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard},
};

use paxos_catalogue::StoreNode;
use paxos_host::membership::{self, Tasks};
use paxos_kv::{
    Reply,
    members::{Configuration, Members, Objection, Report},
};
use paxos_node::{Counts, KnownNodes, Roster};
use paxos_process::{NodeId, NodeSet};
use tracing::{info, warn};

use crate::{
    data::members_file::{MEMBERS, update_members},
    node::{owner::Owner, reachability::Reachability, settings::Settings},
    operator::wording::names,
    options::identity::words_with,
};

/// A configuration in words. Its `Display` is a storage format.
fn described(now: &Configuration) -> String {
    let Members { number, quorums, learners, addresses, .. } = &now.members;
    let voters = names(now.members.voters());
    let mut sentences = vec![format!("membership change {number} applies from slot {}. Voters: {voters}", now.since.0)];
    if quorums.rule() != paxos_quorums::Rule::Majority {
        sentences.push(format!("Quorums: {}", quorums.rule()));
    }
    for (label, nodes) in [("Learners", *learners), ("Removed", now.removed)] {
        if !nodes.is_empty() {
            sentences.push(format!("{label}: {}", names(nodes)));
        }
    }
    if let Some(old) = now.old {
        sentences.push(format!("The old voters ({}) are needed until the change is complete", names(old.members())));
    } else {
        sentences.push("This change is complete".to_owned());
    }
    let current = addresses.iter().filter(|(node, _)| now.nodes().contains(**node));
    let addresses: Vec<_> = current.map(|(node, address)| format!("{node} at {address}")).collect();
    if !addresses.is_empty() {
        sentences.push(format!("Addresses: {}", addresses.join(", ")));
    }
    sentences.join(". ")
}

/// The members of a running node. Clones share them.
#[derive(Clone)]
pub(crate) struct Membership {
    pub(crate) roster: Roster,
    pub(crate) known: Option<KnownNodes>,
    pub(crate) reachability: Arc<Reachability>,
    state: Arc<Mutex<membership::Membership>>,
    node: NodeId,
    protocol: String,
    file: PathBuf,
    owner: Arc<dyn Owner>,
}

impl Membership {
    /// `first` is the configuration of a node without records.
    pub(crate) fn new(settings: &Settings, first: &Configuration, owner: Arc<dyn Owner>) -> Self {
        let node = settings.id;
        let roster = settings.roster();
        if let Some(own) = roster.address(node).filter(|_| roster.is_elsewhere()) {
            warn!(
                target: "paxos::node", %node, %own,
                "ignoring the member addresses in the log, because they all differ from --peers, as in a copy of a \
                 cluster. List all members in --peers. The next membership change will store the new addresses"
            );
        }
        roster.call_first(settings.alive);
        let stored = settings.members_file.as_ref().map_or(0, |file| file.changes);
        Self {
            reachability: Reachability::new(settings, roster.clone()),
            roster,
            known: None,
            state: Arc::new(Mutex::new(membership::Membership::new(first, stored))),
            node,
            protocol: words_with(settings.protocol, settings.machine.as_deref()),
            file: settings.data.join(MEMBERS),
            owner,
        }
    }

    /// Call this after each batch of the process. Returns whether the members have ever changed.
    pub(crate) fn update(&self, process: &impl StoreNode) -> bool {
        let Some(used) = process.configuration() else { return false };
        if !self.state().is_current(used) {
            self.apply(used, process.report().map(|report| report.configuration));
        }
        0 < used.members.number
    }

    fn apply(&self, used: &Configuration, chosen: Option<Configuration>) {
        let Tasks { has_changed, store } = {
            let mut state = self.state(); // always locked before the roster
            self.roster.modify(|roster| state.update(used, chosen, roster))
        };
        if has_changed {
            self.known.iter().for_each(KnownNodes::members_have_changed);
        }
        let Some(mut now) = store else { return };
        info!(target: "paxos::node", node = %self.node, "{}", described(&now));
        let first = self.state().first().quorums;
        if let Err(error) = update_members(&self.file, &first, &now) {
            warn!(target: "paxos::node", node = %self.node, "{error:#}"); // the log has them too
        }
        self.locate(&mut now);
        self.owner.members(&now);
    }

    /// Adds what the connections show: the addresses of the members, and which of them run.
    pub(crate) fn adjust_report(&self, report: &mut Report, counts: &Counts) {
        self.state().adjust_report(report, connected(counts), &self.roster.snapshot(), &self.reachability.strays());
    }

    /// Gives the members the addresses that a client may follow.
    pub(crate) fn locate(&self, now: &mut Configuration) {
        self.state().locate(now, &self.roster.snapshot(), &self.reachability.strays());
    }

    /// The answer to `Ask::Founding`.
    pub(crate) fn founding(&self) -> Reply {
        Reply::Founding { members: Box::new(self.state().first().clone()), protocol: self.protocol.clone() }
    }

    /// The objection to a change because of addresses or versions, which the protocol does not know.
    pub(crate) fn objection(&self, next: &Members, counts: &Counts) -> Option<Objection> {
        let checked = self.state().check(next, connected(counts), &self.roster.snapshot());
        match checked {
            Ok(check) => self.reachability.objection(check?),
            Err(objection) => Some(objection),
        }
    }

    fn state(&self) -> MutexGuard<'_, membership::Membership> {
        self.state.lock().expect("the lock is never poisoned")
    }
}

fn connected(counts: &Counts) -> NodeSet {
    counts.peers.iter().filter(|(_, peer)| peer.connected).map(|(node, _)| *node).collect()
}
