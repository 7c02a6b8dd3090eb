//! The Multi-Paxos acceptor's durable state, as the checkers see it.

use alloc::vec::Vec;

use paxos_messages::{Memory, Slot, multi::Entry};
use paxos_process::Value;

use super::Acceptor;

impl<V: Value> Acceptor<V> {
    /// The durable state, in the form that checkers use.
    #[must_use]
    pub fn memory(&self) -> Memory<Entry<V>> {
        self.memory_of(Slot(0), Slot::END)
    }

    /// Like [`memory`](Self::memory), but includes only the votes in slots `first` to `last`, inclusive.
    #[must_use]
    pub fn memory_of(&self, first: Slot, last: Slot) -> Memory<Entry<V>> {
        let votes = self.votes.from(first).take_while(|(slot, _)| *slot <= last);
        let votes = votes.map(|(slot, vote)| (slot, vote.clone())).collect();
        Memory { promised: self.promised, promises: Vec::new(), from: self.from, votes }
    }
}
