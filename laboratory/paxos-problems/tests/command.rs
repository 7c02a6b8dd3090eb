//! Tests `paxos problems` from the command line, the way a teacher uses it.

use std::{fs, process::Command};

use serde_json::Value;

#[test]
fn the_command_writes_two_sheets_and_never_overwrites_files() {
    let temp_dir = tempfile::tempdir().unwrap();
    // Returns the exit code and the combined standard output and standard error.
    let run_paxos = |arguments: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_paxos-problems"));
        let output = command.args(arguments.split(' ')).current_dir(&temp_dir).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    let read_file = |file: &str| fs::read_to_string(temp_dir.path().join(file)).unwrap();

    // The problem sheet must not reveal the seed or any answers, which are in bold.
    let (code, json) = run_paxos("problems --seed 4711 --json");
    assert_eq!(code, 0, "{json}");
    let files: Value = serde_json::from_str(&json).unwrap();
    let [problems, answers] = ["problems", "answers"].map(|sheet| read_file(files[sheet].as_str().unwrap()));
    assert!(answers.contains("4711") && !problems.contains("4711") && !problems.contains("**"), "{problems}");

    for script in files["scripts"].as_array().unwrap() {
        let (code, output) = run_paxos(&format!("run {}", script.as_str().unwrap()));
        assert!(code == 0 && output.contains("held: every invariant"), "{output}");
    }

    // A second run into the same directory must fail and leave the sheets unchanged.
    let (first_code, _) = run_paxos("problems --seed 4711 --out again");
    assert_eq!(first_code, 0);
    let (code, error) = run_paxos("problems --seed 1 --out again");
    assert!(code == 2 && error.contains("again is not empty"), "{error}");
    assert_eq!([read_file("again/problems.md"), read_file("again/answers.md")], [problems, answers]);
}
