//! Support for a state's node-local work outside the log: holding on to requests, setting timers and proposing
//! commands.
//!
//! The replicated state cannot do any of this itself, because it must be identical on all nodes. Each node therefore
//! has a local *part*. The part isn't stored in the log or in snapshots, so it is empty after a restart.

use alloc::vec::Vec;
use core::{fmt, ops::RangeInclusive, time::Duration};

use paxos_messages::{Timed, Timeouts, multi};

use crate::{Operation, Reply};

/// The timer type of a node whose local part sets timers of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// One of the log replica's timers.
    Log(multi::Timer),
    /// A timer set by the node-local part. It is identified by its duration.
    Own(Duration),
}

impl From<multi::Timer> for Timer {
    fn from(timer: multi::Timer) -> Self {
        Self::Log(timer)
    }
}

/// Extracts the replica's timer. For one of the part's own timers, the error is its duration.
impl TryFrom<Timer> for multi::Timer {
    type Error = Duration;

    fn try_from(timer: Timer) -> Result<Self, Duration> {
        match timer {
            Timer::Log(timer) => Ok(timer),
            Timer::Own(duration) => Err(duration),
        }
    }
}

impl Timed for Timer {
    fn length(self, timeouts: &Timeouts) -> RangeInclusive<Duration> {
        match self {
            Self::Log(timer) => timer.length(timeouts),
            Self::Own(duration) => duration..=duration,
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
            Self::Own(duration) => write!(f, "own-{duration:?}"),
        }
    }
}

/// The actions that a node-local part requests from its node. `T` is the node's timer type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Actions<T> {
    /// Operations to propose if this node is the leader.
    pub operations: Vec<Operation>,
    /// Responses to send, each with the token of its request.
    pub answers: Vec<(u64, Reply)>,
    /// Timers to set.
    pub timers: Vec<T>,
}

impl<T> Default for Actions<T> {
    fn default() -> Self {
        Self { operations: Vec::new(), answers: Vec::new(), timers: Vec::new() }
    }
}
