//! Tests that the grader of lab 13 passes every correct node and detects each typical bug in the appropriate stage.
//! This file holds the shared checks of a *verdict*, the grader's report on a failed stage.
//!
//! `SEEDS=20 cargo test -p paxos-project -- --nocapture` tries more teacher seeds and prints how soon each bug is
//! found.

#![allow(unreachable_pub, reason = "students write `pub`")]

mod buggy;
mod correct;
mod misbehaving;
#[path = "../nodes/multi_paxos.rs"]
mod multi_paxos;
#[path = "../nodes/raft.rs"]
mod raft;
mod saved;
#[path = "../../labs/13-project/solution.rs"]
mod solution;
#[path = "../../labs/13-project/starter.rs"]
mod starter;

use std::{env, fs, ops::Range, time::Duration};

use paxos_project::{Design, Failed, Judge, Node, Stage, bounds};

#[test]
fn starter_fails_the_first_stage() {
    assert_golden_verdict("starter", &checked_verdict::<starter::Replica>(Stage::Agree));
}

#[test]
fn project_page_states_every_limit() {
    let page = include_str!("../../../../docs/src/project.md").replace(',', "").replace('\n', " ");
    let phrases = [
        format!("1 to {} ms", bounds::DELAY),
        format!("a sync {} ms", bounds::SYNC),
        format!("again after {} ms", bounds::RETRY),
        format!("Within {} ms", bounds::PROGRESS),
        format!("at most {} messages records", bounds::FLOOD),
        format!("at most {} are pending", bounds::PENDING),
        format!("{} runs", bounds::RUNS),
        format!("{} events", bounds::EVENTS),
        format!("{} steps", bounds::SEARCH),
        format!("a message takes {} ms", bounds::FAR),
        format!("sends {} commands", bounds::COMMANDS),
        format!("each {} commands", bounds::WINDOW),
        format!("at most {} ms {} messages and {} bytes", bounds::LATENCY, bounds::MESSAGES, bounds::BYTES),
        format!("at most {} times", bounds::GROWTH),
    ];

    assert_eq!(phrases.iter().find(|phrase| !page.contains(*phrase)), None);
}

/// Returns the seeds to test. Students get seed 0, and teachers may choose others.
fn seeds() -> Range<u64> {
    0..env::var("SEEDS").map_or(1, |seeds| seeds.parse().expect("a number"))
}

fn assert_passes<N: Node>(stages: &[Stage]) {
    for seed in seeds() {
        for &stage in stages {
            if let Err(failed) = Judge::new(Design::of::<N>(), seed).stage(stage, true, Duration::MAX) {
                panic!("seed {seed}, {stage}: {}\n{}", failed.mistake, failed.story);
            }
        }
    }
}

/// Returns the verdict that a student gets for a failing stage. Checks that it fits on a screen (apart from its
/// quorums), that its drawing is consistent, and that its saved run fails in the same way.
fn checked_verdict<N: Node>(stage: Stage) -> Failed {
    let judge = Judge::new(Design::of::<N>(), 0);
    let failed = judge.stage(stage, true, Duration::MAX).expect_err("the stage fails");

    // A disagreement involves two deliveries, and a delivery without a majority involves one.
    let delivery_count =
        2 * usize::from(failed.mistake.contains("instead of")) + usize::from(failed.mistake.contains("when only"));
    let takeover_count = if delivery_count == 2 { failed.story.matches(" leads\n").count() } else { 0 };
    let max_lines = 24 + 10 * delivery_count + 5 * takeover_count;
    assert!(failed.story.lines().count() <= max_lines, "{}", failed.story);
    assert!(!failed.story.contains("…\n"), "a row has lost its end: {}", failed.story);
    assert!(failed.drawing.starts_with("<svg"), "{}", failed.story);

    let conflict_labels: Vec<&str> =
        failed.drawing.lines().filter(|line| line.starts_with("<text class=\"conflict\"")).collect();
    assert_eq!(conflict_labels.len(), delivery_count, "{conflict_labels:?}");
    assert!(conflict_labels.iter().all(|text| text.contains(" delivers ")), "{conflict_labels:?}");
    assert_eq!(failed.drawing.matches("<circle").count(), delivery_count);

    assert_text_is_right_of_the_arrows(&failed.drawing);
    assert_every_event_is_shown_or_counted(&failed);
    assert_eq!(judge.repeat(&failed.saved, |_| {}), Ok(Some(failed.mistake.clone())));
    failed
}

fn assert_text_is_right_of_the_arrows(drawing: &str) {
    let segments_after = |marker: &'static str| drawing.split(marker).skip(1);
    let leading_number = |text: &str| text.split([',', '"']).next().unwrap().parse::<usize>().unwrap();
    let rightmost_x = segments_after(" d=\"M").map(leading_number).max().expect("the lines of the nodes");
    let texts: Vec<&str> = segments_after("<text class=\"").filter(|text| !text.starts_with("mark")).collect();

    for text in &texts {
        let (_, x_attribute) = text.split_once("x=\"").unwrap();
        assert!(leading_number(x_attribute) > rightmost_x, "{drawing}");
    }
    assert!(texts.iter().any(|text| text.starts_with("bad") && text.contains("✗ ")), "{drawing}");
}

/// Checks that the summary accounts for every event. A row shows one event for each of its nodes, and its gap marker
/// counts the omitted events before it.
fn assert_every_event_is_shown_or_counted(failed: &Failed) {
    let rows = || failed.story.lines().skip_while(|line| !line.ends_with("when they arrive:")).skip(1);
    let omitted_count =
        rows().filter_map(|row| row.strip_prefix('…')?.split(' ').next()?.parse::<usize>().ok()).sum::<usize>();
    let events: Vec<&str> = failed.saved.rsplit("\n\n").next().unwrap().lines().collect();

    // The saved run doesn't list all the events of a very long run.
    if events.contains(&"     …") {
        return;
    }

    // The last row may be only a gap marker, and a row has at most five nodes.
    let shown_range = rows().count() - 1..=5 * rows().count();
    let shown_count = events.len() - omitted_count;
    assert!(shown_range.contains(&shown_count), "{} events: {}", events.len(), failed.story);
}

/// Compares a verdict with its golden file. Set `UPDATE_GOLDEN=1` to rewrite the file.
fn assert_golden_verdict(name: &str, failed: &Failed) {
    assert_golden_file(&format!("verdicts/{name}.txt"), &format!("{}.\n{}", failed.mistake, failed.story));
}

fn assert_golden_file(name: &str, text: &str) {
    let file = format!("{}/tests/{name}", env!("CARGO_MANIFEST_DIR"));
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&file, text).expect("the file can be written");
    }
    assert_eq!(text, fs::read_to_string(file).expect("a stored verdict").replace('\r', ""));
}
