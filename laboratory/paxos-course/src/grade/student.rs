//! Works out which student submitted a file, based on its path. The [`RULES`] are tried in order, and the first one
//! that finds a student wins.

use super::entry::{ARCHIVE_ERROR, Entry};

/// The entry to attribute, and what is known about the other entries.
pub(super) struct Context<'a> {
    pub(super) entry: &'a Entry,
    /// The students already identified from entries with clearer names, in alphabetical order.
    pub(super) known_students: &'a [&'a str],
    /// Whether another entry [differs only in its suffix](differ_only_in_suffix).
    pub(super) has_similar_entry: bool,
}

const RULES: [fn(&Context<'_>) -> Option<String>; 6] =
    [by_exact_name, by_known_student_folder, by_prefix, by_folder, by_suffix, by_stem];

/// Returns the student who submitted the entry, or `None` if it doesn't seem to come from a student.
pub(super) fn identify_student(context: &Context<'_>) -> Option<String> {
    RULES.iter().find_map(|rule| rule(context))
}

/// Attributes `ada/vote.rs` and `ada-vote.rs` to `ada`.
fn by_exact_name(context: &Context<'_>) -> Option<String> {
    let Entry { name, problem, .. } = context.entry;
    (name.is_exact && problem.is_none()).then(|| context.qualified_name(&name.prefix))
}

/// Attributes `ada/old/notes.rs` to `ada` if she is already known. If her folder also contains other students, this
/// rule matches only plain uploads, whose name is just a lab and perhaps a number, such as `ada/vote (2).rs`.
fn by_known_student_folder(context: &Context<'_>) -> Option<String> {
    let name = &context.entry.name;
    let is_plain_upload = name.upload_number().is_some() && name.prefix.is_empty();
    let is_owner = |student: &&&str| {
        let is_same_folder = **student == name.folder && !name.folder.is_empty();
        if context.is_class_folder(student) {
            is_same_folder && is_plain_upload
        } else {
            is_same_folder || is_inside(&name.folder, student)
        }
    };
    context.known_students.iter().find(is_owner).map(|student| (*student).to_owned())
}

/// Attributes `Ada-vote (1).rs` to `Ada`, or to `ada` if she is already known. However, files such as
/// `lab2-vote-ada.rs` and `lab2-vote-bob.rs` share their prefix, so the whole stem is used to tell them apart.
fn by_prefix(context: &Context<'_>) -> Option<String> {
    let name = &context.entry.name;
    if !context.name_mentions_lab() || name.prefix.is_empty() {
        return None;
    }

    let candidate = context.qualified_name(&name.prefix);
    let known_student =
        context.known_students.iter().find(|student| student.to_lowercase() == candidate.to_lowercase());
    if let Some(student) = known_student {
        return Some((*student).to_owned());
    }
    Some(if context.has_similar_entry { context.qualified_name(&name.stem) } else { candidate })
}

/// Attributes `eve/all.zip` to `eve`.
fn by_folder(context: &Context<'_>) -> Option<String> {
    let folder = &context.entry.name.folder;
    (!context.is_class_folder(folder)).then(|| folder.clone())
}

/// Attributes `vote-ada.rs` to `ada`.
fn by_suffix(context: &Context<'_>) -> Option<String> {
    context.name_mentions_lab().then(|| context.qualified_name(&context.entry.name.suffix))
}

/// Attributes `bob.zip` to `bob`, and likewise `bob.rs` if its imports identify a lab.
fn by_stem(context: &Context<'_>) -> Option<String> {
    let Entry { name, lab, problem, .. } = context.entry;
    (lab.is_some() || *problem == Some(ARCHIVE_ERROR)).then(|| context.qualified_name(&name.stem))
}

impl Context<'_> {
    /// Prefixes `name` with the entry's folder, because namesakes in different folders are different students.
    fn qualified_name(&self, name: &str) -> String {
        [&self.entry.name.folder, name].join("/").trim_matches('/').to_owned()
    }

    /// Whether `folder` holds a whole class: it is the root or contains students. This applies even if the teacher has
    /// left an answer of their own in it.
    fn is_class_folder(&self, folder: &str) -> bool {
        folder.is_empty() || self.known_students.iter().any(|student| is_inside(student, folder))
    }

    const fn name_mentions_lab(&self) -> bool {
        self.entry.name.lab.is_some() && self.entry.lab.is_some()
    }
}

/// Whether two entries' paths differ only in the words after the lab's name.
pub(super) fn differ_only_in_suffix(first: &Entry, second: &Entry) -> bool {
    let lab_number = |entry: &Entry| entry.lab.filter(|_| entry.has_word_suffix()).map(|lab| lab.number);
    let has_same_start = first.name.folder == second.name.folder && first.name.prefix == second.name.prefix;
    lab_number(first).is_some() && lab_number(first) == lab_number(second) && has_same_start
}

fn is_inside(path: &str, folder: &str) -> bool {
    path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'))
}
