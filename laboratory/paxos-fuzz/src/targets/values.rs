//! Fuzzes the decoding of messages between nodes and of log records, for Basic Paxos, Multi-Paxos and Raft.
//!
//! Properties:
//!
//! - If the input decodes as a message or a record, re-encoding it gives the same bytes.
//! - Formatting the decoded value as text doesn't panic.
//! - Every message belongs to a named protocol phase.

use std::sync::Arc;

use paxos_kv::Batch;
use paxos_messages::{
    Ballot, Bytes, Phase, Slot, Vote,
    multi::{Entry, Message, Proposals, Record, SnapshotPart, Until},
    single,
};
use paxos_process::NodeId;
use paxos_raft::{Message as raft, Position, Term};

use super::{Seed, encode_seeds, round_trip_and_format};

pub(super) fn fuzz_messages(bytes: &[u8]) {
    let phases = [
        round_trip_and_format::<single::Message<String>>(bytes).map(|message| message.phase()),
        round_trip_and_format::<Message<Batch>>(bytes).map(|message| message.phase()),
        round_trip_and_format::<paxos_raft::Message<Batch>>(bytes).map(|message| message.phase()),
    ];
    assert!(phases.iter().flatten().all(|phase| !phase.name().is_empty()));
}

pub(super) fn fuzz_records(bytes: &[u8]) {
    round_trip_and_format::<single::Record<String>>(bytes);
    round_trip_and_format::<Record<Batch>>(bytes);
    round_trip_and_format::<paxos_raft::Record<Batch>>(bytes);
}

const BALLOT: Ballot = Ballot { round: 3, node: NodeId(2) };

fn sample_entry() -> Entry<Batch> {
    Entry::Command(Batch::from(Bytes::from(&b"\0\x07\0\0\0\0\0\0\0"[..])))
}

fn sample_proposals() -> Proposals<Batch> {
    Proposals::new(Slot(2), BALLOT, [sample_entry(), Entry::Noop]).expect("two proposals")
}

fn sample_snapshot_part() -> SnapshotPart {
    SnapshotPart { upto: Slot(9), total: 3, offset: 0, part: Bytes::from(&b"abc"[..]) }
}

/// Returns one seed for each of the main message types. Their field values are arbitrary.
pub(super) fn message_seeds() -> Vec<Seed> {
    let ballot = BALLOT;
    let entry = sample_entry();
    let slot = Slot(2);
    let chosen = Slot(1);
    let accepted = Some(Vote { ballot, value: entry.clone() });
    let multi_messages = [
        ("prepare", Message::Prepare { ballot, from: slot }),
        ("promise", Message::Promise { ballot, from: slot, until: Until::Next(Slot(5)), chosen, accepted }),
        ("accept", Message::Accept { ballot, slot, value: entry.clone(), chosen }),
        ("accepted", Message::Accepted { ballot, slot }),
        ("accept-all", Message::AcceptAll { proposals: sample_proposals(), chosen }),
        ("accepted-all", Message::AcceptedAll { ballot, from: slot, until: Slot(4) }),
        ("heartbeat", Message::Heartbeat { ballot, round: 4, chosen, everywhere: Slot(0) }),
        ("fetch", Message::Fetch { from: slot, partial: Some((Slot(9), 2)) }),
        ("learn", Message::Learn { slot, value: entry }),
        ("snapshot", Message::Snapshot(sample_snapshot_part())),
        ("remind", Message::Remind { incarnation: 1, highest: Some(ballot) }),
    ];

    let value = String::from("blue");
    let basic_messages = [
        ("single-promise", single::Message::Promise { ballot, accepted: Some(Vote { ballot, value: value.clone() }) }),
        ("single-accept", single::Message::Accept { ballot, value: value.clone() }),
        ("single-refused", single::Message::Refused { ballot, promised: ballot, phase: Phase::Decide }),
        ("single-learn", single::Message::Learn { value }),
    ];

    let term = Term(3);
    let previous = Position { term: Term(2), end: slot };
    let everywhere = chosen;
    let round = 4;
    let entries = Arc::new(vec![(previous.term, sample_entry()), (term, Entry::Noop)]);
    let single_entry = Some((term, sample_entry()));
    let raft_messages = [
        ("raft-request-vote", raft::RequestVote { term, last: previous }),
        ("raft-append", raft::AppendEntries { term, before: previous, entry: single_entry, chosen, everywhere, round }),
        ("raft-append-all", raft::AppendAll { term, before: previous, entries, chosen, everywhere, round }),
        ("raft-behind", raft::Behind { term, refused: slot, hint: previous, round }),
    ];

    [encode_seeds(&multi_messages), encode_seeds(&basic_messages), encode_seeds(&raft_messages)].concat()
}

/// Returns one seed for each of the main record types. Their field values are arbitrary.
pub(super) fn record_seeds() -> Vec<Seed> {
    let ballot = BALLOT;
    let slot = Slot(2);
    let multi_records = [
        ("round", Record::Round(ballot)),
        ("promised", Record::Promised(ballot)),
        ("accepted", Record::Accepted(slot, Vote { ballot, value: sample_entry() })),
        ("chosen", Record::Chosen(ballot, slot)),
        ("learned", Record::Learned(slot, sample_entry())),
        ("snapshot", Record::Snapshot(sample_snapshot_part())),
        ("forgotten", Record::Forgotten(1)),
        ("recalled", Record::Recalled(Some(ballot), Slot(1))),
        ("accepted-all", Record::AcceptedAll(sample_proposals())),
    ];

    let vote = Vote { ballot, value: String::from("blue") };
    let basic_records =
        [("single-promised", single::Record::Promised(ballot)), ("single-accepted", single::Record::Accepted(vote))];

    let raft_records = [
        ("raft-voted", paxos_raft::Record::Voted(Term(3), NodeId(2))),
        ("raft-appended", paxos_raft::Record::Appended(slot, Term(3), sample_entry())),
        ("raft-appended-all", paxos_raft::Record::AppendedAll(slot, Arc::new(vec![(Term(3), sample_entry())]))),
    ];

    [encode_seeds(&multi_records), encode_seeds(&basic_records), encode_seeds(&raft_records)].concat()
}
