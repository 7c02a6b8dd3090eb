//! The requests of clients. They are text, so that a client needs no crate of the log.
//!
//! | request | answer |
//! |---|---|
//! | `A1:x` | the text after this command |
//! | `read` | the text, when the rule of lab 11 allows it |
//! | `show` | the text of this node at once, also of a follower |
//!
//! The answer `None` tells the client to send its request again, to the next node.

use paxos_lab_log::{Command, Message, Node, Output, Record, Request};
use paxos_messages::multi::{self, Timer};
use paxos_process::{EffectsOf, Event, EventOf, Process};

/// A node of the log that answers clients. A request and its answer carry the same token.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Service {
    log: Node,
    /// The commands without an answer, each with its token.
    waiting: Vec<(u64, Command)>,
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
                ("read", _) => Event::Request(Request::Log(multi::Request::Read(token))),
                (_, Ok(command @ Command::Numbered(_))) => {
                    self.waiting.push((token, command));
                    Event::Request(Request::Log(multi::Request::Propose(command)))
                }
                _ => return out.emit((token, None)),
            },
        };
        for output in out.inside(|out| self.log.step(event, out)) {
            self.answer(output, out);
        }
    }

    fn replay(&mut self, record: Record) {
        self.log.replay(record);
    }

    fn checkpoint(&self) -> Vec<Record> {
        self.log.checkpoint()
    }
}

impl crate::Answering for Service {}

impl Service {
    pub(crate) const fn new(log: Node) -> Self {
        Self { log, waiting: Vec::new() }
    }

    /// Answers the requests that wait for this output.
    fn answer(&mut self, output: Output, out: &mut EffectsOf<Self>) {
        let (command, text) = match output {
            Output::Read { read, text } => return out.emit((read, Some(text))),
            Output::Log(multi::Output::Unreadable { read, .. }) => return out.emit((read, None)),
            Output::Answer { command, text } => (Command::Numbered(command), Some(text)),
            Output::Log(multi::Output::Refused { value, .. }) => (value, None),
            _ => return,
        };
        for (token, _) in self.waiting.extract_if(.., |(_, waiting)| *waiting == command) {
            out.emit((token, text.clone()));
        }
    }
}
