//! The durations of a node's timers.
//!
//! A protocol refers to its timers only by name. Its *driver*, the code that runs it, looks up their durations here,
//! whether in a real node, a simulation or a benchmark.

use core::{ops::RangeInclusive, time::Duration};

use crate::{multi, single};

/// The timeouts of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// The interval between a leader's heartbeats.
    pub heartbeat: Duration,
    /// The election timeout. The leaderless logs of Basic and Fast Paxos use it for their retries instead. The driver
    /// picks a random duration from this range, which it may first adapt to the delays that it observes.
    pub election: RangeInclusive<Duration>,
    /// How long a proposer in the other leaderless protocols waits before it retries. The driver picks a random
    /// duration from this range, which it may first lengthen if replies are slow.
    pub retry: RangeInclusive<Duration>,
}

/// Defaults for a local network. The election timeout spans several heartbeats, which leaves enough time for a slow
/// disk sync.
impl Default for Timeouts {
    fn default() -> Self {
        let millis_range = |min, max| Duration::from_millis(min)..=Duration::from_millis(max);
        Self { heartbeat: Duration::from_millis(40), election: millis_range(200, 400), retry: millis_range(50, 150) }
    }
}

/// A timer whose duration depends on its node's [`Timeouts`].
pub trait Timed: Copy + Ord {
    /// The timer's duration, as the shortest and longest time until it fires. The driver picks a random duration in
    /// this range.
    fn length(self, timeouts: &Timeouts) -> RangeInclusive<Duration>;

    /// Whether this timer marks the expiry of a lease. If the nodes have different timeouts, the lease's duration
    /// depends on the shortest timeout among the nodes that confirm it.
    fn is_lease(self) -> bool {
        false
    }

    /// Whether this timer does nothing but retry a request that hasn't been decided. The `Driver` in `paxos-leader`
    /// may then lengthen it, even if the process doesn't implement [`wait`](paxos_process::Process::wait).
    fn awaits_decision(self) -> bool {
        false
    }
}

impl Timed for multi::Timer {
    fn length(self, Timeouts { heartbeat, election, .. }: &Timeouts) -> RangeInclusive<Duration> {
        let min_election_timeout = *election.start();
        match self {
            Self::Heartbeat => *heartbeat..=*heartbeat,
            Self::Election => election.clone(),
            // A follower suspects its leader as soon as the earliest possible election timeout has passed.
            Self::Suspicion => min_election_timeout..=min_election_timeout,
            // A lease must expire before another node can be elected. It is a fifth shorter than the shortest election
            // timeout, which is safe as long as no clock runs more than 25% faster than another.
            Self::Lease(_) => {
                let lease_duration = min_election_timeout / 5 * 4;
                lease_duration..=lease_duration
            }
        }
    }

    fn is_lease(self) -> bool {
        matches!(self, Self::Lease(_))
    }
}

impl Timed for single::Timer {
    fn length(self, Timeouts { retry, .. }: &Timeouts) -> RangeInclusive<Duration> {
        match self {
            Self::Retry => retry.clone(),
        }
    }

    fn awaits_decision(self) -> bool {
        match self {
            Self::Retry => true,
        }
    }
}
