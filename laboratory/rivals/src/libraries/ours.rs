//! The logs of this workspace: `paxos-multi` and `paxos-raft`.
//!
//! Their configuration, with the reasons:
//!
//! - `turn` drives them, so they wait for each sync. If no vote waits, there is no sync, and the records are synced
//!   together with later ones.
//! - Commands that are offered together are proposed with one message ([`Process::step_all`]), as with the other
//!   libraries.
//! - The window is the number of commands in flight, so no command has to wait.
//! - Messages of a node to itself are processed with the next batch. So the leader sends its proposals before it writes
//!   its own vote, and the followers write at the same time as the leader. These messages are not counted.
//! - Timers are ignored until the last command. After that, a heartbeat reports the chosen slots to the followers.

use std::convert::Infallible;

use bytes::Bytes;
use paxos_messages::multi::{Entry, Output, Request, Timer};
use paxos_multi::Options;
use paxos_process::{Effects, EffectsOf, Environment, Event, NodeId, NodeSet, Outgoing, Process, TimerOp, turn};
use paxos_quorums::Quorums;
use serde::Serialize;

use crate::{Application, Disk, Load, Net, Node};

/// A log of this workspace.
pub(crate) trait Log:
    Process<Record: Serialize, Timer = Timer, Request = Request<Bytes>, Output = Output<Bytes>>
{
    /// Creates a node.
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

/// One node of a log.
pub(crate) struct Ours<L: Log> {
    id: NodeId,
    library: L,
    leads: bool,
    out: EffectsOf<L>,
    /// The messages of the node to itself.
    own: Vec<L::Message>,
    disk: Disk,
}

impl<L: Log> Node for Ours<L> {
    type Message = L::Message;

    fn new(id: usize, load: Load, disk: Disk) -> Self {
        let (nodes, _, in_flight) = load.cell;
        let members = NodeSet::first(u8::try_from(nodes).expect("the number of nodes fits in a byte"));
        let quorums = Quorums::majority(members).expect("a cluster has nodes");
        let (id, options) = (name(id), Options { window: in_flight as u64, ..Options::default() });
        let (mut library, mut out) = (L::create(id, quorums, options), Effects::new());
        library.step(Event::Start, &mut out);
        Self { id, library, leads: false, out, own: Vec::new(), disk }
    }

    fn campaign(&mut self) {
        self.library.step(Event::Request(Request::Campaign), &mut self.out);
    }

    fn leads(&self) -> bool {
        self.leads
    }

    fn offer(&mut self, entries: Vec<Bytes>) {
        let events = entries.into_iter().map(|entry| Event::Request(Request::Propose(entry)));
        self.library.step_all(events, &mut self.out);
    }

    fn receive(&mut self, from: usize, message: L::Message) {
        self.library.step(Event::Receive { from: name(from), message }, &mut self.out);
    }

    fn carry_out(&mut self, net: &mut impl Net<L::Message>, application: &mut Application) {
        let Self { id, library, leads, out, own, disk } = self;
        if !own.is_empty() {
            own.drain(..).for_each(|message| library.step(Event::Receive { from: *id, message }, out));
        }
        let Ok(()) = turn(library, [], out, &mut Around { id: *id, leads, own, disk, net, application });
    }

    fn has_more(&self) -> bool {
        !self.own.is_empty()
    }

    fn close(&mut self) {
        self.library.step(Event::Timeout(Timer::Heartbeat), &mut self.out);
    }
}

/// Everything around a node.
struct Around<'a, M, N> {
    id: NodeId,
    leads: &'a mut bool,
    own: &'a mut Vec<M>,
    disk: &'a Disk,
    net: &'a mut N,
    application: &'a mut Application,
}

impl<L: Log, N: Net<L::Message>> Environment<L> for Around<'_, L::Message, N> {
    type Error = Infallible;

    #[inline(always)]
    fn send(&mut self, messages: &mut Vec<Outgoing<L::Message>>) {
        if messages.is_empty() {
            return;
        }
        for Outgoing { to, message } in messages.drain(..) {
            let others = to.without(self.id);
            if others.is_empty() {
                self.own.push(message);
                continue;
            }
            if to.contains(self.id) {
                self.own.push(message.clone());
            }
            self.net.send(others.iter().map(|other| usize::from(other.0) - 1), message);
        }
        self.net.flush();
    }

    fn deliver(&mut self, outputs: &mut Vec<Output<Bytes>>) {
        for output in outputs.drain(..) {
            match output {
                Output::Chosen { value: Entry::Command(entry), .. } => self.application.apply(&entry),
                Output::Chosen { value: Entry::Noop, .. } => {}
                Output::Leads { .. } => *self.leads = true,
                Output::Follows { .. } => *self.leads = false,
                other => panic!("unexpected output: {other:?}"),
            }
        }
    }

    fn append(&mut self, records: &mut Vec<L::Record>) -> Result<(), Infallible> {
        records.iter().for_each(|record| self.disk.append(record));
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

/// The ID of the node at this position. IDs begin at 1.
const fn name(position: usize) -> NodeId {
    NodeId(position as u8 + 1)
}
