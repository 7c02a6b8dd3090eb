//! The files of each lab. `build.rs` puts them into this program.

use std::sync::LazyLock;

/// The sources of the judge: each file with its path in the workspace.
pub(super) static SOURCES: &[(&str, &str)] = &include!(concat!(env!("OUT_DIR"), "/judge.rs"));

/// A lab, as a student sees it.
#[derive(Clone, Debug)]
pub(crate) struct Course {
    /// The position, such as `1`.
    pub(super) number: &'static str,
    /// The name in commands, such as `promise`. The file of the student has the same name.
    pub(super) name: &'static str,
    /// What the student has to find out.
    pub(super) question: &'static str,
    pub(super) starter: &'static str,
    pub(super) solution: &'static str,
    pub(super) hints: Vec<&'static str>,
    /// The chapter of the book that explains the rule.
    pub(super) chapter: &'static str,
    /// Whether the answer is a whole node. Then it uses the other rules of the student, and the conformance suite judges it
    /// too.
    pub(super) has_suite: bool,
    /// The program that judges the answer. `ANSWER` stands for the path of the answer.
    pub(super) program: &'static str,
}

/// All labs, in order.
pub(crate) fn all() -> &'static [Course] {
    static ALL: LazyLock<Vec<Course>> = LazyLock::new(|| SOURCES.iter().filter_map(of_starter).collect());
    &ALL
}

/// The lab that begins with this file. `None` if the file is not a starter.
fn of_starter(&(path, starter): &(&'static str, &'static str)) -> Option<Course> {
    let folder = path.strip_suffix("/starter.rs")?;
    let (number, name) = folder.strip_prefix(LABS)?.split_once('-')?;
    let file = |file: &str| source(&format!("{folder}/{file}"));
    let title = starter.lines().next().unwrap_or_default();
    Some(Course {
        number,
        name,
        question: title.split_once(": ").map_or(title, |(_, question)| question),
        starter,
        solution: file("solution.rs"),
        hints: split_hints(file("hints.md")),
        chapter: file("chapter.txt").trim(),
        has_suite: name == "decide",
        program: file("main.rs"),
    })
}

/// The text of one of the [`SOURCES`].
pub(super) fn source(path: &str) -> &'static str {
    SOURCES.iter().find(|(known, _)| *known == path).expect("the judge has all its files").1
}

/// The hints of a file, with a line `---` between two hints. Lines end as on any system.
fn split_hints(text: &str) -> Vec<&str> {
    text.split("\n---").map(str::trim).collect()
}

const LABS: &str = "laboratory/paxos-labs/labs/";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_lab_has_a_question_and_three_hints() {
        assert!(!all().is_empty());
        for course in all() {
            assert!(course.question.ends_with('?'), "{}", course.question);
            assert_eq!(course.hints.len(), 3, "{}", course.name);
            assert!(course.program.contains("ANSWER"), "{}", course.name);
        }
        assert_eq!(split_hints("one\r\n---\r\ntwo\r\n"), ["one", "two"]);
    }
}
