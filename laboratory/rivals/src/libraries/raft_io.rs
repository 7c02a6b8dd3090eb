//! The adapter for `raft-io` 1.0, which uses the library's `MemoryLog`.
//!
//! The library is configured as follows:
//!
//! - The library doesn't batch. Each step accepts one command and sends it immediately, so every command needs its own
//!   messages. It is faster if the application batches all commands into one entry.
//! - `max_batch` is the number of commands in flight. It limits only the messages to followers that have missed
//!   entries, which never happens here.
//! - Every tick triggers a heartbeat, so a single tick after the last command announces the commit index to the
//!   followers. There are no other ticks after the election.
//! - Commands are `Vec<u8>`, the only type that the library accepts. It copies them for each follower, for the log and
//!   for the application.
//! - The commit index is sent with the next command, as in `raft` and `paxos-multi`.

use bytes::Bytes;
use raft_io::{Action, Event, Message, RaftConfig, RaftNode};

use crate::{Application, Disk, Network, Node, RunSettings};

/// One `raft-io` node.
pub(crate) struct RaftIoNode {
    library: RaftNode,
    /// The actions that the library has requested but that haven't been performed yet.
    pending_actions: Vec<Action>,
}

impl Node for RaftIoNode {
    type Message = Message;

    fn new(id: usize, settings: RunSettings, _disk: Disk) -> Self {
        let (node_count, _, in_flight) = settings.workload;
        let config =
            RaftConfig::new(id as u64, 0..node_count as u64).with_heartbeat_interval(1).with_max_batch(in_flight);
        Self { library: RaftNode::new(config), pending_actions: Vec::new() }
    }

    fn campaign(&mut self) {
        self.step(Event::Tick);
    }

    fn is_leader(&self) -> bool {
        self.library.is_leader()
    }

    fn propose(&mut self, entries: Vec<Bytes>) {
        for entry in entries {
            self.step(Event::Propose(entry.into()));
        }
    }

    fn receive(&mut self, _from: usize, message: Message) {
        self.step(Event::Message(message));
    }

    fn perform_effects(&mut self, network: &mut impl Network<Message>, application: &mut Application) {
        for action in self.pending_actions.drain(..) {
            match action {
                Action::Send { to, message } => network.send([to as usize], message),
                Action::Apply { command, .. } => application.apply(&command),
                other => panic!("unexpected action: {other:?}"),
            }
        }
    }

    fn announce_decided(&mut self) {
        self.step(Event::Tick);
    }
}

impl RaftIoNode {
    /// Passes `event` to the library and queues the resulting actions.
    fn step(&mut self, event: Event) {
        self.pending_actions.extend(self.library.step(event).expect("a log in memory does not fail"));
    }
}
