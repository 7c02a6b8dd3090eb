//! Opaque bytes that a protocol carries without interpreting them, such as a snapshot or a batch of commands.

use alloc::{string::String, sync::Arc, vec::Vec};
use core::{
    borrow::Borrow,
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    ops::Range,
};

/// An immutable byte string that belongs to the application. Clones share the same memory, so broadcasting them or
/// adding them to the log doesn't copy them.
#[derive(Clone)]
pub struct Bytes(Storage);

/// Where the bytes are stored.
#[derive(Clone)]
enum Storage {
    /// The bytes have an allocation of their own.
    Whole(Arc<[u8]>),
    /// A range within a vector that several `Bytes` can share without copying, such as one value in a snapshot. The
    /// range may also span the whole vector.
    Part { buffer: Arc<Vec<u8>>, start: u32, end: u32 },
}

impl Bytes {
    /// The bytes as a slice.
    #[must_use]
    #[inline]
    pub fn as_slice(&self) -> &[u8] {
        match &self.0 {
            Storage::Whole(bytes) => bytes,
            Storage::Part { buffer, start, end } => &buffer[*start as usize..*end as usize],
        }
    }

    /// Returns a subrange of the bytes. If they were originally created with a length of 1 MiB or more, the result
    /// shares their memory, which is freed only when the last such part is dropped. Otherwise the result is a copy.
    ///
    /// # Panics
    ///
    /// Panics if `range` is out of bounds.
    #[must_use]
    pub fn slice(&self, range: Range<usize>) -> Self {
        let part = &self.as_slice()[range.clone()];
        match &self.0 {
            Storage::Whole(_) => part.into(),
            Storage::Part { buffer, start: base, .. } => {
                // `range` is relative to these bytes, but a part stores offsets into the whole buffer.
                let [start, end] = [range.start, range.end].map(|offset| base + offset as u32);
                Self(Storage::Part { buffer: buffer.clone(), start, end })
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

/// Comparing two clones is fast because they share their memory. This matters because a leader compares each chosen
/// value with its own proposal.
impl PartialEq for Bytes {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        let (this, other) = (self.as_slice(), other.as_slice());
        core::ptr::eq(this, other) || this == other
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
        let Self(_) = self;
        self.as_slice().hash(state);
    }
}

/// Lets you use a slice to look up a key in a map keyed by `Bytes`, since both compare and hash the same way.
impl Borrow<[u8]> for Bytes {
    #[inline]
    fn borrow(&self) -> &[u8] {
        self.as_slice()
    }
}

impl AsRef<[u8]> for Bytes {
    #[inline]
    fn as_ref(&self) -> &[u8] {
        self.as_slice()
    }
}

impl Default for Bytes {
    fn default() -> Self {
        Self(Storage::Whole(Arc::from([])))
    }
}

/// Reuses the vector's allocation if its length is at least 1 MiB and fits in a `u32`, and copies the bytes otherwise.
impl From<Vec<u8>> for Bytes {
    fn from(bytes: Vec<u8>) -> Self {
        match u32::try_from(bytes.len()) {
            Ok(end) if bytes.len() >= MIN_SHARED_BYTES => {
                Self(Storage::Part { buffer: Arc::new(bytes), start: 0, end })
            }
            _ => Self(Storage::Whole(bytes.into())),
        }
    }
}

/// Copies the bytes.
impl From<&[u8]> for Bytes {
    fn from(bytes: &[u8]) -> Self {
        if bytes.len() >= MIN_SHARED_BYTES { bytes.to_vec().into() } else { Self(Storage::Whole(bytes.into())) }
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

/// Displays short text without control characters as it is, and anything else as its length, such as `<4096 bytes>`.
impl fmt::Display for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match core::str::from_utf8(self.as_slice()) {
            Ok(text) if text.len() <= MAX_DISPLAYED_BYTES && !text.contains(char::is_control) => f.pad(text),
            _ => write!(f, "<{} bytes>", self.len()),
        }
    }
}

/// The maximum length of text that is displayed as it is, in bytes.
const MAX_DISPLAYED_BYTES: usize = 24;
/// The length (1 MiB) from which bytes share their memory with their parts instead of copying them. In the key-value
/// store, only snapshots are this long, because a value written by a client is always shorter.
const MIN_SHARED_BYTES: usize = 1 << 20;

/// Serialises as a byte string rather than a sequence of numbers, so that a format can copy all the bytes at once. In a
/// human-readable format such as JSON, text is written as a string.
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

/// Accepts a byte string, a string or a sequence of numbers.
#[cfg(feature = "serde")]
impl<'de> serde::Deserialize<'de> for Bytes {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct BytesVisitor;
        impl<'de> serde::de::Visitor<'de> for BytesVisitor {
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

            /// Formats that lack a byte string type, such as JSON, write the bytes as a sequence of numbers.
            fn visit_seq<A: serde::de::SeqAccess<'de>>(self, mut numbers: A) -> Result<Bytes, A::Error> {
                let mut bytes = Vec::new();
                while let Some(byte) = numbers.next_element::<u8>()? {
                    bytes.push(byte);
                }
                Ok(bytes.into())
            }
        }

        deserializer.deserialize_bytes(BytesVisitor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slices_have_the_right_bytes_and_share_large_buffers() {
        for length in [0, 9, MIN_SHARED_BYTES] {
            let expected: Vec<u8> = (0..length).map(|index| index as u8).collect();
            let bytes = Bytes::from(expected.clone());
            assert_eq!((bytes.as_slice(), &bytes), (expected.as_slice(), &Bytes::from(expected.as_slice())));

            for range in [0..length, length / 3..length / 2, length..length] {
                let part = bytes.slice(range.clone());
                assert_eq!((part.as_slice(), part.len()), (&expected[range.clone()], range.len()));
                assert_eq!(part.slice(0..range.len() / 2).as_slice(), &part.as_slice()[..range.len() / 2]);

                let is_shared = core::ptr::eq(part.as_slice().as_ptr(), bytes.as_slice()[range.clone()].as_ptr());
                assert!(is_shared || length < MIN_SHARED_BYTES, "{range:?} of {length} bytes is a copy");
            }
        }
    }
}
