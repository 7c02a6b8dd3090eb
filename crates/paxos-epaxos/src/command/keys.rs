//! The state of each key, and the commands that have named it.

use alloc::collections::BTreeMap;
use core::{
    hash::{Hash, Hasher},
    ops::RangeBounds,
};

use paxos_messages::CommandId;

use crate::{Access, Command, Deps};

/// The state of the application on one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Keys<C: Command> {
    pub(crate) cells: BTreeMap<C::Key, Cell<C::State>>,
    /// The commands that read all keys, and those that write any key.
    pub(crate) all: Numbers,
    /// The highest commands that this node has seen, on any key.
    pub(crate) seen: Deps,
    totals: Totals,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Totals([u64; 2]);

/// Adds nothing, because the totals follow from the cells, and saved searches contain hashes without them.
impl Hash for Totals {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// One key.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Cell<S> {
    /// The state of the application.
    pub state: S,
    /// The number of executed writes. All nodes execute them in the same order, so a higher version is a later state.
    pub version: u64,
    /// The commands on this key.
    pub numbers: Numbers,
}

/// The commands on a key. These numbers stay when the commands themselves are forgotten.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Numbers {
    /// All that this node has seen, which new commands depend on. A command that has become a no-op stays here, because
    /// a recovery concludes from it what this node has answered since (mutant E12).
    pub seen: Highest,
    /// Those that were executed.
    pub executed: Highest,
}

/// The highest commands of each owner.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Highest {
    reads: Deps,
    writes: Deps,
}

impl Highest {
    pub(crate) const fn both(&self) -> [&Deps; 2] {
        [&self.reads, &self.writes]
    }
}

impl Numbers {
    /// The part that is the same on all nodes that have executed the same commands.
    #[must_use]
    pub fn of_executed(&self) -> Self {
        Self { seen: self.executed.clone(), executed: self.executed.clone() }
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        for (own, other) in [(&mut self.seen, &other.seen), (&mut self.executed, &other.executed)] {
            own.reads.merge(&other.reads);
            own.writes.merge(&other.writes);
        }
    }
}

impl<C: Command> Keys<C> {
    pub(crate) fn new() -> Self {
        Self { cells: BTreeMap::new(), all: Numbers::default(), seen: Deps::default(), totals: Totals([0; 2]) }
    }

    /// The sums of [`Command::counts_of`] over all keys. This takes the same time with any number of keys.
    #[must_use]
    pub const fn totals(&self) -> [u64; 2] {
        self.totals.0
    }

    /// The state of a key. `None` if no write to it was executed.
    #[must_use]
    pub fn get(&self, key: &C::Key) -> Option<&C::State> {
        self.cells.get(key).filter(|cell| 0 < cell.version).map(|cell| &cell.state)
    }

    /// The keys in a range to which a write was executed, in order.
    ///
    /// # Panics
    ///
    /// If the range ends before its start.
    pub fn range(&self, range: impl RangeBounds<C::Key>) -> impl Iterator<Item = (&C::Key, &C::State)> {
        self.cells.range(range).filter(|(_, cell)| 0 < cell.version).map(|(key, cell)| (key, &cell.state))
    }

    /// The commands that conflict with `access`, among those that `which` selects.
    pub(crate) fn conflicts(&self, access: &Access<C::Key>, which: fn(&Numbers) -> &Highest) -> Deps {
        let Some(key) = access.key() else { return which(&self.all).writes.clone() };
        let mut deps = if access.writes() { which(&self.all).reads.clone() } else { Deps::default() };
        if let Some(Highest { reads, writes }) = self.cells.get(key).map(|cell| which(&cell.numbers)) {
            deps.merge(writes);
            if access.writes() {
                deps.merge(reads);
            }
        }
        deps
    }

    /// Adds a command to those that `which` selects.
    pub(crate) fn add(&mut self, id: CommandId, access: &Access<C::Key>, which: fn(&mut Numbers) -> &mut Highest) {
        match access {
            Access::Writes(key) => {
                which(&mut self.cell(key).numbers).writes.add(id);
                which(&mut self.all).writes.add(id);
            }
            Access::Reads(key) => which(&mut self.cell(key).numbers).reads.add(id),
            Access::ReadsAll => which(&mut self.all).reads.add(id),
        }
    }

    pub(crate) fn execute(&mut self, id: CommandId, command: &C) -> C::Answer {
        let access = command.access();
        self.add(id, &access, |numbers| &mut numbers.executed);
        let Access::Writes(key) = access else { return command.read(self) };
        self.change(&key, |cell| {
            cell.version += 1;
            command.write(&mut cell.state)
        })
    }

    /// Changes the state of a key, and the totals with it.
    pub(crate) fn change<T>(&mut self, key: &C::Key, change: impl FnOnce(&mut Cell<C::State>) -> T) -> T {
        let cell = self.cell(key);
        let (before, result) = (C::counts_of(key, &cell.state), change(cell));
        let after = C::counts_of(key, &cell.state);
        self.totals.0 = [0, 1].map(|index| self.totals.0[index] + after[index] - before[index]);
        result
    }

    fn cell(&mut self, key: &C::Key) -> &mut Cell<C::State> {
        self.cells.entry(key.clone()).or_default()
    }
}
