//! Lists the files in a folder of submissions, and works out which lab each is for and whether it can be graded.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
};

use super::name::{Format, ParsedName};
use crate::{
    course::{self, Lab},
    encoding::decode,
    folder::is_lab_folder,
};

/// Something that a student may have meant as an answer. It is usually a file, but can be a link or an empty folder.
pub(super) struct Entry {
    pub(super) path: PathBuf,
    pub(super) name: ParsedName,
    /// The lab that the entry's name or imports indicate.
    pub(super) lab: Option<&'static Lab>,
    /// Why the entry can't be graded, if it can't.
    pub(super) problem: Option<&'static str>,
}

/// Lists the entries in `folder` and its subfolders.
pub(super) fn list_entries(folder: &Path) -> io::Result<Vec<Entry>> {
    let mut paths = Vec::new();
    collect_paths(folder, MAX_FOLDER_DEPTH, &mut paths)?;
    let mut entries: Vec<Entry> = paths.into_iter().map(|(path, problem)| Entry::new(folder, path, problem)).collect();

    // Ignore labs that only documents refer to. If nobody answered lab 13, `project.pdf` is an unrelated file.
    let answered_labs: BTreeSet<u8> = entries
        .iter()
        .filter(|entry| entry.problem != Some(NOT_RUST_ERROR))
        .filter_map(|entry| Some(entry.lab?.number))
        .collect();
    for entry in &mut entries {
        entry.lab = entry.lab.filter(|lab| answered_labs.is_empty() || answered_labs.contains(&lab.number));
    }
    Ok(entries)
}

impl Entry {
    fn new(root: &Path, path: PathBuf, problem: Option<&'static str>) -> Self {
        let relative = path.strip_prefix(root).unwrap_or(&path);
        // Parse an empty folder's path as if the folder contained a file.
        let file_path = if problem == Some(EMPTY_FOLDER_ERROR) { relative.join("-") } else { relative.to_owned() };
        let name = ParsedName::parse(&file_path);

        let may_be_source = problem.is_none() && matches!(name.format, Format::Rust | Format::Text);
        let lab_from_imports =
            if may_be_source { read_source(&path).ok().and_then(|text| imported_lab(&text)) } else { None };
        let is_rust = name.format == Format::Rust || lab_from_imports.is_some();

        // In a name such as `vote-notes.pdf`, "vote" is just a word and doesn't identify the lab.
        let is_plain_upload = name.upload_number().is_some();
        let lab_from_name = name.lab.filter(|_| is_rust || name.format == Format::Archive || is_plain_upload);
        let lab = if is_plain_upload { lab_from_name } else { lab_from_imports.or(lab_from_name) };

        let problem = problem.or(match name.format {
            Format::Archive => Some(ARCHIVE_ERROR),
            _ if !is_rust => Some(NOT_RUST_ERROR),
            _ => lab.is_none().then_some(UNKNOWN_LAB_ERROR),
        });
        Self { path, name, lab, problem }
    }

    /// Whether the lab's name is followed by words rather than an upload number, as in `vote-old.rs`.
    pub(super) fn has_word_suffix(&self) -> bool {
        self.name.lab.is_some() && self.name.upload_number().is_none()
    }
}

/// Adds the files under `folder` to `paths`, descending at most `remaining_depth` levels. Anything that can't be read
/// is added with the reason. In a folder created by `paxos lab`, only `src` is searched.
fn collect_paths(
    folder: &Path,
    remaining_depth: u8,
    paths: &mut Vec<(PathBuf, Option<&'static str>)>,
) -> io::Result<()> {
    // A student may submit only part of their lab folder.
    let has_dir = |name: &str| folder.join(name).is_dir();
    let looks_like_lab_folder = is_lab_folder(folder) || (has_dir("src") && (has_dir("judge") || has_dir("passed")));

    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let path = entry.path();
        let file_type = entry.file_type()?;

        // `CACHEDIR.TAG` identifies cargo's `target` directory.
        let is_ignored = name.starts_with('.') || IGNORED_NAMES.contains(&&*name) || path.join("CACHEDIR.TAG").exists();
        if is_ignored || (looks_like_lab_folder && name != "src") {
            continue;
        }

        let problem = if file_type.is_file() {
            None
        } else if !file_type.is_dir() {
            Some(SPECIAL_FILE_ERROR)
        } else if remaining_depth == 0 {
            Some(TOO_DEEP_ERROR)
        } else {
            let previous_count = paths.len();
            match collect_paths(&path, remaining_depth - 1, paths) {
                Err(_) => Some(UNREADABLE_ERROR),
                Ok(()) if paths.len() == previous_count => Some(EMPTY_FOLDER_ERROR),
                Ok(()) => continue,
            }
        };
        paths.push((path, problem));
    }
    Ok(())
}

/// Reads and decodes a submitted file. The error message is meant to follow the file's name.
pub(super) fn read_source(file: &Path) -> Result<String, String> {
    let unreadable = |error| format!("{UNREADABLE_ERROR}: {error}");
    if fs::metadata(file).map_err(unreadable)?.len() > MAX_ANSWER_BYTES {
        return Err(format!("is larger than {} MiB", MAX_ANSWER_BYTES >> 20));
    }
    decode(&fs::read(file).map_err(unreadable)?).map_err(str::to_owned)
}

/// Returns the lab whose types `answer` imports, provided that exactly one lab matches.
pub(super) fn imported_lab(answer: &str) -> Option<&'static Lab> {
    let import_prefix = |lab: &Lab| {
        let import = lab.starter.lines().find(|line| line.starts_with("use paxos_"))?;
        import.rsplit_once("::").map(|(module, _)| format!("{module}::"))
    };
    let is_imported = |prefix: String| answer.lines().any(|line| line.starts_with(&prefix));
    let mut matching_labs = course::all_labs().iter().filter(|lab| import_prefix(lab).is_some_and(is_imported));

    let first_match = matching_labs.next()?;
    if matching_labs.next().is_none() { Some(first_match) } else { None }
}

// The reasons why an entry can't be graded. Each is meant to follow the entry's name.
pub(super) const ARCHIVE_ERROR: &str = "is an archive. Unpack it into a folder first";
pub(super) const EMPTY_FOLDER_ERROR: &str = "is an empty folder";
const SPECIAL_FILE_ERROR: &str = "is a symbolic link or a device, which the grader doesn't read";
pub(super) const UNKNOWN_LAB_ERROR: &str = "can't be matched to a lab by its name or its imports";
pub(super) const NOT_RUST_ERROR: &str = "is not a Rust file";
const TOO_DEEP_ERROR: &str = "is nested too deeply (the limit is four folders)";
const UNREADABLE_ERROR: &str = "cannot be read";

/// Files that operating systems add to folders and archives. Hidden files are ignored too.
const IGNORED_NAMES: [&str; 3] = ["__MACOSX", "Thumbs.db", "desktop.ini"];
const MAX_FOLDER_DEPTH: u8 = 4;
const MAX_ANSWER_BYTES: u64 = 16 << 20;
