//! Implements [`Observed`], which translates a replica's messages and outputs into *facts*, such as "this node has
//! voted for that value". Simulations and the model checker test these facts against the invariants.

use paxos_messages::{
    Fact, Memory, Observed, Phase,
    single::{Message, Output, Request},
};
use paxos_process::Value;

use crate::Replica;

impl<V: Value> Observed for Replica<V> {
    /// The type of the value that is chosen.
    type Decree = V;

    /// The fact that sending `message` establishes. A proposal's fact includes the acceptors that elected its proposer.
    fn said(&self, message: &Message<V>) -> Option<Fact<V>> {
        message.fact(self.proposer().promised_by())
    }

    /// The fact that `output` reports to the application, if any.
    fn told(&self, output: &Output<V>) -> Option<Fact<V>> {
        output.fact()
    }

    /// The value that `request` proposes, if any.
    fn wanted(request: &Request<V>) -> Option<V> {
        request.wanted()
    }

    /// The promise and the vote that this node's acceptor would restore after a restart.
    fn memory(&self) -> Memory<V> {
        self.acceptor().memory()
    }

    fn phase(message: &Message<V>) -> Phase {
        message.phase()
    }
}
