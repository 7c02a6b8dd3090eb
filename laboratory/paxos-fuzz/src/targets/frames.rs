//! A byte stream that is split into frames.
//!
//! Rules:
//!
//! - The payloads and the error do not depend on the pieces in which the bytes arrive.
//! - If the payloads are written as frames again, the result is the bytes that were read.
//! - At most one frame is kept in memory.

use paxos_codec::{FrameError, Frames};

use super::{Seed, encoded, frame, read_in_pieces, seed};

pub(super) fn run(bytes: &[u8]) {
    read_in_pieces(1, |piece| pulled(bytes, piece));
    let (payloads, _) = read_in_pieces(7, |piece| pulled(bytes, piece));
    let again: Vec<u8> = payloads.iter().flat_map(|payload| frame(payload)).collect();
    assert_eq!(again, bytes[..again.len()], "re-encoding the decoded frames produced different bytes");
}

fn pulled(bytes: &[u8], piece: usize) -> (Vec<Vec<u8>>, Option<FrameError>) {
    let (mut frames, mut payloads) = (Frames::new(), Vec::new());
    for mut unread in bytes.chunks(piece.min(bytes.len()).max(1)) {
        loop {
            match frames.pull(&mut unread) {
                Ok(Some(payload)) => payloads.push(payload.to_vec()),
                Ok(None) => break,
                Err(error) => {
                    assert_eq!(frames.pull(&mut &b"PXS"[..]), Err(error), "the decoder kept reading after an error");
                    return (payloads, Some(error));
                }
            }
        }
    }
    (payloads, None)
}

pub(super) fn seeds() -> Vec<Seed> {
    let two = ["prepare", "accept"].map(|word| frame(&encoded(&word))).concat();
    let cut = two[..two.len() - 3].to_vec();
    vec![seed("two", two), seed("empty", frame(&[])), seed("cut", cut), seed("http", &b"GET / HTTP/1.1\r\n\r\n"[..])]
}
