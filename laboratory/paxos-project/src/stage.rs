//! The five stages, and the bounds that a node must keep.

use std::fmt;

/// The numbers that the page of the lab states. Times are simulated milliseconds. A test compares the page with them.
pub mod bounds {
    /// The longest time of a message without a fault, in the stages 1 to 4. The shortest is 1 ms.
    pub const DELAY: u64 = 5;
    /// The time of a sync without a fault.
    pub const SYNC: u64 = 2;
    /// The time after which a client without an answer sends its command again. It doubles three times.
    pub const RETRY: u64 = 200;
    /// The time after the last fault in which each command must be answered, and delivered by all running nodes.
    pub const PROGRESS: u64 = 10_000;
    /// The most messages, records, timers and deliveries of all nodes in one second.
    pub const FLOOD: u64 = 100_000;
    /// The most messages in flight and timers of all nodes at one moment.
    pub const PENDING: u64 = 10_000;
    /// A stage begins no further run after this many messages, timers and syncs. So each design gets its verdict soon.
    pub const EVENTS: u64 = 2_000_000;
    /// A stage needs this many runs to pass, or all if it has fewer. Fewer runs would miss typical mistakes.
    pub const RUNS: u64 = 150;
    /// The steps of the search in each of the stages 3 and 4, without its added runs. A long message counts as several.
    pub const SEARCH: u64 = 700_000;

    /// Stage 5: the time of each message. It is long, so that a design may wait a little to fill a batch.
    pub const FAR: u64 = 20;
    /// Stage 5: the number of commands.
    pub const COMMANDS: u64 = 1_000;
    /// Stage 5: the following bounds are for the mean of this many successive commands.
    pub const WINDOW: u64 = 100;
    /// Stage 5: the time from a command to its answer. It is less than two round trips.
    pub const LATENCY: u64 = 75;
    /// Stage 5: the messages between different nodes for each command, including heartbeats.
    pub const MESSAGES: u64 = 60;
    /// Stage 5: the bytes that all nodes send and store for each command.
    pub const BYTES: u64 = 4_000;
    /// Stage 5: the factor by which these bytes may grow. The number of heartbeats and repetitions varies, so it is
    /// not 1.
    pub const GROWTH: u64 = 3;
}

/// A stage of the project. Each has its own runs and its own verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// Messages arrive once and in order, and no node crashes.
    Agree = 1,
    /// Leaders crash, and stay down.
    FailOver,
    /// Messages are lost, repeated and reordered, and links are cut.
    BadNetwork,
    /// Nodes also crash and restart.
    Restart,
    /// The costs of a stable leader.
    Economy,
}

impl Stage {
    /// All stages, in order.
    pub const ALL: [Self; 5] = [Self::Agree, Self::FailOver, Self::BadNetwork, Self::Restart, Self::Economy];

    /// The number of runs, unless they need more than [`bounds::EVENTS`].
    #[must_use]
    pub const fn runs(self) -> u64 {
        match self {
            Self::Agree => 60,
            Self::FailOver => 200,
            Self::BadNetwork | Self::Restart => 600,
            Self::Economy => 1,
        }
    }

    /// Whether the stage allows the runs of the search, in which messages and timers have any order.
    pub(crate) const fn is_searched(self) -> bool {
        matches!(self, Self::BadNetwork | Self::Restart)
    }
}

impl fmt::Display for Stage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(["agree", "fail over", "bad network", "restart", "economy"][*self as usize - 1])
    }
}
