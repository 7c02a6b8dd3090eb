//! The rules for reading a log: which records are valid, and when the log is refused.
//!
//! A crash can cut off the file anywhere after the last synced byte. Damage can change any byte. Both can look alike,
//! but the right reactions are opposite. The part that a crash cut off was never synced, so no message depended on it,
//! and it can be removed. But if a synced record were removed, the node would break a promise. So the rules depend on
//! the *possible* causes. The incomplete end of a *torn* log is removed, and a *corrupt* log is refused:
//!
//! | the log | result | reason |
//! |---|---|---|
//! | ends after a complete record | complete | |
//! | ends inside a record | torn | a sync covers whole records, so the last sync did not return |
//! | has only zeros after a record | torn | the length reached the disk, but the blocks did not |
//! | has only zeros from a page inside a record to the end | torn | the same, but the first pages reached the disk |
//! | has a complete header with a wrong checksum | corrupt | no crash changes bytes, and the length may be wrong |
//! | has a complete payload with a wrong checksum | corrupt | no crash changes bytes, but the zeros above come first |
//! | has a record with an unexpected number | corrupt | it is an old block, or it belongs to another place |
//! | has an incomplete or damaged file header | corrupt | a log gets its name only when it is complete |
//! | begins with a number in the upper half of all numbers | corrupt | no log has had so many records |
//! | ends before the note | corrupt | all records that the note covers were stable (see `note.rs`) |
//!
//! The header of a record has its own checksum, so that a torn log and a corrupt log can be distinguished. Without it,
//! one wrong bit in a length could look as if the file ended inside this record. A synced record and all records after
//! it would be removed. With the checksum, a length is checked before it is used. A header of zeros is never valid,
//! because its checksum would not be zero.
//!
//! The rules are strict on purpose. If the last record is complete but has a wrong checksum, it *may* belong to a group
//! that was being written during a crash. The file does not show this. (Alagappan et al., FAST 2018, need a second,
//! separate write to find out.) A wrong guess would cost safety, but a refused log costs only one node.

use std::{
    fs::File,
    io::Read,
    ops::Range,
    path::{Path, PathBuf},
};

use crate::{
    Damage, WalError,
    error::io_error,
    format::{self, FILE_HEADER, RECORD_HEADER, RecordHeader},
};

/// The records of a log that was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovered {
    /// All records, in the order in which they were appended. This includes every synced record. It can also include
    /// records that the last process was writing when it ended. All of them are on disk now.
    pub records: Vec<Vec<u8>>,
    /// The incomplete end that was removed, if the last process ended while it was writing.
    pub torn: Option<TornTail>,
}

/// The incomplete end of a log. It was never synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TornTail {
    /// The position where it began, in bytes from the beginning of the file. All records before it are complete.
    pub offset: u64,
    /// The number of bytes that were removed.
    pub bytes: u64,
}

/// The bytes of a log file, and the positions of the records in them. So the records need no allocations of their own.
#[derive(Debug)]
pub(crate) struct ReadBack {
    pieces: Vec<Piece>,
    /// The position after the last record.
    pub(crate) end: u64,
    pub(crate) torn: Option<TornTail>,
    /// The number of the next record.
    pub(crate) next_sequence: u64,
}

/// A part of the file that ends with a record. The next piece begins there.
#[derive(Debug)]
struct Piece {
    /// Its position in the file.
    start: u64,
    bytes: Vec<u8>,
    records: Vec<Range<usize>>,
}

impl ReadBack {
    /// The content of a log that is new.
    pub(crate) const fn nothing(next_sequence: u64) -> Self {
        Self { pieces: Vec::new(), end: 0, torn: None, next_sequence }
    }

    /// Checks that the log contains all records that the note covers.
    pub(crate) fn check_length(&self, noted: u64, path: &Path) -> Result<(), WalError> {
        if noted <= self.next_sequence {
            return Ok(());
        }
        let damage = Damage::CutShort { expected: noted, found: self.next_sequence };
        Err(WalError::Corrupt { file: PathBuf::from(path), offset: self.end, damage })
    }

    /// The position of the record with this number, and all bytes from there to the end of the last record.
    pub(crate) fn from(&self, sequence: u64) -> (u64, impl Iterator<Item = &[u8]>) {
        let mut positions = self
            .pieces
            .iter()
            .flat_map(|piece| piece.records.iter().map(|payload| piece.start + (payload.start - RECORD_HEADER) as u64));
        let first = self.next_sequence - positions.clone().count() as u64;
        let start = match sequence.checked_sub(first) {
            None => 0, // the record is before the first one, so include the file header
            Some(index) => positions.nth(index as usize).unwrap_or(self.end),
        };
        let bytes = self.pieces.iter().filter_map(move |it| it.bytes.get(start.saturating_sub(it.start) as usize..));
        (start, bytes)
    }

    /// All records, in the order in which they were appended.
    pub(crate) fn records(&self) -> impl Iterator<Item = &[u8]> {
        self.pieces.iter().flat_map(Piece::records)
    }

    /// Passes the records to `each`, and frees each piece after its last one. So a caller that keeps them needs the
    /// memory for the log only once.
    pub(crate) fn pass_to(self, mut each: impl FnMut(&[u8])) {
        for piece in self.pieces {
            piece.records().for_each(&mut each);
        }
    }
}

impl Piece {
    fn records(&self) -> impl Iterator<Item = &[u8]> {
        self.records.iter().map(|record| &self.bytes[record.clone()])
    }
}

/// Reads the whole log by the rules above.
pub(crate) fn read_back(file: &mut File, path: &Path) -> Result<ReadBack, WalError> {
    let length = file.metadata().map_err(|error| io_error("read", path, error))?.len();
    read_in_pieces(file, path, (length.min(PIECE as u64) as usize + 1).max(FILE_HEADER))
}

/// Finds the records in the bytes of the file at `path`.
pub(crate) fn read(bytes: &[u8], path: &Path) -> Result<ReadBack, WalError> {
    read_in_pieces(bytes, path, bytes.len() + 1)
}

/// The result does not depend on `size`, unless this is less than the header of the file.
fn read_in_pieces(mut file: impl Read, path: &Path, size: usize) -> Result<ReadBack, WalError> {
    let mut read = ReadBack::nothing(0);
    let mut bytes = Vec::new();
    loop {
        let wanted = size.max(bytes.len());
        bytes.reserve_exact(wanted);
        let added = file.by_ref().take(wanted as u64).read_to_end(&mut bytes);
        let is_last = added.map_err(|error| io_error("read", path, error))? < wanted;

        let start = read.end;
        let mut scan = Scan { bytes: &bytes, start, path, offset: 0 };
        if read.pieces.is_empty() {
            read.next_sequence = scan.file_header()?;
        }
        let mut records = Vec::new();
        let stop = loop {
            match scan.record(read.next_sequence) {
                Ok(Found::Record(record)) => records.push(record),
                other => break other,
            }
            read.next_sequence += 1;
        };
        let length = scan.offset;
        let rest = bytes.split_off(length);
        read.end += length as u64;
        if 0 < length {
            read.pieces.push(Piece { start, bytes, records });
        }
        // Only the whole rest of the file shows what follows the last valid record. So the next piece begins there
        // again.
        if is_last {
            let is_torn = matches!(stop?, Found::TornTail);
            read.torn = is_torn.then_some(TornTail { offset: read.end, bytes: rest.len() as u64 });
            return Ok(read);
        }
        bytes = rest;
    }
}

enum Found {
    /// The position of its payload.
    Record(Range<usize>),
    End,
    TornTail,
}

struct Scan<'a> {
    bytes: &'a [u8],
    /// The position of these bytes in the file.
    start: u64,
    path: &'a Path,
    /// The position of the next record, if there is one. Everything before it is valid.
    offset: usize,
}

impl Scan<'_> {
    fn file_header(&mut self) -> Result<u64, WalError> {
        let header = self.bytes.first_chunk().ok_or_else(|| self.corrupt(Damage::FileHeader))?;
        match format::parse_file_header(header) {
            // The numbers of all later records must also fit into 64 bits.
            Ok((format::VERSION, found)) if format::LAST_FIRST < found => {
                Err(self.corrupt(Damage::FirstNumber { found }))
            }
            Ok((format::VERSION, first_sequence)) => {
                self.offset = FILE_HEADER;
                Ok(first_sequence)
            }
            Ok((found, _)) => Err(WalError::Version { file: PathBuf::from(self.path), found }),
            Err(damage) => Err(self.corrupt(damage)),
        }
    }

    /// Reads what is at `offset`. If it is a record, `offset` moves to its end.
    fn record(&mut self, sequence: u64) -> Result<Found, WalError> {
        let rest = self.rest();
        if rest.is_empty() {
            return Ok(Found::End);
        }
        let Some((header, behind_header)) = rest.split_first_chunk::<RECORD_HEADER>() else {
            return Ok(Found::TornTail);
        };
        if *header == [0; RECORD_HEADER] && behind_header.iter().all(|byte| *byte == 0) {
            return Ok(Found::TornTail);
        }
        let Some(header) = RecordHeader::parse(header) else {
            return self.unless_cut_off(RECORD_HEADER, Damage::RecordHeader);
        };
        if header.sequence != sequence {
            return Err(self.corrupt(Damage::Sequence { expected: sequence, found: header.sequence }));
        }
        let Some(payload) = behind_header.get(..header.length as usize) else {
            return Ok(Found::TornTail);
        };
        if !header.matches(payload) {
            return self.unless_cut_off(RECORD_HEADER + payload.len(), Damage::Payload);
        }
        let start = self.offset + RECORD_HEADER;
        self.offset = start + payload.len();
        Ok(Found::Record(start..self.offset))
    }

    /// Decides whether the next `length` bytes, which are invalid, were cut off by a power failure or damaged. If a
    /// page begins inside these bytes, and the file contains only zeros from there to its end, these pages were never
    /// written: the power failed before the sync of this group returned. A stable record can also end with pages of
    /// zeros. For such a record, `Wal::sync` writes a note, so damage to it is not mistaken for a power failure.
    fn unless_cut_off(&self, length: usize, damage: Damage) -> Result<Found, WalError> {
        let written = self.bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        let empty = (self.start + written as u64).next_multiple_of(PAGE as u64);
        let position = self.start + self.offset as u64;
        let is_cut_off = position < empty && empty < position + length as u64;
        if is_cut_off { Ok(Found::TornTail) } else { Err(self.corrupt(damage)) }
    }

    fn rest(&self) -> &[u8] {
        &self.bytes[self.offset..]
    }

    fn corrupt(&self, damage: Damage) -> WalError {
        WalError::Corrupt { file: PathBuf::from(self.path), offset: self.start + self.offset as u64, damage }
    }
}

/// File systems write whole pages of this many bytes.
pub(crate) const PAGE: usize = 4096;
/// A file is read in pieces of about this many bytes. Allocators return such blocks to the system.
const PIECE: usize = 4 << 20;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Image;

    #[test]
    fn the_size_of_the_pieces_changes_no_result() {
        let mut image = Image::new();
        for length in [0, 1, 3_000, 40, 0, 6_000, 7, 2_000] {
            image.append(&vec![7; length]).unwrap();
        }
        let whole = image.bytes();
        let result = |bytes: &[u8], size| {
            let read = read_in_pieces(bytes, Path::new("wal"), size).map_err(|error| error.to_string())?;
            let from = |back| {
                let (start, again) = read.from(read.next_sequence.saturating_sub(back));
                assert_eq!(again.collect::<Vec<_>>().concat(), bytes[start as usize..read.end as usize]);
                start
            };
            let starts = [0, 1, 3, 100].map(from);
            let records: Vec<_> = read.records().map(<[u8]>::to_vec).collect();
            Ok::<_, String>((records, starts, read.end, read.torn, read.next_sequence))
        };
        for at in (0..whole.len()).step_by(61).chain([PAGE, 2 * PAGE, whole.len() - 1]) {
            let cut = whole[..at].to_vec();
            let zeros = [&whole[..at], &vec![0; whole.len() - at]].concat();
            let mut flipped = whole.to_vec();
            flipped[at] ^= 1;
            for bytes in [cut, zeros, flipped] {
                let expected = result(&bytes, bytes.len() + 1);
                for size in [FILE_HEADER, 1_000, PAGE, whole.len()] {
                    assert_eq!(result(&bytes, size), expected, "at {at}, in pieces of {size}");
                }
            }
        }
    }
}
