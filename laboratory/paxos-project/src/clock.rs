//! The unit in which a run measures time, and how the grader's messages print it.

/// The unit of time. Timed runs count simulated milliseconds. Search runs count *turns*, each of which gives one leader
/// a chance to act.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clock {
    Milliseconds,
    Turns,
}

impl Clock {
    pub(crate) fn format_time(self, time: u64) -> String {
        if self == Self::Turns { format!("turn {time}") } else { format!("{time} ms") }
    }

    pub(crate) fn unit_name(self) -> &'static str {
        if self == Self::Turns { "turns" } else { "ms" }
    }
}
