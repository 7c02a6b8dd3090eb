//! The members' weights, and a search for two weighted quorums that are disjoint.

use core::fmt;

use crate::{NodeId, NodeSet, QuorumError};

/// The weight of each member, in ascending order of node ID. There can be up to 16 weights, each from 1 to 15.
///
/// Each weight is packed into four bits, because every state in a model checker holds several copies of the weights.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Weights(u64);

impl Weights {
    /// Creates the weights, one for each member.
    ///
    /// # Errors
    ///
    /// [`QuorumError::Weights`] if a weight is outside the range 1 to 15, or if there are more than 16 weights.
    pub fn of(weights: impl IntoIterator<Item = u8>) -> Result<Self, QuorumError> {
        let mut packed = 0;
        for (nth, weight) in weights.into_iter().enumerate() {
            if nth == MOST || weight == 0 || HEAVIEST < weight {
                return Err(QuorumError::Weights);
            }
            packed |= u64::from(weight) << (BITS * nth);
        }
        Ok(Self(packed))
    }

    pub(crate) fn iter(self) -> impl Iterator<Item = u8> {
        (0..MOST).map(move |nth| (self.0 >> (BITS * nth)) as u8 & HEAVIEST).take_while(|weight| 0 < *weight)
    }

    /// The total weight of the nodes that are in both `members` and `nodes`.
    pub(crate) fn sum(self, members: NodeSet, nodes: NodeSet) -> u8 {
        self.each(members).filter(|(node, _)| nodes.contains(*node)).map(|(_, weight)| weight).sum()
    }

    fn each(self, members: NodeSet) -> impl Iterator<Item = (NodeId, u8)> {
        members.iter().zip(self.iter())
    }

    // ANCHOR: apart
    /// Searches for two disjoint sets of `members`, one weighing at least `phase1` and the other at least `phase2`.
    ///
    /// No such sets exist if `phase1 + phase2` exceeds the total weight, but an equal or lower sum can be safe too.
    /// Suppose that three members each have weight 2 and both phases require 3. Every quorum then has at least two
    /// members, so any two quorums intersect. To get such cases right, this function tries every weight that a set can
    /// have.
    pub(crate) fn apart(self, members: NodeSet, phase1: u8, phase2: u8) -> Option<(NodeSet, NodeSet)> {
        let total = usize::from(self.sum(members, members));
        // For each total weight, the first set of members found with that weight.
        let mut sets = [None; MOST * HEAVIEST as usize + 1];
        sets[0] = Some(NodeSet::EMPTY);
        for (node, weight) in self.each(members) {
            for sum in (weight.into()..=total).rev() {
                sets[sum] = sets[sum].or(sets[sum - usize::from(weight)].map(|set: NodeSet| set.with(node)));
            }
        }
        let rest = total.checked_sub(phase2.into())?;
        let one = (phase1.into()..=rest).find_map(|sum| sets[sum])?;
        Some((one, members.difference(one)))
    }
    // ANCHOR_END: apart
}

/// Displayed as `2,1,1`.
impl fmt::Display for Weights {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (nth, weight) in self.iter().enumerate() {
            write!(f, "{}{weight}", if nth == 0 { "" } else { "," })?;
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

const MOST: usize = 16;
const BITS: usize = 4;
const HEAVIEST: u8 = 15;
