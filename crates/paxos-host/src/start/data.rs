//! Decides whether the data of a node are new, complete or lost.
//!
//! A new member may have no records yet. So its first start creates a *mark*: a file that is lost together with the
//! data.
//!
//! To drive this, make the change of [`before_log`], and open or create the log. Then make the changes of [`open`] in
//! their order. Each must be on disk before the next one begins.
//!
//! Records without the mark are safe. A node that has lost its data stores the beginning of its recovery before any
//! other record, so it continues to recover after a restart. Only an empty log needs the mark.
//!
//! A crash changes the result in two places. Both leave the same files as an operator who removes `known-nodes`, so the
//! next start cannot repair them:
//!
//! - After [`Change::WriteMark`], until the file of known nodes exists. The node then no longer waits for a peer to
//!   confirm that it is new. In the other order, a crash would make a new node look like one that has lost its log.
//! - After [`Change::RemoveKnownFile`]. The node continues to recover, and needs an empty directory to become a
//!   founder.

use alloc::vec::Vec;

use crate::origin::Origin;

/// What the operator knows about a node that finds no data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Beginning {
    /// The cluster is new, so the node may be new too. This can stay on the command line after the first start.
    NewCluster,
    /// The cluster has run before, so a node without data has lost them.
    Member,
    /// A peer has shown that the node has lost its data: see `KnownNodes::lost`. What the node has stored since then is
    /// removed.
    Lost,
}

/// A data directory with an open log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Files {
    /// What the log contains.
    pub records: Records,
    /// Whether the mark of a new member exists.
    pub has_mark: bool,
    /// The file of known nodes.
    pub known: KnownFile,
}

/// What a log contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Records {
    /// No record.
    None,
    /// Only the beginning of a recovery.
    Recovery,
    /// Other records, such as promises and votes.
    Used,
}

impl Records {
    /// `recovers` returns whether a record belongs to the beginning of a recovery.
    pub fn of<R>(records: &[R], recovers: impl Fn(&R) -> bool) -> Self {
        match records {
            [] => Self::None,
            _ if records.iter().all(recovers) => Self::Recovery,
            _ => Self::Used,
        }
    }

    /// Whether the log has no promise and no vote, so that it may be removed.
    pub fn are_unused(self) -> bool {
        self != Self::Used
    }
}

/// What the file of known nodes shows about earlier runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KnownFile {
    /// There is no such file.
    Absent,
    /// The node was started as one that has lost its data, but no peer has shown that it had any.
    WithoutProof,
    /// Any other file, also a damaged one.
    Present,
}

/// A change of a data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Remove the file of known nodes.
    RemoveKnownFile,
    /// Remove all records from the log.
    ClearLog,
    /// Remove the mark, if it exists.
    RemoveMark,
    /// Create the mark.
    WriteMark,
}

/// A node with the mark, but without a log, has lost its data. The mark goes before a new log is created. Otherwise, a
/// crash could leave it beside the new log, and the node would seem to be complete.
pub fn before_log(has_mark: bool, has_log: bool) -> Option<Change> {
    (has_mark && !has_log).then_some(Change::RemoveMark)
}

/// The changes that the directory needs, and the origin of its data after them.
pub fn open(beginning: Beginning, mut files: Files) -> (Vec<Change>, Origin) {
    if beginning == Beginning::Lost {
        // The mark goes first. Otherwise, a crash could leave it beside the empty log, and the node would seem never to
        // have voted. The file of known nodes stays until it is replaced, because it shows that this node is not new.
        return ([Change::RemoveMark, Change::ClearLog].into(), Origin::Lost);
    }
    let may_be_new = beginning == Beginning::NewCluster;
    let mut changes = Vec::new();
    // The operator has forgotten --new-cluster at the first start, and now repairs this.
    if may_be_new && files.records == Records::Recovery && files.known == KnownFile::WithoutProof {
        changes.extend([Change::RemoveKnownFile, Change::ClearLog]);
        files = Files { records: Records::None, known: KnownFile::Absent, ..files };
    }
    let origin = if files.records != Records::None || files.has_mark {
        Origin::Earlier
    } else if may_be_new && files.known == KnownFile::Absent {
        changes.push(Change::WriteMark);
        Origin::NewCluster
    } else {
        Origin::Lost
    };
    (changes, origin)
}
