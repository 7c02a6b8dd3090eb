//! Every example must run to completion and print exactly what its file in `output` contains. The examples check their
//! own claims with assertions. To regenerate the files, run `UPDATE_GOLDEN=1 cargo test -p examples` and review the
//! diff.

use std::{
    collections::BTreeSet,
    env::{self, consts::EXE_SUFFIX, current_exe},
    fs,
    path::Path,
    process::Command,
    thread,
};

#[test]
fn every_example_prints_its_results() {
    let examples = include_str!("../Cargo.toml").split("[[example]]").skip(1);
    thread::scope(|scope| {
        for name in examples.map(|example| example.split('"').nth(1).expect("a name")) {
            scope.spawn(move || {
                let (output, file) = (run(&mut example(name)), format!("tests/output/{name}.txt"));
                if env::var_os("UPDATE_GOLDEN").is_some() {
                    fs::write(&file, &output).expect("the file can be written");
                }
                assert!(fs::read_to_string(&file).is_ok_and(|known| known == output), "{file} differs from:\n{output}");
            });
        }
    });
}

#[test]
fn rust_log_controls_the_log_of_basic_over_tcp() {
    let run_with = |filter: &str| {
        let output = example("basic_over_tcp").env("RUST_LOG", filter).output().expect("the program can be started");
        (output.status.success(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    for (filter, has_info, has_debug) in [
        ("", true, false),
        ("debug", true, true),
        ("off,basic_over_tcp=debug", true, true),
        ("warn", false, false),
        ("off", false, false),
    ] {
        let (succeeded, log) = run_with(filter);
        assert!(succeeded && !log.contains('\x1b'), "RUST_LOG={filter}:\n{log}");
        let parts = ["node{id=n", "received Prepare b", "phase=elect"];
        let has_message = log.lines().any(|line| parts.iter().all(|part| line.contains(part)));
        assert_eq!((has_message, log.contains(" DEBUG ")), (has_info, has_debug), "RUST_LOG={filter}:\n{log}");
        assert!(!log.contains(" WARN "), "an ordinary run has nothing to warn about:\n{log}");
        assert!(filter != "off" || !log.contains("node{"), "{log}");
    }
    for filter in ["degub", "basic_over_tcp=loud"] {
        let (succeeded, log) = run_with(filter);
        assert!(!succeeded && log.contains(&format!("error: invalid RUST_LOG {filter:?}")), "{log}");
    }
}

#[test]
fn the_readme_lists_every_example() {
    for entry in fs::read_dir(".").expect("the folder of the examples") {
        let path = entry.expect("an entry").path();
        let name = path.file_name().expect("a name").to_string_lossy();
        let is_folder = path.is_dir() && !name.starts_with('.') && !["src", "tests", "target"].contains(&&*name);
        if is_folder || name.ends_with(".rs") {
            assert!(include_str!("../README.md").contains(&format!("]({name})")), "README.md has no link to {name}");
        }
    }
}

/// A program that imports one role must depend only on that role, its messages and the trait that connects a role to
/// its driver.
#[test]
fn a_program_with_one_role_depends_on_three_crates() {
    let output = cargo(&["run", "--quiet", "--package", "import_one_role"]);
    assert!(output.contains("prepare 2 1        → promise 2 1 blue of 1 2"), "{output}");
    let tree = cargo(&["tree", "--package", "import_one_role", "--prefix", "none", "--target", "all"]);
    let names: BTreeSet<_> = tree.lines().filter_map(|line| line.split_whitespace().next()).collect();
    assert_eq!(names, BTreeSet::from(["import_one_role", "paxos-acceptor", "paxos-messages", "paxos-process"]));
}

/// Returns the command that runs the example `name`.
///
/// Usually `cargo test` has just built the example, so this runs the existing binary. `cargo run` would rebuild half of
/// the workspace, because the examples alone need fewer features. It is therefore used only if a source file has
/// changed since the last build, which can happen when only these tests were built.
fn example(name: &str) -> Command {
    let tests = current_exe().expect("this test is a file");
    let built = tests.parent().expect("target/…/deps").with_file_name("examples").join(format!("{name}{EXE_SUFFIX}"));
    let mut command = Command::new(&built);
    if !is_new(&built) {
        command = Command::new(env!("CARGO"));
        command.args(["run", "--quiet", "--package", "examples", "--example", name]);
    }
    command.env_remove("RUST_LOG");
    command
}

/// Runs cargo and returns its output. Cargo holds no lock while it runs tests, so a test can invoke it again.
fn cargo(arguments: &[&str]) -> String {
    run(Command::new(env!("CARGO")).args(arguments))
}

fn run(command: &mut Command) -> String {
    let output = command.output().expect("the program can be started");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{command:?} failed:\n{text}{}", String::from_utf8_lossy(&output.stderr));
    text.into_owned()
}

/// Whether the binary is at least as new as all its source files, which cargo lists in a file next to it.
fn is_new(built: &Path) -> bool {
    let changed = |file: &Path| fs::metadata(file).and_then(|file| file.modified()).ok();
    let sources = fs::read_to_string(built.with_extension("d")).unwrap_or_default();
    let (Some(when), Some((_, sources))) = (changed(built), sources.split_once(": ")) else { return false };
    sources.split_whitespace().all(|source| changed(source.as_ref()).is_some_and(|changed| changed <= when))
}
