//! Unit tests for the rules that the log adds on top of its single-decree protocols.

use alloc::{vec, vec::Vec};

use paxos_messages::{
    Ballot, Phase, Slot, Tunable, Tuning, Vote,
    multi::{Entry, Output, Refusal, Request, Timer},
    single,
};
use paxos_process::{NodeId, NodeSet, Outgoing, Process};
use paxos_quorums::Quorums;

use super::*;

const OWN_ID: NodeId = NodeId(1);

fn quorums() -> Quorums {
    Quorums::majority(NodeSet::first(3)).unwrap()
}

/// Creates n1 of a three-node cluster. It may have two commands in progress.
fn new_replica() -> OfBasic<char> {
    Replica::new(OWN_ID, quorums(), Options { window: 2, retain: 0 }).tuned(Tuning::NONE)
}

fn step(replica: &mut OfBasic<char>, event: Event<char>) -> Effects<char> {
    let mut out = Effects::new();
    replica.step(event, &mut out);
    out
}

/// Delivers a single-decree message for `slot`, and returns the replica's effects.
fn receive(replica: &mut OfBasic<char>, from: u8, slot: u64, message: single::Message<Entry<char>>) -> Effects<char> {
    step(replica, Event::Receive { from: NodeId(from), message: Message::Instance(Slot(slot), message) })
}

fn learn_message(value: char) -> single::Message<Entry<char>> {
    single::Message::Learn { value: Entry::Command(value) }
}

/// Returns single-decree messages of every type, using two ballots and two values.
fn sample_messages() -> Vec<single::Message<Entry<char>>> {
    let ballots = [1, 2].map(|node| Ballot { round: 1, node: NodeId(node) });
    let mut messages = vec![learn_message('a')];

    for ballot in ballots {
        messages.push(single::Message::Prepare { ballot });
        messages.push(single::Message::Promise { ballot, accepted: None });
        messages.push(single::Message::Refused { ballot, promised: ballots[1], phase: Phase::Elect });
        for value in ['a', 'b'].map(Entry::Command) {
            let accepted = Some(Vote { ballot: ballots[0], value: value.clone() });
            messages.push(single::Message::Promise { ballot, accepted });
            messages.push(single::Message::Accept { ballot, value: value.clone() });
            messages.push(single::Message::Accepted { ballot, value });
        }
    }
    messages
}

/// Until a slot is learned, the node must send and record exactly what a standalone Basic Paxos replica would, and a
/// message for one slot must not affect another. The test tries every sequence of three messages across two slots.
#[test]
fn each_slot_is_decided_independently() {
    // Learn values from votes only. A `Learn` with a different value would mean that some node had broken a promise.
    let samples = sample_messages().into_iter().filter(|sample| *sample != learn_message('a'));
    let slot_messages: Vec<_> = samples.flat_map(|sample| [(0, sample.clone()), (1, sample)]).collect();
    let new_standalone = || paxos_basic::Replica::<Entry<char>>::new(OWN_ID, quorums());

    for first in &slot_messages {
        for second in &slot_messages {
            for third in &slot_messages {
                let mut replica = new_replica();
                let mut standalone_replicas = [new_standalone(), new_standalone()];
                for (from, (slot, sample)) in [(2, first), (3, second), (3, third)] {
                    let out = receive(&mut replica, from, *slot as u64, sample.clone());
                    let mut expected = single::Effects::new();
                    let message = sample.clone();
                    standalone_replicas[*slot]
                        .step(single::Event::Receive { from: NodeId(from), message }, &mut expected);
                    if replica.learned() != Slot(0) {
                        break; // the votes in slot 0 formed a quorum
                    }

                    let slot = Slot(*slot as u64);
                    let with_slot = |messages: Vec<Outgoing<_>>| -> Vec<_> {
                        messages
                            .into_iter()
                            .map(|Outgoing { to, message }| Outgoing { to, message: Message::Instance(slot, message) })
                            .collect()
                    };
                    let expected_records: Vec<_> =
                        expected.records.into_iter().map(|record| Record::Instance(slot, record)).collect();

                    assert_eq!(out.sends, with_slot(expected.sends));
                    assert_eq!(out.sends_after_sync, with_slot(expected.sends_after_sync));
                    assert_eq!(out.records, expected_records, "{first:?}, {second:?}, {third:?}");
                }
            }
        }
    }
}

#[test]
fn a_command_takes_the_slot_after_the_highest_one_in_use() {
    let mut replica = new_replica();

    receive(&mut replica, 2, 4, single::Message::Prepare { ballot: Ballot { round: 1, node: NodeId(2) } });
    let out = step(&mut replica, Event::Request(Request::Propose('a')));
    assert!(matches!(out.records[..], [Record::Instance(Slot(5), single::Record::Round(_))]));

    step(&mut replica, Event::Receive { from: NodeId(3), message: Message::Learned { upto: Slot(9) } });
    let out = step(&mut replica, Event::Request(Request::Propose('b')));
    assert!(matches!(out.records[..], [Record::Instance(Slot(9), single::Record::Round(_))]));

    let out = step(&mut replica, Event::Request(Request::Propose('c')));
    assert_eq!(out.outputs, [Output::Refused { value: 'c', why: Refusal::Busy }], "two commands are in progress");
}

/// An instance retries only after waiting for a full timeout, and holes are filled only if nothing was learned since
/// the previous timeout.
#[test]
fn an_instance_is_retried_after_a_full_timeout() {
    let mut replica = new_replica();
    receive(&mut replica, 2, 1, learn_message('b')); // slot 0 is still open
    step(&mut replica, Event::Request(Request::Propose('a')));

    let prepared_slots = |out: Effects<char>| -> Vec<_> {
        let messages = out.sends_after_sync.into_iter().map(|sent| sent.message);
        messages
            .filter_map(|message| if let Message::Instance(slot, _) = message { Some(slot) } else { None })
            .collect()
    };

    assert_eq!(prepared_slots(step(&mut replica, Event::Timeout(Timer::Election))), []);
    // The second timeout retries this node's command in slot 2 and fills the hole in slot 0.
    assert_eq!(prepared_slots(step(&mut replica, Event::Timeout(Timer::Election))), [Slot(2), Slot(0)]);
}

/// The node that reported these slots may have stopped, so the reader has to fill them itself.
#[test]
fn a_read_fills_the_slots_that_it_waits_for() {
    let mut replica = new_replica();
    step(&mut replica, Event::Request(Request::Read(1)));

    // n2 replies to the read's query that slot 0 is in use.
    let message = Message::Heard { incarnation: 1, question: 1, upto: Slot(1) };
    assert!(step(&mut replica, Event::Receive { from: NodeId(2), message }).outputs.is_empty(), "slot 0 may be chosen");

    let timeout_effects = [0; 2].map(|_| step(&mut replica, Event::Timeout(Timer::Election)));
    let sent_messages = timeout_effects.iter().flat_map(|out| &out.sends_after_sync);
    assert!(
        sent_messages.into_iter().any(|sent| matches!(sent.message, Message::Instance(Slot(0), _))),
        "{timeout_effects:?}"
    );
}

/// Creates n1 with `tuning` and starts these reads, whose queries are numbered from 1.
fn replica_with_reads(tuning: Tuning, read_ids: impl IntoIterator<Item = u64>) -> OfBasic<char> {
    let mut replica = new_replica().tuned(tuning);
    for read_id in read_ids {
        step(&mut replica, Event::Request(Request::Read(read_id)));
    }
    replica
}

/// Delivers a reply to a query of the first incarnation, and returns the replica's outputs.
fn receive_reply(replica: &mut OfBasic<char>, from: u8, query: u64, upto: u64) -> Vec<Output<char>> {
    let message = Message::Heard { incarnation: 1, question: query, upto: Slot(upto) };
    step(replica, Event::Receive { from: NodeId(from), message }).outputs
}

#[test]
fn a_cut_off_node_retransmits_only_its_newest_query() {
    let retransmitted_queries = |tuning| -> Vec<_> {
        let mut replica = replica_with_reads(tuning, 0..100);
        let out = step(&mut replica, Event::Timeout(Timer::Election));
        out.sends_after_sync.into_iter().map(|sent| sent.message).collect()
    };

    assert_eq!(retransmitted_queries(Tuning::SHIPPED), [Message::Ask { incarnation: 1, question: 100 }]);
    assert_eq!(retransmitted_queries(Tuning::NONE).len(), 100, "older recordings depend on this");
}

#[test]
fn a_reply_counts_for_the_reads_that_started_earlier_whatever_their_ids() {
    let read_ids = [9, 5, 9, 7, 1];

    let mut replica = replica_with_reads(Tuning::SHIPPED, read_ids);
    assert_eq!(receive_reply(&mut replica, 2, 3, 0), [9, 5, 9].map(Output::Readable));
    assert_eq!(receive_reply(&mut replica, 3, 3, 0), [], "the other reads started after this query");
    assert_eq!(receive_reply(&mut replica, 3, 6, 0), [], "this query was never sent");
    assert_eq!(receive_reply(&mut replica, 3, 5, 0), [7, 1].map(Output::Readable));

    let mut untuned = replica_with_reads(Tuning::NONE, read_ids);
    assert_eq!(receive_reply(&mut untuned, 2, 2, 0), [Output::Readable(5)]);
}

#[test]
fn a_reply_from_before_a_restart_counts_for_no_read() {
    let mut replica = new_replica().tuned(Tuning::SHIPPED);
    for record in replica_with_reads(Tuning::SHIPPED, [1, 2]).checkpoint() {
        replica.replay(record);
    }
    for read_id in [1, 2] {
        step(&mut replica, Event::Request(Request::Read(read_id)));
    }

    assert_eq!(receive_reply(&mut replica, 2, 2, 0), []);
}

/// In a busy log, each reply reports slots that this node hasn't learned yet.
#[test]
fn replies_to_later_reads_do_not_delay_a_read_that_has_a_quorum() {
    let mut replica = replica_with_reads(Tuning::SHIPPED, [1, 2, 3]);
    assert_eq!(receive_reply(&mut replica, 2, 2, 1), [], "reads 1 and 2 must both wait for slot 0");
    assert_eq!(receive_reply(&mut replica, 2, 3, 2), []);
    assert_eq!(receive_reply(&mut replica, 3, 3, 2), []);

    let chosen = Output::Chosen { slot: Slot(0), value: Entry::Command('a') };
    let outputs = receive(&mut replica, 2, 0, learn_message('a')).outputs;
    assert_eq!(outputs, [chosen, Output::Readable(1), Output::Readable(2)]);
}

/// With three nodes, the fast ballot needs all of them. With five, a stopped node matters only in the slots that it
/// coordinates.
#[test]
fn a_proposer_skips_the_fast_ballot_if_it_needs_a_suspected_node() {
    for (node_count, expected_fast_ballots) in [(3, [false; 5]), (5, [false, true, true, true, true])] {
        let quorums = Quorums::fast(NodeSet::first(node_count)).unwrap();
        let mut replica = OfFast::<char>::new(OWN_ID, quorums, Options::default()).tuned(Tuning::NONE);
        let proposes_in_fast_ballot = |replica: &mut OfFast<char>| {
            let mut out = Effects::new();
            replica.step(Event::Request(Request::Propose('a')), &mut out);
            assert_eq!(out.sends.len() + out.sends_after_sync.len(), 1, "an `Accept` or a `Prepare`");
            // A fast `Accept` is sent immediately, whereas a `Prepare` waits for a sync.
            out.sends_after_sync.is_empty()
        };
        let receive_heartbeat = |replica: &mut OfFast<char>, from| {
            let message = Message::Learned { upto: Slot(0) };
            replica.step(Event::Receive { from: NodeId(from), message }, &mut Effects::new());
        };

        assert!(proposes_in_fast_ballot(&mut replica));

        // Every peer except n2 sends a message before the timeout.
        for from in 3..=node_count {
            receive_heartbeat(&mut replica, from);
        }
        replica.step(Event::Timeout(Timer::Suspicion), &mut Effects::new());
        assert_eq!(
            [0; 5].map(|_| proposes_in_fast_ballot(&mut replica)),
            expected_fast_ballots,
            "slots 1 to 5 of {node_count} nodes, without n2"
        );

        receive_heartbeat(&mut replica, 2);
        assert!(proposes_in_fast_ballot(&mut replica), "n2 is back");
    }
}

#[test]
fn messages_from_non_members_or_for_invalid_slots_are_ignored() {
    let mut replica = new_replica();
    let before = replica.clone();

    for message in sample_messages() {
        assert!(receive(&mut replica, 4, 0, message.clone()).is_empty());
        assert!(receive(&mut replica, 2, u64::MAX, message).is_empty());
    }

    assert_eq!(replica, before);
}

#[test]
fn a_new_replica_has_the_shipped_tuning() {
    let replica = OfBasic::<char>::new(OWN_ID, quorums(), Options::default());
    assert_eq!(replica, replica.clone().tuned(Tuning::SHIPPED));
}
