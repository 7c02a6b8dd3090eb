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

use alloc::sync::Arc;

use paxos_members::{Change, Changeable, Commands, Configuration, Membership, Report};
use paxos_messages::{
    Slot,
    multi::{Effects, Entry, Event, Message, Proposals, Record, Request},
};
use paxos_process::{NodeSet, Process, Value};

use crate::{Recovery, Replica};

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
        self.members = Some(Arc::new(Membership::new(first, commands)));
        self.use_voters();
        self
    }

    // ANCHOR: voters
    /// This node has learned the slots from `before` on. Applies their changes. Returns whether they have named other
    /// voters.
    pub(crate) fn apply_changes(&mut self, before: Slot) -> bool {
        let Some(members) = &mut self.members else { return false };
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
        let Some(now) = self.members.as_deref().map(Membership::newest) else { return };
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
        if self.members.is_some() { self.proposer.known_voters() } else { Slot::END }
    }
    // ANCHOR_END: voters

    // ANCHOR: ballot
    /// Rule 2. The promises, the lease and the recovery of this node belong to the old voters, so it begins again.
    pub(crate) fn voters_changed(&mut self, out: &mut Effects<V>) {
        if let Some(recall) = &mut self.recall {
            *recall = Recovery::new(recall.life());
        }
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
        let (Some(members), Some(ballot)) = (&self.members, self.proposer.leads()) else { return };
        let (voters, learned) = (self.proposer.voters().first, self.learner.learned());
        let has = |slot| voters.members().iter().filter(|node| slot <= self.progress.of(*node)).collect::<NodeSet>();
        if !self.proposer.may_propose() {
            if let Some(node) = has(learned).iter().next() {
                out.send(NodeSet::only(node), Message::Campaign);
                self.step_down(out);
            }
        } else if let Some(switch) = members.newest().switch()
            && self.settles != Some(ballot)
            && self.proposer.has_room()
            // Later commands wait for this one. So the leader waits until a quorum can vote for it at once.
            && voters.is_phase2(has(switch).with(self.id))
        {
            self.settles = Some(ballot);
            self.proposer.step(Event::Request(Request::Propose(members.command(&Change::Settle(switch)))), out);
        }
    }
    // ANCHOR_END: ballot

    // ANCHOR: settle
    /// Rule 4, on an acceptor. Returns whether it may vote for `value`. The vote then also waits for the record that is
    /// written here. Without it, a restarted node would have its votes, but not know that their values are chosen.
    pub(crate) fn may_vote_for(&self, value: &Entry<V>, out: &mut Effects<V>) -> bool {
        let Some(Change::Settle(switch)) = self.members.as_ref().and_then(|members| members.change(value)) else {
            return true;
        };
        let has_old_slots = switch <= self.learner.learned();
        if has_old_slots {
            out.persist(Record::Settled(switch));
        }
        has_old_slots
    }
    // ANCHOR_END: settle

    /// Rule 4, for proposals that have arrived in one message.
    pub(crate) fn may_vote_for_all(&self, proposals: &Proposals<V>, out: &mut Effects<V>) -> bool {
        self.members.is_none() || proposals.iter().all(|(_, value)| self.may_vote_for(value, out))
    }

    /// [`Record::Settled`] relies on the last vote in each slot. But while a slot waits behind a gap, the acceptor can vote
    /// for another value in a higher ballot, which is never chosen. Then the chosen value gets a record of its own.
    pub(crate) fn record_overwritten(&self, before: Slot, out: &mut Effects<V>) {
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

    /// Whether the application may not propose `command`, because it is a change without an effect.
    pub(crate) fn is_void(&self, command: &V) -> bool {
        let Some(members) = &self.members else { return false };
        members.recognise(command).is_some_and(|change| !members.newest().may_propose(&change))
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
        self.members.as_deref().map(Membership::newest)
    }
}
