//! Stores a Raft node's *bookmark*, the position up to which its log is known to be chosen, in the file `chosen`. The
//! bookmark lets a restarted node rebuild its state without waiting for a leader.
//!
//! The file is never synced. If it is missing, stale or damaged, the node just applies fewer entries until it hears
//! from a leader.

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
use paxos_kv::DigestHasher;
use paxos_messages::Slot;
use paxos_raft::{Position, Term};
use paxos_wal::private_file;

/// Saves a running node's bookmark in its data directory. A background thread writes the file, so that a hanging disk
/// doesn't block the process.
pub(crate) struct BookmarkFile {
    path: PathBuf,
    /// The most recent bookmark, which may not have been written yet.
    latest: Position,
    /// The writer thread and its channel. The first new bookmark starts the thread, so only Raft nodes have one.
    writer: Option<WriterThread>,
}

/// The background thread that writes the file, and the channel that sends it new bookmarks.
struct WriterThread {
    sender: Sender<Position>,
    thread: JoinHandle<()>,
}

impl BookmarkFile {
    /// Opens the bookmark file, and also returns the bookmark that the previous run saved. If the node has no records,
    /// the file belongs to a different log and is removed.
    pub(crate) fn open(data_dir: &Path, has_records: bool) -> anyhow::Result<(Self, Option<Position>)> {
        let path = data_dir.join(BOOKMARK_FILE);
        if !has_records && path.exists() {
            fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))?;
        }

        let saved_bookmark = read(data_dir);
        Ok((Self { path, latest: saved_bookmark.unwrap_or(Position::ORIGIN), writer: None }, saved_bookmark))
    }

    /// Queues `bookmark` for writing if it has changed. Call this after each batch of events that the Raft process
    /// handles.
    pub(crate) fn update(&mut self, bookmark: Position) {
        if mem::replace(&mut self.latest, bookmark) == bookmark {
            return;
        }

        if self.writer.is_none() {
            let (sender, receiver) = channel();
            let path = self.path.clone();
            let thread = thread::Builder::new().name("bookmark".into()).spawn(move || run_writer(&path, &receiver));
            // If the thread can't be started, this bookmark is skipped and the next one tries again.
            self.writer = thread.ok().map(|thread| WriterThread { sender, thread });
        }

        if let Some(WriterThread { sender, .. }) = &self.writer {
            _ = sender.send(bookmark);
        }
    }
}

impl Drop for BookmarkFile {
    /// Waits until the last bookmark is written.
    fn drop(&mut self) {
        if let Some(WriterThread { sender, thread }) = self.writer.take() {
            // Closing the channel ends the thread's loop, and unparking it cuts its delay short.
            drop(sender);
            thread.thread().unpark();
            let _ = thread.join();
        }
    }
}

/// Returns the bookmark in `data_dir`, or `None` if it is missing or damaged.
pub(crate) fn read(data_dir: &Path) -> Option<Position> {
    decode(&fs::read(data_dir.join(BOOKMARK_FILE)).ok()?)
}

/// Runs the writer thread, which writes the latest bookmark at most once per [`WRITE_INTERVAL`] until the node stops.
fn run_writer(path: &Path, bookmarks: &Receiver<Position>) {
    while let Ok(received) = bookmarks.recv() {
        let latest = bookmarks.try_iter().last().unwrap_or(received);
        let file = private_file().write(true).create(true).truncate(false).open(path);
        // If the write fails, an older bookmark is still valid.
        let _ = file.and_then(|mut file| file.write_all(&encode(latest)));
        thread::park_timeout(WRITE_INTERVAL);
    }
}

/// Encodes a bookmark as three little-endian words: the term, the end slot and a checksum.
fn encode(Position { term, end }: Position) -> Vec<u8> {
    let checksum = DigestHasher::new().word(term.0).word(end.0).finish();
    [term.0, end.0, checksum].map(u64::to_le_bytes).concat()
}

/// Decodes a bookmark. Returns `None` if the length or the checksum is invalid.
fn decode(bytes: &[u8]) -> Option<Position> {
    let [term, end, _checksum] = *bytes.as_chunks().0 else { return None };
    let position = Position { term: Term(u64::from_le_bytes(term)), end: Slot(u64::from_le_bytes(end)) };
    // Encoding the position again verifies both the length and the checksum.
    (encode(position) == bytes).then_some(position)
}

const BOOKMARK_FILE: &str = "chosen";
/// The minimum time between two writes of the file.
const WRITE_INTERVAL: Duration = Duration::from_millis(50);
