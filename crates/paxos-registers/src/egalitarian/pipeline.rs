//! Tracks the commands that this node has proposed but not yet executed, and limits how many can be in flight.
//!
//! A *command* is a batch of client operations ([`RegisterOp`]) on one key. Keys take turns to propose. As in the queue
//! of pending operations, the key `None` stands for range reads.

use alloc::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    vec::Vec,
};

use crate::{Key, RegisterOp};

/// The operations in one command, each with the token that identifies its client's request.
type ClientOperations = Vec<(u64, RegisterOp)>;

/// The commands in flight, and the keys that are waiting to propose another one. `C` is the command type.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Pipeline<C> {
    /// The maximum number of commands in flight for each key.
    max_depth: usize,
    /// The maximum number of operations in a command.
    max_batch_size: usize,
    /// The commands in flight, by key and then by *pipeline index*, which is a number below `max_depth`.
    in_flight: BTreeMap<Option<Key>, BTreeMap<u64, (C, ClientOperations)>>,
    /// How many more operations may be in flight, across all keys.
    free_capacity: usize,
    /// The keys that may have another command to propose, in the order in which they get their turns.
    ready_queue: VecDeque<Option<Key>>,
    /// The same keys as a set, which keeps a key from being queued twice.
    ready_set: BTreeSet<Option<Key>>,
}

impl<C: PartialEq> Pipeline<C> {
    /// Creates an empty pipeline that allows `max_depth * max_batch_size` operations in flight across all keys.
    pub(super) fn new(max_depth: usize, max_batch_size: usize) -> Self {
        Self {
            max_depth,
            max_batch_size,
            in_flight: BTreeMap::new(),
            free_capacity: max_depth.saturating_mul(max_batch_size),
            ready_queue: VecDeque::new(),
            ready_set: BTreeSet::new(),
        }
    }

    /// The number of commands in flight.
    pub(super) fn len(&self) -> usize {
        self.in_flight.values().map(BTreeMap::len).sum()
    }

    /// Adds `key` to the back of the ready queue, unless it is already queued.
    pub(super) fn schedule(&mut self, key: Option<Key>) {
        if self.ready_set.insert(key.clone()) {
            self.ready_queue.push_back(key);
        }
    }

    /// Pops the next key that may start a command. Returns the key, its lowest free pipeline index and the maximum
    /// number of operations that the command may contain. Returns `None` if no key is ready or there is no free
    /// capacity.
    pub(super) fn next_ready(&mut self) -> Option<(Option<Key>, u64, usize)> {
        while self.free_capacity > 0 {
            let key = self.ready_queue.pop_front()?;
            self.ready_set.remove(&key);

            // A key without a free index loses its turn. The caller reschedules it when one of its commands finishes.
            let commands = self.in_flight.get(&key);
            let is_free = |index: &u64| commands.is_none_or(|commands| !commands.contains_key(index));
            if let Some(index) = (0..self.max_depth as u64).find(is_free) {
                return Some((key, index, self.max_batch_size.min(self.free_capacity)));
            }
        }
        None
    }

    /// Returns the pipeline index of `command` if it is in flight.
    pub(super) fn index_of(&self, key: &Option<Key>, command: &C) -> Option<u64> {
        self.in_flight.get(key)?.iter().find_map(|(index, (candidate, _))| (candidate == command).then_some(*index))
    }

    /// Marks `command` as in flight under the pipeline `index` that [`next_ready`](Self::next_ready) returned.
    pub(super) fn start(&mut self, key: Option<Key>, index: u64, command: C, operations: ClientOperations) {
        self.free_capacity -= operations.len();
        self.in_flight.entry(key).or_default().insert(index, (command, operations));
    }

    /// Removes `command` and returns its operations, or `None` if it isn't in flight.
    pub(super) fn finish(&mut self, key: &Option<Key>, command: &C) -> Option<ClientOperations> {
        let index = self.index_of(key, command)?;
        let commands = self.in_flight.get_mut(key)?;
        let (_, operations) = commands.remove(&index)?;
        if commands.is_empty() {
            self.in_flight.remove(key);
        }

        self.free_capacity += operations.len();
        Some(operations)
    }
}
