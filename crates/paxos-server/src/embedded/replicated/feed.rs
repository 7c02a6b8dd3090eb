//! Passes the executed commands from the thread of a node to its readers. They stay encoded, so each reader pays for
//! its own decoding, and a command needs no `Clone` or `Send`.

use std::{
    panic::RefUnwindSafe,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use paxos_kv::{Execution, Witness};
use paxos_messages::Slot;
use tokio::sync::Notify;

use super::backlog::{Backlog, Cursor, Dropped};

/// What the node and all readers share.
pub(super) struct Feed {
    state: Mutex<State>,
    changed: Notify,
}

struct State {
    backlog: Backlog<Item>,
    /// The position of the next command in its slot. Readers join only between two slots.
    position: u32,
    /// Whether the readers have not been woken for the last items.
    has_news: bool,
}

#[derive(Clone)]
pub(super) enum Item {
    Command(Arc<Encoded>),
    Upgrade { version: u32 },
}

/// An `Executed` before it is decoded. It has its own copy of the bytes, so that it keeps no batch or snapshot in
/// memory.
pub(super) struct Encoded {
    pub(super) slot: Slot,
    pub(super) position: u32,
    pub(super) version: u32,
    pub(super) command: Box<[u8]>,
    pub(super) answer: Option<Box<[u8]>>,
}

/// One reader. The feed keeps no items for it after it is dropped.
pub(super) struct Reader {
    feed: Arc<Feed>,
    cursor: Cursor,
}

impl Feed {
    pub(super) fn new() -> Self {
        let state = State { backlog: Backlog::new(), position: 0, has_news: false };
        Self { state: Mutex::new(state), changed: Notify::new() }
    }

    /// Adds a reader. Call this on the thread of the node, so that the reader begins at a known slot.
    pub(super) fn reader(self: Arc<Self>) -> Reader {
        let cursor = self.lock().backlog.join();
        Reader { feed: self, cursor }
    }

    /// Tells all readers that the next command does not continue the last one.
    pub(super) fn interrupt(&self) {
        self.lock().backlog.drop_readers();
        self.changed.notify_waiters();
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

// No code of the application runs while the state is locked.
impl RefUnwindSafe for Feed {}

impl Witness for Feed {
    fn executed(&self, execution: &Execution<'_>) {
        let mut state = self.lock();
        if !state.backlog.has_readers() {
            return;
        }
        let Execution { slot, version, is_upgrade, .. } = *execution;
        if let Some((command, answer)) = execution.command_and_answer() {
            let bytes = command.len() + answer.map_or(0, <[u8]>::len);
            let position = state.position;
            let encoded = Encoded { slot, position, version, command: command.into(), answer: answer.map(Box::from) };
            state.backlog.push(Item::Command(Arc::new(encoded)), bytes);
            state.position += 1;
        } else if is_upgrade {
            state.backlog.push(Item::Upgrade { version }, 0);
        } else {
            return;
        }
        state.has_news = true;
    }

    fn after_slot(&self, _: Slot) {
        let mut state = self.lock();
        state.position = 0;
        if std::mem::take(&mut state.has_news) {
            drop(state);
            self.changed.notify_waiters();
        }
    }

    fn restored(&self) {
        self.interrupt();
    }
}

impl Reader {
    /// Waits for the next item. If the future is dropped, no item is lost.
    pub(super) async fn next(&mut self) -> Result<Item, Dropped> {
        loop {
            // This comes first. Otherwise the reader could miss an item that arrives after the check.
            let changed = self.feed.changed.notified();
            if let Some(item) = self.feed.lock().backlog.next(&mut self.cursor)? {
                return Ok(item);
            }
            changed.await;
        }
    }

    /// The next item, if there is one already.
    pub(super) fn try_next(&mut self) -> Result<Option<Item>, Dropped> {
        self.feed.lock().backlog.next(&mut self.cursor)
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.feed.lock().backlog.leave(self.cursor);
    }
}
