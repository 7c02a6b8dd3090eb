//! The three processes. They are killed when [`Nodes`] is dropped, and end by themselves if this program is killed.

use std::{
    collections::BTreeMap,
    io::{self, Write as _},
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{ChildStdin, Stdio},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail, ensure};
use paxos_node::{Client, free_addresses};
use paxos_process::{NodeId, NodeSet};
use paxos_server::cluster::ChildProcess;

use super::history::Mistake;
use crate::{
    limits::{Reader, limited, read},
    verdict::{secret, without_report},
};

/// The nodes of the cluster.
pub(super) const ALL: NodeSet = NodeSet::first(3);

/// The processes of a cluster. `paxos-lab-node` explains their input, their requests and their exit codes.
pub(super) struct Nodes {
    program: PathBuf,
    /// The folder with the data of all nodes.
    place: PathBuf,
    /// The name of the cluster. It is random, so that the nodes of two students on one machine refuse each other.
    name: String,
    addresses: BTreeMap<NodeId, SocketAddr>,
    patience: Duration,
    stop: Arc<AtomicBool>,
    running: Mutex<BTreeMap<NodeId, Running>>,
}

struct Running {
    process: ChildProcess,
    /// The node ends when this is closed.
    _input: ChildStdin,
    errors: Reader,
}

impl Nodes {
    /// Selects the ports, and starts no process.
    pub(super) fn new(program: PathBuf, place: &Path, patience: Duration, stop: Arc<AtomicBool>) -> io::Result<Self> {
        let (place, name, addresses) = (place.to_owned(), secret(), free_addresses(ALL)?);
        Ok(Self { program, place, name, addresses, patience, stop, running: Mutex::default() })
    }

    /// Starts a node with what is on its disk. Returns its process ID and its address.
    pub(super) fn start(&self, node: NodeId) -> anyhow::Result<(u32, SocketAddr)> {
        let mut command = limited(&self.program, None);
        command.current_dir(&self.place).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut process = ChildProcess::spawn(&mut command)?;
        let (id, mut input, errors) = (process.id(), process.take_stdin(), read(Some(process.take_output())));
        let addresses: Vec<String> = self.addresses.values().map(SocketAddr::to_string).collect();
        writeln!(input, "{} {} {}", self.name, node.0, addresses.join(" ")).context("cannot start a node")?;
        lock(&self.running).insert(node, Running { process, _input: input, errors });
        Ok((id, self.addresses[&node]))
    }

    /// Kills a node without a warning, and waits for its end. Returns its process ID.
    pub(super) fn kill(&self, node: NodeId) -> anyhow::Result<u32> {
        self.check()?;
        Ok(lock(&self.running).remove(&node).context("cannot kill a node that isn't running")?.process.id())
    }

    /// Sends a request once. `None` if the node refuses it, or does not answer soon.
    pub(super) fn ask(&self, node: NodeId, request: &str) -> Option<String> {
        let deadline = Instant::now() + ATTEMPT.min(self.patience);
        Client::connect(self.addresses[&node], &self.name, None, deadline).ok()?.ask(&request, deadline).ok()?
    }

    /// Repeats `attempt` until it has a result. If this takes too long, the mistake begins with `missing`.
    pub(super) fn wait<T>(&self, missing: &str, mut attempt: impl FnMut() -> Option<T>) -> anyhow::Result<T> {
        let end = Instant::now() + self.patience;
        self.check()?;
        while Instant::now() < end {
            if let Some(result) = attempt() {
                return Ok(result);
            }
            thread::sleep(PAUSE);
            self.check()?;
        }
        let running: NodeSet = lock(&self.running).keys().copied().collect();
        let why = match running.iter().find(|node| self.ask(*node, "show").is_none()) {
            Some(node) => format!("{node} is not responding at all, so one of your functions may never return"),
            None => "the nodes are running, but the log is making no progress".to_owned(),
        };
        bail!(Mistake(format!("{missing} after {} s: {why}", self.patience.as_secs())))
    }

    /// Fails after Ctrl-C, and if a node has ended by itself.
    fn check(&self) -> anyhow::Result<()> {
        ensure!(!self.stop.load(Relaxed), "the cluster was stopped with Ctrl-C");
        for (node, Running { process, errors, .. }) in lock(&self.running).iter_mut() {
            let Some(status) = process.ends_by(Instant::now()) else { continue };
            let errors = errors.finish();
            let last = errors.lines().last().unwrap_or_default();
            ensure!(status.code() != Some(CANNOT_RUN), "cannot run {node}: {last}");
            let why = if last.starts_with("panicked") { format!("it {last}") } else { without_report(&errors) };
            bail!(Mistake(format!("{node} stopped: {why}")));
        }
        Ok(())
    }
}

pub(super) fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The time after which a client sends its request again.
const ATTEMPT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(10);
/// The exit code of a node whose disk or port has failed. This is no mistake of the student.
const CANNOT_RUN: i32 = 74;
