//! The watches of one stream, and their next responses.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};
use core::{mem::take, ops::ControlFlow};

use crate::{
    Store,
    api::{Event, ResponseHeader, WatchCreateRequest, WatchResponse, event},
    history::{OVERHEAD, size},
    keys::{Place, Stamp},
};

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Stream {
    pub(super) watches: BTreeMap<i64, Watcher>,
    /// The cursor and the ID of each watch that is not idle.
    behind: BTreeSet<(Stamp, i64)>,
    /// The watch whose last response was a fragment. Clients expect the other fragments next.
    unfinished: Option<(Stamp, i64)>,
    /// Responses without events that were not sent yet.
    pub(super) notices: Vec<WatchResponse>,
    pub(super) next_id: i64,
    /// Whether the client has asked for progress, and whether the regular reports are due.
    pub(super) wants_progress: bool,
    pub(super) owes_reports: bool,
    /// The ticks since the regular reports were due.
    pub(super) ticks: u64,
    /// The token of the request that waits for responses, and whether it needs a leader.
    pub(super) poll: Option<(u64, bool)>,
    /// Whether the stream waits for its turn.
    pub(super) is_ready: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Watcher {
    request: WatchCreateRequest,
    cursor: Option<Stamp>,
    /// Whether it has sent events since the last reports of progress.
    was_active: bool,
}

impl Stream {
    /// Adds a watch whose request names its ID and its first revision.
    pub(super) fn add(&mut self, request: WatchCreateRequest) {
        let id = request.watch_id;
        self.watches.insert(id, Watcher { request, cursor: None, was_active: false });
        self.wake(id, 0);
    }

    pub(super) fn remove(&mut self, id: i64) -> Option<WatchCreateRequest> {
        let Watcher { request, cursor, .. } = self.watches.remove(&id)?;
        cursor.map(|cursor| self.behind.remove(&(cursor, id)));
        self.unfinished.take_if(|(_, unfinished)| *unfinished == id);
        Some(request)
    }

    /// An idle watch may have events from this revision on.
    pub(super) fn wake(&mut self, id: i64, revision: i64) {
        if let Some(watch) = self.watches.get_mut(&id) {
            self.behind.insert((*watch.cursor.insert((revision.max(watch.request.start_revision), 0)), id));
        }
    }

    pub(super) fn is_behind(&self) -> bool {
        !self.behind.is_empty() || self.unfinished.is_some()
    }

    /// Takes the next responses, and returns the work for them, which is about `share`. The watch that is furthest
    /// behind comes first. `idle` gets each watch that has sent all its events.
    pub(super) fn responses(
        &mut self,
        store: &Store,
        share: usize,
        mut idle: impl FnMut(&WatchCreateRequest),
    ) -> (Vec<WatchResponse>, usize) {
        let mut responses = if self.unfinished.is_none() { take(&mut self.notices) } else { Vec::new() };
        // A watch whose notice was held back must not send events before it.
        let (mut work, limit) = (0, if self.notices.is_empty() { share } else { 1 });
        while work < limit
            && let Some((cursor, id)) = self.unfinished.take().or_else(|| self.behind.pop_first())
            && let Some(watch) = self.watches.get_mut(&id)
        {
            work += 4 * OVERHEAD;
            if cursor.0 < store.history.freed {
                responses.push(compacted(id, store));
                continue;
            }
            let response = watch.advance(cursor, store, share, &mut work);
            match watch.cursor {
                Some(rest) if response.fragment => self.unfinished = Some((rest, id)),
                Some(rest) => drop(self.behind.insert((rest, id))),
                None => idle(&watch.request),
            }
            responses.extend((!response.events.is_empty()).then_some(response));
        }
        if self.unfinished.is_none() && self.notices.is_empty() && (self.owes_reports || self.wants_progress) {
            work += self.report(store, &mut responses);
        }
        (responses, work)
    }

    /// Tells the client how far the store is, so that it can continue after a compaction. It continues after the
    /// reported revision, so only idle watches get a report. Returns the work.
    fn report(&mut self, store: &Store, responses: &mut Vec<WatchResponse>) -> usize {
        let mut work = 0;
        if take(&mut self.owes_reports) {
            work += self.watches.len() * OVERHEAD / 8;
            for (id, watch) in &mut self.watches {
                if !take(&mut watch.was_active) && watch.request.progress_notify && watch.is_current(store) {
                    responses.push(response(*id, store));
                }
            }
        }
        if !self.is_behind() && take(&mut self.wants_progress) {
            work += self.watches.len() * OVERHEAD / 8;
            responses.extend(self.watches.values().all(|watch| watch.is_current(store)).then(|| response(ALL, store)));
        }
        work
    }
}

impl Watcher {
    /// A client that comes from another node can be ahead of this one. A report of progress would move its cursor back.
    const fn is_current(&self, store: &Store) -> bool {
        self.cursor.is_none() && self.request.start_revision <= store.revision() + 1
    }

    /// Takes the events from `cursor` on, and adds the work for them. After `share`, it only completes the revision. If
    /// the client allows fragments, it can also stop inside a long revision.
    fn advance(&mut self, cursor: Stamp, store: &Store, share: usize, work: &mut usize) -> WatchResponse {
        let WatchCreateRequest { key, range_end, filters, prev_kv, fragment, watch_id, .. } = &self.request;
        let (mut response, keys, mut place) = (response(*watch_id, store), &store.history.keys, Place::default());
        let (mut last, mut spent, mut merging) = (cursor.0, 0, 0);
        let rest = store.history.search((key, range_end), cursor, &mut merging, |change, is_within, merging| {
            // The next turn must prepare its merge again, so a costly merge gets a longer turn.
            if share.max(merging) <= spent && last < change.mod_revision {
                return ControlFlow::Break((change.mod_revision, 0));
            }
            (last, spent) = (change.mod_revision, spent + OVERHEAD / 8);
            let kind = if change.version == 0 { event::DELETE } else { event::PUT };
            if is_within && !filters.contains(&kind) {
                place = if *prev_kv { keys.find_after(place, &change.key) } else { place };
                let before = keys.entry(place).and_then(|entry| entry.at(last - 1));
                spent += OVERHEAD + change.key.len() + change.value.len() + before.map_or(0, |before| size(before));
                if *fragment
                    && FRAGMENT < spent
                    && let Some(Event { kv: Some(earlier), .. }) = response.events.last()
                {
                    response.fragment = earlier.mod_revision == last;
                    return ControlFlow::Break(change.stamp());
                }
                let prev_kv = before.map(|before| (**before).clone());
                response.events.push(Event { kind, kv: Some((**change).clone()), prev_kv });
            }
            ControlFlow::Continue(())
        });
        (self.cursor, *work) = (rest.break_value(), *work + spent + merging);
        self.was_active |= !response.events.is_empty();
        // A client continues after the revision in the header, when it has all fragments. So this revision must not
        // pass an event that it lacks.
        let revision = self.cursor.map_or(store.revision(), |(rest, _)| rest - i64::from(!response.fragment));
        WatchResponse { header: store.header().map(|header| ResponseHeader { revision, ..header }), ..response }
    }
}

pub(super) fn response(watch_id: i64, store: &Store) -> WatchResponse {
    WatchResponse { header: store.header(), watch_id, ..WatchResponse::default() }
}

pub(super) fn compacted(id: i64, store: &Store) -> WatchResponse {
    WatchResponse { canceled: true, compact_revision: store.compacted(), ..response(id, store) }
}

/// The ID in a response that concerns no single watch.
pub(super) const ALL: i64 = -1;
/// The most bytes of a fragment that has several events.
const FRAGMENT: usize = 2 << 20;
