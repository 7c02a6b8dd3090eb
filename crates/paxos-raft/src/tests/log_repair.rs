//! Exhaustive tests over all pairs of short logs that can occur in Raft. They check that a leader makes a follower's
//! log match its own.

use alloc::collections::VecDeque;

use paxos_messages::multi::SnapshotPart;

use super::*;
use crate::Log;

/// All logs of up to four entries from terms 1 to 3, each represented by its entries' terms, which never decrease.
fn all_logs() -> Vec<Vec<u64>> {
    let mut logs = vec![vec![]];
    for length in 0..4 {
        let prefixes: Vec<_> = logs.iter().filter(|terms: &&Vec<u64>| terms.len() == length).cloned().collect();
        let extend_by_one =
            |terms: Vec<u64>| (terms.last().copied().unwrap_or(1)..=3).map(move |term| [&terms[..], &[term]].concat());
        logs.extend(prefixes.into_iter().flat_map(extend_by_one));
    }
    logs
}

/// All pairs of these logs that can exist at the same time. A term's entries all come from one leader, so two logs that
/// both have entries from that term must be identical before the first of them (§5.3, Log Matching).
fn log_pairs() -> impl Iterator<Item = (Vec<u64>, Vec<u64>)> {
    // The terms before the first entry from `term`, or `None` if the log has no such entry.
    let prefix_before = |terms: &[u64], term: u64| {
        terms.iter().position(|entry_term| *entry_term == term).map(|slot| terms[..slot].to_vec())
    };

    let all_pairs =
        all_logs().into_iter().flat_map(|left| all_logs().into_iter().map(move |right| (left.clone(), right)));
    all_pairs.filter(move |(left, right)| {
        (1..=3).all(|term| match (prefix_before(left, term), prefix_before(right, term)) {
            (Some(left_prefix), Some(right_prefix)) => left_prefix == right_prefix,
            _ => true,
        })
    })
}

/// Builds a log whose entries have these terms. Each entry's value is the list of terms up to and including its own, so
/// two logs with the same terms up to a slot have the same entry in it, as they would in Raft.
fn log_with_terms(terms: &[u64]) -> Log<Vec<u64>> {
    let mut log = Log::new(0);
    for (slot, term) in (0..).zip(terms) {
        log.write(Slot(slot), Term(*term), Entry::Command(terms[..=usize::try_from(slot).unwrap()].to_vec()));
    }
    log
}

fn common_prefix_len(left: &[u64], right: &[u64]) -> u64 {
    left.iter().zip(right).take_while(|(a, b)| a == b).count() as u64
}

/// The leader backs up through its log until the two logs match. Every step must make progress, and none may go back
/// too far.
#[test]
fn the_leader_finds_the_common_prefix_of_two_logs() {
    let mut max_steps = 0;
    for (leader_terms, follower_terms) in log_pairs() {
        let leader = log_with_terms(&leader_terms);
        let follower = log_with_terms(&follower_terms);

        let mut next_index = leader.end();
        let mut steps = 0;
        while follower.position(next_index) != leader.position(next_index) {
            // The follower rejects the leader's position with a hint, and the leader backs up to that hint.
            let before = leader.position(next_index).unwrap();
            let hint = follower.position(follower.match_point(before)).unwrap();
            let new_next_index = leader.match_point(hint);

            assert!(
                new_next_index < next_index,
                "{leader_terms:?} {follower_terms:?}: from {next_index} to {new_next_index}"
            );
            assert!(
                new_next_index >= Slot(common_prefix_len(&leader_terms, &follower_terms)),
                "{leader_terms:?} {follower_terms:?}: {new_next_index} is too far back"
            );
            next_index = new_next_index;
            steps += 1;
        }
        max_steps = max_steps.max(steps);
    }

    assert_eq!(max_steps, 2, "at most one step for each different term");
}

/// For any two logs, a candidate must be elected if and only if its log is at least as up-to-date as the other node's.
/// It must then make that node's log match its own, whatever it contained before.
#[test]
fn an_up_to_date_candidate_wins_and_repairs_the_other_log() {
    for (candidate_terms, follower_terms) in log_pairs() {
        let replica_with_log = |id, terms: &[u64]| {
            let mut replica = Replica::new(NodeId(id), majority(2), Options::default()).tuned(Tuning::NONE);
            replica.replay(Record::Term(Term(3)));
            for record in log_with_terms(terms).checkpoint() {
                replica.replay(record);
            }
            replica
        };
        let mut nodes = [replica_with_log(1, &candidate_terms), replica_with_log(2, &follower_terms)];

        // The first node campaigns. Each queued event is paired with the index of its recipient.
        let mut queue = VecDeque::from([(0, Event::Request(Request::Campaign))]);
        let mut message_count = 0;
        while let Some((recipient_index, event)) = queue.pop_front() {
            let mut out = Effects::new();
            nodes[recipient_index].step(event, &mut out);

            let from = NodeId(recipient_index as u8 + 1);
            for sent in out.sends.into_iter().chain(out.sends_after_sync) {
                message_count += sent.to.len();
                let event = Event::Receive { from, message: sent.message };
                queue.extend(sent.to.iter().map(|node| (usize::from(node.0) - 1, event.clone())));
            }
        }

        let [candidate, follower] = &nodes;
        let is_up_to_date = last_position(&candidate_terms) >= last_position(&follower_terms);
        assert_eq!(candidate.serves(), is_up_to_date, "{candidate_terms:?} {follower_terms:?}");
        if is_up_to_date {
            assert_eq!(candidate.log().last(), follower.log().last());
            for slot in (0..candidate.log().end().0).map(Slot) {
                assert_eq!(
                    candidate.log().entry(slot),
                    follower.log().entry(slot),
                    "{candidate_terms:?} {follower_terms:?}"
                );
            }
        }
        assert!(message_count < 40, "{candidate_terms:?} {follower_terms:?}: {message_count} messages");
    }
}

/// The position at the end of a log whose entries have these terms.
fn last_position(terms: &[u64]) -> Position {
    Position { term: Term(terms.last().copied().unwrap_or(0)), end: Slot(terms.len() as u64) }
}

/// When a snapshot is installed, the entries after it must be kept if the log contains the snapshot's last entry, and
/// deleted otherwise (Figure 13, step 6). This test installs a snapshot of every prefix of one log into every other
/// log.
#[test]
fn installing_a_snapshot_keeps_later_entries_only_if_the_logs_match() {
    let mut kept_cases = 0;
    let mut dropped_cases = 0;

    for (sender_terms, receiver_terms) in log_pairs() {
        for upto in 1..=sender_terms.len() {
            let last_term = Term(sender_terms[upto - 1]);
            let part = SnapshotPart { upto: Slot(upto as u64), total: 1, offset: 0, part: b"s"[..].into() };
            let mut log = log_with_terms(&receiver_terms);

            assert!(log.add_part(&part));
            assert_eq!(log.install(last_term), Some(Slot(upto as u64)));

            let logs_match = receiver_terms.len() >= upto && sender_terms[..upto] == receiver_terms[..upto];
            let expected_end = if logs_match { receiver_terms.len() } else { upto };
            assert_eq!(
                (log.covered(), log.end().0),
                (part.upto, expected_end as u64),
                "{sender_terms:?} to {upto}, {receiver_terms:?}"
            );
            assert_eq!(log.last().term, if logs_match { Term(receiver_terms[expected_end - 1]) } else { last_term });

            kept_cases += usize::from(logs_match && upto < receiver_terms.len());
            dropped_cases += usize::from(!logs_match && upto < receiver_terms.len());
        }
    }

    // Make sure that both outcomes have occurred many times.
    assert!(kept_cases > 50 && dropped_cases > 50, "{kept_cases} {dropped_cases}");
}
