//! The steps from which a timed run's *plan* (its sequence of commands and faults) is built, and the source of all
//! randomness in a run.
//!
//! A step refers to *roles* instead of nodes, and waits for events instead of fixed times. It therefore hits the leader
//! of any design at the right moment, and keeps its meaning when the grader removes earlier steps.

use paxos_process::{NodeId, NodeSet};

/// A placeholder for a node. It reuses the `NodeId` type, and the run maps each role to an actual node.
pub(crate) type Role = NodeId;
pub(crate) type Roles = NodeSet;

/// One action in a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Lets this many milliseconds pass.
    Wait(u64),
    /// Continues the run until the moment occurs or the wait times out.
    Until(Moment),
    /// Gives this role to the most recently elected leader, swapping it with the leader's previous role.
    BindLeader(Role),
    /// A new client sends its command to this role.
    Submit(Role),
    Crash(Role, Loss),
    Restart(Role),
    /// Drops the messages between the two groups, in both directions.
    Cut(Roles, Roles),
    /// Drops the messages from the first group to the second.
    CutOneWay(Roles, Roles),
    /// Ends `Cut` and `CutOneWay`.
    Heal,
    /// Holds back the messages from the first group to the second.
    Hold(Roles, Roles),
    /// Ends `Hold` and lets the held messages arrive.
    Release,
    FaultRates(Rates),
    /// Sets how many milliseconds a sync takes for these roles.
    SyncTime(Roles, u64),
    /// Fires all of this role's timers now, as if its process had been paused.
    FireTimers(Role),
}

/// The percentages of messages that are lost, duplicated and late.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rates {
    pub(crate) lost: u64,
    pub(crate) duplicated: u64,
    pub(crate) late: u64,
}

impl Rates {
    pub(crate) const NONE: Self = Self { lost: 0, duplicated: 0, late: 0 };
}

/// A point in a run that a step can wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Moment {
    /// Some node leads, however long ago it was elected.
    HasLeader,
    /// A node has just become a leader.
    Elected,
    /// A node has just sent the latest command to another node.
    Proposed,
    /// A node has just written a record.
    Written,
    /// The latest command's client has received its response.
    Responded,
}

/// Which of a node's messages in flight are lost when it crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Loss {
    None,
    All,
    /// All except those that contain the latest command, which leaves a hole in the log.
    AllButLatest,
}

/// Returns a pseudorandom number that depends only on `parts` (SplitMix64; Steele, Lea and Flood, OOPSLA 2014). If a
/// whole run shared one generator, removing a fault would change all later delays and the failure would disappear.
pub(crate) fn random(parts: &[u64]) -> u64 {
    parts.iter().fold(0, |state: u64, part| {
        let mixed = (state ^ part).wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    })
}
