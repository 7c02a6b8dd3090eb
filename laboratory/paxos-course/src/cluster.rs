//! `paxos lab cluster`: the answers to the labs 7 to 12, or the node of lab 13, run as three real processes.
//!
//! This file builds the node, which is `paxos-lab-node` with the rules of the student, and prints the result. Only the
//! nodes call these rules, so no answer can stop this program.
//!
//! - `story.rs` is the run: what the clients do, and when nodes are killed.
//! - `nodes.rs` starts and kills the processes, and sends requests to them.
//! - `history.rs` judges the answers that the clients have received.

mod history;
mod nodes;
mod story;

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

use self::{history::Mistake, nodes::Nodes, story::Story};
use super::{
    capital,
    course::{self, Course},
    files::write,
    folder::{Folder, State},
    lab,
    verdict::{Part, Program, build},
};

/// Builds the node, runs the cluster, and prints what happens.
pub(super) fn run(flags: &Flags, folder: &Folder) -> anyhow::Result<ExitCode> {
    let is_begun = |course| folder.state(course) != State::New;
    let is_project =
        flags.project || !flags.solutions && is_begun(course::project()) && !course::of_log().any(is_begun);
    let courses: Vec<&Course> = if is_project { vec![course::project()] } else { course::of_log().collect() };
    let labs = |states: &[State]| -> Vec<&str> {
        courses.iter().filter(|course| states.contains(&folder.state(course))).map(|course| course.name).collect()
    };
    let own = labs(&[State::Passed, State::Begun, State::Changed]);
    let (new, open, lab) = (labs(&[State::New]), labs(&[State::Begun, State::Changed]), lab());
    if let Some(first) = new.first().filter(|_| !flags.solutions) {
        let option = if is_project { " --project" } else { "" };
        let missing =
            if new.len() == 1 { format!("the lab `{first}`") } else { format!("these labs: {}", new.join(", ")) };
        let problem = format!(
            "cannot run the cluster, because you haven't started {missing}\n\
             help: run `{lab} next {first}`, or use the reference solutions with `{lab} cluster --solutions{option}`"
        );
        return Err(invalid(problem).into());
    }
    let tell: fn(&str) = if flags.json { |_| {} } else { |line| say(line) };
    tell(&format!("Your rules:    {}", if own.is_empty() { "none".to_owned() } else { own.join(", ") }));
    for (title, labs) in [("Not passed:", &open), ("Solutions:", &new)] {
        if !labs.is_empty() {
            tell(&format!("{title:<14} {}", labs.join(", ")));
        }
    }
    tell("");
    let mut result = json!({
        "own": own, "not_passed": open, "solutions": new, "acknowledged": 0, "text": null, "story": [], "history": null,
    });
    let (_lock, stop) = (folder.lock()?, stop_on_interrupt()?);
    let mistake = match build(&program(folder, &courses, &stop)?)? {
        Ok(node) => {
            let place = folder.path.join("runs/cluster");
            empty(&place).with_context(|| format!("cannot create {}", place.display()))?;
            let nodes = Nodes::new(node, &place, Duration::from_secs(flags.patience), stop)?;
            run_story(&Story::new(nodes, tell), &place, &mut result)?
        }
        Err(_) => Some("your code does not compile (see the compiler's errors)".to_owned()),
    };
    if let Some(history) = result["history"].as_str() {
        tell(&format!("\nHistory:       {} judge {}", called(), quoted(history)));
    }
    tell("Not tested:    snapshots and membership changes");
    for open in &open {
        tell(&format!("Next:          {lab} check {open}"));
    }
    let right = if open.is_empty() { PASSED } else { UNCHECKED };
    tell(&format!("\n{}.", mistake.as_deref().map_or_else(|| right.to_owned(), capital)));
    (result["passed"], result["mistake"]) = (json!(mistake.is_none() && open.is_empty()), json!(mistake));
    if flags.json {
        say(result);
    }
    Ok(ExitCode::from(u8::from(mistake.is_some())))
}

/// Writes the package of the node, with the solution of each lab that the student has not begun.
fn program(folder: &Folder, courses: &[&Course], stop: &Arc<AtomicBool>) -> anyhow::Result<Program> {
    folder.update()?;
    let package = folder.path.join("judge/node");
    let mut judge = "";
    for course in courses {
        let answer = if folder.state(course) == State::New { course.solution.into() } else { folder.read(course)? };
        let answer = folder.decoded(course, &answer)?;
        // An answer can import a type from an earlier lab. Only then is the longer build necessary.
        if answer.contains("paxos_labs") {
            judge = "paxos-labs = { path = \"../laboratory/paxos-labs\", default-features = false }\n";
        }
        write(&package.join("src").join(course.name).with_extension("rs"), answer)?;
    }
    let (example, crates) = if courses[0].is_project { ("project_node", PROJECT) } else { ("lab_node", LOG) };
    let main = course::source(&format!("laboratory/paxos-lab-node/examples/{example}.rs")).split_inclusive('\n');
    write(&package.join("src/main.rs"), main.filter(|line| !line.starts_with("#[path")).collect::<String>())?;
    write(&package.join("Cargo.toml"), [include_str!("cluster/manifest.toml"), crates, judge].concat())?;
    write(&package.join("Cargo.lock"), course::source("Cargo.lock"))?;
    Ok(Program { package, lab: None, is_log: true, part: Part::Node, is_graded: false, stop: Arc::clone(stop) })
}

/// Replaces the folder of the last run with an empty one.
fn empty(place: &Path) -> std::io::Result<()> {
    if place.exists() {
        fs::remove_dir_all(place)?;
    }
    fs::create_dir_all(place)
}

/// Saves the history in `place`, and adds what has happened to `result`. Returns the mistake of the log, if it has one.
fn run_story(story: &Story, place: &Path, result: &mut Value) -> anyhow::Result<Option<String>> {
    let (text, mistake) = match story.run() {
        Ok(text) => (Some(text), None),
        Err(error) => (None, Some(error.downcast::<Mistake>()?.0)),
    };
    let (history, file) = (story.history(), place.join("history.ndjson"));
    save_history(&history.calls(), &file)?;
    result["acknowledged"] = json!(history.acknowledged());
    result["text"] = json!(text);
    result["story"] = json!(story.lines());
    result["history"] = json!(file.display().to_string());
    Ok(mistake)
}

/// The dependencies of the node for the labs 7 to 12, and for lab 13.
const LOG: &str = r#"paxos-lab-log = { path = "../laboratory/paxos-lab-log" }
paxos-lab-node = { path = "../laboratory/paxos-lab-node", default-features = false }
"#;
const PROJECT: &str = r#"paxos-lab-node = { path = "../laboratory/paxos-lab-node" }
paxos-project = { path = "../laboratory/paxos-project" }
paxos-small = { path = "../crates/paxos-small", features = ["serde"] }
serde = { version = "1", features = ["derive"] }
"#;
const PASSED: &str = "Passed. No acknowledged write was lost or executed twice";
/// Most starters survive one real run.
const UNCHECKED: &str = "This run found no bug, but most bugs only appear with a rare ordering of messages. Use \
                         `lab check` to search for one";
