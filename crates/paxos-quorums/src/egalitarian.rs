//! The quorums of Egalitarian Paxos, a leaderless protocol in which each node proposes its own commands.

use crate::{NodeSet, Quorums};

/// The quorums of Egalitarian Paxos: majorities, and fast quorums that are smaller than those of Fast Paxos (2 of 3, 3
/// of 5, 5 of 7).
///
/// In Fast Paxos, several values compete in the fast ballot. In Egalitarian Paxos, the only value in that ballot is the
/// one from the command's owner (the node that proposed it), and a recovering node can ask whether that value is safe.
/// With `n` nodes, of which a majority may leave out `f` and a fast quorum may leave out `e`, the protocol requires
/// `2e + f - 1 <= n` (Ryabinin, Gotsman and Sutra, OPODIS 2025).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Egalitarian(NodeSet);

impl Egalitarian {
    /// Creates the quorums for the members of `quorums`, whose own quorum sizes are ignored.
    #[must_use]
    pub const fn of(quorums: &Quorums) -> Self {
        Self(quorums.members())
    }

    /// The members: all nodes of the cluster.
    #[must_use]
    pub const fn members(self) -> NodeSet {
        self.0
    }

    /// The size of a majority, `n - f`.
    #[must_use]
    pub const fn majority(self) -> u8 {
        self.0.len() as u8 / 2 + 1
    }

    /// The number of nodes that a fast quorum may leave out, `e`. It never exceeds `f`.
    #[must_use]
    pub const fn fast_fault_tolerance(self) -> u8 {
        let max_failures = self.0.len() as u8 - self.majority();
        // The largest `e` that satisfies `2e + f - 1 <= n`.
        let largest_safe = self.majority().div_ceil(2);
        if max_failures < largest_safe { max_failures } else { largest_safe }
    }

    /// Whether `nodes` are a majority. Nodes that are not members do not count.
    #[must_use]
    pub const fn is_majority(self, nodes: NodeSet) -> bool {
        nodes.intersection(self.0).len() >= self.majority() as usize
    }

    /// Whether `nodes` are a fast quorum. Nodes that are not members do not count.
    #[must_use]
    pub const fn is_fast(self, nodes: NodeSet) -> bool {
        self.0.difference(nodes).len() <= self.fast_fault_tolerance() as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_quorums_are_as_small_as_the_paper_allows() {
        // `n`, `f` and `e` have the same meaning as in the documentation of `Egalitarian`.
        for n in 1..20 {
            let quorums = Egalitarian::of(&Quorums::majority(NodeSet::first(n)).unwrap());
            let f = n - quorums.majority();
            let e = quorums.fast_fault_tolerance();
            let is_allowed = |e: u8| e <= f && 2 * e + f <= n + 1;

            assert!(is_allowed(e) && !is_allowed(e + 1), "{n} nodes");
            assert!(quorums.is_fast(NodeSet::first(n - e)) && !quorums.is_fast(NodeSet::first(n - e - 1)));
        }
    }
}
