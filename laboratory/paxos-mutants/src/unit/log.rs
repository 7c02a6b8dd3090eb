//! Unit checks for Multi-Paxos. Each sends a few messages to node 1 of a three-node cluster, and yields its name and
//! whether it passed.

use paxos_messages::{
    Ballot, Observed, Phase, Slot, Vote,
    multi::{Entry, Message, Output, Record, Request, Timer, Until},
};
use paxos_multi::Replica;
use paxos_process::{Effects, Event, NodeId};
use paxos_quorums::Quorums;

use super::{
    Check,
    harness::{Harness, SameInterfaceAs},
};

const OWN_BALLOT: Ballot = Ballot { round: 1, node: NodeId(1) };
const HIGH_BALLOT: Ballot = Ballot { round: 1, node: NodeId(2) };
const FIRST_SLOT: Slot = Slot(0);
const HEARTBEAT: Message<char> =
    Message::Heartbeat { ballot: HIGH_BALLOT, round: 1, chosen: FIRST_SLOT, everywhere: FIRST_SLOT };
/// A `Prepare` from node 3 with a very high ballot.
const PREPARE: Message<char> = Message::Prepare { ballot: Ballot { round: 9, node: NodeId(3) }, from: FIRST_SLOT };

const fn promise(until: Until, accepted: Option<Vote<Entry<char>>>) -> Message<char> {
    Message::Promise { ballot: OWN_BALLOT, from: FIRST_SLOT, until, chosen: FIRST_SLOT, accepted }
}

const fn accept(ballot: Ballot, slot: u64, value: char, chosen_below: u64) -> Message<char> {
    Message::Accept { ballot, slot: Slot(slot), value: Entry::Command(value), chosen: Slot(chosen_below) }
}

const fn accepted(slot: u64) -> Message<char> {
    Message::Accepted { ballot: OWN_BALLOT, slot: Slot(slot) }
}

const fn old_vote(value: char) -> Option<Vote<Entry<char>>> {
    Some(Vote { ballot: Ballot { round: 0, node: NodeId(3) }, value: Entry::Command(value) })
}

fn reports_following(output: &Output<char>) -> bool {
    matches!(output, Output::Follows { .. })
}

fn is_promise(message: &Message<char>) -> bool {
    matches!(message, Message::Promise { .. })
}

impl<P: SameInterfaceAs<Replica<char>>> Harness<P> {
    /// The value that the node reports as chosen in `slot`.
    fn chosen_value(&self, slot: u64) -> Option<Entry<char>> {
        self.out.outputs.iter().find_map(|output| match output {
            Output::Chosen { slot: chosen_slot, value } if *chosen_slot == Slot(slot) => Some(value.clone()),
            _ => None,
        })
    }

    /// Elects the node. It starts an election, and node 2 replies with a promise that reports the vote `accepted`.
    fn elected(mut self, accepted: Option<Vote<Entry<char>>>) -> Self {
        self.request(Request::Campaign).receive(2, promise(Until::End, accepted));
        self
    }
}

pub(super) fn checks<P: SameInterfaceAs<Replica<char>> + Observed>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let new_node = || Harness::new(&make, 3);
    [election_checks(&new_node), learning_checks(&new_node), read_checks(&new_node), recovery_checks(&new_node)]
        .concat()
}

/// Checks a node in a cluster that uses leases.
pub(super) fn lease_checks<P: SameInterfaceAs<Replica<char>>>(make: impl Fn(NodeId, Quorums) -> P) -> Vec<Check> {
    let waits_for_lease = |mut node: Harness<P>| {
        let promises_early = node.receive(3, PREPARE).has_sent(is_promise);
        !promises_early && node.fire(Timer::Suspicion).receive(3, PREPARE).has_sent(is_promise)
    };

    let mut follower = Harness::new(&make, 3);
    let mut restarted = Harness::new(&make, 3);
    follower.receive(2, HEARTBEAT);
    restarted.step(Event::Start);

    vec![
        ("a_follower_waits_for_the_lease_of_its_leader", waits_for_lease(follower)),
        ("a_node_waits_for_earlier_leases_after_a_restart", waits_for_lease(restarted)),
    ]
}

/// Checks a leader with two overlapping reads, each of which has started a confirmation round.
pub(super) fn overlapping_read_checks<P: SameInterfaceAs<Replica<char>>>(
    make: impl Fn(NodeId, Quorums) -> P,
) -> Vec<Check> {
    let mut leader = Harness::new(&make, 3).elected(None);
    leader.request(Request::Read(1)).request(Request::Read(2));
    let mut outputs_after_reply = |round| {
        leader.receive(2, Message::Alive { ballot: OWN_BALLOT, round, learned: FIRST_SLOT });
        leader.out.outputs.clone()
    };

    vec![
        ("an_old_answer_confirms_no_read", outputs_after_reply(0).is_empty()),
        ("an_answer_confirms_only_earlier_reads", outputs_after_reply(1) == [Output::Readable(1)]),
    ]
}

fn election_checks<P: SameInterfaceAs<Replica<char>>>(new_node: &impl Fn() -> Harness<P>) -> Vec<Check> {
    let reports_leading = |output: &Output<char>| matches!(output, Output::Leads { .. });

    let mut candidate = new_node();
    candidate.request(Request::Campaign);
    let requests_promises = !candidate.has_output(reports_leading)
        && candidate.has_sent(|message| matches!(message, Message::Prepare { .. }));

    // This candidate opens a second ballot before the promise for the first one arrives.
    let mut retrying_candidate = new_node();
    retrying_candidate.request(Request::Campaign).request(Request::Campaign).receive(2, promise(Until::End, None));

    // This candidate receives only the first page of a promise.
    let mut partly_promised = new_node();
    partly_promised.request(Request::Campaign).receive(2, promise(Until::Next(Slot(1)), None));

    // No node has replied to this leader since its election.
    let stops_without_quorum = new_node().elected(None).fire(Timer::Election).has_output(reports_following);
    let refusal = Message::Refused { ballot: OWN_BALLOT, promised: HIGH_BALLOT, phase: Phase::Decide };

    let is_willing = |message: &Message<char>| matches!(message, Message::Willing { .. });
    let supports_rival = new_node().receive(2, HEARTBEAT).receive(3, Message::Probe { round: 1 }).has_sent(is_willing);
    let reproposes_old_value =
        new_node().elected(old_vote('a')).has_sent(|message| *message == accept(OWN_BALLOT, 0, 'a', 0));

    vec![
        ("a_leader_without_a_quorum_stops", stops_without_quorum),
        ("a_node_with_a_leader_supports_no_candidate", !supports_rival),
        ("a_candidate_needs_promises_to_lead", requests_promises),
        ("a_late_promise_of_an_older_ballot_does_not_count", !retrying_candidate.has_output(reports_leading)),
        ("half_an_answer_does_not_count", !partly_promised.has_output(reports_leading)),
        ("a_new_leader_finishes_what_was_begun", reproposes_old_value),
        ("a_refused_leader_stops", new_node().elected(None).receive(2, refusal).has_output(reports_following)),
    ]
}

fn learning_checks<P: SameInterfaceAs<Replica<char>>>(new_node: &impl Fn() -> Harness<P>) -> Vec<Check> {
    // Node 2 votes only in slot 1, so slot 0 stays open and the leader has no learned values to send.
    let mut leader = new_node().elected(None);
    leader.request(Request::Propose('a')).request(Request::Propose('b'));
    let skips_slot = leader.receive(2, accepted(1)).chosen_value(1).is_some();
    let is_learn = |message: &Message<char>| matches!(message, Message::Learn { .. });
    let sends_unchosen_value = leader.receive(3, Message::Fetch { from: FIRST_SLOT, partial: None }).has_sent(is_learn);

    // This leader finds out that another value was chosen in the slot of its proposal.
    let mut old_leader = new_node().elected(None);
    let other_value_chosen = Message::Learn { slot: FIRST_SLOT, value: Entry::Command('c') };
    old_leader.request(Request::Propose('a')).receive(2, other_value_chosen);
    let is_heartbeat = |message: &Message<char>| matches!(message, Message::Heartbeat { .. });
    let old_leader_stops = old_leader.has_output(reports_following) && !old_leader.has_sent(is_heartbeat);

    // A new leader reports that slot 0 is chosen, but this node's vote in it is from an older ballot.
    let mut voter = new_node();
    voter.receive(3, accept(Ballot { round: 0, node: NodeId(3) }, 0, 'a', 0));
    voter.receive(2, accept(HIGH_BALLOT, 1, 'c', 1));

    vec![
        ("slots_are_applied_in_their_order", !skips_slot),
        ("only_learned_values_are_sent_to_other_nodes", !sends_unchosen_value),
        ("the_reported_value_is_the_chosen_one", old_leader.chosen_value(0) == Some(Entry::Command('c'))),
        ("a_leader_that_has_been_overtaken_stops", old_leader_stops),
        ("a_mark_is_believed_of_its_own_ballot", voter.chosen_value(0).is_none()),
    ]
}

fn read_checks<P: SameInterfaceAs<Replica<char>>>(new_node: &impl Fn() -> Harness<P>) -> Vec<Check> {
    let is_readable = |output: &Output<char>| matches!(output, Output::Readable(_));
    let served_early = new_node().elected(old_vote('a')).request(Request::Read(1)).has_output(is_readable);

    // This follower has promised a higher ballot than the heartbeat's.
    let mut follower = new_node();
    follower.receive(3, PREPARE).receive(2, HEARTBEAT);
    let refused = follower.has_sent(|message| matches!(message, Message::Refused { .. }));
    let confirmed = follower.has_sent(|message| matches!(message, Message::Alive { .. }));

    vec![
        ("a_new_leader_serves_when_it_knows_all", !served_early),
        ("a_read_waits_for_a_quorum", !new_node().elected(None).request(Request::Read(1)).has_output(is_readable)),
        ("a_leader_with_a_lower_ballot_is_refused", refused && !confirmed),
    ]
}

fn recovery_checks<P: SameInterfaceAs<Replica<char>> + Observed>(new_node: &impl Fn() -> Harness<P>) -> Vec<Check> {
    let restart_from = |records: Vec<Record<char>>| {
        let mut restarted = new_node();
        for record in records {
            restarted.node.replay(record);
        }
        restarted
    };

    let old_incarnation = 7;
    let mut recovering_node = restart_from(vec![Record::Forgotten(old_incarnation)]);
    let uses_new_incarnation = recovering_node
        .step(Event::Start)
        .has_sent(|message| matches!(message, Message::Recall { incarnation } if *incarnation != old_incarnation));

    let vote_records = new_node().receive(2, accept(HIGH_BALLOT, 0, 'a', 0)).out.records.clone();
    let withholds_promise = new_node().node.without_memory(old_incarnation).is_some_and(|node| {
        let mut without_disk = Harness { node, out: Effects::new() };
        !without_disk.receive(2, Message::Prepare { ballot: HIGH_BALLOT, from: FIRST_SLOT }).has_sent(is_promise)
    });

    let mut leader = new_node().elected(None);
    leader.request(Request::Propose('a')).receive(2, accepted(0)).receive(3, PREPARE);
    let reports_chosen_slots = leader.has_sent(|message| matches!(message, Message::Promise { chosen: Slot(1), .. }));

    vec![
        ("a_restart_without_data_is_another_incarnation", uses_new_incarnation),
        ("a_restart_restores_every_vote", restart_from(vote_records).node.memory().votes.len() == 1),
        ("a_node_without_its_data_promises_nothing", withholds_promise),
        ("a_promise_reports_its_first_slot", reports_chosen_slots),
    ]
}
