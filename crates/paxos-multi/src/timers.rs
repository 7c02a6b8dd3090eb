//! What a node does when one of its timers fires.

use paxos_messages::multi::{Effects, Message, Output, Timer};
use paxos_process::Value;

use crate::Replica;

impl<V: Value> Replica<V> {
    pub(crate) fn timeout(&mut self, timer: Timer, out: &mut Effects<V>) {
        match timer {
            Timer::Heartbeat if self.recall.is_some() && self.proposer.leads().is_none() => {
                self.keep_election_open(out);
            }
            Timer::Heartbeat => {
                let ballot = self.proposer.leads();
                self.proposer.again(|slot| self.learner.voters(slot, ballot), out);
                self.reads.tick(out);
                self.question(out);
                let whom = self.whom_to_ask();
                self.learner.fetch_again(whom, out);
                out.set_timer(Timer::Heartbeat);
            }
            Timer::Suspicion => {
                if self.detector.suspect() {
                    self.campaign(out);
                }
                if let Some((ballot, candidate, from)) = self.unanswered.take() {
                    self.receive(candidate, Message::Prepare { ballot, from }, out);
                }
            }
            Timer::Lease(lease) => self.reads.end_lease(lease),
            Timer::Election if self.proposer.leads().is_some() => {
                let stuck = !self.serves && !self.progress.has_progressed(self.learner.came());
                if !self.detector.has_quorum(out) || stuck {
                    self.step_down(out);
                }
            }
            Timer::Election if self.recall.is_some() => {
                out.set_timer(Timer::Election);
                if !self.prolongs_election() {
                    self.proposer.stop();
                }
                self.ask_for_memory(out);
            }
            Timer::Election => {
                let had = self.detector.leader();
                self.proposer.stop();
                let (alone, others) = (self.detector.on_election_timeout(out), self.others());
                if !others.is_empty() && self.may_lead() {
                    out.send(others, Message::Probe { round: self.detector.round() });
                }
                if alone {
                    self.campaign(out);
                } else if had.is_some() {
                    out.emit(Output::Follows { leader: None });
                }
            }
        }
    }
}
