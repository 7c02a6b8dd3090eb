//! Tests that `Replica` follows the contract that the proofs of the three roles assume. Each role's crate documents
//! this contract under "What is proved". No proof covers `Replica`, so these tests check the requirements that the
//! scripts don't reach. Each test passes messages directly to one replica.

use paxos_multi::{
    Options, Replica, Tunable as _, Tuning,
    members::Commands,
    messages::{
        Ballot, Phase, Slot,
        multi::{Effects, Entry, Event, Message, Output, Proposals, Record, Request, SnapshotPart, Timer, Until},
    },
    process::{NodeId, NodeSet, Process},
    quorums::Quorums,
};

/// The ballot in which n1 leads.
const OWN_BALLOT: Ballot = Ballot { round: 2, node: NodeId(1) };
/// The ballot of n1's first, unsuccessful election.
const EARLIER_BALLOT: Ballot = Ballot { round: 1, node: NodeId(1) };
/// A higher ballot that belongs to n2.
const RIVAL_BALLOT: Ballot = Ballot { round: 3, node: NodeId(2) };

/// The node n1. Nothing is delivered automatically, not even the messages that it sends to itself.
struct Node {
    replica: Replica<String>,
    /// All the records that the replica has written.
    disk: Vec<Record<String>>,
}

impl Node {
    fn new(quorums: Quorums) -> Self {
        let replica = Replica::new(NodeId(1), quorums, Options::default()).tuned(Tuning::NONE);
        Self { replica, disk: Vec::new() }
    }

    fn one_of_three() -> Self {
        Self::new(Quorums::majority(NodeSet::first(3)).unwrap())
    }

    /// Makes the node campaign twice, which opens `EARLIER_BALLOT` and then `OWN_BALLOT`.
    fn into_candidate(mut self) -> Self {
        self.step(Event::Request(Request::Campaign));
        self.step(Event::Request(Request::Campaign));
        assert_eq!(self.replica.proposer().opened(), Some(OWN_BALLOT));
        self
    }

    /// Has n2 and n3 elect the node. It then proposes "a" in s0 and "b" in s1 with one message, which its own acceptor
    /// receives.
    fn into_leader(self) -> Self {
        let mut node = self.into_candidate();
        node.receive(2, promise(OWN_BALLOT, 0));
        node.receive(3, promise(OWN_BALLOT, 0));

        let mut out = Effects::new();
        node.replica.step_all(["a", "b"].map(|value| Event::Request(Request::Propose(value.into()))), &mut out);
        assert_eq!(out.sends[0].message, accept_all(OWN_BALLOT));

        node.receive(1, accept_all(OWN_BALLOT));
        node
    }

    fn step(&mut self, event: Event<String>) -> Effects<String> {
        let mut out = Effects::new();
        self.replica.step(event, &mut out);
        self.disk.extend(out.records.iter().cloned());
        out
    }

    fn receive(&mut self, from: u8, message: Message<String>) -> Effects<String> {
        self.step(Event::Receive { from: NodeId(from), message })
    }

    /// Delivers the votes of n1 and n2 for this node's proposal in `slot`.
    fn receive_votes(&mut self, slot: u64) {
        for from in [1, 2] {
            self.receive(from, Message::Accepted { ballot: OWN_BALLOT, slot: Slot(slot) });
        }
    }

    /// Replaces the replica with a new one that replays the records on disk, and returns the effects of its start.
    fn restart(&mut self) -> Effects<String> {
        self.replica = Self::one_of_three().replica;
        for record in &self.disk {
            self.replica.replay(record.clone());
        }
        self.step(Event::Start)
    }

    fn learned(&self) -> Slot {
        self.replica.learner().learned()
    }

    /// The ballot and the reported end of the chosen slots in the next regular heartbeat and in an early (unscheduled)
    /// one, if the node sends them.
    fn next_heartbeats(&mut self) -> Vec<(Ballot, Slot)> {
        let out = self.step(Event::Timeout(Timer::Heartbeat));
        let sent_messages = out.sends.into_iter().map(|outgoing| outgoing.message);

        let mut heartbeats = Vec::new();
        for message in sent_messages.chain(self.replica.early_heartbeat()) {
            if let Message::Heartbeat { ballot, chosen, .. } = message {
                heartbeats.push((ballot, chosen));
            }
        }
        heartbeats
    }

    /// Asserts that the node has learned the slots below `learned` and has stopped leading. It must not send
    /// heartbeats, because they would tell the followers that its own proposals in those slots are chosen.
    #[track_caller]
    fn assert_stopped_at(&mut self, learned: Slot) {
        assert_eq!(self.learned(), learned);
        assert_eq!(self.replica.leads(), None);
        assert_eq!(self.next_heartbeats(), []);
    }
}

fn command(value: &str) -> Entry<String> {
    Entry::Command(value.into())
}

/// A complete promise without votes, from an acceptor that knows that all slots below `chosen` are chosen.
fn promise(ballot: Ballot, chosen: u64) -> Message<String> {
    Message::Promise { ballot, from: Slot(0), until: Until::End, chosen: Slot(chosen), accepted: None }
}

/// A proposal of "a" in s0.
fn accept(ballot: Ballot) -> Message<String> {
    Message::Accept { ballot, slot: Slot(0), value: command("a"), chosen: Slot(0) }
}

/// A batch that proposes "a" in s0 and "b" in s1.
fn accept_all(ballot: Ballot) -> Message<String> {
    let proposals = Proposals::new(Slot(0), ballot, ["a", "b"].map(command)).unwrap();
    Message::AcceptAll { proposals, chosen: Slot(0) }
}

/// A vote in s0, in both its single-slot and its batched form.
fn votes(ballot: Ballot) -> [Message<String>; 2] {
    [Message::Accepted { ballot, slot: Slot(0) }, Message::AcceptedAll { ballot, from: Slot(0), until: Slot(1) }]
}

/// A complete snapshot in a single part, which covers s0.
fn snapshot() -> SnapshotPart {
    SnapshotPart { upto: Slot(1), total: 1, offset: 0, part: b"x"[..].into() }
}

/// The node's own acceptor has not promised the ballot, so only the proposer's record protects it.
#[test]
fn restarted_node_does_not_reuse_a_ballot() {
    let mut node = Node::one_of_three().into_candidate();

    node.restart();
    node.step(Event::Request(Request::Campaign));
    assert!(node.replica.proposer().opened() > Some(OWN_BALLOT));
}

#[test]
fn restarted_node_delivers_values_that_it_voted_for_in_a_batch() {
    let mut node = Node::one_of_three();
    node.receive(2, accept_all(RIVAL_BALLOT));
    node.receive(2, Message::Heartbeat { ballot: RIVAL_BALLOT, round: 0, chosen: Slot(2), everywhere: Slot(0) });

    let chosen = [(0, "a"), (1, "b")].map(|(slot, value)| Output::Chosen { slot: Slot(slot), value: command(value) });
    assert_eq!(node.restart().outputs, chosen);
}

#[test]
fn promise_counts_only_for_its_sender_and_ballot() {
    let mut node = Node::one_of_three().into_candidate();
    node.receive(2, promise(OWN_BALLOT, 0));
    node.receive(3, promise(EARLIER_BALLOT, 0));
    assert_eq!(node.replica.proposer().promised_by(), NodeSet::only(NodeId(2)));
}

/// The leader's own vote arrives as a message after the sync, and must not count before then.
#[test]
fn vote_counts_only_for_its_sender_ballot_and_slot() {
    for (vote, earlier_vote) in votes(OWN_BALLOT).into_iter().zip(votes(EARLIER_BALLOT)) {
        let mut node = Node::one_of_three().into_leader();

        node.receive(2, vote.clone());
        node.receive(3, earlier_vote);
        assert_eq!(node.learned(), Slot(0), "{vote:?}");

        node.receive(1, vote.clone());
        assert_eq!(node.learned(), Slot(1), "{vote:?}");
        assert_eq!(node.next_heartbeats(), [(OWN_BALLOT, Slot(1)); 2]);
        assert_eq!(node.replica.proposer().proposed(Slot(0)), None, "the proposer knows that s0 is chosen");
    }
}

#[test]
fn proposal_below_the_promised_ballot_is_refused() {
    for proposal in [accept(OWN_BALLOT), accept_all(OWN_BALLOT)] {
        let mut node = Node::one_of_three();
        node.receive(2, Message::Prepare { ballot: RIVAL_BALLOT, from: Slot(0) });

        let out = node.receive(1, proposal);
        let replies: Vec<_> =
            out.sends.into_iter().chain(out.sends_after_sync).map(|outgoing| outgoing.message).collect();
        assert_eq!(replies, [Message::Refused { ballot: OWN_BALLOT, promised: RIVAL_BALLOT, phase: Phase::Decide }]);
        assert_eq!(out.records, []);
    }
}

#[test]
fn proposer_and_learner_use_the_configured_quorums() {
    for (phase1, phase2) in [(4, 2), (2, 4)] {
        let mut node = Node::new(Quorums::flexible(NodeSet::first(5), phase1, phase2).unwrap()).into_candidate();
        for count in 1..=phase1 {
            node.receive(count, promise(OWN_BALLOT, 0));
            assert_eq!(node.replica.leads().is_some(), count == phase1, "{count} of {phase1} promises");
        }

        node.step(Event::Request(Request::Propose("a".into())));
        node.receive(1, accept(OWN_BALLOT));
        for count in 1..=phase2 {
            node.receive(count, Message::Accepted { ballot: OWN_BALLOT, slot: Slot(0) });
            assert_eq!(node.learned() == Slot(1), count == phase2, "{count} of {phase2} votes");
        }
    }
}

/// s1 waits behind s0, so the leader learns both slots in one step. Only one of them has the value that it proposed.
#[test]
fn leader_stops_if_it_learns_a_rivals_value_along_with_its_own() {
    let mut node = Node::one_of_three().into_leader();
    node.receive(3, Message::Learn { slot: Slot(1), value: command("other") });
    node.receive_votes(0);
    node.assert_stopped_at(Slot(2));

    let mut node = Node::one_of_three().into_leader();
    node.receive_votes(1);
    node.receive(3, Message::Learn { slot: Slot(0), value: command("other") });
    node.assert_stopped_at(Slot(2));
}

/// The snapshot does not show whether the leader's proposal was chosen.
#[test]
fn leader_stops_if_a_snapshot_covers_one_of_its_proposals() {
    let mut node = Node::one_of_three().into_leader();
    node.receive(3, Message::Snapshot(snapshot()));
    node.assert_stopped_at(Slot(1));

    let mut node = Node::one_of_three();
    node.replica = node.replica.changeable(Commands::text());
    let mut node = node.into_leader();
    let members = format!("members 0: n1 n2 n3, window {}; since s0", Options::default().window);
    node.receive(3, Message::SnapshotAndMembers(snapshot(), members.as_bytes().into()));
    node.assert_stopped_at(Slot(1));
}

#[test]
fn candidate_does_not_send_heartbeats() {
    assert_eq!(Node::one_of_three().into_candidate().next_heartbeats(), []);
}

#[test]
fn heartbeats_report_only_slots_that_the_leader_has_learned() {
    let mut node = Node::one_of_three().into_candidate();

    node.receive(2, promise(OWN_BALLOT, 5));
    node.receive(3, promise(OWN_BALLOT, 0));

    assert_eq!(node.replica.proposer().known_chosen(), Slot(5));
    assert_eq!(node.next_heartbeats(), [(OWN_BALLOT, Slot(0)); 2]);
}
