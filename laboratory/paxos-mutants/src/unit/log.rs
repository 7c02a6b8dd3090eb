//! Checks of a log, on node 1 of three.

use paxos_messages::{
    Ballot, Observed, Phase, Slot, Vote,
    multi::{Entry, Message, Output, Record, Request, Timer, Until},
};
use paxos_multi::Replica;
use paxos_process::{Effects, Event, NodeId};
use paxos_quorums::Quorums;

use super::{
    Check,
    bench::{Bench, Like},
};

const OWN: Ballot = Ballot { round: 1, node: NodeId(1) };
const HIGH: Ballot = Ballot { round: 1, node: NodeId(2) };
const NONE: Slot = Slot(0);
const HEARTBEAT: Message<char> = Message::Heartbeat { ballot: HIGH, round: 1, chosen: NONE, everywhere: NONE };
/// Node 3 asks for promises in a very high ballot.
const PREPARE: Message<char> = Message::Prepare { ballot: Ballot { round: 9, node: NodeId(3) }, from: NONE };

const fn promise(until: Until, accepted: Option<Vote<Entry<char>>>) -> Message<char> {
    Message::Promise { ballot: OWN, from: NONE, until, chosen: NONE, accepted }
}

const fn accept(ballot: Ballot, slot: u64, value: char, chosen: u64) -> Message<char> {
    Message::Accept { ballot, slot: Slot(slot), value: Entry::Command(value), chosen: Slot(chosen) }
}

const fn accepted(slot: u64) -> Message<char> {
    Message::Accepted { ballot: OWN, slot: Slot(slot) }
}

const fn old(value: char) -> Option<Vote<Entry<char>>> {
    Some(Vote { ballot: Ballot { round: 0, node: NodeId(3) }, value: Entry::Command(value) })
}

fn follows(output: &Output<char>) -> bool {
    matches!(output, Output::Follows { .. })
}

fn promises(message: &Message<char>) -> bool {
    matches!(message, Message::Promise { .. })
}

impl<P: Like<Replica<char>>> Bench<P> {
    /// The value that the node reports as chosen in `slot`.
    fn chosen(&self, slot: u64) -> Option<Entry<char>> {
        self.out.outputs.iter().find_map(|output| match output {
            Output::Chosen { slot: at, value } if *at == Slot(slot) => Some(value.clone()),
            _ => None,
        })
    }

    /// The node starts an election. Node 2 promises its ballot, and reports the vote `accepted`.
    fn elected(mut self, accepted: Option<Vote<Entry<char>>>) -> Self {
        self.request(Request::Campaign).receive(2, promise(Until::End, accepted));
        self
    }
}

pub(super) fn checks<P: Like<Replica<char>> + Observed>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let node = || Bench::new(&make, 3);
    [election(&node), learning(&node), reads(&node), memory(&node)].concat()
}

/// The checks for a node of a cluster with leases.
pub(super) fn leases<P: Like<Replica<char>>>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let waits = |mut node: Bench<P>| {
        let early = node.receive(3, PREPARE).sends(promises);
        !early && node.fire(Timer::Suspicion).receive(3, PREPARE).sends(promises)
    };
    let (mut follower, mut restarted) = (Bench::new(&make, 3), Bench::new(&make, 3));
    follower.receive(2, HEARTBEAT);
    restarted.step(Event::Start);
    vec![
        ("a_follower_waits_for_the_lease_of_its_leader", waits(follower)),
        ("a_node_waits_for_earlier_leases_after_a_restart", waits(restarted)),
    ]
}

/// The checks for a leader whose reads overlap. Each of its two reads has begun a round.
pub(super) fn overlapping<P: Like<Replica<char>>>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let mut leader = Bench::new(&make, 3).elected(None);
    leader.request(Request::Read(1)).request(Request::Read(2));
    let mut answered = |round| {
        leader.receive(2, Message::Alive { ballot: OWN, round, learned: NONE });
        leader.out.outputs.clone()
    };
    vec![
        ("an_old_answer_confirms_no_read", answered(0).is_empty()),
        ("an_answer_confirms_only_earlier_reads", answered(1) == [Output::Readable(1)]),
    ]
}

fn election<P: Like<Replica<char>>>(node: &impl Fn() -> Bench<P>) -> Vec<Check> {
    let leads = |output: &Output<char>| matches!(output, Output::Leads { .. });
    let mut candidate = node();
    candidate.request(Request::Campaign);
    let asks = !candidate.outputs(leads) && candidate.sends(|message| matches!(message, Message::Prepare { .. }));
    // This candidate opens a second ballot before the promise for the first one arrives.
    let mut late = node();
    late.request(Request::Campaign).request(Request::Campaign).receive(2, promise(Until::End, None));
    let mut half = node();
    half.request(Request::Campaign).receive(2, promise(Until::Next(Slot(1)), None));
    let refused = Message::Refused { ballot: OWN, promised: HIGH, phase: Phase::Decide };
    let willing = |message: &Message<char>| matches!(message, Message::Willing { .. });
    let supports_another = node().receive(2, HEARTBEAT).receive(3, Message::Probe { round: 1 }).sends(willing);
    let finishes = node().elected(old('a')).sends(|message| *message == accept(OWN, 0, 'a', 0));
    vec![
        // No node has answered the leader since its election.
        ("a_leader_without_a_quorum_stops", node().elected(None).fire(Timer::Election).outputs(follows)),
        ("a_node_with_a_leader_supports_no_candidate", !supports_another),
        ("a_candidate_needs_promises_to_lead", asks),
        ("a_late_promise_of_an_older_ballot_does_not_count", !late.outputs(leads)),
        ("half_an_answer_does_not_count", !half.outputs(leads)),
        ("a_new_leader_finishes_what_was_begun", finishes),
        ("a_refused_leader_stops", node().elected(None).receive(2, refused).outputs(follows)),
    ]
}

fn learning<P: Like<Replica<char>>>(node: &impl Fn() -> Bench<P>) -> Vec<Check> {
    let mut leader = node().elected(None);
    leader.request(Request::Propose('a')).request(Request::Propose('b'));
    let skips = leader.receive(2, accepted(1)).chosen(1).is_some();
    // Nothing is chosen yet.
    let learn = |message: &Message<char>| matches!(message, Message::Learn { .. });
    let tells = leader.receive(3, Message::Fetch { from: NONE, partial: None }).sends(learn);
    let mut overtaken = node().elected(None);
    let chosen = Message::Learn { slot: NONE, value: Entry::Command('c') };
    overtaken.request(Request::Propose('a')).receive(2, chosen);
    let heartbeat = |message: &Message<char>| matches!(message, Message::Heartbeat { .. });
    let mut voter = node();
    voter.receive(3, accept(Ballot { round: 0, node: NodeId(3) }, 0, 'a', 0)).receive(2, accept(HIGH, 1, 'c', 1));
    vec![
        ("slots_are_applied_in_their_order", !skips),
        ("only_learned_values_are_sent_to_other_nodes", !tells),
        ("the_reported_value_is_the_chosen_one", overtaken.chosen(0) == Some(Entry::Command('c'))),
        ("a_leader_that_has_been_overtaken_stops", overtaken.outputs(follows) && !overtaken.sends(heartbeat)),
        ("a_mark_is_believed_of_its_own_ballot", voter.chosen(0).is_none()),
    ]
}

fn reads<P: Like<Replica<char>>>(node: &impl Fn() -> Bench<P>) -> Vec<Check> {
    let readable = |output: &Output<char>| matches!(output, Output::Readable(_));
    let served_early = node().elected(old('a')).request(Request::Read(1)).outputs(readable);
    let mut outbid = node();
    outbid.receive(3, PREPARE).receive(2, HEARTBEAT);
    let refused = outbid.sends(|message| matches!(message, Message::Refused { .. }));
    let confirmed = outbid.sends(|message| matches!(message, Message::Alive { .. }));
    vec![
        ("a_new_leader_serves_when_it_knows_all", !served_early),
        ("a_read_waits_for_a_quorum", !node().elected(None).request(Request::Read(1)).outputs(readable)),
        ("a_leader_with_a_lower_ballot_is_refused", refused && !confirmed),
    ]
}

fn memory<P: Like<Replica<char>> + Observed>(node: &impl Fn() -> Bench<P>) -> Vec<Check> {
    let restarted = |records: Vec<Record<char>>| {
        let mut node = node();
        records.into_iter().for_each(|record| node.node.replay(record));
        node
    };
    let mut restarts = restarted(vec![Record::Forgotten(7)]);
    let another_life = |message: &Message<char>| matches!(message, Message::Recall { life } if *life != 7);
    let votes = node().receive(2, accept(HIGH, 0, 'a', 0)).out.records.clone();
    let silent = node().node.without_memory(7).is_some_and(|node| {
        let mut node = Bench { node, out: Effects::new() };
        !node.receive(2, Message::Prepare { ballot: HIGH, from: NONE }).sends(promises)
    });
    let mut leader = node().elected(None);
    leader.request(Request::Propose('a')).receive(2, accepted(0)).receive(3, PREPARE);
    let reports = leader.sends(|message| matches!(message, Message::Promise { chosen: Slot(1), .. }));
    vec![
        ("a_restart_without_data_is_another_life", restarts.step(Event::Start).sends(another_life)),
        ("a_restart_restores_every_vote", restarted(votes).node.memory().votes.len() == 1),
        ("a_node_without_its_data_promises_nothing", silent),
        ("a_promise_reports_its_first_slot", reports),
    ]
}
