//! The queue of outgoing messages for one peer: which messages are kept, and in what order they are sent.
//!
//! A peer that is slow, or disconnected for minutes, misses a large part of the log. If all messages shared one queue,
//! the leader's heartbeats would be stuck behind megabytes of old values, and the peer would conclude that the leader
//! had failed. Three rules prevent this:
//!
//! 1. **Current messages take priority.** *Bulk* messages, which carry data that the peer has missed, are sent when no
//!    other (*current*) message is waiting. On a link that is never idle, they get a short turn after each round of
//!    current messages.
//! 2. **The same data is never queued twice.** A process that gets no reply retries its request, but if the requested
//!    data is still in the queue, it isn't added a second time.
//! 3. **Only recent messages are kept for a disconnected peer.** Anything older would be out of date by the time the
//!    peer returns, and the protocols retransmit or fetch whatever is missing. A disconnected peer therefore costs
//!    little memory.
//!
//! The rules are implemented as a pure type with no clock or connection, so real nodes and the simulators can share
//! them.

use alloc::collections::VecDeque;
use core::time::Duration;

/// A message that is queued for a peer.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct QueuedMessage<M> {
    /// When the process sent the message and it entered the queue, according to any monotonic clock.
    pub since: Duration,
    /// The size of the message in bytes, which counts towards the limits.
    pub bytes: usize,
    /// For a bulk message, the ID of its data, from [`Process::bulk`](crate::Process::bulk).
    pub bulk: Option<BulkId>,
    /// The message.
    pub message: M,
}

/// Identifies the data in a bulk message, for example by a slot and a position within a snapshot. If two messages from
/// one process have the same ID, they start with the same data.
pub type BulkId = (u64, u64);

/// The queue of outgoing messages for one peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backlog<M> {
    /// All messages that aren't bulk messages, such as heartbeats and new proposals.
    current: Lane<M>,
    /// The bulk messages, such as parts of a snapshot.
    bulk: Lane<M>,
    is_connected: bool,
    /// How many more messages may overtake the queued bulk messages. `None` until the first one does.
    overtakes_left: Option<usize>,
    /// The number of bytes that the bulk lane has sent in its current turn.
    bulk_bytes_in_turn: usize,
}

/// A first-in, first-out queue of messages, and their total size.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Lane<M> {
    messages: VecDeque<QueuedMessage<M>>,
    bytes: usize,
}

impl<M> Backlog<M> {
    /// Creates the backlog for a peer that is not connected yet.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            current: Lane::new(),
            bulk: Lane::new(),
            is_connected: false,
            overtakes_left: None,
            bulk_bytes_in_turn: 0,
        }
    }

    /// Queues a message, calling `on_drop` with each message that has to be discarded. If the same data is already
    /// queued, the message is returned instead, because the peer will receive that data anyway.
    pub fn push(&mut self, entry: QueuedMessage<M>, mut on_drop: impl FnMut(M)) -> Option<M> {
        if entry.bulk.is_some() {
            if self.bulk.messages.iter().any(|queued| queued.bulk == entry.bulk) {
                return Some(entry.message);
            }

            // A log is learned in order, so the earliest values are the most useful and a full lane keeps those.
            let has_capacity = self.is_connected && self.bulk.bytes + entry.bytes <= MAX_BULK_BYTES;
            if has_capacity {
                self.bulk.push(entry);
            } else {
                on_drop(entry.message);
            }
        } else {
            let now = entry.since;
            self.current.push(entry);
            self.enforce_limits(now, on_drop);
        }
        None
    }

    /// Removes and returns the next message to transmit.
    pub fn pop(&mut self) -> Option<QueuedMessage<M>> {
        self.pop_sent_until(Duration::MAX)
    }

    /// Like [`pop`](Self::pop), but ignores messages that were sent after `cutoff`.
    pub fn pop_sent_until(&mut self, cutoff: Duration) -> Option<QueuedMessage<M>> {
        let is_ready = |lane: &Lane<M>| lane.oldest_send_time().is_some_and(|sent_at| sent_at <= cutoff);
        let has_current = is_ready(&self.current);
        let has_bulk = is_ready(&self.bulk);
        if !(has_current && has_bulk) {
            // The lanes aren't competing, so there are no turns to take.
            self.overtakes_left = None;
            self.bulk_bytes_in_turn = 0;
            return if has_bulk {
                self.bulk.pop()
            } else if has_current {
                self.current.pop()
            } else {
                None
            };
        }

        // A round includes every message that is queued when it starts, so that these messages cannot pile up behind
        // long bulk messages.
        let overtakes_left = self.overtakes_left.get_or_insert(self.current.messages.len() + EXTRA_MESSAGES_PER_ROUND);
        if *overtakes_left > 0 {
            *overtakes_left -= 1;
            return self.current.pop();
        }

        // The round is over, so the bulk lane gets its turn.
        let entry = self.bulk.pop()?;
        self.bulk_bytes_in_turn += entry.bytes;
        if self.bulk_bytes_in_turn >= BULK_BYTES_PER_TURN {
            self.overtakes_left = None;
            self.bulk_bytes_in_turn = 0;
        }
        Some(entry)
    }

    /// Records that the peer has connected or disconnected, calling `on_drop` with each message that is discarded.
    /// Either change discards all bulk messages.
    pub fn connected(&mut self, is_connected: bool, now: Duration, mut on_drop: impl FnMut(M)) {
        // Apply the limits for a disconnected peer first, even if the peer has just connected.
        self.is_connected = false;
        while let Some(entry) = self.bulk.pop() {
            on_drop(entry.message);
        }
        self.enforce_limits(now, on_drop);
        self.is_connected = is_connected;
    }

    /// Discards the oldest messages until the rest fit within the limits, since a leader's latest heartbeat is more
    /// useful than its first.
    fn enforce_limits(&mut self, now: Duration, mut on_drop: impl FnMut(M)) {
        let (max_bytes, max_age) = if self.is_connected {
            (MAX_CURRENT_BYTES, Duration::MAX)
        } else {
            (MAX_DISCONNECTED_BYTES, MAX_DISCONNECTED_AGE)
        };
        let is_expired = |entry: &QueuedMessage<M>| now.saturating_sub(entry.since) > max_age;
        while (self.current.bytes > max_bytes || self.current.messages.front().is_some_and(is_expired))
            && let Some(entry) = self.current.pop()
        {
            on_drop(entry.message);
        }
    }

    /// Whether only bulk messages, if any, are queued, so that they will be transmitted next.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.current.messages.is_empty()
    }

    /// The time at which the oldest message was sent.
    #[must_use]
    pub fn oldest(&self) -> Option<Duration> {
        self.current.oldest_send_time().into_iter().chain(self.bulk.oldest_send_time()).min()
    }

    /// The total size of all messages, in bytes.
    #[must_use]
    pub const fn bytes(&self) -> usize {
        self.current.bytes + self.bulk.bytes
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

    fn oldest_send_time(&self) -> Option<Duration> {
        self.messages.front().map(|first| first.since)
    }

    fn push(&mut self, entry: QueuedMessage<M>) {
        self.bytes += entry.bytes;
        self.messages.push_back(entry);
    }

    fn pop(&mut self) -> Option<QueuedMessage<M>> {
        let entry = self.messages.pop_front()?;
        self.bytes -= entry.bytes;
        Some(entry)
    }
}

/// The number of messages in a round, in addition to those already queued when it starts.
const EXTRA_MESSAGES_PER_ROUND: usize = 8;
/// A turn of bulk messages ends after this many bytes.
const BULK_BYTES_PER_TURN: usize = 16 << 10;
/// Maximum total size of the bulk messages queued for a connected peer, in bytes. This is enough to serve two requests
/// for 64 values of 256 KiB each, or one request for values of the maximum size.
const MAX_BULK_BYTES: usize = 66 << 20;
/// Maximum total size of the other messages queued for a connected peer, in bytes.
const MAX_CURRENT_BYTES: usize = 16 << 20;
/// Maximum total size of the messages queued for a disconnected peer, in bytes.
const MAX_DISCONNECTED_BYTES: usize = 2 << 20;
/// Maximum age of the messages queued for a disconnected peer.
const MAX_DISCONNECTED_AGE: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    const MIB: usize = 1 << 20;
    /// Values for the `is_bulk` argument of `push`.
    const BULK: bool = true;
    const CURRENT: bool = false;

    /// Queues `message` with the given size and send time, and returns the messages that were dropped.
    fn push(backlog: &mut Backlog<u32>, is_bulk: bool, message: u32, bytes: usize, sent_at_secs: u64) -> Vec<u32> {
        let mut dropped = Vec::new();
        let bulk = is_bulk.then_some((message.into(), 0));
        backlog.push(QueuedMessage { since: Duration::from_secs(sent_at_secs), bytes, bulk, message }, |message| {
            dropped.push(message);
        });
        dropped
    }

    fn drain(backlog: &mut Backlog<u32>) -> Vec<u32> {
        core::iter::from_fn(|| backlog.pop()).map(|entry| entry.message).collect()
    }

    fn connected_backlog() -> Backlog<u32> {
        let mut backlog = Backlog::new();
        backlog.connected(true, Duration::ZERO, |_| {});
        backlog
    }

    #[test]
    fn current_messages_overtake_bulk_messages() {
        let mut backlog = connected_backlog();
        push(&mut backlog, BULK, 1, MIB, 0);
        push(&mut backlog, BULK, 2, MIB, 0);
        push(&mut backlog, CURRENT, 3, 10, 0);

        assert!(!backlog.is_idle() && backlog.bytes() == 2 * MIB + 10);
        assert_eq!(drain(&mut backlog), [3, 1, 2]);
        assert_eq!((backlog.is_idle(), backlog.bytes()), (true, 0));
    }

    #[test]
    fn current_messages_do_not_starve_bulk_messages() {
        let mut backlog = connected_backlog();
        push(&mut backlog, BULK, 1, MIB, 0);
        push(&mut backlog, BULK, 2, MIB, 0);

        // Queue a current message before every `pop`, so that the link is never idle.
        let bulk_positions = (0..30).filter(|_| {
            push(&mut backlog, CURRENT, 0, 10, 0);
            backlog.pop().unwrap().bulk.is_some()
        });
        assert_eq!(bulk_positions.collect::<Vec<_>>(), [9, 20]);
    }

    #[test]
    fn queued_bulk_data_is_not_queued_twice() {
        let mut backlog = connected_backlog();
        assert_eq!(push(&mut backlog, BULK, 1, 5, 0), []);
        assert_eq!(push(&mut backlog, BULK, 1, 5, 1), []);
        assert_eq!(drain(&mut backlog), [1]);

        assert_eq!(push(&mut backlog, BULK, 1, 5, 2), []);
        assert_eq!(drain(&mut backlog), [1], "the first one has left, and its receiver may have lost it");
    }

    #[test]
    fn a_full_backlog_keeps_the_oldest_bulk_and_newest_current_messages() {
        let mut backlog = connected_backlog();
        let dropped: Vec<_> = (0..68).flat_map(|value| push(&mut backlog, BULK, value, MIB, 0)).collect();
        assert_eq!(dropped, [66, 67]);

        let dropped: Vec<_> = (70..88).flat_map(|value| push(&mut backlog, CURRENT, value, MIB, 60)).collect();
        assert_eq!(dropped, [70, 71]);

        assert_eq!(drain(&mut backlog), (72..88).chain(0..66).collect::<Vec<_>>());
    }

    #[test]
    fn only_recent_messages_are_kept_for_a_disconnected_peer() {
        let mut backlog = connected_backlog();
        push(&mut backlog, BULK, 1, 10, 0);
        push(&mut backlog, CURRENT, 2, 10, 0);
        push(&mut backlog, CURRENT, 3, MIB, 9);

        let mut dropped = Vec::new();
        backlog.connected(false, Duration::from_secs(9), |message| dropped.push(message));
        assert_eq!(dropped, [1, 2]);

        assert_eq!(push(&mut backlog, BULK, 4, 10, 9), [4]);
        assert_eq!(push(&mut backlog, CURRENT, 5, MIB + 1, 10), [3], "too much, although it is new");
        assert_eq!(push(&mut backlog, CURRENT, 6, 10, 12), [5]);

        backlog.connected(true, Duration::from_secs(13), |message| panic!("{message} is new"));
        assert_eq!(drain(&mut backlog), [6]);
    }
}
