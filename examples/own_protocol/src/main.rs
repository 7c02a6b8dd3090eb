//! Benchmarks your own replicated log against Multi-Paxos and Raft. Start with `cargo run --release -- --help`.
//!
//! This example uses the simplest correct protocol. Node n1 is always the *primary*. It writes each command to its own
//! disk before sending it to the others, so their logs are always prefixes of its own. A command is chosen once a
//! majority has stored it. There are no elections, so the log is unavailable while n1 is down.

use std::process::ExitCode;

use paxos_bench::{
    Contender, OwnLog, Timing, compare_with,
    kv::Batch,
    messages::{
        Ballot, Slot,
        multi::{Entry, Output, Request, Timer},
    },
    process::{EffectsOf, Event, EventOf, NodeId, NodeSet, Process},
    quorums::Quorums,
};
use serde::{Deserialize, Serialize};

// ANCHOR: main
pub(crate) static PRIMARY_BACKUP: Contender = Contender::own::<PrimaryBackup>("primary", "Fixed primary");

fn main() -> ExitCode {
    compare_with(&[&PRIMARY_BACKUP], "cargo run --release --")
}

impl OwnLog for PrimaryBackup {
    fn new(id: NodeId, quorums: Quorums, _: Timing) -> Self {
        Self { id, quorums, log: Vec::new(), delivered: 0, stored: [0; 16] }
    }
}
// ANCHOR_END: main

const PRIMARY: NodeId = NodeId(1);

/// One node of the log, either the primary or a backup.
struct PrimaryBackup {
    id: NodeId,
    quorums: Quorums,
    log: Vec<Batch>,
    /// The number of commands that the application has received.
    delivered: usize,
    /// On the primary: how many commands each node has on disk, indexed by node number.
    stored: [usize; 16],
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Message {
    /// Replicates `commands`, which start at slot `from`, and announces that the slots below `chosen` are chosen.
    Append { from: usize, commands: Vec<Batch>, chosen: usize },
    /// Reports how many commands the sender has on its disk.
    Stored(usize),
}

// ANCHOR: process
impl Process for PrimaryBackup {
    type Message = Message;
    type Record = Batch;
    type Timer = Timer;
    type Request = Request<Batch>;
    type Output = Output<Batch>;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        match event {
            Event::Start if self.id == PRIMARY => {
                out.emit(Output::Leads { ballot: Ballot { round: 1, node: PRIMARY } });
                out.set_timer(Timer::Heartbeat);
            }
            Event::Start => out.emit(Output::Follows { leader: Some(PRIMARY) }),
            Event::Request(Request::Propose(command)) => {
                out.persist(command.clone());
                self.log.push(command);
                self.send(self.quorums.members(), self.log.len() - 1, out);
            }
            Event::Request(_) => {} // there are no elections, confirmed reads or snapshots
            Event::Receive { message: Message::Append { from, commands, chosen }, .. } => {
                if let Some(already_stored) = self.log.len().checked_sub(from) {
                    out.records.extend(commands.iter().skip(already_stored).cloned());
                    self.log.extend(commands.into_iter().skip(already_stored));
                }

                out.send_after_sync(NodeSet::only(PRIMARY), Message::Stored(self.log.len()));
                self.deliver(chosen.min(self.log.len()), out);
            }
            Event::Receive { from, message: Message::Stored(count) } => {
                self.stored[usize::from(from.0)] = count;
                let nodes = self.quorums.members().iter().filter(|node| count <= self.stored[usize::from(node.0)]);
                if self.quorums.is_phase2(nodes.collect()) {
                    self.deliver(count, out);
                }
            }
            // Messages can be lost, so the primary periodically retransmits the commands that each node is missing.
            Event::Timeout(_) => {
                out.set_timer(Timer::Heartbeat);
                for node in self.quorums.members() {
                    self.send(NodeSet::only(node), self.stored[usize::from(node.0)], out);
                }
            }
        }
    }

    fn replay(&mut self, command: Batch) {
        self.log.push(command);
    }

    fn checkpoint(&self) -> Vec<Batch> {
        self.log.clone()
    }
}
// ANCHOR_END: process

impl PrimaryBackup {
    /// Sends up to 256 commands starting at slot `from`, once they are on the primary's disk.
    fn send(&self, to: NodeSet, from: usize, out: &mut EffectsOf<Self>) {
        let commands = self.log[from..].iter().take(256).cloned().collect();
        out.send_after_sync(to, Message::Append { from, commands, chosen: self.delivered });
    }

    /// Delivers the commands below slot `chosen` that the application hasn't received yet.
    fn deliver(&mut self, chosen: usize, out: &mut EffectsOf<Self>) {
        for (slot, command) in self.log[..chosen].iter().enumerate().skip(self.delivered) {
            out.emit(Output::Chosen { slot: Slot(slot as u64), value: Entry::Command(command.clone()) });
        }
        self.delivered = self.delivered.max(chosen);
    }
}
