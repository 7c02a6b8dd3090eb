//! Model checks the roles as they are in your copy of the source. Break a rule, then run `cargo check-roles basic`.
//!
//! The check has three parts:
//!
//! 1. `search.rs` tries the short runs of a few scenarios, and shows how to use `paxos-check`.
//! 2. `random.rs` tries many longer runs, which `turns.rs` generates. `finding.rs` shortens the ones that fail.
//! 3. These two check only safety, and the easiest way to be safe is to do nothing. `progress.rs` therefore runs the
//!    entries of `schedules.rs`, in which every running node must learn the chosen values.

mod cluster;
mod failure;
mod finding;
mod hash;
mod odds;
mod pool;
mod progress;
mod protocol;
mod random;
mod rng;
mod run;
mod scenarios;
mod schedules;
mod search;
mod situation;
mod turns;

use std::{env, error::Error, iter, process::ExitCode};

use paxos_check::Checkable;
use paxos_messages::{Timed, Tunable as _, Tuning};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Scriptable, panics};

use failure::Failure;
use finding::Severity;
use protocol::{Goal, Protocol};
use run::Run;
use scenarios::Scenario;
use schedules::Schedule;
use search::Outcome;

fn main() -> ExitCode {
    panics::hide_caught();

    let arguments: Vec<_> = env::args_os().skip(1).map(|argument| argument.to_string_lossy().to_lowercase()).collect();
    let result = match arguments.join(" ").as_str() {
        "basic" => check(&Protocol {
            name: "basic",
            goal: Goal::OneValue,
            random_runs: 130_000,
            shipped_tuning: None,
            new_replica: |id, quorums, _| paxos_basic::Replica::<char>::new(id, quorums),
        }),
        "multi" => check(&Protocol {
            name: "multi",
            goal: Goal::EveryCommand,
            random_runs: 100_000,
            shipped_tuning: Some(shipped_multi_tuning()),
            new_replica: |id, quorums, tuning| {
                paxos_multi::Replica::<char>::new(id, quorums, paxos_multi::Options::default()).tuned(tuning)
            },
        }),
        "small" => check(&Protocol {
            name: "small",
            goal: Goal::EveryCommand,
            random_runs: 60_000,
            shipped_tuning: None,
            new_replica: |id, quorums, _| paxos_small::Reads::new(paxos_small::Replica::<char>::new(id, quorums)),
        }),
        "-h" | "--help" | "help" => {
            println!("{HELP}");
            Ok(ExitCode::SUCCESS)
        }
        _ => {
            eprintln!("error: expected one protocol: basic, multi or small\nhelp: see `cargo check-roles --help`");
            Ok(ExitCode::from(2))
        }
    };

    result.unwrap_or_else(|error| {
        eprintln!("error: {error}");
        ExitCode::from(4)
    })
}

/// Returns the options of [`Tuning::SHIPPED`] that apply to Multi-Paxos. `cargo paxos run` would reject the others.
fn shipped_multi_tuning() -> Tuning {
    let quorums = Quorums::majority(NodeSet::first(1)).expect("one node has a majority");
    paxos_multi::Replica::<char>::shipped(NodeId(1), quorums).tuning()
}

/// Checks safety and then progress, and prints the verdict.
fn check<P: Checkable + Scriptable<Timer: Timed>>(protocol: &Protocol<P>) -> Result<ExitCode, Box<dyn Error>> {
    // No run leads to a panic that happens while the nodes start, so there is only its message to show.
    let new_clusters = panics::catch(|| random::new_clusters(protocol))
        .map_err(|message| format!("a node panicked while starting: {message}"))?;

    let scenarios = Scenario::all_for(protocol.goal);
    let mut searched = String::new();
    let mut unchecked = String::new();
    let mut finding = None;
    for (number, scenario) in (1..).zip(scenarios) {
        eprintln!("searching {number} of {}: {}", scenarios.len(), scenario.description);
        match search::search(protocol, scenario)? {
            Outcome::Holds { coverage } => searched += &coverage,
            Outcome::Undecided { gaps } => unchecked += &gaps,
            Outcome::Fails(found) => {
                finding = Some(found);
                break;
            }
        }
    }

    eprintln!("trying random runs");
    let finding = random::explore(protocol, &new_clusters, finding);

    // A broken lemma proves nothing by itself, so it is reported only if no schedule fails.
    let mut lemma_script = match finding {
        Some(found) if found.severity() == Severity::BrokenLemma => Some(found.script(protocol)),
        Some(found) => return Ok(Failure::without_stall(found.script(protocol)).print(protocol)?),
        None => None,
    };
    for tuning in iter::once(Tuning::NONE).chain(protocol.shipped_tuning) {
        for schedule in Schedule::all_for(protocol.goal) {
            let mut run = Run::new(protocol, &schedule.header(protocol.name, tuning))?;
            if let Some(failure) = progress::check(&mut run, schedule, protocol.goal)? {
                return Ok(failure.print(protocol)?);
            }
            lemma_script = lemma_script.or(run.first_violation);
        }
    }
    if let Some(script) = lemma_script {
        return Ok(Failure::without_stall(script).print(protocol)?);
    }

    // An edit that stops all progress also leaves the searches nothing to check. The schedules come first, because a
    // run that stalls explains more.
    if !unchecked.is_empty() {
        println!("undecided: no run fails, but these searches leave something unchecked\n{unchecked}{UNDECIDED_HELP}");
        return Ok(ExitCode::from(3));
    }

    print_coverage(protocol, &searched);
    Ok(ExitCode::SUCCESS)
}

/// Prints the verdict of a check in which no run fails. `searched` has one line for each search.
fn print_coverage<P>(protocol: &Protocol<P>, searched: &str) {
    let random_runs = format!("{} random runs", protocol.random_runs);
    println!("holds: no invariant is violated in these runs");
    println!("{searched}  {random_runs:<22}  3 to 5 nodes: proposers take turns\n{SAFETY_NOTES}\n");

    println!("progress: once the faults end, every running node learns the result in these runs");
    for schedule in Schedule::all_for(protocol.goal) {
        println!("  {} nodes: {}", schedule.nodes, schedule.description);
    }
    let tuning_note = if protocol.shipped_tuning.is_some() { TUNING_NOTE } else { "" };
    println!("{tuning_note}{LIMITS}");
}

const UNDECIDED_HELP: &str = "help: change these scenarios in examples/searches/check_roles, or raise MAX_STATES";

const SAFETY_NOTES: &str = "\
note: in a search, messages can be lost or reordered, but a node receives its own messages immediately
note: a random run has many ballots, with lost, late and duplicated messages, timeouts and crashes
note: not covered: `learn` requests, other quorums, compaction, batching, lost disks and membership changes";

const TUNING_NOTE: &str =
    "note: the schedules and random runs try the tuning options of real nodes too, but the searches don't\n";

const LIMITS: &str = "\
note: these are a few fixed schedules, not a proof of liveness
help: to check more, raise the limits in examples/searches/check_roles, or see `cargo paxos check --help`";

const HELP: &str = "\
Model check the source code in this clone, including your edits

Usage:
  cargo check-roles basic    Basic Paxos: single.rs in the proposer, acceptor and learner crates
  cargo check-roles multi    Multi-Paxos: multi.rs and multi/ in the same crates
  cargo check-roles small    paxos-small, the single-file Multi-Paxos

It first looks for a run that does harm, such as choosing two values, among the short runs of a few scenarios and many
longer random ones. It then runs a few fixed schedules in which the faults end, and every running node must learn the
result. The verdict is the same on every machine.

A failing run goes to stdout as a script, which `cargo paxos run` can replay. Its diagram and explanation go to stderr.

Exit code: 0 no run fails; 1 a run is unsafe, stalls or panics; 2 invalid arguments; 3 undecided: a run breaks a rule
of our proof but none does harm, or a search had nothing to check; 4 a scenario is invalid.";
