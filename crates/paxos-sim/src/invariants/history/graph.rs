//! The part of a run's history that only Egalitarian Paxos needs. Each of its slots stands for one command, which
//! belongs to the node that proposed it (its *owner*). The slots are unordered, so the invariants look at the commands'
//! dependencies and results instead.

use paxos_messages::{CommandId, Slot};

use super::{SortedSet, filter_by_slot};

/// A command, and the dependencies with which a node has committed it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct CommittedCommand {
    pub(crate) slot: Slot,
    /// The key that the command accesses, or `None` if it reads all keys.
    pub(crate) key: Option<String>,
    pub(crate) is_write: bool,
    pub(crate) dependencies: Vec<CommandId>,
}

/// The committed commands with their dependencies, and the results of executing them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct DependencyGraph {
    pub(crate) committed: SortedSet<CommittedCommand>,
    /// Each distinct result that a command has produced on any node.
    pub(crate) results: SortedSet<(Slot, String)>,
}

impl DependencyGraph {
    /// Finds two conflicting commands of which neither depends on the other. The first one lies in `range`.
    pub(crate) fn find_unordered_pair(&self, range: (Slot, Slot)) -> Option<[Slot; 2]> {
        // A dependency stands for all of its owner's earlier commands too.
        let depends_on = |command: &CommittedCommand, other: &CommittedCommand| {
            let id = CommandId::of(other.slot);
            command.dependencies.iter().any(|dependency| dependency.owner == id.owner && dependency.number >= id.number)
        };
        // Two commands conflict if their keys overlap and at least one of them writes.
        let conflicts = |command: &CommittedCommand, other: &CommittedCommand| {
            command.slot != other.slot
                && (command.is_write || other.is_write)
                && (command.key.is_none() || other.key.is_none() || command.key == other.key)
        };

        filter_by_slot(&self.committed, range, |command| command.slot).iter().find_map(|command| {
            let is_unordered = |other: &&CommittedCommand| {
                !depends_on(command, other) && !depends_on(other, command) && conflicts(command, other)
            };
            let unordered_command = self.committed.iter().find(is_unordered)?;
            Some([command.slot, unordered_command.slot])
        })
    }

    /// Whether each command in `range` was committed with only one set of dependencies.
    pub(crate) fn has_unique_commits(&self, range: (Slot, Slot)) -> bool {
        let commands = filter_by_slot(&self.committed, range, |command| command.slot);
        commands.array_windows().all(|[command, next]| command.slot != next.slot)
    }

    /// Finds a command in `range` that has produced two different results.
    pub(crate) fn find_divergent_results(&self, range: (Slot, Slot)) -> Option<(Slot, [&str; 2])> {
        // The results are sorted by slot and contain no duplicates, so it is enough to compare neighbours.
        let mut neighbours = filter_by_slot(&self.results, range, |(slot, _)| *slot).array_windows();
        let [(slot, first), (_, second)] = neighbours.find(|[(slot, _), (next_slot, _)]| slot == next_slot)?;
        Some((*slot, [first.as_str(), second.as_str()]))
    }
}
