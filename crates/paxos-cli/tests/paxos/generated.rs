//! Checks that the tests written by `paxos trace --format test` compile and pass. Each submodule is one such test,
//! generated from a script (a run written down as text). The scripts cover different protocols and mutants, which are
//! versions with a deliberate bug.
//!
//! Regenerate them with `UPDATE_GOLDEN=1 cargo test -p paxos-cli --test paxos`.

mod basic;
mod kv;
mod multi;
mod mutant_of_basic;
mod mutant_of_kv;
mod mutant_of_multi;
mod raft;

use std::{env, fs};

use crate::support::{paxos, run};

/// The names of the generated tests and their scripts. Only the `mutant_of_basic` script violates an invariant, which
/// makes `paxos trace` exit with code 1.
const TEST_NAMES: [&str; 7] = ["basic", "multi", "raft", "kv", "mutant_of_basic", "mutant_of_kv", "mutant_of_multi"];

#[test]
fn the_generated_tests_are_up_to_date() {
    for name in TEST_NAMES {
        let (code, generated, stderr) =
            run(&mut paxos(&format!("trace tests/paxos/generated/{name}.script --format test")));
        assert_eq!(code, i32::from(name == "mutant_of_basic"), "{name}: {stderr}");

        let test_path = format!("tests/paxos/generated/{name}.rs");
        if env::var_os("UPDATE_GOLDEN").is_some() {
            fs::write(&test_path, &generated).expect("a file");
        }
        assert!(
            fs::read_to_string(&test_path).is_ok_and(|committed| committed == generated),
            "{name}.rs: UPDATE_GOLDEN=1 writes it again"
        );
    }
}
