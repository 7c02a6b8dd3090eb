//! A change of members, with joint consensus (§6; dissertation, §4.3).
//!
//! The nodes cannot all switch to new voters at the same moment. A quorum of the old voters and a quorum of the new
//! ones could then elect two leaders. So a change has a *joint* phase, in which every election and every entry needs a
//! quorum of each set. It begins with the joint entry ([`Change::To`]), and ends with the final entry
//! ([`Change::Settle`]).
//!
//! ```text
//! last change in the log    none     joint entry     final entry
//! a quorum of               old      old and new     new
//! ```
//!
//! 1. **A node uses the last change in its log**, also if it is not chosen. If a leader overwrites the entry, the node
//!    returns to the earlier members.
//! 2. **A leader appends a change only when the last one is chosen.** This includes the final entry. So two nodes that
//!    can win an election are at most one column apart, and neighbouring columns have a set of voters in common.
//! 3. **Every node answers every node.** It may not know yet that it votes, or that the sender leads. The node that
//!    asks decides whose answers count.
//! 4. **The old voters may stop when the final entry is chosen.** Until then they campaign, and a removed leader leads
//!    without its own vote. Then it hands over to a new voter.
//!
//! `paxos-members` has the commands, and the rule for which of them have an effect.

use alloc::{
    string::{String, ToString},
    sync::Arc,
};

use paxos_members::{Change, Changeable, Commands, Configuration, Membership, Report};
use paxos_messages::{Bytes, Slot, multi::Entry};
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quorums::Joint;

use crate::{Effects, Message, Replica, replica::Role};

/// The results of the changes in the log. `None` if the members are fixed.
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
    /// Whether one of `commands` is a change.
    #[inline]
    pub(crate) fn has_change(&self, commands: &[V]) -> bool {
        self.0.as_ref().is_some_and(|members| commands.iter().any(|command| members.recognise(command).is_some()))
    }

    /// The result of the changes below `upto`, for a snapshot. `None` if there were no changes.
    pub(crate) fn for_snapshot(&self, upto: Slot) -> Option<Bytes> {
        self.0.as_ref()?.for_snapshot(upto)
    }

    /// Reads the members of a snapshot. `None` if the text is invalid, or if the members of this node are fixed.
    pub(crate) fn of_snapshot(&self, text: &Bytes) -> Option<Configuration> {
        self.0.as_ref().and_then(|_| Membership::<V>::of_snapshot(text))
    }

    /// The first members, as a text for the checkers.
    pub(crate) fn describe_first(&self) -> Option<String> {
        Some(self.0.as_ref()?.first().members.to_string())
    }

    /// The change in `value`, as a text for the checkers.
    pub(crate) fn describe_change(&self, value: &Entry<V>) -> Option<String> {
        Some(self.0.as_ref()?.change(value)?.to_string())
    }
}

impl<V: Value> Replica<V> {
    /// Lets commands change the members. Call this on every node of the log, before `replay`.
    ///
    /// The quorums of [`new`](Self::new) are then the *first* members, also on a node that joins later. To change the
    /// members, propose the command for a [`Change::To`] with a window of 1. The leader refuses it as busy if it would
    /// have no effect, or if the last change is not chosen. It does not check that the new voters run: see
    /// [`Report::check`].
    #[must_use]
    pub fn changeable(mut self, commands: Commands<V>) -> Self {
        self.members.0 = Some(Arc::new(Membership::new(Configuration::first(self.quorums, 1), commands)));
        self
    }

    /// Rule 3. Only a node with fixed members ignores the messages of other nodes.
    pub(crate) const fn listens_to(&self, node: NodeId) -> bool {
        !self.members.are_fixed() || self.quorums.members().contains(node)
    }

    /// The voters that decide elections, entries and reads.
    pub(crate) fn voters(&self) -> Joint {
        match self.configuration() {
            Some(Configuration { old: Some(old), members, .. }) => Joint { first: *old, next: Some(members.quorums) },
            Some(Configuration { old: None, members, .. }) => Joint::only(members.quorums),
            None => Joint::only(self.quorums),
        }
    }

    /// Rule 1. The entries from slot `first` on are new, and have replaced all that were there.
    pub(crate) fn notify_written(&mut self, first: Slot) {
        let Some(members) = &mut self.members.0 else { return };
        if members.at(first) != members.newest() {
            Arc::make_mut(members).forget_from(first);
        }
        for slot in (first.0..self.log.end().0).map(Slot) {
            if let Some(change) = self.log.entry(slot).and_then(|(_, entry)| members.change(entry)) {
                Arc::make_mut(members).apply(slot, &change);
            }
        }
        self.detector.set_voters(self.voters());
    }

    /// Rule 2. Whether this leader may append a change. After an election, it first needs a chosen entry of its own
    /// term. Only then does it know which changes are chosen.
    fn may_change(&self) -> bool {
        self.serves() && self.members.0.as_ref().is_some_and(|members| members.at(self.chosen) == members.newest())
    }

    /// Whether this leader may append `command` for its application. Only a change can be refused here.
    pub(crate) fn may_propose(&self, command: &V) -> bool {
        let Some(members) = &self.members.0 else { return true };
        let is_next = |change| self.may_change() && members.newest().may_propose(&change);
        members.recognise(command).is_none_or(is_next)
    }

    /// Rules 2 and 4. The leader calls this when more entries may be chosen.
    pub(crate) fn complete_change(&mut self, out: &mut Effects<V>) {
        let (Some(members), Role::Leader(leading)) = (&self.members.0, &self.role) else { return };
        if let Some(switch) = members.newest().switch() {
            // The target of a transfer needs the whole log, so the final entry is left to the next leader.
            if self.may_change() && !self.transfers() {
                self.append_command(members.command(&Change::Settle(switch)), out);
            }
        } else if !self.is_voter(self.id) && self.chosen == self.log.end() {
            let successor = leading.having(self.id, self.chosen).intersection(self.voters().members()).iter().next();
            self.confirm_leadership(out); // the heartbeat reports that the final entry is chosen
            out.send(successor.into_iter().collect(), Message::TimeoutNow { term: self.term });
            self.step_down(out);
        }
    }

    /// Whether this node starts elections. A removed voter does so until it knows that the final entry is chosen. The
    /// other nodes may lack this entry. They then need the vote of this node, but their logs are too short to get it
    /// (dissertation, §4.2.2).
    pub(crate) fn may_lead(&self) -> bool {
        self.is_voter(self.id) || self.last_chosen().is_some_and(|chosen| chosen.all_voters().contains(self.id))
    }

    /// Whether the leader of this node has reported that its own removal is chosen. It has stepped down in the same
    /// step, so this node need not wait for its lease.
    pub(crate) fn has_removed_leader(&self) -> bool {
        let both = self.detector.leader().zip(self.members.0.as_ref());
        let is_removed = both.is_some_and(|(leader, members)| members.at(self.chosen).may_stop().contains(leader));
        is_removed && !self.detector.has_just_started()
    }

    pub(crate) fn is_voter(&self, node: NodeId) -> bool {
        self.voters().members().contains(node)
    }

    /// The newest configuration that is certainly chosen. A restarted node has forgotten how far the log is chosen, but
    /// by rule 2, all changes before the last one are.
    fn last_chosen(&self) -> Option<&Configuration> {
        self.members.0.as_ref().map(|members| members.at(self.chosen.max(members.newest().since)))
    }

    /// The other nodes that get the log. A node that leaves gets it at least until its removal is chosen.
    pub(crate) fn others(&self) -> NodeSet {
        let both = self.configuration().zip(self.last_chosen());
        both.map_or(self.quorums.members(), |(newest, chosen)| newest.nodes().union(chosen.nodes())).without(self.id)
    }

    /// This leader has appended a command in `slot`. If it is a change, it takes effect at once.
    pub(crate) fn notify_proposed(&mut self, slot: Slot, out: &mut Effects<V>) {
        let Some(members) = &self.members.0 else { return };
        if self.log.entry(slot).is_some_and(|(_, entry)| members.change(entry).is_some()) {
            self.notify_written(slot);
            self.reads.end_leases();
            self.others().iter().for_each(|node| self.add_follower(node, out));
        }
    }

    /// A snapshot up to `upto` has replaced the whole log. `text` has its members, unless they are the first ones.
    pub(crate) fn install_members(&mut self, upto: Slot, text: Option<&Bytes>) {
        let Some(members) = self.members.0.as_mut().map(Arc::make_mut) else { return };
        members.forget_from(Slot(0));
        text.and_then(Membership::<V>::of_snapshot).into_iter().for_each(|it| members.install(upto, it));
        self.detector.set_voters(self.voters());
    }

    /// Stops sending the log to nodes that are no members, if they have all changes or do not answer. A node that still
    /// takes itself for a voter asks for pre-votes, and then becomes a follower again.
    pub(crate) fn dismiss_followers(&mut self) {
        let others = self.others();
        let (Some(members), Role::Leader(leading)) = (&self.members.0, &mut self.role) else { return };
        let catches_up = |node, matched| self.detector.is_alive(node) && members.at(matched) != members.newest();
        leading.retain(|node, matched| others.contains(node) || catches_up(node, matched));
    }
}

impl<V: Value> Changeable for Replica<V> {
    fn report(&self) -> Option<Report> {
        let configuration = self.members.0.as_ref()?.at(self.chosen).clone();
        let leading = if let Role::Leader(leading) = &self.role { Some(leading) } else { None };
        let progress = leading.into_iter().flat_map(|leading| leading.matched()).collect();
        Some(Report { node: self.id, configuration, learned: self.chosen, progress, alive: self.detector.all_alive() })
    }

    fn configuration(&self) -> Option<&Configuration> {
        self.members.0.as_deref().map(Membership::newest)
    }
}
