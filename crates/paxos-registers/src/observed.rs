//! Implements [`Observed`] for [`Registers`]. The trait translates a node's messages and outputs into *facts* that the
//! simulator's invariant checkers can test, but this store doesn't report any.
//!
//! CASPaxos guarantees that every value is derived from all earlier values, but this can't be verified from a value
//! alone. To test the protocol, `paxos-cas` can keep the full history of changes in each register. This store's
//! registers contain only what users need, so the store has to be checked through the history of client requests and
//! responses instead.

use paxos_kv::{Batch, Output, Request};
use paxos_messages::{Fact, Memory, Observed, Phase, Slot, multi::Entry};

use crate::Registers;

impl Observed for Registers {
    /// The type of a chosen value. It matches the log-based stores, so that the same tools work with both kinds, but no
    /// such value is ever reported.
    type Decree = Entry<Batch>;

    /// Sending a message doesn't establish any fact.
    fn said(&self, _message: &Self::Message) -> Option<Fact<Self::Decree>> {
        None
    }

    /// An output doesn't report any fact.
    fn told(&self, _output: &Output) -> Option<Fact<Self::Decree>> {
        None
    }

    /// A request doesn't propose any value that the checkers track.
    fn wanted(_request: &Request) -> Option<Self::Decree> {
        None
    }

    /// Reports an empty acceptor state, with no promises and no votes.
    fn memory(&self) -> Memory<Self::Decree> {
        let promises = alloc::vec::Vec::new();
        let votes = alloc::vec::Vec::new();
        Memory { promised: None, promises, from: Slot(0), votes }
    }

    fn phase(message: &Self::Message) -> Phase {
        message.phase()
    }
}
