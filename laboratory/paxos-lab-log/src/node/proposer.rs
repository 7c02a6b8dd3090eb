//! The proposer. The lab 8 rule decides what a new leader proposes first, and the lab 12 rules decide whose replies
//! count.

use std::collections::BTreeMap;

use paxos_messages::{
    Ballot, Slot,
    multi::{Refusal, Timer},
};
use paxos_process::{NodeId, NodeSet};

use super::{Lead, LogMessage, LogOutput, Node};
use crate::{Command, Effects, Entry, Message, Output, members, student_api::is_majority, takeover::Promise};

impl Node {
    /// Starts an election with a new ballot, in `min_round` or a higher round.
    pub(super) fn campaign(&mut self, min_round: u64, out: &mut Effects) {
        let Some(ballot) = Ballot::above(self.promised, self.id) else { return };
        let ballot = ballot.max(Ballot { round: min_round, node: self.id });
        self.promise_implicitly(ballot, out);

        self.lead = Some(Lead {
            ballot,
            promises: Vec::new(),
            is_elected: false,
            takeover_plan: None,
            taken_over: Slot::END,
            next: self.delivered,
            open: BTreeMap::new(),
            read_state: self.rules.0.reads.clone(),
            pending_reads: BTreeMap::new(),
            next_question: 1,
        });

        out.send_after_sync(self.cluster.nodes, Message::Log(LogMessage::Prepare { ballot, first: self.delivered }));
        out.set_timer(Timer::Election);
    }

    /// Stops the proposer. If it was the leader, this also rejects its pending reads.
    pub(super) fn step_down(&mut self, out: &mut Effects) {
        let Some(lead) = self.lead.take().filter(|lead| lead.is_elected) else { return };
        out.emit(Output::Log(LogOutput::Follows { leader: None }));
        for read in lead.pending_reads.into_keys() {
            out.emit(Output::Log(LogOutput::Unreadable { read, why: Refusal::NotLeader(None) }));
        }

        out.cancel_timer(Timer::Heartbeat);
        out.set_timer(Timer::Election);
    }

    /// Stores a promise. If the voters can change, the leader also needs the promises that arrive after its election.
    pub(super) fn on_promise(&mut self, ballot: Ballot, promise: Promise) {
        let Some(lead) = self.lead.as_mut().filter(|lead| lead.ballot == ballot) else { return };
        let is_needed = !lead.is_elected || self.cluster.first != self.cluster.nodes;
        if is_needed && !lead.promised_nodes().contains(promise.node) {
            lead.promises.push(promise);
            lead.takeover_plan = None;
        }
    }

    /// Becomes the leader once enough voters have promised, and proposes the takeover values in order. Stops at the
    /// first slot whose voters are unknown or haven't sent enough promises.
    pub(super) fn take_over(&mut self, out: &mut Effects) {
        while self.has_takeover_work()
            && self.may_propose()
            && let Some(lead) = &mut self.lead
        {
            if !lead.is_elected {
                lead.is_elected = true;
                out.emit(Output::Log(LogOutput::Leads { ballot: lead.ballot }));
                out.cancel_timer(Timer::Election);
                out.set_timer(Timer::Heartbeat);
            }

            let plan = lead.takeover_plan.get_or_insert_with(|| {
                for promise in &mut lead.promises {
                    promise.votes = promise.votes.split_off(&lead.next);
                }
                (self.rules.0.take_over)(lead.next, &lead.promises)
            });
            let Some((slot, value)) = plan.pop_first() else {
                lead.taken_over = lead.taken_over.min(lead.next);
                return;
            };
            lead.propose(self.cluster.nodes, slot, value, out);
        }
    }

    fn has_takeover_work(&self) -> bool {
        let is_done =
            |lead: &Lead| lead.taken_over < Slot::END && lead.takeover_plan.as_ref().is_some_and(BTreeMap::is_empty);
        self.lead.as_ref().is_some_and(|lead| !lead.promises.is_empty() && !is_done(lead))
    }

    /// Returns the voters for `slot`, or `None` if this node can't know them yet.
    pub(super) fn voters(&self, slot: Slot) -> Option<NodeSet> {
        let first_voters = self.cluster.first;
        let log =
            members::Log { first_voters, votes: &self.log.votes, chosen: &self.log.chosen, first_hole: self.delivered };
        self.cluster.alpha.map_or(Some(first_voters), |alpha| (self.rules.0.voters)(slot, &log, alpha))
    }

    /// Returns whether this node has enough promises to propose in its next slot.
    fn may_propose(&self) -> bool {
        let Some(lead) = &self.lead else { return false };
        self.voters(lead.next).is_some_and(|voters| match self.cluster.alpha {
            Some(_) => (self.rules.0.may_propose)(voters, lead.promised_nodes()),
            None => is_majority(voters, lead.promised_nodes()),
        })
    }

    /// Proposes a client's command, or rejects it.
    pub(super) fn on_command(&mut self, command: Command, out: &mut Effects) {
        // A `voters` command (`window` is 0) may list any of the nodes. A `members` command must be the one change that
        // the checkers track.
        let possible = self.cluster.change();
        if let Command::Members { voters, window } = command
            && possible.is_none_or(
                |change| if window == 0 { !voters.is_subset(self.cluster.nodes) } else { change != command },
            )
        {
            return out.emit(Output::OtherChange { possible });
        }

        let rejection = |reason| Output::Log(LogOutput::Refused { value: command, why: reason });
        match (self.may_propose(), self.lead.as_mut().filter(|lead| lead.is_elected)) {
            (true, Some(lead)) => lead.propose(self.cluster.nodes, lead.next, Entry::Command(command), out),
            (false, Some(_)) => out.emit(rejection(Refusal::Busy)),
            (_, None) => out.emit(rejection(Refusal::NotLeader(None))),
        }
    }

    pub(super) fn on_accepted(&mut self, from: NodeId, ballot: Ballot, slot: Slot) {
        let Some(lead) = self.lead.as_mut().filter(|lead| lead.ballot == ballot) else { return };
        let Some((value, accepted_by)) = lead.open.remove(&slot) else { return };

        let overridden_voters = self.rules.0.voters_override.as_ref().and_then(|voters_for| voters_for(self.id, slot));
        if overridden_voters
            .or_else(|| self.voters(slot))
            .is_some_and(|voters| is_majority(voters, accepted_by.with(from)))
        {
            self.log.learn(slot, value);
        } else if let Some(lead) = &mut self.lead {
            lead.open.insert(slot, (value, accepted_by.with(from)));
        }
    }

    /// Sends a heartbeat, and retransmits every message that still needs a reply.
    pub(super) fn send_heartbeat(&self, out: &mut Effects) {
        let Some(lead) = &self.lead else { return };
        let ballot = lead.ballot;
        let nodes = self.cluster.nodes;
        out.send(nodes.without(self.id), Message::Log(LogMessage::Heartbeat { ballot, chosen_below: self.delivered }));

        for (&slot, (value, accepted_by)) in &lead.open {
            out.send(
                nodes.difference(*accepted_by),
                Message::Log(LogMessage::Accept { ballot, slot, value: value.clone() }),
            );
        }
        if self.cluster.first != nodes {
            out.send(
                nodes.difference(lead.promised_nodes()),
                Message::Log(LogMessage::Prepare { ballot, first: lead.next }),
            );
        }
        for &question in lead.pending_reads.values() {
            out.send(nodes, Message::Question { ballot, question });
        }

        out.set_timer(Timer::Heartbeat);
    }
}

impl Lead {
    /// The nodes that have promised this ballot.
    pub(super) fn promised_nodes(&self) -> NodeSet {
        self.promises.iter().map(|promise| promise.node).collect()
    }

    fn propose(&mut self, to: NodeSet, slot: Slot, value: Entry, out: &mut Effects) {
        out.send(to, Message::Log(LogMessage::Accept { ballot: self.ballot, slot, value: value.clone() }));
        self.open.insert(slot, (value, NodeSet::EMPTY));
        self.next = self.next.max(slot.next());
    }
}
