//! Ballots, votes and log slots.

use core::fmt;

use paxos_process::NodeId;

// ANCHOR: ballot
/// A proposal number. Ballots are totally ordered, each belongs to one proposer, and none is ever used twice, even
/// after a restart.
///
/// Lamport requires different proposers to choose their numbers from disjoint sets (*Paxos Made Simple*, §2.5). We
/// achieve this by making the proposer's ID part of the number, where it breaks ties between ballots with the same
/// round. A ballot is displayed as `b3.1`, meaning round 3 of node 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Ballot {
    /// The round. A proposer that hasn't seen any other ballot starts with round 1.
    pub round: u64,
    /// The only proposer that may use this ballot.
    pub node: NodeId,
}
// ANCHOR_END: ballot

impl Ballot {
    /// The fast ballot of Fast Paxos, which is lower than all other ballots and doesn't belong to any proposer. Every
    /// acceptor takes part in it from the start and votes for the first value it receives in this ballot. Several
    /// values can therefore receive votes, and a value needs more votes to be chosen than in other ballots. Only Fast
    /// Paxos casts votes in this ballot.
    pub const FAST: Self = Self { round: 0, node: NodeId(0) };

    /// The lowest ballot of `node` that is higher than `seen`, or its ballot in round 1 if `seen` is `None`. A proposer
    /// calls this function for each new ballot.
    ///
    /// Returns `None` if there is no higher round. A cluster never runs out of rounds in practice, so this happens only
    /// if a node has sent an invalid ballot.
    #[must_use]
    pub fn above(seen: Option<Self>, node: NodeId) -> Option<Self> {
        // Within a round, the higher node ID wins, so only such a node can stay in the same round.
        let round =
            seen.map_or(Some(1), |seen| if node > seen.node { Some(seen.round) } else { seen.round.checked_add(1) });
        round.map(|round| Self { round, node })
    }
}

impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "b{}.{}", self.round, self.node.0)
    }
}

/// An acceptor's vote: the value it accepted and the ballot in which it did so.
///
/// The ballot is as important as the value, because phase 1 compares votes by their ballots. If an acceptor forgot the
/// ballot, or reported the ballot of its promise instead, a chosen value could be replaced.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Vote<V> {
    /// The ballot in which the vote was cast.
    pub ballot: Ballot,
    /// The accepted value.
    pub value: V,
}

/// The position of a decision in a log, counting from 0. Basic Paxos makes only one decision, in [`Slot::ONLY`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Slot(pub u64);

impl Slot {
    /// The only slot of a single-decree protocol.
    pub const ONLY: Self = Self(0);

    /// The position just past the last slot of the longest possible log. No value is ever learned in this slot.
    pub const END: Self = Self(u64::MAX);

    /// The next slot.
    ///
    /// # Panics
    ///
    /// Panics if this is [`END`](Self::END), which has no next slot.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.checked_add(1).expect("there is no slot after the end of a log"))
    }

    /// The slot `count` positions after this one, saturating at [`END`](Self::END).
    #[must_use]
    pub const fn after(self, count: usize) -> Self {
        Self(self.0.saturating_add(count as u64))
    }

    /// Iterates over this slot and all later ones, up to but excluding [`END`](Self::END).
    pub fn and_later(self) -> impl Iterator<Item = Self> {
        (self.0..Self::END.0).map(Self)
    }
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s{}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ballot(round: u64, node: u8) -> Ballot {
        Ballot { round, node: NodeId(node) }
    }

    #[test]
    fn above_returns_the_nodes_lowest_higher_ballot() {
        for round in 1..4 {
            for seen_node in 0..4 {
                for node in 0..4 {
                    let next_ballot = Ballot::above(Some(ballot(round, seen_node)), NodeId(node)).unwrap();
                    assert!(ballot(round, seen_node) < next_ballot && next_ballot.node == NodeId(node));
                    assert!(ballot(next_ballot.round - 1, node) <= ballot(round, seen_node), "there is a lower ballot");
                }
            }
        }

        assert_eq!(Ballot::above(None, NodeId(7)), Some(ballot(1, 7)));
    }

    #[test]
    fn there_is_no_ballot_after_the_last_round() {
        assert_eq!(Ballot::above(Some(ballot(u64::MAX, 1)), NodeId(1)), None);
        assert_eq!(Ballot::above(Some(ballot(u64::MAX, 1)), NodeId(2)), Some(ballot(u64::MAX, 2)));
    }
}
