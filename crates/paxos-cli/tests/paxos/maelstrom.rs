//! Tests `paxos maelstrom`, which runs a node that speaks the JSON protocol of the Maelstrom test workbench.
//!
//! The first test checks the responses of a single-node cluster. The others cover the *driver* (`--drive`), which tests
//! a whole cluster and must notice when its nodes break a protocol rule.

use std::{
    fs,
    io::{self, Write as _},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use serde_json::{Value, json};

use crate::{
    local::transcript::run_transcript,
    support::{Guard, assert_exit, assert_no_leftovers, eventually, paxos, processes_mentioning, run},
};

/// Sends the requests in `maelstrom.txt` to a single-node cluster and compares the responses with those in the file.
#[test]
fn each_request_gets_the_expected_response() {
    let directory = tempfile::tempdir().unwrap();
    let (pipe_reader, mut stdin) = io::pipe().unwrap();
    let mut node = Guard::spawn(paxos("maelstrom --new-cluster --data").arg(directory.path()).stdin(pipe_reader));
    let mut send = |body: &Value| {
        writeln!(stdin, "{}", json!({ "src": "c1", "dest": "n0", "body": body })).expect("the node reads its messages");
    };
    let receive = |node: &Guard| -> Value {
        let message: Value = serde_json::from_str(&node.line().expect("the node answers")).expect("only lines of JSON");
        assert_eq!((&message["src"], &message["dest"]), (&"n0".into(), &"c1".into()));
        message["body"].clone()
    };

    // Each line is `REQUEST => RESPONSE`, or only a request if no response is expected.
    for line in include_str!("maelstrom.txt").lines().filter(|line| line.starts_with('{')) {
        let mut parts = line.split(" => ").map(|part| serde_json::from_str::<Value>(part).expect("JSON"));
        let request = parts.next().expect("a request");
        send(&request);
        if let Some(expected) = parts.next() {
            let mut response = receive(&node);
            assert_eq!(response["in_reply_to"], request["msg_id"], "{response}");
            let fields = response.as_object_mut().expect("an object");
            fields.retain(|name, _| !["in_reply_to", "text"].contains(&name.as_str()));
            assert_eq!(response, expected, "{request}");
        }
    }

    // The last request has no message ID, so it gets no response, but the node must still execute it. Keep reading,
    // with unused message IDs, until its write is visible.
    let mut reads = (14..100_000).map(|message_id| {
        send(&json!({ "type": "read", "msg_id": message_id, "key": 1 }));
        receive(&node)
    });
    assert!(reads.any(|response| response["value"] == 2), "the write was not executed");

    drop(stdin);
    assert_eq!(node.exit_code(), Some(0));
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_node_must_be_told_which_start_is_its_first() {
    run_transcript("maelstrom_first_start");
}

/// Runs the driver and returns its exit code, the JSON report of each run, and its stderr.
fn run_driver(arguments: &str) -> (i32, Vec<Value>, String) {
    let (code, stdout, stderr) = run(&mut paxos(&format!("maelstrom --drive --json {arguments}")));
    (code, stdout.lines().map(|line| serde_json::from_str(line).expect("one JSON object a line")).collect(), stderr)
}

#[test]
fn a_cluster_on_a_faulty_network_is_linearizable() {
    let (code, runs, stderr) = run_driver("--seed 1 --runs 2 --seconds 2");
    assert_eq!((code, runs.len()), (0, 2), "{runs:?}\n{stderr}");
    // Every run must pass, and a run only keeps its directory if it fails.
    for run in &runs {
        assert_eq!((&run["holds"], &run["kept"]), (&true.into(), &Value::Null));
    }

    for event in ["reads", "writes", "kills", "cuts", "lost", "repeated"] {
        let count = runs.iter().filter_map(|run| run[event].as_u64()).sum::<u64>();
        assert!(count > 0, "no {event}: {runs:?}");
    }
}

/// If the nodes break a protocol rule, the driver must detect it from the responses that clients receive. The nodes run
/// mutant S1, a deliberate bug that acknowledges a write before it is chosen.
#[test]
fn the_driver_detects_a_broken_rule() {
    let directory = tempfile::tempdir().unwrap();
    let history_path = directory.path().join("h.ndjson");
    let arguments = format!("--mutant S1 --seed 1 --runs 30 --seconds 3 --history {}", history_path.display());

    let (code, runs, stderr) = run_driver(&arguments);
    let last_run = runs.last().expect("a run");
    assert_eq!((code, &last_run["holds"]), (1, &false.into()), "{runs:?}\n{stderr}");

    let kept_directory = Path::new(last_run["kept"].as_str().expect("a directory"));
    for name in ["n0.log", "n1.log", "n2.log", "history.ndjson"] {
        assert!(
            kept_directory.join(name).metadata().is_ok_and(|file| file.len() > 0),
            "no {name} in {}",
            kept_directory.display()
        );
    }
    let histories_match = fs::read(kept_directory.join("history.ndjson")).expect("a history")
        == fs::read(&history_path).expect("a history");
    assert!(histories_match, "both files must contain the same history");

    // Mutant S1 can send a client the result of a different operation. The driver reports such invalid responses but
    // leaves them out of the history, so `paxos judge` may still accept the history.
    let verdict = last_run["verdict"].as_str().expect("a text");
    let is_history_linearizable = verdict.starts_with("linearizable") && verdict.contains("is not a valid response to");
    let expected_code = i32::from(!is_history_linearizable);
    assert_exit(paxos("judge").arg(&history_path), expected_code, &[]);
    fs::remove_dir_all(kept_directory).expect("it was kept");

    // A mutant of a different protocol is a usage error.
    assert_exit(&mut paxos("maelstrom --drive --mutant M3"), 2, &["M3 is a mutant of basic"]);
}

/// Pressing Ctrl-C in a terminal signals the whole process group. The driver must then stop its nodes and check the
/// history that it has recorded so far.
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn an_interrupted_driver_stops_its_nodes_and_checks_its_history() {
    let directory = tempfile::tempdir().unwrap();
    let run_directories =
        || fs::read_dir(directory.path()).unwrap().map(|entry| entry.unwrap().path()).collect::<Vec<_>>();
    let mut command = paxos("maelstrom --drive --seconds 600");
    command.env("TMPDIR", directory.path());
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(&mut command, 0);
    let driver = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the binary runs");

    let has_started =
        |run_directory: &PathBuf| run_directory.join("n2.log").exists() && run_directory.join("n2").exists();
    eventually("all nodes have started, and one has a data directory", || run_directories().iter().any(has_started));
    assert!(!Path::new("/proc/self").exists() || !processes_mentioning(directory.path()).is_empty(), "its nodes run");

    let kill_status = Command::new("kill").args(["-INT", "--", &format!("-{}", driver.id())]).status().unwrap();
    assert!(kill_status.success());

    let output = driver.wait_with_output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(3), "{stdout}\n{}", String::from_utf8_lossy(&output.stderr));
    assert!(stdout.contains("stopped early: linearizable") && !stdout.contains("exited unexpectedly"), "{stdout}");
    assert_no_leftovers(directory.path());
}
