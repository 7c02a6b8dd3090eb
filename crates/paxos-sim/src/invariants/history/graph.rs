//! The part of a history that only Egalitarian Paxos needs. Its slots are unordered, so the invariants look at the
//! commands' dependencies and results instead.

use paxos_messages::{CommandId, Slot};

use super::{SortedSet, filter_by_slot};

/// A committed command: its slot, its key (`None` for all keys), whether it writes, and its dependencies.
pub(crate) type CommittedCommand = (Slot, Option<String>, bool, Vec<CommandId>);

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
        let depends_on = |(.., deps): &CommittedCommand, (slot, ..): &CommittedCommand| {
            let id = CommandId::of(*slot);
            deps.iter().any(|dependency| dependency.owner == id.owner && dependency.number >= id.number)
        };
        let conflicts = |command: &CommittedCommand, other: &CommittedCommand| {
            let (slot, key, writes, _) = command;
            let (other_slot, other_key, other_writes, _) = other;
            slot != other_slot
                && (*writes || *other_writes)
                && (key.is_none() || other_key.is_none() || key == other_key)
        };

        filter_by_slot(&self.committed, range, |(slot, ..)| *slot).iter().find_map(|command| {
            let is_unordered = |other: &&CommittedCommand| {
                !depends_on(command, other) && !depends_on(other, command) && conflicts(command, other)
            };
            let (other_slot, ..) = self.committed.iter().find(is_unordered)?;
            Some([command.0, *other_slot])
        })
    }

    /// Whether each command in `range` was committed with only one set of dependencies.
    pub(crate) fn has_unique_commits(&self, range: (Slot, Slot)) -> bool {
        filter_by_slot(&self.committed, range, |(slot, ..)| *slot).windows(2).all(|pair| pair[0].0 != pair[1].0)
    }

    /// Finds a command in `range` that has produced two different results.
    pub(crate) fn find_divergent_results(&self, range: (Slot, Slot)) -> Option<(Slot, [&str; 2])> {
        let mut neighbours = filter_by_slot(&self.results, range, |(slot, _)| *slot).array_windows();
        let [(slot, first), (_, second)] = neighbours.find(|[(slot, _), (next_slot, _)]| slot == next_slot)?;
        Some((*slot, [first.as_str(), second.as_str()]))
    }
}
