//! The [`Observed`] implementation for [`Registers`], which reports no decisions to the checkers.
//!
//! CASPaxos guarantees that every value is derived from all earlier values, but this can't be verified from a value
//! alone. To test the protocol, `paxos-cas` can keep the full history of changes in each register. This store's
//! registers contain only what users need, so the store has to be checked through its client history instead.

use paxos_kv::{Batch, Output, Request};
use paxos_messages::{Fact, Memory, Observed, Phase, Slot, multi::Entry};

use crate::Registers;

impl Observed for Registers {
    /// Matches the log-based stores, so that the same tools work with both kinds. No decree is ever reported.
    type Decree = Entry<Batch>;

    fn said(&self, _: &Self::Message) -> Option<Fact<Self::Decree>> {
        None
    }

    fn told(&self, _: &Output) -> Option<Fact<Self::Decree>> {
        None
    }

    fn wanted(_: &Request) -> Option<Self::Decree> {
        None
    }

    fn memory(&self) -> Memory<Self::Decree> {
        let promises = alloc::vec::Vec::new();
        let votes = alloc::vec::Vec::new();
        Memory { promised: None, promises, from: Slot(0), votes }
    }

    fn phase(message: &Self::Message) -> Phase {
        message.phase()
    }
}
