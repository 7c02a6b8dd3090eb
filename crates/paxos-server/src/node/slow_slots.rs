//! Warns if a state machine is slow. Its node sends no heartbeat and no vote meanwhile, so users would otherwise only
//! see elections without a reason.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use paxos_kv::{Execution, Witness};
use paxos_messages::Slot;
use paxos_process::NodeId;
use tracing::warn;

use crate::node::settings::Settings;

/// Measures how long each slot takes. Many commands in one slot stop the node as long as one slow command.
pub(crate) struct SlowSlots {
    node: NodeId,
    machine: String,
    /// The shortest election timeout.
    election: Duration,
    state: Mutex<State>,
}

struct State {
    /// When the current slot has begun, and how many commands it has executed.
    begun: Instant,
    commands: u64,
    warned: Option<Instant>,
}

impl SlowSlots {
    /// `None` without a state machine of your own.
    pub(crate) fn of(settings: &Settings) -> Option<Arc<dyn Witness>> {
        let machine = settings.program.as_ref().and(settings.machine.clone())?;
        let state = Mutex::new(State { begun: Instant::now(), commands: 0, warned: None });
        Some(Arc::new(Self { node: settings.id, machine, election: *settings.config.election.start(), state }))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Witness for SlowSlots {
    fn before_slot(&self) {
        let mut state = self.lock();
        (state.begun, state.commands) = (Instant::now(), 0);
    }

    fn executed(&self, _: &Execution<'_>) {
        self.lock().commands += 1;
    }

    fn after_slot(&self, slot: Slot) {
        let Self { node, machine, election, .. } = self;
        let mut state = self.lock();
        if let Some(time) = state.warning(Instant::now(), *election) {
            warn!(
                target: "paxos::apply", %node, machine, %slot, commands = state.commands, ms = time.as_millis() as u64,
                "`apply` is slow, and the node can't send heartbeats or votes while it runs. If it takes longer than \
                 {election:?}, it can trigger an election. Move slow work out of the state machine, or increase the \
                 election timeout"
            );
        }
    }
}

impl State {
    /// The time of the slot that ends `now`, if it needs a warning.
    fn warning(&mut self, now: Instant, election: Duration) -> Option<Duration> {
        let time = now - self.begun;
        let is_due = 0 < self.commands && election / 2 <= time && self.warned.is_none_or(|last| last + PAUSE <= now);
        is_due.then(|| {
            self.warned = Some(now);
            time
        })
    }
}

/// The shortest time between two warnings.
const PAUSE: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_an_election_timeout_gives_a_warning_but_only_one_in_a_minute() {
        let (start, ms) = (Instant::now(), Duration::from_millis);
        let mut state = State { begun: start, commands: 1, warned: None };
        let slots = [(0, 99), (100, 200), (300, 900), (59_000, 60_199), (60_200, 60_500)];
        let warnings = slots.map(|(begin, end)| {
            state.begun = start + ms(begin);
            state.warning(start + ms(end), ms(200))
        });
        assert_eq!(warnings, [None, Some(ms(100)), None, None, Some(ms(300))]);
    }
}
