//! Formats one student's grades as a `results.json` file for the Gradescope platform. See its
//! [Autograder Specifications](https://gradescope-autograders.readthedocs.io/en/latest/specs/).

use serde_json::{Value, json};

use super::Grade;
use crate::{capitalise, course::Lab, project::STAGES};

/// Builds one student's results, with a one-point test for each of `labs` and for each stage of lab 13.
/// `ungraded_messages` explains why any other files weren't graded.
pub(super) fn build_results(labs: &[&Lab], grades: &[Grade], ungraded_messages: &[String]) -> Value {
    let mut tests = Vec::new();
    let mut notes = Vec::new();
    for lab in labs {
        let grade_for_lab = grades.iter().find(|grade| grade.fields["lab"] == lab.name);
        let missing_answer = json!({ "mistake": format!("the submission doesn't contain {}.rs", lab.name) });
        let fields = grade_for_lab.map_or(&missing_answer, |grade| &grade.fields);
        let mut details = grade_for_lab.map_or("", |grade| &grade.details);

        if let Some(note) = fields["note"].as_str() {
            notes.push(format!("{note}."));
        }
        if fields["copied"] == true {
            notes.push(format!("The answer to `{}` copies the solution.", lab.name));
        }

        if !lab.is_project {
            let name = format!("Lab {}: {}", lab.number, lab.name);
            tests.push(test_entry(&lab.number.to_string(), &name, fields, &fields["mistake"], details));
            continue;
        }

        for (position, stage) in STAGES.iter().enumerate() {
            let mistake = fields["stages"].get(position).map_or(&fields["mistake"], |stage| &stage["mistake"]);
            let number = format!("{}.{}", lab.number, position + 1);
            let name = format!("Lab {}, stage {}: {stage}", lab.number, position + 1);
            // The details describe the first failing stage, so only that stage shows them.
            let stage_details = if mistake.is_null() { "" } else { std::mem::take(&mut details) };
            tests.push(test_entry(&number, &name, fields, mistake, stage_details));
        }
    }

    notes.extend_from_slice(ungraded_messages);
    let seconds: f64 = grades.iter().filter_map(|grade| grade.fields["seconds"].as_f64()).sum();
    let score = tests.iter().filter(|test| test["score"] == 1).count();
    json!({ "score": score, "execution_time": seconds.ceil() as u64, "output": notes.join("\n"), "tests": tests })
}

/// Builds the entry for one test, which passes if `mistake` is null.
fn test_entry(number: &str, name: &str, grade_fields: &Value, mistake: &Value, details: &str) -> Value {
    let compiler_error =
        grade_fields["compiler_error"].as_str().map(|compiler_error| format!("\n{compiler_error}")).unwrap_or_default();
    let (score, status, output) = match mistake.as_str() {
        None => (1, "passed", "Passed.".to_owned()),
        Some(mistake) => (0, "failed", format!("{}.{compiler_error}{details}", capitalise(mistake))),
    };
    let extra_data = json!({ "copied": grade_fields["copied"], "suspicious": grade_fields["suspicious"] });
    json!({
        "number": number, "name": name, "score": score, "max_score": 1, "status": status, "output": output,
        "extra_data": extra_data,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{course, project::add_points};

    #[test]
    fn each_lab_and_each_stage_gets_its_own_test() {
        let mut project = json!({ "lab": "project", "seconds": 1.5, "note": "Project.rs was used" });
        add_points(&mut project, &[String::new(), String::new()], "n1 is wrong");
        let promise = json!({ "lab": "promise", "mistake": null, "seconds": 1.0 });
        let grades = [project, promise].map(|fields| Grade { fields, details: "\nA run.".to_owned() });

        let labs = course::all_labs();
        let results = build_results(&[&labs[0], &labs[1], course::project_lab()], &grades, &[]);

        let tests = results["tests"].as_array().expect("a list");
        let column = |field: &str| Value::from_iter(tests.iter().map(|test| test[field].clone()));
        assert_eq!(column("number"), json!(["1", "2", "13.1", "13.2", "13.3", "13.4", "13.5"]));
        assert_eq!(column("score"), json!([1, 0, 1, 1, 0, 0, 0]));
        assert_eq!(column("status")[1], "failed");
        let outputs = [1, 4, 5].map(|index| tests[index]["output"].clone());
        assert_eq!(outputs, ["The submission doesn't contain vote.rs.", "n1 is wrong.\nA run.", "n1 is wrong."]);
        let totals = ["score", "execution_time", "output"].map(|field| results[field].clone());
        assert_eq!(totals, [json!(3), json!(3), json!("Project.rs was used.")]);
    }
}
