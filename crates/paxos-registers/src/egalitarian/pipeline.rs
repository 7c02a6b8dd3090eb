//! The commands of this node that are not executed yet, and the limits for them.

use alloc::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    vec::Vec,
};

use crate::{Key, Wish};

/// The operations of a command, with the tokens of their clients.
type Clients = Vec<(u64, Wish)>;

/// The open commands of the type `C`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Pipeline<C> {
    /// The maximum number of open commands on a key, and of operations in a command.
    depth: usize,
    batch: usize,
    /// The open commands of each key, each in its *place*: a number below `depth`.
    open: BTreeMap<Option<Key>, BTreeMap<u64, (C, Clients)>>,
    /// How many more operations may be open, on all keys together.
    free: usize,
    /// The keys that may have a next command, in the order of their turns, and as a set.
    turns: VecDeque<Option<Key>>,
    has_turn: BTreeSet<Option<Key>>,
}

impl<C: PartialEq> Pipeline<C> {
    pub(super) fn new(depth: usize, batch: usize) -> Self {
        let (open, turns, has_turn) = Default::default();
        Self { depth, batch, open, free: depth.saturating_mul(batch), turns, has_turn }
    }

    /// The number of open commands.
    pub(super) fn len(&self) -> usize {
        self.open.values().map(BTreeMap::len).sum()
    }

    /// Gives a key a turn, after the keys that already wait for one.
    pub(super) fn line_up(&mut self, key: Option<Key>) {
        self.turns.extend(self.has_turn.insert(key.clone()).then_some(key));
    }

    /// The next key that may begin a command, with its lowest free place and the maximum number of operations.
    pub(super) fn next_turn(&mut self) -> Option<(Option<Key>, u64, usize)> {
        while 0 < self.free {
            let key = self.turns.pop_front()?;
            self.has_turn.remove(&key);
            let open = self.open.get(&key);
            if let Some(place) = (0..self.depth as u64).find(|place| open.is_none_or(|it| !it.contains_key(place))) {
                return Some((key, place, self.batch.min(self.free)));
            }
        }
        None
    }

    /// The place of a command, if it is open.
    pub(super) fn place(&self, key: &Option<Key>, command: &C) -> Option<u64> {
        self.open.get(key)?.iter().find_map(|(place, (open, _))| (open == command).then_some(*place))
    }

    pub(super) fn begin(&mut self, key: Option<Key>, place: u64, command: C, clients: Clients) {
        self.free -= clients.len();
        self.open.entry(key).or_default().insert(place, (command, clients));
    }

    /// Removes a command, and returns its clients.
    pub(super) fn end(&mut self, key: &Option<Key>, command: &C) -> Option<Clients> {
        let (place, open) = (self.place(key, command)?, self.open.get_mut(key)?);
        let (_, clients) = open.remove(&place)?;
        if open.is_empty() {
            self.open.remove(key);
        }
        self.free += clients.len();
        Some(clients)
    }
}
