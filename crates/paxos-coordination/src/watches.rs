//! The watches of one node. They send each change of their keys once, and in the order of the revisions.
//!
//! A watch has no queue of events. It is *idle* if it has sent all its events, and otherwise it has a *cursor*: the first
//! revision that it has not sent. When its client is ready for more, it reads the history from there. So a slow client costs
//! no memory, and a client that continues at another node only names its cursor.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use prost::{Message as _, bytes::Bytes};

use crate::{
    Events, Store,
    api::{Event, Header, KeyValue, ResponseHeader, Watch, WatchCreateRequest, WatchResponse, contains, event},
    history::{OVERHEAD, size},
};

/// The streams of all clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Watches {
    streams: BTreeMap<u64, Stream>,
    /// The watches of one key, and those of ranges: the start and the end of each, its stream and its ID.
    keys: BTreeSet<(Bytes, Bytes, u64, i64)>,
    ranges: BTreeSet<(Bytes, Bytes, u64, i64)>,
    /// The idle watches have sent all events up to this revision.
    seen: i64,
    /// The streams that may have something to send.
    ready: BTreeSet<u64>,
    /// The ticks since the last reports of progress.
    ticks: u16,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Stream {
    watches: BTreeMap<i64, Watcher>,
    /// The cursor and the ID of each watch that is not idle.
    behind: BTreeSet<(i64, i64)>,
    /// Responses without events that were not sent yet.
    notices: Vec<WatchResponse>,
    next_id: i64,
    wants_progress: bool,
    /// The token of the request that waits for responses, and whether it needs a leader.
    poll: Option<(u64, bool)>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Watcher {
    request: WatchCreateRequest,
    cursor: Option<i64>,
    /// Whether it has sent events since the last reports of progress.
    was_active: bool,
}

impl Watches {
    /// Handles a request in a stream. The caller has [followed](Self::follow) the store.
    pub(crate) fn request(&mut self, number: u64, request: Option<Watch>, store: &Store) {
        let stream = self.streams.entry(number).or_default();
        self.ready.insert(number);
        match request {
            Some(Watch::Create(request)) => self.create(number, request, store),
            Some(Watch::Cancel(watch)) if stream.watches.contains_key(&watch.id) => {
                stream.notices.push(WatchResponse { canceled: true, ..response(watch.id, store.header()) });
                self.remove(number, watch.id);
            }
            Some(Watch::Progress(_)) => stream.wants_progress = true,
            Some(Watch::Cancel(_)) | None => {}
        }
    }

    /// Lets a request wait for the next responses of a stream. Returns the token of a request that gets none: an earlier
    /// one, or this one if the stream is not open.
    pub(crate) fn poll(&mut self, number: u64, token: u64, needs_leader: bool) -> Option<u64> {
        let Some(stream) = self.streams.get_mut(&number) else { return Some(token) };
        self.ready.insert(number);
        stream.poll.replace((token, needs_leader)).map(|(earlier, _)| earlier)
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
        if store.revision() < first || self.streams.is_empty() {
            return;
        }
        let Self { streams, keys, ranges, ready, .. } = self;
        let mut wake = |(.., number, id): &(Bytes, Bytes, u64, i64), revision| {
            streams.get_mut(number).into_iter().for_each(|stream| stream.wake(*id, revision));
            ready.insert(*number);
        };
        // After a snapshot, there are too many changes to look at now, or some of them are gone.
        if first < store.history.freed || first + MANY < store.revision() {
            return keys.iter().chain(&*ranges).for_each(|watch| wake(watch, first));
        }
        for KeyValue { key, mod_revision, .. } in store.changes(first) {
            let of_key = keys.range((key.clone(), Bytes::new(), 0, i64::MIN)..).take_while(|(start, ..)| start == key);
            let of_ranges = ranges.iter().take_while(|(start, ..)| start <= key);
            let concerned = of_key.chain(of_ranges.filter(|(start, end, ..)| contains(start, end, key)));
            concerned.for_each(|watch| wake(watch, *mod_revision));
        }
    }

    /// Returns the next waiting request whose stream has something to send.
    pub(crate) fn next_answer(&mut self, store: &Store) -> Option<(u64, Events)> {
        while let Some(number) = self.ready.pop_first() {
            let Some(stream) = self.streams.get_mut(&number).filter(|stream| stream.poll.is_some()) else { continue };
            let responses = stream.responses(store);
            // A long history can have no events for a stream. It then continues with the next request.
            if !responses.is_empty() || !stream.behind.is_empty() {
                let (token, _) = stream.poll.take()?;
                let compacted = responses.iter().filter(|response| response.compact_revision != 0);
                compacted.for_each(|response| self.remove(number, response.watch_id));
                return Some((token, Events { responses }));
            }
        }
        None
    }

    /// From time to time, tells the watches without events how far the store is. Their clients can then continue after a
    /// compaction.
    pub(crate) fn tick(&mut self, store: &Store) {
        self.ticks = if self.streams.is_empty() { 0 } else { (self.ticks + 1) % BETWEEN_REPORTS };
        for (number, stream) in self.streams.iter_mut().filter(|_| self.ticks == 0) {
            for (id, watch) in &mut stream.watches {
                let is_quiet = !core::mem::take(&mut watch.was_active) && watch.cursor.is_none();
                if is_quiet && watch.has_begun(store) && watch.request.progress_notify && stream.poll.is_some() {
                    stream.notices.push(response(*id, store.header()));
                    self.ready.insert(*number);
                }
            }
        }
    }

    fn create(&mut self, number: u64, mut request: WatchCreateRequest, store: &Store) {
        let stream = self.streams.entry(number).or_default();
        request.key = if request.key.is_empty() { Bytes::from_static(&[0]) } else { request.key };
        let id = match request.watch_id {
            0 => (stream.next_id..).find(|id| !stream.watches.contains_key(id)).unwrap_or_default(),
            chosen => chosen,
        };
        let problem = if !contains(&request.key, &request.range_end, &request.key) {
            Some("mvcc: watcher range is empty")
        } else {
            stream.watches.contains_key(&id).then_some("mvcc: duplicate watch ID provided on the WatchStream")
        };
        if let Some(problem) = problem {
            let failed = WatchResponse { created: true, canceled: true, ..response(ALL, store.header()) };
            return stream.notices.push(WatchResponse { cancel_reason: problem.into(), ..failed });
        }
        stream.next_id = if request.watch_id == 0 { id + 1 } else { stream.next_id };
        stream.notices.push(WatchResponse { created: true, ..response(id, store.header()) });
        let start = if request.start_revision <= 0 { store.revision() + 1 } else { request.start_revision };
        if start < store.compacted() {
            return stream.notices.push(compacted(id, store));
        }
        let index = if request.range_end.is_empty() { &mut self.keys } else { &mut self.ranges };
        index.insert((request.key.clone(), request.range_end.clone(), number, id));
        let filters = [event::PUT, event::DELETE].into_iter().filter(|kind| request.filters.contains(kind)).collect();
        let request = WatchCreateRequest { start_revision: start, filters, ..request };
        stream.watches.insert(id, Watcher { request, cursor: None, was_active: false });
        stream.wake(id, start);
    }

    fn remove(&mut self, number: u64, id: i64) {
        let Some(stream) = self.streams.get_mut(&number) else { return };
        let Some(Watcher { request, cursor, .. }) = stream.watches.remove(&id) else { return };
        cursor.map(|cursor| stream.behind.remove(&(cursor, id)));
        let index = if request.range_end.is_empty() { &mut self.keys } else { &mut self.ranges };
        index.remove(&(request.key, request.range_end, number, id));
    }
}

impl Stream {
    /// A watch may have events from this revision on.
    fn wake(&mut self, id: i64, revision: i64) {
        if let Some(watch) = self.watches.get_mut(&id).filter(|watch| watch.cursor.is_none()) {
            self.behind.insert((*watch.cursor.insert(revision.max(watch.request.start_revision)), id));
        }
    }

    // ANCHOR: responses
    /// Takes the next responses, of about 1 MiB together. The watch that is furthest behind comes first.
    fn responses(&mut self, store: &Store) -> Vec<WatchResponse> {
        let (mut responses, mut budget) = (core::mem::take(&mut self.notices), AT_ONCE);
        while 0 < budget
            && let Some((cursor, id)) = self.behind.pop_first()
            && let Some(watch) = self.watches.get_mut(&id)
        {
            if cursor < store.history.freed {
                responses.push(compacted(id, store));
                continue;
            }
            let (events, rest) = watch.events(cursor, store, &mut budget);
            // A client continues after the revision in the header. So this revision must not pass an event that it lacks.
            let revision = rest.map_or(store.revision(), |rest| rest - 1);
            let header = store.header().map(|header| ResponseHeader { revision, ..header });
            watch.respond(response(id, header), events, &mut responses);
            watch.cursor = rest;
            self.behind.extend(rest.map(|rest| (rest, id)));
        }
        // For the same reason, progress is reported only when all watches of the stream are idle.
        let has_begun = |watch: &Watcher| watch.has_begun(store);
        if self.behind.is_empty() && core::mem::take(&mut self.wants_progress) && self.watches.values().all(has_begun) {
            responses.push(response(ALL, store.header()));
        }
        responses
    }
    // ANCHOR_END: responses
}

impl Watcher {
    /// A client that comes from another node can be ahead of this one. A report of progress would move its cursor back.
    const fn has_begun(&self, store: &Store) -> bool {
        self.request.start_revision <= store.revision() + 1
    }

    /// The events of whole revisions from `cursor` on. Also returns the next revision, if the budget was not enough.
    fn events(&self, cursor: i64, store: &Store, budget: &mut usize) -> (Vec<Event>, Option<i64>) {
        let (WatchCreateRequest { key, range_end, filters, prev_kv, .. }, mut last) = (&self.request, cursor);
        let mut events = Vec::new();
        for change in store.changes(cursor) {
            if *budget == 0 && last < change.mod_revision {
                return (events, Some(change.mod_revision));
            }
            (last, *budget) = (change.mod_revision, budget.saturating_sub(OVERHEAD / 4));
            let kind = if change.version == 0 { event::DELETE } else { event::PUT };
            if contains(key, range_end, &change.key) && !filters.contains(&kind) {
                let before = prev_kv.then(|| store.history.at(&change.key, last - 1)).flatten();
                *budget = budget.saturating_sub(size(change) + before.map_or(0, |before| size(before)));
                events.push(Event { kind, kv: Some(change.clone()), prev_kv: before.map(|before| (**before).clone()) });
            }
        }
        (events, None)
    }

    /// Adds one response with the events, or several fragments if the client has allowed this.
    fn respond(&mut self, empty: WatchResponse, events: Vec<Event>, responses: &mut Vec<WatchResponse>) {
        let (mut part, mut bytes) = (Vec::new(), 0);
        for event in events {
            if self.request.fragment {
                bytes += event.encoded_len();
                if 2 * AT_ONCE < bytes && !part.is_empty() {
                    responses.push(WatchResponse {
                        events: core::mem::take(&mut part),
                        fragment: true,
                        ..empty.clone()
                    });
                    bytes = event.encoded_len();
                }
            }
            part.push(event);
        }
        self.was_active |= !part.is_empty();
        responses.extend((!part.is_empty()).then_some(WatchResponse { events: part, ..empty }));
    }
}

fn response(watch_id: i64, header: Header) -> WatchResponse {
    WatchResponse { header, watch_id, ..WatchResponse::default() }
}

fn compacted(id: i64, store: &Store) -> WatchResponse {
    WatchResponse { canceled: true, compact_revision: store.compacted(), ..response(id, store.header()) }
}

/// The ID in a response that concerns no single watch.
const ALL: i64 = -1;
/// The bytes of events that a stream sends for one request. It exceeds them to complete a revision.
const AT_ONCE: usize = 1 << 20;
/// More revisions than one batch has.
const MANY: i64 = 8_192;
/// Ten minutes, as in etcd.
const BETWEEN_REPORTS: u16 = 6_000;
