//! The content of a register, and how it is changed.

use alloc::{collections::BTreeMap, vec::Vec};

use paxos_messages::Ballot;
use paxos_process::{NodeId, Value};

// ANCHOR: change
/// A change that a client requests. The paper calls it the *change function*, but here it is represented as data.
pub trait Change: Value {
    /// The type of the value in a register.
    type State: Value;

    /// Returns the new value, given the old one. `None` means that the register is empty.
    ///
    /// This may be called several times with different values for one request. Only one of the results takes effect.
    fn apply(&self, value: Option<&Self::State>) -> Option<Self::State>;
}
// ANCHOR_END: change

/// The content of a register: its value, and the information that prevents a change from being made twice.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Register<S, H = ()> {
    /// The value. `None` if it was deleted, or if there never was one.
    pub value: Option<S>,
    /// For each proposer, the ballot of its last change that is included in the value. A proposer makes only one change
    /// of a register at a time. So this ballot shows whether an earlier attempt without an answer has succeeded.
    pub changed: BTreeMap<NodeId, Ballot>,
    /// Before its first change, this register was empty, and may have been removed in a ballot up to this one. So
    /// changes from lower ballots can be missing in `changed`. `None` if no register was removed.
    pub since: Option<Ballot>,
    /// All changes that led to the value, for checkers: see [`Lineage`].
    pub lineage: H,
}

impl<S: Value, H: Value + Default> Register<S, H> {
    /// Creates an empty register. `since` is the ballot up to which it may have been removed before.
    #[must_use]
    pub fn empty(since: Option<Ballot>) -> Self {
        Self { value: None, changed: BTreeMap::new(), since, lineage: H::default() }
    }

    /// The register after `change`, which `node` has made in `ballot`. A change that does not change the value is not
    /// recorded, because it can safely be made again.
    #[must_use]
    pub fn after<C: Change<State = S>>(mut self, change: &C, node: NodeId, ballot: Ballot) -> Self
    where
        H: Lineage<C>,
    {
        let value = change.apply(self.value.as_ref());
        if value != self.value {
            self.value = value;
            self.changed.insert(node, ballot);
            self.lineage.add(change);
        }
        self
    }
}

/// The list of all changes that a register contains. Applications do not need it, and use `()`. Checkers use `Vec<C>`:
/// CASPaxos guarantees that every later value descends from every earlier one, and this can only be checked with the
/// complete list.
pub trait Lineage<C>: Value + Default {
    /// Adds a change.
    fn add(&mut self, change: &C);
}

/// A lineage that a checker can read.
pub trait Listed<C>: Lineage<C> {
    /// The number of changes that are no longer listed, and the changes after them.
    fn listed(&self) -> (u64, &[C]);
}

impl<C> Lineage<C> for () {
    fn add(&mut self, _: &C) {}
}

impl<C: Value> Lineage<C> for Vec<C> {
    fn add(&mut self, change: &C) {
        self.push(change.clone());
    }
}

impl<C: Value> Listed<C> for Vec<C> {
    fn listed(&self) -> (u64, &[C]) {
        (0, self)
    }
}

/// The last changes of a register, for runs of any length. With `Vec<C>`, each change costs as much as all changes
/// before it.
///
/// A checker finds a value that does not descend from a chosen one, as long as the change that makes the difference is
/// listed. It can miss one whose last twelve changes all come after this change and were never chosen. Until a register
/// has more changes, the checks are the same as with `Vec<C>`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Recent<C> {
    earlier: u64,
    last: Vec<C>,
}

impl<C> Default for Recent<C> {
    fn default() -> Self {
        Self { earlier: 0, last: Vec::new() }
    }
}

impl<C: Value> Lineage<C> for Recent<C> {
    fn add(&mut self, change: &C) {
        if self.last.len() == RECENT {
            self.last.remove(0);
            self.earlier += 1;
        }
        self.last.push(change.clone());
    }
}

impl<C: Value> Listed<C> for Recent<C> {
    fn listed(&self) -> (u64, &[C]) {
        (self.earlier, &self.last)
    }
}

/// The number of changes in [`Recent`].
const RECENT: usize = 12;
