//! Encodes and parses the log's file format: a file header followed by the records.
//!
//! All numbers are little-endian. Each header ends with a CRC-32 of its preceding bytes:
//!
//! ```text
//! file header:    0..8 magic bytes │ 8..12 version │ 12..20 first sequence number │ 20..24 CRC
//! record header:  0..4 payload length │ 4..12 sequence number │ 12..16 payload CRC │ 16..20 CRC
//! ```

use crate::{Damage, MAX_RECORD, WalError};

pub(crate) const FILE_HEADER_BYTES: usize = 24;

pub(crate) const RECORD_HEADER_BYTES: usize = 20;

/// The format version. This crate neither writes nor reads any other.
pub(crate) const VERSION: u32 = 1;

/// The highest sequence number that a log's first record can have. This leaves half of the range for later records.
pub(crate) const MAX_FIRST_SEQUENCE: u64 = u64::MAX / 2;

/// Encodes the file header for a log whose first record has the number `first_sequence`.
pub(crate) fn encode_file_header(first_sequence: u64) -> [u8; FILE_HEADER_BYTES] {
    let mut bytes = [0; FILE_HEADER_BYTES];
    bytes[..8].copy_from_slice(&MAGIC);
    bytes[8..12].copy_from_slice(&VERSION.to_le_bytes());
    bytes[12..20].copy_from_slice(&first_sequence.to_le_bytes());

    let checksum = crc32fast::hash(&bytes[..20]);
    bytes[20..].copy_from_slice(&checksum.to_le_bytes());
    bytes
}

/// Parses a file header and returns the format version and the first sequence number.
pub(crate) fn parse_file_header(bytes: &[u8; FILE_HEADER_BYTES]) -> Result<(u32, u64), Damage> {
    if bytes[..8] != MAGIC {
        return Err(Damage::NotALog);
    }
    if crc32fast::hash(&bytes[..20]) != u32_at(bytes, 20) {
        return Err(Damage::FileHeader);
    }
    Ok((u32_at(bytes, 8), u64_at(bytes, 12)))
}

/// Appends one record's header and payload to `out`. If the record is too long, `out` is left unchanged.
pub(crate) fn encode_record(out: &mut Vec<u8>, sequence: u64, payload: &[u8]) -> Result<(), WalError> {
    if payload.len() > MAX_RECORD {
        return Err(WalError::RecordTooLong { length: payload.len() });
    }

    let header = RecordHeader {
        length: payload.len() as u32,
        sequence,
        payload_checksum: RecordHeader::payload_checksum(sequence, payload),
    };
    let bytes = header.to_bytes();
    debug_assert_eq!(RecordHeader::parse(&bytes), Some(header), "the written header can be read back");

    out.extend_from_slice(&bytes);
    out.extend_from_slice(payload);
    Ok(())
}

/// The header that precedes each record's payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RecordHeader {
    /// The length of the payload in bytes.
    pub(crate) length: u32,
    /// The record's sequence number, which is one higher than the previous record's. The first record takes its number
    /// from the file header.
    pub(crate) sequence: u64,
    payload_checksum: u32,
}

impl RecordHeader {
    /// Parses a record header. Returns `None` if its checksum is wrong or its length exceeds [`MAX_RECORD`].
    pub(crate) fn parse(bytes: &[u8; RECORD_HEADER_BYTES]) -> Option<Self> {
        let header = Self { length: u32_at(bytes, 0), sequence: u64_at(bytes, 4), payload_checksum: u32_at(bytes, 12) };
        let is_intact = crc32fast::hash(&bytes[..16]) == u32_at(bytes, 16);
        (is_intact && header.length as usize <= MAX_RECORD).then_some(header)
    }

    /// Whether `payload` has the length and checksum that this header specifies.
    pub(crate) fn matches(&self, payload: &[u8]) -> bool {
        self.length as usize == payload.len() && self.payload_checksum == Self::payload_checksum(self.sequence, payload)
    }

    fn to_bytes(self) -> [u8; RECORD_HEADER_BYTES] {
        let mut bytes = [0; RECORD_HEADER_BYTES];
        bytes[..4].copy_from_slice(&self.length.to_le_bytes());
        bytes[4..12].copy_from_slice(&self.sequence.to_le_bytes());
        bytes[12..16].copy_from_slice(&self.payload_checksum.to_le_bytes());

        let checksum = crc32fast::hash(&bytes[..16]);
        bytes[16..].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Computes the checksum of a payload together with its sequence number. Including the number detects a payload
    /// that belongs to another record, even if it has the right length.
    fn payload_checksum(sequence: u64, payload: &[u8]) -> u32 {
        let mut hasher = crc32fast::Hasher::new();
        hasher.update(&sequence.to_le_bytes());
        hasher.update(payload);
        hasher.finalize()
    }
}

fn u32_at(bytes: &[u8], offset: usize) -> u32 {
    u32::from_le_bytes(bytes[offset..offset + 4].try_into().expect("four bytes"))
}

fn u64_at(bytes: &[u8], offset: usize) -> u64 {
    u64::from_le_bytes(bytes[offset..offset + 8].try_into().expect("eight bytes"))
}

/// The bytes that every log file starts with.
const MAGIC: [u8; 8] = *b"PAXOSWAL";
