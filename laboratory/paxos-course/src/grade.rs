//! `paxos lab grade`: judges the answers of many students, one after the other.
//!
//! - `submissions.rs` finds the answer of each student, with `entry.rs` and `student.rs`. `name.rs` and `platform.rs`
//!   read the name of a file.
//! - `report.rs` prints the grades of a class, and `gradescope.rs` those of one student for this platform.

mod entry;
mod gradescope;
mod name;
mod platform;
mod report;
mod student;
mod submissions;

use std::{
    process::ExitCode,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Instant,
};

use anyhow::bail;
use paxos_quick::{
    flags::lab::Grade as Flags,
    output::{invalid, on_stderr, say},
    progress::stop_on_interrupt,
};
use serde_json::{Value, json};

use self::submissions::{Found, Submission, Unused};
use super::{
    course::{self, Course},
    folder::Folder,
    project,
    verdict::{Program, Verdict, judge},
};

/// The result of a submission.
struct Graded {
    /// The fields of `--json`.
    fields: Value,
    /// The run that shows its mistake.
    details: String,
}

/// Grades all answers, with the judge in `folder`.
pub(super) fn run(flags: &Flags, folder: &Folder) -> anyhow::Result<ExitCode> {
    let mut wanted: Vec<&Course> = flags.gradescope.iter().map(|lab| super::named(lab)).collect::<Result<_, _>>()?;
    wanted.sort_by_key(|course| course.number);
    wanted.dedup_by_key(|course| course.number);
    let Found { submissions, others } = find(flags, folder, &wanted)?;
    let is_for_people = !flags.json && !flags.csv && wanted.is_empty();
    if is_for_people {
        on_stderr("warning: the answers run with your permissions, so they can read your files and access the network");
    }
    let (_lock, stop) = (folder.lock()?, stop_on_interrupt()?);
    build_judges(&submissions, folder, &stop)?;
    let mut graded = Vec::new();
    for submission in &submissions {
        let result = grade(submission, flags, folder, &stop)?;
        if is_for_people {
            say(report::line(&result.fields));
        }
        graded.push(result);
    }
    let unused: Vec<String> = others.iter().map(not_graded).collect();
    if !wanted.is_empty() {
        let results = gradescope::results(&wanted, &graded, &unused);
        let has_passed = results["tests"].as_array().is_some_and(|tests| results["score"] == tests.len());
        say(results);
        return Ok(ExitCode::from(u8::from(!has_passed)));
    }
    let grades: Vec<Value> = graded.into_iter().map(|graded| graded.fields).collect();
    let (students, all_passed) = (report::students(&grades), grades.iter().all(|grade| grade["passed"] == true));
    if flags.json {
        let others: Vec<String> = others.iter().map(|other| other.file.display().to_string()).collect();
        say(json!({ "answers": grades, "students": students, "not_graded": others, "isolated": false }));
    } else if flags.csv {
        say(report::table(grades, &students, &unused));
    } else {
        students.iter().for_each(|student| say(report::summary(student)));
    }
    Ok(ExitCode::from(u8::from(!all_passed)))
}

/// The submissions to grade. If labs are `wanted`, only those of one student for these labs.
fn find(flags: &Flags, folder: &Folder, wanted: &[&'static Course]) -> anyhow::Result<Found> {
    let shown = flags.answers.display();
    let mut found = submissions::find(&flags.answers, !wanted.is_empty())
        .map_err(|error| invalid(format_args!("cannot read {shown}: {error}")))?;
    if folder.overlaps(&flags.answers) {
        let judge = folder.path.display();
        let problem = format!(
            "cannot grade {shown}: it overlaps with the grader's folder {judge}, so an answer could replace the \
             grader\n\
             help: use --dir to choose another folder for the grader, or run `{} check` to check your own answers",
            super::lab()
        );
        return Err(invalid(problem).into());
    }
    for other in &found.others {
        on_stderr(not_graded(other).replace(char::is_control, " "));
    }
    if found.submissions.is_empty() && wanted.is_empty() {
        let help = "help: name the files after their labs, as in `ada/promise.rs` or `ada-promise.rs`";
        return Err(invalid(format_args!("no answers found in {shown}\n{help}")).into());
    }
    if let Some(first) = wanted.first() {
        // Without a lab, the cause would be in no test.
        found.submissions.iter_mut().for_each(|it| it.course = it.course.or(Some(first)));
        found.submissions.retain(|it| wanted.iter().any(|course| it.course.is_some_and(|its| its.name == course.name)));
    }
    Ok(found)
}

fn not_graded(other: &Unused) -> String {
    format!("{} was not graded: it {}.", other.file.display(), other.cause)
}

/// Builds the judge of each lab that has an answer, so that the time limits are only for the answers.
fn build_judges(submissions: &[Submission], folder: &Folder, stop: &Arc<AtomicBool>) -> anyhow::Result<()> {
    folder.update()?;
    let answered: Vec<u8> =
        submissions.iter().filter(|it| it.text.is_ok()).filter_map(|it| Some(it.course?.number)).collect();
    for course in course::all().iter().filter(|course| answered.contains(&course.number)) {
        let solution = folder.program(course, course.solution.as_bytes(), stop)?;
        if !matches!(judge(&solution)?, Verdict::Passed { .. }) {
            bail!("cannot grade the lab `{}`: the grader rejects its own reference solution", course.name);
        }
    }
    Ok(())
}

/// Judges a submission. If this fails, the submission is not judged, and the other ones go on.
fn grade(submission: &Submission, flags: &Flags, folder: &Folder, stop: &Arc<AtomicBool>) -> anyhow::Result<Graded> {
    let Submission { student, course, file, text, note } = submission;
    let start = Instant::now();
    let fields = json!({
        "student": student, "lab": course.map(|course| course.name), "file": file.display().to_string(), "note": note,
        "judged": false, "passed": false, "mistake": null, "known_mistake": null, "compiler_error": null, "run": null,
        "copied": false, "seconds": 0.0,
    });
    let mut graded = Graded { fields, details: String::new() };
    let is_project = course.is_some_and(|course| course.is_project);
    if is_project {
        graded.fields["seed"] = json!(flags.seed);
        graded.fields["suspicious"] = json!(text.as_deref().ok().and_then(project::suspicious));
    }
    let verdict = match (text, course) {
        (Ok(text), Some(course)) => {
            graded.fields["copied"] = json!(is_copied(course, text));
            let program = folder.program(course, text.as_bytes(), stop);
            match program.and_then(|program| judge(&Program { is_graded: true, ..program.with_seed(flags.seed) })) {
                // The results of Gradescope must have a score, which would be 0.
                Err(error) if stop.load(Ordering::Relaxed) || !flags.gradescope.is_empty() => return Err(error),
                verdict => verdict.map(|verdict| (verdict, course)).map_err(|error| format!("{error:#}")),
            }
        }
        (text, _) => Err(text.clone().err().unwrap_or_default()),
    };
    match verdict {
        Ok((verdict, course)) => {
            graded.fields["run"] = json!(save_run(&verdict, submission, course, flags, folder));
            graded.add(verdict, is_project);
        }
        Err(cause) => {
            let mistake = format!("not graded: {cause}");
            if is_project {
                project::add_no_points(&mut graded.fields, &mistake);
            }
            graded.fields["mistake"] = json!(mistake);
        }
    }
    graded.fields["seconds"] = json!(start.elapsed().as_secs_f64());
    Ok(graded)
}

impl Graded {
    fn add(&mut self, verdict: Verdict, has_stages: bool) {
        let mut stages = Vec::new();
        match verdict {
            Verdict::Passed { .. } => self.fields["passed"] = json!(true),
            Verdict::Broken(broken) => {
                self.fields["known_mistake"] = json!(Some(broken.known).filter(|known| !known.is_empty()));
                self.fields["mistake"] = json!(broken.mistake);
                self.details = broken.details;
                stages = broken.stages;
            }
            Verdict::NotCompiled(error) => {
                self.fields["mistake"] = json!("the answer does not compile");
                self.fields["compiler_error"] = json!(error);
            }
        }
        self.fields["judged"] = json!(true);
        if has_stages {
            let mistake = self.fields["mistake"].as_str().unwrap_or_default().to_owned();
            project::add_points(&mut self.fields, &stages, &mistake);
        }
    }
}

/// Saves the run that breaks an answer, if there is one. Returns its file.
fn save_run(
    verdict: &Verdict,
    submission: &Submission,
    course: &Course,
    flags: &Flags,
    folder: &Folder,
) -> Option<String> {
    let Verdict::Broken(broken) = verdict else { return None };
    if broken.playable.is_empty() {
        return None;
    }
    let file = &submission.file;
    let name = file.strip_prefix(&flags.answers).unwrap_or(file).with_extension(course.run_extension());
    // The name of an answer can be too long, or be that of a folder.
    let warn = |error: &anyhow::Error| {
        on_stderr(format_args!("warning: cannot save the run for {}: {error:#}", file.display()));
    };
    folder.save_graded(&name, broken).inspect_err(warn).ok().map(|run| run.display().to_string())
}

/// Whether an answer is a copy of the solution. Short right answers have the same code, so only a long one counts
/// without the explanation of the solution.
fn is_copied(course: &Course, answer: &str) -> bool {
    let code = |text: &str| -> Vec<String> {
        let lines = text.lines().map(|line| line.split_whitespace().collect::<String>());
        lines.filter(|line| !line.is_empty() && !line.starts_with("//")).collect()
    };
    // The solution of lab 13 only calls the book's log.
    if course.is_project && code(answer).iter().any(|line| line.contains("paxos_small") || line.contains("solution.rs"))
    {
        return true;
    }
    let (solution, starter) = (code(course.solution), code(course.starter));
    let is_long = LONG <= solution.iter().filter(|line| !starter.contains(line)).count();
    // Submissions can contain a solution that an earlier version printed, so the titles must not change.
    let title = course.solution.lines().next().unwrap_or_default();
    code(answer) == solution && (is_long || answer.contains(title))
}

/// The number of new lines in an answer that two students do not write in the same way.
const LONG: usize = 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_answer_or_one_with_the_explanation_is_a_copy() {
        let all = course::all();
        let code = |lab: usize| {
            all[lab].solution.lines().filter(|line| !line.starts_with("//")).collect::<Vec<_>>().join("\n\n")
        };
        let copied = |lab: usize, answer: &str| is_copied(&all[lab], answer);
        assert!(copied(0, all[0].solution) && copied(5, &code(5)));
        assert!(!copied(0, &code(0)) && !copied(0, all[0].starter));
    }

    #[test]
    fn solutions_keep_the_titles_that_identify_their_copies() {
        for course in course::all().iter().filter(|course| !course.is_project) {
            let title = format!("//! The solution of lab {}.", course.number);
            assert_eq!(course.solution.lines().next(), Some(title.as_str()));
        }
    }
}
