//! The project's five stages, and the limits that a node must stay within.

use std::fmt;

/// The simulation's parameters and limits. Times are in simulated milliseconds. A test checks that the lab's page in
/// the book states the same numbers.
pub mod bounds {
    /// The maximum delay of a message without a fault in stages 1 to 4. The minimum is 1 ms.
    pub const DELAY: u64 = 5;
    /// How long a sync takes on a healthy disk.
    pub const SYNC: u64 = 2;
    /// How long a client waits for a response before it resends its command. This delay doubles three times.
    pub const RETRY: u64 = 200;
    /// The time after the last fault within which every command must get a response and be delivered by all running
    /// nodes.
    pub const PROGRESS: u64 = 10_000;
    /// The maximum number of messages, records, timers and deliveries per second, across all nodes.
    pub const FLOOD: u64 = 100_000;
    /// The maximum number of messages in flight and pending timers at any moment, across all nodes.
    pub const PENDING: u64 = 10_000;
    /// The number of messages, timers and syncs after which a stage starts no more runs, so that every design gets its
    /// verdict quickly.
    pub const EVENTS: u64 = 2_000_000;
    /// The minimum number of runs that a stage must complete, unless it has fewer in total. A smaller sample would miss
    /// typical bugs.
    pub const RUNS: u64 = 150;
    /// The budget of steps for the untimed search in each of stages 3 and 4. Its long logs and other special runs get a
    /// further share. A long message counts as several steps.
    pub const SEARCH: u64 = 700_000;

    /// Stage 5: the delay of every message. It is long enough that a design can wait briefly to fill a batch.
    pub const FAR: u64 = 20;
    /// Stage 5: the number of commands.
    pub const COMMANDS: u64 = 1_000;
    /// Stage 5: the number of consecutive commands over which the following limits are averaged.
    pub const WINDOW: u64 = 100;
    /// Stage 5: the maximum time from a command to its response. It is less than two round trips.
    pub const LATENCY: u64 = 75;
    /// Stage 5: the maximum number of messages between different nodes per command, including heartbeats.
    pub const MESSAGES: u64 = 60;
    /// Stage 5: the maximum number of bytes that all nodes send and store per command.
    pub const BYTES: u64 = 4_000;
    /// Stage 5: the maximum factor by which the bytes per command may exceed those of the first window. It is above 1
    /// because the number of heartbeats and retransmissions varies.
    pub const GROWTH: u64 = 3;
}

/// A stage of the project. Each has its own runs and its own verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// Messages arrive once and in order, and no node crashes.
    Agree = 1,
    /// Leaders crash and stay down.
    FailOver,
    /// Messages are lost, duplicated and reordered, and links are cut.
    BadNetwork,
    /// Nodes also crash and restart.
    Restart,
    /// There are no faults, and the grader measures the cost of a command under a stable leader.
    Economy,
}

impl Stage {
    /// All stages, in order.
    pub const ALL: [Self; 5] = [Self::Agree, Self::FailOver, Self::BadNetwork, Self::Restart, Self::Economy];

    /// Returns the number of regular runs in this stage, not counting the extra ones in stages 3 and 4. The grader
    /// executes fewer if they use up [`bounds::EVENTS`].
    #[must_use]
    pub const fn runs(self) -> u64 {
        match self {
            Self::Agree => 60,
            Self::FailOver => 200,
            Self::BadNetwork | Self::Restart => 600,
            Self::Economy => 1,
        }
    }

    /// Returns true if the stage includes search runs, in which messages and timers can occur in any order.
    pub(crate) const fn has_search(self) -> bool {
        matches!(self, Self::BadNetwork | Self::Restart)
    }
}

impl fmt::Display for Stage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Agree => "agree",
            Self::FailOver => "fail over",
            Self::BadNetwork => "bad network",
            Self::Restart => "restart",
            Self::Economy => "economy",
        })
    }
}
