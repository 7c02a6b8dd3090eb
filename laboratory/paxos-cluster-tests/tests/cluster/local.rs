//! A cluster that `paxos cluster` runs, for tests.

// The tests of `paxos-cli` include this file by its path, and with it the transcripts.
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

use crate::support::{Guard, eventually, executed, paxos, run};

/// A cluster of three nodes with its supervisor, in a temporary directory.
pub(crate) struct Local {
    supervisor: Option<Guard>,
    _logs: [Logs; 2],
    place: TempDir,
    /// The process ID of each running node, as the supervisor has reported it.
    pub(crate) pids: BTreeMap<String, u64>,
}

impl Local {
    /// Starts a new cluster, and waits until all its nodes are ready.
    pub(crate) fn start() -> Self {
        Self::start_with("")
    }

    /// Starts a new cluster with additional options.
    pub(crate) fn start_with(options: &str) -> Self {
        let mut local = Self::not_started();
        local.run(&format!("{options} --port {}", reserve_addresses(3)[0].port()));
        local
    }

    /// A cluster without its directory. The test can create it.
    pub(crate) fn not_started() -> Self {
        let place = tempfile::tempdir().unwrap();
        let logs = [place.path().into(), place.path().join("cluster")].map(Logs);
        Self { supervisor: None, _logs: logs, place, pids: BTreeMap::new() }
    }

    /// Starts the cluster that is already in the directory.
    pub(crate) fn start_again(&mut self) {
        self.run("");
    }

    fn run(&mut self, options: &str) {
        let mut command = paxos(&format!("cluster {options} --json --metrics --data"));
        let errors = File::create(self.place.path().join("errors.log")).unwrap();
        let record = command.arg(self.directory()).arg("--record").arg(self.path().join("runs"));
        self.supervisor = Some(Guard::spawn(record.stderr(errors)));
        self.pids.clear();
        self.until("three nodes are ready", |local, _| local.pids.len() == 3);
    }

    pub(crate) fn directory(&self) -> PathBuf {
        self.place.path().join("cluster")
    }

    pub(crate) fn path(&self) -> &Path {
        self.place.path()
    }

    pub(crate) fn supervisor(&mut self) -> &mut Guard {
        self.supervisor.as_mut().unwrap()
    }

    /// Reads the events of the supervisor until `enough` returns true for one of them. Returns this event.
    pub(crate) fn until(&mut self, what: &str, mut enough: impl FnMut(&Self, &Value) -> bool) -> Value {
        let deadline = Deadline::after(WAIT_LIMIT);
        loop {
            deadline.check(what);
            let line = self.supervisor().line().unwrap_or_else(|| panic!("it ends before {what}"));
            let event: Value = serde_json::from_str(&line).unwrap();
            if event["event"] == "ready" {
                self.pids.insert(event["node"].as_str().unwrap().to_owned(), event["pid"].as_u64().unwrap());
            } else if let Some(node) = event["node"].as_str() {
                self.pids.remove(node);
            }
            if enough(self, &event) {
                return event;
            }
        }
    }

    /// Runs the commands of a transcript. They find this cluster in the directory `cluster`, and its runs in `runs`.
    pub(crate) fn follow(&self, name: &str, variables: &[(&str, &str)]) {
        transcript::follow_in(self.path(), name, variables);
    }

    /// Sends a signal to a node.
    pub(crate) fn signal(&mut self, node: &str, name: &str) {
        signal(self.pids.remove(node).unwrap(), name);
    }

    /// Stops a node. It then stays down.
    pub(crate) fn stop_node(&mut self, node: &str) {
        self.signal(node, "TERM");
        self.until("it is down", |_, event| event["event"] == "stopped on purpose");
    }

    /// Kills all nodes, and waits until the supervisor has started them again.
    pub(crate) fn kill_all(&mut self) {
        for node in ["n1", "n2", "n3"] {
            self.signal(node, "KILL");
        }
        self.until("all are back", |local, _| local.pids.len() == 3);
    }

    /// The options that name the cluster by the addresses of some nodes, and not by its directory. `other` is one more
    /// address.
    pub(crate) fn by_address(&self, which: impl Fn(&str) -> bool, other: Option<&str>) -> String {
        let status = self.status();
        let nodes = status["nodes"].as_array().unwrap().iter();
        let known = nodes.filter(|node| which(node["node"].as_str().unwrap()));
        let to: Vec<_> = other.into_iter().chain(known.map(|node| node["address"].as_str().unwrap())).collect();
        let key = self.directory().join("key");
        format!("--to {} --name {} --key {}", to.join(","), status["cluster"].as_str().unwrap(), key.display())
    }

    /// A `paxos kv` command for this cluster.
    pub(crate) fn kv_command(&self, arguments: &str) -> Command {
        let (verb, rest) = arguments.split_once(' ').unwrap_or((arguments, ""));
        let mut command = paxos(&format!("kv {verb} --cluster"));
        command.arg(self.directory());
        if !matches!(verb, "status" | "load") && !arguments.contains("--deadline") {
            command.args(["--deadline", "20s"]);
        }
        command.args(rest.split_whitespace());
        command
    }

    /// Runs a `paxos kv` command. Returns its exit code, stdout and stderr.
    pub(crate) fn kv(&self, arguments: &str) -> (i32, String, String) {
        run(&mut self.kv_command(arguments))
    }

    /// Runs a `paxos kv` command that must succeed. Returns its output.
    pub(crate) fn ok(&self, arguments: &str) -> String {
        let (code, stdout, stderr) = executed(&mut self.kv_command(arguments));
        assert_eq!(code, 0, "{arguments}: {stdout}{stderr}");
        stdout.trim_end().to_owned()
    }

    pub(crate) fn status(&self) -> Value {
        let (_, stdout, stderr) = self.kv("status --json");
        serde_json::from_str(&stdout).unwrap_or_else(|error| panic!("{error}: {stdout}{stderr}"))
    }

    /// Waits until `paxos kv status` has this exit code, and its last line begins with these words. If the machine has
    /// stalled, a running node can be missing in one status.
    pub(crate) fn shows(&self, expected: i32, words: &str) {
        eventually(words, || {
            let (code, stdout, _) = self.kv("status");
            code == expected && stdout.lines().last().is_some_and(|line| line.starts_with(words))
        });
    }

    /// Waits until there is a leader, and returns its name.
    pub(crate) fn leader(&self) -> String {
        poll(|| self.status()["leader"].as_str().map(str::to_owned).ok_or("a node leads"))
    }

    /// Waits until all three nodes have the same state.
    pub(crate) fn all_equal(&self) {
        eventually("all nodes have the same state", || {
            let status = self.status();
            let nodes = status["nodes"].as_array().unwrap();
            let same = |field: &str| nodes.iter().all(|node| !node[field].is_null() && node[field] == nodes[0][field]);
            nodes.len() == 3 && same("digest") && same("applied") && same("keys")
        });
    }

    /// Stops the supervisor and all nodes, as Ctrl-C does.
    pub(crate) fn stop(&mut self) {
        self.supervisor().signal("TERM");
        assert_eq!(self.supervisor().exit_code(), Some(0));
        self.supervisor = None;
    }
}
