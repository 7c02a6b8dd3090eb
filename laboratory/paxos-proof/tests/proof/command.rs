//! The program: its output, which the book shows, and its exit codes. `UPDATE_GOLDEN=1` writes the output again.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use paxos_needs::needs;

#[needs("z3")]
#[test]
fn basic_paxos_is_proved() {
    check_output("basic", 0, "basic.txt");
}

#[needs("z3")]
#[test]
fn the_small_log_is_proved() {
    check_output("small", 0, "small.txt");
}

#[needs("z3")]
#[test]
fn the_acceptor_and_the_proposer_of_a_log_are_proved() {
    check_output("roles", 0, "roles.txt");
}

#[needs("z3")]
#[test]
fn the_learner_of_a_log_is_proved() {
    check_output("learner", 0, "learner.txt");
}

#[needs("z3")]
#[test]
fn the_counterexamples_of_the_book_are_current() {
    check_output("basic --without ProposalsAreSafe", 1, "without.txt");
    check_output("basic --wrong M3c", 1, "M3c.txt");
}

#[test]
fn wrong_arguments_say_what_is_expected() {
    for (arguments, advice) in [
        ("multi", "expected one of basic, small, roles, learner"),
        ("basic --wrong L7", "expected one of A1, A2"),
        ("basic --without", "must be followed by a name"),
        ("basic --wrongly A2", "invalid option"),
        ("small --without DeliveredInOrder", "not among the invariants that can be left out"),
        ("basic --without Agreement", "expected one of ProposalsAreSafe"),
    ] {
        let (code, text) = run(&mut program(arguments));
        assert!(code == 2 && text.contains(advice), "{arguments}: {text}");
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: Windows also searches other folders than the PATH")]
fn without_z3_nothing_is_proved() {
    let (code, text) = run(program("basic").env("PATH", env!("CARGO_MANIFEST_DIR")));
    assert!(code == 2 && text.contains("cannot start z3") && text.contains("apt install z3"), "{text}");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell script stands in for z3")]
fn only_a_sound_answer_of_z3_counts() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stand-in");
    for (first, later, code, words) in [
        ("sat", "unknown", 1, "z3 found no proof within its limits, and no counterexample"),
        ("sat", "", 1, "z3 found no proof"),
        ("sat", "(error \"out of memory\") unsat", 2, "out of memory"),
        ("sat", "exit", 2, "exited without replying"),
        ("unsat", "unsat", 2, "no model of the axioms"),
    ] {
        let ended = run(program("basic").env("PATH", &folder).env("FIRST", first).env("LATER", later));
        assert!(ended.0 == code && ended.1.contains(words), "{first}, then {later}: {ended:?}");
        assert!(!ended.1.contains("apt install z3"), "z3 is already installed: {ended:?}");
    }
}

fn check_output(arguments: &str, code: i32, file: &str) {
    let ended = run(&mut program(arguments));
    assert_eq!(ended.0, code, "{}", ended.1);
    let text = format!("$ cargo xtask prove {arguments}\n{}", ended.1);
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/output").join(file);
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&path, &text).unwrap();
    }
    let advice = "run this test with UPDATE_GOLDEN=1, and then `cargo xtask excerpts`";
    assert!(fs::read_to_string(path).unwrap().lines().eq(text.lines()), "{file} is out of date: {advice}\n{text}");
}

fn program(arguments: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_paxos-proof"));
    command.args(arguments.split(' '));
    command
}

/// The exit code, and all output.
fn run(command: &mut Command) -> (i32, String) {
    let output = command.output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}
