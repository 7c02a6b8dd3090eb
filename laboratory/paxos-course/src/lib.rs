//! The `paxos lab` command. In a lab, a student implements one rule of Paxos, and a grader searches for a run in which
//! the student's version fails.
//!
//! The grader is the `paxos-labs` crate. This program embeds the grader's source code and copies it into the student's
//! folder. Cargo builds the grader there once, and after each edit recompiles only the student's file.
//!
//! - `course.rs` lists the labs and holds their files.
//! - `folder.rs` manages the student's folder, using the functions in `files.rs`. `encoding.rs` decodes a student's
//!   answer.
//! - `verdict.rs` builds and runs the grader within the limits set in `limits.rs`, then reads its verdict.
//! - `page.rs` shows an answer in the browser, using the `paxos play` page.
//! - `grade.rs` grades many students' answers at once, and `sandbox.rs` confines them.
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
//! 2. Add the types provided to the student to `src/student_api.rs`. Add the rule to `src/rules.rs` and call it from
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
mod sandbox;
mod verdict;

use std::{
    process::ExitCode,
    sync::{Arc, OnceLock},
    thread,
    time::Duration,
};

use paxos_quick::{
    flags::lab::{Check, Lab as LabFlags, LabCommand, LabName, Play},
    output::{called, grouped, invalid, on_stderr, quoted, say},
};

use self::{
    course::Lab,
    folder::{LabFolder, LabState, with_program_name},
    verdict::{Failure, Verdict, grade_answer},
};

/// Runs `paxos lab`. Its `--help` explains the exit codes.
///
/// # Errors
///
/// Returns an error if the arguments are invalid, if the student's folder can't be read or written, or if cargo can't
/// build the grader.
pub fn run(flags: &LabFlags) -> anyhow::Result<ExitCode> {
    sandbox::enter_if_requested()?;

    if let Some(dir) = &flags.dir {
        _ = DIR_OPTION.set(format!(" --dir {}", quoted(&dir.display().to_string())));
    }
    let folder = LabFolder::locate(flags.dir.as_deref()).map_err(invalid)?;

    match &flags.task {
        None => list_labs(&folder),
        Some(LabCommand::Next(LabName { lab: None })) => start_next_lab(&folder)?,
        Some(LabCommand::Next(name)) => start_lab(&folder, select_lab(name, &folder)?)?,
        Some(LabCommand::Solution(name)) => say(with_program_name(select_lab(name, &folder)?.solution.trim_end())),
        Some(LabCommand::Hint(name)) => show_next_hint(&folder, select_started_lab(name, &folder)?)?,
        Some(LabCommand::Watch(name)) => watch_answer(&folder, select_started_lab(name, &folder)?)?,
        Some(LabCommand::Reset(name)) => {
            let lab = select_started_lab(name, &folder)?;
            let backup = folder.reset(lab)?;
            let file = folder.display_answer_path(lab);
            let backup = backup.display();
            say(format_args!("Restored the starter code in {file}. Your previous answer is saved as {backup}."));
        }
        Some(LabCommand::Check(Check { name, seed })) => {
            let (has_passed, _) = check_answer(&folder, select_started_lab(name, &folder)?, *seed)?;
            return Ok(ExitCode::from(u8::from(!has_passed)));
        }
        Some(LabCommand::Play(Play { name, page })) => {
            let lab = select_started_lab(name, &folder)?;
            let Some(verdict) = page::play(&folder, lab, page)? else { return Ok(ExitCode::SUCCESS) };
            report_verdict(&folder, lab, &folder.read_answer(lab)?, verdict)?;
            return Ok(ExitCode::FAILURE);
        }
        Some(LabCommand::Cluster(flags)) => return cluster::run(flags, &folder),
        Some(LabCommand::Replay(flags)) => return project::replay(flags, &folder),
        Some(LabCommand::Compare(flags)) => return project::compare(flags, &folder),
        Some(LabCommand::Grade(flags)) => return grade::run(flags, &folder),
    }

    Ok(ExitCode::SUCCESS)
}

/// Returns the `lab` command as the student has to type it, including `--dir` if they used that option.
fn lab_command() -> String {
    format!("{} lab{}", called(), DIR_OPTION.get().map_or("", String::as_str))
}

const WATCH_POLL_INTERVAL: Duration = Duration::from_millis(200);
const NOT_COMPILED_MESSAGE: &str = "Your code does not compile. See the compiler's errors above.";

/// The `--dir` option and its argument, for repeating in suggested commands. Unset if the student didn't pass it.
static DIR_OPTION: OnceLock<String> = OnceLock::new();

/// Returns the lab named on the command line. Defaults to the lab whose answer was saved most recently, or to the first
/// lab if there are no answers yet.
fn select_lab(name: &LabName, folder: &LabFolder) -> anyhow::Result<&'static Lab> {
    let labs = course::all_labs();
    if let Some(name) = &name.lab {
        return find_lab(name);
    }

    let saved_answers = labs.iter().filter_map(|lab| Some((folder.answer_modified_at(lab)?, lab)));
    let latest_answer = saved_answers.max_by_key(|(modified_at, _)| *modified_at);
    Ok(latest_answer.map_or(&labs[0], |(_, lab)| lab))
}

/// Looks up a lab by its name or number.
fn find_lab(name: &str) -> anyhow::Result<&'static Lab> {
    let labs = course::all_labs();
    let is_match = |lab: &&Lab| lab.name.eq_ignore_ascii_case(name) || name == lab.number.to_string();
    labs.iter().find(is_match).ok_or_else(|| {
        let names = labs.iter().map(|lab| lab.name).collect::<Vec<_>>().join(", ");
        let count = labs.len();
        invalid(format_args!("unknown lab `{name}`: expected a number from 1 to {count} or one of {names}")).into()
    })
}

/// Like [`select_lab`], but fails if the student hasn't started the lab.
fn select_started_lab(name: &LabName, folder: &LabFolder) -> anyhow::Result<&'static Lab> {
    let lab = select_lab(name, folder)?;
    if folder.state(lab) == LabState::NotStarted {
        let message =
            format!("you haven't started the lab `{}`\nhelp: start it with `{} next {0}`", lab.name, lab_command());
        return Err(invalid(message).into());
    }
    Ok(lab)
}

/// Prints every lab and the student's progress in it.
fn list_labs(folder: &LabFolder) {
    for lab in course::all_labs() {
        let state = match folder.state(lab) {
            LabState::NotStarted => "",
            LabState::Started => "started",
            LabState::Passed => "passed",
            LabState::Changed => "changed",
        };
        say(format_args!("{:<2} {:<8} {state:<7} {}", lab.number, lab.name, lab.question));
    }

    say(format_args!("\nYour folder is {}. `{} next` starts the next lab.", folder.path.display(), lab_command()));
    say(format_args!(
        "Labs 7 to 12 build a replicated log. `{} cluster` runs it as three real processes.",
        lab_command()
    ));
}

/// Starts the first lab that the student hasn't started. If a started lab hasn't passed yet, points the student to that
/// lab instead.
fn start_next_lab(folder: &LabFolder) -> anyhow::Result<()> {
    let labs = course::all_labs();
    if let Some(unfinished) = labs.iter().find(|lab| folder.state(lab) == LabState::Started) {
        let name = unfinished.name;
        let file = folder.display_answer_path(unfinished);
        say(format_args!(
            "You haven't passed the lab `{name}` yet. Edit {file} and run `{} check {name}`.",
            lab_command()
        ));
        say(format_args!("To start a different lab instead, run `{} next NAME`.", lab_command()));
    } else if let Some(lab) = labs.iter().find(|lab| folder.state(lab) == LabState::NotStarted) {
        start_lab(folder, lab)?;
    } else {
        say(format_args!(
            "You have passed all labs. `{} cluster` runs your log as three real processes.",
            lab_command()
        ));
    }
    Ok(())
}

/// Starts a lab and prints its instructions. If the lab is already started, leaves its files unchanged.
fn start_lab(folder: &LabFolder, lab: &Lab) -> anyhow::Result<()> {
    if folder.state(lab) == LabState::NotStarted {
        folder.start_lab(lab)?;
    }

    say(format_args!("Lab {}, {}: {}\n", lab.number, lab.name, lab.question));
    say(format_args!("1. Edit {}.", folder.display_answer_path(lab)));
    let check_description = if lab.name == "catch" {
        "It runs your tests against each buggy version of Paxos."
    } else if lab.is_project {
        "It grades your node in five stages, described in docs/src/project.md in the repository."
    } else {
        "It searches for the shortest run that breaks your answer."
    };
    say(format_args!("2. Run `{} check {}`. {check_description}", lab_command(), lab.name));
    say(format_args!("3. If you need help, run `{} hint {}`.", lab_command(), lab.name));
    Ok(())
}

/// Grades the student's answer and prints the verdict. Returns whether it passed, and the contents that were graded.
fn check_answer(folder: &LabFolder, lab: &Lab, seed: u64) -> anyhow::Result<(bool, Vec<u8>)> {
    let _lock = folder.lock()?;
    loop {
        let answer = folder.read_answer(lab)?;
        folder.update_generated_files()?;
        let program = folder.write_program(lab, &answer, &Arc::default())?.with_seed(seed);
        let verdict = grade_answer(&program)?;
        if folder.read_answer(lab)? == answer {
            return Ok((report_verdict(folder, lab, &answer, verdict)?, answer));
        }

        on_stderr(format_args!("{} changed during the check. Checking it again.", folder.display_answer_path(lab)));
    }
}

/// Prints the verdict on `answer` and records it in the student's folder. Returns whether the answer passed.
fn report_verdict(folder: &LabFolder, lab: &Lab, answer: &[u8], verdict: Verdict) -> anyhow::Result<bool> {
    match verdict {
        Verdict::Passed { states } => {
            let save_result = folder.record_pass(lab, answer);
            if lab.is_project {
                project::report_success();
            } else {
                report_success(folder, lab, states);
            }
            save_result.map(|()| true)
        }
        Verdict::Failed(failure) => {
            let save_result = folder.record_failure(lab, answer);
            if lab.is_project {
                project::report_failure(folder, &failure)?;
            } else {
                report_failure(folder, lab, &failure)?;
            }
            save_result.map(|()| false)
        }
        Verdict::NotCompiled(_) => {
            let save_result = folder.record_failure(lab, answer);
            say(NOT_COMPILED_MESSAGE);
            say("note: the grader reads only this file and relies on the starter code's public names and types");
            explain_glob_import(answer);
            save_result.map(|()| false)
        }
    }
}

/// Explains why an answer that imports everything from `std` can't use the printing macros.
fn explain_glob_import(answer: &[u8]) {
    if String::from_utf8_lossy(answer).lines().any(|line| line.trim_start().starts_with("use std::*")) {
        say("help: if `println!` is ambiguous, remove `use std::*;`, because the grader replaces the printing macros");
    }
}

/// Prints that one of labs 1 to 12 has passed, and suggests the next command.
fn report_success(folder: &LabFolder, lab: &Lab, explored_states: usize) {
    let state_count = grouped(explored_states);
    let search_summary = format!(" The grader explored {state_count} states and found no run that breaks your rule.");
    say(format_args!("Passed.{}", if explored_states > 0 { search_summary.as_str() } else { "" }));

    let command = lab_command();
    let name = lab.name;
    let is_log_complete = lab.is_log && course::log_labs().all(|lab| folder.state(lab) == LabState::Passed);
    let (subcommand, description) =
        if is_log_complete { ("cluster", "runs your whole log") } else { ("next", "starts the next lab") };
    say(format_args!("`{command} solution {name}` explains a solution, and `{command} {subcommand}` {description}."));
}

/// Prints the mistake in one of labs 1 to 12, saves the run that shows it, and lists where to find help.
fn report_failure(folder: &LabFolder, lab: &Lab, failure: &Failure) -> anyhow::Result<()> {
    say(format!("{}.{}", capitalise(&failure.mistake), failure.details).trim_end());
    say("");
    if let Some([script, drawing]) = folder.save_failing_run(lab, failure)? {
        say(format_args!("Drawing:       {}", drawing.display()));
        if !failure.student_script.is_empty() {
            say(format_args!("Step by step:  {} play {}", lab_command(), lab.name));
        }
        say(format_args!("Saved run:     {} play {}", called(), quoted(&script.display().to_string())));
        say(format_args!("               {}", failure.script_caption));
    }

    let chapter = if failure.chapter.is_empty() { lab.chapter } else { &failure.chapter };
    say(format_args!("Read:          {chapter} in the repository"));
    say(format_args!("Hint:          {} hint {}", lab_command(), lab.name));

    // Repeat the mistake, because a long run scrolls the first line off the screen.
    say(format_args!("\n{}.", capitalise(&failure.mistake)));
    Ok(())
}

/// Capitalises the first letter of `text`, unless it starts with a node name such as `n1`.
fn capitalise(text: &str) -> String {
    let starts_with_node = text.chars().nth(1).is_some_and(|second| second.is_ascii_digit());
    let mut characters = text.chars();
    match characters.next() {
        Some(first) if !starts_with_node => first.to_uppercase().chain(characters).collect(),
        _ => text.to_owned(),
    }
}

fn show_next_hint(folder: &LabFolder, lab: &Lab) -> anyhow::Result<()> {
    let number = folder.advance_hint(lab)?;
    let total = lab.hints.len();
    say(format_args!("Hint {number} of {total}: {}", with_program_name(lab.hints[number - 1])));
    if number == total {
        say(format_args!("\nThis was the last hint. `{} solution {}` prints a solution.", lab_command(), lab.name));
    }
    Ok(())
}

/// Checks the answer each time its file changes, until the answer passes.
fn watch_answer(folder: &LabFolder, lab: &Lab) -> anyhow::Result<()> {
    loop {
        let (has_passed, checked_answer) = check_answer(folder, lab, 0)?;
        if has_passed {
            return Ok(());
        }

        say(format_args!("\nWaiting for you to save {}. Press Ctrl-C to stop.\n", folder.display_answer_path(lab)));
        // Some editors save by replacing the file, so it may be missing for a moment.
        while folder.read_answer(lab).map_or(true, |answer| answer == checked_answer) {
            thread::sleep(WATCH_POLL_INTERVAL);
        }
    }
}
