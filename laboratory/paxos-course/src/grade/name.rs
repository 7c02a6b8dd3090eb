//! Parses the path of a submitted file to find its lab, its upload number and the parts that may name a student.

use std::path::Path;

use crate::course::{self, Lab};

/// The parts of a path such as `class/ada-project (2).rs`.
#[derive(Debug)]
pub(super) struct ParsedName {
    /// The containing folders, except for those that `paxos lab` creates.
    pub(super) folder: String,
    /// The file name without its extensions.
    pub(super) stem: String,
    /// The lab that the stem mentions, or the last one if it mentions several.
    pub(super) lab: Option<&'static Lab>,
    /// The part of the stem before the lab's name.
    pub(super) prefix: String,
    /// The part of the stem after the lab's name.
    pub(super) suffix: String,
    pub(super) format: Format,
    /// Whether the file name ends with exactly the lab's name and `.rs`, in lower case.
    pub(super) is_exact: bool,
}

/// The type of a file, according to its extensions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    Rust,
    /// `.txt` or no extension. Only the contents can show whether the file is an answer.
    Text,
    Archive,
    Other,
}

impl ParsedName {
    /// Parses a path that is relative to the folder of submissions.
    pub(super) fn parse(path: &Path) -> Self {
        let path = path_to_string(path);
        let (folder, file) = path.rsplit_once('/').unwrap_or(("", &path));
        let (stem, format) = split_extensions(file);

        // Find the last place where a lab's name appears as a whole word. A digit may follow it, as in `vote2.rs`.
        let lowercase_stem = stem.to_ascii_lowercase();
        let is_whole_word = |start: usize, end: usize| {
            !lowercase_stem[..start].ends_with(char::is_alphanumeric)
                && !lowercase_stem[end..].starts_with(char::is_alphabetic)
        };
        let last_mention = |lab: &'static Lab| {
            let mut starts = lowercase_stem.rmatch_indices(lab.name).map(|(start, _)| start);
            starts.find(|start| is_whole_word(*start, start + lab.name.len())).map(|start| (start, lab))
        };
        let mention = course::all_labs().iter().filter_map(last_mention).max_by_key(|(start, _)| *start);

        let folder_parts: Vec<&str> = folder.split('/').filter(|part| !["paxos-labs", "src"].contains(part)).collect();
        let trim_separators = |text: &str| text.trim_matches(['-', '_', ' ', '.']).to_owned();
        Self {
            folder: folder_parts.join("/"),
            lab: mention.map(|(_, lab)| lab),
            prefix: mention.map(|(start, _)| trim_separators(&stem[..start])).unwrap_or_default(),
            suffix: mention.map(|(start, lab)| trim_separators(&stem[start + lab.name.len()..])).unwrap_or_default(),
            format,
            is_exact: mention.is_some_and(|(start, lab)| file[start..] == format!("{}.rs", lab.name)),
            stem,
        }
    }

    /// Returns the number that a browser, a platform or the student added to a repeated upload, or 0 for the first
    /// upload. Returns `None` if the lab's name is missing or is followed by words.
    pub(super) fn upload_number(&self) -> Option<u64> {
        self.lab?;
        if self.suffix.is_empty() {
            return Some(0);
        }
        self.suffix.trim_matches(['(', ')', '[', ']']).trim_start_matches(['v', 'V']).parse().ok()
    }
}

/// Converts a path to text with `/` as the separator. Names from an archive may not be UTF-8, and a lossy conversion
/// could make two of them equal, so invalid bytes are escaped, as in `M\xfcller`.
pub(super) fn path_to_string(path: &Path) -> String {
    let chunks = path.as_os_str().as_encoded_bytes().utf8_chunks();
    chunks.map(|chunk| format!("{}{}", chunk.valid().replace('\\', "/"), chunk.invalid().escape_ascii())).collect()
}

/// Splits a file name into its stem and format. An upload number stays in the stem even if it follows an extension, as
/// in `vote.rs (1).txt`.
fn split_extensions(file: &str) -> (String, Format) {
    let mut parts = file.split('.').peekable();
    let mut stem = parts.next().unwrap_or_default().to_owned();
    let mut format = Format::Text;

    while let Some(part) = parts.next() {
        let word_end = part.find(|character: char| !character.is_ascii_alphanumeric()).unwrap_or(part.len());
        let (word, rest) = part.split_at(word_end);
        let is_number = part.bytes().all(|byte| byte.is_ascii_digit());
        let is_last = parts.peek().is_none();

        match word.to_ascii_lowercase().as_str() {
            // In `ada.lovelace-vote.rs`, the first dot doesn't start an extension.
            _ if rest.contains(char::is_alphabetic) && !is_last => stem = format!("{stem}.{part}"),
            "rs" => {
                stem += rest;
                format = Format::Rust;
            }
            "txt" => stem += rest,
            extension if ARCHIVE_EXTENSIONS.contains(&extension) => format = Format::Archive,
            _ if is_number || !is_last => stem = format!("{stem}.{part}"),
            _ => format = Format::Other,
        }
    }
    (stem, format)
}

const ARCHIVE_EXTENSIONS: [&str; 9] = ["7z", "bz2", "crate", "gz", "rar", "tar", "tgz", "xz", "zip"];
