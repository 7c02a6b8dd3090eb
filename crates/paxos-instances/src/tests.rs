//! Tests of the rules that a node adds to the protocols of its slots.

use alloc::{vec, vec::Vec};

use paxos_messages::{
    Ballot, Phase, Slot, Vote,
    multi::{Entry, Output, Refusal, Request, Timer},
    single,
};
use paxos_process::{NodeId, NodeSet, Outgoing, Process};
use paxos_quorums::Quorums;

use super::*;

const ME: NodeId = NodeId(1);

fn quorums() -> Quorums {
    Quorums::majority(NodeSet::first(3)).unwrap()
}

fn replica() -> OfBasic<char> {
    Replica::new(ME, quorums(), Options { window: 2, retain: 0 })
}

fn step(replica: &mut OfBasic<char>, event: Event<char>) -> Effects<char> {
    let mut out = Effects::new();
    replica.step(event, &mut out);
    out
}

fn receive(replica: &mut OfBasic<char>, from: u8, slot: u64, question: single::Message<Entry<char>>) -> Effects<char> {
    step(replica, Event::Receive { from: NodeId(from), message: Message::Instance(Slot(slot), question) })
}

fn learn(value: char) -> single::Message<Entry<char>> {
    single::Message::Learn { value: Entry::Command(value) }
}

/// Messages of every type, with two ballots and two values.
fn questions() -> Vec<single::Message<Entry<char>>> {
    let ballots = [1, 2].map(|node| Ballot { round: 1, node: NodeId(node) });
    let mut questions = vec![learn('a')];
    for ballot in ballots {
        questions.push(single::Message::Prepare { ballot });
        questions.push(single::Message::Promise { ballot, accepted: None });
        questions.push(single::Message::Refused { ballot, promised: ballots[1], phase: Phase::Elect });
        for value in ['a', 'b'].map(Entry::Command) {
            let accepted = Some(Vote { ballot: ballots[0], value: value.clone() });
            questions.push(single::Message::Promise { ballot, accepted });
            questions.push(single::Message::Accept { ballot, value: value.clone() });
            questions.push(single::Message::Accepted { ballot, value });
        }
    }
    questions
}

/// Each slot must be decided independently. Until a slot is learned, the node must send and record the same as a single
/// decision. A message for one slot must not change the other one. The test uses all sequences of three messages for
/// two slots.
#[test]
fn each_slot_is_decided_independently() {
    // The values are learned from votes only. A `Learn` with another value would mean that a node has broken a promise.
    let questions = questions().into_iter().filter(|question| *question != learn('a'));
    let events: Vec<_> = questions.flat_map(|question| [(0, question.clone()), (1, question)]).collect();
    let alone = || paxos_basic::Replica::<Entry<char>>::new(ME, quorums());
    for first in &events {
        for second in &events {
            for third in &events {
                let (mut replica, mut decisions) = (replica(), [alone(), alone()]);
                for (from, (slot, question)) in [(2, first), (3, second), (3, third)] {
                    let out = receive(&mut replica, from, *slot as u64, question.clone());
                    let mut expected = single::Effects::new();
                    let message = question.clone();
                    decisions[*slot].step(single::Event::Receive { from: NodeId(from), message }, &mut expected);
                    if replica.learned() != Slot(0) {
                        break; // votes in slot 0 were a quorum
                    }
                    let slot = Slot(*slot as u64);
                    let messages = |sent: Vec<Outgoing<_>>| -> Vec<_> {
                        let in_slot = |message| Message::Instance(slot, message);
                        sent.into_iter()
                            .map(|Outgoing { to, message }| Outgoing { to, message: in_slot(message) })
                            .collect()
                    };
                    let records: Vec<_> =
                        expected.records.into_iter().map(|record| Record::Instance(slot, record)).collect();
                    assert_eq!(out.sends, messages(expected.sends));
                    assert_eq!(out.sends_after_sync, messages(expected.sends_after_sync));
                    assert_eq!(out.records, records, "{first:?}, {second:?}, {third:?}");
                }
            }
        }
    }
}

#[test]
fn a_command_gets_the_first_slot_without_messages() {
    let mut replica = replica();
    receive(&mut replica, 2, 4, single::Message::Prepare { ballot: Ballot { round: 1, node: NodeId(2) } });
    let out = step(&mut replica, Event::Request(Request::Propose('a')));
    assert!(matches!(out.records[..], [Record::Instance(Slot(5), single::Record::Round(_))]));
    step(&mut replica, Event::Receive { from: NodeId(3), message: Message::Learned { upto: Slot(9) } });
    let out = step(&mut replica, Event::Request(Request::Propose('b')));
    assert!(matches!(out.records[..], [Record::Instance(Slot(9), single::Record::Round(_))]));
    let out = step(&mut replica, Event::Request(Request::Propose('c')));
    assert_eq!(out.outputs, [Output::Refused { value: 'c', why: Refusal::Busy }], "two commands are in progress");
}

/// A decision must try again when it has waited for a whole timeout. Unfinished slots must be filled when nothing was
/// learned since the last timeout.
#[test]
fn a_node_retries_a_decision_after_a_whole_timeout() {
    let mut replica = replica();
    receive(&mut replica, 2, 1, learn('b')); // slot 0 is still open
    step(&mut replica, Event::Request(Request::Propose('a')));
    let asked = |out: Effects<char>| -> Vec<_> {
        let slots = out.sends_after_sync.into_iter().map(|sent| sent.message);
        slots.filter_map(|message| if let Message::Instance(slot, _) = message { Some(slot) } else { None }).collect()
    };
    assert_eq!(asked(step(&mut replica, Event::Timeout(Timer::Election))), []);
    assert_eq!(asked(step(&mut replica, Event::Timeout(Timer::Election))), [Slot(2), Slot(0)]);
}

/// A read must fill the slots that it waits for. The node that has reported these slots may have stopped.
#[test]
fn a_read_fills_the_slots_that_it_waits_for() {
    let mut replica = replica();
    step(&mut replica, Event::Request(Request::Read(1)));
    let message = Message::Heard { life: 1, question: 1, upto: Slot(1) };
    assert!(step(&mut replica, Event::Receive { from: NodeId(2), message }).outputs.is_empty(), "slot 0 may be chosen");
    let alarms = [0; 2].map(|_| step(&mut replica, Event::Timeout(Timer::Election)));
    let asked = alarms.iter().flat_map(|out| &out.sends_after_sync);
    assert!(asked.into_iter().any(|sent| matches!(sent.message, Message::Instance(Slot(0), _))), "{alarms:?}");
}

/// With three nodes, the fast ballot needs all of them. With five, a node is only missed in the slots that it
/// coordinates.
#[test]
fn a_proposer_skips_the_fast_ballot_while_it_needs_an_absent_node() {
    for (nodes, expected) in [(3, [false; 5]), (5, [false, true, true, true, true])] {
        let quorums = Quorums::fast(NodeSet::first(nodes)).unwrap();
        let mut replica = OfFast::<char>::new(ME, quorums, Options::default());
        let is_fast = |replica: &mut OfFast<char>| {
            let mut out = Effects::new();
            replica.step(Event::Request(Request::Propose('a')), &mut out);
            assert_eq!(out.sends.len() + out.sends_after_sync.len(), 1, "an `Accept` or a `Prepare`");
            out.sends_after_sync.is_empty()
        };
        let hear = |replica: &mut OfFast<char>, from| {
            let message = Message::Learned { upto: Slot(0) };
            replica.step(Event::Receive { from: NodeId(from), message }, &mut Effects::new());
        };
        assert!(is_fast(&mut replica));
        (3..=nodes).for_each(|from| hear(&mut replica, from));
        replica.step(Event::Timeout(Timer::Suspicion), &mut Effects::new());
        assert_eq!([0; 5].map(|_| is_fast(&mut replica)), expected, "slots 1 to 5 of {nodes} nodes, without n2");
        hear(&mut replica, 2);
        assert!(is_fast(&mut replica), "n2 is back");
    }
}

#[test]
fn a_node_ignores_other_nodes_and_invalid_slots() {
    let mut replica = replica();
    let before = replica.clone();
    for question in questions() {
        assert!(receive(&mut replica, 4, 0, question.clone()).is_empty());
        assert!(receive(&mut replica, 2, u64::MAX, question).is_empty());
    }
    assert_eq!(replica, before);
}
