//! Lab 13: the verdicts of its stages, their points, and the commands `replay` and `compare`.

mod rule;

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

pub(super) use self::rule::suspicious;
use super::{
    NOT_COMPILED, begun, capital,
    course::{self, Course},
    files::{as_toml, write, write_new},
    folder::Folder,
    lab,
    verdict::{Broken, NEEDS_BAD_NETWORK, NEEDS_FAIL_OVER, Part, Program, build},
};

/// The names of the stages, as in `paxos-project`.
pub(super) const STAGES: [&str; 5] = ["agree", "fail over", "bad network", "restart", "economy"];

/// Prints the verdict of each stage, and the run of the first one that has failed.
pub(super) fn report(folder: &Folder, broken: &Broken) -> anyhow::Result<()> {
    let (course, lab) = (course::project(), lab());
    let told = broken.stages.iter().position(|mistake| !mistake.is_empty()).unwrap_or(0);
    let result = |(position, name): (usize, &&str)| match broken.stages.get(position).map(String::as_str) {
        Some("") => format!("{} {name}: passed", position + 1),
        Some(NEEDS_FAIL_OVER) => format!("{} {name}: needs stage 2", position + 1),
        Some(NEEDS_BAD_NETWORK) => format!("{} {name}: needs stage 3", position + 1),
        None => format!("{} {name}: not graded", position + 1),
        Some(_) => format!("{} {name}: FAILED", position + 1),
    };
    say(STAGES.iter().enumerate().map(result).collect::<Vec<_>>().join("   "));
    say(format!("\nStage {}: {}.{}", told + 1, capital(&broken.mistake), broken.details).trim_end());
    say("");
    if let Some([_, drawing]) = folder.save(course, broken)? {
        if drawing.exists() {
            say(format_args!("Drawing:       {}", drawing.display()));
        }
        say(format_args!("Full run:      {lab} replay"));
    }
    say(format_args!("Hint:          {lab} hint {}", course.name));
    Ok(())
}

pub(super) fn congratulate() {
    say(format_args!("Passed all five stages: {}.", STAGES.join(", ")));
    say(format_args!("`{} cluster --project` runs your node as three real processes.", lab()));
    say(format_args!("`{} compare` compares it with Multi-Paxos and Raft.", lab()));
}

/// Adds the points to a grade. `mistakes` are the verdicts of the first stages, and `rest` is that of all others. An
/// empty verdict gives a point.
pub(super) fn add_points(grade: &mut Value, mistakes: &[String], rest: &str) {
    let stage = |(position, name): (usize, &&str)| {
        let mistake = Some(mistakes.get(position).map_or(rest, String::as_str)).filter(|text| !text.is_empty());
        json!({ "stage": position + 1, "name": name, "points": u8::from(mistake.is_none()), "mistake": mistake })
    };
    let stages: Vec<Value> = STAGES.iter().enumerate().map(stage).collect();
    grade["points"] = json!(stages.iter().filter(|stage| stage["points"] == 1).count());
    grade["stages"] = json!(stages);
}

/// Adds the same fields to a grade that has no points, because of `cause`.
pub(super) fn add_no_points(grade: &mut Value, cause: &str) {
    add_points(grade, &[], cause);
    grade["points"] = Value::Null;
    (0..STAGES.len()).for_each(|stage| grade["stages"][stage]["points"] = Value::Null);
}

/// Builds the judge for a debugger, and repeats a saved run with it.
pub(super) fn replay(flags: &Replay, folder: &Folder) -> anyhow::Result<ExitCode> {
    let course = own(folder)?;
    let run = flags.file.clone().unwrap_or_else(|| folder.run(course));
    if !run.is_file() {
        let help = format!("help: `{} check project` saves a run when a stage fails", lab());
        let problem = format!("cannot find the saved run {}\n{help}", run.display());
        return Err(invalid(problem).into());
    }
    let lock = folder.lock()?;
    folder.update()?;
    let program = Program { part: Part::Replay, ..folder.program(course, &folder.read(course)?, &Arc::default())? };
    let Some(built) = kept(&program, &folder.path.join("target/replay"))? else { return Ok(ExitCode::FAILURE) };
    drop(lock);
    let [program, file] = [&built, &absolute(&run)?].map(|path| quoted(&path.display().to_string()).to_string());
    // This comes first, because a step of the node may have no end.
    on_stderr(format_args!(
        "To debug this run: rust-gdb --args {program} {file}   (then, for example: break project.rs:50)"
    ));
    ended(Command::new(built).arg(run))
}

/// Builds the comparison with the node of the student, and runs it.
pub(super) fn compare(flags: &Compare, folder: &Folder) -> anyhow::Result<ExitCode> {
    let course = own(folder)?;
    let root = paxos_quick::workspace::root().context(
        "cannot build the comparison without this program's source code\n\
         help: run `cargo paxos lab compare` in a clone of the repository",
    )?;
    let main = fs::read_to_string(root.join("laboratory/paxos-bench/examples/project.rs"));
    let main = main.with_context(|| format!("cannot read the comparison's source code in {}", root.display()))?;
    let lock = folder.lock()?;
    folder.update()?;
    let package = folder.path.join("judge/comparison");
    let crates = [
        ("laboratory", "paxos-bench", "default-features = false"),
        ("laboratory", "paxos-project", "features = []"),
        ("crates", "paxos-codec", "features = []"),
        ("crates", "paxos-small", "features = [\"serde\"]"),
    ];
    let mut manifest = include_str!("project/manifest.toml").to_owned();
    for (kind, name, more) in crates {
        manifest += &format!("{name} = {{ path = {}, {more} }}\n", as_toml(&root.join(kind).join(name))?);
    }
    write_new(&package.join("Cargo.toml"), &manifest)?;
    write(&package.join("Cargo.lock"), course::source("Cargo.lock"))?;
    let main: String = main.split_inclusive('\n').filter(|line| !line.starts_with("#[path")).collect();
    write_new(&package.join("src/main.rs"), &main)?;
    write_new(&package.join("src/project.rs"), &folder.decoded(course, &folder.read(course)?)?)?;
    let (part, stop) = (Part::Comparison, Arc::default());
    let program = Program { package, lab: None, is_log: false, part, is_graded: false, stop };
    let Some(built) = kept(&program, &folder.path.join("target/compare"))? else { return Ok(ExitCode::FAILURE) };
    drop(lock);
    let mut command = Command::new(built);
    command.arg("--quick").args(flags.changes.iter().map(|change| format!("--set={change}")));
    command.args(flags.out.iter().flat_map(|out| [Path::new("--out"), out]));
    ended(command.args(["--", &flags.scenario]))
}

/// The project, which the student must have begun.
fn own(folder: &Folder) -> anyhow::Result<&'static Course> {
    begun(&LabName { lab: Some(course::project().name.to_owned()) }, folder)
}

/// Builds a program, and copies it to `place`, where no later check replaces it. `None` if the answer does not compile.
fn kept(program: &Program, place: &Path) -> anyhow::Result<Option<PathBuf>> {
    let Ok(built) = build(program)? else {
        say(NOT_COMPILED);
        return Ok(None);
    };
    let place = place.with_extension(EXE_EXTENSION);
    _ = fs::remove_file(&place); // a debugger may still have the last copy open
    fs::copy(built, &place).with_context(|| format!("cannot write {}", place.display()))?;
    Ok(Some(place))
}

/// Runs a program, and returns its exit code. A panic of the node is a failure of the answer.
fn ended(command: &mut Command) -> anyhow::Result<ExitCode> {
    let code = command.status().context("cannot start the program")?.code();
    ensure!(code != Some(4), "the command failed (see the error above)");
    Ok(ExitCode::from(if let Some(code @ (0 | 2)) = code { code as u8 } else { 1 }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stages_have_the_names_of_the_judge() {
        assert_eq!(paxos_project::Stage::ALL.map(|stage| stage.to_string()), STAGES);
    }
}
