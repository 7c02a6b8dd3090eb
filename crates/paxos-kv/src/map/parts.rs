//! Splits a map into parts for a snapshot, and joins the parts back together.
//!
//! To verify a snapshot, a node splits the map into parts, joins them and compares the result with the original. A map
//! stores its entries in shared *chunks*, and a part remembers the *origin* of its first and last chunks, which may be
//! only fragments. Joining unmodified parts therefore yields the very chunks that they were cut from, so the result
//! needs little memory and is fast to compare and drop.

use alloc::sync::{Arc, Weak};
use core::ops::Bound;

use super::{MAX_CHUNK_ENTRIES, Map};

impl<K: Ord + Clone, V: Clone> Map<K, V> {
    /// Returns the next part of the map: up to `max_entries` entries that follow the part `after`, or the first entries
    /// if `after` is `None`. Returns `None` once no entries remain. Joining all the parts with [`append`](Self::append)
    /// reproduces this map.
    #[must_use]
    pub fn part(&self, after: Option<&Self>, max_entries: usize) -> Option<Self> {
        // Resume after the previous part's last key, in the chunk that covers that key.
        let last_key = after.and_then(Self::last_key_value).map(|(key, _)| key);
        let start = last_key.map_or(Bound::Unbounded, Bound::Excluded);
        let first_chunk = last_key.and_then(|key| self.chunks.range(..=key).next_back());
        let chunk_bound = first_chunk.map_or(Bound::Unbounded, |(chunk_key, _)| Bound::Included(chunk_key));

        let mut part = Self::new();
        for (_, chunk) in self.chunks.range::<K, _>((chunk_bound, Bound::Unbounded)) {
            let remaining = max_entries - part.len;
            if remaining == 0 {
                break;
            }

            if part.is_empty() {
                part.first_chunk_origin = Arc::downgrade(chunk);
            }
            part.last_chunk_origin = Arc::downgrade(chunk);

            // Share the chunk if all of it belongs in this part. Otherwise copy the entries that do.
            if chunk.len() <= remaining && chunk.keys().next() > last_key {
                part.push_chunk(Arc::clone(chunk));
            } else {
                let slice = chunk.range::<K, _>((start, Bound::Unbounded)).take(remaining);
                part.push_chunk(Arc::new(slice.map(|(key, value)| (key.clone(), value.clone())).collect()));
            }
        }

        (!part.is_empty()).then_some(part)
    }

    /// Moves all entries of `other` into this map.
    pub fn append(&mut self, mut other: Self) {
        let Some((first_key, _)) = other.iter().next() else { return };

        // Unless all the new keys are higher than the existing ones, insert the entries one at a time.
        let last_key = self.chunks.values().next_back().and_then(|chunk| chunk.keys().next_back());
        if last_key.is_some_and(|last_key| first_key <= last_key) {
            for chunk in other.chunks.into_values() {
                self.extend(Arc::unwrap_or_clone(chunk));
            }
            return;
        }

        // Merge the two chunks at the boundary if they were cut from the same chunk. Also merge small chunks of unknown
        // origin, because a map with many chunks is slow to clone.
        let origin = other.first_chunk_origin.upgrade();
        if let Some((last_chunk, first_chunk)) = self.chunks.values_mut().next_back().zip(other.chunks.first_entry())
            && (origin.is_none() || self.last_chunk_origin.ptr_eq(&other.first_chunk_origin))
            && last_chunk.len() + first_chunk.get().len() <= MAX_CHUNK_ENTRIES
        {
            let first_chunk = first_chunk.remove();
            self.len += first_chunk.len();
            // If the two fragments add up to their whole origin, reuse that chunk.
            match origin.filter(|origin| origin.len() == last_chunk.len() + first_chunk.len()) {
                Some(origin) => *last_chunk = origin,
                None => Arc::make_mut(last_chunk).extend(Arc::unwrap_or_clone(first_chunk)),
            }
        }

        // If all of `other` was merged into a chunk with a different origin, the last chunk has no single origin.
        let has_mixed_origins = other.chunks.is_empty() && !self.last_chunk_origin.ptr_eq(&other.last_chunk_origin);
        for chunk in other.chunks.into_values() {
            self.push_chunk(chunk);
        }
        self.first_chunk_origin = Weak::new();
        self.last_chunk_origin = if has_mixed_origins { Weak::new() } else { other.last_chunk_origin };
    }
}

#[cfg(test)]
mod tests {
    use alloc::{collections::BTreeMap, format, string::String, vec::Vec};

    use super::*;

    #[test]
    fn joining_unmodified_parts_reuses_the_original_chunks() {
        let map: Map<u32, u32> = (0..2_000).map(|key| (key * 7 % 2_000, key)).collect();
        for part_len in [1, 100, 128, 200, 1_000, usize::MAX] {
            let parts =
                || core::iter::successors(map.part(None, part_len), |previous| map.part(Some(previous), part_len));
            // Every part except the last must be full.
            assert!(parts().map(|part| part.len()).eq([(); 2_000].chunks(part_len).map(<[()]>::len)));

            let mut joined = Map::new();
            for part in parts() {
                joined.append(part);
            }
            assert!(joined.chunks.values().map(Arc::as_ptr).eq(map.chunks.values().map(Arc::as_ptr)), "{part_len}");

            // A modified part must not be replaced by the chunk that it was cut from.
            for key in [0, 199, 200, 1_999] {
                let mut modified = Map::new();
                for mut part in parts() {
                    if part.get(&key).is_some() {
                        part.insert(key, u32::MAX);
                    }
                    modified.append(part);
                }
                assert_ne!(modified, map);
                assert_eq!(modified.get(&key), Some(&u32::MAX));
                assert_eq!(modified.iter().count(), 2_000);
            }
        }
    }

    /// After random operations, the map must have the same entries as a `BTreeMap`, and its earlier clones must be
    /// unchanged.
    #[test]
    fn behaves_like_a_btree_map_and_leaves_clones_unchanged() {
        let mut map = Map::new();
        let mut model = BTreeMap::new();
        let mut clones = Vec::new();
        let mut rng_state = 1_u64;

        for step in 0..20_000_u64 {
            // Pick a key with a linear congruential generator.
            rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            let sample = rng_state >> 33; // the high bits are the most random
            let key = if sample.is_multiple_of(997) { String::new() } else { format!("{}", sample % 3_000) };

            // Alternate between phases that only insert and phases that mostly remove.
            let [actual, expected] = if step / 5_000 % 2 == 0 || sample.is_multiple_of(3) {
                [map.insert(key.clone(), step), model.insert(key.clone(), step)]
            } else if sample.is_multiple_of(7) {
                [map.get_mut(&*key), model.get_mut(&key)].map(|value| value.map(core::mem::take))
            } else {
                [map.remove(&*key), model.remove(&key)]
            };
            assert_eq!(actual, expected);
            assert_eq!((map.len(), map.get(&*key)), (model.len(), model.get(&key)));

            // Periodically compare all entries, split and rejoin the map, and keep a clone.
            if step.is_multiple_of(1_000) {
                assert!(map.iter().eq(model.iter()) && map.from(&*key).eq(model.range(key.clone()..)));

                let mut joined = Map::new();
                let mut next_part = map.part(None, 100);
                while let Some(part) = next_part {
                    next_part = map.part(Some(&part), 100);
                    joined.append(part);
                }
                assert_eq!(joined, map);
                clones.push((map.clone(), model.clone()));
            }
        }

        assert!(clones.iter().all(|(map, model)| map.iter().eq(model.iter())));

        // The test must have used several chunks, and none may be overfull.
        assert!(map.chunks.len() * MAX_CHUNK_ENTRIES > 1_000);
        assert!(map.chunks.values().all(|chunk| chunk.len() <= MAX_CHUNK_ENTRIES));
    }
}
