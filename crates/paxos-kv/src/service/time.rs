//! How the service notices that time passes, and how long commands wait for their outcome.

use paxos_messages::multi::Heartbeat;
use paxos_process::{EffectsOf, Event, EventOf};

use super::{Log, PIECE, Service, answer_all};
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
        if self.shrinking.is_urgent {
            self.may_write += 4 * PIECE;
        }
    }

    /// This node no longer leads. It refuses the waiting reads, and the commands that it has not proposed. Proposed
    /// commands may still be chosen.
    pub(super) fn stop_leading(&mut self, out: &mut EffectsOf<Self>) {
        let reply = Reply::NotLeader { leader: self.leader };
        answer_all(self.queue.stop_leading(OLD_BATCH_TICKS), &reply, out);
        answer_all(self.reads.take_all().into_iter().map(|(token, _)| token), &reply, out);
    }
}

/// The number of heartbeats and timeouts after which a former leader no longer waits for its batches. A new leader
/// first gets those values chosen that have votes in earlier ballots. So a batch is probably chosen soon or never.
const OLD_BATCH_TICKS: u8 = 4;
