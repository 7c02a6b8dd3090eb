//! The properties of the protocol that a cluster runs, and the text that the page uses to describe it.

use paxos_messages::Ballot;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{Quorums, Rule};
use paxos_sim::Invariant;

/// Describes the protocol that a cluster runs.
#[derive(Clone, Copy, Debug)]
pub struct Kind {
    /// The protocol's name. Some of the page's explanations are specific to one protocol, such as `basic`.
    pub name: &'static str,
    /// A short description of the protocol.
    pub about: &'static str,
    /// What the protocol decides.
    pub decides: Decides,
    /// Whether the nodes run a key-value store on top of this protocol.
    pub is_store: bool,
    /// A description of the deliberately broken rule, if there is one.
    pub broken_rule: Option<&'static str>,
    /// The value that the page suggests for each node to propose. The values differ, so that a student can see whose
    /// value was chosen.
    pub values: [&'static str; MAX_NODES],
}

/// What a protocol decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decides {
    /// A single value.
    Value,
    /// A value for each slot of a log.
    Log {
        /// Whether the log has a leader.
        has_leader: bool,
    },
    /// Updates to registers, as in CASPaxos.
    Registers,
    /// The dependencies between commands, as in Egalitarian Paxos.
    Graph,
}

impl Kind {
    /// Whether the protocol decides more than one value. The board treats each decision as a slot, even if it is a
    /// register update.
    pub(crate) fn has_slots(&self) -> bool {
        self.decides != Decides::Value
    }

    /// Whether the protocol keeps an actual log. This is narrower than [`has_slots`](Self::has_slots).
    pub(crate) const fn keeps_log(&self) -> bool {
        matches!(self.decides, Decides::Log { .. })
    }

    pub(crate) fn has_leader(&self) -> bool {
        self.decides == Decides::Log { has_leader: true }
    }

    /// Returns the value that the page suggests for `node` to propose.
    pub(crate) fn suggested_value(&self, node: NodeId) -> &'static str {
        // Node IDs start at 1, and the values repeat after `MAX_NODES` nodes.
        let NodeId(id) = node;
        self.values[(usize::from(id) + MAX_NODES - 1) % MAX_NODES]
    }

    pub(crate) fn description(&self) -> String {
        let store_note = if self.is_store { ", with a key-value store on top" } else { "" };
        format!("{}{store_note}", self.about)
    }

    /// Returns the hint that the page shows before the first command.
    pub(crate) fn opening_hint(&self) -> String {
        let goal = match self.name {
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
        format!("{goal} You decide what happens, step by step.")
    }

    /// Whether the page must use Raft's words. Raft has terms, and neither ballots nor promises.
    pub(crate) fn is_raft(&self) -> bool {
        self.name == "raft"
    }

    /// Returns the protocol's word for a ballot.
    pub(crate) fn ballot_noun(&self) -> &'static str {
        if self.is_raft() { "term" } else { "ballot" }
    }

    /// Formats `ballot` as it appears in the protocol's messages. A Raft term is represented as a ballot without a
    /// node.
    pub(crate) fn format_ballot(&self, ballot: Ballot) -> String {
        if self.is_raft() { format!("t{}", ballot.round) } else { ballot.to_string() }
    }

    /// Returns the invariants that apply to this protocol. Two apply only to logs, and two only to dependency graphs.
    /// `Validity` doesn't apply to a store that batches commands, because no client proposed the batch itself.
    pub(crate) fn applicable_invariants(&self) -> Vec<Invariant> {
        let has_batches = self.is_store && self.broken_rule.is_none() && self.decides != Decides::Registers;
        let applies = |invariant: &Invariant| match invariant {
            Invariant::LogsArePrefixes | Invariant::FreshReads => self.keeps_log(),
            Invariant::Visibility => self.decides == Decides::Graph,
            Invariant::SameOrder => self.decides == Decides::Graph && !self.is_store,
            Invariant::Validity => !has_batches,
            _ => true,
        };
        Invariant::ALL.into_iter().filter(applies).collect()
    }
}

/// Describes how many nodes form a quorum, as a sentence without a full stop.
pub(crate) fn describe_quorum_sizes(quorums: &Quorums) -> String {
    let members = quorums.members();
    if matches!(quorums.rule(), Rule::Grid(_) | Rule::Weighted(..)) {
        return format!("{} nodes, with these quorums: {quorums}", members.len());
    }

    // The remaining rules depend only on the number of nodes, so it is enough to try the first `count` members.
    let min_size = |is_quorum: &dyn Fn(NodeSet) -> bool| {
        (1..=members.len()).find(|count| is_quorum(members.iter().take(*count).collect()))
    };
    let sizes = [min_size(&|nodes| quorums.is_phase1(nodes)), min_size(&|nodes| quorums.is_phase2(nodes))];
    let [phase1_size, phase2_size] = sizes.map(|count| count.expect("all members together should form a quorum"));

    let fast_size = min_size(&|nodes| quorums.is_fast(nodes)).filter(|size| *size != phase2_size);
    let fast_note = fast_size.map_or_else(String::new, |size| format!(", but the fast ballot b0.0 requires {size}"));

    if phase1_size == phase2_size {
        format!("Any {phase2_size} of {} nodes form a quorum{fast_note}", members.len())
    } else {
        format!(
            "Any {phase1_size} of {} nodes can elect a proposer, and any {phase2_size} can choose a value",
            members.len()
        )
    }
}

/// The maximum number of nodes that the page can show.
pub const MAX_NODES: usize = 7;
