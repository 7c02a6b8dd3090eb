//! The solution of lab 5.
//!
//! Each message is dispatched to the part that handles it. Three things are easy to forget:
//!
//! - The proposer must stop once the value is chosen. Otherwise it keeps starting new ballots.
//! - A client that asks after the decision must get the learned value.
//! - After a restart, the proposer must know its last ballot. Otherwise it reuses that ballot with a different value.

use paxos_labs::decide::{Effects, Event, Message, Output, Parts, Record, Request, Timer, Vote};

/// Handles one event.
pub fn step(node: &mut Parts, event: Event, out: &mut Effects) {
    match event {
        Event::Start | Event::Request(Request::Learn) => {}
        Event::Request(Request::Propose(value)) => match node.learner.learned() {
            Some(learned) => out.emit(Output::Learned(learned)),
            None => node.proposer.propose(value, out),
        },
        Event::Timeout(Timer::Retry) => node.proposer.retry(out),
        Event::Receive { from, message } => match message {
            Message::Prepare { ballot } => node.acceptor.prepare(from, ballot, out),
            Message::Promise { ballot, accepted } => node.proposer.promise(from, ballot, accepted, out),
            Message::Accept { ballot, value } => node.acceptor.accept(from, Vote { ballot, value }, out),
            Message::Accepted { ballot, value } => {
                if node.learner.vote(from, Vote { ballot, value }, out) {
                    node.proposer.stop(out);
                }
            }
            Message::Refused { ballot, promised, .. } => node.proposer.refused(ballot, promised, out),
            Message::Learn { value } => {
                node.proposer.stop(out);
                node.learner.learn(value, out);
            }
        },
    }
}

/// Replays one record from disk after a restart.
pub fn replay(node: &mut Parts, record: Record) {
    match record {
        Record::Round(ballot) => node.proposer.replay(ballot),
        Record::Promised(ballot) => node.acceptor.replay_promise(ballot),
        Record::Accepted(vote) => node.acceptor.replay_vote(vote),
    }
}
