//! Decides what a running node does when the members change, and which addresses it reports.
//!
//! # How to drive it
//!
//! 1. Create a [`Membership`] at each start. After each batch of the process, call [`Membership::update`], and do its
//!    [`Tasks`].
//! 2. Pass each report for a client through [`Membership::adjust_report`].
//! 3. Before the leader proposes a change, call [`Membership::check`]. If it returns a [`Check`], make its calls.

use alloc::string::ToString;

use paxos_members::{Configuration, Members, Objection, Report, Roles};
use paxos_messages::Slot;
use paxos_process::NodeSet;

use crate::{
    reachability::{Check, Strays, uncorrected},
    routes::{Address, Roster, parse_all},
};

/// The changes of members on which a node has acted.
#[derive(Clone, Debug)]
pub struct Membership {
    first: Members,
    /// The number of the change in the file at the start. A node that reads its log again must not return to older
    /// addresses.
    stored: u64,
    /// The number of the change whose addresses the roster has.
    located: u64,
    /// The newest voters.
    voters: NodeSet,
    /// The newest configuration that the roster has.
    used: Version,
    /// The newest one that is known to be chosen.
    chosen: Version,
}

/// The number and the slot of a change, and whether it is settled.
type Version = (u64, Slot, bool);

/// What a node must do after [`Membership::update`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct Tasks {
    /// Whether it must call [`members_have_changed`](crate::peers::Known::members_have_changed).
    pub has_changed: bool,
    /// A newly chosen configuration, for the file `members`.
    pub store: Option<Configuration>,
}

impl Membership {
    /// `first` is the configuration of a node without records. `stored` is the number of the change in the file
    /// `members`, or 0.
    pub fn new(first: &Configuration, stored: u64) -> Self {
        let used = version(first);
        Self {
            first: first.members.clone(),
            stored,
            located: stored,
            voters: first.members.voters(),
            used,
            chosen: used,
        }
    }

    /// The members with which the cluster was created.
    pub const fn first(&self) -> &Members {
        &self.first
    }

    /// Whether [`update`](Self::update) would do nothing. This is cheap, and true after almost every batch.
    pub fn is_current(&self, used: &Configuration) -> bool {
        version(used) == self.used && self.chosen == self.used
    }

    /// Passes a change on to the roster. `used` is the configuration of the process, and `chosen` is the one in its
    /// report.
    pub fn update<A: Address>(
        &mut self,
        used: &Configuration,
        chosen: Option<Configuration>,
        roster: &mut Roster<A>,
    ) -> Tasks {
        let has_changed = version(used) != self.used;
        if has_changed {
            self.used = version(used);
            self.voters = used.members.voters();
            roster.change([], NodeSet::EMPTY);
            if self.stored < used.members.number.max(self.located) {
                // Each change also has the addresses of the nodes that it removes.
                roster.relocate(&parse_all(&used.members.addresses));
                self.located = used.members.number;
            }
        }
        // Raft uses a configuration before it is chosen. Until then, the log may need the removed nodes.
        let store = chosen.filter(|chosen| self.chosen != self.used && version(chosen) != self.chosen);
        if let Some(chosen) = &store {
            self.chosen = version(chosen);
            roster.change([], chosen.may_stop());
        }
        Tasks { has_changed, store }
    }

    /// [Locates](Self::locate) the members, and counts only the `linked` peers as alive. A closed connection shows the
    /// end of a node before the leader misses its answers.
    pub fn adjust_report<A: Address>(&self, report: &mut Report, linked: NodeSet, roster: &Roster<A>, strays: &Strays) {
        report.alive = report.alive.intersection(linked.with(roster.node()));
        self.locate(&mut report.configuration, roster, strays);
    }

    /// Gives the members the addresses that a client may follow. Changes are planned with them, so the first change
    /// stores the addresses of all nodes, and a change in a copy of a cluster replaces those of the original.
    pub fn locate<A: Address>(&self, now: &mut Configuration, roster: &Roster<A>, strays: &Strays) {
        if self.located < now.members.number && !roster.is_elsewhere() {
            return; // the roster gets this change at the end of the batch
        }
        let mut strays = uncorrected(strays, roster);
        for node in now.nodes() {
            // A voter can lead, so clients must find it before the operator has corrected its address.
            let used = roster.address(node).filter(|_| now.all_voters().contains(node)).map(|at| at.to_string());
            let stray = strays.remove(&node).filter(|at| Some(at) == used.as_ref());
            match stray.or_else(|| Some(roster.published(node)?.to_string())) {
                Some(address) => now.members.addresses.insert(node, address),
                None => now.members.addresses.remove(&node),
            };
        }
    }

    /// Checks the addresses and the versions for a change to `next`. Returns the calls that must succeed too, if there
    /// are any.
    pub fn check<A: Address>(
        &self,
        next: &Members,
        linked: NodeSet,
        roster: &Roster<A>,
    ) -> Result<Option<Check>, Objection> {
        // Nodes must be able to use each address, because they read them at each start.
        let is_invalid = |at: &str| at.parse::<A>().ok().is_none_or(|at| at.is_unspecified());
        let mut addresses = next.addresses.iter().filter(|(node, _)| !Roles::is_note(next, **node));
        if let Some((_, address)) = addresses.find(|(_, at)| is_invalid(at)) {
            return Err(Objection::InvalidAddress(address.clone()));
        }
        self.older_nodes(next, linked, roster).map_or_else(|| Ok(Check::new(next, self.voters, roster)), Err)
    }

    /// Nodes of an older version must neither get the first change nor continue without it.
    ///
    /// A node that is down may have any version. It must not prevent the change, because it may be dead. So it is
    /// enough that the updated nodes are a quorum. They refuse an older node when it returns.
    fn older_nodes<A: Address>(&self, next: &Members, linked: NodeSet, roster: &Roster<A>) -> Option<Objection> {
        let quorums = (next.number == 1).then_some(self.first.quorums)?;
        let nodes = |understands| {
            quorums.members().iter().filter(|node| roster.understands(*node) == Some(understands)).collect::<NodeSet>()
        };
        let old = nodes(false).intersection(linked);
        if !old.is_empty() {
            return Some(Objection::Version(old));
        }
        let updated = nodes(true);
        let is_quorum = quorums.is_phase1(updated) && quorums.is_phase2(updated);
        (!is_quorum).then(|| Objection::Version(quorums.members().difference(updated)))
    }
}

const fn version(configuration: &Configuration) -> Version {
    (configuration.members.number, configuration.since, configuration.old.is_none())
}

#[cfg(test)]
mod tests;
