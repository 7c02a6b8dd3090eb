//! Starts, watches, kills and stops the processes of a cluster.
//!
//! The nodes always end together with this process. Dropping the supervisor kills its nodes. If this process is killed,
//! the stdin of each node is closed, and the nodes stop by themselves.

use std::{
    collections::BTreeMap,
    env, fmt,
    io::{BufRead, BufReader},
    net::SocketAddr,
    path::PathBuf,
    process::{Command, ExitStatus, Stdio},
    sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel},
    thread,
    time::{Duration, Instant},
};

use anyhow::Context;
use paxos_host::peers::OLD_COPY;
use paxos_process::NodeId;
use serde_json::Value;

use super::{ChildProcess, LocalCluster, Nodes};
use crate::os::{
    cause::{CANNOT_LISTEN, MUST_STAY_DOWN},
    ending::on_request,
};

/// An event of the processes.
pub enum Event {
    /// A node is ready.
    Ready {
        /// The node.
        node: NodeId,
        /// Number of records that the node has replayed.
        records: u64,
        /// The address at which the node serves its counters, if it does.
        metrics: Option<SocketAddr>,
    },
    /// A node has printed a line that does not report that it is ready. The process that has printed it can have been
    /// killed since then.
    Printed {
        /// The node.
        node: NodeId,
        /// The number of its process, as [`Supervisor::start`] has returned it.
        process: u32,
        /// The line as JSON. If the line is not valid JSON, this is a JSON string with its text.
        line: Value,
    },
    /// A node has ended without a call of [`Supervisor::kill`] or [`Supervisor::stop`].
    Ended {
        /// The node.
        node: NodeId,
        /// Its exit status.
        status: ExitStatus,
    },
    /// The cluster must stop, because of Ctrl-C, SIGTERM, the end of stdin, or a [`Remote`].
    Interrupted,
}

/// The error of a program that has stopped its cluster because of [`Event::Interrupted`].
#[derive(Debug)]
pub struct Interrupted;

impl fmt::Display for Interrupted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("interrupted")
    }
}

impl std::error::Error for Interrupted {}

/// A message to the supervisor.
enum Message {
    /// A process has printed a line, or has closed its output.
    Printed(NodeId, u32, Option<String>),
    Kill(NodeId),
    Interrupt,
}

/// Receives the events of a supervisor.
pub struct Events {
    sender: Sender<Message>,
    receiver: Receiver<Message>,
}

impl Events {
    /// Creates a receiver for the events of processes. Signals are not reported.
    #[expect(clippy::new_without_default, reason = "a channel has no default")]
    pub fn new() -> Self {
        let (sender, receiver) = channel();
        Self { sender, receiver }
    }

    /// Creates a receiver like [`new`](Self::new) that also reports Ctrl-C, SIGTERM and, with `with_stdin`, the end of
    /// stdin. All of them are reported as [`Event::Interrupted`]. Call this before you create any files. After this
    /// call, Ctrl-C does not end the program at once, so the program can remove its files.
    ///
    /// # Errors
    ///
    /// If the signal handlers cannot be installed.
    pub fn with_signals(with_stdin: bool) -> anyhow::Result<Self> {
        let events = Self::new();
        let remote = events.remote();
        on_request(with_stdin, move |_| remote.interrupt())?;
        Ok(events)
    }

    /// Returns a handle that controls the supervisor from other threads.
    pub fn remote(&self) -> Remote {
        Remote(self.sender.clone())
    }
}

/// Controls a supervisor that another thread uses. After the supervisor was dropped, this has no effect.
#[derive(Clone)]
pub struct Remote(Sender<Message>);

impl Remote {
    /// Makes the supervisor report [`Event::Interrupted`].
    pub fn interrupt(&self) {
        let _ = self.0.send(Message::Interrupt);
    }

    /// Kills a node as a user or the system could do. So the supervisor reports [`Event::Ended`], unlike after
    /// [`Supervisor::kill`].
    pub fn kill(&self, node: NodeId) {
        let _ = self.0.send(Message::Kill(node));
    }
}

/// Runs nodes as child processes of this program.
pub struct Supervisor<N = LocalCluster> {
    /// The cluster of the nodes.
    pub cluster: N,
    /// The program that each node runs. [`new`](Self::new) sets the path of this program.
    pub program: PathBuf,
    /// A word before the arguments of each node, such as `etcd` in `paxos etcd node`.
    pub subcommand: Option<&'static str>,
    running: BTreeMap<NodeId, (u32, ChildProcess)>,
    started: u32,
    events: Events,
}

impl<N: Nodes> Supervisor<N> {
    /// Creates a supervisor without starting any node.
    ///
    /// # Errors
    ///
    /// If the path of this program is unknown.
    pub fn new(cluster: N, events: Events) -> anyhow::Result<Self> {
        let program = env::current_exe().context("cannot find the path of this program")?;
        Ok(Self { cluster, program, subcommand: None, running: BTreeMap::new(), started: 0, events })
    }

    /// The process ID of a running node.
    pub fn pid(&self, node: NodeId) -> Option<u32> {
        self.running.get(&node).map(|(_, process)| process.id())
    }

    /// Starts the process of `node`. [`Event::Ready`] reports when the node is ready. Returns the number of the
    /// process, which is always a new one.
    ///
    /// # Errors
    ///
    /// If the process cannot be started.
    pub fn start(&mut self, node: NodeId) -> anyhow::Result<u32> {
        self.start_with(node, &[])
    }

    /// Starts a node like [`start`](Self::start), with additional options for this process only.
    ///
    /// # Errors
    ///
    /// If the process cannot be started.
    pub fn start_with(&mut self, node: NodeId, options: &[String]) -> anyhow::Result<u32> {
        let mut command = Command::new(&self.program);
        command.args(self.subcommand);
        // The environment variables of this program must not change the options of its nodes.
        for (name, _) in env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("PAXOS_")) {
            command.env_remove(name);
        }
        self.cluster.prepare(node, &mut command)?;
        let mut process = ChildProcess::spawn(command.args(options).stdin(Stdio::piped()))?;
        let output = process.take_output();
        self.started += 1;
        let number = self.started;
        let sender = self.events.sender.clone();
        thread::spawn(move || {
            // A line that is not UTF-8 must not look like the end of the process.
            let text = |line: Vec<u8>| String::from_utf8_lossy(&line).trim_end_matches('\r').to_owned();
            let lines = BufReader::new(output).split(b'\n').map_while(Result::ok).map(text).map(Some);
            for line in lines.chain([None]) {
                let _ = sender.send(Message::Printed(node, number, line)); // the receiver may be gone
            }
        });
        self.running.insert(node, (number, process));
        Ok(number)
    }

    /// Kills `node` (with SIGKILL on Unix), and waits for its end. If the node is not running, nothing happens.
    pub fn kill(&mut self, node: NodeId) {
        drop(self.running.remove(&node));
    }

    /// Pauses `node` (with SIGSTOP on Unix), until it is [resumed](Self::resume). Returns whether this worked.
    pub fn pause(&self, node: NodeId) -> bool {
        self.running.get(&node).is_some_and(|(_, process)| process.pause())
    }

    /// Continues a paused node.
    pub fn resume(&self, node: NodeId) {
        if let Some((_, process)) = self.running.get(&node) {
            process.resume();
        }
    }

    /// Stops all nodes. A node that does not stop in time is killed. No data is lost in either case, because nodes
    /// write their promises and votes to disk before they send them. Returns the nodes that were killed.
    pub fn stop(&mut self) -> Vec<NodeId> {
        self.stop_each().into_iter().filter_map(|(node, status)| status.is_none().then_some(node)).collect()
    }

    /// Stops all nodes like [`stop`](Self::stop). Returns the exit status of each, or `None` if it was killed.
    pub fn stop_each(&mut self) -> BTreeMap<NodeId, Option<ExitStatus>> {
        self.running.values_mut().for_each(|(_, process)| process.close_stdin());
        let deadline = Instant::now() + STOP_TIMEOUT;
        let stopping = std::mem::take(&mut self.running).into_iter();
        stopping.map(|(node, (_, mut process))| (node, process.ends_by(deadline))).collect()
    }

    /// Waits for the next event until `deadline`. Returns `None` if there is none.
    ///
    /// # Errors
    ///
    /// If the system cannot wait for a process that has ended.
    pub fn next_event(&mut self, deadline: Instant) -> anyhow::Result<Option<Event>> {
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            let (node, number, line) = match self.events.receiver.recv_timeout(left) {
                Ok(Message::Interrupt) => return Ok(Some(Event::Interrupted)),
                Ok(Message::Kill(node)) => {
                    if let Some((_, process)) = self.running.get_mut(&node) {
                        process.kill();
                    }
                    continue;
                }
                Ok(Message::Printed(node, number, line)) => (node, number, line),
                Err(RecvTimeoutError::Timeout) => return Ok(None),
                Err(RecvTimeoutError::Disconnected) => unreachable!("the supervisor itself keeps a sender"),
            };
            let is_current = self.running.get(&node).is_some_and(|(current, _)| *current == number);
            if let Some(line) = line {
                let line = serde_json::from_str(&line).unwrap_or(Value::String(line));
                if line["ready"].is_null() {
                    return Ok(Some(Event::Printed { node, process: number, line }));
                }
                if is_current {
                    let records = line["records"].as_u64().unwrap_or(0);
                    let metrics = line["metrics"].as_str().and_then(|address| address.parse().ok());
                    return Ok(Some(Event::Ready { node, records, metrics }));
                }
            } else if is_current && let Some((_, mut process)) = self.running.remove(&node) {
                let status = process.wait().with_context(|| format!("cannot wait for {node}"))?;
                return Ok(Some(Event::Ended { node, status }));
            }
        }
    }
}

/// Whether the last words of a node up to 0.5.0 mean [`PortTaken`](super::Cause::PortTaken). [`LocalCluster::cause`]
/// works with all versions.
pub fn is_port_taken(last_words: &str) -> bool {
    last_words.contains(CANNOT_LISTEN)
}

/// The same for [`NoRecovery`](super::Cause::NoRecovery).
pub fn must_stay_down(last_words: &str) -> bool {
    last_words.contains(MUST_STAY_DOWN)
}

/// The same for [`OldCopy`](super::Cause::OldCopy).
pub fn has_old_copy(last_words: &str) -> bool {
    last_words.contains(OLD_COPY)
}

/// How long nodes may take to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);
