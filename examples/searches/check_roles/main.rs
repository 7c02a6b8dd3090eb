//! Model checks the roles as they are in your copy of the source. Break a rule, then run `cargo check-roles basic`.
//!
//! To use `paxos-check`, you build a [`World`] (a simulated cluster), limit what can happen in it with
//! [`Bounds`](paxos_sim::Bounds), and pass both to the checker. [`search`] does this for one entry of `scenarios.rs`.

mod scenarios;

use std::{env, error::Error, process::ExitCode};

use paxos_check::{Checkable, Limits, SearchError, Verdict, try_check};
use paxos_process::NodeId;
use paxos_quorums::Quorums;
use paxos_sim::{Invariant, Script, Scriptable, World, panics, write_path};

use scenarios::Scenario;

/// The number of states after which a search stops. Raise it to cover longer runs.
const MAX_STATES: usize = 100_000;

fn main() -> ExitCode {
    panics::hide_caught();

    let arguments: Vec<_> = env::args_os().skip(1).map(|argument| argument.to_string_lossy().to_lowercase()).collect();
    let result = match arguments.join(" ").as_str() {
        "basic" => check_protocol("basic", scenarios::SINGLE_DECREE, paxos_basic::Replica::<char>::new),
        "multi" => check_protocol("multi", scenarios::LOG, |id, quorums| {
            paxos_multi::Replica::<char>::new(id, quorums, paxos_multi::Options::default())
        }),
        "small" => check_protocol("small", scenarios::LOG, |id, quorums| {
            paxos_small::Reads::new(paxos_small::Replica::<char>::new(id, quorums))
        }),
        text if text.ends_with("-h") || text.ends_with("help") => {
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

/// Searches the scenarios in order until one fails, and prints the verdict.
fn check_protocol<P: Checkable + Scriptable>(
    protocol: &str,
    scenarios: &[Scenario],
    new_replica: fn(NodeId, Quorums) -> P,
) -> Result<ExitCode, Box<dyn Error>> {
    let mut coverage = String::new();

    for (number, scenario) in (1..).zip(scenarios) {
        eprintln!("searching {number} of {}: {}", scenarios.len(), scenario.description);
        let mut script = scenario.start_script(protocol);
        let setting = Script::parse(&script)?.header.setting();
        let world = World::new(setting, |id| new_replica(id, setting.quorums));

        match search(world.clone(), &Script::parse(&script)?, scenario)? {
            Outcome::Holds { runs } => {
                let star = if scenario.start.is_empty() { "" } else { " *" };
                coverage += &format!("  {runs:<22}  {} nodes: {}{star}\n", scenario.nodes, scenario.description);
            }
            Outcome::Fails { commands } => {
                script += &commands;
                print_failure(world, &Script::parse(&script)?)?;
                return Ok(ExitCode::FAILURE);
            }
        }
    }

    println!("holds: no invariant is violated in these runs\n{coverage}{NOT_COVERED}");
    Ok(ExitCode::SUCCESS)
}

/// The result of one search.
enum Outcome {
    /// None of these runs fails.
    Holds { runs: String },
    /// The run fails if these commands are added to the scenario's script.
    Fails { commands: String },
}

/// Replays `start` in `world`, and searches the runs that continue from there.
fn search<P: Checkable + Scriptable>(
    world: World<P>,
    start: &Script,
    scenario: &Scenario,
) -> Result<Outcome, Box<dyn Error>> {
    let (prepared, panic) = start.replay_until_panic(world, &Invariant::ALL, &mut ())?;
    if panic.is_some() || !prepared.violated.is_empty() {
        return Ok(Outcome::Fails { commands: String::new() });
    }

    let world = prepared.world.with_nothing_spent();
    let limits = Limits { states: MAX_STATES, ..Limits::default() };
    let path = match try_check(&world, &scenario.bounds()?, &limits, None, |_| {}) {
        Ok(report) => match report.verdict {
            Verdict::Holds => return Ok(Outcome::Holds { runs: "every run".to_owned() }),
            Verdict::NotExhaustive => {
                return Ok(Outcome::Holds { runs: format!("runs of up to {} steps", report.progress.depth) });
            }
            Verdict::Violated { path, .. } => path,
        },
        Err(SearchError::Panicked { path, .. }) => path,
        Err(error) => return Err(error.to_string().into()),
    };

    let found = Script::parse(&write_path(&start.header, "", world, &path))?;
    let (_header, commands) = found.texts();
    Ok(Outcome::Fails { commands: format!("# The checker found these steps.\n{}", commands.join("\n")) })
}

/// Prints a failing run with the effects of each step. Only the script goes to stdout, so that it can be saved.
fn print_failure<P: Scriptable>(world: World<P>, script: &Script) -> Result<(), Box<dyn Error>> {
    let (replayed, panic) = script.replay_until_panic(world, &Invariant::ALL, &mut ())?;
    println!("\n{}", replayed.text);

    for (invariant, _line) in replayed.violated {
        eprintln!("violated: {invariant}, which requires that {}", invariant.requirement());
    }
    if let Some(panic) = panic {
        eprintln!("panicked: {}", panic.what);
        eprintln!("note: an assertion often detects a bug in other code, so look at what the last steps did");
    }

    let protocol = &script.header.protocol;
    eprintln!(
        "help: for a diagram, run `cargo check-roles {protocol} > bug.script`, then `cargo paxos run bug.script`"
    );
    Ok(())
}

const NOT_COVERED: &str = "\
* starts from a prepared state, and counts its steps from there
note: messages can be lost or reordered, but requests are in order and a node receives its own messages immediately
note: not covered: liveness, `learn` requests, other quorums, compaction, batching, lost disks and membership changes
help: to choose your own bounds, edit examples/searches/check_roles/scenarios.rs or see `cargo paxos check --help`";

const HELP: &str = "\
Model check the source code in this clone, including your edits

Usage:
  cargo check-roles basic    Basic Paxos: single.rs in the proposer, acceptor and learner crates
  cargo check-roles multi    Multi-Paxos: multi.rs and multi/ in the same crates
  cargo check-roles small    paxos-small, the single-file Multi-Paxos

A failing run is printed as a script, which `cargo paxos run` can replay.

Exit code: 0 no run within the bounds fails; 1 a run fails; 2 invalid arguments; 4 a scenario is invalid.";
