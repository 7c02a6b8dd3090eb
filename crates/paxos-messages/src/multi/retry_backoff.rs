//! Exponential backoff for requests that get no reply.

/// An exponential backoff that decides when a node retries its request for data that it has missed.
///
/// A protocol has no clock, so the node calls [`should_retry`](Self::should_retry) at regular intervals, for example on
/// each heartbeat from its leader. It retries the request after one interval without progress, then after 2, 4, 8, and
/// so on.
///
/// A fixed timeout would fail on a slow link, where a large value takes many intervals to arrive. The node would keep
/// requesting the value while it was still in transit, and the copies would saturate the link. The node therefore
/// remembers how long it had to wait for a reply, and forgets this only once nothing is missing. As in TCP, a reply
/// that follows a retry is not measured, because it might be the reply to the original request (Karn's algorithm,
/// RFC 6298).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[doc(alias = "backoff")]
pub struct RetryBackoff {
    /// The number of intervals since the last progress.
    silent: u32,
    /// The value of `silent` at which the request is retried. 0 counts as 1.
    limit: u32,
    /// Whether the request has been retried since the last progress.
    is_repeated: bool,
}

impl RetryBackoff {
    /// Records that another interval has passed, with or without progress. Returns whether the node should retry its
    /// request now.
    pub fn should_retry(&mut self, has_progressed: bool) -> bool {
        if has_progressed {
            // Allow twice as long as this reply took, unless the reply follows a retry and can't be measured.
            let measured_limit = if self.is_repeated { 0 } else { 2 * self.silent };
            self.limit = self.limit.max(measured_limit).min(MAX_BACKOFF_INTERVALS);
            self.silent = 0;
            self.is_repeated = false;
            return false;
        }

        self.silent = self.silent.saturating_add(1);
        let should_retry = self.silent >= self.limit;
        if should_retry {
            // Double the total wait, but leave at most `MAX_BACKOFF_INTERVALS` between two retries.
            self.limit = self.silent.saturating_add(self.silent.min(MAX_BACKOFF_INTERVALS));
            self.is_repeated = true;
        }
        should_retry
    }
}

impl RetryBackoff {
    /// The initial state, which retries after one interval without progress.
    pub(super) const NEW: Self = Self { silent: 0, limit: 0, is_repeated: false };

    /// Resets the backoff, so that the next retry follows `limit` intervals without progress.
    pub(super) fn reset_to(&mut self, limit: u32) {
        *self = Self { limit: limit.min(MAX_BACKOFF_INTERVALS), ..Self::NEW };
    }
}

/// The maximum number of intervals between two requests.
const MAX_BACKOFF_INTERVALS: u32 = 64;

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    #[test]
    fn retries_back_off_exponentially_up_to_a_limit() {
        let mut backoff = RetryBackoff::default();
        let retry_intervals: Vec<_> = (1..=300).filter(|_| backoff.should_retry(false)).collect();
        assert_eq!(retry_intervals, [1, 2, 4, 8, 16, 32, 64, 128, 192, 256]);
    }

    /// On this link, each value takes five intervals to arrive.
    #[test]
    fn a_slow_link_causes_retries_only_for_the_first_value() {
        let mut backoff = RetryBackoff::default();
        // Runs five intervals and counts the retries. If a value arrives, it does so in the last interval.
        let mut count_retries =
            |value_arrives| (1..=5).filter(|interval| backoff.should_retry(value_arrives && *interval == 5)).count();

        assert_eq!([1, 2, 3].map(|_| count_retries(true)), [3, 0, 0]);
        assert_eq!([1, 2].map(|_| count_retries(false)), [0, 1], "now a value is lost");
    }
}
