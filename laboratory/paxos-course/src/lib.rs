//! The `paxos lab` command. In a lab, a student implements one rule of Paxos, and a grader searches for a run in which
//! the student's version fails.
//!
//! The grader is the `paxos-labs` crate. This program embeds the grader's source code and copies it into the student's
//! folder. Cargo builds the grader there once, and after each edit recompiles only the student's file.
//!
//! - `course.rs` holds the files for each lab.
//! - `folder.rs` manages the student's folder, using the functions in `files.rs`. `encoding.rs` reads a student's
//!   answer.
//! - `verdict.rs` builds and runs the grader within the limits set in `limits.rs`, then reads its verdict.
//! - `page.rs` shows an answer in the browser, using the `paxos play` page.
//! - `grade.rs` grades many students' answers at once.
//! - `cluster.rs` runs a student's replicated log as three real processes.
//! - `project.rs` contains the code specific to lab 13, whose grader is the `paxos-project` crate.
//!
//! # Adding a single-decree lab
//!
//! Each single-decree lab is a folder in `laboratory/paxos-labs/labs`. It contains starter code, three hints, a
//! solution, and wrong versions named after the corresponding mutants (protocols with one deliberate bug).
//!
//! 1. Create the folder. Its `main.rs` plugs the student's function into one of the node's rules, and `chapter.txt`
//!    specifies the chapter that explains the rule.
//! 2. Add the solution and the wrong versions to `src/answers.rs`.
//! 3. Add the rule to `src/rules.rs` and call it from `src/roles`.
//! 4. Write a file like `src/choose.rs`, containing the rule's test cases and a sentence that explains each mistake.
//! 5. Add the lab to `src/lab.rs` and its starter code to `tests/verdicts/main.rs`.
//! 6. Run `UPDATE_GOLDEN=1 cargo test -p paxos-labs` to record the verdicts. The test fails if two wrong versions get
//!    the same explanation. In that case, describe what the rule does in `src/lab.rs`, following the entry for M3.
//!
//! # Adding a replicated log lab
//!
//! The node and the labs are in `laboratory/paxos-lab-log`, and their grader is in `laboratory/paxos-labs`.
//!
//! 1. In `paxos-lab-log`, copy one of the folders in `labs` and write its starter code, hints, solution, `chapter.txt`
//!    and `main.rs`. The wrong versions are functions in `wrong.rs`.
//! 2. Add the types provided to the student to `src/given.rs`. Add the rule to `src/rules.rs` and call it from
//!    `src/node`.
//! 3. Add the files to `src/answers.rs` and list the wrong versions in `src/wrong.rs`. For each wrong version, write a
//!    run that triggers the mistake and save it as `wrong/NAME.script`. The grader also uses these runs as starting
//!    points for its searches.
//! 4. In `paxos-labs`, write a file like `src/log/takeover.rs`, containing both small and long test cases and a
//!    sentence that explains each wrong result. Don't compare the result with the solution's, because more than one
//!    result can be correct. Add the lab to `src/log/verdict.rs` and `tests/log/main.rs`.
//! 5. Add a correct answer that differs from the solution to `tests/log/correct.rs`.
//! 6. Run `UPDATE_GOLDEN=1 cargo test -p paxos-labs --test log` to record each run with its verdict. The test fails if
//!    two wrong versions get the same explanation.

mod cluster;
mod course;
mod encoding;
mod files;
mod folder;
mod grade;
mod limits;
mod page;
mod project;
mod verdict;

use std::{
    process::ExitCode,
    sync::{Arc, OnceLock},
    thread,
    time::Duration,
};

use paxos_quick::{
    flags::lab::{Check, Lab, LabCommand, LabName, Play},
    output::{called, grouped, invalid, on_stderr, quoted, say},
};

use self::{
    course::Course,
    folder::{Folder, State, own_name},
    verdict::{Verdict, judge},
};

/// Runs `paxos lab`. Its `--help` explains the exit codes.
///
/// # Errors
///
/// If the arguments are invalid, if the folder of the student cannot be read or written, or if cargo cannot build the
/// judge.
pub fn run(flags: &Lab) -> anyhow::Result<ExitCode> {
    if let Some(dir) = &flags.dir {
        _ = DIR.set(format!(" --dir {}", quoted(&dir.display().to_string())));
    }
    let folder = Folder::find(flags.dir.as_deref()).map_err(invalid)?;
    match &flags.task {
        None => list(&folder),
        Some(LabCommand::Next(LabName { lab: None })) => next(&folder)?,
        Some(LabCommand::Next(name)) => begin(&folder, find(name, &folder)?)?,
        Some(LabCommand::Solution(name)) => say(own_name(find(name, &folder)?.solution.trim_end())),
        Some(LabCommand::Hint(name)) => hint(&folder, begun(name, &folder)?)?,
        Some(LabCommand::Watch(name)) => watch(&folder, begun(name, &folder)?)?,
        Some(LabCommand::Reset(name)) => {
            let course = begun(name, &folder)?;
            let copy = folder.reset(course)?;
            let (file, copy) = (folder.answer(course), copy.display());
            say(format_args!("Restored the starter code in {file}. Your previous answer is saved as {copy}."));
        }
        Some(LabCommand::Check(Check { name, seed })) => {
            let (has_passed, _) = check(&folder, begun(name, &folder)?, *seed)?;
            return Ok(ExitCode::from(u8::from(!has_passed)));
        }
        Some(LabCommand::Play(Play { name, page })) => {
            let course = begun(name, &folder)?;
            let Some(failed) = page::play(&folder, course, page)? else { return Ok(ExitCode::SUCCESS) };
            report(&folder, course, &folder.read(course)?, failed)?;
            return Ok(ExitCode::FAILURE);
        }
        Some(LabCommand::Cluster(flags)) => return cluster::run(flags, &folder),
        Some(LabCommand::Replay(flags)) => return project::replay(flags, &folder),
        Some(LabCommand::Compare(flags)) => return project::compare(flags, &folder),
        Some(LabCommand::Grade(flags)) => return grade::run(flags, &folder),
    }
    Ok(ExitCode::SUCCESS)
}

/// The command `lab`, as the student must type it for the same folder.
fn lab() -> String {
    format!("{} lab{}", called(), DIR.get().map_or("", String::as_str))
}

/// The verdict about an answer that does not compile.
const NOT_COMPILED: &str = "Your code does not compile. See the compiler's errors above.";

/// The option with the folder. Empty if the student has not given it.
static DIR: OnceLock<String> = OnceLock::new();

/// The lab with this name. Without a name, the lab whose answer the student saved last.
fn find(name: &LabName, folder: &Folder) -> anyhow::Result<&'static Course> {
    let all = course::all();
    let Some(name) = &name.lab else {
        let last = all.iter().filter_map(|course| Some((folder.saved(course)?, course))).max_by_key(|(time, _)| *time);
        return Ok(last.map_or(&all[0], |(_, course)| course));
    };
    named(name)
}

/// The lab with this name or number.
fn named(name: &str) -> anyhow::Result<&'static Course> {
    let all = course::all();
    all.iter().find(|course| course.name.eq_ignore_ascii_case(name) || name == course.number.to_string()).ok_or_else(
        || {
            let names: Vec<&str> = all.iter().map(|course| course.name).collect();
            let (last, names) = (all.len(), names.join(", "));
            invalid(format_args!("unknown lab `{name}`: expected a number from 1 to {last} or one of {names}")).into()
        },
    )
}

/// The same as [`find`], for a lab that the student must have begun.
fn begun(name: &LabName, folder: &Folder) -> anyhow::Result<&'static Course> {
    let course = find(name, folder)?;
    if folder.state(course) == State::New {
        let problem =
            format!("you haven't started the lab `{}`\nhelp: start it with `{} next {0}`", course.name, lab());
        return Err(invalid(problem).into());
    }
    Ok(course)
}

fn list(folder: &Folder) {
    for course in course::all() {
        let state = match folder.state(course) {
            State::New => "",
            State::Begun => "started",
            State::Passed => "passed",
            State::Changed => "changed",
        };
        say(format_args!("{:<2} {:<8} {state:<7} {}", course.number, course.name, course.question));
    }
    say(format_args!("\nYour folder is {}. `{} next` starts the next lab.", folder.path.display(), lab()));
    say(format_args!("Labs 7 to 12 build a replicated log. `{} cluster` runs it as three real processes.", lab()));
}

/// Begins the first lab that the student has not begun.
fn next(folder: &Folder) -> anyhow::Result<()> {
    let all = course::all();
    if let Some(open) = all.iter().find(|course| folder.state(course) == State::Begun) {
        let (name, file) = (open.name, folder.answer(open));
        say(format_args!("You haven't passed the lab `{name}` yet. Edit {file} and run `{} check {name}`.", lab()));
        say(format_args!("To start a different lab instead, run `{} next NAME`.", lab()));
    } else if let Some(course) = all.iter().find(|course| folder.state(course) == State::New) {
        begin(folder, course)?;
    } else {
        say(format_args!("You have passed all labs. `{} cluster` runs your log as three real processes.", lab()));
    }
    Ok(())
}

/// Begins a lab. If the student has already begun it, changes nothing.
fn begin(folder: &Folder, course: &Course) -> anyhow::Result<()> {
    if folder.state(course) == State::New {
        folder.begin(course)?;
    }
    say(format_args!("Lab {}, {}: {}\n", course.number, course.name, course.question));
    say(format_args!("1. Edit {}.", folder.answer(course)));
    let what = if course.name == "catch" {
        "It runs your tests against each buggy version of Paxos."
    } else if course.is_project {
        "It grades your node in five stages, described in docs/src/project.md in the repository."
    } else {
        "It searches for the shortest run that breaks your answer."
    };
    say(format_args!("2. Run `{} check {}`. {what}", lab(), course.name));
    say(format_args!("3. If you need help, run `{} hint {}`.", lab(), course.name));
    Ok(())
}

/// Judges an answer. Returns whether it has passed, and the answer.
fn check(folder: &Folder, course: &Course, seed: u64) -> anyhow::Result<(bool, Vec<u8>)> {
    let _lock = folder.lock()?;
    loop {
        let answer = folder.read(course)?;
        folder.update()?;
        let verdict = judge(&folder.program(course, &answer, &Arc::default())?.with_seed(seed))?;
        if folder.read(course)? == answer {
            return Ok((report(folder, course, &answer, verdict)?, answer));
        }
        on_stderr(format_args!("{} changed during the check. Checking it again.", folder.answer(course)));
    }
}

/// Prints the verdict about `answer`, and saves what belongs to it. Returns whether the answer has passed.
fn report(folder: &Folder, course: &Course, answer: &[u8], verdict: Verdict) -> anyhow::Result<bool> {
    if !matches!(verdict, Verdict::Passed { .. }) {
        folder.failed(course, answer)?;
    }
    let broken = match verdict {
        Verdict::Broken(broken) if course.is_project => return project::report(folder, &broken).map(|()| false),
        Verdict::Broken(broken) => broken,
        Verdict::NotCompiled(_) => {
            say(NOT_COMPILED);
            say("note: the grader reads only this file and relies on the starter code's public names and types");
            return Ok(false);
        }
        Verdict::Passed { .. } if course.is_project => {
            folder.passed(course, answer)?;
            project::congratulate();
            return Ok(true);
        }
        Verdict::Passed { states } => {
            folder.passed(course, answer)?;
            let (searched, lab, name) = (grouped(states), lab(), course.name);
            let searched = format!(" The grader explored {searched} states and found no run that breaks your rule.");
            say(format_args!("Passed.{}", if 0 < states { searched.as_str() } else { "" }));
            let has_log = course.is_log && course::of_log().all(|course| folder.state(course) == State::Passed);
            let (task, does) =
                if has_log { ("cluster", "runs your whole log") } else { ("next", "starts the next lab") };
            say(format_args!("`{lab} solution {name}` explains a solution, and `{lab} {task}` {does}."));
            return Ok(true);
        }
    };
    say(format!("{}.{}", capital(&broken.mistake), broken.details).trim_end());
    if let Some([script, drawing]) = folder.save(course, &broken)? {
        say(format_args!("\nDrawing:       {}", drawing.display()));
        if !broken.own.is_empty() {
            say(format_args!("Step by step:  {} play {}", lab(), course.name));
        }
        say(format_args!("Saved run:     {} play {}", called(), quoted(&script.display().to_string())));
        say(format_args!("               {}", broken.plays));
    }
    let chapter = if broken.chapter.is_empty() { course.chapter } else { &broken.chapter };
    say(format_args!("Read:          {chapter} in the repository"));
    say(format_args!("Hint:          {} hint {}", lab(), course.name));
    // A long run pushes the first sentence out of the terminal.
    say(format_args!("\n{}.", capital(&broken.mistake)));
    Ok(false)
}

/// The text with a capital letter at the beginning, except for the name of a node.
fn capital(text: &str) -> String {
    let is_node = text.chars().nth(1).is_some_and(|second| second.is_ascii_digit());
    let mut letters = text.chars();
    match letters.next().filter(|_| !is_node) {
        Some(first) => first.to_uppercase().chain(letters).collect(),
        None => text.to_owned(),
    }
}

fn hint(folder: &Folder, course: &Course) -> anyhow::Result<()> {
    let shown = folder.next_hint(course)?;
    let many = course.hints.len();
    say(format_args!("Hint {shown} of {many}: {}", own_name(course.hints[shown - 1])));
    if shown == many {
        say(format_args!("\nThis was the last hint. `{} solution {}` prints a solution.", lab(), course.name));
    }
    Ok(())
}

/// Checks the answer each time its file changes, until the answer passes.
fn watch(folder: &Folder, course: &Course) -> anyhow::Result<()> {
    loop {
        let (has_passed, checked) = check(folder, course, 0)?;
        if has_passed {
            return Ok(());
        }
        say(format_args!("\nWaiting for you to save {}. Press Ctrl-C to stop.\n", folder.answer(course)));
        // An editor can replace the file, so it can be missing for a moment.
        while folder.read(course).map_or(true, |now| now == checked) {
            thread::sleep(Duration::from_millis(200));
        }
    }
}
