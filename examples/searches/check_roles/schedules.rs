//! The runs in which `cargo check-roles` expects progress. Each one exercises a reason why Paxos has a retry, a timer
//! or a majority.
//!
//! A schedule lists only the requests and the faults. `progress.rs` then repairs all links and lets the timers fire.
//! Nodes that are still down stay down.

use paxos_messages::Tuning;

use crate::protocol::Goal;

/// Requests and faults, after which every running node must learn the result.
pub(crate) struct Schedule {
    pub(crate) description: &'static str,
    pub(crate) nodes: u8,
    /// Script commands, separated by semicolons, as `crates/paxos-sim/src/script.rs` lists them. They never name a
    /// message, because an edited role might not send it. On its own, `deliver` delivers everything that is in flight.
    pub(crate) commands: &'static [&'static str],
}

impl Schedule {
    pub(crate) const fn all_for(goal: Goal) -> &'static [Self] {
        match goal {
            Goal::OneValue => SINGLE_DECREE,
            Goal::EveryCommand => LOG,
        }
    }

    /// Returns the header of the schedule's script, for replicas with this `tuning`.
    pub(crate) fn header(&self, protocol: &str, tuning: Tuning) -> String {
        let options = tuning.names().map(|name| format!("option {name} 1\n")).collect::<Vec<_>>().concat();
        format!("protocol {protocol}\nnodes {}\ndisk at-once\nloopback at-once\n{options}\n", self.nodes)
    }
}

const THREE_NODES: Schedule = Schedule { description: "", nodes: 3, commands: &[] };

/// The schedules for Basic Paxos.
const SINGLE_DECREE: &[Schedule] = &[
    Schedule { description: "no faults", commands: &["request n1 propose a"], ..THREE_NODES },
    Schedule { description: "one node is down", commands: &["crash n3; request n1 propose a"], ..THREE_NODES },
    Schedule { description: "two nodes are down", nodes: 5, commands: &["crash n1; crash n2; request n5 propose a"] },
    Schedule {
        description: "phase 1 loses its messages twice",
        commands: &["cut n1 n2; cut n1 n3; request n1 propose a; fire n1 Retry"],
        ..THREE_NODES
    },
    Schedule {
        description: "phase 2 loses its messages",
        commands: &["request n1 propose a; deliver; cut n1 n2; cut n1 n3; deliver"],
        ..THREE_NODES
    },
    Schedule {
        description: "the votes are lost",
        commands: &["request n1 propose a; deliver; deliver; cut n2 n1; cut n3 n1; deliver"],
        ..THREE_NODES
    },
    Schedule {
        description: "a proposer is refused because of a rival that has crashed",
        commands: &["cut n3 n1; request n3 propose b; deliver; crash n3; request n1 propose a"],
        ..THREE_NODES
    },
    Schedule {
        description: "a second proposer after a split vote",
        commands: &[
            "# Only n1 votes for a, and only n2 votes for b.",
            "cut n1 n2; request n1 propose a; deliver; cut n1 n3; deliver",
            "cut n2 n1; request n2 propose b; deliver; cut n2 n3; deliver; crash n3",
        ],
        ..THREE_NODES
    },
    Schedule {
        description: "a proposer restarts and proposes again",
        commands: &[
            "crash n3; request n1 propose a; deliver; cut n1 n2; deliver",
            "crash n1; restart n1; heal; request n1 propose b",
        ],
        ..THREE_NODES
    },
    Schedule {
        description: "a node that missed the decision asks for it",
        commands: &["cut n3; request n1 propose a; stabilize; heal; request n3 learn"],
        ..THREE_NODES
    },
];

/// The schedules for both versions of Multi-Paxos.
const LOG: &[Schedule] = &[
    Schedule {
        description: "no faults",
        commands: &["request n1 campaign; stabilize; request n1 propose a; request n1 propose b"],
        ..THREE_NODES
    },
    Schedule {
        description: "one node is down",
        commands: &["crash n3; request n1 campaign; stabilize; request n1 propose a"],
        ..THREE_NODES
    },
    Schedule {
        description: "a proposal is lost twice",
        commands: &["request n1 campaign; stabilize; cut n1 n2; cut n1 n3; request n1 propose a; fire n1 Heartbeat"],
        ..THREE_NODES
    },
    Schedule {
        description: "the votes are lost",
        commands: &["request n1 campaign; stabilize; cut n2 n1; cut n3 n1; request n1 propose a; stabilize"],
        ..THREE_NODES
    },
    Schedule {
        description: "a follower misses the last command",
        commands: &["request n1 campaign; stabilize; cut n3; request n1 propose a; stabilize"],
        ..THREE_NODES
    },
    Schedule {
        description: "a follower has a gap, and its first attempt to catch up is lost",
        commands: &[
            "request n1 campaign; stabilize; cut n3; request n1 propose a; stabilize",
            "heal n1 n3; request n1 propose b; stabilize; fire n1 Heartbeat; stabilize",
        ],
        ..THREE_NODES
    },
    Schedule {
        description: "a follower restarts",
        commands: &[
            "request n1 campaign; stabilize; request n1 propose a; stabilize",
            "crash n2; restart n2; crash n3; request n1 propose b",
        ],
        ..THREE_NODES
    },
    Schedule {
        description: "a timeout starts the first election, with two nodes down",
        nodes: 5,
        commands: &["crash n1; crash n2; request n5 propose a"],
    },
    Schedule {
        description: "every node's first election loses its messages",
        commands: &[
            "cut n1; cut n2; cut n3; fire n1 Election; fire n2 Election; fire n3 Election; request n1 propose a",
        ],
        ..THREE_NODES
    },
    Schedule {
        description: "a timeout starts a failover that leaves a hole",
        commands: &[
            "# Only n1 votes for a, in s0. n1 and n2 choose b, in s1.",
            "request n1 campaign; stabilize; cut n1 n2; cut n1 n3; request n1 propose a",
            "heal n1 n2; request n1 propose b; stabilize; crash n1",
        ],
        ..THREE_NODES
    },
    Schedule {
        description: "a new leader has missed chosen commands",
        commands: &[
            "request n1 campaign; stabilize; cut n3; request n1 propose a; request n1 propose b; stabilize",
            "fire n1 Heartbeat; stabilize; crash n1; heal; request n3 campaign; stabilize; request n3 propose c",
        ],
        ..THREE_NODES
    },
    Schedule {
        description: "a replaced leader returns, and its successor crashes",
        commands: &[
            "request n1 campaign; stabilize; cut n1; request n1 propose a",
            "request n2 campaign; stabilize; request n2 propose b; stabilize; crash n2",
        ],
        ..THREE_NODES
    },
    Schedule {
        description: "a later slot is chosen while a minority has voted in an earlier one",
        nodes: 5,
        commands: &[
            "# Only n1 and n2 vote for a, in s0. All nodes vote for b, in s1.",
            "request n1 campaign; stabilize; cut n1 n3; cut n1 n4; cut n1 n5; request n1 propose a; stabilize",
            "heal; request n1 propose b; stabilize",
        ],
    },
    Schedule {
        description: "a leader restarts with a hole in its log",
        commands: &[
            "# Only n1 votes for a, in s0. All nodes vote for b, in s1.",
            "request n1 campaign; stabilize; cut n1 n2; cut n1 n3; request n1 propose a",
            "heal; request n1 propose b; stabilize; crash n1; restart n1; request n1 campaign",
        ],
        ..THREE_NODES
    },
    Schedule {
        description: "a follower has promised a higher ballot in a failed election",
        commands: &["request n1 campaign; stabilize; cut n3; request n3 campaign; request n1 propose a; stabilize"],
        ..THREE_NODES
    },
];
