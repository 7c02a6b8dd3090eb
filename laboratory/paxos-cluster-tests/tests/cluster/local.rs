//! A test fixture for a cluster that is started with `paxos cluster`. That command is the *supervisor*: it starts the
//! nodes, restarts them if they die, and reports these events as lines of JSON.

// Declared here because the `paxos-cli` tests include this file by path and need the transcript runner too.
#[path = "transcript.rs"]
pub(crate) mod transcript;

use std::{
    collections::BTreeMap,
    fs::File,
    path::{Path, PathBuf},
    process::Command,
};

use paxos_testbed::{Deadline, Logs, WAIT_LIMIT, poll, reserve_addresses, signal};
use serde_json::Value;
use tempfile::TempDir;

use crate::support::{Guard, eventually, paxos, run, run_with_retries};

/// A three-node cluster and its supervisor, in a temporary directory.
pub(crate) struct Local {
    supervisor: Option<Guard>,
    _logs: [Logs; 2],
    temp_dir: TempDir,
    /// The process ID of each running node, as reported by the supervisor. The keys are node names such as `n1`.
    pub(crate) pids: BTreeMap<String, u64>,
}

impl Local {
    /// Starts a new cluster and waits until all its nodes are ready.
    pub(crate) fn start() -> Self {
        Self::start_with("")
    }

    /// Like [`start`](Self::start), but passes additional `options` to `paxos cluster`.
    pub(crate) fn start_with(options: &str) -> Self {
        let mut cluster = Self::not_started();
        cluster.start_supervisor(&format!("{options} --port {}", reserve_addresses(3)[0].port()));
        cluster
    }

    /// Prepares a cluster whose directory doesn't exist yet, so that the test can create it.
    pub(crate) fn not_started() -> Self {
        let temp_dir = tempfile::tempdir().unwrap();
        let logs = [temp_dir.path().into(), temp_dir.path().join("cluster")].map(Logs);
        Self { supervisor: None, _logs: logs, temp_dir, pids: BTreeMap::new() }
    }

    /// Restarts the cluster from its existing directory.
    pub(crate) fn restart(&mut self) {
        self.start_supervisor("");
    }

    /// Runs `paxos cluster` with `options`, and waits until three nodes are ready.
    fn start_supervisor(&mut self, options: &str) {
        let mut command = paxos(&format!("cluster {options} --json --metrics --cluster"));
        let error_log = File::create(self.temp_dir.path().join("errors.log")).unwrap();
        command.arg(self.directory()).arg("--record").arg(self.path().join("runs"));
        self.supervisor = Some(Guard::spawn(command.stderr(error_log)));

        self.pids.clear();
        self.wait_for_event("three nodes are ready", |cluster, _| cluster.pids.len() == 3);
    }

    /// The cluster's directory, which holds `cluster.toml` and the nodes' data and logs.
    pub(crate) fn directory(&self) -> PathBuf {
        self.temp_dir.path().join("cluster")
    }

    /// The temporary directory that contains [`directory`](Self::directory).
    pub(crate) fn path(&self) -> &Path {
        self.temp_dir.path()
    }

    pub(crate) fn supervisor(&mut self) -> &mut Guard {
        self.supervisor.as_mut().unwrap()
    }

    /// Reads the supervisor's events until one satisfies `predicate`, and returns that event. Updates `pids` along the
    /// way.
    pub(crate) fn wait_for_event(
        &mut self,
        description: &str,
        mut predicate: impl FnMut(&Self, &Value) -> bool,
    ) -> Value {
        let deadline = Deadline::after(WAIT_LIMIT);
        loop {
            deadline.check(description);
            let line = self.supervisor().line().unwrap_or_else(|| panic!("it ends before {description}"));
            let event: Value = serde_json::from_str(&line).unwrap();

            if event["event"] == "ready" {
                self.pids.insert(event["node"].as_str().unwrap().to_owned(), event["pid"].as_u64().unwrap());
            } else if let Some(node) = event["node"].as_str() {
                self.pids.remove(node);
            }

            if predicate(self, &event) {
                return event;
            }
        }
    }

    /// Runs the transcript `name`, a file of commands and their expected results. The commands find this cluster in the
    /// directory `cluster`, and the nodes' recorded runs in `runs`.
    pub(crate) fn run_transcript(&self, name: &str, variables: &[(&str, &str)]) {
        transcript::run_transcript_in(self.path(), name, variables);
    }

    /// Sends a signal such as `TERM` to a node, and removes the node from `pids`.
    pub(crate) fn signal_node(&mut self, node: &str, signal_name: &str) {
        signal(self.pids.remove(node).unwrap(), signal_name);
    }

    /// Stops a node gracefully, so that the supervisor doesn't restart it.
    pub(crate) fn stop_node(&mut self, node: &str) {
        self.signal_node(node, "TERM");
        self.wait_for_event("it is down", |_, event| event["event"] == "stopped on purpose");
    }

    /// Kills all the nodes and waits until the supervisor has restarted them.
    pub(crate) fn kill_all(&mut self) {
        for node in ["n1", "n2", "n3"] {
            self.signal_node(node, "KILL");
        }
        self.wait_for_event("all are back", |cluster, _| cluster.pids.len() == 3);
    }

    /// Returns the options that identify the cluster by node addresses instead of by its directory. They list
    /// `extra_address`, if any, followed by the addresses of the nodes whose names satisfy `is_included`.
    pub(crate) fn address_options(&self, is_included: impl Fn(&str) -> bool, extra_address: Option<&str>) -> String {
        let status = self.status();
        let mut addresses = Vec::from_iter(extra_address);
        for node in status["nodes"].as_array().unwrap() {
            if is_included(node["node"].as_str().unwrap()) {
                addresses.push(node["address"].as_str().unwrap());
            }
        }

        let key = self.directory().join("key");
        format!("--to {} --name {} --key {}", addresses.join(","), status["cluster"].as_str().unwrap(), key.display())
    }

    /// Builds a `paxos kv` command for this cluster. Except for `status` and `load`, the deadline defaults to 20
    /// seconds.
    pub(crate) fn kv_command(&self, arguments: &str) -> Command {
        let (subcommand, rest) = arguments.split_once(' ').unwrap_or((arguments, ""));
        let mut command = paxos(&format!("kv {subcommand} --cluster"));
        command.arg(self.directory());

        if !matches!(subcommand, "status" | "load") && !arguments.contains("--deadline") {
            command.args(["--deadline", "20s"]);
        }
        command.args(rest.split_whitespace());
        command
    }

    /// Runs a `paxos kv` command once, and returns its exit code, stdout and stderr.
    pub(crate) fn run_kv(&self, arguments: &str) -> (i32, String, String) {
        run(&mut self.kv_command(arguments))
    }

    /// Runs a `paxos kv` command, asserts that it succeeds, and returns its trimmed stdout.
    pub(crate) fn kv_succeeds(&self, arguments: &str) -> String {
        let (code, stdout, stderr) = run_with_retries(&mut self.kv_command(arguments));
        assert_eq!(code, 0, "{arguments}: {stdout}{stderr}");
        stdout.trim_end().to_owned()
    }

    /// Returns the output of `paxos kv status --json`.
    pub(crate) fn status(&self) -> Value {
        let (_, stdout, stderr) = self.run_kv("status --json");
        serde_json::from_str(&stdout).unwrap_or_else(|error| panic!("{error}: {stdout}{stderr}"))
    }

    /// Waits until `paxos kv status` exits with `expected_code` and its last line starts with `summary`. A single
    /// attempt isn't enough, because a running node may be missing from the status if the machine stalls.
    pub(crate) fn wait_for_status(&self, expected_code: i32, summary: &str) {
        eventually(summary, || {
            let (code, stdout, _) = self.run_kv("status");
            code == expected_code && stdout.lines().last().is_some_and(|line| line.starts_with(summary))
        });
    }

    /// Waits until there is a leader and returns its name.
    pub(crate) fn wait_for_leader(&self) -> String {
        poll(|| self.status()["leader"].as_str().map(str::to_owned).ok_or("a node leads"))
    }

    /// Waits until all three nodes have the same state.
    pub(crate) fn wait_for_convergence(&self) {
        eventually("all nodes have the same state", || {
            let status = self.status();
            let nodes = status["nodes"].as_array().unwrap();

            let agree_on =
                |field: &str| nodes.iter().all(|node| !node[field].is_null() && node[field] == nodes[0][field]);
            nodes.len() == 3 && agree_on("digest") && agree_on("applied") && agree_on("keys")
        });
    }

    /// Stops the supervisor and all the nodes, as Ctrl-C would.
    pub(crate) fn stop(&mut self) {
        self.supervisor().signal("TERM");
        assert_eq!(self.supervisor().exit_code(), Some(0));
        self.supervisor = None;
    }
}
