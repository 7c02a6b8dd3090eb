//! Tests the output and exit codes of the `paxos-proof` program, which proves the protocols safe with the z3 solver.
//!
//! The expected output is in `tests/output`, and the book quotes some of it. Set `UPDATE_GOLDEN=1` to regenerate these
//! files.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use paxos_needs::needs;

#[needs("z3")]
#[test]
fn basic_paxos_is_proved() {
    assert_golden_output("basic", EXIT_PROVED, "basic.txt");
}

#[needs("z3")]
#[test]
fn paxos_small_is_proved() {
    assert_golden_output("small", EXIT_PROVED, "small.txt");
}

#[needs("z3")]
#[test]
fn multi_paxos_acceptor_and_proposer_are_proved() {
    assert_golden_output("roles", EXIT_PROVED, "roles.txt");
}

#[needs("z3")]
#[test]
#[ignore = "long"]
fn multi_paxos_learner_is_proved() {
    assert_golden_output("learner", EXIT_PROVED, "learner.txt");
}

#[needs("z3")]
#[test]
fn counterexamples_in_the_book_are_up_to_date() {
    assert_golden_output("basic --without ProposalsAreSafe", EXIT_NOT_PROVED, "without.txt");
    assert_golden_output("basic --wrong M3c", EXIT_NOT_PROVED, "M3c.txt");
}

#[test]
fn invalid_arguments_get_a_helpful_error() {
    for (arguments, expected_error) in [
        ("multi", "expected one of basic, small, roles, learner"),
        ("basic --wrong L7", "expected one of A1, A2"),
        ("basic --without", "must be followed by a name"),
        ("basic --wrongly A2", "invalid option"),
        ("small --without DeliveredInOrder", "not among the invariants that can be left out"),
        ("basic --without Agreement", "expected one of ProposalsAreSafe"),
    ] {
        let (exit_code, output) = run(&mut prover_command(arguments));
        assert!(exit_code == EXIT_ERROR && output.contains(expected_error), "{arguments}: {output}");
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: Windows also searches other folders than the PATH")]
fn missing_z3_is_an_error() {
    let (exit_code, output) = run(prover_command("basic").env("PATH", env!("CARGO_MANIFEST_DIR")));
    assert!(
        exit_code == EXIT_ERROR && output.contains("cannot start z3") && output.contains("apt install z3"),
        "{output}"
    );
}

/// Replaces z3 with a script that gives fixed replies. `FIRST` is its reply to the initial check that the axioms are
/// consistent, and `LATER` is its reply to every other query.
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell script stands in for z3")]
fn inconclusive_z3_replies_never_count_as_a_proof() {
    let fake_z3_directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stand-in");
    for (first_reply, later_reply, expected_code, expected_text) in [
        ("sat", "unknown", EXIT_NOT_PROVED, "z3 found no proof within its limits, and no counterexample"),
        ("sat", "", EXIT_NOT_PROVED, "z3 found no proof"),
        ("sat", "(error \"out of memory\") unsat", EXIT_ERROR, "out of memory"),
        ("sat", "exit", EXIT_ERROR, "exited without replying"),
        ("unsat", "unsat", EXIT_ERROR, "no model of the axioms"),
    ] {
        let result = run(prover_command("basic")
            .env("PATH", &fake_z3_directory)
            .env("FIRST", first_reply)
            .env("LATER", later_reply));

        let (exit_code, output) = &result;
        assert!(
            *exit_code == expected_code && output.contains(expected_text),
            "{first_reply}, then {later_reply}: {result:?}"
        );
        assert!(!output.contains("apt install z3"), "z3 is already installed: {result:?}");
    }
}

/// Runs the prover and asserts that its output matches a file in `tests/output`.
fn assert_golden_output(arguments: &str, expected_code: i32, golden_file: &str) {
    let (exit_code, output) = run(&mut prover_command(arguments));
    assert_eq!(exit_code, expected_code, "{output}");

    let transcript = format!("$ cargo xtask prove {arguments}\n{output}");
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/output").join(golden_file);
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&path, &transcript).unwrap();
    }

    let advice = "run this test with UPDATE_GOLDEN=1, and then `cargo xtask excerpts`";
    assert!(
        fs::read_to_string(path).unwrap().lines().eq(transcript.lines()),
        "{golden_file} is out of date: {advice}\n{transcript}"
    );
}

fn prover_command(arguments: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_paxos-proof"));
    command.args(arguments.split(' '));
    command
}

/// Runs a command and returns its exit code and output (stdout followed by stderr).
fn run(command: &mut Command) -> (i32, String) {
    let output = command.output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text)
}

const EXIT_PROVED: i32 = 0;
const EXIT_NOT_PROVED: i32 = 1;
const EXIT_ERROR: i32 = 2;
