//! Event logging for `paxos node basic`. Each kind of event has its own target, so that `RUST_LOG` can select it.
//!
//! | target | level | event |
//! |---|---|---|
//! | `paxos::message` | info | a message is sent (one line per recipient, with the message's phase) |
//! | `paxos::output` | info | the node delivers an output to its application |
//! | `paxos::request` | info | a client sends a request |
//! | `paxos::timer` | info | a timer fires |
//! | `paxos::timer` | debug | a timer is set or cancelled |
//! | `paxos::received` | debug | a message arrives |
//! | `paxos::record` | debug | a record is appended, or the appended records become durable |

use paxos_catalogue::Decision;
use paxos_messages::{
    Ballot,
    single::{Event, Message, Output, Record, Timer},
};
use paxos_node::Observer;
use paxos_process::{NodeId, NodeSet, TimerOp};
use tracing::{debug, info};

use crate::{Decree, LogFormat};

/// Logs the events of one node.
pub(super) struct EventLogger {
    node: NodeId,
    format: LogFormat,
}

impl EventLogger {
    pub(super) const fn new(node: NodeId, format: LogFormat) -> Self {
        Self { node, format }
    }

    /// Formats a log line's `value` field. Text logs show only the start of the value. JSON logs contain all of it, so
    /// that programs can compare values.
    fn format_value(&self, value: &Decree) -> String {
        match self.format {
            LogFormat::Text => value.to_string(),
            LogFormat::Json => value.as_str().to_owned(),
        }
    }
}

impl<P: Decision<Decree>> Observer<P> for EventLogger {
    /// Logs an event that the protocol is about to handle.
    fn stepping(&mut self, event: &Event<Decree>) {
        let node = self.node;
        match event {
            Event::Receive { from, message } => {
                debug!(target: "paxos::received", %node, %from, phase = %message.phase(), "{message}");
            }
            Event::Timeout(timer) => info!(target: "paxos::timer", %node, "no decision yet, retrying ({timer} timer)"),
            Event::Request(request) => info!(target: "paxos::request", %node, "received the request `{request}`"),
            Event::Start => {}
        }
    }

    fn sending(&mut self, to: NodeSet, message: &Message<Decree>) {
        let node = self.node;
        let phase = message.phase();
        let text = message.to_string();
        let kind = text.split(' ').next(); // the first word is the message's name

        let (ballot, value) = ballot_and_value(message);
        let value = value.map(|value| self.format_value(value));
        let ballot = ballot.map(tracing::field::display);
        let value = value.as_ref().map(tracing::field::display);

        for to in to {
            info!(target: "paxos::message", %node, %to, %phase, kind, ballot, value, "{text}");
        }
    }

    fn appended(&mut self, record: &Record<Decree>) {
        debug!(target: "paxos::record", node = %self.node, "{record}");
    }

    fn synced(&mut self) {
        debug!(target: "paxos::record", node = %self.node, "all records are on disk");
    }

    /// Logs a change to a timer.
    fn timing(&mut self, operation: TimerOp<Timer>) {
        match operation {
            TimerOp::Set(timer) => debug!(target: "paxos::timer", node = %self.node, "{timer} is set"),
            TimerOp::Cancel(timer) => debug!(target: "paxos::timer", node = %self.node, "{timer} is cancelled"),
        }
    }

    /// Logs an output as it is delivered.
    fn on_output(&mut self, output: &Output<Decree>) {
        info!(target: "paxos::output", node = %self.node, "{output}");
    }
}

/// Returns a message's ballot and value, ignoring the vote reported in a `Promise`.
const fn ballot_and_value<V>(message: &Message<V>) -> (Option<Ballot>, Option<&V>) {
    match message {
        Message::Prepare { ballot } | Message::Promise { ballot, .. } | Message::Refused { ballot, .. } => {
            (Some(*ballot), None)
        }
        Message::Accept { ballot, value } | Message::Accepted { ballot, value } => (Some(*ballot), Some(value)),
        Message::Learn { value } => (None, Some(value)),
    }
}
