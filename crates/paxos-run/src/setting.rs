//! The settings of a *world* (a simulated cluster). They determine which events happen automatically and which are
//! separate steps of a run, so that the simulator can reorder them or inject a fault between them.

use paxos_quorums::Quorums;

/// When a written record becomes durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disk {
    /// Only when the run takes a separate `Sync` step, so the node can crash first.
    Manual,
    /// Immediately. As long as no node crashes, this rules out no behaviour, because a vote that is sent late is
    /// indistinguishable from one that arrives late.
    AtOnce,
}

/// When a message that a node sends to itself is delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loopback {
    /// In a separate step, like any other message.
    InFlight,
    /// As soon as the message may be sent, without a separate step. This reduces the number of states to explore but
    /// also rules out some behaviours, so use it to find bugs and not to show their absence.
    AtOnce,
}

/// The settings of a world.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting {
    /// The cluster's members, and the quorums that the invariants use to decide which values are chosen.
    pub quorums: Quorums,
    /// When a written record becomes durable.
    pub disk: Disk,
    /// When a message that a node sends to itself is delivered.
    pub loopback: Loopback,
}

impl Setting {
    /// Creates settings in which each sync and each delivery of a node's message to itself is a separate step.
    #[must_use]
    pub const fn new(quorums: Quorums) -> Self {
        Self { quorums, disk: Disk::Manual, loopback: Loopback::InFlight }
    }
}
