//! The command-line program behind `cargo xtask prove`. It parses the arguments, runs the requested proofs and prints
//! their reports, stopping at the first proof that fails.

use std::process::ExitCode;

use paxos_proof::{Edit, PROOFS, Report, Task, WRONG_RULES, prove};

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if arguments == ["--help"] || arguments == ["-h"] {
        print!("{USAGE}");
        return ExitCode::SUCCESS;
    }

    let tasks = match parse_tasks(&arguments) {
        Ok(tasks) => tasks,
        Err(error) => {
            eprint!("error: {error}\n\n{USAGE}");
            return ExitCode::from(USAGE_EXIT_CODE);
        }
    };

    for task in &tasks {
        for Edit { file, old, new } in &task.edits {
            println!("applying this edit to an in-memory copy of {file}:");
            println!("    - {}\n    + {}", collapse_whitespace(old), collapse_whitespace(new));
        }

        let report = prove(task);
        match &report {
            Report::Error(text) => eprint!("{text}"),
            Report::Proved(text) | Report::NotProved { text, .. } => print!("{text}"),
        }
        if report.exit_code() != 0 {
            return ExitCode::from(report.exit_code());
        }
    }

    ExitCode::SUCCESS
}

fn collapse_whitespace(code: &str) -> String {
    code.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Parses the command line into the proofs to run. With no arguments, all proofs are run.
fn parse_tasks(arguments: &[String]) -> Result<Vec<Task>, String> {
    let Some((protocol, options)) = arguments.split_first() else {
        return Ok(PROOFS.map(|name| Task { protocol: name.into(), ..Task::default() }).into());
    };
    if !PROOFS.contains(&protocol.as_str()) {
        return Err(format!("unknown proof `{protocol}`: expected one of {} as the first argument", PROOFS.join(", ")));
    }

    let wrong_rules = || WRONG_RULES.iter().filter(|rule| rule.protocol == protocol);
    let mut task = Task { protocol: protocol.clone(), ..Task::default() };
    for option in options.chunks(2) {
        match option {
            [flag, name] if flag == "--without" => task.excluded_invariants.push(name.clone()),
            [flag, name] if flag == "--wrong" => {
                let Some(rule) = wrong_rules().find(|rule| rule.name == name) else {
                    let names: Vec<&str> = wrong_rules().map(|rule| rule.name).collect();
                    return Err(format!(
                        "unknown rule `{name}` for the `{protocol}` proof: expected one of {}",
                        names.join(", ")
                    ));
                };
                task.edits.push(rule.edit);
                task.try_first = Some(rule.broken_invariant);
            }
            [flag] if flag == "--without" || flag == "--wrong" => {
                return Err(format!("`{flag}` must be followed by a name"));
            }
            _ => return Err(format!("invalid option `{}`", option.join(" "))),
        }
    }

    Ok(vec![task])
}

const USAGE_EXIT_CODE: u8 = 2;

const USAGE: &str = "\
Usage: cargo xtask prove [PROOF [OPTIONS]]

Proves that the protocols' source code is safe and lists what each proof doesn't cover. Requires the z3 solver.

Proofs (all of them run by default):
  basic    Basic Paxos
  small    the core of paxos-small
  roles    the Multi-Paxos acceptor and proposer
  learner  the Multi-Paxos learner

Options:
  --without INVARIANT  leave out one of the invariants in laboratory/paxos-proof/invariants
  --wrong RULE         break one rule without modifying any files (see laboratory/paxos-proof/src/wrong.rs)

Examples:
  cargo xtask prove basic --without ProposalsAreSafe
  cargo xtask prove basic --wrong M3c
  cargo xtask prove roles --wrong first-vote

Exit code: 0 everything was proved; 1 an invariant could not be proved; 2 invalid arguments, z3 is missing, or the
source code uses Rust that the prover doesn't support or lacks a name that the proof refers to.
";
