//! Adapts `omnipaxos` to the simulator behind `paxos bench`, through the [`OwnLog`] interface for user-defined
//! protocols. Unlike in this crate's other benchmarks, the library's timers run and its nodes can crash.
//!
//! - The library assumes that a write is durable when it returns, so every message waits for the sync. The decided
//!   index isn't written, because a node can learn it again.
//! - A round of the library's leader election lasts as long as the other protocols' shortest election timeout.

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

use super::{LoggingStorage, OmniEntry, Record};

/// The `omnipaxos` library as a protocol that `paxos bench` can compare with the others.
pub static OMNI: Contender = Contender::own::<OmniLog>("omnipaxos", "OmniPaxos");

/// One `omnipaxos` node, wrapped as a simulated process.
struct OmniLog {
    id: NodeId,
    members: NodeSet,
    /// The number of heartbeat intervals in one election round.
    ticks_per_round: u64,
    /// The state recovered from the disk, which is handed to the library when the node starts.
    recovered: MemoryStorage<OmniEntry>,
    /// `None` until the node has started.
    running: Option<RunningNode>,
}

/// The state of a node that has started.
struct RunningNode {
    library: OmniPaxos<OmniEntry, LoggingStorage<WriteRecord>>,
    /// The encoded records that the library has written, which each step drains.
    records: Receiver<Vec<u8>>,
    /// The number of entries delivered to the application.
    delivered: usize,
    /// The ballot of the leader that was last reported to the application.
    reported_ballot: Option<Ballot>,
}

/// The callback that the storage invokes for each record.
type WriteRecord = Box<dyn Fn(&Record<'_>) + Send>;

impl OwnLog for OmniLog {
    fn new(id: NodeId, quorums: Quorums, timing: Timing) -> Self {
        let (min_election_timeout, _) = timing.election;
        let ticks_per_round = (min_election_timeout / timing.heartbeat).max(1);
        Self { id, members: quorums.members(), ticks_per_round, recovered: MemoryStorage::default(), running: None }
    }
}

impl OmniLog {
    /// Starts the library from the recovered state.
    fn start(&mut self) -> RunningNode {
        let nodes = self.members.iter().map(|node| node.0.into()).collect();
        let server = ServerConfig {
            pid: self.id.0.into(),
            election_tick_timeout: self.ticks_per_round,
            resend_message_tick_timeout: self.ticks_per_round,
            ..ServerConfig::default()
        };

        let (sender, records) = channel();
        let write: WriteRecord = Box::new(move |record| {
            if !matches!(record, Record::Decided(_)) {
                sender
                    .send(encode_long(record).expect(ENCODING_MESSAGE))
                    .expect("the receiver lives as long as the library");
            }
        });

        let cluster = ClusterConfig { configuration_id: 1, nodes, flexible_quorum: None };
        let library = cluster.build_for_server(server, LoggingStorage { memory: take(&mut self.recovered), write });
        RunningNode {
            library: library.expect("omnipaxos needs at least two nodes"),
            records,
            delivered: 0,
            reported_ballot: None,
        }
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

        let RunningNode { library, records, delivered, reported_ballot } =
            self.running.as_mut().expect("a node has started");
        match event {
            Event::Start => out.set_timer(Timer::Heartbeat),
            Event::Timeout(_) => {
                out.set_timer(Timer::Heartbeat);
                library.tick();
            }
            Event::Receive { message, .. } => library.handle_incoming(decode_long(&message).expect(ENCODING_MESSAGE)),
            Event::Request(Request::Propose(batch)) => {
                library
                    .append(OmniEntry(encode_long(&batch).expect(ENCODING_MESSAGE).into()))
                    .expect("the membership never changes");
            }
            Event::Request(Request::Campaign) => library.try_become_leader(),
            Event::Request(_) => {}
        }

        // Pass on the library's records and messages.
        out.records.extend(records.try_iter());
        let mut outgoing = Vec::new();
        library.take_outgoing_messages(&mut outgoing);
        for message in outgoing {
            out.send_after_sync(
                NodeSet::only(NodeId(message.get_receiver() as u8)),
                encode_long(&message).expect(ENCODING_MESSAGE),
            );
        }

        // Deliver the newly decided entries.
        let has_new_entries = *delivered < library.get_decided_idx();
        let decided = if has_new_entries { library.read_decided_suffix(*delivered) } else { None };
        for entry in decided.unwrap_or_default() {
            let LogEntry::Decided(OmniEntry(bytes)) = entry else {
                panic!("found a log entry that is not a decided command")
            };
            let value = Entry::Command(decode_long(&bytes).expect(ENCODING_MESSAGE));
            out.emit(Output::Chosen { slot: Slot(*delivered as u64), value });
            *delivered += 1;
        }

        // Report a change of leader.
        let leader = library.get_current_leader().filter(|(_, is_in_accept_phase)| *is_in_accept_phase);
        let ballot = leader.map(|(node, _)| Ballot { round: library.get_promise().n.into(), node: NodeId(node as u8) });
        if std::mem::replace(reported_ballot, ballot) != ballot {
            out.emit(Output::Follows { leader: ballot.map(|ballot| ballot.node).filter(|node| *node != self.id) });
            out.outputs.extend(ballot.filter(|ballot| ballot.node == self.id).map(|ballot| Output::Leads { ballot }));
        }
    }

    fn replay(&mut self, record: Vec<u8>) {
        let result = match decode_long(&record).expect(ENCODING_MESSAGE) {
            Record::Entry(entry) => self.recovered.append_entry(entry.into_owned()),
            Record::Entries(entries) => self.recovered.append_entries(entries.into_owned()),
            Record::EntriesFrom(from, entries) => self.recovered.append_on_prefix(from, entries.into_owned()),
            Record::Promise(ballot) => self.recovered.set_promise(ballot),
            Record::AcceptedRound(ballot) => self.recovered.set_accepted_round(ballot),
            Record::Decided(index) => self.recovered.set_decided_idx(index),
        };
        result.expect("a storage in memory does not fail");
    }

    fn checkpoint(&self) -> Vec<Vec<u8>> {
        unreachable!("the comparison keeps all the records of an external protocol")
    }
}

/// The reason why encoding and decoding can't fail.
const ENCODING_MESSAGE: &str = "the messages, records and entries of the library are plain data";
