//! Tests with all pairs of short logs that are possible in Raft. A leader must make the other log equal to its own.

use alloc::collections::VecDeque;

use paxos_messages::multi::SnapshotPart;

use super::*;
use crate::Log;

/// All logs with up to four entries of terms 1 to 3, as lists of terms. The terms never decrease.
fn shapes() -> Vec<Vec<u64>> {
    let mut all = vec![vec![]];
    for length in 0..4 {
        let longest: Vec<_> = all.iter().filter(|shape: &&Vec<u64>| shape.len() == length).cloned().collect();
        let longer =
            |shape: Vec<u64>| (shape.last().copied().unwrap_or(1)..=3).map(move |term| [&shape[..], &[term]].concat());
        all.extend(longest.into_iter().flat_map(longer));
    }
    all
}

/// All pairs of these logs that can exist at the same time. All entries of a term come from the same leader. So if two
/// logs have entries of the same term, all entries before them are equal (§5.3, Log Matching).
fn pairs() -> impl Iterator<Item = (Vec<u64>, Vec<u64>)> {
    let begin = |shape: &[u64], term: u64| shape.iter().position(|of| *of == term).map(|slot| shape[..slot].to_vec());
    let pairs = shapes().into_iter().flat_map(|one| shapes().into_iter().map(move |other| (one.clone(), other)));
    pairs.filter(move |(one, other)| {
        (1..=3).all(|term| begin(one, term).zip(begin(other, term)).is_none_or(|(one, other)| one == other))
    })
}

/// A log with these terms. The value of an entry is the list of all terms up to it. So if two logs have the same terms
/// up to a slot, they have the same entry in it, as in Raft.
fn log_of(terms: &[u64]) -> Log<Vec<u64>> {
    let mut log = Log::new(0);
    for (slot, term) in (0..).zip(terms) {
        log.write(Slot(slot), Term(*term), Entry::Command(terms[..=usize::try_from(slot).unwrap()].to_vec()));
    }
    log
}

fn common(one: &[u64], other: &[u64]) -> u64 {
    one.iter().zip(other).take_while(|(one, other)| one == other).count() as u64
}

/// The leader goes back in its log until both logs agree. It must never go back too far, and each step must make
/// progress.
#[test]
fn the_leader_finds_the_common_prefix_of_two_logs() {
    let mut most = 0;
    for (leads, follows) in pairs() {
        let (leader, follower) = (log_of(&leads), log_of(&follows));
        let (mut next, mut steps) = (leader.end(), 0);
        while follower.position(next) != leader.position(next) {
            let before = leader.position(next).unwrap();
            let hint = follower.position(follower.meet(before)).unwrap();
            let back = leader.meet(hint);
            assert!(back < next, "{leads:?} {follows:?}: from {next} to {back}");
            assert!(Slot(common(&leads, &follows)) <= back, "{leads:?} {follows:?}: {back} is too far back");
            (next, steps) = (back, steps + 1);
        }
        most = most.max(steps);
    }
    assert_eq!(most, 2, "at most one step for each different term");
}

/// With any two logs, a node must be elected if its log is at least as up-to-date as the other one, and only then. The
/// other log must become equal to its log, whatever it contained.
#[test]
fn a_leader_makes_every_log_equal_to_its_own() {
    for (leads, follows) in pairs() {
        let replica = |id, terms: &[u64]| {
            let mut replica = Replica::new(NodeId(id), majority(2), Options::default());
            replica.replay(Record::Term(Term(3)));
            log_of(terms).checkpoint().into_iter().for_each(|record| replica.replay(record));
            replica
        };
        let mut nodes = [replica(1, &leads), replica(2, &follows)];
        let (mut mail, mut messages) = (VecDeque::from([(0, Event::Request(Request::Campaign))]), 0);
        while let Some((to, event)) = mail.pop_front() {
            let mut out = Effects::new();
            nodes[to].step(event, &mut out);
            let from = NodeId(to as u8 + 1);
            for sent in out.sends.into_iter().chain(out.sends_after_sync) {
                messages += sent.to.len();
                let event = Event::Receive { from, message: sent.message };
                mail.extend(sent.to.iter().map(|node| (usize::from(node.0) - 1, event.clone())));
            }
        }
        let up_to_date = position(&follows) <= position(&leads);
        assert_eq!(nodes[0].serves(), up_to_date, "{leads:?} {follows:?}");
        if up_to_date {
            assert_eq!(nodes[0].log().last(), nodes[1].log().last());
            for slot in 0..nodes[0].log().end().0 {
                assert_eq!(nodes[0].log().entry(Slot(slot)), nodes[1].log().entry(Slot(slot)), "{leads:?} {follows:?}");
            }
        }
        assert!(messages < 40, "{leads:?} {follows:?}: {messages} messages");
    }
}

fn position(terms: &[u64]) -> Position {
    Position { term: Term(terms.last().copied().unwrap_or(0)), end: Slot(terms.len() as u64) }
}

/// After a snapshot is installed, the entries after it must be kept if the log had the same entry before them.
/// Otherwise they must be removed (Figure 13, step 6). The test installs a snapshot of every prefix of one log into
/// every other log.
#[test]
fn a_snapshot_keeps_later_entries_of_an_equal_log() {
    let (mut kept, mut dropped) = (0, 0);
    for (from, into) in pairs() {
        for upto in 1..=from.len() {
            let last = Term(from[upto - 1]);
            let part = SnapshotPart { upto: Slot(upto as u64), total: 1, offset: 0, part: b"s"[..].into() };
            let mut log = log_of(&into);
            assert!(log.take(&part));
            assert_eq!(log.install(last), Some(Slot(upto as u64)));
            let same = into.len() >= upto && from[..upto] == into[..upto];
            let end = if same { into.len() } else { upto };
            assert_eq!((log.covered(), log.end().0), (part.upto, end as u64), "{from:?} to {upto}, {into:?}");
            assert_eq!(log.last().term, if same { Term(into[end - 1]) } else { last });
            kept += usize::from(same && upto < into.len());
            dropped += usize::from(!same && upto < into.len());
        }
    }
    assert!(kept > 50 && dropped > 50, "{kept} {dropped}");
}
