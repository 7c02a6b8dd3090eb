//! Puts the sources of the judge into the program, so that `paxos lab` can copy them to a student. This file has the
//! only list of the crates that the judge needs.

use std::{
    env,
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
};

/// The crates of the judge.
const FOLDERS: &[&str] = &[
    "crates/paxos-process",
    "crates/paxos-quorums",
    "crates/paxos-messages",
    "crates/paxos-members",
    "crates/paxos-text",
    "crates/paxos-codec",
    "crates/paxos-wal",
    "crates/paxos-host",
    "crates/paxos-run",
    "crates/paxos-sim",
    "crates/paxos-judge",
    "laboratory/paxos-check",
    "laboratory/paxos-trace",
    "laboratory/paxos-mistakes",
    "laboratory/paxos-labs",
    "laboratory/paxos-board",
    // Only for the labs 7 to 12.
    "crates/paxos-small",
    "laboratory/paxos-lab-log",
    // Only for lab 13.
    "laboratory/paxos-project",
    // Only for `paxos lab cluster`.
    "crates/paxos-tag",
    "crates/paxos-node",
    "laboratory/paxos-lab-node",
];

fn main() {
    // Cargo runs this in the folder of the package. With a whole path, a copy of the workspace would use the files of
    // the original.
    let root = PathBuf::from("../..");
    println!("cargo::rerun-if-changed=build.rs");
    let mut files = Vec::new();
    for folder in FOLDERS {
        files.push(root.join(folder).join("Cargo.toml"));
        add(&root.join(folder).join("src"), &mut files);
    }
    // These crates include files of other folders.
    let labs = ["paxos-labs/labs", "paxos-lab-log/labs", "paxos-project/labs"];
    for folder in labs.into_iter().chain(["paxos-lab-node/examples", "paxos-mutants/scripts"]) {
        add(&root.join("laboratory").join(folder), &mut files);
    }
    // With the same versions of all other crates, a new release cannot break the judge.
    files.push(root.join("Cargo.lock"));
    files.sort();

    let mut list = String::from("[\n");
    for file in &files {
        let name = file.strip_prefix(&root).expect("a file of the workspace").to_string_lossy().replace('\\', "/");
        println!("cargo::rerun-if-changed={}", file.display());
        let text = fs::read_to_string(file).expect("a source file of the grader");
        _ = writeln!(list, "    ({name:?}, {text:?}),");
    }
    _ = writeln!(list, "    (\"Cargo.toml\", {:?}),\n]", manifest(&root));
    let out = PathBuf::from(env::var("OUT_DIR").expect("cargo sets it")).join("judge.rs");
    fs::write(out, list).expect("the list can be written");
}

/// Adds all files below `folder`, except tests.
fn add(folder: &Path, files: &mut Vec<PathBuf>) {
    println!("cargo::rerun-if-changed={}", folder.display());
    for entry in fs::read_dir(folder).expect("a folder of sources") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            add(&path, files);
        } else if !path.ends_with("tests.rs") {
            files.push(path);
        }
    }
}

/// The manifest of the judge's workspace: the shared settings of this workspace, without features that the judge does
/// not need. These would make its first build several times as long.
fn manifest(root: &Path) -> String {
    let path = root.join("Cargo.toml");
    println!("cargo::rerun-if-changed={}", path.display());
    let whole = fs::read_to_string(path).expect("the manifest of the workspace");
    let mut text = "[workspace]\nresolver = \"3\"\nmembers = [\"crates/*\", \"laboratory/*\"]\n".to_owned();
    let mut is_shared = false;
    for line in whole.lines() {
        if line.starts_with('[') {
            is_shared = line.starts_with("[workspace.");
        }
        let small = ["paxos-sim = { path", "paxos-trace = { path"].iter().any(|begin| line.starts_with(begin));
        let line = if small { line.replace(" }", ", default-features = false }") } else { line.to_owned() };
        if is_shared && !line.starts_with('#') {
            _ = writeln!(text, "{line}");
        }
    }
    text
}
