//! Shared test support: the `paxos` program's exit codes, functions that run it and check its output, and a [`Cluster`]
//! whose nodes a test starts one by one.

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

/// The exit code when a check has failed or the answer is "no".
pub(crate) const EXIT_NEGATIVE: i32 = 1;
/// The exit code for invalid arguments.
pub(crate) const EXIT_USAGE: i32 = 2;
/// The exit code when a request may or may not have been executed.
pub(crate) const EXIT_UNKNOWN: i32 = 3;
/// The exit code when the command itself has failed.
pub(crate) const EXIT_FAILURE: i32 = 4;

/// Builds a command that runs the program under test with the space-separated `arguments`.
pub(crate) fn paxos(arguments: &str) -> Command {
    let mut command = Command::new(crate::PROGRAM);
    command.args(arguments.split_whitespace()).env_remove("RUST_LOG").stdin(Stdio::null());
    // `paxos-quick` runs cargo to build the laboratory's commands on first use. Point it at a cargo that doesn't exist,
    // so that a test never starts that build.
    command.env("CARGO", "no-cargo-in-tests");
    command
}

/// Runs a client command like [`run`], but retries it for up to [`WAIT_LIMIT`] while it exits with [`EXIT_FAILURE`].
///
/// That exit code means that nothing was executed, which can happen if the machine stalls and the client fails to reach
/// the leader.
pub(crate) fn run_with_retries(command: &mut Command) -> (i32, String, String) {
    let deadline = Deadline::after(WAIT_LIMIT);
    loop {
        let (code, stdout, stderr) = run(command);
        // Unlike a write, a leadership transfer can be repeated when its outcome is unknown.
        let may_retry =
            code == EXIT_FAILURE || (code == EXIT_UNKNOWN && command.get_args().any(|word| word == "transfer"));
        if !may_retry || deadline.has_passed() {
            return (code, stdout, stderr);
        }
        deadline.pause();
    }
}

/// Runs a command, asserts that it succeeds without writing to stderr, and returns its stdout.
pub(crate) fn succeeds(command: &mut Command) -> String {
    assert_success(run, command)
}

/// Like [`succeeds`], but for a client command, which is retried as in [`run_with_retries`].
pub(crate) fn succeeds_with_retries(command: &mut Command) -> String {
    assert_success(run_with_retries, command)
}

fn assert_success(runner: fn(&mut Command) -> (i32, String, String), command: &mut Command) -> String {
    let (code, stdout, stderr) = runner(command);
    assert_eq!((code, stderr.as_str()), (0, ""), "{command:?}: {stdout}");
    stdout
}

/// Runs a command that must succeed, and parses its stdout as JSON.
pub(crate) fn run_json(command: &mut Command) -> Value {
    serde_json::from_str(&succeeds(command)).unwrap()
}

/// Runs a command, asserts that it exits with `expected_code` and that its stderr contains all of `expected_messages`,
/// and returns its stdout.
pub(crate) fn assert_exit(command: &mut Command, expected_code: i32, expected_messages: &[&str]) -> String {
    // Only a leader can reject a request with `EXIT_NEGATIVE`, so retry until the command reaches the leader.
    let (code, stdout, stderr) = if expected_code == EXIT_NEGATIVE { run_with_retries(command) } else { run(command) };

    assert_eq!(code, expected_code, "{command:?}: {stdout}{stderr}");
    for message in expected_messages {
        assert!(stderr.contains(message), "{command:?}: {message:?} in {stderr}");
    }
    stdout
}

/// Returns the last line of `log` that satisfies `predicate`, together with the `help:` and `note:` lines that follow
/// it.
pub(crate) fn last_message(log: &str, predicate: impl Fn(&str) -> bool) -> Option<String> {
    let is_advice = |line: &str| line.starts_with("help: ") || line.starts_with("note: ");
    let lines: Vec<_> = log.lines().collect();

    let start = lines.iter().rposition(|line| !is_advice(line) && predicate(line))?;
    let advice_count = lines[start + 1..].iter().take_while(|line| is_advice(line)).count();
    Some(lines[start..=start + advice_count].join("\n"))
}

/// Wraps `command` in a shell that first runs `prelude`, such as `ulimit -n 64`.
pub(crate) fn with_shell_prelude(prelude: &str, command: &Command) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{prelude}; exec \"$0\" \"$@\"")]).arg(command.get_program()).args(command.get_args());
    shell
}

/// Returns a function that appends the space-separated `options` to a node's command. See [`Cluster::start_with`].
pub(crate) fn extra_options(options: &str) -> impl Fn(Command) -> Command {
    move |mut command| {
        command.args(options.split(' '));
        command
    }
}

/// Appends `--new-cluster` to a node's command, which makes the node a founding member of a new cluster.
pub(crate) fn new_cluster_flag(command: Command) -> Command {
    extra_options("--new-cluster")(command)
}

/// Three nodes, numbered from 1, that a test starts and stops individually. Their logs are printed if the test fails.
pub(crate) struct Cluster {
    /// The protocol of the key-value store, or an empty string for single-decree nodes (`paxos node basic`).
    pub(crate) protocol: &'static str,
    /// Each node's address, in the format that `--peers` and `--to` expect.
    pub(crate) addresses: Vec<String>,
    processes: Vec<Option<Guard>>,
    _logs: Logs,
    directory: TempDir,
}

impl Cluster {
    /// Prepares three single-decree nodes without starting them.
    pub(crate) fn single_decree() -> Self {
        Self::with_protocol("")
    }

    /// Reserves ports and a directory for a store with three nodes, without starting them.
    pub(crate) fn with_protocol(protocol: &'static str) -> Self {
        let addresses = reserve_addresses(3).iter().map(SocketAddr::to_string).collect();
        let directory = tempfile::tempdir().unwrap();
        Self { protocol, addresses, processes: vec![None, None, None], _logs: Logs(directory.path().into()), directory }
    }

    /// Starts three single-decree nodes.
    pub(crate) fn start_single_decree() -> Self {
        let mut cluster = Self::single_decree();
        assert!((1..=3).all(|node| cluster.start_with(node, new_cluster_flag)));
        cluster
    }

    /// Builds the command that starts `node`.
    pub(crate) fn node_command(&self, node: usize) -> Command {
        let peers: Vec<_> = (1..).zip(&self.addresses).map(|(id, address)| format!("{id}={address}")).collect();
        let subcommand = if self.protocol.is_empty() { "node basic" } else { "node" };

        let mut command = paxos(&format!("{subcommand} --id {node} --peers {} --data", peers.join(",")));
        command.arg(self.data_dir(node)).env("PAXOS_PROTOCOL", self.protocol);
        command.stderr(File::create(self.log_path(node)).unwrap());
        command
    }

    /// Starts a node and returns whether it became ready. If it didn't, its log is printed.
    pub(crate) fn start(&mut self, node: usize) -> bool {
        self.start_with(node, |command| command)
    }

    /// Like [`start`](Self::start), but lets `customise` change the node's command first. The node still logs to the
    /// same file.
    pub(crate) fn start_with(&mut self, node: usize, customise: impl FnOnce(Command) -> Command) -> bool {
        self.spawn(node, customise);

        let first_line = self.process(node).line().unwrap_or_else(|| self.process(node).wait().to_string());
        let is_ready = first_line.starts_with(&format!("n{node} is ready at "));
        if !is_ready {
            eprintln!("n{node} with the protocol {:?} is not ready: {first_line}\n{}", self.protocol, self.log(node));
        }
        is_ready
    }

    /// Like [`start_with`](Self::start_with), but doesn't wait for the node to become ready.
    pub(crate) fn spawn(&mut self, node: usize, customise: impl FnOnce(Command) -> Command) {
        let mut command = customise(self.node_command(node));
        self.processes[node - 1] = Some(Guard::spawn(command.stderr(File::create(self.log_path(node)).unwrap())));
    }

    /// Kills a node with SIGKILL.
    pub(crate) fn kill(&mut self, node: usize) {
        self.processes[node - 1] = None;
    }

    /// Returns the process of a node that has been started.
    pub(crate) fn process(&mut self, node: usize) -> &mut Guard {
        self.processes[node - 1].as_mut().unwrap()
    }

    pub(crate) fn data_dir(&self, node: usize) -> PathBuf {
        self.directory.path().join(format!("n{node}"))
    }

    /// Returns what a node has logged since it was last started.
    pub(crate) fn log(&self, node: usize) -> String {
        std::fs::read_to_string(self.log_path(node)).unwrap()
    }

    fn log_path(&self, node: usize) -> PathBuf {
        self.directory.path().join(format!("n{node}.log"))
    }

    /// Builds a `paxos kv` command that is addressed to all the nodes.
    pub(crate) fn kv_command(&self, arguments: &str) -> Command {
        paxos(&format!("kv {arguments} --deadline 20s --to {}", self.addresses.join(",")))
    }

    /// Proposes `value` at a single-decree node, and returns the response as JSON.
    pub(crate) fn propose(&self, node: usize, value: &str) -> Value {
        let mut propose = paxos(&format!("propose --json --deadline 20s --to {} {value}", self.addresses[node - 1]));
        serde_json::from_str(&succeeds_with_retries(&mut propose)).unwrap()
    }

    /// Asks a single-decree node which value has been chosen, and returns the response as JSON.
    pub(crate) fn learn(&self, node: usize) -> Value {
        let mut learn = paxos(&format!("learn --json --deadline 20s --to {}", self.addresses[node - 1]));
        serde_json::from_str(&succeeds_with_retries(&mut learn)).unwrap()
    }
}

/// Returns the command lines of all running processes that mention `path`. The list is empty on systems without
/// `/proc`.
pub(crate) fn processes_mentioning(path: &Path) -> Vec<String> {
    let path = path.to_str().unwrap();
    let command_lines = std::fs::read_dir("/proc").into_iter().flatten().filter_map(|entry| {
        let bytes = std::fs::read(entry.ok()?.path().join("cmdline")).ok()?;
        Some(String::from_utf8_lossy(&bytes).replace('\0', " "))
    });
    command_lines.filter(|line| line.contains(path)).collect()
}

/// Asserts that a command whose temporary files were in `temp_dir` has left no processes or files behind.
pub(crate) fn assert_no_leftovers(temp_dir: &Path) {
    assert_eq!(processes_mentioning(temp_dir), Vec::<String>::new());
    assert_eq!(std::fs::read_dir(temp_dir).unwrap().count(), 0, "a directory is left");
}
