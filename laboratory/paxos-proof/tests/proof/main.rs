//! Tests that the proofs succeed, and that they fail in the cases where they should.

mod command;
mod disguises;
mod disguises_of_logs;
mod everyday;
mod importers;

use std::env;

use paxos_needs::needs;
use paxos_proof::{Edit, Report, Task, WRONG_RULES, prove};

#[needs("z3")]
#[test]
fn each_wrong_rule_fails_at_its_invariant() {
    let short = ["A2", "M1", "M6b", "same-round", "wrong-quorum", "lowest-vote", "L7", "deliver-twice"];
    assert!(short.iter().all(|name| WRONG_RULES.iter().any(|rule| rule.name == *name)));
    let is_full = env::var_os("PAXOS_FULL").is_some();
    let mut misses = Vec::new();
    for rule in WRONG_RULES.iter().filter(|rule| is_full || short.contains(&rule.name)) {
        let first = Some(rule.breaks);
        match prove(&Task { protocol: rule.protocol.into(), edits: vec![rule.edit], first, ..Task::default() }) {
            // That z3 gives up would show nothing about the rule.
            Report::NotProved { name, text } if name == rule.breaks && !text.contains("no counterexample") => {
                println!("{}: {text}", rule.name);
            }
            other => misses.push(format!("{} must fail at {}:\n{}", rule.name, rule.breaks, other.text())),
        }
    }
    assert!(misses.is_empty(), "{}", misses.join("\n"));
}

/// This is why the proof grades no lab. The second promise reports a vote of its own ballot, and the proposer ignores
/// it.
#[needs("z3")]
#[test]
fn a_safe_edit_can_break_an_invariant() {
    let report = basic_with(ACCEPTOR, "is_some_and(|vote| vote.ballot == ballot)", "is_some_and(|_| false)");
    assert!(matches!(&report, Report::NotProved { name, .. } if name == "PromisesTellTheTruth"), "{}", report.text());
}

#[needs("z3")]
#[test]
fn an_assertion_that_can_fail_is_not_proved() {
    let report = basic_with(PROPOSER, "assert!(ballot.node == self.id", "assert!(ballot.node != self.id");
    assert!(matches!(&report, Report::NotProved { name, .. } if name == "NoPanic"), "{}", report.text());
}

/// An invariant that is false everywhere would make each step trivial.
#[needs("z3")]
#[test]
fn the_invariants_must_hold_at_the_beginning() {
    let report = basic_with("laboratory/paxos-proof/invariants/basic.rs", "!opened(Ballot::FAST) &&", "false &&");
    assert!(report.code() == 1 && report.text().contains("all nodes are new"), "{}", report.text());
}

fn basic_with(file: &'static str, old: &'static str, new: &'static str) -> Report {
    with("basic", &[(file, old, new)])
}

fn with(protocol: &str, edits: &[(&'static str, &'static str, &'static str)]) -> Report {
    let edits = edits.iter().map(|&(file, old, new)| Edit { file, old, new }).collect();
    prove(&Task { protocol: protocol.into(), edits, ..Task::default() })
}

const ACCEPTOR: &str = "crates/paxos-acceptor/src/single.rs";
const PROPOSER: &str = "crates/paxos-proposer/src/single.rs";
