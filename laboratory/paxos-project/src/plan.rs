//! The plan of a run, which selects its sequence of commands and faults. Its text format is a single line, such as
//! `stage=3 seed=7 steps=0,1,4 noisy=all`.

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
    /// The steps to execute. In a timed plan, they are indexes into the steps that `seed` generates. In a search plan,
    /// each number encodes a move.
    pub(crate) steps: Vec<u64>,
    /// The IDs of the message faults that may be injected, or `None` to allow them all. Saved runs call this field
    /// `noisy`.
    pub(crate) allowed_faults: Option<Vec<u64>>,
}

/// How a plan's steps are generated and executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    /// A timed run of *episodes*, the fault scenarios in `faults.rs`.
    Episodes,
    /// Like `Episodes`, but a minority stays down at the end.
    BareMajority,
    /// An untimed run of *moves*, the random elections and message exchanges in `search.rs`.
    Search,
    /// A search in which the first leader receives many commands at once.
    LongLogSearch,
    /// A search in which old messages catch up with a node that has since restarted or changed its role.
    OldMessageSearch,
    /// A search with a long log, whose commands are decided one at a time.
    RoundSearch,
    /// A search in which a candidate times out while its messages are in flight.
    TimeoutSearch,
}

impl Plan {
    /// Creates a timed plan that includes every step generated from `seed`.
    pub(crate) fn new(stage: Stage, method: Method, seed: u64) -> Self {
        let (_, all_steps) = faults::generate_steps(stage, method == Method::BareMajority, seed);
        Self { stage, method, seed, steps: (0..all_steps.len() as u64).collect(), allowed_faults: None }
    }

    /// Returns the nodes of a timed plan and the steps that it executes.
    pub(crate) fn expand(&self) -> (NodeSet, Vec<Step>) {
        let (nodes, all_steps) = faults::generate_steps(self.stage, self.method == Method::BareMajority, self.seed);
        let step_at = |index: &u64| all_steps.get(usize::try_from(*index).ok()?).copied();
        (nodes, self.steps.iter().filter_map(step_at).collect())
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
        Self::OldMessageSearch,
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
            Self::OldMessageSearch => "past-moves=",
        }
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let format_list = |numbers: &[u64]| numbers.iter().map(u64::to_string).collect::<Vec<_>>().join(",");
        let allowed_faults = self.allowed_faults.as_deref().map_or_else(|| "all".to_owned(), format_list);
        let prefix = self.method.steps_prefix();
        let steps = format_list(&self.steps);

        write!(f, "stage={} seed={} {prefix}{steps} noisy={allowed_faults}", self.stage as u8, self.seed)
    }
}

impl FromStr for Plan {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let line = text.lines().next().unwrap_or_default();
        let field = |prefix: &str| line.split(' ').find_map(|word| word.strip_prefix(prefix));
        let parse_list =
            |text: &str| text.split_terminator(',').map(|number| number.parse().ok()).collect::<Option<_>>();

        let parse_plan = || {
            let stage_number: usize = field("stage=")?.parse().ok()?;
            let stage = *Stage::ALL.get(stage_number.checked_sub(1)?)?;
            let seed = field("seed=")?.parse().ok()?;

            let method = Method::ALL.into_iter().find(|method| field(method.steps_prefix()).is_some())?;
            let steps = parse_list(field(method.steps_prefix())?)?;
            let allowed_faults = match field("noisy=")? {
                "all" => None,
                fault_ids => Some(parse_list(fault_ids)?),
            };

            Some(Self { stage, method, seed, steps, allowed_faults })
        };

        parse_plan().ok_or("not a saved run of lab 13: expected a valid first line starting with `stage=`")
    }
}
