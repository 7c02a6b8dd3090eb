//! Represents the values that appends produce during the linearizability search, without storing their text.
//!
//! Each append makes the value longer, so storing every intermediate value would take quadratic time and memory.
//! However, the search only compares a value with the *listed* values, those that appear in the history. A value
//! therefore matters only while it is a prefix of a listed one. If the listed values are sorted, those that share a
//! prefix are adjacent, and an append narrows that range with a binary search.
//!
//! A value that isn't a prefix of any listed value differs from all of them, whatever is appended to it later. No call
//! can tell such values apart, so they share the ID [`UNLISTED`].

use std::{collections::HashMap, ops::Range};

use crate::transition::ValueTable;

/// The listed values and those of their prefixes that the search has reached. A listed value keeps its ID from the
/// [`ValueTable`], and the other prefixes get the IDs that follow.
pub(crate) struct Prefixes {
    values: ValueTable,
    /// The IDs of the listed values, sorted by text. This excludes the absent value.
    sorted_ids: Vec<usize>,
    /// Indexed by ID.
    prefixes: Vec<Prefix>,
    /// The IDs of the prefixes that aren't listed values themselves.
    unlisted_ids: HashMap<Prefix, usize>,
}

/// The first `len` bytes of some listed values.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Prefix {
    /// The positions in `sorted_ids` of all values that start with these bytes.
    matches: Range<usize>,
    len: usize,
}

impl Prefixes {
    /// Indexes `values`, which must contain all the values in the history.
    pub(crate) fn new(values: ValueTable) -> Self {
        let text = |id: usize| values.text(id).unwrap_or_default();
        let mut sorted_ids: Vec<usize> = (0..values.len()).filter(|id| *id != ValueTable::ABSENT).collect();
        sorted_ids.sort_unstable_by_key(|id| text(*id));

        // The absent value keeps this initial entry, because an append treats it as empty.
        let mut prefixes = vec![Prefix { matches: 0..sorted_ids.len(), len: 0 }; values.len()];
        for (position, id) in sorted_ids.iter().enumerate() {
            let count = sorted_ids[position..].partition_point(|other| text(*other).starts_with(text(*id)));
            prefixes[*id] = Prefix { matches: position..position + count, len: text(*id).len() };
        }

        Self { values, sorted_ids, prefixes, unlisted_ids: HashMap::new() }
    }

    /// Returns the text of a listed value, or `None` for the absent value.
    pub(crate) fn text(&self, listed: usize) -> Option<&str> {
        self.values.text(listed)
    }

    /// Returns the ID of the value that results from appending the listed value `suffix` to `value`.
    pub(crate) fn append(&mut self, value: usize, suffix: usize) -> usize {
        if value == UNLISTED {
            return UNLISTED;
        }

        let Prefix { matches, len } = self.prefixes[value].clone();
        let suffix = self.values.text(suffix).unwrap_or_default();
        let remainder = |id: &usize| &self.values.text(*id).unwrap_or_default()[len..];

        let candidates = &self.sorted_ids[matches.clone()];
        let skipped = candidates.partition_point(|id| remainder(id) < suffix);
        let count = candidates[skipped..].partition_point(|id| remainder(id).starts_with(suffix));
        if count == 0 {
            return UNLISTED;
        }
        // If the result is itself listed, it sorts before the values that extend it.
        if remainder(&candidates[skipped]).len() == suffix.len() {
            return candidates[skipped];
        }

        let start = matches.start + skipped;
        let prefix = Prefix { matches: start..start + count, len: len + suffix.len() };
        *self.unlisted_ids.entry(prefix.clone()).or_insert_with(|| {
            self.prefixes.push(prefix);
            self.prefixes.len() - 1
        })
    }

    /// Whether appending something, possibly nothing, to `value` gives the value `listed`.
    pub(crate) fn is_prefix_of(&self, value: usize, listed: usize) -> bool {
        if value == UNLISTED || listed == ValueTable::ABSENT {
            return false;
        }

        let position = self.prefixes[listed].matches.start;
        self.prefixes[value].matches.contains(&position)
    }

    /// An estimate of the memory that the listed values and the prefixes use.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.values.memory_bytes() + PREFIX_BYTES * self.unlisted_ids.len()
    }
}

/// The ID of every value that isn't a prefix of a listed value. It differs from the ID that the cache of visited states
/// uses for an irrelevant value.
const UNLISTED: usize = usize::MAX - 1;

/// The memory that a prefix needs: its entries in the two tables, which can be half empty.
const PREFIX_BYTES: usize = 100;
