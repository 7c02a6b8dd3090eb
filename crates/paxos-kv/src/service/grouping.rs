//! Groups requests that arrive together, so that they share a batch or a read confirmation.

use paxos_process::{EffectsOf, Event, EventOf, Process};

use super::{Log, Service};
use crate::{Ask, Command, Reply, Request, State};

impl<R: Log, S: State> Service<R, S> {
    /// Queues a command for the next batch, for use by a process that wraps this one. The next call to `step_all`
    /// proposes it, even if that call has no events. Returns the rejection if this node isn't the leader or the queue
    /// is full.
    ///
    /// This bypasses [`State::check`] and [`State::intercept`], so the caller must already have validated the command
    /// and made sure that it has a session.
    pub fn enqueue(&mut self, token: u64, command: &Command) -> Option<Reply> {
        self.admit(Ok(()), |service| service.queue.push(&service.options, token, &command.borrowed()))
    }

    /// Handles several events as a group. Their commands share a batch and their reads share a confirmation, even if
    /// the pipeline could have taken the first one immediately.
    pub(super) fn step_grouped(&mut self, events: impl IntoIterator<Item = EventOf<Self>>, out: &mut EffectsOf<Self>) {
        for (event_count, event) in (1..).zip(events) {
            match event {
                // Only queue commands and reads. Any other event, and every `MAX_GROUP_EVENTS`th one, takes a full
                // step.
                Event::Request(Request::Client { token, ask: ask @ (Ask::Execute(_) | Ask::Read(_)) })
                    if event_count % MAX_GROUP_EVENTS != 0 =>
                {
                    self.on_client_request(token, ask, out);
                }
                event => self.step(event, out),
            }
        }

        if let Some(request) = self.next_replica_request() {
            self.drive_replica(Event::Request(request), out);
        }
    }
}

/// The number of events after which the queued requests are submitted. A larger group could exceed the limit on pending
/// reads, even though a leader with a lease could serve them immediately.
const MAX_GROUP_EVENTS: u64 = 512;
