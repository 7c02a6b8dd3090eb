//! The application's state, stored by key, along with the per-key command IDs that are needed to detect conflicts.
//!
//! Instead of listing every command that has accessed a key, a node keeps the highest read and the highest write of
//! each *owner* (the node that proposed the command). [`KeyCounters`] holds these IDs.

use alloc::collections::BTreeMap;
use core::{
    hash::{Hash, Hasher},
    ops::RangeBounds,
};

use paxos_messages::CommandId;

use crate::{Access, Command, Deps};

/// One node's copy of the application's state, indexed by key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Keys<C: Command> {
    /// The state and the command IDs of each key that a command has mentioned.
    pub(crate) cells: BTreeMap<C::Key, Cell<C::State>>,
    /// The IDs needed to detect conflicts with a command that reads all keys. The reads here are such commands, and the
    /// writes are those on any key. These two groups always conflict.
    pub(crate) all_keys: KeyCounters,
    /// The highest command of each owner that this node has seen, on any key.
    pub(crate) highest_seen: Deps,
    totals: Totals,
}

/// The sums of [`Command::counts_of`] over all keys.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Totals([u64; 2]);

/// Hashes nothing, because the totals are derived from the cells.
impl Hash for Totals {
    fn hash<H: Hasher>(&self, _: &mut H) {
        let Self(_) = self;
    }
}

/// Everything that a node stores for one key.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Cell<S> {
    /// The application's state for this key.
    pub state: S,
    /// The number of writes executed on this key. All nodes execute them in the same order, so a higher version means a
    /// newer state.
    pub version: u64,
    /// The highest commands that have accessed this key.
    #[cfg_attr(feature = "serde", serde(rename = "numbers"))] // the name in recorded runs
    pub counters: KeyCounters,
}

/// The highest IDs among the commands that have accessed a key. They are kept after the commands themselves have been
/// discarded.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct KeyCounters {
    /// The commands that this node has seen, from which it computes the dependencies of new commands. A command stays
    /// here even if it becomes a no-op, because recovery assumes that the node's later replies included it. Mutant E12
    /// in `paxos-mutants`, a deliberately broken variant, shows what happens otherwise.
    pub seen: HighestIds,
    /// The commands that this node has executed.
    pub executed: HighestIds,
}

/// The highest read and the highest write of each owner.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct HighestIds {
    reads: Deps,
    writes: Deps,
}

impl HighestIds {
    pub(crate) const fn reads_and_writes(&self) -> [&Deps; 2] {
        [&self.reads, &self.writes]
    }
}

impl KeyCounters {
    /// Returns a copy that includes only executed commands. It is identical on all nodes that have executed the same
    /// commands.
    #[must_use]
    pub fn of_executed(&self) -> Self {
        Self { seen: self.executed.clone(), executed: self.executed.clone() }
    }

    /// Adds the seen and the executed commands of `other`.
    pub(crate) fn merge(&mut self, other: &Self) {
        for (ours, theirs) in [(&mut self.seen, &other.seen), (&mut self.executed, &other.executed)] {
            ours.reads.merge(&theirs.reads);
            ours.writes.merge(&theirs.writes);
        }
    }
}

impl<C: Command> Keys<C> {
    pub(crate) fn new() -> Self {
        Self {
            cells: BTreeMap::new(),
            all_keys: KeyCounters::default(),
            highest_seen: Deps::default(),
            totals: Totals([0; 2]),
        }
    }

    /// Returns the sums of [`Command::counts_of`] over all keys, in constant time.
    #[must_use]
    pub const fn totals(&self) -> [u64; 2] {
        self.totals.0
    }

    /// Returns the state of `key`, or `None` if no write to it has been executed.
    #[must_use]
    pub fn get(&self, key: &C::Key) -> Option<&C::State> {
        self.cells.get(key).filter(|cell| cell.version > 0).map(|cell| &cell.state)
    }

    /// Iterates in key order over the keys in `range` and their states, skipping keys that have never been written.
    ///
    /// # Panics
    ///
    /// Panics if the range ends before it starts.
    pub fn range(&self, range: impl RangeBounds<C::Key>) -> impl Iterator<Item = (&C::Key, &C::State)> {
        self.cells.range(range).filter(|(_, cell)| cell.version > 0).map(|(key, cell)| (key, &cell.state))
    }

    /// Returns the commands that conflict with `access`. `select` picks either the seen or the executed commands.
    pub(crate) fn conflicts(&self, access: &Access<C::Key>, select: fn(&KeyCounters) -> &HighestIds) -> Deps {
        // A read of all keys conflicts with every write.
        let Some(key) = access.key() else { return select(&self.all_keys).writes.clone() };

        // Any other command conflicts with the writes on its key. A write also conflicts with the reads of that key and
        // with the reads of all keys.
        let mut deps = if access.writes() { select(&self.all_keys).reads.clone() } else { Deps::default() };
        if let Some(HighestIds { reads, writes }) = self.cells.get(key).map(|cell| select(&cell.counters)) {
            deps.merge(writes);
            if access.writes() {
                deps.merge(reads);
            }
        }

        deps
    }

    /// Adds a command to either the seen or the executed commands, whichever `select` picks.
    pub(crate) fn record_access(
        &mut self,
        id: CommandId,
        access: &Access<C::Key>,
        select: fn(&mut KeyCounters) -> &mut HighestIds,
    ) {
        match access {
            Access::Writes(key) => {
                select(&mut self.cell_or_default(key).counters).writes.add(id);
                select(&mut self.all_keys).writes.add(id);
            }
            Access::Reads(key) => select(&mut self.cell_or_default(key).counters).reads.add(id),
            Access::ReadsAll => select(&mut self.all_keys).reads.add(id),
        }
    }

    /// Runs a command against the state and records it as executed.
    pub(crate) fn execute(&mut self, id: CommandId, command: &C) -> C::Answer {
        let access = command.access();
        self.record_access(id, &access, |counters| &mut counters.executed);

        let Access::Writes(key) = access else { return command.read(self) };
        self.update_cell(&key, |cell| {
            cell.version += 1;
            command.write(&mut cell.state)
        })
    }

    /// Applies `update` to the cell for `key`, and adjusts the totals to match.
    pub(crate) fn update_cell<T>(&mut self, key: &C::Key, update: impl FnOnce(&mut Cell<C::State>) -> T) -> T {
        let cell = self.cell_or_default(key);
        let counts_before = C::counts_of(key, &cell.state);
        let result = update(cell);
        let counts_after = C::counts_of(key, &cell.state);

        let Totals(totals) = &mut self.totals;
        *totals = [0, 1].map(|index| totals[index] + counts_after[index] - counts_before[index]);
        result
    }

    fn cell_or_default(&mut self, key: &C::Key) -> &mut Cell<C::State> {
        self.cells.entry(key.clone()).or_default()
    }
}
