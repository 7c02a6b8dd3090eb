//! Nodes as users run them with `paxos cluster`: each node is a process, with sockets, disk syncs and a cluster key.
//!
//! To crash a node, its process is killed. At the end of a run, all nodes are killed, and the whole cluster is started
//! again.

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

use super::{Cluster, Count, NOTHING, check, processor, run};
use crate::{Contender, Outcome, Setting, Storage, Time, Timing, Traffic};

/// Runs nodes as processes, with `paxos cluster`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Processes {
    /// The path of the program `paxos`.
    pub program: PathBuf,
    /// An existing directory. Each cluster has its own subdirectory, which is removed at the end. Data on a disk is
    /// durable, and data [in memory](Self::in_memory) is not.
    pub place: PathBuf,
    /// Whether the program was compiled with optimisation. If not, every caption says so.
    pub optimised: bool,
}

impl Processes {
    /// A directory in memory, if the system has one. Data in it is not durable.
    pub fn in_memory() -> Option<PathBuf> {
        let place = Path::new("/dev/shm");
        (Storage::of(place) == Storage::Memory).then(|| place.to_owned())
    }

    /// Whether the clusters store their data on a disk or in memory.
    pub fn storage(&self) -> Storage {
        Storage::of(&self.place)
    }

    /// Checks whether `paxos cluster` can run this protocol with this setting.
    ///
    /// # Errors
    ///
    /// When it does not run this protocol, or has no options for this setting.
    pub fn can(contender: &Contender, setting: &Setting) -> Result<(), String> {
        if contender.cluster.is_none() {
            return Err(format!("{} can't run as real processes", contender.display_title()));
        }
        check(contender, setting)?;
        let Setting { batch, timing, .. } = Setting::default();
        let waits = |Timing { heartbeat, election, retry, .. }: Timing| (heartbeat, election, retry);
        if setting.batch != batch {
            return Err(format!("real processes always use batches of at most {batch} commands"));
        }
        if 64 < setting.pipeline {
            return Err("real processes support a pipeline of at most 64 batches. Use --on threads".into());
        }
        if waits(setting.timing) != waits(timing) {
            return Err("real processes always use the timeouts for a local network. Use --set timing.heartbeat=40ms \
                 --set timing.election=200ms..400ms --set timing.retry=40ms..120ms"
                .into());
        }
        Ok(())
    }

    /// Runs a cluster once. `seed` determines the requests of the clients.
    ///
    /// # Errors
    ///
    /// When it [cannot run](Self::can), which is checked first, when it does not start, or when a node ends
    /// unexpectedly.
    pub fn run(&self, contender: &Contender, setting: &Setting, seed: u64) -> Result<Outcome, String> {
        self.run_until_stopped(contender, setting, seed, &AtomicBool::new(false))
    }

    /// Like [`run`](Self::run), but ends with an error when `stop` is set.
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
        let running = Running::create(&self.program, contender, setting, directory.path());
        let running = running.map_err(|error| format!("cannot start a cluster: {error:#}"))?;
        let config = running.config.clone();
        // The processes end with `run`, before their directory is removed.
        run(Box::new(running), &config, self.storage(), contender.protocol.has_leader(), setting, seed, stop)
    }
}

/// A cluster that is being measured.
struct Running {
    supervisor: Supervisor,
    remote: Remote,
    config: Config,
    /// Whether the protocol has a leader.
    leads: bool,
    /// The nodes that are ready.
    ready: NodeSet,
    /// The last words of the nodes that have ended, although this program did not kill them.
    lost: BTreeMap<NodeId, String>,
}

impl Running {
    fn create(program: &Path, contender: &Contender, setting: &Setting, directory: &Path) -> anyhow::Result<Self> {
        let (count, protocol) = (u8::try_from(setting.nodes.len())?, contender.protocol);
        let mut cluster =
            LocalCluster::create(&directory.join("cluster"), protocol, contender.rule(count), count, None)?;
        let leads = protocol.has_leader();
        let leases = (leads && setting.has_leases()).then_some("--leases");
        cluster.options = contender.cluster.into_iter().flatten().copied().chain(leases).map(str::to_owned).collect();
        cluster.options.push(format!("--pipeline={}", setting.pipeline));
        let (config, events) = (cluster.config(), Events::new());
        let remote = events.remote();
        let mut supervisor = Supervisor::new(cluster, events)?;
        program.clone_into(&mut supervisor.program);
        Ok(Self { supervisor, remote, config, leads, ready: NodeSet::EMPTY, lost: BTreeMap::new() })
    }

    /// Handles the next event of the nodes. Returns the node that has ended, if one has. Returns an error if there is
    /// no event until `end`.
    fn next_event(&mut self, end: Instant) -> Result<Option<NodeId>, String> {
        match self.supervisor.next_event(end).map_err(|error| format!("{error:#}"))? {
            Some(Event::Ready { node, .. }) => _ = self.ready.insert(node),
            Some(Event::Ended { node, .. }) => {
                self.ready = self.ready.without(node);
                return Ok(Some(node));
            }
            Some(Event::Printed { .. } | Event::Interrupted) => {}
            None => return Err(format!("the nodes were not ready after {STEP_TIMEOUT:?}")),
        }
        Ok(None)
    }
}

impl Cluster for Running {
    fn start(&mut self, nodes: NodeSet) -> Result<(), String> {
        for node in self.config.nodes.keys() {
            if nodes.contains(*node) && self.supervisor.pid(*node).is_none() {
                let started = self.supervisor.start(*node);
                started.map_err(|error| format!("cannot start the nodes: {error:#}"))?;
            }
        }
        Ok(())
    }

    fn ready(&mut self) -> Result<(), String> {
        let end = Instant::now() + STEP_TIMEOUT;
        while self.ready.len() < self.config.nodes.len() {
            let Some(node) = self.next_event(end)? else { continue };
            let why = self.supervisor.cluster.last_words(node);
            if self.supervisor.cluster.cause(node) != Cause::PortTaken {
                return Err(format!("{node} exited while starting: {why}"));
            }
            thread::sleep(AGAIN);
            self.start(self.config.nodes.keys().copied().collect())?;
        }
        Ok(())
    }

    fn lead(&mut self, node: NodeId) -> Result<(), String> {
        if !self.leads {
            return Ok(());
        }
        // A node that has just restarted is refused until it has caught up.
        let deadline = Instant::now() + STEP_TIMEOUT;
        loop {
            match transfer(&self.config, node, deadline) {
                Err(_) if Instant::now() < deadline => thread::sleep(Duration::from_millis(100)),
                result => return result.map(drop).map_err(|error| error.to_string()),
            }
        }
    }

    /// Kills the nodes, and waits until they have ended.
    fn crash(&mut self, nodes: NodeSet) {
        let mut nodes: NodeSet = nodes.iter().filter(|node| self.supervisor.pid(*node).is_some()).collect();
        nodes.iter().for_each(|node| self.remote.kill(node));
        while !nodes.is_empty() {
            let Ok(ended) = self.next_event(Instant::now() + STEP_TIMEOUT) else { return };
            nodes = ended.map_or(nodes, |node| nodes.without(node));
        }
    }

    fn count(&mut self, node: NodeId) -> Count {
        // A node that has ended until now was not killed by this program.
        while let Ok(ended) = self.next_event(Instant::now()) {
            self.lost.extend(ended.map(|node| (node, self.supervisor.cluster.last_words(node))));
        }
        let (config, lost) = (self.config.clone(), self.lost.get(&node).cloned());
        let pid = self.supervisor.pid(node).filter(|_| self.ready.contains(node));
        Box::new(move || match (lost, pid) {
            (Some(why), _) => Err(format!("{node} exited unexpectedly: {why}")),
            (None, Some(pid)) => work(&config, node, pid),
            (None, None) => Ok(NOTHING),
        })
    }
}

/// The work of a node since its last start.
fn work(config: &Config, node: NodeId, pid: u32) -> Result<Traffic, String> {
    // If the machine stalls during the handshake, the node closes the connection. So there is a second attempt.
    let asked = || ask(config, node, &Ask::Inspect, Instant::now() + STEP_TIMEOUT);
    let counters = match asked().or_else(|_| asked()) {
        Ok(Reply::Inspected(counters)) => counters,
        Ok(_) => return Err(format!("{node} sent an unexpected response when asked for its counters")),
        Err(error) => return Err(format!("cannot read {node}'s counters: {error}")),
    };
    let Inspection { peers, syncs, sync_time, bytes_appended, .. } = *counters;
    let (messages, bytes) = peers.iter().fold((0, 0), |sum, peer| (sum.0 + peer.sent, sum.1 + peer.bytes_sent));
    Ok(Traffic {
        // Processes do not count messages by phase.
        sent: [("all".to_owned(), (messages, bytes))].into(),
        answers: 0,
        syncs,
        syncing: sync_time.as_nanos() as Time,
        written: bytes_appended,
        busy: processor::process(pid),
    })
}

impl Storage {
    /// The storage of this directory. If the system does not report it, it counts as a disk.
    fn of(place: &Path) -> Self {
        let (mounts, place) = (fs::read_to_string("/proc/mounts").unwrap_or_default(), place.canonicalize());
        let mounts = mounts.lines().filter_map(|line| {
            let mut words = line.split(' ').skip(1);
            Some((words.next()?, words.next()?))
        });
        let above = mounts.filter(|(mount, _)| place.as_ref().is_ok_and(|place| place.starts_with(mount)));
        match above.max_by_key(|(mount, _)| mount.len()) {
            Some((_, "tmpfs" | "ramfs")) => Self::Memory,
            _ => Self::Disk,
        }
    }
}

/// The pause before a node is started again, if another program uses its port for a moment.
const AGAIN: Duration = Duration::from_millis(100);
/// The longest time until all nodes are ready, one of them leads, or a node reports its counters, even on a busy
/// machine.
const STEP_TIMEOUT: Duration = Duration::from_secs(120);
