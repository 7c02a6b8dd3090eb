//! Measures the times for the table in a way that tolerates a busy machine.
//!
//! Other programs disturb a benchmark in two ways. They take the CPU away from it, which we exclude by reading the
//! thread's CPU time. They also slow the CPU down for a while, through shared caches and cores. We therefore take many
//! short samples of the variants in rotation, and compare each sample only with another from the same round.

use std::{
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    sync::LazyLock,
    time::{Duration, Instant},
};

/// A function that returns the time since some fixed moment.
pub(crate) type Clock = fn() -> Duration;

/// Runs a variant for a few milliseconds, and returns the nanoseconds that each operation took on the given clock.
pub(crate) type Sampler = Box<dyn Fn(Clock) -> f64>;

/// The table's clock, and the name of what it measures.
pub(crate) static TABLE_CLOCK: LazyLock<(Clock, &str)> = LazyLock::new(|| choose_clock(thread_cpu_time));

/// The coarsest step that a clock may have, which is a small fraction of a sample.
const MAX_CLOCK_STEP: Duration = Duration::from_micros(20);

/// How many times [`choose_clock`] tries to see the clock take a small step.
const CLOCK_PROBES: usize = 10_000;

/// The number of samples of each variant.
pub(crate) const ROUNDS: usize = 101;

/// Returns each variant's nanoseconds per operation. This is its median ratio to the variant at index `reference`,
/// multiplied by that variant's median time.
pub(crate) fn measure_in_rotation(samplers: &[Sampler], reference: usize) -> Vec<f64> {
    let (clock, _) = *TABLE_CLOCK;

    let mut rounds = Vec::new();
    for round in 0..ROUNDS {
        // Shuffle the variants, because each one inherits the caches and the heap from the one before it.
        let mut order = Vec::from_iter(0..samplers.len());
        order.sort_by_key(|variant| BuildHasherDefault::<DefaultHasher>::new().hash_one((round, variant)));

        let mut times = vec![0.0; samplers.len()];
        for variant in order {
            times[variant] = samplers[variant](clock);
            assert!(times[variant] > 0.0, "this system's clock is too coarse to time a sample");
        }
        rounds.push(times);
    }

    let reference_time = median(rounds.iter().map(|times| times[reference]));
    let ratio = |variant: usize| median(rounds.iter().map(|times| times[variant] / times[reference]));
    (0..samplers.len()).map(|variant| ratio(variant) * reference_time).collect()
}

/// Returns `cpu_clock` if it is precise enough to time a sample, and otherwise the clock for elapsed time.
///
/// This has to watch the clock, because gVisor reports a resolution of 1 ns but counts CPU time in steps of 10 ms.
pub(crate) fn choose_clock(cpu_clock: Clock) -> (Clock, &'static str) {
    let mut previous = cpu_clock();
    for _ in 0..CLOCK_PROBES {
        let now = cpu_clock();
        if now > previous && now - previous <= MAX_CLOCK_STEP {
            return (cpu_clock, "CPU time");
        }
        previous = now;
    }

    (elapsed_time, "elapsed time (for lack of a precise CPU clock)")
}

/// The clock for criterion's rows.
pub(crate) fn elapsed_time() -> Duration {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    START.elapsed()
}

#[cfg(any(target_os = "linux", target_os = "macos"))]
fn thread_cpu_time() -> Duration {
    nix::time::ClockId::CLOCK_THREAD_CPUTIME_ID.now().expect("a thread can read its own CPU time").into()
}

/// Never advances, so that the table uses elapsed time. Windows updates a thread's CPU time only at each scheduler
/// tick, which is longer than most samples.
#[cfg(not(any(target_os = "linux", target_os = "macos")))]
fn thread_cpu_time() -> Duration {
    Duration::ZERO
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values = Vec::from_iter(values);
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
