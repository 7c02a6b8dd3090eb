//! What the nodes of a cluster run, and how the page describes it.

use paxos_messages::Ballot;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{Quorums, Rule};
use paxos_sim::Invariant;

/// What the nodes of a cluster run.
#[derive(Clone, Copy, Debug)]
pub struct Kind {
    /// The name of the protocol. The page gives reasons for what the nodes of `basic` do.
    pub name: &'static str,
    /// A short description of the protocol.
    pub about: &'static str,
    /// What the protocol decides.
    pub decides: Decides,
    /// Whether the nodes are a key-value store on this protocol.
    pub is_store: bool,
    /// The rule that is wrong here, if there is one.
    pub broken_rule: Option<&'static str>,
    /// The value that the page suggests for each node. They differ, so that a student sees whose value is chosen.
    pub values: [&'static str; MOST_NODES],
}

/// What a protocol decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decides {
    /// One value.
    Value,
    /// A value for each slot of a log.
    Log {
        /// Whether one node leads the others.
        has_leader: bool,
    },
    /// Changes of registers.
    Registers,
    /// The dependencies of commands.
    Graph,
}

impl Kind {
    /// Whether the protocol decides more than one value. Each change of a register counts as a slot of a log.
    pub(crate) fn is_log(&self) -> bool {
        self.decides != Decides::Value
    }

    /// Whether the protocol keeps a log, and not registers.
    pub(crate) const fn keeps_log(&self) -> bool {
        matches!(self.decides, Decides::Log { .. })
    }

    pub(crate) fn has_leader(&self) -> bool {
        self.decides == Decides::Log { has_leader: true }
    }

    /// The value that the page suggests for a node.
    pub(crate) fn value(&self, node: NodeId) -> &'static str {
        self.values[(usize::from(node.0) + MOST_NODES - 1) % MOST_NODES]
    }

    pub(crate) fn about(&self) -> String {
        format!("{}{}", self.about, if self.is_store { ", with a key-value store on top" } else { "" })
    }

    pub(crate) fn task(&self) -> String {
        let agree = match self.name {
            "basic" if !self.is_store => {
                "The nodes must agree on one value, even though messages can be lost and nodes can crash. To get a \
                 value chosen, a node collects promises and then votes."
            }
            "epaxos" => {
                "The nodes must agree on each command's dependencies, the conflicting commands that may be executed \
                 before it. A node executes a command once its dependencies are also committed."
            }
            _ => "The nodes must agree, even though messages can be lost and nodes can crash.",
        };
        format!("{agree} You decide what happens, step by step.")
    }

    /// A ballot as the messages of the protocol show it. The terms of Raft are ballots that name no node.
    pub(crate) fn ballot(&self, ballot: Ballot) -> String {
        if self.name == "raft" { format!("t{}", ballot.round) } else { ballot.to_string() }
    }

    /// The invariants that can fail. Two of them apply only to logs, and two only to dependencies. A store can choose a
    /// batch of several commands, which no client has proposed.
    pub(crate) fn judged(&self) -> Vec<Invariant> {
        let has_batches = self.is_store && self.broken_rule.is_none() && self.decides != Decides::Registers;
        let concerns = |invariant: &Invariant| match invariant {
            Invariant::LogsArePrefixes | Invariant::FreshReads => self.keeps_log(),
            Invariant::Visibility => self.decides == Decides::Graph,
            Invariant::SameOrder => self.decides == Decides::Graph && !self.is_store,
            Invariant::Validity => !has_batches,
            _ => true,
        };
        Invariant::ALL.into_iter().filter(concerns).collect()
    }
}

/// How many nodes are a quorum, as a sentence without its full stop.
pub(crate) fn sizes(quorums: &Quorums) -> String {
    let members = quorums.members();
    if matches!(quorums.rule(), Rule::Grid(_) | Rule::Weighted(..)) {
        return format!("{} nodes, with these quorums: {quorums}", members.len());
    }
    let least = |is_enough: &dyn Fn(NodeSet) -> bool| {
        (1..=members.len()).find(|count| is_enough(members.iter().take(*count).collect()))
    };
    let sizes = [least(&|nodes| quorums.is_phase1(nodes)), least(&|nodes| quorums.is_phase2(nodes))];
    let [elect, choose] = sizes.map(|count| count.expect("all members together should form a quorum"));
    let fast = least(&|nodes| quorums.is_fast(nodes)).filter(|fast| *fast != choose);
    let fast = fast.map_or_else(String::new, |fast| format!(", but the fast ballot b0.0 requires {fast}"));
    if elect == choose {
        format!("Any {choose} of {} nodes form a quorum{fast}", members.len())
    } else {
        format!("Any {elect} of {} nodes can elect a proposer, and any {choose} can choose a value", members.len())
    }
}

/// The maximum number of nodes that the page shows.
pub const MOST_NODES: usize = 7;
