//! Opens all data directories in all ways.

use super::*;
use crate::start::data::{Change, before_log};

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
        let (changes, _) = open(beginning, files);
        for done in 0..=changes.len() {
            let Opened { origin, records } = opened(Beginning::Member, after(files, &changes[..done]));
            assert!(records == Records::Used || origin == Origin::Lost, "{files:?} after {:?}", &changes[..done]);
        }
    }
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
