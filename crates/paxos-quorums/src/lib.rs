//! Which sets of acceptors are a quorum.
//!
//! Paxos depends on one fact: every *phase-1 quorum* shares at least one acceptor with every *phase-2 quorum*. A
//! proposer asks a phase-1 quorum for promises. So if a phase-2 quorum has chosen a value, at least one of the promises
//! reports that value.
//!
//! Majorities have this property, and so do other families of quorums. Two quorums of the same phase need not share a
//! node (Howard, Malkhi and Spiegelman, *Flexible Paxos: Quorum intersection revisited*, OPODIS 2016, §3).
//!
//! Create a [`Quorums`] value with one of its constructors. They return an error if some phase-1 quorum and some
//! phase-2 quorum share no node. For Fast Paxos, *three* quorums must share a node: see [`Quorums::fast`].
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-quorums = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! use paxos_quorums::{NodeSet, QuorumError, Quorums};
//!
//! // Four nodes: two of them are not a majority, because two halves need not share a node.
//! let four = Quorums::majority(NodeSet::first(4))?;
//! assert!(!four.is_phase2(NodeSet::first(2)));
//! assert!(four.is_phase2(NodeSet::first(3)));
//!
//! // Flexible quorums: two votes choose a value, but an election needs three promises.
//! let flexible = Quorums::flexible(NodeSet::first(4), 3, 2)?;
//! assert!(flexible.is_phase2(NodeSet::first(2)));
//!
//! // Here, an election and a decision could use different nodes. The constructor returns an error with an example.
//! let wrong = Quorums::flexible(NodeSet::first(4), 2, 2).unwrap_err();
//! assert!(wrong.to_string().starts_with("{n1,n2} could elect a proposer and {n3,n4} could choose a value"));
//! # Ok::<(), QuorumError>(())
//! ```
//!
//! This crate does not count messages, does not know which node voted for what, and does not change the members.
//! Callers pass *sets of distinct nodes*. Nodes that are not members never count.
#![no_std]

mod egalitarian;
mod error;
mod joint;
mod rule;
mod weights;

use core::fmt;

pub use egalitarian::Egalitarian;
pub use error::QuorumError;
pub use joint::Joint;
pub use paxos_process::{NodeId, NodeSet};
pub use rule::{NoRule, Rule};
pub use weights::Weights;

/// The acceptors of a cluster, and which sets of them are quorums. Every phase-1 quorum shares a node with every
/// phase-2 quorum.
///
/// With the `serde` feature, the value can be serialized. It cannot be deserialized, because only the constructors
/// check that the quorums overlap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Quorums {
    members: NodeSet,
    family: Family,
}

/// Families of quorums whose intersection the constructors of [`Quorums`] have checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
enum Family {
    /// Any `phase1` members are a phase-1 quorum, and any `phase2` members are a phase-2 quorum.
    Counts { phase1: u8, phase2: u8 },
    /// The members, in ascending order, fill rows of `columns` nodes. A full row is a phase-1 quorum, and a full column
    /// is a phase-2 quorum.
    Grid { columns: u8 },
    /// Members with a total weight of at least `phase1` are a phase-1 quorum, and members with at least `phase2` are a
    /// phase-2 quorum.
    Weighted { weights: Weights, phase1: u8, phase2: u8 },
    /// Any `classic` members are a quorum in both phases, and any `fast` members can choose a value in a fast ballot.
    Fast { classic: u8, fast: u8 },
}

impl Quorums {
    // ANCHOR: majority
    /// More than half of `members`, in both phases. For n members this is ⌊n/2⌋ + 1, also if n is even.
    ///
    /// # Errors
    ///
    /// [`QuorumError::NoMembers`] if `members` is empty.
    pub fn majority(members: NodeSet) -> Result<Self, QuorumError> {
        let count = (members.len() / 2 + 1) as u8;
        Self::flexible(members, count, count)
    }
    // ANCHOR_END: majority

    // ANCHOR: flexible
    /// Any `phase1` members can elect a proposer, and any `phase2` members can choose a value (Flexible Paxos, §4.2).
    ///
    /// # Errors
    ///
    /// - [`QuorumError::MayMiss`] if `phase1 + phase2` is not more than the number of members. Then some phase-1 quorum
    ///   and some phase-2 quorum share no node.
    /// - [`QuorumError::OutOfReach`] if `phase1` or `phase2` is 0, or more than the number of members.
    /// - [`QuorumError::NoMembers`] if `members` is empty.
    pub fn flexible(members: NodeSet, phase1: u8, phase2: u8) -> Result<Self, QuorumError> {
        let count = members.len() as u8;
        if count == 0 {
            return Err(QuorumError::NoMembers);
        }
        if phase1 == 0 || phase2 == 0 || phase1 > count || phase2 > count {
            return Err(QuorumError::OutOfReach { phase1, phase2, total: count });
        }
        if phase1 + phase2 <= count {
            let (phase1, phase2) = (in_a_circle(members, 0, phase1), in_a_circle(members, phase1, phase2));
            return Err(QuorumError::MayMiss { phase1, phase2, total: count });
        }
        Ok(Self { members, family: Family::Counts { phase1, phase2 } })
    }
    // ANCHOR_END: flexible

    /// The members, in ascending order, fill the rows of a grid with `columns` columns. A full row can elect a
    /// proposer, and a full column can choose a value (Flexible Paxos, §4.3). A row and a column always share a node.
    ///
    /// # Errors
    ///
    /// - [`QuorumError::RaggedGrid`] if the members do not fill all rows, or if `columns` is 0.
    /// - [`QuorumError::NoMembers`] if `members` is empty.
    pub const fn grid(members: NodeSet, columns: u8) -> Result<Self, QuorumError> {
        let count = members.len() as u8;
        if count == 0 {
            return Err(QuorumError::NoMembers);
        }
        if columns == 0 || !count.is_multiple_of(columns) {
            return Err(QuorumError::RaggedGrid { columns, members: count });
        }
        Ok(Self { members, family: Family::Grid { columns } })
    }

    // ANCHOR: weighted
    /// Each member has a weight. Members with a total weight of at least `phase1` can elect a proposer, and members
    /// with at least `phase2` can choose a value.
    ///
    /// # Errors
    ///
    /// - [`QuorumError::MayMiss`] if a set that can elect and a set that can choose share no node. The exact sets are
    ///   checked, so `phase1 + phase2` need not be more than the total weight.
    /// - [`QuorumError::Weights`] unless there is one weight for each member.
    /// - [`QuorumError::OutOfReach`] if `phase1` or `phase2` is 0, or more than the total weight.
    /// - [`QuorumError::NoMembers`] if `members` is empty.
    pub fn weighted(members: NodeSet, weights: Weights, phase1: u8, phase2: u8) -> Result<Self, QuorumError> {
        if members.is_empty() {
            return Err(QuorumError::NoMembers);
        }
        if weights.iter().count() != members.len() {
            return Err(QuorumError::Weights);
        }
        let total = weights.sum(members, members);
        if phase1 == 0 || phase2 == 0 || phase1 > total || phase2 > total {
            return Err(QuorumError::OutOfReach { phase1, phase2, total });
        }
        if let Some((phase1, phase2)) = weights.apart(members, phase1, phase2) {
            return Err(QuorumError::MayMiss { phase1, phase2, total });
        }
        Ok(Self { members, family: Family::Weighted { weights, phase1, phase2 } })
    }
    // ANCHOR_END: weighted

    // ANCHOR: fast
    /// Majorities, and the smallest possible fast quorums: 3 of 3, 4 of 5, 6 of 7.
    ///
    /// # Errors
    ///
    /// [`QuorumError::NoMembers`] if `members` is empty.
    pub fn fast(members: NodeSet) -> Result<Self, QuorumError> {
        let count = members.len() as u8;
        let classic = count / 2 + 1;
        Self::fast_of(members, classic, (2 * count - classic) / 2 + 1)
    }

    /// Any `classic` members are a quorum in both phases, and any `fast` members can choose a value in a fast ballot.
    /// In a fast ballot, each acceptor votes for the first value that it receives.
    ///
    /// If several values get votes in a fast ballot, it is possible that none gets enough: this is a *collision*. Then
    /// a proposer asks a classic quorum. From the answers it must find out which value a fast quorum may have chosen.
    /// If two fast quorums shared no node inside this classic quorum, two values would look equally possible. So any
    /// classic quorum and any *two* fast quorums must share a node (*Fast Paxos*, Lamport 2006, §3.1). This is true if
    /// `classic + 2 * fast` is more than twice the number of members.
    ///
    /// # Errors
    ///
    /// [`QuorumError::TooFast`] if some classic quorum and two fast quorums share no node. The other errors are those
    /// of [`flexible`](Self::flexible).
    pub fn fast_of(members: NodeSet, classic: u8, fast: u8) -> Result<Self, QuorumError> {
        Self::flexible(members, classic, classic)?;
        let count = members.len() as u8;
        if fast > count {
            return Err(QuorumError::OutOfReach { phase1: classic, phase2: fast, total: count });
        }
        if classic + 2 * fast <= 2 * count {
            // The three sets follow each other in the circle of members. Together they go round at most twice, so no
            // node is in all three.
            let two = [in_a_circle(members, classic, fast), in_a_circle(members, classic + fast, fast)];
            return Err(QuorumError::TooFast { classic: in_a_circle(members, 0, classic), fast: two, members: count });
        }
        Ok(Self { members, family: Family::Fast { classic, fast } })
    }
    // ANCHOR_END: fast

    /// The members: all acceptors of the cluster.
    #[must_use]
    pub const fn members(&self) -> NodeSet {
        self.members
    }

    /// Whether the promises of `nodes` are enough to elect a proposer. Nodes that are not members do not count.
    #[must_use]
    pub fn is_phase1(&self, nodes: NodeSet) -> bool {
        match self.family {
            Family::Counts { phase1, .. } => self.count(nodes) >= phase1,
            Family::Fast { classic, .. } => self.count(nodes) >= classic,
            Family::Grid { columns } => self.rows(columns).any(|row| row.is_subset(nodes)),
            Family::Weighted { weights, phase1, .. } => phase1 <= weights.sum(self.members, nodes),
        }
    }

    /// Whether the votes of `nodes` are enough to choose a value. Nodes that are not members do not count.
    #[must_use]
    pub fn is_phase2(&self, nodes: NodeSet) -> bool {
        match self.family {
            Family::Counts { phase2, .. } => self.count(nodes) >= phase2,
            Family::Fast { classic, .. } => self.count(nodes) >= classic,
            Family::Grid { columns } => (0..columns).any(|column| {
                self.rows(columns).all(|row| row.iter().nth(column.into()).is_some_and(|node| nodes.contains(node)))
            }),
            Family::Weighted { weights, phase2, .. } => phase2 <= weights.sum(self.members, nodes),
        }
    }

    /// Whether the votes of `nodes` are enough to choose a value in a fast ballot. Always false for quorums without
    /// fast ballots.
    #[must_use]
    pub const fn is_fast(&self, nodes: NodeSet) -> bool {
        match self.family {
            Family::Counts { .. } | Family::Grid { .. } | Family::Weighted { .. } => false,
            Family::Fast { fast, .. } => self.count(nodes) >= fast,
        }
    }

    /// The shortest [`Rule`] that creates these quorums.
    #[must_use]
    pub fn rule(&self) -> Rule {
        let rule = match self.family {
            Family::Counts { phase1, phase2 } => Rule::Flexible(phase1, phase2),
            Family::Grid { columns } => Rule::Grid(columns),
            Family::Weighted { weights, phase1, phase2 } => Rule::Weighted(phase1, phase2, weights),
            Family::Fast { classic, fast } => Rule::FastOf(classic, fast),
        };
        [Rule::Majority, Rule::Fast].into_iter().find(|short| short.of(self.members) == Ok(*self)).unwrap_or(rule)
    }

    const fn count(&self, nodes: NodeSet) -> u8 {
        nodes.intersection(self.members).len() as u8
    }

    fn rows(&self, columns: u8) -> impl Iterator<Item = NodeSet> + use<> {
        let members = self.members;
        let rows = members.len() / usize::from(columns);
        (0..rows).map(move |row| members.iter().skip(row * usize::from(columns)).take(columns.into()).collect())
    }
}

/// `count` members, beginning with the one at position `from`. The first member follows the last.
fn in_a_circle(members: NodeSet, from: u8, count: u8) -> NodeSet {
    members.iter().cycle().skip(from.into()).take(count.into()).collect()
}

/// Shown as `2 of 3`, `phase 1: 3, phase 2: 2 of 4`, `grid of 2 columns of 6`, `3 of 5, fast 4`, or with weights as
/// `phase 1: 3, phase 2: 2 of weights 2,1,1`.
impl fmt::Display for Quorums {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let members = self.members.len();
        match self.family {
            Family::Counts { phase1, phase2 } if phase1 == phase2 => write!(f, "{phase1} of {members}"),
            Family::Counts { phase1, phase2 } => write!(f, "phase 1: {phase1}, phase 2: {phase2} of {members}"),
            Family::Grid { columns } => write!(f, "grid of {columns} columns of {members}"),
            Family::Weighted { weights, phase1, phase2 } => {
                write!(f, "phase 1: {phase1}, phase 2: {phase2} of weights {weights}")
            }
            Family::Fast { classic, fast } => write!(f, "{classic} of {members}, fast {fast}"),
        }
    }
}

#[cfg(test)]
mod tests;
