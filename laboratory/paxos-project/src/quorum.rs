//! The messages on which a delivery or an election rests.
//!
//! The last message of a quorum causes the decision, but the mistake can be in any of them. The judge cannot read a
//! message. So it takes those that equal the last one, or that answer an equal request.

use paxos_messages::Bytes;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::Packet;

use crate::{
    ledger::clients_in,
    story::{Story, What},
};

impl Story {
    /// The lines that have led to a delivery: the votes, the election of their leader, and the requests for both.
    pub(crate) fn grounds(&self, delivery: usize) -> Vec<usize> {
        let mut lines = self.quorum(delivery);
        lines.extend(self.last_vote(delivery).into_iter().flat_map(|vote| self.quorum_up_to(vote)));
        let mut leader = self.lines[delivery].node;
        let mut decided = delivery;
        // A follower learns from a leader, which has had the quorum.
        if let Some(told) = self.lines[delivery].cause.filter(|cause| !self.is_answer(*cause)) {
            lines.extend(self.last_with_command(delivery));
            leader = self.arrival(told).map_or(leader, |packet| packet.from);
            decided = self.lines[told].cause.unwrap_or(told);
            let learned = self.last_at(leader, decided, |what| matches!(what, What::Delivered(_)));
            lines.extend(learned.into_iter().flat_map(|learned| self.quorum(learned)));
        }
        let election = self.last_at(leader, decided, |what| *what == What::Leads(true));
        lines.extend(election.into_iter().flat_map(|election| self.quorum(election)));
        lines
    }

    /// A decision, the messages of its quorum, and the arrivals of their requests.
    fn quorum(&self, decision: usize) -> Vec<usize> {
        let last = self.lines[decision].cause.filter(|cause| self.arrival(*cause).is_some());
        [decision].into_iter().chain(last.into_iter().flat_map(|last| self.quorum_up_to(last))).collect()
    }

    /// The same without the decision, for the quorum that ends with this arrival.
    fn quorum_up_to(&self, last: usize) -> Vec<usize> {
        let node = self.lines[last].node;
        let kind = self.kind(last);
        let start = self.last_at(node, last, |what| matches!(what, What::Started(_))).unwrap_or(0);
        let is_alike =
            |line: &usize| self.lines[*line].node == node && self.arrival(*line).is_some() && self.kind(*line) == kind;
        let is_equal = |line: &usize| {
            let has_same_request = self.request(*line).is_some() && self.request(*line) == self.request(last);
            self.bytes(*line) == self.bytes(last) || has_same_request
        };
        let (equal, others): (Vec<usize>, Vec<usize>) = (start..=last).rev().filter(is_alike).partition(is_equal);
        let majority = self.nodes().len() / 2 + 1;
        let mut quorum: Vec<usize> = Vec::new();
        let mut senders = NodeSet::only(node);
        for line in equal {
            // A node may have counted a message twice. Further copies tell nothing new.
            if quorum.iter().filter(|other| self.sender(**other) == self.sender(line)).count() < 2 {
                quorum.push(line);
                senders = senders.with(self.sender(line));
            }
        }
        // If they are too few, the node may have counted other messages, such as the answers to an earlier request.
        for line in others.into_iter().filter(|_| self.is_answer(last)) {
            if senders.len() < majority && senders.insert(self.sender(line)) {
                quorum.push(line);
            }
        }
        let requests =
            quorum.iter().filter_map(|line| self.lines[*line].cause).filter(|line| self.arrival(*line).is_some());
        quorum.iter().copied().chain(requests).collect()
    }

    /// Whether the message of a line comes from its own node, or answers a message of this node.
    fn is_answer(&self, line: usize) -> bool {
        let node = self.lines[line].node;
        let asker = self.lines[line].cause.and_then(|request| self.arrival(request)).map(|packet| packet.from);
        self.sender(line) == node || asker == Some(node) && self.is_leading(node, line)
    }

    /// Whether a node leads at a line, or is elected by it.
    fn is_leading(&self, node: NodeId, line: usize) -> bool {
        let change = self.last_at(node, line, |what| matches!(what, What::Leads(_) | What::Started(_)));
        change.is_some_and(|change| self.lines[change].what == What::Leads(true))
    }

    /// The last answer to a message with the delivered command. The vote that causes a delivery can be for an earlier
    /// slot.
    fn last_vote(&self, delivery: usize) -> Option<usize> {
        let node = self.lines[delivery].node;
        let last =
            self.lines[delivery].cause.filter(|cause| self.arrival(*cause).is_some() && self.is_answer(*cause))?;
        let kind = self.kind(last);
        let is_vote = |line: &usize| self.request(*line).is_some_and(|request| self.has_command(request, delivery));
        let arrivals = (0..=last).rev().filter(|line| self.lines[*line].node == node && self.arrival(*line).is_some());
        arrivals.filter(is_vote).find(|line| self.kind(*line) == kind)
    }

    fn has_command(&self, message: &Bytes, delivery: usize) -> bool {
        let What::Delivered(command) = &self.lines[delivery].what else { return false };
        clients_in(&command.0).any(|delivered| clients_in(message).any(|client| client == delivered))
    }

    /// The first messages of the leader that has this delivery. They show what it proposes in the slots that it takes
    /// over.
    pub(crate) fn first_proposals(&self, delivery: usize) -> Vec<usize> {
        let election = self.last_at(self.lines[delivery].node, delivery, |what| *what == What::Leads(true));
        let Some(step) = election.and_then(|election| self.lines[election].cause) else { return Vec::new() };
        let is_sent = |line: &usize| self.lines[*line].cause == Some(step) && self.arrival(*line).is_some();
        (step..delivery).filter(is_sent).take(2).collect()
    }

    /// The last message that has brought the command of a delivery to its node.
    fn last_with_command(&self, delivery: usize) -> Option<usize> {
        let has_it = |what: &What| matches!(what, What::Arrived(it, _) if self.has_command(&it.message, delivery));
        self.last_at(self.lines[delivery].node, delivery, has_it)
    }

    /// The last such line of a node, among those before `end` and those that `end` has caused.
    fn last_at(&self, node: NodeId, end: usize, is_wanted: impl Fn(&What) -> bool) -> Option<usize> {
        let caused = self.lines[end + 1..].iter().take_while(|line| line.cause == Some(end)).count();
        self.lines[..=end + caused].iter().rposition(|line| line.node == node && is_wanted(&line.what))
    }

    fn nodes(&self) -> NodeSet {
        self.lines.iter().filter(|line| line.what == What::Started(false)).map(|line| line.node).collect()
    }

    fn request(&self, line: usize) -> Option<&Bytes> {
        self.bytes(self.lines[line].cause?)
    }

    fn bytes(&self, line: usize) -> Option<&Bytes> {
        self.arrival(line).map(|packet| &packet.message)
    }

    fn sender(&self, line: usize) -> NodeId {
        self.arrival(line).map_or(self.lines[line].node, |packet| packet.from)
    }

    fn arrival(&self, line: usize) -> Option<&Packet<Bytes>> {
        if let What::Arrived(packet, _) = &self.lines[line].what { Some(packet) } else { None }
    }
}
