//! What never changes in a node: its ID, its cluster and its rules.

use std::{
    fmt,
    hash::{Hash, Hasher},
};

use paxos_process::{NodeId, NodeSet};
use paxos_sim::Header;

/// The ID of a node, and all nodes of its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Site {
    pub(crate) id: NodeId,
    pub(crate) members: NodeSet,
    pub(crate) options: Rule<Options>,
}

/// What Paxos allows, but only the run of a case needs. `paxos-basic` does not have these options.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Options {
    /// `option round2 256`: the first rounds of each proposer, in order. It skips the numbers between them.
    pub(crate) rounds: &'static [u64],
    /// `option broadcast 1`: an acceptor sends its vote to all nodes.
    pub(crate) broadcasts: bool,
    /// `option again 1`: an acceptor also calls its rules for a message of the ballot in which it has voted.
    pub(crate) asks_again: bool,
}

impl Options {
    pub(crate) const NONE: Self = Self { rounds: &[], broadcasts: false, asks_again: false };

    #[cfg(feature = "page")]
    pub(crate) fn of(header: &Header) -> Self {
        let rounds = (1..=header.options.len()).map_while(|number| header.options.get(&format!("round{number}")));
        Self {
            rounds: rounds.copied().collect::<Vec<_>>().leak(),
            broadcasts: header.options.contains_key("broadcast"),
            asks_again: header.options.contains_key("again"),
        }
    }

    pub(crate) fn write(self, header: &mut Header) {
        header.options.extend((1..).zip(self.rounds).map(|(number, round)| (format!("round{number}"), *round)));
        header.options.extend(self.broadcasts.then(|| ("broadcast".to_owned(), 1)));
        header.options.extend(self.asks_again.then(|| ("again".to_owned(), 1)));
    }

    /// The same commands for proposers that skip no rounds.
    pub(crate) fn without_skips(self, commands: &str) -> String {
        let rename = |text: String, (number, round)| text.replace(&format!(" b{round}."), &format!(" b{number}."));
        (1..).zip(self.rounds).fold(commands.to_owned(), rename)
    }
}

/// A rule of a node. All nodes of a cluster have the same rules, so two states never differ in them.
#[derive(Clone, Copy)]
pub(crate) struct Rule<F>(pub(crate) F);

impl<F> PartialEq for Rule<F> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<F> Eq for Rule<F> {}

impl<F> Hash for Rule<F> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl<F> fmt::Debug for Rule<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("rule")
    }
}
