//! Tests that the full `paxos` binary includes the `lab` command, which sets up the programming exercises. The tests
//! that build the exercises' grader are in `paxos-course`.

use crate::local::transcript::run_transcript;

/// Runs the commands in `tests/transcripts/lab_folders.txt` and checks their results.
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn lab_answers_are_kept_outside_cargo_workspaces() {
    run_transcript("lab_folders");
}
