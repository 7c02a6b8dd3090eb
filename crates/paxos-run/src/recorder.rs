//! Records a run (one execution of a cluster) as it happens, in the `paxos-run/1` format that is defined here.
//!
//! Each line is one JSON object. Lines are written immediately, without buffering, so an input is recorded before any
//! other node can observe its effects. If the process is killed, its file therefore contains the cause of every message
//! that other nodes have received. If the whole machine fails, the end of the file may be missing.
//!
//! The first line describes the *world*: the cluster and its settings. A real node writes such a line every time it
//! starts:
//!
//! ```text
//! {"ev":"meta","format":"paxos-run/1","protocol":"basic","members":["n1","n2","n3"],"quorums":"majority",
//!  "disk":"manual","loopback":"in-flight","options":{},"node":"n1"}
//! ```
//!
//! A real node adds `node_data_id`, the random number that identifies its data directory, if it has one. This lets it
//! recognise its own recording when it restarts.
//!
//! Every other line has the keys `ev` (the kind of event) and `node`, as well as `at_ns` if the run has a clock. Some
//! lines also have `text`, which gives the same information in human-readable form.
//!
//! | `ev` | other keys | meaning |
//! |---|---|---|
//! | `start` | `records` | the node starts with this many records in its log |
//! | `receive` | `from`, `message` | a message arrives |
//! | `timeout` | `timer` | a timer fires |
//! | `request` | `request` | the application sends a request |
//! | `syncing` | | a sync starts while the node keeps running. Records from later inputs are written after `synced` |
//! | `synced` | | all written records are durable |
//! | `checkpointing` | `records` | the log is about to be replaced with this many records |
//! | `checkpoint` | `records` | the log has been replaced with this many records |
//! | `crashed` | `forgets` | the node crashes and loses this many unsynced records |
//! | `lost` | | the node loses its disk while it is down |
//! | `restart` | | the node restarts |
//! | `dropped` | `from`, `message` | a message is lost |
//! | `duplicated` | `from`, `message` | the next message to arrive is duplicated, and the copy stays in flight |
//! | `cut`, `healed` | `from` | the link from `from` to `node` is cut or restored |
//! | `wrote`, `told` | | the node produces a record or an output. These are results, which a replay must reproduce |
//!
//! If a file ends after `checkpointing`, it is unknown whether the log was replaced.
//!
//! `message` is serialised with serde, whereas `request` and `timer` use the text syntax of the simulator's scripts.
//! Readers must ignore unknown keys. If the meaning of an existing key ever changes, the format will become
//! `paxos-run/2`.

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

/// Writes a run in the `paxos-run/1` format. Use it as the `Watch` (event observer) of a simulated world, or call its
/// methods from a real node's event loop.
#[derive(Debug)]
pub struct Recorder<W> {
    lines: JsonLines<W>,
    clock: Clock,
}

/// The source of the `at_ns` timestamps.
#[derive(Debug)]
enum Clock {
    /// The run has no clock, so its lines have no `at_ns`.
    None,
    /// The simulated time, as last passed to [`Recorder::set_time`].
    Simulated(Duration),
    /// Real time: the Unix time at which recording started, and a monotonic clock reading from the same moment.
    Real { start_time: Duration, start_instant: Instant },
}

impl<W: Write> Recorder<W> {
    /// Starts recording a new simulated world, which `header` describes.
    pub fn of_world<I>(out: W, header: &Header<I>) -> Self {
        let mut recorder = Self { lines: JsonLines::new(out), clock: Clock::None };
        recorder.lines.write(&meta_line(header, None));
        for node in header.quorums.members() {
            recorder.event(node, json!({"ev": "start", "records": 0}));
        }
        recorder
    }

    /// Starts recording a real node, from its startup until it stops. `record_count` is the number of records that the
    /// node found on disk, and `data_id` identifies its data directory.
    pub fn of_node<I>(out: W, header: &Header<I>, node: NodeId, record_count: usize, data_id: Option<&str>) -> Self {
        let start_time = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let clock = Clock::Real { start_time, start_instant: Instant::now() };

        let mut meta = meta_line(header, Some(node));
        if let Some(data_id) = data_id {
            meta["node_data_id"] = json!(data_id);
        }

        let mut recorder = Self { lines: JsonLines::new(out), clock };
        recorder.lines.write(&meta);
        recorder.event(node, json!({"ev": "start", "records": record_count}));
        recorder
    }

    /// Finishes the recording and returns the underlying writer.
    ///
    /// # Errors
    ///
    /// Returns the first write error, after which nothing more was written.
    pub fn finish(self) -> io::Result<W> {
        self.lines.finish()
    }

    /// Takes the first write error, if there was one. Drop the recorder after an error, because recording further
    /// events would leave a gap in the file.
    pub const fn take_error(&mut self) -> Option<io::Error> {
        self.lines.error.take()
    }

    /// Records that `node` is about to handle `event`. [`Event::Start`] is skipped, because the start has already been
    /// recorded.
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

    /// Records that `node` has written `record`, which isn't durable yet.
    pub fn wrote(&mut self, node: NodeId, record: &impl Display) {
        self.event(node, json!({"ev": "wrote", "text": record.to_string()}));
    }

    /// Records that `node` has started a sync and continues to handle inputs in the meantime.
    pub fn syncing(&mut self, node: NodeId) {
        self.event(node, json!({"ev": "syncing"}));
    }

    /// Records that everything `node` has written is durable.
    pub fn synced(&mut self, node: NodeId) {
        self.event(node, json!({"ev": "synced"}));
    }

    /// Records that the log of `node` is about to be replaced with `record_count` records.
    pub fn checkpointing(&mut self, node: NodeId, record_count: usize) {
        self.event(node, json!({"ev": "checkpointing", "records": record_count}));
    }

    /// Records that the log of `node` has been replaced with `record_count` records.
    pub fn checkpoint(&mut self, node: NodeId, record_count: usize) {
        self.event(node, json!({"ev": "checkpoint", "records": record_count}));
    }

    /// Records that `node` has delivered `output` to its application.
    pub fn told(&mut self, node: NodeId, output: &impl Display) {
        self.event(node, json!({"ev": "told", "text": output.to_string()}));
    }

    /// Records an event on node `to` that concerns a message from node `from`. `event_kind` is the line's `ev`, such as
    /// `dropped`. A message that can't be serialised counts as a write error.
    pub fn message<M: Display + Serialize>(&mut self, event_kind: &str, from: NodeId, to: NodeId, message: &M) {
        match serde_json::to_value(message) {
            Ok(serialised) => {
                let text = message.to_string();
                self.event(
                    to,
                    json!({"ev": event_kind, "from": from.to_string(), "message": serialised, "text": text}),
                );
            }
            Err(error) => _ = self.lines.error.get_or_insert(error.into()),
        }
    }

    /// Records an arbitrary event on `node`. `line` must hold `ev` and the keys specific to that event. The node and
    /// the timestamp are added here.
    pub fn event(&mut self, node: NodeId, mut line: Json) {
        line["node"] = json!(node.to_string());
        if let Some(timestamp) = self.now() {
            line["at_ns"] = json!(u64::try_from(timestamp.as_nanos()).unwrap_or(u64::MAX));
        }
        self.lines.write(&line);
    }

    /// Sets the simulated time for subsequent events.
    pub const fn set_time(&mut self, now: Duration) {
        self.clock = Clock::Simulated(now);
    }

    /// Returns the timestamp for an event that happens now, or `None` if the run has no clock.
    fn now(&self) -> Option<Duration> {
        match &self.clock {
            Clock::None => None,
            Clock::Simulated(now) => Some(*now),
            Clock::Real { start_time, start_instant } => Some(*start_time + start_instant.elapsed()),
        }
    }
}

/// Builds the `meta` line that describes the world. `node` is set when recording a real node.
fn meta_line<I>(header: &Header<I>, node: Option<NodeId>) -> Json {
    let disk = if header.disk == Disk::AtOnce { "at-once" } else { "manual" };
    let loopback = if header.loopback == Loopback::AtOnce { "at-once" } else { "in-flight" };
    let members: Vec<String> = header.quorums.members().iter().map(|node| node.to_string()).collect();
    let mut meta = json!({
        "ev": "meta", "format": FORMAT_NAME, "protocol": header.protocol, "members": members, "quorums": header.quorums.rule().to_string(),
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

const FORMAT_NAME: &str = "paxos-run/1";
