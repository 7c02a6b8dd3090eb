//! The list of labs, with the starter code, hints and solution of each. `build.rs` embeds these files in the program.

use std::sync::LazyLock;

/// The embedded source files of the graders and labs, as pairs of workspace-relative path and contents.
pub(super) static SOURCES: &[(&str, &str)] = &include!(concat!(env!("OUT_DIR"), "/judge.rs"));

/// One lab of the course.
#[derive(Clone, Debug)]
pub(crate) struct Lab {
    /// The lab's position in the course, starting at 1.
    pub(super) number: u8,
    /// The name used in commands, such as `promise`. The student's answer file is named after it.
    pub(super) name: &'static str,
    /// The question that the student has to answer.
    pub(super) question: &'static str,
    pub(super) starter: &'static str,
    pub(super) solution: &'static str,
    pub(super) hints: Vec<&'static str>,
    /// The chapter of the book that explains the rule.
    pub(super) chapter: &'static str,
    /// Whether the conformance suite also grades the answer, which is then a complete single-decree node.
    pub(super) has_suite: bool,
    /// Whether the answer is a rule of the replicated log, whose grader needs additional crates.
    pub(super) is_log: bool,
    /// Whether this is lab 13, which has its own grader.
    pub(super) is_project: bool,
    /// The source of the `main.rs` that grades the answer. `ANSWER` is a placeholder for the answer's path.
    pub(super) main_template: &'static str,
}

impl Lab {
    /// The file extension for this lab's saved runs.
    pub(super) const fn run_extension(&self) -> &'static str {
        if self.is_project { "run" } else { "script" }
    }
}

/// All labs, in order.
pub(crate) fn all_labs() -> &'static [Lab] {
    static LABS: LazyLock<Vec<Lab>> = LazyLock::new(|| {
        let mut labs: Vec<Lab> = SOURCES.iter().filter_map(lab_from_starter).collect();
        labs.sort_by_key(|lab| lab.number);
        labs
    });
    &LABS
}

/// Labs 7 to 12, whose answers are the rules of the replicated log.
pub(crate) fn log_labs() -> impl Iterator<Item = &'static Lab> {
    all_labs().iter().filter(|lab| lab.is_log)
}

/// Lab 13, whose answer is a complete node.
pub(crate) fn project_lab() -> &'static Lab {
    all_labs().iter().find(|lab| lab.is_project).expect("the project is a lab")
}

/// Assembles the lab that a starter file such as `laboratory/paxos-lab-log/labs/7-slots/starter.rs` belongs to.
/// Returns `None` for any other embedded file.
fn lab_from_starter(&(path, starter): &(&'static str, &'static str)) -> Option<Lab> {
    let folder = path.strip_suffix("/starter.rs")?;
    let (package, dir_name) = folder.split_once("/labs/")?;
    let (number, name) = dir_name.split_once('-')?;
    let lab_file = |file_name: &str| embedded_file(&format!("{folder}/{file_name}"));
    let title = starter.lines().next().unwrap_or_default();

    Some(Lab {
        number: number.parse().ok()?,
        name,
        question: title.split_once(": ").map_or(title, |(_, question)| question),
        starter,
        solution: lab_file("solution.rs"),
        hints: split_hints(lab_file("hints.md")),
        chapter: lab_file("chapter.txt").trim(),
        has_suite: name == "decide",
        is_log: package.ends_with("paxos-lab-log"),
        is_project: package.ends_with("paxos-project"),
        main_template: lab_file("main.rs"),
    })
}

/// Returns the contents of the file at `path` in [`SOURCES`].
pub(super) fn embedded_file(path: &str) -> &'static str {
    let (_, contents) = SOURCES
        .iter()
        .find(|(embedded_path, _)| *embedded_path == path)
        .expect("`build.rs` embeds all of the grader's files");
    contents
}

/// Splits a file into hints, which are separated by `---` lines. Accepts both Unix and Windows line endings.
fn split_hints(text: &str) -> Vec<&str> {
    text.split("\n---").map(str::trim).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_lab_has_a_question_and_three_hints() {
        assert!(all_labs().iter().map(|lab| lab.number).eq(1..=13));
        for lab in all_labs() {
            assert!(lab.question.ends_with('?'), "{}", lab.question);
            assert_eq!(lab.hints.len(), 3, "{}", lab.name);
            assert!(lab.main_template.contains("ANSWER"), "{}", lab.name);
        }
        assert_eq!(split_hints("one\r\n---\r\ntwo\r\n"), ["one", "two"]);
    }
}
