//! `raft-io` 1.0, with its `MemoryLog`.
//!
//! Its configuration, with the reasons:
//!
//! - The library makes no batches. Each step accepts one command and sends it at once, so each command needs its own
//!   messages. It is faster if the application joins all commands to one entry.
//! - `max_batch` is the number of commands in flight. It only limits messages to followers that have missed entries,
//!   and no follower misses any here.
//! - A heartbeat is due with every tick. So after the last command, one tick is enough to report the commit index to
//!   the followers. There are no other ticks after the election.
//! - Commands are `Vec<u8>`, because the library accepts no other type. It copies them for each follower, for the log
//!   and for the application.
//! - The commit index is sent with the next command, as in `raft` and `paxos-multi`.

use bytes::Bytes;
use raft_io::{Action, Event, Message, RaftConfig, RaftNode};

use crate::{Application, Disk, Load, Net, Node};

/// One node of `raft-io`.
pub(crate) struct RaftIo {
    library: RaftNode,
    actions: Vec<Action>,
}

impl Node for RaftIo {
    type Message = Message;

    fn new(id: usize, load: Load, _disk: Disk) -> Self {
        let (nodes, _, in_flight) = load.cell;
        let config = RaftConfig::new(id as u64, 0..nodes as u64).with_heartbeat_interval(1).with_max_batch(in_flight);
        Self { library: RaftNode::new(config), actions: Vec::new() }
    }

    fn campaign(&mut self) {
        self.step(Event::Tick);
    }

    fn leads(&self) -> bool {
        self.library.is_leader()
    }

    fn offer(&mut self, entries: Vec<Bytes>) {
        entries.into_iter().for_each(|entry| self.step(Event::Propose(entry.into())));
    }

    fn receive(&mut self, _from: usize, message: Message) {
        self.step(Event::Message(message));
    }

    fn carry_out(&mut self, net: &mut impl Net<Message>, application: &mut Application) {
        for action in self.actions.drain(..) {
            match action {
                Action::Send { to, message } => net.send([to as usize], message),
                Action::Apply { command, .. } => application.apply(&command),
                other => panic!("unexpected action: {other:?}"),
            }
        }
    }

    fn close(&mut self) {
        self.step(Event::Tick);
    }
}

impl RaftIo {
    fn step(&mut self, event: Event) {
        self.actions.extend(self.library.step(event).expect("a log in memory does not fail"));
    }
}
