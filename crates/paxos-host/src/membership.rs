//! Decides what a running node does when the membership changes, and which addresses it reports to clients.
//!
//! # Usage
//!
//! 1. Create a [`MembershipTracker`] each time the node starts. After the process (the protocol's state machine) has
//!    handled a batch of events, call [`MembershipTracker::update`] and perform the [`Tasks`] that it returns.
//! 2. Pass each report for a client through [`MembershipTracker::adjust_report`].
//! 3. Before the leader proposes a change, call [`MembershipTracker::check_change`]. If that returns a
//!    [`ReachabilityCheck`], run it to test the members' addresses.

use alloc::string::ToString;

use paxos_members::{Configuration, Members, Objection, Report, Roles};
use paxos_messages::Slot;
use paxos_process::NodeSet;

use crate::{
    reachability::{MisaddressedNodes, ReachabilityCheck, still_misaddressed},
    routes::{Address, Roster, parse_addresses},
};

/// Tracks which membership changes a node has already acted on.
#[derive(Clone, Debug)]
pub struct MembershipTracker {
    founding_members: Members,
    /// The number of the change that was in the `members` file at startup. A node that replays its log must not go back
    /// to older addresses.
    stored_number: u64,
    /// The number of the change whose addresses are in the [`Roster`], the node's list of peers.
    roster_number: u64,
    /// The voters of the newest configuration.
    voters: NodeSet,
    /// The newest configuration that was passed on to the roster.
    active_version: ConfigurationVersion,
    /// The newest configuration that is known to be chosen.
    chosen_version: ConfigurationVersion,
}

/// Identifies a configuration by its membership change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ConfigurationVersion {
    number: u64,
    slot: Slot,
    /// Whether the change is complete, so that the previous voters are no longer needed.
    is_settled: bool,
}

/// What a node must do after [`MembershipTracker::update`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct Tasks {
    /// Whether the configuration in use has changed. If so, the node must call
    /// [`KnownIds::on_membership_change`](crate::peers::KnownIds::on_membership_change).
    pub has_changed: bool,
    /// A newly chosen configuration, which the node must write to the `members` file.
    pub to_store: Option<Configuration>,
}

impl MembershipTracker {
    /// Creates a tracker. `founding` is the configuration of a node that has no records. `stored_number` is the number
    /// of the change in the `members` file, or 0 if there is none.
    pub fn new(founding: &Configuration, stored_number: u64) -> Self {
        let founding_version = version_of(founding);
        Self {
            founding_members: founding.members.clone(),
            stored_number,
            roster_number: stored_number,
            voters: founding.members.voters(),
            active_version: founding_version,
            chosen_version: founding_version,
        }
    }

    /// The members with which the cluster was created.
    pub const fn founding_members(&self) -> &Members {
        &self.founding_members
    }

    /// Whether [`update`](Self::update) would do nothing. This check is cheap, and is true after almost every batch.
    pub fn is_up_to_date(&self, active: &Configuration) -> bool {
        version_of(active) == self.active_version && self.chosen_version == self.active_version
    }

    /// Passes any membership change on to the roster. `active` is the configuration that the process is using, and
    /// `chosen` is the one in its report.
    pub fn update<A: Address>(
        &mut self,
        active: &Configuration,
        chosen: Option<Configuration>,
        roster: &mut Roster<A>,
    ) -> Tasks {
        let has_changed = version_of(active) != self.active_version;
        if has_changed {
            self.active_version = version_of(active);
            self.voters = active.members.voters();

            // Keep the stored addresses while the node replays changes that are no newer than they are.
            if active.members.number.max(self.roster_number) > self.stored_number {
                // A change also contains the addresses of the nodes that it removes.
                roster.set_log_addresses(&parse_addresses(&active.members.addresses));
                self.roster_number = active.members.number;
            }
        }

        // Raft uses a configuration before it is chosen. Until it is chosen, the log may still need the removed nodes.
        let awaits_chosen_change = self.chosen_version != self.active_version;
        let to_store = chosen.filter(|chosen| awaits_chosen_change && version_of(chosen) != self.chosen_version);
        if let Some(chosen) = &to_store {
            self.chosen_version = version_of(chosen);
            roster.apply_change([], chosen.may_stop());
        }

        Tasks { has_changed, to_store }
    }

    /// Prepares a report for a client: [fills in the addresses](Self::publish_addresses) and counts only `connected`
    /// peers as alive. A closed connection reveals that a node has stopped before the leader notices its missing
    /// replies.
    pub fn adjust_report<A: Address>(
        &self,
        report: &mut Report,
        connected: NodeSet,
        roster: &Roster<A>,
        misaddressed: &MisaddressedNodes,
    ) {
        report.alive = report.alive.intersection(connected.with(roster.node()));
        self.publish_addresses(&mut report.configuration, roster, misaddressed);
    }

    /// Replaces the addresses in `configuration` with the ones that a client should use. `misaddressed` lists the nodes
    /// that respond at a different address from their published one.
    ///
    /// Changes are planned from these addresses. As a result, the first change stores the addresses of all nodes, and a
    /// change in a copy of a cluster replaces the original's addresses.
    pub fn publish_addresses<A: Address>(
        &self,
        configuration: &mut Configuration,
        roster: &Roster<A>,
        misaddressed: &MisaddressedNodes,
    ) {
        if configuration.members.number > self.roster_number && !roster.is_elsewhere() {
            return; // the roster gets this change at the end of the batch
        }

        let mut misaddressed = still_misaddressed(misaddressed, roster);
        for node in configuration.nodes() {
            // A voter can become leader, so clients must be able to find it even before the operator has corrected its
            // address.
            let voter_address = roster
                .address(node)
                .filter(|_| configuration.all_voters().contains(node))
                .map(|address| address.to_string());
            let actual_address = misaddressed.remove(&node).filter(|address| Some(address) == voter_address.as_ref());
            match actual_address.or_else(|| Some(roster.published_address(node)?.to_string())) {
                Some(address) => configuration.members.addresses.insert(node, address),
                None => configuration.members.addresses.remove(&node),
            };
        }
    }

    /// Checks the addresses in a change to `next`. If the change also needs test connections to the members,
    /// returns the check that makes them.
    ///
    /// # Errors
    ///
    /// Fails if an address is unusable.
    pub fn check_change<A: Address>(
        &self,
        next: &Members,
        roster: &Roster<A>,
    ) -> Result<Option<ReachabilityCheck>, Objection> {
        // Every address must be usable, because nodes read them all each time they start.
        let is_invalid = |text: &str| text.parse::<A>().ok().is_none_or(|address| address.is_unspecified());
        let mut addresses = next.addresses.iter().filter(|(node, _)| !Roles::is_note(next, **node));
        if let Some((_, address)) = addresses.find(|(_, text)| is_invalid(text)) {
            return Err(Objection::InvalidAddress(address.clone()));
        }

        Ok(ReachabilityCheck::new(next, self.voters, roster))
    }
}

const fn version_of(configuration: &Configuration) -> ConfigurationVersion {
    ConfigurationVersion {
        number: configuration.members.number,
        slot: configuration.since,
        is_settled: configuration.old.is_none(),
    }
}

#[cfg(test)]
mod tests;
