//! The rule for selecting a value that is safe to propose in a new ballot. This is the rule that Fast Paxos adds to
//! Basic Paxos.
//!
//! In the *fast* ballot, any node may propose, so the acceptors can vote for different values. All other ballots are
//! *classic*: they have one proposer and one value. "The paper" is Lamport's *Fast Paxos* (2006).

use alloc::collections::BTreeMap;

use paxos_messages::{Ballot, Vote};
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quorums::Quorums;

/// The replies that a proposer collects before it proposes a value. It tracks which acceptors have replied, and their
/// votes in the highest reported ballot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Reports<V> {
    /// The acceptors that have replied (Q in the paper).
    heard: NodeSet,
    /// The highest ballot in which a vote was reported (k in the paper).
    highest: Option<Ballot>,
    /// The values that received votes in the highest ballot (V in the paper), each with its voters. Only the fast
    /// ballot can have more than one value.
    voters: BTreeMap<V, NodeSet>,
}

impl<V: Value> Reports<V> {
    /// Creates an empty collection of replies.
    #[must_use]
    pub const fn new() -> Self {
        Self { heard: NodeSet::EMPTY, highest: None, voters: BTreeMap::new() }
    }

    /// The acceptors that have replied.
    #[must_use]
    pub const fn heard(&self) -> NodeSet {
        self.heard
    }

    /// Whether there is a collision, meaning that the highest reported ballot has votes for different values.
    #[must_use]
    pub fn differ(&self) -> bool {
        self.voters.len() > 1
    }

    /// Adds the reply of acceptor `from`. `last_vote` is its highest vote, or `None` if it hasn't voted. Only the first
    /// reply from each acceptor counts.
    pub fn add(&mut self, from: NodeId, last_vote: Option<Vote<V>>) {
        if !self.heard.insert(from) {
            return; // the network can deliver a message twice
        }

        let Some(Vote { ballot, value }) = last_vote else { return };
        if Some(ballot) < self.highest {
            return; // only the highest ballot matters
        }

        if Some(ballot) > self.highest {
            self.highest = Some(ballot);
            self.voters.clear();
        }
        self.voters.entry(value).or_default().insert(from);
    }

    // ANCHOR: safe
    /// Returns the value that must be proposed once a quorum of acceptors has replied. Returns `None` if none of them
    /// has voted, in which case any value may be proposed.
    ///
    /// This is Figure 2 of the paper. A value may have been chosen in the fast ballot if its voters, together with *all
    /// acceptors that haven't replied*, form a fast quorum. With N acceptors, a fast quorum size of F and |Q| replies,
    /// such a value has at least |Q| + F - N votes. |Q| counts all replies, even if fewer would have been enough.
    /// There is at most one such value, because any two fast quorums and Q share an acceptor, and that acceptor has
    /// only one vote (§3.1). If there is no such value, any of the reported values is safe.
    #[must_use]
    pub fn safe(&self, quorums: &Quorums) -> Option<&V> {
        let silent = quorums.members().difference(self.heard);
        let may_be_chosen = |voters: NodeSet| quorums.is_fast(voters.union(silent));
        let possibly_chosen = self.voters.iter().find(|(_, voters)| may_be_chosen(**voters));
        // A classic ballot has only one value. In the fast ballot, any value is safe if none could have been chosen.
        possibly_chosen.or_else(|| self.voters.first_key_value()).map(|(value, _)| value)
    }
    // ANCHOR_END: safe
}

impl<V: Value> Default for Reports<V> {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests;
