//! Fuzzes the `paxos-codec` decoder that splits a byte stream into frames, each of which carries one payload.
//!
//! Properties:
//!
//! - The payloads and any error are the same however the stream is split into chunks.
//! - Re-encoding the payloads as frames gives the bytes that were read.
//! - At most one frame is kept in memory.

use paxos_codec::{FrameError, Frames};

use super::{Seed, check_chunked_read, encode, frame, seed};

pub(super) fn fuzz(bytes: &[u8]) {
    // Read byte by byte, and then with an odd chunk size, so that chunks end in the middle of frames.
    check_chunked_read(1, |chunk_size| decode_frames(bytes, chunk_size));
    let (payloads, _) = check_chunked_read(7, |chunk_size| decode_frames(bytes, chunk_size));

    let reencoded: Vec<u8> = payloads.iter().flat_map(|payload| frame(payload)).collect();
    assert_eq!(reencoded, bytes[..reencoded.len()], "re-encoding the decoded frames produced different bytes");
}

/// Feeds `bytes` to the decoder in chunks. Returns the decoded payloads and the error that stopped it, if any.
fn decode_frames(bytes: &[u8], chunk_size: usize) -> (Vec<Vec<u8>>, Option<FrameError>) {
    let mut frames = Frames::new();
    let mut payloads = Vec::new();

    let chunk_size = chunk_size.min(bytes.len()).max(1);
    for mut unread in bytes.chunks(chunk_size) {
        loop {
            match frames.pull(&mut unread) {
                Ok(Some(payload)) => payloads.push(payload.to_vec()),
                Ok(None) => break,
                Err(error) => {
                    // Errors are permanent, so any further input must give the same one.
                    assert_eq!(frames.pull(&mut &b"PXS"[..]), Err(error), "the decoder kept reading after an error");
                    return (payloads, Some(error));
                }
            }
        }
    }

    (payloads, None)
}

pub(super) fn seeds() -> Vec<Seed> {
    let two_frames = ["prepare", "accept"].map(|word| frame(&encode(&word))).concat();
    let truncated = two_frames[..two_frames.len() - 3].to_vec();

    vec![
        seed("two", two_frames),
        seed("empty", frame(&[])),
        seed("cut", truncated),
        seed("http", &b"GET / HTTP/1.1\r\n\r\n"[..]),
    ]
}
