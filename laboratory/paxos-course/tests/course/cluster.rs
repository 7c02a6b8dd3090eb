//! Tests `paxos lab cluster` with real processes.
//!
//! To save time, these tests don't build the node (`labs.rs` covers that). A fake `cargo` script lets the real cargo
//! resolve the package, but reports this test executable as the built node. The `RULES` environment variable selects
//! the node's rules.

#[allow(unreachable_pub, reason = "students write `pub`")]
#[path = "../../../paxos-project/labs/13-project/solution.rs"]
mod project;

use std::{env, fs, path::Path, process::Command, thread};

use paxos_lab_log::{Rules, Wrong};

use crate::{
    support::{Guard, eventually, paxos, processes_mentioning, succeeds},
    transcript::run_transcript_in,
};

/// Runs the commands in `tests/transcripts/cluster.txt` and checks their output.
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn the_solutions_pass_and_incorrect_rules_fail() {
    let temp_dir = tempfile::tempdir().expect("a folder");
    let fake_cargo = install_fake_cargo(temp_dir.path());

    run_transcript_in(temp_dir.path(), "cluster", &[("CARGO", &fake_cargo)]);

    assert_eq!(processes_mentioning(temp_dir.path()), [""; 0]);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn no_node_outlives_the_command() {
    let temp_dir = tempfile::tempdir().expect("a folder");
    let mut command = paxos("lab cluster --solutions --deadline 600s");
    command.current_dir(&temp_dir).env("CARGO", install_fake_cargo(temp_dir.path())).env("RULES", "endless");

    // The command handles SIGINT and exits with code 4. After SIGKILL, it has no exit code.
    for (signal, expected_code) in [("INT", Some(4)), ("KILL", None)] {
        let mut cluster = Guard::spawn(&mut command);
        let node_count = || processes_mentioning(&temp_dir.path().join("node")).len();
        while !cluster.line().expect("the nodes start").starts_with("n3 starts") {}
        eventually("three nodes run", || node_count() == 3);

        cluster.signal(signal);
        assert_eq!(cluster.exit_code(), expected_code);
        eventually("the nodes end", || node_count() == 0);
    }
}

/// The node's entry point. The script written by [`install_fake_cargo`] runs it by name.
#[test]
#[ignore = "the other tests start it as a node"]
fn node() {
    let rules = env::var("RULES").expect("only the other tests can start this one");
    if rules == "project" {
        paxos_lab_node::run_project(paxos_project::Design::of::<project::Replica>());
    }

    paxos_lab_node::run(move || match rules.as_str() {
        "" => Rules::correct(),
        "panics" => Rules::correct().takeover(|_, _| panic!("no plan")),
        "endless" => Rules::correct().deliver(
            |_, _, _| Vec::new(),
            |_| loop {
                thread::park();
            },
        ),
        name => (Wrong::named(name).expect("a wrong version").rules)(),
    })
}

/// Writes the `cargo` and `node` scripts to `dir` and returns the path of `cargo`.
fn install_fake_cargo(dir: &Path) -> String {
    let test_executable = env::current_exe().expect("this program");
    let node_path = dir.join("node");
    let cargo_script =
        format!("test $1 = rustc || exec {:?} \"$@\"\necho '{{\"executable\": {node_path:?}}}'", env!("CARGO"));
    // Passing `$0` puts the script's path in the process's arguments, which is how the tests find it.
    let node_script =
        format!("export RULES=$RULES\nexec {test_executable:?} --ignored --nocapture --exact cluster::node \"$0\"");

    for (name, script) in [("cargo", cargo_script), ("node", node_script)] {
        // Let `install` create the executable. If this process wrote it, another test's child could inherit the open
        // file, and Linux would refuse to execute it.
        fs::write(dir.join("script"), format!("#!/bin/sh\n{script}\n")).expect("a script");
        succeeds(Command::new("install").args(["script", name]).current_dir(dir));
    }
    dir.join("cargo").display().to_string()
}
