//! Formats the grades of a class, either as readable text or as CSV for a spreadsheet.
//!
//! Each grade is the JSON object that `--json` prints for one submission.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::{
    course::{self, Lab},
    project,
};

/// Formats one grade as readable text.
pub(super) fn format_grade(grade: &Value) -> String {
    let optional_field = |field: &str, prefix: &str, suffix: &str| {
        if grade[field].is_null() { String::new() } else { format!("{prefix}{}{suffix}", sanitise(&grade[field])) }
    };

    let result = if grade["passed"] == true { "passed".to_owned() } else { sanitise(&grade["mistake"]) };
    let known_mistake = optional_field("known_mistake", " (", ")");
    let compiler_error = optional_field("compiler_error", ": ", "");
    let copied = if grade["copied"] == true { ", a copy of the solution" } else { "" };
    let student = sanitise(&grade["student"]);
    let lab = sanitise(&grade["lab"]);
    let run_line = optional_field("run", "\n    run: ", "");
    let footer = optional_field("note", "\n    ", "") + &run_line;

    // Only a graded answer to lab 13 has points, which are listed by stage.
    let Some(stages) = grade["stages"].as_array().filter(|_| grade["points"].is_number()) else {
        return format!("{student:<20} {lab:<8} {result}{known_mistake}{compiler_error}{copied}{footer}");
    };

    let format_stage = |stage: &Value| {
        let result = if stage["points"] == 1 { "passed".to_owned() } else { sanitise(&stage["mistake"]) };
        format!("\n    {} {:<12} {result}", stage["stage"], sanitise(&stage["name"]))
    };
    let points = &grade["points"];
    let stage_lines = stages.iter().map(format_stage).collect::<String>();
    let suspicious_words = optional_field("suspicious", ", check its use of: ", "");
    format!(
        "{student:<20} {lab:<8} {points} of {} points{compiler_error}{copied}{suspicious_words}{stage_lines}{footer}",
        stages.len()
    )
}

/// Summarises each student's grades: how many labs they passed, and which labs are missing or couldn't be graded.
pub(super) fn summarise_students(grades: &[Value]) -> Vec<Value> {
    let grades_by_student = group_by_student(grades);

    // The project may be optional, so it counts as missing only if most students have submitted it.
    let project = course::project_lab().name;
    let has_project = |grades: &[&Value]| grades.iter().any(|grade| grade["lab"] == project);
    let project_count = grades_by_student.values().filter(|grades| has_project(grades)).count();
    let is_project_required = 2 * project_count > grades_by_student.len();
    let assigned_lab_names = assigned_labs(grades);

    let summarise = |(name, own_grades): (&str, Vec<&Value>)| {
        let grades_for =
            |lab: &str| -> Vec<&Value> { own_grades.iter().copied().filter(|grade| grade["lab"] == lab).collect() };
        let is_due = |lab: &&str| {
            (assigned_lab_names.contains(lab) && (*lab != project || is_project_required))
                || !grades_for(lab).is_empty()
        };
        let due_labs: Vec<&str> = course::all_labs().iter().map(|lab| lab.name).filter(is_due).collect();

        let passed_count =
            due_labs.iter().filter(|lab| grades_for(lab).iter().any(|grade| grade["passed"] == true)).count();
        let missing: Vec<_> = due_labs.iter().filter(|lab| grades_for(lab).is_empty()).collect();
        let not_graded: Vec<_> =
            due_labs.iter().filter(|lab| grades_for(lab).iter().any(|grade| grade["judged"] == false)).collect();

        json!({
            "student": name, "passed": passed_count, "of": due_labs.len(), "missing": missing, "not_judged": not_graded,
        })
    };
    grades_by_student.into_iter().map(summarise).collect()
}

/// Returns each student's grades, in their original order.
fn group_by_student(grades: &[Value]) -> BTreeMap<&str, Vec<&Value>> {
    let mut groups: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
    for grade in grades {
        groups.entry(grade["student"].as_str().unwrap_or_default()).or_default().push(grade);
    }
    groups
}

/// Formats one entry from [`summarise_students`] as readable text.
pub(super) fn format_summary(student: &Value) -> String {
    let list_labs = |field: &str, title: &str| {
        let labs: Vec<&str> = student[field].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
        if labs.is_empty() { String::new() } else { format!(", {title}: {}", labs.join(", ")) }
    };
    let outstanding = list_labs("missing", "missing") + &list_labs("not_judged", "not graded");
    format!("{:<20} {} of {}{outstanding}", sanitise(&student["student"]), student["passed"], student["of"])
}

/// Infers which labs were assigned to the class: those that at least one student has answered. Labs 1 to 6 are assigned
/// as a block.
fn assigned_labs(grades: &[Value]) -> Vec<&'static str> {
    // Ignore ungraded files, so that a name such as `Tom Read.zip` doesn't assign the lab `read` to the whole class.
    let is_answered = |lab: &Lab| grades.iter().any(|grade| grade["lab"] == lab.name && grade["judged"] != false);

    let is_block_assigned =
        course::all_labs().iter().any(|lab| lab.number <= LAST_SINGLE_DECREE_LAB && is_answered(lab));
    let is_assigned =
        |lab: &&Lab| if lab.number <= LAST_SINGLE_DECREE_LAB { is_block_assigned } else { is_answered(lab) };
    course::all_labs().iter().filter(is_assigned).map(|lab| lab.name).collect()
}

/// Formats the results as CSV, with a row for each answer, each missing answer and each of `ungraded_messages`.
pub(super) fn format_csv(grades: &[Value], students: &[Value], ungraded_messages: &[String]) -> String {
    // The columns for lab 13 appear only if someone has submitted it.
    let has_points = grades.iter().any(|grade| grade["stages"].is_array());
    let stages = if has_points { 0..project::STAGES.len() } else { 0..0 };
    let mut columns = LEADING_COLUMNS.to_vec();
    if has_points {
        columns.extend(["suspicious", "points"]);
    }

    let format_row = |grade: &Value| {
        let leading = columns.iter().map(|column| &grade[column]);
        let points = stages.clone().map(|stage| &grade["stages"][stage]["points"]);
        let trailing = TRAILING_COLUMNS.map(|column| &grade[column]);
        leading.chain(points).chain(trailing).map(csv_cell).collect::<Vec<_>>().join(",")
    };

    let stage_columns: String = stages.clone().map(|stage| format!(",stage_{}", stage + 1)).collect();
    let mut lines = vec![format!("{}{stage_columns},{}", columns.join(","), TRAILING_COLUMNS.join(","))];

    let grades_by_student = group_by_student(grades);
    for student in students {
        let name = student["student"].as_str().unwrap_or_default();
        let mut rows: Vec<Value> = grades_by_student[name].iter().copied().cloned().collect();
        for lab in student["missing"].as_array().into_iter().flatten() {
            rows.push(json!({ "student": name, "lab": lab, "passed": false, "mistake": "there is no answer" }));
        }

        for mut row in rows {
            row["passed_labs"] = json!(format!("{} of {}", student["passed"], student["of"]));
            lines.push(format_row(&row));
        }
    }

    lines.extend(ungraded_messages.iter().map(|message| format_row(&json!({ "passed": false, "mistake": message }))));
    lines.join("\n")
}

/// Quotes a value as a CSV cell. Text that a spreadsheet would interpret as a formula is prefixed with an apostrophe.
fn csv_cell(value: &Value) -> String {
    let text = value.as_str().map_or_else(|| value.to_string().replace("null", ""), str::to_owned);
    let prefix = if text.starts_with(['=', '+', '-', '@', '\t', '\r']) { "'" } else { "" };
    format!("\"{prefix}{}\"", text.replace('"', "\"\""))
}

/// Returns the text of a JSON string, with control characters replaced by spaces. Students choose the file names, and
/// could otherwise send escape sequences to the teacher's terminal.
fn sanitise(text: &Value) -> String {
    text.as_str().unwrap_or_default().replace(char::is_control, " ")
}

const LAST_SINGLE_DECREE_LAB: u8 = 6;

/// The fields of a grade that make up the first CSV columns.
const LEADING_COLUMNS: [&str; 9] =
    ["student", "passed_labs", "lab", "passed", "known_mistake", "mistake", "compiler_error", "copied", "run"];
/// The final CSV columns, which follow those for lab 13.
const TRAILING_COLUMNS: [&str; 3] = ["judged", "file", "note"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn csv_escapes_formulas_and_lists_missing_answers() {
        let grade = |student, lab| json!({ "student": student, "lab": lab, "passed": true, "mistake": null });
        let grades = vec![grade("=1+1", "vote"), grade("ada \"a\"", "promise")];
        let students = summarise_students(&grades);
        let lab_count = 6;
        let csv = format_csv(&grades, &students, &["carl/lab2.rs is not graded".to_owned()]);

        let mut lines = csv.lines();
        assert_eq!(lines.next(), Some(format!("{},judged,file,note", LEADING_COLUMNS.join(",")).as_str()));
        assert_eq!(lines.next(), Some(r#""'=1+1","1 of 6","vote","true","","","","","","","","""#));
        assert_eq!(
            lines.next(),
            Some(r#""'=1+1","1 of 6","promise","false","","there is no answer","","","","","","""#)
        );
        assert!(csv.contains(r#""ada ""a""","1 of 6","promise""#), "{csv}");
        assert!(csv.ends_with(r#""carl/lab2.rs is not graded","","","","","","""#), "{csv}");
        assert_eq!(csv.lines().count(), 1 + 2 * lab_count + 1);
    }

    #[test]
    fn project_points_follow_the_leading_columns() {
        let mut grade = json!({ "student": "ada", "lab": "project", "passed": false });
        project::add_points(&mut grade, &[String::new(), String::new()], "a mistake");
        let text = format_grade(&grade);
        assert!(text.contains("2 of 5 points\n    1 agree        passed\n"), "{text}");

        let grades = vec![grade];
        let csv = format_csv(&grades, &summarise_students(&grades), &[]);
        assert!(
            csv.contains(",run,suspicious,points,stage_1,stage_2,stage_3,stage_4,stage_5,judged,file,note\n"),
            "{csv}"
        );
        assert!(csv.ends_with(r#""","2","1","1","0","0","0","","","""#), "{csv}");
    }

    #[test]
    fn a_log_lab_is_assigned_only_if_someone_answered_it() {
        let assigned = |labs: [&str; 2]| assigned_labs(&labs.map(|lab| json!({ "lab": lab }))).join(" ");
        assert_eq!(assigned(["vote", "slots"]), "promise vote choose count decide catch slots");
        assert_eq!(assigned(["once", "slots"]), "slots once");
    }

    #[test]
    fn an_ungraded_file_adds_a_lab_only_for_its_student() {
        let submissions = [("ada", "slots", true), ("tom", "read", false)];
        let grades = submissions
            .map(|(student, lab, was_graded)| json!({ "student": student, "lab": lab, "judged": was_graded }));
        let students = summarise_students(&grades);

        assert_eq!([&students[0]["missing"], &students[1]["not_judged"]], [&json!([]), &json!(["read"])]);
    }

    #[test]
    fn the_project_is_missing_only_if_most_students_have_answered_it() {
        let grades = [("ada", "slots"), ("bob", "project"), ("eve", "project")];
        let grades = grades.map(|(student, lab)| json!({ "student": student, "lab": lab }));
        assert_eq!(summarise_students(&grades)[0]["missing"], json!(["project"]));

        let when_optional = summarise_students(&grades[..2]);
        assert_eq!(
            [&when_optional[0]["missing"], &when_optional[0]["of"], &when_optional[1]["of"]],
            [&json!([]), &json!(1), &json!(2)]
        );
    }

    #[test]
    fn an_ungraded_project_keeps_its_columns_but_has_no_points() {
        let mut grade =
            json!({ "student": "ada", "lab": "project", "passed": false, "judged": false, "mistake": "why" });
        project::add_null_points(&mut grade, "why");
        assert!(format_grade(&grade).ends_with("project  why"), "{}", format_grade(&grade));

        let students = summarise_students(std::slice::from_ref(&grade));
        let summary = format_summary(&students[0]);
        assert!(summary.ends_with("0 of 1, not graded: project"), "{summary}");

        let csv = format_csv(&[grade], &students, &[]);
        assert!(csv.contains(",points,stage_1,"), "{csv}");
        assert!(csv.ends_with(&format!(r#""why"{},"false","","""#, r#","""#.repeat(10))), "{csv}");
    }
}
