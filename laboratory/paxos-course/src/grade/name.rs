//! What the name of a file says: its student, its lab, and which upload it is.

use std::path::Path;

use crate::{
    course::{self, Course},
    encoding::utf8_or_latin1,
};

/// The parts of a path such as `class/ada-project (2).rs`.
#[derive(Debug)]
pub(super) struct Name {
    /// The folders, without those that `paxos lab` creates.
    pub(super) folder: String,
    /// The name without its extensions.
    pub(super) stem: String,
    pub(super) course: Option<&'static Course>,
    /// The texts before and after the name of the lab.
    pub(super) before: String,
    pub(super) after: String,
    pub(super) format: Format,
    /// Whether it ends with the name of the lab and `.rs`, in lower case.
    pub(super) is_exact: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    Rust,
    /// It ends with `.txt` or has no extension, so only its content can show that it is an answer.
    Text,
    Archive,
    Other,
}

impl Name {
    /// `path` begins in the folder of the answers.
    pub(super) fn of(path: &Path) -> Self {
        let path = as_text(path);
        let (folder, file) = path.rsplit_once('/').unwrap_or(("", &path));
        let (stem, format) = split(file);
        let lower = stem.to_ascii_lowercase();
        let is_word = |start: usize, end: usize| {
            !lower[..start].ends_with(char::is_alphanumeric) && !lower[end..].starts_with(char::is_alphabetic)
        };
        let last = |course: &'static Course| {
            let mut starts = lower.rmatch_indices(course.name).map(|(start, _)| start);
            starts.find(|start| is_word(*start, start + course.name.len())).map(|start| (start, course))
        };
        let found = course::all().iter().filter_map(last).max_by_key(|(start, _)| *start);
        let part = |text: &str| text.trim_matches(['-', '_', ' ', '.']).to_owned();
        Self {
            folder: folder
                .split('/')
                .filter(|part| !["paxos-labs", "src"].contains(part))
                .collect::<Vec<_>>()
                .join("/"),
            course: found.map(|(_, course)| course),
            before: found.map(|(start, _)| part(&stem[..start])).unwrap_or_default(),
            after: found.map(|(start, course)| part(&stem[start + course.name.len()..])).unwrap_or_default(),
            format,
            is_exact: found.is_some_and(|(start, course)| file[start..] == format!("{}.rs", course.name)),
            stem,
        }
    }

    /// The number that a browser, a platform or a student has given to a later upload. It is 0 for the first one, and
    /// `None` if words follow the name of the lab.
    pub(super) fn upload(&self) -> Option<u64> {
        let number = self.after.trim_matches(['(', ')', '[', ']']).trim_start_matches(['v', 'V']);
        self.course.and(if self.after.is_empty() { Some(0) } else { number.parse().ok() })
    }
}

/// A path with `/` between its parts. Names from an archive can be in another encoding, and must stay different.
pub(super) fn as_text(path: &Path) -> String {
    utf8_or_latin1(path.as_os_str().as_encoded_bytes()).replace('\\', "/")
}

/// The name of a file without its extensions. The number of an upload can follow one of them, as in `vote.rs (1).txt`.
fn split(file: &str) -> (String, Format) {
    let mut parts = file.split('.');
    let mut stem = parts.next().unwrap_or_default().to_owned();
    let mut format = Format::Text;
    let mut parts = parts.peekable();
    while let Some(part) = parts.next() {
        let (letters, rest) = part.split_at(part.find(|it: char| !it.is_ascii_alphanumeric()).unwrap_or(part.len()));
        let is_number = part.bytes().all(|byte| byte.is_ascii_digit());
        match letters.to_ascii_lowercase().as_str() {
            // In `ada.lovelace-vote.rs`, the first dot begins no extension.
            _ if rest.contains(char::is_alphabetic) && parts.peek().is_some() => stem = format!("{stem}.{part}"),
            "rs" => (stem, format) = (stem + rest, Format::Rust),
            "txt" => stem += rest,
            extension if ARCHIVES.contains(&extension) => format = Format::Archive,
            _ if is_number || parts.peek().is_some() => stem = format!("{stem}.{part}"),
            _ => format = Format::Other,
        }
    }
    (stem, format)
}

const ARCHIVES: [&str; 9] = ["7z", "bz2", "crate", "gz", "rar", "tar", "tgz", "xz", "zip"];
