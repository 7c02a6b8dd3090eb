//! Divides a map into parts for a snapshot, and joins them.
//!
//! To check the snapshot, the node divides the map into parts, joins them, and compares the result with the map.
//! Unchanged parts join to the very chunks from which they were cut. So the result needs little memory, and is compared
//! and freed fast.

use alloc::sync::{Arc, Weak};
use core::ops::Bound;

use super::{LARGEST, Map};

impl<K: Ord + Clone, V: Clone> Map<K, V> {
    /// The next `entries` entries after those of the part `after`, or the first ones. `None` after the last entry. With
    /// [`append`](Self::append), all parts together give this map again.
    #[must_use]
    pub fn part(&self, after: Option<&Self>, entries: usize) -> Option<Self> {
        let last = after.and_then(|after| after.chunks.last_key_value()?.1.last_key_value());
        let start = last.map_or(Bound::Unbounded, |(last, _)| Bound::Excluded(last));
        let begin = last.and_then(|(last, _)| self.chunks.range(..=last).next_back());
        let begin = begin.map_or(Bound::Unbounded, |(begin, _)| Bound::Included(begin));
        let mut part = Self::new();
        for (_, chunk) in self.chunks.range::<K, _>((begin, Bound::Unbounded)) {
            let room = entries - part.len;
            if room == 0 {
                break;
            }
            if part.is_empty() {
                part.first_cut_from = Arc::downgrade(chunk);
            }
            part.last_cut_from = Arc::downgrade(chunk);
            if chunk.len() <= room && last.map(|(last, _)| last) < chunk.keys().next() {
                part.push(Arc::clone(chunk));
            } else {
                let cut = chunk.range::<K, _>((start, Bound::Unbounded)).take(room);
                part.push(Arc::new(cut.map(|(key, value)| (key.clone(), value.clone())).collect()));
            }
        }
        (!part.is_empty()).then_some(part)
    }

    /// Adds all entries of another map.
    pub fn append(&mut self, mut other: Self) {
        let Some((first, _)) = other.iter().next() else { return };
        if self.chunks.values().next_back().and_then(|last| last.keys().next_back()).is_some_and(|last| first <= last) {
            return other.chunks.into_values().for_each(|chunk| self.extend(Arc::unwrap_or_clone(chunk)));
        }
        // Two pieces of one chunk are joined. So are short chunks of unknown origin, because many chunks make a clone
        // slow.
        let origin = other.first_cut_from.upgrade();
        if let Some((last, first)) = self.chunks.values_mut().next_back().zip(other.chunks.first_entry())
            && (origin.is_none() || self.last_cut_from.ptr_eq(&other.first_cut_from))
            && last.len() + first.get().len() <= LARGEST
        {
            let first = first.remove();
            self.len += first.len();
            match origin.filter(|origin| origin.len() == last.len() + first.len()) {
                Some(origin) => *last = origin,
                None => Arc::make_mut(last).extend(Arc::unwrap_or_clone(first)),
            }
        }
        let is_mixed = other.chunks.is_empty() && !self.last_cut_from.ptr_eq(&other.last_cut_from);
        other.chunks.into_values().for_each(|chunk| self.push(chunk));
        self.first_cut_from = Weak::new();
        self.last_cut_from = if is_mixed { Weak::new() } else { other.last_cut_from };
    }
}

#[cfg(test)]
mod tests {
    use alloc::{collections::BTreeMap, format, string::String, vec::Vec};

    use super::*;

    #[test]
    fn unchanged_parts_join_to_the_chunks_of_their_map() {
        let map: Map<u32, u32> = (0..2_000).map(|key| (key * 7 % 2_000, key)).collect();
        for entries in [1, 100, 128, 200, 1_000, usize::MAX] {
            let parts = || core::iter::successors(map.part(None, entries), |last| map.part(Some(last), entries));
            assert!(parts().map(|part| part.len()).eq([(); 2_000].chunks(entries).map(<[()]>::len)));
            let mut whole = Map::new();
            parts().for_each(|part| whole.append(part));
            assert!(whole.chunks.values().map(Arc::as_ptr).eq(map.chunks.values().map(Arc::as_ptr)), "{entries}");

            for key in [0, 199, 200, 1_999] {
                let mut changed = Map::new();
                for mut part in parts() {
                    if part.get(&key).is_some() {
                        part.insert(key, u32::MAX);
                    }
                    changed.append(part);
                }
                assert!(changed != map && changed.get(&key) == Some(&u32::MAX) && changed.iter().count() == 2_000);
            }
        }
    }

    /// After random changes, the map must have the same entries as a `BTreeMap`, and its clones must not have changed.
    #[test]
    fn it_is_a_sorted_map_and_clones_do_not_change() {
        let (mut map, mut plain, mut clones) = (Map::new(), BTreeMap::new(), Vec::new());
        let mut random = 1_u64;
        for turn in 0..20_000_u64 {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            let name = random >> 33;
            let key = if name.is_multiple_of(997) { String::new() } else { format!("{}", name % 3_000) };
            let [former, expected] = if turn / 5_000 % 2 == 0 || name.is_multiple_of(3) {
                [map.insert(key.clone(), turn), plain.insert(key.clone(), turn)]
            } else if name.is_multiple_of(7) {
                [map.get_mut(&*key), plain.get_mut(&key)].map(|value| value.map(core::mem::take))
            } else {
                [map.remove(&*key), plain.remove(&key)]
            };
            assert_eq!(former, expected);
            assert_eq!((map.len(), map.get(&*key)), (plain.len(), plain.get(&key)));
            if turn.is_multiple_of(1_000) {
                assert!(map.iter().eq(plain.iter()) && map.from(&*key).eq(plain.range(key.clone()..)));
                let (mut whole, mut part) = (Map::new(), map.part(None, 100));
                while let Some(next) = part {
                    part = map.part(Some(&next), 100);
                    whole.append(next);
                }
                assert_eq!(whole, map);
                clones.push((map.clone(), plain.clone()));
            }
        }
        assert!(clones.iter().all(|(map, plain)| map.iter().eq(plain.iter())));
        assert!(1_000 < map.chunks.len() * LARGEST && map.chunks.values().all(|chunk| chunk.len() <= LARGEST));
    }
}
