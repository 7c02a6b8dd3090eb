//! The time of a command. It stands in a comment, which other readers of a script skip:
//!
//! ```text
//! request n1 campaign  # at 0 ms, timeout 150 ms, delay 15 ms
//! crash n1  # at 412 ms
//! ```
//!
//! A command without a stamp happens at the time of the command before it. The settings stay until a stamp has others.

use std::fmt;

use crate::Timing;

/// The comment after a command.
#[derive(Clone, Copy)]
pub(crate) struct Stamp {
    pub(crate) at: u32,
    /// New settings, which apply from this command on.
    pub(crate) timing: Option<Timing>,
}

impl Stamp {
    /// `None` if the command has no comment, or another one.
    pub(crate) fn of(command: &str) -> Option<Self> {
        let mut parts = command.rsplit_once(START)?.1.split(", ");
        let mut time = |name| parts.next()?.strip_prefix(name)?.strip_suffix(" ms")?.parse::<u32>().ok();
        let at = time("")?.min(LATEST);
        let timing = time("timeout ").zip(time("delay "));
        Some(Self { at, timing: timing.map(|(timeout, delay)| Timing { timeout, delay }.within_limits()) })
    }
}

impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{START}{} ms", self.at)?;
        self.timing.map_or(Ok(()), |Timing { timeout, delay }| write!(f, ", timeout {timeout} ms, delay {delay} ms"))
    }
}

pub(crate) fn without_stamp(command: &str) -> &str {
    command.rsplit_once(START).filter(|_| Stamp::of(command).is_some()).map_or(command, |(command, _)| command)
}

/// After a value, a comment needs two spaces.
const START: &str = "  # at ";
/// About eleven days. The sum of this time and the length of a timer fits into `u32`.
const LATEST: u32 = 1_000_000_000;
