//! Checks that the page describes a Raft run in Raft's words. Raft has terms, and neither ballots nor promises.

use std::collections::BTreeSet;

use paxos_board::Answer;
use serde_json::Value;

use crate::{MUTANT_SCRIPTS_FOLDER, Random, clock::ClockedRun, offered_commands, scripts_in, show_final_position};

/// The invariants have the same names in every protocol, and scripts depend on those names.
const INVARIANT_NAMES: [&str; 2] = ["PromisesOnlyGrow", "OneValuePerBallot"];

#[test]
fn a_raft_run_mentions_neither_ballots_nor_promises() {
    let mut sentences = BTreeSet::new();

    let folders = [MUTANT_SCRIPTS_FOLDER, "crates/paxos-raft/tests/scripts"];
    for script in folders.into_iter().flat_map(scripts_in).filter(|script| script.contains("\nprotocol raft\n")) {
        collect_sentences(&show_final_position(&script), &mut sentences);
    }

    // This node restarts before it has a term.
    collect_sentences(&show_final_position("protocol raft\nnodes 3\ncrash n1\nrestart n1\n"), &mut sentences);

    // Random moves cause refusals and leave nodes without a quorum, and the clock comments on them.
    for protocol in ["raft", "kv-raft"] {
        for seed in 0..10 {
            let mut run = ClockedRun::with_leader(protocol, 3);
            let mut random = Random::new(seed);
            for _ in 0..30 {
                run.apply(&random.pick(offered_commands(&run.view)));
                run.wait(20);
                collect_strings(&serde_json::to_value(&run.view).expect("JSON"), &mut sentences);
            }
            collect_sentences(&show_final_position(&run.script), &mut sentences);
        }
    }

    for phrase in ["refuses because", "can't get replies from", "can succeed because", "Later, "] {
        assert!(sentences.iter().any(|sentence| sentence.contains(phrase)), "no run has led to {phrase:?}");
    }

    sentences.retain(|sentence| {
        let words = INVARIANT_NAMES.iter().fold(sentence.clone(), |text, name| text.replace(name, "")).to_lowercase();
        words.contains("ballot") || words.contains("promis")
    });
    assert!(sentences.is_empty(), "{sentences:#?}");
}

fn collect_sentences(answer: &Answer, sentences: &mut BTreeSet<String>) {
    sentences.insert(answer.guide.hint.clone());
    collect_strings(&serde_json::to_value(&answer.view).expect("JSON"), sentences);
}

/// Collects every string in `value`, except for what the student doesn't see: the field names, and the `effects`, for
/// which the page shows their `summary`.
fn collect_strings(value: &Value, strings: &mut BTreeSet<String>) {
    match value {
        Value::String(text) => strings.extend(text.lines().map(str::to_owned)),
        Value::Array(items) => {
            for item in items {
                collect_strings(item, strings);
            }
        }
        Value::Object(fields) => {
            for (_, field) in fields.iter().filter(|(name, _)| *name != "effects") {
                collect_strings(field, strings);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
