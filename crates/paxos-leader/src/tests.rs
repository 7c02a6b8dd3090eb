//! Unit tests for the failure detector, reads and leadership transfer.
//!
//! The node under test is n1. Before an election, a node *probes* the others (`Probe` or `PreVote`). Those that have
//! also stopped hearing from a leader reply that they are *willing* to elect one.

use alloc::vec::Vec;

use paxos_messages::{
    Slot,
    multi::{Output, Refusal, Timer},
};
use paxos_process::{NodeId, NodeSet, TimerOp};
use paxos_quorums::{Joint, Quorums};

use crate::{Detector, LeadershipTransfer, Reads};

type Effects = paxos_messages::multi::Effects<u64>;

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);

fn majority(node_count: u8) -> Quorums {
    Quorums::majority(NodeSet::first(node_count)).unwrap()
}

/// A quorum of willing nodes, including this one, starts exactly one election for each `Probe` or `PreVote`.
#[test]
fn a_quorum_of_willing_nodes_starts_one_election() {
    let mut detector = Detector::new(N1, majority(5));
    let mut out = Effects::new();
    assert!(!detector.on_willing(N2, 0), "this node has asked no question");

    assert!(!detector.on_election_timeout(&mut out));
    assert_eq!(detector.round(), 1, "the other nodes must be asked");
    assert_eq!(out.timers, [TimerOp::Set(Timer::Election), TimerOp::Cancel(Timer::Suspicion)]);
    assert!(!detector.on_willing(N2, 0), "an answer to an earlier question does not count");
    assert!(!detector.on_willing(N2, 1) && !detector.on_willing(N2, 1), "each node counts once");
    assert!(detector.on_willing(N3, 1));
    assert!(!detector.on_willing(NodeId(4), 1), "one election for each question");

    detector.on_election_timeout(&mut out);
    assert!(!detector.on_willing(N2, 1) && !detector.on_willing(N2, 2));
    detector.on_leader_message(N3, &mut out);
    assert!(!detector.on_willing(N3, 2), "the node has a leader again");
}

#[test]
fn a_node_skips_the_probe_only_if_it_is_a_quorum_by_itself() {
    let can_campaign_alone = |quorums| Detector::new(N1, quorums).on_election_timeout(&mut Effects::new());
    let flexible = |phase1, phase2| Quorums::flexible(NodeSet::first(3), phase1, phase2).unwrap();

    assert!(can_campaign_alone(majority(1)));
    assert!(!can_campaign_alone(flexible(3, 1)), "the node cannot elect itself");
    assert!(!can_campaign_alone(flexible(1, 3)), "the node cannot choose a value alone");
}

#[test]
fn a_node_follows_a_leader_until_the_timer_fires() {
    let mut detector = Detector::new(N1, majority(3));
    let mut out = Effects::new();
    assert!(detector.on_leader_message(N3, &mut out), "the leader is new");
    assert!(!detector.on_leader_message(N3, &mut out), "the leader is known");
    assert_eq!(detector.leader(), Some(N3));

    detector.on_election_timeout(&mut out);
    assert_eq!(detector.leader(), None);

    detector.elected(&mut out);
    assert_eq!(detector.leader(), Some(N1), "a leader follows itself");
    detector.deposed(&mut out);
    assert_eq!(detector.leader(), None);
}

/// A follower refuses to replace its leader only for the minimum election timeout after each message from that leader.
#[test]
fn a_follower_that_suspects_its_leader_helps_to_replace_it() {
    let mut detector = Detector::new(N1, majority(3));
    let mut out = Effects::new();
    assert!(detector.grants_pre_vote(), "a new node has no leader");
    detector.suspect();
    assert!(!detector.on_willing(N2, 0), "this node has asked no question");

    for _ in 0..2 {
        detector.on_leader_message(N3, &mut out);
        assert!(out.timers.contains(&TimerOp::Set(Timer::Suspicion)) && !detector.grants_pre_vote());
        detector.suspect();
        assert!(detector.grants_pre_vote());
        assert_eq!(detector.leader(), Some(N3), "clients still find the leader");
        detector.restart_election_timer(&mut out);
        assert!(detector.grants_pre_vote(), "the first candidate may fail too");
    }
    assert!(!detector.on_willing(N2, 0), "this node has asked no question");

    detector.elected(&mut out);
    assert_eq!(out.timers[out.timers.len() - 2..], [TimerOp::Cancel(Timer::Suspicion), TimerOp::Set(Timer::Heartbeat)]);
    detector.suspect();
    assert!(!detector.grants_pre_vote(), "a leader does not help to replace itself");
}

/// A follower restarts its timers when it votes for its leader's proposal. Voting for another proposer has no effect,
/// and neither does the leader's own vote.
#[test]
fn a_vote_for_the_leader_restarts_the_timers() {
    let mut detector = Detector::new(N1, majority(3));
    let mut out = Effects::new();
    detector.voted_for(N3, &mut out);
    assert_eq!((detector.leader(), out.timers.len()), (None, 0), "only a heartbeat makes a leader known");

    detector.on_leader_message(N3, &mut out);
    detector.suspect();
    out.timers.clear();
    detector.voted_for(N2, &mut out);
    assert!(detector.grants_pre_vote() && out.timers.is_empty());

    detector.voted_for(N3, &mut out);
    assert_eq!(out.timers, [Timer::Election, Timer::Suspicion].map(TimerOp::Set));
    assert!(!detector.grants_pre_vote());

    detector.elected(&mut out);
    out.timers.clear();
    detector.voted_for(N1, &mut out);
    assert_eq!(out.timers, [], "the timer of a leader checks whether a quorum answers");
}

/// At each check, a leader counts only the replies that have arrived since the previous check.
#[test]
fn a_leader_counts_only_replies_since_its_last_check() {
    for (quorums, required_replies) in
        [(majority(1), 0), (majority(4), 2), (Quorums::flexible(NodeSet::first(5), 4, 2).unwrap(), 1)]
    {
        let mut detector = Detector::new(N1, quorums);
        let mut out = Effects::new();
        detector.elected(&mut out);

        for reply_count in 0..4 {
            for id in quorums.members().without(N1).iter().take(reply_count) {
                detector.on_heartbeat_reply(id);
            }
            let received_replies = reply_count.min(quorums.members().len() - 1);
            assert_eq!(detector.check_quorum(&mut out), received_replies >= required_replies, "{reply_count}");
        }
        assert_eq!(
            detector.check_quorum(&mut out),
            required_replies == 0,
            "answers before the last check do not count"
        );
    }
}

/// A lease's timer starts one heartbeat before the heartbeat that a quorum must acknowledge, and the lease ends when
/// that timer fires. Replies to earlier heartbeats don't count.
#[test]
fn a_lease_lasts_from_a_quorum_of_replies_until_its_timer_fires() {
    let quorums = majority(3);
    let mut reads = Reads::new();
    let mut out = Effects::new();
    reads.set_leased(true);
    // Delivers a heartbeat reply, and returns whether the leader then holds a lease.
    let has_lease_after_reply = |reads: &mut Reads, from, round| {
        assert!(!reads.confirm(from, round, &Joint::only(quorums), &mut Effects::new()), "no read waits");
        reads.has_lease()
    };

    // The first tick only starts the timer of lease 1.
    reads.tick(&mut out);
    assert_eq!((reads.round(), &out.timers[..]), (0, &[TimerOp::Set(Timer::Lease(1))][..]));
    assert!(
        !has_lease_after_reply(&mut reads, N1, 0) && !has_lease_after_reply(&mut reads, N2, 0),
        "the heartbeat of the lease was not sent yet"
    );

    // The second tick requests lease 1 in round 1.
    reads.tick(&mut out);
    assert!(!has_lease_after_reply(&mut reads, N1, 1) && !has_lease_after_reply(&mut reads, N3, 0));
    assert!(has_lease_after_reply(&mut reads, N2, 1), "a quorum has answered");

    // The third tick requests lease 2 in round 2.
    reads.tick(&mut out);
    assert!(has_lease_after_reply(&mut reads, N1, 2), "the first lease lasts while the next one waits for its answers");
    reads.end_lease(1);
    assert!(!reads.has_lease(), "the next lease has only one answer");
    assert!(has_lease_after_reply(&mut reads, N2, 2));

    reads.fail_all(None, &mut Effects::new());
    assert!(!reads.has_lease() && !has_lease_after_reply(&mut reads, N3, 2), "this node no longer leads");
}

/// With leases, a node votes for another node only if it hasn't heard from a leader for the minimum election timeout.
/// After a restart it doesn't know when the last message arrived, so it waits for that whole timeout.
#[test]
fn a_follower_waits_for_leases_to_expire_before_voting() {
    let mut detector = Detector::new(N1, majority(3));
    let mut out = Effects::new();
    detector.set_leased(true);

    detector.start(&mut out);
    assert!(!detector.may_vote() && !detector.try_campaign());
    assert!(detector.suspect(), "the node may start the election now");
    assert!(detector.may_vote() && !detector.suspect());

    detector.on_leader_message(N2, &mut out);
    assert!(!detector.may_vote());
    detector.suspect();
    assert!(detector.may_vote());

    detector.elected(&mut out);
    assert!(detector.may_vote(), "this ends its own lease");
}

/// Outdated voters can elect one node while another holds a lease, so neither a newer leader nor the node's own
/// election ends the wait.
#[test]
fn a_follower_waits_for_every_leader_that_it_has_followed() {
    let mut detector = Detector::new(N1, majority(3));
    let mut out = Effects::new();
    detector.set_leased(true);
    detector.on_leader_message(N2, &mut out);
    assert!(detector.may_vote_without(NodeSet::only(N2)));

    detector.on_leader_message(N3, &mut out);
    assert!(!detector.may_vote_without(NodeSet::only(N3)));

    detector.elected(&mut out);
    assert!(!detector.may_vote() && !out.timers.contains(&TimerOp::Cancel(Timer::Suspicion)));
    detector.deposed(&mut out);
    assert!(!detector.may_vote());

    detector.suspect();
    assert!(detector.may_vote());
}

/// A read may be served only after a quorum has replied to a heartbeat that was sent after the read was requested. This
/// holds for every sequence of six reads and replies, even if rounds overlap.
#[test]
fn a_read_waits_for_replies_to_a_later_heartbeat() {
    let quorums = majority(3);
    for (sequence, is_overlapping) in (0..5_usize.pow(6)).flat_map(|sequence| [(sequence, false), (sequence, true)]) {
        let mut reads = Reads::new();
        let mut out = Effects::new();
        let mut read_count = 0;
        reads.set_overlapping(is_overlapping);
        // The round in which each read was requested, and the round and sender of each reply.
        let mut request_rounds = Vec::new();
        let mut replies = Vec::<(u64, NodeId)>::new();

        // Each base-5 digit of `sequence` is one step: 0 requests a read, 1 to 3 are replies from that node in the
        // current round, and 4 is a reply from n3 in the previous round.
        for step in 0..6_u32 {
            let earlier_output_count = out.outputs.len();
            let round = reads.round();
            let starts_round = match sequence / 5_usize.pow(step) % 5 {
                0 => {
                    request_rounds.push(round);
                    read_count += 1;
                    reads.enqueue(read_count - 1)
                }
                digit => {
                    let round = if digit < 4 { round } else { round.saturating_sub(1) };
                    let from = NodeId(digit.min(3) as u8);
                    replies.push((round, from));
                    reads.confirm(from, round, &Joint::only(quorums), &mut out)
                }
            };
            assert_eq!(starts_round, reads.round() == round + 1, "a new round starts only if the result says so");

            let repliers_after =
                |request_round| replies.iter().filter(move |(round, _)| *round > request_round).map(|(_, from)| *from);
            let is_confirmed = |request_round| repliers_after(request_round).collect::<NodeSet>().len() >= 2;
            // A read may be reported only once two nodes have replied in a later round.
            for output in &out.outputs[earlier_output_count..] {
                let Output::Readable(read_id) = output else { panic!("{output:?}") };
                let request_round = request_rounds[usize::try_from(*read_id).unwrap()];
                assert!(
                    is_confirmed(request_round),
                    "read {read_id} was requested in round {request_round}: {replies:?}"
                );
            }

            let confirmed_count = request_rounds.iter().filter(|round| is_confirmed(**round)).count();
            assert!(
                !is_overlapping || out.outputs.len() == confirmed_count,
                "no read waits longer: {request_rounds:?}, {replies:?}"
            );
            assert!(!is_overlapping || reads.round() == read_count, "each read begins its round at once");
        }

        // When the node stops leading, every remaining read fails, in order.
        let served_count = out.outputs.len() as u64;
        reads.fail_all(None, &mut out);
        assert_eq!(out.outputs.len() as u64, read_count, "each read has one answer");
        let reason = Refusal::NotLeader(None);
        let failed_reads = (served_count..read_count).map(|read_id| Output::Unreadable { read: read_id, why: reason });
        assert!(out.outputs.iter().skip(served_count as usize).cloned().eq(failed_reads));
    }
}

#[test]
fn a_successor_catches_up_when_it_is_missing_no_more_than_it_just_received() {
    let successor = NodeId(2);
    let mut transfer = LeadershipTransfer::new(true);
    assert!(transfer.request(successor, Slot(2), Slot(5)) && !transfer.request(successor, Slot(2), Slot(7)));
    let mut after_timeout = transfer.clone();
    let mut lagging = transfer.clone();

    // Each report is a pair: the slot that the successor has reached, and the end of the leader's log.
    let has_caught_up = |transfer: &mut LeadershipTransfer, (reached, log_end)| {
        transfer.on_reply(successor, Slot(reached), Slot(log_end))
    };
    assert_eq!([(4, 5), (5, 8), (8, 8)].map(|report| has_caught_up(&mut transfer, report)), [false, true, false]);
    assert_eq!([(5, 9), (8, 9), (9, 13)].map(|report| has_caught_up(&mut lagging, report)), [false, false, true]);

    // An election timeout starts a new round, so the progress made before it no longer counts.
    has_caught_up(&mut after_timeout, (4, 9));
    after_timeout.on_election_timeout(Slot(9));
    assert_eq!([(8, 9), (9, 15)].map(|report| has_caught_up(&mut after_timeout, report)), [false, false]);
}

#[test]
fn a_request_for_another_successor_does_not_end_a_round() {
    let mut transfer = LeadershipTransfer::new(true);
    assert!([2, 3].iter().all(|node| transfer.request(NodeId(*node), Slot(0), Slot(1))));
    // n2 catches up first, which cancels the transfer to n3.
    assert_eq!([2, 3].map(|node| transfer.on_reply(NodeId(node), Slot(1), Slot(1))), [true, false]);
}
