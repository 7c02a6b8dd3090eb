//! The proposer. The rule of lab 8 says what it takes over, and those of lab 12 say whose answers count.

use std::collections::BTreeMap;

use paxos_messages::{
    Ballot, Slot,
    multi::{Refusal, Timer},
};
use paxos_process::{NodeId, NodeSet};

use super::{Lead, Node, Small, Told};
use crate::{Command, Effects, Entry, Message, Output, given::is_majority, members, takeover::Promise};

impl Node {
    /// Opens a ballot in this round or in a higher one.
    pub(super) fn campaign(&mut self, round: u64, out: &mut Effects) {
        let Some(ballot) = Ballot::above(self.promised, self.id) else { return };
        let ballot = ballot.max(Ballot { round, node: self.id });
        self.hear_of(ballot, out);
        self.lead = Some(Lead {
            ballot,
            promises: Vec::new(),
            is_elected: false,
            plan: None,
            taken_over: Slot::END,
            next: self.delivered,
            open: BTreeMap::new(),
            reads: self.rules.0.reads.clone(),
            waiting: BTreeMap::new(),
            next_question: 1,
        });
        out.send_after_sync(self.cluster.nodes, Message::Log(Small::Prepare { ballot, first: self.delivered }));
        out.set_timer(Timer::Election);
    }

    pub(super) fn step_down(&mut self, out: &mut Effects) {
        let Some(lead) = self.lead.take().filter(|lead| lead.is_elected) else { return };
        out.emit(Output::Log(Told::Follows { leader: None }));
        for read in lead.waiting.into_keys() {
            out.emit(Output::Log(Told::Unreadable { read, why: Refusal::NotLeader(None) }));
        }
        out.cancel_timer(Timer::Heartbeat);
        out.set_timer(Timer::Election);
    }

    /// If the voters can change, a leader also needs the promises that arrive after its election.
    pub(super) fn on_promise(&mut self, ballot: Ballot, promise: Promise) {
        let Some(lead) = self.lead.as_mut().filter(|lead| lead.ballot == ballot) else { return };
        let is_needed = !lead.is_elected || self.cluster.first != self.cluster.nodes;
        if is_needed && !lead.promised().contains(promise.node) {
            lead.promises.push(promise);
            lead.plan = None;
        }
    }

    /// Proposes the values of the takeover, as far as the voters of their slots have promised.
    pub(super) fn take_over(&mut self, out: &mut Effects) {
        while let (true, Some(lead)) = (self.has_to_take_over() && self.may_propose(), &mut self.lead) {
            if !lead.is_elected {
                lead.is_elected = true;
                out.emit(Output::Log(Told::Leads { ballot: lead.ballot }));
                out.cancel_timer(Timer::Election);
                out.set_timer(Timer::Heartbeat);
            }
            let plan = lead.plan.get_or_insert_with(|| {
                lead.promises.iter_mut().for_each(|promise| promise.votes = promise.votes.split_off(&lead.next));
                (self.rules.0.take_over)(lead.next, &lead.promises)
            });
            let Some((slot, value)) = plan.pop_first() else {
                lead.taken_over = lead.taken_over.min(lead.next);
                return;
            };
            lead.propose(self.cluster.nodes, slot, value, out);
        }
    }

    fn has_to_take_over(&self) -> bool {
        let is_done = |lead: &Lead| lead.taken_over < Slot::END && lead.plan.as_ref().is_some_and(BTreeMap::is_empty);
        self.lead.as_ref().is_some_and(|lead| !lead.promises.is_empty() && !is_done(lead))
    }

    pub(super) fn voters(&self, slot: Slot) -> Option<NodeSet> {
        let (first_voters, votes, chosen) = (self.cluster.first, &self.log.votes, &self.log.chosen);
        let log = members::Log { first_voters, votes, chosen, first_hole: self.delivered };
        self.cluster.alpha.map_or(Some(first_voters), |alpha| (self.rules.0.voters)(slot, &log, alpha))
    }

    /// Whether this node may propose in its next slot.
    fn may_propose(&self) -> bool {
        let Some(lead) = &self.lead else { return false };
        self.voters(lead.next).is_some_and(|voters| match self.cluster.alpha {
            Some(_) => (self.rules.0.may_propose)(voters, lead.promised()),
            None => is_majority(voters, lead.promised()),
        })
    }

    pub(super) fn on_command(&mut self, command: Command, out: &mut Effects) {
        let possible = self.cluster.change();
        if let Command::Members { voters, window } = command
            && possible.is_none_or(
                |change| if window == 0 { !voters.is_subset(self.cluster.nodes) } else { change != command },
            )
        {
            return out.emit(Output::OtherChange { possible });
        }
        let refused = |why| Output::Log(Told::Refused { value: command, why });
        match (self.may_propose(), self.lead.as_mut().filter(|lead| lead.is_elected)) {
            (true, Some(lead)) => lead.propose(self.cluster.nodes, lead.next, Entry::Command(command), out),
            (false, Some(_)) => out.emit(refused(Refusal::Busy)),
            (_, None) => out.emit(refused(Refusal::NotLeader(None))),
        }
    }

    pub(super) fn on_accepted(&mut self, from: NodeId, ballot: Ballot, slot: Slot) {
        let Some(lead) = self.lead.as_mut().filter(|lead| lead.ballot == ballot) else { return };
        let Some((value, voted)) = lead.open.remove(&slot) else { return };
        let picked = self.rules.0.counted.as_ref().and_then(|counted| counted(self.id, slot));
        if picked.or_else(|| self.voters(slot)).is_some_and(|voters| is_majority(voters, voted.with(from))) {
            self.log.learn(slot, value);
        } else if let Some(lead) = &mut self.lead {
            lead.open.insert(slot, (value, voted.with(from)));
        }
    }

    /// The leader also repeats each message whose answer it still needs.
    pub(super) fn send_heartbeat(&self, out: &mut Effects) {
        let Some(lead) = &self.lead else { return };
        let (ballot, nodes) = (lead.ballot, self.cluster.nodes);
        out.send(nodes.without(self.id), Message::Log(Small::Heartbeat { ballot, chosen_below: self.delivered }));
        for (&slot, (value, voted)) in &lead.open {
            out.send(nodes.difference(*voted), Message::Log(Small::Accept { ballot, slot, value: value.clone() }));
        }
        if self.cluster.first != nodes {
            out.send(nodes.difference(lead.promised()), Message::Log(Small::Prepare { ballot, first: lead.next }));
        }
        lead.waiting.values().for_each(|&question| out.send(nodes, Message::Question { ballot, question }));
        out.set_timer(Timer::Heartbeat);
    }
}

impl Lead {
    /// The nodes that have promised the ballot.
    pub(super) fn promised(&self) -> NodeSet {
        self.promises.iter().map(|promise| promise.node).collect()
    }

    fn propose(&mut self, to: NodeSet, slot: Slot, value: Entry, out: &mut Effects) {
        out.send(to, Message::Log(Small::Accept { ballot: self.ballot, slot, value: value.clone() }));
        self.open.insert(slot, (value, NodeSet::EMPTY));
        self.next = self.next.max(slot.next());
    }
}
