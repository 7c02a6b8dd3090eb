//! Batches commands that arrive together, so that a leader can propose them in a single message.

use alloc::vec::Vec;

use paxos_messages::multi::Request;
use paxos_process::{EffectsOf, Event, EventOf, Process};

/// Handles several events like [`Process::step_all`], but batches commands: each run of two or more consecutive
/// commands is passed to `propose_batch` in a single call.
pub fn step_batched<P: Process<Request = Request<V>>, V>(
    process: &mut P,
    events: impl IntoIterator<Item = EventOf<P>>,
    out: &mut EffectsOf<P>,
    propose_batch: impl Fn(&mut P, Vec<V>, &mut EffectsOf<P>),
) {
    let mut events = events.into_iter();
    if matches!(events.size_hint(), (_, Some(0 | 1))) {
        // There is at most one event, so there is nothing to batch.
        for event in events {
            process.step(event, out);
        }
        return;
    }

    let mut commands = Vec::new();
    loop {
        let event = events.next();
        if let Some(Event::Request(Request::Propose(command))) = event {
            if commands.is_empty() {
                // The remaining events are usually commands too. Reserving space avoids copying them as the list grows.
                let (min_remaining_events, _) = events.size_hint();
                commands.reserve(min_remaining_events.saturating_add(1));
            }
            commands.push(command);
            continue;
        }

        // The run of commands has ended, so propose it before handling the event that follows.
        match commands.len() {
            0 => {}
            1 => {
                let command = commands.remove(0);
                process.step(Event::Request(Request::Propose(command)), out);
            }
            _ => propose_batch(process, core::mem::take(&mut commands), out),
        }

        let Some(event) = event else { return };
        process.step(event, out);
    }
}
