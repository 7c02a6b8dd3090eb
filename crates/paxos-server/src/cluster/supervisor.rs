//! Starts, monitors, kills and stops a cluster's node processes.
//!
//! The nodes always terminate along with this process. Dropping the supervisor kills them, and if this process is
//! itself killed, each node sees its stdin close and stops on its own.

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
use paxos_process::NodeId;
use serde_json::Value;

use super::{ChildProcess, LocalCluster, Nodes};
use crate::os::ending::install_stop_handler;

/// An event reported by a [`Supervisor`].
pub enum Event {
    /// A node is ready.
    Ready {
        /// The node.
        node: NodeId,
        /// The number of records that the node replayed at startup.
        records: u64,
        /// The address of the node's metrics endpoint, if it has one.
        metrics: Option<SocketAddr>,
    },
    /// A node has printed a line other than its ready message. The process that printed the line may since have been
    /// killed.
    Printed {
        /// The node.
        node: NodeId,
        /// The number that [`Supervisor::start`] returned for the process.
        process: u32,
        /// The line, parsed as JSON. A line that isn't valid JSON becomes a JSON string.
        line: Value,
    },
    /// A node has exited without a call to [`Supervisor::kill`] or [`Supervisor::stop`].
    Ended {
        /// The node.
        node: NodeId,
        /// The node's exit status.
        status: ExitStatus,
    },
    /// The caller must stop the cluster, because of Ctrl-C, SIGTERM, end of file on stdin, or a request from a
    /// [`Remote`].
    Interrupted,
}

/// The error that a program returns after stopping its cluster because of [`Event::Interrupted`].
#[derive(Debug)]
pub struct Interrupted;

impl fmt::Display for Interrupted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("interrupted")
    }
}

impl std::error::Error for Interrupted {}

/// A message from another thread to the supervisor.
enum Message {
    /// A line printed by one of a node's processes, or `None` once that process has closed its output.
    Output {
        node: NodeId,
        process_number: u32,
        line: Option<String>,
    },
    Kill(NodeId),
    Interrupt,
}

/// The channel through which a supervisor receives its events.
pub struct Events {
    sender: Sender<Message>,
    receiver: Receiver<Message>,
}

impl Events {
    /// Creates a channel that reports process events but not signals.
    #[expect(clippy::new_without_default, reason = "a channel has no default")]
    pub fn new() -> Self {
        let (sender, receiver) = channel();
        Self { sender, receiver }
    }

    /// Like [`new`](Self::new), but also reports Ctrl-C and SIGTERM as [`Event::Interrupted`]. If `with_stdin` is true,
    /// end of file on stdin is reported in the same way.
    ///
    /// Call this before creating any files. Afterwards, Ctrl-C no longer terminates the program immediately, which
    /// gives the program a chance to remove its files.
    ///
    /// # Errors
    ///
    /// Fails if the signal handlers can't be installed.
    pub fn with_signals(with_stdin: bool) -> anyhow::Result<Self> {
        let events = Self::new();
        let remote = events.remote();
        install_stop_handler(with_stdin, move |_| remote.interrupt())?;
        Ok(events)
    }

    /// Returns a handle for controlling the supervisor from other threads.
    pub fn remote(&self) -> Remote {
        Remote(self.sender.clone())
    }
}

/// A handle for controlling a supervisor from another thread. It has no effect once the supervisor has been dropped.
#[derive(Clone)]
pub struct Remote(Sender<Message>);

impl Remote {
    /// Makes the supervisor report [`Event::Interrupted`].
    pub fn interrupt(&self) {
        let _ = self.0.send(Message::Interrupt);
    }

    /// Kills a node as if a user or the operating system had done it. Unlike [`Supervisor::kill`], this makes the
    /// supervisor report [`Event::Ended`].
    pub fn kill(&self, node: NodeId) {
        let _ = self.0.send(Message::Kill(node));
    }
}

/// Runs nodes as child processes of this program.
pub struct Supervisor<N = LocalCluster> {
    /// The cluster that the nodes belong to.
    pub cluster: N,
    /// The executable that each node runs. [`new`](Self::new) sets it to the current executable.
    pub program: PathBuf,
    /// A subcommand to put before each node's arguments, such as `etcd` in `paxos etcd node`.
    pub subcommand: Option<&'static str>,
    running: BTreeMap<NodeId, NodeProcess>,
    /// The number of the most recently started process.
    last_process_number: u32,
    events: Events,
}

/// The nodes that didn't shut down cleanly in [`Supervisor::stop`].
#[derive(Debug, Default)]
pub struct Shutdown {
    /// The nodes that didn't stop in time and were killed.
    pub killed: Vec<NodeId>,
    /// The nodes that exited with an error.
    pub failed: Vec<NodeId>,
}

/// The current process of a running node.
struct NodeProcess {
    /// Distinguishes this process from the node's earlier ones.
    number: u32,
    child: ChildProcess,
}

impl<N: Nodes> Supervisor<N> {
    /// Creates a supervisor without starting any nodes.
    ///
    /// # Errors
    ///
    /// Fails if the path of the current executable can't be determined.
    pub fn new(cluster: N, events: Events) -> anyhow::Result<Self> {
        let program = env::current_exe().context("cannot find the path of this program")?;
        Ok(Self { cluster, program, subcommand: None, running: BTreeMap::new(), last_process_number: 0, events })
    }

    /// The process ID of a running node.
    pub fn pid(&self, node: NodeId) -> Option<u32> {
        self.running.get(&node).map(|process| process.child.id())
    }

    /// Starts a process for `node` and returns a number that is unique to that process. [`Event::Ready`] follows once
    /// the node is ready.
    ///
    /// # Errors
    ///
    /// Fails if the process can't be started.
    pub fn start(&mut self, node: NodeId) -> anyhow::Result<u32> {
        self.start_with(node, &[])
    }

    /// Like [`start`](Self::start), but passes extra options to this process only.
    ///
    /// # Errors
    ///
    /// Fails if the process can't be started.
    pub fn start_with(&mut self, node: NodeId, options: &[String]) -> anyhow::Result<u32> {
        let mut command = Command::new(&self.program);
        command.args(self.subcommand);
        // Keep this program's environment variables from changing the nodes' options.
        for (name, _) in env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("PAXOS_")) {
            command.env_remove(name);
        }
        self.cluster.prepare(node, &mut command)?;

        let mut child = ChildProcess::spawn(command.args(options).stdin(Stdio::piped()))?;
        let output = child.take_output();
        self.last_process_number += 1;
        let process_number = self.last_process_number;

        // Forward each line of output to the supervisor, and then `None` when the output closes.
        let sender = self.events.sender.clone();
        thread::spawn(move || {
            // Decode lossily, so that a line with invalid UTF-8 isn't mistaken for the end of the output.
            let decode_line = |line: Vec<u8>| String::from_utf8_lossy(&line).trim_end_matches('\r').to_owned();
            let lines = BufReader::new(output).split(b'\n').map_while(Result::ok).map(decode_line).map(Some);
            for line in lines.chain([None]) {
                let _ = sender.send(Message::Output { node, process_number, line }); // the receiver may be gone
            }
        });

        self.running.insert(node, NodeProcess { number: process_number, child });
        Ok(process_number)
    }

    /// Kills `node` (with SIGKILL on Unix) and waits for it to exit. Does nothing if the node isn't running.
    pub fn kill(&mut self, node: NodeId) {
        drop(self.running.remove(&node));
    }

    /// Pauses `node` (with SIGSTOP on Unix) until it is [resumed](Self::resume). Returns whether that succeeded.
    pub fn pause(&self, node: NodeId) -> bool {
        self.running.get(&node).is_some_and(|process| process.child.pause())
    }

    /// Resumes a paused node.
    pub fn resume(&self, node: NodeId) {
        if let Some(process) = self.running.get(&node) {
            process.child.resume();
        }
    }

    /// Stops all nodes and kills any that don't stop in time. No data is lost either way, because nodes write their
    /// promises and votes to disk before sending them.
    pub fn stop(&mut self) -> Shutdown {
        for process in self.running.values_mut() {
            process.child.close_stdin();
        }

        let deadline = Instant::now() + STOP_TIMEOUT;
        let mut shutdown = Shutdown::default();
        for (node, mut process) in std::mem::take(&mut self.running) {
            match process.child.wait_until(deadline) {
                None => shutdown.killed.push(node),
                // Termination by a signal gives no exit code. It isn't the node's fault, because a service manager may
                // signal all processes.
                Some(status) if status.code().is_some_and(|code| code != 0) => shutdown.failed.push(node),
                Some(_) => {}
            }
        }
        shutdown
    }

    /// Waits until `deadline` for the next event, and returns `None` if none arrives.
    ///
    /// # Errors
    ///
    /// Fails if the system can't wait for a process that has exited.
    pub fn next_event(&mut self, deadline: Instant) -> anyhow::Result<Option<Event>> {
        loop {
            let timeout = deadline.saturating_duration_since(Instant::now());
            let (node, process_number, line) = match self.events.receiver.recv_timeout(timeout) {
                Ok(Message::Interrupt) => return Ok(Some(Event::Interrupted)),
                Ok(Message::Kill(node)) => {
                    if let Some(process) = self.running.get_mut(&node) {
                        process.child.kill();
                    }
                    continue;
                }
                Ok(Message::Output { node, process_number, line }) => (node, process_number, line),
                Err(RecvTimeoutError::Timeout) => return Ok(None),
                Err(RecvTimeoutError::Disconnected) => unreachable!("the supervisor itself keeps a sender"),
            };

            // The message may come from an earlier process of this node, which has since been killed.
            let is_current = self.running.get(&node).is_some_and(|process| process.number == process_number);
            if let Some(line) = line {
                // A node announces that it is ready with a JSON line that has a `ready` field.
                let line = serde_json::from_str(&line).unwrap_or(Value::String(line));
                if line["ready"].is_null() {
                    return Ok(Some(Event::Printed { node, process: process_number, line }));
                }
                if is_current {
                    let records = line["records"].as_u64().unwrap_or(0);
                    let metrics = line["metrics"].as_str().and_then(|address| address.parse().ok());
                    return Ok(Some(Event::Ready { node, records, metrics }));
                }
            } else if is_current && let Some(mut process) = self.running.remove(&node) {
                // The output has closed, so the process is exiting.
                let status = process.child.wait().with_context(|| format!("cannot wait for {node}"))?;
                return Ok(Some(Event::Ended { node, status }));
            }
        }
    }
}

/// How long the nodes may take to stop before they are killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);
