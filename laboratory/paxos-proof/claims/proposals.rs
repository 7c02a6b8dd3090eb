//! A simplified stand-in for `paxos_messages::multi::Proposals`, a batch of proposals for consecutive slots. The prover
//! reads it in place of the real type, whose list it can't interpret. A test compares the two.

/// A batch in which `values` has an entry for every slot in `first..end`.
#[derive(Clone)]
struct Proposals<V> {
    first: Slot,
    end: Slot,
    ballot: Ballot,
    values: Slots<Entry<V>>,
}

impl<V> Proposals<V> {
    /// Returns a batch of arbitrary values. The iterator can be ignored, because its closures have no side effects and
    /// no proof depends on the values that it yields.
    fn new(first: Slot, ballot: Ballot, _: impl Iterator<Item = Entry<V>>) -> Option<Self> {
        any(|end: Slot, values: Slots<Entry<V>>| {
            (first < end && end < Slot::END).then_some(Self { first, end, ballot, values })
        })
    }

    fn ballot(&self) -> Ballot {
        self.ballot
    }

    fn slots(&self) -> Range<Slot> {
        self.first..self.end
    }

    fn iter(&self) -> impl Iterator<Item = (Slot, Entry<V>)> {
        self.slots().map(|slot| (slot, value_in(self.values, slot)))
    }

    fn votes(&self) -> Vec<Vote<Entry<V>>> {
        votes_from(self.first, self.iter().map(|(_, value)| Vote { ballot: self.ballot, value }))
    }

    /// Returns the value for `slot`. The real type doesn't have this method, and only the claims use it.
    fn get(&self, slot: Slot) -> Option<Entry<V>> {
        (self.first <= slot && slot < self.end).then_some(value_in(self.values, slot))
    }
}
