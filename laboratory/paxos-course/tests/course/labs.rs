//! `paxos lab` from the first starter to a grade. The judge is built here from the sources that the program contains,
//! so this also tests that they are complete.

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
    support::{ends_with, paxos},
    transcript::follow_in,
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_student_passes_a_lab_and_a_teacher_grades_it() {
    let place = tempfile::tempdir().expect("a folder");
    let usual = env::var_os("CARGO_HOME").map(PathBuf::from).or_else(|| Some(env::home_dir()?.join(".cargo")));
    let homes = [place.path().join(CARGO_HOME), usual.expect("cargo has a home")];
    let [own, usual] = homes.each_ref().map(|home| home.to_str().expect("a path in UTF-8"));
    let as_cargo_paxos =
        [("CARGO", env!("CARGO")), ("CARGO_PKG_NAME", "paxos-quick"), ("CARGO_HOME", own), ("USUAL_HOME", usual)];
    let follow = |name| follow_in(place.path(), name, &as_cargo_paxos);
    follow("lab_begin");
    follow("lab_copy");
    the_page_shows_the_own_rule(place.path());
    follow("lab_answers");
    a_verdict_depends_only_on_the_answer(place.path());
    follow("lab_old_folder");
    follow("lab_project");
    let used = File::options().write(true).open(place.path().join("paxos-labs/.paxos-labs"));
    let used = used.expect("the folder has a mark");
    used.lock().expect("the folder can be locked");
    follow("lab_locked");
    drop(used);
    if env::var_os("PAXOS_FULL").is_some() {
        cargo_builds_the_node_with_the_answers(place.path());
    }
}

/// The student's own home of cargo, which `lab_begin.txt` fills. With another home, cargo would build the judge again.
const CARGO_HOME: &str = "cargo-home";

/// A command of the student in the folder `here`.
fn student(here: &Path, task: &str) -> Command {
    let mut command = paxos(task);
    command.current_dir(here).env("CARGO", env!("CARGO")).env("CARGO_HOME", here.join(CARGO_HOME));
    command
}

/// Settings of cargo above the labs. They stay for the later labs.
const SETTINGS: &str = r#"[build]
build-dir = "elsewhere/build"
target-dir = "elsewhere/target"
rustflags = ["-Dwarnings"]
target = "wasm32-unknown-unknown"
"#;

/// The workspace has moved to a folder with a mark in its name, and the clock has gone back. A file and variables tell
/// cargo that warnings are errors, and to build in other folders and for another system.
fn a_verdict_depends_only_on_the_answer(here: &Path) {
    let package = here.join("Universita\u{308}t/crates/paxos-quick");
    fs::create_dir_all(&package).expect("a folder");
    fs::write(package.join("Cargo.toml"), "").expect("a manifest");
    fs::create_dir(here.join(".cargo")).expect("a folder");
    fs::write(here.join(".cargo/config.toml"), SETTINGS).expect("the settings");
    let elsewhere = here.join("elsewhere");
    let lab = |task, code| {
        let mut command = student(here, task);
        command.env("CARGO_PKG_NAME", "paxos-quick").env("CARGO_MANIFEST_DIR", &package);
        command.envs(["CARGO_BUILD_BUILD_DIR", "CARGO_TARGET_DIR"].map(|name| (name, &elsewhere)));
        ends_with(command.env("RUSTFLAGS", "-D warnings"), code, &[])
    };
    let labs = here.join("paxos-labs");
    let answer = labs.join("src/promise.rs");
    fs::write(&answer, lab("lab solution promise", 0) + "\nfn unused() {}\n").expect("an answer");
    lab("lab check promise", 0);
    assert!(!elsewhere.exists(), "the answers of several students would meet in this folder");
    let alias = fs::read_to_string(labs.join(".cargo/config.toml")).expect("the alias");
    assert!(alias.contains("Universita\u{308}t/Cargo.toml"), "{alias}");

    let mut built = Vec::new();
    add_files(&labs.join("target"), &mut built);
    let shift = |by| {
        for (file, time) in &built {
            // The judge removes the files of the earlier answer.
            _ = File::open(file).and_then(|file| file.set_modified(*time + by));
        }
    };
    shift(Duration::from_secs(3600));
    fs::write(&answer, "to do\n").expect("an answer");
    lab("lab check promise", 1);
    shift(Duration::ZERO);
}

/// Adds all files below a folder, with their times.
fn add_files(folder: &Path, files: &mut Vec<(PathBuf, SystemTime)>) {
    for entry in fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            add_files(&path, files);
        } else {
            let time = path.metadata().and_then(|file| file.modified()).expect("a time");
            files.push((path, time));
        }
    }
}

/// The node of lab 13 was built in this folder, so most crates of this node are compiled already.
fn cargo_builds_the_node_with_the_answers(here: &Path) {
    for answer in fs::read_dir(here.join("paxos-labs/src")).expect("the answers") {
        fs::remove_file(answer.expect("an answer").path()).expect("a file");
    }
    let lab = |task, code| ends_with(&mut student(here, task), code, &[]);
    lab("lab cluster --solutions --patience 120", 0);
    lab("lab next once", 0);
    assert!(lab("lab cluster --solutions --patience 120", 1).contains("was executed more than once"));
}

/// The rule of the starter breaks the run that the page shows first.
fn the_page_shows_the_own_rule(here: &Path) {
    let program = Guard::spawn(&mut student(here, "lab play --json"));
    let line = program.line_within(Duration::from_secs(1800)).expect("the address");
    let url: Value = serde_json::from_str(&line).expect("JSON");
    let address = url["url"].as_str().expect("an address").trim_start_matches("http://").trim_end_matches('/');
    let ask = |question: Value| -> Value {
        let (question, mut answer) = (question.to_string(), String::new());
        let mut page = TcpStream::connect(address).expect("the page is served");
        let head = format!(
            "POST /ask HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n",
            question.len()
        );
        page.write_all((head + &question).as_bytes())
            .and_then(|()| page.read_to_string(&mut answer))
            .expect("an answer");
        serde_json::from_str(answer.split_once("\r\n\r\n").expect("a body").1).expect("JSON")
    };
    let first = ask(json!("start"));
    let last = ask(json!({ "show": { "script": first["script"], "at": null, "held": [] } }));
    let broken =
        last["view"]["invariants"].as_array().expect("a list").iter().find(|light| light["name"] == "Agreement");
    assert!(broken.is_some_and(|light| light["broken_by"].is_number()), "{last}");
    assert!(first["script"].as_str().is_some_and(|script| !script.contains("mutant")), "{first}");
    // The student can check the next answer while the page is open.
    ends_with(&mut student(here, "lab check"), 1, &[]);
}
