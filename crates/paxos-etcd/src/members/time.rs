//! The time of a call about the members.
//!
//! A repeated request fails if the first one has had its effect, so the node tries almost as long as its client waits.
//! The end of this time is for the answer. No change begins in it, because the client would not learn that it was made.

use std::time::Duration;

use paxos_kv::members::Objection;
use tokio::time::Instant;

/// The time of one call.
#[derive(Clone, Copy)]
pub(crate) struct Time {
    /// Until when a change may begin.
    last_change: Instant,
    deadline: Instant,
}

impl Time {
    /// The time of a call that begins now, and whose client waits until `deadline`.
    pub(crate) fn until(deadline: Option<Instant>) -> Self {
        let now = Instant::now();
        let deadline = deadline.unwrap_or(now + WITHOUT_DEADLINE);
        Self { last_change: now + for_changes(deadline - now), deadline }
    }

    /// How long changes may still begin.
    pub(super) fn left(self) -> Duration {
        self.last_change - Instant::now()
    }

    /// Passes on the next step of a plan, unless it is a change that comes too late.
    pub(super) fn allow<T>(self, next: Option<T>) -> Result<Option<T>, Objection> {
        if next.is_some() && self.left().is_zero() { Err(Objection::InProgress) } else { Ok(next) }
    }

    /// How long an answer that is certain may still be delayed.
    pub(super) fn to_answer(self) -> Duration {
        ((self.deadline - Instant::now()) / 2).min(LONGEST_DELAY)
    }
}

fn for_changes(whole: Duration) -> Duration {
    whole.saturating_sub(FOR_ANSWER).max(whole / 2)
}

const FOR_ANSWER: Duration = Duration::from_secs(1);
const LONGEST_DELAY: Duration = Duration::from_secs(4);
const WITHOUT_DEADLINE: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_the_time_is_for_the_answer() {
        let changes = [0, 1_000, 5_000, 300_000].map(|whole| for_changes(Duration::from_millis(whole)).as_millis());
        assert_eq!(changes, [0, 500, 4_000, 299_000]);
        let over = Time::until(Some(Instant::now()));
        assert_eq!([Some(()), None].map(|next| over.allow(next)), [Err(Objection::InProgress), Ok(None)]);
    }
}
