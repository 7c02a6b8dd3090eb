//! The hash function for digests and snapshot checksums. Nodes compare its results, so they must be the same on every
//! machine and in every version.
//!
//! The hash detects accidental differences, but doesn't protect against a client that deliberately constructs a
//! collision. The store trusts every client that is allowed to propose commands.

/// An incremental 64-bit hasher. It mixes in each word with a single multiplication, and then folds the two halves of
/// the 128-bit product together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DigestHasher(u64);

impl DigestHasher {
    /// Creates a hasher with no input.
    #[must_use]
    #[expect(clippy::new_without_default, reason = "a hash has no default")]
    pub const fn new() -> Self {
        Self(SEED)
    }

    /// Adds a 64-bit word to the hash.
    #[must_use]
    pub const fn word(self, word: u64) -> Self {
        let product = (self.0 ^ word) as u128 * FACTOR as u128;
        let low_half = product as u64;
        let high_half = (product >> 64) as u64;
        Self(low_half ^ high_half ^ word.rotate_left(32))
    }

    /// Adds a byte string to the hash, prefixed with its length so that the boundaries between strings affect the
    /// result.
    #[must_use]
    pub fn bytes(self, bytes: &[u8]) -> Self {
        self.word(bytes.len() as u64).raw_bytes(bytes)
    }

    /// Adds the next chunk of a byte string whose total length the caller has already added. The length of every chunk
    /// except the last must be a multiple of 8.
    pub(crate) fn raw_bytes(self, bytes: &[u8]) -> Self {
        let (words, remainder) = bytes.as_chunks::<8>();
        let hasher = words.iter().fold(self, |hasher, word| hasher.word(u64::from_le_bytes(*word)));
        if remainder.is_empty() {
            return hasher;
        }

        let mut padded = [0; 8];
        padded[..remainder.len()].copy_from_slice(remainder);
        hasher.word(u64::from_le_bytes(padded))
    }

    /// Returns the hash of everything added so far.
    #[must_use]
    pub const fn finish(self) -> u64 {
        self.word(SEED).word(FACTOR).0
    }
}

/// The multiplier: the first 64 bits of the fractional part of the golden ratio.
const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
/// The initial state: the first 64 bits of the fractional part of the square root of 2, plus 1 to make the number odd.
const SEED: u64 = 0x6a09_e667_f3bc_c909;

#[cfg(test)]
mod tests {
    use alloc::{collections::BTreeSet, vec::Vec};

    use super::DigestHasher;

    fn hash(parts: &[&[u8]]) -> u64 {
        parts.iter().fold(DigestHasher::new(), |hasher, part| hasher.bytes(part)).finish()
    }

    /// Nodes that run different versions compare their digests, so these values must never change.
    #[test]
    fn hash_values_are_stable() {
        assert_eq!(hash(&[]), 15_216_676_304_093_706_918);
        assert_eq!(hash(&[b"key", b"a longer value"]), 14_531_725_907_889_013_925);
    }

    #[test]
    fn inputs_that_differ_in_a_bit_or_a_length_do_not_collide() {
        let mut inputs = BTreeSet::new();
        let mut hashes = BTreeSet::new();
        let mut record = |parts: &[&[u8]]| {
            inputs.insert(parts.iter().map(|part| part.to_vec()).collect::<Vec<_>>());
            hashes.insert(hash(parts));
        };

        // For each length, hash a string whole, split at every position, and with each single bit flipped.
        for length in 0..40 {
            let mut bytes: Vec<u8> = (0..length).collect();
            record(&[&bytes]);
            for split in 0..bytes.len() {
                record(&[&bytes[..split], &bytes[split..]]);
            }
            for bit in 0..8 * bytes.len() {
                bytes[bit / 8] ^= 1 << (bit % 8);
                record(&[&bytes]);
                bytes[bit / 8] ^= 1 << (bit % 8);
            }
        }
        // Strings of zeros differ only in their length.
        for zero_count in 1..100 {
            record(&[&[0; 100][..zero_count]]);
        }

        assert_eq!(hashes.len(), inputs.len());
    }
}
