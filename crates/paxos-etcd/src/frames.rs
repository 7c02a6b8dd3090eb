//! Passes the frames of a client to the crate h2 (RFC 9113, §4.1), without what h2 would refuse and etcd accepts.
//!
//! The headers of a request become one short frame: see `headers.rs`. Empty frames of data are dropped, because h2
//! closes a connection after 100 of them, and has no setting for this. All other bytes pass unchanged.
//!
//! `paxos-fuzz` compiles this file and `headers.rs` too, so they use no other module of this crate.

use std::{io, mem::take};

use prost::bytes::{Buf as _, Bytes};

use super::headers::Headers;

/// The position in the bytes of one connection.
pub(crate) struct Frames {
    /// The part of the next frame's head that was read.
    head: Vec<u8>,
    /// The bytes that are left of the current payload, or of the preface of the connection.
    left: usize,
    block: Option<Block>,
    headers: Headers,
    has_request: bool,
}

/// The encoded headers of a request that are not complete yet. They can fill several frames.
struct Block {
    stream: [u8; 4],
    /// The flags of the first frame, and of the current one.
    first: u8,
    current: u8,
    bytes: Vec<u8>,
    is_continued: bool,
}

impl Frames {
    pub(crate) fn new() -> Self {
        Self { head: Vec::new(), left: PREFACE, block: None, headers: Headers::new(), has_request: false }
    }

    /// Whether the client has sent the headers of a request.
    pub(crate) const fn has_request(&self) -> bool {
        self.has_request
    }

    /// The bytes that wait for the rest of their headers.
    pub(crate) fn held(&self) -> usize {
        self.block.as_ref().map_or(0, |block| block.bytes.len())
    }

    /// Takes bytes of the client, and appends those for h2 to `out`. It leaves the rest in `bytes` when `out` is long,
    /// because one byte of a header can stand for thousands. After an error, the connection must be closed.
    pub(crate) fn translate(&mut self, bytes: &mut Bytes, out: &mut Vec<u8>) -> io::Result<()> {
        while !bytes.is_empty() && out.len() < TURN {
            let length = bytes.len().min(if self.left == 0 { HEAD - self.head.len() } else { self.left });
            if 0 < self.left {
                self.left -= length;
                self.block.as_mut().map_or(&mut *out, |block| &mut block.bytes).extend_from_slice(&bytes[..length]);
            } else {
                self.head.extend_from_slice(&bytes[..length]);
                if let Ok(head) = self.head[..].try_into() {
                    self.head.clear();
                    self.begin_frame(head, out)?;
                }
            }
            bytes.advance(length);
            if self.left == 0 && self.head.is_empty() {
                self.end_frame(out)?;
            }
        }
        Ok(())
    }

    fn begin_frame(&mut self, head: [u8; HEAD], out: &mut Vec<u8>) -> io::Result<()> {
        let [a, b, c, kind, flags, stream @ ..] = head;
        self.left = u32::from_be_bytes([0, a, b, c]) as usize;
        match (&mut self.block, kind) {
            (None, DATA) if self.left == 0 && flags == 0 => {}
            (None, HEADERS) => {
                self.block =
                    Some(Block { stream, first: flags, current: flags, bytes: Vec::new(), is_continued: false });
            }
            (None, _) => out.extend_from_slice(&head),
            (Some(block), CONTINUATION) if block.stream == stream => {
                (block.current, block.is_continued) = (flags, true);
            }
            (Some(_), _) => return Err(invalid("a request's headers were interrupted by another frame")),
        }
        if self.block.is_some() && HEADER_BLOCK < self.held() + self.left {
            return Err(invalid(&format!("a request's headers are longer than {HEADER_BLOCK} bytes")));
        }
        Ok(())
    }

    fn end_frame(&mut self, out: &mut Vec<u8>) -> io::Result<()> {
        if let Some(block) = self.block.as_mut().filter(|block| !block.is_continued) {
            block.bytes = fields(take(&mut block.bytes), block.first)
                .ok_or_else(|| invalid("a HEADERS frame is shorter than its padding"))?;
        }
        let Some(block) = self.block.take_if(|block| block.current & END_HEADERS != 0) else { return Ok(()) };
        let start = out.len();
        out.extend([0, 0, 0, HEADERS, END_HEADERS | block.first & END_STREAM]);
        out.extend(block.stream);
        self.headers.select(&block.bytes, out).ok_or_else(|| invalid("a request's headers are not valid HPACK"))?;
        let length = (out.len() - start - HEAD) as u32;
        out[start..start + 3].copy_from_slice(&length.to_be_bytes()[1..]);
        self.has_request = true;
        Ok(())
    }
}

/// The payload of the first frame with headers, without its padding and its priority (RFC 9113, §6.2).
fn fields(mut payload: Vec<u8>, flags: u8) -> Option<Vec<u8>> {
    let (before, after) = if flags & PADDED == 0 { (0, 0) } else { (1, usize::from(*payload.first()?)) };
    let before = before + if flags & PRIORITY == 0 { 0 } else { 5 };
    payload.truncate(payload.len().checked_sub(after).filter(|end| before <= *end)?);
    payload.drain(..before);
    Some(payload)
}

fn invalid(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

/// The bytes that are read from one connection before the others get their turn. They hold a few hundred calls.
pub(crate) const TURN: usize = 16 << 10;
/// The bytes in the headers of a request, as they are sent. This is enough for tokens and traces. Longer headers cost
/// the connection.
pub(crate) const HEADER_BLOCK: usize = 256 << 10;
/// The lengths of the text that begins a connection, and of the head of a frame.
const PREFACE: usize = 24;
const HEAD: usize = 9;
// Kinds of frames.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const CONTINUATION: u8 = 9;
// Flags of frames with headers.
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
const PADDED: u8 = 8;
const PRIORITY: u8 = 0x20;

#[cfg(test)]
mod tests {
    use super::*;

    /// `:method: POST`, `:authority: a,b`, and `hasleader: true`. The last two enter the table.
    const SENT: &[u8] = b"\x83\x41\x03a,b\x40\x09hasleader\x04true";
    const KEPT: &[u8] = b"\0\x07:method\x04POST\0\x09hasleader\x04true";

    fn frame(kind: u8, flags: u8, payload: &[u8]) -> Vec<u8> {
        [&(payload.len() as u32).to_be_bytes()[1..], &[kind, flags, 0, 0, 0, 1], payload].concat()
    }

    /// What h2 gets if the frames arrive in pieces of this length.
    fn translated(frames: &[Vec<u8>], piece: usize) -> io::Result<Vec<u8>> {
        let (mut state, mut all) = (Frames::new(), Vec::new());
        for piece in [vec![0; PREFACE], frames.concat()].concat().chunks(piece) {
            let mut bytes = Bytes::copy_from_slice(piece);
            while !bytes.is_empty() {
                let mut out = Vec::new();
                state.translate(&mut bytes, &mut out)?;
                assert!(out.len() < 2 * TURN);
                all.extend(out);
            }
        }
        Ok(all.split_off(PREFACE))
    }

    #[test]
    fn only_headers_are_changed_however_they_are_divided() {
        let (data, last) = (frame(DATA, 0, SENT), frame(DATA, END_STREAM, &[]));
        let [first, second] = [END_STREAM, 0].map(|flag| frame(HEADERS, END_HEADERS | flag, KEPT));
        let expected = [data.clone(), first, second, last.clone()].concat();
        for cut in 0..=SENT.len() {
            let frames = [
                data.clone(),
                frame(HEADERS, END_STREAM | PADDED | PRIORITY, &[&[2, 0, 0, 0, 1, 9], &SENT[..cut], &[0, 0]].concat()),
                frame(CONTINUATION, 0, &[]),
                frame(CONTINUATION, END_HEADERS, &SENT[cut..]),
                frame(DATA, 0, &[]),
                frame(HEADERS, END_HEADERS, &[0x83, 0xbf, 0xbe]),
                last.clone(),
            ];
            (1..160).for_each(|piece| assert_eq!(translated(&frames, piece).unwrap(), expected, "{cut} {piece}"));
        }
    }

    #[test]
    fn short_frames_that_stand_for_long_headers_are_translated_in_portions() {
        let path = [&[0x44, 127, 0x80, 8][..], &[b'/'; 127 + (8 << 7)]].concat();
        let frames = [frame(HEADERS, END_HEADERS, &path), frame(HEADERS, END_HEADERS, &[0xbe]).repeat(100)];
        assert!(100 * path.len() < translated(&frames, usize::MAX).unwrap().len());
    }

    #[test]
    fn broken_headers_end_the_connection_with_their_cause() {
        let begin = frame(HEADERS, 0, &[]);
        for (frames, cause) in [
            ([begin.clone(), frame(DATA, 0, &[])], "interrupted"),
            ([begin.clone(), frame(CONTINUATION, 0, &[0x83; 1 << 14]).repeat(17)], "longer than"),
            ([begin, frame(CONTINUATION, END_HEADERS, &[0xbe])], "HPACK"),
            ([Vec::new(), frame(HEADERS, PADDED, &[1])], "padding"),
            ([Vec::new(), frame(HEADERS, PRIORITY, &[0; 4])], "padding"),
        ] {
            assert!(translated(&frames, 1_000).unwrap_err().to_string().contains(cause), "{cause}");
        }
    }
}
