//! Random delays, computed with integer arithmetic only. A run must be identical on every machine, and the last bit of
//! a floating-point logarithm can differ between machines.

use chacha20::ChaCha8Rng;
use rand::{Rng, RngExt};

use super::event_queue::Time;

/// The distribution of the random delay that is added to each message's latency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Jitter {
    /// No extra delay. Messages on a link stay in order unless a fault delays or duplicates one of them.
    #[default]
    None,
    /// An exponential distribution with this mean in nanoseconds. It models queueing delays.
    Exponential(Time),
    /// A heavy-tailed distribution. Most delays are at most this many nanoseconds, but some are up to about a thousand
    /// times longer. Doubling a delay halves its frequency. It models retransmissions and pauses.
    HeavyTail(Time),
}

impl Jitter {
    /// Picks a delay from this distribution.
    pub(super) fn sample(self, rng: &mut ChaCha8Rng) -> Time {
        match self {
            Self::None => 0,
            Self::Exponential(mean) => exponential(rng, mean),
            Self::HeavyTail(scale) => heavy_tail(rng, scale),
        }
    }
}

/// Samples an exponentially distributed delay with the given mean.
///
/// This uses von Neumann's method, which only compares random numbers (*Various Techniques Used in Connection with
/// Random Digits*, 1951). It generates descending sequences until one has an odd length. The first number in that
/// sequence is the result's fractional part, and the number of rejected sequences is its integer part.
pub(super) fn exponential(rng: &mut ChaCha8Rng, mean: Time) -> Time {
    let mut integer_part = 0;
    loop {
        // Generate numbers for as long as they keep descending.
        let first = rng.next_u32();
        let mut previous = first;
        let mut sequence_len = 1;
        loop {
            let next = rng.next_u32();
            if next > previous {
                break;
            }
            previous = next;
            sequence_len += 1;
        }

        if sequence_len % 2 == 1 {
            // `first` is a fraction of 2^32, so the shift turns the product into that fraction of the mean.
            let fraction_of_mean = ((u128::from(mean) * u128::from(first)) >> 32) as Time;
            return integer_part * mean + fraction_of_mean;
        }
        integer_part += 1;
    }
}

/// Samples a delay of up to about a thousand times `scale`. Doubling a delay halves its frequency.
pub(super) fn heavy_tail(rng: &mut ChaCha8Rng, scale: Time) -> Time {
    const MAX_DOUBLINGS: u32 = 10;

    // A random number has exactly n trailing zeros with a probability of 1 in 2^(n + 1).
    let doublings = rng.next_u32().trailing_zeros().min(MAX_DOUBLINGS);
    rng.random_range(0..=scale << doublings)
}

/// Returns true with a probability of `rate` per thousand. A rate of 0 consumes no random number.
pub(super) fn happens_per_mille(rng: &mut ChaCha8Rng, rate: u32) -> bool {
    rate > 0 && rng.next_u32() % 1_000 < rate
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn exponential_delays_have_the_expected_mean_and_tail() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let samples: Vec<Time> = (0..100_000).map(|_| exponential(&mut rng, 1_000)).collect();

        let mean = samples.iter().sum::<Time>() / 100_000;
        assert!((980..1_020).contains(&mean), "{mean}");

        // A fraction e^-1 of the delays exceed the mean, and e^-3 exceed three times the mean.
        let count_above = |bound| samples.iter().filter(|delay| **delay > bound).count();
        assert!((36_000..37_600).contains(&count_above(1_000)), "{}", count_above(1_000));
        assert!((4_600..5_400).contains(&count_above(3_000)), "{}", count_above(3_000));
    }

    #[test]
    fn heavy_tailed_delays_are_bounded_and_rarely_long() {
        let mut rng = ChaCha8Rng::seed_from_u64(2);
        let samples: Vec<Time> = (0..100_000).map(|_| heavy_tail(&mut rng, 1_000)).collect();

        let count_above = |bound| samples.iter().filter(|delay| **delay > bound).count();
        assert!((100..2_000).contains(&count_above(100_000)), "{}", count_above(100_000));
        assert_eq!(count_above(1_024_000), 0);
    }
}
