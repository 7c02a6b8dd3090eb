//! Starts, kills and queries the three node processes of `paxos lab cluster`.
//!
//! The processes are killed when [`Nodes`] is dropped, and they exit by themselves if this program is killed.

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

use super::history::StudentBug;
use crate::{
    limits::{OutputCapture, capture_output, limited_command},
    verdict::{explain_crash, random_secret},
};

pub(super) const ALL_NODES: NodeSet = NodeSet::first(3);

/// The cluster's processes. `paxos-lab-node` documents their standard input, requests and exit codes.
pub(super) struct Nodes {
    executable: PathBuf,
    /// The directory in which all the nodes store their data.
    data_dir: PathBuf,
    /// A random name, so that two students' nodes on the same machine reject each other's connections.
    cluster_name: String,
    addresses: BTreeMap<NodeId, SocketAddr>,
    /// How long [`Nodes::wait_for`] keeps trying.
    timeout: Duration,
    /// Set by Ctrl-C.
    stop: Arc<AtomicBool>,
    /// The nodes that have been started at least once.
    started: Mutex<NodeSet>,
    running: Mutex<BTreeMap<NodeId, NodeProcess>>,
}

struct NodeProcess {
    process: ChildProcess,
    /// Kept open because the node exits when its standard input closes.
    _stdin: ChildStdin,
    stderr: OutputCapture,
}

impl Nodes {
    /// Picks free ports for the nodes, without starting them.
    pub(super) fn new(
        executable: PathBuf,
        data_dir: &Path,
        timeout: Duration,
        stop: Arc<AtomicBool>,
    ) -> io::Result<Self> {
        Ok(Self {
            executable,
            data_dir: data_dir.to_owned(),
            cluster_name: random_secret(),
            addresses: free_addresses(ALL_NODES)?,
            timeout,
            stop,
            started: Mutex::new(NodeSet::EMPTY),
            running: Mutex::default(),
        })
    }

    /// Starts a node, which recovers any data on its disk. Returns its process ID and address.
    pub(super) fn start(&self, node: NodeId) -> anyhow::Result<(u32, SocketAddr)> {
        let mut command = limited_command(&self.executable, None);
        command.current_dir(&self.data_dir).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut process = ChildProcess::spawn(&mut command)?;
        let pid = process.id();
        let mut stdin = process.take_stdin();
        let stderr = capture_output(Some(process.take_output()));

        let addresses: Vec<String> = self.addresses.values().map(SocketAddr::to_string).collect();
        let start = if lock(&self.started).insert(node) { "new" } else { "restart" };
        writeln!(stdin, "{start} {} {} {}", self.cluster_name, node.0, addresses.join(" "))
            .context("cannot start a node")?;
        lock(&self.running).insert(node, NodeProcess { process, _stdin: stdin, stderr });
        Ok((pid, self.addresses[&node]))
    }

    /// Kills a node without warning and waits for it to exit. Returns its process ID.
    pub(super) fn kill(&self, node: NodeId) -> anyhow::Result<u32> {
        self.check_health()?;

        let mut running = lock(&self.running);
        // Dropping the process kills it.
        let removed = running.remove(&node).context("cannot kill a node that isn't running")?;
        Ok(removed.process.id())
    }

    /// Sends a request once. Returns `None` if the node rejects it or doesn't respond in time.
    pub(super) fn try_request(&self, node: NodeId, request: &str) -> Option<String> {
        let deadline = Instant::now() + ATTEMPT_TIMEOUT.min(self.timeout);
        let mut client = Client::connect(self.addresses[&node], &self.cluster_name, None, deadline).ok()?;
        client.ask(&request, deadline).ok()?
    }

    /// Retries `attempt` until it returns a value. On a timeout, fails with a [`StudentBug`] whose description starts
    /// with `symptom`.
    pub(super) fn wait_for<T>(&self, symptom: &str, mut attempt: impl FnMut() -> Option<T>) -> anyhow::Result<T> {
        let deadline = Instant::now() + self.timeout;
        self.check_health()?;
        while Instant::now() < deadline {
            if let Some(result) = attempt() {
                return Ok(result);
            }
            thread::sleep(RETRY_DELAY);
            self.check_health()?;
        }

        // Any node responds to `show` immediately, so this request reveals one that is stuck.
        let running_nodes: NodeSet = lock(&self.running).keys().copied().collect();
        let diagnosis = match running_nodes.iter().find(|node| self.try_request(*node, "show").is_none()) {
            Some(node) => format!("{node} is not responding at all, so one of your functions may never return"),
            None => "the nodes are running, but the log is making no progress".to_owned(),
        };
        bail!(StudentBug(format!("{symptom} after {} s: {diagnosis}", self.timeout.as_secs())))
    }

    /// Fails if the user has pressed Ctrl-C or a node has exited unexpectedly.
    fn check_health(&self) -> anyhow::Result<()> {
        ensure!(!self.stop.load(Relaxed), "the cluster was stopped with Ctrl-C");

        for (node, NodeProcess { process, stderr, .. }) in lock(&self.running).iter_mut() {
            let Some(status) = process.wait_until(Instant::now()) else { continue };
            let stderr = stderr.finish();
            let last_line = stderr.lines().last().unwrap_or_default();
            ensure!(status.code() != Some(IO_ERROR_EXIT_CODE), "cannot run {node}: {last_line}");

            let reason =
                if last_line.starts_with("panicked") { format!("it {last_line}") } else { explain_crash(&stderr) };
            bail!(StudentBug(format!("{node} stopped: {reason}")));
        }
        Ok(())
    }
}

/// Locks a mutex, ignoring poisoning.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// How long a client waits for a response before it retries.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_DELAY: Duration = Duration::from_millis(10);
/// A node exits with this code if its disk or port fails, which isn't the student's fault.
const IO_ERROR_EXIT_CODE: i32 = 74;
