//! The [`Site`]: the machines that the simulated operator manages, and a journal of everything that was done to them.
//!
//! Each machine has a *service file*, which stands for something like a systemd unit. It holds the command that starts
//! the machine's node, and only changes when the operator edits it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::PathBuf,
    process::{self, Command},
    sync::atomic::{AtomicU8, Ordering::Relaxed},
    thread,
    time::Instant,
};

use paxos_node::free_addresses;
use paxos_process::NodeSet;
use paxos_testbed::{Guard, last_lines, poll, write_private};
use tempfile::TempDir;

use crate::support::paxos;

/// The options that stay the same throughout a sequence of actions.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Setup {
    pub(super) protocol: &'static str,
    /// The number of nodes that the cluster starts with.
    pub(super) founders: u8,
    /// Whether the nodes run with `--leases`.
    pub(super) uses_leases: bool,
    /// Whether the logs are compacted from time to time.
    pub(super) takes_snapshots: bool,
    /// Whether nodes and commands use a cluster key (`--key`).
    pub(super) uses_key: bool,
    /// Whether nodes and commands use a `cluster.toml` instead of `--peers` and `--to`. This requires `uses_key`.
    pub(super) uses_config_file: bool,
}

/// A cluster as its operator sees it. Prints its journal when it is dropped, and also its nodes' logs if the test has
/// failed.
pub(super) struct Site {
    pub(super) setup: Setup,
    pub(super) random: Random,
    /// All the machines by node ID, including those of removed nodes.
    pub(super) machines: BTreeMap<u8, Machine>,
    pub(super) voters: BTreeSet<u8>,
    pub(super) learners: BTreeSet<u8>,
    pub(super) removed: BTreeSet<u8>,
    /// The number of acknowledged writes. Their keys are `w0`, `w1` and so on.
    pub(super) write_count: usize,
    /// Earlier contents of the files that list the members, by file name.
    pub(super) old_files: BTreeMap<String, String>,
    unused_addresses: Vec<String>,
    /// The commands and events so far, each with the time at which it happened.
    journal: Vec<(Instant, String)>,
    directory: TempDir,
}

/// The machine that hosts one node.
#[derive(Default)]
pub(super) struct Machine {
    pub(super) address: String,
    /// The command in the machine's service file. It is empty until the operator has written one.
    pub(super) service_command: String,
    /// Where the node ran before it was last moved.
    pub(super) before_move: Option<PreviousLocation>,
    pub(super) process: Option<Process>,
}

pub(super) struct PreviousLocation {
    pub(super) address: String,
    pub(super) service_command: String,
}

impl Site {
    /// Starts a new cluster and writes a first key. `--new-cluster` is left in the service files.
    pub(super) fn start_cluster(seed: u64, setup: Setup) -> Self {
        let host = site_ip_address();
        let addresses = free_addresses(NodeSet::first(50)).unwrap().into_values();
        let mut site = Self {
            setup,
            random: Random { state: seed },
            machines: BTreeMap::new(),
            voters: BTreeSet::new(),
            learners: BTreeSet::new(),
            removed: BTreeSet::new(),
            write_count: 0,
            old_files: BTreeMap::new(),
            unused_addresses: addresses.rev().map(|address| format!("{host}:{}", address.port())).collect(),
            journal: vec![(Instant::now(), format!("# seed {seed}: {setup:?}"))],
            directory: tempfile::tempdir().unwrap(),
        };
        site.voters = (0..setup.founders).map(|_| site.new_machine()).collect();

        write_private(site.path("key"), "5e".repeat(32));
        let peers: String =
            site.machines.iter().map(|(id, machine)| format!("{id} = {:?}\n", machine.address)).collect();
        let config =
            format!("cluster = {CLUSTER_NAME:?}\nprotocol = {:?}\nkey = \"key\"\n[peers]\n{peers}", setup.protocol);
        fs::write(site.path("cluster.toml"), config).unwrap();

        for id in site.voters.clone() {
            let command = if setup.uses_config_file {
                format!("paxos node --id {id} --config cluster.toml")
            } else {
                site.current_node_command(id)
            };
            site.machine_mut(id).service_command = command + " --new-cluster";
            site.start(id);
        }

        site.wait_until_settled();
        site.write_and_verify();
        site
    }

    /// Adds a machine with an unused ID and address, and returns the ID.
    pub(super) fn new_machine(&mut self) -> u8 {
        let id = u8::try_from(self.machines.len() + 1).unwrap();
        let address = self.take_unused_address();
        self.machines.insert(id, Machine { address, ..Machine::default() });
        id
    }

    pub(super) fn take_unused_address(&mut self) -> String {
        self.unused_addresses.pop().unwrap()
    }

    pub(super) fn machine_mut(&mut self, id: u8) -> &mut Machine {
        self.machines.get_mut(&id).unwrap()
    }

    pub(super) fn members(&self) -> BTreeSet<u8> {
        &self.voters | &self.learners
    }

    /// The IDs of the nodes that have been started and aren't known to have exited.
    pub(super) fn running_nodes(&self) -> BTreeSet<u8> {
        self.machines.iter().filter(|(_, machine)| machine.process.is_some()).map(|(id, _)| *id).collect()
    }

    pub(super) fn running_voters(&self) -> BTreeSet<u8> {
        &self.voters & &self.running_nodes()
    }

    /// The number of running voters beyond a majority, which is how many more may fail.
    pub(super) fn spare_voters(&self) -> usize {
        let majority = self.voters.len() / 2 + 1;
        self.running_voters().len().saturating_sub(majority)
    }

    /// Formats a node as `ID=HOST:PORT`.
    pub(super) fn peer_entry(&self, id: u8) -> String {
        format!("{id}={}", self.machines[&id].address)
    }

    /// Returns a command that starts node `id` with the current members in `--peers`.
    pub(super) fn current_node_command(&self, id: u8) -> String {
        let peers: Vec<_> = (&self.members() | &[id].into()).into_iter().map(|id| self.peer_entry(id)).collect();
        let protocol = self.setup.protocol;
        let peers = peers.join(",");
        let key = self.key_option();
        format!("paxos node --id {id} --data n{id} --name {CLUSTER_NAME} --protocol {protocol}{key} --peers {peers}")
    }

    /// Returns the full command line that runs `arguments`, such as `members remove 3`, against this cluster.
    pub(super) fn command_line(&self, arguments: &str) -> String {
        if self.setup.uses_config_file {
            return format!("paxos {arguments} --cluster .");
        }
        let addresses: Vec<_> = self.members().iter().map(|id| self.machines[id].address.as_str()).collect();
        format!("paxos {arguments} --to {} --name {CLUSTER_NAME}{}", addresses.join(","), self.key_option())
    }

    const fn key_option(&self) -> &'static str {
        if self.setup.uses_key { " --key key" } else { "" }
    }

    /// Starts a node from its service file, without waiting for it to become ready. If the node is already running, it
    /// is killed first.
    pub(super) fn start(&mut self, id: u8) {
        self.kill(id);

        let leases = if self.setup.uses_leases { " --leases" } else { "" };
        let snapshots = if self.setup.takes_snapshots { " --checkpoint-past 1" } else { "" };
        let command_line = format!("{}{leases}{snapshots}", self.machines[&id].service_command);
        self.machine_mut(id).process = Some(self.spawn(&command_line));
    }

    pub(super) fn kill(&mut self, id: u8) {
        if self.machine_mut(id).process.take().is_some() {
            self.add_to_journal(format!("# kill -9 n{id}"));
        }
    }

    /// Kills a node and deletes its data directory.
    pub(super) fn erase_data(&mut self, id: u8) {
        self.kill(id);
        self.add_to_journal(format!("rm -r n{id}"));
        self.old_files.remove(&format!("n{id}/members.toml"));
        fs::remove_dir_all(self.path(&format!("n{id}"))).unwrap();
    }

    /// Builds a command from a command line as a user would type it. The arguments must not contain spaces, even inside
    /// quotes.
    pub(super) fn command(&self, command_line: &str) -> Command {
        let mut command = paxos(&command_line.strip_prefix("paxos ").unwrap().replace('\'', ""));
        // Depending on this variable, the program would print its advice as `cargo paxos` instead of `paxos`.
        command.current_dir(&self.directory).env_remove("CARGO_PKG_NAME");
        command
    }

    /// Starts a command and adds it to the journal.
    pub(super) fn spawn(&mut self, command_line: &str) -> Process {
        self.add_to_journal(command_line.into());
        let (file, output_path) = tempfile::NamedTempFile::new_in(&self.directory).unwrap().keep().unwrap();
        Process { guard: Guard::spawn_into(&mut self.command(command_line), file), output_path }
    }

    /// Runs a command to completion, and returns its exit code and its combined stdout and stderr.
    pub(super) fn run(&mut self, command_line: &str) -> (i32, String) {
        let mut process = self.spawn(command_line);
        let code = self.wait_for("the command ends", |_| process.exit_code());
        self.add_output_to_journal(code, &process.output());
        (code, process.output())
    }

    /// Polls until `attempt` returns a value. On a timeout, panics with `description`.
    pub(super) fn wait_for<T>(&mut self, description: &str, mut attempt: impl FnMut(&mut Self) -> Option<T>) -> T {
        poll(|| attempt(self).ok_or(description))
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Adds a line to the journal, unless it repeats one of the last two lines.
    pub(super) fn add_to_journal(&mut self, line: String) {
        if !self.journal.iter().rev().take(2).any(|(_, recent_line)| *recent_line == line) {
            self.journal.push((Instant::now(), line));
        }
    }

    pub(super) fn add_output_to_journal(&mut self, code: i32, output: &str) {
        self.add_to_journal(format!("# exit code {code}{}", last_lines(output)));
    }
}

impl Drop for Site {
    #[expect(clippy::print_stderr, reason = "the test harness shows this with the failure")]
    fn drop(&mut self) {
        let (started_at, _) = self.journal[0];
        let mut text: String = self
            .journal
            .iter()
            .map(|(time, line)| format!("{:5.1} s  {line}\n", (*time - started_at).as_secs_f32()))
            .collect();

        if thread::panicking() {
            for (id, machine) in &self.machines {
                if let Some(process) = &machine.process {
                    text += &format!("log of n{id}:{}\n", last_lines(&process.output()));
                }
            }
        }

        eprintln!("{text}");
    }
}

/// A child process whose stdout and stderr go to the same file. It is killed when it is dropped.
pub(super) struct Process {
    guard: Guard,
    output_path: PathBuf,
}

impl Process {
    /// Returns the complete lines that the process has printed so far.
    pub(super) fn output(&self) -> String {
        let text = String::from_utf8_lossy(&fs::read(&self.output_path).unwrap()).into_owned();
        text[..text.rfind('\n').unwrap_or(0)].into()
    }

    /// Returns the exit code if the process has exited. The code is -1 if a signal killed it.
    pub(super) fn exit_code(&mut self) -> Option<i32> {
        self.guard.status().map(|status| status.code().unwrap_or(-1))
    }

    /// Sends a signal, such as `INT`, unless the process has already exited.
    pub(super) fn signal(&mut self, signal: &str) {
        if self.exit_code().is_none() {
            self.guard.signal(signal);
        }
    }
}

/// A `SplitMix64` random number generator. It is implemented here so that upgrading a library can't change what a seed
/// does.
pub(super) struct Random {
    pub(super) state: u64,
}

impl Random {
    pub(super) const fn next_u64(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.state ^ (self.state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Returns true with a probability of 1 in `count`.
    pub(super) const fn one_in(&mut self, count: u64) -> bool {
        self.next_u64().is_multiple_of(count)
    }

    /// Picks one of `items` at random, or returns `None` if there are none.
    pub(super) fn pick<T>(&mut self, items: impl IntoIterator<Item = T>) -> Option<T> {
        let mut items = Vec::from_iter(items);
        let index = self.next_u64().checked_rem(items.len() as u64)?;
        Some(items.swap_remove(usize::try_from(index).unwrap()))
    }
}

/// Returns the IP address for a site's nodes. On Linux, each site gets its own loopback address, made from the process
/// ID and a counter, so that no other test can take the port of a stopped node.
fn site_ip_address() -> String {
    static SITE_COUNT: AtomicU8 = AtomicU8::new(0);
    let [pid_low, pid_high, ..] = process::id().to_le_bytes();
    let site_number = SITE_COUNT.fetch_add(1, Relaxed);

    if cfg!(target_os = "linux") {
        format!("127.{}.{pid_low}.{site_number}", pid_high % 250 + 1)
    } else {
        "127.0.0.1".into()
    }
}

/// The cluster's name. It differs from the default, so a printed command only works if it includes the name.
pub(super) const CLUSTER_NAME: &str = "site";
