//! The write-ahead log in which every library stores its records. It wraps `paxos-wal` and counts the syncs and the
//! bytes written.

use std::{cell::RefCell, path::Path, rc::Rc, sync::Arc};

use paxos_codec::encode;
use paxos_wal::Wal;
use serde::Serialize;

use crate::counters::{LOG_BYTES, SYNCS, WorkCounters};

/// A handle to a node's log. The library and its driver each hold a clone, because some libraries write during a step.
///
/// The default value is for the in-memory benchmark. It has no log, and discards records without encoding them.
#[derive(Clone, Default)]
pub struct Disk {
    log: Option<Rc<RefCell<OpenLog>>>,
}

struct OpenLog {
    wal: Wal,
    has_unsynced_records: bool,
    /// A reusable buffer for encoding records.
    buffer: Vec<u8>,
    counters: Arc<WorkCounters>,
}

impl Disk {
    /// Creates a log in `dir`.
    pub(crate) fn create(dir: &Path, counters: Arc<WorkCounters>) -> Self {
        let wal = Wal::create(dir).expect("creating the log should succeed");
        let log = OpenLog { wal, has_unsynced_records: false, buffer: Vec::new(), counters };
        Self { log: Some(Rc::new(RefCell::new(log))) }
    }

    /// Appends `record`, which becomes durable at the next [`sync`](Self::sync).
    pub(crate) fn append(&self, record: &impl Serialize) {
        self.append_with(|bytes| encode(record, bytes).expect("the record is within the size limit"));
    }

    /// Appends the record that `encode_record` writes to the buffer.
    pub(crate) fn append_with(&self, encode_record: impl FnOnce(&mut Vec<u8>)) {
        let Some(log) = &self.log else { return };
        let OpenLog { wal, has_unsynced_records, buffer, counters } = &mut *log.borrow_mut();

        buffer.clear();
        encode_record(buffer);

        let previous_length = wal.len_bytes();
        wal.append(buffer).expect("the record is within the size limit");
        counters.add(LOG_BYTES, wal.len_bytes() - previous_length);
        *has_unsynced_records = true;
    }

    /// Makes all records durable. Does nothing if none have been appended since the last sync.
    pub(crate) fn sync(&self) {
        let Some(log) = &self.log else { return };
        let OpenLog { wal, has_unsynced_records, counters, .. } = &mut *log.borrow_mut();
        if std::mem::take(has_unsynced_records) {
            wal.sync().expect("syncing the log should succeed");
            counters.add(SYNCS, 1);
        }
    }
}
