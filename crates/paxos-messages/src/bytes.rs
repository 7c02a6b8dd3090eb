//! Bytes that a protocol transports but does not interpret: a snapshot, or a batch of commands.

use alloc::{string::String, sync::Arc, vec::Vec};
use core::{
    borrow::Borrow,
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    ops::Range,
};

/// Bytes of the application. Clones share the same memory. So the bytes are not copied for a broadcast or for the log.
#[derive(Clone)]
pub struct Bytes(Memory);

#[derive(Clone)]
enum Memory {
    /// The bytes fill their own allocation.
    Whole(Arc<[u8]>),
    /// A range of a vector that several `Bytes` can share, such as one value in a snapshot. The range can also be the
    /// whole vector. No bytes are copied.
    Part { of: Arc<Vec<u8>>, start: u32, end: u32 },
}

impl Bytes {
    /// The bytes as a slice.
    #[must_use]
    #[inline]
    pub fn as_slice(&self) -> &[u8] {
        match &self.0 {
            Memory::Whole(bytes) => bytes,
            Memory::Part { of, start, end } => &of[*start as usize..*end as usize],
        }
    }

    /// A part of the bytes. If the bytes were created with a length of 1 MiB or more, the part shares their memory,
    /// which is freed only when the last part is dropped. Otherwise the part is a copy.
    ///
    /// # Panics
    ///
    /// If `range` is not within the bytes.
    #[must_use]
    pub fn slice(&self, range: Range<usize>) -> Self {
        let part = &self.as_slice()[range.clone()];
        match &self.0 {
            Memory::Whole(_) => part.into(),
            Memory::Part { of, start, .. } => {
                let [start, end] = [range.start, range.end].map(|at| start + at as u32);
                Self(Memory::Part { of: of.clone(), start, end })
            }
        }
    }

    /// The number of bytes.
    #[must_use]
    #[inline]
    pub fn len(&self) -> usize {
        self.as_slice().len()
    }

    /// Whether there are no bytes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// Comparing two clones is fast, because they share their bytes. A leader compares each chosen value with its proposal.
impl PartialEq for Bytes {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        let (one, other) = (self.as_slice(), other.as_slice());
        core::ptr::eq(one, other) || one == other
    }
}

impl Eq for Bytes {}

impl PartialOrd for Bytes {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Bytes {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        self.as_slice().cmp(other.as_slice())
    }
}

/// Hashes the bytes, not their address.
impl Hash for Bytes {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_slice().hash(state);
    }
}

/// In a map with `Bytes` as keys, you can search by a slice: both have the same equality, order and hash.
impl Borrow<[u8]> for Bytes {
    #[inline]
    fn borrow(&self) -> &[u8] {
        self.as_slice()
    }
}

impl Default for Bytes {
    fn default() -> Self {
        Self(Memory::Whole(Arc::from([])))
    }
}

/// Copies the bytes if they are shorter than 1 MiB. Longer bytes stay in the memory of the vector.
impl From<Vec<u8>> for Bytes {
    fn from(bytes: Vec<u8>) -> Self {
        match u32::try_from(bytes.len()) {
            Ok(end) if LARGE <= bytes.len() => Self(Memory::Part { of: Arc::new(bytes), start: 0, end }),
            _ => Self(Memory::Whole(bytes.into())),
        }
    }
}

impl From<&[u8]> for Bytes {
    fn from(bytes: &[u8]) -> Self {
        if LARGE <= bytes.len() { bytes.to_vec().into() } else { Self(Memory::Whole(bytes.into())) }
    }
}

impl<const N: usize> From<&[u8; N]> for Bytes {
    fn from(bytes: &[u8; N]) -> Self {
        bytes.as_slice().into()
    }
}

impl From<&str> for Bytes {
    fn from(text: &str) -> Self {
        text.as_bytes().into()
    }
}

impl From<String> for Bytes {
    fn from(text: String) -> Self {
        text.into_bytes().into()
    }
}

impl fmt::Debug for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Shows short text as it is, and everything else by its length, such as `<4096 bytes>`.
impl fmt::Display for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match core::str::from_utf8(self.as_slice()) {
            Ok(text) if text.len() <= SHOWN && !text.contains(char::is_control) => f.pad(text),
            _ => write!(f, "<{} bytes>", self.len()),
        }
    }
}

/// The longest text that is shown as it is, in bytes.
const SHOWN: usize = 24;
/// From this length on (1 MiB), bytes share their memory with their parts. Parts of shorter bytes are copies. In the
/// key-value store, only snapshots are this long: a value that a client writes is always shorter.
const LARGE: usize = 1 << 20;

/// Serializes bytes, not a sequence of numbers, so that a format can copy them at once. In a format for people, such as
/// JSON, text is written as text.
#[cfg(feature = "serde")]
impl serde::Serialize for Bytes {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable()
            && let Ok(text) = core::str::from_utf8(self.as_slice())
            && !text.contains(char::is_control)
        {
            return serializer.serialize_str(text);
        }
        serializer.serialize_bytes(self.as_slice())
    }
}

#[cfg(feature = "serde")]
impl<'de> serde::Deserialize<'de> for Bytes {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Visitor;
        impl<'de> serde::de::Visitor<'de> for Visitor {
            type Value = Bytes;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("bytes")
            }

            fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Bytes, E> {
                Ok(bytes.into())
            }

            fn visit_byte_buf<E>(self, bytes: Vec<u8>) -> Result<Bytes, E> {
                Ok(bytes.into())
            }

            fn visit_str<E>(self, text: &str) -> Result<Bytes, E> {
                Ok(text.as_bytes().into())
            }

            /// Formats without a type for bytes, such as JSON, write them as a sequence of numbers.
            fn visit_seq<A: serde::de::SeqAccess<'de>>(self, mut numbers: A) -> Result<Bytes, A::Error> {
                let mut bytes = Vec::new();
                while let Some(byte) = numbers.next_element::<u8>()? {
                    bytes.push(byte);
                }
                Ok(bytes.into())
            }
        }
        deserializer.deserialize_bytes(Visitor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_has_the_bytes_of_a_slice() {
        for length in [0, 9, LARGE] {
            let text: Vec<u8> = (0..length).map(|at| at as u8).collect();
            let bytes = Bytes::from(text.clone());
            assert_eq!((bytes.as_slice(), &bytes), (text.as_slice(), &Bytes::from(text.as_slice())));
            for range in [0..length, length / 3..length / 2, length..length] {
                let part = bytes.slice(range.clone());
                assert_eq!((part.as_slice(), part.len()), (&text[range.clone()], range.len()));
                assert_eq!(part.slice(0..range.len() / 2).as_slice(), &part.as_slice()[..range.len() / 2]);
                let is_shared = core::ptr::eq(part.as_slice().as_ptr(), bytes.as_slice()[range.clone()].as_ptr());
                assert!(is_shared || length < LARGE, "{range:?} of {length} bytes is a copy");
            }
        }
    }
}
