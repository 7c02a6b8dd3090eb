//! Lets the checkers, the test tools that verify the safety of a run, observe a Basic Paxos replica. They work with
//! protocol-independent [`Fact`]s, such as "this acceptor has voted for this value".

use paxos_messages::{
    Fact, Memory, Observed, Phase,
    single::{Message, Output, Request},
};
use paxos_process::Value;

use crate::Replica;

impl<V: Value> Observed for Replica<V> {
    type Decree = V;

    /// The fact that sending `message` establishes. For a proposal, it includes the acceptors that elected the
    /// proposer.
    fn said(&self, message: &Message<V>) -> Option<Fact<V>> {
        message.fact(self.proposer().promised_by())
    }

    /// The fact that `output` reports to the application.
    fn told(&self, output: &Output<V>) -> Option<Fact<V>> {
        output.fact()
    }

    /// The value that `request` proposes, if any.
    fn wanted(request: &Request<V>) -> Option<V> {
        request.wanted()
    }

    /// The acceptor's durable promise and vote.
    fn memory(&self) -> Memory<V> {
        self.acceptor().memory()
    }

    fn phase(message: &Message<V>) -> Phase {
        message.phase()
    }
}
