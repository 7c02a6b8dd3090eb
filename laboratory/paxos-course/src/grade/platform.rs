//! The students in a download of Moodle or Canvas. These platforms put the student before the name of each file.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use super::name::as_text;
use crate::course;

/// The student of each path that a platform has named. All `paths` are in the folder `root`.
pub(super) fn students<'a>(root: &Path, paths: impl Iterator<Item = &'a Path>) -> BTreeMap<PathBuf, String> {
    let text = |path: &Path| as_text(path.strip_prefix(root).unwrap_or(path));
    let paths: Vec<(&Path, String)> = paths.map(|path| (path, text(path))).collect();
    // Canvas gives each file of a student another name. Otherwise the numbers mean something else, as in
    // `cs_101_7_vote.rs`.
    let mut seen = BTreeSet::new();
    let is_canvas = paths.iter().filter_map(|(_, text)| canvas(text)).all(|file| seen.insert(file));
    let student = |(path, text): &(&Path, String)| {
        let student = moodle(text).or_else(|| canvas(text).filter(|_| is_canvas).map(|(student, _)| student))?;
        Some((path.to_path_buf(), student.to_owned()))
    };
    paths.iter().filter_map(student).collect()
}

/// The student of `Ada_12_assignsubmission_file_/vote.rs`, or of the same name without a folder.
fn moodle(path: &str) -> Option<&str> {
    let end = path.find(MOODLE)? + MOODLE.len();
    let is_folder = path[end..].starts_with("_/") || &path[end..] == "_";
    Some(&path[..end + usize::from(is_folder)])
}

/// The student and the own name of `ada_12_345_vote.rs` or `ada_LATE_12_345_vote.rs`. The second number is that of the
/// file.
fn canvas(path: &str) -> Option<(&str, &str)> {
    let file = path.rsplit('/').next()?;
    let (_, rest) = file.split_once('_')?;
    let rest = rest.strip_prefix("LATE_").or_else(|| rest.strip_prefix("late_")).unwrap_or(rest);
    let (user, rest) = rest.split_once('_')?;
    let (number, own) = rest.split_once('_')?;
    let has_numbers = [user, number].iter().all(|it| it.parse::<u64>().is_ok());
    // The name of a student comes first, so `ada/vote_1_2_old.rs` is no such name.
    let begins_with_lab = course::all().iter().any(|course| file.starts_with(&format!("{}_", course.name)));
    (has_numbers && !begins_with_lab).then(|| (&path[..path.len() - rest.len() - 1], own))
}

const MOODLE: &str = "_assignsubmission_file";
