//! The node's side of a backup download, which serves a running node's records or its state one page at a time.
//!
//! The records come from a checkpoint (the compacted form of the node's log) and share their memory with the log, so
//! starting their download doesn't copy the state. The node encodes one page per request and continues its normal work
//! between requests.
//!
//! The state is encoded on another thread, and only for one download at a time. While that thread is running, the node
//! replies `Busy` to the requests that have to wait for it.

use std::{
    hash::{BuildHasher, RandomState},
    iter,
    sync::{
        Mutex,
        mpsc::{self, Receiver, TryRecvError},
    },
    time::{Duration, Instant},
};

use paxos_catalogue::StoreNode;
use paxos_codec::encode_long;
use paxos_kv::Reply;
use paxos_messages::Bytes;

use super::node_state::{EncodedState, copy_state};
use crate::{operator::wire::pack, os::threads::spawn};

/// The downloads in progress.
#[derive(Default)]
pub(crate) struct Downloads {
    /// The downloads whose data is ready, least recently used first.
    ready: Vec<Download>,
    /// The ID of the download whose state is being encoded, and the channel for the result. The mutex only makes the
    /// receiver `Sync`.
    encoding: Option<(u64, Mutex<Receiver<EncodedState>>)>,
}

/// The remaining data of one client's download.
struct Download {
    id: u64,
    /// The data that is still to be sent, which is produced on demand.
    chunks: Chunks,
    /// Encoded bytes that didn't fit into the previous page.
    leftover: Vec<u8>,
    last_used: Instant,
}

type Chunks = Box<dyn Iterator<Item = Vec<u8>> + Send + Sync>;

impl Downloads {
    /// Starts a download of the current records of `process`, and replies with the download's ID.
    pub(crate) fn start_records(&mut self, process: &impl StoreNode) -> Reply {
        let records = process
            .checkpoint()
            .into_iter()
            .map(|record| encode_long(&record).expect("a stored record can be encoded"));

        let id = random_id();
        self.add(id, Box::new(records));
        pack(&id)
    }

    /// Starts a download of the current state of `process`, and replies with the download's ID. The data is an encoded
    /// `Result<StateHeader, String>`, followed by the snapshot.
    pub(crate) fn start_state(&mut self, process: &impl StoreNode, with_unconfirmed: bool) -> Reply {
        self.collect_state();
        if self.encoding.is_some() {
            return Reply::Busy;
        }
        self.start_encoding(copy_state(process, with_unconfirmed))
    }

    /// Replies with the next page. An empty page marks the end of the download, and `None` means that the download was
    /// dropped.
    pub(crate) fn next_page(&mut self, id: u64) -> Reply {
        self.collect_state();
        if self.encoding.as_ref().is_some_and(|(encoding_id, _)| *encoding_id == id) {
            return Reply::Busy;
        }
        let Some(position) = self.ready.iter().position(|download| download.id == id) else {
            return pack(&None::<Bytes>);
        };

        let Download { mut chunks, leftover: mut page, .. } = self.ready.remove(position);
        while page.len() < PAGE_BYTES
            && let Some(chunk) = chunks.next()
        {
            page.extend_from_slice(&chunk);
        }

        // Unless the download has ended, put it back as the most recently used one.
        if !page.is_empty() {
            let leftover = page.split_off(PAGE_BYTES.min(page.len()));
            self.ready.push(Download { id, chunks, leftover, last_used: Instant::now() });
        }
        pack(&Some(Bytes::from(page)))
    }

    /// Drops abandoned downloads, which would otherwise keep old snapshots in memory.
    pub(crate) fn drop_idle(&mut self) {
        self.collect_state();
        self.ready.retain(|download| download.last_used.elapsed() < IDLE_TIMEOUT);
    }

    /// Runs `encode` on another thread, and replies with the ID of the download that will serve its result.
    fn start_encoding(&mut self, encode: Box<dyn FnOnce() -> EncodedState + Send>) -> Reply {
        let id = random_id();
        let (sender, receiver) = mpsc::channel();

        // The send fails only if the node has stopped in the meantime.
        match spawn("backup", move || drop(sender.send(encode()))) {
            Ok(()) => self.encoding = Some((id, Mutex::new(receiver))),
            Err(error) => self.add(id, state_chunks(Err(format!("cannot start a thread: {error}")))),
        }
        pack(&id)
    }

    /// Makes the download of the state ready if the other thread has finished.
    fn collect_state(&mut self) {
        let Some((id, receiver)) = &mut self.encoding else { return };
        let id = *id;
        let state = match receiver.get_mut().expect("the lock is never taken").try_recv() {
            Ok(state) => state,
            Err(TryRecvError::Empty) => return,
            Err(TryRecvError::Disconnected) => Err("the thread that was encoding it has panicked".into()),
        };

        self.encoding = None;
        self.add(id, state_chunks(state));
    }

    /// Adds a download. If too many are in progress, drops the least recently used one.
    fn add(&mut self, id: u64, chunks: Chunks) {
        if self.ready.len() == MAX_CONCURRENT_DOWNLOADS {
            self.ready.remove(0);
        }
        self.ready.push(Download { id, chunks, leftover: Vec::new(), last_used: Instant::now() });
    }
}

/// Returns the data for a download of the state.
fn state_chunks(state: EncodedState) -> Chunks {
    let (header, snapshot) = match state {
        Ok((header, snapshot)) => (Ok(header), snapshot),
        Err(reason) => (Err(reason), Bytes::default()),
    };
    let header = encode_long(&header).expect("a header can be encoded");

    let offsets = (0..snapshot.len()).step_by(PAGE_BYTES);
    let pages = offsets.map(move |start| snapshot.as_slice()[start..snapshot.len().min(start + PAGE_BYTES)].to_vec());
    Box::new(iter::once(header).chain(pages))
}

fn random_id() -> u64 {
    RandomState::new().hash_one(0)
}

/// A clone starts without downloads, because a download belongs to the node that started it.
impl Clone for Downloads {
    fn clone(&self) -> Self {
        Self::default()
    }
}

/// The size of every page except the last.
const PAGE_BYTES: usize = 256 << 10;
const MAX_CONCURRENT_DOWNLOADS: usize = 8;
/// How long a download may go without a request before it counts as abandoned.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
