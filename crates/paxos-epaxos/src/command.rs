//! The [`Command`] trait that applications implement, and the types that describe conflicts and dependencies.
//!
//! A command's ID consists of its *owner*, the node that proposed it, and that owner's sequence number, starting at 1.

mod keys;

use alloc::vec::Vec;

use paxos_messages::CommandId;
use paxos_process::{NodeId, Value};

pub use keys::{Cell, HighestIds, KeyCounters, Keys};

/// A command for the replicated state machine. Every method must be deterministic, so that it gives the same result on
/// every node.
pub trait Command: Value {
    /// Identifies one part of the application's state.
    type Key: Value;
    /// The state stored under one key.
    type State: Value + Default;
    /// The result of executing a command.
    type Answer: Value;

    /// Returns which keys the command reads or writes. This determines which commands conflict.
    fn access(&self) -> Access<Self::Key>;

    /// Executes a command that [writes](Access::Writes), given the state of its key.
    fn write(&self, state: &mut Self::State) -> Self::Answer;

    /// Executes a read-only command. It may read only the keys that [`access`](Self::access) declares.
    fn read(&self, keys: &Keys<Self>) -> Self::Answer;

    /// Returns the approximate size of the command in bytes. The replica uses it to limit the size of messages and the
    /// memory taken by retained commands.
    fn bytes(&self) -> usize;

    /// Returns the approximate size of a key and its state in bytes.
    fn bytes_of(key: &Self::Key, state: &Self::State) -> usize;

    /// Returns two application-defined counters for a key, such as the number of values and their size.
    /// [`Keys::totals`] sums them over all keys. Both must be 0 for the default state. By default, they are always 0.
    fn counts_of(_key: &Self::Key, _state: &Self::State) -> [u64; 2] {
        [0; 2]
    }
}

/// The keys that a command accesses, and whether it reads or writes them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Access<K> {
    /// The command may modify this key.
    Writes(K),
    /// The command reads this key.
    Reads(K),
    /// The command may read any key, as a range query does.
    ReadsAll,
}

impl<K: PartialEq> Access<K> {
    /// Whether two commands conflict, meaning that one of them writes a key that the other reads or writes. The
    /// execution order matters only for conflicting commands.
    #[must_use]
    pub fn conflicts(&self, other: &Self) -> bool {
        let keys_overlap = self.key().zip(other.key()).is_none_or(|(key, other_key)| key == other_key);
        keys_overlap && (self.writes() || other.writes())
    }

    /// The key that is accessed, or `None` if the command may read all keys.
    #[must_use]
    pub const fn key(&self) -> Option<&K> {
        match self {
            Self::Writes(key) | Self::Reads(key) => Some(key),
            Self::ReadsAll => None,
        }
    }

    /// Whether the command may modify its key.
    #[must_use]
    pub const fn writes(&self) -> bool {
        matches!(self, Self::Writes(_))
    }
}

/// The value that the nodes agree on for a command ID, using one instance of Paxos.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Content<C> {
    /// A no-op, which recovery proposes when it is certain that the command was not committed.
    Noop,
    /// The command and its dependencies.
    Command(C, Deps),
}

impl<C> Content<C> {
    /// The command, unless this is a no-op.
    #[must_use]
    pub const fn command(&self) -> Option<&C> {
        if let Self::Command(command, _) = self { Some(command) } else { None }
    }
}

/// A dependency set, stored as the highest command ID of each owner.
///
/// Each entry also *covers* all earlier commands of the same owner. This keeps a command's dependencies small, however
/// many conflicting commands came before it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Deps(Vec<CommandId>);

impl Deps {
    /// Returns the highest command number of `owner` in the set, or 0 if there is none.
    #[must_use]
    pub fn of(&self, owner: NodeId) -> u64 {
        self.iter().find(|id| id.owner == owner).map_or(0, |id| id.number)
    }

    /// Whether the set contains `id`, either as an entry or because it has a later command of the same owner.
    #[must_use]
    pub fn covers(&self, id: CommandId) -> bool {
        id.number <= self.of(id.owner)
    }

    /// Iterates over the highest command of each owner, in order of owner.
    pub fn iter(&self) -> impl Iterator<Item = CommandId> {
        self.0.iter().copied()
    }

    /// Adds a command, which implicitly adds all earlier commands of its owner.
    pub fn add(&mut self, id: CommandId) {
        // The entries are sorted by owner, with at most one for each.
        match self.0.binary_search_by_key(&id.owner, |highest| highest.owner) {
            Ok(position) => self.0[position] = self.0[position].max(id),
            Err(position) => self.0.insert(position, id),
        }
    }

    /// Adds all the commands in `other`.
    pub fn merge(&mut self, other: &Self) {
        for id in other.iter() {
            self.add(id);
        }
    }

    /// Returns the first command of `owner` that is not in the set.
    pub(crate) fn next_id(&self, owner: NodeId) -> CommandId {
        CommandId { owner, number: self.of(owner).saturating_add(1) }
    }

    /// Adds consecutive commands of `owner` for as long as `should_add` returns true.
    pub(crate) fn extend_while(&mut self, owner: NodeId, mut should_add: impl FnMut(CommandId) -> bool) {
        while should_add(self.next_id(owner)) {
            self.add(self.next_id(owner));
        }
    }

    /// Iterates over the commands of `owner` that `other` covers and this set doesn't.
    pub(crate) fn gap_to(&self, other: &Self, owner: NodeId) -> impl Iterator<Item = CommandId> + use<> {
        (self.next_id(owner).number..=other.of(owner)).map(move |number| CommandId { owner, number })
    }
}

impl FromIterator<CommandId> for Deps {
    fn from_iter<I: IntoIterator<Item = CommandId>>(ids: I) -> Self {
        let mut deps = Self::default();
        for id in ids {
            deps.add(id);
        }
        deps
    }
}
