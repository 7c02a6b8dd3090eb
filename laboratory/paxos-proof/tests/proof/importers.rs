//! Edits of the roles of a log that are safe in one node, but not in each node that does its duties.

use paxos_needs::needs;
use paxos_proof::{Edit, Report, Task, prove};

use crate::with;

#[needs("z3")]
#[test]
fn a_node_can_call_accept_itself() {
    let old = "filter(|promised| ballot < *promised) {\n            refuse(from, ballot, promised, Phase::Decide";
    fails_at(
        "roles",
        "PagesTellTheTruth",
        &[
            (ACCEPTOR, old, "filter(|_| false) { refuse(from, ballot, promised, Phase::Decide"),
            (ACCEPTOR, "_ = self.accept(from,", "_ = self.promised <= Some(ballot) && self.accept(from,"),
            (JOINED, "voted &= self.accept(", "voted &= !self.refuses(ballot) && self.accept("),
        ],
    );
}

#[needs("z3")]
#[test]
#[ignore = "long"]
fn a_node_can_make_its_roles_in_each_way() {
    // After `replay`, the proposer would forget its ballots.
    fails_at("roles", "MemoryIsOnDisk", &[(VOTERS, ".union(learners);", ".union(learners); self.opened = None;")]);
    let with_vote = "fn default() -> Self { let mut votes = SharedSlots::new();
        votes.insert(Slot(0), Vote { ballot: Ballot::FAST, value: Entry::Noop }); Self { votes, ..Self::new() }";
    fails_at("roles", "AVoteIsAPromise", &[(ACCEPTOR, "fn default() -> Self {\n        Self::new()", with_vote)]);
    // Without `with_peers`, the learner would skip slot 0.
    fails_at(
        "learner",
        "DeliveredInOrder",
        &[
            (LOG, "end: Slot(0),", "end: Slot(1),"),
            (PEERS, ".union(peers));", ".union(peers)); self.log.end = self.log.first;"),
        ],
    );
}

#[needs("z3")]
#[test]
#[ignore = "long"]
fn the_output_names_each_public_function_that_the_node_never_calls() {
    let old = "/// Restores the fact that this acceptor voted in `ballot`.";
    let new = "pub fn blank(&self) -> Self { Self::new() }";
    let report = with("roles", &[(ACCEPTOR, old, new), (ACCEPTOR, "fn has_voted(", "pub fn has_voted(")]);
    assert!(report.text().contains("calls to Acceptor::blank, Acceptor::has_voted,"), "{}", report.text());
}

#[needs("z3")]
#[test]
fn a_counterexample_names_the_method_that_the_node_calls() {
    let edit = (ACCEPTOR, "self.from = self.from.max(slot);", "self.from = slot; self.promised = None;");
    let text = fails_at("roles", "MemoryIsOnDisk", &[edit]);
    assert!(text.contains(" calls `Acceptor::forget_below` with s") && !text.contains("starts"), "{text}");
}

/// The node may send what `Learner::chosen` returns for a slot, but only as the value of that slot.
#[needs("z3")]
#[test]
fn the_proof_checks_a_learn_that_the_node_sends_itself() {
    let edit = (LEARNER_NODE, "self.learner.chosen(slot)", "self.learner.chosen(slot.next())");
    let text = fails_at("learner", "OnlyConfirmedIsLearned", &[edit]);
    assert!(text.contains(" acts on its own:") && text.contains(" sends Learn "), "{text}");
}

/// Returns the counterexample.
fn fails_at(protocol: &str, invariant: &'static str, edits: &[(&'static str, &'static str, &'static str)]) -> String {
    let edits = edits.iter().map(|&(file, old, new)| Edit { file, old, new }).collect();
    let report = prove(&Task { protocol: protocol.into(), edits, first: Some(invariant), ..Task::default() });
    let is_refuted =
        matches!(&report, Report::NotProved { name, text } if name == invariant && !text.contains("no counterexample"));
    assert!(is_refuted, "{}", report.text());
    report.text().to_owned()
}

const ACCEPTOR: &str = "crates/paxos-acceptor/src/multi.rs";
const JOINED: &str = "crates/paxos-acceptor/src/multi/joined.rs";
const VOTERS: &str = "crates/paxos-proposer/src/multi/voters.rs";
const LOG: &str = "crates/paxos-learner/src/multi/log.rs";
const LEARNER_NODE: &str = "laboratory/paxos-proof/claims/learner_node.rs";
const PEERS: &str = "crates/paxos-learner/src/multi/peers.rs";
