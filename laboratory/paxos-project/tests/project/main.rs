//! Tests that the project's grader passes every correct design and detects each typical bug in the appropriate stage.
//!
//! `SEEDS=20 cargo test -p paxos-project -- --nocapture` tries more teacher seeds and prints how soon each bug is
//! found.

#![allow(unreachable_pub, reason = "students write `pub`")]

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
mod wrong;

use std::{env, fs, ops::Range, time::Duration};

use paxos_project::{Design, Failed, Judge, Node, Stage, bounds};

#[test]
fn the_starter_fails_the_first_stage() {
    golden("starter", &verdict::<starter::Replica>(Stage::Agree));
}

#[test]
fn the_page_states_each_bound() {
    let page = include_str!("../../../../docs/src/project.md").replace(',', "").replace('\n', " ");
    let stated = [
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
    assert_eq!(stated.iter().find(|bound| !page.contains(*bound)), None);
}

/// The seeds of teachers. Students have the seed 0.
fn seeds() -> Range<u64> {
    0..env::var("SEEDS").map_or(1, |seeds| seeds.parse().expect("a number"))
}

fn passes<N: Node>(stages: &[Stage]) {
    for (seed, stage) in seeds().flat_map(|seed| stages.iter().map(move |stage| (seed, *stage))) {
        if let Err(failed) = Judge::new(Design::of::<N>(), seed).stage(stage, true, Duration::MAX) {
            panic!("seed {seed}, {stage}: {}\n{}", failed.mistake, failed.story);
        }
    }
}

/// The verdict that a student gets. It fits on a screen, besides its quorums, and its saved run fails in the same way.
fn verdict<N: Node>(stage: Stage) -> Failed {
    let judge = Judge::new(Design::of::<N>(), 0);
    let failed = judge.stage(stage, true, Duration::MAX).expect_err("the stage fails");
    let deliveries =
        2 * usize::from(failed.mistake.contains("instead of")) + usize::from(failed.mistake.contains("when only"));
    assert!(
        failed.story.lines().count() <= 24 + 10 * deliveries && failed.drawing.starts_with("<svg"),
        "{}",
        failed.story
    );
    let marked: Vec<&str> =
        failed.drawing.lines().filter(|line| line.starts_with("<text class=\"conflict\"")).collect();
    assert!(marked.len() == deliveries && marked.iter().all(|text| text.contains(" delivers ")), "{marked:?}");
    assert_eq!(failed.drawing.matches("<circle").count(), deliveries);
    texts_are_beside_the_arrows(&failed.drawing);
    every_event_is_told_or_counted(&failed);
    assert_eq!(judge.repeat(&failed.saved, |_| {}), Ok(Some(failed.mistake.clone())));
    failed
}

fn texts_are_beside_the_arrows(drawing: &str) {
    let after = |start: &'static str| drawing.split(start).skip(1);
    let number = |text: &str| text.split([',', '"']).next().unwrap().parse::<usize>().unwrap();
    let rightmost = after(" d=\"M").map(number).max().expect("the lines of the nodes");
    let texts: Vec<&str> = after("<text class=\"").filter(|text| !text.starts_with("mark")).collect();
    assert!(texts.iter().all(|text| rightmost < number(text.split_once("x=\"").unwrap().1)), "{drawing}");
    assert!(texts.iter().any(|text| text.starts_with("bad") && text.contains("✗ ")), "{drawing}");
}

/// A row tells one event at each of its nodes, and its mark counts the events before it.
fn every_event_is_told_or_counted(failed: &Failed) {
    let rows = || failed.story.lines().skip_while(|line| !line.ends_with("when they arrive:")).skip(1);
    let counted =
        rows().filter_map(|row| row.strip_prefix('…')?.split(' ').next()?.parse::<usize>().ok()).sum::<usize>();
    let events: Vec<&str> = failed.saved.rsplit("\n\n").next().unwrap().lines().collect();
    let is_whole = !events.contains(&"     …");
    let told = rows().count() - 1..=5 * rows().count();
    assert!(!is_whole || told.contains(&(events.len() - counted)), "{} events: {}", events.len(), failed.story);
}

/// Compares a verdict with its stored text. `UPDATE_GOLDEN=1` writes this text again.
fn golden(name: &str, failed: &Failed) {
    golden_file(&format!("verdicts/{name}.txt"), &format!("{}.\n{}", failed.mistake, failed.story));
}

fn golden_file(name: &str, text: &str) {
    let file = format!("{}/tests/{name}", env!("CARGO_MANIFEST_DIR"));
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&file, text).expect("the file can be written");
    }
    assert_eq!(text, fs::read_to_string(file).expect("a stored verdict").replace('\r', ""));
}
