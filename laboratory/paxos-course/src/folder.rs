//! The folder of a student. It contains:
//!
//! - `src`: the answers of the student, one file for each lab. Only `reset` replaces them, and it makes a copy first.
//! - `runs`: the last run that broke each answer, as a script and as a drawing. `graded` has those of other persons.
//!   `runs/cluster` has the disks and the history of the last real cluster.
//! - `passed`: a copy of each answer that has passed, and the number of hints that were shown.
//! - `old`: answers that were reset, and answers that had passed before another one did.
//! - `judge`: the sources of the judge. A new version of this program replaces them.

use std::{
    env,
    fs::{self, File, TryLockError},
    hash::{DefaultHasher, Hash, Hasher as _},
    io,
    path::{Path, PathBuf},
    sync::{Arc, atomic::AtomicBool},
    time::SystemTime,
};

use anyhow::{Context as _, anyhow, bail};
use paxos_quick::output::{called, invalid};
use paxos_server::cluster::is_empty;

use super::{
    course::{self, Course, SOURCES},
    encoding::decode,
    files::{as_toml, create, remove, without_dots, without_links, workspace, write, write_new},
    verdict::{Broken, COPY, JUDGED, Part, Program},
};

/// The folder of a student.
#[derive(Clone, Debug)]
pub(crate) struct Folder {
    pub(super) path: PathBuf,
}

/// How far a student is with a lab.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    New,
    Begun,
    Passed,
    /// The answer has passed, and was changed since then.
    Changed,
}

impl Folder {
    /// The folder that the student has named, or the default one. Creates no files.
    ///
    /// # Errors
    ///
    /// If it is inside a cargo workspace, because cargo would then build the files of the student together with the
    /// workspace. Also if it contains files, but is not a folder of `paxos lab`.
    pub(super) fn find(named: Option<&Path>) -> Result<Self, String> {
        let here = env::current_dir().map_err(|error| format!("cannot find the current directory: {error}"))?;
        let Some(named) = named else {
            // The student can also be in the folder itself.
            if let Some(own) = here.ancestors().find(|folder| is_own(folder)) {
                return Ok(Self { path: own.to_owned() });
            }
            let outside = workspace(&here).and_then(Path::parent).unwrap_or(&here);
            return Self::unused(outside.join("paxos-labs"));
        };
        let path = without_dots(&here.join(named));
        if let Some(workspace) = workspace(&path).filter(|_| !is_own(&path)) {
            let [path, workspace] = [&path, workspace].map(Path::display);
            return Err(format!(
                "cannot use {path} for the labs: it is inside the cargo workspace {workspace}\n\
                 help: use --dir to choose a folder outside the workspace"
            ));
        }
        Self::unused(path)
    }

    /// The folder with this path, if no other program uses it.
    fn unused(path: PathBuf) -> Result<Self, String> {
        if !is_empty(&path) && !is_own(&path) {
            let why = if path.is_file() { "it is a file, not a folder" } else { "it already contains other files" };
            return Err(format!(
                "cannot use {} for the labs: {why}\n\
                 help: use --dir to choose a new or empty folder",
                path.display()
            ));
        }
        Ok(Self { path })
    }

    /// Whether this folder contains `other`, or is inside it.
    pub(super) fn overlaps(&self, other: &Path) -> bool {
        let [own, other] = [self.path.as_path(), other].map(without_links);
        own.starts_with(&other) || other.starts_with(&own)
    }

    /// Marks the folder as one of `paxos lab`, and locks it until the returned file is dropped. Two commands at the
    /// same time would replace each other's programs.
    pub(super) fn lock(&self) -> anyhow::Result<File> {
        let mark = self.path.join(MARK);
        if !mark.exists() {
            let written = write(&mark, "This folder belongs to `paxos lab`. Your answers are in `src`.\n");
            let help = "help: choose a folder that you can write to, and pass it to every `lab` command with --dir";
            written.map_err(|error| anyhow!("cannot use {} for the labs: {error:#}\n{help}", self.path.display()))?;
        }
        let lock =
            File::options().write(true).open(&mark).with_context(|| format!("cannot open {}", mark.display()))?;
        match lock.try_lock() {
            Ok(()) => Ok(lock),
            Err(TryLockError::WouldBlock) => {
                bail!(
                    "another `paxos lab` command is using {}\nhelp: try again when it has finished",
                    self.path.display()
                )
            }
            Err(TryLockError::Error(error)) => Err(error).context("cannot lock the folder"),
        }
    }

    /// The file of the student for a lab, for messages.
    pub(super) fn answer(&self, course: &Course) -> String {
        self.file(course).display().to_string()
    }

    fn file(&self, course: &Course) -> PathBuf {
        self.path.join("src").join(course.name).with_extension("rs")
    }

    pub(super) fn read(&self, course: &Course) -> anyhow::Result<Vec<u8>> {
        fs::read(self.file(course)).with_context(|| format!("cannot read {}", self.answer(course)))
    }

    /// The text of an answer, as the compiler needs it.
    pub(super) fn decoded(&self, course: &Course, answer: &[u8]) -> anyhow::Result<String> {
        decode(answer).map_err(|cause| invalid(format_args!("{} {cause}", self.answer(course))).into())
    }

    /// The time when the student saved the answer. `None` if there is no answer.
    pub(super) fn saved(&self, course: &Course) -> Option<SystemTime> {
        fs::metadata(self.file(course)).and_then(|file| file.modified()).ok()
    }

    fn passed_copy(&self, course: &Course) -> PathBuf {
        self.path.join("passed").join(course.name).with_extension("rs")
    }

    pub(super) fn state(&self, course: &Course) -> State {
        match (fs::read(self.file(course)), fs::read(self.passed_copy(course))) {
            (Err(error), _) if error.kind() == io::ErrorKind::NotFound => State::New,
            (Err(_), _) | (Ok(_), Err(_)) => State::Begun,
            (Ok(answer), Ok(passed)) if answer == passed => State::Passed,
            (Ok(_), Ok(_)) => State::Changed,
        }
    }

    /// Copies the starter of a lab, and the judge.
    pub(super) fn begin(&self, course: &Course) -> anyhow::Result<()> {
        let _lock = self.lock()?;
        create(&self.file(course), own_name(course.starter))?;
        self.update()
    }

    /// Replaces the answer with the starter. Returns the copy of the answer. If another answer has passed, keeps a copy
    /// of that one too.
    pub(super) fn reset(&self, course: &Course) -> anyhow::Result<PathBuf> {
        // A check that still runs could store the old answer as one that has passed.
        let _lock = self.lock()?;
        let (copy, passed) = self.copies(course);
        create(&copy, self.read(course)?)?;
        if self.state(course) == State::Changed {
            create(
                &passed,
                fs::read(self.passed_copy(course)).context("cannot read the copy of your passing answer")?,
            )?;
        }
        write(&self.file(course), own_name(course.starter))?;
        remove(&[self.passed_copy(course), self.hints(course)])?;
        Ok(copy)
    }

    /// New files in the folder `old`: for an answer, and for one that has passed.
    fn copies(&self, course: &Course) -> (PathBuf, PathBuf) {
        let old = |end: &str| self.path.join("old").join(format!("{}-{end}.rs", course.name));
        let mut copies = (1..).map(|number: u32| (old(&number.to_string()), old(&format!("{number}-passed"))));
        copies.find(|(copy, passed)| !copy.exists() && !passed.exists()).expect("there are enough numbers")
    }

    /// Remembers that this answer has passed. If another one has passed before, keeps a copy of that one.
    pub(super) fn passed(&self, course: &Course, answer: &[u8]) -> anyhow::Result<()> {
        let known = self.passed_copy(course);
        if let Some(before) = fs::read(&known).ok().filter(|before| before != answer) {
            create(&self.copies(course).1, before)?;
        }
        write(&known, answer)
    }

    /// Forgets that this answer has passed. An earlier version of the judge can have missed its mistake.
    pub(super) fn failed(&self, course: &Course, answer: &[u8]) -> anyhow::Result<()> {
        let known = self.passed_copy(course);
        if fs::read(&known).is_ok_and(|passed| passed == answer) {
            create(&self.copies(course).1, answer)?;
            remove(&[known])?;
        }
        Ok(())
    }

    fn hints(&self, course: &Course) -> PathBuf {
        self.path.join("passed").join(course.name).with_extension("hints")
    }

    /// The number of the next hint. After the last one, it stays the last one.
    pub(super) fn next_hint(&self, course: &Course) -> anyhow::Result<usize> {
        let shown = fs::read_to_string(self.hints(course)).ok().and_then(|text| text.trim().parse().ok()).unwrap_or(0);
        let next = usize::min(shown + 1, course.hints.len());
        write(&self.hints(course), format!("{next}\n"))?;
        Ok(next)
    }

    /// Saves the run that breaks an answer. Returns the files of its script and its drawing. If the mistake has no run,
    /// removes that of an earlier answer, which would look like the run of this one.
    pub(super) fn save(&self, course: &Course, broken: &Broken) -> anyhow::Result<Option<[PathBuf; 2]>> {
        let files = [self.run(course), self.run(course).with_extension("svg")];
        remove(&files)?;
        for (file, text) in files.iter().zip([&broken.playable, &broken.drawing]).filter(|(_, text)| !text.is_empty()) {
            write(file, text)?;
        }
        Ok(Some(files).filter(|_| !broken.playable.is_empty()))
    }

    /// The file of the last run that has broken an answer.
    pub(super) fn run(&self, course: &Course) -> PathBuf {
        self.path.join("runs").join(course.name).with_extension(course.run_extension())
    }

    /// Saves the run that breaks the answer of another person. Returns its file.
    pub(super) fn save_graded(&self, name: &Path, broken: &Broken) -> anyhow::Result<PathBuf> {
        let file = self.path.join("graded").join(name);
        write(&file, &broken.playable)?;
        Ok(file)
    }

    /// Writes the program that judges an answer. It is the same for a student and a teacher, and has a copy of the
    /// answer without other files. So nothing else in the folder of a student can change the verdict.
    pub(super) fn program(&self, course: &Course, answer: &[u8], stop: &Arc<AtomicBool>) -> anyhow::Result<Program> {
        let program = course.program.replace("ANSWER", &format!("{JUDGED}/answer.rs"));
        let program = program.replacen("#[path", concat!(include_str!("prints.txt"), "#[path"), 1);
        write(&self.path.join("judge/programs").join(JUDGED).with_extension("rs"), program)?;
        write(&self.path.join(COPY), self.decoded(course, answer)?)?;
        self.write_manifest(&[JUDGED])?;
        let (package, lab, is_log) = (self.path.clone(), Some(course.name), course.is_log);
        let part = match course {
            Course { is_project: true, .. } => Part::Stages { seed: 0 },
            Course { has_suite: true, .. } => Part::Suite,
            _ => Part::Search,
        };
        Ok(Program { package, lab, is_log, part, is_graded: false, stop: Arc::clone(stop) })
    }

    /// Writes the manifest and the programs of the labs that were begun. Replaces the judge if it is from another
    /// version of this program.
    pub(super) fn update(&self) -> anyhow::Result<()> {
        let judge = self.path.join("judge");
        let version = hash(SOURCES);
        if fs::read_to_string(judge.join(VERSION)).ok().as_deref() != Some(&version) {
            remove_others(&judge, &judge).with_context(|| format!("cannot replace {}", judge.display()))?;
            // Cargo compares only the times of files, and the clock can have gone back since its last build.
            let differs =
                |(path, text): &(&str, &str)| fs::read_to_string(judge.join(path)).ok().as_deref() != Some(text);
            let target = self.path.join("target");
            if SOURCES.iter().any(differs) && target.exists() {
                fs::remove_dir_all(&target).with_context(|| format!("cannot remove {}", target.display()))?;
            }
            for (path, text) in SOURCES {
                write_new(&judge.join(path), text)?;
            }
            // Cargo removes the crates that the judge does not need, and keeps the versions of the others.
            write(&self.path.join("Cargo.lock"), course::source("Cargo.lock"))?;
            write(&judge.join(VERSION), version)?;
        }
        // An editor needs these programs to show types and errors in the answers.
        for Course { name, program, .. } in self.begun() {
            let program = own_name(&program.replace("ANSWER", &format!("../../src/{name}.rs")));
            write_new(&judge.join("programs").join(name).with_extension("rs"), &program)?;
        }
        self.write_manifest(&[])?;
        // The student can also type `cargo paxos lab` in this folder. If the workspace has moved, its path is new.
        let config = self.path.join(".cargo/config.toml");
        let is_own = fs::read_to_string(&config).map_or(!config.exists(), |text| text.starts_with(ALIAS));
        if let Some(root) = paxos_quick::workspace::root().filter(|_| called().starts_with("cargo") && is_own) {
            let manifest = as_toml(&root.join("Cargo.toml"))?;
            write_new(&config, &format!("{ALIAS}paxos = [\"run\", \"--manifest-path\", {manifest}, {QUICK}]\n"))?;
        }
        let ignored = self.path.join(".gitignore");
        if !ignored.exists() {
            write(&ignored, "/.cargo\n/judge\n/target\n")?;
        }
        Ok(())
    }

    /// Writes the manifest with the programs of all labs that were begun, and with `others`.
    fn write_manifest(&self, others: &[&str]) -> anyhow::Result<()> {
        let begun = self.begun().map(|course| course.name);
        let program = |name: &str| format!("\n[[bin]]\nname = \"{name}\"\npath = \"judge/programs/{name}.rs\"\n");
        let programs: String = begun.chain(others.iter().copied()).map(program).collect();
        // An editor uses the default features.
        let log = self.begun().any(|course| course.is_log).then_some("log");
        let project = self.begun().any(|course| course.is_project).then_some("project");
        let default = format!("default = {:?}\n", Vec::from_iter(["rules"].into_iter().chain(log).chain(project)));
        write_new(&self.path.join("Cargo.toml"), &format!("{MANIFEST}{default}{programs}"))
    }

    fn begun(&self) -> impl Iterator<Item = &'static Course> {
        course::all().iter().filter(|course| self.read(course).is_ok())
    }
}

/// Whether this is a folder of `paxos lab`. A copy can lack the hidden file that marks it, but it has the manifest.
pub(super) fn is_own(folder: &Path) -> bool {
    let manifest = || fs::read_to_string(folder.join("Cargo.toml"));
    folder.join(MARK).exists() || manifest().is_ok_and(|text| text.contains(PACKAGE))
}

/// Removes all files in `folder` that are not a part of `judge` in this version.
fn remove_others(folder: &Path, judge: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder).into_iter().flatten() {
        let path = entry?.path();
        if path.is_dir() {
            remove_others(&path, judge)?;
            _ = fs::remove_dir(&path); // only an empty folder can be removed
        } else if SOURCES.iter().all(|(name, _)| judge.join(name) != path) {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}

/// The text with the name of this program, as the student types it.
pub(super) fn own_name(text: &str) -> String {
    text.replace("cargo paxos", called())
}

/// A hash as a line of text.
fn hash(of: impl Hash) -> String {
    let mut hash = DefaultHasher::new();
    of.hash(&mut hash);
    format!("{:016x}\n", hash.finish())
}

/// The beginning of the manifest of a student's package.
const MANIFEST: &str = include_str!("manifest.toml");

/// The start of the file with the alias `cargo paxos`. [`Folder::update`] replaces a student's existing file only if it
/// starts with this text, so the wording must not change.
const ALIAS: &str = "# `paxos lab` writes this file.\n[alias]\n";
/// The rest of the alias.
const QUICK: &str = r#""--profile", "quick", "--package", "paxos-quick", "--""#;
/// The line by which [`is_own`] recognises the manifest in a student's existing folder. It must not change.
const PACKAGE: &str = "name = \"paxos-labs-answers\"";
/// The file that marks a folder of `paxos lab`.
const MARK: &str = ".paxos-labs";
const VERSION: &str = "version.txt";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_answer_is_lost() {
        let place = tempfile::tempdir().expect("a folder");
        let (folder, course) = (Folder { path: place.path().to_owned() }, &course::all()[0]);
        let (file, old) = (folder.file(course), place.path().join("old"));
        // A folder cannot be read as a file.
        fs::create_dir_all(&file).expect("a folder");
        assert_eq!(folder.state(course), State::Begun);
        folder.begin(course).expect_err("the starter replaces nothing");
        fs::remove_dir(&file).expect("the folder is empty");

        write(&file, "an answer").expect("an answer");
        folder.passed(course, b"an answer that has passed").expect("a copy");
        assert_eq!(folder.reset(course).expect("the copies are written"), old.join("promise-1.rs"));
        let kept = ["promise-1.rs", "promise-1-passed.rs"].map(|copy| fs::read_to_string(old.join(copy)).ok());
        assert_eq!(kept.each_ref().map(Option::as_deref), [Some("an answer"), Some("an answer that has passed")]);

        for answer in ["first", "first", "second"] {
            folder.passed(course, answer.as_bytes()).expect("a copy");
        }
        assert_eq!(fs::read_to_string(old.join("promise-2-passed.rs")).expect("a copy of the first one"), "first");
        assert!(!old.join("promise-3-passed.rs").exists());
    }

    #[test]
    fn the_texts_that_identify_existing_files_do_not_change() {
        assert_eq!(ALIAS, "# `paxos lab` writes this file.\n[alias]\n");
        assert_eq!([PACKAGE, MARK], ["name = \"paxos-labs-answers\"", ".paxos-labs"]);
    }

    #[test]
    fn a_copy_without_its_mark_is_opened() {
        let place = tempfile::tempdir().expect("a folder");
        let folder = Folder { path: place.path().to_owned() };
        folder.begin(&course::all()[0]).expect("the starter");
        fs::remove_file(place.path().join(MARK)).expect("the mark exists");
        assert_eq!(Folder::find(Some(place.path())).map(|found| found.path), Ok(folder.path));
    }

    #[test]
    fn a_student_and_a_teacher_build_the_same_program() {
        let places = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
        let [student, teacher] = places.each_ref().map(|place| Folder { path: place.path().to_owned() });
        for course in course::all() {
            student.begin(course).expect("the starter");
            let [own, graded] = [&student, &teacher].map(|folder| {
                folder.program(course, b"an answer", &Arc::default()).expect("a program");
                ["judge/programs/judged.rs", COPY].map(|file| fs::read_to_string(folder.path.join(file)).expect(file))
            });
            assert_eq!(own, graded, "{}", course.name);
            student.passed(course, b"another correct rule").expect("a copy");
        }
    }
}
