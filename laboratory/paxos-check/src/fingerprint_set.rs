//! The set of states that the search has found. It stores only their 64-bit fingerprints, in an open-addressing hash
//! table.
//!
//! The standard library's `HashSet` would also work, but it doubles in size when full and keeps the old table until
//! everything has been copied, so it briefly needs three times the old table's memory. This table grows by only a
//! quarter, and is split into [`SHARD_COUNT`] shards that grow one at a time. In a large search, it needs only 10 to 13
//! bytes per state.

/// A compact hash set of state fingerprints.
pub(crate) struct FingerprintSet(Vec<Shard>);

/// A table with linear probing for the fingerprints that share the same leading bits.
struct Shard {
    /// Each bucket holds a fingerprint or [`EMPTY`]. A fingerprint is stored in its [`home_bucket`], or else in the
    /// next bucket that was empty when it was inserted.
    buckets: Vec<u64>,
    len: usize,
}

impl FingerprintSet {
    pub(crate) fn new() -> Self {
        Self((0..SHARD_COUNT).map(|_| Shard { buckets: vec![EMPTY; INITIAL_BUCKETS_PER_SHARD], len: 0 }).collect())
    }

    pub(crate) fn contains(&self, fingerprint: u64) -> bool {
        let fingerprint = fingerprint.max(EMPTY + 1);
        self.0[shard_index(fingerprint)].find(fingerprint).is_ok()
    }

    /// Adds a fingerprint. Returns whether it is new.
    pub(crate) fn insert(&mut self, fingerprint: u64) -> bool {
        let fingerprint = fingerprint.max(EMPTY + 1);
        self.0[shard_index(fingerprint)].insert(fingerprint)
    }

    /// Returns the memory that the set uses, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.0.iter().map(|shard| shard.buckets.len() * size_of::<u64>()).sum()
    }
}

impl Shard {
    /// Returns `Ok` with the index of the bucket that holds `fingerprint`, or `Err` with the index of the empty bucket
    /// where it belongs.
    fn find(&self, fingerprint: u64) -> Result<usize, usize> {
        let mut index = home_bucket(fingerprint, self.buckets.len());
        loop {
            match self.buckets[index] {
                EMPTY => return Err(index),
                stored if stored == fingerprint => return Ok(index),
                _ => index = if index + 1 == self.buckets.len() { 0 } else { index + 1 },
            }
        }
    }

    fn insert(&mut self, fingerprint: u64) -> bool {
        let Err(index) = self.find(fingerprint) else { return false };
        self.buckets[index] = fingerprint;
        self.len += 1;

        // At a load factor of four fifths, looking up an unknown fingerprint reads about a dozen buckets, or two cache
        // lines. Beyond that, lookups would quickly become much slower.
        if self.len * 5 > self.buckets.len() * 4 {
            self.grow();
        }
        true
    }

    /// Enlarges the table by a quarter and reinserts every fingerprint.
    fn grow(&mut self) {
        let new_buckets = vec![EMPTY; self.buckets.len() + self.buckets.len() / 4];
        for fingerprint in std::mem::replace(&mut self.buckets, new_buckets) {
            if fingerprint != EMPTY {
                let index = self.find(fingerprint).expect_err("each fingerprint is stored once");
                self.buckets[index] = fingerprint;
            }
        }
    }
}

/// Selects a fingerprint's shard from its leading bits.
const fn shard_index(fingerprint: u64) -> usize {
    (fingerprint >> (u64::BITS - SHARD_COUNT.ilog2())) as usize
}

/// Returns the bucket at which probing for `fingerprint` starts. The bits that remain after selecting the shard are
/// treated as a fraction between 0 and 1, which is multiplied by `bucket_count` and rounded down. Fingerprints
/// therefore keep their order when a shard grows, and are copied sequentially.
const fn home_bucket(fingerprint: u64, bucket_count: usize) -> usize {
    let fraction = fingerprint << SHARD_COUNT.ilog2();
    ((fraction as u128 * bucket_count as u128) >> u64::BITS) as usize
}

/// Marks an empty bucket. A state whose fingerprint is 0 is stored as 1 instead.
const EMPTY: u64 = 0;
const SHARD_COUNT: usize = 64;
const INITIAL_BUCKETS_PER_SHARD: usize = 64;

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Generates numbers that look like fingerprints. Every third number duplicates the one before it.
    fn fake_fingerprints(limit: u64) -> impl Iterator<Item = u64> {
        (1..limit).map(|number| (number - number % 3 / 2).wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(23))
    }

    #[test]
    fn the_table_contains_exactly_the_inserted_fingerprints() {
        let mut set = FingerprintSet::new();
        let mut expected = BTreeSet::new();
        for fingerprint in fake_fingerprints(100_000).chain([u64::MAX, 2, u64::MAX]) {
            assert_eq!(set.contains(fingerprint), expected.contains(&fingerprint));
            assert_eq!(set.insert(fingerprint), expected.insert(fingerprint));
        }

        assert!(expected.iter().all(|fingerprint| set.contains(*fingerprint)));
        assert!(
            !fake_fingerprints(100_000)
                .any(|fingerprint| set.contains(fingerprint ^ 1) != expected.contains(&(fingerprint ^ 1)))
        );
    }

    /// All these fingerprints hash to the last bucket of the table. Only one of them fits there, so the others have to
    /// wrap around to the start.
    #[test]
    fn colliding_fingerprints_wrap_around_to_the_start() {
        let mut set = FingerprintSet::new();
        let colliding = (u64::MAX - 999)..=u64::MAX;

        assert!(colliding.clone().all(|fingerprint| set.insert(fingerprint)));
        assert!(colliding.clone().all(|fingerprint| set.contains(fingerprint) && !set.insert(fingerprint)));
        assert!(!set.contains(*colliding.start() - 1));
    }

    #[test]
    fn each_fingerprint_takes_10_to_13_bytes() {
        let mut set = FingerprintSet::new();
        let fingerprints = (0..1_000_000u64).map(|number| number.wrapping_mul(0x9E37_79B9_7F4A_7C15));

        for (count, fingerprint) in (1..).zip(fingerprints) {
            set.insert(fingerprint);
            let bytes_each = set.bytes() as f64 / f64::from(count);
            assert!(count < 100_000 || (10.0..13.0).contains(&bytes_each), "{bytes_each} bytes for each of {count}");
        }
    }
}
