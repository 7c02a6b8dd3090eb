//! Real nodes, with the unmodified `etcdctl` as their client. `UPDATE_GOLDEN=1` writes the output of the scripts again.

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

struct Cluster {
    nodes: Supervisor,
    /// The addresses for the clients of four nodes, and the address of the fourth node for its peers.
    addresses: Vec<SocketAddr>,
    directory: TempDir,
}

impl Cluster {
    /// Starts three nodes.
    fn new() -> Self {
        Command::new("etcdctl").arg("version").output().expect("etcdctl is installed");
        let (directory, protocol) = (tempfile::tempdir().unwrap(), Protocol::Multi);
        let path = directory.path().join("cluster");
        let port = Some(reserve_addresses(3)[0].port());
        let cluster = LocalCluster::create_for(Some(MACHINE), &path, protocol, protocol.quorums(), 3, port).unwrap();
        Self::of(cluster, directory)
    }

    /// Starts three nodes from a backup.
    fn restored(backup: &Path) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cluster");
        let output = Command::new(PROGRAM).arg("restore").arg(backup).arg("--data").arg(&path).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        Self::of(LocalCluster::open(&path).unwrap(), directory)
    }

    fn of(cluster: LocalCluster, directory: TempDir) -> Self {
        let mut nodes = Supervisor::new(cluster, Events::new()).unwrap();
        nodes.program = PROGRAM.into();
        let mut this = Self { nodes, addresses: reserve_addresses(5), directory };
        (1..=3).for_each(|node| this.start(node, &[]));
        this.until(1, "member list", |members| members.matches(" started").count() == 3);
        this
    }

    fn start(&mut self, node: u8, options: &[String]) {
        self.nodes
            .start_with(NodeId(node), &[&[format!("--clients={}", self.address(node))], options].concat())
            .unwrap();
        loop {
            match self.nodes.next_event(Instant::now() + COMMAND_LIMIT).unwrap().expect("the node starts") {
                Event::Ready { .. } => return,
                Event::Ended { node, .. } => panic!("{}", self.nodes.cluster.last_words(node)),
                _ => {}
            }
        }
    }

    fn address(&self, node: u8) -> SocketAddr {
        self.addresses[usize::from(node) - 1]
    }

    /// Runs a command of the shell as a client of this node. With `http://`, etcdctl sends an invalid authority.
    fn run(&self, node: u8, command: &str) -> Output {
        let mut shell = Command::new("sh");
        shell.args(["-c", command]).current_dir(self.directory.path());
        shell.env("ETCDCTL_ENDPOINTS", format!("http://{}", self.address(node))).env("ETCDCTL_API", "3");
        shell
            .env("PATH", format!("{}:{}", here("tests/patient").display(), env::var("PATH").unwrap()))
            .output()
            .unwrap()
    }

    /// The output of etcdctl, with its errors.
    fn etcdctl(&self, node: u8, arguments: &str) -> String {
        String::from_utf8(self.run(node, &format!("etcdctl {arguments} 2>&1")).stdout).unwrap()
    }

    /// Repeats a command until its output is right.
    fn until(&self, node: u8, arguments: &str, is_right: impl Fn(&str) -> bool) -> String {
        Deadline::after(COMMAND_LIMIT).poll(|| match self.etcdctl(node, arguments) {
            output if is_right(&output) => Ok(output),
            output => Err(format!("{arguments}: {output}")),
        })
    }

    fn check_script(&self, node: u8, script: &Path) {
        let output = self.run(node, &format!("timeout 300 '{}'", script.display()));
        assert!(output.status.success(), "{}: {output:?}", script.display());
        let golden = here("tests/scripts").join(script.with_extension("txt").file_name().unwrap());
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

fn here(path: &str) -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

#[needs("etcdctl")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn the_calls_and_the_examples_print_what_they_print_with_etcd() {
    let cluster = Cluster::new();
    cluster.check_script(2, &here("tests/scripts/keys.sh"));
    for (example, node) in [("register", 1), ("fenced_lock", 2), ("election", 3), ("configuration", 1), ("barrier", 2)]
    {
        cluster.check_script(node, &here(&format!("../../examples/coordination/{example}.sh")));
    }
}

#[needs("etcdctl")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_member_replaces_a_dead_one() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.etcdctl(1, "put colour blue"), "OK\n");
    cluster.nodes.kill(NodeId(1));
    for (arguments, error) in [
        ("member remove 9", "member not found"),
        ("member promote 2", "can only promote a learner member"),
        ("member remove 2", "not enough started members"),
        (
            &format!("member add x --peer-urls http://{}", cluster.nodes.cluster.members[&NodeId(3)]),
            "Peer URLs already",
        ),
    ] {
        cluster.until(2, arguments, |output| output.contains(error));
    }
    let (peer, known) = (cluster.address(5), cluster.nodes.cluster.members[&NodeId(2)]);
    cluster.until(3, &format!("member add n4 --peer-urls http://localhost:{}", peer.port()), |output| {
        output.contains(" 4 added") || output.contains("already")
    });
    cluster.until(3, &format!("member update 4 --peer-urls http://{peer}"), |output| output.contains("updated"));
    assert!(cluster.etcdctl(3, "member list").ends_with(&format!("4, unstarted, , http://{peer}, , true\n")));
    cluster.start(4, &["--join".into(), format!("--peers=2={known},4={peer}")]);
    cluster.until(2, "member list", |members| members.contains("n4") && !members.contains("true"));
    cluster.until(4, "member remove 1", |output| output.contains("removed") || output.contains("not found"));
    assert_eq!(cluster.etcdctl(4, "get colour"), "colour\nblue\n");
    cluster.until(4, "endpoint status --cluster", |status| {
        status.lines().count() == 3 && status.matches("true").count() == 1
    });
}

#[needs("etcdctl")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_backup_is_restored_into_a_new_cluster() {
    let (old, new) = (Cluster::new(), Cluster::new());
    let lease = old.etcdctl(1, "lease grant 3600").split(' ').nth(1).unwrap().to_owned();
    old.etcdctl(1, &format!("put leased v --lease {lease}"));
    // These values need several pages, and several commands.
    assert!(old.run(2, "for key in a b c; do head -c 1200000 /dev/zero | etcdctl put $key; done").status.success());
    assert!(old.etcdctl(3, "snapshot save backup").contains("Snapshot saved"));
    let backup = old.directory.path().join("backup");
    let restore = |cluster: &Cluster| {
        let output = cluster.run(1, &format!("'{PROGRAM}' restore '{}' --cluster cluster 2>&1", backup.display()));
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    };
    for (options, code) in [("", 2), ("--nodes 1", 2), ("--new-cluster", 0)] {
        let output = old.run(1, &format!("'{PROGRAM}' restore backup --cluster mistyped {options}"));
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert_eq!(old.directory.path().join("mistyped").exists(), code == 0);
    }
    for _ in 0..2 {
        assert_eq!(restore(&new), (0, "Restored 4 keys and 1 lease from revision 5.\n".into()));
    }
    for command in ["backup - --check", "restore /dev/stdin --cluster piped --new-cluster"] {
        let output = old.run(1, &format!("cat backup | '{PROGRAM}' {command}"));
        assert!(output.status.success() && String::from_utf8_lossy(&output.stdout).contains("Keys: 4."), "{output:?}");
    }
    let keys = |cluster: &Cluster| cluster.etcdctl(2, "get --prefix '' --write-out fields | tail -n +5 | cksum");
    assert_eq!(keys(&new), keys(&old));
    assert!(new.etcdctl(3, &format!("lease timetolive {lease} --keys")).contains("attached keys([leased])"));
    assert!(matches!(restore(&old), (4, error) if error.contains("restore the backup into a new cluster")));
    let mut bytes = fs::read(&backup).unwrap();
    bytes[1_000] ^= 1;
    fs::write(&backup, bytes).unwrap();
    assert!(matches!(restore(&new), (2, error) if error.contains("damaged")));
}

#[needs("etcdctl")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn each_restore_continues_above_all_earlier_revisions() {
    let old = Cluster::new();
    let write = |cluster: &Cluster| -> i64 {
        let fields = cluster.etcdctl(2, "put colour red --write-out fields");
        fields.lines().find_map(|line| line.strip_prefix("\"Revision\" : ")).expect(&fields).parse().unwrap()
    };
    old.etcdctl(1, "put colour blue");
    let saved = old.run(1, &format!("etcdctl snapshot save keys && '{PROGRAM}' backup log --cluster cluster"));
    assert!(saved.status.success(), "{saved:?}");
    let mut seen = write(&old);
    for file in ["keys", "log"] {
        let new = Cluster::restored(&old.directory.path().join(file));
        assert_eq!(new.etcdctl(3, "get colour"), "colour\nblue\n");
        assert!(new.etcdctl(1, &format!("get colour --rev {}", seen + 1)).contains("compacted"));
        assert!(new.etcdctl(1, &format!("watch colour --rev {}", seen + 1)).contains("compacted"));
        seen = write(&new);
    }
}

/// Only a test that hangs waits this long.
/// The time for all attempts of one command. A single attempt of `etcdctl` can take long.
const COMMAND_LIMIT: Duration = WAIT_LIMIT.saturating_mul(2);
