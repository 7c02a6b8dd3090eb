//! Injects the planned faults, and checks how each process ends.
//!
//! A node may end only if this program kills it, if its disk fails and the node reports this, if its log is damaged,
//! if another program uses its port, or if it is removed. Every other end is recorded as a violation.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    net::SocketAddr,
    path::Path,
    process::ExitStatus,
    time::{Duration, Instant},
};

use anyhow::Context;
use paxos_kv::members::Goal;
use paxos_process::NodeId;
use paxos_server::cluster::{Event, Supervisor, is_port_taken};
use rand::RngExt;
use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng};

use super::{
    network::Network,
    plan::{NodeFault, PlannedFault, What},
};

/// The processes and their current faults.
pub(super) struct Nemesis {
    pub(super) supervisor: Supervisor,
    network: Network,
    /// The random number generator for the faults of failing disks.
    rng: ChaCha8Rng,
    /// Whether every disk reports syncs that it has not done, until all faults end.
    lie: bool,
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
    pub(super) fn new(supervisor: Supervisor, seed: u64, lie: bool) -> anyhow::Result<Self> {
        let network = Network::between(&supervisor.cluster.members, seed)?;
        Ok(Self {
            first: supervisor.cluster.members.keys().copied().collect(),
            removed: Vec::new(),
            goal: None,
            supervisor,
            network,
            rng: ChaCha8Rng::seed_from_u64(seed),
            lie,
            ready: BTreeSet::new(),
            down: BTreeMap::new(),
            paused: BTreeMap::new(),
            failing: BTreeSet::new(),
            damaged: BTreeMap::new(),
            recovering: None,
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
        self.kill(node, Instant::now());
        self.down.remove(&node);
        self.supervisor.cluster.members.remove(&node);
        self.recovering.take_if(|(recovering, _)| *recovering == node);
        self.record.damaged -= u64::from(self.damaged.remove(&node).is_some()); // it never opens its log again
        self.removed.push(node);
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
            What::KillAll => self.nodes().into_iter().for_each(|node| self.kill(node, until)),
            What::Node(victim, node_fault) => {
                let at =
                    |place| self.ready.iter().copied().find(|node| self.network.place(*node) == place).unwrap_or(place);
                let victim = victim.map(at).or(leader).or_else(|| self.ready.first().copied());
                let Some(victim) = victim.filter(|victim| self.ready.contains(victim)) else { return Ok(None) };
                if !self.inject_into(victim, *node_fault, until)? {
                    return Ok(None);
                }
                let leads = if Some(victim) == leader { " (leader)" } else { "" };
                about = if about.is_empty() { format!("{victim}{leads}") } else { format!("{victim}{leads}: {about}") };
            }
        }
        *self.record.counts.entry(kind).or_default() += 1;
        Ok(Some(format!("{kind:<16} {about:<40} {} ms", lasts.as_millis())))
    }

    /// Injects a fault into one node. Returns whether this was possible.
    fn inject_into(&mut self, node: NodeId, fault: NodeFault, until: Instant) -> anyhow::Result<bool> {
        match fault {
            NodeFault::Kill => self.kill(node, until),
            NodeFault::Pause => {
                if !self.supervisor.pause(node) {
                    return Ok(false);
                }
                self.paused.insert(node, until);
            }
            NodeFault::FailingDisk(often) => {
                self.kill(node, until);
                let chance = f64::from(often) / 3_000.0;
                let seed: u32 = self.rng.random();
                let faults = format!("fsync:{chance},full:{chance},short:{chance},slow:0.02,seed:{seed}");
                self.start(node, Some(faults))?;
            }
            NodeFault::Damage(part, pattern) => {
                // A node without data votes only after all other nodes have answered. So two such nodes would wait for
                // each other without end. If the protocol has no recovery rule, not even one node may return without
                // its data.
                let recalls = self.supervisor.cluster.protocol.recalls();
                // A learner without data starts as a new node, and so does not report that it votes again.
                let may_learn = self.goal.iter().flat_map(|goal| &goal.joins).any(|(new, _)| *new == node);
                if !recalls || may_learn || self.is_recorded() || self.recovering.is_some() || !self.damaged.is_empty()
                {
                    return Ok(false);
                }
                self.kill(node, until);
                let at = damage(&self.supervisor.cluster.data(node), part, pattern)
                    .with_context(|| format!("cannot damage the log of {node}"))?;
                self.damaged.insert(node, at);
                self.record.damaged += 1;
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
                    self.record.wrong.push(format!("{node} has started although byte {at} of its log was changed"));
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
        if failed && is_port_taken(&words) {
            return Ok(()); // another program uses the port for a moment
        }
        if failed && self.failing.contains(&node) && words.contains("injected by --disk-faults") {
            *self.record.counts.entry("ended by its disk").or_default() += 1;
            return Ok(());
        }
        if let Some(at) = self.damaged.remove(&node) {
            let log = self.supervisor.cluster.data(node).join("wal");
            if failed && names_file_and_offset(&words, &log, at) {
                self.record.refused += 1;
            } else {
                let how = format!("{node} does not report that byte {at} of its log was changed ({status}): {words}");
                self.record.wrong.push(how);
            }
            return self.replace_disk(node);
        }
        self.record.wrong.push(format!("{node} ended unexpectedly ({status}): {words}"));
        Ok(())
    }

    /// Replaces a damaged disk as an operator would do: renames the data directory, so that the node starts with an
    /// empty one. The node then knows that it has lost its data.
    fn replace_disk(&mut self, node: NodeId) -> anyhow::Result<()> {
        let data = self.supervisor.cluster.data(node);
        let aside = data.with_extension(format!("damaged-{}", self.record.damaged));
        fs::rename(&data, &aside).with_context(|| format!("cannot rename {}", data.display()))?;
        self.recovering = Some((node, self.logged(node).len()));
        Ok(())
    }

    fn logged(&self, node: NodeId) -> String {
        fs::read_to_string(self.supervisor.cluster.log(node)).unwrap_or_default()
    }

    /// Checks whether the node that has lost its data votes again.
    fn check_recovery(&mut self) {
        if let Some((node, before)) = self.recovering {
            let votes = self.ready.contains(&node)
                && self.logged(node).get(before..).is_some_and(|logged| logged.contains("it votes again"));
            if votes {
                self.recovering = None;
                *self.record.counts.entry("disk replaced, votes again").or_default() += 1;
            }
        }
    }

    /// Ends all faults, and starts all nodes that are down. Nodes with a failing disk are killed first, and start again
    /// with a correct one. With `power`, all nodes are killed first, at the same time.
    pub(super) fn heal(&mut self, power: bool) -> anyhow::Result<()> {
        self.network.heal();
        for node in std::mem::take(&mut self.paused).into_keys() {
            self.supervisor.resume(node);
        }
        self.lie = false;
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
            words.push(format!("{} network faults", self.network.faults()));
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

    /// Reads what only the logs contain: the number of elected leaders, and all panics.
    pub(super) fn read_logs(&mut self) {
        let mut leaders = 0;
        for node in self.nodes().into_iter().chain(self.removed.clone()) {
            let log = self.logged(node);
            leaders += log.lines().filter(|line| line.contains(r#""message":"leads""#)).count();
            let panics = log.lines().filter(|line| line.contains("panicked at"));
            self.record.wrong.extend(panics.map(|line| format!("{node}: {line}")));
        }
        self.record.counts.insert("leaders", leaders as u64);
        let (lost, resets) = self.network.losses();
        self.record.counts.insert("losses behind TCP", lost);
        self.record.counts.insert("resets", resets);
    }
}

/// Changes a byte in the first half of a log that no process has open. A crash may have left incomplete writes at the
/// end of the log. A node may drop these, so damage there would not always be reported.
fn damage(directory: &Path, part: f64, pattern: u8) -> io::Result<usize> {
    let file = directory.join("wal");
    let mut bytes = fs::read(&file)?;
    let at = (bytes.len() as f64 / 2.0 * part) as usize;
    bytes[at] ^= pattern;
    fs::write(&file, bytes)?;
    Ok(at)
}

/// Whether the error message of a node names the log file, and a position that is not after the damage.
fn names_file_and_offset(words: &str, log: &Path, at: usize) -> bool {
    let Some((before, after)) = words.split_once(" is corrupt at byte ") else { return false };
    let offset = after.split(':').next().and_then(|number| number.parse::<usize>().ok());
    before.contains(&log.display().to_string()) && offset.is_some_and(|offset| offset <= at)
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
/// The pause before a node that has ended is started again.
const AGAIN: Duration = Duration::from_millis(300);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_the_file_and_a_position_before_the_damage() {
        let check = |words: &str, expected: bool| {
            assert_eq!(names_file_and_offset(words, Path::new("/d/n1/wal"), 30), expected, "{words}");
        };
        check("error: /d/n1/wal is corrupt at byte 24: the header of a record does not match", true);
        check("error: /d/n1/wal is corrupt at byte 30: x", true);
        check("error: /d/n1/wal is corrupt at byte 31: x", false);
        check("error: /d/n2/wal is corrupt at byte 24: x", false);
        check("error: /d/n1/wal is corrupt", false);
    }

    #[test]
    fn one_byte_is_damaged_in_the_first_half() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("wal"), [0; 100]).unwrap();
        assert_eq!(damage(directory.path(), 0.5, 0x81).unwrap(), 25);
        let bytes = fs::read(directory.path().join("wal")).unwrap();
        assert!(bytes.len() == 100 && bytes[25] == 0x81 && bytes.iter().filter(|byte| **byte != 0).count() == 1);
    }
}
