//! `omnipaxos` 0.2, with a storage on our log. With a disk, all entries, promises, accepted rounds and decided indexes
//! that the library stores become records. They are also kept in the `MemoryStorage` of `omnipaxos_storage`, because
//! the library reads from there.
//!
//! The interface of the library does not show which message must wait for which write. So this module decides it by the
//! type of the message:
//!
//! - `AcceptSync`, `AcceptDecide` and `Decide` go from a leader to a follower. They are sent at once and in their
//!   order. The leader counts its own vote before the entry is synced. This is safe: the vote of a follower, which
//!   completes the quorum, arrives in a later batch, and the leader syncs at the end of each batch.
//! - All other messages wait for the sync: `Promise`, `Accepted`, and the few messages of an election.
//! - A sync is necessary when entries, a promise or an accepted round were written. A new decided index is written too,
//!   but needs no sync of its own: if it is lost, a majority still has the entries.
//!
//! Its configuration, with the reasons:
//!
//! - `batch_size` is the number of entries that are offered together. With the default of 1, the library writes each
//!   entry separately and adds it to the waiting message, which is slower.
//! - `tick` is called at the end of each batch, and only the timer that flushes entries is active. So all entries of a
//!   batch are one call of the storage, one message to each follower, and one answer.
//! - Outgoing messages are taken from the library only after it has processed all waiting incoming ones, because it
//!   merges its outgoing messages to the same node.
//! - Decided entries are read with `read_decided_suffix`, as the library intends.
//! - The feature `unicache` is off, because no command is used twice. The feature `logging` is off too.
//!
//! Each group of commands needs three messages for each follower: the commands, the answer of the follower, and the
//! decision. If no command waits when the leader decides, it sends the decision at once. This cannot be configured.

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

use self::storage::{Logged, Record};
use crate::{Application, Disk, Load, Net, Node};

/// One node of `omnipaxos`.
pub(crate) struct Omni {
    library: OmniPaxos<Carrier, Logged<Write>>,
    outgoing: Vec<Message<Carrier>>,
    /// The messages that wait for the sync.
    waiting: Vec<Message<Carrier>>,
    read: usize,
    disk: Disk,
    /// Whether there is a new record that an answer must wait for.
    must_sync: Rc<Cell<bool>>,
}

type Write = Box<dyn Fn(&Record<'_>)>;

/// An entry that implements the trait of the library.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Carrier(Bytes);

impl Entry for Carrier {
    type Snapshot = NoSnapshot;
}

impl Node for Omni {
    type Message = Message<Carrier>;

    fn new(id: usize, load: Load, disk: Disk) -> Self {
        let (nodes, _, in_flight) = load.cell;
        let nodes = (1..=nodes as u64).collect();
        let cluster = ClusterConfig { configuration_id: 1, nodes, flexible_quorum: None };
        let server = ServerConfig {
            pid: id as u64 + 1,
            batch_size: if load.together { 1 } else { in_flight },
            flush_batch_tick_timeout: 1,
            election_tick_timeout: u64::MAX,
            resend_message_tick_timeout: u64::MAX,
            ..ServerConfig::default()
        };
        let must_sync = Rc::new(Cell::new(false));
        let (log, is_due) = (disk.clone(), must_sync.clone());
        let write: Write = Box::new(move |record| {
            log.append(record);
            is_due.set(is_due.get() || !matches!(record, Record::Decided(_)));
        });
        let storage = Logged { memory: MemoryStorage::default(), write };
        let library = cluster.build_for_server(server, storage).expect("the configuration is valid");
        Self { library, outgoing: Vec::new(), waiting: Vec::new(), read: 0, disk, must_sync }
    }

    fn campaign(&mut self) {
        self.library.try_become_leader();
    }

    fn leads(&self) -> bool {
        self.library.get_current_leader() == Some((self.library.get_pid(), true))
    }

    fn offer(&mut self, entries: Vec<Bytes>) {
        for entry in entries {
            self.library.append(Carrier(entry)).expect("the membership never changes");
        }
    }

    fn receive(&mut self, _from: usize, message: Self::Message) {
        self.library.handle_incoming(message);
    }

    fn carry_out(&mut self, net: &mut impl Net<Self::Message>, application: &mut Application) {
        self.library.tick();
        self.library.take_outgoing_messages(&mut self.outgoing);
        for message in self.outgoing.drain(..) {
            if may_leave_at_once(&message) { send(message, net) } else { self.waiting.push(message) }
        }
        net.flush();
        if self.must_sync.replace(false) {
            self.disk.sync();
        }
        self.waiting.drain(..).for_each(|message| send(message, net));
        net.flush();
        if self.read < self.library.get_decided_idx() {
            let decided = self.library.read_decided_suffix(self.read).expect("decided entries can be read");
            self.read += decided.len();
            for entry in decided {
                let LogEntry::Decided(Carrier(entry)) = entry else {
                    panic!("found a log entry that is not a decided command")
                };
                application.apply(&entry);
            }
        }
    }

    fn close(&mut self) {
        // If no command waits, a leader sends its decisions at once, so there is nothing to send again.
    }
}

fn may_leave_at_once(message: &Message<Carrier>) -> bool {
    let Message::SequencePaxos(message) = message else { return false };
    matches!(message.msg, PaxosMsg::AcceptSync(_) | PaxosMsg::AcceptDecide(_) | PaxosMsg::Decide(_))
}

fn send(message: Message<Carrier>, net: &mut impl Net<Message<Carrier>>) {
    net.send([message.get_receiver() as usize - 1], message);
}
