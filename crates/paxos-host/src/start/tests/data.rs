//! Opens all data directories in all ways.

use alloc::string::String;

use super::*;
use crate::{
    peers::{self, DataIds, Known},
    start::data::{Change, before_log},
};

#[test]
fn only_a_node_without_a_past_is_new() {
    let forgotten_flag = Files { records: Records::Recovery, has_mark: false, known: KnownFile::WithoutProof };
    for (beginning, files) in all() {
        let is_new = beginning == Beginning::NewCluster && [NO_FILES, forgotten_flag].contains(&files);
        let has_data = beginning != Beginning::Lost && (files.has_mark || files.records != Records::None);
        let (changes, origin) = open(beginning, files);
        assert_eq!(origin == Origin::NewCluster, is_new, "{beginning:?} {files:?}");
        assert_eq!(origin == Origin::Earlier, has_data && !is_new, "{beginning:?} {files:?}");
        let restart = open(Beginning::Member, after(files, &changes)).1;
        assert_eq!(restart == Origin::Lost, origin == Origin::Lost, "a restart agrees: {beginning:?} {files:?}");
    }
}

#[test]
fn a_mark_does_not_outlive_its_log() {
    assert_eq!(before_log(true, false), Some(Change::RemoveMark));
    assert_eq!(before_log(true, true), None);
}

#[test]
fn no_crash_lets_a_node_resume_without_its_votes() {
    for (beginning, files) in all().filter(|(_, files)| files.records == Records::Used) {
        for (left, _) in states(beginning, files, data_ids(files.known)) {
            let is_safe = |restart| {
                let Opened { origin, records } = opened(restart, left);
                records == Records::Used || origin == Origin::Lost
            };
            assert!(is_safe(Beginning::Member), "{files:?} became {left:?}");
            // Only a node with a file of known nodes can learn of a loss.
            assert!(is_safe(Beginning::NewCluster) || files.known == KnownFile::Absent, "{files:?} became {left:?}");
        }
    }
}

/// The header of `start/data.rs` explains both.
#[test]
fn only_two_crashes_change_the_result_of_a_start() {
    let result = |states: &[(Files, Option<DataIds>)]| {
        let (files, ids) = states.last().unwrap();
        let own_line = ids.as_ref().unwrap().text().lines().nth(1).map(String::from);
        (files.records, files.has_mark, own_line)
    };
    let mut found = Vec::new();
    // A node with the mark never begins a recovery.
    for (beginning, files) in all().filter(|(_, files)| !(files.has_mark && files.records == Records::Recovery)) {
        let whole = states(beginning, files, data_ids(files.known));
        for (left, ids) in whole.clone() {
            if result(&states(beginning, left, ids)) != result(&whole) && !found.contains(&left) {
                found.push(left);
            }
        }
    }
    assert_eq!(found, [Files { has_mark: true, ..NO_FILES }, Files { records: Records::Recovery, ..NO_FILES }]);
}

/// The directory before a start, after each change, and after [`Known::open`].
fn states(beginning: Beginning, files: Files, ids: Option<DataIds>) -> Vec<(Files, Option<DataIds>)> {
    let (changes, origin) = open(beginning, files);
    let with_ids = |left: Files| (left, ids.clone().filter(|_| left.known != KnownFile::Absent));
    let mut states: Vec<_> = (0..=changes.len()).map(|done| with_ids(after(files, &changes[..done]))).collect();
    let (files, ids) = with_ids(after(files, &changes));
    let ids = open_known(ids, origin);
    let known = if ids.is_loss_unproved() { KnownFile::WithoutProof } else { KnownFile::Present };
    states.push((Files { known, ..files }, Some(ids)));
    states
}

fn data_ids(known: KnownFile) -> Option<DataIds> {
    match known {
        KnownFile::Absent => None,
        KnownFile::WithoutProof => Some(open_known(None, Origin::Lost)),
        KnownFile::Present => Some(open_known(None, Origin::NewCluster)),
    }
}

fn open_known(data_ids: Option<DataIds>, origin: Origin) -> DataIds {
    let directory = peers::Files { data_ids, ..peers::Files::default() };
    Known::open(directory, NODE, origin, [1; 16]).unwrap().directory().data_ids.clone().unwrap()
}

fn all() -> impl Iterator<Item = (Beginning, Files)> {
    all_files()
        .into_iter()
        .flat_map(|files| [Beginning::NewCluster, Beginning::Member, Beginning::Lost].map(|it| (it, files)))
}

pub(super) fn after(files: Files, changes: &[Change]) -> Files {
    changes.iter().fold(files, |files, change| match change {
        Change::RemoveKnownFile => Files { known: KnownFile::Absent, ..files },
        Change::ClearLog => Files { records: Records::None, ..files },
        Change::RemoveMark => Files { has_mark: false, ..files },
        Change::WriteMark => Files { has_mark: true, ..files },
    })
}
