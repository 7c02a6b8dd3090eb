//! Fuzzes the header filter in `paxos-etcd`, which rewrites a client's HTTP/2 frames before the `h2` crate sees them.
//!
//! Properties:
//!
//! - The filter's output is the same however the stream is split into chunks.
//! - Each call produces a bounded amount of output, and the filter never buffers more bytes than the stream contains.
//! - Each request's headers are passed on in a single frame that `h2` accepts. An independent decoder for HPACK
//!   (HTTP/2's header compression) can read them without a dynamic table, and they contain only printable characters.

use httlib_hpack::{Decoder, Encoder};
use prost::bytes::Bytes;

use super::{Seed, check_chunked_read, seed};
use crate::frames::{Frames, TURN};

pub(super) fn fuzz(bytes: &[u8]) {
    let stream = [PREFACE, bytes].concat();
    // Derive the chunk size from the input's length, so that it varies between inputs.
    let chunk_size = 1 + bytes.len() % 61;
    let filtered = check_chunked_read(chunk_size, |chunk_size| run_filter(&stream, chunk_size));
    let Some(output) = filtered else { return };

    // Each frame starts with a 9-byte header: a 24-bit length, the type, the flags and the stream ID.
    let mut rest = output.strip_prefix(PREFACE).expect("the filter should pass the preface unchanged");
    while let Some((&[high, middle, low, frame_type, flags, ..], after_header)) = rest.split_first_chunk::<9>() {
        let length = u32::from_be_bytes([0, high, middle, low]) as usize;
        if frame_type == HEADERS {
            assert_eq!(flags & !END_STREAM, END_HEADERS);
            check_headers(after_header.get(..length).expect("the filter should pass only complete headers"));
        }
        rest = after_header.get(length..).unwrap_or_default();
    }
}

/// Passes `stream` through the filter in chunks. Returns the output, or `None` if the filter closes the connection.
fn run_filter(stream: &[u8], chunk_size: usize) -> Option<Vec<u8>> {
    let mut filter = Frames::new();
    let mut output = Vec::new();

    for chunk in stream.chunks(chunk_size) {
        let mut unread = Bytes::copy_from_slice(chunk);
        while !unread.is_empty() {
            let mut new_output = Vec::new();
            filter.translate(&mut unread, &mut new_output).ok()?;
            // `TURN` is the number of bytes that the server reads from one connection before it serves the others.
            assert!(new_output.len() < 2 * TURN && filter.held() <= stream.len());
            output.extend(new_output);
        }
    }

    // If a request's headers are complete, the filter must have passed something on.
    assert!(!filter.has_request() || output.len() > PREFACE.len());
    Some(output)
}

/// Checks an HPACK header block that the filter has produced.
fn check_headers(block: &[u8]) {
    assert!(block.len() <= MAX_PAYLOAD_BYTES);

    let mut fields = Vec::new();
    Decoder::with_dynamic_size(0)
        .decode(&mut block.to_vec(), &mut fields)
        .expect("the filtered headers should be valid HPACK");

    let is_printable = |text: &[u8]| text.iter().all(|byte| (b' '..=b'~').contains(byte));
    assert!(fields.iter().all(|(name, value, _)| is_printable(name) && is_printable(value)));
    // Pseudo-headers, whose names start with a colon, must come first (RFC 9113, §8.3).
    assert!(fields.is_sorted_by_key(|(name, ..)| !name.starts_with(b":")));
}

pub(super) fn seeds() -> Vec<Seed> {
    let mut encoder = Encoder::default();
    let mut encode_headers = |encoder_flags: u8| {
        let mut block = Vec::new();
        for (name, value) in GRPC_HEADERS {
            encoder.encode((Vec::from(name), Vec::from(value), encoder_flags), &mut block).expect("a field is short");
        }
        block
    };

    let plain_block = encode_headers(0);
    let compression = Encoder::HUFFMAN_NAME | Encoder::HUFFMAN_VALUE | Encoder::WITH_INDEXING | Encoder::BEST_FORMAT;
    // The first block adds the headers to the dynamic table, and the second one refers to them.
    let first_block = encode_headers(compression);
    let second_block = encode_headers(compression);

    let grpc_call = |block: &[u8]| [frame(HEADERS, END_HEADERS, block), frame(DATA, END_STREAM, &[0; 5])].concat();
    // The payload has a padding length of 2, five bytes of priority, the start of the block, and the padding.
    let padded_payload = [&[2, 0, 0, 0, 0, 9], &plain_block[..20], &[0, 0]].concat();
    let split_headers =
        [frame(HEADERS, PADDED | PRIORITY, &padded_payload), frame(CONTINUATION, END_HEADERS, &plain_block[20..])];

    vec![
        seed("plain", [frame(SETTINGS, 0, &[]), grpc_call(&plain_block), frame(DATA, 0, &[])].concat()),
        seed("with-table", [grpc_call(&first_block), grpc_call(&second_block)].concat()),
        // The hand-written blocks shrink the dynamic table to 64 and then to 0 bytes, and each has one indexed header.
        seed(
            "smaller-table",
            [grpc_call(&first_block), grpc_call(&[0x3f, 0x21, 0xbe]), grpc_call(&[0x20, 0x83])].concat(),
        ),
        seed("continued", split_headers.concat()),
    ]
}

/// Encodes an HTTP/2 frame on stream 1.
fn frame(frame_type: u8, flags: u8, payload: &[u8]) -> Vec<u8> {
    let length = (payload.len() as u32).to_be_bytes();
    let stream_id = [0, 0, 0, 1];
    [&length[1..], &[frame_type, flags], &stream_id, payload].concat()
}

/// The headers of a gRPC call to etcd's `Put` method.
const GRPC_HEADERS: [(&str, &str); 6] = [
    (":method", "POST"),
    (":path", "/etcdserverpb.KV/Put"),
    (":authority", "n1:2379,n2:2379"),
    ("content-type", "application/grpc"),
    ("grpc-timeout", "5S"),
    ("hasleader", "true"),
];

/// The bytes with which a client starts every HTTP/2 connection.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// The largest payload that every receiver must accept (RFC 9113, §4.2).
const MAX_PAYLOAD_BYTES: usize = 16 << 10;

// Frame types.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const CONTINUATION: u8 = 9;

// Frame flags.
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
const PADDED: u8 = 8;
const PRIORITY: u8 = 0x20;
