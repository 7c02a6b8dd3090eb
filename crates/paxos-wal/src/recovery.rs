//! Log recovery: the rules that decide which records are valid and when a log must be rejected.
//!
//! A crash can truncate the file anywhere after the last synced byte, whereas corruption can change any byte. The two
//! can look alike but call for opposite responses. A write that was cut off by a crash was never synced, so no message
//! depended on it and it is safe to discard. Discarding a synced record, however, would make the node break a promise.
//! The rules therefore consider every *possible* cause of what is in the file. A *torn* log has its incomplete tail
//! removed, and a *corrupt* log is rejected:
//!
//! | the log | result | reason |
//! |---|---|---|
//! | ends after a complete record | complete | |
//! | ends inside a record | torn | a sync covers whole records, so the last sync never returned |
//! | has only zeros after a record | torn | the file's new length reached the disk, but its blocks didn't |
//! | has only zeros after a page boundary inside a record | torn | likewise, but the first pages did reach the disk |
//! | has a complete header with a bad checksum | corrupt | crashes don't change bytes, and the length may be wrong |
//! | has a complete payload with a bad checksum | corrupt | crashes don't change bytes, except for the zeros above |
//! | has a record with an unexpected sequence number | corrupt | the block is stale or misplaced |
//! | has an incomplete or invalid file header | corrupt | a log is renamed into place only once it is complete |
//! | starts in the upper half of the sequence numbers | corrupt | no log has ever had that many records |
//! | ends before its length note | corrupt | every record that the note covers was durable (see `note.rs`) |
//!
//! Each record header has its own checksum so that a torn log can be told apart from a corrupt one. Without it, a
//! single flipped bit in a length could make the file appear to end inside that record, and recovery would discard a
//! synced record and everything after it. With it, a length is verified before it is used. An all-zero header is never
//! valid, because the checksum of zeros isn't zero.
//!
//! The *length note* is a high-water mark for the log that is kept in the lock file.
//!
//! The rules are deliberately strict. If the last record is complete but has a bad checksum, it *may* belong to a group
//! of records that was being written during a crash, but the file can't prove that. (Alagappan et al., FAST 2018, need
//! a second, separate write to find out.) Guessing wrong would compromise safety, whereas rejecting the log takes down
//! only one node.

use std::{
    fs::File,
    io::Read,
    ops::Range,
    path::{Path, PathBuf},
};

use crate::{
    Damage, WalError,
    error::io_error,
    format::{self, FILE_HEADER_BYTES, RECORD_HEADER_BYTES, RecordHeader},
};

/// The records that were recovered when a log was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovered {
    /// All records, in the order in which they were appended. They include every synced record, and possibly some that
    /// the previous process was still writing when it stopped. All of them are now durable.
    pub records: Vec<Vec<u8>>,
    /// The incomplete tail that was removed, if the previous process stopped in the middle of a write.
    pub torn: Option<TornTail>,
}

/// The incomplete end of a log, left by a write that was never synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TornTail {
    /// The byte offset in the file at which the tail started. All records before it are complete.
    pub offset: u64,
    /// The number of bytes that were removed.
    pub bytes: u64,
}

/// The bytes of a log file and the positions of its records. Records are borrowed from these bytes, which avoids an
/// allocation per record.
#[derive(Debug)]
pub(crate) struct LogContents {
    chunks: Vec<Chunk>,
    /// The file offset just past the last valid record.
    pub(crate) end_offset: u64,
    pub(crate) torn: Option<TornTail>,
    /// The sequence number that the next record will have.
    pub(crate) next_sequence: u64,
}

/// A contiguous part of the file that ends on a record boundary, where the next chunk starts.
#[derive(Debug)]
struct Chunk {
    file_offset: u64,
    bytes: Vec<u8>,
    /// The position of each record's payload within `bytes`.
    payload_ranges: Vec<Range<usize>>,
}

impl LogContents {
    /// Returns the contents of a log that has no records.
    pub(crate) const fn empty(next_sequence: u64) -> Self {
        Self { chunks: Vec::new(), end_offset: 0, torn: None, next_sequence }
    }

    /// Checks that the log contains every record below `noted_sequence`, the number in the length note.
    pub(crate) fn check_not_truncated(&self, noted_sequence: u64, path: &Path) -> Result<(), WalError> {
        if self.next_sequence >= noted_sequence {
            return Ok(());
        }

        let damage = Damage::CutShort { expected: noted_sequence, found: self.next_sequence };
        Err(WalError::Corrupt { file: PathBuf::from(path), offset: self.end_offset, damage })
    }

    /// Returns the file offset of the record numbered `sequence`, and the bytes from there to the end of the last
    /// record.
    pub(crate) fn bytes_from(&self, sequence: u64) -> (u64, impl Iterator<Item = &[u8]>) {
        let mut record_offsets = self.chunks.iter().flat_map(|chunk| {
            chunk.payload_ranges.iter().map(|payload| chunk.file_offset + (payload.start - RECORD_HEADER_BYTES) as u64)
        });
        let first_sequence = self.next_sequence - record_offsets.clone().count() as u64;

        let start = match sequence.checked_sub(first_sequence) {
            None => 0, // `sequence` precedes the first record, so include the file header
            Some(index) => record_offsets.nth(index as usize).unwrap_or(self.end_offset),
        };

        // Chunks that end before `start` yield nothing, and those that start after it are yielded in full.
        let bytes = self
            .chunks
            .iter()
            .filter_map(move |chunk| chunk.bytes.get(start.saturating_sub(chunk.file_offset) as usize..));
        (start, bytes)
    }

    /// Iterates over the records in the order in which they were appended.
    pub(crate) fn records(&self) -> impl Iterator<Item = &[u8]> {
        self.chunks.iter().flat_map(Chunk::records)
    }

    /// Passes each record to `on_record`, freeing every chunk as soon as its records have been visited. A caller that
    /// keeps copies of the records then never holds the log in memory twice.
    pub(crate) fn drain_records(self, mut on_record: impl FnMut(&[u8])) {
        for chunk in self.chunks {
            for payload in chunk.records() {
                on_record(payload);
            }
        }
    }
}

impl Chunk {
    fn records(&self) -> impl Iterator<Item = &[u8]> {
        self.payload_ranges.iter().map(|payload_range| &self.bytes[payload_range.clone()])
    }
}

/// Reads a whole log file and applies the recovery rules.
pub(crate) fn read_back(file: &mut File, path: &Path) -> Result<LogContents, WalError> {
    let length = file.metadata().map_err(|error| io_error("read", path, error))?.len();
    // One byte more than the file's length lets a single read detect the end of a small file.
    let chunk_size = (length.min(CHUNK_BYTES as u64) as usize + 1).max(FILE_HEADER_BYTES);
    read_in_chunks(file, path, chunk_size)
}

/// Applies the recovery rules to a log that is already in memory. `path` is only used in errors.
pub(crate) fn read_from_memory(bytes: &[u8], path: &Path) -> Result<LogContents, WalError> {
    read_in_chunks(bytes, path, bytes.len() + 1)
}

/// Reads a log in chunks of about `chunk_size` bytes. The chunk size doesn't affect the result, provided that it is at
/// least as large as the file header.
fn read_in_chunks(mut file: impl Read, path: &Path, chunk_size: usize) -> Result<LogContents, WalError> {
    let mut contents = LogContents::empty(0);
    let mut bytes = Vec::new();

    loop {
        // `bytes` starts with whatever the previous iteration couldn't parse.
        let bytes_to_read = chunk_size.max(bytes.len());
        bytes.reserve_exact(bytes_to_read);
        let read_result = file.by_ref().take(bytes_to_read as u64).read_to_end(&mut bytes);
        let bytes_read = read_result.map_err(|error| io_error("read", path, error))?;
        let is_last_chunk = bytes_read < bytes_to_read;

        let file_offset = contents.end_offset;
        let mut scanner = Scanner { bytes: &bytes, file_offset, path, offset: 0 };
        if contents.chunks.is_empty() {
            contents.next_sequence = scanner.read_file_header()?;
        }

        let mut payload_ranges = Vec::new();
        let stop_reason = loop {
            match scanner.read_record(contents.next_sequence) {
                Ok(ScanOutcome::Record(range)) => payload_ranges.push(range),
                other => break other,
            }
            contents.next_sequence += 1;
        };

        let valid_length = scanner.offset;
        let unparsed_bytes = bytes.split_off(valid_length);
        contents.end_offset += valid_length as u64;
        if valid_length > 0 {
            contents.chunks.push(Chunk { file_offset, bytes, payload_ranges });
        }

        // Whether the bytes after the last valid record are torn or corrupt depends on the whole rest of the file.
        // Until all of it has been read, carry them over to the next chunk.
        if is_last_chunk {
            let is_torn = matches!(stop_reason?, ScanOutcome::TornTail);
            contents.torn =
                is_torn.then_some(TornTail { offset: contents.end_offset, bytes: unparsed_bytes.len() as u64 });
            return Ok(contents);
        }
        bytes = unparsed_bytes;
    }
}

/// What the scanner found at its current offset.
enum ScanOutcome {
    /// A valid record, with the position of its payload.
    Record(Range<usize>),
    /// No bytes are left.
    EndOfInput,
    /// The remaining bytes look like a write that a crash interrupted.
    TornTail,
}

/// Parses and validates the records in one chunk of the file.
struct Scanner<'a> {
    bytes: &'a [u8],
    /// The position of `bytes` in the file.
    file_offset: u64,
    path: &'a Path,
    /// The position in `bytes` where the next record should start. Everything before it is valid.
    offset: usize,
}

impl Scanner<'_> {
    /// Validates the file header, advances past it and returns the first sequence number.
    fn read_file_header(&mut self) -> Result<u64, WalError> {
        let header = self.bytes.first_chunk().ok_or_else(|| self.corruption_error(Damage::FileHeader))?;
        match format::parse_file_header(header) {
            // The sequence numbers of all later records must fit in 64 bits too.
            Ok((format::VERSION, found)) if found > format::MAX_FIRST_SEQUENCE => {
                Err(self.corruption_error(Damage::FirstNumber { found }))
            }
            Ok((format::VERSION, first_sequence)) => {
                self.offset = FILE_HEADER_BYTES;
                Ok(first_sequence)
            }
            Ok((found, _)) => Err(WalError::Version { file: PathBuf::from(self.path), found }),
            Err(damage) => Err(self.corruption_error(damage)),
        }
    }

    /// Reads the record at `offset`, which must be numbered `sequence`, and advances past it if it is valid.
    fn read_record(&mut self, sequence: u64) -> Result<ScanOutcome, WalError> {
        let rest = self.remaining_bytes();
        if rest.is_empty() {
            return Ok(ScanOutcome::EndOfInput);
        }

        let Some((header, after_header)) = rest.split_first_chunk::<RECORD_HEADER_BYTES>() else {
            return Ok(ScanOutcome::TornTail);
        };
        // Only zeros remain: the file's new length reached the disk, but its blocks didn't.
        if *header == [0; RECORD_HEADER_BYTES] && after_header.iter().all(|byte| *byte == 0) {
            return Ok(ScanOutcome::TornTail);
        }
        let Some(header) = RecordHeader::parse(header) else {
            return self.classify_invalid_record(RECORD_HEADER_BYTES, Damage::RecordHeader);
        };
        if header.sequence != sequence {
            return Err(self.corruption_error(Damage::Sequence { expected: sequence, found: header.sequence }));
        }

        let Some(payload) = after_header.get(..header.length as usize) else {
            return Ok(ScanOutcome::TornTail);
        };
        if !header.matches(payload) {
            return self.classify_invalid_record(RECORD_HEADER_BYTES + payload.len(), Damage::Payload);
        }

        let payload_start = self.offset + RECORD_HEADER_BYTES;
        self.offset = payload_start + payload.len();
        Ok(ScanOutcome::Record(payload_start..self.offset))
    }

    /// Decides whether the next `length` bytes, which are invalid, are a torn write or corruption.
    ///
    /// If a page starts within these bytes and the file holds only zeros from there to its end, then those pages were
    /// never written, because the power failed before the group's sync returned. A durable record can also end with
    /// pages of zeros, but `Wal::sync` updates the length note after such a record, so corruption in it isn't mistaken
    /// for a power failure.
    fn classify_invalid_record(&self, length: usize, damage: Damage) -> Result<ScanOutcome, WalError> {
        let nonzero_length = self.bytes.iter().rposition(|byte| *byte != 0).map_or(0, |index| index + 1);
        let zero_pages_start = (self.file_offset + nonzero_length as u64).next_multiple_of(PAGE_BYTES as u64);
        let record_start = self.file_offset + self.offset as u64;

        let is_torn = record_start < zero_pages_start && zero_pages_start < record_start + length as u64;
        if is_torn { Ok(ScanOutcome::TornTail) } else { Err(self.corruption_error(damage)) }
    }

    fn remaining_bytes(&self) -> &[u8] {
        &self.bytes[self.offset..]
    }

    fn corruption_error(&self, damage: Damage) -> WalError {
        WalError::Corrupt { file: PathBuf::from(self.path), offset: self.file_offset + self.offset as u64, damage }
    }
}

/// File systems write whole pages of this many bytes.
pub(crate) const PAGE_BYTES: usize = 4096;

/// A file is read in chunks of about this many bytes (4 MiB), which is large enough that allocators return a freed
/// chunk to the operating system.
const CHUNK_BYTES: usize = 4 << 20;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Image;

    #[test]
    fn the_chunk_size_does_not_affect_recovery() {
        let mut image = Image::new();
        for length in [0, 1, 3_000, 40, 0, 6_000, 7, 2_000] {
            image.append(&vec![7; length]).unwrap();
        }
        let intact_log = image.bytes();

        // Returns everything that recovery finds in `bytes`, in a form that can be compared.
        let recover = |bytes: &[u8], chunk_size| {
            let contents = read_in_chunks(bytes, Path::new("wal"), chunk_size).map_err(|error| error.to_string())?;
            let offset_from_end = |record_count| {
                let (start, chunks) = contents.bytes_from(contents.next_sequence.saturating_sub(record_count));
                assert_eq!(chunks.collect::<Vec<_>>().concat(), bytes[start as usize..contents.end_offset as usize]);
                start
            };
            let offsets = [0, 1, 3, 100].map(offset_from_end);
            let records: Vec<_> = contents.records().map(<[u8]>::to_vec).collect();
            Ok::<_, String>((records, offsets, contents.end_offset, contents.torn, contents.next_sequence))
        };

        // Damage the log in three ways at a sample of offsets, and compare each result with that of a single chunk.
        for offset in (0..intact_log.len()).step_by(61).chain([PAGE_BYTES, 2 * PAGE_BYTES, intact_log.len() - 1]) {
            let truncated = intact_log[..offset].to_vec();
            let zero_filled = [&intact_log[..offset], &vec![0; intact_log.len() - offset]].concat();
            let mut flipped = intact_log.to_vec();
            flipped[offset] ^= 1;

            for bytes in [truncated, zero_filled, flipped] {
                let expected = recover(&bytes, bytes.len() + 1);
                for chunk_size in [FILE_HEADER_BYTES, 1_000, PAGE_BYTES, intact_log.len()] {
                    assert_eq!(recover(&bytes, chunk_size), expected, "at {offset}, in pieces of {chunk_size}");
                }
            }
        }
    }
}
