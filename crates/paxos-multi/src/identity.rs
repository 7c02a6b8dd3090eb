//! Checks that this node has the same initial members as its records and its peers. `identity.rs` in `paxos-members`
//! has the rules.

use alloc::string::ToString;

use paxos_members::{Changeable, Identity};
use paxos_messages::{
    Slot,
    multi::{Effects, Event, Hello, Message, Record},
};
use paxos_process::{NodeId, NodeSet, Process, Value};

use crate::Replica;

impl<V: Value> Replica<V> {
    pub(crate) const fn own_identity(&self) -> Identity {
        Identity { node: self.id, quorums: self.quorums, is_changeable: self.members.can_change() }
    }

    /// The record that ties this node's other records to its settings.
    pub(crate) fn identity_record(&self) -> Record<V> {
        Record::Identity(self.own_identity().to_string())
    }

    /// Whether this node has never taken part in the log.
    fn is_new(&self) -> bool {
        self.acceptor.promised().is_none() && self.learner.learned() == Slot(0)
    }

    /// If this node is new, asks its peers to confirm its settings.
    pub(crate) fn start_identity_check(&mut self, out: &mut Effects<V>) {
        if self.is_new() {
            self.identity_check.start_as_new(self.id);
            self.greet(self.others(), out);
        }
    }

    /// Whether this node handles messages from `node`, as far as their settings are concerned.
    #[inline(always)]
    pub(crate) const fn may_trust(&self, node: NodeId) -> bool {
        !self.identity_check.unconfirmed().contains(node)
    }

    /// Returns whether enough peers have confirmed this node's settings for it to start an election. If not, it tries
    /// again at the next `Hello`.
    pub(crate) fn try_campaign_with_identity(&mut self) -> bool {
        !self.is_new() || self.identity_check.try_campaign(&self.own_identity())
    }

    /// Handles a message from a node that this one doesn't trust or doesn't listen to.
    #[cold]
    pub(crate) fn on_stranger(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        if from.0 >= NodeId::LIMIT {
            return;
        }

        if let Message::Hello(hello) = &message {
            self.on_hello(from, hello, out);
        } else if !self.may_trust(from) {
            self.identity_check.defer(from, message);
            self.greet(NodeSet::only(from), out);
        }
    }

    /// Sends `Hello` to those of `nodes` that have yet to confirm this node's settings.
    pub(crate) fn greet(&self, nodes: NodeSet, out: &mut Effects<V>) {
        let recipients = nodes.intersection(self.identity_check.unconfirmed());
        if !recipients.is_empty() {
            let hello = self.own_identity().hello(self.configuration(), /* is_reply */ false);
            out.send(recipients, Message::Hello(hello));
        }
    }

    /// Compares the sender's settings with this node's, replies if the sender has asked for them, and resumes whatever
    /// was waiting for the comparison.
    #[cold]
    pub(crate) fn on_hello(&mut self, from: NodeId, hello: &Hello, out: &mut Effects<V>) {
        let deferred_message = self.identity_check.on_hello(&self.own_identity(), self.is_new(), from, hello);
        if !hello.is_reply {
            let reply = self.own_identity().hello(self.configuration(), /* is_reply */ true);
            out.send(NodeSet::only(from), Message::Hello(reply));
        }

        if let Some(message) = deferred_message {
            self.step(Event::Receive { from, message }, out);
        }
        if self.identity_check.take_deferred_campaign() && self.is_new() {
            self.campaign(out);
        }
    }
}
