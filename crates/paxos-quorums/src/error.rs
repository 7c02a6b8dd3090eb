//! The error type for invalid quorums. If quorums fail to intersect, the error includes a counterexample.

use core::fmt;

use crate::NodeSet;

/// The reason why a constructor of [`Quorums`](crate::Quorums) has rejected its arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuorumError {
    /// There are no acceptors.
    NoMembers,
    /// A phase-1 quorum and a phase-2 quorum are disjoint, so two values could be chosen.
    Disjoint {
        /// A set that could elect a proposer.
        phase1: NodeSet,
        /// A set that could choose a value.
        phase2: NodeSet,
        /// The number of members, or the sum of their weights.
        total: u8,
    },
    /// The fast quorums are too small: a classic quorum and two fast quorums have no node in common. If the votes in a
    /// fast ballot were split between two values, a proposer would be unable to tell which one was chosen.
    FastQuorumTooSmall {
        /// A set that could elect a proposer.
        classic: NodeSet,
        /// Two sets that could each choose a value in a fast ballot.
        fast: [NodeSet; 2],
        /// The number of members.
        members: u8,
    },
    /// The size of a quorum is 0 or exceeds the number of members (or the sum of their weights).
    SizeOutOfRange {
        /// The size or weight of a phase-1 quorum.
        phase1: u8,
        /// The size or weight of a phase-2 quorum, or the size of a fast quorum.
        phase2: u8,
        /// The number of members, or the sum of their weights.
        total: u8,
    },
    /// The members do not fill all rows of a grid, or the grid has no columns.
    RaggedGrid {
        /// The number of columns.
        columns: u8,
        /// The number of members.
        members: u8,
    },
    /// The number of weights differs from the number of members, a weight is outside the range 1 to 15, or there are
    /// more than 16 weights.
    Weights,
}

impl fmt::Display for QuorumError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoMembers => f.write_str("a cluster needs at least one acceptor"),
            Self::Disjoint { phase1, phase2, total } => write!(
                f,
                "{phase1} could elect a proposer and {phase2} could choose a value, but they share no node, so two \
                 values could be chosen. Increase the phase-1 or phase-2 quorum until the two add up to more than \
                 {total}"
            ),
            Self::FastQuorumTooSmall { classic, fast: [first, second], members } => write!(
                f,
                "{first} and {second} could each choose a value in a fast ballot, and {classic} could elect a proposer, but \
                 no node is in all three sets, so the proposer could not tell which value was chosen. Increase the \
                 quorums until the classic quorum plus twice the fast quorum is more than {}",
                2 * members
            ),
            Self::SizeOutOfRange { phase1, phase2, total } => write!(
                f,
                "invalid quorum sizes {phase1} and {phase2}: each must be between 1 and {total}, the total number of \
                 votes in the cluster"
            ),
            Self::RaggedGrid { columns, members } => {
                write!(f, "a grid with {columns} columns needs a multiple of {columns} nodes, not {members}")
            }
            Self::Weights => f.write_str(
                "each member needs exactly one weight, as in weighted:2,2:1,1,1 for three members. Weights range from \
                 1 to 15, and there can be at most 16 members",
            ),
        }
    }
}

impl core::error::Error for QuorumError {}
