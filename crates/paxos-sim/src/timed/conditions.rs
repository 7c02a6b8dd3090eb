//! The conditions of a simulated run: how long operations take, and how often each kind of fault happens. A run starts
//! with a *fault phase*, after which all faults end and the cluster must recover.

use std::mem;

use chacha20::ChaCha8Rng;
use paxos_process::NodeSet;
use rand::{RngExt, SeedableRng};

use super::{
    Jitter, Kind, Limits,
    event_queue::{Time, nanoseconds},
};

/// The delays and faults that apply during a run's fault phase. This type is public so that benchmarks can set exact
/// values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Conditions {
    /// The minimum delay between each pair of nodes, in nanoseconds. There is one row per sender, ordered by node ID.
    pub latency: Vec<Vec<Time>>,
    /// The random delay that is added to each message's latency.
    pub jitter: Jitter,
    /// The number of messages per thousand that are lost.
    pub loss: u32,
    /// The number of messages per thousand that are duplicated. The duplicate may arrive long after it is relevant.
    pub copies: u32,
    /// The number of messages per thousand that are delayed for a very long time.
    pub late: u32,
    /// The maximum clock drift, in thousandths. Each node gets its own drift, which is constant throughout the run.
    pub drift: u32,
    /// The number of timers per thousand that fire late.
    pub timers_late: u32,
    /// The number of steps per hundred thousand after which the node crashes, before that step's records are durable.
    pub boundary: u32,
    /// The faults that start at random times, each with the mean interval between its occurrences in nanoseconds.
    pub strikes: Vec<(Kind, Time)>,
    /// The disk faults that a crash can cause.
    pub disk: DiskFaults,
    /// The time that normal operations take.
    pub costs: Costs,
    /// The duration of the fault phase in nanoseconds. The system's [`Limits`] may end the phase earlier.
    pub lasting: Time,
}

/// What a crash can do to the node's disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskFaults {
    /// Whether a write can be torn, so that only a prefix of the unsynced bytes reaches the disk.
    pub torn: bool,
    /// Whether unsynced records can be replaced by zeros.
    pub zeros: bool,
    /// Whether later bytes can reach the disk while earlier ones are missing.
    pub holes: bool,
    /// The number of crashes per thousand that corrupt synced data.
    pub damage: u32,
}

/// The time that normal operations take.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Costs {
    /// The time that a node takes for one step, in nanoseconds.
    pub step: Time,
    /// The time to transmit one byte, in nanoseconds. A sender has to finish transmitting one message before it can
    /// start the next.
    pub byte: Time,
    /// The minimum and maximum duration of a sync, in nanoseconds.
    pub sync: (Time, Time),
}

/// The cost of the work that [`Costs`] doesn't cover. By default, this work takes no time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hardware {
    /// The CPU time to send a message to one node or a response to a client, in nanoseconds.
    pub send: Time,
    /// The CPU time to encode or decode a thousand bytes, in nanoseconds.
    pub kilobyte: Time,
    /// The time to transmit a thousand bytes, in nanoseconds. This is added to [`Costs::byte`].
    pub wire: Time,
    /// The extra time that a sync takes per thousand bytes written, in nanoseconds.
    pub written: Time,
    /// How long a sync also keeps the CPU busy, in nanoseconds.
    pub flush: Time,
    /// Whether each link delivers its messages in order, as a TCP connection does.
    pub in_order: bool,
    /// The number of CPU cores that the nodes share, or `None` if each node has its own.
    pub cores: Option<usize>,
}

impl Conditions {
    /// Conditions without any faults. Every message takes 0.5 ms and every sync takes 0.25 ms.
    #[must_use]
    pub fn calm(node_count: usize) -> Self {
        let costs = Costs { sync: (250 * MICROSECOND, 250 * MICROSECOND), ..Costs::default() };
        Self {
            latency: vec![vec![500 * MICROSECOND; node_count]; node_count],
            costs,
            lasting: Time::MAX,
            ..Self::default()
        }
    }

    /// Generates random conditions from `seed` for swarm testing, in which each run enables a different subset of the
    /// kinds of faults. On average, fewer than half of them are enabled, each at a random rate.
    #[must_use]
    pub fn swarm(seed: u64, members: NodeSet, limits: &Limits) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(CONDITIONS_RNG_STREAM);

        let node_count = members.len();
        // Pick a fast, medium or slow network, and give each link its own latency.
        let max_latency = [200 * MICROSECOND, 2 * MILLISECOND, 20 * MILLISECOND][rng.random_range(0..3)];
        let rows = (0..node_count)
            .map(|_| (0..node_count).map(|_| rng.random_range(max_latency / 10..=max_latency)).collect());
        let latency = rows.collect();
        let jitter = match rng.random_range(0..3) {
            0 => Jitter::None,
            1 => Jitter::Exponential(max_latency / 2),
            _ => Jitter::HeavyTail(max_latency / 4),
        };

        // Each of these faults is enabled with a probability of one half.
        let mut pick_rate = |max: u32| if rng.random_bool(0.5) { rng.random_range(1..=max) } else { 0 };
        let loss_rate = pick_rate(200);
        let duplicate_rate = pick_rate(200);
        let late_rate = pick_rate(50);
        let max_drift = pick_rate(200);
        let late_timer_rate = pick_rate(100);
        let step_crash_rate = pick_rate(300);
        let torn = pick_rate(1) > 0;
        let zeros = pick_rate(1) > 0;
        let holes = pick_rate(1) > 0;
        let disk = DiskFaults { torn, zeros, holes, damage: pick_rate(300) };

        // Each enabled fault happens between once and twelve times per fault phase, on average.
        let fault_phase = nanoseconds(limits.faults);
        let mut scheduled_faults = Vec::new();
        for kind in SCHEDULED_FAULTS {
            if rng.random_bool(0.3) {
                scheduled_faults.push((kind, rng.random_range(fault_phase / 12..=fault_phase)));
            }
        }

        let min_sync_time = [20 * MICROSECOND, MILLISECOND, 5 * MILLISECOND][rng.random_range(0..3)];
        let costs = Costs { step: 0, byte: 0, sync: (min_sync_time, min_sync_time * rng.random_range(1..=4)) };
        let lasting = fault_phase;
        Self {
            latency,
            jitter,
            loss: loss_rate,
            copies: duplicate_rate,
            late: late_rate,
            drift: max_drift,
            timers_late: late_timer_rate,
            boundary: step_crash_rate,
            strikes: scheduled_faults,
            disk,
            costs,
            lasting,
        }
    }

    /// The kinds of faults that are enabled, a subset of [`Kind::FAULTS`].
    #[must_use]
    pub fn faults(&self) -> Vec<Kind> {
        // `disable` reports whether a kind was enabled, so call it on a copy.
        Kind::FAULTS.into_iter().filter(|kind| self.clone().disable(*kind)).collect()
    }

    /// Disables all faults except the given kinds, whose rates stay the same.
    pub fn only(&mut self, kinds: &[Kind]) {
        for kind in Kind::FAULTS.into_iter().filter(|kind| !kinds.contains(kind)) {
            self.disable(kind);
        }
    }

    /// Disables a kind of fault, and returns whether it was enabled.
    pub(super) fn disable(&mut self, kind: Kind) -> bool {
        let rate = match kind {
            Kind::Lost => &mut self.loss,
            Kind::Copied => &mut self.copies,
            Kind::Late => &mut self.late,
            Kind::Drifted => &mut self.drift,
            Kind::TimerLate => &mut self.timers_late,
            Kind::AtBoundary => &mut self.boundary,
            Kind::Flipped => &mut self.disk.damage,
            Kind::Torn => return mem::take(&mut self.disk.torn),
            Kind::Zeroed => return mem::take(&mut self.disk.zeros),
            Kind::Hole => return mem::take(&mut self.disk.holes),
            other => return self.strikes.extract_if(.., |(kind, _)| *kind == other).count() > 0,
        };
        mem::take(rate) > 0
    }

    /// The maximum duration of a single fault, in nanoseconds: a fifth of the fault phase, but at least a millisecond.
    pub(super) fn max_fault_duration(limits: &Limits) -> Time {
        nanoseconds(limits.faults / 5).max(MILLISECOND)
    }
}

/// The faults that start at random times. `Crashed` is listed twice to make it more frequent. The remaining faults
/// aren't scheduled, because they apply to a message, a timer, a clock, a step or a crash.
const SCHEDULED_FAULTS: [Kind; 18] = {
    use Kind::*;
    [
        Isolated, OneWay, Halves, Bridge, Chain, Ring, Flapped, Clogged, Swizzled, Paused, Slowed, Crashed, Crashed,
        AllCrashed, Looped, SyncFailed, DiskFull, Replaced,
    ]
};

/// The random number stream from which the conditions are generated. Using a separate stream keeps them from affecting
/// the run's other random numbers.
const CONDITIONS_RNG_STREAM: u64 = 7;

pub(super) const MICROSECOND: Time = 1_000;
pub(super) const MILLISECOND: Time = 1_000_000;

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn every_kind_of_fault_can_be_disabled() {
        let limits = Limits { faults: Duration::from_secs(1), healing: Duration::from_secs(1), choices: 1 };
        let mut generated_kinds = Vec::new();

        for seed in 0..200 {
            let mut conditions = Conditions::swarm(seed, NodeSet::first(3), &limits);
            let enabled = conditions.faults();
            if let Some(first) = enabled.first() {
                conditions.only(&enabled[1..]);
                assert_eq!(conditions.faults(), enabled[1..], "without {first}");
            }
            conditions.only(&[]);
            assert_eq!(conditions.faults(), []);
            generated_kinds.extend(enabled);
        }

        for kind in Kind::FAULTS {
            assert!(generated_kinds.contains(&kind), "{kind} is never drawn");
        }
        assert!(Conditions::calm(3).faults().is_empty());
    }
}
