//! Filters a request's headers, keeping only those that this server reads.
//!
//! The `h2` crate validates every header, and rejects many that etcd ignores. In particular, clients put arbitrary text
//! in `:authority`, such as a URL or a list of addresses. The server therefore decodes the headers itself (HPACK, RFC
//! 7541) and passes only those in [`KEPT_HEADERS`] on to h2.
//!
//! The HPACK tables and the Huffman code come from libraries. The decoder in `httlib-hpack` isn't used, because it
//! panics on a truncated field.

use std::borrow::Cow;

use httlib_hpack::table::Table;
use httlib_huffman::DecoderSpeed;

/// The header filter for one connection.
pub(crate) struct HeaderFilter {
    /// The HPACK table of fields that the client can refer to by index.
    table: Table<'static>,
}

impl HeaderFilter {
    pub(crate) fn new() -> Self {
        Self { table: Table::with_dynamic_size(MAX_HEADER_TABLE_BYTES) }
    }

    /// Decodes `block` and appends the fields that the server reads to `output`, uncompressed. Returns `None` if
    /// `block` is invalid.
    pub(crate) fn filter(&mut self, block: &[u8], output: &mut Vec<u8>) -> Option<()> {
        // If a header appears more than once, its first value counts.
        let mut values = [const { None }; KEPT_HEADERS.len()];
        self.decode(block, |name, value| {
            if let Some(index) = KEPT_HEADERS.iter().position(|kept| kept.as_bytes() == name) {
                values[index].get_or_insert_with(|| value.to_vec());
            }
        })?;

        for (name, value) in KEPT_HEADERS.into_iter().zip(values) {
            // h2 would close the whole connection if a value contained a control character.
            let is_printable = |value: &Vec<u8>| value.iter().all(|byte| (b' '..=b'~').contains(byte));
            let Some(value) = value.filter(|value| value.len() <= MAX_HEADER_VALUE_BYTES).filter(is_printable) else {
                continue;
            };

            output.push(LITERAL_WITHOUT_INDEXING);
            write_string(name.as_bytes(), output);
            write_string(&value, output);
            if name == ":path" {
                output.push(SCHEME_HTTP);
            }
        }
        Some(())
    }

    /// Calls `on_field` with the name and value of each field in `block` (§6). Returns `None` if `block` is invalid.
    fn decode(&mut self, mut block: &[u8], mut on_field: impl FnMut(&[u8], &[u8])) -> Option<()> {
        let block = &mut block;
        while let Some(&first_byte) = block.first() {
            // The high bits of the first byte select the kind of field, and its low bits start an integer.
            match first_byte {
                // An indexed field (§6.1).
                0x80.. => self.table.get(read_integer(block, 7)?).map(|(name, value)| on_field(name, value))?,
                // A dynamic table size update (§6.3).
                0x20..0x40 => {
                    let size = read_integer(block, 5).filter(|size| *size <= MAX_HEADER_TABLE_BYTES)?;
                    self.table.update_max_dynamic_size(size);
                }
                // A literal field (§6.2), whose name is either a string or an index.
                _ => {
                    let adds_to_table = first_byte >= 0x40;
                    let name = match read_integer(block, if adds_to_table { 6 } else { 4 })? {
                        0 => read_string(block)?,
                        index => self.table.get(index).map(|(name, _)| name)?.into(),
                    };
                    let value = read_string(block)?;

                    on_field(&name, &value);
                    if adds_to_table {
                        let name = name.into_owned();
                        self.table.insert(name, value.into_owned());
                    }
                }
            }
        }
        Some(())
    }
}

/// Reads an integer that starts in the low `prefix_bits` of the first byte (§5.1). Returns `None` if it is truncated or
/// longer than five bytes.
fn read_integer(bytes: &mut &[u8], prefix_bits: u32) -> Option<u32> {
    let prefix_mask = (1 << prefix_bits) - 1;
    let mut value = u32::from(*bytes.split_off_first()?) & prefix_mask;
    if value < prefix_mask {
        return Some(value);
    }

    // Each further byte holds seven bits, and has its top bit set if another byte follows.
    for shift in [0, 7, 14, 21] {
        let byte = *bytes.split_off_first()?;
        value += u32::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

/// Reads a string literal, which is a field's name or value (§5.2).
fn read_string<'a>(bytes: &mut &'a [u8]) -> Option<Cow<'a, [u8]>> {
    let is_huffman = *bytes.first()? >= 0x80;
    let length = read_integer(bytes, 7)? as usize;
    let literal = bytes.split_off(..length)?;
    if !is_huffman {
        return Some(literal.into());
    }

    let mut decoded = Vec::with_capacity(2 * length);
    httlib_huffman::decode(literal, &mut decoded, DecoderSpeed::FourBits).ok()?;
    Some(decoded.into())
}

/// Writes a string literal without Huffman coding (§5.2).
fn write_string(text: &[u8], output: &mut Vec<u8>) {
    // A length of 127 or more continues in further bytes, seven bits at a time (§5.1).
    output.push(text.len().min(0x7f) as u8);
    if let Some(excess) = text.len().checked_sub(0x7f) {
        output.extend([0x80 | excess as u8, (excess >> 7) as u8]); // two bytes are enough for `MAX_HEADER_VALUE_BYTES`
    }
    output.extend_from_slice(text);
}

/// Longer header values are ignored, so that the headers that the server reads always fit into one frame.
const MAX_HEADER_VALUE_BYTES: usize = 2 << 10;
/// The size of the dynamic table, which holds earlier headers that a client can refer to. This is HTTP/2's default.
pub(crate) const MAX_HEADER_TABLE_BYTES: u32 = 4 << 10;
/// The headers that the server reads. Pseudo-headers, which start with a colon, must come first.
const KEPT_HEADERS: [&str; 6] = [":method", ":path", "content-type", "grpc-encoding", "grpc-timeout", "hasleader"];
/// The first byte of a field that has a literal name and value, and isn't added to the table.
const LITERAL_WITHOUT_INDEXING: u8 = 0;
/// The encoded field `:scheme: http`. h2 requires a scheme.
const SCHEME_HTTP: u8 = 0x86;

#[cfg(test)]
mod tests {
    use httlib_hpack::{Decoder, Encoder};
    use rand::{RngExt as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    type Fields = Vec<(Vec<u8>, Vec<u8>)>;

    /// Filters `block`, and decodes the result with an independent decoder.
    fn filtered_fields(filter: &mut HeaderFilter, block: &[u8]) -> Fields {
        let mut output = Vec::new();
        let mut fields = Vec::new();
        filter.filter(block, &mut output).unwrap();
        Decoder::default().decode(&mut output, &mut fields).unwrap();
        fields.into_iter().map(|(name, value, _)| (name, value)).collect()
    }

    fn to_fields(pairs: &[(&str, &str)]) -> Fields {
        pairs.iter().map(|&(name, value)| (name.into(), value.into())).collect()
    }

    /// The authority is ignored, but it evicts other fields from the dynamic table, so its length must still be
    /// counted.
    #[test]
    fn any_authority_in_any_encoding_is_ignored() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut encoder = Encoder::default();
        let mut filter = HeaderFilter::new();

        for _ in 0..500 {
            let lengths = [0, 1, 126, 127, 128, 255, 2_000, 5_000];
            let length = lengths[rng.random_range(0..lengths.len())];
            let authority = (0..length).map(|_| rng.random()).collect();
            let path = "/".repeat(lengths[rng.random_range(1..7)]);
            let expected =
                to_fields(&[(":method", "POST"), (":path", &path), (":scheme", "http"), ("hasleader", "true")]);

            let mut sent = expected.clone();
            let mut block = Vec::new();
            sent.insert(rng.random_range(0..=sent.len()), (":authority".into(), authority));
            for (name, value) in sent {
                // The random flags control Huffman coding, whether the field is added to the table, and whether the
                // table is used.
                encoder.encode((name, value, rng.random_range(0..0x20_u8)), &mut block).unwrap();
            }

            assert_eq!(filtered_fields(&mut filter, &block), expected);
        }
    }

    #[test]
    fn headers_that_h2_would_reject_are_dropped() {
        let oversized_value = "1".repeat(MAX_HEADER_VALUE_BYTES + 1);
        let mut block = Vec::new();
        let sent = [
            ("hasleader", "true"),
            ("hasleader", "false"),
            ("te", "gzip"),
            ("connection", "close"),
            ("content-length", "many"),
            ("Token", "\n"),
            ("grpc-encoding", "\0"),
            ("grpc-timeout", &oversized_value),
            (":scheme", "un ix"),
            (":path", "/"),
        ];

        for (name, value) in to_fields(&sent) {
            Encoder::default().encode((name, value, 0), &mut block).unwrap();
        }

        let expected = to_fields(&[(":path", "/"), (":scheme", "http"), ("hasleader", "true")]);
        assert_eq!(filtered_fields(&mut HeaderFilter::new(), &block), expected);
    }

    #[test]
    fn invalid_blocks_are_rejected_without_panicking() {
        let is_valid = |block: &[u8]| HeaderFilter::new().filter(block, &mut Vec::new()).is_some();

        // The example from RFC 7541, C.4.1. Its last field is a Huffman-coded authority, which is invalid if truncated.
        let example = b"\x82\x86\x84\x41\x8c\xf1\xe3\xc2\xe5\xf2\x3a\x6b\xa0\xab\x90\xf4\xff";
        assert!(is_valid(example) && (4..example.len()).all(|end| !is_valid(&example[..end])));

        // Index 0, an index past the end of the table, a table size of 4,097 bytes, and an integer that never ends.
        for block in [&[0x80][..], &[0xbe], &[0x3f, 0xe2, 0x1f], &[0xff; 9]] {
            assert!(!is_valid(block), "{block:?}");
        }

        // Corrupting random bytes leaves some blocks valid and makes others invalid.
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let still_valid = (0..20_000).filter(|_| {
            let mut block = example.to_vec();
            for _ in 0..3 {
                block[rng.random_range(0..example.len())] = rng.random();
            }
            is_valid(&block)
        });
        assert!((1..20_000).contains(&still_valid.count()));
    }
}
