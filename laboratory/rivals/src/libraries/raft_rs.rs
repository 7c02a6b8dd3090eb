//! `raft` 0.7, the library of TiKV, with its `MemStorage`. With a disk, its entries and hard states are also written to
//! our log.
//!
//! Its configuration, with the reasons:
//!
//! - Commands that are offered together are the entries of one `MsgPropose`. So there is one append, and one message to
//!   each follower. `RawNode::propose` accepts one command at a time, and is slower.
//! - A message contains at most 512 KiB of entries, so that it fits into a frame. With the default of 0, each message
//!   has only one entry. `batch_append` is on.
//! - At least as many messages can be in flight to a follower as there are commands.
//! - `skip_bcast_commit` is on. So the commit index is sent with the next entries, and needs no message of its own.
//! - `pre_vote` and `check_quorum` are off. Neither of them affects the cost of a command.
//! - A `Ready` is taken after all waiting messages of a node were processed. It is processed as its documentation
//!   requires. The `messages` of a leader are sent at once. Then the entries and the hard state are written, and synced
//!   if `must_sync` is true. After that, the `persisted_messages` of a follower are sent.
//! - Bytes are the [`Bytes`] of the feature `protobuf-codec`, whose copies share their memory. With `prost-codec`, each
//!   copy of an entry would copy them. Messages and records use the protobuf of the library. In memory, messages are
//!   not encoded.
//! - The logger discards everything, and its `debug!` calls are not compiled.

use bytes::Bytes;
use raft::{
    Config, RawNode, StateRole,
    eraftpb::{ConfState, Entry, Message, MessageType},
    storage::MemStorage,
};

use crate::{Application, Disk, Load, Net, Node};

/// One node of `raft`.
pub(crate) struct RaftRs {
    library: RawNode<MemStorage>,
    storage: MemStorage,
    disk: Disk,
}

/// A message, which has its own format.
#[derive(Clone)]
pub(crate) struct Letter(pub(crate) Message);

impl Node for RaftRs {
    type Message = Letter;

    fn new(id: usize, load: Load, disk: Disk) -> Self {
        let (nodes, _, in_flight) = load.cell;
        let voters: Vec<u64> = (1..=nodes as u64).collect();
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

    /// A new leader begins with an empty entry. The benchmark waits until this entry is committed.
    fn leads(&self) -> bool {
        self.library.raft.state == StateRole::Leader && self.library.raft.raft_log.committed > 0
    }

    fn offer(&mut self, entries: Vec<Bytes>) {
        let entries: Vec<Entry> = entries.into_iter().map(|data| Entry { data, ..Entry::default() }).collect();
        let (msg_type, from) = (MessageType::MsgPropose, self.library.raft.id);
        let message = Message { msg_type, from, entries: entries.into(), ..Message::default() };
        self.library.step(message).expect("the leader should accept the proposal");
    }

    fn receive(&mut self, _from: usize, Letter(message): Letter) {
        self.library.step(message).expect("the library should accept a peer's message");
    }

    fn carry_out(&mut self, net: &mut impl Net<Letter>, application: &mut Application) {
        while self.library.has_ready() {
            let mut ready = self.library.ready();
            send(ready.take_messages(), net);
            let mut storage = self.storage.wl();
            for entry in ready.entries() {
                self.disk.append_with(|bytes| write(ENTRY, entry, bytes));
            }
            storage.append(ready.entries()).expect("the entries should have no gap");
            if let Some(state) = ready.hs() {
                self.disk.append_with(|bytes| write(HARD_STATE, state, bytes));
                storage.set_hardstate(state.clone());
            }
            drop(storage);
            if ready.must_sync() {
                self.disk.sync();
            }
            send(ready.take_persisted_messages(), net);
            apply(&ready.take_committed_entries(), application);
            let mut light = self.library.advance_append(ready);
            if let Some(commit) = light.commit_index() {
                self.storage.wl().mut_hard_state().set_commit(commit);
            }
            send(light.take_messages(), net);
            apply(&light.take_committed_entries(), application);
            self.library.advance_apply();
        }
    }

    fn close(&mut self) {
        self.library.ping();
    }
}

fn apply(entries: &[Entry], application: &mut Application) {
    entries.iter().for_each(|entry| application.apply(&entry.data));
}

fn send(messages: Vec<Message>, net: &mut impl Net<Letter>) {
    for message in messages {
        net.send([message.to as usize - 1], Letter(message));
    }
    net.flush();
}

/// Writes a record: its kind, and its bytes.
fn write(kind: u8, value: &impl protobuf::Message, bytes: &mut Vec<u8>) {
    bytes.push(kind);
    value.write_to_vec(bytes).expect("all fields are set");
}

const ENTRY: u8 = 1;
const HARD_STATE: u8 = 2;
