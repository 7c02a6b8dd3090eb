//! The time budget of a call that changes the membership.
//!
//! A retried request fails if the first attempt has already taken effect, so the node keeps trying for almost as long
//! as its client waits. The end of the budget is reserved for the response. No change starts during that time, because
//! the client would never learn that it was made.

use std::time::Duration;

use paxos_kv::members::Objection;
use tokio::time::Instant;

/// The time that one call has left.
#[derive(Clone, Copy)]
pub(crate) struct TimeBudget {
    /// No change may start after this time.
    change_cutoff: Instant,
    /// When the client stops waiting.
    deadline: Instant,
}

impl TimeBudget {
    /// Creates the budget for a call that starts now and whose client waits until `deadline`.
    pub(crate) fn until(deadline: Option<Instant>) -> Self {
        let now = Instant::now();
        let deadline = deadline.unwrap_or(now + DEFAULT_TIMEOUT);
        Self { change_cutoff: now + time_for_changes(deadline - now), deadline }
    }

    /// Returns how much longer new changes may be started.
    pub(super) fn remaining(self) -> Duration {
        self.change_cutoff - Instant::now()
    }

    /// Returns `step`, which is the next membership change or `None` if there is none to make. Fails if there is a
    /// change but no time left to start it.
    pub(super) fn check_step<T>(self, step: Option<T>) -> Result<Option<T>, Objection> {
        if step.is_some() && self.remaining().is_zero() { Err(Objection::InProgress) } else { Ok(step) }
    }

    /// Returns how long the response may still be delayed once the outcome is certain. This is at most half of the time
    /// until the deadline.
    pub(super) fn max_response_delay(self) -> Duration {
        ((self.deadline - Instant::now()) / 2).min(MAX_RESPONSE_DELAY)
    }
}

/// Returns the part of a call's time during which changes may start, which is at least half.
fn time_for_changes(total: Duration) -> Duration {
    total.saturating_sub(RESERVED_RESPONSE_PERIOD).max(total / 2)
}

/// The time at the end of the budget that is reserved for the response.
const RESERVED_RESPONSE_PERIOD: Duration = Duration::from_secs(1);
const MAX_RESPONSE_DELAY: Duration = Duration::from_secs(4);
/// The budget of a call whose client has set no deadline.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn end_of_the_budget_is_reserved_for_the_response() {
        let change_times_ms =
            [0, 1_000, 5_000, 300_000].map(|total_ms| time_for_changes(Duration::from_millis(total_ms)).as_millis());
        assert_eq!(change_times_ms, [0, 500, 4_000, 299_000]);

        let expired = TimeBudget::until(Some(Instant::now()));
        assert_eq!([Some(()), None].map(|step| expired.check_step(step)), [Err(Objection::InProgress), Ok(None)]);
    }
}
