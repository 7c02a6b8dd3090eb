//! Exponential backoff between connection attempts.

use std::time::Duration;

use chacha20::{ChaCha8Rng, rand_core::SeedableRng};
use rand::RngExt;

/// Computes the delay before each connection attempt. The delay doubles after every failure, up to a maximum, and
/// includes random jitter.
pub(crate) struct Backoff {
    rng: ChaCha8Rng,
    current: Duration,
}

impl Backoff {
    pub(crate) fn new(seed: u64) -> Self {
        Self { rng: ChaCha8Rng::seed_from_u64(seed), current: INITIAL_BACKOFF }
    }

    pub(crate) fn reset(&mut self) {
        self.current = INITIAL_BACKOFF;
    }

    /// Returns a random delay between half of the current backoff and all of it, so that nodes that have lost the same
    /// peer don't all reconnect at once.
    pub(crate) fn next_delay(&mut self) -> Duration {
        let max_delay = self.current;
        self.current = (max_delay * 2).min(MAX_BACKOFF);
        self.rng.random_range(max_delay / 2..=max_delay)
    }
}

const INITIAL_BACKOFF: Duration = Duration::from_millis(20);
const MAX_BACKOFF: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_random_delay_doubles_up_to_a_maximum() {
        let mut backoff = Backoff::new(1);
        let mut max_delay = INITIAL_BACKOFF;

        for _ in 0..12 {
            let delay = backoff.next_delay();
            assert!(max_delay / 2 <= delay && delay <= max_delay, "{delay:?} of at most {max_delay:?}");
            max_delay = (max_delay * 2).min(MAX_BACKOFF);
        }
        assert_eq!(max_delay, MAX_BACKOFF);

        backoff.reset();
        assert!(backoff.next_delay() <= INITIAL_BACKOFF);
    }
}
