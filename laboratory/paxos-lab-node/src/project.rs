//! The requests of `service.rs`, for the node of lab 13. This node only orders commands. So a read is a command too,
//! and this file recognises repeated writes.

use std::{collections::BTreeMap, process};

use paxos_messages::{
    Bytes,
    multi::{Entry, Output, Request, Timer},
};
use paxos_process::{EffectsOf, Event, EventOf, Process};
use paxos_project::Adapter;

#[derive(Debug)]
pub(crate) struct Service {
    log: Adapter,
    text: String,
    /// The length of the text after each executed write.
    executed: BTreeMap<String, usize>,
    /// The commands without an answer, each with its token.
    waiting: Vec<(u64, String)>,
}

impl Process for Service {
    type Message = Bytes;
    type Record = Bytes;
    type Timer = Timer;
    type Request = (u64, String);
    type Output = (u64, Option<String>);

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        let event = match event {
            Event::Start => Event::Start,
            Event::Timeout(timer) => Event::Timeout(timer),
            Event::Receive { from, message } => Event::Receive { from, message },
            Event::Request((token, request)) if request == "show" => return out.emit((token, Some(self.text.clone()))),
            Event::Request((token, _)) if !self.log.leads() => return out.emit((token, None)),
            // A node may drop a command that it has delivered before.
            Event::Request((token, request)) if self.executed.contains_key(&request) => {
                return out.emit((token, Some(self.execute(&request))));
            }
            Event::Request((token, request)) => {
                // An earlier read in the log must not answer this one, also after a restart.
                let command = if request == "read" { format!("read {} {token}", process::id()) } else { request };
                self.waiting.push((token, command.clone()));
                Event::Request(Request::Propose(Adapter::command(command.into_bytes())))
            }
        };
        for output in out.inside(|out| self.log.step(event, out)) {
            if let Output::Chosen { value: Entry::Command(command), .. } = output {
                let command = String::from_utf8_lossy(Adapter::bytes(&command));
                let text = self.execute(&command);
                let answered = self.waiting.extract_if(.., |(_, waiting)| *waiting == command);
                answered.for_each(|(token, _)| out.emit((token, Some(text.clone()))));
            }
        }
        if !self.log.leads() {
            self.waiting.drain(..).for_each(|(token, _)| out.emit((token, None)));
        }
    }

    fn replay(&mut self, record: Bytes) {
        self.log.replay(record);
    }

    fn checkpoint(&self) -> Vec<Bytes> {
        self.log.checkpoint()
    }
}

impl crate::Answering for Service {}

impl Service {
    pub(crate) const fn new(log: Adapter) -> Self {
        Self { log, text: String::new(), executed: BTreeMap::new(), waiting: Vec::new() }
    }

    /// Returns the answer to a command. A repeated write gets its first answer.
    fn execute(&mut self, command: &str) -> String {
        let Some((_, letter)) = command.split_once(':') else { return self.text.clone() };
        let length = self.executed.entry(command.to_owned()).or_insert_with(|| {
            self.text += letter;
            self.text.len()
        });
        self.text[..*length].to_owned()
    }
}
