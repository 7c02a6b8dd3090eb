//! The files in a folder of answers: the lab of each, and why it may be no answer.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use super::name::{Format, Name};
use crate::{
    course::{self, Course},
    encoding::decode,
    folder::is_own,
};

/// A file, or something else that a student may have meant as an answer.
pub(super) struct Entry {
    pub(super) path: PathBuf,
    pub(super) name: Name,
    /// The lab that its name or its imports show.
    pub(super) course: Option<&'static Course>,
    /// Why it is not read as an answer.
    pub(super) obstacle: Option<&'static str>,
}

/// All entries of a folder.
pub(super) fn entries(folder: &Path) -> io::Result<Vec<Entry>> {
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
    Ok(entries)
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
        Self { path, name, course, obstacle }
    }

    /// Whether words follow the name of the lab, as in `vote-old.rs`.
    pub(super) fn is_worded(&self) -> bool {
        self.name.course.is_some() && self.name.upload().is_none()
    }
}

/// Adds all files of a folder and of the folders in it, down to `depth`. In a folder of `paxos lab`, only `src` has
/// answers. Also adds what it does not read, with the cause.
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

pub(super) fn read(file: &Path) -> Result<String, String> {
    let unreadable = |error| format!("{UNREADABLE}: {error}");
    if LONGEST < fs::metadata(file).map_err(unreadable)?.len() {
        return Err(format!("is larger than {} MiB", LONGEST >> 20));
    }
    decode(&fs::read(file).map_err(unreadable)?).map_err(str::to_owned)
}

/// The lab whose types an answer imports, if there is only one.
pub(super) fn imported_lab(answer: &str) -> Option<&'static Course> {
    let module = |course: &Course| {
        let import = course.starter.lines().find(|line| line.starts_with("use paxos_"))?;
        import.rsplit_once("::").map(|(module, _)| format!("{module}::"))
    };
    let is_imported = |module: String| answer.lines().any(|line| line.starts_with(&module));
    let mut labs = course::all().iter().filter(|course| module(course).is_some_and(is_imported));
    labs.next().filter(|_| labs.next().is_none())
}

pub(super) const ARCHIVE: &str = "is an archive. Unpack it into a folder first";
pub(super) const EMPTY: &str = "is an empty folder";
const LINK: &str = "is a symbolic link or a device, which the grader doesn't read";
pub(super) const NO_LAB: &str = "can't be matched to a lab by its name or its imports";
pub(super) const NOT_RUST: &str = "is not a Rust file";
const TOO_DEEP: &str = "is nested too deeply (the limit is four folders)";
const UNREADABLE: &str = "cannot be read";
/// What operating systems add to folders and archives, besides hidden files.
const LITTER: [&str; 3] = ["__MACOSX", "Thumbs.db", "desktop.ini"];
const DEPTH: u8 = 4;
/// The bytes of the longest answer.
const LONGEST: u64 = 16 << 20;
