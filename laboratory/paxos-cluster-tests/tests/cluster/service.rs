//! Tests of the behaviour that service managers and terminals rely on: a node's exit codes and its reactions to
//! signals.

use std::{
    fs::{self, File},
    process::{Command, Stdio},
    thread,
};

use crate::support::{
    Cluster, EXIT_FAILURE, EXIT_USAGE, Guard, assert_exit, eventually, new_cluster_flag, paxos, succeeds,
    succeeds_with_retries, with_shell_prelude,
};

/// Prepares a single-node store without starting it.
fn single_node_cluster() -> Cluster {
    let mut cluster = Cluster::with_protocol("multi");
    cluster.addresses.truncate(1);
    cluster
}

/// A service manager restarts a node after exit code 4 (failure), but not after 2 (invalid options). A node must
/// therefore exit with 4 if the problem could go away, such as a missing key file.
#[test]
fn a_node_exits_with_4_if_its_options_may_work_later() {
    let temp_dir = tempfile::tempdir().unwrap();
    // A host name with an empty label fails to resolve without a DNS query.
    for (file, text) in [("empty", ""), ("words", "two words"), ("named.toml", "metrics = 'no..host:1'")] {
        fs::write(temp_dir.path().join(file), text).unwrap();
    }

    for (options, code, message) in [
        ("--metrics no..host:1", EXIT_FAILURE, "cannot resolve the host name in --metrics"),
        ("--listen no..host:1", EXIT_FAILURE, "cannot resolve the host name in --listen"),
        ("--config named.toml", EXIT_FAILURE, "cannot resolve the host name in --metrics"),
        ("--config missing", EXIT_USAGE, "cannot read missing"),
        ("--key late", EXIT_FAILURE, "cannot read the key file late"),
        ("--key empty", EXIT_FAILURE, "cannot read the key file empty"),
        ("--metrics 9001", EXIT_USAGE, "expected HOST:PORT"),
        ("--listen 127..1:1", EXIT_USAGE, "invalid IP address"),
        ("--config words", EXIT_USAGE, "not a valid configuration file"),
        ("--key words", EXIT_USAGE, "invalid key"),
    ] {
        let mut node = paxos(&format!("node --id 1 --peers 1=127.0.0.1:0 --data n1 --new-cluster {options}"));
        assert_exit(node.current_dir(&temp_dir), code, &[message]);
        assert!(!temp_dir.path().join("n1").exists(), "the next start is still the first one");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: setsid")]
fn a_node_without_a_terminal_ignores_sighup() {
    let mut cluster = single_node_cluster();
    // `with_shell_prelude` runs the node from a shell. `setsid` detaches it from any terminal.
    assert!(cluster.start_with(1, |node| with_shell_prelude("exec setsid \"$0\" \"$@\"", &new_cluster_flag(node))));

    cluster.process(1).signal("HUP");
    for _ in 0..10 {
        succeeds_with_retries(&mut cluster.kv_command("put colour blue"));
    }

    cluster.process(1).signal("TERM");
    assert_eq!(cluster.process(1).exit_code(), Some(0));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: script")]
fn a_node_in_a_terminal_stops_on_sighup_unless_started_with_nohup() {
    for (sighup_option, stop_signal) in [("--default-signal=HUP", "HUP"), ("--ignore-signal=HUP", "TERM")] {
        let cluster = single_node_cluster();
        let temp_dir = tempfile::tempdir().unwrap();

        // `script` runs the node in a pseudo-terminal. The shell prints its process ID, which the node then takes over.
        let shell_command = format!(
            "echo $$; exec env {sighup_option} \"$PROGRAM\" node --id 1 --peers 1={} --data n1 --new-cluster 2>log",
            cluster.addresses[0]
        );
        let mut script = Command::new("script");
        script.args(["--quiet", "--return", "--command", &shell_command, "/dev/null"]).stdin(Stdio::piped());
        script.env("SHELL", "/bin/sh").env("PROGRAM", paxos("node").get_program()).current_dir(&temp_dir);

        let mut terminal = Guard::spawn(&mut script);
        let process_id = terminal.line().unwrap().trim().parse().unwrap();
        assert!(terminal.line().unwrap().contains("is ready"));

        if stop_signal == "TERM" {
            // The node ignores SIGHUP, as under `nohup`, so it keeps serving requests.
            paxos_testbed::signal(process_id, "HUP");
            for _ in 0..10 {
                succeeds_with_retries(&mut cluster.kv_command("put colour blue"));
            }
        }
        paxos_testbed::signal(process_id, stop_signal);
        assert_eq!(terminal.exit_code(), Some(0));
    }
}

/// The test replaces one of the node's files with a named pipe. Reading it blocks, just like reading from a disk that
/// hangs.
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals and a named pipe")]
fn a_second_signal_stops_a_node_whose_disk_hangs() {
    let mut cluster = single_node_cluster();
    fs::create_dir(cluster.data_dir(1)).unwrap();
    let pipe = cluster.data_dir(1).join("second-cluster");
    succeeds(Command::new("mkfifo").arg(&pipe));

    cluster.spawn(1, new_cluster_flag);
    // Opening a pipe for writing blocks until a reader has opened it too.
    let writer = thread::spawn(|| File::options().write(true).open(pipe).unwrap());
    eventually("the node reads the pipe", || writer.is_finished());

    for signal in ["TERM", "INT"] {
        cluster.process(1).signal(signal);
    }
    assert_eq!(cluster.process(1).exit_code(), Some(0));
    drop(writer); // the thread's result has kept the pipe open until now
}
