//! Reads and writes the timestamps of script commands. A timestamp is stored in a comment, so other tools that read the
//! script ignore it:
//!
//! ```text
//! request n1 campaign  # at 0 ms, timeout 150 ms, delay 15 ms
//! crash n1  # at 412 ms
//! ```
//!
//! A command without a timestamp happens at the same time as the previous one. Settings stay in effect until a later
//! timestamp changes them.

use std::fmt;

use crate::Timing;

/// The time of a command, as recorded in the comment that follows it.
#[derive(Clone, Copy)]
pub(crate) struct Timestamp {
    /// Milliseconds since the clock started.
    pub(crate) time: u32,
    /// New settings, which apply from this command on.
    pub(crate) timing: Option<Timing>,
}

impl Timestamp {
    /// Parses the timestamp at the end of `command`. Returns `None` if there is no comment, or if it isn't a timestamp.
    pub(crate) fn parse(command: &str) -> Option<Self> {
        let (_, comment) = command.rsplit_once(TIMESTAMP_PREFIX)?;
        let mut fields = comment.split(", ");
        let mut next_millis = |label| fields.next()?.strip_prefix(label)?.strip_suffix(" ms")?.parse::<u32>().ok();

        let time = next_millis("")?.min(MAX_TIME_MS);
        let settings = next_millis("timeout ").zip(next_millis("delay "));
        let timing = settings.map(|(timeout, delay)| Timing { timeout, delay }.clamped());
        Some(Self { time, timing })
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{TIMESTAMP_PREFIX}{} ms", self.time)?;
        if let Some(Timing { timeout, delay }) = self.timing {
            write!(f, ", timeout {timeout} ms, delay {delay} ms")?;
        }
        Ok(())
    }
}

/// Returns `command` without its timestamp. Any other comment is kept.
pub(crate) fn without_timestamp(command: &str) -> &str {
    match command.rsplit_once(TIMESTAMP_PREFIX) {
        Some((bare_command, _)) if Timestamp::parse(command).is_some() => bare_command,
        _ => command,
    }
}

/// The start of a timestamp. It has two spaces because a script requires them between a value and a comment.
const TIMESTAMP_PREFIX: &str = "  # at ";
/// The latest time that a command can have, about eleven days. Adding a timer's duration to it can't overflow a `u32`.
const MAX_TIME_MS: u32 = 1_000_000_000;
