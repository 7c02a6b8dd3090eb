//! Randomised tests in which a simulated operator manages a cluster of real nodes, makes mistakes, and follows the
//! advice that the nodes print.
//!
//! `site.rs` models the machines, `actions.rs` defines what the operator does, and `advice.rs` follows the advice
//! printed by nodes and commands. After each action, `check.rs` kills as many nodes as `paxos members` claims to
//! tolerate and checks that a write still succeeds. `fixed_sequences.rs` contains handwritten sequences, and `race.rs`
//! tests a race that is too rare for random runs to find.
//!
//! Set `PAXOS_OPERATOR_SEEDS=7` or `=100..200` to run other seeds, without a time budget. A seed determines the options
//! and the actions, but not the timing of the processes. With `--nocapture`, seeds that pass also print their commands.

mod actions;
mod advice;
mod check;
mod fixed_sequences;
mod race;
mod site;

use std::{
    env,
    ops::Range,
    panic::catch_unwind,
    time::{Duration, Instant},
};

use site::{Random, Setup, Site};

#[test]
fn generated_sequences_with_multi_paxos() {
    run_seeds(0);
}

#[test]
fn generated_sequences_with_raft() {
    run_seeds(1);
}

/// Runs the even seeds (Multi-Paxos) if `parity` is 0, or the odd seeds (Raft) if it is 1.
fn run_seeds(parity: u64) {
    let requested_seeds = env::var(SEEDS_VARIABLE).ok().map(|text| parse_seed_range(&text));
    let budget = if env::var_os("PAXOS_FULL").is_some() { TIME_BUDGET } else { TIME_BUDGET / 5 };
    let deadline = requested_seeds.is_none().then(|| Instant::now() + budget);

    let seeds: Vec<u64> = requested_seeds.unwrap_or(0..2).filter(|seed| seed % 2 == parity).collect();
    assert!(
        !seeds.is_empty(),
        "{SEEDS_VARIABLE} has no seed for this test: even seeds are for Multi-Paxos, and odd ones for Raft"
    );

    let failed_seeds = seeds.into_iter().filter(|seed| catch_unwind(|| run_sequence(*seed, deadline)).is_err());
    let test_name = if parity == 0 { "generated_sequences_with_multi_paxos" } else { "generated_sequences_with_raft" };
    let rerun_command = |seed| format!("\n  {SEEDS_VARIABLE}={seed} cargo test --workspace --test cluster {test_name}");
    let rerun_commands: String = failed_seeds.map(rerun_command).collect();
    assert!(rerun_commands.is_empty(), "to repeat the seeds that have failed:{rerun_commands}");
}

/// Parses a single seed such as `7`, or a range such as `100..200`.
fn parse_seed_range(text: &str) -> Range<u64> {
    let parse_seed = |text: &str| text.parse::<u64>().expect("expected a seed such as 7, or a range such as 100..200");
    match text.split_once("..") {
        Some((start, end)) => parse_seed(start)..parse_seed(end),
        None => parse_seed(text)..parse_seed(text) + 1,
    }
}

/// Runs the sequence of actions for one seed. The sequence is cut short once `deadline` has passed.
fn run_sequence(seed: u64, deadline: Option<Instant>) {
    let mut random = Random { state: seed };
    let setup = Setup {
        protocol: if seed.is_multiple_of(2) { "multi" } else { "raft" },
        founders: random.pick([1, 3, 3, 5]).unwrap(),
        uses_leases: random.one_in(2),
        takes_snapshots: random.one_in(2),
        uses_key: random.one_in(2),
        uses_config_file: random.one_in(3),
    };
    let mut site = Site::start_cluster(seed, Setup { uses_key: setup.uses_key || setup.uses_config_file, ..setup });

    for action_count in 0..MAX_ACTIONS {
        if action_count >= MIN_ACTIONS && deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            break;
        }

        // Give each action its own generator. Timing can change how many random numbers an action uses, and this must
        // not affect the next action.
        site.random = Random { state: random.next_u64() };
        site.perform_random_action();
        site.check_fault_tolerance();
    }

    if site.voters.len() > 1 {
        site.recover_from_one_survivor();
    }
}

/// The environment variable that selects the seeds.
const SEEDS_VARIABLE: &str = "PAXOS_OPERATOR_SEEDS";
/// The number of actions in a complete sequence.
const MAX_ACTIONS: usize = 14;
/// The number of actions that always run, however slow the machine is.
const MIN_ACTIONS: usize = 2;
/// The default seeds start no more actions after this time, so that a slow machine tests less instead of failing.
/// Without `PAXOS_FULL`, they only get a fifth of it.
const TIME_BUDGET: Duration = Duration::from_secs(20);
