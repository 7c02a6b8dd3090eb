//! The messages that wait for the peers. `Backlog` of `paxos-process` decides which of them are kept, and in which
//! order they leave.

use std::{
    collections::BTreeMap,
    mem,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use paxos_codec::{EncodeError, encode, encoded_len};
use paxos_process::{Backlog, BulkId, NodeId, NodeSet, Past, Waiting};
use serde::Serialize;
use tokio::{
    sync::Notify,
    time::{Instant, timeout_at},
};
use tracing::{debug, warn};

use super::{
    frames::{FRAME, MAX_VALUES},
    pasts::Pasts,
};
use crate::{Outbox, Stats};

/// The outbox of a node, with a queue for each peer.
pub(crate) struct Queues {
    queues: BTreeMap<NodeId, Arc<Queue>>,
    /// The peers with new messages, which `flush` must send.
    filled: NodeSet,
    stats: Stats,
    pasts: Option<Pasts>,
    /// A buffer for one encoded message at a time.
    encoded: Vec<u8>,
}

/// The messages that wait for one peer. The thread of the process adds them, and the link of the peer takes them.
pub(crate) struct Queue {
    peer: NodeId,
    /// The encoded messages.
    backlog: Mutex<Backlog<Vec<u8>>>,
    is_filled: Notify,
    /// Whether the peer knows joined messages, as far as it has told.
    pub(super) knows_joined: AtomicBool,
    /// The origin of the times in the backlog.
    origin: Instant,
    stats: Stats,
}

impl Queues {
    /// Creates the queues, and returns them for the links too.
    pub(crate) fn new(peers: impl IntoIterator<Item = NodeId>, stats: Stats) -> (Self, Vec<(NodeId, Arc<Queue>)>) {
        let queues: Vec<_> = peers.into_iter().map(|peer| (peer, Arc::new(Queue::new(peer, stats.clone())))).collect();
        let (of_links, filled) = (queues.clone(), NodeSet::EMPTY);
        let queues = queues.into_iter().collect();
        (Self { queues, filled, stats, pasts: None, encoded: Vec::new() }, of_links)
    }

    /// Tells `pasts` what the messages prove.
    pub(crate) fn proving(self, pasts: Pasts) -> Self {
        Self { pasts: Some(pasts), ..self }
    }

    /// Messages leave only now, so those that are sent together share a frame.
    pub(crate) fn flush(&mut self) {
        let filled = mem::take(&mut self.filled).iter().filter_map(|peer| self.queues.get(&peer));
        filled.for_each(|queue| queue.wake());
    }

    /// Encodes a message once, and adds it to the queue of each receiver.
    fn add(&mut self, to: NodeSet, message: &impl Serialize, bulk: Option<BulkId>) {
        self.encoded.clear();
        let encoded = encode(message, &mut self.encoded);
        self.add_encoded(to, encoded, bulk);
    }

    fn add_encoded(&mut self, to: NodeSet, encoded: Result<(), EncodeError>, bulk: Option<BulkId>) {
        match encoded {
            Ok(()) if self.encoded.len() <= MAX_VALUES => {}
            Ok(()) => return warn!(%to, bytes = self.encoded.len(), "dropped a message that is too long to send"),
            Err(error) => return warn!(%to, %error, "dropped a message that cannot be encoded"),
        }
        for peer in to {
            match self.queues.get(&peer) {
                Some(queue) => queue.add(bulk, self.encoded.clone()),
                None => self.stats.lock().dropped += 1,
            }
        }
        self.filled = self.filled.union(to);
    }
}

impl<M: Serialize> Outbox<M> for Queues {
    fn accept_joined(&mut self, to: NodeSet, message: &M) -> NodeSet {
        let fits = encoded_len(message).is_ok_and(|length| length <= MAX_VALUES);
        let knows = |peer: &NodeId| self.queues.get(peer).is_some_and(|queue| queue.knows_joined.load(Relaxed));
        if fits { to.iter().filter(knows).collect() } else { NodeSet::EMPTY }
    }

    fn send(&mut self, to: NodeSet, message: &M) {
        self.add(to, message, None);
    }

    fn send_bulk(&mut self, to: NodeSet, message: &M, data: BulkId) {
        self.add(to, message, Some(data));
    }

    fn proves(&mut self, past: Past) {
        self.pasts.iter().for_each(|pasts| pasts.proves(past));
    }

    fn flush(&mut self) {
        self.flush();
    }
}

impl Queue {
    fn new(peer: NodeId, stats: Stats) -> Self {
        let (backlog, is_filled, knows_joined) = (Mutex::default(), Notify::new(), AtomicBool::new(false));
        Self { peer, backlog, is_filled, knows_joined, origin: Instant::now(), stats }
    }

    fn add(&self, bulk: Option<BulkId>, message: Vec<u8>) {
        let waiting = Waiting { since: self.origin.elapsed(), bytes: message.len() + MESSAGE, bulk, message };
        self.change(|backlog, dropped| _ = backlog.push(waiting, dropped));
    }

    /// The link is connected from now on, or no longer connected.
    pub(super) fn connected(&self, is_connected: bool) {
        self.stats.pace().measured(self.peer, None);
        self.change(|backlog, dropped| backlog.connected(is_connected, self.origin.elapsed(), dropped));
    }

    /// Takes the messages that leave next and have waited for `delay`, up to `most`. After bulk messages of a whole
    /// frame, other messages can leave again.
    pub(super) fn take(&self, most: usize, delay: Duration) -> Vec<Vec<u8>> {
        let mut messages = Vec::new();
        let until = if delay.is_zero() { Some(Duration::MAX) } else { self.origin.elapsed().checked_sub(delay) };
        self.change(|backlog, _| {
            let (is_bulk, mut bulk_bytes) = (backlog.is_idle(), 0);
            while messages.len() < most
                && bulk_bytes < FRAME
                && (is_bulk || !backlog.is_idle())
                && let Some(waiting) = until.and_then(|until| backlog.pop_sent_until(until))
            {
                bulk_bytes += waiting.bulk.map_or(0, |_| waiting.bytes);
                messages.push(waiting.message);
            }
        });
        if !messages.is_empty() {
            self.stats.peer(self.peer, |counts| {
                counts.sent += messages.len() as u64;
                counts.bytes_sent += messages.iter().map(Vec::len).sum::<usize>() as u64;
            });
        }
        messages
    }

    /// Waits until there may be messages that have waited for `delay`.
    pub(super) async fn filled(&self, delay: Duration) {
        let oldest = self.backlog.lock().expect("the lock is never poisoned").oldest();
        match oldest {
            Some(since) if !delay.is_zero() => {
                _ = timeout_at(self.origin + since + delay, self.is_filled.notified()).await;
            }
            Some(_) | None => self.is_filled.notified().await,
        }
    }

    /// Ends the wait in [`filled`](Self::filled).
    pub(super) fn wake(&self) {
        self.is_filled.notify_one();
    }

    /// Changes the backlog, and counts the messages that it drops.
    fn change(&self, change: impl FnOnce(&mut Backlog<Vec<u8>>, &mut dyn FnMut(Vec<u8>))) {
        let (mut backlog, mut dropped) = (self.backlog.lock().expect("the lock is never poisoned"), 0);
        change(&mut backlog, &mut |_| dropped += 1);
        let mut stats = self.stats.lock();
        stats.dropped += dropped;
        if let Some(counts) = stats.peers.get_mut(&self.peer) {
            counts.queued_bytes = backlog.bytes();
        }
        drop(stats);
        if 0 < dropped {
            debug!(
                peer = %self.peer, messages = dropped,
                "dropped messages because the peer is unreachable or too slow"
            );
        }
    }
}

/// The cost of a message in addition to its bytes.
const MESSAGE: usize = 128;

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);

    /// The number of messages that leave next.
    fn take(queue: &Queue) -> usize {
        queue.take(64, Duration::ZERO).len()
    }

    #[test]
    fn bulk_messages_leave_in_small_groups_after_all_others() {
        let stats = Stats::new([PEER]);
        let (mut queues, links) = Queues::new([PEER], stats.clone());
        let (to, queue) = (NodeSet::only(PEER), &links[0].1);
        queue.connected(true);
        for value in 0..5_u8 {
            queues.send_bulk(to, &value.to_string().repeat(FRAME / 2), (value.into(), 0));
        }
        queues.send(to, &"a heartbeat".to_owned());
        queues.flush();
        let counts = [1, 2, 2, 1].map(|_| take(queue));
        assert_eq!((counts, stats.counts().peers[&PEER].queued_bytes), ([1, 2, 2, 1], 0));
    }

    #[test]
    fn messages_that_cannot_be_sent_are_counted() {
        let stats = Stats::new([PEER]);
        let (mut queues, links) = Queues::new([PEER], stats.clone());
        queues.send_bulk(NodeSet::only(PEER), &"not connected".to_owned(), (0, 0));
        queues.send(NodeSet::only(NodeId(9)), &"no peer".to_owned());
        queues.send(NodeSet::only(PEER), &"too long".repeat(MAX_VALUES / 8));
        queues.flush();
        assert_eq!((stats.counts().dropped, links[0].1.backlog.lock().unwrap().bytes()), (2, 0));
    }
}
