//! The frames of a client of the coordination service, as they pass the header filter of `paxos-etcd`.
//!
//! - What the crate h2 gets does not depend on how the stream is cut.
//! - The filter returns its output in short portions, and holds no more bytes than it has got.
//! - The headers of each request arrive in one frame that h2 accepts. Another decoder can read them without a table,
//!   and they contain only printable characters.

use httlib_hpack::{Decoder, Encoder};
use prost::bytes::Bytes;

use super::{Seed, read_in_pieces, seed};
use crate::frames::{Frames, TURN};

pub(super) fn run(bytes: &[u8]) {
    let stream = [PREFACE, bytes].concat();
    let Some(passed) = read_in_pieces(1 + bytes.len() % 61, |piece| filtered(&stream, piece)) else { return };
    let mut rest = passed.strip_prefix(PREFACE).expect("the filter should pass the preface unchanged");
    while let Some((&[a, b, c, kind, flags, ..], after)) = rest.split_first_chunk::<9>() {
        let length = u32::from_be_bytes([0, a, b, c]) as usize;
        if kind == HEADERS {
            assert_eq!(flags & !END_STREAM, END_HEADERS);
            check_headers(after.get(..length).expect("the filter should pass only complete headers"));
        }
        rest = after.get(length..).unwrap_or_default();
    }
}

/// What h2 gets, unless the filter closes the connection.
fn filtered(stream: &[u8], piece: usize) -> Option<Vec<u8>> {
    let mut frames = Frames::new();
    let mut passed = Vec::new();
    for piece in stream.chunks(piece) {
        let mut bytes = Bytes::copy_from_slice(piece);
        while !bytes.is_empty() {
            let mut portion = Vec::new();
            frames.translate(&mut bytes, &mut portion).ok()?;
            assert!(portion.len() < 2 * TURN && frames.held() <= stream.len());
            passed.extend(portion);
        }
    }
    assert!(!frames.has_request() || PREFACE.len() < passed.len());
    Some(passed)
}

fn check_headers(block: &[u8]) {
    assert!(block.len() <= LONGEST_FRAME);
    let mut fields = Vec::new();
    Decoder::with_dynamic_size(0)
        .decode(&mut block.to_vec(), &mut fields)
        .expect("the filtered headers should be valid HPACK");
    let is_printable = |text: &[u8]| text.iter().all(|byte| (b' '..=b'~').contains(byte));
    assert!(fields.iter().all(|(name, value, _)| is_printable(name) && is_printable(value)));
    // Names with a colon must come first (RFC 9113, §8.3).
    assert!(fields.is_sorted_by_key(|(name, ..)| !name.starts_with(b":")));
}

pub(super) fn seeds() -> Vec<Seed> {
    let mut encoder = Encoder::default();
    let mut encoded = |flags: u8| {
        let mut block = Vec::new();
        for (name, value) in CALL {
            encoder.encode((Vec::from(name), Vec::from(value), flags), &mut block).expect("a field is short");
        }
        block
    };
    let plain = encoded(0);
    let compressed = Encoder::HUFFMAN_NAME | Encoder::HUFFMAN_VALUE | Encoder::WITH_INDEXING | Encoder::BEST_FORMAT;
    let first = encoded(compressed);
    let repeated = encoded(compressed);
    let call = |block: &[u8]| [frame(HEADERS, END_HEADERS, block), frame(DATA, END_STREAM, &[0; 5])].concat();
    let padded = [&[2, 0, 0, 0, 0, 9], &plain[..20], &[0, 0]].concat();
    let continued = [frame(HEADERS, PADDED | PRIORITY, &padded), frame(CONTINUATION, END_HEADERS, &plain[20..])];
    vec![
        seed("plain", [frame(SETTINGS, 0, &[]), call(&plain), frame(DATA, 0, &[])].concat()),
        seed("with-table", [call(&first), call(&repeated)].concat()),
        seed("smaller-table", [call(&first), call(&[0x3f, 0x21, 0xbe]), call(&[0x20, 0x83])].concat()),
        seed("continued", continued.concat()),
    ]
}

fn frame(kind: u8, flags: u8, payload: &[u8]) -> Vec<u8> {
    [&(payload.len() as u32).to_be_bytes()[1..], &[kind, flags, 0, 0, 0, 1], payload].concat()
}

const CALL: [(&str, &str); 6] = [
    (":method", "POST"),
    (":path", "/etcdserverpb.KV/Put"),
    (":authority", "n1:2379,n2:2379"),
    ("content-type", "application/grpc"),
    ("grpc-timeout", "5S"),
    ("hasleader", "true"),
];
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// The longest payload that every receiver must accept (RFC 9113, §4.2).
const LONGEST_FRAME: usize = 16 << 10;
// Kinds of frames.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const CONTINUATION: u8 = 9;
// Flags.
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
const PADDED: u8 = 8;
const PRIORITY: u8 = 0x20;
