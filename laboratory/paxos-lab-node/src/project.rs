//! Serves the requests described in `service.rs` with a student's node from lab 13.
//!
//! That node only orders commands, so this file sends reads through the log as commands too, and deduplicates writes
//! itself.

use std::{collections::BTreeMap, process};

use paxos_messages::{
    Bytes,
    multi::{Entry, Output, Request, Timer},
};
use paxos_process::{EffectsOf, Event, EventOf, Process};
use paxos_project::Adapter;

/// Wraps a student's node to serve clients. A request and its response carry the same token.
#[derive(Debug)]
pub(crate) struct Service {
    log: Adapter,
    text: String,
    /// For each executed write, the length of the text right after it.
    executed_writes: BTreeMap<String, usize>,
    /// The commands that are waiting for a response, each with its request's token.
    pending_commands: Vec<(u64, String)>,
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
            // Respond to a retried write directly, because the node may drop a command that it has already delivered.
            Event::Request((token, request)) if self.executed_writes.contains_key(&request) => {
                return out.emit((token, Some(self.execute(&request))));
            }
            Event::Request((token, request)) => {
                // Make the command unique, even across restarts, so that an earlier read in the log can't be mistaken
                // for this one.
                let command = if request == "read" { format!("read {} {token}", process::id()) } else { request };
                self.pending_commands.push((token, command.clone()));
                Event::Request(Request::Propose(Adapter::command(command.into_bytes())))
            }
        };

        let log_outputs = out.nested(|out| self.log.step(event, out));
        for output in log_outputs {
            if let Output::Chosen { value: Entry::Command(command), .. } = output {
                let command = String::from_utf8_lossy(Adapter::bytes(&command));
                let text = self.execute(&command);
                for (token, _) in
                    self.pending_commands.extract_if(.., |(_, pending_command)| *pending_command == command)
                {
                    out.emit((token, Some(text.clone())));
                }
            }
        }

        // After losing the leadership, tell the waiting clients to retry on another node.
        if !self.log.leads() {
            for (token, _) in self.pending_commands.drain(..) {
                out.emit((token, None));
            }
        }
    }

    fn replay(&mut self, record: Bytes) {
        self.log.replay(record);
    }

    fn checkpoint(&self) -> Vec<Bytes> {
        self.log.checkpoint()
    }
}

impl crate::TextService for Service {}

impl Service {
    pub(crate) const fn new(log: Adapter) -> Self {
        Self { log, text: String::new(), executed_writes: BTreeMap::new(), pending_commands: Vec::new() }
    }

    /// Executes a command and returns its response. A duplicate write gets the same response as the original.
    fn execute(&mut self, command: &str) -> String {
        // Only a write, such as `A1:x`, contains a colon.
        let Some((_, letter)) = command.split_once(':') else { return self.text.clone() };
        let text_len = self.executed_writes.entry(command.to_owned()).or_insert_with(|| {
            self.text += letter;
            self.text.len()
        });
        self.text[..*text_len].to_owned()
    }
}
