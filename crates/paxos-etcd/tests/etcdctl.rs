//! Tests real nodes with an unmodified `etcdctl` as their client. This file has the test cluster, and the tests for
//! shell scripts, replacing a member, and backups. `UPDATE_GOLDEN=1` regenerates the scripts' expected output.

use std::{
    env, fs,
    net::SocketAddr,
    path::Path,
    process::{Command, Output},
    time::{Duration, Instant},
};

use paxos_process::NodeId;
use paxos_server::{
    Protocol,
    cluster::{Event, Events, LocalCluster, Supervisor},
    etcd::MACHINE,
};
use paxos_testbed::{Deadline, WAIT_LIMIT, needs, reserve_addresses};
use tempfile::TempDir;

#[path = "etcdctl/clients.rs"]
mod clients;
#[path = "etcdctl/members.rs"]
mod members;

const PROGRAM: &str = env!("CARGO_BIN_EXE_paxos-etcd");

/// A local cluster of real node processes.
struct Cluster {
    supervisor: Supervisor,
    /// The client addresses of nodes 1 to 4, followed by the peer address of node 4.
    addresses: Vec<SocketAddr>,
    directory: TempDir,
}

impl Cluster {
    /// Starts three nodes.
    fn new() -> Self {
        Command::new("etcdctl").arg("version").output().expect("etcdctl is installed");

        let directory = tempfile::tempdir().unwrap();
        let protocol = Protocol::Multi;
        let path = directory.path().join("cluster");
        let port = Some(reserve_addresses(3)[0].port());
        let cluster = LocalCluster::create(Some(MACHINE), &path, protocol, protocol.quorums(), 3, port).unwrap();
        Self::launch(cluster, directory)
    }

    /// Starts three nodes from a backup.
    fn from_backup(backup: &Path) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cluster");
        let output = Command::new(PROGRAM).arg("restore").arg(backup).arg("--data").arg(&path).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        Self::launch(LocalCluster::open(&path).unwrap(), directory)
    }

    /// Starts the three nodes of `local_cluster` and waits until the member list shows them all as started.
    fn launch(local_cluster: LocalCluster, directory: TempDir) -> Self {
        let mut supervisor = Supervisor::new(local_cluster, Events::new()).unwrap();
        supervisor.program = PROGRAM.into();
        let mut new_cluster = Self { supervisor, addresses: reserve_addresses(5), directory };

        for node in 1..=3 {
            new_cluster.start_node(node, &[]);
        }
        new_cluster.etcdctl_until(1, "member list", |members| members.matches(" started").count() == 3);
        new_cluster
    }

    /// Starts a node with extra options and waits until it is ready.
    fn start_node(&mut self, node: u8, options: &[String]) {
        let client_option = format!("--listen-clients={}", self.address(node));
        self.supervisor.start_with(NodeId(node), &[&[client_option], options].concat()).unwrap();

        loop {
            match self.supervisor.next_event(Instant::now() + COMMAND_TIMEOUT).unwrap().expect("the node starts") {
                Event::Ready { .. } => return,
                Event::Ended { node, .. } => panic!("{}", self.supervisor.cluster.last_log_message(node)),
                _ => {}
            }
        }
    }

    /// Returns the client address of `node`. The number 5 selects the peer address of node 4.
    fn address(&self, node: u8) -> SocketAddr {
        self.addresses[usize::from(node) - 1]
    }

    /// Runs a shell command in which etcdctl connects to `node`. The `http://` prefix makes etcdctl send an invalid
    /// `:authority` header, which the node must tolerate.
    fn shell(&self, node: u8, command: &str) -> Output {
        let mut shell = Command::new("sh");
        shell.args(["-c", command]).current_dir(self.directory.path());
        shell.env("ETCDCTL_ENDPOINTS", format!("http://{}", self.address(node))).env("ETCDCTL_API", "3");
        // `tests/patient` has a wrapper that gives etcdctl longer timeouts.
        shell.env("PATH", format!("{}:{}", crate_path("tests/patient").display(), env::var("PATH").unwrap()));
        shell.output().unwrap()
    }

    /// Runs etcdctl against `node` and returns its combined stdout and stderr.
    fn etcdctl(&self, node: u8, arguments: &str) -> String {
        String::from_utf8(self.shell(node, &format!("etcdctl {arguments} 2>&1")).stdout).unwrap()
    }

    /// Retries an etcdctl command until its output satisfies `is_expected`, and returns that output.
    fn etcdctl_until(&self, node: u8, arguments: &str, is_expected: impl Fn(&str) -> bool) -> String {
        Deadline::after(COMMAND_TIMEOUT).poll(|| match self.etcdctl(node, arguments) {
            output if is_expected(&output) => Ok(output),
            output => Err(format!("{arguments}: {output}")),
        })
    }

    /// Runs a script against `node` and compares its output with the golden file in `tests/scripts`.
    fn check_script(&self, node: u8, script: &Path) {
        let output = self.shell(node, &format!("timeout 300 '{}'", script.display()));
        assert!(output.status.success(), "{}: {output:?}", script.display());

        let golden = crate_path("tests/scripts").join(script.with_extension("txt").file_name().unwrap());
        if env::var_os("UPDATE_GOLDEN").is_some() {
            fs::write(&golden, &output.stdout).unwrap();
        }
        assert_eq!(
            String::from_utf8_lossy(&output.stdout),
            fs::read_to_string(golden).unwrap(),
            "{}",
            script.display()
        );
    }
}

/// Resolves a path relative to this crate's directory.
fn crate_path(path: &str) -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

#[needs("etcdctl")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn scripts_print_the_same_output_as_with_etcd() {
    let cluster = Cluster::new();
    cluster.check_script(2, &crate_path("tests/scripts/keys.sh"));
    for (example, node) in [("register", 1), ("fenced_lock", 2), ("election", 3), ("configuration", 1), ("barrier", 2)]
    {
        cluster.check_script(node, &crate_path(&format!("../../examples/coordination/{example}.sh")));
    }
}

#[needs("etcdctl")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_new_member_can_replace_a_dead_one() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.etcdctl(1, "put colour blue"), "OK\n");
    cluster.supervisor.kill(NodeId(1));

    // Invalid or unsafe membership changes are rejected.
    for (arguments, error) in [
        ("member remove 9", "member not found"),
        ("member promote 2", "can only promote a learner member"),
        ("member remove 2", "not enough started members"),
        (
            &format!("member add x --peer-urls http://{}", cluster.supervisor.cluster.members[&NodeId(3)]),
            "Peer URLs already",
        ),
    ] {
        cluster.etcdctl_until(2, arguments, |output| output.contains(error));
    }

    // Add node 4 with one URL, update it to another, and start the node.
    let new_peer = cluster.address(5);
    let existing_peer = cluster.supervisor.cluster.members[&NodeId(2)];
    cluster.etcdctl_until(3, &format!("member add n4 --peer-urls http://localhost:{}", new_peer.port()), |output| {
        output.contains(" 4 added") || output.contains("already")
    });
    cluster.etcdctl_until(3, &format!("member update 4 --peer-urls http://{new_peer}"), |output| {
        output.contains("updated")
    });
    assert!(cluster.etcdctl(3, "member list").ends_with(&format!("4, unstarted, , http://{new_peer}, , true\n")));
    cluster.start_node(4, &["--join".into(), format!("--peers=2={existing_peer},4={new_peer}")]);

    // Once node 4 is a voter, remove the dead node. In the member list, `true` marks a learner.
    cluster.etcdctl_until(2, "member list", |members| members.contains("n4") && !members.contains("true"));
    cluster.etcdctl_until(4, "member remove 1", |output| output.contains("removed") || output.contains("not found"));
    assert_eq!(cluster.etcdctl(4, "get colour"), "colour\nblue\n");
    // Three nodes remain. In their status, `true` marks the leader.
    cluster.etcdctl_until(4, "endpoint status --cluster", |status| {
        status.lines().count() == 3 && status.matches("true").count() == 1
    });
}

/// `paxos restore` forwards its arguments to this program, and calls the option `--port`.
#[test]
fn restore_accepts_both_names_for_the_peer_port() {
    for option in ["--peer-port", "--port"] {
        let output = Command::new(PROGRAM).args(["restore", option, "7001", "--help"]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
}

#[needs("etcdctl")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_backup_is_restored_into_a_new_cluster() {
    let old_cluster = Cluster::new();
    let new_cluster = Cluster::new();
    let lease = old_cluster.etcdctl(1, "lease grant 3600").split(' ').nth(1).unwrap().to_owned();
    old_cluster.etcdctl(1, &format!("put leased v --lease {lease}"));
    // These values are large enough to need several pages and several commands.
    assert!(
        old_cluster
            .shell(2, "for key in a b c; do head -c 1200000 /dev/zero | etcdctl put $key; done")
            .status
            .success()
    );
    assert!(old_cluster.etcdctl(3, "snapshot save backup").contains("Snapshot saved"));
    let backup = old_cluster.directory.path().join("backup");

    // Restores the backup into a running cluster, and returns the exit code and the output.
    let restore = |cluster: &Cluster| {
        let output = cluster.shell(1, &format!("'{PROGRAM}' restore '{}' --cluster cluster 2>&1", backup.display()));
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    };

    // Restoring into a directory that doesn't exist requires `--new-cluster`.
    for (options, code) in [("", 2), ("--nodes 1", 2), ("--new-cluster", 0)] {
        let output = old_cluster.shell(1, &format!("'{PROGRAM}' restore backup --cluster mistyped {options}"));
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert_eq!(old_cluster.directory.path().join("mistyped").exists(), code == 0);
    }

    // A restore can safely be repeated.
    for _ in 0..2 {
        assert_eq!(restore(&new_cluster), (0, "Restored 4 keys and 1 lease from revision 5.\n".into()));
    }

    // The backup can be read from a pipe.
    for command in ["backup - --check", "restore /dev/stdin --cluster piped --new-cluster"] {
        let output = old_cluster.shell(1, &format!("cat backup | '{PROGRAM}' {command}"));
        assert!(output.status.success() && String::from_utf8_lossy(&output.stdout).contains("Keys: 4."), "{output:?}");
    }

    // The keys must be the same in both clusters. `tail` skips the response header, which differs.
    let key_checksum =
        |cluster: &Cluster| cluster.etcdctl(2, "get --prefix '' --write-out fields | tail -n +5 | cksum");
    assert_eq!(key_checksum(&new_cluster), key_checksum(&old_cluster));
    assert!(new_cluster.etcdctl(3, &format!("lease timetolive {lease} --keys")).contains("attached keys([leased])"));

    // A cluster that is in use and a damaged backup are both rejected.
    assert!(matches!(restore(&old_cluster), (4, error) if error.contains("restore the backup into a new cluster")));
    let mut bytes = fs::read(&backup).unwrap();
    bytes[1_000] ^= 1;
    fs::write(&backup, bytes).unwrap();
    assert!(matches!(restore(&new_cluster), (2, error) if error.contains("damaged")));
}

#[needs("etcdctl")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_restored_cluster_continues_above_all_earlier_revisions() {
    let old_cluster = Cluster::new();
    let put_and_read_revision = |cluster: &Cluster| -> i64 {
        let fields = cluster.etcdctl(2, "put colour red --write-out fields");
        fields.lines().find_map(|line| line.strip_prefix("\"Revision\" : ")).expect(&fields).parse().unwrap()
    };

    // Save one backup in each format: `keys` with etcdctl, and `log` with this program.
    old_cluster.etcdctl(1, "put colour blue");
    let output =
        old_cluster.shell(1, &format!("etcdctl snapshot save keys && '{PROGRAM}' backup log --cluster cluster"));
    assert!(output.status.success(), "{output:?}");

    // A client of the previous cluster must find its next revision compacted, rather than reused for other changes.
    let mut last_revision = put_and_read_revision(&old_cluster);
    for file in ["keys", "log"] {
        let new_cluster = Cluster::from_backup(&old_cluster.directory.path().join(file));
        assert_eq!(new_cluster.etcdctl(3, "get colour"), "colour\nblue\n");
        assert!(new_cluster.etcdctl(1, &format!("get colour --rev {}", last_revision + 1)).contains("compacted"));
        assert!(new_cluster.etcdctl(1, &format!("watch colour --rev {}", last_revision + 1)).contains("compacted"));
        last_revision = put_and_read_revision(&new_cluster);
    }
}

/// The time allowed for all attempts at one command. It is generous because a single `etcdctl` attempt can be slow, and
/// only a test that hangs waits this long.
const COMMAND_TIMEOUT: Duration = WAIT_LIMIT.saturating_mul(2);
