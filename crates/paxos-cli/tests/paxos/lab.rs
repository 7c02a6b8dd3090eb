//! Tests that the full `paxos` binary includes the `lab` command. The tests that build the grader are in
//! `paxos-course`.

use crate::local::transcript::follow;

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn lab_answers_are_kept_outside_cargo_workspaces() {
    follow("lab_folders");
}
