//! The situations that `cargo check-roles` searches.
//!
//! A single search with several leaders, timeouts and a crash would have many millions of states. Instead, each short
//! search allows only a few events, and some start from a state that a script has prepared. Links that the
//! script leaves cut stay cut. `crates/paxos-sim/src/script.rs` lists the commands of a script.

use std::{fmt::Display, str::FromStr};

use paxos_process::{NodeId, NodeSet};
use paxos_sim::Bounds;

/// A starting state for a cluster, and the events that can happen after it.
pub(crate) struct Scenario {
    pub(crate) description: &'static str,
    pub(crate) nodes: u8,
    /// The script commands that prepare the state, separated by semicolons. They never name a message, because an
    /// edited role might not send it. On its own, `deliver` delivers everything that is in flight.
    pub(crate) start: &'static [&'static str],
    /// The requests, in order, each with the node that receives it.
    requests: &'static [(u8, &'static str)],
    timeouts: u32,
    duplicates: u16,
    /// If this isn't zero, disks sync only in a `sync` or `stabilize` step, even during `start`.
    crashes: u16,
    /// The only node that can crash, or `None` for any node.
    crashing_node: Option<u8>,
}

const NO_EVENTS: Scenario = Scenario {
    description: "",
    nodes: 3,
    start: &[],
    requests: &[],
    timeouts: 0,
    duplicates: 0,
    crashes: 0,
    crashing_node: None,
};

/// The scenarios for Basic Paxos.
pub(crate) const SINGLE_DECREE: &[Scenario] = &[
    Scenario { description: "two proposers", requests: &[(1, "propose a"), (2, "propose b")], ..NO_EVENTS },
    Scenario {
        description: "one node proposes twice, with a crash",
        requests: &[(1, "propose a"), (1, "propose b")],
        crashes: 1,
        ..NO_EVENTS
    },
    Scenario {
        description: "two proposers, with a crash",
        requests: &[(1, "propose a"), (2, "propose b")],
        crashes: 1,
        ..NO_EVENTS
    },
    Scenario {
        description: "two proposers, with a timeout",
        requests: &[(1, "propose a"), (2, "propose b")],
        timeouts: 1,
        ..NO_EVENTS
    },
    Scenario {
        description: "a third ballot, after votes for two values",
        start: &[
            "# Only n1 votes for a.",
            "cut n1 n3; request n1 propose a; deliver; cut n1 n2; deliver",
            "# n2 and n3 vote for b.",
            "cut n2 n1; request n2 propose b; deliver; deliver; deliver; heal",
        ],
        requests: &[(3, "propose c")],
        timeouts: 1,
        ..NO_EVENTS
    },
    Scenario {
        description: "late promises for an old ballot",
        start: &[
            "# The promises for n1 are delayed while n2 and n3 choose b.",
            "request n1 propose a; deliver; cut n1; request n2 propose b; stabilize; heal",
        ],
        timeouts: 1,
        ..NO_EVENTS
    },
    Scenario {
        description: "a second proposer, after one that reached half of the nodes",
        nodes: 4,
        start: &["# n1 reaches only n2.", "cut n3; cut n4; request n1 propose a; stabilize", HEAL_N2_N3_N4],
        requests: &[(3, "propose b")],
        ..NO_EVENTS
    },
    // With three nodes, any reply forms a quorum with the proposer itself, so miscounting the replies does no harm.
    Scenario {
        description: "a duplicated message in a minority",
        nodes: 5,
        start: &[
            "# n1, n2 and n3 choose a.",
            "cut n4; cut n5; request n1 propose a; stabilize; heal n4 n5; heal n5 n4",
        ],
        requests: &[(5, "propose b")],
        duplicates: 1,
        ..NO_EVENTS
    },
    Scenario {
        description: "a late or duplicated vote, with two nodes cut off",
        nodes: 5,
        start: &[
            "# Only n1 and n2 vote for a.",
            "cut n1 n4; cut n1 n5; request n1 propose a; deliver; cut n1 n3; deliver; deliver; heal n1 n3",
        ],
        timeouts: 1,
        duplicates: 1,
        ..NO_EVENTS
    },
];

/// The scenarios for both versions of Multi-Paxos.
pub(crate) const LOG: &[Scenario] = &[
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
    Scenario {
        description: "a leader crashes before its own promise is synced",
        start: &["request n1 campaign; sync; deliver"],
        requests: &[(1, "propose a"), (1, "campaign"), (1, "propose b")],
        crashes: 1,
        crashing_node: Some(1),
        ..NO_EVENTS
    },
    Scenario {
        description: "a failover with two open slots",
        start: &["request n1 campaign; stabilize; request n1 propose a; request n1 propose b"],
        requests: &[(2, "campaign"), (2, "propose c"), (2, "propose d")],
        ..NO_EVENTS
    },
    Scenario {
        description: "a failover, with a crash",
        start: &["request n1 campaign; stabilize; request n1 propose a"],
        requests: &[(2, "campaign"), (2, "propose b")],
        crashes: 1,
        ..NO_EVENTS
    },
    Scenario {
        description: "a third ballot, after votes for two values",
        start: TWO_VALUES,
        requests: &[(3, "campaign")],
        ..NO_EVENTS
    },
    // A leader goes through the promises in the order of their senders, so the older vote must also be tried last.
    Scenario {
        description: "a third ballot, with the older vote at the last node",
        start: &[
            "# Only n3 votes for a.",
            "cut n3 n1; request n3 campaign; stabilize; cut n3 n2; request n3 propose a",
            "# n1 and n2 vote for b.",
            "cut n2 n3; request n2 campaign; stabilize; request n2 propose b; deliver; heal",
        ],
        requests: &[(1, "campaign")],
        ..NO_EVENTS
    },
    Scenario { description: "a timeout, after votes for two values", start: TWO_VALUES, timeouts: 1, ..NO_EVENTS },
    Scenario {
        description: "late promises for an old ballot",
        start: &[
            "# The promises for n1 are delayed while n2 and n3 choose b.",
            "request n1 campaign; deliver; cut n1",
            "request n2 campaign; stabilize; request n2 propose b; stabilize; heal",
        ],
        requests: &[(1, "campaign"), (1, "propose a")],
        ..NO_EVENTS
    },
    Scenario {
        description: "a read at a replaced leader",
        start: &[
            "request n1 campaign; stabilize; cut n2 n1",
            "request n2 campaign; stabilize; request n2 propose b; stabilize; heal",
        ],
        requests: &[(1, "read 1")],
        ..NO_EVENTS
    },
    Scenario {
        description: "a read at a new leader",
        start: &["request n1 campaign; stabilize; request n1 propose a; stabilize; cut n1"],
        requests: &[(2, "campaign"), (2, "read 1")],
        ..NO_EVENTS
    },
    Scenario {
        description: "a second leader, after one that reached half of the nodes",
        nodes: 4,
        start: &[
            "# n1 reaches only n2.",
            "cut n3; cut n4; request n1 campaign; stabilize; request n1 propose a; stabilize",
            HEAL_N2_N3_N4,
        ],
        requests: &[(3, "campaign"), (3, "propose b")],
        ..NO_EVENTS
    },
    Scenario {
        description: "a late or duplicated vote, with two nodes cut off",
        nodes: 5,
        start: &[
            "# Only n1 and n2 vote for a.",
            "cut n1 n4; cut n1 n5; request n1 campaign; stabilize",
            "cut n1 n3; request n1 propose a; deliver; heal n1 n3; crash n1; restart n1",
        ],
        requests: &[(1, "campaign")],
        duplicates: 1,
        ..NO_EVENTS
    },
    // A leader that hears of a higher ballot steps down. Here it hears only of the chosen value, which its rival sends
    // in reply to an old message.
    Scenario {
        description: "a replaced leader's late request to catch up",
        nodes: 5,
        start: &[
            "# n1 misses c, and its request for that value is delayed.",
            "request n2 campaign; stabilize; cut n2 n1; request n2 propose c; stabilize",
            "heal n2 n1; fire n2 Heartbeat; deliver; cut n1 n2",
            "# n1 takes over, and only n1 and n3 vote for a.",
            "request n1 campaign; stabilize; cut n1 n4; cut n1 n5; request n1 propose a; stabilize",
            "# n2 finds out that it was replaced, and takes over again. n2, n4 and n5 choose b.",
            "cut n2 n1; cut n2 n3; fire n2 Heartbeat; stabilize; request n2 campaign; stabilize",
            "request n2 propose b; stabilize; heal n1 n2; heal n2 n1",
        ],
        timeouts: 1,
        ..NO_EVENTS
    },
];

const TWO_VALUES: &[&str] = &[
    "# Only n1 votes for a.",
    "cut n1 n3; request n1 campaign; stabilize; cut n1 n2; request n1 propose a",
    "# n2 and n3 vote for b.",
    "cut n2 n1; request n2 campaign; stabilize; request n2 propose b; deliver; heal",
];

/// Lets n3 reach a majority of four nodes. The search also tries the runs in which only n4 replies.
const HEAL_N2_N3_N4: &str = "heal n3 n4; heal n4 n3; heal n3 n2; heal n2 n3";

impl Scenario {
    /// Returns the header of the scenario's script.
    pub(crate) fn header(&self, protocol: &str) -> String {
        // Syncing the disk needs to be a separate step only if a node can crash before it.
        let disk = if self.crashes == 0 { "disk at-once\n" } else { "" };
        format!("protocol {protocol}\nnodes {}\n{disk}loopback at-once\n\n", self.nodes)
    }

    /// Returns the bounds of the search, with requests of the protocol's type `Q`.
    pub(crate) fn bounds<Q: FromStr<Err: Display>>(&self) -> Result<Bounds<Q>, String> {
        let mut requests = Vec::new();
        for (node, text) in self.requests {
            if !(1..=self.nodes).contains(node) {
                return Err(format!("invalid request `{text}`: there is no node n{node}"));
            }

            let request = text.parse().map_err(|error| format!("invalid request `{text}`: {error}"))?;
            requests.push((NodeId(*node), request));
        }

        Ok(Bounds {
            ahead: 1,
            fires: self.timeouts,
            duplicates: self.duplicates,
            crashes: self.crashes,
            may_crash: self.crashing_node.map_or(NodeSet::first(self.nodes), |node| NodeSet::only(NodeId(node))),
            ..Bounds::requests(requests)
        })
    }
}
