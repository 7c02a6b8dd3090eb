//! Raft as it was measured in the 2014 paper, for the `raft-2014` contender.
//!
//! This wrapper disables two rules that `paxos-raft` takes from Ongaro's later dissertation: a candidate first requests
//! pre-votes (§9.6), and a leader without a quorum steps down (§6.2).

use paxos_kv::Batch;
use paxos_messages::{
    Tunable as _, Tuning,
    multi::{Output, Request, Timer},
};
use paxos_process::{EffectsOf, Event, EventOf, NodeId, Outgoing, Process};
use paxos_quorums::Quorums;
use paxos_raft::{Message, Options, Record, Replica};

use super::OwnLog;
use crate::Timing;

/// A Raft replica without pre-votes, whose leader doesn't check that it still has a quorum.
pub(crate) struct EarlyRaft(Replica<Batch>);

impl OwnLog for EarlyRaft {
    const CONFIRMS_READS: bool = true;

    fn new(id: NodeId, quorums: Quorums, _: Timing) -> Self {
        Self(Replica::new(id, quorums, Options::default()).tuned(Tuning::NONE))
    }
}

impl Process for EarlyRaft {
    type Message = Message<Batch>;
    type Record = Record<Batch>;
    type Timer = Timer;
    type Request = Request<Batch>;
    type Output = Output<Batch>;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        // A leader's election timer triggers its quorum check, so ignore the timer.
        if event == Event::Timeout(Timer::Election) && self.0.leads().is_some() {
            return;
        }
        self.0.step(event, out);

        // Intercept any pre-vote request, and pretend that all its recipients have granted it immediately.
        let pre_vote_index = out.sends.iter().position(|sent| matches!(sent.message, Message::PreVote { .. }));
        let pre_vote = pre_vote_index.map(|index| out.sends.remove(index));
        if let Some(Outgoing { to: recipients, message: Message::PreVote { round, .. } }) = pre_vote {
            let message = Message::Willing { round, term: self.0.term() };
            for from in recipients {
                self.0.step(Event::Receive { from, message: message.clone() }, out);
            }
        }
    }

    fn replay(&mut self, record: Self::Record) {
        self.0.replay(record);
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.0.checkpoint()
    }
}
