//! A change of members, with Lamport's window (*Paxos Made Simple*, §3, last paragraph).
//!
//! A change is a command. If it is chosen in slot i, it names the voters from slot i + α on, where α is the window of the
//! log. A leader proposes at most α slots ahead of what it has learned, so it knows the voters of each slot in which it
//! proposes. Each slot has one set of voters, and is ordinary Paxos. So the acceptor does not change, and the new voters
//! need not share a node with the old ones.
//!
//! ```text
//! slot     s4    s5       s6      s7      s8    s9         α = 3
//! value    a     change   no-op   no-op   b     settled
//! voters   old   old      old     old     new   new
//! ```
//!
//! 1. **Every node answers every node.** It may not know yet that it votes, or that the sender leads. The node that
//!    asks decides whose answers count.
//! 2. **A leader that learns a change opens a new ballot.** The promises of the old voters say nothing about the new
//!    slots. It asks both sets, and fills the old slots with no-ops.
//! 3. **A node proposes only in slots in which it votes.** A leader that is no voter any more hands over to one.
//! 4. **The old voters may stop when a second command says so.** A node votes for it only if its disk has the values of
//!    all old slots. Until then, the old voters may be the only nodes that have them.
//!
//! `paxos-members` has the commands, and the rule for which of them have an effect.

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

/// The results of the changes in the log. `None` if the members are fixed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(transparent))]
pub(crate) struct Members<V>(Option<Arc<Membership<V>>>);

impl<V: Value> Members<V> {
    pub(crate) const FIXED: Self = Self(None);

    /// Whether one of `commands` is a change.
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

    /// Whether commands can change the members.
    pub(crate) const fn can_change(&self) -> bool {
        self.0.is_some()
    }

    /// The argument of [`Replica::changeable`].
    pub(crate) fn commands(&self) -> Option<Commands<V>> {
        Some(self.0.as_ref()?.commands().clone())
    }

    /// The nodes that were members, and are none now.
    pub(crate) fn removed(&self) -> NodeSet {
        self.0.as_ref().map_or(NodeSet::EMPTY, |members| members.newest().removed)
    }
}

/// The last ballot in which this node has proposed that the old voters may stop.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(transparent))]
pub(crate) struct Settles(Option<Ballot>);

impl Settles {
    pub(crate) const NONE: Self = Self(None);
}

/// What newly learned slots have changed. A node acts on it only when all its roles know about these slots.
#[derive(Clone, Copy)]
pub(crate) struct Transition {
    /// The other nodes before and after these slots, if the nodes or the voters are different now.
    to_inform: Option<NodeSet>,
    has_new_voters: bool,
}

impl<V: Value> Replica<V> {
    /// Lets commands change the members. Call this on every node of the log, before `replay`.
    ///
    /// The quorums of [`new`](Self::new) are then the *first* members, also on a node that joins later. `Options::window`
    /// is α, and must be the same on all nodes. To change the members, propose the command for a [`Change::To`]. The leader
    /// refuses it as busy if it would have no effect. It does not check that the new voters run: see [`Report::check`].
    ///
    /// # Panics
    ///
    /// The replica panics when it learns a change with a smaller window than its own, because it may have proposed in
    /// slots whose voters it did not know.
    #[must_use]
    pub fn changeable(mut self, commands: Commands<V>) -> Self {
        let first = Configuration::first(self.quorums, self.options.window);
        self.members.0 = Some(Arc::new(Membership::new(first, commands)));
        self.use_voters();
        self
    }

    /// Rule 1. Only a node with fixed members ignores the messages of other nodes.
    #[inline(always)]
    pub(crate) const fn listens_to(&self, node: NodeId) -> bool {
        self.members.can_change() || self.quorums.members().contains(node)
    }

    /// The learner has delivered the slots from `before` on. The acceptor still has its votes in them, and the proposer
    /// has not moved its window yet. Returns `None` if the members are fixed.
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

    /// The next step of a change waits until other nodes know about this one. Removed nodes get a last heartbeat.
    pub(crate) fn announce_change(&mut self, transition: Transition, out: &mut Effects<V>) {
        if let Some(nodes) = transition.to_inform {
            self.send_heartbeat(nodes, out);
        }
        if transition.has_new_voters {
            self.voters_changed(out);
        }
    }

    // ANCHOR: voters
    /// This node has learned the slots from `before` on. Applies their changes. Returns whether they have named other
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
        assert!(self.options.window <= window, "this log has a window of {window}, but this replica has a larger one");
        let is_new = then.number != now.members.number && (now.old.is_some() || then.quorums != now.members.quorums);
        self.use_voters();
        is_new
    }

    /// Gives the roles the voters of the slots that are not learned: the old ones up to the switch, and the new ones.
    fn use_voters(&mut self) {
        let Some(now) = self.members.0.as_deref().map(Membership::newest) else { return };
        let learned = self.learner.learned();
        let next = now.switch().filter(|switch| learned < *switch).map(|switch| (switch, now.members.quorums));
        self.proposer.set_voters(now.voters(learned), next, now.nodes());
        self.learner.set_voters(now.voters(learned));
        self.detector.set_voters(self.proposer.voters());
    }

    /// The learner counts votes only in slots below this one, because later slots have other voters, or may have them.
    /// Votes for such a slot arrive if this node has proposed there, has restarted, and has forgotten how far the log is
    /// chosen.
    pub(crate) fn counts_below(&self) -> Slot {
        if self.members.can_change() { self.proposer.known_voters() } else { Slot::END }
    }
    // ANCHOR_END: voters

    // ANCHOR: ballot
    /// Rule 2. The promises, the lease and the recovery of this node belong to the old voters, so it begins again.
    fn voters_changed(&mut self, out: &mut Effects<V>) {
        self.reset_recovery();
        if self.proposer.leads().is_some() || self.proposer.is_electing() {
            self.step_down(out);
            self.campaign(out);
        }
    }

    /// Whether this node starts elections. An old voter does so until the change is settled, because it may be the only
    /// node that can tell the new voters about the change.
    pub(crate) fn may_lead(&self) -> bool {
        let old = self.configuration().and_then(|now| now.old);
        self.proposer.may_propose() || old.is_some_and(|old| old.members().contains(self.id))
    }

    /// Rules 3 and 4, on the leader. Call this when it has learned more, or knows that another node has.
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
            // Later commands wait for this one. So the leader waits until a quorum can vote for it at once.
            && voters.is_phase2(has(switch).with(self.id))
        {
            self.settles.0 = Some(ballot);
            self.proposer.step(Event::Request(Request::Propose(members.command(&Change::Settle(switch)))), out);
        }
    }
    // ANCHOR_END: ballot

    // ANCHOR: settle
    /// Rule 4, on an acceptor. Returns whether it may vote for the values of one message. The vote then also waits for the
    /// record that is written here. Without it, a restarted node would have its votes, but not know that their values are
    /// chosen.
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
    // ANCHOR_END: settle

    /// [`Record::Settled`] relies on the last vote in each slot. But while a slot waits behind a gap, the acceptor can vote
    /// for another value in a higher ballot, which is never chosen. Then the chosen value gets a record of its own.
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

    /// Whether the application may propose `command`. It may not propose a change without an effect.
    pub(crate) fn may_propose(&self, command: &V) -> bool {
        let Some(members) = &self.members.0 else { return true };
        members.recognise(command).is_none_or(|change| members.newest().may_propose(&change))
    }

    /// Whether the learner may count a vote in `slot`.
    pub(crate) fn may_count(&self, slot: Slot) -> bool {
        slot < self.counts_below()
    }

    /// A part of the snapshot up to `upto` has arrived when this node had learned the slots below `before`. If it was
    /// the last part, this node takes over the members of the snapshot.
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
