//! Batching of commands that arrive together.

use alloc::vec::Vec;

use paxos_messages::multi::Request;
use paxos_process::{EffectsOf, Event, EventOf, Process};

/// Handles several events, like [`Process::step_all`], but passes each run of two or more consecutive commands to
/// `propose`.
pub fn step_together<P: Process<Request = Request<V>>, V>(
    process: &mut P,
    events: impl IntoIterator<Item = EventOf<P>>,
    out: &mut EffectsOf<P>,
    propose: impl Fn(&mut P, Vec<V>, &mut EffectsOf<P>),
) {
    let mut events = events.into_iter();
    if matches!(events.size_hint(), (_, Some(0 | 1))) {
        return events.for_each(|event| process.step(event, out));
    }
    let mut commands = Vec::new();
    loop {
        let event = events.next();
        if let Some(Event::Request(Request::Propose(command))) = event {
            if commands.is_empty() {
                // The remaining events are usually commands too. Reserving space avoids copying them as the list grows.
                commands.reserve(events.size_hint().0.saturating_add(1));
            }
            commands.push(command);
            continue;
        }
        match commands.len() {
            0 => {}
            1 => commands.drain(..).for_each(|one| process.step(Event::Request(Request::Propose(one)), out)),
            _ => propose(process, core::mem::take(&mut commands), out),
        }
        let Some(event) = event else { return };
        process.step(event, out);
    }
}
