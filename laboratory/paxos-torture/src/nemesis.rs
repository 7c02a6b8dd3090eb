//! The *nemesis* (Jepsen's term for a fault injector) starts the node processes, injects the planned faults, and checks
//! why each process exits.
//!
//! A node may exit only if the nemesis kills it, it reports a disk failure, its log is corrupted or an old copy,
//! another program is using its port, or it has been removed from the cluster. Any other exit is recorded as a
//! violation.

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
    labels::counter_label,
    network::Network,
    plan::{Action, NodeFault, Plan, PlannedFault},
};

mod data;
mod targeted;

/// Controls the node processes and tracks the faults that currently affect them.
pub(super) struct Nemesis {
    pub(super) supervisor: Supervisor,
    network: Network,
    /// Generates the seeds for the nodes' disk faults.
    rng: ChaCha8Rng,
    /// Whether every disk acknowledges syncs without performing them. This lasts until the cluster is healed.
    disks_skip_syncs: bool,
    /// Whether every disk occasionally hangs during a sync.
    syncs_hang: bool,
    /// The running nodes that have reported that they are ready.
    ready_nodes: BTreeSet<NodeId>,
    /// The nodes that are down, and when to restart each one.
    down_until: BTreeMap<NodeId, Instant>,
    /// The nodes that are paused, and when to resume each one.
    paused_until: BTreeMap<NodeId, Instant>,
    /// The nodes that were last started with a failing disk.
    failing_disks: BTreeSet<NodeId>,
    /// The nodes that haven't yet rejected their corrupted write-ahead log, and the offset of the corrupted byte.
    corrupted_offsets: BTreeMap<NodeId, usize>,
    recovery: Option<Recovery>,
    /// The number of disks replaced so far.
    replaced_disk_count: u64,
    /// The node that was started with an old copy of its data and hasn't exited yet.
    pub(super) node_on_old_copy: Option<NodeId>,
    /// The node, if any, that is being kept down while the membership changes.
    absence: Option<targeted::Absence>,
    initial_members: Vec<NodeId>,
    removed_members: Vec<NodeId>,
    /// The membership change that the operator is working on.
    pub(super) goal: Option<Goal>,
    /// How many times the user has interrupted the run (Ctrl-C).
    pub(super) interrupt_count: u32,
    pub(super) observations: Observations,
}

/// A node that has lost its data directory and isn't voting again yet.
#[derive(Clone, Copy)]
struct Recovery {
    node: NodeId,
    /// How many bytes of diagnostic output the node had logged when it lost its data.
    output_offset: usize,
}

/// What the nemesis did and observed during a run.
#[derive(Clone, Debug, Default)]
pub struct Observations {
    /// How often each kind of fault or event occurred, by counter name.
    pub counts: BTreeMap<&'static str, u64>,
    /// A description of each case in which a node misbehaved.
    pub violations: Vec<String>,
    /// Each node's peak memory use in bytes, if the operating system reports it.
    pub peak_memory: BTreeMap<NodeId, u64>,
    /// One line of text for each fault or other event.
    pub events: Vec<String>,
    /// Why a node's recording was cut off, if that happened. The recordings then can't be replayed.
    pub recording_error: Option<String>,
    /// The number of write-ahead logs that were corrupted.
    pub corrupted_logs: u64,
    /// How many corrupted logs were rejected with an error that gave the file and the offset.
    pub rejected_logs: u64,
}

impl Nemesis {
    /// Starts the proxies between the nodes, but not the nodes themselves.
    pub(super) fn new(supervisor: Supervisor, plan: &Plan) -> anyhow::Result<Self> {
        let seed = plan.seed;
        let network = Network::start(&supervisor.cluster.members, seed)?;

        Ok(Self {
            initial_members: supervisor.cluster.members.keys().copied().collect(),
            removed_members: Vec::new(),
            goal: None,
            supervisor,
            network,
            rng: ChaCha8Rng::seed_from_u64(seed),
            disks_skip_syncs: plan.fault_kinds.contains(&Fault::Lie),
            syncs_hang: plan.fault_kinds.contains(&Fault::Stall),
            ready_nodes: BTreeSet::new(),
            down_until: BTreeMap::new(),
            paused_until: BTreeMap::new(),
            failing_disks: BTreeSet::new(),
            corrupted_offsets: BTreeMap::new(),
            recovery: None,
            replaced_disk_count: 0,
            node_on_old_copy: None,
            absence: None,
            interrupt_count: 0,
            observations: Observations::default(),
        })
    }

    /// Whether the nodes record their runs for replay. A node can't continue its recording after losing its data or
    /// compacting its log, so recorded runs never corrupt or compact a log.
    const fn is_recording(&self) -> bool {
        self.supervisor.cluster.record.is_some()
    }

    /// Returns the cluster's current nodes, including any that are down.
    pub(super) fn nodes(&self) -> Vec<NodeId> {
        self.supervisor.cluster.members.keys().copied().collect()
    }

    /// Whether all nodes are running, ready and able to vote.
    pub(super) fn are_all_nodes_ready(&self) -> bool {
        self.ready_nodes.len() == self.nodes().len() && self.recovery.is_none()
    }

    /// Starts a node. `disk_faults` is a value for its `--disk-faults` option, and overrides the run's default.
    pub(super) fn start_node(&mut self, node: NodeId, disk_faults: Option<String>) -> anyhow::Result<()> {
        self.down_until.remove(&node);
        self.ready_nodes.remove(&node);
        self.failing_disks.remove(&node);

        // An initial member always restarts with its original peer list, so it has to discover later members by itself.
        let joined_later = !self.initial_members.contains(&node);
        let peers = if joined_later { self.nodes() } else { self.initial_members.clone() };
        let peer_entry = |&NodeId(id)| format!("{id}={}", self.network.proxy_address(NodeId(id)));
        let peer_list = peers.iter().map(peer_entry).collect::<Vec<_>>().join(",");

        let listen_address = self.supervisor.cluster.members[&node].to_string();
        let checkpoint_threshold = if self.is_recording() { NEVER_CHECKPOINT_MIB } else { "1" };
        let mut options =
            ["--peers", &peer_list, "--listen", &listen_address, "--checkpoint-past", checkpoint_threshold]
                .map(str::to_owned)
                .to_vec();
        if joined_later {
            options.push("--join".into());
        }

        if let Some(disk_faults) = disk_faults.or_else(|| self.disks_skip_syncs.then(|| "lie:1".into())) {
            self.failing_disks.insert(node);
            options.extend(["--disk-faults".into(), disk_faults]);
        } else if self.syncs_hang {
            let seed: u32 = self.rng.random();
            options.extend(["--disk-faults".into(), format!("slow:{SYNC_HANG_PROBABILITY},seed:{seed}")]);
        }

        self.supervisor.start_with(node, &options).map(drop)
    }

    /// Starts a new node that listens on `address`. Returns the address of its proxy, which the other nodes connect to.
    pub(super) fn add_node(&mut self, node: NodeId, address: SocketAddr) -> anyhow::Result<SocketAddr> {
        self.supervisor.cluster.members.insert(node, address);
        self.network.add_proxy(node, &self.supervisor.cluster.members)?;
        self.start_node(node, None)?;
        Ok(self.network.proxy_address(node))
    }

    /// Permanently kills a node that has been removed from the cluster.
    pub(super) fn remove_node(&mut self, node: NodeId) {
        self.kill_without_restart(node);
        self.supervisor.cluster.members.remove(&node);
        self.recovery.take_if(|recovery| recovery.node == node);

        // The node never opens its log again, so it can't be expected to reject a corrupted one.
        if self.corrupted_offsets.remove(&node).is_some() {
            self.observations.corrupted_logs -= 1;
        }
        self.removed_members.push(node);
    }

    /// Kills a node without scheduling a restart.
    pub(super) fn kill_without_restart(&mut self, node: NodeId) {
        self.kill(node, Instant::now());
        self.down_until.remove(&node);
    }

    /// Whether `node` is joining or leaving in the current membership change.
    fn is_joining_or_leaving(&self, node: NodeId) -> bool {
        let Some(goal) = &self.goal else { return false };
        goal.leaves == Some(node) || goal.joins.iter().any(|(new_node, _)| *new_node == node)
    }

    /// Pauses a node until the given time. Returns whether that succeeded.
    fn pause(&mut self, node: NodeId, until: Instant) -> bool {
        let is_paused = self.supervisor.pause(node);
        if is_paused {
            self.paused_until.insert(node, until);
        }
        is_paused
    }

    /// Kills a node and schedules its restart.
    fn kill(&mut self, node: NodeId, restart_at: Instant) {
        self.sample_memory(node);
        self.supervisor.kill(node);
        self.ready_nodes.remove(&node);
        self.paused_until.remove(&node);
        self.down_until.insert(node, restart_at);
    }

    /// Injects a planned fault and returns its description, or `None` if the fault isn't possible at the moment.
    pub(super) fn inject(&mut self, fault: &PlannedFault, leader: Option<NodeId>) -> anyhow::Result<Option<String>> {
        let PlannedFault { duration, counter_name, description, action, .. } = fault;
        let until = Instant::now() + *duration;
        let mut description = description.clone();

        match action {
            Action::Network(directions, faults) => self.network.inject(until, directions.clone(), *faults),
            Action::KillAll => {
                let absent_node = self.absent_node();
                for node in self.nodes() {
                    if Some(node) != absent_node {
                        self.kill(node, until);
                    }
                }
            }
            Action::PauseAll => {
                for node in self.nodes() {
                    self.pause(node, until);
                }
            }
            Action::OldCopy => unreachable!("`Run` injects an old copy itself, in several steps"),
            Action::Node(planned_victim, node_fault) => {
                let Some(victim) = self.resolve_victim(*planned_victim, leader) else { return Ok(None) };
                if !self.inject_node_fault(victim, *node_fault, *duration, leader)? {
                    return Ok(None);
                }

                let leader_suffix = if Some(victim) == leader { " (leader)" } else { "" };
                description = if description.is_empty() {
                    format!("{victim}{leader_suffix}")
                } else {
                    format!("{victim}{leader_suffix}: {description}")
                };
            }
        }

        *self.observations.counts.entry(counter_name).or_default() += 1;
        Ok(Some(format!("{:<16} {description:<40} for {} ms", counter_label(counter_name), duration.as_millis())))
    }

    /// Returns the ready node that a planned fault should affect, if any. The plan only names initial members, so a
    /// later node that shares that member's faults may stand in for it.
    fn resolve_victim(&self, planned_victim: Option<NodeId>, leader: Option<NodeId>) -> Option<NodeId> {
        let mut ready_nodes = self.ready_nodes.iter().copied();
        let victim = match planned_victim {
            Some(member) => ready_nodes.find(|node| self.network.representative(*node) == member).unwrap_or(member),
            None => leader.or_else(|| ready_nodes.next())?,
        };
        self.ready_nodes.contains(&victim).then_some(victim)
    }

    /// Injects a fault into one node. Returns whether that was possible.
    fn inject_node_fault(
        &mut self,
        node: NodeId,
        fault: NodeFault,
        duration: Duration,
        leader: Option<NodeId>,
    ) -> anyhow::Result<bool> {
        let until = Instant::now() + duration;
        match fault {
            NodeFault::Kill => self.kill(node, until),
            NodeFault::Pause => return Ok(self.pause(node, until)),
            NodeFault::Stall => return Ok(self.stall(node, until)),
            NodeFault::Absence => return Ok(self.start_absence(node, leader, duration)),
            NodeFault::Wipe => return self.wipe(node, until),
            NodeFault::CorruptLog { position, bit_mask } => return self.corrupt_log(node, position, bit_mask, until),
            NodeFault::FailingDisk { failures_per_1000 } => {
                self.kill(node, until);

                // Split the failure rate evenly between the three kinds of disk error.
                let probability = f64::from(failures_per_1000) / 3_000.0;
                let seed: u32 = self.rng.random();
                let disk_faults =
                    format!("fsync:{probability},full:{probability},short:{probability},slow:0.02,seed:{seed}");
                self.start_node(node, Some(disk_faults))?;
            }
        }
        Ok(true)
    }

    /// Ends any faults that have expired, then waits until `deadline` for one process event and handles it.
    pub(super) fn poll(&mut self, deadline: Instant) -> anyhow::Result<()> {
        let now = Instant::now();
        let due_for_restart: Vec<_> = self.down_until.extract_if(.., |_, until| *until <= now).collect();
        for (node, _) in due_for_restart {
            self.start_node(node, None)?;
        }

        for (node, _) in self.paused_until.extract_if(.., |_, until| *until <= now) {
            self.supervisor.resume(node);
        }
        self.network.expire_faults(now);
        self.check_recovery();

        match self.supervisor.next_event(deadline)? {
            None => {}
            Some(event @ Event::Printed { .. }) => self.note_recording_error(&event),
            Some(Event::Interrupted) => self.interrupt_count += 1,
            Some(Event::Ready { node, .. }) => {
                self.ready_nodes.insert(node);
                if let Some(offset) = self.corrupted_offsets.remove(&node) {
                    let violation = format!("{node} started although byte {offset} of its log had been corrupted");
                    self.observations.violations.push(violation);
                }
            }
            Some(Event::Ended { node, status }) => self.on_node_exit(node, status)?,
        }
        Ok(())
    }

    /// If `event` reports that a recording was cut off, notes the error and lets later processes run without one.
    pub(super) fn note_recording_error(&mut self, event: &Event) {
        if let Event::Printed { line, .. } = event
            && let Some(message) = line["recording_error"].as_str()
        {
            self.observations.recording_error = Some(message.to_owned());
            self.supervisor.cluster.record = None;
        }
    }

    /// Handles the exit of a node that the nemesis didn't kill. Records a violation unless the node had a valid reason.
    fn on_node_exit(&mut self, node: NodeId, status: ExitStatus) -> anyhow::Result<()> {
        self.ready_nodes.remove(&node);
        self.paused_until.remove(&node);
        self.down_until.insert(node, Instant::now() + RESTART_DELAY);

        let last_message = self.supervisor.cluster.last_log_message(node);
        let exited_with_error = status.code() == Some(ERROR_EXIT_CODE);

        // A node that is leaving the cluster may shut down by itself, and isn't restarted.
        if status.success() && self.goal.as_ref().is_some_and(|goal| goal.leaves == Some(node)) {
            self.down_until.remove(&node);
            return Ok(());
        }

        if exited_with_error && self.supervisor.cluster.cause(node) == Cause::PortTaken {
            return Ok(()); // another program is temporarily using the port
        }

        let reports_disk_fault = last_message.contains("injected by --disk-faults");
        if exited_with_error && self.failing_disks.contains(&node) && reports_disk_fault {
            *self.observations.counts.entry("ended by its disk").or_default() += 1;
            return Ok(());
        }

        if !self.handle_exit_on_bad_data(node, status, &last_message)? {
            self.observations.violations.push(format!("{node} exited unexpectedly ({status}): {last_message}"));
        }
        Ok(())
    }

    /// Returns the diagnostic output that a node has logged so far.
    fn read_output(&self, node: NodeId) -> String {
        fs::read_to_string(self.supervisor.cluster.log(node)).unwrap_or_default()
    }

    /// Ends all faults and restarts all nodes that are down. Nodes with a failing disk are killed and restarted with a
    /// healthy one. If `kill_all` is set, all nodes are first killed at the same time.
    pub(super) fn heal(&mut self, kill_all: bool) -> anyhow::Result<()> {
        self.network.heal();
        for node in std::mem::take(&mut self.paused_until).into_keys() {
            self.supervisor.resume(node);
        }
        self.disks_skip_syncs = false;
        self.absence = None;

        let now = Instant::now();
        let victims: Vec<NodeId> =
            self.nodes().into_iter().filter(|node| kill_all || self.failing_disks.contains(node)).collect();
        for node in victims {
            self.kill(node, now);
        }
        if kill_all {
            *self.observations.counts.entry("kill all").or_default() += 1;
        }

        for restart_at in self.down_until.values_mut() {
            *restart_at = now;
        }
        self.poll(now)
    }

    /// Summarises the current faults for the progress bar.
    pub(super) fn describe_faults(&self) -> String {
        let mut parts: Vec<String> = self.down_until.keys().map(|node| format!("{node} down")).collect();
        parts.extend(self.paused_until.keys().map(|node| format!("{node} paused")));
        parts.extend(self.recovery.map(|Recovery { node, .. }| format!("{node} recovering its data")));
        if self.network.active_fault_count() > 0 {
            parts.push(counted(self.network.active_fault_count(), "network fault"));
        }
        parts.join(", ")
    }

    /// Updates the peak memory use of every running node.
    pub(super) fn sample_all_memory(&mut self) {
        for node in self.nodes() {
            self.sample_memory(node);
        }
    }

    fn sample_memory(&mut self, node: NodeId) {
        if let Some(bytes) = self.supervisor.pid(node).and_then(peak_memory_bytes) {
            let peak = self.observations.peak_memory.entry(node).or_default();
            *peak = bytes.max(*peak);
        }
    }

    /// Completes the observations at the end of a run. Elections, received snapshots, panics and alarms are only
    /// visible in the nodes' diagnostic output, and the proxies count the network losses.
    pub(super) fn collect_final_observations(&mut self) {
        let mut election_count = 0;
        let mut snapshot_count = 0;
        for node in self.nodes().into_iter().chain(self.removed_members.clone()) {
            let output = self.read_output(node);
            election_count += count_elections(&output);
            snapshot_count += count_received_snapshots(&output);

            self.observations.violations.extend(fatal_lines(&output).map(|line| format!("{node}: {line}")));
        }

        self.observations.counts.insert("leaders", election_count as u64);
        self.observations.counts.insert("snapshots received", snapshot_count as u64);

        let (dropped_chunks, resets) = self.network.loss_counts();
        self.observations.counts.insert("losses behind TCP", dropped_chunks);
        self.observations.counts.insert("resets", resets);
    }
}

/// Returns the lines of a node's diagnostic output that report a panic or diverged states. Even an alarm that clears
/// again fails the run, because it keeps nodes from serving clients.
fn fatal_lines(output: &str) -> impl Iterator<Item = &str> {
    output.lines().filter(|line| line.contains("panicked at") || line.contains("ALARM"))
}

/// Counts the elections that a node has won, according to its diagnostic output.
fn count_elections(output: &str) -> usize {
    output.lines().filter(|line| line.contains("now leads the cluster")).count()
}

/// Counts the snapshots that a node has received. On startup, it also installs the snapshot from its own disk, so
/// each incarnation counts only from the moment when it starts following a leader.
fn count_received_snapshots(output: &str) -> usize {
    let incarnations = output.split(r#""message":"ready""#);
    incarnations
        .filter_map(|incarnation| incarnation.split_once("follows"))
        .map(|(_, output_as_follower)| output_as_follower.matches("has installed a snapshot").count())
        .sum()
}

/// Returns a process's peak resident memory in bytes, or `None` if the system has no `/proc`.
fn peak_memory_bytes(pid: u32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kilobytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kilobytes << 10)
}

/// The exit code of a node that stops because of an error.
const ERROR_EXIT_CODE: i32 = 4;
/// A checkpoint threshold that no log ever reaches, which disables compaction. Recorded runs need this, because a
/// recording doesn't show the contents of a checkpoint. Other runs use 1 MiB, so that nodes compact their logs while
/// faults are being injected.
const NEVER_CHECKPOINT_MIB: &str = "1048576";
/// The probability that a sync hangs for up to half a second, which leaves several timers overdue.
const SYNC_HANG_PROBABILITY: f64 = 0.001;
/// The delay before restarting a node that has exited by itself.
const RESTART_DELAY: Duration = Duration::from_millis(300);
