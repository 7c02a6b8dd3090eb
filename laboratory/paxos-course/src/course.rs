//! The files of each lab. `build.rs` puts them into this program.

use std::sync::LazyLock;

/// The sources of the judge: each file with its path in the workspace.
pub(super) static SOURCES: &[(&str, &str)] = &include!(concat!(env!("OUT_DIR"), "/judge.rs"));

/// A lab, as a student sees it.
#[derive(Clone, Debug)]
pub(crate) struct Course {
    /// The position, such as `1`.
    pub(super) number: u8,
    /// The name in commands, such as `promise`. The file of the student has the same name.
    pub(super) name: &'static str,
    /// What the student has to find out.
    pub(super) question: &'static str,
    pub(super) starter: &'static str,
    pub(super) solution: &'static str,
    pub(super) hints: Vec<&'static str>,
    /// The chapter of the book that explains the rule.
    pub(super) chapter: &'static str,
    /// Whether the answer is a whole node. Then the conformance suite judges it too.
    pub(super) has_suite: bool,
    /// Whether the answer is a rule of the log. The judge then needs more crates.
    pub(super) is_log: bool,
    /// Whether this is lab 13, which has another judge.
    pub(super) is_project: bool,
    /// The program that judges the answer. `ANSWER` stands for the path of the answer.
    pub(super) program: &'static str,
}

impl Course {
    /// The extension of the file of a run.
    pub(super) const fn run_extension(&self) -> &'static str {
        if self.is_project { "run" } else { "script" }
    }
}

/// All labs, in order.
pub(crate) fn all() -> &'static [Course] {
    static ALL: LazyLock<Vec<Course>> = LazyLock::new(|| {
        let mut all: Vec<Course> = SOURCES.iter().filter_map(of_starter).collect();
        all.sort_by_key(|course| course.number);
        all
    });
    &ALL
}

/// The labs whose answers are the rules of the log.
pub(crate) fn of_log() -> impl Iterator<Item = &'static Course> {
    all().iter().filter(|course| course.is_log)
}

/// Lab 13, whose answer is a whole node.
pub(crate) fn project() -> &'static Course {
    all().iter().find(|course| course.is_project).expect("the project is a lab")
}

/// The lab that begins with this file. `None` if the file is not a starter.
fn of_starter(&(path, starter): &(&'static str, &'static str)) -> Option<Course> {
    let folder = path.strip_suffix("/starter.rs")?;
    let (package, lab) = folder.split_once("/labs/")?;
    let (number, name) = lab.split_once('-')?;
    let file = |file: &str| source(&format!("{folder}/{file}"));
    let title = starter.lines().next().unwrap_or_default();
    Some(Course {
        number: number.parse().ok()?,
        name,
        question: title.split_once(": ").map_or(title, |(_, question)| question),
        starter,
        solution: file("solution.rs"),
        hints: split_hints(file("hints.md")),
        chapter: file("chapter.txt").trim(),
        has_suite: name == "decide",
        is_log: package.ends_with("paxos-lab-log"),
        is_project: package.ends_with("paxos-project"),
        program: file("main.rs"),
    })
}

/// The text of one of the [`SOURCES`].
pub(super) fn source(path: &str) -> &'static str {
    SOURCES.iter().find(|(known, _)| *known == path).expect("`build.rs` embeds all of the grader's files").1
}

/// The hints of a file, with a line `---` between two hints. Lines end as on any system.
fn split_hints(text: &str) -> Vec<&str> {
    text.split("\n---").map(str::trim).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_lab_has_a_question_and_three_hints() {
        assert!(all().iter().map(|course| course.number).eq(1..=13));
        for course in all() {
            assert!(course.question.ends_with('?'), "{}", course.question);
            assert_eq!(course.hints.len(), 3, "{}", course.name);
            assert!(course.program.contains("ANSWER"), "{}", course.name);
        }
        assert_eq!(split_hints("one\r\n---\r\ntwo\r\n"), ["one", "two"]);
    }
}
