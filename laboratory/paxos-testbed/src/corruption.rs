//! Changes a stored value in a way that the log's checksums don't detect, which makes a node's state diverge.

use std::{fs, path::Path};

/// Changes the first five bytes of every occurrence of `value` in `file`, keeping all CRC-32 checksums valid.
///
/// # Panics
///
/// If `value` is shorter than five bytes or doesn't occur in the file.
pub fn corrupt_undetectably(file: &Path, value: &str) {
    // Adding a multiple of a CRC's generator polynomial to a message doesn't change its checksum.
    const POLYNOMIAL: [u8; 5] = [0x41, 0x06, 0x71, 0xdb, 0x01];

    let mut bytes = fs::read(file).unwrap();
    let offsets: Vec<_> = (0..bytes.len()).filter(|offset| bytes[*offset..].starts_with(value.as_bytes())).collect();
    assert!(value.len() >= POLYNOMIAL.len() && !offsets.is_empty(), "{value} in {}", file.display());

    for offset in offsets {
        for (byte, mask) in bytes[offset..].iter_mut().zip(POLYNOMIAL) {
            *byte ^= mask;
        }
    }
    fs::write(file, bytes).unwrap();
}
