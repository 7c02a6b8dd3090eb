//! Finds the submissions in a folder, as a platform or a mail program has left it.
//!
//! Each student gets one submission for each lab, also if no file can be graded. So no student is lost without a word.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

use super::{
    name::{Format, Name},
    platform,
};
use crate::{
    course::{self, Course},
    encoding::decode,
    folder::is_own,
};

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

/// A file, or something else that a student may have meant as an answer.
struct Entry {
    path: PathBuf,
    name: Name,
    /// The lab that its name or its imports show.
    course: Option<&'static Course>,
    /// Why it is not read as an answer.
    obstacle: Option<&'static str>,
    rank: Rank,
}

/// Of several files for one lab in one folder, the one with the highest rank is graded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// Only its imports show the lab.
    Unnamed,
    /// Words follow the name of the lab, as in `vote-old.rs`.
    Worded,
    Upload {
        number: u64,
        is_exact: bool,
        /// Whether no words come before the name of the lab, unlike in `test_vote.rs`.
        is_bare: bool,
    },
}

/// Reads a folder. With `has_one_student`, all its files belong to one student with an empty name.
pub(super) fn find(folder: &Path, has_one_student: bool) -> io::Result<Found> {
    let mut paths = Vec::new();
    list(folder, DEPTH, &mut paths)?;
    let mut entries: Vec<Entry> =
        paths.into_iter().map(|(path, obstacle)| Entry::new(folder, path, obstacle)).collect();
    // In a class without answers to lab 13, `project.pdf` is only a document.
    let answered: Vec<u8> =
        entries.iter().filter(|it| it.obstacle != Some(NOT_RUST)).filter_map(|it| Some(it.course?.number)).collect();
    for entry in &mut entries {
        entry.course = entry.course.filter(|course| answered.is_empty() || answered.contains(&course.number));
    }
    // The clearest names come first, because they show who the students are.
    entries.sort_by_key(|it| {
        (
            !it.name.is_exact,
            it.obstacle.is_some(),
            it.path.components().count(),
            it.name.upload().is_none(),
            it.path.clone(),
        )
    });
    let mut named = platform::students(folder, entries.iter().map(|entry| entry.path.as_path()));
    let mut found = Found::default();
    let mut students: BTreeMap<String, Vec<Entry>> = BTreeMap::new();
    let is_alike: Vec<bool> =
        entries.iter().map(|it| 1 < entries.iter().filter(|other| it.is_like(other)).count()).collect();
    for (entry, is_alike) in entries.into_iter().zip(is_alike) {
        let given = if has_one_student { Some(String::new()) } else { named.remove(&entry.path) };
        match given.or_else(|| entry.student(&students, is_alike)) {
            Some(student) => students.entry(student).or_default().push(entry),
            None => found.others.push(entry.unused()),
        }
    }
    for (student, entries) in students {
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
    /// Adds the submissions of a student.
    fn add(&mut self, student: &str, entries: &[Entry]) {
        let before = self.submissions.len();
        for course in course::all() {
            let own = entries.iter().filter(|entry| entry.course.is_some_and(|its| its.name == course.name));
            self.submissions.extend(Submission::of(student, &own.collect::<Vec<_>>()));
        }
        let rest: Vec<&Entry> = entries.iter().filter(|entry| entry.course.is_none()).collect();
        if self.submissions.len() == before {
            self.submissions.extend(Submission::of(student, &rest));
        } else {
            let may_be_answer = |entry: &&Entry| ![Some(NOT_RUST), Some(EMPTY)].contains(&entry.obstacle);
            self.others.extend(rest.into_iter().filter(may_be_answer).map(Entry::unused));
        }
    }
}

impl Submission {
    /// Selects one of the entries for a lab. `None` if there are none.
    fn of(student: &str, entries: &[&Entry]) -> Option<Self> {
        let order = |Entry { name, obstacle, rank, .. }: &Entry| {
            let depth = Path::new(&name.folder).components().count();
            let clarity = (matches!(rank, Rank::Upload { .. }), *rank == Rank::Worded);
            (obstacle.is_none(), *obstacle != Some(NOT_RUST), clarity, Reverse(depth), *rank)
        };
        let best = *entries.iter().rev().max_by_key(|entry| order(entry))?;
        let file = best.path.display();
        let others = || entries.iter().filter(|entry| entry.path != best.path);
        let names = |entries: Vec<&&Entry>| {
            entries.iter().map(|it| it.path.display().to_string()).collect::<Vec<_>>().join(", ")
        };
        let mut text = match best.obstacle {
            Some(obstacle) => Err(format!("{file} {obstacle}")),
            None => read(&best.path).map_err(|cause| format!("{file} {cause}")),
        };
        let is_rival = |entry: &&&Entry| order(entry) == order(best) && read(&entry.path).ok() != text.clone().ok();
        let rivals: Vec<_> = others().filter(|entry| best.obstacle.is_none() && is_rival(entry)).collect();
        if !rivals.is_empty() {
            text = Err(format!("{file} differs from {}, and no name shows the last upload: keep one", names(rivals)));
        }
        let note = match (&text, others().count()) {
            (Ok(_), 0) => (!best.name.is_exact).then(|| format!("{file} was taken")),
            (Ok(_), _) => Some(format!("{file} was taken, and not {}", names(others().collect()))),
            (Err(_), 0) => None,
            (Err(_), _) => Some(format!("there is also {}", names(others().take(NAMED).collect()))),
        };
        Some(Self { student: student.to_owned(), course: best.course, file: best.path.clone(), text, note })
    }
}

impl Entry {
    fn new(root: &Path, path: PathBuf, obstacle: Option<&'static str>) -> Self {
        let relative = path.strip_prefix(root).unwrap_or(&path);
        // An empty folder counts as a file in this folder.
        let name = Name::of(&if obstacle == Some(EMPTY) { relative.join("-") } else { relative.to_owned() });
        let is_source = obstacle.is_none() && matches!(name.format, Format::Rust | Format::Text);
        let imported = is_source.then(|| read(&path).ok()).flatten().and_then(|text| imported_lab(&text));
        let is_rust = name.format == Format::Rust || imported.is_some();
        // In `vote-notes.pdf`, the name of a lab is only a word.
        let named = name.course.filter(|_| is_rust || name.format == Format::Archive || name.upload().is_some());
        let course = if name.upload().is_some() { named } else { imported.or(named) };
        let obstacle = obstacle.or(match name.format {
            Format::Archive => Some(ARCHIVE),
            _ if !is_rust => Some(NOT_RUST),
            _ => course.is_none().then_some(NO_LAB),
        });
        let rank = match name.upload() {
            Some(number) => Rank::Upload { number, is_exact: name.is_exact, is_bare: name.before.is_empty() },
            None if name.course.is_some() => Rank::Worded,
            None => Rank::Unnamed,
        };
        Self { path, name, course, obstacle, rank }
    }

    /// Whether the names differ only in the words after the lab.
    fn is_like(&self, other: &Self) -> bool {
        let lab = |entry: &Self| entry.course.filter(|_| entry.rank == Rank::Worded).map(|course| course.number);
        let [own, its] = [self, other].map(|entry| (lab(entry), &entry.name.folder, &entry.name.before));
        lab(self).is_some() && own == its
    }

    /// The student of this entry, who may be one of those that are `known`. `None` if it seems to be from no student.
    /// `is_alike` tells whether it [is like](Self::is_like) another entry.
    fn student(&self, known: &BTreeMap<String, Vec<Self>>, is_alike: bool) -> Option<String> {
        let Name { folder, stem, before, after, is_exact, .. } = &self.name;
        let inside = |name: &str| [folder, name].join("/").trim_matches('/').to_owned();
        let is_below = |lower: &str, upper: &str| lower.strip_prefix(upper).is_some_and(|rest| rest.starts_with('/'));
        if *is_exact && self.obstacle.is_none() {
            return Some(inside(before));
        }
        // A folder with students in it is that of a class, also if the teacher has left an answer there.
        let is_shared = |folder: &str| folder.is_empty() || known.keys().any(|student| is_below(student, folder));
        let is_upload = self.name.upload().is_some();
        let is_owner = |student: &&String| {
            let is_here = *student == folder && !folder.is_empty();
            is_here && is_upload && before.is_empty() || (is_here || is_below(folder, student)) && !is_shared(student)
        };
        if let Some(student) = known.keys().find(is_owner) {
            return Some(student.clone());
        }
        let is_named = self.name.course.is_some() && self.course.is_some();
        match (is_named, is_shared(folder)) {
            (true, _) if !before.is_empty() => {
                let same = known.keys().find(|student| student.to_lowercase() == inside(before).to_lowercase());
                // In `lab2-vote-ada.rs` and `lab2-vote-bob.rs`, the student follows the lab.
                Some(same.cloned().unwrap_or_else(|| inside(if is_alike { stem } else { before })))
            }
            (_, false) => Some(folder.clone()),
            (true, true) => Some(inside(after)),
            (false, true) => (self.course.is_some() || self.obstacle == Some(ARCHIVE)).then(|| inside(stem)),
        }
    }

    fn unused(&self) -> Unused {
        Unused { file: self.path.clone(), cause: self.obstacle.unwrap_or(NO_LAB) }
    }
}

/// Adds all files of a folder and of the folders in it, down to `depth`. In a folder of `paxos lab`, only `src` has answers.
/// Also adds what it does not read, with the cause.
fn list(folder: &Path, depth: u8, paths: &mut Vec<(PathBuf, Option<&'static str>)>) -> io::Result<()> {
    // A student can also hand in only a part of such a folder.
    let has = |part: &str| folder.join(part).is_dir();
    let is_lab = is_own(folder) || has("src") && (has("judge") || has("passed"));
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let (path, kind) = (entry.path(), entry.file_type()?);
        // Cargo marks its folder `target` with this file.
        let is_litter = name.starts_with('.') || LITTER.contains(&&*name) || path.join("CACHEDIR.TAG").exists();
        if is_litter || is_lab && name != "src" {
            continue;
        }
        let before = paths.len();
        let obstacle = match kind {
            _ if kind.is_file() => None,
            _ if !kind.is_dir() => Some(LINK),
            _ if depth == 0 => Some(TOO_DEEP),
            _ if list(&path, depth - 1, paths).is_err() => Some(UNREADABLE),
            _ if paths.len() == before => Some(EMPTY),
            _ => continue,
        };
        paths.push((path, obstacle));
    }
    Ok(())
}

fn read(file: &Path) -> Result<String, String> {
    let unreadable = |error| format!("{UNREADABLE}: {error}");
    if LONGEST < fs::metadata(file).map_err(unreadable)?.len() {
        return Err(format!("has more than {} MiB", LONGEST >> 20));
    }
    decode(&fs::read(file).map_err(unreadable)?).map_err(str::to_owned)
}

/// The lab whose types an answer imports, if there is only one.
fn imported_lab(answer: &str) -> Option<&'static Course> {
    let module = |course: &Course| {
        let import = course.starter.lines().find(|line| line.starts_with("use paxos_"))?;
        import.rsplit_once("::").map(|(module, _)| format!("{module}::"))
    };
    let is_imported = |module: String| answer.lines().any(|line| line.starts_with(&module));
    let mut labs = course::all().iter().filter(|course| module(course).is_some_and(is_imported));
    labs.next().filter(|_| labs.next().is_none())
}

const ARCHIVE: &str = "is an archive: unpack it into a folder";
const EMPTY: &str = "is an empty folder";
const LINK: &str = "is a symbolic link or a device, and is not read";
const NO_LAB: &str = "shows no lab in its name or its imports";
const NOT_RUST: &str = "is not a Rust file";
const TOO_DEEP: &str = "is inside more than four folders";
const UNREADABLE: &str = "cannot be read";
/// What operating systems add to folders and archives, besides hidden files.
const LITTER: [&str; 3] = ["__MACOSX", "Thumbs.db", "desktop.ini"];
const DEPTH: u8 = 4;
/// The bytes of the longest answer.
const LONGEST: u64 = 16 << 20;
/// The number of other files that the note of a submission without an answer names.
const NAMED: usize = 5;

#[cfg(test)]
mod tests {
    use super::*;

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
