//! Queues of outgoing messages, one for each peer. The process's thread fills them, and each peer's *link* (the task
//! that owns the outgoing connection) empties its queue.
//!
//! [`Backlog`] decides which messages are kept and the order in which they are sent. *Bulk* messages carry data that
//! the peer has missed, such as part of a snapshot, and other messages can overtake them.

use std::{
    collections::BTreeMap,
    mem,
    sync::{Arc, Mutex},
    time::Duration,
};

use paxos_codec::{EncodeError, encode, encoded_len};
use paxos_process::{Backlog, BulkId, NodeId, NodeSet, Past, QueuedMessage};
use serde::Serialize;
use tokio::{
    sync::Notify,
    time::{Instant, timeout_at},
};
use tracing::{debug, warn};

use super::{
    frames::{MAX_VALUE_BYTES, TARGET_FRAME_BYTES},
    pasts::SharedPasts,
};
use crate::{Outbox, Stats};

/// A node's [`Outbox`], which holds a queue for each peer.
pub(crate) struct PeerQueues {
    queues: BTreeMap<NodeId, Arc<PeerQueue>>,
    /// The peers that have new messages since the last flush.
    unflushed_peers: NodeSet,
    stats: Stats,
    /// Records what this node has stored, so that a restart from an old copy of its data can be detected.
    pasts: Option<SharedPasts>,
    /// A reusable buffer for encoding a message.
    encode_buffer: Vec<u8>,
}

/// The messages waiting to be sent to one peer. The process's thread adds them, and the peer's link removes them.
pub(crate) struct PeerQueue {
    peer: NodeId,
    /// The encoded messages.
    backlog: Mutex<Backlog<Vec<u8>>>,
    /// Wakes the link when it may have something to send.
    wakeup: Notify,
    /// The instant from which the backlog's timestamps are measured.
    epoch: Instant,
    stats: Stats,
}

impl PeerQueues {
    /// Creates a queue for each peer. Returns the outbox, and handles to the same queues for the links.
    pub(crate) fn new(peers: impl IntoIterator<Item = NodeId>, stats: Stats) -> (Self, Vec<(NodeId, Arc<PeerQueue>)>) {
        let queues: Vec<_> =
            peers.into_iter().map(|peer| (peer, Arc::new(PeerQueue::new(peer, stats.clone())))).collect();
        let link_queues = queues.clone();
        let queues = queues.into_iter().collect();
        (Self { queues, unflushed_peers: NodeSet::EMPTY, stats, pasts: None, encode_buffer: Vec::new() }, link_queues)
    }

    /// Makes the outbox report to `pasts` what the outgoing messages prove that this node has stored.
    pub(crate) fn with_pasts(self, pasts: SharedPasts) -> Self {
        Self { pasts: Some(pasts), ..self }
    }

    /// Wakes the links that have new messages. Waiting until now lets messages that were queued together share a frame.
    pub(crate) fn flush(&mut self) {
        for peer in mem::take(&mut self.unflushed_peers) {
            if let Some(queue) = self.queues.get(&peer) {
                queue.wake();
            }
        }
    }

    /// Encodes a message once and adds it to each recipient's queue.
    fn enqueue(&mut self, recipients: NodeSet, message: &impl Serialize, bulk_id: Option<BulkId>) {
        self.encode_buffer.clear();
        let encode_result = encode(message, &mut self.encode_buffer);
        self.enqueue_encoded(recipients, encode_result, bulk_id);
    }

    /// Adds the message in `encode_buffer` to each recipient's queue, unless encoding failed or the message is too
    /// long. For a recipient that has no queue, the message counts as dropped.
    fn enqueue_encoded(&mut self, to: NodeSet, encode_result: Result<(), EncodeError>, bulk_id: Option<BulkId>) {
        match encode_result {
            Ok(()) if self.encode_buffer.len() <= MAX_VALUE_BYTES => {}
            Ok(()) => return warn!(%to, bytes = self.encode_buffer.len(), "dropped a message that is too long to send"),
            Err(error) => return warn!(%to, %error, "dropped a message that cannot be encoded"),
        }

        for peer in to {
            match self.queues.get(&peer) {
                Some(queue) => queue.push(bulk_id, self.encode_buffer.clone()),
                None => self.stats.lock().dropped += 1,
            }
        }
        self.unflushed_peers = self.unflushed_peers.union(to);
    }
}

impl<M: Serialize> Outbox<M> for PeerQueues {
    /// Returns all the nodes in `to`, or none of them if `message` is too long for a frame.
    fn accept_joined(&mut self, to: NodeSet, message: &M) -> NodeSet {
        let fits_in_frame = encoded_len(message).is_ok_and(|length| length <= MAX_VALUE_BYTES);
        if fits_in_frame { to } else { NodeSet::EMPTY }
    }

    fn send(&mut self, to: NodeSet, message: &M) {
        self.enqueue(to, message, None);
    }

    fn send_bulk(&mut self, to: NodeSet, message: &M, bulk_id: BulkId) {
        self.enqueue(to, message, Some(bulk_id));
    }

    /// Records that the messages about to be sent prove that this node has stored `past`.
    fn note_sender_state(&mut self, past: Past) {
        if let Some(pasts) = &self.pasts {
            pasts.record_own_past(past);
        }
    }

    fn flush(&mut self) {
        self.flush(); // calls the inherent method
    }
}

impl PeerQueue {
    fn new(peer: NodeId, stats: Stats) -> Self {
        let backlog = Mutex::default();
        let wakeup = Notify::new();
        Self { peer, backlog, wakeup, epoch: Instant::now(), stats }
    }

    /// Adds an encoded message to the backlog, which may drop messages to stay within its limits.
    fn push(&self, bulk_id: Option<BulkId>, message: Vec<u8>) {
        let entry = QueuedMessage {
            since: self.epoch.elapsed(),
            bytes: message.len() + MESSAGE_OVERHEAD_BYTES,
            bulk: bulk_id,
            message,
        };
        self.update_backlog(|backlog, on_drop| _ = backlog.push(entry, on_drop));
    }

    /// Records that the link has connected or disconnected, and discards the delay that was measured for the peer.
    pub(super) fn set_connected(&self, is_connected: bool) {
        self.stats.adaptive_timeouts().measured(self.peer, None);
        self.update_backlog(|backlog, on_drop| backlog.connected(is_connected, self.epoch.elapsed(), on_drop));
    }

    /// Removes and returns the next batch of at most `max_messages` messages that have been queued for at least
    /// `delay`.
    ///
    /// A batch ends once it holds a frame's worth of bulk messages, which gives other messages a chance to go first.
    pub(super) fn take_batch(&self, max_messages: usize, delay: Duration) -> Vec<Vec<u8>> {
        let mut messages = Vec::new();
        // Only messages that were queued by this time may be sent. `None` means that none can be old enough yet.
        let cutoff = if delay.is_zero() { Some(Duration::MAX) } else { self.epoch.elapsed().checked_sub(delay) };

        self.update_backlog(|backlog, _| {
            // The backlog is idle when only bulk messages are left. A batch of ordinary messages ends at that point, so
            // it never includes bulk messages.
            let is_bulk_batch = backlog.is_idle();
            let mut bulk_bytes = 0;
            while messages.len() < max_messages
                && bulk_bytes < TARGET_FRAME_BYTES
                && (is_bulk_batch || !backlog.is_idle())
                && let Some(entry) = cutoff.and_then(|cutoff| backlog.pop_sent_until(cutoff))
            {
                bulk_bytes += entry.bulk.map_or(0, |_| entry.bytes);
                messages.push(entry.message);
            }
        });

        if !messages.is_empty() {
            self.stats.update_peer(self.peer, |counts| {
                counts.sent += messages.len() as u64;
                counts.bytes_sent += messages.iter().map(Vec::len).sum::<usize>() as u64;
            });
        }
        messages
    }

    /// Waits until there may be a message that has been queued for at least `delay`.
    pub(super) async fn wait_for_messages(&self, delay: Duration) {
        let oldest_queued_at = self.backlog.lock().expect("the lock is never poisoned").oldest();
        match oldest_queued_at {
            Some(queued_at) if !delay.is_zero() => {
                _ = timeout_at(self.epoch + queued_at + delay, self.wakeup.notified()).await;
            }
            Some(_) | None => self.wakeup.notified().await,
        }
    }

    /// Wakes the link if it is in [`wait_for_messages`](Self::wait_for_messages).
    pub(super) fn wake(&self) {
        self.wakeup.notify_one();
    }

    /// Runs `update` on the backlog and updates the statistics. `update` receives a callback to call for each dropped
    /// message.
    fn update_backlog(&self, update: impl FnOnce(&mut Backlog<Vec<u8>>, &mut dyn FnMut(Vec<u8>))) {
        let mut backlog = self.backlog.lock().expect("the lock is never poisoned");
        let mut dropped_count = 0;
        update(&mut backlog, &mut |_| dropped_count += 1);

        let mut stats = self.stats.lock();
        stats.dropped += dropped_count;
        if let Some(counts) = stats.peers.get_mut(&self.peer) {
            counts.queued_bytes = backlog.bytes();
        }
        drop(stats);

        if dropped_count > 0 {
            debug!(
                peer = %self.peer, messages = dropped_count,
                "dropped messages because the peer is unreachable or too slow"
            );
        }
    }
}

/// The overhead that each queued message adds to the backlog's size, on top of its encoded length.
const MESSAGE_OVERHEAD_BYTES: usize = 128;

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);

    /// Takes the next batch and returns how many messages it contains.
    fn next_batch_len(queue: &PeerQueue) -> usize {
        queue.take_batch(64, Duration::ZERO).len()
    }

    #[test]
    fn bulk_messages_are_sent_last_and_in_small_batches() {
        let stats = Stats::new([PEER]);
        let (mut queues, link_queues) = PeerQueues::new([PEER], stats.clone());
        let to = NodeSet::only(PEER);
        let (_, queue) = &link_queues[0];
        queue.set_connected(true);

        for value in 0..5_u8 {
            queues.send_bulk(to, &value.to_string().repeat(TARGET_FRAME_BYTES / 2), (value.into(), 0));
        }
        queues.send(to, &"a heartbeat".to_owned());
        queues.flush();

        // The heartbeat goes first, followed by the bulk messages, two of which fill a frame.
        let batch_lens = [(); 4].map(|()| next_batch_len(queue));
        assert_eq!(batch_lens, [1, 2, 2, 1]);
        assert_eq!(stats.counts().peers[&PEER].queued_bytes, 0);
    }

    #[test]
    fn messages_that_cannot_be_sent_are_counted() {
        let stats = Stats::new([PEER]);
        let (mut queues, link_queues) = PeerQueues::new([PEER], stats.clone());

        queues.send_bulk(NodeSet::only(PEER), &"not connected".to_owned(), (0, 0));
        queues.send(NodeSet::only(NodeId(9)), &"no peer".to_owned());
        queues.send(NodeSet::only(PEER), &"too long".repeat(MAX_VALUE_BYTES / 8));
        queues.flush();

        assert_eq!(stats.counts().dropped, 2);
        let (_, queue) = &link_queues[0];
        assert_eq!(queue.backlog.lock().unwrap().bytes(), 0);
    }
}
