//! The file `chosen` of a Raft node: how far its log is chosen. With it, a restarted node has its state without a leader.
//!
//! The file is never synced. If it is missing, old or damaged, the node only applies less until it has a leader.

use std::{
    fs::{self, File},
    io::Write as _,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::Context as _;
use paxos_kv::Fold;
use paxos_messages::Slot;
use paxos_raft::{Position, Term};

/// Keeps the bookmark of a running node in its data directory.
pub(crate) struct BookmarkFile {
    path: PathBuf,
    newest: Position,
    stored: Position,
    /// The earliest time of the next write.
    next: Instant,
}

impl BookmarkFile {
    /// Also returns the bookmark of the last run. A node without records removes the file, because it belongs to another log.
    pub(crate) fn open(data: &Path, has_records: bool) -> anyhow::Result<(Self, Option<Position>)> {
        let path = data.join("chosen");
        if !has_records && path.exists() {
            fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))?;
        }
        let found = fs::read(&path).ok().and_then(|bytes| decode(&bytes));
        let stored = found.unwrap_or(Position::ORIGIN);
        Ok((Self { path, newest: stored, stored, next: Instant::now() }, found))
    }

    /// Call this after each batch of the process.
    pub(crate) fn note(&mut self, bookmark: Position) {
        self.newest = bookmark;
        if self.newest != self.stored && self.next <= Instant::now() {
            self.store();
        }
    }

    fn store(&mut self) {
        let mut options = File::options();
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let file = options.write(true).create(true).truncate(false).open(&self.path);
        if file.and_then(|mut file| file.write_all(&encode(self.newest))).is_ok() {
            self.stored = self.newest;
        }
        self.next = Instant::now() + BETWEEN_WRITES;
    }
}

impl Drop for BookmarkFile {
    fn drop(&mut self) {
        if self.newest != self.stored {
            self.store();
        }
    }
}

fn encode(Position { term, end }: Position) -> Vec<u8> {
    [term.0, end.0, Fold::new().word(term.0).word(end.0).finish()].map(u64::to_le_bytes).concat()
}

fn decode(bytes: &[u8]) -> Option<Position> {
    let [term, end, _] = *bytes.as_chunks().0 else { return None };
    let position = Position { term: Term(u64::from_le_bytes(term)), end: Slot(u64::from_le_bytes(end)) };
    (encode(position) == bytes).then_some(position)
}

const BETWEEN_WRITES: Duration = Duration::from_millis(50);
