//! The unit of the times in a run.

/// What the times of a run count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clock {
    Milliseconds,
    /// The turns of a search.
    Turns,
}

impl Clock {
    pub(crate) fn time(self, time: u64) -> String {
        if self == Self::Turns { format!("turn {time}") } else { format!("{time} ms") }
    }

    pub(crate) fn unit(self) -> &'static str {
        if self == Self::Turns { "turns" } else { "ms" }
    }
}
