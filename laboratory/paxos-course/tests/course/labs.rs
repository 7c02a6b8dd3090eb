//! An end-to-end test of `paxos lab`, from starting the first lab to grading a class. It builds the grader from the
//! embedded source files, which also checks that none are missing. Most steps are transcripts: files in
//! `tests/transcripts` that list commands and their expected output.

use std::{
    env,
    fs::{self, File},
    io::{Read as _, Write as _},
    net::TcpStream,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, SystemTime},
};

use paxos_testbed::Guard;
use serde_json::{Value, json};

use crate::{
    support::{assert_exit, paxos},
    transcript::{run_transcript, run_transcript_in},
};

#[test]
#[ignore = "long"]
fn a_student_passes_a_lab_and_a_teacher_grades_it() {
    let temp_dir = tempfile::tempdir().expect("a folder");
    let default_home = env::var_os("CARGO_HOME").map(PathBuf::from).or_else(|| Some(env::home_dir()?.join(".cargo")));
    let homes = [temp_dir.path().join(STUDENT_CARGO_HOME), default_home.expect("cargo has a home")];
    let [student_home, default_home] = homes.each_ref().map(|home| home.to_str().expect("a path in UTF-8"));
    let variables = [
        ("CARGO", env!("CARGO")),
        ("CARGO_PKG_NAME", "paxos-quick"),
        ("CARGO_HOME", student_home),
        ("USUAL_HOME", default_home),
    ];

    let run_transcript = |name| run_transcript_in(temp_dir.path(), name, &variables);

    run_transcript("lab_begin");
    run_transcript("lab_copy");
    check_page_uses_student_rule(temp_dir.path());
    run_transcript("lab_answers");
    #[cfg(has_sandbox)]
    crate::sandbox::check_confinement(temp_dir.path(), run_transcript);
    check_verdict_ignores_environment(temp_dir.path());
    run_transcript("lab_old_folder");
    run_transcript("lab_project");

    // Hold the folder's lock, as another running command would.
    let marker = File::options().write(true).open(temp_dir.path().join("paxos-labs/.paxos-labs"));
    let marker = marker.expect("the folder has a mark");
    marker.lock().expect("the folder can be locked");
    run_transcript("lab_locked");
    drop(marker);

    if env::var_os("PAXOS_FULL").is_some() {
        check_cluster_with_real_build(temp_dir.path());
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn empty_and_large_classes_are_handled_and_other_files_are_kept() {
    run_transcript("lab_class");
}

/// The student's own cargo home, which `lab_begin.txt` populates. All commands use it, because switching to another
/// would make cargo rebuild the grader.
const STUDENT_CARGO_HOME: &str = "cargo-home";

/// Returns a `paxos` command that runs in `dir` with the student's environment.
fn student_command(dir: &Path, arguments: &str) -> Command {
    let mut command = paxos(arguments);
    command.current_dir(dir).env("CARGO", env!("CARGO")).env("CARGO_HOME", dir.join(STUDENT_CARGO_HOME));
    command
}

/// A hostile cargo configuration for the lab folder's parent. It stays in place for the rest of the test.
const CARGO_CONFIG: &str = r#"[build]
build-dir = "elsewhere/build"
target-dir = "elsewhere/target"
rustflags = ["-Dwarnings"]
target = "wasm32-unknown-unknown"
"#;

/// Checks that the environment can't affect a verdict. The workspace moves to a folder whose name contains a combining
/// character, and the clock goes back. A configuration file and environment variables tell cargo to treat warnings as
/// errors, use other directories and build for another target.
fn check_verdict_ignores_environment(dir: &Path) {
    let package = dir.join("Universita\u{308}t/crates/paxos-quick");
    fs::create_dir_all(&package).expect("a folder");
    fs::write(package.join("Cargo.toml"), "").expect("a manifest");
    fs::create_dir(dir.join(".cargo")).expect("a folder");
    fs::write(dir.join(".cargo/config.toml"), CARGO_CONFIG).expect("the settings");

    let elsewhere = dir.join("elsewhere");
    let run_lab = |arguments, exit_code| {
        let mut command = student_command(dir, arguments);
        command.env("CARGO_PKG_NAME", "paxos-quick").env("CARGO_MANIFEST_DIR", &package);
        command.envs(["CARGO_BUILD_BUILD_DIR", "CARGO_TARGET_DIR"].map(|name| (name, &elsewhere)));
        assert_exit(command.env("RUSTFLAGS", "-D warnings"), exit_code, &[])
    };

    let lab_folder = dir.join("paxos-labs");
    let answer = lab_folder.join("src/promise.rs");
    fs::write(&answer, run_lab("lab solution promise", 0) + "\nfn unused() {}\n").expect("an answer");
    run_lab("lab check promise", 0);
    assert!(!elsewhere.exists(), "the answers of several students would meet in this folder");
    let alias = fs::read_to_string(lab_folder.join(".cargo/config.toml")).expect("the alias");
    assert!(alias.contains("Universita\u{308}t/Cargo.toml"), "{alias}");

    // Move the build's timestamps into the future. Cargo alone would then miss the next change to the answer.
    let mut build_files = Vec::new();
    collect_files(&lab_folder.join("target"), &mut build_files);
    let shift_timestamps = |offset| {
        for (file, time) in &build_files {
            // Ignore errors, because the grader removes the files built from the earlier answer.
            _ = File::open(file).and_then(|file| file.set_modified(*time + offset));
        }
    };

    shift_timestamps(Duration::from_secs(3600));
    fs::write(&answer, "to do\n").expect("an answer");
    run_lab("lab check promise", 1);
    shift_timestamps(Duration::ZERO);
}

/// Adds all files under `folder` to `files`, with their modification times.
fn collect_files(folder: &Path, files: &mut Vec<(PathBuf, SystemTime)>) {
    for entry in fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            collect_files(&path, files);
        } else {
            let time = path.metadata().and_then(|metadata| metadata.modified()).expect("a time");
            files.push((path, time));
        }
    }
}

/// Checks that `lab cluster` works with the real cargo. Most of the node's dependencies are already compiled, because
/// the lab 13 node was built in the same folder.
fn check_cluster_with_real_build(dir: &Path) {
    for answer in fs::read_dir(dir.join("paxos-labs/src")).expect("the answers") {
        fs::remove_file(answer.expect("an answer").path()).expect("a file");
    }

    let run_lab = |arguments, exit_code| assert_exit(&mut student_command(dir, arguments), exit_code, &[]);
    run_lab("lab cluster --solutions --deadline 120s", 0);
    run_lab("lab next once", 0);
    assert!(run_lab("lab cluster --solutions --deadline 120s", 1).contains("was executed more than once"));
}

/// Checks that the page opens with a run in which the starter code itself, rather than a mutant, violates agreement.
fn check_page_uses_student_rule(dir: &Path) {
    let server = Guard::spawn(&mut student_command(dir, "lab play --json"));
    let line = server.line_within(Duration::from_secs(1800)).expect("the address");
    let server_info: Value = serde_json::from_str(&line).expect("JSON");
    let address = server_info["url"].as_str().expect("an address").trim_start_matches("http://").trim_end_matches('/');

    let post = |request: Value| -> Value {
        let body = request.to_string();
        let mut response = String::new();
        let mut stream = TcpStream::connect(address).expect("the page is served");
        let header = format!(
            "POST /ask HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n",
            body.len()
        );
        stream
            .write_all((header + &body).as_bytes())
            .and_then(|()| stream.read_to_string(&mut response))
            .expect("an answer");

        let (_, response_body) = response.split_once("\r\n\r\n").expect("a body");
        serde_json::from_str(response_body).expect("JSON")
    };

    let initial_state = post(json!("start"));
    let final_state = post(json!({ "show": { "script": initial_state["script"], "at": null, "held": [] } }));
    let invariants = final_state["view"]["invariants"].as_array().expect("a list");
    let agreement = invariants.iter().find(|invariant| invariant["name"] == "Agreement");
    assert!(agreement.is_some_and(|invariant| invariant["broken_by"].is_number()), "{final_state}");
    assert!(initial_state["script"].as_str().is_some_and(|script| !script.contains("mutant")), "{initial_state}");

    // The student can check the next answer while the page is open.
    assert_exit(&mut student_command(dir, "lab check"), 1, &[]);
}
