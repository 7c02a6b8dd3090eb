//! Kills a node at every write of its first start, and then starts it again. strace sends the signal.

use std::{
    fs,
    process::{Command, Stdio},
    thread,
};

use paxos_testbed::needs;

use crate::support::{
    Cluster, EXIT_FAILURE, Guard, assert_exit, extra_options, new_cluster_flag, paxos, succeeds, succeeds_with_retries,
};

#[needs("strace")]
#[test]
fn a_founding_member_can_start_again() {
    in_parallel(&["multi", "raft", "basic", "fast", "cas", "epaxos"], |protocol| {
        at_every_write(|kill| {
            // Both nodes are needed for a quorum, and n2 accepts only a peer that can confirm that n2 is new.
            let mut cluster = cluster_of(2, protocol);
            if !is_killed(kill, &new_cluster_flag(cluster.node_command(1))) {
                return false;
            }

            for node in [1, 2] {
                assert!(cluster.start_with(node, new_cluster_flag), "{kill}");
            }
            succeeds_with_retries(&mut cluster.kv_command("put colour blue"));
            true
        });
    });
}

#[needs("strace")]
#[test]
fn a_single_decree_node_can_start_again() {
    at_every_write(|kill| {
        let mut cluster = cluster_of(2, "");
        if !is_killed(kill, &new_cluster_flag(cluster.node_command(1))) {
            return false;
        }

        // Such a node rejects `--new-cluster` once its first start has created this file.
        let is_started = cluster.data_dir(1).join("known-nodes").exists();
        assert!(if is_started { cluster.start(1) } else { cluster.start_with(1, new_cluster_flag) }, "{kill}");
        assert!(cluster.start_with(2, new_cluster_flag));
        assert_eq!(cluster.propose(1, "blue")["chosen"], "blue");
        true
    });
}

#[needs("strace")]
#[test]
fn a_joining_node_can_start_again() {
    in_parallel(&["multi", "raft"], |protocol| {
        at_every_write(|kill| {
            let mut cluster = cluster_of(2, protocol);
            let mut addition = start_adding_last_node(&mut cluster);
            if !is_killed(kill, &join_flag(cluster.node_command(2))) {
                return false;
            }

            assert!(cluster.start_with(2, join_flag), "{kill}");
            assert_eq!(addition.exit_code(), Some(0), "{kill}");
            assert!(!cluster.log(2).contains("lost its data"), "{kill}");
            true
        });
    });
}

#[needs("strace")]
#[test]
fn a_restore_can_be_repeated() {
    let mut original = cluster_of(1, "multi");
    assert!(original.start_with(1, new_cluster_flag));
    succeeds_with_retries(&mut original.kv_command("put colour blue"));
    let backup = original.data_dir(1).with_file_name("backup");
    succeeds_with_retries(paxos(&format!("backup --deadline 20s --to {}", original.addresses[0])).arg(&backup));

    in_parallel(&["multi", "raft"], |protocol| {
        at_every_write(|kill| {
            let mut cluster = cluster_of(1, protocol);
            let options = format!("--protocol {protocol} --name second --id 1 --peers 1={}", cluster.addresses[0]);
            let mut restore = paxos(&format!("restore {options} --data"));
            restore.arg(cluster.data_dir(1)).arg(&backup);
            if !is_killed(kill, &restore) {
                return false;
            }

            succeeds(&mut restore);
            assert!(!cluster.data_dir(1).join("unfinished-restore").exists(), "{kill}");
            assert!(cluster.start_with(1, extra_options("--name second")), "{kill}");
            assert_eq!(succeeds_with_retries(&mut cluster.kv_command("get colour --name second")), "blue\n");
            true
        });
    });
}

#[needs("strace")]
#[test]
fn the_restore_of_a_whole_cluster_can_be_repeated() {
    at_every_write(|kill| {
        let dir = tempfile::tempdir().unwrap();
        let mut restore = paxos("restore --nodes 1 --cluster");
        restore.arg(dir.path()).arg(STOCK_BACKUP);
        if !is_killed(kill, &restore) {
            return false;
        }

        succeeds(&mut restore);
        assert!(!dir.path().join("unfinished").exists(), "{kill}");
        assert_exit(restore.args(["--protocol", "raft"]), EXIT_FAILURE, &["already exists"]);
        true
    });
}

/// Without the file `programs`, a node can't reject a program that would misread the restored data.
#[needs("strace")]
#[test]
fn a_restored_log_always_comes_with_the_types_of_its_state_machine() {
    at_every_write(|kill| {
        let cluster = cluster_of(1, "multi");
        let data_dir = cluster.data_dir(1);
        let mut restore = paxos(&format!("restore --name second --id 1 --peers 1={} --data", cluster.addresses[0]));
        restore.arg(&data_dir).arg(STOCK_BACKUP);
        if !is_killed(kill, &restore) {
            return false;
        }

        if !data_dir.join("wal").exists() {
            succeeds(&mut restore);
        }
        assert!(data_dir.join("programs").exists(), "{kill}");
        true
    });
}

#[needs("strace")]
#[test]
fn a_kill_does_not_hide_that_a_founding_member_has_lost_its_data() {
    let mut cluster = cluster_of(2, "raft");
    assert!((1..=2).all(|node| cluster.start_with(node, new_cluster_flag)));
    succeeds_with_retries(&mut cluster.kv_command("put colour blue"));
    cluster.kill(2);

    at_every_write(|kill| {
        fs::remove_dir_all(cluster.data_dir(2)).unwrap();
        if !is_killed(kill, &new_cluster_flag(cluster.node_command(2))) {
            return false;
        }

        assert_stays_down(&mut cluster, 2, new_cluster_flag);
        true
    });
}

#[needs("strace")]
#[test]
fn the_files_of_an_unfinished_join_do_not_replace_the_data_of_a_voter() {
    let mut cluster = cluster_of(3, "raft");
    let mut addition = start_adding_last_node(&mut cluster);
    let data_dir = cluster.data_dir(3);

    // Keep the directory that each kill leaves behind, up to the point at which the first start is complete.
    let mut unfinished_dirs = Vec::new();
    for count in 1.. {
        assert!(is_killed(&kill_at("fsync", count), &join_flag(cluster.node_command(3))));
        if data_dir.join("known-nodes").exists() {
            break;
        }

        let unfinished_dir = data_dir.with_extension(count.to_string());
        fs::rename(&data_dir, &unfinished_dir).unwrap();
        unfinished_dirs.push(unfinished_dir);
    }
    assert!(unfinished_dirs.iter().any(|dir| dir.join("founding-member").exists()));

    assert!(cluster.start_with(3, join_flag));
    assert_eq!(addition.exit_code(), Some(0));
    cluster.kill(3);

    for unfinished_dir in unfinished_dirs {
        fs::remove_dir_all(&data_dir).unwrap();
        fs::rename(unfinished_dir, &data_dir).unwrap();
        assert_stays_down(&mut cluster, 3, join_flag);
    }
}

/// Calls `trial` with strace's option for each kill, in order. `trial` returns whether to try the next one.
///
/// A file is written after it has been created, and every write or rename is followed by a sync. Killing the program
/// on entry to these calls therefore covers each change to its files.
fn at_every_write(mut trial: impl FnMut(&str) -> bool) {
    let mut kill_count = 0;
    for call in ["write", "fsync", "fdatasync"] {
        kill_count += (1..).take_while(|count| trial(&kill_at(call, *count))).count();
    }
    assert!(kill_count >= 10, "there were only {kill_count} kills");
}

/// Returns the option with which strace kills a program when it makes the system call `call` for the `count`th time.
fn kill_at(call: &str, count: u32) -> String {
    format!("inject={call}:signal=KILL:when={count}")
}

/// Runs `command` under strace with the option `kill`. Returns whether it was killed before it reported success.
fn is_killed(kill: &str, command: &Command) -> bool {
    // With `-D`, the guard's process is the program itself. Only its main thread is traced, which performs the start.
    let mut strace = Command::new("strace");
    strace.args(["-D", "-o", "/dev/null", "-e", kill]).arg(command.get_program()).args(command.get_args());
    strace.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?)))).stdin(Stdio::null());

    let mut process = Guard::spawn(strace.stderr(Stdio::null()));
    if process.line().is_some() {
        return false;
    }
    assert_eq!(process.exit_code(), None, "{kill}: {command:?} exited by itself");
    true
}

/// Starts all nodes but the last as a new cluster, and returns the command that waits to make the last one a voter.
fn start_adding_last_node(cluster: &mut Cluster) -> Guard {
    let address = cluster.addresses.pop().unwrap();
    let founder_count = cluster.addresses.len();
    assert!((1..=founder_count).all(|node| cluster.start_with(node, new_cluster_flag)));
    succeeds_with_retries(&mut cluster.kv_command("put colour blue"));

    let options = format!("--deadline 20s --to {}", cluster.addresses.join(","));
    let addition = Guard::spawn(&mut paxos(&format!("members add {}={address} {options}", founder_count + 1)));
    cluster.addresses.push(address);
    addition
}

fn assert_stays_down(cluster: &mut Cluster, node: usize, flag: fn(Command) -> Command) {
    cluster.spawn(node, flag);
    assert_eq!(cluster.process(node).exit_code(), Some(EXIT_FAILURE));
    assert!(cluster.log(node).contains("must stay down permanently"), "{}", cluster.log(node));
}

fn cluster_of(node_count: usize, protocol: &'static str) -> Cluster {
    let mut cluster = Cluster::with_protocol(protocol);
    cluster.addresses.truncate(node_count);
    cluster
}

fn join_flag(command: Command) -> Command {
    extra_options("--join")(command)
}

/// Tests the protocols at the same time, because each trial mostly waits for an election.
fn in_parallel(protocols: &[&'static str], test: impl Fn(&'static str) + Sync) {
    thread::scope(|scope| {
        for protocol in protocols {
            scope.spawn(|| test(protocol));
        }
    });
}

/// A backup of a custom state machine that runs on Multi-Paxos.
const STOCK_BACKUP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../crates/paxos-cli/tests/stored/v5/stock.backup");
