//! Whose file is this? The first of the [`RULES`] that names a student decides.

use super::entry::{ARCHIVE, Entry};

/// An entry, and what is known about the others.
pub(super) struct Question<'a> {
    pub(super) entry: &'a Entry,
    /// The students of all entries with clearer names, in alphabetical order.
    pub(super) students: &'a [&'a str],
    /// Whether another entry [is like](is_like) this one.
    pub(super) has_twin: bool,
}

const RULES: [fn(&Question<'_>) -> Option<String>; 6] =
    [exact_name, folder_of_a_student, words_before_the_lab, own_folder, words_after_the_lab, whole_name];

/// `None` if the entry seems to be from no student.
pub(super) fn student(question: &Question<'_>) -> Option<String> {
    RULES.iter().find_map(|rule| rule(question))
}

/// `ada/vote.rs` and `ada-vote.rs` are from `ada`.
fn exact_name(question: &Question<'_>) -> Option<String> {
    let Entry { name, obstacle, .. } = question.entry;
    (name.is_exact && obstacle.is_none()).then(|| question.in_folder(&name.before))
}

/// If `ada` is a student, `ada/old/notes.rs` is hers too. So is `ada/vote (2).rs`, even if her folder has other
/// students in it.
fn folder_of_a_student(question: &Question<'_>) -> Option<String> {
    let name = &question.entry.name;
    let is_plain_upload = name.upload().is_some() && name.before.is_empty();
    let is_owner = |student: &&&str| {
        let is_here = **student == name.folder && !name.folder.is_empty();
        if question.is_of_a_class(student) {
            is_here && is_plain_upload
        } else {
            is_here || is_below(&name.folder, student)
        }
    };
    question.students.iter().find(is_owner).map(|student| (*student).to_owned())
}

/// `Ada-vote (1).rs` is from `Ada`, or from `ada` if she is known. But in `lab2-vote-ada.rs` and `lab2-vote-bob.rs`,
/// the student follows the lab.
fn words_before_the_lab(question: &Question<'_>) -> Option<String> {
    let name = &question.entry.name;
    if !question.names_its_lab() || name.before.is_empty() {
        return None;
    }
    let named = question.in_folder(&name.before);
    if let Some(known) = question.students.iter().find(|student| student.to_lowercase() == named.to_lowercase()) {
        return Some((*known).to_owned());
    }
    Some(if question.has_twin { question.in_folder(&name.stem) } else { named })
}

/// `eve/all.zip` is from `eve`.
fn own_folder(question: &Question<'_>) -> Option<String> {
    let folder = &question.entry.name.folder;
    (!question.is_of_a_class(folder)).then(|| folder.clone())
}

/// `vote-ada.rs` is from `ada`.
fn words_after_the_lab(question: &Question<'_>) -> Option<String> {
    question.names_its_lab().then(|| question.in_folder(&question.entry.name.after))
}

/// `bob.zip` is from `bob`. So is `bob.rs`, if its imports show a lab.
fn whole_name(question: &Question<'_>) -> Option<String> {
    let Entry { name, course, obstacle, .. } = question.entry;
    (course.is_some() || *obstacle == Some(ARCHIVE)).then(|| question.in_folder(&name.stem))
}

impl Question<'_> {
    /// Students with one name in different folders are different students.
    fn in_folder(&self, name: &str) -> String {
        [&self.entry.name.folder, name].join("/").trim_matches('/').to_owned()
    }

    /// A folder with students in it is that of a class, also if the teacher has left an answer there.
    fn is_of_a_class(&self, folder: &str) -> bool {
        folder.is_empty() || self.students.iter().any(|student| is_below(student, folder))
    }

    const fn names_its_lab(&self) -> bool {
        self.entry.name.course.is_some() && self.entry.course.is_some()
    }
}

/// Whether two paths differ only in the words after the lab.
pub(super) fn is_like(one: &Entry, other: &Entry) -> bool {
    let lab = |entry: &Entry| entry.course.filter(|_| entry.is_worded()).map(|course| course.number);
    let has_same_beginning = one.name.folder == other.name.folder && one.name.before == other.name.before;
    lab(one).is_some() && lab(one) == lab(other) && has_same_beginning
}

fn is_below(lower: &str, upper: &str) -> bool {
    lower.strip_prefix(upper).is_some_and(|rest| rest.starts_with('/'))
}
