//! The result of testing one mutant (a replica with one broken rule) in one layer (kind of test).
//!
//! The `Display` texts are the terse descriptions that `paxos mutants --json` prints.

use std::fmt;

use paxos_sim::Invariant;

use crate::{Counterexample, GoldenResults};

/// One layer's result for one mutant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The layer killed the mutant.
    Dies(Kill),
    /// The layer can observe the bug but didn't find it.
    Survives(Miss),
    /// The layer can't observe the bug. The string gives the reason.
    Blind(&'static str),
}

impl Outcome {
    /// The model checker's outcome, given the counterexample that it found, if any.
    #[must_use]
    pub const fn from_counterexample(counterexample: Option<&Counterexample>) -> Self {
        match counterexample {
            Some(run) => Self::Dies(Kill::Counterexample { choices: run.choices }),
            None => Self::Survives(Miss::AllRuns),
        }
    }

    /// Whether the layer killed the mutant.
    #[must_use]
    pub const fn is_killed(&self) -> bool {
        matches!(self, Self::Dies(_))
    }
}

/// How a layer killed a mutant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kill {
    /// The unit test with this name fails.
    UnitTest(&'static str),
    /// The mutant's own script fails. Some of the correct replica's golden scripts may detect the bug too.
    Script(ScriptFailure, GoldenResults),
    /// The model checker finds a run that violates an invariant.
    Counterexample {
        /// The length of the run.
        choices: usize,
    },
    /// The random run with this seed fails.
    Seed(u64, RunFailure),
    /// A node panics with this message, and the layer doesn't tell in which run.
    Panic(String),
}

/// What a layer tried without finding the bug.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Miss {
    /// All unit tests.
    UnitTests,
    /// The mutant's own script.
    Script,
    /// The mutant's own script, which can't be replayed for this reason.
    InvalidScript(String),
    /// Every run within the model checker's bounds.
    AllRuns,
    /// Every run of up to this many choices.
    RunsUpTo(usize),
    /// This many seeds.
    Seeds(u64),
    /// Only the first seeds of a full search.
    FirstSeeds {
        /// The number of seeds that were tried.
        tried: u64,
        /// The number of seeds in a full search.
        total: u64,
    },
}

/// Why a script fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScriptFailure {
    /// It violates an invariant, at the given line if that is known.
    Violates(Invariant, Option<usize>),
    /// Any other reason, such as a lack of progress.
    Other(String),
}

/// Why a random run fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RunFailure {
    /// It violates an invariant.
    Violates(Invariant),
    /// It doesn't make the expected progress in time.
    Late {
        /// The time allowed, in milliseconds.
        deadline: u64,
    },
    /// The clients' history isn't linearizable.
    NotLinearizable {
        /// The length of the history.
        calls: usize,
    },
    /// The nodes end up in different states.
    StatesDiffer,
    /// A node panics with this message.
    Panic(String),
}

impl fmt::Display for Kill {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnitTest(name) => f.write_str(name),
            Self::Script(failure, GoldenResults { replayed: 0, .. }) => write!(f, "{failure}"),
            Self::Script(failure, GoldenResults { replayed, changed }) => {
                write!(f, "{failure}; {changed} of {replayed} stories")
            }
            Self::Counterexample { choices } => write!(f, "{choices} choices"),
            Self::Seed(seed, failure) => write!(f, "seed {seed}: {failure}"),
            Self::Panic(message) => f.write_str(message),
        }
    }
}

impl fmt::Display for Miss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnitTests => f.write_str("all unit tests"),
            Self::Script => f.write_str("its script"),
            Self::InvalidScript(reason) => f.write_str(reason),
            Self::AllRuns => f.write_str("all runs"),
            Self::RunsUpTo(choices) => write!(f, "{choices} choices"),
            Self::Seeds(count) | Self::FirstSeeds { tried: count, .. } => write!(f, "{count} seeds"),
        }
    }
}

impl fmt::Display for ScriptFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Violates(invariant, Some(line)) => write!(f, "violates {invariant}, line {line}"),
            Self::Violates(invariant, None) => write!(f, "violates {invariant}"),
            Self::Other(reason) => f.write_str(reason),
        }
    }
}

impl fmt::Display for RunFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Violates(invariant) => write!(f, "{invariant}"),
            Self::Late { deadline } => write!(f, "late after {deadline} ticks"),
            Self::NotLinearizable { calls } => write!(f, "{calls} calls"),
            Self::StatesDiffer => f.write_str("states differ"),
            Self::Panic(message) => f.write_str(message),
        }
    }
}
