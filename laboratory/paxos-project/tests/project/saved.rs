//! Checks that saved runs replay with the same events in later versions of the grader. A saved run starts with its
//! *plan*, a line that gives the stage, the seed and the steps to execute.

use std::cell::RefCell;

use paxos_project::{Design, Judge};

use crate::{assert_golden_file, multi_paxos};

thread_local! {
    /// The events of the current replay. The grader takes a plain function pointer, which can't capture a local.
    static EVENTS: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// Compares a hash of each run's events with a golden file. For the plans with `steps`, version 0.5.0 produces the same
/// events.
#[test]
fn saved_runs_replay_unchanged() {
    let judge = Judge::new(Design::of::<multi_paxos::Replica>(), 0);
    let mut summary = String::new();

    for (stage, steps_key, step_count) in [
        (2, "steps", 12),
        (3, "steps", 30),
        (4, "steps", 30),
        (3, "moves", 150),
        (4, "moves", 150),
        (4, "long-moves", 60),
        (3, "past-moves", 90),
        (4, "past-moves", 90),
        (3, "majority-steps", 60),
        (4, "round-moves", 90),
        (4, "timeout-moves", 90),
    ] {
        for seed in 1..=8 {
            let steps: Vec<String> = (0..step_count).map(|step: u64| step.to_string()).collect();
            let plan = format!("stage={stage} seed={seed} {steps_key}={} noisy=all", steps.join(","));

            let record_event = |line: &str| EVENTS.with_borrow_mut(|events| events.push(line.to_owned()));
            assert_eq!(judge.repeat(&plan, record_event), Ok(None));

            let events = EVENTS.take();
            let hash = events.concat().bytes().fold(0u32, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte.into()));
            summary += &format!(
                "stage {stage}, seed {seed}, {step_count} {steps_key}: {} events, hash {hash}\n",
                events.len()
            );
        }
    }

    assert_golden_file("saved/events.txt", &summary);
}
