//! Builds sequential runs, in which each ballot finishes before the next one starts, and writes their scripts.
//!
//! Sequential runs can produce every set of votes that any run can. An acceptor takes part in ballots only in ascending
//! order, and a proposer uses only the promises for its own ballot. The steps of any run can therefore be sorted by
//! ballot without changing a vote. Faults add nothing new:
//!
//! - A lost or refused message is equivalent to one that is never delivered, and a duplicate doesn't add a vote.
//! - A crash doesn't lose any promise or vote that has been sent.
//! - A retry is just another ballot, and a ballot without votes doesn't affect any report.
//!
//! This leaves only two choices per ballot: which majority's promises arrive first, and which acceptors vote.

use paxos_messages::{Ballot, Vote};
use paxos_process::NodeSet;

use crate::{
    random::ProblemRng,
    roles::{CastVote, Cluster, Promise, Protocol, Value, nth_ballot},
};

/// A sequential run, up to its latest ballot.
#[derive(Clone)]
pub(crate) struct Run {
    pub(crate) cluster: Cluster,
    /// A script with which `paxos run` can replay this run.
    pub(crate) script: String,
    /// The latest ballot.
    pub(crate) ballot: Ballot,
    /// The promises that the latest ballot's proposer used.
    pub(crate) promises: Vec<Promise>,
    /// The value that the latest ballot proposes in each slot.
    pub(crate) proposed: Vec<Value>,
}

impl Run {
    pub(crate) fn new(protocol: Protocol, node_count: u8) -> Self {
        let protocol_name = if protocol == Protocol::Basic { "basic" } else { "small" };
        let script = format!("protocol {protocol_name}\nnodes {node_count}\ndisk at-once\n");
        let cluster = Cluster::new(protocol, node_count);
        Self { cluster, script, ballot: nth_ballot(0), promises: Vec::new(), proposed: Vec::new() }
    }

    /// Generates a run with five nodes and four ballots. Each `Accept` arrives with a probability of
    /// `delivery_percent`%.
    pub(crate) fn random(rng: &mut ProblemRng, protocol: Protocol, slot_count: usize, delivery_percent: usize) -> Self {
        let mut run = Self::new(protocol, 5);
        for client_values in rng.client_values(slot_count) {
            run = run.with_next_ballot(rng.pick(&run.cluster.majorities()), &client_values);
            for slot in 0..slot_count {
                run.vote(slot, rng.subset(run.cluster.nodes, delivery_percent));
            }
        }
        run
    }

    /// Returns a copy of this run, extended by phase 1 of the next ballot with `quorum`. `client_values` holds the
    /// value that a client requests for each slot.
    pub(crate) fn with_next_ballot(&self, quorum: NodeSet, client_values: &[Value]) -> Self {
        let ballot = nth_ballot(self.ballot.node.0 + 1);
        let is_log = self.cluster.protocol == Protocol::Log;
        let promise_from = |node| (node, self.cluster.report(node, ballot).expect("no ballot is higher"));
        let promises: Vec<_> = quorum.iter().map(promise_from).collect();
        let (proposed, recovered_slot_count) = self.cluster.proposals(ballot, &promises, client_values);

        let proposer = ballot.node;
        let request = if is_log { "campaign".to_owned() } else { format!("propose {}", client_values[0]) };
        let mut script = format!("{}\n# Ballot {ballot}\nrequest {proposer} {request}\n", self.script);
        for node in quorum {
            script +=
                &format!("deliver {proposer} {node} Prepare {ballot}\ndeliver {node} {proposer} Promise {ballot}\n");
        }
        if is_log {
            for command in client_values.iter().skip(recovered_slot_count) {
                script += &format!("request {proposer} propose {command}\n");
            }
        }

        Self { cluster: self.cluster.clone(), script, ballot, promises, proposed }
    }

    /// Delivers the latest ballot's `Accept` for `slot` to `voters`, which all vote for it.
    pub(crate) fn vote(&mut self, slot: usize, voters: NodeSet) {
        let ballot = self.ballot;
        let value = self.proposed[slot];
        let slot_argument = if self.cluster.protocol == Protocol::Log { format!(" s{slot}") } else { String::new() };
        for node in voters {
            self.cluster.votes.push(CastVote { slot, vote: Vote { ballot, value }, node });
            self.script += &format!("deliver {} {node} Accept {ballot}{slot_argument} {value}\n", ballot.node);
        }
    }

    /// Returns the acceptors whose promises the latest ballot used.
    pub(crate) fn quorum(&self) -> NodeSet {
        self.promises.iter().map(|(node, _)| *node).collect()
    }

    /// Returns the reported vote that determined the latest ballot's value in `slot`, if there is one.
    pub(crate) fn highest_vote(&self, slot: usize) -> Option<&Vote<Value>> {
        highest_reported_vote(&self.promises, slot, self.proposed[slot])
    }
}

/// Returns the highest vote that `promises` report in `slot`. The answer sheet gives this vote as the reason for
/// `proposed`, so this function asserts that their values match.
pub(crate) fn highest_reported_vote(promises: &[Promise], slot: usize, proposed: Value) -> Option<&Vote<Value>> {
    let highest = promises.iter().filter_map(|(_, report)| report.get(&slot)).max_by_key(|vote| vote.ballot);
    assert!(highest.is_none_or(|vote| vote.value == proposed), "{highest:?} is not the reason for {proposed}");
    highest
}
