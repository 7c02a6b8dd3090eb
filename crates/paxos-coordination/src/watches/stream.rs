//! A watch stream: the watches that one client has opened on it, and the logic that builds their next responses.
//!
//! A watch is *synced* if it has sent all its events. Otherwise its *cursor* points to the first change that it hasn't
//! sent. A *fragment* is a response that ends in the middle of a revision. *Work* is an estimated cost in bytes, which
//! limits the length of a stream's turn (see `watches.rs`).

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};
use core::{mem::take, ops::ControlFlow};

use crate::{
    Store,
    api::{Event, ResponseHeader, WatchCreateRequest, WatchResponse, event},
    history::{OVERHEAD_BYTES, version_size},
    keys::{ChangeId, KeyPosition, Version},
};

/// One stream's watches and the responses that it still has to send.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct WatchStream {
    pub(super) watches: BTreeMap<i64, Watcher>,
    /// The cursor and ID of each unsynced watch, with the one that is furthest behind first.
    unsynced: BTreeSet<(ChangeId, i64)>,
    /// The cursor and ID of the watch whose last response was a fragment. Clients expect the remaining fragments next.
    fragmented_watch: Option<(ChangeId, i64)>,
    /// Unsent responses that report a watch's creation or cancellation.
    pub(super) control_responses: Vec<WatchResponse>,
    /// Where the search for an unused watch ID starts.
    pub(super) next_watch_id: i64,
    /// Whether the client has requested a progress notification.
    pub(super) is_progress_requested: bool,
    pub(super) is_periodic_progress_due: bool,
    /// The ticks since the periodic progress notifications were last due.
    pub(super) progress_ticks: u64,
    pub(super) pending_poll: Option<PendingPoll>,
    /// Whether the stream is queued for its turn.
    pub(super) is_scheduled: bool,
}

/// A client's request for a stream's next responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct PendingPoll {
    /// Identifies the client that gets the responses.
    pub(super) token: u64,
    /// Whether the poll fails if this node has been without a leader for too long.
    pub(super) needs_leader: bool,
}

/// A single watch.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Watcher {
    request: WatchCreateRequest,
    /// The first change that the watch hasn't sent, or `None` if it is synced.
    cursor: Option<ChangeId>,
    /// Whether the watch has sent events since the last periodic progress notifications.
    has_sent_events: bool,
}

impl WatchStream {
    /// Adds a watch, which starts out unsynced. The request's `watch_id` and `start_revision` must already be filled
    /// in.
    pub(super) fn add(&mut self, request: WatchCreateRequest) {
        let id = request.watch_id;
        self.watches.insert(id, Watcher { request, cursor: None, has_sent_events: false });
        self.wake(id, 0);
    }

    pub(super) fn remove(&mut self, id: i64) -> Option<WatchCreateRequest> {
        let Watcher { request, cursor, .. } = self.watches.remove(&id)?;
        if let Some(cursor) = cursor {
            self.unsynced.remove(&(cursor, id));
        }
        self.fragmented_watch.take_if(|(_, fragmented_id)| *fragmented_id == id);
        Some(request)
    }

    /// Makes a synced watch unsynced, because it may have events from `revision` on.
    pub(super) fn wake(&mut self, id: i64, revision: i64) {
        if let Some(watch) = self.watches.get_mut(&id) {
            let cursor = (revision.max(watch.request.start_revision), 0);
            watch.cursor = Some(cursor);
            self.unsynced.insert((cursor, id));
        }
    }

    pub(super) fn has_unsynced_watches(&self) -> bool {
        !self.unsynced.is_empty() || self.fragmented_watch.is_some()
    }

    /// Takes the next responses, starting with the watch that is furthest behind. Also returns the work done, which is
    /// about `budget`. Calls `on_synced` for each watch that has sent all its events.
    pub(super) fn take_responses(
        &mut self,
        store: &Store,
        budget: usize,
        mut on_synced: impl FnMut(&WatchCreateRequest),
    ) -> (Vec<WatchResponse>, usize) {
        // Nothing may come between the fragments of a response, so control responses wait until the last one is sent.
        let mut responses =
            if self.fragmented_watch.is_none() { take(&mut self.control_responses) } else { Vec::new() };
        // A watch must not send events before its control response. If any were held back, allow only one pass through
        // the loop, which continues the fragmented watch.
        let work_limit = if self.control_responses.is_empty() { budget } else { 1 };

        let mut work = 0;
        while work < work_limit
            && let Some((cursor, id)) = self.fragmented_watch.take().or_else(|| self.unsynced.pop_first())
            && let Some(watch) = self.watches.get_mut(&id)
        {
            work += WATCH_TURN_COST;
            let (cursor_revision, _) = cursor;
            if cursor_revision < store.history.freed_below {
                responses.push(compacted_response(id, store));
                continue;
            }

            let response = watch.collect_events(cursor, store, budget, &mut work);
            match watch.cursor {
                Some(next_cursor) if response.fragment => self.fragmented_watch = Some((next_cursor, id)),
                Some(next_cursor) => drop(self.unsynced.insert((next_cursor, id))),
                None => on_synced(&watch.request),
            }
            if !response.events.is_empty() {
                responses.push(response);
            }
        }

        let is_progress_due = self.is_periodic_progress_due || self.is_progress_requested;
        if is_progress_due && self.fragmented_watch.is_none() && self.control_responses.is_empty() {
            work += self.notify_progress(store, &mut responses);
        }
        (responses, work)
    }

    /// Adds the progress notifications that are due, and returns the work done.
    ///
    /// They tell the client the store's revision, so that it can still resume after a compaction. The client resumes
    /// after the reported revision, so only synced watches get a notification.
    fn notify_progress(&mut self, store: &Store, responses: &mut Vec<WatchResponse>) -> usize {
        let mut work = 0;
        // Each idle watch that asked for periodic notifications gets its own.
        if take(&mut self.is_periodic_progress_due) {
            work += self.watches.len() * CHECK_COST;
            for (id, watch) in &mut self.watches {
                if !take(&mut watch.has_sent_events) && watch.request.progress_notify && watch.is_up_to_date(store) {
                    responses.push(empty_response(*id, store));
                }
            }
        }

        // A requested notification covers the whole stream, so it waits until all watches are synced.
        if !self.has_unsynced_watches() && take(&mut self.is_progress_requested) {
            work += self.watches.len() * CHECK_COST;
            if self.watches.values().all(|watch| watch.is_up_to_date(store)) {
                responses.push(empty_response(NO_WATCH_ID, store));
            }
        }
        work
    }
}

impl Watcher {
    /// Whether the watch is synced and doesn't start in the future. A client that comes from another node can be ahead
    /// of this one, and a progress notification would move its cursor back.
    const fn is_up_to_date(&self, store: &Store) -> bool {
        self.cursor.is_none() && self.request.start_revision <= store.revision() + 1
    }

    /// Collects the events from `cursor` on into one response, advances the watch's cursor, and adds the cost to
    /// `work`.
    ///
    /// Once `budget` is used up, it only finishes the current revision. If the client allows fragments, it can also
    /// stop in the middle of a large revision.
    fn collect_events(&mut self, cursor: ChangeId, store: &Store, budget: usize, work: &mut usize) -> WatchResponse {
        let WatchCreateRequest { key, range_end, filters, prev_kv, fragment, watch_id, .. } = &self.request;
        let keys = &store.history.keys;
        let mut response = empty_response(*watch_id, store);
        let mut position = KeyPosition::default();
        let (mut last_revision, _) = cursor;
        let mut event_work = 0;
        let mut merge_work = 0;

        let visit = |change: &Version, is_in_range: bool, merge_work: usize| {
            // Stop at the next revision once the budget is used up. The next turn has to set up its merge of the keys'
            // versions again (see `changes.rs`), so an expensive merge earns a longer turn.
            if event_work >= budget.max(merge_work) && change.mod_revision > last_revision {
                return ControlFlow::Break((change.mod_revision, 0));
            }
            last_revision = change.mod_revision;
            event_work += CHECK_COST;

            let kind = if change.version == 0 { event::DELETE } else { event::PUT };
            if !is_in_range || filters.contains(&kind) {
                return ControlFlow::Continue(());
            }

            // Without `prev_kv`, the position stays at its default, which has no entry.
            if *prev_kv {
                position = keys.find_after(position, &change.key);
            }
            let previous = keys.entry(position).and_then(|entry| entry.at_revision(last_revision - 1));
            let previous_size = previous.map_or(0, |previous| version_size(previous));
            event_work += OVERHEAD_BYTES + change.key.len() + change.value.len() + previous_size;

            // If the response is full, stop before this change. It is a fragment only if that splits a revision.
            if *fragment
                && event_work > MAX_FRAGMENT_BYTES
                && let Some(Event { kv: Some(last_kv), .. }) = response.events.last()
            {
                response.fragment = last_kv.mod_revision == last_revision;
                return ControlFlow::Break(change.change_id());
            }
            let prev_kv = previous.map(|previous| (**previous).clone());
            response.events.push(Event { kind, kv: Some((**change).clone()), prev_kv });
            ControlFlow::Continue(())
        };
        self.cursor = store.history.visit_changes((key, range_end), cursor, &mut merge_work, visit).break_value();
        *work += event_work + merge_work;
        self.has_sent_events |= !response.events.is_empty();

        // Once a client has all the fragments, it resumes after the revision in the header. That revision must
        // therefore not be past any event that the client is still missing.
        let revision = match self.cursor {
            Some((next_revision, _)) if response.fragment => next_revision,
            Some((next_revision, _)) => next_revision - 1,
            None => store.revision(),
        };
        WatchResponse { header: store.header().map(|header| ResponseHeader { revision, ..header }), ..response }
    }
}

/// Returns a response without events. On its own, it is a progress notification.
pub(super) fn empty_response(watch_id: i64, store: &Store) -> WatchResponse {
    WatchResponse { header: store.header(), watch_id, ..WatchResponse::default() }
}

/// Returns the response that cancels a watch because the revisions it needs have been compacted.
pub(super) fn compacted_response(watch_id: i64, store: &Store) -> WatchResponse {
    WatchResponse { canceled: true, compact_revision: store.compacted(), ..empty_response(watch_id, store) }
}

/// The watch ID in a response that doesn't belong to any single watch.
pub(super) const NO_WATCH_ID: i64 = -1;
/// The maximum size of a fragment that contains more than one event.
const MAX_FRAGMENT_BYTES: usize = 2 << 20;
/// The fixed cost of serving one unsynced watch.
const WATCH_TURN_COST: usize = 4 * OVERHEAD_BYTES;
/// The cost of checking one change or one watch.
const CHECK_COST: usize = OVERHEAD_BYTES / 8;
