//! Tests the grader for labs 7 to 12.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-labs --test log` rewrites the stored run of each wrong version, with its
//! verdict as a comment.

#![expect(unreachable_pub, reason = "the starters are written for the program of a student")]

mod correct;
mod node;
mod unknown;

#[path = "../../../paxos-lab-log/labs/9-deliver/starter.rs"]
mod deliver;
#[path = "../../../paxos-lab-log/labs/12-members/starter.rs"]
mod members;

use std::{collections::BTreeSet, env, fs};

use paxos_check::{Limits, Verdict, check};
use paxos_lab_log::{Rules, WRONG};
use paxos_labs::judge_log;
use paxos_process::NodeId;
use paxos_sim::{Bounds, Script};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const LABS: [&str; 6] = ["slots", "takeover", "deliver", "once", "read", "members"];

/// Asserts that `text` matches a stored file. With `UPDATE_GOLDEN` set, it writes the file first.
fn assert_golden(file: &str, text: &str) {
    let path = format!("{}/{file}", env!("CARGO_MANIFEST_DIR"));
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&path, text).unwrap();
    }
    assert_eq!(fs::read_to_string(&path).unwrap(), text, "{file}: to update it, set UPDATE_GOLDEN=1");
}

fn assert_passes(lab: &str, rules: &Rules) {
    let verdict = judge_log(lab, rules);
    assert_eq!(verdict.mistake, None, "{lab}: {}\n{}", verdict.consequence, verdict.shown.unwrap_or_default().script);
}

#[test]
fn every_solution_passes() {
    for lab in LABS {
        assert_passes(lab, &Rules::correct());
    }
}

#[test]
fn every_wrong_version_gets_a_distinct_explanation_and_its_stored_run() {
    let mut explanations = BTreeSet::new();
    for wrong in WRONG {
        let verdict = judge_log(wrong.lab, &(wrong.rules)());
        let printed = verdict.text();
        assert!(explanations.insert(verdict.mistake.expect(wrong.name)), "{} has the sentence of another", wrong.name);
        let shown = verdict.shown.expect(wrong.name);
        assert_eq!(shown.known, wrong.name);

        let (_, stored_steps) = wrong.script.split_once("\n\n").expect("a header");
        assert!(printed.contains(stored_steps.trim_end()), "{} lacks some effects: {printed}", wrong.name);

        let lab_number = 7 + LABS.iter().position(|lab| *lab == wrong.lab).unwrap();
        let script_path =
            format!("../paxos-lab-log/labs/{lab_number}-{}.script", wrong.name.replacen('-', "/wrong/", 1));
        assert_golden(&script_path, &shown.playable);
    }
}

/// Checks that the model checker can't find a shorter counterexample than a stored run.
///
/// The grader shortens a run using only the requests in that run, whereas this search starts from an empty log and can
/// send other requests to every node. Each extra step makes it four times slower, so it stops at nine steps.
#[test]
#[ignore = "long"]
fn stored_runs_have_no_shorter_counterexample_within_nine_steps() {
    for wrong in WRONG {
        let script = Script::parse(wrong.script).unwrap();
        let Some(invariant) = script.header.expect else { continue };
        if script.header.quorums.members().len() != 3 {
            continue;
        }

        // Each array holds one request for each of n1, n2 and n3.
        let extra_requests =
            if wrong.lab == "read" { ["read 1", "read 2", "read 3"] } else { ["propose u", "propose v", "propose w"] };
        let request_texts = [["campaign"; 3], ["propose x", "propose y", "propose z"], extra_requests];
        let requests =
            request_texts.iter().flat_map(|texts| (1..).map(NodeId).zip(texts.map(|text| text.parse().unwrap())));
        let bounds = Bounds { fires: 1, ..Bounds::requests(requests.collect()) };

        let (_, commands) = script.texts();
        let depth = (commands.len() - 1).min(9);
        let limits = Limits { invariants: vec![invariant], depth, ..Limits::default() };

        let report = check(&node::new_world(&script.header, &(wrong.rules)()), &bounds, &limits, |_| {});
        assert!(!matches!(report.verdict, Verdict::Violated { .. }), "{}: {:?}", wrong.name, report.verdict);
        assert_eq!(report.progress.depth, limits.depth);
    }
}

/// The starters for the other labs are themselves wrong versions, so they are tested above.
#[test]
fn starter_with_several_bugs_fails_with_one_of_them() {
    for (lab, rules, expected_mutant) in [
        ("deliver", Rules::correct().deliver(deliver::on_mark, deliver::next_command), "deliver-hole"),
        ("members", Rules::correct().members(members::voters, members::may_propose), "members-never-waits"),
    ] {
        let shown = judge_log(lab, &rules).shown.expect("a run");
        assert!(shown.playable.contains(&format!("mutant {expected_mutant}\n")), "{}", shown.playable);
        assert_eq!(shown.known, "", "one run is not enough to name a known mistake");
    }
}
