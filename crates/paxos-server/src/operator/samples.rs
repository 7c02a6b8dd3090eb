//! The digests that a node takes of its state, so that nodes can compare them.
//!
//! Two nodes need digests of the same slot. They get them without an agreement, and without an entry in the log:
//!
//! - While writes go on, a node takes a sample at each multiple of a power of two. It selects the lowest power at which
//!   the samples cost little. If two nodes select different powers, they still share the multiples of the higher one.
//! - When the writes end, all nodes stay at the same slot, and take a sample there.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use paxos_kv::{AfterSlot, Comparable, Fold, catch_panic};
use paxos_messages::Slot;
use serde::{Deserialize, Serialize};

use crate::os::threads::spawn;

/// The answer to `Question::Samples`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Samples {
    /// The first slot that the node has not applied.
    pub(crate) applied: Slot,
    /// The digests of the whole state after all slots below these.
    pub(crate) digests: BTreeMap<Slot, u64>,
    /// The slots whose digests are being calculated.
    pub(crate) pending: Vec<Slot>,
    /// Whether a sample has shown that the digest in the status already covers the whole state.
    pub(crate) status_suffices: bool,
}

impl Samples {
    /// The newest slot of which both nodes have a digest, and whether these digests are equal.
    pub(crate) fn compare(&self, other: &Self) -> Option<(Slot, bool)> {
        self.digests.iter().rev().find_map(|(slot, digest)| Some((*slot, other.digests.get(slot)? == digest)))
    }
}

impl Default for Samples {
    fn default() -> Self {
        Self { applied: Slot(0), digests: BTreeMap::new(), pending: Vec::new(), status_suffices: false }
    }
}

/// Takes the samples of one node. All clones of this value share them.
#[derive(Clone, Default)]
pub(crate) struct Sampler(Arc<Mutex<Taken>>);

#[derive(Default)]
struct Taken {
    samples: Samples,
    pace: Pace,
}

/// Decides when a sample is due.
struct Pace {
    /// For each power of two, when the node has last applied a multiple of it.
    passed: [Instant; 65],
    /// When a sample was last due at such a multiple.
    last_multiple: Instant,
    /// When the last sample was finished.
    last: Instant,
    /// The pauses that would pay for each of the last two samples.
    costs: [Duration; 2],
}

impl Sampler {
    /// The function that takes the samples while writes go on.
    pub(crate) fn after_slot(&self) -> AfterSlot {
        let sampler = self.clone();
        AfterSlot::new(move |state| {
            if sampler.lock().pace.is_due(state.applied(), Instant::now()) {
                sampler.take(state);
            }
        })
    }

    /// Returns the samples. If the state is still at the slot `wanted`, first begins a sample of it.
    pub(crate) fn answer(&self, state: &dyn Comparable, wanted: Option<Slot>) -> Samples {
        if wanted == Some(state.applied()) && self.lock().samples.pending.is_empty() {
            self.take(state);
        }
        Samples { applied: state.applied(), ..self.lock().samples.clone() }
    }

    /// Whether the pause after the last sample is over.
    pub(crate) fn has_rested(&self) -> bool {
        let pace = &self.lock().pace;
        pace.pause() <= pace.last.elapsed()
    }

    fn take(&self, state: &dyn Comparable) {
        let slot = state.applied();
        let begin = Instant::now();
        {
            let Samples { digests, pending, .. } = &mut self.lock().samples;
            if digests.contains_key(&slot) || MOST_PENDING <= pending.len() {
                return;
            }
            pending.push(slot);
        }
        let digest = state.digest();
        let content = state.content();
        let cost = begin.elapsed() * PAUSE_AFTER_BLOCKING;
        let Some(content) = content else {
            self.lock().samples.status_suffices = true;
            return self.finish(slot, Some(digest), cost);
        };
        let sampler = self.clone();
        let hash = move || {
            let begin = Instant::now();
            let whole = catch_panic(content).ok().flatten().map(|hash| Fold::new().word(digest).word(hash).finish());
            sampler.finish(slot, whole, cost.max(begin.elapsed() * PAUSE_AFTER_HASHING));
        };
        if spawn("digest", hash).is_err() {
            self.finish(slot, None, cost);
        }
    }

    fn finish(&self, slot: Slot, digest: Option<u64>, cost: Duration) {
        let Taken { samples, pace } = &mut *self.lock();
        samples.pending.retain(|pending| *pending != slot);
        samples.digests.extend(digest.map(|digest| (slot, digest)));
        if KEPT < samples.digests.len() {
            samples.digests.pop_first();
        }
        (pace.last, pace.costs) = (Instant::now(), [pace.costs[1], cost]);
    }

    fn lock(&self) -> MutexGuard<'_, Taken> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Pace {
    /// Call this for each slot.
    fn is_due(&mut self, slot: Slot, now: Instant) -> bool {
        let power = slot.0.trailing_zeros() as usize;
        // After an idle time, the next multiples of all powers meet the first condition.
        let is_due = self.pause() <= now - self.passed[power] && self.pause() / 2 <= now - self.last_multiple;
        self.passed[..=power].fill(now);
        if is_due {
            self.last_multiple = now;
        }
        is_due
    }

    /// One slow sample does not count, because the system may have interrupted it.
    fn pause(&self) -> Duration {
        self.costs[0].min(self.costs[1]).max(SHORTEST_PAUSE)
    }
}

impl Default for Pace {
    fn default() -> Self {
        let now = Instant::now();
        Self { passed: [now; 65], last_multiple: now, last: now, costs: [Duration::ZERO; 2] }
    }
}

const SHORTEST_PAUSE: Duration = Duration::from_millis(250);
/// The pause after a sample, as a multiple of the time for which it has blocked the node.
const PAUSE_AFTER_BLOCKING: u32 = 200;
/// The same for the time on another thread.
const PAUSE_AFTER_HASHING: u32 = 30;
/// Each pending sample has a copy of the state. The second place keeps a request from displacing a sample that is due.
const MOST_PENDING: usize = 2;
/// The number of digests that a node keeps, for peers that are behind or take fewer samples.
const KEPT: usize = 128;

#[cfg(test)]
mod tests {
    use super::*;

    /// The slots of the samples, if the node applies one in each millisecond after an idle time.
    fn due(pause: u64, idle: u64) -> Vec<u64> {
        let mut pace = Pace { costs: [Duration::from_millis(pause); 2], ..Pace::default() };
        let begin = pace.last;
        (1..10_000).filter(|slot| pace.is_due(Slot(*slot), begin + Duration::from_millis(idle + slot))).collect()
    }

    #[test]
    fn expensive_samples_are_rare_and_at_slots_that_other_nodes_have_too() {
        assert_eq!(due(3_000, 0), [4_096, 8_192]);
        assert_eq!(due(1_500, 0), [2_048, 4_096, 6_144, 8_192]);
        assert_eq!(due(3_000, 60_000), [1, 2_048, 4_096, 8_192]);
    }
}
