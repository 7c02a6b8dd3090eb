//! Works out which student submitted a file, based on its path. The [`RULES`] are tried in order, and the first one
//! that finds a student wins.

use std::collections::{BTreeMap, BTreeSet};

use super::entry::{ARCHIVE_ERROR, Entry};

/// The entry to attribute, and what is known about the other entries.
pub(super) struct Context<'a> {
    pub(super) entry: &'a Entry,
    /// The students already identified from entries with clearer names.
    pub(super) known_students: &'a KnownStudents,
    /// Whether another entry has the same [`name_without_suffix`].
    pub(super) has_similar_entry: bool,
}

/// A set of students' names, indexed so that no rule has to go through the whole class.
#[derive(Default)]
pub(super) struct KnownStudents {
    names: BTreeSet<String>,
    /// Maps each name in lower case to its alphabetically first spelling.
    spellings: BTreeMap<String, String>,
}

impl KnownStudents {
    pub(super) fn insert(&mut self, name: &str) {
        self.names.insert(name.to_owned());

        let spelling = self.spellings.entry(name.to_lowercase()).or_insert_with(|| name.to_owned());
        if name < spelling.as_str() {
            name.clone_into(spelling);
        }
    }

    fn has_student_inside(&self, folder: &str) -> bool {
        let prefix = format!("{folder}/");
        self.names.range(prefix.clone()..).next().is_some_and(|name| name.starts_with(&prefix))
    }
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
    let is_owner = |student: &&str| {
        if !context.known_students.names.contains(*student) {
            return false;
        }
        let is_own_upload = is_plain_upload && *student == name.folder && !name.folder.is_empty();
        is_own_upload || !context.is_class_folder(student)
    };

    let outer_folders = name.folder.match_indices('/').map(|(end, _)| &name.folder[..end]);
    outer_folders.chain([name.folder.as_str()]).find(is_owner).map(str::to_owned)
}

/// Attributes `Ada-vote (1).rs` to `Ada`, or to `ada` if she is already known. However, files such as
/// `lab2-vote-ada.rs` and `lab2-vote-bob.rs` share their prefix, so the whole stem is used to tell them apart.
fn by_prefix(context: &Context<'_>) -> Option<String> {
    let name = &context.entry.name;
    if !context.name_mentions_lab() || name.prefix.is_empty() {
        return None;
    }

    let candidate = context.qualified_name(&name.prefix);
    if let Some(student) = context.known_students.spellings.get(&candidate.to_lowercase()) {
        return Some(student.clone());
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
        folder.is_empty() || self.known_students.has_student_inside(folder)
    }

    const fn name_mentions_lab(&self) -> bool {
        self.entry.name.lab.is_some() && self.entry.lab.is_some()
    }
}

/// Returns the folder, the prefix and the lab's number of an entry whose name has words after the lab's name. Entries
/// for which these are equal differ only in those words.
pub(super) fn name_without_suffix(entry: &Entry) -> Option<(&str, &str, u8)> {
    let lab = entry.lab.filter(|_| entry.has_word_suffix())?;
    Some((&entry.name.folder, &entry.name.prefix, lab.number))
}
