//! Warns when a custom state machine is slow. A node can't send heartbeats or votes while it applies commands, so
//! without this warning, users would only see unexplained elections.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use paxos_kv::{Execution, Witness};
use paxos_messages::Slot;
use paxos_process::NodeId;
use tracing::warn;

use crate::node::settings::Settings;

/// Measures how long it takes to apply each slot. Whole slots are timed because many commands in one slot block the
/// node just as a single slow command does. The store calls it through the [`Witness`] trait.
pub(crate) struct SlowSlotDetector {
    node: NodeId,
    /// The name of the state machine.
    machine: String,
    /// The minimum election timeout.
    election_timeout: Duration,
    timing: Mutex<SlotTiming>,
}

/// The measurements for the slot that is being applied.
struct SlotTiming {
    /// When the node started applying the current slot.
    slot_start: Instant,
    /// The number of commands executed in the current slot.
    commands: u64,
    last_warning_at: Option<Instant>,
}

impl SlowSlotDetector {
    /// Creates the detector, or returns `None` if the node has no custom state machine.
    pub(crate) fn from_settings(settings: &Settings) -> Option<Arc<dyn Witness>> {
        let machine = settings.program.as_ref().and(settings.machine.clone())?;
        let timing = Mutex::new(SlotTiming { slot_start: Instant::now(), commands: 0, last_warning_at: None });
        Some(Arc::new(Self { node: settings.id, machine, election_timeout: *settings.config.election.start(), timing }))
    }

    fn lock(&self) -> MutexGuard<'_, SlotTiming> {
        self.timing.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Witness for SlowSlotDetector {
    fn before_slot(&self) {
        let mut timing = self.lock();
        timing.slot_start = Instant::now();
        timing.commands = 0;
    }

    fn executed(&self, _: &Execution<'_>) {
        self.lock().commands += 1;
    }

    fn after_slot(&self, slot: Slot) {
        let Self { node, machine, election_timeout, .. } = self;
        let mut timing = self.lock();
        if let Some(elapsed) = timing.finish_slot(Instant::now(), *election_timeout) {
            warn!(
                target: "paxos::apply", %node, machine, %slot,
                commands = timing.commands, ms = elapsed.as_millis() as u64,
                "`apply` is slow, and the node can't send heartbeats or votes while it runs. If it takes longer than \
                 {election_timeout:?}, it can trigger an election. Move slow work out of the state machine, or \
                 increase the election timeout"
            );
        }
    }
}

impl SlotTiming {
    /// Finishes timing the current slot at `now`. Returns the time that the slot took if a warning is due: the slot
    /// held commands and took at least half of `election_timeout`, and there has been no recent warning.
    fn finish_slot(&mut self, now: Instant, election_timeout: Duration) -> Option<Duration> {
        let elapsed = now - self.slot_start;
        let is_slow = self.commands > 0 && elapsed >= election_timeout / 2;
        let is_warning_due = is_slow && self.last_warning_at.is_none_or(|previous| now >= previous + WARNING_INTERVAL);
        if !is_warning_due {
            return None;
        }

        self.last_warning_at = Some(now);
        Some(elapsed)
    }
}

/// The minimum time between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warns_at_half_an_election_timeout_at_most_once_a_minute() {
        let origin = Instant::now();
        let ms = Duration::from_millis;
        let mut timing = SlotTiming { slot_start: origin, commands: 1, last_warning_at: None };
        // The start and end of each slot. The first is fast, and the third and fourth end within a minute of a warning.
        let slot_times_ms = [(0, 99), (100, 200), (300, 900), (59_000, 60_199), (60_200, 60_500)];

        let warnings = slot_times_ms.map(|(start, end)| {
            timing.slot_start = origin + ms(start);
            timing.finish_slot(origin + ms(end), ms(200))
        });

        assert_eq!(warnings, [None, Some(ms(100)), None, None, Some(ms(300))]);
    }
}
