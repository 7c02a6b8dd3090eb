//! Keeps only those headers of a request that this server reads.
//!
//! The crate h2 checks all headers, and refuses many that etcd ignores. Above all, clients put any text into
//! `:authority`: a URL, or a list of addresses. So the server decodes the headers itself (HPACK, RFC 7541), and gives
//! h2 the few in [`READ`].
//!
//! The tables and the Huffman code come from libraries. The decoder of `httlib-hpack` is not used, because it panics at
//! a truncated field.

use std::borrow::Cow;

use httlib_hpack::table::Table;
use httlib_huffman::DecoderSpeed;

/// The fields that the client of one connection can refer to by a number.
pub(crate) struct Headers(Table<'static>);

impl Headers {
    pub(crate) fn new() -> Self {
        Self(Table::with_dynamic_size(HEADER_TABLE))
    }

    /// Appends the fields of `block` that the server reads to `out`, without compression. Returns `None` if `block` is
    /// invalid.
    pub(crate) fn select(&mut self, block: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let mut values = [const { None }; READ.len()];
        self.decode(block, |name, value| {
            if let Some(at) = READ.iter().position(|read| read.as_bytes() == name) {
                values[at].get_or_insert_with(|| value.to_vec());
            }
        })?;
        for (name, value) in READ.into_iter().zip(values) {
            // At a control character, h2 would close the whole connection.
            let is_text = |value: &Vec<u8>| value.iter().all(|byte| (b' '..=b'~').contains(byte));
            let Some(value) = value.filter(|value| value.len() <= HEADER_VALUE).filter(is_text) else { continue };
            out.push(LITERAL);
            write_text(name.as_bytes(), out);
            write_text(&value, out);
            out.extend((name == ":path").then_some(SCHEME_HTTP));
        }
        Some(())
    }

    /// Calls `found` with the name and the value of each field (§6).
    fn decode(&mut self, mut block: &[u8], mut found: impl FnMut(&[u8], &[u8])) -> Option<()> {
        let block = &mut block;
        while let Some(&first) = block.first() {
            match first {
                0x80.. => self.0.get(number(block, 7)?).map(|(name, value)| found(name, value))?,
                0x20..0x40 => self.0.update_max_dynamic_size(number(block, 5).filter(|size| *size <= HEADER_TABLE)?),
                _ => {
                    let enters_table = 0x40 <= first;
                    let name = match number(block, if enters_table { 6 } else { 4 })? {
                        0 => text(block)?,
                        index => self.0.get(index)?.0.into(),
                    };
                    let value = text(block)?;
                    found(&name, &value);
                    if enters_table {
                        let name = name.into_owned();
                        self.0.insert(name, value.into_owned());
                    }
                }
            }
        }
        Some(())
    }
}

/// Takes a number that begins in the last `bits` of a byte (§5.1).
fn number(bytes: &mut &[u8], bits: u32) -> Option<u32> {
    let full = (1 << bits) - 1;
    let mut number = u32::from(*bytes.split_off_first()?) & full;
    if number < full {
        return Some(number);
    }
    for shift in [0, 7, 14, 21] {
        let byte = *bytes.split_off_first()?;
        number += u32::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

/// Takes a name or a value (§5.2).
fn text<'a>(bytes: &mut &'a [u8]) -> Option<Cow<'a, [u8]>> {
    let is_huffman = 0x80 <= *bytes.first()?;
    let length = number(bytes, 7)? as usize;
    let text = bytes.split_off(..length)?;
    if !is_huffman {
        return Some(text.into());
    }
    let mut decoded = Vec::with_capacity(2 * length);
    httlib_huffman::decode(text, &mut decoded, DecoderSpeed::FourBits).ok()?;
    Some(decoded.into())
}

fn write_text(text: &[u8], out: &mut Vec<u8>) {
    out.push(text.len().min(0x7f) as u8);
    if let Some(rest) = text.len().checked_sub(0x7f) {
        out.extend([0x80 | rest as u8, (rest >> 7) as u8]); // two bytes are enough for `HEADER_VALUE`
    }
    out.extend_from_slice(text);
}

/// A longer value of a header is ignored. So all headers that the server reads fit into one frame.
const HEADER_VALUE: usize = 2 << 10;
/// The bytes of the earlier headers that a client can refer to. This is the default of HTTP/2.
pub(crate) const HEADER_TABLE: u32 = 4 << 10;
/// The headers that the server reads. Those with a colon must come first.
const READ: [&str; 6] = [":method", ":path", "content-type", "grpc-encoding", "grpc-timeout", "hasleader"];
/// Begins a field with a name and a value that enters no table.
const LITERAL: u8 = 0;
/// The field `:scheme: http`. h2 requires a scheme.
const SCHEME_HTTP: u8 = 0x86;

#[cfg(test)]
mod tests {
    use httlib_hpack::{Decoder, Encoder};
    use rand::{RngExt as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    type Fields = Vec<(Vec<u8>, Vec<u8>)>;

    fn selected(headers: &mut Headers, block: &[u8]) -> Fields {
        let (mut out, mut fields) = (Vec::new(), Vec::new());
        headers.select(block, &mut out).unwrap();
        Decoder::default().decode(&mut out, &mut fields).unwrap();
        fields.into_iter().map(|(name, value, _)| (name, value)).collect()
    }

    fn fields(pairs: &[(&str, &str)]) -> Fields {
        pairs.iter().map(|&(name, value)| (name.into(), value.into())).collect()
    }

    /// The authority also pushes other fields out of the table, so its length must count although it is ignored.
    #[test]
    fn an_authority_of_any_bytes_in_any_encoding_changes_nothing() {
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let (mut encoder, mut headers) = (Encoder::default(), Headers::new());
        for _ in 0..500 {
            let lengths = [0, 1, 126, 127, 128, 255, 2_000, 5_000];
            let length = lengths[random.random_range(0..lengths.len())];
            let authority = (0..length).map(|_| random.random()).collect();
            let path = "/".repeat(lengths[random.random_range(1..7)]);
            let kept = fields(&[(":method", "POST"), (":path", &path), (":scheme", "http"), ("hasleader", "true")]);
            let (mut sent, mut block) = (kept.clone(), Vec::new());
            sent.insert(random.random_range(0..=sent.len()), (":authority".into(), authority));
            for (name, value) in sent {
                // The flags choose the Huffman code, whether the field enters the table, and whether the table is used.
                encoder.encode((name, value, random.random_range(0..0x20_u8)), &mut block).unwrap();
            }
            assert_eq!(selected(&mut headers, &block), kept);
        }
    }

    #[test]
    fn headers_that_h2_refuses_are_left_out() {
        let (long, mut block) = ("1".repeat(HEADER_VALUE + 1), Vec::new());
        let sent = [
            ("hasleader", "true"),
            ("hasleader", "false"),
            ("te", "gzip"),
            ("connection", "close"),
            ("content-length", "many"),
            ("Token", "\n"),
            ("grpc-encoding", "\0"),
            ("grpc-timeout", &long),
            (":scheme", "un ix"),
            (":path", "/"),
        ];
        for (name, value) in fields(&sent) {
            Encoder::default().encode((name, value, 0), &mut block).unwrap();
        }
        let kept = fields(&[(":path", "/"), (":scheme", "http"), ("hasleader", "true")]);
        assert_eq!(selected(&mut Headers::new(), &block), kept);
    }

    #[test]
    fn invalid_blocks_are_refused_without_a_panic() {
        let is_valid = |block: &[u8]| Headers::new().select(block, &mut Vec::new()).is_some();
        // RFC 7541, C.4.1: the last field is an authority in the Huffman code.
        let whole = b"\x82\x86\x84\x41\x8c\xf1\xe3\xc2\xe5\xf2\x3a\x6b\xa0\xab\x90\xf4\xff";
        assert!(is_valid(whole) && (4..whole.len()).all(|end| !is_valid(&whole[..end])));
        // The index 0, an index behind the table, a table of 4,097 bytes, and a number without an end.
        for block in [&[0x80][..], &[0xbe], &[0x3f, 0xe2, 0x1f], &[0xff; 9]] {
            assert!(!is_valid(block), "{block:?}");
        }
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let changed = (0..20_000).filter(|_| {
            let mut block = whole.to_vec();
            (0..3).for_each(|_| block[random.random_range(0..whole.len())] = random.random());
            is_valid(&block)
        });
        assert!((1..20_000).contains(&changed.count()));
    }
}
