//! Injects the planned faults, and checks how each process ends.
//!
//! A node may end only if this program kills it, if its disk fails and the node reports this, if its log is damaged or
//! an old copy, if another program uses its port, or if it is removed. Every other end is recorded as a violation.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    net::SocketAddr,
    process::ExitStatus,
    time::{Duration, Instant},
};

use paxos_kv::members::Goal;
use paxos_process::NodeId;
use paxos_quick::{checks::counted, flags::torture::Fault};
use paxos_server::cluster::{Cause, Event, Supervisor};
use rand::RngExt;
use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng};

use super::{
    network::Network,
    plan::{NodeFault, Plan, PlannedFault, What},
    words::label,
};

mod data;
mod moments;

/// The processes and their current faults.
pub(super) struct Nemesis {
    pub(super) supervisor: Supervisor,
    network: Network,
    /// The random number generator for the faults of failing disks.
    rng: ChaCha8Rng,
    /// Whether every disk reports syncs that it has not done, until all faults end.
    lie: bool,
    /// Whether a sync of each disk hangs from time to time.
    hangs: bool,
    ready: BTreeSet<NodeId>,
    /// The nodes that do not run, and when they are started again.
    down: BTreeMap<NodeId, Instant>,
    paused: BTreeMap<NodeId, Instant>,
    /// The nodes that were last started with a failing disk.
    failing: BTreeSet<NodeId>,
    /// The damaged logs that were not refused yet, with the position of the damage.
    damaged: BTreeMap<NodeId, usize>,
    /// The node whose damaged data was replaced by an empty directory, and that does not vote yet. The number is the
    /// length of its log file, in bytes, when this happened.
    recovering: Option<(NodeId, usize)>,
    /// The number of disks that were replaced.
    replaced: u64,
    /// The node that was started with an old copy of its data, and has not stopped yet.
    pub(super) old_copy: Option<NodeId>,
    away: Option<moments::Away>,
    first: Vec<NodeId>,
    removed: Vec<NodeId>,
    /// The change of members that is in progress.
    pub(super) goal: Option<Goal>,
    pub(super) interrupts: u32,
    pub(super) record: Record,
}

/// The events of a run.
#[derive(Clone, Debug, Default)]
pub struct Record {
    /// The number of events of each kind.
    pub counts: BTreeMap<&'static str, u64>,
    /// All violations.
    pub wrong: Vec<String>,
    /// The maximum memory of each node, in bytes, if the system reports it.
    pub memory: BTreeMap<NodeId, u64>,
    /// A line of text for each fault, and for the other events of the run.
    pub events: Vec<String>,
    /// The number of damaged logs.
    pub damaged: u64,
    /// How many of the damaged logs were refused, with the file and the position.
    pub refused: u64,
}

impl Nemesis {
    /// Starts the proxies between the nodes. No node runs yet.
    pub(super) fn new(supervisor: Supervisor, plan: &Plan) -> anyhow::Result<Self> {
        let seed = plan.seed;
        let network = Network::between(&supervisor.cluster.members, seed)?;
        Ok(Self {
            first: supervisor.cluster.members.keys().copied().collect(),
            removed: Vec::new(),
            goal: None,
            supervisor,
            network,
            rng: ChaCha8Rng::seed_from_u64(seed),
            lie: plan.faults.contains(&Fault::Lie),
            hangs: plan.faults.contains(&Fault::Stall),
            ready: BTreeSet::new(),
            down: BTreeMap::new(),
            paused: BTreeMap::new(),
            failing: BTreeSet::new(),
            damaged: BTreeMap::new(),
            recovering: None,
            replaced: 0,
            old_copy: None,
            away: None,
            interrupts: 0,
            record: Record::default(),
        })
    }

    /// Whether the nodes record their runs. A node that has lost its data, or has compacted its log, cannot continue
    /// its recording. So with a recording, no log is damaged or compacted.
    const fn is_recorded(&self) -> bool {
        self.supervisor.cluster.record.is_some()
    }

    pub(super) fn nodes(&self) -> Vec<NodeId> {
        self.supervisor.cluster.members.keys().copied().collect()
    }

    /// Whether all nodes run, vote, and are ready.
    pub(super) fn is_whole(&self) -> bool {
        self.ready.len() == self.nodes().len() && self.recovering.is_none()
    }

    /// Starts a node. `faults` are the faults of its disk.
    pub(super) fn start(&mut self, node: NodeId, faults: Option<String>) -> anyhow::Result<()> {
        self.down.remove(&node);
        self.ready.remove(&node);
        self.failing.remove(&node);
        // A first member keeps its first options, so it must find the later members by itself.
        let has_joined = !self.first.contains(&node);
        let peers = if has_joined { self.nodes() } else { self.first.clone() };
        let peers = peers
            .iter()
            .map(|peer| format!("{}={}", peer.0, self.network.address(*peer)))
            .collect::<Vec<_>>()
            .join(",");
        let listen = self.supervisor.cluster.members[&node].to_string();
        let checkpoint_past = if self.is_recorded() { NEVER } else { "1" };
        let mut options =
            ["--peers", &peers, "--listen", &listen, "--checkpoint-past", checkpoint_past].map(str::to_owned).to_vec();
        options.extend(has_joined.then(|| "--join".into()));
        if let Some(faults) = faults.or_else(|| self.lie.then(|| "lie:1".into())) {
            self.failing.insert(node);
            options.extend(["--disk-faults".into(), faults]);
        } else if self.hangs {
            options.extend(["--disk-faults".into(), format!("slow:{HANGS},seed:{}", self.rng.random::<u32>())]);
        }
        self.supervisor.start_with(node, &options).map(drop)
    }

    /// Starts a new node that listens at `address`. Returns the address at which the other nodes reach it.
    pub(super) fn add(&mut self, node: NodeId, address: SocketAddr) -> anyhow::Result<SocketAddr> {
        self.supervisor.cluster.members.insert(node, address);
        self.network.add(node, &self.supervisor.cluster.members)?;
        self.start(node, None).map(|()| self.network.address(node))
    }

    /// Kills a removed node permanently.
    pub(super) fn remove(&mut self, node: NodeId) {
        self.hold(node);
        self.supervisor.cluster.members.remove(&node);
        self.recovering.take_if(|(recovering, _)| *recovering == node);
        self.record.damaged -= u64::from(self.damaged.remove(&node).is_some()); // it never opens its log again
        self.removed.push(node);
    }

    /// Kills a node, and does not start it again.
    pub(super) fn hold(&mut self, node: NodeId) {
        self.kill(node, Instant::now());
        self.down.remove(&node);
    }

    /// Whether the node joins or leaves in the current change of members.
    fn is_in_goal(&self, node: NodeId) -> bool {
        self.goal.iter().any(|goal| goal.leaves == Some(node) || goal.joins.iter().any(|(new, _)| *new == node))
    }

    /// Returns whether the node could be paused.
    fn pause(&mut self, node: NodeId, until: Instant) -> bool {
        let is_paused = self.supervisor.pause(node);
        self.paused.extend(is_paused.then_some((node, until)));
        is_paused
    }

    fn kill(&mut self, node: NodeId, until: Instant) {
        self.measure(node);
        self.supervisor.kill(node);
        self.ready.remove(&node);
        self.paused.remove(&node);
        self.down.insert(node, until);
    }

    /// Injects a planned fault, and returns its description. Returns `None` if this fault is not possible now.
    pub(super) fn inject(&mut self, fault: &PlannedFault, leader: Option<NodeId>) -> anyhow::Result<Option<String>> {
        let PlannedFault { lasts, kind, about, what, .. } = fault;
        let until = Instant::now() + *lasts;
        let mut about = about.clone();
        match what {
            What::Network(directions, faults) => self.network.inject(until, directions.clone(), *faults),
            What::KillAll => {
                let away = self.away();
                self.nodes().into_iter().filter(|node| Some(*node) != away).for_each(|node| self.kill(node, until));
            }
            What::PauseAll => self.nodes().into_iter().for_each(|node| _ = self.pause(node, until)),
            What::OldCopy => unreachable!("`Run` injects an old copy itself, in several steps"),
            What::Node(victim, node_fault) => {
                let at =
                    |place| self.ready.iter().copied().find(|node| self.network.place(*node) == place).unwrap_or(place);
                let victim = victim.map(at).or(leader).or_else(|| self.ready.first().copied());
                let Some(victim) = victim.filter(|victim| self.ready.contains(victim)) else { return Ok(None) };
                if !self.inject_into(victim, *node_fault, *lasts, leader)? {
                    return Ok(None);
                }
                let leads = if Some(victim) == leader { " (leader)" } else { "" };
                about = if about.is_empty() { format!("{victim}{leads}") } else { format!("{victim}{leads}: {about}") };
            }
        }
        *self.record.counts.entry(kind).or_default() += 1;
        Ok(Some(format!("{:<16} {about:<40} for {} ms", label(kind), lasts.as_millis())))
    }

    /// Injects a fault into one node. Returns whether this was possible.
    fn inject_into(
        &mut self,
        node: NodeId,
        fault: NodeFault,
        lasts: Duration,
        leader: Option<NodeId>,
    ) -> anyhow::Result<bool> {
        let until = Instant::now() + lasts;
        match fault {
            NodeFault::Kill => self.kill(node, until),
            NodeFault::Pause => return Ok(self.pause(node, until)),
            NodeFault::Stall => return Ok(self.stall(node, until)),
            NodeFault::Away => return Ok(self.send_away(node, leader, lasts)),
            NodeFault::Wipe => return self.wipe(node, until),
            NodeFault::Damage(part, pattern) => return self.damage(node, part, pattern, until),
            NodeFault::FailingDisk(often) => {
                self.kill(node, until);
                let chance = f64::from(often) / 3_000.0;
                let seed: u32 = self.rng.random();
                let faults = format!("fsync:{chance},full:{chance},short:{chance},slow:0.02,seed:{seed}");
                self.start(node, Some(faults))?;
            }
        }
        Ok(true)
    }

    /// Ends the faults whose time is over. Then waits for one event until `deadline`, and handles it.
    pub(super) fn next_event(&mut self, deadline: Instant) -> anyhow::Result<()> {
        let now = Instant::now();
        let again: Vec<_> = self.down.extract_if(.., |_, until| *until <= now).collect();
        for (node, _) in again {
            self.start(node, None)?;
        }
        for (node, _) in self.paused.extract_if(.., |_, until| *until <= now) {
            self.supervisor.resume(node);
        }
        self.network.end(now);
        self.check_recovery();
        match self.supervisor.next_event(deadline)? {
            None | Some(Event::Printed { .. }) => {}
            Some(Event::Interrupted) => self.interrupts += 1,
            Some(Event::Ready { node, .. }) => {
                self.ready.insert(node);
                if let Some(at) = self.damaged.remove(&node) {
                    self.record.wrong.push(format!("{node} started although byte {at} of its log had been corrupted"));
                }
            }
            Some(Event::Ended { node, status }) => self.ended(node, status)?,
        }
        Ok(())
    }

    /// Handles the end of a node that this program has not killed.
    fn ended(&mut self, node: NodeId, status: ExitStatus) -> anyhow::Result<()> {
        self.ready.remove(&node);
        self.paused.remove(&node);
        self.down.insert(node, Instant::now() + AGAIN);
        let words = self.supervisor.cluster.last_words(node);
        let failed = status.code() == Some(4);
        if status.success() && self.goal.as_ref().is_some_and(|goal| goal.leaves == Some(node)) {
            self.down.remove(&node);
            return Ok(());
        }
        if failed && self.supervisor.cluster.cause(node) == Cause::PortTaken {
            return Ok(()); // another program uses the port for a moment
        }
        if failed && self.failing.contains(&node) && words.contains("injected by --disk-faults") {
            *self.record.counts.entry("ended by its disk").or_default() += 1;
            return Ok(());
        }
        if !self.refuses_data(node, status, &words)? {
            self.record.wrong.push(format!("{node} exited unexpectedly ({status}): {words}"));
        }
        Ok(())
    }

    fn logged(&self, node: NodeId) -> String {
        fs::read_to_string(self.supervisor.cluster.log(node)).unwrap_or_default()
    }

    /// Ends all faults, and starts all nodes that are down. Nodes with a failing disk are killed first, and start again
    /// with a correct one. With `power`, all nodes are killed first, at the same time.
    pub(super) fn heal(&mut self, power: bool) -> anyhow::Result<()> {
        self.network.heal();
        for node in std::mem::take(&mut self.paused).into_keys() {
            self.supervisor.resume(node);
        }
        (self.lie, self.away) = (false, None);
        let now = Instant::now();
        let killed: Vec<NodeId> =
            self.nodes().into_iter().filter(|node| power || self.failing.contains(node)).collect();
        killed.into_iter().for_each(|node| self.kill(node, now));
        if power {
            *self.record.counts.entry("kill all").or_default() += 1;
        }
        self.down.values_mut().for_each(|again| *again = now);
        self.next_event(now)
    }

    /// A short description of all current faults.
    pub(super) fn state(&self) -> String {
        let mut words: Vec<String> = self.down.keys().map(|node| format!("{node} down")).collect();
        words.extend(self.paused.keys().map(|node| format!("{node} paused")));
        words.extend(self.recovering.map(|(node, _)| format!("{node} recovering its data")));
        if 0 < self.network.faults() {
            words.push(counted(self.network.faults(), "network fault"));
        }
        words.join(", ")
    }

    pub(super) fn measure_all(&mut self) {
        self.nodes().into_iter().for_each(|node| self.measure(node));
    }

    fn measure(&mut self, node: NodeId) {
        if let Some(bytes) = self.supervisor.pid(node).and_then(most_memory) {
            let most = self.record.memory.entry(node).or_default();
            *most = bytes.max(*most);
        }
    }

    /// Reads what only the logs contain: the numbers of elected leaders and received snapshots, and all panics.
    pub(super) fn read_logs(&mut self) {
        let (mut leaders, mut snapshots) = (0, 0);
        for node in self.nodes().into_iter().chain(self.removed.clone()) {
            let log = self.logged(node);
            let elected = [r#""message":"leads""#, "now leads the cluster"]; // released versions log the first form
            leaders += log.lines().filter(|line| elected.iter().any(|words| line.contains(words))).count();
            // Before a process follows a leader, it installs the snapshot on its own disk.
            let following = log.split(r#""message":"ready""#).filter_map(|process| process.split_once("follows"));
            snapshots += following.map(|(_, log)| log.matches("has installed a snapshot").count()).sum::<usize>();
            let panics = log.lines().filter(|line| line.contains("panicked at"));
            self.record.wrong.extend(panics.map(|line| format!("{node}: {line}")));
        }
        self.record.counts.insert("leaders", leaders as u64);
        self.record.counts.insert("snapshots received", snapshots as u64);
        let (lost, resets) = self.network.losses();
        self.record.counts.insert("losses behind TCP", lost);
        self.record.counts.insert("resets", resets);
    }
}

/// The maximum memory that a process has used, in bytes, or `None` if the system has no `/proc`.
fn most_memory(pid: u32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kilobytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kilobytes << 10)
}

/// A size in MiB that a log never reaches, so it is never compacted. Recorded runs need this, because they do not show
/// the contents of a checkpoint. Without a recording, logs are compacted at 1 MiB, so that nodes also do this while
/// there are faults.
const NEVER: &str = "1048576";
/// The probability that a sync hangs for up to half a second, so that several timers are overdue after it.
const HANGS: f64 = 0.001;
/// The pause before a node that has ended is started again.
const AGAIN: Duration = Duration::from_millis(300);
