//! The log of a node on the disk. It is a `paxos-wal` that counts its syncs and bytes.

use std::{cell::RefCell, path::Path, rc::Rc, sync::Arc};

use paxos_codec::encode;
use paxos_wal::Wal;
use serde::Serialize;

use crate::counters::{BYTES, Counters, SYNCS};

/// The log of a node. The library and the code that drives it share this log, because some libraries write to it during
/// a step. In memory there is no log: records are not even encoded.
#[derive(Clone, Default)]
pub struct Disk(Option<Rc<RefCell<Inner>>>);

struct Inner {
    wal: Wal,
    unsynced: bool,
    record: Vec<u8>,
    counters: Arc<Counters>,
}

impl Disk {
    pub(crate) fn open(dir: &Path, counters: Arc<Counters>) -> Self {
        let (wal, _) = Wal::open(dir).expect("creating the log should succeed");
        Self(Some(Rc::new(RefCell::new(Inner { wal, unsynced: false, record: Vec::new(), counters }))))
    }

    /// Appends `record`, which is stable after the next [`sync`](Self::sync).
    pub(crate) fn append(&self, record: &impl Serialize) {
        self.append_with(|bytes| encode(record, bytes).expect("the record is within the size limit"));
    }

    /// Appends the record that `write` creates.
    pub(crate) fn append_with(&self, write: impl FnOnce(&mut Vec<u8>)) {
        let Some(inner) = &self.0 else { return };
        let Inner { wal, unsynced, record, counters } = &mut *inner.borrow_mut();
        record.clear();
        write(record);
        let before = wal.len_bytes();
        wal.append(record).expect("the record is within the size limit");
        counters.add(BYTES, wal.len_bytes() - before);
        *unsynced = true;
    }

    /// Syncs all records, if there are new ones.
    pub(crate) fn sync(&self) {
        let Some(inner) = &self.0 else { return };
        let Inner { wal, unsynced, counters, .. } = &mut *inner.borrow_mut();
        if std::mem::take(unsynced) {
            wal.sync().expect("syncing the log should succeed");
            counters.add(SYNCS, 1);
        }
    }
}
