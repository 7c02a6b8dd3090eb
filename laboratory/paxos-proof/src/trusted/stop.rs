//! The reasons why the interpreter leaves an expression early.

use std::fmt;
use std::rc::Rc;

pub(crate) type Outcome<T> = Result<T, Stop>;

/// Each of the last five has one place that handles it. Anywhere else, it ends the proof like an error.
#[derive(Clone, Debug)]
pub(crate) enum Stop {
    /// The prover does not know this Rust. It never guesses.
    Unknown { what: String, line: Option<Line> },
    /// The proof names something that the source does not have.
    Missing { what: String, line: Option<Line> },
    /// The loop at this line changes a local variable, and no invariant allows that.
    LoopWithoutInvariant(Line),
    /// z3 is missing, has ended or has reported an error.
    Solver(String),
    /// The source has executed `return`.
    Return,
    /// The source has executed `break`.
    Break,
    /// The source has executed `continue`.
    Continue,
    /// An expression that had to become one formula has an effect, or needs a branch.
    Impure,
    /// This path has nothing more to prove.
    End,
}

impl Stop {
    /// Adds the line to an error that has none yet.
    pub(crate) fn at(self, outer: &Line) -> Self {
        match self {
            Self::Unknown { what, line: None } => Self::Unknown { what, line: Some(outer.clone()) },
            Self::Missing { what, line: None } => Self::Missing { what, line: Some(outer.clone()) },
            other => other,
        }
    }
}

pub(crate) fn unknown<T>(what: impl fmt::Display) -> Outcome<T> {
    Err(Stop::Unknown { what: what.to_string(), line: None })
}

pub(crate) fn missing<T>(what: impl fmt::Display) -> Outcome<T> {
    Err(Stop::Missing { what: what.to_string(), line: None })
}

/// A line of the source.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Line {
    pub(crate) file: &'static str,
    pub(crate) number: usize,
    /// Empty outside of functions.
    pub(crate) function: Rc<str>,
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.number)
    }
}
