//! Model checks the roles as they are in your copy of the source. Break a rule, then run `cargo check-roles basic`.
//!
//! To use `paxos-check`, you build a [`World`] (a simulated cluster), limit what can happen in it with
//! [`Bounds`](paxos_sim::Bounds), and pass both to the checker. [`search`] does this for one entry of `scenarios.rs`.
//!
//! The searches check only safety, and the easiest way to be safe is to do nothing. `progress.rs` therefore runs the
//! entries of `schedules.rs` afterwards, in which every running node must learn the chosen values.

mod progress;
mod run;
mod scenarios;
mod schedules;

use std::{env, error::Error, iter, process::ExitCode};

use paxos_check::{Checkable, Limits, Report, SearchError, Verdict, try_check};
use paxos_messages::{Timed, Tunable as _, Tuning};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Script, Scriptable, World, panics, write_path};

use run::{Failure, NewReplica, Run};
use scenarios::Scenario;
use schedules::Schedule;

/// The number of states after which a search stops. Raise it to cover longer runs.
const MAX_STATES: usize = 100_000;

fn main() -> ExitCode {
    panics::hide_caught();

    let arguments: Vec<_> = env::args_os().skip(1).map(|argument| argument.to_string_lossy().to_lowercase()).collect();
    let result = match arguments.join(" ").as_str() {
        "basic" => {
            check_protocol("basic", scenarios::SINGLE_DECREE, schedules::SINGLE_DECREE, None, |id, quorums, _| {
                paxos_basic::Replica::<char>::new(id, quorums)
            })
        }
        "multi" => check_protocol(
            "multi",
            scenarios::LOG,
            schedules::LOG,
            Some(shipped_multi_tuning()),
            |id, quorums, tuning| {
                paxos_multi::Replica::<char>::new(id, quorums, paxos_multi::Options::default()).tuned(tuning)
            },
        ),
        "small" => check_protocol("small", scenarios::LOG, schedules::LOG, None, |id, quorums, _| {
            paxos_small::Reads::new(paxos_small::Replica::<char>::new(id, quorums))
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

/// Searches the scenarios and then runs the schedules, until one fails. Prints the verdict.
///
/// The replicas have no tuning options, which keeps the searches small. If the protocol has a `shipped_tuning`, the
/// schedules then run again with it, because real nodes take different paths through the roles.
fn check_protocol<P: Checkable + Scriptable<Timer: Timed>>(
    protocol: &str,
    scenarios: &[Scenario],
    schedules: &[Schedule],
    shipped_tuning: Option<Tuning>,
    new_replica: NewReplica<P>,
) -> Result<ExitCode, Box<dyn Error>> {
    let mut searched = String::new();
    let mut unchecked = String::new();
    for (number, scenario) in (1..).zip(scenarios) {
        eprintln!("searching {number} of {}: {}", scenarios.len(), scenario.description);
        match search(Run::new(&scenario.header(protocol), new_replica)?, scenario)? {
            Outcome::Holds { coverage } => searched += &coverage,
            Outcome::Undecided { gaps } => unchecked += &gaps,
            Outcome::Fails(failure) => return failure.print(protocol, new_replica),
        }
    }

    for tuning in iter::once(Tuning::NONE).chain(shipped_tuning) {
        for schedule in schedules {
            let run = Run::new(&schedule.header(protocol, tuning), new_replica)?;
            if let Some(failure) = progress::check(run, schedule)? {
                return failure.print(protocol, new_replica);
            }
        }
    }

    // An edit that stops all progress also leaves the searches nothing to check. The schedules come first, because a
    // run that stalls explains more.
    if !unchecked.is_empty() {
        println!("undecided: no run fails, but these searches leave something unchecked\n{unchecked}{UNDECIDED_HELP}");
        return Ok(ExitCode::from(3));
    }

    let mut scheduled = String::new();
    for schedule in schedules {
        scheduled += &format!("  {} nodes: {}\n", schedule.nodes, schedule.description);
    }
    if shipped_tuning.is_some() {
        scheduled += TUNING_NOTE;
    }

    println!("holds: no invariant is violated in these runs\n{searched}{SEARCH_NOTES}\n");
    println!("progress: once the faults end, every running node learns the result in these runs\n{scheduled}{LIMITS}");
    Ok(ExitCode::SUCCESS)
}

/// The result of one search.
enum Outcome {
    /// No run fails. `coverage` is the verdict's line for this search.
    Holds {
        coverage: String,
    },
    /// No run fails, but no value is chosen, or a timeout or fault never happens. `gaps` is the verdict's line.
    Undecided {
        gaps: String,
    },
    Fails(Failure),
}

/// Prepares the scenario's starting state in `run`, and searches the runs that continue from there.
fn search<P: Checkable + Scriptable>(mut run: Run<P>, scenario: &Scenario) -> Result<Outcome, Box<dyn Error>> {
    run.execute_all(scenario.start, &mut ())?;
    if run.has_failed {
        return Ok(Outcome::Fails(Failure { script: run.script, stall: None }));
    }

    let world: World<P> = run.world.with_nothing_spent();
    let limits = Limits { states: MAX_STATES, ..Limits::default() };
    let path = match try_check(&world, &scenario.bounds()?, &limits, None, |_| {}) {
        Ok(report) => match report.verdict {
            Verdict::Violated { path, .. } => path,
            Verdict::Holds | Verdict::NotExhaustive => return Ok(outcome_without_failure(scenario, &report)),
        },
        Err(SearchError::Panicked { path, .. }) => path,
        Err(error) => return Err(error.to_string().into()),
    };

    let header = Script::parse(&run.script)?.header;
    let found = Script::parse(&write_path(&header, "", world, &path))?;
    let (_header, commands) = found.texts();
    let script = format!("{}# The checker found these steps.\n{}", run.script, commands.join("\n"));
    Ok(Outcome::Fails(Failure { script, stall: None }))
}

/// Judges a search in which no run fails, by what its runs have exercised.
fn outcome_without_failure<C>(scenario: &Scenario, report: &Report<C>) -> Outcome {
    let Scenario { nodes, description, .. } = scenario;
    let gaps: Vec<_> = report.unexercised.iter().map(ToString::to_string).collect();
    let gaps = gaps.join("; ");
    let is_prepared = !scenario.start.is_empty();

    // After a harmless edit that saves a round, a prepared state may already be the end of the run, with no timer or
    // message left. The script's own steps have then been checked, and the verdict's line says what is missing.
    let has_decided_early = is_prepared && report.is_value_chosen == Some(true);
    if !gaps.is_empty() && !has_decided_early {
        return Outcome::Undecided { gaps: format!("  {nodes} nodes: {description}: {gaps}\n") };
    }

    let runs = if report.has_explored_every_run() {
        "every run".to_owned()
    } else {
        format!("runs of up to {} steps", report.progress.depth)
    };
    let star = if is_prepared { " *" } else { "" };
    let remark = if gaps.is_empty() { String::new() } else { format!(" ({gaps})") };
    Outcome::Holds { coverage: format!("  {runs:<22}  {nodes} nodes: {description}{star}{remark}\n") }
}

const UNDECIDED_HELP: &str = "help: change these scenarios in examples/searches/check_roles, or raise MAX_STATES";

const SEARCH_NOTES: &str = "\
* starts from a prepared state, and counts its steps from there
note: each search adds only a few fixed requests, and at most one timeout, one crash and one duplicate
note: messages can be lost or reordered, but requests are in order and a node receives its own messages immediately
note: not covered: `learn` requests, other quorums, compaction, batching, lost disks and membership changes";

const TUNING_NOTE: &str =
    "note: each schedule runs both with and without the tuning options of real nodes, but the searches run without\n";

const LIMITS: &str = "\
note: these are a few fixed schedules, not a proof of liveness
help: to check more, edit the lists in examples/searches/check_roles, or see `cargo paxos check --help`";

const HELP: &str = "\
Model check the source code in this clone, including your edits

Usage:
  cargo check-roles basic    Basic Paxos: single.rs in the proposer, acceptor and learner crates
  cargo check-roles multi    Multi-Paxos: multi.rs and multi/ in the same crates
  cargo check-roles small    paxos-small, the single-file Multi-Paxos

It first searches for a run that is unsafe. It then runs a few fixed schedules in which the faults end, and every
running node must learn the result. For multi, the schedules run again with the tuning options of real nodes.

A failing run goes to stdout as a script, which `cargo paxos run` can replay. Its diagram and explanation go to stderr.

Exit code: 0 no run fails; 1 a run is unsafe, stalls or panics; 2 invalid arguments; 3 undecided: a search had
nothing to check; 4 a scenario is invalid.";
