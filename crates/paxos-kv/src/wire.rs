//! The encoding primitives that batches and snapshots share: little-endian integers and length-prefixed byte strings.

use alloc::vec::Vec;

/// A cursor that consumes bytes from the front of a slice. Its reading methods return `None` if too few bytes remain or
/// if they are invalid.
#[derive(Clone, Debug)]
pub(crate) struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) const fn new(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) const fn remaining(&self) -> usize {
        self.0.len()
    }

    /// Reads the next `length` bytes.
    pub(crate) fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (taken, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(*taken)
    }

    pub(crate) fn byte(&mut self) -> Option<u8> {
        self.array().map(|[byte]| byte)
    }

    /// Reads a boolean, which must be 0 or 1 so that each value has only one encoding.
    pub(crate) fn flag(&mut self) -> Option<bool> {
        match self.byte()? {
            0 => Some(false),
            1 => Some(true),
            _ => None,
        }
    }

    pub(crate) fn u16(&mut self) -> Option<u16> {
        self.array().map(u16::from_le_bytes)
    }

    pub(crate) fn u32(&mut self) -> Option<u32> {
        self.array().map(u32::from_le_bytes)
    }

    pub(crate) fn u64(&mut self) -> Option<u64> {
        self.array().map(u64::from_le_bytes)
    }

    /// Reads a key that is prefixed with its length as a `u16`.
    pub(crate) fn key(&mut self) -> Option<&'a [u8]> {
        let length = self.u16()?;
        self.take(length.into())
    }

    /// Reads a byte string that is prefixed with its length as a `u32`.
    pub(crate) fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = self.u32()?;
        self.take(length.try_into().ok()?)
    }

    /// Reads one part of a large state, which is prefixed with its length as a `u64`.
    #[cfg(feature = "custom")]
    pub(crate) fn part(&mut self) -> Option<&'a [u8]> {
        let length = self.u64()?;
        self.take(length.try_into().ok()?)
    }
}

/// Writes a little-endian `u64`.
pub(crate) fn put_u64(out: &mut Vec<u8>, number: u64) {
    out.extend_from_slice(&number.to_le_bytes());
}

/// Writes a key, prefixed with its length as a `u16`.
///
/// # Panics
///
/// If the key is 64 KiB or longer. The caller must check its length first.
pub(crate) fn put_key(out: &mut Vec<u8>, key: &[u8]) {
    let length = u16::try_from(key.len()).expect("the key's length has already been checked");
    out.extend_from_slice(&length.to_le_bytes());
    out.extend_from_slice(key);
}

/// Writes a byte string, prefixed with its length as a `u32`.
///
/// # Panics
///
/// If the string is 4 GiB or longer. The caller must check its length first.
pub(crate) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    let length = u32::try_from(bytes.len()).expect("the value's length has already been checked");
    out.extend_from_slice(&length.to_le_bytes());
    out.extend_from_slice(bytes);
}
