//! Tests of `paxos demo`: it must show and check its run, and it must leave no process and no file, however it ends.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
};

use crate::local::transcript::follow;
use crate::support::{Guard, eventually, nothing_is_left, paxos, processes_of};

/// A demonstration whose temporary directories are in `place`. Unix reads `TMPDIR`, and Windows reads `TMP`.
fn demo(place: &Path, arguments: &str) -> Command {
    let mut command = paxos(&format!("demo {arguments}"));
    command.env("TMPDIR", place).env("TMP", place).env_remove("NO_COLOR");
    command
}

/// Starts a demonstration, and waits until it prints these words.
fn until(place: &Path, arguments: &str, words: &str) -> Guard {
    let demo = Guard::spawn(&mut demo(place, arguments));
    while !demo.line().expect("the program continues").contains(words) {}
    demo
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn each_demonstration_shows_its_steps_and_passes_its_checks() {
    follow("demo");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn values_and_commands_come_from_files_and_stdin() {
    follow("demo_input");
}

#[test]
fn a_killed_leader_waits_until_its_port_is_free() {
    let place = tempfile::tempdir().unwrap();
    let demo = Guard::spawn(&mut demo(place.path(), "--kills 20"));
    let mut addresses = std::collections::BTreeMap::new();
    // The test listens at the port of a killed node, so that the node cannot start. If the node has already started
    // again, the test tries this with the next killed node.
    let (victim, thief) = loop {
        let line = demo.line().expect("the program continues");
        if let Some((node, rest)) = line.trim_start().split_once(" at ") {
            addresses.insert(node.to_owned(), rest.split(',').next().unwrap().to_owned());
        }
        if let Some((before, _)) = line.split_once(" is dead") {
            let victim = before.split_whitespace().last().unwrap().to_owned();
            if let Ok(thief) = std::net::TcpListener::bind(&addresses[&victim]) {
                break (victim, thief);
            }
        }
    };
    let directory = fs::read_dir(place.path()).unwrap().next().unwrap().unwrap().path();
    let log = || fs::read_to_string(directory.join(format!("{victim}.log"))).unwrap();
    eventually("it finds its port taken", || log().contains("cannot listen on"));
    drop(thief);
    while !demo.line().expect("the program continues").contains(&format!("{victim} is back")) {}
    drop(demo);
    eventually("the nodes end", || processes_of(place.path()).is_empty());
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn an_interrupted_demonstration_leaves_nothing() {
    for (arguments, words) in [("--kills 20", "is dead"), (SLOW, "Prepare")] {
        let place = tempfile::tempdir().unwrap();
        let mut demo = until(place.path(), arguments, words);
        assert!(!cfg!(target_os = "linux") || !processes_of(place.path()).is_empty());
        demo.signal("INT");
        assert_eq!(demo.exit_code(), Some(130));
        nothing_is_left(place.path());
    }
    for arguments in ["", "basic"] {
        let place = tempfile::tempdir().unwrap();
        let mut demo = Guard::spawn(&mut demo(place.path(), arguments));
        eventually("it has a directory", || fs::read_dir(place.path()).unwrap().next().is_some());
        demo.signal("INT");
        assert_eq!(demo.exit_code(), Some(130), "{arguments:?}, interrupted at its start");
        nothing_is_left(place.path());
    }
}

#[test]
fn a_demonstration_without_a_reader_leaves_nothing() {
    let place = tempfile::tempdir().unwrap();
    let mut demo = demo(place.path(), "basic --delay 20ms");
    let mut child = demo.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    drop(child.stdout.take());
    assert_eq!(child.wait().unwrap().code(), Some(4));
    nothing_is_left(place.path());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn a_killed_demonstration_leaves_no_process() {
    let place = tempfile::tempdir().unwrap();
    drop(until(place.path(), SLOW, "Prepare")); // SIGKILL: it cannot end its nodes, but their stdin is closed
    eventually("the nodes end", || processes_of(place.path()).is_empty());
}

/// A long message delay, so that the test can end the program in the middle of the run.
const SLOW: &str = "basic --delay 1s";

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: `script` of util-linux")]
fn a_dumb_terminal_gets_no_colours() {
    follow("colours");
}
