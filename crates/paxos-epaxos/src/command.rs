//! Commands, their conflicts and their dependencies.

mod keys;

use alloc::vec::Vec;

use paxos_messages::CommandId;
use paxos_process::{NodeId, Value};

pub use keys::{Cell, Highest, Keys, Numbers};

/// A command of the application. All functions must give the same result on every node.
pub trait Command: Value {
    /// The name of a part of the state.
    type Key: Value;
    /// The state of one key.
    type State: Value + Default;
    /// The result of a command.
    type Answer: Value;

    /// The keys that the command needs. They decide which commands conflict.
    fn access(&self) -> Access<Self::Key>;

    /// Executes a command that [writes](Access::Writes), on the state of its key.
    fn write(&self, state: &mut Self::State) -> Self::Answer;

    /// Executes a command that reads. It may look only at the keys that [`access`](Self::access) names.
    fn read(&self, keys: &Keys<Self>) -> Self::Answer;

    /// About the size of the command in bytes. It limits the size of messages, and the memory for old commands.
    fn bytes(&self) -> usize;

    /// About the size of a key and its state in bytes.
    fn bytes_of(key: &Self::Key, state: &Self::State) -> usize;

    /// Two numbers of your choice, such as the number and the size of the values. [`Keys::totals`] has their sums. They
    /// must be 0 for the default state.
    fn counts_of(_key: &Self::Key, _state: &Self::State) -> [u64; 2] {
        [0; 2]
    }
}

/// What a command does with which keys.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Access<K> {
    /// It can change this key.
    Writes(K),
    /// It reads this key.
    Reads(K),
    /// It can read all keys, for example a range of them.
    ReadsAll,
}

impl<K: PartialEq> Access<K> {
    /// Whether the order of two commands matters: one of them writes a key that the other one reads or writes.
    #[must_use]
    pub fn conflicts(&self, other: &Self) -> bool {
        let is_shared = self.key().zip(other.key()).is_none_or(|(one, other)| one == other);
        is_shared && (self.writes() || other.writes())
    }

    /// The key, or `None` for all keys.
    #[must_use]
    pub const fn key(&self) -> Option<&K> {
        match self {
            Self::Writes(key) | Self::Reads(key) => Some(key),
            Self::ReadsAll => None,
        }
    }

    /// Whether the command can change its key.
    #[must_use]
    pub const fn writes(&self) -> bool {
        matches!(self, Self::Writes(_))
    }
}

/// The value of one instance of Paxos.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Content<C> {
    /// Nothing. A recovery proposes it if it is certain that the command was not committed.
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

/// A set of commands, as the highest one of each owner. Each also *covers* all earlier commands of its owner. So the
/// dependencies of a command are small, however many conflicting commands came before it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Deps(Vec<CommandId>);

impl Deps {
    /// The highest number of this owner, or 0.
    #[must_use]
    pub fn of(&self, owner: NodeId) -> u64 {
        self.iter().find(|id| id.owner == owner).map_or(0, |id| id.number)
    }

    /// Whether the set contains this command.
    #[must_use]
    pub fn covers(&self, id: CommandId) -> bool {
        id.number <= self.of(id.owner)
    }

    /// The highest command of each owner, in the order of the owners.
    pub fn iter(&self) -> impl Iterator<Item = CommandId> {
        self.0.iter().copied()
    }

    /// Adds a command, and all earlier ones of its owner.
    pub fn add(&mut self, id: CommandId) {
        match self.0.binary_search_by_key(&id.owner, |highest| highest.owner) {
            Ok(position) => self.0[position] = self.0[position].max(id),
            Err(position) => self.0.insert(position, id),
        }
    }

    /// Adds all commands of another set.
    pub fn merge(&mut self, other: &Self) {
        other.iter().for_each(|id| self.add(id));
    }

    /// The first command of this owner that is not in the set.
    pub(crate) fn next(&self, owner: NodeId) -> CommandId {
        CommandId { owner, number: self.of(owner).saturating_add(1) }
    }

    /// Adds the next commands of this owner, as long as `belongs` returns true.
    pub(crate) fn advance(&mut self, owner: NodeId, mut belongs: impl FnMut(CommandId) -> bool) {
        while belongs(self.next(owner)) {
            self.add(self.next(owner));
        }
    }

    /// The commands of this owner that are not in this set, but in `larger`.
    pub(crate) fn until(&self, larger: &Self, owner: NodeId) -> impl Iterator<Item = CommandId> + use<> {
        (self.next(owner).number..=larger.of(owner)).map(move |number| CommandId { owner, number })
    }
}

impl FromIterator<CommandId> for Deps {
    fn from_iter<I: IntoIterator<Item = CommandId>>(ids: I) -> Self {
        let mut deps = Self::default();
        ids.into_iter().for_each(|id| deps.add(id));
        deps
    }
}
