//! A node's watches. Each watch delivers every change to its keys exactly once, in revision order.
//!
//! A watch doesn't queue events. As in etcd, it is *synced* if it has sent all its events. Otherwise it is *unsynced*
//! and has a *cursor*, which points to the first change that it hasn't sent. When the client is ready for more events,
//! the watch reads the history from its cursor. A slow client therefore costs no memory, and a client that resumes on
//! another node only has to supply its cursor.
//!
//! A client opens its watches on a *stream*, and sends a *poll* whenever it is ready for more responses. The poll's
//! *token* identifies the client. The streams take turns, each limited by a budget of *work*, which is an estimated
//! cost in bytes. The more streams are waiting, the shorter each turn is.

use alloc::{
    collections::{BTreeMap, VecDeque},
    string::ToString as _,
    vec::Vec,
};
use core::time::Duration;

use prost::bytes::Bytes;

use self::{
    stream::{NO_WATCH_ID, PendingPoll, WatchStream, compacted_response, empty_response},
    synced::{SyncedWatch, SyncedWatches},
};
use crate::{
    Error, Events, Store, TICK,
    api::{Watch, WatchCreateRequest, WatchResponse, contains, event},
    cost::ROUND_BUDGET,
    history::OVERHEAD_BYTES,
};

mod stream;
mod synced;

/// Statistics about a node's watches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct WatchCounts {
    /// The number of open streams.
    pub streams: usize,
    /// The number of watches across all streams.
    pub watches: usize,
    /// The number of unsynced watches, which may have events to send.
    pub behind: usize,
    /// The number of events that the node has sent since it started.
    pub events: u64,
}

/// The watch streams of all this node's clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Watches {
    streams: BTreeMap<u64, WatchStream>,
    synced: SyncedWatches,
    /// The synced watches have sent all their events up to this revision.
    synced_revision: i64,
    /// The IDs of the streams that are waiting for their turn. Each has a pending poll and may have something to send.
    ready_streams: VecDeque<u64>,
    watch_count: usize,
    /// The total size of all watches.
    watch_bytes: usize,
    events_sent: u64,
    /// The total size of the watches on each [connection](connection_id) that has any.
    bytes_by_connection: BTreeMap<u64, usize>,
}

impl Watches {
    /// Handles a request on a stream, opening the stream if necessary.
    pub(crate) fn on_request(&mut self, stream_id: u64, request: Option<Watch>, store: &Store) {
        let stream = self.streams.entry(stream_id).or_default();
        schedule(&mut self.ready_streams, stream_id, stream);

        match request {
            Some(Watch::Create(request)) => self.create(stream_id, request, store),
            Some(Watch::Cancel(watch)) if stream.watches.contains_key(&watch.id) => {
                stream.control_responses.push(WatchResponse { canceled: true, ..empty_response(watch.id, store) });
                self.remove(stream_id, watch.id);
            }
            // As in etcd, a stream without watches gets no response.
            Some(Watch::Progress(_)) => stream.is_progress_requested = !stream.watches.is_empty(),
            Some(Watch::Cancel(_)) | None => {}
        }
    }

    /// Registers a poll for a stream's next responses. Returns the token of a poll to reject: the one that this
    /// replaces, or this one if the stream isn't open.
    pub(crate) fn poll(&mut self, stream_id: u64, token: u64, needs_leader: bool) -> Option<u64> {
        let Some(stream) = self.streams.get_mut(&stream_id) else { return Some(token) };
        let replaced_poll = stream.pending_poll.replace(PendingPoll { token, needs_leader });
        schedule(&mut self.ready_streams, stream_id, stream);
        replaced_poll.map(|poll| poll.token)
    }

    /// Closes a stream and removes its watches. Returns the token of its pending poll, if any.
    pub(crate) fn close(&mut self, stream_id: u64) -> Option<u64> {
        let watch_ids: Vec<_> = self.streams.get(&stream_id)?.watches.keys().copied().collect();
        for watch_id in watch_ids {
            self.remove(stream_id, watch_id);
        }
        self.streams.remove(&stream_id)?.pending_poll.map(|poll| poll.token)
    }

    /// Removes the pending polls that require a leader, and returns their tokens.
    pub(crate) fn take_polls_needing_leader(&mut self) -> impl Iterator<Item = u64> {
        self.streams.values_mut().filter_map(|stream| {
            let poll = stream.pending_poll.take_if(|poll| poll.needs_leader)?;
            Some(poll.token)
        })
    }

    /// Finds the synced watches that have new events in the store, and makes them unsynced.
    pub(crate) fn wake_watches(&mut self, store: &Store) {
        let first_new_revision = core::mem::replace(&mut self.synced_revision, store.revision()) + 1;
        let Self { streams, synced, ready_streams, .. } = self;
        if store.revision() < first_new_revision || synced.len() == 0 {
            return;
        }

        let mut wake = |watch: SyncedWatch, revision| {
            let Some(stream) = streams.get_mut(&watch.stream_id) else { return };
            stream.wake(watch.watch_id, revision);
            schedule(ready_streams, watch.stream_id, stream);
        };

        // If some of the new changes have already been freed, any watch may have missed events.
        if first_new_revision < store.history.freed_below {
            for watch in synced.take_all() {
                wake(watch, first_new_revision);
            }
            return;
        }

        let mut work = 0;
        for change in store.changes(first_new_revision) {
            // After a snapshot or a large deletion, there are too many changes to go through here. Wake all the
            // watches instead, so that each searches for its events in its own turn.
            if work > WAKE_BUDGET {
                for watch in synced.take_all() {
                    wake(watch, change.mod_revision);
                }
                return;
            }
            work += synced.take_matching(&change.key, |watch| wake(watch, change.mod_revision));
        }
    }

    /// Responds to pending polls until [`ROUND_BUDGET`] is used up, and returns the work done. Call
    /// [`wake_watches`](Self::wake_watches) first.
    pub(crate) fn run_round(&mut self, store: &Store, mut respond: impl FnMut(u64, Events)) -> usize {
        let turn_budget = (ROUND_BUDGET / self.ready_streams.len().max(1)).max(MIN_TURN_BUDGET);
        let mut work = 0;

        while work < ROUND_BUDGET
            && let Some(stream_id) = self.ready_streams.pop_front()
        {
            let Some(stream) = self.streams.get_mut(&stream_id) else { continue };
            stream.is_scheduled = false;
            let Some(PendingPoll { token, .. }) = stream.pending_poll else { continue };

            let (responses, turn_work) =
                stream.take_responses(store, turn_budget, |watch| self.synced.insert(stream_id, watch));
            work += turn_work;
            // With nothing to send, the poll stays pending. The stream gets another turn if it hasn't finished
            // searching.
            if responses.is_empty() {
                if stream.has_unsynced_watches() {
                    schedule(&mut self.ready_streams, stream_id, stream);
                }
                continue;
            }

            stream.pending_poll = None;
            work += POLL_COST + responses.len() * OVERHEAD_BYTES;
            self.events_sent += responses.iter().map(|response| response.events.len() as u64).sum::<u64>();
            // A watch whose events have been compacted is cancelled.
            for response in responses.iter().filter(|response| response.compact_revision != 0) {
                self.remove(stream_id, response.watch_id);
            }
            respond(token, Events { responses });
        }
        work
    }

    /// Advances the timers for periodic progress notifications. As in etcd, each stream counts the interval from when
    /// it was opened.
    pub(crate) fn tick(&mut self, progress_interval: Duration) {
        let interval_ticks = progress_interval.as_nanos().div_ceil(TICK.as_nanos());
        for (stream_id, stream) in &mut self.streams {
            stream.progress_ticks += 1;
            if u128::from(stream.progress_ticks) >= interval_ticks {
                stream.progress_ticks = 0;
                stream.is_periodic_progress_due = true;
                schedule(&mut self.ready_streams, *stream_id, stream);
            }
        }
    }

    pub(crate) fn counts(&self) -> WatchCounts {
        let streams = self.streams.len();
        let watches = self.watch_count;
        WatchCounts { streams, watches, behind: watches - self.synced.len(), events: self.events_sent }
    }

    /// Creates a watch, or queues a response that explains why it can't be created.
    fn create(&mut self, stream_id: u64, mut request: WatchCreateRequest, store: &Store) {
        // An empty key stands for the lowest key, and a `watch_id` of 0 for the next unused ID.
        if request.key.is_empty() {
            request.key = Bytes::from_static(&[0]);
        }
        let has_capacity = self.has_capacity(stream_id, watch_size(&request));
        let stream = self.streams.entry(stream_id).or_default();
        let watch_id = match request.watch_id {
            0 => (stream.next_watch_id..).find(|id| !stream.watches.contains_key(id)).unwrap_or_default(),
            requested_id => requested_id,
        };

        let rejection_reason = if !contains(&request.key, &request.range_end, &request.key) {
            Some("mvcc: watcher range is empty".into())
        } else if !has_capacity {
            Some(Error::TooManyRequests.to_string())
        } else if stream.watches.contains_key(&watch_id) {
            Some("mvcc: duplicate watch ID provided on the WatchStream".into())
        } else {
            None
        };
        if let Some(cancel_reason) = rejection_reason {
            let rejection = WatchResponse { created: true, canceled: true, ..empty_response(NO_WATCH_ID, store) };
            return stream.control_responses.push(WatchResponse { cancel_reason, ..rejection });
        }

        if request.watch_id == 0 {
            stream.next_watch_id = watch_id + 1;
        }
        stream.control_responses.push(WatchResponse { created: true, ..empty_response(watch_id, store) });
        let start_revision = if request.start_revision <= 0 { store.revision() + 1 } else { request.start_revision };
        if start_revision < store.compacted() {
            return stream.control_responses.push(compacted_response(watch_id, store));
        }

        self.watch_count += 1;
        self.watch_bytes += watch_size(&request);
        *self.bytes_by_connection.entry(connection_id(stream_id)).or_default() += watch_size(&request);
        // Drop duplicate and unknown filters, which `watch_size` doesn't account for.
        let filters = [event::PUT, event::DELETE].into_iter().filter(|kind| request.filters.contains(kind)).collect();
        stream.add(WatchCreateRequest { watch_id, start_revision, filters, ..request });
    }

    /// Whether a stream may add a watch of this size. A connection may use seven eighths of the capacity that the other
    /// connections leave free.
    fn has_capacity(&self, stream_id: u64, bytes: usize) -> bool {
        let connection_bytes = self.bytes_by_connection.get(&connection_id(stream_id)).copied().unwrap_or_default();
        let available_bytes = MAX_WATCH_BYTES - (self.watch_bytes - connection_bytes);
        connection_bytes + bytes <= available_bytes - available_bytes / 8
    }

    /// Removes a watch, if it exists, and releases its capacity.
    fn remove(&mut self, stream_id: u64, watch_id: i64) {
        let Some(request) = self.streams.get_mut(&stream_id).and_then(|stream| stream.remove(watch_id)) else { return };

        self.watch_count -= 1;
        self.watch_bytes -= watch_size(&request);
        match self.bytes_by_connection.get_mut(&connection_id(stream_id)) {
            Some(bytes) if *bytes > watch_size(&request) => *bytes -= watch_size(&request),
            _ => drop(self.bytes_by_connection.remove(&connection_id(stream_id))),
        }
        self.synced.remove(stream_id, &request);
    }
}

/// Queues a stream for its turn, if it has a pending poll and isn't already queued.
fn schedule(ready_streams: &mut VecDeque<u64>, stream_id: u64, stream: &mut WatchStream) {
    if stream.pending_poll.is_some() && !stream.is_scheduled {
        stream.is_scheduled = true;
        ready_streams.push_back(stream_id);
    }
}

/// Returns the connection that a stream belongs to, which is the upper 32 bits of its ID. See [`crate::Stream`].
const fn connection_id(stream_id: u64) -> u64 {
    stream_id >> 32
}

/// Returns how many bytes a watch counts towards [`MAX_WATCH_BYTES`].
const fn watch_size(request: &WatchCreateRequest) -> usize {
    request.key.len() + request.range_end.len() + OVERHEAD_BYTES
}

/// The maximum total size of a node's watches. It is limited because one change can wake all of them in a single step.
const MAX_WATCH_BYTES: usize = 32 << 20;
/// The work that [`Watches::wake_watches`] may spend on matching changes to watches before it wakes them all.
const WAKE_BUDGET: usize = 8 * ROUND_BUDGET;
/// The work that a stream may do in its turn, no matter how many other streams are waiting.
const MIN_TURN_BUDGET: usize = 32 << 10;
/// The cost of passing a response to its client and receiving the next poll.
const POLL_COST: usize = 4 << 10;
