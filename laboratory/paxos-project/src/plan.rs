//! The plan of a run: its commands and its faults, one after the other.

use std::{fmt, str::FromStr};

use paxos_process::NodeSet;

use crate::{Stage, clock::Clock, faults, step::Step};

/// All that decides a run, besides the node. Its text is the first line of a saved run, so the format must not change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Plan {
    pub(crate) stage: Stage,
    pub(crate) method: Method,
    pub(crate) seed: u64,
    /// The positions of the steps that happen, among all steps of this seed.
    pub(crate) steps: Vec<u64>,
    /// The numbers of the single messages that a fault may hit. `None` for all.
    pub(crate) noisy: Option<Vec<u64>>,
}

/// What the steps of a plan are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    /// The episodes of `faults.rs`, in a run with a clock.
    Episodes,
    /// The same, but at the end a minority stays down.
    BareMajority,
    /// The moves of `search.rs`.
    Search,
    /// The same, with many commands for the first leader.
    LongSearch,
    /// The same, with styles in which the past of a node returns.
    PastSearch,
    /// The same, with a long log that grows by one command in each round.
    RoundSearch,
    /// The same, with a candidate that times out while its messages are in flight.
    TimeoutSearch,
}

impl Plan {
    /// All episodes of a seed.
    pub(crate) fn new(stage: Stage, method: Method, seed: u64) -> Self {
        let steps = (0..faults::draw(stage, method == Method::BareMajority, seed).1.len() as u64).collect();
        Self { stage, method, seed, steps, noisy: None }
    }

    /// The nodes, and the steps of the episodes that happen.
    pub(crate) fn unfold(&self) -> (NodeSet, Vec<Step>) {
        let (nodes, all) = faults::draw(self.stage, self.method == Method::BareMajority, self.seed);
        (nodes, self.steps.iter().filter_map(|position| all.get(usize::try_from(*position).ok()?).copied()).collect())
    }

    pub(crate) fn clock(&self) -> Clock {
        if self.method.has_episodes() { Clock::Milliseconds } else { Clock::Turns }
    }
}

impl Method {
    const ALL: [Self; 7] = [
        Self::Episodes,
        Self::BareMajority,
        Self::Search,
        Self::LongSearch,
        Self::PastSearch,
        Self::RoundSearch,
        Self::TimeoutSearch,
    ];

    pub(crate) const fn has_episodes(self) -> bool {
        matches!(self, Self::Episodes | Self::BareMajority)
    }

    /// The beginning of the steps in a saved run.
    const fn field(self) -> &'static str {
        match self {
            Self::Episodes => "steps=",
            Self::BareMajority => "majority-steps=",
            Self::Search => "moves=",
            Self::RoundSearch => "round-moves=",
            Self::TimeoutSearch => "timeout-moves=",
            Self::LongSearch => "long-moves=",
            Self::PastSearch => "past-moves=",
        }
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |numbers: &[u64]| numbers.iter().map(u64::to_string).collect::<Vec<_>>().join(",");
        let noisy = self.noisy.as_deref().map_or_else(|| "all".to_owned(), list);
        let field = self.method.field();
        write!(f, "stage={} seed={} {field}{} noisy={noisy}", self.stage as u8, self.seed, list(&self.steps))
    }
}

impl FromStr for Plan {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let line = text.lines().next().unwrap_or_default();
        let field = |name: &str| line.split(' ').find_map(|field| field.strip_prefix(name));
        let list = |text: &str| text.split_terminator(',').map(|number| number.parse().ok()).collect::<Option<_>>();
        let plan = || {
            let stage = *Stage::ALL.get(field("stage=")?.parse::<usize>().ok()?.checked_sub(1)?)?;
            let noisy = if field("noisy=")? == "all" { None } else { Some(list(field("noisy=")?)?) };
            let method = Method::ALL.into_iter().find(|method| field(method.field()).is_some())?;
            Some(Self {
                stage,
                method,
                seed: field("seed=")?.parse().ok()?,
                steps: list(field(method.field())?)?,
                noisy,
            })
        };
        plan().ok_or("not a saved run of lab 13: expected a valid first line starting with `stage=`")
    }
}
