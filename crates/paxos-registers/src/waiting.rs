//! The clients that wait at a node. A register has at most one group of operations in progress. All operations that
//! arrive meanwhile form the next group. As with a batch in a log, the cost of a group hardly depends on its size.

use alloc::{
    collections::{BTreeMap, VecDeque},
    vec::Vec,
};
use core::mem;

use paxos_kv::{Ask, Command, Failure, MAX_COMMAND, Operation, Query, Reply, Status, members::Objection};
use paxos_messages::Slot;

use crate::{Key, Wish};

/// The waiting clients, by their keys. `None` is for ranges.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Waiting {
    keys: BTreeMap<Option<Key>, Queue>,
    /// The number of all waiting clients, including those of the groups in progress.
    clients: usize,
    /// The size of the values in the operations of all waiting clients.
    bytes: usize,
}

/// The operations on one key, with the tokens of their clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Queue {
    under_way: Vec<(u64, Wish)>,
    next: VecDeque<(u64, Wish)>,
}

impl Waiting {
    pub(crate) const fn new() -> Self {
        Self { keys: BTreeMap::new(), clients: 0, bytes: 0 }
    }

    /// Adds an operation, unless too many are waiting.
    pub(crate) fn add(&mut self, key: Option<Key>, token: u64, wish: Wish) -> Result<(), Reply> {
        if CLIENTS <= self.clients || BYTES < self.bytes + wish.bytes() {
            return Err(Reply::Busy);
        }
        (self.clients, self.bytes) = (self.clients + 1, self.bytes + wish.bytes());
        self.keys.entry(key).or_default().next.push_back((token, wish));
        Ok(())
    }

    /// Begins the next group of this key, unless one is in progress.
    pub(crate) fn begin(&mut self, key: &Option<Key>) -> Option<Vec<Wish>> {
        let queue = self.keys.get_mut(key).filter(|queue| queue.under_way.is_empty())?;
        queue.under_way.extend(queue.next.drain(..));
        Some(queue.under_way.iter().map(|(_, wish)| wish.clone()).collect())
    }

    /// Ends the group of this key, and returns it.
    pub(crate) fn end(&mut self, key: &Option<Key>) -> Vec<(u64, Wish)> {
        let Some(queue) = self.keys.get_mut(key) else { return Vec::new() };
        let ended = mem::take(&mut queue.under_way);
        if queue.next.is_empty() {
            self.keys.remove(key);
        }
        self.release(&ended);
        ended
    }

    /// The operations on this key that are in no group yet.
    pub(crate) fn queued(&self, key: &Option<Key>) -> impl Iterator<Item = &Wish> {
        self.keys.get(key).into_iter().flat_map(|queue| &queue.next).map(|(_, wish)| wish)
    }

    /// Removes the first `count` of them, for a caller that keeps its groups itself. They count as waiting until their
    /// [`release`](Self::release).
    pub(crate) fn take(&mut self, key: &Option<Key>, count: usize) -> Vec<(u64, Wish)> {
        let Some(queue) = self.keys.get_mut(key) else { return Vec::new() };
        let taken = queue.next.drain(..count).collect();
        if queue.next.is_empty() {
            self.keys.remove(key);
        }
        taken
    }

    /// The clients of this group no longer wait.
    pub(crate) fn release(&mut self, group: &[(u64, Wish)]) {
        self.clients -= group.len();
        self.bytes -= group.iter().map(|(_, wish)| wish.bytes()).sum::<usize>();
    }

    /// The status of a node with these totals and this register of sessions. There is no leader and no log, so the
    /// fields for them are empty.
    pub(crate) fn status(&self, [keys, bytes]: [u64; 2], sessions: Option<&crate::State>) -> Status {
        let sessions = sessions.map_or(0, |state| state.opened);
        Status {
            leaderless: true,
            leader: None,
            leads: false,
            ballot: None,
            chosen: Slot(0),
            applied: Slot(0),
            digest: 0,
            keys,
            bytes,
            sessions,
            under_way: self.keys.len() as u64,
            queued: self.keys.values().map(|queue| queue.next.len() as u64).sum(),
            reads: 0,
        }
    }
}

/// The operation that a client asks for, with its key. Other requests, and operations that are too long, get their
/// answer at once, if they have one.
pub(crate) fn wish(ask: Ask, status: impl FnOnce() -> Status) -> Result<(Option<Key>, Wish), Option<Reply>> {
    let key_of = |operation: Operation<&[u8]>| match operation.check().map(|()| &operation) {
        Err(failure) => Err(Reply::Failed(failure)),
        Ok(Operation::Custom { .. } | Operation::Read(Query::Custom { .. })) => Err(Reply::Failed(Failure::Unreadable)),
        Ok(operation) => Ok(operation.key().map(|key| Key::Of(key.into()))),
    };
    match ask {
        Ask::Status | Ask::Inspect | Ask::Recovery | Ask::Progress => Err(Some(Reply::Status(status()))),
        Ask::Members | Ask::Change(_) | Ask::Founding => Err(Some(Reply::Objection(Objection::Fixed))),
        Ask::Transfer(_) => Err(None), // there is no leader
        Ask::Read(query) | Ask::ReadStale(query) => match key_of(Operation::Read(query.borrowed()))? {
            None => Ok((None, Wish::Range(query))),
            key => Ok((key, Wish::Read)),
        },
        Ask::Execute(command) => match &command {
            Command::Open { .. } => Ok((Some(Key::Sessions), Wish::Execute(command))),
            Command::Do { operation, .. } => Ok((key_of(operation.borrowed())?, Wish::Execute(command))),
        },
    }
}

/// The maximum number of waiting clients. Without a limit, they could fill the memory: a node that reaches no majority
/// cannot answer them, and they repeat their requests again and again.
const CLIENTS: usize = 16_384;

/// The maximum size of the values in waiting operations: 8 MiB, as in a store on a log.
const BYTES: usize = 8 << 20;
const _: () = assert!(MAX_COMMAND <= BYTES, "the largest command must fit into the queue");
