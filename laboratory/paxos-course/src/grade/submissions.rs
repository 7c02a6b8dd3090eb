//! Finds the submissions in a folder, as a platform or a mail program has left it:
//!
//! 1. `entry.rs` lists the files, each with its lab.
//! 2. `platform.rs` or else `student.rs` says whose each file is.
//! 3. Of the files of one student for one lab, the one with the highest [`Preference`] is graded.
//!
//! Each student gets one submission for each lab, also if no file can be graded. So no student is lost without a word.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

use super::{
    entry::{EMPTY, Entry, NO_LAB, NOT_RUST, entries, read},
    platform,
    student::{Question, is_like, student},
};
use crate::course::{self, Course};

/// All that a folder contains.
#[derive(Debug, Default)]
pub(super) struct Found {
    pub(super) submissions: Vec<Submission>,
    /// The files that belong to no submission, each with the cause.
    pub(super) others: Vec<Unused>,
}

/// What a student has handed in for one lab.
#[derive(Debug)]
pub(super) struct Submission {
    pub(super) student: String,
    /// `None` if nothing shows the lab.
    pub(super) course: Option<&'static Course>,
    pub(super) file: PathBuf,
    /// The answer, or why there is none.
    pub(super) text: Result<String, String>,
    /// Which file was taken, if its name or other files leave a doubt.
    pub(super) note: Option<String>,
}

#[derive(Clone, Debug)]
pub(super) struct Unused {
    pub(super) file: PathBuf,
    /// It continues a sentence that begins with the file.
    pub(super) cause: &'static str,
}

/// Which file is graded. The first field in which two files differ decides.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Preference {
    is_answer: bool,
    /// An archive says more about a missing answer than a document does.
    is_no_document: bool,
    /// `vote.rs` and `vote (2).rs` come before `vote-old.rs`, and this comes before a file that only imports the lab.
    is_upload: bool,
    is_worded: bool,
    /// `vote.rs` comes before `old/vote.rs`.
    folders: Reverse<usize>,
    /// The last upload wins.
    upload: Option<Upload>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Upload {
    number: u64,
    /// `vote.rs` comes before `Vote.rs.txt`, and before `test_vote.rs`.
    is_exact: bool,
    is_bare: bool,
}

impl Preference {
    fn of(entry: &Entry) -> Self {
        let Entry { name, obstacle, .. } = entry;
        Self {
            is_answer: obstacle.is_none(),
            is_no_document: *obstacle != Some(NOT_RUST),
            is_upload: name.upload().is_some(),
            is_worded: entry.is_worded(),
            folders: Reverse(Path::new(&name.folder).components().count()),
            upload: name.upload().map(|number| Upload {
                number,
                is_exact: name.is_exact,
                is_bare: name.before.is_empty(),
            }),
        }
    }
}

/// Reads a folder. With `has_one_student`, all its files belong to one student with an empty name.
pub(super) fn find(folder: &Path, has_one_student: bool) -> io::Result<Found> {
    let mut entries = entries(folder)?;
    // The clearest names come first, because they show who the students are.
    entries.sort_by_key(|it| {
        let depth = it.path.components().count();
        (!it.name.is_exact, it.obstacle.is_some(), depth, it.name.upload().is_none(), it.path.clone())
    });
    let mut of_platform = platform::students(folder, entries.iter().map(|entry| entry.path.as_path()));
    let mut found = Found::default();
    let mut by_student: BTreeMap<String, Vec<&Entry>> = BTreeMap::new();
    for entry in &entries {
        let students: Vec<&str> = by_student.keys().map(String::as_str).collect();
        let has_twin = entries.iter().any(|other| other.path != entry.path && is_like(entry, other));
        let given = if has_one_student { Some(String::new()) } else { of_platform.remove(&entry.path) };
        match given.or_else(|| student(&Question { entry, students: &students, has_twin })) {
            Some(student) => by_student.entry(student).or_default().push(entry),
            None => found.others.push(Unused::of(entry)),
        }
    }
    for (student, entries) in by_student {
        found.add(&student, &entries);
    }
    // If the class has only one lab, each submission is for it.
    let mut labs = found.submissions.iter().filter_map(|submission| submission.course);
    if let Some(only) = labs.next().filter(|first| labs.all(|course| course.name == first.name)) {
        found.submissions.iter_mut().for_each(|submission| submission.course = Some(only));
    }
    found.submissions.sort_by(|one, other| one.file.cmp(&other.file));
    found.others.sort_by(|one, other| one.file.cmp(&other.file));
    Ok(found)
}

impl Found {
    /// Adds a submission for each lab of a student. A student without a lab gets one for the other files.
    fn add(&mut self, student: &str, entries: &[&Entry]) {
        let of_lab = |lab: Option<u8>| -> Vec<&Entry> {
            entries.iter().copied().filter(|entry| entry.course.map(|course| course.number) == lab).collect()
        };
        for course in course::all() {
            self.submissions.extend(Submission::of(student, &of_lab(Some(course.number))));
        }
        let rest = of_lab(None);
        if rest.len() == entries.len() {
            self.submissions.extend(Submission::of(student, &rest));
        } else {
            let may_be_answer = |entry: &&Entry| ![Some(NOT_RUST), Some(EMPTY)].contains(&entry.obstacle);
            self.others.extend(rest.into_iter().filter(may_be_answer).map(Unused::of));
        }
    }
}

impl Submission {
    /// Selects one of the entries for a lab. `None` if there are none.
    fn of(student: &str, entries: &[&Entry]) -> Option<Self> {
        let best = *entries.iter().min_by_key(|entry| Reverse(Preference::of(entry)))?;
        let others: Vec<&Entry> = entries.iter().copied().filter(|entry| entry.path != best.path).collect();
        let file = best.path.display();
        let text = answer(best, &others).map_err(|cause| format!("{file} {cause}"));
        let note = match (text.is_ok(), others.is_empty()) {
            (true, true) => (!best.name.is_exact).then(|| format!("{file} was used")),
            (true, false) => Some(format!("{file} was used instead of {}", names(&others))),
            (false, true) => None,
            (false, false) => Some(format!("also submitted: {}", names(&others[..others.len().min(NAMED)]))),
        };
        Some(Self { student: student.to_owned(), course: best.course, file: best.path.clone(), text, note })
    }
}

impl Unused {
    fn of(entry: &Entry) -> Self {
        Self { file: entry.path.clone(), cause: entry.obstacle.unwrap_or(NO_LAB) }
    }
}

/// The text of the best file. If an equally good file has another text, the teacher must decide.
fn answer(best: &Entry, others: &[&Entry]) -> Result<String, String> {
    if let Some(obstacle) = best.obstacle {
        return Err(obstacle.to_owned());
    }
    let text = read(&best.path);
    let is_rival = |other: &&Entry| {
        Preference::of(other) == Preference::of(best) && read(&other.path).ok().as_ref() != text.as_ref().ok()
    };
    let rivals: Vec<&Entry> = others.iter().copied().filter(is_rival).collect();
    if rivals.is_empty() {
        return text;
    }
    Err(format!("differs from {}, and the names don't show which is the latest upload. Keep only one", names(&rivals)))
}

fn names(entries: &[&Entry]) -> String {
    entries.iter().map(|entry| entry.path.display().to_string()).collect::<Vec<_>>().join(", ")
}

/// The number of other files that the note of a submission without an answer names.
const NAMED: usize = 5;

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::grade::{
        entry::{ARCHIVE, imported_lab},
        name::Name,
    };

    const PROJECT: &str = "use paxos_project::{Node, Out};";

    /// A line for each submission and each other file. A file has its path as its text, unless `=` and a text follow.
    fn found(files: &[&str]) -> Vec<String> {
        let place = tempfile::tempdir().expect("a folder");
        for file in files {
            let (path, text) = file.split_once('=').unwrap_or((file, file));
            match path.strip_suffix('/') {
                Some(folder) => fs::create_dir_all(place.path().join(folder)).expect("a folder"),
                None => crate::files::write(&place.path().join(path), text).expect("a file"),
            }
        }
        let found = find(place.path(), false).expect("the folder can be read");
        let submissions = found.submissions.iter().map(|it| {
            let result = it.text.clone().map_or_else(|cause| cause, |_| it.file.display().to_string());
            format!("{}, {}: {result}", it.student, it.course.map_or("no lab", |course| course.name))
        });
        let others = found.others.iter().map(|it| format!("{} {}", it.file.display(), it.cause));
        let root = format!("{}/", place.path().display()).replace('\\', "/");
        submissions.chain(others).map(|line| line.replace('\\', "/").replace(&root, "")).collect()
    }

    #[test]
    fn a_file_belongs_to_a_student_and_a_lab() {
        for (file, student, lab) in [
            ("ada/promise.rs", "ada", "promise"),
            ("ada/paxos-labs/src/promise.rs", "ada", "promise"),
            ("class/ada-vote.rs", "class/ada", "vote"),
            ("promise.rs", "", "promise"),
            ("ada_takeover.rs", "ada", "takeover"),
            ("ada.b.lovelace-vote.rs", "ada.b.lovelace", "vote"),
            ("read-vote.rs", "read", "vote"),
            ("ada/project (1).rs", "ada", "project"),
            ("ada/PROJECT.RS", "ada", "project"),
            ("ada/project.rs.txt", "ada", "project"),
            ("ada/project.rs.rs", "ada", "project"),
            ("ada/project.rs (2).txt", "ada", "project"),
            ("ada/project.rs.1", "ada", "project"),
            ("ada/project - Copy.rs", "ada", "project"),
            ("ada/project_v2.rs", "ada", "project"),
            ("Zoë Ö - Project.rs", "Zoë Ö", "project"),
            ("ada_late_12_345_project-1.rs", "ada_late_12", "project"),
            ("ada-project-final.rs", "ada", "project"),
            ("project_ada.rs", "ada", "project"),
        ] {
            assert_eq!(found(&[file]), [format!("{student}, {lab}: {file}")]);
        }
        assert_eq!(found(&["compromise.rs"]), [format!("compromise.rs {NO_LAB}")]);
    }

    #[test]
    fn the_imports_show_the_lab_of_another_name() {
        for file in ["ada/lab13.rs", "ada/src/main.rs", "ada.rs", "ada/project.txt", "ada/read_me_first.rs"] {
            assert_eq!(found(&[&format!("{file}={PROJECT}")]), [format!("ada, project: {file}")]);
        }
        for course in course::all().iter().filter(|course| course.name != "catch") {
            assert_eq!(imported_lab(course.starter).map(|found| found.name), Some(course.name));
        }
    }

    #[test]
    fn the_last_upload_is_taken() {
        let uploads = ["ada/vote.rs", "ada/vote (2).rs", "ada/vote (10).rs", "ada/vote-old.rs", "ada/old/vote-11.rs"];
        assert_eq!(found(&uploads), ["ada, vote: ada/vote (10).rs"]);
        assert_eq!(found(&["ada-vote.rs", "ada-vote-1.rs", "ada-vote.zip"]), ["ada, vote: ada-vote-1.rs"]);
        assert_eq!(found(&["ada/vote.rs", "ada/vote.rs.txt", "ada/vote.rs.bak"]), ["ada, vote: ada/vote.rs"]);
        assert_eq!(found(&["ada/vote-a.rs=same", "ada/vote-b.rs=same"]), ["ada, vote: ada/vote-a.rs"]);
        let unclear = found(&["ada/vote-a.rs", "ada/vote-b.rs"]);
        assert!(unclear.len() == 1 && unclear[0].contains("differs from ada/vote-b.rs"), "{unclear:?}");
    }

    #[test]
    fn a_student_without_an_answer_has_a_submission_with_the_cause() {
        let files =
            ["ada/vote.rs", "bob.tar.gz", "eve/all.zip", "eve/a.pdf", "kim/", "lea/vote.pdf", "max/src/main.rs"];
        let expected = [
            "ada, vote: ada/vote.rs".to_owned(),
            format!("bob, vote: bob.tar.gz {ARCHIVE}"),
            format!("eve, vote: eve/all.zip {ARCHIVE}"),
            format!("kim, vote: kim {EMPTY}"),
            format!("lea, vote: lea/vote.pdf {NOT_RUST}"),
            format!("max, vote: max/src/main.rs {NO_LAB}"),
        ];
        assert_eq!(found(&files), expected);
        assert_eq!(found(&["ada.zip"]), [format!("ada, no lab: ada.zip {ARCHIVE}")]);
    }

    #[test]
    fn no_student_is_invented() {
        let litter = [
            "__MACOSX/ada/._vote.rs",
            "ada/._vote.rs",
            ".git/vote.rs",
            "ada/target/CACHEDIR.TAG",
            "ada/target/vote.rs",
        ];
        let extras = ["ada/vote.rs", "ada/docs/report.pdf", "ada/empty/", "ada/tests/all.rs", "Vote_ada_attempt.txt"];
        let expected = [
            "ada, vote: ada/vote.rs".to_owned(),
            format!("Vote_ada_attempt.txt {NOT_RUST}"),
            format!("ada/tests/all.rs {NO_LAB}"),
        ];
        assert_eq!(found(&[litter, extras].concat()), expected);
    }

    #[test]
    fn all_files_that_a_platform_has_named_for_a_student_are_from_this_student() {
        let ada = "Ada_1_assignsubmission_file_";
        let moodle = ["vote.rs", "test_vote.rs", "old/vote-2.rs"].map(|file| format!("{ada}/{file}"));
        assert_eq!(found(&moodle.each_ref().map(String::as_str)), [format!("{ada}, vote: {ada}/vote.rs")]);
        let canvas = ["ada_1_70_vote.rs", "ada_1_71_count.rs", "ada_1_72_vote-1.rs", "bob_LATE_2_73_lab.pdf"];
        let expected = [
            "ada_1, count: ada_1_71_count.rs".to_owned(),
            "ada_1, vote: ada_1_72_vote-1.rs".to_owned(),
            format!("bob_LATE_2, no lab: bob_LATE_2_73_lab.pdf {NOT_RUST}"),
        ];
        assert_eq!(found(&canvas), expected);
    }

    #[test]
    fn two_students_do_not_become_one() {
        for files in [
            &["cs_101_7_vote.rs", "cs_101_8_vote.rs"][..],
            &["lab2-vote-ada.rs", "lab2-vote-bob.rs"],
            &["all/vote.rs", "all/ada/vote.rs", "all/bob/Vote.rs", "all/eve-vote (1).rs", "all/kim.zip"],
        ] {
            assert_eq!(found(files).len(), files.len(), "{:?}", found(files));
        }
        assert_eq!(found(&["ada-vote.rs", "Ada-vote (1).rs", "ada-vote-old.rs"]), ["ada, vote: Ada-vote (1).rs"]);
    }

    #[test]
    #[cfg(unix)]
    fn a_name_can_be_in_latin_1() {
        let path = <std::ffi::OsStr as std::os::unix::ffi::OsStrExt>::from_bytes(b"M\xfcller/vote.rs");
        assert_eq!(Name::of(Path::new(path)).folder, "Müller");
    }

    #[test]
    fn a_document_does_not_add_a_lab() {
        assert_eq!(found(&["ada/vote.rs", "ada/project.pdf"]), ["ada, vote: ada/vote.rs"]);
    }

    #[test]
    fn only_the_answers_in_a_folder_of_a_student_are_graded() {
        let files = ["ada/src/vote.rs", "ada/judge/programs/vote.rs", "bob/src/vote.rs", "bob/passed/vote.rs"];
        assert_eq!(found(&files), ["ada, vote: ada/src/vote.rs", "bob, vote: bob/src/vote.rs"]);
    }
}
