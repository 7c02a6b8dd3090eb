//! The backend that runs each node as a separate process, as `paxos cluster` does, with sockets, disk syncs and a
//! cluster key.
//!
//! Crashing a node kills its process. At the end of a run, all nodes are killed and the whole cluster is restarted.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::atomic::AtomicBool,
    thread,
    time::{Duration, Instant},
};

use paxos_kv::{Ask, Reply, client::Config};
use paxos_process::{NodeId, NodeSet};
use paxos_server::{
    Inspection,
    cluster::{Cause, Event, Events, LocalCluster, Remote, Supervisor},
    inspect::{ask, transfer},
};
use serde::{Deserialize, Serialize};

use super::{Cluster, CounterReader, NO_WORK, check_supported, cpu_time, run_on_cluster};
use crate::{Contender, Outcome, Setting, Storage, Time, Timing, Traffic};

/// A backend that runs nodes as separate processes, as `paxos cluster` does.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Processes {
    /// The path of the `paxos` binary.
    pub program: PathBuf,
    /// An existing directory for the data. Each cluster gets its own subdirectory, which is removed after the run. The
    /// data is durable on a disk, but not [in memory](Self::in_memory).
    pub place: PathBuf,
    /// Whether the binary was compiled with optimisation. If not, every caption carries a warning.
    pub optimised: bool,
}

impl Processes {
    /// Returns a memory-backed directory, if the system has one. Data in it isn't durable.
    pub fn in_memory() -> Option<PathBuf> {
        let directory = Path::new("/dev/shm");
        (Storage::of_directory(directory) == Storage::Memory).then(|| directory.to_owned())
    }

    /// Returns whether the clusters store their data on a disk or in memory.
    pub fn storage(&self) -> Storage {
        Storage::of_directory(&self.place)
    }

    /// Checks whether `paxos cluster` can run this protocol with this setting.
    ///
    /// # Errors
    ///
    /// If `paxos cluster` doesn't support the protocol, or has no options for this setting.
    pub fn can(contender: &Contender, setting: &Setting) -> Result<(), String> {
        if contender.cluster.is_none() {
            return Err(format!("{} can't run as real processes", contender.display_title()));
        }
        check_supported(contender, setting)?;

        let Setting { batch, timing: default_timing, .. } = Setting::default();
        let node_timeouts = |Timing { heartbeat, election, retry, .. }: Timing| (heartbeat, election, retry);

        if setting.batch != batch {
            return Err(format!("real processes always use batches of at most {batch} commands"));
        }
        if setting.pipeline > 64 {
            return Err("real processes support a pipeline of at most 64 batches. Use --on threads".into());
        }
        if node_timeouts(setting.timing) != node_timeouts(default_timing) {
            return Err("real processes always use the timeouts for a local network. Use --set timing.heartbeat=40ms \
                 --set timing.election=200ms..400ms --set timing.retry=40ms..120ms"
                .into());
        }
        Ok(())
    }

    /// Runs the benchmark once on a new cluster. `seed` determines the clients' requests.
    ///
    /// # Errors
    ///
    /// If the setting [isn't supported](Self::can), which is checked first, if the cluster doesn't start, or if a node
    /// exits unexpectedly.
    pub fn run(&self, contender: &Contender, setting: &Setting, seed: u64) -> Result<Outcome, String> {
        self.run_until_stopped(contender, setting, seed, &AtomicBool::new(false))
    }

    /// Like [`run`](Self::run), but aborts with an error once `stop` is set.
    pub(crate) fn run_until_stopped(
        &self,
        contender: &Contender,
        setting: &Setting,
        seed: u64,
        stop: &AtomicBool,
    ) -> Result<Outcome, String> {
        Self::can(contender, setting)?;

        let directory = tempfile::Builder::new().prefix("paxos-bench-").tempdir_in(&self.place);
        let directory =
            directory.map_err(|error| format!("cannot create a cluster in {}: {error}", self.place.display()))?;
        let cluster = ProcessCluster::create(&self.program, contender, setting, directory.path());
        let cluster = cluster.map_err(|error| format!("cannot start a cluster: {error:#}"))?;

        let config = cluster.config.clone();
        // The processes are stopped when this call returns, before their directory is removed.
        run_on_cluster(Box::new(cluster), &config, self.storage(), contender.protocol, setting, seed, stop)
    }
}

/// A cluster whose nodes are child processes.
struct ProcessCluster {
    supervisor: Supervisor,
    remote: Remote,
    config: Config,
    has_leader: bool,
    ready_nodes: NodeSet,
    /// The last output of each node that exited without being killed by the benchmark.
    unexpected_exits: BTreeMap<NodeId, String>,
}

impl ProcessCluster {
    fn create(program: &Path, contender: &Contender, setting: &Setting, directory: &Path) -> anyhow::Result<Self> {
        let node_count = u8::try_from(setting.nodes.len())?;
        let protocol = contender.protocol;
        let mut cluster = LocalCluster::create(
            None,
            &directory.join("cluster"),
            protocol,
            contender.quorum_rule(node_count),
            node_count,
            None,
        )?;

        let has_leader = protocol.has_leader();
        cluster.options = contender.cluster.into_iter().flatten().copied().map(str::to_owned).collect();
        if has_leader && setting.has_leases() {
            cluster.options.push("--leases".to_owned());
        }
        cluster.options.push(format!("--pipeline={}", setting.pipeline));

        let config = cluster.config();
        let events = Events::new();
        let remote = events.remote();
        let mut supervisor = Supervisor::new(cluster, events)?;
        program.clone_into(&mut supervisor.program);

        Ok(Self {
            supervisor,
            remote,
            config,
            has_leader,
            ready_nodes: NodeSet::EMPTY,
            unexpected_exits: BTreeMap::new(),
        })
    }

    /// Handles the supervisor's next event. If a node has exited, returns that node. Fails if no event arrives by
    /// `deadline`.
    fn handle_next_event(&mut self, deadline: Instant) -> Result<Option<NodeId>, String> {
        match self.supervisor.next_event(deadline).map_err(|error| format!("{error:#}"))? {
            Some(Event::Ready { node, .. }) => _ = self.ready_nodes.insert(node),
            Some(Event::Ended { node, .. }) => {
                self.ready_nodes = self.ready_nodes.without(node);
                return Ok(Some(node));
            }
            Some(Event::Printed { .. } | Event::Interrupted) => {}
            None => return Err(format!("the nodes were not ready after {STEP_TIMEOUT:?}")),
        }
        Ok(None)
    }
}

impl Cluster for ProcessCluster {
    fn start(&mut self, nodes: NodeSet) -> Result<(), String> {
        for node in self.config.nodes.keys() {
            if nodes.contains(*node) && self.supervisor.pid(*node).is_none() {
                let result = self.supervisor.start(*node);
                result.map_err(|error| format!("cannot start the nodes: {error:#}"))?;
            }
        }
        Ok(())
    }

    fn wait_until_ready(&mut self) -> Result<(), String> {
        let deadline = Instant::now() + STEP_TIMEOUT;
        while self.ready_nodes.len() < self.config.nodes.len() {
            let Some(node) = self.handle_next_event(deadline)? else { continue };
            let reason = self.supervisor.cluster.last_log_message(node);
            if self.supervisor.cluster.cause(node) != Cause::PortTaken {
                return Err(format!("{node} exited while starting: {reason}"));
            }

            thread::sleep(PORT_RETRY_DELAY);
            self.start(self.config.nodes.keys().copied().collect())?;
        }
        Ok(())
    }

    fn make_leader(&mut self, node: NodeId) -> Result<(), String> {
        if !self.has_leader {
            return Ok(());
        }

        // The transfer to a node that has just restarted is rejected until the node has caught up.
        let deadline = Instant::now() + STEP_TIMEOUT;
        loop {
            match transfer(&self.config, node, deadline) {
                Err(_) if Instant::now() < deadline => thread::sleep(TRANSFER_RETRY_DELAY),
                result => return result.map(drop).map_err(|error| error.to_string()),
            }
        }
    }

    /// Kills the nodes and waits for them to exit.
    fn crash(&mut self, nodes: NodeSet) {
        let mut alive: NodeSet = nodes.iter().filter(|node| self.supervisor.pid(*node).is_some()).collect();
        for node in alive {
            self.remote.kill(node);
        }

        while !alive.is_empty() {
            let Ok(exited) = self.handle_next_event(Instant::now() + STEP_TIMEOUT) else { return };
            if let Some(node) = exited {
                alive = alive.without(node);
            }
        }
    }

    fn counter_reader(&mut self, node: NodeId) -> CounterReader {
        // `crash` consumes the exits that it causes, so any exit that is still queued was unexpected.
        while let Ok(exited) = self.handle_next_event(Instant::now()) {
            if let Some(exited_node) = exited {
                self.unexpected_exits.insert(exited_node, self.supervisor.cluster.last_log_message(exited_node));
            }
        }

        let config = self.config.clone();
        let exit_reason = self.unexpected_exits.get(&node).cloned();
        let pid = self.supervisor.pid(node).filter(|_| self.ready_nodes.contains(node));
        Box::new(move || match (exit_reason, pid) {
            (Some(reason), _) => Err(format!("{node} exited unexpectedly: {reason}")),
            (None, Some(pid)) => read_counters(&config, node, pid),
            (None, None) => Ok(NO_WORK),
        })
    }
}

/// Queries a node for the work that it has done since it last started.
fn read_counters(config: &Config, node: NodeId, pid: u32) -> Result<Traffic, String> {
    // Try twice, because the node closes the connection if the machine stalls during the handshake.
    let inspect = || ask(config, node, &Ask::Inspect, Instant::now() + STEP_TIMEOUT);
    let counters = match inspect().or_else(|_| inspect()) {
        Ok(Reply::Inspected(counters)) => counters,
        Ok(_) => return Err(format!("{node} sent an unexpected response when asked for its counters")),
        Err(error) => return Err(format!("cannot read {node}'s counters: {error}")),
    };

    let Inspection { peers, syncs, sync_time, bytes_appended, .. } = *counters;
    let messages = peers.iter().map(|peer| peer.sent).sum();
    let bytes = peers.iter().map(|peer| peer.bytes_sent).sum();
    Ok(Traffic {
        // Real processes don't count messages by phase.
        sent: [("all".to_owned(), (messages, bytes))].into(),
        answers: 0,
        syncs,
        syncing: sync_time.as_nanos() as Time,
        written: bytes_appended,
        busy: cpu_time::of_process(pid),
    })
}

impl Storage {
    /// Determines whether a directory is on a disk or in memory. Assumes a disk if the operating system doesn't say.
    fn of_directory(directory: &Path) -> Self {
        let mount_table = fs::read_to_string("/proc/mounts").unwrap_or_default();
        let mounts = mount_table.lines().filter_map(|line| {
            let mut fields = line.split(' ').skip(1);
            let mount_point = fields.next()?;
            let file_system = fields.next()?;
            Some((mount_point, file_system))
        });

        let Ok(path) = directory.canonicalize() else { return Self::Disk };
        let enclosing_mounts = mounts.filter(|(mount_point, _)| path.starts_with(mount_point));
        let innermost_mount = enclosing_mounts.max_by_key(|(mount_point, _)| mount_point.len());
        match innermost_mount {
            Some((_, "tmpfs" | "ramfs")) => Self::Memory,
            _ => Self::Disk,
        }
    }
}

/// The delay before restarting a node whose port was briefly taken by another program.
const PORT_RETRY_DELAY: Duration = Duration::from_millis(100);
const TRANSFER_RETRY_DELAY: Duration = Duration::from_millis(100);
/// How long to wait for all nodes to be ready, for a node to become the leader, or for a node's counters. It allows for
/// a busy machine.
const STEP_TIMEOUT: Duration = Duration::from_secs(120);
