//! The *feed*, which passes executed commands from the node's thread to their subscribers, called *readers*. The
//! commands stay encoded, so each reader bears the cost of its own decoding, and the command type doesn't have to be
//! `Clone` or `Send`.

use std::{
    panic::RefUnwindSafe,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use paxos_kv::{Execution, Witness};
use paxos_messages::Slot;
use tokio::sync::Notify;

use super::backlog::{Backlog, Cursor, Lagged};

/// A broadcast channel from the node to all of its readers.
pub(super) struct Feed {
    state: Mutex<FeedState>,
    /// Wakes the readers that are waiting for an item.
    wakeup: Notify,
}

struct FeedState {
    /// The items that some reader hasn't read yet.
    backlog: Backlog<FeedItem>,
    /// The position of the next command within its slot. Readers are only added between slots.
    next_position: u32,
    /// Whether items have been pushed since the readers were last woken.
    needs_wakeup: bool,
}

/// An event in the feed: either a command was executed, or the state machine was upgraded.
#[derive(Clone)]
pub(super) enum FeedItem {
    Command(Arc<EncodedCommand>),
    Upgrade { version: u32 },
}

/// An `Executed` command in encoded form. It owns a copy of the bytes, so that it doesn't keep a whole batch or
/// snapshot in memory.
pub(super) struct EncodedCommand {
    pub(super) slot: Slot,
    pub(super) position: u32,
    pub(super) version: u32,
    pub(super) command: Box<[u8]>,
    pub(super) answer: Option<Box<[u8]>>,
}

/// The receiving end of a feed. Dropping it releases the items that were kept for it.
pub(super) struct Reader {
    feed: Arc<Feed>,
    cursor: Cursor,
}

impl Feed {
    pub(super) fn new() -> Self {
        let state = FeedState { backlog: Backlog::new(), next_position: 0, needs_wakeup: false };
        Self { state: Mutex::new(state), wakeup: Notify::new() }
    }

    /// Adds a reader. Call this on the node's thread, so that the reader starts at a known slot.
    pub(super) fn subscribe(self: Arc<Self>) -> Reader {
        let cursor = self.lock().backlog.add_reader();
        Reader { feed: self, cursor }
    }

    /// Drops all readers and wakes them, because the next command won't follow on from the previous one.
    pub(super) fn disconnect_readers(&self) {
        self.lock().backlog.drop_all_readers();
        self.wakeup.notify_waiters();
    }

    fn lock(&self) -> MutexGuard<'_, FeedState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

// A panic can't corrupt the feed, because no application code runs while its state is locked.
impl RefUnwindSafe for Feed {}

/// The node calls these methods on its own thread as it applies the log.
impl Witness for Feed {
    /// Adds a command or an upgrade to the backlog. Ignores queries, and does nothing if there are no readers.
    fn executed(&self, execution: &Execution<'_>) {
        let mut state = self.lock();
        if !state.backlog.has_readers() {
            return;
        }

        let Execution { slot, version, is_upgrade, .. } = *execution;
        if let Some((command, answer)) = execution.command_and_answer() {
            let item_bytes = command.len() + answer.map_or(0, <[u8]>::len);
            let position = state.next_position;
            let encoded =
                EncodedCommand { slot, position, version, command: command.into(), answer: answer.map(Box::from) };
            state.backlog.push(FeedItem::Command(Arc::new(encoded)), item_bytes);
            state.next_position += 1;
        } else if is_upgrade {
            state.backlog.push(FeedItem::Upgrade { version }, 0);
        } else {
            return;
        }

        state.needs_wakeup = true;
    }

    /// Wakes the readers once per slot, instead of once per command.
    fn after_slot(&self, _: Slot) {
        let mut state = self.lock();
        state.next_position = 0;

        if std::mem::take(&mut state.needs_wakeup) {
            drop(state);
            self.wakeup.notify_waiters();
        }
    }

    /// Called when a snapshot has replaced the state, which means that the readers have missed commands.
    fn restored(&self) {
        self.disconnect_readers();
    }
}

impl Reader {
    /// Waits for the next item. This is cancel safe: dropping the future doesn't lose an item.
    pub(super) async fn next(&mut self) -> Result<FeedItem, Lagged> {
        loop {
            // Register for the notification first, or an item that arrives just after the check could be missed.
            let notified = self.feed.wakeup.notified();
            if let Some(item) = self.feed.lock().backlog.next(&mut self.cursor)? {
                return Ok(item);
            }
            notified.await;
        }
    }

    /// Returns the next item if one is available, without waiting.
    pub(super) fn try_next(&mut self) -> Result<Option<FeedItem>, Lagged> {
        self.feed.lock().backlog.next(&mut self.cursor)
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.feed.lock().backlog.remove_reader(self.cursor);
    }
}
