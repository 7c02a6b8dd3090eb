//! Checks that this node has the same initial members as its records and its peers. `identity.rs` in `paxos-members`
//! has the rules.

use alloc::string::ToString;

use paxos_members::{Changeable, Identity};
use paxos_messages::multi::Hello;
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Record, Replica, Term};

impl<V: Value> Replica<V> {
    pub(crate) const fn settings(&self) -> Identity {
        Identity { node: self.id, quorums: self.quorums, is_changeable: !self.members.are_fixed() }
    }

    /// The record that ties this node's other records to its settings.
    pub(crate) fn identity_record(&self) -> Record<V> {
        Record::Identity(self.settings().to_string())
    }

    /// If this node has never taken part in the log, asks its peers to confirm its settings.
    pub(crate) fn start_identity_check(&mut self, out: &mut Effects<V>) {
        if self.term == Term(0) {
            self.identity_check.start_as_new(&self.settings());
            self.greet(self.others(), out);
        }
    }

    /// Whether this node must ignore `message`, and ask its sender to confirm its settings instead.
    #[inline(always)]
    pub(crate) const fn must_greet(&self, from: NodeId, message: &Message<V>) -> bool {
        self.identity_check.is_unconfirmed(from) && !matches!(message, Message::Hello(_))
    }

    /// Sends `Hello` to those of `nodes` that have yet to confirm this node's settings.
    pub(crate) fn greet(&self, nodes: NodeSet, out: &mut Effects<V>) {
        let recipients: NodeSet = nodes.iter().filter(|node| self.identity_check.is_unconfirmed(*node)).collect();
        if !recipients.is_empty() {
            let hello = self.settings().hello(self.configuration(), /* is_reply */ false);
            out.send(recipients, Message::Hello(hello));
        }
    }

    /// Compares the sender's settings with this node's, and replies if the sender has asked for them.
    pub(crate) fn on_hello(&mut self, from: NodeId, hello: &Hello, out: &mut Effects<V>) {
        self.identity_check.on_hello(&self.settings(), from, hello);
        if !hello.is_reply {
            let reply = self.settings().hello(self.configuration(), /* is_reply */ true);
            out.send(NodeSet::only(from), Message::Hello(reply));
        }
    }
}
