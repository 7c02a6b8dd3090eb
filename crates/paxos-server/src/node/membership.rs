//! Applies membership changes to a running node, which connects to the new members, stores them on disk and reports
//! them to its [`Owner`], the code that started it. The decision logic is in `paxos_host::membership`.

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
    data::members_file::{MEMBERS_FILE, update_members},
    node::{owner::Owner, reachability::Reachability, settings::Settings},
    operator::formatting::names,
    options::identity::protocol_id,
};

/// Describes a configuration for a log message. Its `Display` output isn't suitable, because that is a storage format.
fn describe_configuration(configuration: &Configuration) -> String {
    let Members { number, quorums, learners, addresses, .. } = &configuration.members;
    let voters = names(configuration.members.voters());
    let mut sentences =
        vec![format!("membership change {number} applies from slot {}. Voters: {voters}", configuration.since.0)];

    if quorums.rule() != paxos_quorums::Rule::Majority {
        sentences.push(format!("Quorums: {}", quorums.rule()));
    }
    for (label, nodes) in [("Learners", *learners), ("Removed", configuration.removed)] {
        if !nodes.is_empty() {
            sentences.push(format!("{label}: {}", names(nodes)));
        }
    }

    if let Some(old) = configuration.old {
        sentences.push(format!("The old voters ({}) are needed until the change is complete", names(old.members())));
    } else {
        sentences.push("This change is complete".to_owned());
    }

    let current_addresses = addresses.iter().filter(|(node, _)| configuration.nodes().contains(**node));
    let addresses: Vec<_> = current_addresses.map(|(node, address)| format!("{node} at {address}")).collect();
    if !addresses.is_empty() {
        sentences.push(format!("Addresses: {}", addresses.join(", ")));
    }

    sentences.join(". ")
}

/// A running node's view of the cluster's membership. Clones share the same state.
#[derive(Clone)]
pub(crate) struct Membership {
    /// The peers that the node connects to, and their addresses.
    pub(crate) roster: Roster,
    /// The stored IDs with which the node detects that a peer has lost its data.
    pub(crate) known_nodes: Option<KnownNodes>,
    /// Tests whether the members can be reached at their addresses.
    pub(crate) reachability: Arc<Reachability>,
    tracker: Arc<Mutex<membership::MembershipTracker>>,
    node: NodeId,
    protocol_id: String,
    members_file: PathBuf,
    owner: Arc<dyn Owner>,
}

impl Membership {
    /// Creates the membership state. `initial` is the configuration that the process has before it reads any records.
    pub(crate) fn new(settings: &Settings, initial: &Configuration, owner: Arc<dyn Owner>) -> Self {
        let node = settings.id;
        let roster = settings.roster();
        if let Some(own) = roster.address(node).filter(|_| roster.is_elsewhere()) {
            warn!(
                target: "paxos::node", %node, %own,
                "ignoring the member addresses in the log, because they all differ from --peers, as in a copy of a \
                 cluster. List all members in --peers. The next membership change will store the new addresses"
            );
        }

        // A node without data initially connects only to the members that the leader reported as alive.
        roster.call_first(settings.alive_members);
        let stored_change_number = settings.members_file.as_ref().map_or(0, |file| file.change_number);
        Self {
            reachability: Reachability::new(settings, roster.clone()),
            roster,
            known_nodes: None,
            tracker: Arc::new(Mutex::new(membership::MembershipTracker::new(initial, stored_change_number))),
            node,
            protocol_id: protocol_id(settings.protocol, settings.machine.as_deref()),
            members_file: settings.data_dir.join(MEMBERS_FILE),
            owner,
        }
    }

    /// Applies any new configuration of the process, and returns whether the membership has ever changed. Call this
    /// after each batch of events.
    pub(crate) fn update(&self, process: &impl StoreNode) -> bool {
        let Some(active) = process.configuration() else { return false };
        if !self.lock_tracker().is_up_to_date(active) {
            self.apply(active, process.report().map(|report| report.configuration));
        }
        active.members.number > 0
    }

    /// Updates the roster from the process's `active` configuration, which is the latest one that it uses. `chosen` is
    /// the latest one that is known to be chosen. If that one is new, this also logs it, writes it to the members file
    /// and reports it to the node's owner.
    fn apply(&self, active: &Configuration, chosen: Option<Configuration>) {
        let Tasks { has_changed, to_store } = {
            let mut tracker = self.lock_tracker(); // always locked before the roster
            self.roster.modify(|roster| tracker.update(active, chosen, roster))
        };
        if has_changed && let Some(known_nodes) = &self.known_nodes {
            known_nodes.members_have_changed();
        }

        let Some(mut configuration) = to_store else { return };
        info!(target: "paxos::node", node = %self.node, "{}", describe_configuration(&configuration));
        let initial_quorums = self.lock_tracker().founding_members().quorums;
        if let Err(error) = update_members(&self.members_file, &initial_quorums, &configuration) {
            warn!(target: "paxos::node", node = %self.node, "{error:#}"); // not fatal: the log also has the members
        }

        self.resolve_addresses(&mut configuration);
        self.owner.on_membership_change(&configuration);
    }

    /// Updates `report` with what this node's connections show: the members' addresses, and which members are alive.
    pub(crate) fn adjust_report(&self, report: &mut Report, counts: &Counts) {
        self.lock_tracker().adjust_report(
            report,
            connected_peers(counts),
            &self.roster.snapshot(),
            &self.reachability.misaddressed_nodes(),
        );
    }

    /// Sets each member's address in `configuration` to the one that clients should use.
    pub(crate) fn resolve_addresses(&self, configuration: &mut Configuration) {
        self.lock_tracker().publish_addresses(
            configuration,
            &self.roster.snapshot(),
            &self.reachability.misaddressed_nodes(),
        );
    }

    /// Returns the response to `Ask::Founding`, which holds the cluster's initial members and its protocol.
    pub(crate) fn founding_reply(&self) -> Reply {
        Reply::Founding {
            members: Box::new(self.lock_tracker().founding_members().clone()),
            protocol: self.protocol_id.clone(),
        }
    }

    /// Returns the reason to reject a change to `next_members`, if there is one. This checks the nodes' addresses,
    /// which the protocol knows nothing about.
    pub(crate) fn check_change(&self, next_members: &Members) -> Option<Objection> {
        let result = self.lock_tracker().check_change(next_members, &self.roster.snapshot());
        match result {
            Ok(None) => None, // the change needs no test connections
            Ok(Some(check)) => self.reachability.poll_check(check),
            Err(objection) => Some(objection),
        }
    }

    fn lock_tracker(&self) -> MutexGuard<'_, membership::MembershipTracker> {
        self.tracker.lock().expect("the lock is never poisoned")
    }
}

fn connected_peers(counts: &Counts) -> NodeSet {
    counts.peers.iter().filter(|(_, peer)| peer.connected).map(|(node, _)| *node).collect()
}
