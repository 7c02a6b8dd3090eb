//! The plan of a run, which selects its sequence of commands and faults, and the plan's text format.

use std::{fmt, str::FromStr};

use paxos_process::NodeSet;

use crate::{Stage, clock::Clock, faults, step::Step};

/// Everything that determines a run, apart from the node's code. A plan's text is the first line of a saved run, so its
/// format must not change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Plan {
    pub(crate) stage: Stage,
    pub(crate) method: Method,
    pub(crate) seed: u64,
    /// The steps to execute, as indexes into all the steps that this seed generates.
    pub(crate) steps: Vec<u64>,
    /// The IDs of the message faults that may be injected, or `None` to allow them all. Saved runs call this field
    /// `noisy`.
    pub(crate) allowed_faults: Option<Vec<u64>>,
}

/// How a plan's steps are generated and executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    /// A timed run of the episodes from `faults.rs`.
    Episodes,
    /// Like `Episodes`, but a minority stays down at the end.
    BareMajority,
    /// An untimed run of the moves from `search.rs`.
    Search,
    /// A search in which the first leader receives many commands at once.
    LongLogSearch,
    /// A search in which old messages catch up with a node that has since restarted or changed its role.
    PastSearch,
    /// A search with a long log that grows by one command per round.
    RoundSearch,
    /// A search in which a candidate times out while its messages are in flight.
    TimeoutSearch,
}

impl Plan {
    /// Creates a timed plan that includes every step generated from `seed`.
    pub(crate) fn new(stage: Stage, method: Method, seed: u64) -> Self {
        let (_, generated) = faults::generate_steps(stage, method == Method::BareMajority, seed);
        Self { stage, method, seed, steps: (0..generated.len() as u64).collect(), allowed_faults: None }
    }

    /// Returns the nodes of a timed plan and the steps that it executes.
    pub(crate) fn expand(&self) -> (NodeSet, Vec<Step>) {
        let (nodes, generated) = faults::generate_steps(self.stage, self.method == Method::BareMajority, self.seed);
        (nodes, self.steps.iter().filter_map(|index| generated.get(usize::try_from(*index).ok()?).copied()).collect())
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
        Self::LongLogSearch,
        Self::PastSearch,
        Self::RoundSearch,
        Self::TimeoutSearch,
    ];

    pub(crate) const fn has_episodes(self) -> bool {
        matches!(self, Self::Episodes | Self::BareMajority)
    }

    /// Returns the text that precedes the list of steps in a saved run.
    const fn steps_prefix(self) -> &'static str {
        match self {
            Self::Episodes => "steps=",
            Self::BareMajority => "majority-steps=",
            Self::Search => "moves=",
            Self::RoundSearch => "round-moves=",
            Self::TimeoutSearch => "timeout-moves=",
            Self::LongLogSearch => "long-moves=",
            Self::PastSearch => "past-moves=",
        }
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let format_list = |numbers: &[u64]| numbers.iter().map(u64::to_string).collect::<Vec<_>>().join(",");
        let allowed_faults = self.allowed_faults.as_deref().map_or_else(|| "all".to_owned(), format_list);
        let prefix = self.method.steps_prefix();
        write!(
            f,
            "stage={} seed={} {prefix}{} noisy={allowed_faults}",
            self.stage as u8,
            self.seed,
            format_list(&self.steps)
        )
    }
}

impl FromStr for Plan {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let line = text.lines().next().unwrap_or_default();
        let field = |name: &str| line.split(' ').find_map(|field| field.strip_prefix(name));
        let parse_list =
            |text: &str| text.split_terminator(',').map(|number| number.parse().ok()).collect::<Option<_>>();

        let parse_plan = || {
            let stage = *Stage::ALL.get(field("stage=")?.parse::<usize>().ok()?.checked_sub(1)?)?;
            let allowed_faults = if field("noisy=")? == "all" { None } else { Some(parse_list(field("noisy=")?)?) };
            let method = Method::ALL.into_iter().find(|method| field(method.steps_prefix()).is_some())?;
            Some(Self {
                stage,
                method,
                seed: field("seed=")?.parse().ok()?,
                steps: parse_list(field(method.steps_prefix())?)?,
                allowed_faults,
            })
        };

        parse_plan().ok_or("not a saved run of lab 13: expected a valid first line starting with `stage=`")
    }
}
