//! Quorum systems for Paxos: which sets of acceptors can elect a proposer or choose a value.
//!
//! The safety of Paxos rests on *quorum intersection*: every *phase-1 quorum* shares at least one acceptor with every
//! *phase-2 quorum*. A proposer collects promises from a phase-1 quorum, so if a phase-2 quorum has already chosen a
//! value, at least one of those promises reports it.
//!
//! Majorities have this property, but so do other families of quorums. In particular, two quorums of the same phase
//! don't have to intersect (Howard, Malkhi and Spiegelman, *Flexible Paxos: Quorum intersection revisited*, OPODIS
//! 2016, §3).
//!
//! Create a [`Quorums`] value with one of its constructors, which return an error if any phase-1 quorum is disjoint
//! from any phase-2 quorum. Fast Paxos requires *three* quorums to share a node: see [`Quorums::fast`].
//!
//! This crate is the only dependency you need. Enable the `serde` feature if your driver (the code that runs the
//! protocol) serialises messages and records, as `paxos-node` does.
//!
//! ```toml
//! [dependencies]
//! paxos-quorums = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! use paxos_quorums::{NodeSet, QuorumError, Quorums};
//!
//! // Two out of four nodes are not a majority, because two halves can be disjoint.
//! let four = Quorums::majority(NodeSet::first(4))?;
//! assert!(!four.is_phase2(NodeSet::first(2)));
//! assert!(four.is_phase2(NodeSet::first(3)));
//!
//! // Flexible quorums: two votes choose a value, but an election needs three promises.
//! let flexible = Quorums::flexible(NodeSet::first(4), 3, 2)?;
//! assert!(flexible.is_phase2(NodeSet::first(2)));
//!
//! // Here an election and a decision could use disjoint sets, so the constructor fails with a counterexample.
//! let wrong = Quorums::flexible(NodeSet::first(4), 2, 2).unwrap_err();
//! assert!(wrong.to_string().starts_with("{n1,n2} could elect a proposer and {n3,n4} could choose a value"));
//! # Ok::<(), QuorumError>(())
//! ```
//!
//! This crate doesn't count messages, track which node voted for what, or perform membership changes. Callers pass in
//! *sets of distinct nodes*, and nodes that are not members never count towards a quorum.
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
pub use rule::{ParseRuleError, Rule};
pub use weights::Weights;

/// The acceptors of a cluster and the sets of them that form quorums. Every phase-1 quorum intersects every phase-2
/// quorum.
///
/// With the `serde` feature, this type can be serialised. It cannot be deserialised, because that would bypass the
/// constructors' check that the quorums intersect.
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
    /// The members, in ascending order, are arranged in rows of `columns` nodes. A full row is a phase-1 quorum, and a
    /// full column is a phase-2 quorum.
    Grid { columns: u8 },
    /// Members with a total weight of at least `phase1` are a phase-1 quorum, and members with at least `phase2` are a
    /// phase-2 quorum.
    Weighted { weights: Weights, phase1: u8, phase2: u8 },
    /// Any `classic` members are a quorum in both phases, and any `fast` members can choose a value in a fast ballot.
    Fast { classic: u8, fast: u8 },
}

impl Quorums {
    /// Majority quorums: both phases require more than half of `members`. For n members that is ⌊n/2⌋ + 1, whether n is
    /// odd or even.
    ///
    /// # Errors
    ///
    /// [`QuorumError::NoMembers`] if `members` is empty.
    pub fn majority(members: NodeSet) -> Result<Self, QuorumError> {
        let majority_size = (members.len() / 2 + 1) as u8;
        Self::flexible(members, majority_size, majority_size)
    }

    // ANCHOR: flexible
    /// Any `phase1` members can elect a proposer, and any `phase2` members can choose a value (Flexible Paxos, §4.2).
    ///
    /// # Errors
    ///
    /// - [`QuorumError::Disjoint`] if `phase1 + phase2` doesn't exceed the number of members, because a phase-1 quorum
    ///   and a phase-2 quorum could then be disjoint.
    /// - [`QuorumError::SizeOutOfRange`] if `phase1` or `phase2` is 0 or exceeds the number of members.
    /// - [`QuorumError::NoMembers`] if `members` is empty.
    pub fn flexible(members: NodeSet, phase1: u8, phase2: u8) -> Result<Self, QuorumError> {
        let count = members.len() as u8;
        if count == 0 {
            return Err(QuorumError::NoMembers);
        }
        if phase1 == 0 || phase2 == 0 || phase1 > count || phase2 > count {
            return Err(QuorumError::SizeOutOfRange { phase1, phase2, total: count });
        }

        if phase1 + phase2 <= count {
            let electors = wrapping_range(members, 0, phase1);
            let voters = wrapping_range(members, phase1, phase2);
            return Err(QuorumError::Disjoint { phase1: electors, phase2: voters, total: count });
        }
        Ok(Self { members, family: Family::Counts { phase1, phase2 } })
    }
    // ANCHOR_END: flexible

    /// Arranges the members in ascending order, row by row, in a grid with `columns` columns. A full row can elect a
    /// proposer, and a full column can choose a value (Flexible Paxos, §4.3). A row and a column always share a node.
    ///
    /// # Errors
    ///
    /// - [`QuorumError::RaggedGrid`] if the members do not fill all rows, or if `columns` is 0.
    /// - [`QuorumError::NoMembers`] if `members` is empty.
    pub const fn grid(members: NodeSet, columns: u8) -> Result<Self, QuorumError> {
        let member_count = members.len() as u8;
        if member_count == 0 {
            return Err(QuorumError::NoMembers);
        }
        if columns == 0 || !member_count.is_multiple_of(columns) {
            return Err(QuorumError::RaggedGrid { columns, members: member_count });
        }
        Ok(Self { members, family: Family::Grid { columns } })
    }

    /// Weighted quorums: a set of members can elect a proposer if its total weight is at least `phase1`, and can choose
    /// a value if its total weight is at least `phase2`.
    ///
    /// # Errors
    ///
    /// - [`QuorumError::Disjoint`] if a set that can elect a proposer is disjoint from a set that can choose a value.
    ///   The check considers the actual sets, so `phase1 + phase2` doesn't have to exceed the total weight.
    /// - [`QuorumError::Weights`] unless there is exactly one weight for each member.
    /// - [`QuorumError::SizeOutOfRange`] if `phase1` or `phase2` is 0 or exceeds the total weight.
    /// - [`QuorumError::NoMembers`] if `members` is empty.
    pub fn weighted(members: NodeSet, weights: Weights, phase1: u8, phase2: u8) -> Result<Self, QuorumError> {
        if members.is_empty() {
            return Err(QuorumError::NoMembers);
        }
        if weights.iter().count() != members.len() {
            return Err(QuorumError::Weights);
        }

        let total = weights.total_weight(members, members);
        if phase1 == 0 || phase2 == 0 || phase1 > total || phase2 > total {
            return Err(QuorumError::SizeOutOfRange { phase1, phase2, total });
        }

        if let Some((phase1, phase2)) = weights.find_disjoint_quorums(members, phase1, phase2) {
            return Err(QuorumError::Disjoint { phase1, phase2, total });
        }
        Ok(Self { members, family: Family::Weighted { weights, phase1, phase2 } })
    }

    /// Majorities for classic ballots, and the smallest possible quorums for fast ballots: 3 of 3, 4 of 5, or 6 of 7.
    ///
    /// # Errors
    ///
    /// [`QuorumError::NoMembers`] if `members` is empty.
    pub fn fast(members: NodeSet) -> Result<Self, QuorumError> {
        let member_count = members.len() as u8;
        let classic = member_count / 2 + 1;
        // The smallest size for which `classic + 2 * fast > 2 * member_count`: see `fast_with_sizes`.
        let fast = (2 * member_count - classic) / 2 + 1;
        Self::fast_with_sizes(members, classic, fast)
    }

    /// Quorums for Fast Paxos with explicit sizes. Any `classic` members are a quorum in both phases, and any `fast`
    /// members can choose a value in a fast ballot. In a fast ballot, each acceptor votes for the first value that it
    /// receives.
    ///
    /// If several values receive votes in a fast ballot, none of them may get enough, which is called a *collision*. A
    /// proposer then queries a classic quorum and must work out from the replies which value a fast quorum might have
    /// chosen. If two fast quorums had no common node inside that classic quorum, two values would look equally
    /// plausible. Any classic quorum and any *two* fast quorums must therefore share a node (*Fast Paxos*, Lamport
    /// 2006, §3.1), which holds if `classic + 2 * fast` is more than twice the number of members.
    ///
    /// # Errors
    ///
    /// [`QuorumError::FastQuorumTooSmall`] if some classic quorum and two fast quorums have no node in common. The
    /// other errors are the same as for [`flexible`](Self::flexible).
    pub fn fast_with_sizes(members: NodeSet, classic: u8, fast: u8) -> Result<Self, QuorumError> {
        // Any two classic quorums must intersect.
        Self::flexible(members, classic, classic)?;
        let member_count = members.len() as u8;
        if fast > member_count {
            return Err(QuorumError::SizeOutOfRange { phase1: classic, phase2: fast, total: member_count });
        }

        if classic + 2 * fast <= 2 * member_count {
            // Build a counterexample by placing the three sets one after another around a circle of the members.
            // Together they go round at most twice, so no node is in all three.
            let fast_sets = [wrapping_range(members, classic, fast), wrapping_range(members, classic + fast, fast)];
            return Err(QuorumError::FastQuorumTooSmall {
                classic: wrapping_range(members, 0, classic),
                fast: fast_sets,
                members: member_count,
            });
        }
        Ok(Self { members, family: Family::Fast { classic, fast } })
    }

    /// The members: all acceptors of the cluster.
    #[must_use]
    pub const fn members(&self) -> NodeSet {
        self.members
    }

    /// Whether the promises of `nodes` are enough to elect a proposer. Nodes that are not members do not count.
    #[must_use]
    pub fn is_phase1(&self, nodes: NodeSet) -> bool {
        match self.family {
            Family::Counts { phase1, .. } => self.count_members(nodes) >= phase1,
            Family::Fast { classic, .. } => self.count_members(nodes) >= classic,
            Family::Grid { columns } => self.rows(columns).any(|row| row.is_subset(nodes)),
            Family::Weighted { weights, phase1, .. } => weights.total_weight(self.members, nodes) >= phase1,
        }
    }

    /// Whether the votes of `nodes` are enough to choose a value. Nodes that are not members do not count.
    #[must_use]
    pub fn is_phase2(&self, nodes: NodeSet) -> bool {
        match self.family {
            Family::Counts { phase2, .. } => self.count_members(nodes) >= phase2,
            Family::Fast { classic, .. } => self.count_members(nodes) >= classic,
            // Some column must have a node of `nodes` in every row.
            Family::Grid { columns } => (0..columns).any(|column| {
                self.rows(columns).all(|row| row.iter().nth(column.into()).is_some_and(|node| nodes.contains(node)))
            }),
            Family::Weighted { weights, phase2, .. } => weights.total_weight(self.members, nodes) >= phase2,
        }
    }

    /// Whether the votes of `nodes` are enough to choose a value in a fast ballot. Always false for quorums without
    /// fast ballots.
    #[must_use]
    pub const fn is_fast(&self, nodes: NodeSet) -> bool {
        match self.family {
            Family::Counts { .. } | Family::Grid { .. } | Family::Weighted { .. } => false,
            Family::Fast { fast, .. } => self.count_members(nodes) >= fast,
        }
    }

    /// The [`Rule`] with the shortest text form that creates these quorums.
    #[must_use]
    pub fn rule(&self) -> Rule {
        let explicit_rule = match self.family {
            Family::Counts { phase1, phase2 } => Rule::Flexible(phase1, phase2),
            Family::Grid { columns } => Rule::Grid(columns),
            Family::Weighted { weights, phase1, phase2 } => Rule::Weighted(phase1, phase2, weights),
            Family::Fast { classic, fast } => Rule::FastOf(classic, fast),
        };
        // Prefer a rule without parameters if it creates the same quorums.
        [Rule::Majority, Rule::Fast]
            .into_iter()
            .find(|shorthand| shorthand.of(self.members) == Ok(*self))
            .unwrap_or(explicit_rule)
    }

    /// The number of `nodes` that are members.
    const fn count_members(&self, nodes: NodeSet) -> u8 {
        nodes.intersection(self.members).len() as u8
    }

    /// The rows of a grid with `columns` columns.
    fn rows(&self, columns: u8) -> impl Iterator<Item = NodeSet> + use<> {
        let members = self.members;
        let row_count = members.len() / usize::from(columns);
        (0..row_count).map(move |row| members.iter().skip(row * usize::from(columns)).take(columns.into()).collect())
    }
}

/// Returns `count` consecutive members starting at position `start`, wrapping around after the last one.
fn wrapping_range(members: NodeSet, start: u8, count: u8) -> NodeSet {
    members.iter().cycle().skip(start.into()).take(count.into()).collect()
}

/// Displayed as `2 of 3`, `phase 1: 3, phase 2: 2 of 4`, `grid of 2 columns of 6`, `3 of 5, fast 4`, or with weights as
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
