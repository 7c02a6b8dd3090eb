//! An installed program works alone: without cargo, and without other programs beside it or on the `PATH`.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::TcpStream,
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use paxos_node::free_addresses;
use paxos_process::{NodeId, NodeSet};
use paxos_testbed::needs;
use tempfile::TempDir;

use crate::support::{Guard, run};

#[test]
fn the_laboratory_needs_no_cargo() {
    let installed = Installed::new();
    installed.succeeds("sim basic --seed 1 --steps 9 --record one.run");
    installed.succeeds("trace one.run --format script -o one.script");
    installed.succeeds("run one.script");
    installed.succeeds("sweep basic --seeds 0..1 --out totals");
    installed.succeeds("mutants M2 --layer script");
    installed.succeeds("bench list");
    installed.succeeds("problems --seed 1");
}

/// The program runs outside the checkout, and finds neither git nor a compiler.
#[needs("git")]
#[test]
fn the_version_and_a_report_name_the_commit() {
    let (installed, checkout) = (Installed::new(), concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
    let (_, hash, _) = run(Command::new("git").args(["--git-dir=.git", "rev-parse", "HEAD"]).current_dir(checkout));
    let commit = hash.get(..8); // unpacked sources have none
    let version = installed.succeeds("--version");
    let expected = commit.map_or("\n".to_owned(), |commit| format!(" ({commit}"));
    assert!(version.starts_with(&format!("paxos {}{expected}", env!("CARGO_PKG_VERSION"))), "{version}");

    installed.succeeds("bench compare --protocols multi --quick --runs 1 --set length=20ms --out out");
    let report = fs::read_to_string(installed.0.path().join("out/report.html")).unwrap();
    assert!(report.contains(commit.unwrap_or("unknown")) && report.contains("rustc 1."), "{report}");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn the_coordination_service_needs_no_cargo() {
    let installed = Installed::new();
    let clients = free_addresses(NodeSet::first(1)).unwrap()[&NodeId(1)];
    let start = format!("etcd --release --nodes 1 --json --port {}", clients.port());
    let mut cluster = Guard::spawn(&mut installed.command(&start));
    for event in ["cluster", "ready"] {
        let line = cluster.line().expect("the cluster starts");
        assert!(line.contains(&format!(r#""event":"{event}""#)), "{line}");
    }
    installed.succeeds("etcd backup saved --deadline 30s"); // waits for the leader

    let mut client = TcpStream::connect(clients).unwrap();
    client.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    client.write_all(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
    let mut status = [0; 12];
    client.read_exact(&mut status).unwrap();
    assert_eq!(&status, b"HTTP/1.1 200");
    drop(client);

    cluster.signal("TERM");
    assert_eq!(cluster.exit_code(), Some(0));

    // The commands of the key-value store pass such a file on.
    installed.succeeds("backup saved --check");
    let advice = installed.succeeds("restore saved --cluster new --new-cluster");
    assert!(advice.contains("Start each node with: paxos etcd node "), "{advice}");
    let mut piped = installed.command("backup - --check");
    let (code, stdout, stderr) = run(piped.stdin(fs::File::open(installed.0.path().join("saved")).unwrap()));
    assert!(code == 0 && stdout.contains("Leases: 0"), "{stdout}{stderr}");
}

/// A directory with only the program.
struct Installed(TempDir);

impl Installed {
    fn new() -> Self {
        let directory = tempfile::tempdir_in(Path::new(crate::PROGRAM).parent().unwrap()).unwrap();
        // A written copy could not start while a child of another test has inherited its open file.
        fs::hard_link(crate::PROGRAM, directory.path().join(NAME)).unwrap();
        Self(directory)
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(self.0.path().join(NAME));
        command.args(arguments.split(' ')).current_dir(&self.0).stdin(Stdio::null()).env_clear().env("PATH", "");
        command
    }

    /// Runs a command that must succeed, and returns its stdout.
    fn succeeds(&self, arguments: &str) -> String {
        let (code, stdout, stderr) = run(&mut self.command(arguments));
        assert_eq!(code, 0, "{arguments}: {stdout}{stderr}");
        stdout
    }
}

const NAME: &str = if cfg!(windows) { "paxos.exe" } else { "paxos" };
