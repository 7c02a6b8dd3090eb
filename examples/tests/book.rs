//! The parts of runs that the book shows must agree with the real output.
//!
//! `cargo xtask tidy` compares the excerpts of the book, such as whole scripts, with their files. But some
//! chapters contain only a part of a run, which was copied by hand, because the whole run would be too long. This test
//! checks these parts. If a block contains a line such as `    output   n1 s0 is red`, then all its lines must be in
//! the output of an example or in a script, in the same order. A line `…` stands for any number of lines. At the end of
//! a line, `…` stands for the rest of this line.

use std::{
    fs,
    path::{Path, PathBuf},
};

const SCRIPTS: [&str; 10] = [
    "docs/scripts",
    "crates/paxos-basic/tests/scripts",
    "crates/paxos-fast/tests/scripts",
    "crates/paxos-instances/tests/scripts/basic",
    "crates/paxos-instances/tests/scripts/fast",
    "crates/paxos-multi/tests/scripts",
    "crates/paxos-raft/tests/scripts",
    "crates/paxos-cas/tests/scripts",
    "crates/paxos-epaxos/tests/scripts",
    "laboratory/paxos-mutants/scripts",
];

/// The words with which the lines of a run begin.
const WORDS: [&str; 8] = ["elect ", "propose ", "decide ", "learn ", "lost ", "disk ", "output ", "state "];

#[test]
fn the_book_shows_the_real_output_of_runs() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let scripts = SCRIPTS.iter().flat_map(|folder| files(&root.join(folder), "script"));
    let runs = scripts.chain(files(&root.join("examples/tests/output"), "txt"));
    let runs: Vec<String> = runs.map(|run| fs::read_to_string(run).expect("a run")).collect();

    let (mut seen, mut missing) = (0, Vec::new());
    for chapter in files(&root.join("docs/src"), "md") {
        let text = fs::read_to_string(&chapter).expect("a chapter");
        for block in blocks(&text).filter(|block| is_of_a_run(block)) {
            seen += 1;
            if !runs.iter().any(|run| contains(run, block)) {
                missing.push(format!("{}:\n{block}", chapter.display()));
            }
        }
    }
    assert!(missing.is_empty(), "no example and no script prints this:\n{}", missing.join("\n"));
    assert!(8 <= seen, "the book shows too few runs: {seen}");
}

#[test]
fn a_missing_line_must_be_marked() {
    let run = "    lost     a\n    output   b\n    output   c 17\n    output   d\n";
    assert!(contains(run, "    lost     a\n    output   b\n"));
    assert!(contains(run, "    lost     a\n    …\n    output   d\n    …\n"));
    assert!(contains(run, "    output   c …\n    output   d\n"));
    assert!(!contains(run, "    lost     a\n    output   d\n"), "a line is missing");
    assert!(!contains(run, "    output   b\n    …\n    lost     a\n"), "the order is wrong");
    assert!(!contains(run, "    output   c\n"), "a part of a line");
}

/// The text blocks of a chapter, without their fences. Excerpts are left out.
fn blocks(chapter: &str) -> impl Iterator<Item = &str> {
    let written = chapter.split("<!-- end of excerpt -->").filter_map(|part| part.split("<!-- excerpt: ").next());
    written
        .flat_map(|part| part.split("```text\n").skip(1))
        .filter_map(|rest| rest.split_once("```"))
        .map(|(block, _)| block)
}

fn is_of_a_run(block: &str) -> bool {
    let line =
        |line: &str| line.strip_prefix("    ").is_some_and(|line| WORDS.iter().any(|word| line.starts_with(word)));
    block.lines().any(line)
}

/// Whether `run` contains all passages of `block`, in this order.
fn contains(run: &str, block: &str) -> bool {
    let run: Vec<&str> = run.lines().collect();
    let block: Vec<&str> = block.lines().collect();
    let mut from = 0;
    block.split(|line| line.trim() == "…").filter(|passage| !passage.is_empty()).all(|passage| {
        let found = run[from..].windows(passage.len()).position(|lines| lines.iter().zip(passage).all(is_line));
        from += found.map_or(0, |at| at + passage.len());
        found.is_some()
    })
}

fn is_line((printed, shown): (&&str, &&str)) -> bool {
    shown.strip_suffix('…').map_or(printed == shown, |beginning| printed.starts_with(beginning))
}

fn files(folder: &Path, kind: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path());
    let mut files: Vec<PathBuf> = entries.filter(|path| path.extension().is_some_and(|end| end == kind)).collect();
    files.sort();
    files
}
