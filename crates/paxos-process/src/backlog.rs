//! The queue of outgoing messages for one peer: which messages are kept, and in what order they are sent.
//!
//! A peer that is slow, or disconnected for minutes, misses a large part of the log. If all messages shared one queue,
//! the leader's heartbeats would be stuck behind megabytes of old values, and the peer would conclude that the leader
//! had failed. Three rules prevent this:
//!
//! 1. **Current messages take priority.** *Bulk* messages, which carry data that the peer has missed, are sent when no
//!    other message is waiting. On a link that is never idle, they get a short turn after each round of other messages.
//! 2. **The same data is never queued twice.** A process that gets no reply asks again, but if the data it asks for is
//!    still in the queue, it isn't added a second time.
//! 3. **Only recent messages are kept for a disconnected peer.** Anything older would be out of date by the time the
//!    peer returns, and the protocols retransmit or fetch whatever is missing. A disconnected peer therefore costs
//!    little memory.
//!
//! The rules are implemented as a pure type with no clock or connection, so the real driver and the simulators can
//! share them.

use alloc::collections::VecDeque;
use core::time::Duration;

/// A message that is queued for a peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiting<M> {
    /// When the message was sent, according to any monotonic clock that the driver uses.
    pub since: Duration,
    /// The size of the message in bytes, which counts towards the limits.
    pub bytes: usize,
    /// For a bulk message, the ID of its data, from [`Process::bulk`](crate::Process::bulk).
    pub bulk: Option<BulkId>,
    /// The message.
    pub message: M,
}

/// Identifies the data in a bulk message. If two messages from one process have the same ID, they start with the same
/// data.
pub type BulkId = (u64, u64);

/// The queue of outgoing messages for one peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backlog<M> {
    present: Lane<M>,
    bulk: Lane<M>,
    is_connected: bool,
    /// How many more messages may overtake the queued bulk messages. `None` until the first one does.
    may_pass: Option<usize>,
    /// The number of bulk bytes sent in the current turn.
    turn: usize,
}

/// A first-in, first-out queue of messages, and their total size.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Lane<M> {
    messages: VecDeque<Waiting<M>>,
    bytes: usize,
}

impl<M> Backlog<M> {
    /// Creates the backlog for a peer that is not connected yet.
    #[must_use]
    pub const fn new() -> Self {
        Self { present: Lane::new(), bulk: Lane::new(), is_connected: false, may_pass: None, turn: 0 }
    }

    /// Queues a message, calling `drop` with each message that has to be discarded. If the same data is already queued,
    /// the message is returned instead, because the peer will receive that data anyway.
    pub fn push(&mut self, waiting: Waiting<M>, mut drop: impl FnMut(M)) -> Option<M> {
        if waiting.bulk.is_some() {
            // A log is learned in order, so the earliest values are the most useful and a full lane keeps those.
            let has_room = self.is_connected && self.bulk.bytes + waiting.bytes <= MOST_BULK;
            if self.bulk.messages.iter().any(|other| other.bulk == waiting.bulk) {
                return Some(waiting.message);
            }
            if has_room {
                self.bulk.push(waiting);
            } else {
                drop(waiting.message);
            }
        } else {
            let now = waiting.since;
            self.present.push(waiting);
            self.forget_old(now, drop);
        }
        None
    }

    /// Removes and returns the next message to transmit.
    pub fn pop(&mut self) -> Option<Waiting<M>> {
        self.pop_sent_until(Duration::MAX)
    }

    /// Like [`pop`](Self::pop), but ignores messages that were sent after `time`.
    pub fn pop_sent_until(&mut self, time: Duration) -> Option<Waiting<M>> {
        let [has_present, has_bulk] = [&self.present, &self.bulk].map(|lane| lane.since().is_some_and(|at| at <= time));
        if !(has_present && has_bulk) {
            (self.may_pass, self.turn) = (None, 0);
            return if has_bulk { self.bulk.pop() } else { has_present.then(|| self.present.pop())? };
        }
        // A round includes every message that is queued when it starts, so that these messages cannot pile up behind
        // long bulk messages.
        let may_pass = self.may_pass.get_or_insert(self.present.messages.len() + ROUND);
        if 0 < *may_pass {
            *may_pass -= 1;
            return self.present.pop();
        }
        let waiting = self.bulk.pop()?;
        self.turn += waiting.bytes;
        if TURN <= self.turn {
            (self.may_pass, self.turn) = (None, 0);
        }
        Some(waiting)
    }

    /// Records that the peer has connected or disconnected, calling `drop` with each message that is discarded.
    pub fn connected(&mut self, is_connected: bool, now: Duration, mut drop: impl FnMut(M)) {
        self.is_connected = false;
        while let Some(waiting) = self.bulk.pop() {
            drop(waiting.message);
        }
        self.forget_old(now, drop);
        self.is_connected = is_connected;
    }

    /// Discards the oldest messages until the rest fit within the limits, since a leader's latest heartbeat is more
    /// useful than its first.
    fn forget_old(&mut self, now: Duration, mut drop: impl FnMut(M)) {
        let (most, oldest) = if self.is_connected { (MOST, Duration::MAX) } else { (MOST_ABSENT, NEWS) };
        let is_old = |first: &Waiting<M>| oldest < now.saturating_sub(first.since);
        while (most < self.present.bytes || self.present.messages.front().is_some_and(is_old))
            && let Some(waiting) = self.present.pop()
        {
            drop(waiting.message);
        }
    }

    /// Whether only bulk messages, if any, are queued, so that they will be transmitted next.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.present.messages.is_empty()
    }

    /// The time at which the oldest message was sent.
    #[must_use]
    pub fn oldest(&self) -> Option<Duration> {
        self.present.since().into_iter().chain(self.bulk.since()).min()
    }

    /// The total size of all messages, in bytes.
    #[must_use]
    pub const fn bytes(&self) -> usize {
        self.present.bytes + self.bulk.bytes
    }
}

impl<M> Default for Backlog<M> {
    fn default() -> Self {
        Self::new()
    }
}

impl<M> Lane<M> {
    const fn new() -> Self {
        Self { messages: VecDeque::new(), bytes: 0 }
    }

    fn since(&self) -> Option<Duration> {
        self.messages.front().map(|first| first.since)
    }

    fn push(&mut self, waiting: Waiting<M>) {
        self.bytes += waiting.bytes;
        self.messages.push_back(waiting);
    }

    fn pop(&mut self) -> Option<Waiting<M>> {
        let waiting = self.messages.pop_front()?;
        self.bytes -= waiting.bytes;
        Some(waiting)
    }
}

/// The number of messages in a round, in addition to those already queued when it starts.
const ROUND: usize = 8;
/// A turn of bulk messages ends after this many bytes.
const TURN: usize = 16 << 10;
/// Maximum total size of the bulk messages queued for a connected peer, in bytes. This is enough to serve two requests
/// for 64 values of 256 KiB each, or one request for values of the maximum size.
const MOST_BULK: usize = 66 << 20;
/// Maximum total size of the other messages queued for a connected peer, in bytes.
const MOST: usize = 16 << 20;
/// Maximum total size of the messages queued for a disconnected peer, in bytes.
const MOST_ABSENT: usize = 2 << 20;
/// Maximum age of the messages queued for a disconnected peer.
const NEWS: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    const MIB: usize = 1 << 20;

    /// Queues `message` with the given size and send time, and returns the messages that were dropped.
    fn push(backlog: &mut Backlog<u32>, is_bulk: bool, message: u32, bytes: usize, second: u64) -> Vec<u32> {
        let mut dropped = Vec::new();
        let bulk = is_bulk.then_some((message.into(), 0));
        backlog.push(Waiting { since: Duration::from_secs(second), bytes, bulk, message }, |it| dropped.push(it));
        dropped
    }

    fn all(backlog: &mut Backlog<u32>) -> Vec<u32> {
        core::iter::from_fn(|| backlog.pop()).map(|waiting| waiting.message).collect()
    }

    fn connected() -> Backlog<u32> {
        let mut backlog = Backlog::new();
        backlog.connected(true, Duration::ZERO, |_| {});
        backlog
    }

    #[test]
    fn a_heartbeat_passes_old_values() {
        let mut backlog = connected();
        push(&mut backlog, true, 1, MIB, 0);
        push(&mut backlog, true, 2, MIB, 0);
        push(&mut backlog, false, 3, 10, 0);
        assert!(!backlog.is_idle() && backlog.bytes() == 2 * MIB + 10);
        assert_eq!(all(&mut backlog), [3, 1, 2]);
        assert_eq!((backlog.is_idle(), backlog.bytes()), (true, 0));
    }

    #[test]
    fn old_values_leave_although_a_heartbeat_always_waits() {
        let mut backlog = connected();
        push(&mut backlog, true, 1, MIB, 0);
        push(&mut backlog, true, 2, MIB, 0);
        let values = (0..30).filter(|_| {
            push(&mut backlog, false, 0, 10, 0);
            backlog.pop().unwrap().bulk.is_some()
        });
        assert_eq!(values.collect::<Vec<_>>(), [9, 20]);
    }

    #[test]
    fn a_value_that_still_waits_is_not_sent_twice() {
        let mut backlog = connected();
        assert_eq!(push(&mut backlog, true, 1, 5, 0), []);
        assert_eq!(push(&mut backlog, true, 1, 5, 1), []);
        assert_eq!(all(&mut backlog), [1]);
        assert_eq!(push(&mut backlog, true, 1, 5, 2), []);
        assert_eq!(all(&mut backlog), [1], "the first one has left, and its receiver may have lost it");
    }

    #[test]
    fn a_slow_peer_gets_the_first_values_and_the_last_other_messages() {
        let mut backlog = connected();
        let dropped: Vec<_> = (0..68).flat_map(|value| push(&mut backlog, true, value, MIB, 0)).collect();
        assert_eq!(dropped, [66, 67]);
        let dropped: Vec<_> = (70..88).flat_map(|value| push(&mut backlog, false, value, MIB, 60)).collect();
        assert_eq!(dropped, [70, 71]);
        assert_eq!(all(&mut backlog), (72..88).chain(0..66).collect::<Vec<_>>());
    }

    #[test]
    fn an_absent_peer_gets_only_news() {
        let mut backlog = connected();
        push(&mut backlog, true, 1, 10, 0);
        push(&mut backlog, false, 2, 10, 0);
        push(&mut backlog, false, 3, MIB, 9);
        let mut dropped = Vec::new();
        backlog.connected(false, Duration::from_secs(9), |message| dropped.push(message));
        assert_eq!(dropped, [1, 2]);
        assert_eq!(push(&mut backlog, true, 4, 10, 9), [4]);
        assert_eq!(push(&mut backlog, false, 5, MIB + 1, 10), [3], "too much, although it is new");
        assert_eq!(push(&mut backlog, false, 6, 10, 12), [5]);
        backlog.connected(true, Duration::from_secs(13), |message| panic!("{message} is new"));
        assert_eq!(all(&mut backlog), [6]);
    }
}
