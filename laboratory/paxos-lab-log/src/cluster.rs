//! The nodes of a cluster, and which of them vote.

use paxos_process::NodeSet;
use paxos_run::Header;
use paxos_small::quorums::Rule;

use crate::Command;

/// The name of this log in scripts.
pub const PROTOCOL: &str = "lab";

/// The nodes of a cluster. All of them get each message, but only the answers of a slot's voters count.
///
/// With `nodes 5`, `option members 3` and `option window 2`, the first three nodes vote, and α is 2. The checkers
/// follow one [change](Self::change), which makes the last three nodes the voters. They would count a second one only
/// after the command `Settle` of `paxos-members`, and never a change back.
///
/// The command `voters n1 n2` names any voters, any number of times. The checkers get no votes for the slots after it,
/// so its script needs `option acceptors` in place of `option members`. A replay then does not check that a learned
/// value is chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Cluster {
    /// All nodes.
    pub nodes: NodeSet,
    /// The voters of the first slot.
    pub first: NodeSet,
    /// Lamport's α. With `None`, the voters never change, and the nodes do not call the rules of lab 12.
    pub alpha: Option<u64>,
}

impl Cluster {
    /// The cluster of a script.
    ///
    /// # Errors
    ///
    /// If this log does not have one of the settings.
    pub fn of<I>(header: &Header<I>) -> Result<Self, String> {
        if header.quorums.rule() != Rule::Majority {
            return Err("`protocol lab` only supports majority quorums. Remove the `quorums` line".to_owned());
        }
        if let Some(name) =
            header.options.keys().find(|name| !["members", "acceptors", "window"].contains(&name.as_str()))
        {
            return Err(format!(
                "unknown option `{name}`: `protocol lab` only supports `members`, `acceptors` and `window`"
            ));
        }
        let nodes = header.quorums.members();
        let option = |name: &str| header.options.get(name).copied();
        let (members, window) = (option("members").or(option("acceptors")), option("window"));
        let all = nodes.len() as u64;
        if members.is_some_and(|members| !(1..=all).contains(&members)) {
            return Err(format!("invalid number of initial voters: expected 1 to {all}"));
        }
        if window == Some(0) {
            return Err("invalid value for option `window`: expected at least 1".to_owned());
        }
        let first = nodes.iter().take(members.unwrap_or(all) as usize).collect();
        Ok(Self { nodes, first, alpha: window.or(members.map(|_| 1)) })
    }

    /// The only change of voters that the checkers follow.
    #[must_use]
    pub fn change(&self) -> Option<Command> {
        let voters = self.nodes.iter().skip(self.nodes.len() - self.first.len()).collect();
        Some(Command::Members { voters, window: self.alpha? })
    }
}
