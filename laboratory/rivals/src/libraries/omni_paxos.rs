//! The adapter for `omnipaxos` 0.2. In the durable benchmark, every entry, promise, accepted round and decided index
//! that the library stores becomes a record in our log. They are also kept in the `MemoryStorage` from
//! `omnipaxos_storage`, which serves the library's reads.
//!
//! The library's interface doesn't say which messages have to wait for which writes, so the adapter decides by message
//! type:
//!
//! - `AcceptSync`, `AcceptDecide` and `Decide` go from the leader to a follower, and are sent immediately and in order.
//!   The leader counts its own vote before it has synced the entry. This is safe, because the follower's vote that
//!   completes the quorum arrives in a later batch, and the leader syncs at the end of every batch.
//! - All other messages wait for the sync: `Promise`, `Accepted` and the few election messages.
//! - A sync is needed after writing entries, a promise or an accepted round. A new decided index is written too, but
//!   doesn't need its own sync, because a majority still has the entries if it is lost.
//!
//! The library is configured as follows:
//!
//! - `batch_size` is the number of entries that are proposed together. With the default of 1, the library writes each
//!   entry separately and appends it to the pending message, which is slower.
//! - `tick` is called at the end of each batch, and only the timer that flushes entries is active. A whole batch
//!   therefore takes one storage call, one message to each follower and one reply.
//! - Outgoing messages are collected only after the library has handled all waiting incoming ones, because it merges
//!   outgoing messages to the same node.
//! - Decided entries are read with `read_decided_suffix`, as the library intends.
//! - The `unicache` feature is off, because no command occurs twice. The `logging` feature is off too.
//!
//! Each group of commands takes three messages per follower: the commands, the follower's reply and the decision. If no
//! command is waiting when the leader decides, it sends the decision immediately. This can't be configured.

#[cfg(feature = "comparison")]
pub(crate) mod compared;
mod storage;

use std::{cell::Cell, rc::Rc};

use bytes::Bytes;
use omnipaxos::{
    ClusterConfig, OmniPaxos, ServerConfig,
    messages::{Message, sequence_paxos::PaxosMsg},
    storage::{Entry, NoSnapshot},
    util::LogEntry,
};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::{Deserialize, Serialize};

use self::storage::{LoggingStorage, Record};
use crate::{Application, Disk, Network, Node, RunSettings};

/// One `omnipaxos` node.
pub(crate) struct OmniPaxosNode {
    library: OmniPaxos<OmniEntry, LoggingStorage<WriteRecord>>,
    /// A reusable buffer for the library's outgoing messages.
    outgoing: Vec<Message<OmniEntry>>,
    /// The messages that can be sent only after the next sync.
    awaiting_sync: Vec<Message<OmniEntry>>,
    /// The number of decided entries passed to the application.
    applied_entries: usize,
    disk: Disk,
    /// Whether a record has been written that a reply must wait for. The storage's callback sets this.
    must_sync: Rc<Cell<bool>>,
}

/// The callback that the storage invokes for each record.
type WriteRecord = Box<dyn Fn(&Record<'_>)>;

/// A log entry, wrapped so that it can implement the library's [`Entry`] trait.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct OmniEntry(Bytes);

impl Entry for OmniEntry {
    type Snapshot = NoSnapshot;
}

impl Node for OmniPaxosNode {
    type Message = Message<OmniEntry>;

    fn new(id: usize, settings: RunSettings, disk: Disk) -> Self {
        let (node_count, _, in_flight) = settings.workload;
        // The library's node IDs start at 1.
        let nodes = (1..=node_count as u64).collect();
        let cluster = ClusterConfig { configuration_id: 1, nodes, flexible_quorum: None };
        let server = ServerConfig {
            pid: id as u64 + 1,
            batch_size: if settings.batched { 1 } else { in_flight },
            flush_batch_tick_timeout: 1,
            election_tick_timeout: u64::MAX,
            resend_message_tick_timeout: u64::MAX,
            ..ServerConfig::default()
        };

        let must_sync = Rc::new(Cell::new(false));
        let storage_disk = disk.clone();
        let storage_must_sync = must_sync.clone();
        let write: WriteRecord = Box::new(move |record| {
            storage_disk.append(record);
            if !matches!(record, Record::Decided(_)) {
                storage_must_sync.set(true);
            }
        });

        let storage = LoggingStorage { memory: MemoryStorage::default(), write };
        let library = cluster.build_for_server(server, storage).expect("the configuration is valid");
        Self { library, outgoing: Vec::new(), awaiting_sync: Vec::new(), applied_entries: 0, disk, must_sync }
    }

    fn campaign(&mut self) {
        self.library.try_become_leader();
    }

    fn is_leader(&self) -> bool {
        // The flag is true once the leader has finished its prepare phase.
        self.library.get_current_leader() == Some((self.library.get_pid(), true))
    }

    fn propose(&mut self, entries: Vec<Bytes>) {
        for entry in entries {
            self.library.append(OmniEntry(entry)).expect("the membership never changes");
        }
    }

    fn receive(&mut self, _from: usize, message: Self::Message) {
        self.library.handle_incoming(message);
    }

    fn perform_effects(&mut self, network: &mut impl Network<Self::Message>, application: &mut Application) {
        self.library.tick();
        self.library.take_outgoing_messages(&mut self.outgoing);
        for message in self.outgoing.drain(..) {
            if can_send_before_sync(&message) { send(message, network) } else { self.awaiting_sync.push(message) }
        }
        network.flush();

        if self.must_sync.replace(false) {
            self.disk.sync();
        }
        for message in self.awaiting_sync.drain(..) {
            send(message, network);
        }
        network.flush();

        if self.applied_entries < self.library.get_decided_idx() {
            let decided = self.library.read_decided_suffix(self.applied_entries).expect("decided entries can be read");
            self.applied_entries += decided.len();
            for entry in decided {
                let LogEntry::Decided(OmniEntry(entry)) = entry else {
                    panic!("found a log entry that is not a decided command")
                };
                application.apply(&entry);
            }
        }
    }

    fn announce_decided(&mut self) {
        // There is nothing to announce, because an idle leader has already sent its decisions.
    }
}

fn can_send_before_sync(message: &Message<OmniEntry>) -> bool {
    let Message::SequencePaxos(message) = message else { return false };
    matches!(message.msg, PaxosMsg::AcceptSync(_) | PaxosMsg::AcceptDecide(_) | PaxosMsg::Decide(_))
}

fn send(message: Message<OmniEntry>, network: &mut impl Network<Message<OmniEntry>>) {
    network.send([message.get_receiver() as usize - 1], message);
}
