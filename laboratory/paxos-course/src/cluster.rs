//! `paxos lab cluster`, which runs a student's replicated log as three real processes. The log consists of either the
//! answers to labs 7 to 12 or the node from lab 13.
//!
//! This file builds the node (`paxos-lab-node` with the student's rules) and prints the result. The student's code runs
//! only in the node processes, so it can't crash or hang this program.
//!
//! - `scenario.rs` defines what the clients do and when nodes are killed.
//! - `nodes.rs` starts and kills the processes, and sends requests to them.
//! - `history.rs` checks the responses that the clients received.

mod history;
mod nodes;
mod scenario;

use std::{
    fs,
    path::Path,
    process::ExitCode,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use anyhow::Context as _;
use paxos_quick::{
    flags::lab::Cluster as Flags,
    output::{called, invalid, quoted, save_history, say},
    progress::stop_on_interrupt,
};
use serde_json::{Value, json};

use self::{history::StudentBug, nodes::Nodes, scenario::Scenario};
use super::{
    capitalise,
    course::{self, Lab},
    files::write_file,
    folder::{LabFolder, LabState},
    lab_command,
    verdict::{Program, ProgramKind, build},
};

/// Builds the node, runs the cluster, and prints what happens.
pub(super) fn run(flags: &Flags, folder: &LabFolder) -> anyhow::Result<ExitCode> {
    let is_started = |lab| folder.state(lab) != LabState::NotStarted;
    let has_started_only_project = || is_started(course::project_lab()) && !course::log_labs().any(is_started);
    let is_project = flags.project || (!flags.solutions && has_started_only_project());
    let labs: Vec<&Lab> = if is_project { vec![course::project_lab()] } else { course::log_labs().collect() };

    let lab_names_in_states = |states: &[LabState]| -> Vec<&str> {
        labs.iter().filter(|lab| states.contains(&folder.state(lab))).map(|lab| lab.name).collect()
    };
    let started = lab_names_in_states(&[LabState::Passed, LabState::Started, LabState::Changed]);
    let not_started = lab_names_in_states(&[LabState::NotStarted]);
    let not_passed = lab_names_in_states(&[LabState::Started, LabState::Changed]);
    let command = lab_command();

    if !not_started.is_empty() && !flags.solutions {
        return Err(invalid(not_started_message(&not_started, is_project)).into());
    }

    let print: fn(&str) = if flags.json { |_| {} } else { |line| say(line) };
    print(&format!("Your rules:    {}", if started.is_empty() { "none".to_owned() } else { started.join(", ") }));
    for (title, names) in [("Not passed:", &not_passed), ("Solutions:", &not_started)] {
        if !names.is_empty() {
            print(&format!("{title:<14} {}", names.join(", ")));
        }
    }
    print("");

    let mut json_report = json!({
        "own": started, "not_passed": not_passed, "solutions": not_started,
        "acknowledged": 0, "text": null, "story": [], "history": null,
    });

    let _lock = folder.lock()?;
    let stop = stop_on_interrupt()?;
    let bug = match build(&write_node_package(folder, &labs, &stop)?)? {
        Ok(executable) => {
            let run_dir = folder.path.join("runs/cluster");
            recreate_dir(&run_dir).with_context(|| format!("cannot create {}", run_dir.display()))?;
            let nodes = Nodes::new(executable, &run_dir, Duration::from_secs(flags.deadline), stop)?;
            run_scenario(&Scenario::new(nodes, print), &run_dir, &mut json_report)?
        }
        Err(_) => Some("your code does not compile (see the compiler's errors)".to_owned()),
    };

    if let Some(history_path) = json_report["history"].as_str() {
        print(&format!("\nHistory:       {} judge {}", called(), quoted(history_path)));
    }
    print("Not tested:    snapshots and membership changes");
    for name in &not_passed {
        print(&format!("Next:          {command} check {name}"));
    }
    let success_message = if not_passed.is_empty() { PASSED_MESSAGE } else { UNCHECKED_MESSAGE };
    print(&format!("\n{}.", bug.as_deref().map_or_else(|| success_message.to_owned(), capitalise)));

    json_report["passed"] = json!(bug.is_none() && not_passed.is_empty());
    json_report["mistake"] = json!(bug);
    if flags.json {
        say(json_report);
    }
    Ok(ExitCode::from(u8::from(bug.is_some())))
}

/// Explains that the cluster needs the labs in `lab_names`, which must not be empty.
fn not_started_message(lab_names: &[&str], is_project: bool) -> String {
    let command = lab_command();
    let first = lab_names[0];
    let option = if is_project { " --project" } else { "" };
    let missing = if lab_names.len() == 1 {
        format!("the lab `{first}`")
    } else {
        format!("these labs: {}", lab_names.join(", "))
    };

    format!(
        "cannot run the cluster, because you haven't started {missing}\n\
         help: run `{command} next {first}`, or use the reference solutions with \
         `{command} cluster --solutions{option}`"
    )
}

/// Writes the cargo package for the node. It uses the reference solution for any lab that the student hasn't started.
fn write_node_package(folder: &LabFolder, labs: &[&Lab], stop: &Arc<AtomicBool>) -> anyhow::Result<Program> {
    folder.update_generated_files()?;
    let package = folder.path.join("judge/node");

    let mut grader_dependency = "";
    for lab in labs {
        let answer =
            if folder.state(lab) == LabState::NotStarted { lab.solution.into() } else { folder.read_answer(lab)? };
        let answer = folder.decode_answer(lab, &answer)?;
        // An answer may import a type from an earlier lab. Only then is the longer build with `paxos-labs` needed.
        if answer.contains("paxos_labs") {
            grader_dependency = "paxos-labs = { path = \"../laboratory/paxos-labs\", default-features = false }\n";
        }
        write_file(&package.join("src").join(lab.name).with_extension("rs"), answer)?;
    }

    // The example becomes `main.rs`. Without its `#[path]` attributes, its modules refer to the files written above.
    let (example, dependencies) =
        if labs[0].is_project { ("project_node", PROJECT_DEPENDENCIES) } else { ("lab_node", LOG_DEPENDENCIES) };
    let example_source = course::embedded_file(&format!("laboratory/paxos-lab-node/examples/{example}.rs"));
    let main_source: String = example_source.split_inclusive('\n').filter(|line| !line.starts_with("#[path")).collect();
    write_file(&package.join("src/main.rs"), main_source)?;

    let manifest = [include_str!("cluster/manifest.toml"), dependencies, grader_dependency].concat();
    write_file(&package.join("Cargo.toml"), manifest)?;
    write_file(&package.join("Cargo.lock"), course::embedded_file("Cargo.lock"))?;

    Ok(Program {
        package_dir: package,
        lab_name: None,
        needs_log: true,
        kind: ProgramKind::Node,
        is_submission: false,
        confined_compiler: None,
        stop: Arc::clone(stop),
    })
}

/// Replaces the previous run's directory with an empty one.
fn recreate_dir(dir: &Path) -> std::io::Result<()> {
    if dir.exists() {
        fs::remove_dir_all(dir)?;
    }
    fs::create_dir_all(dir)
}

/// Runs the scenario, saves its history in `run_dir` and adds the outcome to `json_report`. Returns a description of
/// the bug that it found, if any.
fn run_scenario(scenario: &Scenario, run_dir: &Path, json_report: &mut Value) -> anyhow::Result<Option<String>> {
    let (final_text, bug) = match scenario.run() {
        Ok(text) => (Some(text), None),
        Err(error) => {
            let StudentBug(description) = error.downcast()?;
            (None, Some(description))
        }
    };

    let history = scenario.history();
    let history_path = run_dir.join("history.ndjson");
    save_history(&history.to_calls(), &history_path)?;

    json_report["acknowledged"] = json!(history.acknowledged_write_count());
    json_report["text"] = json!(final_text);
    json_report["story"] = json!(scenario.narration());
    json_report["history"] = json!(history_path.display().to_string());
    Ok(bug)
}

/// The node's dependencies for labs 7 to 12.
const LOG_DEPENDENCIES: &str = r#"paxos-lab-log = { path = "../laboratory/paxos-lab-log" }
paxos-lab-node = { path = "../laboratory/paxos-lab-node", default-features = false }
"#;

/// The node's dependencies for lab 13.
const PROJECT_DEPENDENCIES: &str = r#"paxos-lab-node = { path = "../laboratory/paxos-lab-node" }
paxos-project = { path = "../laboratory/paxos-project" }
paxos-small = { path = "../crates/paxos-small", features = ["serde"] }
serde = { version = "1", features = ["derive"] }
"#;

const PASSED_MESSAGE: &str = "Passed. No acknowledged write was lost or executed twice";
/// Replaces [`PASSED_MESSAGE`] if some answer hasn't passed `lab check`. A single real run proves little: even the
/// starter code of most labs survives one.
const UNCHECKED_MESSAGE: &str = "This run found no bug, but most bugs only appear with a rare ordering of messages. \
                                 Use `lab check` to search for one";
