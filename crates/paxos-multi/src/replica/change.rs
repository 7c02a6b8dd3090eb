//! Membership changes (reconfiguration) using Lamport's window (*Paxos Made Simple*, §3, last paragraph).
//!
//! A membership change is a command. If it is chosen in slot i, it determines the voters from slot i + α on, where α is
//! the log's window. A leader proposes at most α slots ahead of what it has learned, so it always knows the voters of a
//! slot in which it proposes. Each slot has a single set of voters and runs ordinary Paxos. The acceptor therefore
//! stays as it is, and the new voters don't have to overlap with the old ones.
//!
//! ```text
//! slot     s4    s5       s6      s7      s8    s9         α = 3
//! value    a     change   no-op   no-op   b     settled
//! voters   old   old      old     old     new   new
//! ```
//!
//! 1. **Every node replies to every node.** A node may not know yet that it is a voter, or that the sender leads. It is
//!    up to the sender to decide whose replies count.
//! 2. **A leader that learns of a change opens a new ballot.** The old voters' promises say nothing about the new
//!    slots, so the leader asks both sets of voters. It fills the remaining old slots with no-ops.
//! 3. **A node proposes only in slots in which it votes.** A leader that is no longer a voter transfers leadership to a
//!    node that is.
//! 4. **The old voters may stop once a second command, `Settle`, says so.** A node votes for that command only if the
//!    values of all the old slots are on its disk. Until then, the old voters may be the only nodes that have them.
//!
//! `paxos-members` defines the commands and decides which of them take effect.

use alloc::{
    string::{String, ToString},
    sync::Arc,
};

use paxos_members::{Change, Changeable, Commands, Configuration, Membership, Report};
use paxos_messages::{
    Ballot, Bytes, Slot,
    multi::{Effects, Entry, Event, Message, Record, Request},
};
use paxos_process::{NodeId, NodeSet, Process, Value};

use crate::Replica;

/// The configurations that result from the changes in the log, or `None` if the membership is fixed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(transparent))]
pub(crate) struct Members<V>(Option<Arc<Membership<V>>>);

impl<V: Value> Members<V> {
    pub(crate) const FIXED: Self = Self(None);

    /// Whether any of `commands` is a membership change.
    pub(crate) fn has_change(&self, commands: &[V]) -> bool {
        self.0.as_ref().is_some_and(|members| commands.iter().any(|command| members.recognise(command).is_some()))
    }

    /// The configuration after the changes below `upto`, to be stored with a snapshot. `None` if there were no changes.
    pub(crate) fn for_snapshot(&self, upto: Slot) -> Option<Bytes> {
        self.0.as_ref()?.for_snapshot(upto)
    }

    /// Parses a snapshot's configuration. `None` if the text is invalid or this node's membership is fixed.
    pub(crate) fn of_snapshot(&self, text: &Bytes) -> Option<Configuration> {
        self.0.as_ref().and_then(|_| Membership::<V>::of_snapshot(text))
    }

    /// The initial members, as text for the checkers.
    pub(crate) fn describe_first(&self) -> Option<String> {
        Some(self.0.as_ref()?.first().members.to_string())
    }

    /// The change in `value`, as text for the checkers.
    pub(crate) fn describe_change(&self, value: &Entry<V>) -> Option<String> {
        Some(self.0.as_ref()?.change(value)?.to_string())
    }

    /// Whether commands can change the membership.
    pub(crate) const fn can_change(&self) -> bool {
        self.0.is_some()
    }

    /// The argument that was passed to [`Replica::changeable`].
    pub(crate) fn commands(&self) -> Option<Commands<V>> {
        Some(self.0.as_ref()?.commands().clone())
    }

    /// The nodes that used to be members but no longer are.
    pub(crate) fn removed(&self) -> NodeSet {
        self.0.as_ref().map_or(NodeSet::EMPTY, |members| members.newest().removed)
    }
}

/// The latest ballot in which this node has proposed `Settle`, which lets the old voters stop.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(transparent))]
pub(crate) struct Settles(Option<Ballot>);

impl Settles {
    pub(crate) const NONE: Self = Self(None);
}

/// The effect of newly learned slots on the membership. A node acts on it only once all its roles know about those
/// slots.
#[derive(Clone, Copy)]
pub(crate) struct Transition {
    /// The other nodes from both before and after these slots, if the nodes or the voters have changed.
    to_inform: Option<NodeSet>,
    has_new_voters: bool,
}

impl<V: Value> Replica<V> {
    /// Enables membership changes. Call this on every node in the cluster, before `replay`.
    ///
    /// The quorums passed to [`new`](Self::new) then describe the *initial* members, even on a node that joins later.
    /// `Options::window` is α and must be the same on all nodes. To change the membership, propose the command for a
    /// [`Change::To`]. The leader rejects it as busy if it would have no effect. The leader doesn't check that the new
    /// voters are running: see [`Report::check`].
    ///
    /// # Panics
    ///
    /// The replica panics when it learns a change whose window is smaller than its own, because it may have proposed in
    /// slots whose voters it didn't know.
    #[must_use]
    pub fn changeable(mut self, commands: Commands<V>) -> Self {
        let first = Configuration::first(self.quorums, self.options.window);
        self.members.0 = Some(Arc::new(Membership::new(first, commands)));
        self.use_voters();
        self
    }

    /// Rule 1. A node ignores messages from non-members only if the membership is fixed.
    #[inline(always)]
    pub(crate) const fn listens_to(&self, node: NodeId) -> bool {
        self.members.can_change() || self.quorums.members().contains(node)
    }

    /// Called after the learner has delivered the slots from `before` on, while the acceptor still has its votes in
    /// them and the proposer hasn't advanced its window. Returns `None` if the membership is fixed.
    #[inline(always)]
    pub(crate) fn notify_learned(&mut self, before: Slot, out: &mut Effects<V>) -> Option<Transition> {
        if self.members.can_change() { Some(self.begin_transition(before, out)) } else { None }
    }

    fn begin_transition(&mut self, before: Slot, out: &mut Effects<V>) -> Transition {
        let (others, voters) = (self.others(), self.proposer.voters());
        let has_new_voters = self.apply_changes(before);
        self.record_overwritten(before, out);
        let is_different = (others, voters) != (self.others(), self.proposer.voters());
        Transition { to_inform: is_different.then(|| others.union(self.others())), has_new_voters }
    }

    /// Sends a heartbeat, because a change can't proceed until other nodes know about this step. For removed nodes,
    /// this is the final heartbeat.
    pub(crate) fn announce_change(&mut self, transition: Transition, out: &mut Effects<V>) {
        if let Some(nodes) = transition.to_inform {
            self.send_heartbeat(nodes, out);
        }
        if transition.has_new_voters {
            self.voters_changed(out);
        }
    }

    /// Applies the changes in the newly learned slots, starting at `before`. Returns whether they specify different
    /// voters.
    pub(crate) fn apply_changes(&mut self, before: Slot) -> bool {
        let Some(members) = &mut self.members.0 else { return false };
        for slot in before.max(self.learner.first()).and_later().take_while(|slot| *slot < self.learner.learned()) {
            if let Some(change) = self.learner.chosen(slot).and_then(|entry| members.change(entry)) {
                Arc::make_mut(members).apply(slot, &change);
            }
        }
        let (then, now) = (&members.at(before).members, members.newest());
        let window = now.members.window;
        assert!(self.options.window <= window, "this log has a window of {window}, but this replica's is larger");
        let is_new = then.number != now.members.number && (now.old.is_some() || then.quorums != now.members.quorums);
        self.use_voters();
        is_new
    }

    /// Tells the roles who votes in the unlearned slots: the old voters up to the switch, and the new ones from then
    /// on.
    fn use_voters(&mut self) {
        let Some(now) = self.members.0.as_deref().map(Membership::newest) else { return };
        let learned = self.learner.learned();
        let next = now.switch().filter(|switch| learned < *switch).map(|switch| (switch, now.members.quorums));
        self.proposer.set_voters(now.voters(learned), next, now.nodes());
        self.learner.set_voters(now.voters(learned));
        self.detector.set_voters(self.proposer.voters());
    }

    /// The learner counts votes only in slots below this one, because later slots have, or may have, different voters.
    /// Votes for such a slot can arrive if this node proposed there, then restarted and forgot how much of the log is
    /// chosen.
    pub(crate) fn counts_below(&self) -> Slot {
        if self.members.can_change() { self.proposer.known_voters() } else { Slot::END }
    }

    /// Rule 2. The promises this node collected, its lease and its recovery all depend on the old voters, so it starts
    /// over.
    fn voters_changed(&mut self, out: &mut Effects<V>) {
        self.reset_recovery();
        if self.proposer.leads().is_some() || self.proposer.is_electing() {
            self.step_down(out);
            self.campaign(out);
        }
    }

    /// Whether this node may start elections. An old voter may do so until the change is settled, because it could be
    /// the only node that can tell the new voters about the change.
    pub(crate) fn may_lead(&self) -> bool {
        let old = self.configuration().and_then(|now| now.old);
        self.proposer.may_propose() || old.is_some_and(|old| old.members().contains(self.id))
    }

    /// Rules 3 and 4 on the leader. Call this whenever it learns more slots or hears that another node has.
    pub(crate) fn complete_change(&mut self, out: &mut Effects<V>) {
        let (Some(members), Some(ballot)) = (&self.members.0, self.proposer.leads()) else { return };
        let (voters, learned) = (self.proposer.voters().first, self.learner.learned());
        let has = |slot| voters.members().iter().filter(|node| slot <= self.progress.of(*node)).collect::<NodeSet>();
        if !self.proposer.may_propose() {
            if let Some(node) = has(learned).iter().next() {
                out.send(NodeSet::only(node), Message::Campaign);
                self.step_down(out);
            }
        } else if let Some(switch) = members.newest().switch()
            && self.settles.0 != Some(ballot)
            && self.proposer.has_room()
            // Later commands queue behind this one, so wait until a quorum can vote for it immediately.
            && voters.is_phase2(has(switch).with(self.id))
        {
            self.settles.0 = Some(ballot);
            self.proposer.step(Event::Request(Request::Propose(members.command(&Change::Settle(switch)))), out);
        }
    }

    /// Rule 4 on an acceptor. Returns whether it may vote for the values in a message. A vote for `Settle` also waits
    /// for the record written here to be synced. Without that record, a restarted node would have its votes but
    /// wouldn't know that their values are chosen.
    #[inline(always)]
    pub(crate) fn may_vote_for<'a>(
        &'a self,
        values: impl IntoIterator<Item = &'a Entry<V>>,
        out: &mut Effects<V>,
    ) -> bool {
        let Some(members) = &self.members.0 else { return true };
        for value in values {
            if let Some(Change::Settle(switch)) = members.change(value) {
                if self.learner.learned() < switch {
                    return false;
                }
                out.persist(Record::Settled(switch));
            }
        }
        true
    }

    /// [`Record::Settled`] assumes that the latest vote in each slot holds the chosen value. But while a slot waits
    /// behind a gap, the acceptor can vote in a higher ballot for a different value that is never chosen. In that case,
    /// the chosen value needs its own record.
    fn record_overwritten(&self, before: Slot, out: &mut Effects<V>) {
        let first = before.max(self.learner.first());
        for slot in first.and_later().take_while(|slot| *slot < self.learner.learned()) {
            if let (Some(ballot), Some(vote)) = (self.learner.learned_in(slot), self.acceptor.accepted(slot))
                && ballot < vote.ballot
                && let Some(chosen) = self.learner.chosen(slot).filter(|chosen| **chosen != vote.value)
            {
                out.persist(Record::Learned(slot, chosen.clone()));
            }
        }
    }

    /// Whether the application may propose `command`. A change that would have no effect is not allowed.
    pub(crate) fn may_propose(&self, command: &V) -> bool {
        let Some(members) = &self.members.0 else { return true };
        members.recognise(command).is_none_or(|change| members.newest().may_propose(&change))
    }

    /// Whether the learner may count a vote in `slot`.
    pub(crate) fn may_count(&self, slot: Slot) -> bool {
        slot < self.counts_below()
    }

    /// Called after a part of the snapshot up to `upto` has arrived. Until then, this node had learned the slots below
    /// `before`. If the part completed the snapshot, the node adopts the snapshot's configuration.
    pub(crate) fn install_members(&mut self, before: Slot, upto: Slot, configuration: Configuration) {
        if let Some(members) = &mut self.members.0
            && before < upto
            && upto <= self.learner.learned()
        {
            Arc::make_mut(members).install(upto, configuration);
        }
    }
}

impl<V: Value> Changeable for Replica<V> {
    fn report(&self) -> Option<Report> {
        let configuration = self.configuration()?.clone();
        let others = self.others().iter().filter(|_| self.serves);
        let progress = others.map(|node| (node, self.progress.of(node))).collect();
        let (learned, alive) = (self.learner.learned(), self.detector.all_alive());
        Some(Report { node: self.id, configuration, learned, progress, alive })
    }

    fn configuration(&self) -> Option<&Configuration> {
        self.members.0.as_deref().map(Membership::newest)
    }
}
