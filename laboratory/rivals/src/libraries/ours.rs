//! The adapter for this project's own logs, `paxos-multi` and `paxos-raft`.
//!
//! They are configured as follows:
//!
//! - They have the tuning of a real node, `Tuning::SHIPPED`.
//! - They are driven by [`turn`], which blocks on each sync. If no vote is waiting, there is no sync, and the records
//!   are synced together with later ones.
//! - Commands that are proposed together go out in one message ([`Process::step_all`]), as with the other libraries.
//! - The window equals the number of commands in flight, so no command has to wait.
//! - A node's messages to itself are handled in the next batch. The leader therefore sends its proposals before it
//!   writes its own vote, and the followers write in parallel with it. These messages aren't counted.
//! - Timers are ignored until after the last command, when a heartbeat announces the chosen slots to the followers.

use std::convert::Infallible;

use bytes::Bytes;
use paxos_messages::multi::{Entry, Output, Request, Timer};
use paxos_multi::Options;
use paxos_process::{Effects, EffectsOf, Environment, Event, NodeId, NodeSet, Outgoing, Process, TimerOp, turn};
use paxos_quorums::Quorums;
use serde::Serialize;

use crate::{Application, Disk, Network, Node, RunSettings};

/// A replica of one of our logs, with a common constructor.
pub(crate) trait Log:
    Process<Record: Serialize, Timer = Timer, Request = Request<Bytes>, Output = Output<Bytes>>
{
    /// Creates the replica for node `id`.
    fn create(id: NodeId, quorums: Quorums, options: Options) -> Self;
}

impl Log for paxos_multi::Replica<Bytes> {
    fn create(id: NodeId, quorums: Quorums, options: Options) -> Self {
        Self::new(id, quorums, options)
    }
}

impl Log for paxos_raft::Replica<Bytes> {
    fn create(id: NodeId, quorums: Quorums, options: Options) -> Self {
        Self::new(id, quorums, options)
    }
}

/// One node of the log `L`.
pub(crate) struct OurNode<L: Log> {
    id: NodeId,
    library: L,
    is_leader: bool,
    /// The effects that the replica has requested but that haven't been performed yet.
    out: EffectsOf<L>,
    /// The node's messages to itself, which it handles in the next batch.
    self_messages: Vec<L::Message>,
    disk: Disk,
}

impl<L: Log> Node for OurNode<L> {
    type Message = L::Message;

    fn new(id: usize, settings: RunSettings, disk: Disk) -> Self {
        let (node_count, _, in_flight) = settings.workload;
        let members = NodeSet::first(u8::try_from(node_count).expect("the number of nodes fits in a byte"));
        let quorums = Quorums::majority(members).expect("a cluster has nodes");
        let id = node_id(id);
        let options = Options { window: in_flight as u64, ..Options::default() };

        let mut library = L::create(id, quorums, options);
        let mut out = Effects::new();
        library.step(Event::Start, &mut out);
        Self { id, library, is_leader: false, out, self_messages: Vec::new(), disk }
    }

    fn campaign(&mut self) {
        self.library.step(Event::Request(Request::Campaign), &mut self.out);
    }

    fn is_leader(&self) -> bool {
        self.is_leader
    }

    fn propose(&mut self, entries: Vec<Bytes>) {
        let events = entries.into_iter().map(|entry| Event::Request(Request::Propose(entry)));
        self.library.step_all(events, &mut self.out);
    }

    fn receive(&mut self, from: usize, message: L::Message) {
        self.library.step(Event::Receive { from: node_id(from), message }, &mut self.out);
    }

    fn perform_effects(&mut self, network: &mut impl Network<L::Message>, application: &mut Application) {
        let Self { id, library, is_leader, out, self_messages, disk } = self;
        if !self_messages.is_empty() {
            for message in self_messages.drain(..) {
                library.step(Event::Receive { from: *id, message }, out);
            }
        }
        let Ok(()) = turn(
            library,
            [],
            out,
            &mut DriverContext { id: *id, is_leader, self_messages, disk, network, application },
        );
    }

    fn has_pending_work(&self) -> bool {
        !self.self_messages.is_empty()
    }

    fn announce_decided(&mut self) {
        self.library.step(Event::Timeout(Timer::Heartbeat), &mut self.out);
    }
}

/// The network, disk and application on which [`turn`] performs a replica's effects.
struct DriverContext<'a, M, N> {
    id: NodeId,
    is_leader: &'a mut bool,
    self_messages: &'a mut Vec<M>,
    disk: &'a Disk,
    network: &'a mut N,
    application: &'a mut Application,
}

impl<L: Log, N: Network<L::Message>> Environment<L> for DriverContext<'_, L::Message, N> {
    type Error = Infallible;

    #[inline(always)]
    fn send(&mut self, messages: &mut Vec<Outgoing<L::Message>>) {
        if messages.is_empty() {
            return;
        }

        for Outgoing { to, message } in messages.drain(..) {
            let others = to.without(self.id);
            if others.is_empty() {
                self.self_messages.push(message);
                continue;
            }
            if to.contains(self.id) {
                self.self_messages.push(message.clone());
            }
            // Node IDs start at 1, but the network's indexes start at 0.
            self.network.send(others.iter().map(|other| usize::from(other.0) - 1), message);
        }
        self.network.flush();
    }

    fn deliver(&mut self, outputs: &mut Vec<Output<Bytes>>) {
        for output in outputs.drain(..) {
            match output {
                Output::Chosen { value: Entry::Command(entry), .. } => self.application.apply(&entry),
                Output::Chosen { value: Entry::Noop, .. } => {}
                Output::Leads { .. } => *self.is_leader = true,
                Output::Follows { .. } => *self.is_leader = false,
                other => panic!("unexpected output: {other:?}"),
            }
        }
    }

    fn append(&mut self, records: &mut Vec<L::Record>) -> Result<(), Infallible> {
        for record in records.iter() {
            self.disk.append(record);
        }
        records.clear();
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        self.disk.sync();
        Ok(())
    }

    fn set_timers(&mut self, timers: &mut Vec<TimerOp<Timer>>) {
        timers.clear();
    }
}

/// Returns the ID of the node at this index. IDs start at 1.
const fn node_id(index: usize) -> NodeId {
    NodeId(index as u8 + 1)
}
