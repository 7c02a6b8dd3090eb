//! Unit tests for the failure detector, reads and leadership transfer.

use alloc::vec::Vec;

use paxos_messages::{
    Slot,
    multi::{Output, Refusal, Timer},
};
use paxos_process::{NodeId, NodeSet, TimerOp};
use paxos_quorums::Quorums;

use crate::{Detector, Handover, Reads};

type Effects = paxos_messages::multi::Effects<u64>;

const ME: NodeId = NodeId(1);
const OTHER: NodeId = NodeId(2);
const THIRD: NodeId = NodeId(3);

fn majority(n: u8) -> Quorums {
    Quorums::majority(NodeSet::first(n)).unwrap()
}

/// A quorum of willing nodes, including this one, starts exactly one election for each `Probe` or `PreVote`.
#[test]
fn a_quorum_of_willing_nodes_starts_one_election() {
    let (mut detector, mut out) = (Detector::new(ME, majority(5)), Effects::new());
    assert!(!detector.on_willing(OTHER, 0), "this node has asked no question");
    assert!(!detector.on_election_timeout(&mut out));
    assert_eq!(detector.round(), 1, "the other nodes must be asked");
    assert_eq!(out.timers, [TimerOp::Set(Timer::Election), TimerOp::Cancel(Timer::Suspicion)]);
    assert!(!detector.on_willing(OTHER, 0), "an answer to an earlier question does not count");
    assert!(!detector.on_willing(OTHER, 1) && !detector.on_willing(OTHER, 1), "each node counts once");
    assert!(detector.on_willing(THIRD, 1));
    assert!(!detector.on_willing(NodeId(4), 1), "one election for each question");
    detector.on_election_timeout(&mut out);
    assert!(!detector.on_willing(OTHER, 1) && !detector.on_willing(OTHER, 2));
    detector.heard(THIRD, &mut out);
    assert!(!detector.on_willing(THIRD, 2), "the node has a leader again");
}

#[test]
fn a_node_that_is_a_quorum_asks_no_other_node() {
    let is_alone = |quorums| Detector::new(ME, quorums).on_election_timeout(&mut Effects::new());
    let flexible = |phase1, phase2| Quorums::flexible(NodeSet::first(3), phase1, phase2).unwrap();
    assert!(is_alone(majority(1)));
    assert!(!is_alone(flexible(3, 1)), "the node cannot elect itself");
    assert!(!is_alone(flexible(1, 3)), "the node cannot choose a value alone");
}

#[test]
fn a_node_follows_a_leader_until_the_timer_fires() {
    let (mut detector, mut out) = (Detector::new(ME, majority(3)), Effects::new());
    assert!(detector.heard(THIRD, &mut out), "the leader is new");
    assert!(!detector.heard(THIRD, &mut out), "the leader is known");
    assert_eq!(detector.leader(), Some(THIRD));
    detector.on_election_timeout(&mut out);
    assert_eq!(detector.leader(), None);
    detector.elected(&mut out);
    assert_eq!(detector.leader(), Some(ME), "a leader follows itself");
    detector.deposed(&mut out);
    assert_eq!(detector.leader(), None);
}

/// A follower refuses to replace its leader only for the minimum election timeout after each message from that leader.
#[test]
fn a_follower_that_suspects_its_leader_helps_to_replace_it() {
    let (mut detector, mut out) = (Detector::new(ME, majority(3)), Effects::new());
    assert!(detector.is_willing(), "a new node has no leader");
    detector.suspect();
    assert!(!detector.on_willing(OTHER, 0), "this node has asked no question");
    for _ in 0..2 {
        detector.heard(THIRD, &mut out);
        assert!(out.timers.contains(&TimerOp::Set(Timer::Suspicion)) && !detector.is_willing());
        detector.suspect();
        assert!(detector.is_willing());
        assert_eq!(detector.leader(), Some(THIRD), "clients still find the leader");
        detector.election_goes_on(&mut out);
        assert!(detector.is_willing(), "the first candidate may fail too");
    }
    assert!(!detector.on_willing(OTHER, 0), "this node has asked no question");
    detector.elected(&mut out);
    assert_eq!(out.timers[out.timers.len() - 2..], [TimerOp::Cancel(Timer::Suspicion), TimerOp::Set(Timer::Heartbeat)]);
    detector.suspect();
    assert!(!detector.is_willing(), "a leader does not help to replace itself");
}

/// A follower restarts its timers when it votes for its leader's proposal. Voting for another proposer has no effect,
/// and neither does the leader's own vote.
#[test]
fn a_vote_for_the_leader_restarts_the_timers() {
    let (mut detector, mut out) = (Detector::new(ME, majority(3)), Effects::new());
    detector.voted_for(THIRD, &mut out);
    assert_eq!((detector.leader(), out.timers.len()), (None, 0), "only a heartbeat makes a leader known");
    detector.heard(THIRD, &mut out);
    detector.suspect();
    out.timers.clear();
    detector.voted_for(OTHER, &mut out);
    assert!(detector.is_willing() && out.timers.is_empty());
    detector.voted_for(THIRD, &mut out);
    assert_eq!(out.timers, [Timer::Election, Timer::Suspicion].map(TimerOp::Set));
    assert!(!detector.is_willing());
    detector.elected(&mut out);
    out.timers.clear();
    detector.voted_for(ME, &mut out);
    assert_eq!(out.timers, [], "the timer of a leader checks whether a quorum answers");
}

/// At each check, a leader counts only the replies that have arrived since the previous check.
#[test]
fn a_leader_counts_answers_since_its_last_check() {
    for (quorums, needed) in
        [(majority(1), 0), (majority(4), 2), (Quorums::flexible(NodeSet::first(5), 4, 2).unwrap(), 1)]
    {
        let (mut detector, mut out) = (Detector::new(ME, quorums), Effects::new());
        detector.elected(&mut out);
        for answers in 0..4 {
            quorums.members().without(ME).iter().take(answers).for_each(|id| detector.alive(id));
            assert_eq!(detector.has_quorum(&mut out), needed <= answers.min(quorums.members().len() - 1), "{answers}");
        }
        assert_eq!(detector.has_quorum(&mut out), needed == 0, "answers before the last check do not count");
    }
}

/// A lease's timer starts one heartbeat before the heartbeat that a quorum must acknowledge, and the lease ends when
/// that timer fires. Replies to earlier heartbeats don't count.
#[test]
fn a_lease_ends_with_a_timer_that_started_before_its_heartbeat() {
    let (quorums, mut reads, mut out) = (majority(3), Reads::new(), Effects::new());
    reads.set_leased(true);
    let answer = |reads: &mut Reads, from, round| {
        assert!(!reads.answer(from, round, &quorums, &mut Effects::new()), "no read waits");
        reads.has_lease()
    };
    reads.tick(&mut out);
    assert_eq!((reads.round(), &out.timers[..]), (0, &[TimerOp::Set(Timer::Lease(1))][..]));
    assert!(!answer(&mut reads, ME, 0) && !answer(&mut reads, OTHER, 0), "the heartbeat of the lease was not sent yet");
    reads.tick(&mut out);
    assert!(!answer(&mut reads, ME, 1) && !answer(&mut reads, THIRD, 0));
    assert!(answer(&mut reads, OTHER, 1), "a quorum has answered");
    reads.tick(&mut out);
    assert!(answer(&mut reads, ME, 2), "the first lease lasts while the next one waits for its answers");
    reads.end_lease(1);
    assert!(!reads.has_lease(), "the next lease has only one answer");
    assert!(answer(&mut reads, OTHER, 2));
    reads.give_up(None, &mut Effects::new());
    assert!(!reads.has_lease() && !answer(&mut reads, THIRD, 2), "this node no longer leads");
}

/// With leases, a node votes for another node only if it hasn't heard from a leader for the minimum election timeout.
/// After a restart it doesn't know when the last message arrived, so it waits for that whole timeout.
#[test]
fn a_follower_waits_before_it_votes() {
    let (mut detector, mut out) = (Detector::new(ME, majority(3)), Effects::new());
    detector.set_leased(true);
    detector.start(&mut out);
    assert!(!detector.may_vote() && !detector.may_campaign());
    assert!(detector.suspect(), "the node may start the election now");
    assert!(detector.may_vote() && !detector.suspect());
    detector.heard(OTHER, &mut out);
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
    let (mut detector, mut out) = (Detector::new(ME, majority(3)), Effects::new());
    detector.set_leased(true);
    detector.heard(OTHER, &mut out);
    assert!(detector.may_vote_without(NodeSet::only(OTHER)));
    detector.heard(THIRD, &mut out);
    assert!(!detector.may_vote_without(NodeSet::only(THIRD)));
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
fn a_read_waits_for_answers_to_a_later_heartbeat() {
    let quorums = majority(3);
    for (sequence, overlap) in (0..5_usize.pow(6)).flat_map(|sequence| [(sequence, false), (sequence, true)]) {
        let (mut reads, mut out, mut next) = (Reads::new(), Effects::new(), 0);
        reads.set_overlapping(overlap);
        // The round in which each read was requested, and the round and sender of each reply.
        let (mut came, mut answers) = (Vec::new(), Vec::<(u64, NodeId)>::new());
        for turn in 0..6_u32 {
            let (before, round) = (out.outputs.len(), reads.round());
            let begins = match sequence / 5_usize.pow(turn) % 5 {
                0 => {
                    came.push(round);
                    next += 1;
                    reads.ask(next - 1)
                }
                which => {
                    let round = if which < 4 { round } else { round.saturating_sub(1) };
                    let from = NodeId(which.min(3) as u8);
                    answers.push((round, from));
                    reads.answer(from, round, &quorums, &mut out)
                }
            };
            assert_eq!(begins, reads.round() == round + 1, "a new round starts only if the result says so");
            let later = |came| answers.iter().filter(move |(round, _)| came < *round).map(|(_, from)| *from);
            let is_confirmed = |came| 2 <= later(came).collect::<NodeSet>().len();
            for output in &out.outputs[before..] {
                let Output::Readable(read) = output else { panic!("{output:?}") };
                let came = came[usize::try_from(*read).unwrap()];
                assert!(is_confirmed(came), "read {read} was requested in round {came}: {answers:?}");
            }
            let confirmed = came.iter().filter(|came| is_confirmed(**came)).count();
            assert!(!overlap || out.outputs.len() == confirmed, "no read waits longer: {came:?}, {answers:?}");
            assert!(!overlap || reads.round() == next, "each read begins its round at once");
        }
        let answered = out.outputs.len() as u64;
        reads.give_up(None, &mut out);
        assert_eq!(out.outputs.len() as u64, next, "each read has one answer");
        let why = Refusal::NotLeader(None);
        let given_up = (answered..next).map(|read| Output::Unreadable { read, why });
        assert!(out.outputs.iter().skip(answered as usize).cloned().eq(given_up));
    }
}

#[test]
fn a_successor_has_caught_up_when_it_lacks_no_more_than_a_round_has_brought() {
    let (successor, mut handover) = (NodeId(2), Handover::new(true));
    assert!(handover.request(successor, Slot(2), Slot(5)) && !handover.request(successor, Slot(2), Slot(7)));
    let (mut after_timeout, mut behind) = (handover.clone(), handover.clone());
    let answer = |handover: &mut Handover, (reached, end)| handover.answer(successor, Slot(reached), Slot(end));
    assert_eq!([(4, 5), (5, 8), (8, 8)].map(|it| answer(&mut handover, it)), [false, true, false]);
    assert_eq!([(5, 9), (8, 9), (9, 13)].map(|it| answer(&mut behind, it)), [false, false, true]);
    answer(&mut after_timeout, (4, 9));
    after_timeout.on_election_timeout(Slot(9));
    assert_eq!([(8, 9), (9, 15)].map(|it| answer(&mut after_timeout, it)), [false, false]);
}

#[test]
fn a_request_for_another_successor_does_not_end_a_round() {
    let mut handover = Handover::new(true);
    assert!([2, 3].iter().all(|node| handover.request(NodeId(*node), Slot(0), Slot(1))));
    assert_eq!([2, 3].map(|node| handover.answer(NodeId(node), Slot(1), Slot(1))), [true, false]);
}
