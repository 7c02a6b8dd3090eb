//! Random sequences of an operator's actions on real nodes, with slips.
//!
//! `site.rs` has the machines, `actions.rs` what the operator does, and `advice.rs` follows the texts that nodes and
//! commands print. After each action, `check.rs` stops as many nodes as `paxos members` says are tolerated, and writes.
//! `known.rs` has fixed sequences, and `race.rs` an order of events that is too rare for random runs.
//!
//! `PAXOS_OPERATOR_SEEDS=7` or `=100..200` selects other seeds, and runs each of them to its end. A seed decides the
//! options and the actions, but not the timing of the processes. With `--nocapture`, a seed that passes prints its
//! commands too.

mod actions;
mod advice;
mod check;
mod known;
mod race;
mod site;

use std::{
    env,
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

/// Runs the even or the odd seeds.
fn run_seeds(parity: u64) {
    let given = env::var(SEEDS).ok().map(|text| {
        let number = |text: &str| text.parse::<u64>().expect("expected a seed such as 7, or a range such as 100..200");
        text.split_once("..").map_or_else(|| number(&text)..number(&text) + 1, |(from, to)| number(from)..number(to))
    });
    let budget = if env::var_os("PAXOS_FULL").is_some() { BUDGET } else { BUDGET / 5 };
    let end = given.is_none().then(|| Instant::now() + budget);
    let seeds: Vec<u64> = given.unwrap_or(0..2).filter(|seed| seed % 2 == parity).collect();
    assert!(
        !seeds.is_empty(),
        "{SEEDS} has no seed for this test: even seeds are for Multi-Paxos, and odd ones for Raft"
    );
    let failed = seeds.into_iter().filter(|seed| catch_unwind(|| run(*seed, end)).is_err());
    let test = if parity == 0 { "generated_sequences_with_multi_paxos" } else { "generated_sequences_with_raft" };
    let repeat = |seed| format!("\n  {SEEDS}={seed} cargo test --workspace --test cluster {test}");
    let failed: String = failed.map(repeat).collect();
    assert!(failed.is_empty(), "to repeat the seeds that have failed:{failed}");
}

fn run(seed: u64, end: Option<Instant>) {
    let mut random = Random(seed);
    let setup = Setup {
        protocol: if seed.is_multiple_of(2) { "multi" } else { "raft" },
        founders: random.pick([1, 3, 3, 5]).unwrap(),
        leases: random.one_in(2),
        snapshots: random.one_in(2),
        key: random.one_in(2),
        file: random.one_in(3),
    };
    let mut site = Site::found(seed, Setup { key: setup.key || setup.file, ..setup });
    for _ in (0..ACTIONS).take_while(|done| *done < FEWEST_ACTIONS || end.is_none_or(|end| Instant::now() < end)) {
        // If the timing changes how many numbers one action draws, the next action stays the same.
        site.random = Random(random.number());
        site.act();
        site.check();
    }
    if 1 < site.voters.len() {
        site.rescue();
    }
}

const SEEDS: &str = "PAXOS_OPERATOR_SEEDS";
/// The length of a sequence.
const ACTIONS: usize = 14;
/// Even the slowest machine runs these actions.
const FEWEST_ACTIONS: usize = 2;
/// With `PAXOS_FULL`, no further action of the default seeds begins after this time. So a slow machine tests less, and
/// does not fail.
const BUDGET: Duration = Duration::from_secs(20);
