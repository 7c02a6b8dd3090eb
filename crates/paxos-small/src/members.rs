//! A layer for membership changes. A change that is chosen in slot i determines the voters from slot i + α on (*Paxos
//! Made Simple*, §3).
//!
//! Each slot now has its own quorums, so the leader takes over one slot at a time and keeps collecting promises after
//! it is elected. The commands come from `paxos-members`. A change ends with a `Settle` command, after which the old
//! voters may be shut down.

use alloc::vec::Vec;

use paxos_members::{Change, Commands, Configuration, Membership};
use paxos_messages::{
    Ballot, Slot,
    multi::{Entry, Output, Refusal, Request, Timer},
};
use paxos_process::{Event, EventOf, NodeId, NodeSet, Process, Value};
use paxos_quorums::Quorums;

use crate::{Effects, Log, Message, Record, Replica, Votes};

/// A log that supports membership changes, which are proposed and chosen like any other command.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Changing<V> {
    log: Replica<V>,
    /// The configurations that result from the changes delivered so far.
    pub(crate) members: Membership<V>,
}

impl<V: Value> Changing<V> {
    /// Enables membership changes on a newly created node. A change takes effect `alpha` slots after the one in which
    /// it is chosen, and `commands` converts between changes and the application's commands. All nodes must use the
    /// same initial members, `alpha` and `commands`.
    ///
    /// # Panics
    ///
    /// If `alpha` is 0.
    #[must_use]
    pub fn new(log: Replica<V>, alpha: u64, commands: Commands<V>) -> Self {
        assert!(alpha > 0, "alpha must be at least 1, because a change cannot set the voters of its own slot");
        Self { members: Membership::new(Configuration::first(log.quorums, alpha), commands), log }
    }

    /// The voters of `slot`, which are unknown until every slot that could change them has been delivered.
    fn voters(&self, slot: Slot) -> Option<Quorums> {
        let alpha = self.members.first().members.window;
        // `delivered` is the first slot that hasn't been delivered yet.
        let first_unknown_slot = self.log.delivered.0.saturating_add(alpha);
        (slot.0 < first_unknown_slot).then(|| self.members.at(slot).voters(slot))
    }

    /// Whether the leader may propose in its next slot. That requires promises from the slot's own voters, because
    /// earlier voters know nothing about the votes cast there.
    fn may_propose(&self) -> bool {
        let Some(lead) = &self.log.lead else { return false };
        let promised_by: NodeSet = lead.promises.keys().copied().collect();
        self.voters(lead.next).is_some_and(|voters| voters.is_phase1(promised_by))
    }

    /// Whether this node may vote for `value`. It votes for `Settle`, which lets the old voters stop, only if it has
    /// the values of all their slots.
    fn may_vote_for(&self, value: &Entry<V>) -> bool {
        !matches!(self.members.change(value), Some(Change::Settle(switch_slot)) if self.log.delivered < switch_slot)
    }

    /// Handles a `Prepare`. A candidate that has missed a change asks voters that may have stopped. It can't win, but
    /// its ballots can keep everyone else from winning. Whichever node is behind, the candidate or this one, is
    /// therefore sent the values that it is missing.
    fn on_prepare(&mut self, candidate: NodeId, ballot: Ballot, first_slot: Slot, out: &mut Effects<V>) {
        if self.log.delivered < first_slot {
            out.send(NodeSet::only(candidate), Message::Alive { missing: self.log.delivered });
        }

        // The log treats `Alive` as a request for the chosen values from `missing` on.
        let is_outdated = self.members.at(first_slot) != self.members.newest();
        let message = if is_outdated {
            Message::Alive { missing: first_slot }
        } else {
            Message::Prepare { ballot, first: first_slot }
        };
        self.log.step(Event::Receive { from: candidate, message }, out);
    }

    /// Stores a promise for the current ballot, even after the election, because later slots may have other voters.
    fn on_promise(&mut self, from: NodeId, ballot: Ballot, votes: Votes<V>) {
        if let Some(lead) = self.log.lead.as_mut().filter(|lead| lead.ballot == ballot) {
            lead.promises.insert(from, votes);
        }
    }

    /// Proposes a client's command. It is rejected if this node can't propose now, or if it is a membership change that
    /// isn't allowed at the moment.
    fn on_command(&mut self, command: V, out: &mut Effects<V>) {
        let is_valid =
            self.members.parse_change(&command).is_none_or(|change| self.members.newest().may_propose(&change));
        let result = if is_valid { self.append(Entry::Command(command.clone()), out) } else { Err(Refusal::Busy) };
        if let Err(reason) = result {
            out.emit(Output::Refused { value: command, why: reason });
        }
    }

    /// Sends `Prepare` to the nodes that haven't promised, because new members never received the original one.
    fn request_missing_promises(&self, out: &mut Effects<V>) {
        if let Some(lead) = &self.log.lead {
            let recipients = self.log.nodes.difference(lead.promises.keys().copied().collect());
            out.send(recipients, Message::Prepare { ballot: lead.ballot, first: lead.next });
        }
    }

    /// Applies the membership changes that have been delivered from `first_slot` on. A change takes effect only once it
    /// is delivered, because until then another value can replace it.
    fn apply_changes(&mut self, first_slot: Slot) {
        for (slot, value) in self.log.chosen.range(first_slot..self.log.delivered) {
            if let Some(change) = self.members.change(value) {
                self.members.apply(*slot, &change);
            }
        }

        // A leader skips the slots that it has already delivered, because their voters may have stopped.
        if let Some(lead) = &mut self.log.lead {
            lead.next = lead.next.max(self.log.delivered);
            lead.open = lead.open.split_off(&self.log.delivered);
        }
    }

    /// Makes the log send to the nodes of the newest configuration. Removed nodes first get a final heartbeat so that
    /// they learn of their removal. A removed leader then steps down.
    fn update_nodes(&mut self, out: &mut Effects<V>) {
        let nodes = self.members.newest().nodes();
        if self.log.leads().is_some() && !self.log.nodes.is_subset(nodes) {
            self.log.step(Event::Timeout(Timer::Heartbeat), out);
        }
        if !nodes.contains(self.log.id) {
            self.log.step_down(out);
        }
        self.log.nodes = nodes;
    }

    /// Takes over as many slots as possible, and then completes any pending change by proposing no-ops up to the new
    /// voters' first slot, followed by `Settle`.
    fn take_over_and_finish_change(&mut self, out: &mut Effects<V>) {
        while let (true, Some(lead)) = (self.may_propose(), &mut self.log.lead) {
            if !lead.is_elected {
                Replica::become_leader(lead, out);
            }

            // First re-propose the values that the promises report. `switch_slot` is the new voters' first slot.
            let value = match (Replica::take_over(lead.next, &lead.promises), self.members.newest().switch()) {
                (Some(value), _) => value,
                (None, Some(switch_slot)) if lead.next < switch_slot => Entry::Noop,
                (None, Some(switch_slot)) => {
                    let settle = Entry::Command(self.members.command(&Change::Settle(switch_slot)));
                    // `Settle` is proposed only once.
                    if lead.open.values().any(|(value, _)| *value == settle) {
                        return;
                    }
                    settle
                }
                (None, None) => return,
            };

            Replica::propose(lead, self.log.nodes, value, out);
        }
    }
}

impl<V: Value> Process for Changing<V> {
    type Message = Message<V>;
    type Record = Record<V>;
    type Timer = Timer;
    type Request = Request<V>;
    type Output = Output<V>;

    /// Intercepts the events that depend on the membership, passes the others to the log, and then acts on any changes
    /// that the log has delivered.
    fn step(&mut self, event: EventOf<Self>, out: &mut Effects<V>) {
        let first_undelivered = self.log.delivered;
        match event {
            Event::Request(Request::Propose(command)) => self.on_command(command, out),
            Event::Receive { from, message: Message::Promise { ballot, votes } } => {
                self.on_promise(from, ballot, votes);
            }
            Event::Receive { message: Message::Accept { ref value, .. }, .. } if !self.may_vote_for(value) => {}
            // Count each vote against the quorums of its own slot, and drop it if they aren't known yet.
            Event::Receive { message: Message::Accepted { slot, .. }, .. } => {
                let Some(voters) = self.voters(slot) else { return };
                self.log.quorums = voters;
                self.log.step(event, out);
            }
            Event::Receive { from, message: Message::Prepare { ballot, first } } => {
                self.on_prepare(from, ballot, first, out);
            }
            // A lagging proposer may depend on voters that have stopped, so it yields to a node that knows more.
            Event::Receive { message: Message::Learn { slot, .. }, .. } if slot >= first_undelivered => {
                self.log.step_down(out);
                self.log.step(event, out);
            }
            Event::Receive { message: Message::Alive { missing }, .. } if missing > first_undelivered => {
                self.log.step_down(out);
            }
            // A non-member receives no heartbeats, so if it campaigned it would depose one leader after another.
            Event::Timeout(Timer::Election) if !self.log.nodes.contains(self.log.id) => out.set_timer(Timer::Election),
            Event::Timeout(Timer::Heartbeat) => {
                self.request_missing_promises(out);
                self.log.step(event, out);
            }
            event => self.log.step(event, out),
        }

        self.apply_changes(first_undelivered);
        self.update_nodes(out);
        self.take_over_and_finish_change(out);
    }

    fn replay(&mut self, record: Record<V>) {
        self.log.replay(record);
    }

    fn checkpoint(&self) -> Vec<Record<V>> {
        self.log.checkpoint()
    }
}

impl<V: Value> Log for Changing<V> {
    type Command = V;

    fn replica(&self) -> &Replica<V> {
        &self.log
    }

    fn append(&mut self, value: Entry<V>, out: &mut Effects<V>) -> Result<Slot, Refusal> {
        if self.log.leads().is_some() && !self.may_propose() { Err(Refusal::Busy) } else { self.log.append(value, out) }
    }
}
