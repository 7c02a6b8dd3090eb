//! Tests of `paxos maelstrom`: the answers of a cluster of one node, and the option `--drive`, which tests a cluster
//! and must detect a broken rule.

use std::{
    fs,
    io::{self, Write as _},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use serde_json::{Value, json};

use crate::support::{Guard, ends_with, eventually, nothing_is_left, paxos, processes_of, run};

/// Sends the requests of `maelstrom.txt` to a node of its own cluster, and compares its answers.
#[test]
fn each_request_has_the_answer_of_the_workload() {
    let directory = tempfile::tempdir().unwrap();
    let (reader, mut stdin) = io::pipe().unwrap();
    let mut node = Guard::spawn(paxos("maelstrom --dir").arg(directory.path()).stdin(reader));
    let mut say = |body: &Value| {
        writeln!(stdin, "{}", json!({ "src": "c1", "dest": "n0", "body": body })).expect("the node reads its messages");
    };
    let hear = |node: &Guard| -> Value {
        let line: Value = serde_json::from_str(&node.line().expect("the node answers")).expect("only lines of JSON");
        assert_eq!((&line["src"], &line["dest"]), (&"n0".into(), &"c1".into()));
        line["body"].clone()
    };
    for line in include_str!("maelstrom.txt").lines().filter(|line| line.starts_with('{')) {
        let mut parts = line.split(" => ").map(|part| serde_json::from_str::<Value>(part).expect("JSON"));
        let request = parts.next().expect("a request");
        say(&request);
        if let Some(expected) = parts.next() {
            let mut answer = hear(&node);
            assert_eq!(answer["in_reply_to"], request["msg_id"], "{answer}");
            let fields = answer.as_object_mut().expect("an object");
            fields.retain(|name, _| !["in_reply_to", "text"].contains(&name.as_str()));
            assert_eq!(answer, expected, "{request}");
        }
    }
    // The last request has no message ID, so it gets no answer, but it must be executed.
    let mut reads = (14..100_000).map(|message| {
        say(&json!({ "type": "read", "msg_id": message, "key": 1 }));
        hear(&node)
    });
    assert!(reads.any(|answer| answer["value"] == 2), "the write was not executed");
    drop(stdin);
    assert_eq!(node.exit_code(), Some(0));
}

/// Runs the driver. Returns its exit code, its lines on stdout, and its text on stderr.
fn drive(arguments: &str) -> (i32, Vec<Value>, String) {
    let (code, out, err) = run(&mut paxos(&format!("maelstrom --drive --json {arguments}")));
    (code, out.lines().map(|line| serde_json::from_str(line).expect("one JSON object a line")).collect(), err)
}

#[test]
fn a_cluster_on_a_bad_network_is_linearizable() {
    let (code, runs, err) = drive("--seed 1 --runs 2 --seconds 2");
    assert_eq!((code, runs.len()), (0, 2), "{runs:?}\n{err}");
    for run in &runs {
        assert_eq!((&run["holds"], &run["kept"]), (&true.into(), &Value::Null));
    }
    for happened in ["reads", "writes", "kills", "cuts", "lost", "repeated"] {
        let times = runs.iter().filter_map(|run| run[happened].as_u64()).sum::<u64>();
        assert!(0 < times, "no {happened}: {runs:?}");
    }
}

/// If the nodes break one rule, the driver must detect it from the answers to clients.
#[test]
fn the_driver_detects_a_broken_rule() {
    let place = tempfile::tempdir().unwrap();
    let history = place.path().join("h.ndjson");
    let arguments = format!("--mutant S1 --seed 1 --runs 30 --seconds 3 --history {}", history.display());
    let (code, runs, err) = drive(&arguments);
    let run = runs.last().expect("a run");
    assert_eq!((code, &run["holds"]), (1, &false.into()), "{runs:?}\n{err}");
    let kept = Path::new(run["kept"].as_str().expect("a directory"));
    for name in ["n0.log", "n1.log", "n2.log", "history.ndjson"] {
        assert!(kept.join(name).metadata().is_ok_and(|file| 0 < file.len()), "no {name} in {}", kept.display());
    }
    let same = fs::read(kept.join("history.ndjson")).expect("a history") == fs::read(&history).expect("a history");
    assert!(same, "both files must contain the same history");
    // The driver also reports invalid answers: S1 can send a client the result of another operation. A history does not
    // contain such an answer, so `paxos judge` may accept the history.
    let verdict = run["verdict"].as_str().expect("a text");
    let fits = verdict.starts_with("linearizable") && verdict.contains("is not a valid response to");
    ends_with(paxos("judge").arg(&history), i32::from(!fits), &[]);
    fs::remove_dir_all(kept).expect("it was kept");
    ends_with(&mut paxos("maelstrom --drive --mutant M3"), 2, &["M3 is a mutant of basic"]);
}

/// Ctrl-C in a terminal reaches the whole process group. The driver must then end its nodes, and check the history that
/// it has recorded so far.
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn an_interrupted_driver_ends_its_nodes_and_checks_its_history() {
    let place = tempfile::tempdir().unwrap();
    let places = || fs::read_dir(place.path()).unwrap().map(|entry| entry.unwrap().path()).collect::<Vec<_>>();
    let mut command = paxos("maelstrom --drive --seconds 600");
    command.env("TMPDIR", place.path());
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(&mut command, 0);
    let driver = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the binary runs");
    let has_started = |place: &PathBuf| place.join("n2.log").exists() && place.join("n2").exists();
    eventually("all nodes have started, and one has a data directory", || places().iter().any(has_started));
    assert!(!Path::new("/proc/self").exists() || !processes_of(place.path()).is_empty(), "its nodes run");
    let sent = Command::new("kill").args(["-INT", "--", &format!("-{}", driver.id())]).status().unwrap();
    assert!(sent.success());
    let output = driver.wait_with_output().unwrap();
    let out = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(3), "{out}\n{}", String::from_utf8_lossy(&output.stderr));
    assert!(out.contains("stopped early: linearizable") && !out.contains("exited unexpectedly"), "{out}");
    nothing_is_left(place.path());
}
