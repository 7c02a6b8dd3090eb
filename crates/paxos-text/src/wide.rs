//! Text in UTF-16, as PowerShell and Notepad save it.

use std::io::{self, BufRead, Cursor, Read};

/// Returns the text of `source` as UTF-8. Text in UTF-16 is converted while it is read, and all other bytes stay
/// unchanged. The byte order mark remains at the beginning. If text in UTF-16 is damaged, reading it ends with an error
/// of the kind [`InvalidData`](io::ErrorKind::InvalidData), after the text before the damage.
///
/// # Errors
///
/// If the beginning of `source` cannot be read.
pub fn as_utf8<'a>(mut source: impl BufRead + 'a) -> io::Result<Box<dyn BufRead + 'a>> {
    let mut head = Vec::new();
    source.by_ref().take(4).read_to_end(&mut head)?;
    let unit = unit(&head);
    let source = Cursor::new(head).chain(source);
    Ok(match unit {
        Some(unit) => Box::new(Wide { source, unit, text: Cursor::default(), is_damaged: false }),
        None => Box::new(source),
    })
}

/// Makes a code unit from its two bytes.
type Unit = fn([u8; 2]) -> u16;

/// The order of the bytes, if a text with this beginning is in UTF-16. Such a text begins with a byte order mark, or
/// with two ASCII characters. In these, every second byte is 0, which no text in UTF-8 contains.
fn unit(head: &[u8]) -> Option<Unit> {
    match head {
        [0xff, 0xfe, ..] | [1..=255, 0, 1..=255, 0] => Some(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=255, 0, 1..=255] => Some(u16::from_be_bytes),
        _ => None,
    }
}

/// Reads text in UTF-16 as UTF-8.
struct Wide<R> {
    source: R,
    unit: Unit,
    /// A part of the text.
    text: Cursor<String>,
    /// Whether the text is damaged after this part.
    is_damaged: bool,
}

impl<R: BufRead> Wide<R> {
    /// Reads the next part of the text.
    fn advance(&mut self) -> io::Result<()> {
        let mut bytes = Vec::new();
        self.source.by_ref().take(PART).read_to_end(&mut bytes)?;
        // Some characters have two code units, a surrogate pair. Both must be in the same part.
        if bytes.last_chunk().is_some_and(|last| (0xd800..0xdc00).contains(&(self.unit)(*last))) {
            self.source.by_ref().take(2).read_to_end(&mut bytes)?;
        }
        let units = bytes.as_chunks().0.iter().copied().map(self.unit);
        let text: String = char::decode_utf16(units).map_while(Result::ok).collect();
        self.is_damaged = 2 * text.encode_utf16().count() < bytes.len();
        self.text = Cursor::new(text);
        Ok(())
    }
}

impl<R: BufRead> BufRead for Wide<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.text.fill_buf()?.is_empty() && !self.is_damaged {
            self.advance()?;
        }
        if self.text.fill_buf()?.is_empty() && self.is_damaged {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the text is not valid UTF-16. Save it with the UTF-8 encoding",
            ));
        }
        self.text.fill_buf()
    }

    fn consume(&mut self, amount: usize) {
        self.text.consume(amount);
    }
}

impl<R: BufRead> Read for Wide<R> {
    fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
        let length = self.fill_buf()?.read(target)?;
        self.consume(length);
        Ok(length)
    }
}

/// The number of bytes to convert at a time. It is even, so a part never ends inside a code unit.
const PART: u64 = 8 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    /// The text in UTF-16, with the low byte of each code unit first, or last.
    fn wide(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(order).collect()
    }

    #[test]
    fn text_in_utf_16_becomes_utf_8() {
        // The surrogate pairs begin at even and odd code units, so some of them are at the end of a part.
        let long = format!("\u{feff}{}a{}", "😀é\n".repeat(5_000), "😀é\n".repeat(5_000));
        for text in ["\u{feff}", "\u{feff}x", "\u{feff}put colour “light blue”\r\n", "no mark\n", &long] {
            for order in [u16::to_le_bytes, u16::to_be_bytes] {
                let bytes = wide(text, order);
                let mut read = String::new();
                // The source returns one byte at first, as a pipe can do.
                let source = io::BufReader::new(bytes[..1].chain(&bytes[1..]));
                as_utf8(source).unwrap().read_to_string(&mut read).unwrap();
                assert_eq!(read, text);
            }
        }
    }

    #[test]
    fn other_bytes_are_not_changed() {
        for bytes in [&b""[..], b"a", b"\xef\xbb\xbfput k v", b"caf\xe9", b"\0\0\0\0\0", b"a\0bc"] {
            let mut read = Vec::new();
            as_utf8(bytes).unwrap().read_to_end(&mut read).unwrap();
            assert_eq!(read, bytes);
        }
    }

    #[test]
    fn damaged_text_is_an_error_after_the_text_before_it() {
        let good = wide("\u{feff}one\ntwo", u16::to_le_bytes);
        for damage in [&b"x"[..], b"\0\xdc", b"\0\xd8", b"\0\xd8x\0"] {
            let (mut read, bytes) = (Vec::new(), [&good, damage].concat());
            let error = as_utf8(&bytes[..]).unwrap().read_to_end(&mut read).unwrap_err();
            assert_eq!((error.kind(), &read[..]), (io::ErrorKind::InvalidData, "\u{feff}one\ntwo".as_bytes()));
        }
    }
}
