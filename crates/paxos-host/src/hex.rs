//! Hexadecimal encoding, used for cluster keys and data IDs.

use alloc::{format, string::String, vec::Vec};

/// Encodes each byte as two lowercase hexadecimal digits.
pub fn to_hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Decodes `N` bytes. Returns `None` unless `text` consists of exactly two hexadecimal digits per byte.
pub fn from_hex<const N: usize>(text: &str) -> Option<[u8; N]> {
    let digits: Vec<u32> = text.chars().map(|digit| digit.to_digit(16)).collect::<Option<_>>()?;
    // Each pair of digits holds the upper and the lower four bits of one byte.
    let (pairs, leftover) = digits.as_chunks::<2>();
    let bytes: Vec<u8> = pairs.iter().map(|[high, low]| (high << 4 | low) as u8).collect();
    if leftover.is_empty() { bytes.try_into().ok() } else { None }
}
