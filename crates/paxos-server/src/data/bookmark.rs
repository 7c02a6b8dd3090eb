//! The file `chosen` of a Raft node: how far its log is chosen. With it, a restarted node has its state without a
//! leader.
//!
//! The file is never synced. If it is missing, old or damaged, the node only applies less until it has a leader.

use std::{
    fs,
    io::Write as _,
    mem,
    path::{Path, PathBuf},
    sync::mpsc::{Receiver, Sender, channel},
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::Context as _;
use paxos_kv::Fold;
use paxos_messages::Slot;
use paxos_node::private_file;
use paxos_raft::{Position, Term};

/// Keeps the bookmark of a running node in its data directory. A thread writes the file, so that the process goes on if
/// the disk hangs.
pub(crate) struct BookmarkFile {
    path: PathBuf,
    newest: Position,
    /// The thread begins with the first new bookmark, so other protocols have none.
    writer: Option<(Sender<Position>, JoinHandle<()>)>,
}

impl BookmarkFile {
    /// Also returns the bookmark of the last run. A node without records removes the file, because it belongs to
    /// another log.
    pub(crate) fn open(data: &Path, has_records: bool) -> anyhow::Result<(Self, Option<Position>)> {
        let path = data.join("chosen");
        if !has_records && path.exists() {
            fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))?;
        }
        let found = fs::read(&path).ok().and_then(|bytes| decode(&bytes));
        Ok((Self { path, newest: found.unwrap_or(Position::ORIGIN), writer: None }, found))
    }

    /// Call this after each batch of the process.
    pub(crate) fn note(&mut self, bookmark: Position) {
        if mem::replace(&mut self.newest, bookmark) == bookmark {
            return;
        }
        if self.writer.is_none() {
            let ((sender, bookmarks), path) = (channel(), self.path.clone());
            let thread = thread::Builder::new().name("bookmark".into()).spawn(move || write(&path, &bookmarks));
            self.writer = thread.ok().map(|thread| (sender, thread));
        }
        self.writer.iter().for_each(|(sender, _)| _ = sender.send(bookmark));
    }
}

impl Drop for BookmarkFile {
    /// Waits until the last bookmark is written.
    fn drop(&mut self) {
        if let Some((sender, thread)) = self.writer.take() {
            drop(sender);
            thread.thread().unpark();
            let _ = thread.join();
        }
    }
}

/// Writes the newest bookmark from time to time, until the node ends.
fn write(path: &Path, bookmarks: &Receiver<Position>) {
    while let Ok(first) = bookmarks.recv() {
        let newest = bookmarks.try_iter().last().unwrap_or(first);
        let file = private_file().write(true).create(true).truncate(false).open(path);
        let _ = file.and_then(|mut file| file.write_all(&encode(newest))); // an older bookmark is true as well
        thread::park_timeout(BETWEEN_WRITES);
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
