//! The rules for keeping records durable. Each function contains one correct rule and its broken versions, which are
//! the *mutants* D1 to D4. `bug` selects one of them.

use paxos_messages::single::Record;

use super::file_system::{FileSystem, Frame};
use crate::Mutant;

/// Whether the driver continues after a failed sync. Correct: no. The records may not be on disk, and a second sync can
/// succeed without writing them.
pub(super) fn continues_after_failed_sync(bug: Option<Mutant>, file_system: &mut FileSystem) -> bool {
    match bug {
        Some(Mutant::D2) => true, // the error is only logged
        Some(Mutant::D2b) => {
            let fails = false; // the second sync succeeds
            file_system.sync(fails);
            true
        }
        _ => false,
    }
}

/// Whether the directory is synced after a new log file replaces the old one. Correct: yes, because a file's name is an
/// entry in its directory.
pub(super) const fn syncs_directory(bug: Option<Mutant>) -> bool {
    !matches!(bug, Some(Mutant::D3))
}

/// Reads the records from a log, or returns `None` if it is corrupt. Correct: records may be missing only at the end,
/// and only if they were never written.
pub(super) fn recover(bug: Option<Mutant>, frames: &[Frame]) -> Option<Vec<Record<char>>> {
    let mut records = Vec::new();
    for (position, frame) in frames.iter().enumerate() {
        match frame {
            Frame::Intact(record) => records.push(record.clone()),
            Frame::Hole if frames[position..].iter().all(|frame| *frame == Frame::Hole) => break,
            Frame::Hole | Frame::Damaged if bug == Some(Mutant::D1) => break, // treated as an incomplete tail
            Frame::Hole | Frame::Damaged => return None,
        }
    }
    Some(records)
}

/// Whether a restarting node rewrites its log after reading it. Correct: yes, because the records may have existed only
/// in the cache.
pub(super) const fn rewrites_log_on_restart(bug: Option<Mutant>) -> bool {
    !matches!(bug, Some(Mutant::D4))
}
