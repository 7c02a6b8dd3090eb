//! The steps of a plan.
//!
//! A step names *roles* instead of nodes, and waits for events instead of times. So it hits the leader of any design at
//! the right moment, and keeps its meaning when the judge removes the steps before it.

use paxos_process::{NodeId, NodeSet};

/// A role has the type of a node. The run knows which node has it.
pub(crate) type Role = NodeId;
pub(crate) type Roles = NodeSet;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// This many milliseconds pass.
    Wait(u64),
    /// The run continues until this moment, or until it is unlikely to come.
    Until(Moment),
    /// The latest leader takes this role, in exchange for its own.
    Aim(Role),
    /// A new client sends its command to this role.
    Command(Role),
    Crash(Role, Lost),
    Restart(Role),
    /// The messages between the two groups are lost, in both directions.
    Cut(Roles, Roles),
    /// The messages from the first group to the second one are lost.
    Mute(Roles, Roles),
    /// Ends `Cut` and `Mute`.
    Heal,
    /// The messages from the first group to the second one wait.
    Hold(Roles, Roles),
    /// Ends `Hold`.
    Release,
    /// Of a hundred messages, this many are lost, repeated and late.
    Noise([u64; 3]),
    /// The syncs of these roles take this many milliseconds.
    Disk(Roles, u64),
    /// All timers of this role fire now, as after a pause of its process.
    Hurry(Role),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Moment {
    /// A node leads, perhaps for a long time already.
    Led,
    /// A node has just become a leader.
    Elected,
    /// A node has just sent the latest command to another node.
    Proposed,
    /// A node has just written a record.
    Written,
    /// The latest command has its answer.
    Answered,
}

/// Which messages of a node are lost at its crash, if they have not arrived yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lost {
    None,
    All,
    /// All but those with the latest command. This leaves a hole in the log.
    Earlier,
}

/// A random number that depends only on these parts (SplitMix64; Steele, Lea and Flood, OOPSLA 2014). With one
/// generator for a whole run, removing a fault would change all later delays, and the mistake would disappear.
pub(crate) fn random(parts: &[u64]) -> u64 {
    parts.iter().fold(0, |sum: u64, part| {
        let mixed = (sum ^ part).wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (mixed ^ mixed >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
    })
}
