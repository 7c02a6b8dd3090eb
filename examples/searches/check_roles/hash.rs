//! A fast hash that is the same on every machine, unlike those of the standard library.

use std::hash::{Hash, Hasher};

/// Hashes `value`, which must consist of numbers and enums. A slice would be hashed in the machine's byte order.
pub(crate) fn hash(value: &impl Hash) -> u64 {
    let mut hasher = PortableHasher(1);
    value.hash(&mut hasher);
    hasher.finish()
}

struct PortableHasher(u64);

impl Hasher for PortableHasher {
    fn finish(&self) -> u64 {
        self.0 ^ (self.0 >> 32)
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.write_u64((*byte).into());
        }
    }

    fn write_u64(&mut self, number: u64) {
        self.0 = (self.0.rotate_left(23) ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }

    fn write_usize(&mut self, number: usize) {
        self.write_u64(number as u64);
    }
}
