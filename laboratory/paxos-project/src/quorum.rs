//! Finds the messages in a trace that made up the quorum for a delivery or an election.
//!
//! The last message of a quorum triggers the decision, but the bug can be in any of them. The grader can't interpret
//! messages, so it selects those that are identical to the last one or that reply to an identical request.
//!
//! A *line* is the index of an event in the trace. A line's `cause` is the line that triggered it.

use paxos_messages::Bytes;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::Packet;

use crate::{
    ledger::clients_in,
    trace::{Trace, TraceEvent},
};

impl Trace {
    /// Returns the lines that led to a delivery: the votes, the election of their leader, and the requests for both.
    pub(crate) fn supporting_lines(&self, delivery: usize) -> Vec<usize> {
        let mut lines = self.decision_with_quorum(delivery);
        lines.extend(self.last_vote(delivery).into_iter().flat_map(|vote| self.quorum_ending_at(vote)));

        let mut leader = self.lines[delivery].node;
        let mut decision = delivery;
        // If a follower learned the command from a leader, it was the leader that had the quorum.
        if let Some(notification) = self.lines[delivery].cause.filter(|cause| !self.is_reply(*cause)) {
            lines.extend(self.last_arrival_with_command(delivery));
            leader = self.arrival(notification).map_or(leader, |packet| packet.from);
            decision = self.lines[notification].cause.unwrap_or(notification);

            let leader_delivery =
                self.last_line_of(leader, decision, |event| matches!(event, TraceEvent::Delivered(_)));
            lines.extend(leader_delivery.into_iter().flat_map(|line| self.decision_with_quorum(line)));
        }

        let election = self.last_line_of(leader, decision, TraceEvent::is_election);
        lines.extend(election.into_iter().flat_map(|election| self.decision_with_quorum(election)));
        lines
    }

    /// Returns the elections between two conflicting deliveries, with their quorums and each leader's first proposals.
    /// Any of these leaders may have lost the earlier command, in which case the later ones act correctly.
    pub(crate) fn takeovers_between(&self, earlier: usize, later: usize) -> Vec<usize> {
        let mut lines = Vec::new();
        for election in (earlier..later).filter(|line| self.lines[*line].event.is_election()) {
            lines.extend(self.decision_with_quorum(election));
            lines.extend(self.proposals_after(election, later));
        }
        lines
    }

    /// Returns the lines of a decision, of the messages in its quorum, and of the requests that these reply to.
    fn decision_with_quorum(&self, decision: usize) -> Vec<usize> {
        let mut lines = vec![decision];
        if let Some(cause) = self.lines[decision].cause
            && self.arrival(cause).is_some()
        {
            lines.extend(self.quorum_ending_at(cause));
        }
        lines
    }

    /// Returns the lines of the quorum that ends with the arrival `last`, and of the requests that it replies to.
    fn quorum_ending_at(&self, last: usize) -> Vec<usize> {
        let node = self.lines[last].node;
        let kind = self.kind(last);
        let node_start =
            self.last_line_of(node, last, |event| matches!(event, TraceEvent::Started { .. })).unwrap_or(0);

        let has_same_kind =
            |line: &usize| self.lines[*line].node == node && self.arrival(*line).is_some() && self.kind(*line) == kind;
        let matches_last = |line: &usize| {
            let has_same_request =
                self.causing_message(*line).is_some() && self.causing_message(*line) == self.causing_message(last);
            self.message_bytes(*line) == self.message_bytes(last) || has_same_request
        };

        let (matching_lines, other_lines): (Vec<usize>, Vec<usize>) =
            (node_start..=last).rev().filter(has_same_kind).partition(matches_last);

        let majority = self.nodes().len() / 2 + 1;
        let mut quorum: Vec<usize> = Vec::new();
        let mut senders = NodeSet::only(node);
        for line in matching_lines {
            // Keep two messages per sender, because the node may have counted one twice. Further copies add nothing.
            let copies = quorum.iter().filter(|other| self.sender(**other) == self.sender(line)).count();
            if copies < 2 {
                quorum.push(line);
                senders = senders.with(self.sender(line));
            }
        }

        // If that isn't a majority, the node may have counted other messages, such as replies to an earlier request.
        if self.is_reply(last) {
            for line in other_lines {
                if senders.len() < majority && senders.insert(self.sender(line)) {
                    quorum.push(line);
                }
            }
        }

        let requests =
            quorum.iter().filter_map(|line| self.lines[*line].cause).filter(|line| self.arrival(*line).is_some());
        quorum.iter().copied().chain(requests).collect()
    }

    /// Returns true if the message on `line` is one that its recipient sent to itself, or a reply to a request that the
    /// recipient, a leader, had sent.
    fn is_reply(&self, line: usize) -> bool {
        let node = self.lines[line].node;
        let requester = self.lines[line].cause.and_then(|request| self.arrival(request)).map(|packet| packet.from);
        self.sender(line) == node || (requester == Some(node) && self.is_leading(node, line))
    }

    /// Returns true if `node` leads at `line` or is elected by it.
    fn is_leading(&self, node: NodeId, line: usize) -> bool {
        let role_change =
            self.last_line_of(node, line, |event| matches!(event, TraceEvent::Leads(_) | TraceEvent::Started { .. }));
        role_change.is_some_and(|change| self.lines[change].event.is_election())
    }

    /// Returns the last reply to a message that contains the delivered command. This needn't be the vote that triggered
    /// the delivery, which can be for an earlier slot.
    fn last_vote(&self, delivery: usize) -> Option<usize> {
        let node = self.lines[delivery].node;
        let trigger =
            self.lines[delivery].cause.filter(|cause| self.arrival(*cause).is_some() && self.is_reply(*cause))?;

        let kind = self.kind(trigger);
        let is_vote =
            |line: &usize| self.causing_message(*line).is_some_and(|request| self.contains_command(request, delivery));
        let arrivals =
            (0..=trigger).rev().filter(|line| self.lines[*line].node == node && self.arrival(*line).is_some());
        arrivals.filter(is_vote).find(|line| self.kind(*line) == kind)
    }

    /// Returns true if `message` contains the command that is delivered on line `delivery`.
    fn contains_command(&self, message: &Bytes, delivery: usize) -> bool {
        let TraceEvent::Delivered(command) = &self.lines[delivery].event else { return false };
        clients_in(&command.0).any(|delivered| clients_in(message).any(|client| client == delivered))
    }

    /// Returns the first messages that the delivering node sent as a leader. They show what it proposed for the slots
    /// that it took over.
    pub(crate) fn first_proposals(&self, delivery: usize) -> Vec<usize> {
        let election = self.last_line_of(self.lines[delivery].node, delivery, TraceEvent::is_election);
        election.map(|election| self.proposals_after(election, delivery)).unwrap_or_default()
    }

    /// Returns the first arrivals, before line `end`, of the messages that a leader sent when it won `election`.
    fn proposals_after(&self, election: usize, end: usize) -> Vec<usize> {
        let Some(trigger) = self.lines[election].cause else { return Vec::new() };

        let is_proposal = |line: &usize| self.lines[*line].cause == Some(trigger) && self.arrival(*line).is_some();
        (trigger..end).filter(is_proposal).take(2).collect()
    }

    /// Returns the last message that brought the delivered command to the delivering node.
    fn last_arrival_with_command(&self, delivery: usize) -> Option<usize> {
        let brings_command = |event: &TraceEvent| match event {
            TraceEvent::Arrived(packet, _) => self.contains_command(&packet.message, delivery),
            _ => false,
        };
        self.last_line_of(self.lines[delivery].node, delivery, brings_command)
    }

    /// Returns the last line of `node` that satisfies `predicate`. The search covers the lines up to `end` and the
    /// effects of `end` that directly follow it.
    fn last_line_of(&self, node: NodeId, end: usize, predicate: impl Fn(&TraceEvent) -> bool) -> Option<usize> {
        let effect_count = self.lines[end + 1..].iter().take_while(|line| line.cause == Some(end)).count();
        self.lines[..=end + effect_count].iter().rposition(|line| line.node == node && predicate(&line.event))
    }

    fn nodes(&self) -> NodeSet {
        let first_start = TraceEvent::Started { is_restart: false };
        self.lines.iter().filter(|line| line.event == first_start).map(|line| line.node).collect()
    }

    /// Returns the message whose arrival caused `line`.
    fn causing_message(&self, line: usize) -> Option<&Bytes> {
        self.message_bytes(self.lines[line].cause?)
    }

    fn message_bytes(&self, line: usize) -> Option<&Bytes> {
        self.arrival(line).map(|packet| &packet.message)
    }

    fn sender(&self, line: usize) -> NodeId {
        self.arrival(line).map_or(self.lines[line].node, |packet| packet.from)
    }

    fn arrival(&self, line: usize) -> Option<&Packet<Bytes>> {
        if let TraceEvent::Arrived(packet, _) = &self.lines[line].event { Some(packet) } else { None }
    }
}
