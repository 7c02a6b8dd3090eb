//! Tests that the installed binary is self-contained. It must work without cargo, and without any other program next to
//! it or on the `PATH`.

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
fn laboratory_commands_work_without_cargo() {
    let installation = Installation::new();
    installation.run_successfully("sim basic --seed 1 --steps 9 --record one.run");
    installation.run_successfully("trace one.run --format script -o one.script");
    installation.run_successfully("run one.script");
    installation.run_successfully("sweep basic --seeds 0..1 --out totals");
    installation.run_successfully("mutants M2 --layer script");
    installation.run_successfully("bench list");
    installation.run_successfully("problems --seed 1");
}

/// The commit must be built into the binary, because here it runs outside the checkout and can't find git or a
/// compiler.
#[needs("git")]
#[test]
fn the_version_and_benchmark_reports_include_the_commit() {
    let installation = Installation::new();
    let checkout = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
    let (_, full_hash, _) =
        run(Command::new("git").args(["--git-dir=.git", "rev-parse", "HEAD"]).current_dir(checkout));
    let short_hash = full_hash.get(..8); // `None` if the sources aren't a git checkout

    let version = installation.run_successfully("--version");
    let expected_suffix = short_hash.map_or("\n".to_owned(), |short_hash| format!(" ({short_hash}"));
    assert!(version.starts_with(&format!("paxos {}{expected_suffix}", env!("CARGO_PKG_VERSION"))), "{version}");

    installation.run_successfully("bench compare --protocols multi --quick --runs 1 --set length=20ms --out out");
    let report = fs::read_to_string(installation.directory.path().join("out/report.html")).unwrap();
    assert!(report.contains(short_hash.unwrap_or("unknown")) && report.contains("rustc 1."), "{report}");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn the_coordination_service_works_without_cargo() {
    let installation = Installation::new();
    let client_address = free_addresses(NodeSet::first(1)).unwrap()[&NodeId(1)];
    let arguments = format!("etcd --release --nodes 1 --json --port {}", client_address.port());
    let mut cluster = Guard::spawn(&mut installation.command(&arguments));
    for event in ["cluster", "ready"] {
        let line = cluster.line().expect("the cluster starts");
        assert!(line.contains(&format!(r#""event":"{event}""#)), "{line}");
    }

    installation.run_successfully("etcd backup saved --deadline 30s"); // waits for the leader

    // The node must serve HTTP on its client port.
    let mut client = TcpStream::connect(client_address).unwrap();
    client.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    client.write_all(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
    let mut status_line = [0; 12];
    client.read_exact(&mut status_line).unwrap();
    assert_eq!(&status_line, b"HTTP/1.1 200");
    drop(client);

    cluster.signal("TERM");
    assert_eq!(cluster.exit_code(), Some(0));

    // The key-value store's `backup` and `restore` commands pass this kind of backup on to the coordination service.
    installation.run_successfully("backup saved --check");
    let advice = installation.run_successfully("restore saved --cluster new --new-cluster");
    assert!(advice.contains("Start each node with: paxos etcd node "), "{advice}");

    let mut check_from_stdin = installation.command("backup - --check");
    let (code, stdout, stderr) =
        run(check_from_stdin.stdin(fs::File::open(installation.directory.path().join("saved")).unwrap()));
    assert!(code == 0 && stdout.contains("Leases: 0"), "{stdout}{stderr}");
}

/// A temporary directory that contains only the `paxos` binary.
struct Installation {
    directory: TempDir,
}

impl Installation {
    fn new() -> Self {
        let directory = tempfile::tempdir_in(Path::new(crate::PROGRAM).parent().unwrap()).unwrap();
        // Link the binary instead of copying it. Another test's child process could inherit the copy's file handle
        // while it is open for writing, and the copy couldn't be executed until that handle was closed.
        fs::hard_link(crate::PROGRAM, directory.path().join(BINARY_NAME)).unwrap();
        Self { directory }
    }

    /// Builds a command that runs the binary in this directory, with an empty environment and an empty `PATH`.
    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(self.directory.path().join(BINARY_NAME));
        command
            .args(arguments.split(' '))
            .current_dir(&self.directory)
            .stdin(Stdio::null())
            .env_clear()
            .env("PATH", "");
        command
    }

    /// Runs a command that must succeed, and returns its stdout.
    fn run_successfully(&self, arguments: &str) -> String {
        let (code, stdout, stderr) = run(&mut self.command(arguments));
        assert_eq!(code, 0, "{arguments}: {stdout}{stderr}");
        stdout
    }
}

const BINARY_NAME: &str = if cfg!(windows) { "paxos.exe" } else { "paxos" };
