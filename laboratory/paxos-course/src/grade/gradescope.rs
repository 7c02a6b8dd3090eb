//! The file `results.json` of Gradescope, as its "Autograder Specifications" define it:
//! <https://gradescope-autograders.readthedocs.io/en/latest/specs/>.

use serde_json::{Value, json};

use super::Graded;
use crate::{capital, course::Course, project::STAGES};

/// The results of one student, with a test for each of these labs, or for each stage of lab 13. Each test has one
/// point. `unused` tells why other files were not graded.
pub(super) fn results(labs: &[&Course], graded: &[Graded], unused: &[String]) -> Value {
    let mut tests = Vec::new();
    let mut output = Vec::new();
    for course in labs {
        let own = graded.iter().find(|graded| graded.fields["lab"] == course.name);
        let missing = json!({ "mistake": format!("the submission doesn't contain {}.rs", course.name) });
        let grade = own.map_or(&missing, |own| &own.fields);
        let mut details = own.map_or("", |own| &own.details);
        output.extend(grade["note"].as_str().map(|note| format!("{note}.")));
        output
            .extend((grade["copied"] == true).then(|| format!("The answer to `{}` copies the solution.", course.name)));
        if !course.is_project {
            let name = format!("Lab {}: {}", course.number, course.name);
            tests.push(test(&course.number.to_string(), &name, grade, &grade["mistake"], details));
            continue;
        }
        for (position, stage) in STAGES.iter().enumerate() {
            let mistake = grade["stages"].get(position).map_or(&grade["mistake"], |stage| &stage["mistake"]);
            let number = format!("{}.{}", course.number, position + 1);
            let name = format!("Lab {}, stage {}: {stage}", course.number, position + 1);
            // The story is that of the first stage that has failed.
            let story = if mistake.is_null() { "" } else { std::mem::take(&mut details) };
            tests.push(test(&number, &name, grade, mistake, story));
        }
    }
    output.extend_from_slice(unused);
    let seconds: f64 = graded.iter().filter_map(|graded| graded.fields["seconds"].as_f64()).sum();
    let score = tests.iter().filter(|test| test["score"] == 1).count();
    json!({ "score": score, "execution_time": seconds.ceil() as u64, "output": output.join("\n"), "tests": tests })
}

/// A test that has passed if there is no `mistake`.
fn test(number: &str, name: &str, grade: &Value, mistake: &Value, details: &str) -> Value {
    let error = grade["compiler_error"].as_str().map(|error| format!("\n{error}")).unwrap_or_default();
    let (score, status, output) = match mistake.as_str() {
        None => (1, "passed", "Passed.".to_owned()),
        Some(mistake) => (0, "failed", format!("{}.{error}{details}", capital(mistake))),
    };
    let marks = json!({ "copied": grade["copied"], "suspicious": grade["suspicious"] });
    json!({
        "number": number, "name": name, "score": score, "max_score": 1, "status": status, "output": output, "extra_data": marks,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{course, project::add_points};

    #[test]
    fn each_lab_and_each_stage_is_a_test() {
        let mut project = json!({ "lab": "project", "seconds": 1.5, "note": "Project.rs was used" });
        add_points(&mut project, &[String::new(), String::new()], "n1 is wrong");
        let promise = json!({ "lab": "promise", "mistake": null, "seconds": 1.0 });
        let graded = [project, promise].map(|fields| Graded { fields, details: "\nA run.".to_owned() });
        let all = course::all();
        let results = results(&[&all[0], &all[1], course::project()], &graded, &[]);
        let tests = results["tests"].as_array().expect("a list");
        let column = |field: &str| Value::from_iter(tests.iter().map(|test| test[field].clone()));
        assert_eq!(column("number"), json!(["1", "2", "13.1", "13.2", "13.3", "13.4", "13.5"]));
        assert_eq!(column("score"), json!([1, 0, 1, 1, 0, 0, 0]));
        assert_eq!(column("status")[1], "failed");
        let outputs = [1, 4, 5].map(|test| tests[test]["output"].clone());
        assert_eq!(outputs, ["The submission doesn't contain vote.rs.", "n1 is wrong.\nA run.", "n1 is wrong."]);
        let whole = ["score", "execution_time", "output"].map(|field| results[field].clone());
        assert_eq!(whole, [json!(3), json!(3), json!("Project.rs was used.")]);
    }
}
