//! The unit in which a run measures time.

/// Timed runs count simulated milliseconds. Search runs have no clock and count turns instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clock {
    Milliseconds,
    Turns,
}

impl Clock {
    pub(crate) fn format_time(self, amount: u64) -> String {
        if self == Self::Turns { format!("turn {amount}") } else { format!("{amount} ms") }
    }

    pub(crate) fn unit(self) -> &'static str {
        if self == Self::Turns { "turns" } else { "ms" }
    }
}
