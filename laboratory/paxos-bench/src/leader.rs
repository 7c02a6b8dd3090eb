//! Which node leads: `leader=` with the name of a place, and the order of the nodes as leaders.

use paxos_process::NodeId;

use crate::{Contender, Fault, Network, Reads, Region, Setting, Time, contenders};

/// The value of `leader=` that selects the first of [`Setting::leaders`].
pub(crate) const BEST: &str = "best";

impl Setting {
    /// The number of the node that the value of `leader=` means: a node, a place, or [`BEST`].
    pub(crate) fn leader_named(&self, value: &str) -> Result<u8, String> {
        if value.eq_ignore_ascii_case(BEST) {
            return Ok(self.best_leader(&contenders()[0]));
        }
        let place = self.network.place_named(value);
        let there = (1..).zip(&self.nodes).find(|(_, region)| Some(**region) == place).map(|(node, _)| node);
        let number = value.strip_prefix(['n', 'N']).unwrap_or(value).parse().ok();
        value.parse().ok().or(there).or(number).ok_or_else(|| {
            let has_node = |(region, _): &(Region, _)| self.nodes.contains(region);
            let places = self.network.regions.iter().enumerate().filter(has_node).map(|(_, name)| name.as_str());
            let cause = if place.is_some() { "there is no node in this location" } else { "unknown location" };
            let places = places.collect::<Vec<_>>().join("; ");
            format!("{cause}: expected a node number, `{BEST}` or one of {places}")
        })
    }

    /// The first of the [leaders](Self::leaders). It knows nothing of faults that come later.
    pub(crate) fn best_leader(&self, contender: &Contender) -> u8 {
        let at_once: Vec<_> = self.faults.iter().filter(|(at, _)| *at == 0).cloned().collect();
        self.leaders(contender, &at_once).first().map_or(self.leader, |(_, node)| *node)
    }

    /// The members, the best leader first. A node comes last if it has a link with loss, or if one of `faults` names
    /// it. Otherwise the distances decide. Each node has its rank, which is equal for equally good nodes.
    pub(crate) fn leaders(&self, contender: &Contender, faults: &[(Time, Fault)]) -> Vec<((bool, Time), u8)> {
        // `leader=best` is read before the setting is checked.
        if self.clone().checked().is_err() {
            return Vec::new();
        }
        let lossy = self.links.iter().filter(|flaw| 0.0 < flaw.loss()).map(|flaw| Fault::Link(*flaw));
        let faults: Vec<Fault> = faults.iter().map(|(_, fault)| fault.clone()).chain(lossy).collect();
        let names = |fault: &Fault, node| {
            let mut without = fault.clone();
            without.exchange(node, 0);
            without != *fault
        };
        let rank = |node| (faults.iter().any(|fault| names(fault, node)), self.distance(contender, node));
        let mut all: Vec<_> = self.first_members().iter().map(|NodeId(node)| (rank(node), node)).collect();
        all.sort_by_key(|(rank, node)| (*rank, *node != self.leader));
        all
    }

    /// The mean time that an operation is on the network: from its client to this leader, to a quorum, and back.
    fn distance(&self, contender: &Contender, leader: u8) -> Time {
        let place = |node: u8| self.nodes[usize::from(node) - 1];
        let trip = |to| round_trip(&self.network, place(leader), to);
        let added = |node| {
            let delays = self.links.iter().filter(|flaw| flaw.covers(leader, node) && 0 < flaw.delay());
            delays.map(|flaw| 2 * flaw.delay()).next_back().unwrap_or(0)
        };
        let vote = |NodeId(node)| if node == leader { 0 } else { trip(place(node)) + added(node) };
        let mut votes: Vec<Time> = self.first_members().iter().map(vote).collect();
        votes.sort_unstable();
        let needed = contender.chosen_by.map_or(votes.len() / 2 + 1, usize::from).min(votes.len());
        let local = if self.workload.read == Reads::Leased { self.workload.reads / 100.0 } else { 0.0 };
        let places = &self.clients[..self.clients.len().min(self.workload.clients)];
        let to_leader = places.iter().copied().map(trip).sum::<Time>() / places.len() as Time;
        to_leader + (votes[needed - 1] as f64 * (1.0 - local)) as Time
    }
}

fn round_trip(network: &Network, one: Region, other: Region) -> Time {
    network.way(one, other) + network.way(other, one)
}
