//! Finds the students' submissions in a folder of files downloaded from a learning platform or saved from email:
//!
//! 1. `entry.rs` lists the files and works out which lab each is for.
//! 2. `platform.rs` identifies each file's student, with `student.rs` as the fallback.
//! 3. If a student has several files for one lab, the one with the highest [`Preference`] is graded.
//!
//! A student gets a submission even if none of their files can be graded, so that nobody is silently left out.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

use super::{
    entry::{EMPTY_FOLDER_ERROR, Entry, NOT_RUST_ERROR, UNKNOWN_LAB_ERROR, list_entries, read_source},
    platform,
    student::{Context, KnownStudents, identify_student, name_without_suffix},
};
use crate::course::{self, Lab};

/// The result of scanning a folder.
#[derive(Debug, Default)]
pub(super) struct Scan {
    pub(super) submissions: Vec<Submission>,
    /// The files that aren't part of any submission.
    pub(super) ungraded_files: Vec<UngradedFile>,
}

/// What a student has submitted for one lab.
#[derive(Debug)]
pub(super) struct Submission {
    pub(super) student: String,
    /// `None` if the lab couldn't be determined.
    pub(super) lab: Option<&'static Lab>,
    pub(super) file: PathBuf,
    /// The answer's source code, or the reason why there is none.
    pub(super) text: Result<String, String>,
    /// Tells the teacher which file was used, if an unusual name or other files leave room for doubt.
    pub(super) note: Option<String>,
}

#[derive(Clone, Debug)]
pub(super) struct UngradedFile {
    pub(super) file: PathBuf,
    /// Why the file wasn't graded, phrased to follow its name.
    pub(super) reason: &'static str,
}

/// Ranks the files that a student submitted for one lab. The fields are compared in order, and the greatest value wins.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Preference {
    is_gradable: bool,
    /// An archive explains a missing answer better than a document does.
    is_not_document: bool,
    /// `vote.rs` and `vote (2).rs` beat `vote-old.rs`.
    is_plain_upload: bool,
    /// `vote-old.rs` beats a file that is matched to the lab only by its imports.
    has_word_suffix: bool,
    /// `vote.rs` beats `old/vote.rs`.
    depth: Reverse<usize>,
    /// The latest upload wins.
    upload: Option<UploadRank>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct UploadRank {
    number: u64,
    /// `vote.rs` beats `Vote.rs.txt`.
    is_exact: bool,
    /// `vote.rs` beats `test_vote.rs`.
    has_no_prefix: bool,
}

impl Preference {
    fn of(entry: &Entry) -> Self {
        let Entry { name, problem, .. } = entry;
        Self {
            is_gradable: problem.is_none(),
            is_not_document: *problem != Some(NOT_RUST_ERROR),
            is_plain_upload: name.upload_number().is_some(),
            has_word_suffix: entry.has_word_suffix(),
            depth: Reverse(Path::new(&name.folder).components().count()),
            upload: name.upload_number().map(|number| UploadRank {
                number,
                is_exact: name.is_exact,
                has_no_prefix: name.prefix.is_empty(),
            }),
        }
    }
}

/// Finds the submissions in `folder`. If `has_one_student` is set, all files are attributed to a single student with an
/// empty name.
pub(super) fn scan_folder(folder: &Path, has_one_student: bool) -> io::Result<Scan> {
    let mut entries = list_entries(folder)?;
    // Process the clearest names first, because they establish who the students are.
    entries.sort_by_cached_key(|entry| {
        let depth = entry.path.components().count();
        (!entry.name.is_exact, entry.problem.is_some(), depth, entry.name.upload_number().is_none(), entry.path.clone())
    });

    let mut similar_entry_counts = BTreeMap::new();
    for name in entries.iter().filter_map(name_without_suffix) {
        *similar_entry_counts.entry(name).or_insert(0_usize) += 1;
    }

    let mut platform_students = platform::students_by_path(folder, entries.iter().map(|entry| entry.path.as_path()));
    let mut scan = Scan::default();
    let mut entries_by_student: BTreeMap<String, Vec<&Entry>> = BTreeMap::new();
    let mut known_students = KnownStudents::default();
    for entry in &entries {
        let has_similar_entry = name_without_suffix(entry).is_some_and(|name| similar_entry_counts[&name] > 1);
        let context = Context { entry, known_students: &known_students, has_similar_entry };

        let submitter = if has_one_student {
            Some(String::new())
        } else {
            platform_students.remove(&entry.path).or_else(|| identify_student(&context))
        };
        match submitter {
            Some(student) => {
                known_students.insert(&student);
                entries_by_student.entry(student).or_default().push(entry);
            }
            None => scan.ungraded_files.push(UngradedFile::from_entry(entry)),
        }
    }

    for (student, entries) in entries_by_student {
        scan.add_student(&student, &entries);
    }

    // If all recognised submissions are for the same lab, assume that the others are too.
    let mut labs = scan.submissions.iter().filter_map(|submission| submission.lab);
    if let Some(only_lab) = labs.next()
        && labs.all(|lab| lab.name == only_lab.name)
    {
        for submission in &mut scan.submissions {
            submission.lab = Some(only_lab);
        }
    }

    scan.submissions.sort_by(|a, b| a.file.cmp(&b.file));
    scan.ungraded_files.sort_by(|a, b| a.file.cmp(&b.file));
    Ok(scan)
}

impl Scan {
    /// Adds a submission for each lab that the student has files for. If none of the files matches a lab, adds a single
    /// submission without a lab.
    fn add_student(&mut self, student: &str, entries: &[&Entry]) {
        let entries_for = |lab_number: Option<u8>| -> Vec<&Entry> {
            entries.iter().copied().filter(|entry| entry.lab.map(|lab| lab.number) == lab_number).collect()
        };
        for lab in course::all_labs() {
            self.submissions.extend(Submission::from_entries(student, &entries_for(Some(lab.number))));
        }

        let unmatched = entries_for(None);
        if unmatched.len() == entries.len() {
            self.submissions.extend(Submission::from_entries(student, &unmatched));
        } else {
            let may_be_answer =
                |entry: &&Entry| ![Some(NOT_RUST_ERROR), Some(EMPTY_FOLDER_ERROR)].contains(&entry.problem);
            self.ungraded_files.extend(unmatched.into_iter().filter(may_be_answer).map(UngradedFile::from_entry));
        }
    }
}

impl Submission {
    /// Creates a submission from the best of a student's entries for one lab. Returns `None` if there are no entries.
    fn from_entries(student: &str, entries: &[&Entry]) -> Option<Self> {
        let best = *entries.iter().min_by_key(|entry| Reverse(Preference::of(entry)))?;
        let others: Vec<&Entry> = entries.iter().copied().filter(|entry| entry.path != best.path).collect();
        let file = best.path.display();
        let text = read_best_answer(best, &others).map_err(|reason| format!("{file} {reason}"));

        let note = match &text {
            Ok(_) if others.is_empty() && best.name.is_exact => None,
            Ok(_) if others.is_empty() => Some(format!("{file} was used")),
            Ok(_) => Some(format!("{file} was used instead of {}", join_paths(&others))),
            Err(_) if others.is_empty() => None,
            Err(_) => {
                let listed_entries = &others[..others.len().min(MAX_LISTED_FILES)];
                Some(format!("also submitted: {}", join_paths(listed_entries)))
            }
        };
        Some(Self { student: student.to_owned(), lab: best.lab, file: best.path.clone(), text, note })
    }
}

impl UngradedFile {
    fn from_entry(entry: &Entry) -> Self {
        Self { file: entry.path.clone(), reason: entry.problem.unwrap_or(UNKNOWN_LAB_ERROR) }
    }
}

/// Reads the best file. Fails if an equally ranked file has different contents, because the teacher has to choose.
fn read_best_answer(best: &Entry, others: &[&Entry]) -> Result<String, String> {
    if let Some(problem) = best.problem {
        return Err(problem.to_owned());
    }

    let text = read_source(&best.path);
    let is_conflicting = |other: &&Entry| {
        Preference::of(other) == Preference::of(best) && read_source(&other.path).ok().as_ref() != text.as_ref().ok()
    };
    let conflicts: Vec<&Entry> = others.iter().copied().filter(is_conflicting).collect();

    if conflicts.is_empty() {
        return text;
    }
    Err(format!(
        "differs from {}, and the names don't show which is the latest upload. Keep only one",
        join_paths(&conflicts)
    ))
}

fn join_paths(entries: &[&Entry]) -> String {
    entries.iter().map(|entry| entry.path.display().to_string()).collect::<Vec<_>>().join(", ")
}

/// How many other files are listed in the note for a submission that can't be graded.
const MAX_LISTED_FILES: usize = 5;

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::grade::{
        entry::{ARCHIVE_ERROR, imported_lab},
        name::ParsedName,
    };

    const PROJECT_IMPORT: &str = "use paxos_project::{Node, Out};";

    /// Creates `files` in a temporary folder, scans it, and returns a line for each submission and ungraded file.
    /// `path=text` sets a file's contents, which default to its path. A trailing `/` creates an empty folder.
    fn scan_files(files: &[&str]) -> Vec<String> {
        let temp_dir = tempfile::tempdir().expect("a folder");
        for file in files {
            let (path, text) = file.split_once('=').unwrap_or((file, file));
            match path.strip_suffix('/') {
                Some(folder) => fs::create_dir_all(temp_dir.path().join(folder)).expect("a folder"),
                None => crate::files::write_file(&temp_dir.path().join(path), text).expect("a file"),
            }
        }

        let scan = scan_folder(temp_dir.path(), false).expect("the folder can be read");
        let submissions = scan.submissions.iter().map(|submission| {
            let result =
                submission.text.clone().map_or_else(|reason| reason, |_| submission.file.display().to_string());
            format!("{}, {}: {result}", submission.student, submission.lab.map_or("no lab", |lab| lab.name))
        });

        let ungraded_files =
            scan.ungraded_files.iter().map(|ungraded| format!("{} {}", ungraded.file.display(), ungraded.reason));
        let root = format!("{}/", temp_dir.path().display()).replace('\\', "/");
        submissions.chain(ungraded_files).map(|line| line.replace('\\', "/").replace(&root, "")).collect()
    }

    #[test]
    fn the_path_identifies_the_student_and_the_lab() {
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
            assert_eq!(scan_files(&[file]), [format!("{student}, {lab}: {file}")]);
        }
        assert_eq!(scan_files(&["compromise.rs"]), [format!("compromise.rs {UNKNOWN_LAB_ERROR}")]);
    }

    #[test]
    fn imports_identify_the_lab_of_a_misnamed_file() {
        for file in ["ada/lab13.rs", "ada/src/main.rs", "ada.rs", "ada/project.txt", "ada/read_me_first.rs"] {
            assert_eq!(scan_files(&[&format!("{file}={PROJECT_IMPORT}")]), [format!("ada, project: {file}")]);
        }
        for lab in course::all_labs().iter().filter(|lab| lab.name != "catch") {
            assert_eq!(imported_lab(lab.starter).map(|matched| matched.name), Some(lab.name));
        }
    }

    #[test]
    fn the_latest_upload_is_graded() {
        let uploads = ["ada/vote.rs", "ada/vote (2).rs", "ada/vote (10).rs", "ada/vote-old.rs", "ada/old/vote-11.rs"];
        assert_eq!(scan_files(&uploads), ["ada, vote: ada/vote (10).rs"]);
        assert_eq!(scan_files(&["ada-vote.rs", "ada-vote-1.rs", "ada-vote.zip"]), ["ada, vote: ada-vote-1.rs"]);
        assert_eq!(scan_files(&["ada/vote.rs", "ada/vote.rs.txt", "ada/vote.rs.bak"]), ["ada, vote: ada/vote.rs"]);
        assert_eq!(scan_files(&["ada/vote-a.rs=same", "ada/vote-b.rs=same"]), ["ada, vote: ada/vote-a.rs"]);

        let ambiguous = scan_files(&["ada/vote-a.rs", "ada/vote-b.rs"]);
        assert!(ambiguous.len() == 1 && ambiguous[0].contains("differs from ada/vote-b.rs"), "{ambiguous:?}");
    }

    #[test]
    fn a_student_without_a_gradable_file_is_listed_with_the_reason() {
        let files =
            ["ada/vote.rs", "bob.tar.gz", "eve/all.zip", "eve/a.pdf", "kim/", "lea/vote.pdf", "max/src/main.rs"];
        let expected = [
            "ada, vote: ada/vote.rs".to_owned(),
            format!("bob, vote: bob.tar.gz {ARCHIVE_ERROR}"),
            format!("eve, vote: eve/all.zip {ARCHIVE_ERROR}"),
            format!("kim, vote: kim {EMPTY_FOLDER_ERROR}"),
            format!("lea, vote: lea/vote.pdf {NOT_RUST_ERROR}"),
            format!("max, vote: max/src/main.rs {UNKNOWN_LAB_ERROR}"),
        ];
        assert_eq!(scan_files(&files), expected);
        assert_eq!(scan_files(&["ada.zip"]), [format!("ada, no lab: ada.zip {ARCHIVE_ERROR}")]);
    }

    #[test]
    fn unrelated_files_do_not_create_students() {
        let ignored = [
            "__MACOSX/ada/._vote.rs",
            "ada/._vote.rs",
            ".git/vote.rs",
            "ada/target/CACHEDIR.TAG",
            "ada/target/vote.rs",
        ];
        let extras = ["ada/vote.rs", "ada/docs/report.pdf", "ada/empty/", "ada/tests/all.rs", "Vote_ada_attempt.txt"];
        let expected = [
            "ada, vote: ada/vote.rs".to_owned(),
            format!("Vote_ada_attempt.txt {NOT_RUST_ERROR}"),
            format!("ada/tests/all.rs {UNKNOWN_LAB_ERROR}"),
        ];
        assert_eq!(scan_files(&[ignored, extras].concat()), expected);
    }

    #[test]
    fn moodle_and_canvas_prefixes_identify_the_student() {
        let ada = "Ada_1_assignsubmission_file_";
        let moodle = ["vote.rs", "test_vote.rs", "old/vote-2.rs"].map(|file| format!("{ada}/{file}"));
        assert_eq!(scan_files(&moodle.each_ref().map(String::as_str)), [format!("{ada}, vote: {ada}/vote.rs")]);

        let canvas = ["ada_1_70_vote.rs", "ada_1_71_count.rs", "ada_1_72_vote-1.rs", "bob_LATE_2_73_lab.pdf"];
        let expected = [
            "ada_1, count: ada_1_71_count.rs".to_owned(),
            "ada_1, vote: ada_1_72_vote-1.rs".to_owned(),
            format!("bob_LATE_2, no lab: bob_LATE_2_73_lab.pdf {NOT_RUST_ERROR}"),
        ];
        assert_eq!(scan_files(&canvas), expected);
    }

    #[test]
    fn different_students_are_not_merged() {
        for files in [
            &["cs_101_7_vote.rs", "cs_101_8_vote.rs"][..],
            &["lab2-vote-ada.rs", "lab2-vote-bob.rs"],
            &["all/vote.rs", "all/ada/vote.rs", "all/bob/Vote.rs", "all/eve-vote (1).rs", "all/kim.zip"],
        ] {
            assert_eq!(scan_files(files).len(), files.len(), "{:?}", scan_files(files));
        }
        assert_eq!(scan_files(&["ada-vote.rs", "Ada-vote (1).rs", "ada-vote-old.rs"]), ["ada, vote: Ada-vote (1).rs"]);
    }

    #[test]
    #[cfg(unix)]
    fn a_name_can_be_in_latin_1() {
        let path = <std::ffi::OsStr as std::os::unix::ffi::OsStrExt>::from_bytes(b"M\xfcller/vote.rs");
        assert_eq!(ParsedName::parse(Path::new(path)).folder, r"M\xfcller");
    }

    #[test]
    fn a_document_does_not_add_a_lab() {
        assert_eq!(scan_files(&["ada/vote.rs", "ada/project.pdf"]), ["ada, vote: ada/vote.rs"]);
    }

    #[test]
    fn only_src_is_graded_in_a_submitted_lab_folder() {
        let files = ["ada/src/vote.rs", "ada/judge/programs/vote.rs", "bob/src/vote.rs", "bob/passed/vote.rs"];
        assert_eq!(scan_files(&files), ["ada, vote: ada/src/vote.rs", "bob, vote: bob/src/vote.rs"]);
    }
}
