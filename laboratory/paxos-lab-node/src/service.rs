//! Serves client requests with the labs' log. Requests are plain text, so that clients don't need to depend on the
//! log's crates.
//!
//! | request | response |
//! |---|---|
//! | `A1:x` | the text right after this command |
//! | `read` | the text, once the lab 11 rules allow it |
//! | `show` | this node's current text, immediately and even on a follower |
//!
//! A response of `None` tells the client to retry on the next node.

use paxos_lab_log::{Command, Message, Node, Output, Record, Request};
use paxos_messages::multi::{self, Timer};
use paxos_process::{EffectsOf, Event, EventOf, Process};

/// Wraps a log node to serve clients. A request and its response carry the same token.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Service {
    log: Node,
    /// The commands that are waiting for a response, each with its request's token.
    pending_commands: Vec<(u64, Command)>,
}

impl Process for Service {
    type Message = Message;
    type Record = Record;
    type Timer = Timer;
    type Request = (u64, String);
    type Output = (u64, Option<String>);

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        let event = match event {
            Event::Start => Event::Start,
            Event::Timeout(timer) => Event::Timeout(timer),
            Event::Receive { from, message } => Event::Receive { from, message },
            Event::Request((token, request)) => match (request.as_str(), request.parse()) {
                ("show", _) => return out.emit((token, Some(self.log.text().to_owned()))),
                // The token doubles as the read's ID.
                ("read", _) => Event::Request(Request::Log(multi::Request::Read(token))),
                (_, Ok(command @ Command::Numbered(_))) => {
                    self.pending_commands.push((token, command));
                    Event::Request(Request::Log(multi::Request::Propose(command)))
                }
                _ => return out.emit((token, None)),
            },
        };

        for output in out.nested(|out| self.log.step(event, out)) {
            self.respond(output, out);
        }
    }

    fn replay(&mut self, record: Record) {
        self.log.replay(record);
    }

    fn checkpoint(&self) -> Vec<Record> {
        self.log.checkpoint()
    }
}

impl crate::TextService for Service {}

impl Service {
    pub(crate) const fn new(log: Node) -> Self {
        Self { log, pending_commands: Vec::new() }
    }

    /// Responds to the requests that were waiting for `output`.
    fn respond(&mut self, output: Output, out: &mut EffectsOf<Self>) {
        let (command, response) = match output {
            Output::Read { read, text } => return out.emit((read, Some(text))),
            Output::Log(multi::Output::Unreadable { read, .. }) => return out.emit((read, None)),
            Output::Answer { command, text } => (Command::Numbered(command), Some(text)),
            Output::Log(multi::Output::Refused { value, .. }) => (value, None),
            _ => return,
        };

        for (token, _) in self.pending_commands.extract_if(.., |(_, pending_command)| *pending_command == command) {
            out.emit((token, response.clone()));
        }
    }
}
