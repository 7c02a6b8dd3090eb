//! The parts of a node that never change: its ID, its cluster, its options and the wrapper that holds its rules.

use std::{
    fmt,
    hash::{Hash, Hasher},
};

use paxos_process::{NodeId, NodeSet};
use paxos_sim::Header;

/// The configuration that each of a node's roles is given.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct NodeConfig {
    pub(crate) id: NodeId,
    pub(crate) members: NodeSet,
    pub(crate) options: Constant<Options>,
}

/// Variations that Paxos allows, but that only the runs built in `scenario.rs` need. `paxos-basic` doesn't have these
/// options.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Options {
    /// The rounds that each proposer uses first, in order, skipping the numbers in between. In a script,
    /// `option round2 256` sets the second one.
    pub(crate) rounds: &'static [u64],
    /// Whether an acceptor sends its vote to all nodes (`option broadcast 1`).
    pub(crate) broadcasts_votes: bool,
    /// Whether an acceptor also calls its rules for a ballot in which it has already voted (`option again 1`).
    pub(crate) always_calls_rules: bool,
}

impl Options {
    pub(crate) const NONE: Self = Self { rounds: &[], broadcasts_votes: false, always_calls_rules: false };

    /// Reads the options from a script's header.
    #[cfg(feature = "page")]
    pub(crate) fn from_header(header: &Header) -> Self {
        let rounds = (1..=header.options.len()).map_while(|number| header.options.get(&format!("round{number}")));
        Self {
            rounds: rounds.copied().collect::<Vec<_>>().leak(),
            broadcasts_votes: header.options.contains_key("broadcast"),
            always_calls_rules: header.options.contains_key("again"),
        }
    }

    /// Adds the options to a script's header.
    pub(crate) fn write_to(self, header: &mut Header) {
        header.options.extend((1..).zip(self.rounds).map(|(number, round)| (format!("round{number}"), *round)));
        if self.broadcasts_votes {
            header.options.insert("broadcast".to_owned(), 1);
        }
        if self.always_calls_rules {
            header.options.insert("again".to_owned(), 1);
        }
    }

    /// Rewrites the ballots in `commands` for proposers that don't skip rounds: the nth entry of `rounds` becomes round
    /// n.
    pub(crate) fn renumber_rounds(self, commands: &str) -> String {
        let mut text = commands.to_owned();
        for (number, round) in (1..).zip(self.rounds) {
            text = text.replace(&format!(" b{round}."), &format!(" b{number}."));
        }
        text
    }
}

/// Wraps a value that is the same in every state of a cluster, such as a rule. Comparing and hashing states ignores it.
#[derive(Clone, Copy)]
pub(crate) struct Constant<T>(pub(crate) T);

impl<T> PartialEq for Constant<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Constant<T> {}

impl<T> Hash for Constant<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {
        let Self(_) = self;
    }
}

impl<T> fmt::Debug for Constant<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("rule")
    }
}
