//! Defines a register's contents, the changes that can be applied to it, and the change history that checkers use.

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

/// A register's contents: its value of type `S`, plus the metadata that keeps a change from being applied twice. `H` is
/// the type of its history.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Register<S, H = ()> {
    /// The value, or `None` if it has been deleted or was never set.
    pub value: Option<S>,
    /// For each proposer, the ballot of its latest change that the value includes. A proposer makes only one change to
    /// a register at a time, so it can tell from this ballot whether an unacknowledged earlier attempt succeeded.
    pub changed: BTreeMap<NodeId, Ballot>,
    /// The highest ballot in which this register may have been removed before its first change. Changes from lower
    /// ballots may be missing from `changed`. `None` if no register had been removed.
    pub since: Option<Ballot>,
    /// The history of changes that led to the value, for use by checkers: see [`Lineage`].
    pub lineage: H,
}

impl<S: Value, H: Value + Default> Register<S, H> {
    /// Creates an empty register. `since` is the highest ballot in which it may previously have been removed.
    #[must_use]
    pub fn empty(since: Option<Ballot>) -> Self {
        Self { value: None, changed: BTreeMap::new(), since, lineage: H::default() }
    }

    /// Applies `change`, which `proposer` proposes in `ballot`, and returns the resulting register. A change that
    /// leaves the value as it was isn't recorded, because it is safe to apply again.
    #[must_use]
    pub fn after<C: Change<State = S>>(mut self, change: &C, proposer: NodeId, ballot: Ballot) -> Self
    where
        H: Lineage<C>,
    {
        let new_value = change.apply(self.value.as_ref());
        if new_value != self.value {
            self.value = new_value;
            self.changed.insert(proposer, ballot);
            self.lineage.add(change);
        }
        self
    }
}

/// The history of changes that produced a register's value.
///
/// Applications don't need a history and use `()`. Checkers use `Vec<C>`, because it takes the complete history to
/// verify the CASPaxos guarantee that every later value descends from every earlier one.
pub trait Lineage<C>: Value + Default {
    /// Appends a change to the history.
    fn add(&mut self, change: &C);
}

/// A [`Lineage`] whose changes a checker can read.
pub trait Listed<C>: Lineage<C> {
    /// Returns the number of old changes that have been dropped from the history, and the changes that remain.
    fn listed(&self) -> (u64, &[C]);
}

/// Keeps no history.
impl<C> Lineage<C> for () {
    fn add(&mut self, _: &C) {}
}

/// Keeps the complete history.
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

/// A [`Lineage`] that keeps only a register's last twelve changes, which makes it suitable for runs of any length. With
/// `Vec<C>`, each change costs as much as all the earlier ones together.
///
/// The shorter history weakens the checks slightly. A checker detects a value that doesn't descend from a chosen one
/// only while the change in which they diverge is still listed. It can therefore miss a divergence that is followed by
/// twelve changes that were never chosen. For a register with up to twelve changes, the checks are the same as with
/// `Vec<C>`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Recent<C> {
    /// The number of older changes that have been dropped.
    earlier: u64,
    /// The most recent changes, oldest first.
    last: Vec<C>,
}

impl<C> Default for Recent<C> {
    fn default() -> Self {
        Self { earlier: 0, last: Vec::new() }
    }
}

impl<C: Value> Lineage<C> for Recent<C> {
    fn add(&mut self, change: &C) {
        if self.last.len() == MAX_RECENT_CHANGES {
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

/// The number of changes that [`Recent`] keeps.
const MAX_RECENT_CHANGES: usize = 12;
