//! `paxos lab cluster` with real processes.
//!
//! These tests save the time to build the node, which `labs.rs` does. Cargo only resolves its package, and a script
//! then names this test program as the built node. The variable `RULES` selects its rules.

#[allow(unreachable_pub, reason = "students write `pub`")]
#[path = "../../../paxos-project/labs/13-project/solution.rs"]
mod project;

use std::{env, fs, path::Path, process::Command, thread};

use paxos_lab_log::{Rules, Wrong};

use crate::{
    support::{Guard, eventually, paxos, processes_of, succeeds},
    transcript::follow_in,
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn the_solutions_pass_and_wrong_rules_fail() {
    let place = tempfile::tempdir().expect("a folder");
    follow_in(place.path(), "cluster", &[("CARGO", &quick_cargo(place.path()))]);
    assert_eq!(processes_of(place.path()), [""; 0]);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn no_node_outlives_the_command() {
    let place = tempfile::tempdir().expect("a folder");
    let mut command = paxos("lab cluster --solutions --patience 600");
    command.current_dir(&place).env("CARGO", quick_cargo(place.path())).env("RULES", "endless");
    for (signal, code) in [("INT", Some(4)), ("KILL", None)] {
        let mut cluster = Guard::spawn(&mut command);
        let nodes = || processes_of(&place.path().join("node")).len();
        while !cluster.line().expect("the nodes start").starts_with("n3 starts") {}
        eventually("three nodes run", || nodes() == 3);
        cluster.signal(signal);
        assert_eq!(cluster.exit_code(), code);
        eventually("the nodes end", || nodes() == 0);
    }
}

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

/// Writes the scripts `cargo` and `node`, and returns the first one.
fn quick_cargo(place: &Path) -> String {
    let (this, node) = (env::current_exe().expect("this program"), place.join("node"));
    let cargo = format!("test $1 = rustc || exec {:?} \"$@\"\necho '{{\"executable\": {node:?}}}'", env!("CARGO"));
    // With `$0` in its arguments, a test can find the process.
    let node = format!("export RULES=$RULES\nexec {this:?} --ignored --nocapture --exact cluster::node \"$0\"");
    for (name, script) in [("cargo", cargo), ("node", node)] {
        // A child of another test could inherit the open file, and Linux would not execute it. So a program copies it.
        fs::write(place.join("script"), format!("#!/bin/sh\n{script}\n")).expect("a script");
        succeeds(Command::new("install").args(["script", name]).current_dir(place));
    }
    place.join("cargo").display().to_string()
}
