//! End-to-end tests of the prover. They check that the proofs succeed on the real code, and fail where they should.
//!
//! Most tests edit the prover's in-memory copy of the source and then check the report. A *wrong rule* is a predefined
//! edit that injects a bug.

mod command;
mod custom_nodes;
mod misleading_code;
mod misleading_multi_paxos_code;
mod refactorings;

use std::env;

use paxos_needs::needs;
use paxos_proof::{Edit, Report, Task, WRONG_RULES, prove};

#[needs("z3")]
#[test]
fn each_wrong_rule_breaks_its_invariant() {
    // Only these rules are tried unless `PAXOS_FULL` is set.
    let default_rules = ["A2", "M1", "M6b", "same-round", "wrong-quorum", "lowest-vote", "L7", "deliver-twice"];
    assert!(default_rules.iter().all(|name| WRONG_RULES.iter().any(|rule| rule.name == *name)));
    let tries_all_rules = env::var_os("PAXOS_FULL").is_some();

    let mut failures = Vec::new();
    for rule in WRONG_RULES.iter().filter(|rule| tries_all_rules || default_rules.contains(&rule.name)) {
        let try_first = Some(rule.broken_invariant);
        let task = Task { protocol: rule.protocol.into(), edits: vec![rule.edit], try_first, ..Task::default() };

        match prove(&task) {
            // Require a counterexample, because z3 giving up would show nothing about the rule.
            Report::NotProved { name, text }
                if name == rule.broken_invariant && !text.contains("no counterexample") =>
            {
                println!("{}: {text}", rule.name);
            }
            report => {
                failures.push(format!("{} must fail at {}:\n{}", rule.name, rule.broken_invariant, report.text()));
            }
        }
    }

    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// With this edit, an acceptor that has voted in a ballot promises it again and reports that vote. This is safe,
/// because the proposer ignores the second promise. Such false alarms are why the proof isn't used to grade the labs.
#[needs("z3")]
#[test]
fn a_safe_edit_can_break_an_invariant() {
    let report = prove_basic_with_edit(ACCEPTOR, "is_some_and(|vote| vote.ballot == ballot)", "is_some_and(|_| false)");
    assert!(matches!(&report, Report::NotProved { name, .. } if name == "PromisesTellTheTruth"), "{}", report.text());
}

#[needs("z3")]
#[test]
fn an_assertion_that_can_fail_is_not_proved() {
    let report = prove_basic_with_edit(PROPOSER, "assert!(ballot.node == self.id", "assert!(ballot.node != self.id");
    assert!(matches!(&report, Report::NotProved { name, .. } if name == "NoPanic"), "{}", report.text());
}

/// An invariant that is always false would be trivially preserved by every step, so the initial state must catch it.
#[needs("z3")]
#[test]
fn invariants_must_hold_in_the_initial_state() {
    let report =
        prove_basic_with_edit("laboratory/paxos-proof/invariants/basic.rs", "!opened(Ballot::FAST) &&", "false &&");
    assert!(report.exit_code() == EXIT_NOT_PROVED && report.text().contains("all nodes are new"), "{}", report.text());
}

/// Runs the proof of Basic Paxos after replacing `old` with `new` in `file`.
fn prove_basic_with_edit(file: &'static str, old: &'static str, new: &'static str) -> Report {
    prove_with_edits("basic", &[(file, old, new)])
}

/// Runs a proof after applying edits of the form `(file, old, new)`.
fn prove_with_edits(protocol: &str, edits: &[(&'static str, &'static str, &'static str)]) -> Report {
    let edits = edits.iter().map(|&(file, old, new)| Edit { file, old, new }).collect();
    prove(&Task { protocol: protocol.into(), edits, ..Task::default() })
}

// The exit codes of a report.
const EXIT_PROVED: u8 = 0;
const EXIT_NOT_PROVED: u8 = 1;
const EXIT_REJECTED: u8 = 2;

const ACCEPTOR: &str = "crates/paxos-acceptor/src/single.rs";
const PROPOSER: &str = "crates/paxos-proposer/src/single.rs";
