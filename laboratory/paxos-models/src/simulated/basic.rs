//! A simulated cluster that chooses a single value using Basic Paxos or Fast Paxos, which have the same requests,
//! records and timers. At random intervals, a random node is asked to propose a value or to learn the chosen one.

use std::{hash::Hash, time::Duration};

use paxos_messages::{Fact, Observed, single::Request};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{
    Happening, World,
    timed::{Limits, Load},
};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::{Cluster, random_node};

/// A cluster that chooses a single value.
pub type Basic<F> = Cluster<F, BasicLoad>;

/// Creates a Basic Paxos cluster of `nodes` nodes, using `make` to create each one.
///
/// # Panics
///
/// Panics if `nodes` is 0 or greater than 63.
pub fn basic<P, F: Fn(NodeId, Quorums) -> P>(nodes: u8, make: F) -> Basic<F> {
    let quorums = Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes");
    let limits = Limits { faults: Duration::from_secs(2), healing: Duration::from_secs(10), choices: 2_000 };
    Cluster { limits, ..Cluster::new(quorums, make, BasicLoad::new) }
}

/// Like [`basic`], but with the quorums that Fast Paxos needs for its fast ballot.
///
/// # Panics
///
/// Panics if `nodes` is 0 or greater than 63.
pub fn fast<P, F: Fn(NodeId, Quorums) -> P>(nodes: u8, make: F) -> Basic<F> {
    basic(nodes, make).with(Quorums::fast(NodeSet::first(nodes)).expect("a cluster has nodes"))
}

/// The workload for a [`Basic`] cluster. The cluster has recovered once every running node has reported the chosen
/// value.
#[derive(Clone, Debug)]
pub struct BasicLoad {
    rng: ChaCha8Rng,
    members: NodeSet,
    /// How often the simulator has polled this workload, which makes each value proposed during the faults unique.
    poll_count: u32,
    faults_ended: bool,
    /// The nodes that have reported the chosen value since the faults ended.
    learned_nodes: NodeSet,
}

impl BasicLoad {
    const fn new(rng: ChaCha8Rng, members: NodeSet) -> Self {
        Self { rng, members, poll_count: 0, faults_ended: false, learned_nodes: NodeSet::EMPTY }
    }
}

impl<P: Observed<Request = Request<String>> + Clone + Hash> Load<P> for BasicLoad {
    /// Makes one random request or, once the faults have ended, a proposal at each node that hasn't learned the value.
    fn ask(&mut self, now: Duration, _: &World<P>, requests: &mut Vec<(NodeId, P::Request)>) -> Option<Duration> {
        self.poll_count += 1;
        if self.faults_ended {
            // A node loses its request when it crashes, so the proposals are repeated.
            let remaining_nodes = self.members.iter().filter(|id| !self.learned_nodes.contains(*id));
            requests.extend(remaining_nodes.map(|id| (id, Request::Propose(format!("late{id}")))));
            return Some(now + Duration::from_secs(1));
        }

        let node = random_node(self.members, &mut self.rng);
        let is_proposal = self.rng.random_bool(0.8);
        let request = if is_proposal { Request::Propose(format!("v{}", self.poll_count)) } else { Request::Learn };
        requests.push((node, request));

        Some(now + Duration::from_millis(self.rng.random_range(1..=400)))
    }

    fn see(&mut self, _: Duration, happening: &Happening<'_, P>) {
        if self.faults_ended
            && let Happening::Fact(id, Fact::Learned { .. }) = happening
        {
            self.learned_nodes.insert(*id);
        }
    }

    fn on_faults_end(&mut self, _: Duration) {
        self.faults_ended = true;
    }

    fn has_recovered(&self, nodes: NodeSet, _: &World<P>) -> bool {
        nodes.is_subset(self.learned_nodes)
    }
}
