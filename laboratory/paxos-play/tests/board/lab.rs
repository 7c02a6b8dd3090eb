//! Tests that `paxos run` and the page accept scripts with `protocol lab`, which run the replicated log from the labs.

use std::process::Command;

use paxos_play::board;

use crate::workspace_path;

/// The script's `mutant` line selects an incorrect rule, and `--correct` overrides it.
#[test]
fn a_script_replays_with_both_the_incorrect_and_the_correct_rule() {
    let script = workspace_path("laboratory/paxos-lab-log/labs/12-members/wrong/bold.script");
    let cases = [("--no-diagram", 1, "violates OnlyChosenIsLearned"), ("--correct", 0, "n1 refuses x")];

    for (flag, exit_code, expected_text) in cases {
        let mut command = Command::new(env!("CARGO_BIN_EXE_paxos-play"));
        let output = command.args(["run", flag]).arg(&script).output().expect("the program starts");
        assert_eq!(output.status.code(), Some(exit_code), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stdout).contains(expected_text), "{output:?}");
    }
}

#[test]
fn the_error_for_an_unknown_mutant_lists_the_known_ones() {
    for mutant in ["M2", "pick-s1", "pick-s1-xy", "pick-s99999999999-x"] {
        let error = board(&format!("protocol lab\nnodes 3\nmutant {mutant}")).err().expect(mutant);
        assert!(error.contains("takeover-hole"), "{error}");
    }
}
