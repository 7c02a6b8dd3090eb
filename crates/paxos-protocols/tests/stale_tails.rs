//! An old copy whose log is long enough, because it ends with entries of an earlier leader.

use paxos_messages::{
    Ballot, Slot,
    multi::{self, Entry, Output, Request, Timer},
};
use paxos_process::{Effects, Event, NodeId, NodeSet, Past, Process};
use paxos_quorums::Quorums;
use paxos_raft::{self as raft, Position, Term};

#[test]
fn votes_of_a_lower_ballot_do_not_hide_a_missing_vote() {
    let mut node = multi_follower();
    (0..5).for_each(|slot| node.receive(accept(1, slot)));
    node.receive(multi::Message::Prepare { ballot: ballot(2), from: Slot(0) });
    for slot in 0..2 {
        assert_eq!(node.missed(accept(2, slot)), format!("its vote for slot {slot} in ballot b2.1"));
    }
    assert_eq!(node.missed(accept(3, 0)), "its vote for slot 0 in ballot b3.1");
}

/// This is a limit that the manual names: a vote says nothing about the slots before it.
#[test]
fn a_missing_vote_that_fills_a_hole_is_not_noticed() {
    let mut node = multi_follower();
    node.receive(accept(1, 1));
    assert_eq!(node.missed(accept(1, 0)), "");
}

#[test]
fn entries_of_a_lower_term_do_not_hide_that_they_were_replaced() {
    let mut node = raft_follower();
    node.receive(append(1, (0, 0), Some(1)));
    (1..5).for_each(|end| node.receive(append(1, (1, end), Some(1))));
    // The next leader has only the first two entries. Its follower can confirm them without a change of its disk.
    node.receive(append(2, (1, 1), None));
    assert_eq!(node.missed(append(2, (1, 2), None)), "");
    assert_eq!(node.missed(append(2, (1, 2), Some(2))), "its entry for slot 2 in term 2");
    assert_eq!(node.missed(append(2, (2, 3), Some(2))), "its entry for slot 3 in term 2");
}

#[test]
fn a_follower_that_has_not_reached_the_entries_of_its_leader_lacks_nothing() {
    let mut node = raft_follower();
    node.receive(append(2, (1, 2), Some(2)));
    node.receive(append(2, (0, 0), Some(1)));
    node.receive(append(2, (1, 1), Some(1)));
    assert_eq!(node.known.known_entry(), Some((2, 2)));
}

#[test]
#[should_panic(expected = "Agreement: s1 is chosen")]
fn a_follower_does_not_confirm_an_entry_that_contradicts_its_snapshot() {
    let mut node = raft_follower();
    (0..3).for_each(|end| node.receive(append(1, (end.min(1), end), Some(1))));
    let (before, chosen) = (Position { term: Term(1), end: Slot(3) }, Slot(3));
    node.receive(raft::Message::AppendEntries {
        term: Term(1),
        before,
        entry: None,
        chosen,
        everywhere: chosen,
        round: 0,
    });
    let compact = Request::Compact { upto: chosen, state: [0].as_slice().into() };
    node.process.step(Event::Request(compact), &mut Effects::new());
    assert_eq!(node.process.log().entry(Slot(1)), None);
    // The next leader has started with a copy that has only the first entry.
    node.receive(append(2, (1, 1), Some(2)));
}

#[test]
fn no_node_with_its_own_data_is_taken_for_an_old_copy() {
    let options = paxos_multi::Options { retain: 1, ..Default::default() };
    for seed in 1..=20 {
        with_random_faults(|id| paxos_multi::Replica::new(id, majority(), options), seed);
        with_random_faults(|id| raft::Replica::new(id, majority(), options), seed);
    }
}

/// Runs three nodes with many elections, snapshots, and lost and late messages. Each node must have what all messages
/// prove.
fn with_random_faults<P>(new: impl Fn(NodeId) -> P, mut seed: u64)
where
    P: Process<Timer = Timer, Request = Request<char>, Output = Output<char>>,
{
    let mut below = |limit: usize| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 33) as usize % limit
    };
    let mut nodes = [1, 2, 3].map(|id| (new(NodeId(id)), Vec::new(), Past::NONE, Slot(0)));
    let (mut flying, mut entry) = (Vec::new(), Past::NONE);
    for _ in 0..600 {
        let (id, event) = match (NodeId(1 + below(3) as u8), below(40)) {
            (id, 0) => (id, Event::Request(Request::Campaign)),
            (id, 1) => {
                let upto = nodes[usize::from(id.0) - 1].3;
                (id, Event::Request(Request::Compact { upto, state: [0].as_slice().into() }))
            }
            (id, 2..5) => (id, Event::Timeout(Timer::Heartbeat)),
            (id, choice) if choice < 12 || flying.is_empty() => (id, Event::Request(Request::Propose('a'))),
            (_, choice) => match flying.swap_remove(below(flying.len())) {
                _ if choice < 16 => continue,
                delivery => delivery,
            },
        };
        let ((process, log, known, applied), mut out) = (&mut nodes[usize::from(id.0) - 1], Effects::new());
        process.step(event, &mut out);
        log.extend(out.records);
        if let Some(Output::Chosen { slot, .. }) = out.outputs.last() {
            *applied = slot.next();
        }
        for sent in out.sends.into_iter().chain(out.sends_after_sync) {
            *known = known.merge(P::past_in(&sent.message));
            flying.extend(sent.to.iter().map(|to| (to, Event::Receive { from: id, message: sent.message.clone() })));
        }
        entry = known.known_entry().map_or(entry, |(term, slot)| entry.merge(Past::entry(term, slot)));
        for records in [log.clone(), process.checkpoint()] {
            let mut restarted = new(id);
            records.into_iter().for_each(|record| restarted.replay(record));
            assert_eq!(restarted.past(id).lacks(known.merge(entry)), None, "{id}");
        }
    }
}

/// The node n2, and what its leader n1 knows about it.
struct Follower<P: Process> {
    new: P,
    process: P,
    log: Vec<P::Record>,
    known: Past,
}

impl<P: Process + Clone> Follower<P> {
    fn new(new: P) -> Self {
        Self { process: new.clone(), new, log: Vec::new(), known: Past::NONE }
    }

    /// Also checks that the node could restart with its own data.
    fn receive(&mut self, message: P::Message) {
        let (entry, mut out) = (P::past_in(&message).known_entry(), Effects::new());
        self.process.step(Event::Receive { from: N1, message }, &mut out);
        self.log.extend(out.records);
        let answers = out.sends.iter().chain(&out.sends_after_sync).map(|sent| P::past_in(&sent.message));
        self.known = answers.chain(entry.map(|(term, slot)| Past::entry(term, slot))).fold(self.known, Past::merge);
        assert_eq!([self.missing(&self.log), self.missing(&self.process.checkpoint())], ["", ""]);
    }

    /// What a copy from before this message lacks.
    fn missed(&mut self, message: P::Message) -> String {
        let copy = self.log.clone();
        self.receive(message);
        self.missing(&copy)
    }

    fn missing(&self, records: &[P::Record]) -> String {
        let mut restarted = self.new.clone();
        records.iter().for_each(|record| restarted.replay(record.clone()));
        restarted.past(N2).lacks(self.known).map(|missing| missing.to_string()).unwrap_or_default()
    }
}

fn multi_follower() -> Follower<paxos_multi::Replica<char>> {
    Follower::new(paxos_multi::Replica::new(N2, majority(), paxos_multi::Options::default()))
}

fn raft_follower() -> Follower<raft::Replica<char>> {
    Follower::new(raft::Replica::new(N2, majority(), raft::Options::default()))
}

fn majority() -> Quorums {
    Quorums::majority(NodeSet::first(3)).unwrap()
}

const fn ballot(round: u64) -> Ballot {
    Ballot { round, node: N1 }
}

const fn accept(round: u64, slot: u64) -> multi::Message<char> {
    multi::Message::Accept { ballot: ballot(round), slot: Slot(slot), value: Entry::Noop, chosen: Slot(0) }
}

/// `before` has a term and a slot, and `entry` is the term of the entry.
fn append(term: u64, before: (u64, u64), entry: Option<u64>) -> raft::Message<char> {
    let (before, entry) =
        (Position { term: Term(before.0), end: Slot(before.1) }, entry.map(|term| (Term(term), Entry::Noop)));
    raft::Message::AppendEntries { term: Term(term), before, entry, chosen: Slot(0), everywhere: Slot(0), round: 0 }
}

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
