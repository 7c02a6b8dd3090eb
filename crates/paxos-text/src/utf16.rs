//! Converts UTF-16 text, which PowerShell and Notepad can produce, to UTF-8.

use std::io::{self, BufRead, Cursor, Read};

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};

/// Wraps `source` in a reader that yields UTF-8. Input that starts with a UTF-16 byte order mark is converted as it is
/// read, and any other input is passed through unchanged. The mark is preserved. If UTF-16 input is malformed, the
/// reader yields the text up to that point and then fails with [`InvalidData`](io::ErrorKind::InvalidData).
///
/// # Errors
///
/// If the first bytes of `source` can't be read, or if they look like UTF-16 without a byte order mark.
pub fn as_utf8<'a>(mut source: impl BufRead + 'a) -> io::Result<Box<dyn BufRead + 'a>> {
    let mut first_bytes = Vec::new();
    source.by_ref().take(4).read_to_end(&mut first_bytes)?;

    // ASCII characters in UTF-16 are also valid UTF-8, so a parser would only report a confusing syntax error.
    if let [1..=255, 0, 1..=255, 0] | [0, 1..=255, 0, 1..=255] = first_bytes[..] {
        let message = "the text looks like UTF-16 without a byte order mark. Save it with the UTF-8 encoding";
        return Err(io::Error::new(io::ErrorKind::InvalidData, message));
    }

    let encoding = Encoding::for_bom(&first_bytes).map_or(UTF_8, |(encoding, _)| encoding);
    // Put the inspected bytes back in front of the rest of the input.
    let source = Cursor::new(first_bytes).chain(source);
    if encoding == UTF_8 {
        return Ok(Box::new(source));
    }

    let decoder = encoding.new_decoder_without_bom_handling();
    Ok(Box::new(Utf16Reader { source, decoder, chunk: Cursor::default(), is_finished: false, is_malformed: false }))
}

/// Adapts a [`Decoder`] to [`BufRead`]. The adapter in `encoding_rs_io` would replace malformed input with U+FFFD, and
/// so silently change a value in a script or a history.
struct Utf16Reader<R> {
    source: R,
    decoder: Decoder,
    /// The current chunk, already converted to UTF-8.
    chunk: Cursor<Vec<u8>>,
    /// Whether the current chunk is the last one.
    is_finished: bool,
    /// Whether the input that follows the current chunk is malformed.
    is_malformed: bool,
}

impl<R: BufRead> Utf16Reader<R> {
    /// Converts the next chunk of the input. The chunk is empty if only part of a character has arrived.
    fn convert_next_chunk(&mut self) -> io::Result<()> {
        let input = self.source.fill_buf()?;
        let is_last = input.is_empty();
        let mut output = vec![0; CHUNK_BYTES];
        let (result, read, written) = self.decoder.decode_to_utf8_without_replacement(input, &mut output, is_last);
        self.source.consume(read);

        output.truncate(written);
        self.chunk = Cursor::new(output);
        self.is_malformed = matches!(result, DecoderResult::Malformed(..));
        self.is_finished = is_last || self.is_malformed;
        Ok(())
    }
}

impl<R: BufRead> BufRead for Utf16Reader<R> {
    /// Returns the unread part of the current chunk, converting another chunk if necessary. Malformed input is reported
    /// only after all the valid text before it has been read.
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.chunk.fill_buf()?.is_empty() && !self.is_finished {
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

/// The maximum length of a converted chunk.
const CHUNK_BYTES: usize = 8 << 10;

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

        for text in ["\u{feff}", "\u{feff}x", "\u{feff}put colour “light blue”\r\n", &long_text] {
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
    fn utf16_without_a_byte_order_mark_is_rejected() {
        for encode_unit in [u16::to_le_bytes, u16::to_be_bytes] {
            let error = as_utf8(&to_utf16("no mark\n", encode_unit)[..]).err().unwrap();
            assert!(error.to_string().contains("without a byte order mark. Save it with the UTF-8 encoding"));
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
