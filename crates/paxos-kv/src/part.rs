//! What a state does on one node, besides the log: it keeps requests waiting, measures time, and proposes commands.
//!
//! A replicated state cannot do this itself, because it must be the same on all nodes. So each node has a *part*. It is
//! not in the log and not in snapshots, and a restarted node begins with an empty one.

use alloc::vec::Vec;
use core::{fmt, ops::RangeInclusive, time::Duration};

use paxos_messages::{Timed, Timeouts, multi};

use crate::{Operation, Reply};

/// The timers of a node whose part measures time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// A timer of the log.
    Log(multi::Timer),
    /// A timer of the part. Timers of different lengths are different timers.
    Own(Duration),
}

impl From<multi::Timer> for Timer {
    fn from(timer: multi::Timer) -> Self {
        Self::Log(timer)
    }
}

impl TryFrom<Timer> for multi::Timer {
    type Error = Duration;

    fn try_from(timer: Timer) -> Result<Self, Duration> {
        match timer {
            Timer::Log(timer) => Ok(timer),
            Timer::Own(length) => Err(length),
        }
    }
}

impl Timed for Timer {
    fn length(self, timeouts: &Timeouts) -> RangeInclusive<Duration> {
        match self {
            Self::Log(timer) => timer.length(timeouts),
            Self::Own(length) => length..=length,
        }
    }

    fn is_lease(self) -> bool {
        matches!(self, Self::Log(timer) if timer.is_lease())
    }
}

impl fmt::Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log(timer) => timer.fmt(f),
            Self::Own(length) => write!(f, "own-{length:?}"),
        }
    }
}

/// What a part wants its node to do. `T` is the type of the node's timers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Actions<T> {
    /// Operations to propose, if this node leads.
    pub operations: Vec<Operation>,
    /// Answers to the requests with these tokens.
    pub answers: Vec<(u64, Reply)>,
    /// Timers to set.
    pub timers: Vec<T>,
}

impl<T> Default for Actions<T> {
    fn default() -> Self {
        Self { operations: Vec::new(), answers: Vec::new(), timers: Vec::new() }
    }
}
