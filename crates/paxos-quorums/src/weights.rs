//! The members' weights, and a search for two weighted quorums that are disjoint.

use core::fmt;

use crate::{NodeId, NodeSet, QuorumError};

/// The weight of each member, in ascending order of node ID. There can be up to 16 weights, each from 1 to 15.
///
/// Each weight is packed into four bits, because every state in a model checker holds several copies of the weights.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Weights(u64);

impl Weights {
    /// Packs the weights, one for each member in ascending order of node ID.
    ///
    /// # Errors
    ///
    /// [`QuorumError::Weights`] if a weight is outside the range 1 to 15, or if there are more than 16 weights.
    pub fn of(weights: impl IntoIterator<Item = u8>) -> Result<Self, QuorumError> {
        let mut packed = 0;
        for (index, weight) in weights.into_iter().enumerate() {
            if index == MAX_MEMBERS || weight == 0 || weight > MAX_WEIGHT {
                return Err(QuorumError::Weights);
            }
            packed |= u64::from(weight) << (BITS_PER_WEIGHT * index);
        }
        Ok(Self(packed))
    }

    /// The weights, in ascending order of node ID.
    pub(crate) fn iter(self) -> impl Iterator<Item = u8> {
        // No weight is 0, so the first empty group of bits ends the list.
        (0..MAX_MEMBERS)
            .map(move |index| (self.0 >> (BITS_PER_WEIGHT * index)) as u8 & MAX_WEIGHT)
            .take_while(|weight| *weight > 0)
    }

    /// The total weight of the nodes that are in both `members` and `nodes`.
    pub(crate) fn total_weight(self, members: NodeSet, nodes: NodeSet) -> u8 {
        self.with_members(members).filter(|(node, _)| nodes.contains(*node)).map(|(_, weight)| weight).sum()
    }

    /// Pairs each member with its weight.
    fn with_members(self, members: NodeSet) -> impl Iterator<Item = (NodeId, u8)> {
        members.iter().zip(self.iter())
    }

    // ANCHOR: apart
    /// Searches for two disjoint sets of `members`, one weighing at least `phase1` and the other at least `phase2`.
    ///
    /// No such sets exist if `phase1 + phase2` exceeds the total weight, but an equal or lower sum can be safe too.
    /// Suppose that three members each have weight 2 and both phases require 3. Every quorum then has at least two
    /// members, so any two quorums intersect. To get such cases right, this function tries every weight that a set can
    /// have.
    pub(crate) fn find_disjoint_quorums(self, members: NodeSet, phase1: u8, phase2: u8) -> Option<(NodeSet, NodeSet)> {
        let total = usize::from(self.total_weight(members, members));

        // For each total weight, the first set of members found with that weight.
        let mut sets = [None; MAX_MEMBERS * MAX_WEIGHT as usize + 1];
        sets[0] = Some(NodeSet::EMPTY);
        for (node, weight) in self.with_members(members) {
            for sum in (weight.into()..=total).rev() {
                sets[sum] = sets[sum].or(sets[sum - usize::from(weight)].map(|set: NodeSet| set.with(node)));
            }
        }

        let max_phase1_weight = total.checked_sub(phase2.into())?;
        let phase1_set = (phase1.into()..=max_phase1_weight).find_map(|sum| sets[sum])?;
        Some((phase1_set, members.difference(phase1_set)))
    }
    // ANCHOR_END: apart
}

/// Displayed as `2,1,1`.
impl fmt::Display for Weights {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, weight) in self.iter().enumerate() {
            write!(f, "{}{weight}", if index == 0 { "" } else { "," })?;
        }
        Ok(())
    }
}

impl fmt::Debug for Weights {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(feature = "serde")]
impl serde::Serialize for Weights {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// The number of weights that fit in a `u64`.
const MAX_MEMBERS: usize = 16;
const BITS_PER_WEIGHT: usize = 4;
/// The largest weight, which is also the mask for one packed weight.
const MAX_WEIGHT: u8 = 15;
