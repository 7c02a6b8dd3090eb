//! The learner of the grader's node. It collects votes, and calls the rule from lab 4 to decide whether a value is
//! chosen.

use paxos_messages::single::Output;
use paxos_process::NodeId;

use crate::{
    answers,
    config::{Constant, NodeConfig},
    count::{self, Count},
    diagnostics::{check_outcome, fault_if_any, record_role_call},
    types::{Effects, Message, Vote},
};

/// A node's learner, which counts votes and learns the chosen value.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Learner {
    config: NodeConfig,
    count: Constant<Count>,
    /// The votes received, each with its sender. They are kept sorted, because the order of arrival doesn't matter.
    received_votes: Vec<(NodeId, Vote)>,
    learned: Option<char>,
}

impl Learner {
    pub(crate) const fn new(config: NodeConfig, count: Count) -> Self {
        Self { config, count: Constant(count), received_votes: Vec::new(), learned: None }
    }

    /// Returns the value that this node has learned, if any.
    #[must_use]
    pub const fn learned(&self) -> Option<char> {
        self.learned
    }

    /// Counts a vote. If a value is now chosen, learns it, announces it to all the other nodes, and returns true.
    pub fn vote(&mut self, from: NodeId, vote: Vote, out: &mut Effects) -> bool {
        record_role_call(|| format!("learner.vote({from}, {} in {})", vote.value, vote.ballot));
        if self.learned.is_some() {
            return false;
        }

        let position = self.received_votes.partition_point(|entry| *entry <= (from, vote.clone()));
        self.received_votes.insert(position, (from, vote));

        let node_count = self.config.members.len();
        let expected = || answers::count::count(&self.received_votes, node_count);
        let find_faults = |chosen: &Option<char>| {
            fault_if_any(count::find_fault(self.config.id, &self.received_votes, node_count, *chosen))
        };
        let chosen = check_outcome((self.count.0)(&self.received_votes, node_count), expected, find_faults);
        let Some(value) = chosen else { return false };

        let others = self.config.members.without(self.config.id);
        if !others.is_empty() {
            out.send(others, Message::Learn { value });
        }
        self.set_learned(value, out);
        true
    }

    /// Learns a value that another node has reported as chosen.
    pub fn learn(&mut self, value: char, out: &mut Effects) {
        record_role_call(|| format!("learner.learn({value})"));
        self.set_learned(value, out);
    }

    fn set_learned(&mut self, value: char, out: &mut Effects) {
        if self.learned.is_none() {
            self.received_votes.clear();
            self.learned = Some(value);
            out.emit(Output::Learned(value));
        }
    }
}
