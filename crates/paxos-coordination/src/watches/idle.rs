//! The idle watches, by their keys. A change finds its watches without a look at most others.

use alloc::collections::{BTreeMap, BTreeSet};

use prost::bytes::Bytes;

use crate::{
    api::{WatchCreateRequest, contains},
    history::OVERHEAD,
};

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Idle {
    watches: BTreeSet<Listed>,
    /// How many watches of ranges have a stem of each length.
    lengths: BTreeMap<usize, usize>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Listed {
    /// All keys of the watch begin with these bytes.
    stem: Bytes,
    start: Bytes,
    end: Bytes,
    pub(super) stream: u64,
    pub(super) id: i64,
}

impl Idle {
    pub(super) fn len(&self) -> usize {
        self.watches.len()
    }

    pub(super) fn insert(&mut self, stream: u64, request: &WatchCreateRequest) {
        let watch = Listed::of(stream, request);
        if !watch.end.is_empty() {
            *self.lengths.entry(watch.stem.len()).or_default() += 1;
        }
        self.watches.insert(watch);
    }

    pub(super) fn remove(&mut self, stream: u64, request: &WatchCreateRequest) {
        if let Some(watch) = self.watches.take(&Listed::of(stream, request)) {
            watch.uncount(&mut self.lengths);
        }
    }

    pub(super) fn take_all(&mut self) -> impl Iterator<Item = Listed> + use<> {
        core::mem::take(self).watches.into_iter()
    }

    /// Removes the watches of `key`, and passes them to `wake`. Returns the work of the search.
    pub(super) fn take(&mut self, key: &Bytes, mut wake: impl FnMut(Listed)) -> usize {
        let (mut work, mut next) = (0, Some(key.len()));
        while let Some(length) = next {
            let first = Listed { stem: key.slice(..length), ..Listed::default() };
            let candidates = self.watches.range(&first..).take_while(|it| it.stem == first.stem && it.start <= key);
            let candidates = candidates.inspect(|_| work += OVERHEAD / 8);
            if let Some(last) = candidates.filter(|it| contains(&it.start, &it.end, key)).last().cloned() {
                for watch in self.watches.extract_if(first..=last, |it| contains(&it.start, &it.end, key)) {
                    watch.uncount(&mut self.lengths);
                    wake(watch);
                }
            }
            work += OVERHEAD;
            next = self.lengths.range(..length).next_back().map(|(shorter, _)| *shorter);
        }
        work
    }
}

impl Listed {
    fn of(stream: u64, request: &WatchCreateRequest) -> Self {
        let (start, end) = (request.key.clone(), request.range_end.clone());
        let common = start.iter().zip(&end).take_while(|(one, other)| one == other).count();
        let length = match (&start[common..], &end[common..]) {
            _ if end.is_empty() => start.len(),
            _ if *end == [0] => 0,
            ([last, ..], [next]) if last.checked_add(1) == Some(*next) => common + 1, // the end of a prefix
            _ => common,
        };
        Self { stem: start.slice(..length), start, end, stream, id: request.watch_id }
    }

    fn uncount(&self, lengths: &mut BTreeMap<usize, usize>) {
        match lengths.get_mut(&self.stem.len()).filter(|_| !self.end.is_empty()) {
            Some(1) => drop(lengths.remove(&self.stem.len())),
            Some(count) => *count -= 1,
            None => {}
        }
    }
}
