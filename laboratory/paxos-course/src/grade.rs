//! `paxos lab grade`, which a teacher uses to grade many students' answers, one after another.
//!
//! - `submissions.rs` finds each student's answers. It relies on `entry.rs` to list the files, `name.rs` to parse their
//!   names, and `platform.rs` and `student.rs` to work out who submitted them.
//! - `graders.rs` builds the graders and makes sure that the answers are confined.
//! - `report.rs` formats the grades of a whole class, and `gradescope.rs` formats one student's grades for Gradescope.

mod entry;
mod graders;
mod gradescope;
mod name;
mod platform;
mod report;
mod student;
mod submissions;

use std::{
    process::ExitCode,
    sync::atomic::{AtomicBool, Ordering},
    time::Instant,
};

use paxos_quick::{
    flags::lab::Grade as Flags,
    output::{invalid, on_stderr, say},
    progress::stop_on_interrupt,
};
use serde_json::{Value, json};

use self::{
    graders::Graders,
    submissions::{Scan, Submission, UngradedFile},
};
use super::{
    course::{self, Lab},
    folder::LabFolder,
    project,
    verdict::Verdict,
};

/// The result of grading one submission.
struct Grade {
    /// The JSON object that `--json` prints. The other output formats are derived from it.
    fields: Value,
    /// The explanation of the failure, including the run that shows it. Empty if there is none.
    details: String,
}

/// Grades all submissions and prints the results. The grader is built in `folder`.
pub(super) fn run(flags: &Flags, folder: &LabFolder) -> anyhow::Result<ExitCode> {
    let mut gradescope_labs: Vec<&Lab> =
        flags.gradescope.iter().map(|name| super::find_lab(name)).collect::<Result<_, _>>()?;
    gradescope_labs.sort_by_key(|lab| lab.number);
    gradescope_labs.dedup_by_key(|lab| lab.number);
    let Scan { submissions, ungraded_files } = collect_submissions(flags, folder, &gradescope_labs)?;

    let _lock = folder.lock()?;
    let stop = stop_on_interrupt()?;
    let graders = Graders::build(&answered_labs(&submissions), flags, folder, &stop)?;

    let is_human_readable = !flags.json && !flags.csv && gradescope_labs.is_empty();
    let mut grades = Vec::new();
    for submission in &submissions {
        let grade = grade_submission(submission, &graders, flags, folder, &stop)?;
        if is_human_readable {
            say(report::format_grade(&grade.fields));
        }
        grades.push(grade);
    }

    let ungraded_messages: Vec<String> = ungraded_files.iter().map(ungraded_message).collect();
    if !gradescope_labs.is_empty() {
        let gradescope_results = gradescope::build_results(&gradescope_labs, &grades, &ungraded_messages);
        let has_passed =
            gradescope_results["tests"].as_array().is_some_and(|tests| gradescope_results["score"] == tests.len());
        say(gradescope_results);
        return Ok(ExitCode::from(u8::from(!has_passed)));
    }

    let grade_objects: Vec<Value> = grades.into_iter().map(|grade| grade.fields).collect();
    let students = report::summarise_students(&grade_objects);
    let all_passed = grade_objects.iter().all(|grade| grade["passed"] == true);
    if flags.json {
        let paths: Vec<String> = ungraded_files.iter().map(|ungraded| ungraded.file.display().to_string()).collect();
        let is_confined = graders.is_confined();
        say(json!({ "answers": grade_objects, "students": students, "not_graded": paths, "isolated": is_confined }));
    } else if flags.csv {
        say(report::format_csv(&grade_objects, &students, &ungraded_messages));
    } else {
        for student in &students {
            say(report::format_summary(student));
        }
    }
    Ok(ExitCode::from(u8::from(!all_passed)))
}

/// Finds the submissions to grade. If `gradescope_labs` isn't empty, all files belong to one student and only those
/// labs are graded.
fn collect_submissions(flags: &Flags, folder: &LabFolder, gradescope_labs: &[&'static Lab]) -> anyhow::Result<Scan> {
    let answers_dir = flags.answers.display();
    let mut scan = submissions::scan_folder(&flags.answers, !gradescope_labs.is_empty())
        .map_err(|error| invalid(format_args!("cannot read {answers_dir}: {error}")))?;
    if folder.overlaps(&flags.answers) {
        let grader_dir = folder.path.display();
        let message = format!(
            "cannot grade {answers_dir}: it overlaps with the grader's folder {grader_dir}, so an answer could \
             replace the grader\n\
             help: use --dir to choose another folder for the grader, or run `{} check` to check your own answers",
            super::lab_command()
        );
        return Err(invalid(message).into());
    }

    for ungraded in &scan.ungraded_files {
        on_stderr(ungraded_message(ungraded).replace(char::is_control, " "));
    }
    if scan.submissions.is_empty() && gradescope_labs.is_empty() {
        let help = "help: name the files after their labs, as in `ada/promise.rs` or `ada-promise.rs`";
        return Err(invalid(format_args!("no answers found in {answers_dir}\n{help}")).into());
    }

    if let Some(first) = gradescope_labs.first() {
        // Assign unmatched submissions to the first lab, so that a test explains why they weren't graded.
        for submission in &mut scan.submissions {
            submission.lab = submission.lab.or(Some(first));
        }
        let is_requested = |lab: &Lab| gradescope_labs.iter().any(|requested| requested.name == lab.name);
        scan.submissions.retain(|submission| submission.lab.is_some_and(is_requested));
    }
    Ok(scan)
}

fn ungraded_message(ungraded: &UngradedFile) -> String {
    format!("{} was not graded: it {}.", ungraded.file.display(), ungraded.reason)
}

/// Returns the labs that have at least one readable answer.
fn answered_labs(submissions: &[Submission]) -> Vec<&'static Lab> {
    let readable = submissions.iter().filter(|submission| submission.text.is_ok());
    let numbers: Vec<u8> = readable.filter_map(|submission| Some(submission.lab?.number)).collect();
    course::all_labs().iter().filter(|lab| numbers.contains(&lab.number)).collect()
}

/// Grades one submission. If the grader fails, the submission is reported as not graded, so that the others can
/// continue. After Ctrl-C and for Gradescope, the error is returned instead.
fn grade_submission(
    submission: &Submission,
    graders: &Graders<'_>,
    flags: &Flags,
    folder: &LabFolder,
    stop: &AtomicBool,
) -> anyhow::Result<Grade> {
    let Submission { student, lab, file, text, note } = submission;
    let started_at = Instant::now();
    let fields = json!({
        "student": student, "lab": lab.map(|lab| lab.name), "file": file.display().to_string(), "note": note,
        "judged": false, "passed": false, "mistake": null, "known_mistake": null, "compiler_error": null, "run": null,
        "copied": false, "seconds": 0.0,
    });
    let mut grade = Grade { fields, details: String::new() };

    let is_project = lab.is_some_and(|lab| lab.is_project);
    if is_project {
        grade.fields["seed"] = json!(flags.seed);
        grade.fields["suspicious"] = json!(text.as_deref().ok().and_then(project::suspicious_words));
    }

    let outcome = match (text, lab) {
        (Ok(text), Some(lab)) => {
            grade.fields["copied"] = json!(is_copied(lab, text));
            match graders.grade(lab, text) {
                Ok(verdict) => Ok((verdict, lab)),
                // Gradescope requires a score, and a failure of the grader must not turn into zero points.
                Err(error) if stop.load(Ordering::Relaxed) || !flags.gradescope.is_empty() => return Err(error),
                Err(error) => Err(format!("{error:#}")),
            }
        }
        (Ok(_), None) => Err(String::new()),
        (Err(reason), _) => Err(reason.clone()),
    };

    match outcome {
        Ok((verdict, lab)) => {
            grade.fields["run"] = json!(save_failing_run(&verdict, submission, lab, flags, folder));
            grade.record_verdict(verdict, is_project);
        }
        Err(reason) => {
            let mistake = format!("not graded: {reason}");
            if is_project {
                project::add_null_points(&mut grade.fields, &mistake);
            }
            grade.fields["mistake"] = json!(mistake);
        }
    }

    grade.fields["seconds"] = json!(started_at.elapsed().as_secs_f64());
    Ok(grade)
}

impl Grade {
    /// Fills in the fields from the verdict. If `has_stages` is set, also awards the points for lab 13.
    fn record_verdict(&mut self, verdict: Verdict, has_stages: bool) {
        let mut stage_mistakes = Vec::new();
        match verdict {
            Verdict::Passed { .. } => self.fields["passed"] = json!(true),
            Verdict::Failed(failure) => {
                self.fields["known_mistake"] = json!(Some(failure.known_mistake).filter(|name| !name.is_empty()));
                self.fields["mistake"] = json!(failure.mistake);
                self.details = failure.details;
                stage_mistakes = failure.stage_mistakes;
            }
            Verdict::NotCompiled(error) => {
                self.fields["mistake"] = json!("the answer does not compile");
                self.fields["compiler_error"] = json!(error);
            }
        }

        self.fields["judged"] = json!(true);
        if has_stages {
            let mistake = self.fields["mistake"].as_str().unwrap_or_default().to_owned();
            project::add_points(&mut self.fields, &stage_mistakes, &mistake);
            if self.fields["points"] != 0 {
                self.add_note(project::NO_PROOF_NOTE);
            }
        }
    }

    /// Adds a sentence to the `note` field, which every output format shows.
    fn add_note(&mut self, sentence: &str) {
        self.fields["note"] = match self.fields["note"].as_str() {
            Some(note) => json!(format!("{note}. {sentence}")),
            None => json!(sentence),
        };
    }
}

/// Saves the failing run, if the verdict has one, and returns its path.
fn save_failing_run(
    verdict: &Verdict,
    submission: &Submission,
    lab: &Lab,
    flags: &Flags,
    folder: &LabFolder,
) -> Option<String> {
    let Verdict::Failed(failure) = verdict else { return None };
    if failure.playable_script.is_empty() {
        return None;
    }

    let file = &submission.file;
    let name = file.strip_prefix(&flags.answers).unwrap_or(file).with_extension(lab.run_extension());

    // Saving can fail because the submitted name is too long or clashes with a directory.
    match folder.save_graded_run(&name, failure) {
        Ok(run_path) => Some(run_path.display().to_string()),
        Err(error) => {
            on_stderr(format_args!("warning: cannot save the run for {}: {error:#}", file.display()));
            None
        }
    }
}

/// Whether an answer was copied from the reference solution. Short correct answers often have identical code, so a
/// short one counts only if it also contains the title of the solution's explanation.
fn is_copied(lab: &Lab, answer: &str) -> bool {
    let normalised_code_lines = |text: &str| -> Vec<String> {
        let lines = text.lines().map(|line| line.split_whitespace().collect::<String>());
        lines.filter(|line| !line.is_empty() && !line.starts_with("//")).collect()
    };

    // The solution of lab 13 is only an adapter for `paxos-small`, so using that crate counts as copying.
    let refers_to_solution = |line: &String| line.contains("paxos_small") || line.contains("solution.rs");
    if lab.is_project && normalised_code_lines(answer).iter().any(refers_to_solution) {
        return true;
    }

    let solution_lines = normalised_code_lines(lab.solution);
    let starter_lines = normalised_code_lines(lab.starter);
    let added_line_count = solution_lines.iter().filter(|line| !starter_lines.contains(line)).count();
    let is_long = added_line_count >= MIN_DISTINCTIVE_LINES;

    // A submission may contain a solution printed by an earlier version, so the titles must not change.
    let title = lab.solution.lines().next().unwrap_or_default();
    normalised_code_lines(answer) == solution_lines && (is_long || answer.contains(title))
}

/// Two students are unlikely to add this many identical lines to the starter code by chance.
const MIN_DISTINCTIVE_LINES: usize = 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_answer_counts_as_copied_only_with_the_explanation() {
        let short_lab = &course::all_labs()[0];
        let long_lab = &course::all_labs()[5];
        let uncommented_solution =
            |lab: &Lab| lab.solution.lines().filter(|line| !line.starts_with("//")).collect::<Vec<_>>().join("\n\n");

        assert!(is_copied(short_lab, short_lab.solution));
        assert!(is_copied(long_lab, &uncommented_solution(long_lab)));
        assert!(!is_copied(short_lab, &uncommented_solution(short_lab)));
        assert!(!is_copied(short_lab, short_lab.starter));
    }

    #[test]
    fn solutions_keep_the_titles_that_identify_their_copies() {
        for lab in course::all_labs().iter().filter(|lab| !lab.is_project) {
            let title = format!("//! The solution of lab {}.", lab.number);
            assert_eq!(lab.solution.lines().next(), Some(title.as_str()));
        }
    }
}
