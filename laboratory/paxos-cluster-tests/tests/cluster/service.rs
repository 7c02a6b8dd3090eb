//! What a service manager and a terminal need from a node: its exit codes, and its reactions to signals.

use std::{
    fs::{self, File},
    process::{Command, Stdio},
    thread,
};

use crate::support::{Cluster, Guard, after, answered, ends_with, eventually, founding, paxos, succeeds};

fn one_node() -> Cluster {
    let mut cluster = Cluster::store("multi");
    cluster.addresses.truncate(1);
    cluster
}

#[test]
fn a_node_exits_with_4_if_its_options_can_become_usable() {
    let place = tempfile::tempdir().unwrap();
    // No name server is asked for a name with an empty label.
    for (file, text) in [("empty", ""), ("words", "two words"), ("named.toml", "metrics = 'no..host:1'")] {
        fs::write(place.path().join(file), text).unwrap();
    }
    for (options, code, words) in [
        ("--metrics no..host:1", 4, "cannot resolve the host name in --metrics"),
        ("--listen no..host:1", 4, "cannot resolve the host name in --listen"),
        ("--config named.toml", 4, "cannot resolve the host name in --metrics"),
        ("--config missing", 2, "cannot read missing"),
        ("--key late", 4, "cannot read the key file late"),
        ("--key empty", 4, "cannot read the key file empty"),
        ("--metrics 9001", 2, "expected HOST:PORT"),
        ("--listen 127..1:1", 2, "invalid IP address"),
        ("--config words", 2, "not a valid configuration file"),
        ("--key words", 2, "invalid key"),
    ] {
        let mut node = paxos(&format!("node --id 1 --peers 1=127.0.0.1:0 --data n1 --new-cluster {options}"));
        ends_with(node.current_dir(&place), code, &[words]);
        assert!(!place.path().join("n1").exists(), "the next start is still the first one");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: setsid")]
fn a_node_without_a_terminal_ignores_sighup() {
    let mut cluster = one_node();
    assert!(cluster.start_as(1, |node| after("exec setsid \"$0\" \"$@\"", &founding(node))));
    cluster.node(1).signal("HUP");
    (0..10).for_each(|_| drop(answered(&mut cluster.kv("put colour blue"))));
    cluster.node(1).signal("TERM");
    assert_eq!(cluster.node(1).exit_code(), Some(0));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: script")]
fn a_node_in_a_terminal_stops_at_sighup_unless_it_has_nohup() {
    for (disposition, signal) in [("--default-signal=HUP", "HUP"), ("--ignore-signal=HUP", "TERM")] {
        let (cluster, place) = (one_node(), tempfile::tempdir().unwrap());
        let node = format!(
            "echo $$; exec env {disposition} \"$PROGRAM\" node --id 1 --peers 1={} --data n1 --new-cluster 2>log",
            cluster.addresses[0]
        );
        let mut script = Command::new("script");
        script.args(["--quiet", "--return", "--command", &node, "/dev/null"]).stdin(Stdio::piped());
        script.env("SHELL", "/bin/sh").env("PROGRAM", paxos("node").get_program()).current_dir(&place);
        let mut terminal = Guard::spawn(&mut script);
        let process = terminal.line().unwrap().trim().parse().unwrap();
        assert!(terminal.line().unwrap().contains("is ready"));
        if signal == "TERM" {
            paxos_testbed::signal(process, "HUP");
            (0..10).for_each(|_| drop(answered(&mut cluster.kv("put colour blue"))));
        }
        paxos_testbed::signal(process, signal);
        assert_eq!(terminal.exit_code(), Some(0));
    }
}

/// A named pipe among the files of the node blocks its read, as a disk that hangs does.
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals and a named pipe")]
fn a_second_signal_ends_a_node_whose_disk_hangs() {
    let mut cluster = one_node();
    fs::create_dir(cluster.data(1)).unwrap();
    let pipe = cluster.data(1).join("second-cluster");
    succeeds(Command::new("mkfifo").arg(&pipe));
    cluster.spawn(1, founding);
    let writer = thread::spawn(|| File::options().write(true).open(pipe).unwrap());
    eventually("the node reads the pipe", || writer.is_finished());
    ["TERM", "INT"].into_iter().for_each(|signal| cluster.node(1).signal(signal));
    assert_eq!(cluster.node(1).exit_code(), Some(0));
    drop(writer); // it has kept the pipe open
}
