//! The node's side of a backup download, which serves a running node's records one page at a time.
//!
//! The records come from a checkpoint (the compacted form of the node's log) and share their memory with the log, so
//! starting a download doesn't copy the state. The node encodes one page per request and continues its normal work
//! between requests.

use std::{
    hash::{BuildHasher, RandomState},
    time::{Duration, Instant},
};

use paxos_catalogue::StoreNode;
use paxos_codec::encode_long;
use paxos_messages::Bytes;

/// The downloads in progress, least recently used first.
#[derive(Default)]
pub(crate) struct Downloads(Vec<Download>);

/// The remaining data of one client's download.
struct Download {
    id: u64,
    /// The records that are still to be sent, which are encoded on demand.
    records: Box<dyn Iterator<Item = Vec<u8>> + Send + Sync>,
    /// Encoded bytes that didn't fit into the previous page.
    leftover: Vec<u8>,
    last_used: Instant,
}

impl Downloads {
    /// Starts a download of the current records of `process` and returns the download's ID. If too many are in
    /// progress, drops the least recently used one.
    pub(crate) fn start(&mut self, process: &impl StoreNode) -> u64 {
        if self.0.len() == MAX_CONCURRENT_DOWNLOADS {
            self.0.remove(0);
        }

        let records = process
            .checkpoint()
            .into_iter()
            .map(|record| encode_long(&record).expect("a stored record can be encoded"));
        let id = RandomState::new().hash_one(0); // a random number
        self.0.push(Download { id, records: Box::new(records), leftover: Vec::new(), last_used: Instant::now() });
        id
    }

    /// Returns the next page of encoded records. An empty page marks the end of the download, and `None` means that the
    /// download was dropped.
    pub(crate) fn next_page(&mut self, id: u64) -> Option<Bytes> {
        let position = self.0.iter().position(|download| download.id == id)?;
        let Download { mut records, leftover: mut page, .. } = self.0.remove(position);

        while page.len() < PAGE_BYTES
            && let Some(record) = records.next()
        {
            page.extend_from_slice(&record);
        }

        // Unless the download has ended, put it back as the most recently used one.
        if !page.is_empty() {
            let leftover = page.split_off(PAGE_BYTES.min(page.len()));
            self.0.push(Download { id, records, leftover, last_used: Instant::now() });
        }
        Some(page.into())
    }

    /// Drops abandoned downloads, which would otherwise keep old snapshots in memory.
    pub(crate) fn drop_idle(&mut self) {
        self.0.retain(|download| download.last_used.elapsed() < IDLE_TIMEOUT);
    }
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
