//! The *length note*: a high-water mark for the log, kept in a separate file so that truncation can be detected.
//!
//! ```text
//! log at the last note   1 │ 2 │ 3 │ 4 │ 5      note: the next record is 6
//! log found later        1 │ 2 │ 3              looks complete, but ends before the note: rejected
//! ```
//!
//! A log can lose its end when a file system is repaired, a copy is interrupted or an old backup is restored. If the
//! log then ends on a record boundary, nothing in the log itself reveals the loss, and the node would carry on as if it
//! had never cast its last votes.
//!
//! To detect this, the next sequence number is saved in the lock file whenever the log is opened, is replaced, is
//! closed, or has grown by [`UPDATE_INTERVAL_BYTES`]. It is also saved after syncing a group of records that ends with
//! pages of zeros (see `recovery.rs`).
//!
//! After a crash, the note doesn't cover the records that were appended since it was written. Covering them would take
//! a second write and sync for every group. That would double the cost of a vote, and bring no benefit on a disk that
//! keeps all synced data.
//!
//! The file holds two copies of the note, which are overwritten alternately. If a crash interrupts the write to one
//! copy, the other is still valid. A copy with an incorrect checksum is ignored.

use std::{
    fs::File,
    io::{self, Read, Seek, SeekFrom, Write},
};

/// The length note, whose two copies are stored one after the other in a file.
#[derive(Debug)]
pub(crate) struct LengthNote {
    /// The file offset of the first copy.
    offset: u64,
    /// The valid copy with the highest sequence number, if there is one.
    latest: Option<NoteCopy>,
}

/// One of the note's two copies. Copies are ordered by their sequence numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct NoteCopy {
    next_sequence: u64,
    /// The copy's position in the file: 0 or 1.
    index: u64,
}

impl LengthNote {
    /// Reads the note that is stored at `offset` in `file`.
    pub(crate) fn read(mut file: &File, offset: u64) -> io::Result<Self> {
        let mut bytes = Vec::new();
        file.seek(SeekFrom::Start(offset))?;
        file.take(2 * NOTE_BYTES as u64).read_to_end(&mut bytes)?;

        let (lines, _) = bytes.as_chunks::<NOTE_BYTES>();
        let valid_copies =
            lines.iter().zip(0..).filter_map(|(line, index)| Some(NoteCopy { next_sequence: parse(line)?, index }));
        Ok(Self { offset, latest: valid_copies.max() })
    }

    /// Returns the lower bound for the log's next sequence number, or 0 if there is no note.
    pub(crate) fn next_sequence(&self) -> u64 {
        self.latest.map_or(0, |latest| latest.next_sequence)
    }

    /// Saves `next_sequence` and syncs the file, unless the note is already at least that high. Doesn't allocate.
    pub(crate) fn write(&mut self, mut file: &File, next_sequence: u64) -> io::Result<()> {
        let copy_index = match self.latest {
            Some(latest) if next_sequence <= latest.next_sequence => return Ok(()),
            Some(latest) => 1 - latest.index, // overwrite the other copy
            None => 0,
        };

        file.seek(SeekFrom::Start(self.offset + copy_index * NOTE_BYTES as u64))?;
        file.write_all(&encode(next_sequence))?;
        file.sync_data()?;

        self.latest = Some(NoteCopy { next_sequence, index: copy_index });
        Ok(())
    }
}

/// Encodes one copy of the note as a line with the sequence number and its checksum, such as
/// `below 00000000000000000123 89abcdef`.
fn encode(next_sequence: u64) -> [u8; NOTE_BYTES] {
    let mut bytes = [b'\n'; NOTE_BYTES];
    let checksum = crc32fast::hash(&next_sequence.to_le_bytes());
    write!(&mut bytes[..NOTE_BYTES - 1], "below {next_sequence:020} {checksum:08x}")
        .expect("a note has a fixed length");
    bytes
}

/// Returns the sequence number in one copy of the note, or `None` if the copy is invalid.
fn parse(copy: &[u8]) -> Option<u64> {
    let digits = copy.get(6..26)?; // the 20 digits after "below "
    let next_sequence = std::str::from_utf8(digits).ok()?.parse().ok()?;

    // Encoding the number again verifies the checksum and the rest of the line.
    (copy == encode(next_sequence)).then_some(next_sequence)
}

/// The note is updated whenever the log has grown by this many bytes.
pub(crate) const UPDATE_INTERVAL_BYTES: u64 = 1 << 20;

/// The length of one copy of the note, including its newline.
const NOTE_BYTES: usize = 36;

#[cfg(test)]
mod tests {
    use super::*;

    /// An arbitrary position for the note in the test file.
    const NOTE_OFFSET: u64 = 5;

    #[test]
    fn the_higher_copy_wins_unless_it_is_corrupt() {
        let mut file = tempfile::tempfile().unwrap();
        let read_sequence = |file: &File| LengthNote::read(file, NOTE_OFFSET).unwrap().next_sequence();
        assert_eq!(read_sequence(&file), 0);

        for (sequence, expected) in [(7, 7), (9, 9), (8, 9), (12, 12)] {
            LengthNote::read(&file, NOTE_OFFSET).unwrap().write(&file, sequence).unwrap();
            assert_eq!(read_sequence(&file), expected);
        }

        // The first copy now holds 12, which overwrote 7, and the second holds 9. Corrupt each byte of the first in
        // turn.
        for offset in 0..NOTE_BYTES as u64 {
            let mut original = [0];
            file.seek(SeekFrom::Start(NOTE_OFFSET + offset)).unwrap();
            file.read_exact(&mut original).unwrap();

            for corrupt_byte in [original[0] ^ 1, 0, 0xff] {
                file.seek(SeekFrom::Start(NOTE_OFFSET + offset)).unwrap();
                file.write_all(&[corrupt_byte]).unwrap();
                assert_eq!(read_sequence(&file), 9, "byte {offset} is {corrupt_byte}");
            }

            file.seek(SeekFrom::Start(NOTE_OFFSET + offset)).unwrap();
            file.write_all(&original).unwrap();
        }
        assert_eq!(read_sequence(&file), 12);
    }
}
