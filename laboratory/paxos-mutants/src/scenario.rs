//! A scenario is a small cluster with the events that can happen in it. The checker searches it for the counterexample
//! of a mutant.

use std::{
    fmt::{self, Display},
    hash::Hash,
    str::FromStr,
};

use paxos_messages::{Observed, Tuning};
use paxos_multi::members::Members;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{Quorums, Rule};
use paxos_sim::{Bounds, Disk, Loopback, Setting, World};

/// A small cluster in which the mistake of a mutant can be seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Scenario {
    /// The protocol, as the header of a script names it.
    pub protocol: &'static str,
    /// Whether the protocol decides more than one value, in a log or in registers. Then the requests come in the given
    /// order. This keeps the search small, because such a protocol has more messages and therefore more runs.
    pub is_log: bool,
    /// The number of nodes.
    pub nodes: u8,
    /// The rule for the quorums, as a script contains it.
    pub quorums: &'static str,
    /// The requests, each with its node, as a script contains them.
    pub requests: &'static [(u8, &'static str)],
    /// The maximum number of timers that fire. Only the timers of node 1 fire.
    pub fires: u8,
    /// The maximum number of messages that arrive twice.
    pub duplicates: u8,
    /// The crashes that are possible.
    pub crash: Crash,
    /// Whether a message from a node to itself is sent through the network like any other message. Then it can also
    /// arrive late or twice, so the search has more states.
    pub own_words_fly: bool,
    /// The switches of the replicas.
    pub tuning: Tuning,
}

/// The number of first members, if the members change.
pub(crate) const FIRST: u8 = 3;

/// Parses a request to a node, in the form in which scripts contain it.
pub(crate) fn parse_request<Q: FromStr<Err: Display>>(text: impl Display) -> Q {
    let text = text.to_string();
    text.parse().unwrap_or_else(|error| panic!("{text}: {error}"))
}

/// Requests, each with its node, as a script contains them.
pub(crate) type Asks = &'static [(u8, &'static str)];

/// The crashes that are possible in a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Crash {
    /// No node crashes.
    Never,
    /// Any node can crash, at any moment. Each sync is a separate choice, so the crash can come before or after it.
    AnyMoment,
    /// Node 2 can crash. All its records are stable then.
    Synced,
    /// Node 2 can crash and lose its disk, with all its stable records.
    LosesDisk,
}

impl Scenario {
    /// Three nodes that decide one value. The requests come in any order, and there are no faults.
    pub(crate) const fn decision(protocol: &'static str, requests: Asks) -> Self {
        Self {
            protocol,
            is_log: false,
            nodes: 3,
            quorums: "majority",
            requests,
            fires: 0,
            duplicates: 0,
            crash: Crash::Never,
            own_words_fly: false,
            tuning: Tuning::NONE,
        }
    }

    /// Three nodes that keep a log or registers. The requests come in the given order, and there are no faults.
    pub(crate) const fn log(protocol: &'static str, requests: Asks) -> Self {
        Self { is_log: true, ..Self::decision(protocol, requests) }
    }

    /// The settings of the simulated cluster. Messages from a node to itself usually arrive at once. So the search
    /// misses some runs, but every mistake that it finds is a real one.
    ///
    /// # Panics
    ///
    /// Never, because every scenario has valid quorums.
    #[must_use]
    pub fn setting(&self) -> Setting {
        let quorums = self.quorums.parse().map(|rule: Rule| rule.of(NodeSet::first(self.nodes)));
        let quorums = quorums.expect("a valid quorum rule").expect("the quorums of a scenario are valid");
        let disk = if self.crash == Crash::AnyMoment { Disk::Manual } else { Disk::AtOnce };
        let loopback = if self.own_words_fly { Loopback::InFlight } else { Loopback::AtOnce };
        Setting { quorums, disk, loopback }
    }

    /// The requests that change the members.
    pub(crate) fn changes(&self) -> impl Iterator<Item = &'static str> {
        self.requests.iter().map(|(_, request)| *request).filter(|request| request.starts_with("propose members "))
    }

    /// If a request changes the members of Multi-Paxos, the window that it names. The log then begins with the members
    /// n1, n2 and n3.
    ///
    /// # Panics
    ///
    /// Never, because the changes of every scenario are valid.
    #[must_use]
    pub fn window(&self) -> Option<u64> {
        let change = self.changes().next().filter(|_| self.protocol == "multi")?;
        Some(parse_request::<Members>(change.trim_start_matches("propose ")).window)
    }

    /// The quorums with which the nodes begin.
    fn first(&self) -> Quorums {
        Self { nodes: if self.window().is_some() { FIRST } else { self.nodes }, ..*self }.setting().quorums
    }

    /// Creates the simulated cluster. `make` creates each node.
    pub fn world<P: Observed + Clone + Hash>(&self, make: impl Fn(NodeId, Quorums) -> P) -> World<P> {
        World::new(self.setting(), |id| make(id, self.first()))
    }

    /// Creates the simulated cluster for random runs. Syncs and messages of a node to itself are choices too. So a
    /// crash can come before them.
    pub(crate) fn random_world<P: Observed + Clone + Hash>(&self, make: impl Fn(NodeId, Quorums) -> P) -> World<P> {
        let setting = Setting { disk: Disk::Manual, loopback: Loopback::InFlight, ..self.setting() };
        World::new(setting, |id| make(id, self.first()))
    }

    /// The limits for the requests and the faults.
    ///
    /// # Panics
    ///
    /// If a request does not belong to the protocol of `Q`.
    #[must_use]
    pub fn bounds<Q: FromStr<Err: Display>>(&self) -> Bounds<Q> {
        let ask = |(node, request): &(u8, &str)| (NodeId(*node), parse_request(request));
        let all = Bounds::requests(self.requests.iter().map(ask).collect());
        let may_crash = match self.crash {
            Crash::Never | Crash::AnyMoment => NodeSet::first(self.nodes),
            Crash::Synced | Crash::LosesDisk => NodeSet::only(NodeId(2)),
        };
        Bounds {
            ahead: if self.is_log { 1 } else { all.ahead },
            may_crash,
            fires: self.fires.into(),
            may_fire: NodeSet::only(NodeId(1)),
            duplicates: self.duplicates.into(),
            crashes: u8::from(self.crash != Crash::Never).into(),
            losses: u8::from(self.crash == Crash::LosesDisk).into(),
            ..all
        }
    }
}

/// Displayed as `basic, 3 nodes, 2 requests, 0 timers, 0 duplicates, 1 crash`.
impl Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { protocol, nodes, fires, duplicates, .. } = self;
        let (requests, crashes) = (self.requests.len(), u8::from(self.crash != Crash::Never));
        write!(f, "{protocol}, {nodes} nodes")?;
        for (count, one, several) in [
            (requests, "request", "requests"),
            (usize::from(*fires), "timer", "timers"),
            (usize::from(*duplicates), "duplicate", "duplicates"),
            (usize::from(crashes), "crash", "crashes"),
        ] {
            write!(f, ", {count} {}", if count == 1 { one } else { several })?;
        }
        Ok(())
    }
}
