//! The dependencies and the answers of commands, in a protocol whose slots have no order.

use paxos_messages::{CommandId, Slot};

use super::{Sorted, slots};

/// A committed command: its slot, its key or `None` for all keys, whether it writes, and its dependencies.
pub(crate) type Committed = (Slot, Option<String>, bool, Vec<CommandId>);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Graph {
    pub(crate) committed: Sorted<Committed>,
    pub(crate) answers: Sorted<(Slot, String)>,
}

impl Graph {
    /// A command in these slots and a conflicting one, neither of which depends on the other.
    pub(crate) fn unordered(&self, range: (Slot, Slot)) -> Option<[Slot; 2]> {
        let depends = |(.., deps): &Committed, (slot, ..): &Committed| {
            let id = CommandId::of(*slot);
            deps.iter().any(|last| last.owner == id.owner && id.number <= last.number)
        };
        let conflict = |(slot, key, writes, _): &Committed, other: &Committed| {
            *slot != other.0 && (*writes || other.2) && (key.is_none() || other.1.is_none() || *key == other.1)
        };
        slots(&self.committed, range, |(slot, ..)| *slot).iter().find_map(|one| {
            let is_unordered =
                |other: &&Committed| !depends(one, other) && !depends(other, one) && conflict(one, other);
            Some([one.0, self.committed.iter().find(is_unordered)?.0])
        })
    }

    /// Whether each command in these slots is committed with only one set of dependencies.
    pub(crate) fn agrees(&self, range: (Slot, Slot)) -> bool {
        slots(&self.committed, range, |(slot, ..)| *slot).windows(2).all(|two| two[0].0 != two[1].0)
    }

    /// A command in these slots with two different answers.
    pub(crate) fn two_answers(&self, range: (Slot, Slot)) -> Option<(Slot, [&str; 2])> {
        let mut pairs = slots(&self.answers, range, |(slot, _)| *slot).windows(2);
        pairs.find(|two| two[0].0 == two[1].0).map(|two| (two[0].0, [two[0].1.as_str(), two[1].1.as_str()]))
    }
}
