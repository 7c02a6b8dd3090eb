//! Support for lab 13, the final project, in which a student writes a complete node. This file reports and scores the
//! project's five stages, and implements the `replay` and `compare` commands.

mod suspicious;

use std::{
    env::consts::EXE_EXTENSION,
    fs,
    path::{Path, PathBuf, absolute},
    process::{Command, ExitCode},
    sync::Arc,
};

use anyhow::{Context as _, ensure};
use paxos_quick::{
    flags::lab::{Compare, LabName, Replay},
    output::{invalid, on_stderr, quoted, say},
};
use serde_json::{Value, json};

pub(super) use self::suspicious::suspicious_words;
use super::{
    NOT_COMPILED_MESSAGE, capitalise,
    course::{self, Lab},
    explain_glob_import,
    files::{to_toml_string, write_file, write_if_changed},
    folder::LabFolder,
    lab_command, select_started_lab,
    verdict::{Failure, NEEDS_STAGE_2_MESSAGE, NEEDS_STAGE_3_MESSAGE, Program, ProgramKind, build},
};

/// The names of the stages, which must match those in `paxos-project`.
pub(super) const STAGES: [&str; 5] = ["agree", "fail over", "bad network", "restart", "economy"];

/// Accompanies every verdict that awards points, because some designs with known bugs pass all five stages.
pub(super) const NO_PROOF_NOTE: &str =
    "Passing is no proof that the node is correct, because the grader only samples runs and can miss a bug";

/// Prints the result of every stage, followed by the details of the first one that failed.
pub(super) fn report_failure(folder: &LabFolder, failure: &Failure) -> anyhow::Result<()> {
    let lab = course::project_lab();
    let command = lab_command();

    let format_stage = |(index, name): (usize, &&str)| {
        let status = match failure.stage_mistakes.get(index).map(String::as_str) {
            Some("") => "passed",
            Some(NEEDS_STAGE_2_MESSAGE) => "needs stage 2",
            Some(NEEDS_STAGE_3_MESSAGE) => "needs stage 3",
            Some(_) => "FAILED",
            None => "not graded",
        };
        format!("{} {name}: {status}", index + 1)
    };
    say(STAGES.iter().enumerate().map(format_stage).collect::<Vec<_>>().join("   "));

    let first_failed = failure.stage_mistakes.iter().position(|mistake| !mistake.is_empty()).unwrap_or(0);
    say(format!("\nStage {}: {}.{}", first_failed + 1, capitalise(&failure.mistake), failure.details).trim_end());
    say("");

    if let Some([_, drawing]) = folder.save_failing_run(lab, failure)? {
        if drawing.exists() {
            say(format_args!("Drawing:       {}", drawing.display()));
        }
        say(format_args!("Full run:      {command} replay   (every event, each followed by what your code prints)"));
    }
    say(format_args!("Hint:          {command} hint {}", lab.name));
    Ok(())
}

pub(super) fn report_success() {
    say(format_args!("Passed all five stages: {}.", STAGES.join(", ")));
    say(format_args!("{NO_PROOF_NOTE}."));
    say(format_args!("`{} cluster --project` runs your node as three real processes.", lab_command()));
    say(format_args!("`{} compare` compares it with Multi-Paxos and Raft.", lab_command()));
}

/// Adds the `points` and `stages` fields to a grade. A stage earns a point if its entry in `mistakes` is empty. Stages
/// beyond the end of `mistakes` use `default_mistake`.
pub(super) fn add_points(grade: &mut Value, mistakes: &[String], default_mistake: &str) {
    let score_stage = |(position, name): (usize, &&str)| {
        let description = mistakes.get(position).map_or(default_mistake, String::as_str);
        let mistake = if description.is_empty() { None } else { Some(description) };
        json!({ "stage": position + 1, "name": name, "points": u8::from(mistake.is_none()), "mistake": mistake })
    };

    let stages: Vec<Value> = STAGES.iter().enumerate().map(score_stage).collect();
    grade["points"] = json!(stages.iter().filter(|stage| stage["points"] == 1).count());
    grade["stages"] = json!(stages);
}

/// Adds the same fields as [`add_points`] for an answer that couldn't be graded, with all points set to null.
pub(super) fn add_null_points(grade: &mut Value, reason: &str) {
    add_points(grade, &[], reason);
    grade["points"] = Value::Null;
    for stage in 0..STAGES.len() {
        grade["stages"][stage]["points"] = Value::Null;
    }
}

/// `paxos lab replay`: builds the grader with debug information and replays a saved run.
pub(super) fn replay(flags: &Replay, folder: &LabFolder) -> anyhow::Result<ExitCode> {
    let lab = started_project(folder)?;
    let run_file = flags.file.clone().unwrap_or_else(|| folder.failing_run_path(lab));
    if !run_file.is_file() {
        let help = format!("help: `{} check project` saves a run when a stage fails", lab_command());
        let message = format!("cannot find the saved run {}\n{help}", run_file.display());
        return Err(invalid(message).into());
    }

    let lock = folder.lock()?;
    folder.update_generated_files()?;
    let answer = folder.read_answer(lab)?;
    let grader = folder.write_program(lab, &answer, &Arc::default())?;
    let program = Program { kind: ProgramKind::Replay, ..grader };
    let Some(executable) = build_and_copy(&program, &folder.path.join("target/replay"))? else {
        explain_glob_import(&answer);
        return Ok(ExitCode::FAILURE);
    };
    drop(lock);

    let [program_arg, file_arg] =
        [&executable, &absolute(&run_file)?].map(|path| quoted(&path.display().to_string()).to_string());
    // Print this before the replay, because the node may get stuck in an infinite loop.
    on_stderr(format_args!(
        "To debug this run: rust-gdb --args {program_arg} {file_arg}   (then, for example: break project.rs:50)"
    ));
    run_to_completion(Command::new(executable).arg(run_file))
}

/// `paxos lab compare`: builds and runs the benchmark that compares the student's node with other protocols.
pub(super) fn compare(flags: &Compare, folder: &LabFolder) -> anyhow::Result<ExitCode> {
    let lab = started_project(folder)?;
    let root = paxos_quick::workspace::root().context(
        "cannot build the comparison without this program's source code\n\
         help: run `cargo paxos lab compare` in a clone of the repository",
    )?;
    let main_source = fs::read_to_string(root.join("laboratory/paxos-bench/examples/project.rs"));
    let main_source =
        main_source.with_context(|| format!("cannot read the comparison's source code in {}", root.display()))?;

    let lock = folder.lock()?;
    folder.update_generated_files()?;
    let package = folder.path.join("judge/comparison");
    write_comparison_manifest(&package, &root)?;

    // Without its `#[path]` attribute, the example's `project` module refers to the student's answer.
    let main_source: String = main_source.split_inclusive('\n').filter(|line| !line.starts_with("#[path")).collect();
    write_if_changed(&package.join("src/main.rs"), &main_source)?;
    write_if_changed(&package.join("src/project.rs"), &folder.decode_answer(lab, &folder.read_answer(lab)?)?)?;

    let program = Program {
        package_dir: package,
        lab_name: None,
        needs_log: false,
        kind: ProgramKind::Comparison,
        is_submission: false,
        confined_compiler: None,
        stop: Arc::default(),
    };
    let Some(executable) = build_and_copy(&program, &folder.path.join("target/compare"))? else {
        return Ok(ExitCode::FAILURE);
    };
    drop(lock);

    let mut command = Command::new(executable);
    command.arg("--quick").args(flags.changes.iter().map(|change| format!("--set={change}")));
    command.args(flags.out.iter().flat_map(|out| [Path::new("--out"), out]));
    run_to_completion(command.args(["--", &flags.scenario]))
}

/// Writes the manifest and lock file of the comparison, which depends on the crates in the workspace at `root`.
fn write_comparison_manifest(package: &Path, root: &Path) -> anyhow::Result<()> {
    let dependencies = [
        ("laboratory", "paxos-bench", "default-features = false"),
        ("laboratory", "paxos-project", "features = []"),
        ("crates", "paxos-codec", "features = []"),
        ("crates", "paxos-small", "features = [\"serde\"]"),
    ];
    let mut manifest = include_str!("project/manifest.toml").to_owned();
    for (parent, name, options) in dependencies {
        manifest += &format!("{name} = {{ path = {}, {options} }}\n", to_toml_string(&root.join(parent).join(name))?);
    }

    write_if_changed(&package.join("Cargo.toml"), &manifest)?;
    write_file(&package.join("Cargo.lock"), course::embedded_file("Cargo.lock"))
}

/// Returns lab 13, or an error if the student hasn't started it.
fn started_project(folder: &LabFolder) -> anyhow::Result<&'static Lab> {
    select_started_lab(&LabName { lab: Some(course::project_lab().name.to_owned()) }, folder)
}

/// Builds a program and copies it to `destination`, where later checks won't overwrite it. If the answer doesn't
/// compile, prints a message and returns `None`.
fn build_and_copy(program: &Program, destination: &Path) -> anyhow::Result<Option<PathBuf>> {
    let Ok(executable) = build(program)? else {
        say(NOT_COMPILED_MESSAGE);
        return Ok(None);
    };

    let destination = destination.with_extension(EXE_EXTENSION);
    _ = fs::remove_file(&destination); // a debugger may still have the last copy open
    fs::copy(executable, &destination).with_context(|| format!("cannot write {}", destination.display()))?;
    Ok(Some(destination))
}

/// Runs a command to completion and passes on exit codes 0 (passed) and 2 (invalid input). Code 4 means that the
/// command itself failed. Anything else, such as a panic in the node, counts as a failure of the answer.
fn run_to_completion(command: &mut Command) -> anyhow::Result<ExitCode> {
    let code = command.status().context("cannot start the program")?.code();
    ensure!(code != Some(4), "the command failed (see the error above)");
    Ok(ExitCode::from(if let Some(code @ (0 | 2)) = code { code as u8 } else { 1 }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stage_names_match_the_grader() {
        assert_eq!(paxos_project::Stage::ALL.map(|stage| stage.to_string()), STAGES);
    }
}
