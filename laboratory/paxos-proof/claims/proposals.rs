//! The stand-in for `Proposals`, whose list the prover cannot read. A test compares it with the compiled type.

/// `values` has a value in each slot from `first` to `end`.
#[derive(Clone)]
struct Proposals<V> {
    first: Slot,
    end: Slot,
    ballot: Ballot,
    values: Slots<Entry<V>>,
}

impl<V> Proposals<V> {
    /// The closures of an iterator have no effects, and no proof depends on which values it gives.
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

    /// Only the claims have this.
    fn get(&self, slot: Slot) -> Option<Entry<V>> {
        (self.first <= slot && slot < self.end).then_some(value_in(self.values, slot))
    }
}
