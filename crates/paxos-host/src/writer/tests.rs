//! `search.rs` checks the order of the work in all short sequences. The examples here check when it begins.

mod search;

use alloc::vec::Vec;

use super::{
    Activity::{Busy, Ending, Idle},
    Order::{Append, RaiseFormat, Run, Send, TakeCheckpoint},
    *,
};

const MS: Duration = Duration::from_millis(1);
const ME: NodeSet = NodeSet::only(NodeId(1));
const PEER: NodeSet = NodeSet::only(NodeId(2));
/// A sync of a quick disk, for which no other node waits.
const SYNC: Order = Run(Job::Sync, Some(Duration::from_millis(2)));
const COPY: Order = Run(Job::Copy, Some(Duration::from_millis(2)));
const PIECE: Done = Done::Copied { is_complete: false, wants_snapshot: false };

/// A writer with its clock, and with what its driver says about the log.
struct Node {
    writer: Writer,
    now: Duration,
    log: Appended,
}

impl Node {
    fn new() -> Self {
        Self { writer: Writer::new(NodeId(1), true), now: Duration::ZERO, log: Appended::default() }
    }

    /// A node that has begun to sync a vote for itself.
    fn syncing() -> Self {
        let mut node = Self::new();
        assert_eq!(node.batch(Busy, 1, &[ME]), [Append, SYNC]);
        node
    }

    /// A node that has begun to write the first piece of a new log.
    fn copying() -> Self {
        let mut node = Self::new();
        node.log.is_long = true;
        assert_eq!(node.batch(Busy, 1, &[]), [Append, TakeCheckpoint, SYNC]);
        node.log.is_long = false;
        assert_eq!(node.end(Done::Synced(MS)), [COPY]);
        node
    }

    fn batch(&mut self, activity: Activity, bytes: u64, votes: &[NodeSet]) -> Vec<Order> {
        if 0 < bytes {
            self.writer.add_records(self.now, bytes);
        }
        votes.iter().for_each(|to| self.writer.add_vote(self.now, *to));
        self.writer.end_batch(activity);
        self.orders()
    }

    fn end(&mut self, done: Done) -> Vec<Order> {
        self.writer.ended(self.now, done);
        self.orders()
    }

    fn orders(&mut self) -> Vec<Order> {
        let next = || {
            let order = self.writer.next(self.now)?;
            if order == Append {
                self.writer.appended(self.now, self.log);
            }
            Some(order)
        };
        core::iter::from_fn(next).take(10).collect()
    }

    fn at(&mut self, milliseconds: u32) -> &mut Self {
        self.now = milliseconds * MS;
        self
    }

    fn advice(&mut self) -> Advice {
        self.writer.advice(self.now)
    }
}

#[test]
fn records_without_a_vote_wait_for_a_quiet_moment_unless_they_are_many() {
    let mut node = Node::new();
    assert_eq!(node.batch(Busy, 1, &[]), [Append]);
    assert_eq!(node.writer.next_turn(node.now), Some(QUIET));
    assert_eq!(node.at(9).batch(Idle, 0, &[]), [Append]);
    assert_eq!(node.at(10).batch(Busy, 0, &[]), [Append]);
    assert_eq!(node.batch(Idle, 0, &[]), [Append, SYNC]);
    assert_eq!(node.batch(Busy, (8 << 20) - 1, &[]), []);
    assert_eq!(node.at(11).end(Done::Synced(MS)), []);
    assert_eq!(node.writer.next_turn(node.now), Some(11 * MS + QUIET), "the quiet moment begins after the sync");
    assert_eq!(node.batch(Busy, 0, &[]), [Append]);
    assert_eq!(node.batch(Busy, 1, &[]), [Append, SYNC]);
}

#[test]
fn a_slow_disk_pauses_until_the_next_vote_or_for_a_part_of_a_sync() {
    let paused = || {
        let mut node = Node::syncing();
        node.batch(Busy, 1, &[ME]);
        assert_eq!(node.at(32).end(Done::Synced(32 * MS)), [Send(1)]);
        assert_eq!(node.batch(Busy, 0, &[]), [Append]);
        node
    };
    let sync = [Append, Run(Job::Sync, Some(Duration::ZERO))];
    assert_eq!(paused().writer.next_turn(32 * MS), Some(32 * MS + 5 * MS / 8));
    assert_eq!(paused().batch(Busy, 0, &[ME]), sync);
    assert_eq!(paused().at(33).batch(Idle, 0, &[]), sync);
}

#[test]
fn the_process_waits_without_a_limit_only_at_its_end_or_without_a_thread() {
    assert_eq!(Node::new().batch(Busy, 1, &[PEER]), [Append, Run(Job::Sync, Some(20 * MS))]);
    let mut alone = Node { writer: Writer::new(NodeId(1), false), ..Node::new() };
    assert_eq!(alone.batch(Busy, 1, &[ME]), [Append, Run(Job::Sync, None)]);
    assert_eq!(Node::new().batch(Ending, 1, &[]), [Append, Run(Job::Sync, None)]);
    let mut node = Node::syncing();
    assert!(!node.writer.must_wait(1_999 * MS) && node.writer.must_wait(2_000 * MS));
    node.writer.end_batch(Ending);
    assert!(node.writer.must_wait(MS));
}

#[test]
fn a_new_log_gets_one_piece_after_each_batch() {
    let mut node = Node::copying();
    assert_eq!(node.end(PIECE), []);
    assert_eq!(node.batch(Idle, 0, &[]), [Append]);
    assert_eq!(node.batch(Busy, 0, &[]), [Append, COPY]);
    let last = node.end(Done::Copied { is_complete: true, wants_snapshot: false });
    assert_eq!(last, [Run(Job::Replace, Some(2 * MS))]);
    assert_eq!(node.end(Done::Replaced), []);
    assert_eq!(node.batch(Busy, 0, &[]), [Append]);
}

#[test]
fn the_wish_for_a_snapshot_after_a_copy_is_passed_on_once_during_the_next_job() {
    let mut node = Node::copying();
    node.end(Done::Copied { is_complete: false, wants_snapshot: true });
    assert_eq!(node.batch(Busy, 0, &[]), [Append, COPY]);
    assert_eq!([node.advice().snapshot, node.advice().snapshot], [true, false]);
}

#[test]
fn a_leader_hands_over_when_its_vote_has_waited_for_a_second() {
    let mut node = Node::syncing();
    assert_eq!(node.writer.next_turn(MS), Some(Syncs::LONG));
    assert_eq!(node.at(999).advice(), Advice::default());
    assert_eq!(node.at(1_000).advice(), Advice { snapshot: false, hand_over: true, warning: Some(Syncs::LONG) });
    assert_eq!(node.writer.next_turn(node.now), Some(1_100 * MS));
    assert_eq!(node.at(1_099).advice(), Advice::default());
    assert_eq!(node.at(1_100).advice(), Advice { hand_over: true, ..Advice::default() });

    let mut node = Node::new();
    node.batch(Busy, 1, &[]);
    assert_eq!(node.at(10).batch(Idle, 0, &[]), [Append, SYNC]);
    node.at(900).batch(Busy, 1, &[ME]);
    assert_eq!([node.at(1_899).advice().hand_over, node.at(1_900).advice().hand_over], [false, true]);
}
