//! Scenarios: small clusters, together with the events that can happen in them. The model checker searches a scenario
//! for a run that exposes the bug of a *mutant*, a replica with one broken rule.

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

/// A small cluster, with the requests and faults that expose a mutant's bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Scenario {
    /// The protocol's name, as it appears in a script's header.
    pub protocol: &'static str,
    /// Whether the protocol chooses more than one value, in a log or in registers. Such protocols have more messages
    /// and therefore more runs, so their requests arrive in a fixed order to keep the search small.
    pub is_log: bool,
    /// The number of nodes.
    pub nodes: u8,
    /// The quorum rule, in script syntax.
    pub quorums: &'static str,
    /// The requests in script syntax, each with the node that receives it.
    pub requests: &'static [(u8, &'static str)],
    /// The maximum number of timers that fire. Only the timers of node 1 fire.
    pub fires: u8,
    /// The maximum number of messages that arrive twice.
    pub duplicates: u8,
    /// Which crashes are possible.
    pub crash: Crash,
    /// Whether a node's messages to itself travel through the network like any others. They can then be delayed or
    /// duplicated, which adds states to the search.
    pub loopback_in_flight: bool,
    /// The replicas' tuning options.
    pub tuning: Tuning,
}

/// The number of initial members in a Multi-Paxos scenario with membership changes.
pub(crate) const INITIAL_MEMBER_COUNT: u8 = 3;

/// Parses a request in script syntax, and panics if it is invalid.
pub(crate) fn parse_request<Q: FromStr<Err: Display>>(text: impl Display) -> Q {
    let text = text.to_string();
    text.parse().unwrap_or_else(|error| panic!("{text}: {error}"))
}

/// Requests in script syntax, each with the node that receives it.
pub(crate) type Requests = &'static [(u8, &'static str)];

/// The crashes that are possible in a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Crash {
    /// No node crashes.
    Never,
    /// Any node can crash, at any moment. Each sync is a separate choice, so the crash can come before or after it.
    AnyMoment,
    /// Node 2 can crash, but only when all its records are durable.
    Synced,
    /// Node 2 can crash and lose its disk, including all its durable records.
    LosesDisk,
}

impl Scenario {
    /// Three nodes that choose a single value. The requests arrive in any order, and there are no faults.
    pub(crate) const fn decision(protocol: &'static str, requests: Requests) -> Self {
        Self {
            protocol,
            is_log: false,
            nodes: 3,
            quorums: "majority",
            requests,
            fires: 0,
            duplicates: 0,
            crash: Crash::Never,
            loopback_in_flight: false,
            tuning: Tuning::NONE,
        }
    }

    /// Three nodes that replicate a log or registers. The requests arrive in the given order, and there are no faults.
    pub(crate) const fn log(protocol: &'static str, requests: Requests) -> Self {
        Self { is_log: true, ..Self::decision(protocol, requests) }
    }

    /// The simulated cluster's settings. A node's messages to itself usually arrive immediately, so the search misses
    /// some runs, but every bug that it finds is real.
    ///
    /// # Panics
    ///
    /// Never, because every scenario has valid quorums.
    #[must_use]
    pub fn setting(&self) -> Setting {
        let rule: Rule = self.quorums.parse().expect("a valid quorum rule");
        let quorums = rule.of(NodeSet::first(self.nodes)).expect("the quorums of a scenario are valid");
        let disk = if self.crash == Crash::AnyMoment { Disk::Manual } else { Disk::AtOnce };
        let loopback = if self.loopback_in_flight { Loopback::InFlight } else { Loopback::AtOnce };
        Setting { quorums, disk, loopback }
    }

    /// The requests that change the membership.
    pub(crate) fn membership_changes(&self) -> impl Iterator<Item = &'static str> {
        self.requests.iter().map(|(_, request)| *request).filter(|request| request.starts_with("propose members "))
    }

    /// The window specified by the scenario's first membership change, if it has one and the protocol is Multi-Paxos.
    /// Such a scenario starts with the members n1, n2 and n3.
    ///
    /// # Panics
    ///
    /// Never, because every scenario's membership changes are valid.
    #[must_use]
    pub fn window(&self) -> Option<u64> {
        if self.protocol != "multi" {
            return None;
        }
        let change = self.membership_changes().next()?;
        Some(parse_request::<Members>(change.trim_start_matches("propose ")).window)
    }

    fn initial_quorums(&self) -> Quorums {
        let member_count = if self.window().is_some() { INITIAL_MEMBER_COUNT } else { self.nodes };
        Self { nodes: member_count, ..*self }.setting().quorums
    }

    /// Creates the simulated cluster. `make` creates each node.
    pub fn world<P: Observed + Clone + Hash>(&self, make: impl Fn(NodeId, Quorums) -> P) -> World<P> {
        World::new(self.setting(), |id| make(id, self.initial_quorums()))
    }

    /// Creates the simulated cluster for random runs. Syncs and a node's messages to itself are separate choices here,
    /// so a crash can happen before them.
    pub(crate) fn random_world<P: Observed + Clone + Hash>(&self, make: impl Fn(NodeId, Quorums) -> P) -> World<P> {
        let setting = Setting { disk: Disk::Manual, loopback: Loopback::InFlight, ..self.setting() };
        World::new(setting, |id| make(id, self.initial_quorums()))
    }

    /// The requests and the fault limits.
    ///
    /// # Panics
    ///
    /// If a request can't be parsed as a `Q`.
    #[must_use]
    pub fn bounds<Q: FromStr<Err: Display>>(&self) -> Bounds<Q> {
        let parse = |(node, request): &(u8, &str)| (NodeId(*node), parse_request(request));
        let request_bounds = Bounds::requests(self.requests.iter().map(parse).collect());
        let may_crash = match self.crash {
            Crash::Never | Crash::AnyMoment => NodeSet::first(self.nodes),
            Crash::Synced | Crash::LosesDisk => NodeSet::only(NodeId(2)),
        };

        Bounds {
            ahead: if self.is_log { 1 } else { request_bounds.ahead },
            may_crash,
            fires: self.fires.into(),
            may_fire: NodeSet::only(NodeId(1)),
            duplicates: self.duplicates.into(),
            crashes: u8::from(self.crash != Crash::Never).into(),
            losses: u8::from(self.crash == Crash::LosesDisk).into(),
            ..request_bounds
        }
    }
}

/// Displayed as `basic, 3 nodes, 2 requests, 0 timers, 0 duplicates, 1 crash`.
impl Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { protocol, nodes, fires, duplicates, .. } = self;
        let request_count = self.requests.len();
        let crash_count = u8::from(self.crash != Crash::Never);
        write!(f, "{protocol}, {nodes} nodes")?;

        for (count, singular, plural) in [
            (request_count, "request", "requests"),
            (usize::from(*fires), "timer", "timers"),
            (usize::from(*duplicates), "duplicate", "duplicates"),
            (usize::from(crash_count), "crash", "crashes"),
        ] {
            write!(f, ", {count} {}", if count == 1 { singular } else { plural })?;
        }
        Ok(())
    }
}
