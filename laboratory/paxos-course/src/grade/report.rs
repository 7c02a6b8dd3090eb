//! The grades of a class, for people and for a spreadsheet.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::{
    course::{self, Course},
    project,
};

/// The result for people.
pub(super) fn line(grade: &Value) -> String {
    let part = |field: &str, before: &str, after: &str| {
        if grade[field].is_null() { String::new() } else { format!("{before}{}{after}", plain(&grade[field])) }
    };
    let result = if grade["passed"] == true { "passed".to_owned() } else { plain(&grade["mistake"]) };
    let (known, error) = (part("known_mistake", " (", ")"), part("compiler_error", ": ", ""));
    let copied = if grade["copied"] == true { ", a copy of the solution" } else { "" };
    let (student, lab, run) = (plain(&grade["student"]), plain(&grade["lab"]), part("run", "\n    run: ", ""));
    let run = part("note", "\n    ", "") + &run;
    let Some(stages) = grade["stages"].as_array().filter(|_| grade["points"].is_number()) else {
        return format!("{student:<20} {lab:<8} {result}{known}{error}{copied}{run}");
    };
    let stage = |stage: &Value| {
        let result = if stage["points"] == 1 { "passed".to_owned() } else { plain(&stage["mistake"]) };
        format!("\n    {} {:<12} {result}", stage["stage"], plain(&stage["name"]))
    };
    let (points, lines) = (&grade["points"], stages.iter().map(stage).collect::<String>());
    let words = part("suspicious", ", check its use of: ", "");
    format!("{student:<20} {lab:<8} {points} of {} points{error}{copied}{words}{lines}{run}", stages.len())
}

/// How many labs each student has passed, and the labs without an answer.
pub(super) fn students(grades: &[Value]) -> Vec<Value> {
    let names: BTreeSet<&str> = grades.iter().filter_map(|grade| grade["student"].as_str()).collect();
    // The project can be voluntary. It is missing only if most students have answered it.
    let project = course::project().name;
    let has_project = |name: &str| grades.iter().any(|grade| grade["student"] == name && grade["lab"] == project);
    let is_required = names.len() < 2 * names.iter().filter(|name| has_project(name)).count();
    let expected = expected(grades);
    let student = |name| {
        let own = |lab: &str| -> Vec<&Value> {
            grades.iter().filter(|grade| grade["student"] == name && grade["lab"] == lab).collect()
        };
        let is_due = |lab: &&str| expected.contains(lab) && (*lab != project || is_required) || !own(lab).is_empty();
        let labs: Vec<&str> = course::all().iter().map(|course| course.name).filter(is_due).collect();
        let passed = labs.iter().filter(|lab| own(lab).iter().any(|grade| grade["passed"] == true)).count();
        let missing: Vec<_> = labs.iter().filter(|lab| own(lab).is_empty()).collect();
        let not_judged: Vec<_> =
            labs.iter().filter(|lab| own(lab).iter().any(|grade| grade["judged"] == false)).collect();
        json!({ "student": name, "passed": passed, "of": labs.len(), "missing": missing, "not_judged": not_judged })
    };
    names.into_iter().map(student).collect()
}

/// One of these [`students`], for people.
pub(super) fn summary(student: &Value) -> String {
    let labs = |field: &str, title: &str| {
        let labs: Vec<&str> = student[field].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
        if labs.is_empty() { String::new() } else { format!(", {title}: {}", labs.join(", ")) }
    };
    let open = labs("missing", "missing") + &labs("not_judged", "not graded");
    format!("{:<20} {} of {}{open}", plain(&student["student"]), student["passed"], student["of"])
}

/// The labs that the class has to do: each lab that some student has answered. The labs 1 to 6 count together.
fn expected(grades: &[Value]) -> Vec<&'static str> {
    // A name such as `Tom Read.zip` must not give the whole class another lab.
    let is_answered =
        |course: &Course| grades.iter().any(|grade| grade["lab"] == course.name && grade["judged"] != false);
    let has_first_six = course::all().iter().any(|course| course.number <= 6 && is_answered(course));
    let is_expected = |course: &&Course| if course.number <= 6 { has_first_six } else { is_answered(course) };
    course::all().iter().filter(is_expected).map(|course| course.name).collect()
}

/// The results as CSV: a line for each answer, for each missing one, and for each text in `others` about a file that is
/// not graded.
pub(super) fn table(mut grades: Vec<Value>, students: &[Value], others: &[String]) -> String {
    // A class without lab 13 has no columns for it.
    let has_points = grades.iter().any(|grade| grade["stages"].is_array());
    let stages = 0..if has_points { project::STAGES.len() } else { 0 };
    let columns: Vec<&str> =
        COLUMNS.into_iter().chain(["suspicious", "points"].into_iter().filter(|_| has_points)).collect();
    let row = |grade: &Value| {
        let points = stages.clone().map(|stage| &grade["stages"][stage]["points"]);
        columns
            .iter()
            .map(|column| &grade[column])
            .chain(points)
            .chain(LAST.map(|column| &grade[column]))
            .map(cell)
            .collect::<Vec<_>>()
            .join(",")
    };
    let stage_columns: String = stages.clone().map(|stage| format!(",stage_{}", stage + 1)).collect();
    let mut lines = vec![format!("{}{stage_columns},{}", columns.join(","), LAST.join(","))];
    for student in students {
        let missing = student["missing"].as_array().into_iter().flatten();
        grades.extend(missing.map(|lab| {
            json!({ "student": student["student"], "lab": lab, "passed": false, "mistake": "there is no answer" })
        }));
        for grade in grades.iter_mut().filter(|grade| grade["student"] == student["student"]) {
            grade["passed_labs"] = json!(format!("{} of {}", student["passed"], student["of"]));
            lines.push(row(grade));
        }
    }
    lines.extend(others.iter().map(|text| row(&json!({ "passed": false, "mistake": text }))));
    lines.join("\n")
}

/// A cell of a CSV file. A spreadsheet would take some texts for formulas, so they begin with an apostrophe.
fn cell(value: &Value) -> String {
    let text = value.as_str().map_or_else(|| value.to_string().replace("null", ""), str::to_owned);
    let sign = if text.starts_with(['=', '+', '-', '@', '\t', '\r']) { "'" } else { "" };
    format!("\"{sign}{}\"", text.replace('"', "\"\""))
}

/// The text without control characters, which could change the terminal. Students choose the names of files.
fn plain(text: &Value) -> String {
    text.as_str().unwrap_or_default().replace(char::is_control, " ")
}

/// The fields of a result that a table has.
const COLUMNS: [&str; 9] =
    ["student", "passed_labs", "lab", "passed", "known_mistake", "mistake", "compiler_error", "copied", "run"];
/// The last columns, which follow those of lab 13.
const LAST: [&str; 3] = ["judged", "file", "note"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_has_only_texts_and_names_missing_answers() {
        let grade = |student, lab| json!({ "student": student, "lab": lab, "passed": true, "mistake": null });
        let grades = vec![grade("=1+1", "vote"), grade("ada \"a\"", "promise")];
        let (students, labs) = (students(&grades), 6);
        let table = table(grades, &students, &["carl/lab2.rs is not graded".to_owned()]);
        let mut lines = table.lines();
        assert_eq!(lines.next(), Some(format!("{},judged,file,note", COLUMNS.join(",")).as_str()));
        assert_eq!(lines.next(), Some(r#""'=1+1","1 of 6","vote","true","","","","","","","","""#));
        assert_eq!(
            lines.next(),
            Some(r#""'=1+1","1 of 6","promise","false","","there is no answer","","","","","","""#)
        );
        assert!(table.contains(r#""ada ""a""","1 of 6","promise""#), "{table}");
        assert!(table.ends_with(r#""carl/lab2.rs is not graded","","","","","","""#), "{table}");
        assert_eq!(table.lines().count(), 1 + 2 * labs + 1);
    }

    #[test]
    fn the_points_of_the_project_follow_the_other_columns() {
        let mut grade = json!({ "student": "ada", "lab": "project", "passed": false });
        project::add_points(&mut grade, &[String::new(), String::new()], "a mistake");
        assert!(line(&grade).contains("2 of 5 points\n    1 agree        passed\n"), "{}", line(&grade));
        let grades = vec![grade];
        let table = table(grades.clone(), &students(&grades), &[]);
        assert!(
            table.contains(",run,suspicious,points,stage_1,stage_2,stage_3,stage_4,stage_5,judged,file,note\n"),
            "{table}"
        );
        assert!(table.ends_with(r#""","2","1","1","0","0","0","","","""#), "{table}");
    }

    #[test]
    fn a_lab_of_the_log_is_missing_only_if_another_student_has_answered_it() {
        let expected = |labs: [&str; 2]| expected(&labs.map(|lab| json!({ "lab": lab }))).join(" ");
        assert_eq!(expected(["vote", "slots"]), "promise vote choose count decide catch slots");
        assert_eq!(expected(["once", "slots"]), "slots once");
    }

    #[test]
    fn a_file_that_is_not_judged_adds_a_lab_only_for_its_student() {
        let grades = [("ada", "slots", true), ("tom", "read", false)];
        let students =
            students(&grades.map(|(student, lab, judged)| json!({ "student": student, "lab": lab, "judged": judged })));
        assert_eq!([&students[0]["missing"], &students[1]["not_judged"]], [&json!([]), &json!(["read"])]);
    }

    #[test]
    fn the_project_is_missing_only_if_most_students_have_answered_it() {
        let grades = [("ada", "slots"), ("bob", "project"), ("eve", "project")];
        let grades = grades.map(|(student, lab)| json!({ "student": student, "lab": lab }));
        assert_eq!(students(&grades)[0]["missing"], json!(["project"]));
        let voluntary = students(&grades[..2]);
        assert_eq!(
            [&voluntary[0]["missing"], &voluntary[0]["of"], &voluntary[1]["of"]],
            [&json!([]), &json!(1), &json!(2)]
        );
    }

    #[test]
    fn an_answer_that_is_not_judged_keeps_its_columns_and_has_no_points() {
        let mut grade =
            json!({ "student": "ada", "lab": "project", "passed": false, "judged": false, "mistake": "why" });
        project::add_no_points(&mut grade, "why");
        assert!(line(&grade).ends_with("project  why"), "{}", line(&grade));
        let students = students(&[grade.clone()]);
        assert!(summary(&students[0]).ends_with("0 of 1, not graded: project"), "{}", summary(&students[0]));
        let table = table(vec![grade], &students, &[]);
        assert!(table.contains(",points,stage_1,"), "{table}");
        assert!(table.ends_with(&format!(r#""why"{},"false","","""#, r#","""#.repeat(10))), "{table}");
    }
}
