//! The machines of an operator, and a journal of all that was done with them.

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
use paxos_testbed::{Guard, last_lines, poll};
use tempfile::TempDir;

use crate::support::paxos;

/// What is the same during a whole sequence.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Setup {
    pub(super) protocol: &'static str,
    pub(super) founders: u8,
    pub(super) leases: bool,
    /// Whether the logs are compacted from time to time.
    pub(super) snapshots: bool,
    pub(super) key: bool,
    /// Whether nodes and commands use a `cluster.toml`, and not --peers and --to. This needs a key.
    pub(super) file: bool,
}

/// A cluster. If the test fails, it prints its journal and the logs of its nodes.
pub(super) struct Site {
    pub(super) setup: Setup,
    pub(super) random: Random,
    /// Also those of removed nodes.
    pub(super) machines: BTreeMap<u8, Machine>,
    pub(super) voters: BTreeSet<u8>,
    pub(super) learners: BTreeSet<u8>,
    pub(super) removed: BTreeSet<u8>,
    /// The number of acknowledged writes.
    pub(super) written: usize,
    /// Earlier contents of files with members, by their names.
    pub(super) copies: BTreeMap<String, String>,
    free: Vec<String>,
    journal: Vec<(Instant, String)>,
    directory: TempDir,
}

#[derive(Default)]
pub(super) struct Machine {
    pub(super) address: String,
    /// The command in its service file. It is empty until the operator has written one.
    pub(super) service: String,
    /// Its address and its command before it has moved.
    pub(super) earlier: Option<(String, String)>,
    pub(super) process: Option<Process>,
}

impl Site {
    /// Starts a new cluster. --new-cluster stays in the service files.
    pub(super) fn found(seed: u64, setup: Setup) -> Self {
        let host = own_host();
        let free = free_addresses(NodeSet::first(50)).unwrap().into_values();
        let mut site = Self {
            setup,
            random: Random(seed),
            machines: BTreeMap::new(),
            voters: BTreeSet::new(),
            learners: BTreeSet::new(),
            removed: BTreeSet::new(),
            written: 0,
            copies: BTreeMap::new(),
            free: free.rev().map(|free| format!("{host}:{}", free.port())).collect(),
            journal: vec![(Instant::now(), format!("# seed {seed}: {setup:?}"))],
            directory: tempfile::tempdir().unwrap(),
        };
        site.voters = (0..setup.founders).map(|_| site.new_machine()).collect();
        fs::write(site.path("key"), "5e".repeat(32)).unwrap();
        let peers: String = site.machines.iter().map(|(id, it)| format!("{id} = {:?}\n", it.address)).collect();
        let file = format!("cluster = {NAME:?}\nprotocol = {:?}\nkey = \"key\"\n[peers]\n{peers}", setup.protocol);
        fs::write(site.path("cluster.toml"), file).unwrap();
        for id in site.voters.clone() {
            let with_file = format!("paxos node --id {id} --config cluster.toml");
            site.machine(id).service =
                if setup.file { with_file } else { site.service_of_today(id) } + " --new-cluster";
            site.start(id);
        }
        site.settle();
        site.write();
        site
    }

    /// A machine with an unused ID and address.
    pub(super) fn new_machine(&mut self) -> u8 {
        let (id, address) = (u8::try_from(self.machines.len() + 1).unwrap(), self.free_address());
        self.machines.insert(id, Machine { address, ..Machine::default() });
        id
    }

    pub(super) fn free_address(&mut self) -> String {
        self.free.pop().unwrap()
    }

    pub(super) fn machine(&mut self, id: u8) -> &mut Machine {
        self.machines.get_mut(&id).unwrap()
    }

    pub(super) fn members(&self) -> BTreeSet<u8> {
        &self.voters | &self.learners
    }

    pub(super) fn running(&self) -> BTreeSet<u8> {
        self.machines.iter().filter(|(_, it)| it.process.is_some()).map(|(id, _)| *id).collect()
    }

    /// How many more voters run than a majority needs.
    pub(super) fn spare(&self) -> usize {
        (&self.voters & &self.running()).len().saturating_sub(self.voters.len() / 2 + 1)
    }

    /// `ID=HOST:PORT`.
    pub(super) fn peer(&self, id: u8) -> String {
        format!("{id}={}", self.machines[&id].address)
    }

    /// The command of a node, with the current members in --peers.
    pub(super) fn service_of_today(&self, id: u8) -> String {
        let peers: Vec<_> = (&self.members() | &[id].into()).into_iter().map(|id| self.peer(id)).collect();
        let (protocol, peers, key) = (self.setup.protocol, peers.join(","), self.key());
        format!("paxos node --id {id} --data n{id} --cluster {NAME} --protocol {protocol}{key} --peers {peers}")
    }

    /// The whole command for these `words`, such as `members remove 3`.
    pub(super) fn tool(&self, words: &str) -> String {
        if self.setup.file {
            return format!("paxos {words} --cluster .");
        }
        let to: Vec<_> = self.members().iter().map(|id| self.machines[id].address.as_str()).collect();
        format!("paxos {words} --to {} --name {NAME}{}", to.join(","), self.key())
    }

    const fn key(&self) -> &'static str {
        if self.setup.key { " --key key" } else { "" }
    }

    /// Starts a node with its service file, and returns at once. If it runs, it is killed first.
    pub(super) fn start(&mut self, id: u8) {
        self.kill(id);
        let leases = if self.setup.leases { " --leases" } else { "" };
        let snapshots = if self.setup.snapshots { " --checkpoint-past 1" } else { "" };
        self.machine(id).process = Some(self.spawn(&format!("{}{leases}{snapshots}", self.machines[&id].service)));
    }

    pub(super) fn kill(&mut self, id: u8) {
        if self.machine(id).process.take().is_some() {
            self.note(format!("# kill -9 n{id}"));
        }
    }

    pub(super) fn erase(&mut self, id: u8) {
        self.kill(id);
        self.note(format!("rm -r n{id}"));
        self.copies.remove(&format!("n{id}/members.toml"));
        fs::remove_dir_all(self.path(&format!("n{id}"))).unwrap();
    }

    /// A command as a user types it. No word contains a space.
    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = paxos(&line.strip_prefix("paxos ").unwrap().replace('\'', ""));
        command.current_dir(&self.directory).env_remove("CARGO_PKG_NAME");
        command
    }

    pub(super) fn spawn(&mut self, line: &str) -> Process {
        self.note(line.into());
        let (file, output) = tempfile::NamedTempFile::new_in(&self.directory).unwrap().keep().unwrap();
        Process { guard: Guard::spawn_into(&mut self.command(line), file), output }
    }

    /// Runs a command to its end. Returns its exit code and all its output.
    pub(super) fn run(&mut self, line: &str) -> (i32, String) {
        let mut process = self.spawn(line);
        let code = self.until("the command ends", |_| process.code());
        self.note_output(code, &process.output());
        (code, process.output())
    }

    /// Polls until there is a result.
    pub(super) fn until<T>(&mut self, what: &str, mut result: impl FnMut(&mut Self) -> Option<T>) -> T {
        poll(|| result(self).ok_or(what))
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Adds a line to the journal, unless it only repeats one of the last two.
    pub(super) fn note(&mut self, line: String) {
        if !self.journal.iter().rev().take(2).any(|(_, last)| *last == line) {
            self.journal.push((Instant::now(), line));
        }
    }

    pub(super) fn note_output(&mut self, code: i32, output: &str) {
        self.note(format!("# exit code {code}{}", last_lines(output)));
    }
}

impl Drop for Site {
    #[expect(clippy::print_stderr, reason = "the test harness shows this with the failure")]
    fn drop(&mut self) {
        let begin = self.journal[0].0;
        let journal = self.journal.iter().map(|(at, line)| format!("{:5.1} s  {line}\n", (*at - begin).as_secs_f32()));
        let log =
            |(id, it): (_, &Machine)| Some(format!("log of n{id}:{}\n", last_lines(&it.process.as_ref()?.output())));
        eprintln!(
            "{}",
            journal.chain(self.machines.iter().filter(|_| thread::panicking()).filter_map(log)).collect::<String>()
        );
    }
}

/// A process whose stdout and stderr go to one file. It is killed when it is dropped.
pub(super) struct Process {
    guard: Guard,
    output: PathBuf,
}

impl Process {
    /// Its complete lines so far.
    pub(super) fn output(&self) -> String {
        let text = String::from_utf8_lossy(&fs::read(&self.output).unwrap()).into_owned();
        text[..text.rfind('\n').unwrap_or(0)].into()
    }

    /// Its exit code, if it has ended. It is -1 after a signal.
    pub(super) fn code(&mut self) -> Option<i32> {
        self.guard.status().map(|status| status.code().unwrap_or(-1))
    }

    /// Sends a signal, such as `INT`.
    pub(super) fn signal(&mut self, signal: &str) {
        if self.code().is_none() {
            self.guard.signal(signal);
        }
    }
}

/// `SplitMix64`, so that a seed keeps its meaning with other versions of libraries.
pub(super) struct Random(pub(super) u64);

impl Random {
    pub(super) const fn number(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    pub(super) const fn one_in(&mut self, count: u64) -> bool {
        self.number().is_multiple_of(count)
    }

    pub(super) fn pick<T>(&mut self, all: impl IntoIterator<Item = T>) -> Option<T> {
        let mut all = Vec::from_iter(all);
        let place = self.number().checked_rem(all.len() as u64)?;
        Some(all.swap_remove(usize::try_from(place).unwrap()))
    }
}

/// On Linux, each site has a loopback address of its own, so that no other test takes the port of a stopped node.
fn own_host() -> String {
    static SITES: AtomicU8 = AtomicU8::new(0);
    let ([low, high, ..], site) = (process::id().to_le_bytes(), SITES.fetch_add(1, Relaxed));
    if cfg!(target_os = "linux") { format!("127.{}.{low}.{site}", high % 250 + 1) } else { "127.0.0.1".into() }
}

/// It is not the default, so a printed command works only if it has the name.
pub(super) const NAME: &str = "site";
