//! Membership changes using joint consensus (§6 of the Raft paper; Ongaro's dissertation, §4.3).
//!
//! The nodes can't all switch to the new voters at the same moment, so a quorum of old voters and a quorum of new
//! voters could each elect a leader. To prevent this, a change goes through a *joint* phase, in which every election
//! and every entry needs a quorum of both sets. That phase starts with the *joint entry* ([`Change::To`]) and ends with
//! the *final entry* ([`Change::Settle`]).
//!
//! ```text
//! last change in the log    none     joint entry     final entry
//! a quorum of               old      old and new     new
//! ```
//!
//! 1. **A node uses the last change in its log**, even if it isn't committed. If a leader overwrites that entry, the
//!    node reverts to the previous configuration.
//! 2. **A leader appends a change only once the previous one is committed.** This also applies to the final entry. Any
//!    two nodes that can win an election are therefore at most one column apart in the table above, and adjacent
//!    columns have a set of voters in common.
//! 3. **Every node replies to every node.** A node may not know yet that it is a voter, or that the sender leads. It is
//!    up to the sender to decide whose replies count.
//! 4. **The old voters may stop once the final entry is committed.** Until then they still start elections, and a
//!    removed leader keeps leading without counting its own vote. Afterwards, it transfers leadership to a new voter.
//!
//! `paxos-members` defines the commands and decides which of them take effect.

use alloc::{
    collections::BTreeMap,
    string::{String, ToString},
    sync::Arc,
};

use paxos_members::{Change, Changeable, Commands, Configuration, Membership, Report};
use paxos_messages::{Bytes, Slot, multi::Entry};
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quorums::Joint;

use crate::{Effects, Message, Replica, replica::Role};

/// The configurations that result from the changes in the log, or `None` if the membership is fixed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(transparent))]
pub(crate) struct Members<V>(Option<Arc<Membership<V>>>);

impl<V> Members<V> {
    pub(crate) const FIXED: Self = Self(None);

    pub(crate) const fn are_fixed(&self) -> bool {
        self.0.is_none()
    }
}

impl<V: Value> Members<V> {
    /// Whether any of `commands` is a membership change.
    #[inline]
    pub(crate) fn contains_change(&self, commands: &[V]) -> bool {
        self.0.as_ref().is_some_and(|members| commands.iter().any(|command| members.parse_change(command).is_some()))
    }

    /// The configuration after the changes below `upto`, to be stored with a snapshot. `None` if there were no changes.
    pub(crate) fn encode_for_snapshot(&self, upto: Slot) -> Option<Bytes> {
        self.0.as_ref()?.for_snapshot(upto)
    }

    /// Parses a snapshot's configuration. `None` if the text is invalid or this node's membership is fixed.
    pub(crate) fn parse_from_snapshot(&self, text: &Bytes) -> Option<Configuration> {
        self.0.as_ref().and_then(|_| Membership::<V>::of_snapshot(text))
    }

    /// The initial members, as text for the invariant checkers. `None` if the membership is fixed.
    pub(crate) fn describe_initial(&self) -> Option<String> {
        Some(self.0.as_ref()?.first().members.to_string())
    }

    /// The membership change in `value`, as text for the invariant checkers. `None` if there isn't one.
    pub(crate) fn describe_change(&self, value: &Entry<V>) -> Option<String> {
        Some(self.0.as_ref()?.change(value)?.to_string())
    }
}

impl<V: Value> Replica<V> {
    /// Enables membership changes. Call this on every node in the cluster, before `replay`.
    ///
    /// The quorums passed to [`new`](Self::new) then describe the *initial* members, even on a node that joins later.
    /// To change the membership, propose the command for a [`Change::To`] with a window of 1. The leader rejects it as
    /// busy if it would have no effect or if the previous change isn't committed yet. The leader doesn't check that the
    /// new voters are running: see [`Report::check`].
    ///
    /// # Panics
    ///
    /// On a [`Driver`](crate::Driver), the replica panics if a peer or the log shows that its initial members are
    /// wrong.
    #[must_use]
    pub fn changeable(mut self, commands: Commands<V>) -> Self {
        self.members.0 = Some(Arc::new(Membership::new(Configuration::first(self.quorums, 1), commands)));
        self
    }

    /// Rule 3. A node ignores messages from non-members only if the membership is fixed.
    pub(crate) const fn listens_to(&self, node: NodeId) -> bool {
        !self.members.are_fixed() || self.quorums.members().contains(node)
    }

    /// The voters whose quorums decide elections, commit entries and confirm reads.
    pub(crate) fn voters(&self) -> Joint {
        match self.configuration() {
            Some(Configuration { old: Some(old), members, .. }) => Joint { first: *old, next: Some(members.quorums) },
            Some(Configuration { old: None, members, .. }) => Joint::only(members.quorums),
            None => Joint::only(self.quorums),
        }
    }

    /// Rule 1. Updates the configuration after new entries have replaced everything from `first_slot` on.
    pub(crate) fn notify_written(&mut self, first_slot: Slot) {
        let Some(members) = &mut self.members.0 else { return };

        // Revert the changes that were overwritten, then apply those in the new entries.
        if members.at(first_slot) != members.newest() {
            Arc::make_mut(members).forget_from(first_slot);
        }
        for slot in (first_slot.0..self.log.end().0).map(Slot) {
            if let Some(change) = self.log.entry(slot).and_then(|(_, entry)| members.change(entry)) {
                if self.identity_check.is_recorded() {
                    members.assert_follows(&change);
                }
                Arc::make_mut(members).apply(slot, &change);
            }
        }

        self.detector.set_voters(self.voters());
    }

    /// Rule 2. Whether this leader may append a change. A new leader must first commit an entry from its own term,
    /// because only then does it know which changes are committed.
    fn may_change(&self) -> bool {
        self.serves() && self.members.0.as_ref().is_some_and(|members| members.at(self.chosen) == members.newest())
    }

    /// Whether the application may propose `command`. Only a membership change can fail this check.
    pub(crate) fn may_propose(&self, command: &V) -> bool {
        let Some(members) = &self.members.0 else { return true };
        let is_allowed = |change| self.may_change() && members.newest().may_propose(&change);
        members.parse_change(command).is_none_or(is_allowed)
    }

    /// Rules 2 and 4. Appends the final entry once the joint entry is committed, and transfers leadership once this
    /// leader's own removal is committed. Call this whenever the commit index may have advanced.
    pub(crate) fn complete_change(&mut self, out: &mut Effects<V>) {
        let (Some(members), Role::Leader(leader)) = (&self.members.0, &self.role) else { return };

        // The newest configuration has a switch slot only during the joint phase.
        if let Some(switch_slot) = members.newest().switch() {
            // The target of a leadership transfer needs the whole log, so leave the final entry to the next leader.
            if self.may_change() && !self.is_transferring() {
                self.append_command(members.command(&Change::Settle(switch_slot)), out);
            }
        } else if !self.is_voter(self.id) && self.chosen == self.log.end() {
            // This leader's removal is committed, so ask a voter that has the whole log to take over.
            let successor =
                leader.nodes_storing(self.id, self.chosen).intersection(self.voters().members()).iter().next();
            self.confirm_leadership(out); // the heartbeat reports that the final entry is committed
            out.send(successor.into_iter().collect(), Message::TimeoutNow { term: self.term });
            self.step_down(out);
        }
    }

    /// Whether this node may start elections. A removed voter may do so until it knows that the final entry is
    /// committed. The other nodes may be missing that entry, in which case they still need this node's vote, but their
    /// logs are too short to get it (dissertation, §4.2.2).
    pub(crate) fn may_lead(&self) -> bool {
        self.is_voter(self.id)
            || self.committed_configuration().is_some_and(|committed| committed.all_voters().contains(self.id))
    }

    /// Whether the leader that this node follows has reported that its own removal is committed. That leader stepped
    /// down in the same step, so this node doesn't have to wait for the leader's lease to expire.
    pub(crate) fn has_removed_leader(&self) -> bool {
        let (Some(leader), Some(members)) = (self.detector.leader(), &self.members.0) else { return false };
        let is_removed = members.at(self.chosen).may_stop().contains(leader);
        // If this node has just started, a leader may still rely on a reply that the node sent before it restarted.
        is_removed && !self.detector.has_just_started()
    }

    /// Whether `node` is a voter. During the joint phase, both the old and the new voters are.
    pub(crate) fn is_voter(&self, node: NodeId) -> bool {
        self.voters().members().contains(node)
    }

    /// The newest configuration that is known to be committed. A restarted node has forgotten its commit index, but by
    /// rule 2, every change except the last one is committed.
    fn committed_configuration(&self) -> Option<&Configuration> {
        self.members.0.as_ref().map(|members| members.at(self.chosen.max(members.newest().since)))
    }

    /// The other nodes to which the log is replicated. A departing node is included at least until its removal is
    /// committed.
    pub(crate) fn others(&self) -> NodeSet {
        let nodes = match (self.configuration(), self.committed_configuration()) {
            (Some(newest), Some(committed)) => newest.nodes().union(committed.nodes()),
            _ => self.quorums.members(),
        };
        nodes.without(self.id)
    }

    /// Called after this leader has appended a command in `slot`. A membership change takes effect immediately.
    pub(crate) fn notify_proposed(&mut self, slot: Slot, out: &mut Effects<V>) {
        let Some(members) = &self.members.0 else { return };

        if self.log.entry(slot).is_some_and(|(_, entry)| members.change(entry).is_some()) {
            self.notify_written(slot);
            self.reads.end_leases();
            for node in self.others() {
                self.add_follower(node, out);
            }
        }
    }

    /// Adopts the configuration of a snapshot up to `upto` that has replaced the whole log. `encoded` is `None` if the
    /// snapshot still has the initial members.
    pub(crate) fn install_members(&mut self, upto: Slot, encoded: Option<&Bytes>) {
        let Some(members) = self.members.0.as_mut().map(Arc::make_mut) else { return };

        members.forget_from(Slot(0));
        if let Some(configuration) = encoded.and_then(Membership::<V>::of_snapshot) {
            members.install(upto, configuration);
        }
        self.detector.set_voters(self.voters());
    }

    /// Stops replicating to nodes that are no longer members, once they have all the changes or stop replying. A node
    /// that still believes it is a voter will request pre-votes, which makes the leader add it as a follower again.
    pub(crate) fn drop_removed_followers(&mut self) {
        let others = self.others();
        let (Some(members), Role::Leader(leader)) = (&self.members.0, &mut self.role) else { return };

        let is_catching_up = |node, matched| self.detector.is_alive(node) && members.at(matched) != members.newest();
        leader.retain_followers(|node, matched| others.contains(node) || is_catching_up(node, matched));
    }
}

impl<V: Value> Changeable for Replica<V> {
    /// Reports the committed configuration and, on a leader, each follower's match index.
    fn report(&self) -> Option<Report> {
        let configuration = self.members.0.as_ref()?.at(self.chosen).clone();
        let progress = match &self.role {
            Role::Leader(leader) => leader.match_indexes().collect(),
            Role::Follower | Role::Candidate(_) => BTreeMap::new(),
        };

        Some(Report {
            node: self.id,
            configuration,
            learned: self.chosen,
            progress,
            alive: self.detector.alive_nodes(),
        })
    }

    /// The newest configuration in the log, even if it isn't committed.
    fn configuration(&self) -> Option<&Configuration> {
        self.members.0.as_deref().map(Membership::newest)
    }
}
