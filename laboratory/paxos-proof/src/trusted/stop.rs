//! The prover's error type, [`Stop`], which the interpreter also uses for control flow such as `return` and `break`.

use std::fmt;
use std::rc::Rc;

pub(crate) type Outcome<T> = Result<T, Stop>;

/// The reason why an evaluation stopped early.
///
/// The first four variants are errors. Each of the last five is handled in one place, and aborts the proof like an
/// error if it turns up anywhere else.
#[derive(Clone, Debug)]
pub(crate) enum Stop {
    /// The source uses a Rust construct that the prover doesn't support. The prover never guesses what it means.
    Unsupported { description: String, line: Option<Line> },
    /// The proof refers to something that doesn't exist in the source.
    Missing { description: String, line: Option<Line> },
    /// The loop at this line modifies a local variable, and has no invariant that allows this.
    LoopWithoutInvariant(Line),
    /// z3 is missing, has exited or has reported an error.
    Solver(String),
    /// The interpreted code executed `return`.
    Return,
    /// The interpreted code executed `break`.
    Break,
    /// The interpreted code executed `continue`.
    Continue,
    /// An expression that had to be evaluated to a single formula has a side effect or needs to fork the path.
    Impure,
    /// There is nothing left to prove on this path.
    End,
}

impl Stop {
    /// Attaches a source line to an error that doesn't have one yet.
    pub(crate) fn at_line(self, line: &Line) -> Self {
        match self {
            Self::Unsupported { description, line: None } => {
                Self::Unsupported { description, line: Some(line.clone()) }
            }
            Self::Missing { description, line: None } => Self::Missing { description, line: Some(line.clone()) },
            other => other,
        }
    }
}

pub(crate) fn unsupported<T>(description: impl fmt::Display) -> Outcome<T> {
    Err(Stop::Unsupported { description: description.to_string(), line: None })
}

pub(crate) fn missing<T>(description: impl fmt::Display) -> Outcome<T> {
    Err(Stop::Missing { description: description.to_string(), line: None })
}

/// A line in one of the files that the prover reads.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Line {
    pub(crate) file: &'static str,
    pub(crate) number: usize,
    /// The name of the enclosing function, or an empty string if there is none.
    pub(crate) function: Rc<str>,
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.number)
    }
}
