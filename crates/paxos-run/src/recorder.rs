//! Records a run while it happens.
//!
//! Each line is one JSON object, which is written at once and without a buffer. So the line of an input is written
//! before any other node can receive an effect of this input. If the process is killed, its file contains the cause of
//! every message that other nodes have received. If the whole machine fails, the end of the file can be missing.
//!
//! The first line describes the world. In the file of a real node, each start begins with such a line:
//!
//! ```text
//! {"ev":"meta","format":"paxos-run/1","protocol":"basic","members":["n1","n2","n3"],"quorums":"majority",
//!  "disk":"manual","loopback":"in-flight","options":{},"node":"n1"}
//! ```
//!
//! The other lines have `ev` and `node`. They have `at_ns` if there is a clock. Some have `text`, the same content for
//! people:
//!
//! | `ev` | more | what |
//! |---|---|---|
//! | `start` | `records` | the node starts, and has found this number of records |
//! | `receive` | `from`, `message` | a message arrives |
//! | `timeout` | `timer` | a timer fires |
//! | `request` | `request` | the application sends a request |
//! | `syncing` | | a sync begins, and the node goes on. The records of its next inputs are written after `synced` |
//! | `synced` | | all written records are stable |
//! | `checkpointing` | `records` | this number of records will now replace the log |
//! | `checkpoint` | `records` | this number of records has replaced the log |
//! | `crashed` | `forgets` | the node stops, and loses this number of unsynced records |
//! | `lost` | | the disk of a node that is down is lost |
//! | `restart` | | the node restarts |
//! | `dropped` | `from`, `message` | a message is lost |
//! | `duplicated` | `from`, `message` | a copy of the next message that arrives stays in flight |
//! | `cut`, `healed` | `from` | the link from `from` to `node` is cut, or works again |
//! | `wrote`, `told` | | results, not inputs: a record or an output. A replay must give the same |
//!
//! If a file ends after `checkpointing`, it is unknown whether the log was replaced.
//!
//! `message` has the form that serde creates, and `request` and `timer` have the form of scripts. Readers must ignore
//! unknown keys. If a known key gets another meaning, the format will be `paxos-run/2`.

use std::{
    fmt::Display,
    io::{self, Write},
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use paxos_messages::Observed;
use paxos_process::{Event, EventOf, NodeId};
use serde::Serialize;
use serde_json::{Value as Json, json};

use crate::{Disk, Header, JsonLines, Loopback};

/// Writes a run as `paxos-run/1`. Use it as a `Watch` of a simulated world, or call its methods from the driver of a
/// real node.
#[derive(Debug)]
pub struct Recorder<W> {
    lines: JsonLines<W>,
    clock: Clock,
}

/// The source of `at_ns`.
#[derive(Debug)]
enum Clock {
    /// The run has no clock, so its lines have no `at_ns`.
    None,
    /// The last time that the world has reported.
    Virtual(Duration),
    /// The time of day at the start, and a clock that has run since then and never goes back.
    Real(Duration, Instant),
}

impl<W: Write> Recorder<W> {
    /// Records a world from its beginning. `header` describes it.
    pub fn of_world<I>(out: W, header: &Header<I>) -> Self {
        let mut recorder = Self { lines: JsonLines::new(out), clock: Clock::None };
        recorder.lines.write(&meta(header, None));
        for node in header.quorums.members() {
            recorder.event(node, json!({"ev": "start", "records": 0}));
        }
        recorder
    }

    /// Records a real node from its start to its end. `records` is the number of records that it has found on disk.
    pub fn of_node<I>(out: W, header: &Header<I>, node: NodeId, records: usize) -> Self {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let mut recorder = Self { lines: JsonLines::new(out), clock: Clock::Real(now, Instant::now()) };
        recorder.lines.write(&meta(header, Some(node)));
        recorder.event(node, json!({"ev": "start", "records": records}));
        recorder
    }

    /// Ends the recording.
    ///
    /// # Errors
    ///
    /// The first write error. Nothing was written after it.
    pub fn finish(self) -> io::Result<W> {
        self.lines.finish()
    }

    /// Returns the first write error. Then drop the recorder: if it wrote further events, some lines between them would
    /// be missing.
    pub const fn take_error(&mut self) -> Option<io::Error> {
        self.lines.error.take()
    }

    /// `node` will now handle this event. The start of the node is already recorded.
    pub fn input<P>(&mut self, node: NodeId, event: &EventOf<P>)
    where
        P: Observed<Message: Display + Serialize, Timer: Display, Request: Display>,
    {
        match event {
            Event::Start => {}
            Event::Receive { from, message } => self.message("receive", *from, node, message),
            Event::Timeout(timer) => self.event(node, json!({"ev": "timeout", "timer": timer.to_string()})),
            Event::Request(request) => self.event(node, json!({"ev": "request", "request": request.to_string()})),
        }
    }

    /// `node` has written a record, which is not stable yet.
    pub fn wrote(&mut self, node: NodeId, record: &impl Display) {
        self.event(node, json!({"ev": "wrote", "text": record.to_string()}));
    }

    /// `node` has begun a sync, and handles further inputs meanwhile.
    pub fn syncing(&mut self, node: NodeId) {
        self.event(node, json!({"ev": "syncing"}));
    }

    /// All written records of `node` are stable.
    pub fn synced(&mut self, node: NodeId) {
        self.event(node, json!({"ev": "synced"}));
    }

    /// The records of `node` will now be replaced by this many records.
    pub fn checkpointing(&mut self, node: NodeId, records: usize) {
        self.event(node, json!({"ev": "checkpointing", "records": records}));
    }

    /// The records of `node` were replaced by this many records.
    pub fn checkpoint(&mut self, node: NodeId, records: usize) {
        self.event(node, json!({"ev": "checkpoint", "records": records}));
    }

    /// `node` has delivered an output to its application.
    pub fn told(&mut self, node: NodeId, output: &impl Display) {
        self.event(node, json!({"ev": "told", "text": output.to_string()}));
    }

    /// Writes what has happened to a message, such as `dropped`.
    pub fn message<M: Display + Serialize>(&mut self, ev: &str, from: NodeId, to: NodeId, message: &M) {
        match serde_json::to_value(message) {
            Ok(said) => {
                let text = message.to_string();
                self.event(to, json!({"ev": ev, "from": from.to_string(), "message": said, "text": text}));
            }
            Err(error) => _ = self.lines.error.get_or_insert(error.into()),
        }
    }

    /// Writes another event of `node`. `line` has `ev`, and the fields of this event.
    pub fn event(&mut self, node: NodeId, mut line: Json) {
        line["node"] = json!(node.to_string());
        if let Some(at) = self.now() {
            line["at_ns"] = json!(u64::try_from(at.as_nanos()).unwrap_or(u64::MAX));
        }
        self.lines.write(&line);
    }

    /// Sets the simulated time of the next events.
    pub const fn set_time(&mut self, now: Duration) {
        self.clock = Clock::Virtual(now);
    }

    fn now(&self) -> Option<Duration> {
        match &self.clock {
            Clock::None => None,
            Clock::Virtual(now) => Some(*now),
            Clock::Real(began, since) => Some(*began + since.elapsed()),
        }
    }
}

fn meta<I>(header: &Header<I>, node: Option<NodeId>) -> Json {
    let disk = if header.disk == Disk::AtOnce { "at-once" } else { "manual" };
    let loopback = if header.loopback == Loopback::AtOnce { "at-once" } else { "in-flight" };
    let names: Vec<String> = header.quorums.members().iter().map(|node| node.to_string()).collect();
    let mut meta = json!({
        "ev": "meta", "format": FORMAT, "protocol": header.protocol, "members": names, "quorums": header.quorums.rule().to_string(),
        "disk": disk, "loopback": loopback, "options": header.options,
    });
    if let Some(node) = node {
        meta["node"] = json!(node.to_string());
    }
    if let Some(mutant) = &header.mutant {
        meta["mutant"] = json!(mutant);
    }
    meta
}

const FORMAT: &str = "paxos-run/1";
