//! How a running node passes its records to a backup.
//!
//! The records are those of a checkpoint. They share their memory with the log, so the node copies no state when a
//! download begins. It encodes one page for each request, and goes on with its work between them.

use std::{
    hash::{BuildHasher, RandomState},
    time::{Duration, Instant},
};

use paxos_catalogue::StoreNode;
use paxos_codec::encode_long;
use paxos_messages::Bytes;

/// The downloads in progress, from the one that has been idle for the longest time.
#[derive(Default)]
pub(crate) struct Downloads(Vec<Download>);

struct Download {
    id: u64,
    records: Box<dyn Iterator<Item = Vec<u8>> + Send + Sync>,
    /// Encoded bytes that did not fit into the last page.
    rest: Vec<u8>,
    used: Instant,
}

impl Downloads {
    /// Begins a download of what `process` has stored now, and returns its ID.
    pub(crate) fn begin(&mut self, process: &impl StoreNode) -> u64 {
        if self.0.len() == MOST {
            self.0.remove(0);
        }
        let records = process
            .checkpoint()
            .into_iter()
            .map(|record| encode_long(&record).expect("a stored record can be encoded"));
        let id = RandomState::new().hash_one(0);
        self.0.push(Download { id, records: Box::new(records), rest: Vec::new(), used: Instant::now() });
        id
    }

    /// The next bytes of the encoded records. An empty page is the end. `None` if the download was given up.
    pub(crate) fn page(&mut self, id: u64) -> Option<Bytes> {
        let position = self.0.iter().position(|download| download.id == id)?;
        let Download { mut records, rest: mut page, .. } = self.0.remove(position);
        while page.len() < PAGE
            && let Some(record) = records.next()
        {
            page.extend_from_slice(&record);
        }
        if !page.is_empty() {
            self.0.push(Download { id, records, rest: page.split_off(PAGE.min(page.len())), used: Instant::now() });
        }
        Some(page.into())
    }

    /// Gives up downloads that were interrupted, because they keep old snapshots in memory.
    pub(crate) fn expire(&mut self) {
        self.0.retain(|download| download.used.elapsed() < IDLE);
    }
}

/// A download belongs to the node that has begun it, so a clone has none.
impl Clone for Downloads {
    fn clone(&self) -> Self {
        Self::default()
    }
}

/// The size of a page in bytes.
const PAGE: usize = 256 << 10;
/// Maximum number of downloads at the same time.
const MOST: usize = 8;
const IDLE: Duration = Duration::from_secs(60);
