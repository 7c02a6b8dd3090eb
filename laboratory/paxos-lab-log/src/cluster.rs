//! The cluster's configuration: its nodes, its initial voters and the window α for membership changes.

use paxos_process::NodeSet;
use paxos_run::Header;
use paxos_small::quorums::Rule;

use crate::Command;

/// The name of this log in scripts.
pub const PROTOCOL: &str = "lab";

/// A cluster's configuration. Every node receives every message, but only replies from a slot's voters count.
///
/// For example, with `nodes 5`, `option members 3` and `option window 2`, the first three nodes vote and α is 2. The
/// invariant checkers can track one membership [change](Self::change), which makes the last three nodes the voters.
/// They would count a second change only after a `Settle` command from `paxos-members`, and never a change back to the
/// earlier voters.
///
/// The command `voters n1 n2` can select any voters, any number of times. The checkers aren't told about votes in later
/// slots, so a script with this command must use `option acceptors` instead of `option members`. Replaying such a
/// script doesn't check that learned values are chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Cluster {
    /// All nodes, whether or not they vote.
    pub nodes: NodeSet,
    /// The initial voters.
    pub first: NodeSet,
    /// Lamport's α: a membership change chosen in slot i takes effect at slot i + α. If this is `None`, the voters
    /// never change and the nodes don't call the lab 12 rules.
    pub alpha: Option<u64>,
}

impl Cluster {
    /// Reads the configuration from a script's header.
    ///
    /// # Errors
    ///
    /// Fails if the header has a setting that this log doesn't support.
    pub fn of<I>(header: &Header<I>) -> Result<Self, String> {
        if header.quorums.rule() != Rule::Majority {
            return Err("`protocol lab` only supports majority quorums. Remove the `quorums` line".to_owned());
        }
        let is_supported = |name: &str| ["members", "acceptors", "window"].contains(&name);
        if let Some(name) = header.options.keys().find(|name| !is_supported(name)) {
            return Err(format!(
                "unknown option `{name}`: `protocol lab` only supports `members`, `acceptors` and `window`"
            ));
        }

        let nodes = header.quorums.members();
        let option = |name: &str| header.options.get(name).copied();
        let voter_count = option("members").or(option("acceptors"));
        let window = option("window");
        let node_count = nodes.len() as u64;

        if voter_count.is_some_and(|count| !(1..=node_count).contains(&count)) {
            return Err(format!("invalid number of initial voters: expected 1 to {node_count}"));
        }
        if window == Some(0) {
            return Err("invalid value for option `window`: expected at least 1".to_owned());
        }

        let initial_voters = nodes.iter().take(voter_count.unwrap_or(node_count) as usize).collect();
        // Setting the number of voters enables membership changes, with a default α of 1.
        let alpha = window.or(voter_count.map(|_| 1));
        Ok(Self { nodes, first: initial_voters, alpha })
    }

    /// Returns the only membership change that the checkers can track, or `None` if the voters are fixed.
    #[must_use]
    pub fn change(&self) -> Option<Command> {
        let new_voters = self.nodes.iter().skip(self.nodes.len() - self.first.len()).collect();
        Some(Command::Members { voters: new_voters, window: self.alpha? })
    }
}
