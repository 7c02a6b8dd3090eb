//! The output of `paxos trace --format test`, compiled and run. Each module is such a test, made from the script of
//! another protocol or mutant. `UPDATE_GOLDEN=1 cargo test -p paxos-cli --test paxos` writes the files again.

mod basic;
mod kv;
mod multi;
mod mutant_of_basic;
mod mutant_of_kv;
mod mutant_of_multi;
mod raft;

use std::{env, fs};

use crate::support::{paxos, run};

/// Each kind of process has one test, from a script with a few events. Only the script of `mutant_of_basic` violates an
/// invariant.
const TESTS: [&str; 7] = ["basic", "multi", "raft", "kv", "mutant_of_basic", "mutant_of_kv", "mutant_of_multi"];

#[test]
fn the_generated_tests_are_up_to_date() {
    for name in TESTS {
        let (code, made, stderr) = run(&mut paxos(&format!("trace tests/paxos/generated/{name}.script --format test")));
        assert_eq!(code, i32::from(name == "mutant_of_basic"), "{name}: {stderr}");
        let file = format!("tests/paxos/generated/{name}.rs");
        if env::var_os("UPDATE_GOLDEN").is_some() {
            fs::write(&file, &made).expect("a file");
        }
        assert!(
            fs::read_to_string(&file).is_ok_and(|known| known == made),
            "{name}.rs: UPDATE_GOLDEN=1 writes it again"
        );
    }
}
