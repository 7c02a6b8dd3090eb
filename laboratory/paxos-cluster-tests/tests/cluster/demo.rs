//! Tests of `paxos demo`. It must show and check its run, and leave no processes or files behind, no matter how it
//! exits. `run_transcript` runs the commands in a file of `tests/transcripts` and checks their output.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
};

use crate::local::transcript::run_transcript;
use crate::support::{EXIT_FAILURE, Guard, assert_no_leftovers, eventually, paxos, processes_mentioning};

/// Builds a `paxos demo` command that keeps its temporary files in `temp_dir`. Unix reads `TMPDIR`, and Windows reads
/// `TMP`.
fn demo_command(temp_dir: &Path, arguments: &str) -> Command {
    let mut command = paxos(&format!("demo {arguments}"));
    command.env("TMPDIR", temp_dir).env("TMP", temp_dir).env_remove("NO_COLOR");
    command
}

/// Starts a demo and waits until it prints `expected_text`.
fn start_and_wait_for(temp_dir: &Path, arguments: &str, expected_text: &str) -> Guard {
    let demo = Guard::spawn(&mut demo_command(temp_dir, arguments));
    while !demo.line().expect("the program continues").contains(expected_text) {}
    demo
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn each_demo_shows_its_steps_and_passes_its_checks() {
    run_transcript("demo");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn values_and_commands_come_from_files_and_stdin() {
    run_transcript("demo_input");
}

#[test]
fn a_killed_leader_waits_until_its_port_is_free() {
    let temp_dir = tempfile::tempdir().unwrap();
    let demo = Guard::spawn(&mut demo_command(temp_dir.path(), "--kills 20"));

    let mut addresses = std::collections::BTreeMap::new();

    // Bind the port of a killed node, so that it can't restart. If it has already restarted, try again with the next
    // node that is killed.
    let (victim, port_blocker) = loop {
        let line = demo.line().expect("the program continues");
        if let Some((node, rest)) = line.trim_start().split_once(" at ") {
            addresses.insert(node.to_owned(), rest.split(',').next().unwrap().to_owned());
        }
        if let Some((prefix, _)) = line.split_once(" is dead") {
            let victim = prefix.split_whitespace().last().unwrap().to_owned();
            if let Ok(port_blocker) = std::net::TcpListener::bind(&addresses[&victim]) {
                break (victim, port_blocker);
            }
        }
    };

    let directory = fs::read_dir(temp_dir.path()).unwrap().next().unwrap().unwrap().path();
    let log = || fs::read_to_string(directory.join(format!("{victim}.log"))).unwrap();
    eventually("it finds its port taken", || log().contains("cannot listen on"));

    drop(port_blocker);
    while !demo.line().expect("the program continues").contains(&format!("{victim} is back")) {}

    drop(demo);
    eventually("the nodes end", || processes_mentioning(temp_dir.path()).is_empty());
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn an_interrupted_demo_leaves_nothing_behind() {
    // Interrupt the demo in the middle of its run. 130 is the conventional exit code after SIGINT.
    for (arguments, expected_text) in [("--kills 20", "is dead"), (SLOW_DEMO_ARGUMENTS, "Prepare")] {
        let temp_dir = tempfile::tempdir().unwrap();
        let mut demo = start_and_wait_for(temp_dir.path(), arguments, expected_text);
        assert!(!cfg!(target_os = "linux") || !processes_mentioning(temp_dir.path()).is_empty());

        demo.signal("INT");
        assert_eq!(demo.exit_code(), Some(130));
        assert_no_leftovers(temp_dir.path());
    }

    // Interrupt it while it is starting.
    for arguments in ["", "basic"] {
        let temp_dir = tempfile::tempdir().unwrap();
        let mut demo = Guard::spawn(&mut demo_command(temp_dir.path(), arguments));
        eventually("it has a directory", || fs::read_dir(temp_dir.path()).unwrap().next().is_some());

        demo.signal("INT");
        assert_eq!(demo.exit_code(), Some(130), "{arguments:?}, interrupted at its start");
        assert_no_leftovers(temp_dir.path());
    }
}

#[test]
fn a_demo_whose_stdout_is_closed_leaves_nothing_behind() {
    let temp_dir = tempfile::tempdir().unwrap();
    let mut command = demo_command(temp_dir.path(), "basic --delay 20ms");
    let mut demo = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();

    drop(demo.stdout.take());
    assert_eq!(demo.wait().unwrap().code(), Some(EXIT_FAILURE));
    assert_no_leftovers(temp_dir.path());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn a_killed_demo_leaves_no_processes_behind() {
    let temp_dir = tempfile::tempdir().unwrap();
    // Dropping the guard sends SIGKILL. The demo can't stop its nodes, but their stdin is closed.
    drop(start_and_wait_for(temp_dir.path(), SLOW_DEMO_ARGUMENTS, "Prepare"));
    eventually("the nodes end", || processes_mentioning(temp_dir.path()).is_empty());
}

/// Arguments for a demo with a long message delay, so that a test can stop it in the middle of its run.
const SLOW_DEMO_ARGUMENTS: &str = "basic --delay 1s";

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: `script` of util-linux")]
fn a_dumb_terminal_gets_no_colours() {
    run_transcript("colours");
}
