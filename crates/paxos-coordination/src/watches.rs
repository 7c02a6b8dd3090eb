//! The watches of one node. They send each change of their keys once, and in the order of the revisions.
//!
//! A watch has no queue of events. It is *idle* if it has sent all its events, and otherwise it has a *cursor*: the
//! first change that it has not sent. When its client is ready for more, it reads the history from there. So a slow
//! client costs no memory, and a client that continues at another node only names its cursor.
//!
//! The streams take turns. The more of them wait, the shorter is each turn.

use alloc::{
    collections::{BTreeMap, VecDeque},
    string::ToString as _,
    vec::Vec,
};
use core::time::Duration;

use prost::bytes::Bytes;

use self::{
    idle::{Idle, Listed},
    stream::{ALL, Stream, compacted, response},
};
use crate::{
    Error, Events, Store, TICK,
    api::{Watch, WatchCreateRequest, WatchResponse, contains, event},
    cost::ROUND,
    history::OVERHEAD,
};

mod idle;
mod stream;

/// Numbers about the watches of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct WatchCounts {
    /// The open streams.
    pub streams: usize,
    /// The watches in all streams.
    pub watches: usize,
    /// The watches that may have events to send.
    pub behind: usize,
    /// The events that the node has sent since its start.
    pub events: u64,
}

/// The streams of all clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Watches {
    streams: BTreeMap<u64, Stream>,
    idle: Idle,
    /// The idle watches have sent all events up to this revision.
    seen: i64,
    /// The streams that have a waiting request, and may have something to send.
    ready: VecDeque<u64>,
    /// The number of watches, their size, and the events that they have sent.
    count: usize,
    bytes: usize,
    events: u64,
    /// The size of the watches of each [`connection`] that has any.
    shares: BTreeMap<u64, usize>,
}

impl Watches {
    /// Handles a request in a stream.
    pub(crate) fn request(&mut self, number: u64, request: Option<Watch>, store: &Store) {
        let stream = self.streams.entry(number).or_default();
        line_up(&mut self.ready, number, stream);
        match request {
            Some(Watch::Create(request)) => self.create(number, request, store),
            Some(Watch::Cancel(watch)) if stream.watches.contains_key(&watch.id) => {
                stream.notices.push(WatchResponse { canceled: true, ..response(watch.id, store) });
                self.remove(number, watch.id);
            }
            // A stream without watches gets no answer, as in etcd.
            Some(Watch::Progress(_)) => stream.wants_progress = !stream.watches.is_empty(),
            Some(Watch::Cancel(_)) | None => {}
        }
    }

    /// Lets a request wait for the next responses of a stream. Returns the token of a request that gets none: an
    /// earlier one, or this one if the stream is not open.
    pub(crate) fn poll(&mut self, number: u64, token: u64, needs_leader: bool) -> Option<u64> {
        let Some(stream) = self.streams.get_mut(&number) else { return Some(token) };
        let earlier = stream.poll.replace((token, needs_leader));
        line_up(&mut self.ready, number, stream);
        earlier.map(|(token, _)| token)
    }

    /// Ends a stream. Returns the token of its waiting request.
    pub(crate) fn close(&mut self, number: u64) -> Option<u64> {
        let ids: Vec<_> = self.streams.get(&number)?.watches.keys().copied().collect();
        ids.into_iter().for_each(|id| self.remove(number, id));
        self.streams.remove(&number)?.poll.map(|(token, _)| token)
    }

    /// Takes the tokens of the waiting requests that need a leader.
    pub(crate) fn without_leader(&mut self) -> impl Iterator<Item = u64> {
        self.streams.values_mut().filter_map(|stream| Some(stream.poll.take_if(|(_, needs_leader)| *needs_leader)?.0))
    }

    /// Gives a cursor to each idle watch that has new events.
    pub(crate) fn follow(&mut self, store: &Store) {
        let first = core::mem::replace(&mut self.seen, store.revision()) + 1;
        let (Self { streams, idle, ready, .. }, mut work) = (self, 0);
        if store.revision() < first || idle.len() == 0 {
            return;
        }
        let mut wake = |watch: Listed, revision| {
            let Some(stream) = streams.get_mut(&watch.stream) else { return };
            stream.wake(watch.id, revision);
            line_up(ready, watch.stream, stream);
        };
        if first < store.history.freed {
            return idle.take_all().for_each(|watch| wake(watch, first));
        }
        for change in store.changes(first) {
            // After a snapshot or a long deletion, there are too many changes. Each watch then searches in its own
            // turn.
            if 8 * ROUND < work {
                return idle.take_all().for_each(|watch| wake(watch, change.mod_revision));
            }
            work += idle.take(&change.key, |watch| wake(watch, change.mod_revision));
        }
    }

    /// Answers waiting requests for one [`ROUND`], and returns the work. The caller has [followed](Self::follow) the
    /// store.
    pub(crate) fn round(&mut self, store: &Store, mut answer: impl FnMut(u64, Events)) -> usize {
        let (mut work, share) = (0, (ROUND / self.ready.len().max(1)).max(SHORTEST_TURN));
        while work < ROUND
            && let Some(number) = self.ready.pop_front()
        {
            let Some(stream) = self.streams.get_mut(&number) else { continue };
            stream.is_ready = false;
            let Some((token, _)) = stream.poll else { continue };
            let (responses, spent) = stream.responses(store, share, |watch| self.idle.insert(number, watch));
            work += spent;
            if responses.is_empty() {
                if stream.is_behind() {
                    line_up(&mut self.ready, number, stream);
                }
                continue;
            }
            (stream.poll, work) = (None, work + ANSWER + responses.len() * OVERHEAD);
            self.events += responses.iter().map(|response| response.events.len() as u64).sum::<u64>();
            let compacted = responses.iter().filter(|response| response.compact_revision != 0);
            compacted.for_each(|response| self.remove(number, response.watch_id));
            answer(token, Events { responses });
        }
        work
    }

    /// Each stream counts the time between its reports of progress from its own beginning, as in etcd.
    pub(crate) fn tick(&mut self, between_reports: Duration) {
        let ticks = between_reports.as_nanos().div_ceil(TICK.as_nanos());
        for (number, stream) in &mut self.streams {
            stream.ticks += 1;
            if ticks <= stream.ticks.into() {
                (stream.ticks, stream.owes_reports) = (0, true);
                line_up(&mut self.ready, *number, stream);
            }
        }
    }

    pub(crate) fn counts(&self) -> WatchCounts {
        let (streams, watches) = (self.streams.len(), self.count);
        WatchCounts { streams, watches, behind: watches - self.idle.len(), events: self.events }
    }

    fn create(&mut self, number: u64, mut request: WatchCreateRequest, store: &Store) {
        request.key = if request.key.is_empty() { Bytes::from_static(&[0]) } else { request.key };
        let has_room = self.has_room(number, size(&request));
        let stream = self.streams.entry(number).or_default();
        let id = match request.watch_id {
            0 => (stream.next_id..).find(|id| !stream.watches.contains_key(id)).unwrap_or_default(),
            chosen => chosen,
        };
        let problem = if !contains(&request.key, &request.range_end, &request.key) {
            Some("mvcc: watcher range is empty".into())
        } else if !has_room {
            Some(Error::TooManyRequests.to_string())
        } else {
            stream.watches.contains_key(&id).then(|| "mvcc: duplicate watch ID provided on the WatchStream".into())
        };
        if let Some(cancel_reason) = problem {
            let failed = WatchResponse { created: true, canceled: true, ..response(ALL, store) };
            return stream.notices.push(WatchResponse { cancel_reason, ..failed });
        }
        stream.next_id = if request.watch_id == 0 { id + 1 } else { stream.next_id };
        stream.notices.push(WatchResponse { created: true, ..response(id, store) });
        let start = if request.start_revision <= 0 { store.revision() + 1 } else { request.start_revision };
        if start < store.compacted() {
            return stream.notices.push(compacted(id, store));
        }
        (self.count, self.bytes) = (self.count + 1, self.bytes + size(&request));
        *self.shares.entry(connection(number)).or_default() += size(&request);
        let filters = [event::PUT, event::DELETE].into_iter().filter(|kind| request.filters.contains(kind)).collect();
        stream.add(WatchCreateRequest { watch_id: id, start_revision: start, filters, ..request });
    }

    /// A connection may fill seven eighths of the room that the other connections leave.
    fn has_room(&self, number: u64, bytes: usize) -> bool {
        let own = self.shares.get(&connection(number)).copied().unwrap_or_default();
        let room = MAX_BYTES - (self.bytes - own);
        own + bytes <= room - room / 8
    }

    fn remove(&mut self, number: u64, id: i64) {
        let Some(request) = self.streams.get_mut(&number).and_then(|stream| stream.remove(id)) else { return };
        (self.count, self.bytes) = (self.count - 1, self.bytes - size(&request));
        match self.shares.get_mut(&connection(number)) {
            Some(share) if size(&request) < *share => *share -= size(&request),
            _ => drop(self.shares.remove(&connection(number))),
        }
        self.idle.remove(number, &request);
    }
}

/// Lets a stream wait for its turn, if its client is ready for responses.
fn line_up(ready: &mut VecDeque<u64>, number: u64, stream: &mut Stream) {
    if stream.poll.is_some() && !core::mem::replace(&mut stream.is_ready, true) {
        ready.push_back(number);
    }
}

/// The connection of the stream with this number: see [`crate::Stream`].
const fn connection(number: u64) -> u64 {
    number >> 32
}

const fn size(request: &WatchCreateRequest) -> usize {
    request.key.len() + request.range_end.len() + OVERHEAD
}

/// The maximum size of all watches of a node. One change can wake all of them in one step.
const MAX_BYTES: usize = 32 << 20;
/// The work that a stream may do in its turn, however many others wait.
const SHORTEST_TURN: usize = 32 << 10;
/// The work of passing an answer to its client, and of taking the next request.
const ANSWER: usize = 4 << 10;
