//! The *mutants* (deliberate bugs), named X1 to X9, that only a *sweep* (a simulation of many seeds) detects. Each
//! removes a rule from the *host* (the logic around a protocol) or from the interaction between two features.
//!
//! These bugs need clocks, a driver or an old copy of a disk to show up, so `paxos-mutants` doesn't test them. They run
//! with the same settings as the correct code. `systems.rs` and `host.rs` enable those that have no type here.

use std::{fmt, str::FromStr};

use paxos_coordination::Member;
use paxos_messages::{
    Ballot,
    multi::{Effects, Event, Message, Timer},
};
use paxos_models::changed::Change;
use paxos_multi::Replica;
use paxos_process::{Awaited, Process};
use paxos_registers::Egalitarian;

/// A deliberate bug that only a sweep detects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SweepMutant {
    /// Leases with membership changes: a follower waits only for its most recent leader's lease to expire, although an
    /// outdated set of voters may have elected that leader.
    X1,
    /// Leases in the coordination service: a node handles messages before its overdue lease timer. A follower's read
    /// reaches the leader as such a message.
    X2,
    /// Old disk copies: a node doesn't report what it has stored to its driver, so no peer can prove that some of its
    /// data is missing.
    X3,
    /// The host: a leader tracks the waiting time of only one pending membership change, so two changes keep each other
    /// waiting.
    X4,
    /// The host: a client accepts the new ID of a recreated cluster but keeps its session.
    X5,
    /// The host: a tool doesn't compare cluster IDs, so it uses the wrong cluster.
    X6,
    /// Stalls: a follower that has lost its leader waits for five extra timeouts, as if one slow sync reflected its
    /// disk's normal speed.
    X7,
    /// Snapshots that differ between nodes: a Multi-Paxos follower continues a transfer with chunks from a different
    /// sender.
    X8,
    /// The same bug as X8, in Raft.
    X9,
}

impl SweepMutant {
    /// All sweep mutants.
    pub const ALL: [Self; 9] =
        [Self::X1, Self::X2, Self::X3, Self::X4, Self::X5, Self::X6, Self::X7, Self::X8, Self::X9];

    /// Returns the protocol or service that contains the mutant's bug.
    #[must_use]
    pub const fn protocol(self) -> &'static str {
        match self {
            Self::X1 | Self::X7 | Self::X8 => "multi",
            Self::X9 => "raft",
            Self::X2 => "etcd",
            Self::X3 => "epaxos",
            Self::X4 | Self::X5 | Self::X6 => "host",
        }
    }
}

impl fmt::Display for SweepMutant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl FromStr for SweepMutant {
    type Err = ();

    fn from_str(name: &str) -> Result<Self, ()> {
        Self::ALL.into_iter().find(|mutant| mutant.to_string() == name).ok_or(())
    }
}

/// Implements [`SweepMutant::X1`] and [`SweepMutant::X7`]. They share one type so that their simulation is compiled
/// only once.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct TimerBug {
    /// For X7, how many more election timeouts this node will ignore. `None` for X1.
    timeouts_to_ignore: Option<u8>,
    /// The highest ballot whose heartbeat this node has followed.
    followed_ballot: Option<Ballot>,
    /// Whether this node has started so recently that it may have replied to a leader in its previous incarnation.
    has_just_started: bool,
}

impl TimerBug {
    pub(crate) fn new(mutant: SweepMutant) -> Self {
        let timeouts_to_ignore = if mutant == SweepMutant::X7 { Some(0) } else { None };
        Self { timeouts_to_ignore, ..Self::default() }
    }
}

impl Change<Replica<String>> for TimerBug {
    fn step(&mut self, replica: &mut Replica<String>, event: Event<String>, out: &mut Effects<String>) {
        // X7: after a heartbeat, ignore the next five election timeouts.
        if let Some(timeouts_to_ignore) = &mut self.timeouts_to_ignore {
            match event {
                Event::Receive { message: Message::Heartbeat { .. }, .. } => *timeouts_to_ignore = 5,
                Event::Timeout(Timer::Election) if *timeouts_to_ignore > 0 && replica.leads().is_none() => {
                    *timeouts_to_ignore -= 1;
                    return out.set_timer(Timer::Election);
                }
                _ => {}
            }
            return replica.step(event, out);
        }

        // X1: stop waiting for leases as soon as the most recent leader starts a new election.
        match event {
            Event::Start => self.has_just_started = true,
            Event::Timeout(Timer::Suspicion) => self.has_just_started = false,
            Event::Receive { message: Message::Heartbeat { ballot, .. }, .. }
                if replica.acceptor().promised() <= Some(ballot) =>
            {
                self.followed_ballot = self.followed_ballot.max(Some(ballot));
            }
            Event::Receive { from, message: Message::Prepare { ballot, .. } }
                if self.followed_ballot.is_some_and(|followed| followed.node == from && followed < ballot)
                    && !self.has_just_started =>
            {
                replica.step(Event::Timeout(Timer::Suspicion), out); // ends the wait immediately
            }
            _ => {}
        }
        replica.step(event, out);
    }
}

/// Implements [`SweepMutant::X2`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct OvertakenLeaseTimer;

impl Change<Member> for OvertakenLeaseTimer {
    /// Lets messages overtake every timer, by claiming that each timer is waiting for them.
    fn awaited(&self, _: &Member, _: <Member as Process>::Timer) -> Option<Awaited> {
        Some(Awaited::Others)
    }
}

/// Implements [`SweepMutant::X3`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct UnreportedPast;

impl Change<Egalitarian> for UnreportedPast {
    const HAS_PAST: bool = false;
}
