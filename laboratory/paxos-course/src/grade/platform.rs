//! Identifies the students in a bulk download from Moodle or Canvas. Both platforms prefix each file's name with the
//! student who submitted it.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use super::name::path_to_string;
use crate::course;

/// Maps each path that follows a platform's naming scheme to its student. All `paths` must be inside `root`.
pub(super) fn students_by_path<'a>(root: &Path, paths: impl Iterator<Item = &'a Path>) -> BTreeMap<PathBuf, String> {
    let relative_name = |path: &Path| path_to_string(path.strip_prefix(root).unwrap_or(path));
    let named_paths: Vec<(&Path, String)> = paths.map(|path| (path, relative_name(path))).collect();

    // In a Canvas download, each of a student's files has a different name. If there are duplicates, the numbers must
    // mean something else, as in `cs_101_7_vote.rs`.
    let mut seen_files = BTreeSet::new();
    let is_canvas =
        named_paths.iter().filter_map(|(_, name)| parse_canvas_path(name)).all(|file| seen_files.insert(file));

    let mut students = BTreeMap::new();
    for (path, name) in &named_paths {
        let canvas_student = parse_canvas_path(name).filter(|_| is_canvas).map(|(student, _)| student);
        if let Some(student) = parse_moodle_path(name).or(canvas_student) {
            students.insert(path.to_path_buf(), student.to_owned());
        }
    }
    students
}

/// Extracts the student from a Moodle path such as `Ada_12_assignsubmission_file_/vote.rs`. The same prefix may also be
/// part of the file name instead of a folder.
fn parse_moodle_path(path: &str) -> Option<&str> {
    let marker_end = path.find(MOODLE_MARKER)? + MOODLE_MARKER.len();
    // A folder's name has one more underscore, which becomes part of the student's name.
    let is_folder = path[marker_end..].starts_with("_/") || &path[marker_end..] == "_";
    Some(&path[..marker_end + usize::from(is_folder)])
}

/// Extracts the student and the original file name from a Canvas name such as `ada_12_345_vote.rs` or
/// `ada_LATE_12_345_vote.rs`. The second number identifies the file.
fn parse_canvas_path(path: &str) -> Option<(&str, &str)> {
    let file = path.rsplit('/').next()?;
    let (_, rest) = file.split_once('_')?;
    let rest = rest.strip_prefix("LATE_").or_else(|| rest.strip_prefix("late_")).unwrap_or(rest);
    let (user_id, rest) = rest.split_once('_')?;
    let (file_id, original_name) = rest.split_once('_')?;

    let has_numeric_ids = [user_id, file_id].iter().all(|id| id.parse::<u64>().is_ok());
    // Canvas puts the student's name first, so `ada/vote_1_2_old.rs` isn't a Canvas name.
    let starts_with_lab = course::all_labs().iter().any(|lab| file.starts_with(&format!("{}_", lab.name)));
    if !has_numeric_ids || starts_with_lab {
        return None;
    }

    // The student is everything before the underscore that precedes the file's ID.
    let student = &path[..path.len() - rest.len() - 1];
    Some((student, original_name))
}

const MOODLE_MARKER: &str = "_assignsubmission_file";
