//! Mistakes that lie where two features meet, or in the host. Each mutant takes back the rule against one of them.
//!
//! They need clocks, a driver or an old disk, so only a sweep can find them, and they are not in the kill matrix of
//! `paxos-mutants`. They run with the same combinations as the correct code.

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

/// A mutant that only a sweep finds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Undone {
    /// Leases and members: a follower waits only for the lease of its last leader. Outdated voters may have elected
    /// this one.
    X1,
    /// Leases and the coordination service: messages pass an overdue lease, and the read of a follower is a message.
    X2,
    /// Old copies: a node does not tell its driver what it has stored, so no peer can show that its past is missing.
    X3,
    /// The host: a leader keeps the time of only one waiting change of members, so two changes keep each other waiting.
    X4,
    /// The host: a client accepts the ID of a cluster that was created again, and keeps its session.
    X5,
    /// The host: a tool compares no cluster IDs, and uses another cluster.
    X6,
    /// Stalls: a follower that has lost its leader lets five timeouts pass, as if one slow sync were the speed of its
    /// disk.
    X7,
    /// Unlike snapshots: a follower of Multi-Paxos continues a transfer with the parts of another sender.
    X8,
    /// The same with Raft.
    X9,
}

impl Undone {
    /// All of them.
    pub const ALL: [Self; 9] =
        [Self::X1, Self::X2, Self::X3, Self::X4, Self::X5, Self::X6, Self::X7, Self::X8, Self::X9];

    /// The service in which the mutant has its mistake.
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

impl fmt::Display for Undone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl FromStr for Undone {
    type Err = ();

    fn from_str(name: &str) -> Result<Self, ()> {
        Self::ALL.into_iter().find(|mutant| mutant.to_string() == name).ok_or(())
    }
}

/// The change of [`Undone::X1`] or of [`Undone::X7`]. With one type for both, the simulation is compiled only once.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct WrongTimer {
    /// With X7: how many more election timeouts this node lets pass.
    ignored: Option<u8>,
    /// The highest ballot of a heartbeat that this node has followed.
    followed: Option<Ballot>,
    /// Whether this node may have answered a leader before its start.
    has_just_started: bool,
}

impl WrongTimer {
    pub(crate) fn of(mutant: Undone) -> Self {
        Self { ignored: (mutant == Undone::X7).then_some(0), ..Self::default() }
    }
}

impl Change<Replica<String>> for WrongTimer {
    fn step(&mut self, replica: &mut Replica<String>, event: Event<String>, out: &mut Effects<String>) {
        if let Some(ignored) = &mut self.ignored {
            match event {
                Event::Receive { message: Message::Heartbeat { .. }, .. } => *ignored = 5,
                Event::Timeout(Timer::Election) if 0 < *ignored && replica.leads().is_none() => {
                    *ignored -= 1;
                    return out.set_timer(Timer::Election);
                }
                _ => {}
            }
            return replica.step(event, out);
        }
        match event {
            Event::Start => self.has_just_started = true,
            Event::Timeout(Timer::Suspicion) => self.has_just_started = false,
            Event::Receive { message: Message::Heartbeat { ballot, .. }, .. }
                if replica.acceptor().promised() <= Some(ballot) =>
            {
                self.followed = self.followed.max(Some(ballot));
            }
            Event::Receive { from, message: Message::Prepare { ballot, .. } }
                if self.followed.is_some_and(|led| led.node == from && led < ballot) && !self.has_just_started =>
            {
                replica.step(Event::Timeout(Timer::Suspicion), out); // ends the wait at once
            }
            _ => {}
        }
        replica.step(event, out);
    }
}

/// The change of [`Undone::X2`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct PassedLease;

impl Change<Member> for PassedLease {
    /// Messages pass the timers that wait for them. So here they pass all timers.
    fn awaited(&self, _: &Member, _: <Member as Process>::Timer) -> Option<Awaited> {
        Some(Awaited::Others)
    }
}

/// The change of [`Undone::X3`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct NoPast;

impl Change<Egalitarian> for NoPast {
    const HAS_PAST: bool = false;
}
