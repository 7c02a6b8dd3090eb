//! A note of how long the log was. It is in another file, and shows whether the log was cut short later.
//!
//! ```text
//! log at the last note   1 │ 2 │ 3 │ 4 │ 5      note: the next record is 6
//! log found later        1 │ 2 │ 3              looks complete, but ends before the note: refused
//! ```
//!
//! The end of a log can be missing because a file system was repaired, a copy was interrupted, or an old backup was
//! restored. The log itself does not show this if it ends between two records. The node would then vote as if its last
//! votes had never existed.
//!
//! So the number of the next record is noted in another file: when the log is opened, when it is replaced, and whenever
//! it has grown by [`EVERY`] bytes. It is also noted after a group that ends with pages of zeros: see `recovery.rs`.
//!
//! The note does not cover the records that were appended after it. That would need a second write and sync for each
//! group, and would double the cost of a vote. If the disk keeps all synced data, there would be no benefit.
//!
//! The file has two places for the note, which are used in turn. If a crash interrupts the writing of one, the other
//! one is still valid. A place with a wrong checksum is ignored.

use std::{
    fs::File,
    io::{self, Read, Seek, SeekFrom, Write},
};

/// The two places of the note in a file. The first one begins at `start`.
#[derive(Debug)]
pub(crate) struct Note {
    start: u64,
    /// The noted number, and the place that contains it.
    best: Option<(u64, u64)>,
}

impl Note {
    /// Reads the note from `file`.
    pub(crate) fn read(mut file: &File, start: u64) -> io::Result<Self> {
        let mut bytes = Vec::new();
        file.seek(SeekFrom::Start(start))?;
        file.take(2 * LENGTH as u64).read_to_end(&mut bytes)?;
        let places = bytes.chunks_exact(LENGTH).zip(0..).filter_map(|(place, index)| Some((parse(place)?, index)));
        Ok(Self { start, best: places.max() })
    }

    /// The number that the next record has at least. 0 if there is no note.
    pub(crate) fn next_sequence(&self) -> u64 {
        self.best.map_or(0, |(next_sequence, _)| next_sequence)
    }

    /// Notes the number of the next record, if it is higher than before, and syncs the file. Allocates no memory.
    pub(crate) fn write(&mut self, mut file: &File, next_sequence: u64) -> io::Result<()> {
        let place = match self.best {
            Some((noted, _)) if next_sequence <= noted => return Ok(()),
            Some((_, place)) => 1 - place,
            None => 0,
        };
        file.seek(SeekFrom::Start(self.start + place * LENGTH as u64))?;
        file.write_all(&format(next_sequence))?;
        file.sync_data()?;
        self.best = Some((next_sequence, place));
        Ok(())
    }
}

/// For example `below 00000000000000000123 89abcdef` and a newline: the number and its checksum.
fn format(next_sequence: u64) -> [u8; LENGTH] {
    let mut bytes = [b'\n'; LENGTH];
    let checksum = crc32fast::hash(&next_sequence.to_le_bytes());
    write!(&mut bytes[..LENGTH - 1], "below {next_sequence:020} {checksum:08x}").expect("a note has a fixed length");
    bytes
}

fn parse(place: &[u8]) -> Option<u64> {
    let number = std::str::from_utf8(place.get(6..26)?).ok()?.parse().ok()?;
    (place == format(number)).then_some(number)
}

/// The note is written again when the log has grown by this many bytes.
pub(crate) const EVERY: u64 = 1 << 20;
const LENGTH: usize = 36;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_higher_valid_note_counts_and_a_damaged_one_is_ignored() {
        let mut file = tempfile::tempfile().unwrap();
        let read = |file: &File| Note::read(file, 5).unwrap().next_sequence();
        assert_eq!(read(&file), 0);
        for (number, noted) in [(7, 7), (9, 9), (8, 9), (12, 12)] {
            Note::read(&file, 5).unwrap().write(&file, number).unwrap();
            assert_eq!(read(&file), noted);
        }
        // The first place contains 12, which has replaced 7. The second place contains 9.
        for at in 0..LENGTH as u64 {
            let mut byte = [0];
            file.seek(SeekFrom::Start(5 + at)).unwrap();
            file.read_exact(&mut byte).unwrap();
            for other in [byte[0] ^ 1, 0, 0xff] {
                file.seek(SeekFrom::Start(5 + at)).unwrap();
                file.write_all(&[other]).unwrap();
                assert_eq!(read(&file), 9, "byte {at} is {other}");
            }
            file.seek(SeekFrom::Start(5 + at)).unwrap();
            file.write_all(&byte).unwrap();
        }
        assert_eq!(read(&file), 12);
    }
}
