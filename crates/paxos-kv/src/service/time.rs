//! How the service notices that time passes.

use paxos_messages::multi::Heartbeat;
use paxos_process::{EffectsOf, Event, EventOf};

use super::{Log, Service, answer_all};
use crate::{Reply, State};

impl<R: Log, S: State> Service<R, S> {
    /// Notes the leader's ballot, and measures how long proposed commands have waited. The service has no clock. So it
    /// counts the regular heartbeats of a leader and the timeouts of its own replica.
    pub(super) fn note_time(&mut self, event: &EventOf<R>, out: &mut EffectsOf<Self>) {
        match event {
            Event::Receive { from, message } => match message.sign_of_life(*from) {
                Some(heard) => self.heartbeat = self.heartbeat.max(Some(heard)),
                None => return,
            },
            Event::Timeout(_) => {}
            Event::Start | Event::Request(_) => return,
        }
        answer_all(self.queue.expire(), &Reply::Unknown, out);
    }
}
