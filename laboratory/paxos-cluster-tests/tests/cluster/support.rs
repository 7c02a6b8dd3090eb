//! Commands of the program under test, and a cluster whose nodes a test starts one by one.

use std::{
    fs::File,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use paxos_testbed::{Deadline, Logs, WAIT_LIMIT, reserve_addresses};
pub(crate) use paxos_testbed::{Guard, eventually, run};
use serde_json::Value;
use tempfile::TempDir;

/// The program under test, with arguments that are separated by spaces.
pub(crate) fn paxos(arguments: &str) -> Command {
    let mut command = Command::new(crate::PROGRAM);
    command.args(arguments.split_whitespace()).env_remove("RUST_LOG").stdin(Stdio::null());
    // The quick program would build the laboratory with cargo. With this variable it finds no cargo, so a test never
    // builds it.
    command.env("CARGO", "no-cargo-in-tests");
    command
}

/// Runs a client command like [`run`]. Repeats it while its exit code is 4, but not longer than [`WAIT_LIMIT`]. This
/// code means that nothing was executed: if the machine has stalled, a client may not reach the leader.
pub(crate) fn executed(command: &mut Command) -> (i32, String, String) {
    let deadline = Deadline::after(WAIT_LIMIT);
    loop {
        let ended = run(command);
        if ended.0 != 4 || deadline.has_passed() {
            return ended;
        }
        deadline.pause();
    }
}

/// Runs a command that must succeed without a message on stderr. Returns its stdout.
pub(crate) fn succeeds(command: &mut Command) -> String {
    succeeds_with(run, command)
}

/// The same as [`succeeds`] for a client command, which is repeated until it is [`executed`].
pub(crate) fn answered(command: &mut Command) -> String {
    succeeds_with(executed, command)
}

fn succeeds_with(run: fn(&mut Command) -> (i32, String, String), command: &mut Command) -> String {
    let (code, stdout, stderr) = run(command);
    assert_eq!((code, stderr.as_str()), (0, ""), "{command:?}: {stdout}");
    stdout
}

/// Runs a command that must succeed. Returns the JSON value that it prints.
pub(crate) fn json_of(command: &mut Command) -> Value {
    serde_json::from_str(&succeeds(command)).unwrap()
}

/// Runs a command that must end with this exit code, and print all these words on stderr. Returns its stdout.
pub(crate) fn ends_with(command: &mut Command, expected: i32, words: &[&str]) -> String {
    // Only a leader can refuse a request with 1, so the command must reach one.
    let (code, stdout, stderr) = if expected == 1 { executed(command) } else { run(command) };
    assert_eq!(code, expected, "{command:?}: {stdout}{stderr}");
    for words in words {
        assert!(stderr.contains(words), "{command:?}: {words:?} in {stderr}");
    }
    stdout
}

/// The last line of `log` that `is_wanted`, together with the `help:` and `note:` lines that continue it.
pub(crate) fn last_message(log: &str, is_wanted: impl Fn(&str) -> bool) -> Option<String> {
    let is_advice = |line: &str| line.starts_with("help: ") || line.starts_with("note: ");
    let lines: Vec<_> = log.lines().collect();
    let first = lines.iter().rposition(|line| !is_advice(line) && is_wanted(line))?;
    let advice = lines[first + 1..].iter().take_while(|line| is_advice(line)).count();
    Some(lines[first..=first + advice].join("\n"))
}

/// The same command, started by a shell after the command `before`.
pub(crate) fn after(before: &str, command: &Command) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{before}; exec \"$0\" \"$@\"")]).arg(command.get_program()).args(command.get_args());
    shell
}

/// Adds options, which are separated by spaces, to the command of a node.
pub(crate) fn with(options: &str) -> impl Fn(Command) -> Command {
    move |mut command| {
        command.args(options.split(' '));
        command
    }
}

/// Starts a node as a member of a new cluster.
pub(crate) fn founding(command: Command) -> Command {
    with("--new-cluster")(command)
}

/// Three nodes that a test starts one by one. If the test fails, it prints their logs.
pub(crate) struct Cluster {
    /// The protocol of the store. It is empty for nodes that decide only once.
    pub(crate) protocol: &'static str,
    /// The address of each node, as `--peers` and `--to` expect it.
    pub(crate) addresses: Vec<String>,
    nodes: Vec<Option<Guard>>,
    _logs: Logs,
    directory: TempDir,
}

impl Cluster {
    /// Selects ports and directories for three nodes that decide once, and starts none.
    pub(crate) fn new() -> Self {
        Self::store("")
    }

    /// Selects ports and directories for three nodes of a store on this protocol, and starts none.
    pub(crate) fn store(protocol: &'static str) -> Self {
        let addresses = reserve_addresses(3).iter().map(SocketAddr::to_string).collect();
        let directory = tempfile::tempdir().unwrap();
        Self { protocol, addresses, nodes: vec![None, None, None], _logs: Logs(directory.path().into()), directory }
    }

    /// Starts three nodes that decide once.
    pub(crate) fn start_all() -> Self {
        let mut cluster = Self::new();
        assert!((1..=3).all(|node| cluster.start(node)));
        cluster
    }

    /// The command of one node.
    pub(crate) fn command(&self, node: usize) -> Command {
        let peers: Vec<_> = (1..).zip(&self.addresses).map(|(id, address)| format!("{id}={address}")).collect();
        // Some retries must wait for a long time. Otherwise, a node with a slow disk would never finish a ballot.
        let what = if self.protocol.is_empty() { "node basic --retry 50..2000" } else { "node" };
        let mut command = paxos(&format!("{what} --id {node} --peers {} --data", peers.join(",")));
        command.arg(self.data(node)).env("PAXOS_PROTOCOL", self.protocol);
        command.stderr(File::create(self.log_path(node)).unwrap());
        command
    }

    /// Starts a node, and returns whether it is ready. If it is not, the output of the test has its log.
    pub(crate) fn start(&mut self, node: usize) -> bool {
        self.start_as(node, |command| command)
    }

    /// Starts a node with a command that `wrap` has changed. The log of the node goes to the same file as with `start`.
    pub(crate) fn start_as(&mut self, node: usize, wrap: impl FnOnce(Command) -> Command) -> bool {
        self.spawn(node, wrap);
        let line = self.node(node).line().unwrap_or_else(|| self.node(node).wait().to_string());
        let is_ready = line.starts_with(&format!("n{node} is ready at "));
        if !is_ready {
            eprintln!("n{node} with the protocol {:?} is not ready: {line}\n{}", self.protocol, self.log(node));
        }
        is_ready
    }

    /// Starts a node like [`start_as`](Self::start_as), but does not wait until it is ready.
    pub(crate) fn spawn(&mut self, node: usize, wrap: impl FnOnce(Command) -> Command) {
        let mut command = wrap(self.command(node));
        self.nodes[node - 1] = Some(Guard::spawn(command.stderr(File::create(self.log_path(node)).unwrap())));
    }

    /// Kills a node with SIGKILL.
    pub(crate) fn kill(&mut self, node: usize) {
        self.nodes[node - 1] = None;
    }

    /// The process of a running node.
    pub(crate) fn node(&mut self, node: usize) -> &mut Guard {
        self.nodes[node - 1].as_mut().unwrap()
    }

    pub(crate) fn data(&self, node: usize) -> PathBuf {
        self.directory.path().join(format!("n{node}"))
    }

    /// The log of a node since its last start.
    pub(crate) fn log(&self, node: usize) -> String {
        std::fs::read_to_string(self.log_path(node)).unwrap()
    }

    fn log_path(&self, node: usize) -> PathBuf {
        self.directory.path().join(format!("n{node}.log"))
    }

    /// A `paxos kv` command for the nodes of the store.
    pub(crate) fn kv(&self, arguments: &str) -> Command {
        paxos(&format!("kv {arguments} --deadline 20s --to {}", self.addresses.join(",")))
    }

    /// Sends a proposal to a node, and returns the answer as JSON.
    pub(crate) fn propose(&self, node: usize, value: &str) -> Value {
        let mut propose = paxos(&format!("propose --json --timeout 20s --to {} {value}", self.addresses[node - 1]));
        serde_json::from_str(&answered(&mut propose)).unwrap()
    }

    pub(crate) fn learn(&self, node: usize) -> Value {
        let mut learn = paxos(&format!("learn --json --timeout 20s --from {}", self.addresses[node - 1]));
        serde_json::from_str(&answered(&mut learn)).unwrap()
    }
}

/// The running processes with `path` on their command line. The list is empty on a system without `/proc`.
pub(crate) fn processes_of(path: &Path) -> Vec<String> {
    let path = path.to_str().unwrap();
    let command_lines = std::fs::read_dir("/proc").into_iter().flatten().filter_map(|entry| {
        let bytes = std::fs::read(entry.ok()?.path().join("cmdline")).ok()?;
        Some(String::from_utf8_lossy(&bytes).replace('\0', " "))
    });
    command_lines.filter(|line| line.contains(path)).collect()
}

/// Checks that a command whose temporary directories are in `place` has left no process and no file.
pub(crate) fn nothing_is_left(place: &Path) {
    assert_eq!(processes_of(place), Vec::<String>::new());
    assert_eq!(std::fs::read_dir(place).unwrap().count(), 0, "a directory is left");
}
