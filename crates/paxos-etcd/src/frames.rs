//! Filters a client's HTTP/2 frames (RFC 9113, §4.1) before the `h2` crate sees them, removing what h2 would reject but
//! etcd accepts.
//!
//! A request's headers are rewritten as a single short frame (see `headers.rs`). Empty DATA frames are dropped, because
//! h2 closes a connection after 100 of them and has no setting to change that. All other bytes pass through unchanged.
//!
//! `paxos-fuzz` also compiles this file and `headers.rs`, so they must not use any other module of this crate.

use std::{io, mem::take};

use prost::bytes::{Buf as _, Bytes};

use super::headers::HeaderFilter;

/// The frame filter for one connection. It works incrementally, so the input can be split at any byte.
pub(crate) struct Frames {
    /// The bytes of the next frame header that have been read so far.
    frame_header: Vec<u8>,
    /// The number of bytes remaining in the current payload, or in the connection preface.
    remaining_bytes: usize,
    /// The header block that is being received, if any. Its frames are buffered instead of forwarded.
    block: Option<HeaderBlock>,
    header_filter: HeaderFilter,
    has_request: bool,
}

/// A request's encoded header block while it is being received. It can span several frames.
struct HeaderBlock {
    stream_id: [u8; 4],
    /// The flags of the HEADERS frame that started the block.
    first_flags: u8,
    /// The flags of the frame that is being read.
    current_flags: u8,
    bytes: Vec<u8>,
    /// Whether the frame that is being read is a CONTINUATION frame.
    in_continuation: bool,
}

impl Frames {
    pub(crate) fn new() -> Self {
        Self {
            frame_header: Vec::new(),
            remaining_bytes: PREFACE_BYTES,
            block: None,
            header_filter: HeaderFilter::new(),
            has_request: false,
        }
    }

    /// Returns whether the client has sent the complete headers of at least one request.
    pub(crate) const fn has_request(&self) -> bool {
        self.has_request
    }

    /// Returns the number of bytes that are buffered for an incomplete header block.
    pub(crate) fn held(&self) -> usize {
        self.block.as_ref().map_or(0, |block| block.bytes.len())
    }

    /// Consumes the client's bytes from `input` and appends the bytes for h2 to `output`.
    ///
    /// Stops early once `output` holds [`TURN`] bytes, because one byte of compressed headers can expand to thousands.
    /// After an error, the connection must be closed.
    pub(crate) fn translate(&mut self, input: &mut Bytes, output: &mut Vec<u8>) -> io::Result<()> {
        while !input.is_empty() && output.len() < TURN {
            // Consume the rest of the current frame header or payload, or as much of it as has arrived.
            let in_payload = self.remaining_bytes > 0;
            let missing_bytes =
                if in_payload { self.remaining_bytes } else { FRAME_HEADER_BYTES - self.frame_header.len() };
            let chunk_len = input.len().min(missing_bytes);

            if in_payload {
                self.remaining_bytes -= chunk_len;
                match &mut self.block {
                    Some(block) => block.bytes.extend_from_slice(&input[..chunk_len]),
                    None => output.extend_from_slice(&input[..chunk_len]),
                }
            } else {
                self.frame_header.extend_from_slice(&input[..chunk_len]);
                if let Ok(frame_header) = self.frame_header[..].try_into() {
                    self.frame_header.clear();
                    self.start_frame(frame_header, output)?;
                }
            }
            input.advance(chunk_len);

            if self.remaining_bytes == 0 && self.frame_header.is_empty() {
                self.finish_frame(output)?;
            }
        }
        Ok(())
    }

    /// Handles a complete frame header by forwarding it, dropping it, or starting or continuing a header block.
    fn start_frame(&mut self, frame_header: [u8; FRAME_HEADER_BYTES], output: &mut Vec<u8>) -> io::Result<()> {
        let [length_high, length_middle, length_low, frame_type, flags, stream_id @ ..] = frame_header;
        self.remaining_bytes = u32::from_be_bytes([0, length_high, length_middle, length_low]) as usize;

        match (&mut self.block, frame_type) {
            // Drop an empty DATA frame, unless it has a flag such as END_STREAM.
            (None, DATA) if self.remaining_bytes == 0 && flags == 0 => {}
            (None, HEADERS) => {
                self.block = Some(HeaderBlock {
                    stream_id,
                    first_flags: flags,
                    current_flags: flags,
                    bytes: Vec::new(),
                    in_continuation: false,
                });
            }
            (None, _) => output.extend_from_slice(&frame_header),
            (Some(block), CONTINUATION) if block.stream_id == stream_id => {
                block.current_flags = flags;
                block.in_continuation = true;
            }
            (Some(_), _) => return Err(invalid_data("a request's headers were interrupted by another frame")),
        }

        if self.block.is_some() && self.held() + self.remaining_bytes > MAX_HEADER_BLOCK_BYTES {
            return Err(invalid_data(&format!("a request's headers are longer than {MAX_HEADER_BLOCK_BYTES} bytes")));
        }
        Ok(())
    }

    /// Handles the end of a frame. If it completes a header block, writes the filtered block as one HEADERS frame.
    fn finish_frame(&mut self, output: &mut Vec<u8>) -> io::Result<()> {
        // Only a block's first frame can have padding and priority fields.
        if let Some(block) = &mut self.block
            && !block.in_continuation
        {
            block.bytes = header_block_fragment(take(&mut block.bytes), block.first_flags)
                .ok_or_else(|| invalid_data("a HEADERS frame is shorter than its padding"))?;
        }
        let Some(block) = self.block.take_if(|block| block.current_flags & END_HEADERS != 0) else { return Ok(()) };

        // Write the frame with a length of 0, and fill in the length once it is known.
        let frame_start = output.len();
        // Of the original flags, only END_STREAM is kept.
        output.extend([0, 0, 0, HEADERS, END_HEADERS | block.first_flags & END_STREAM]);
        output.extend(block.stream_id);
        self.header_filter
            .filter(&block.bytes, output)
            .ok_or_else(|| invalid_data("a request's headers are not valid HPACK"))?;
        let payload_len = (output.len() - frame_start - FRAME_HEADER_BYTES) as u32;
        output[frame_start..frame_start + 3].copy_from_slice(&payload_len.to_be_bytes()[1..]);

        self.has_request = true;
        Ok(())
    }
}

/// Strips the padding and the priority fields from the payload of a HEADERS frame (RFC 9113, §6.2). Returns `None` if
/// the payload is too short to contain them.
fn header_block_fragment(mut payload: Vec<u8>, flags: u8) -> Option<Vec<u8>> {
    let (pad_length_bytes, padding_bytes) =
        if flags & PADDED == 0 { (0, 0) } else { (1, usize::from(*payload.first()?)) };
    let priority_bytes = if flags & PRIORITY == 0 { 0 } else { PRIORITY_FIELDS_BYTES };

    let start = pad_length_bytes + priority_bytes;
    let end = payload.len().checked_sub(padding_bytes)?;
    if end < start {
        return None;
    }

    payload.truncate(end);
    payload.drain(..start);
    Some(payload)
}

fn invalid_data(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

/// The number of bytes that are read from one connection before the others get a turn. This is enough for a few hundred
/// calls.
pub(crate) const TURN: usize = 16 << 10;
/// The maximum size of a request's headers on the wire, which is enough for tokens and tracing data. A client that
/// exceeds it is disconnected.
pub(crate) const MAX_HEADER_BLOCK_BYTES: usize = 256 << 10;
/// The length of the fixed text with which a client opens a connection.
const PREFACE_BYTES: usize = 24;
/// The length of a frame header: a three-byte payload length, the type, the flags and a four-byte stream ID.
const FRAME_HEADER_BYTES: usize = 9;
/// The length of the stream dependency and the weight, which a HEADERS frame has if its PRIORITY flag is set.
const PRIORITY_FIELDS_BYTES: usize = 5;

// Frame types.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const CONTINUATION: u8 = 9;

// Flags of HEADERS and CONTINUATION frames.
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
const PADDED: u8 = 8;
const PRIORITY: u8 = 0x20;

#[cfg(test)]
mod tests {
    use super::*;

    /// `:method: POST`, `:authority: a,b` and `hasleader: true`. The last two are added to the dynamic table.
    const SENT_BLOCK: &[u8] = b"\x83\x41\x03a,b\x40\x09hasleader\x04true";
    /// The same headers after filtering: uncompressed, and without `:authority`.
    const FILTERED_BLOCK: &[u8] = b"\0\x07:method\x04POST\0\x09hasleader\x04true";

    /// Encodes a frame on stream 1.
    fn frame(frame_type: u8, flags: u8, payload: &[u8]) -> Vec<u8> {
        [&(payload.len() as u32).to_be_bytes()[1..], &[frame_type, flags, 0, 0, 0, 1], payload].concat()
    }

    /// Returns what h2 receives if the frames arrive in chunks of `chunk_size` bytes.
    fn translate_in_chunks(frames: &[Vec<u8>], chunk_size: usize) -> io::Result<Vec<u8>> {
        let mut filter = Frames::new();
        let mut received = Vec::new();

        for chunk in [vec![0; PREFACE_BYTES], frames.concat()].concat().chunks(chunk_size) {
            let mut input = Bytes::copy_from_slice(chunk);
            while !input.is_empty() {
                let mut output = Vec::new();
                filter.translate(&mut input, &mut output)?;
                assert!(output.len() < 2 * TURN);
                received.extend(output);
            }
        }

        Ok(received.split_off(PREFACE_BYTES))
    }

    #[test]
    fn only_headers_are_rewritten_however_the_input_is_split() {
        let data = frame(DATA, 0, SENT_BLOCK);
        let final_data = frame(DATA, END_STREAM, &[]);
        let [first, second] = [END_STREAM, 0].map(|flag| frame(HEADERS, END_HEADERS | flag, FILTERED_BLOCK));
        let expected = [data.clone(), first, second, final_data.clone()].concat();

        for split_at in 0..=SENT_BLOCK.len() {
            let frames = [
                data.clone(),
                frame(
                    HEADERS,
                    END_STREAM | PADDED | PRIORITY,
                    // The pad length, the priority fields, the start of the block, and two bytes of padding.
                    &[&[2, 0, 0, 0, 1, 9], &SENT_BLOCK[..split_at], &[0, 0]].concat(),
                ),
                frame(CONTINUATION, 0, &[]),
                frame(CONTINUATION, END_HEADERS, &SENT_BLOCK[split_at..]),
                frame(DATA, 0, &[]),
                // A second request, which refers to the same three headers by their table indexes.
                frame(HEADERS, END_HEADERS, &[0x83, 0xbf, 0xbe]),
                final_data.clone(),
            ];
            for chunk_size in 1..160 {
                assert_eq!(translate_in_chunks(&frames, chunk_size).unwrap(), expected, "{split_at} {chunk_size}");
            }
        }
    }

    #[test]
    fn highly_compressed_headers_are_expanded_a_little_at_a_time() {
        // The first request adds a long path to the dynamic table, and 100 more refer to it with a single byte.
        let path = [&[0x44, 127, 0x80, 8][..], &[b'/'; 127 + (8 << 7)]].concat();
        let frames = [frame(HEADERS, END_HEADERS, &path), frame(HEADERS, END_HEADERS, &[0xbe]).repeat(100)];
        assert!(translate_in_chunks(&frames, usize::MAX).unwrap().len() > 100 * path.len());
    }

    #[test]
    fn malformed_headers_fail_with_a_specific_error() {
        let unfinished_headers = frame(HEADERS, 0, &[]);
        for (frames, expected_error) in [
            ([unfinished_headers.clone(), frame(DATA, 0, &[])], "interrupted"),
            ([unfinished_headers.clone(), frame(CONTINUATION, 0, &[0x83; 1 << 14]).repeat(17)], "longer than"),
            ([unfinished_headers, frame(CONTINUATION, END_HEADERS, &[0xbe])], "HPACK"),
            ([Vec::new(), frame(HEADERS, PADDED, &[1])], "padding"),
            ([Vec::new(), frame(HEADERS, PRIORITY, &[0; 4])], "padding"),
        ] {
            assert!(
                translate_in_chunks(&frames, 1_000).unwrap_err().to_string().contains(expected_error),
                "{expected_error}"
            );
        }
    }
}
