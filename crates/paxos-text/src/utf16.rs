//! Converts UTF-16 text, which PowerShell and Notepad can produce, to UTF-8.

use std::{
    io::{self, BufRead, Cursor, Read},
    ops::Range,
};

/// Wraps `source` in a reader that yields UTF-8. UTF-16 input is converted as it is read, and any other input is passed
/// through unchanged. A leading byte order mark is preserved. If UTF-16 input is malformed, the reader yields the text
/// up to that point and then fails with [`InvalidData`](io::ErrorKind::InvalidData).
///
/// # Errors
///
/// If the first bytes of `source` can't be read.
pub fn as_utf8<'a>(mut source: impl BufRead + 'a) -> io::Result<Box<dyn BufRead + 'a>> {
    let mut first_bytes = Vec::new();
    source.by_ref().take(4).read_to_end(&mut first_bytes)?;
    let decode_unit = detect_utf16(&first_bytes);

    // Put the inspected bytes back in front of the rest of the input.
    let source = Cursor::new(first_bytes).chain(source);
    Ok(match decode_unit {
        Some(decode_unit) => {
            Box::new(Utf16Reader { source, decode_unit, chunk: Cursor::default(), is_malformed: false })
        }
        None => Box::new(source),
    })
}

/// A function that decodes a UTF-16 code unit from two bytes, in either little-endian or big-endian order.
type UnitDecoder = fn([u8; 2]) -> u16;

/// Detects UTF-16 from the first bytes of a text, and returns the decoder for its byte order. UTF-16 text is recognised
/// by a byte order mark or by two leading ASCII characters. In the second case every other byte is 0, which doesn't
/// occur in UTF-8 text.
fn detect_utf16(first_bytes: &[u8]) -> Option<UnitDecoder> {
    match first_bytes {
        [0xff, 0xfe, ..] | [1..=255, 0, 1..=255, 0] => Some(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=255, 0, 1..=255] => Some(u16::from_be_bytes),
        _ => None,
    }
}

/// A reader that converts UTF-16 to UTF-8, one chunk at a time.
struct Utf16Reader<R> {
    source: R,
    decode_unit: UnitDecoder,
    /// The current chunk, already converted to UTF-8.
    chunk: Cursor<String>,
    /// Whether the input that follows the current chunk is malformed.
    is_malformed: bool,
}

impl<R: BufRead> Utf16Reader<R> {
    /// Reads and converts the next chunk of the input.
    fn convert_next_chunk(&mut self) -> io::Result<()> {
        let mut bytes = Vec::new();
        self.source.by_ref().take(CHUNK_BYTES).read_to_end(&mut bytes)?;

        // If the chunk ends with the first half of a surrogate pair, read the second half too.
        let is_high_surrogate = |unit_bytes: &[u8; 2]| HIGH_SURROGATES.contains(&(self.decode_unit)(*unit_bytes));
        if bytes.last_chunk().is_some_and(is_high_surrogate) {
            self.source.by_ref().take(2).read_to_end(&mut bytes)?;
        }

        // Decode up to the first invalid code unit. If any bytes are left over, the input is malformed.
        let (byte_pairs, _) = bytes.as_chunks();
        let units = byte_pairs.iter().copied().map(self.decode_unit);
        let text: String = char::decode_utf16(units).map_while(Result::ok).collect();
        let decoded_bytes = 2 * text.encode_utf16().count();
        self.is_malformed = decoded_bytes < bytes.len();
        self.chunk = Cursor::new(text);
        Ok(())
    }
}

impl<R: BufRead> BufRead for Utf16Reader<R> {
    /// Returns the unread part of the current chunk, converting another chunk if necessary. Malformed input is reported
    /// only after all the valid text before it has been read.
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.chunk.fill_buf()?.is_empty() && !self.is_malformed {
            self.convert_next_chunk()?;
        }
        if self.chunk.fill_buf()?.is_empty() && self.is_malformed {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the text is not valid UTF-16. Save it with the UTF-8 encoding",
            ));
        }
        self.chunk.fill_buf()
    }

    fn consume(&mut self, amount: usize) {
        self.chunk.consume(amount);
    }
}

impl<R: BufRead> Read for Utf16Reader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.fill_buf()?.read(buffer)?;
        self.consume(length);
        Ok(length)
    }
}

/// The number of bytes to convert at a time. It is even, so a chunk never ends in the middle of a code unit.
const CHUNK_BYTES: u64 = 8 << 10;

/// The code units that form the first half of a surrogate pair.
const HIGH_SURROGATES: Range<u16> = 0xd800..0xdc00;

#[cfg(test)]
mod tests {
    use super::*;

    /// Encodes `text` as UTF-16, in the byte order that `encode_unit` uses.
    fn to_utf16(text: &str, encode_unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(encode_unit).collect()
    }

    #[test]
    fn utf16_is_converted_to_utf8() {
        // The surrogate pairs start at both even and odd code units, so some of them straddle a chunk boundary.
        let long_text = format!("\u{feff}{}a{}", "😀é\n".repeat(5_000), "😀é\n".repeat(5_000));

        for text in ["\u{feff}", "\u{feff}x", "\u{feff}put colour “light blue”\r\n", "no mark\n", &long_text] {
            for encode_unit in [u16::to_le_bytes, u16::to_be_bytes] {
                let bytes = to_utf16(text, encode_unit);
                let mut output = String::new();
                // The first read returns a single byte, as can happen with a pipe.
                let source = io::BufReader::new(bytes[..1].chain(&bytes[1..]));
                as_utf8(source).unwrap().read_to_string(&mut output).unwrap();
                assert_eq!(output, text);
            }
        }
    }

    #[test]
    fn other_input_is_passed_through_unchanged() {
        for bytes in [&b""[..], b"a", b"\xef\xbb\xbfput k v", b"caf\xe9", b"\0\0\0\0\0", b"a\0bc"] {
            let mut output = Vec::new();
            as_utf8(bytes).unwrap().read_to_end(&mut output).unwrap();
            assert_eq!(output, bytes);
        }
    }

    #[test]
    fn malformed_utf16_yields_the_valid_prefix_and_then_an_error() {
        let valid_prefix = to_utf16("\u{feff}one\ntwo", u16::to_le_bytes);
        // In turn: half a code unit, a lone low surrogate, and a high surrogate that is followed by nothing or by `x`.
        for malformed_suffix in [&b"x"[..], b"\0\xdc", b"\0\xd8", b"\0\xd8x\0"] {
            let mut output = Vec::new();
            let bytes = [&valid_prefix, malformed_suffix].concat();
            let error = as_utf8(&bytes[..]).unwrap().read_to_end(&mut output).unwrap_err();
            assert_eq!((error.kind(), &output[..]), (io::ErrorKind::InvalidData, "\u{feff}one\ntwo".as_bytes()));
        }
    }
}
