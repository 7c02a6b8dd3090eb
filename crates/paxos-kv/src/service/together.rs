//! Requests that arrive together.

use paxos_process::{EffectsOf, Event, EventOf, Process};

use super::{Log, Service};
use crate::{Ask, Command, Reply, Request, State};

impl<R: Log, S: State> Service<R, S> {
    /// Lets a command wait for the next batch, for a process that contains this one. The next call of `step_all`
    /// proposes it, also without events. Returns the refusal, if this node does not lead or has no room.
    ///
    /// The service calls neither [`State::check`] nor [`State::intercept`]. So the caller must have checked the
    /// command, and that it has a session.
    pub fn enqueue(&mut self, token: u64, command: &Command) -> Option<Reply> {
        self.push(Ok(()), |service| service.queue.push(&service.options, token, &command.borrowed()))
    }

    /// Handles several events. Their commands share a batch, and their reads share a confirmation, also if there is
    /// room to begin with the first of them at once.
    pub(super) fn step_together(&mut self, events: impl IntoIterator<Item = EventOf<Self>>, out: &mut EffectsOf<Self>) {
        for (nth, event) in (1..).zip(events) {
            match event {
                Event::Request(Request::Client { token, ask: ask @ (Ask::Execute(_) | Ask::Read(_)) })
                    if nth % TOGETHER != 0 =>
                {
                    self.ask(token, ask, out);
                }
                event => self.step(event, out),
            }
        }
        if let Some(request) = self.next_request() {
            self.drive(Event::Request(request), out);
        }
    }
}

/// After this many events, the waiting requests begin. More of them could exceed the limits for waiting reads, although
/// a leader with a lease can answer them at once.
const TOGETHER: u64 = 512;
