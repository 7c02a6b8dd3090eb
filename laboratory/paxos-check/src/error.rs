//! The reasons why a search can end without a [`Verdict`](crate::Verdict).

use std::{
    error::Error,
    fmt::{self, Debug, Display, Write as _},
    io,
};

use paxos_sim::{Choice, ChoiceOf, Packet, World, panics};

use crate::{Checkable, Progress};

/// An error from [`try_check`](crate::try_check). `C` is the type of a choice.
#[derive(Debug)]
#[non_exhaustive]
pub enum SearchError<C> {
    /// A process panicked, for example because one of its assertions failed.
    #[non_exhaustive]
    Panicked {
        /// The panic's message.
        message: String,
        /// The choices that lead from the initial world to the panic, which the last one causes. The search found no
        /// shorter run that fails.
        path: Vec<C>,
        /// The statistics up to the panic.
        progress: Box<Progress>,
    },
    /// The state file can't be used.
    File(io::Error),
}

impl<C> From<io::Error> for SearchError<C> {
    fn from(error: io::Error) -> Self {
        Self::File(error)
    }
}

impl<C> Display for SearchError<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Panicked { message, path, .. } => write!(f, "a process panicked in step {}: {message}", path.len()),
            Self::File(error) => Display::fmt(error, f),
        }
    }
}

impl<C: Debug> Error for SearchError<C> {}

impl<T, Q> SearchError<Choice<T, Q>> {
    /// Returns the state file's error. If a process panicked instead, panics with its message and the steps of the run.
    #[doc(hidden)]
    #[inline(never)]
    pub fn file_error_or_panic<P: Checkable<Timer = T, Request = Q>>(self, initial: &World<P>) -> io::Error {
        match self {
            Self::File(error) => error,
            Self::Panicked { message, path, .. } => {
                let steps = replaying(|| list_steps(initial, &path));
                panic!("{message}\nA process panicked in the last step of this run:{steps}")
            }
        }
    }
}

/// Calls `replay`, which repeats steps that the search has already taken without a panic. If it panics now, those steps
/// had a different result the second time.
pub(crate) fn replaying<T>(replay: impl FnOnce() -> T) -> T {
    panics::catch(replay)
        .unwrap_or_else(|message| panic!("{NOT_DETERMINISTIC}\nnote: the replay failed with: {message}"))
}

/// The panic message for a replay that doesn't reach the state that the search found.
pub(crate) const NOT_DETERMINISTIC: &str = "\
the same steps gave a different result when the search repeated them, so the process probably isn't deterministic
help: look for iteration over a `HashMap` or `HashSet`, a clock, random numbers or state outside the process";

/// Lists the choices in `path`, one per line. This isn't a script, because a [`Checkable`] process doesn't have to
/// implement `Display`.
fn list_steps<P: Checkable>(initial: &World<P>, path: &[ChoiceOf<P>]) -> String {
    let mut world = initial.clone();
    let mut text = String::new();

    for (number, choice) in (1..).zip(path) {
        let with_message = |verb: &str, index: usize| {
            let Packet { from, to, message } = &world.network()[index];
            format!("{verb} {from} → {to} {message:?}")
        };
        let step = match choice {
            Choice::Deliver(index) => with_message("Deliver", *index),
            Choice::Duplicate(index) => with_message("Duplicate", *index),
            Choice::Drop(index) => with_message("Drop", *index),
            other => format!("{other:?}"),
        };
        _ = write!(text, "\n{number:>4}. {step}");

        // The last choice would panic again.
        if number < path.len() {
            world.apply(choice, &mut ());
        }
    }
    text
}
