//! Tests the detection of an outdated copy of a node's data when its log has a *stale tail*: entries from an earlier
//! leader that make the log look long enough. `past.rs` covers the simpler cases.
//!
//! A node's [`Past`] summarises what it has stored. A copy is outdated if it lacks part of the past that the node's
//! messages have proved. In the expected texts, `b2.1` is the ballot of node 1 in round 2.

use paxos_messages::{
    Ballot, Slot, Tunable as _, Tuning,
    multi::{self, Entry, Output, Request, Timer},
};
use paxos_process::{Effects, Event, NodeId, NodeSet, Past, Process};
use paxos_quorums::Quorums;
use paxos_raft::{self as raft, Position, Term};

#[test]
fn votes_from_a_lower_ballot_do_not_hide_a_missing_vote() {
    let mut follower = multi_follower();
    for slot in 0..5 {
        follower.receive(accept(1, slot));
    }
    follower.receive(multi::Message::Prepare { ballot: ballot(2), from: Slot(0) });

    for slot in 0..2 {
        assert_eq!(follower.missing_after(accept(2, slot)), format!("its vote for slot {slot} in ballot b2.1"));
    }
    assert_eq!(follower.missing_after(accept(3, 0)), "its vote for slot 0 in ballot b3.1");
}

/// The manual documents this limitation: a vote proves nothing about earlier slots.
#[test]
fn a_missing_vote_that_fills_a_hole_goes_undetected() {
    let mut follower = multi_follower();
    follower.receive(accept(1, 1));
    assert_eq!(follower.missing_after(accept(1, 0)), "");
}

#[test]
fn entries_from_a_lower_term_do_not_hide_their_missing_replacements() {
    let mut follower = raft_follower();
    follower.receive(append(1, (0, 0), Some(1)));
    for end in 1..5 {
        follower.receive(append(1, (1, end), Some(1)));
    }

    // The next leader has only the first two entries, which the follower can confirm without changing its log.
    follower.receive(append(2, (1, 1), None));
    assert_eq!(follower.missing_after(append(2, (1, 2), None)), "");

    // The new leader then overwrites the stale tail.
    assert_eq!(follower.missing_after(append(2, (1, 2), Some(2))), "its entry for slot 2 in term 2");
    assert_eq!(follower.missing_after(append(2, (2, 3), Some(2))), "its entry for slot 3 in term 2");
}

#[test]
fn a_follower_that_is_still_catching_up_is_not_considered_outdated() {
    let mut follower = raft_follower();

    // The leader's own entry arrives first, and the follower then catches up only on the entries from term 1.
    follower.receive(append(2, (1, 2), Some(2)));
    follower.receive(append(2, (0, 0), Some(1)));
    follower.receive(append(2, (1, 1), Some(1)));

    // The leader's entries in term 2 start at slot 2, which the follower hasn't reached. `receive` has checked that it
    // doesn't look outdated.
    assert_eq!(follower.known_past.known_entry(), Some((2, 2)));
}

#[test]
#[should_panic(expected = "Agreement: s1 is chosen")]
fn a_follower_does_not_confirm_an_entry_that_contradicts_its_snapshot() {
    let mut follower = raft_follower();
    for end in 0..3 {
        follower.receive(append(1, (end.min(1), end), Some(1)));
    }

    // The follower learns that all three entries are chosen, and replaces them with a snapshot.
    let before = Position { term: Term(1), end: Slot(3) };
    let chosen = Slot(3);
    follower.receive(raft::Message::AppendEntries {
        term: Term(1),
        before,
        entry: None,
        chosen,
        everywhere: chosen,
        round: 0,
    });
    let compact = Request::Compact { upto: chosen, state: [0].as_slice().into() };
    follower.process.step(Event::Request(compact), &mut Effects::new());
    assert_eq!(follower.process.log().entry(Slot(1)), None);

    // The next leader has restarted from an outdated copy that contains only the first entry.
    follower.receive(append(2, (1, 1), Some(2)));
}

#[test]
fn a_node_with_current_data_is_never_mistaken_for_an_outdated_copy() {
    let options = paxos_multi::Options { retain: 1, ..Default::default() };
    for seed in 1..=20 {
        run_with_random_faults(|id| paxos_multi::Replica::new(id, majority(), options).tuned(Tuning::NONE), seed);
        run_with_random_faults(|id| raft::Replica::new(id, majority(), options).tuned(Tuning::NONE), seed);
    }
}

/// Runs three nodes through a random mix of elections, snapshots, and lost and delayed messages. After each step,
/// checks that the node's records and its checkpoint both contain everything that the messages prove it has stored.
fn run_with_random_faults<P>(new_process: impl Fn(NodeId) -> P, mut rng_state: u64)
where
    P: Process<Timer = Timer, Request = Request<char>, Output = Output<char>>,
{
    let mut random_below = |limit: usize| {
        rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (rng_state >> 33) as usize % limit // a linear congruential generator, whose high bits are the most random
    };

    let mut nodes = [1, 2, 3].map(|id| Node {
        process: new_process(NodeId(id)),
        records: Vec::new(),
        proven_past: Past::NONE,
        first_unapplied: Slot(0),
    });
    let mut in_flight = Vec::new();
    let mut leader_entry = Past::NONE;

    for _ in 0..600 {
        // Pick a node and one of 40 choices: 1 is an election, 1 a snapshot, 3 a heartbeat and 7 a proposal. Of the
        // rest, 4 lose an in-flight message and 24 deliver one.
        let (id, event) = match (NodeId(1 + random_below(3) as u8), random_below(40)) {
            (id, 0) => (id, Event::Request(Request::Campaign)),
            (id, 1) => {
                let upto = nodes[usize::from(id.0) - 1].first_unapplied;
                (id, Event::Request(Request::Compact { upto, state: [0].as_slice().into() }))
            }
            (id, 2..5) => (id, Event::Timeout(Timer::Heartbeat)),
            (id, choice) if choice < 12 || in_flight.is_empty() => (id, Event::Request(Request::Propose('a'))),
            (_, choice) => match in_flight.swap_remove(random_below(in_flight.len())) {
                _ if choice < 16 => continue,
                delivery => delivery,
            },
        };

        let Node { process, records, proven_past, first_unapplied } = &mut nodes[usize::from(id.0) - 1];
        let mut out = Effects::new();
        process.step(event, &mut out);
        records.extend(out.records);
        if let Some(Output::Chosen { slot, .. }) = out.outputs.last() {
            *first_unapplied = slot.next();
        }

        for sent in out.sends.into_iter().chain(out.sends_after_sync) {
            *proven_past = proven_past.merge(P::past_in(&sent.message));
            in_flight.extend(sent.to.iter().map(|to| (to, Event::Receive { from: id, message: sent.message.clone() })));
        }

        // Collect what the messages of all nodes show about where the latest leader's entries start.
        if let Some((term, slot)) = proven_past.known_entry() {
            leader_entry = leader_entry.merge(Past::entry(term, slot));
        }
        for disk_contents in [records.clone(), process.checkpoint()] {
            let mut restarted = new_process(id);
            for record in disk_contents {
                restarted.replay(record);
            }
            assert_eq!(restarted.past(id).lacks(proven_past.merge(leader_entry)), None, "{id}");
        }
    }
}

/// A node in [`run_with_random_faults`].
struct Node<P: Process> {
    process: P,
    records: Vec<P::Record>,
    /// What the node's messages prove that it has stored.
    proven_past: Past,
    first_unapplied: Slot,
}

/// Node n2, together with what its leader n1 knows about it.
struct Follower<P: Process> {
    /// The process in its initial state, from which restarts begin.
    initial_process: P,
    process: P,
    records: Vec<P::Record>,
    /// What the messages between the two nodes prove that the follower has stored.
    known_past: Past,
}

impl<P: Process + Clone> Follower<P> {
    fn new(initial_process: P) -> Self {
        Self { process: initial_process.clone(), initial_process, records: Vec::new(), known_past: Past::NONE }
    }

    /// Delivers a message from n1, then checks that the follower could restart from its records or from a checkpoint
    /// without looking outdated.
    fn receive(&mut self, message: P::Message) {
        let leader_entry = P::past_in(&message).known_entry();
        let mut out = Effects::new();
        self.process.step(Event::Receive { from: N1, message }, &mut out);
        self.records.extend(out.records);

        for sent in out.sends.iter().chain(&out.sends_after_sync) {
            self.known_past = self.known_past.merge(P::past_in(&sent.message));
        }
        if let Some((term, slot)) = leader_entry {
            self.known_past = self.known_past.merge(Past::entry(term, slot));
        }

        assert_eq!([self.describe_missing(&self.records), self.describe_missing(&self.process.checkpoint())], ["", ""]);
    }

    /// Delivers `message` and describes what a copy of the records from just before it is missing.
    fn missing_after(&mut self, message: P::Message) -> String {
        let outdated_copy = self.records.clone();
        self.receive(message);
        self.describe_missing(&outdated_copy)
    }

    /// Describes what the follower would be missing if it restarted from `records`. Returns an empty string if nothing
    /// would be missing.
    fn describe_missing(&self, records: &[P::Record]) -> String {
        let mut restarted = self.initial_process.clone();
        for record in records {
            restarted.replay(record.clone());
        }
        restarted.past(N2).lacks(self.known_past).map(|missing| missing.to_string()).unwrap_or_default()
    }
}

fn multi_follower() -> Follower<paxos_multi::Replica<char>> {
    Follower::new(paxos_multi::Replica::new(N2, majority(), paxos_multi::Options::default()).tuned(Tuning::NONE))
}

fn raft_follower() -> Follower<raft::Replica<char>> {
    Follower::new(raft::Replica::new(N2, majority(), raft::Options::default()).tuned(Tuning::NONE))
}

fn majority() -> Quorums {
    Quorums::majority(NodeSet::first(3)).unwrap()
}

const fn ballot(round: u64) -> Ballot {
    Ballot { round, node: N1 }
}

/// Builds an `Accept` for `slot` in n1's ballot of this round.
const fn accept(round: u64, slot: u64) -> multi::Message<char> {
    multi::Message::Accept { ballot: ballot(round), slot: Slot(slot), value: Entry::Noop, chosen: Slot(0) }
}

/// Builds an `AppendEntries` from the leader of `term`. It follows an entry from `previous_term` and starts at `slot`.
/// `entry_term` is the term of the new entry, if the message carries one.
fn append(term: u64, (previous_term, slot): (u64, u64), entry_term: Option<u64>) -> raft::Message<char> {
    let before = Position { term: Term(previous_term), end: Slot(slot) };
    let entry = entry_term.map(|term| (Term(term), Entry::Noop));
    raft::Message::AppendEntries { term: Term(term), before, entry, chosen: Slot(0), everywhere: Slot(0), round: 0 }
}

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
