//! Lab 5, Decide: how do the three roles combine into one node?
//!
//! A node consists of three parts: an acceptor, a proposer and a learner. They already contain the solutions to labs 1
//! to 4, so your result depends only on this file. Each part keeps its own state and sends its own messages. You only
//! write the code that connects them:
//!
//! - `node.acceptor` has `prepare(from, ballot, out)`, `accept(from, vote, out)`, `replay_promise(ballot)` and
//!   `replay_vote(vote)`.
//! - `node.proposer` has `propose(value, out)`, `promise(from, ballot, accepted, out)`,
//!   `refused(ballot, promised, out)`, `retry(out)`, `stop(out)` and `replay(ballot)`.
//! - `node.learner` has `vote(from, vote, out)`, `learn(value, out)` and `learned()`. `vote` returns true if the value
//!   is now chosen. `learned` returns the value that the node has learned, or `None`.
//!
//! A vote is `Vote { ballot, value }`. The parts write their effects to `out`: messages, disk records, timers and
//! replies to the client. Your functions dispatch each event to the right part.
//!
//! There is one reply that you must produce yourself. If a `Request::Propose` arrives after the node has learned a
//! value, respond with `out.emit(Output::Learned(learned))`. You can import `Output` and `Vote` from
//! `paxos_labs::decide`. `Request::Learn` never arrives in this lab.
//!
//! After a restart, a node has only the records on its disk, which are passed to `replay` one at a time.
//!
//! Fix the functions below, then run `cargo paxos lab check`.

use paxos_labs::decide::{Effects, Event, Message, NodeId, Parts, Record, Request, Timer};

/// Handles one event.
pub fn step(node: &mut Parts, event: Event, out: &mut Effects) {
    match event {
        Event::Start | Event::Request(Request::Learn) => {}
        // What should happen if `node.learner.learned()` already returns a value?
        Event::Request(Request::Propose(value)) => node.proposer.propose(value, out),
        Event::Timeout(Timer::Retry) => {}
        Event::Receive { from, message } => receive(node, from, message, out),
    }
}

fn receive(node: &mut Parts, from: NodeId, message: Message, out: &mut Effects) {
    match message {
        Message::Prepare { ballot } => node.acceptor.prepare(from, ballot, out),
        Message::Promise { ballot: _, accepted: _ } => {}
        Message::Accept { ballot: _, value: _ } => {}
        Message::Accepted { ballot: _, value: _ } => {}
        Message::Refused { ballot: _, promised: _, phase: _ } => {}
        Message::Learn { value: _ } => {}
    }
}

/// Replays one record from disk after a restart.
pub fn replay(node: &mut Parts, record: Record) {
    match record {
        Record::Round(_) => {}
        Record::Promised(ballot) => node.acceptor.replay_promise(ballot),
        Record::Accepted(vote) => node.acceptor.replay_vote(vote),
    }
}
