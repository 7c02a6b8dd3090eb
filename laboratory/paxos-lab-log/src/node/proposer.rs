//! The proposer. The lab 8 rule decides what a new leader proposes first, and the lab 12 rules decide whose replies
//! count.

use std::collections::BTreeMap;

use paxos_messages::{
    Ballot, Slot,
    multi::{Refusal, Timer},
};
use paxos_process::{NodeId, NodeSet};

use super::{LogMessage, LogOutput, Node, Proposer};
use crate::{Command, Effects, Entry, Message, Output, members, student_api::is_majority, takeover::Promise};

impl Node {
    /// Starts an election with a new ballot, in `min_round` or a higher round.
    pub(super) fn campaign(&mut self, min_round: u64, out: &mut Effects) {
        let Some(ballot) = Ballot::above(self.promised, self.id) else { return };
        let ballot = ballot.max(Ballot { round: min_round, node: self.id });
        self.promise_implicitly(ballot, out);

        self.proposer = Some(Proposer {
            ballot,
            promises: Vec::new(),
            is_elected: false,
            takeover_plan: None,
            takeover_end: Slot::END,
            next_slot: self.delivered_below,
            in_flight: BTreeMap::new(),
            read_state: self.rules.0.reads.clone(),
            pending_reads: BTreeMap::new(),
            next_question: 1,
        });

        out.send_after_sync(
            self.cluster.nodes,
            Message::Log(LogMessage::Prepare { ballot, first: self.delivered_below }),
        );
        out.set_timer(Timer::Election);
    }

    /// Stops the proposer. If it was the leader, this also rejects its pending reads.
    pub(super) fn step_down(&mut self, out: &mut Effects) {
        let Some(proposer) = self.proposer.take().filter(|proposer| proposer.is_elected) else { return };
        out.emit(Output::Log(LogOutput::Follows { leader: None }));
        for read in proposer.pending_reads.into_keys() {
            out.emit(Output::Log(LogOutput::Unreadable { read, why: Refusal::NotLeader(None) }));
        }

        out.cancel_timer(Timer::Heartbeat);
        out.set_timer(Timer::Election);
    }

    /// Stores a promise. If the voters can change, the leader also needs the promises that arrive after its election.
    pub(super) fn on_promise(&mut self, ballot: Ballot, promise: Promise) {
        let Some(proposer) = self.proposer.as_mut().filter(|proposer| proposer.ballot == ballot) else { return };
        let is_needed = !proposer.is_elected || self.cluster.first != self.cluster.nodes;
        if is_needed && !proposer.promised_nodes().contains(promise.node) {
            proposer.promises.push(promise);
            proposer.takeover_plan = None;
        }
    }

    /// Becomes the leader once enough voters have promised, and proposes the takeover values in order. Stops at the
    /// first slot whose voters are unknown or haven't sent enough promises.
    pub(super) fn take_over(&mut self, out: &mut Effects) {
        while self.has_takeover_work()
            && self.may_propose()
            && let Some(proposer) = &mut self.proposer
        {
            if !proposer.is_elected {
                proposer.is_elected = true;
                out.emit(Output::Log(LogOutput::Leads { ballot: proposer.ballot }));
                out.cancel_timer(Timer::Election);
                out.set_timer(Timer::Heartbeat);
            }

            // The lab 8 rule sees only the votes in slots that this leader hasn't proposed in yet.
            let plan = proposer.takeover_plan.get_or_insert_with(|| {
                for promise in &mut proposer.promises {
                    promise.votes = promise.votes.split_off(&proposer.next_slot);
                }
                (self.rules.0.take_over)(proposer.next_slot, &proposer.promises)
            });

            let Some((slot, value)) = plan.pop_first() else {
                proposer.takeover_end = proposer.takeover_end.min(proposer.next_slot);
                return;
            };
            proposer.propose(self.cluster.nodes, slot, value, out);
        }
    }

    fn has_takeover_work(&self) -> bool {
        let is_done = |proposer: &Proposer| {
            proposer.takeover_end < Slot::END && proposer.takeover_plan.as_ref().is_some_and(BTreeMap::is_empty)
        };
        self.proposer.as_ref().is_some_and(|proposer| !proposer.promises.is_empty() && !is_done(proposer))
    }

    /// Returns the voters for `slot`, or `None` if this node can't know them yet.
    pub(super) fn voters(&self, slot: Slot) -> Option<NodeSet> {
        let first_voters = self.cluster.first;
        let log = members::Log {
            first_voters,
            votes: &self.log.votes,
            chosen: &self.log.chosen,
            first_hole: self.delivered_below,
        };
        self.cluster.alpha.map_or(Some(first_voters), |alpha| (self.rules.0.voters)(slot, &log, alpha))
    }

    /// Returns whether this node has enough promises to propose in its next slot.
    fn may_propose(&self) -> bool {
        let Some(proposer) = &self.proposer else { return false };
        self.voters(proposer.next_slot).is_some_and(|voters| match self.cluster.alpha {
            Some(_) => (self.rules.0.may_propose)(voters, proposer.promised_nodes()),
            None => is_majority(voters, proposer.promised_nodes()),
        })
    }

    /// Proposes a client's command, or rejects it.
    pub(super) fn on_command(&mut self, command: Command, out: &mut Effects) {
        // A `voters` command (`window` is 0) may list any of the nodes. A `members` command must be the one change that
        // the checkers track.
        let tracked_change = self.cluster.change();
        if let Command::Members { voters, window } = command {
            let is_allowed = match tracked_change {
                None => false,
                Some(_) if window == 0 => voters.is_subset(self.cluster.nodes),
                Some(change) => change == command,
            };
            if !is_allowed {
                return out.emit(Output::OtherChange { possible: tracked_change });
            }
        }

        let rejection = |reason| Output::Log(LogOutput::Refused { value: command, why: reason });
        let may_propose = self.may_propose();
        match self.proposer.as_mut().filter(|proposer| proposer.is_elected) {
            Some(leader) if may_propose => {
                leader.propose(self.cluster.nodes, leader.next_slot, Entry::Command(command), out);
            }
            Some(_) => out.emit(rejection(Refusal::Busy)),
            None => out.emit(rejection(Refusal::NotLeader(None))),
        }
    }

    /// Counts a vote, and learns the value once a majority of the slot's voters has accepted it.
    pub(super) fn on_accepted(&mut self, from: NodeId, ballot: Ballot, slot: Slot) {
        let Some(proposer) = self.proposer.as_mut().filter(|proposer| proposer.ballot == ballot) else { return };
        let Some((value, accepted_by)) = proposer.in_flight.remove(&slot) else { return };
        let accepted_by = accepted_by.with(from);

        let overridden_voters = self.rules.0.voters_override.as_ref().and_then(|voters_for| voters_for(self.id, slot));
        let slot_voters = overridden_voters.or_else(|| self.voters(slot));
        if slot_voters.is_some_and(|voters| is_majority(voters, accepted_by)) {
            self.log.learn(slot, value);
        } else if let Some(proposer) = &mut self.proposer {
            proposer.in_flight.insert(slot, (value, accepted_by));
        }
    }

    /// Sends a heartbeat, and retransmits every message that still needs a reply.
    pub(super) fn send_heartbeat(&self, out: &mut Effects) {
        let Some(proposer) = &self.proposer else { return };
        let ballot = proposer.ballot;
        let nodes = self.cluster.nodes;
        out.send(
            nodes.without(self.id),
            Message::Log(LogMessage::Heartbeat { ballot, chosen_below: self.delivered_below }),
        );

        for (&slot, (value, accepted_by)) in &proposer.in_flight {
            let accept = LogMessage::Accept { ballot, slot, value: value.clone() };
            out.send(nodes.difference(*accepted_by), Message::Log(accept));
        }
        // After a membership change, the leader may need promises from the new voters.
        if self.cluster.first != nodes {
            let prepare = LogMessage::Prepare { ballot, first: proposer.next_slot };
            out.send(nodes.difference(proposer.promised_nodes()), Message::Log(prepare));
        }
        for &question in proposer.pending_reads.values() {
            out.send(nodes, Message::Question { ballot, question });
        }

        out.set_timer(Timer::Heartbeat);
    }
}

impl Proposer {
    pub(super) fn promised_nodes(&self) -> NodeSet {
        self.promises.iter().map(|promise| promise.node).collect()
    }

    fn propose(&mut self, to: NodeSet, slot: Slot, value: Entry, out: &mut Effects) {
        out.send(to, Message::Log(LogMessage::Accept { ballot: self.ballot, slot, value: value.clone() }));
        self.in_flight.insert(slot, (value, NodeSet::EMPTY));
        self.next_slot = self.next_slot.max(slot.next());
    }
}
