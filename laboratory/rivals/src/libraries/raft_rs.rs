//! The adapter for `raft` 0.7, TiKV's Raft library, which uses the library's `MemStorage`. In the durable benchmark,
//! its entries and hard states are also written to our log.
//!
//! The library is configured as follows:
//!
//! - Commands that are proposed together become the entries of one `MsgPropose`, so they take one append and one
//!   message to each follower. `RawNode::propose` accepts only one command at a time and is slower.
//! - A message holds at most 512 KiB of entries, so that it fits in a frame. With the default of 0, each message would
//!   hold only one entry. `batch_append` is on.
//! - The limit on messages in flight to a follower is at least the number of commands in flight.
//! - `skip_bcast_commit` is on, so the commit index travels with the next entries instead of in its own message.
//! - `pre_vote` and `check_quorum` are off. Neither affects the cost of a command.
//! - A node takes a `Ready` only after it has handled all waiting messages, and processes it as the library's
//!   documentation requires. A leader's `messages` are sent immediately. The entries and the hard state are then
//!   written, and synced if `must_sync` is true. Finally, a follower's `persisted_messages` are sent.
//! - With the `protobuf-codec` feature, an entry's data is [`Bytes`], whose clones share their memory. With
//!   `prost-codec`, every clone of an entry would copy the data. Messages and records use the library's protobuf
//!   format, but the in-memory benchmark doesn't encode messages.
//! - The logger discards everything, and the library's `debug!` calls are compiled out.

use bytes::Bytes;
use raft::{
    Config, RawNode, StateRole,
    eraftpb::{ConfState, Entry, Message, MessageType},
    storage::MemStorage,
};

use crate::{Application, Disk, Network, Node, RunSettings};

/// One `raft` node.
pub(crate) struct RaftRsNode {
    library: RawNode<MemStorage>,
    /// A second handle to the library's storage, through which the adapter appends entries.
    storage: MemStorage,
    disk: Disk,
}

/// A `raft` message, wrapped so that it is encoded with protobuf instead of serde.
#[derive(Clone)]
pub(crate) struct ProtobufMessage(pub(crate) Message);

impl Node for RaftRsNode {
    type Message = ProtobufMessage;

    fn new(id: usize, settings: RunSettings, disk: Disk) -> Self {
        let (node_count, _, in_flight) = settings.workload;
        // The library's node IDs start at 1.
        let voters: Vec<u64> = (1..=node_count as u64).collect();
        let storage = MemStorage::new_with_conf_state(ConfState::from((voters, Vec::new())));

        let config = Config {
            id: id as u64 + 1,
            max_size_per_msg: 1 << 19,
            max_inflight_msgs: in_flight.max(256),
            skip_bcast_commit: true,
            batch_append: true,
            ..Config::default()
        };

        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let library = RawNode::new(&config, storage.clone(), &logger).expect("the configuration is valid");
        Self { library, storage, disk }
    }

    fn campaign(&mut self) {
        self.library.campaign().expect("a voter can campaign");
    }

    /// A new leader first appends an empty entry, and counts as the leader only once that entry is committed.
    fn is_leader(&self) -> bool {
        self.library.raft.state == StateRole::Leader && self.library.raft.raft_log.committed > 0
    }

    fn propose(&mut self, entries: Vec<Bytes>) {
        let entries: Vec<Entry> = entries.into_iter().map(|data| Entry { data, ..Entry::default() }).collect();
        let msg_type = MessageType::MsgPropose;
        let from = self.library.raft.id;
        let message = Message { msg_type, from, entries: entries.into(), ..Message::default() };
        self.library.step(message).expect("the leader should accept the proposal");
    }

    fn receive(&mut self, _from: usize, ProtobufMessage(message): ProtobufMessage) {
        self.library.step(message).expect("the library should accept a peer's message");
    }

    fn perform_effects(&mut self, network: &mut impl Network<ProtobufMessage>, application: &mut Application) {
        while self.library.has_ready() {
            let mut ready = self.library.ready();
            send(ready.take_messages(), network);

            // Persist the new entries and the hard state.
            let mut storage = self.storage.wl();
            for entry in ready.entries() {
                self.disk.append_with(|bytes| encode_record(ENTRY_TAG, entry, bytes));
            }
            storage.append(ready.entries()).expect("the entries should have no gap");
            if let Some(hard_state) = ready.hs() {
                self.disk.append_with(|bytes| encode_record(HARD_STATE_TAG, hard_state, bytes));
                storage.set_hardstate(hard_state.clone());
            }
            drop(storage);
            if ready.must_sync() {
                self.disk.sync();
            }

            send(ready.take_persisted_messages(), network);
            apply(&ready.take_committed_entries(), application);

            let mut light_ready = self.library.advance_append(ready);
            if let Some(commit_index) = light_ready.commit_index() {
                self.storage.wl().mut_hard_state().set_commit(commit_index);
            }
            send(light_ready.take_messages(), network);
            apply(&light_ready.take_committed_entries(), application);
            self.library.advance_apply();
        }
    }

    fn announce_decided(&mut self) {
        self.library.ping();
    }
}

fn apply(entries: &[Entry], application: &mut Application) {
    for entry in entries {
        application.apply(&entry.data);
    }
}

fn send(messages: Vec<Message>, network: &mut impl Network<ProtobufMessage>) {
    for message in messages {
        network.send([message.to as usize - 1], ProtobufMessage(message));
    }
    network.flush();
}

/// Encodes a log record as a one-byte tag followed by the value's protobuf encoding.
fn encode_record(tag: u8, value: &impl protobuf::Message, bytes: &mut Vec<u8>) {
    bytes.push(tag);
    value.write_to_vec(bytes).expect("all fields are set");
}

// The tags for the two kinds of log record.
const ENTRY_TAG: u8 = 1;
const HARD_STATE_TAG: u8 = 2;
