//! Selects a run's initial leader. Resolves the value of `leader=`, and ranks the nodes by how well they would lead.

use paxos_process::NodeId;

use crate::{Contender, Fault, Network, Reads, Region, Setting, Time, contenders};

/// The value of `leader=` that selects the first node in [`Setting::ranked_leaders`].
pub(crate) const BEST_LEADER: &str = "best";

/// How well a node would lead. A lower rank is better, and the fields are compared in order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LeaderRank {
    /// Whether a fault or a lossy link names the node.
    is_impaired: bool,
    network_delay: Time,
}

impl Setting {
    /// Resolves the value of `leader=` to a node number. The value is a node, the name of a location, or
    /// [`BEST_LEADER`].
    pub(crate) fn resolve_leader(&self, value: &str) -> Result<u8, String> {
        if value.eq_ignore_ascii_case(BEST_LEADER) {
            return Ok(self.best_leader(&contenders()[0]));
        }

        let named_region = self.network.find_region(value);
        let node_in_region =
            (1..).zip(&self.nodes).find(|(_, region)| Some(**region) == named_region).map(|(node, _)| node);
        let prefixed_number = value.strip_prefix(['n', 'N']).unwrap_or(value).parse().ok();
        if let Some(node) = value.parse().ok().or(node_in_region).or(prefixed_number) {
            return Ok(node);
        }

        let has_node = |(region, _): &(Region, _)| self.nodes.contains(region);
        let locations = self.network.regions.iter().enumerate().filter(has_node).map(|(_, name)| name.as_str());
        let locations = locations.collect::<Vec<_>>().join("; ");
        let cause = if named_region.is_some() { "there is no node in this location" } else { "unknown location" };
        Err(format!("{cause}: expected a node number, `{BEST_LEADER}` or one of {locations}"))
    }

    /// Returns the [highest-ranked](Self::ranked_leaders) node, considering only the faults that occur at time 0.
    pub(crate) fn best_leader(&self, contender: &Contender) -> u8 {
        let initial_faults: Vec<_> = self.faults.iter().filter(|(at, _)| *at == 0).cloned().collect();
        self.ranked_leaders(contender, &initial_faults).first().map_or(self.leader, |(_, node)| *node)
    }

    /// Returns the initial members with their ranks, best leader first. Nodes that have a lossy link or appear in
    /// `faults` come last. Equally good nodes have the same rank, and among them the current leader comes first.
    pub(crate) fn ranked_leaders(&self, contender: &Contender, faults: &[(Time, Fault)]) -> Vec<(LeaderRank, u8)> {
        // `leader=best` is resolved before the setting is validated.
        if self.clone().validated().is_err() {
            return Vec::new();
        }

        let lossy_links = self.links.iter().filter(|flaw| flaw.loss() > 0.0).map(|flaw| Fault::Link(*flaw));
        let faults: Vec<Fault> = faults.iter().map(|(_, fault)| fault.clone()).chain(lossy_links).collect();

        // Replacing a node with the nonexistent node 0 changes a fault only if the fault mentions that node.
        let mentions = |fault: &Fault, node| {
            let mut replaced = fault.clone();
            replaced.swap_nodes(node, 0);
            replaced != *fault
        };
        let rank = |node| LeaderRank {
            is_impaired: faults.iter().any(|fault| mentions(fault, node)),
            network_delay: self.mean_network_delay(contender, node),
        };

        let mut ranking: Vec<_> = self.initial_members().iter().map(|NodeId(node)| (rank(node), node)).collect();
        ranking.sort_by_key(|(rank, node)| (*rank, *node != self.leader));
        ranking
    }

    /// Returns the mean time that an operation spends on the network: from its client to `leader`, on to a quorum, and
    /// back.
    fn mean_network_delay(&self, contender: &Contender, leader: u8) -> Time {
        let region_of = |node: u8| self.nodes[usize::from(node) - 1];
        let round_trip_to = |to| round_trip(&self.network, region_of(leader), to);
        let extra_delay = |node| {
            let delays = self.links.iter().filter(|flaw| flaw.covers(leader, node) && flaw.delay() > 0);
            delays.map(|flaw| 2 * flaw.delay()).next_back().unwrap_or(0)
        };

        let vote_delay =
            |NodeId(node)| if node == leader { 0 } else { round_trip_to(region_of(node)) + extra_delay(node) };
        let mut vote_delays: Vec<Time> = self.initial_members().iter().map(vote_delay).collect();
        vote_delays.sort_unstable();
        let quorum_size = contender.phase2_quorum.map_or(vote_delays.len() / 2 + 1, usize::from).min(vote_delays.len());

        // Leased reads don't wait for a quorum.
        let leased_fraction = if self.workload.read == Reads::Leased { self.workload.reads / 100.0 } else { 0.0 };
        let client_regions = &self.clients[..self.clients.len().min(self.workload.clients)];
        let client_delay =
            client_regions.iter().copied().map(round_trip_to).sum::<Time>() / client_regions.len() as Time;
        let quorum_delay = (vote_delays[quorum_size - 1] as f64 * (1.0 - leased_fraction)) as Time;
        client_delay + quorum_delay
    }
}

fn round_trip(network: &Network, from: Region, to: Region) -> Time {
    network.way(from, to) + network.way(to, from)
}
