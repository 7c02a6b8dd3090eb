//! The situations that `cargo check-roles` searches exhaustively.
//!
//! A single search with several leaders, timeouts and a crash would have many millions of states, so each one allows
//! only a few events. Longer runs are left to `turns.rs`.

use std::{fmt::Display, str::FromStr};

use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Bounds, Disk, Header, Loopback};

use crate::protocol::Goal;

/// The number of nodes in every scenario.
pub(crate) const NODE_COUNT: u8 = 3;

/// The events that can happen in a new cluster.
pub(crate) struct Scenario {
    pub(crate) description: &'static str,
    /// The requests, in order, each with the node that receives it.
    requests: &'static [(u8, &'static str)],
    timeouts: u32,
    /// If this isn't zero, disks sync only in a `sync` step.
    crashes: u16,
    /// The only node that can crash, or `None` for any node.
    crashing_node: Option<u8>,
}

const NO_EVENTS: Scenario = Scenario { description: "", requests: &[], timeouts: 0, crashes: 0, crashing_node: None };

/// The scenarios for Basic Paxos.
const SINGLE_DECREE: &[Scenario] = &[
    Scenario { description: "two proposers", requests: &[(1, "propose a"), (2, "propose b")], ..NO_EVENTS },
    Scenario {
        description: "one node proposes twice, with a crash",
        requests: &[(1, "propose a"), (1, "propose b")],
        crashes: 1,
        ..NO_EVENTS
    },
    Scenario {
        description: "two proposers, with a timeout",
        requests: &[(1, "propose a"), (2, "propose b")],
        timeouts: 1,
        ..NO_EVENTS
    },
];

/// The scenarios for both versions of Multi-Paxos.
const LOG: &[Scenario] = &[
    Scenario {
        description: "one leader and one command, with a crash but no timeout",
        requests: &[(1, "campaign"), (1, "propose a")],
        crashes: 1,
        ..NO_EVENTS
    },
    Scenario {
        description: "two leaders, one command each",
        requests: &[(1, "campaign"), (1, "propose a"), (2, "campaign"), (2, "propose b")],
        ..NO_EVENTS
    },
    Scenario {
        description: "a leader crashes and campaigns again",
        requests: &[(1, "campaign"), (1, "propose a"), (1, "campaign"), (1, "propose b")],
        crashes: 1,
        crashing_node: Some(1),
        ..NO_EVENTS
    },
];

impl Scenario {
    pub(crate) const fn all_for(goal: Goal) -> &'static [Self] {
        match goal {
            Goal::OneValue => SINGLE_DECREE,
            Goal::EveryCommand => LOG,
        }
    }

    /// Returns the header of the scenario's script. The replicas have no tuning options, which keeps the search small.
    pub(crate) fn header(&self, protocol: &str) -> Header {
        // Syncing the disk needs to be a separate step only if a node can crash before it.
        let disk = if self.crashes == 0 { Disk::AtOnce } else { Disk::Manual };
        let plain = Header::new(protocol, NODE_COUNT).expect("these nodes have a majority");
        Header { disk, loopback: Loopback::AtOnce, ..plain }
    }

    /// Returns the bounds of the search, with requests of the protocol's type `Q`.
    pub(crate) fn bounds<Q: FromStr<Err: Display>>(&self) -> Result<Bounds<Q>, String> {
        let mut requests = Vec::new();
        for (node, text) in self.requests {
            if !(1..=NODE_COUNT).contains(node) {
                return Err(format!("invalid request `{text}`: there is no node n{node}"));
            }

            let request = text.parse().map_err(|error| format!("invalid request `{text}`: {error}"))?;
            requests.push((NodeId(*node), request));
        }

        Ok(Bounds {
            ahead: 1,
            fires: self.timeouts,
            crashes: self.crashes,
            may_crash: self.crashing_node.map_or(NodeSet::first(NODE_COUNT), |node| NodeSet::only(NodeId(node))),
            ..Bounds::requests(requests)
        })
    }
}
