//! `omnipaxos` as a protocol of `paxos bench`, through the interface for a reader's own protocol. Here its timers run,
//! and its nodes crash.
//!
//! - The library expects that a write is stable when it returns. So each message waits for the sync. The decided index
//!   is not written, because a node learns it again.
//! - A round of its leader election takes as long as the shortest election timeout of the other protocols.

use std::{
    mem::take,
    sync::mpsc::{Receiver, channel},
};

use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig, storage::Storage as _, util::LogEntry};
use omnipaxos_storage::memory_storage::MemoryStorage;
use paxos_bench::{Contender, OwnLog, Timing, kv::Batch};
use paxos_codec::{decode_long, encode_long};
use paxos_messages::{
    Ballot, Slot,
    multi::{Entry, Output, Request, Timer},
};
use paxos_process::{EffectsOf, Event, EventOf, NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

use super::{Carrier, Logged, Record};

/// The library `omnipaxos`, as a protocol of the comparison.
pub static OMNI: Contender = Contender::own::<OmniLog>("omnipaxos", "OmniPaxos");

struct OmniLog {
    id: NodeId,
    members: NodeSet,
    /// The number of heartbeat intervals in a round of the election.
    round: u64,
    /// The content of the disk, until the library starts with it.
    replayed: MemoryStorage<Carrier>,
    running: Option<Running>,
}

struct Running {
    library: OmniPaxos<Carrier, Logged<Write>>,
    written: Receiver<Vec<u8>>,
    /// The number of entries that the application has received.
    delivered: usize,
    /// The ballot of the leader that the application knows.
    reported: Option<Ballot>,
}

type Write = Box<dyn Fn(&Record<'_>) + Send>;

impl OwnLog for OmniLog {
    fn new(id: NodeId, quorums: Quorums, timing: Timing) -> Self {
        let round = (timing.election.0 / timing.heartbeat).max(1);
        Self { id, members: quorums.members(), round, replayed: MemoryStorage::default(), running: None }
    }
}

impl OmniLog {
    fn start(&mut self) -> Running {
        let nodes = self.members.iter().map(|node| node.0.into()).collect();
        let (pid, election_tick_timeout, resend_message_tick_timeout) = (self.id.0.into(), self.round, self.round);
        let server =
            ServerConfig { pid, election_tick_timeout, resend_message_tick_timeout, ..ServerConfig::default() };
        let (sender, written) = channel();
        let write: Write = Box::new(move |record| {
            if !matches!(record, Record::Decided(_)) {
                sender.send(encode_long(record).expect(CODED)).expect("the receiver lives as long as the library");
            }
        });
        let cluster = ClusterConfig { configuration_id: 1, nodes, flexible_quorum: None };
        let library = cluster.build_for_server(server, Logged { memory: take(&mut self.replayed), write });
        Running { library: library.expect("omnipaxos needs at least two nodes"), written, delivered: 0, reported: None }
    }
}

impl Process for OmniLog {
    type Message = Vec<u8>;
    type Record = Vec<u8>;
    type Timer = Timer;
    type Request = Request<Batch>;
    type Output = Output<Batch>;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        if event == Event::Start {
            self.running = Some(self.start());
        }
        let Running { library, written, delivered, reported } = self.running.as_mut().expect("a node has started");
        match event {
            Event::Start => out.set_timer(Timer::Heartbeat),
            Event::Timeout(_) => {
                out.set_timer(Timer::Heartbeat);
                library.tick();
            }
            Event::Receive { message, .. } => library.handle_incoming(decode_long(&message).expect(CODED)),
            Event::Request(Request::Propose(batch)) => {
                library
                    .append(Carrier(encode_long(&batch).expect(CODED).into()))
                    .expect("the membership never changes");
            }
            Event::Request(Request::Campaign) => library.try_become_leader(),
            Event::Request(_) => {}
        }

        out.records.extend(written.try_iter());
        let mut outgoing = Vec::new();
        library.take_outgoing_messages(&mut outgoing);
        for message in outgoing {
            out.send_after_sync(
                NodeSet::only(NodeId(message.get_receiver() as u8)),
                encode_long(&message).expect(CODED),
            );
        }
        let decided = (*delivered < library.get_decided_idx()).then(|| library.read_decided_suffix(*delivered));
        for entry in decided.flatten().unwrap_or_default() {
            let LogEntry::Decided(Carrier(bytes)) = entry else {
                panic!("found a log entry that is not a decided command")
            };
            let value = Entry::Command(decode_long(&bytes).expect(CODED));
            out.emit(Output::Chosen { slot: Slot(*delivered as u64), value });
            *delivered += 1;
        }
        let leader = library.get_current_leader().filter(|(_, has_synced)| *has_synced);
        let ballot = leader.map(|(node, _)| Ballot { round: library.get_promise().n.into(), node: NodeId(node as u8) });
        if std::mem::replace(reported, ballot) != ballot {
            out.emit(Output::Follows { leader: ballot.map(|ballot| ballot.node).filter(|node| *node != self.id) });
            out.outputs.extend(ballot.filter(|ballot| ballot.node == self.id).map(|ballot| Output::Leads { ballot }));
        }
    }

    fn replay(&mut self, record: Vec<u8>) {
        let replayed = match decode_long(&record).expect(CODED) {
            Record::Entry(entry) => self.replayed.append_entry(entry.into_owned()),
            Record::Entries(entries) => self.replayed.append_entries(entries.into_owned()),
            Record::EntriesFrom(from, entries) => self.replayed.append_on_prefix(from, entries.into_owned()),
            Record::Promise(ballot) => self.replayed.set_promise(ballot),
            Record::AcceptedRound(ballot) => self.replayed.set_accepted_round(ballot),
            Record::Decided(index) => self.replayed.set_decided_idx(index),
        };
        replayed.expect("a storage in memory does not fail");
    }

    fn checkpoint(&self) -> Vec<Vec<u8>> {
        unreachable!("the comparison keeps all the records of an external protocol")
    }
}

const CODED: &str = "the messages, records and entries of the library are plain data";
