//! A hash that is the same on every machine and in every version, because nodes compare their results.
//!
//! It detects accidental differences. It does not protect against a client that creates different data with the same
//! hash on purpose. The store trusts every client that may propose commands.

/// Combines words into a hash of 64 bits. Each word is combined with the hash by one multiplication. The result has 128
/// bits, and its two halves are then combined.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Fold(u64);

impl Fold {
    /// The hash of nothing.
    #[must_use]
    #[expect(clippy::new_without_default, reason = "a hash has no default")]
    pub const fn new() -> Self {
        Self(SEED)
    }

    /// Adds a number.
    #[must_use]
    pub const fn word(self, word: u64) -> Self {
        let product = (self.0 ^ word) as u128 * FACTOR as u128;
        Self(product as u64 ^ (product >> 64) as u64 ^ word.rotate_left(32))
    }

    /// Adds the number of bytes, and then the bytes. So the hash also depends on where one part ends and the next
    /// begins.
    #[must_use]
    pub fn bytes(self, bytes: &[u8]) -> Self {
        self.word(bytes.len() as u64).words(bytes)
    }

    /// Adds the next part of a sequence of bytes. The caller has already added the length of the whole sequence. The
    /// length of each part except the last must be a multiple of 8.
    pub(crate) fn words(self, bytes: &[u8]) -> Self {
        let (words, rest) = bytes.as_chunks::<8>();
        let fold = words.iter().fold(self, |fold, word| fold.word(u64::from_le_bytes(*word)));
        if rest.is_empty() {
            return fold;
        }
        let mut last = [0; 8];
        last[..rest.len()].copy_from_slice(rest);
        fold.word(u64::from_le_bytes(last))
    }

    /// The hash of everything that was added.
    #[must_use]
    pub const fn finish(self) -> u64 {
        self.word(SEED).word(FACTOR).0
    }
}

/// The first 64 bits of the fractional part of the golden ratio.
const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
/// The first 64 bits of the fractional part of the square root of 2, plus 1 to make the number odd.
const SEED: u64 = 0x6a09_e667_f3bc_c909;

#[cfg(test)]
mod tests {
    use alloc::{collections::BTreeSet, vec::Vec};

    use super::Fold;

    fn hash(parts: &[&[u8]]) -> u64 {
        parts.iter().fold(Fold::new(), |fold, part| fold.bytes(part)).finish()
    }

    /// Nodes with different versions of this program compare their digests, so these numbers must never change.
    #[test]
    fn the_hash_never_changes() {
        assert_eq!(hash(&[]), 15_216_676_304_093_706_918);
        assert_eq!(hash(&[b"key", b"a longer value"]), 14_531_725_907_889_013_925);
    }

    #[test]
    fn each_bit_and_each_length_changes_the_hash() {
        let (mut inputs, mut hashes) = (BTreeSet::new(), BTreeSet::new());
        let mut see = |parts: &[&[u8]]| {
            inputs.insert(parts.iter().map(|part| part.to_vec()).collect::<Vec<_>>());
            hashes.insert(hash(parts));
        };
        for length in 0..40 {
            let mut bytes: Vec<u8> = (0..length).collect();
            see(&[&bytes]);
            for split in 0..bytes.len() {
                see(&[&bytes[..split], &bytes[split..]]);
            }
            for bit in 0..8 * bytes.len() {
                bytes[bit / 8] ^= 1 << (bit % 8);
                see(&[&bytes]);
                bytes[bit / 8] ^= 1 << (bit % 8);
            }
        }
        for zeroes in 1..100 {
            see(&[&[0; 100][..zeroes]]);
        }
        assert_eq!(hashes.len(), inputs.len());
    }
}
