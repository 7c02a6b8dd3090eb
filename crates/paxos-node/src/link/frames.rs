//! Reads and writes the frames that a connection carries after the handshake. Each frame holds a sequence of values.
//!
//! | from | to | values |
//! |---|---|---|
//! | a peer | a node | the process's messages |
//! | a node | a peer | a heartbeat at least once a second, which may report what the node has stored (see `pasts.rs`) |
//! | a client | a node | `(id u64, request)`. The client chooses the IDs and can have many requests in flight |
//! | a node | a client | responses (`Answer`s) in any order, each with its request's ID |
//!
//! ```text
//! frame:   16-byte paxos-codec header │ payload
//! payload: value │ value │ …                         without a key
//!          value │ value │ … │ 16-byte tag           with a key, which encrypts the values; see auth.rs
//! ```
//!
//! Values are batched into frames because a header, an authentication tag and a system call each cost more than a small
//! value does. An empty frame is a heartbeat. `hello.rs` describes the handshake.

use std::{io, ops::Range};

use paxos_codec::{
    EncodeError, FRAME_HEADER, Frames, MAX_PAYLOAD, close_frame, decode, decode_first, encode, encode_frame,
};
use serde::{Serialize, de::DeserializeOwned};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::{
    auth::{Authenticator, TAG_BYTES},
    error::ReadError,
};

/// Encodes `value` as a frame without an authentication tag.
pub(crate) fn to_frame<T: Serialize>(value: &T) -> Result<Vec<u8>, EncodeError> {
    let mut bytes = Vec::new();
    encode_frame(value, &mut bytes)?;
    Ok(bytes)
}

/// Packs outgoing values into authenticated frames and buffers them until the caller writes them to the connection.
pub(crate) struct Outbound {
    authenticator: Authenticator,
    /// The buffered frames. Only the last one can still be open.
    buffer: Vec<u8>,
    /// The offset in `buffer` of the frame that is still open for more values, if there is one.
    open_frame_start: Option<usize>,
    /// The number of bytes at the start of `buffer` that have already been written to the connection.
    written_len: usize,
}

impl Outbound {
    pub(crate) const fn new(authenticator: Authenticator) -> Self {
        Self { authenticator, buffer: Vec::new(), open_frame_start: None, written_len: 0 }
    }

    /// Appends a value to the open frame, or to a new frame if it doesn't fit.
    ///
    /// # Errors
    ///
    /// Fails without appending anything if the value can't be encoded or is too large for a frame.
    pub(crate) fn push<T: Serialize>(&mut self, value: &T) -> Result<(), EncodeError> {
        self.ensure_open_frame();
        let value_start = self.buffer.len();
        encode(value, &mut self.buffer)?;

        if self.buffer.len() - value_start > MAX_VALUE_BYTES {
            self.buffer.truncate(value_start);
            return Err(EncodeError::TooLong);
        }

        self.enforce_frame_limits(value_start);
        Ok(())
    }

    /// Like [`push`](Self::push), for a value that is already encoded. It must not be longer than [`MAX_VALUE_BYTES`].
    pub(crate) fn push_encoded(&mut self, value: &[u8]) {
        self.ensure_open_frame();
        let value_start = self.buffer.len();
        self.buffer.extend_from_slice(value);
        self.enforce_frame_limits(value_start);
    }

    /// Moves the value that was just appended to a new frame if it overflows the open one, then finishes the open frame
    /// if it has reached its target size.
    fn enforce_frame_limits(&mut self, value_start: usize) {
        let mut frame_start = self.ensure_open_frame();
        if self.buffer.len() > frame_start + FRAME_HEADER + MAX_VALUE_BYTES {
            let value = self.buffer.split_off(value_start);
            self.finish_frame();
            frame_start = self.ensure_open_frame();
            self.buffer.extend_from_slice(&value);
        }

        if self.buffer.len() > frame_start + TARGET_FRAME_BYTES {
            self.finish_frame();
        }
    }

    /// Appends a complete frame of encoded values, which must not exceed [`MAX_VALUE_BYTES`] in total. An empty frame
    /// is a heartbeat.
    pub(crate) fn push_frame(&mut self, values: &[u8]) {
        assert!(values.len() <= MAX_VALUE_BYTES, "{} bytes of values do not fit into a frame", values.len());
        self.finish_frame();
        self.ensure_open_frame();
        self.buffer.extend_from_slice(values);
        self.finish_frame();
    }

    /// Returns the number of bytes that haven't been written yet.
    pub(crate) fn unwritten_len(&self) -> usize {
        self.buffer.len() - self.written_len
    }

    /// Finishes the open frame and returns the bytes to write next.
    pub(crate) fn unwritten(&mut self) -> &[u8] {
        self.finish_frame();
        &self.buffer[self.written_len..]
    }

    /// Records that the first `length` bytes of [`unwritten`](Self::unwritten) have been written to the connection.
    pub(crate) fn mark_written(&mut self, length: usize) {
        self.written_len += length;

        if self.written_len == self.buffer.len() {
            self.buffer.clear();
            self.buffer.shrink_to(MAX_RETAINED_BYTES);
            self.written_len = 0;
        } else if self.written_len > MAX_RETAINED_BYTES {
            // Discard the written bytes, so that a buffer that is never fully written doesn't grow forever.
            self.buffer.drain(..self.written_len);
            self.open_frame_start = self.open_frame_start.map(|start| start - self.written_len);
            self.written_len = 0;
        }
    }

    /// Writes all buffered frames to a connection.
    pub(crate) async fn write_to(&mut self, writer: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let length = self.unwritten().len();
        writer.write_all(self.unwritten()).await?;
        self.mark_written(length);
        Ok(())
    }

    /// Returns the offset of the open frame, first starting a new frame if none is open.
    fn ensure_open_frame(&mut self) -> usize {
        let Self { buffer: bytes, open_frame_start, .. } = self;
        *open_frame_start.get_or_insert_with(|| {
            let start = bytes.len();
            bytes.extend_from_slice(&[0; FRAME_HEADER]);
            start
        })
    }

    /// Completes the open frame, if any, by sealing its payload and filling in its header.
    fn finish_frame(&mut self) {
        if let Some(frame_start) = self.open_frame_start.take() {
            self.authenticator.seal(&mut self.buffer, frame_start + FRAME_HEADER);
            close_frame(&mut self.buffer[frame_start..]);
        }
    }
}

/// Decodes a connection's incoming bytes into frames and values.
///
/// The caller performs the reads, so this type works with both blocking and asynchronous sockets. It holds at most one
/// frame and a read buffer, both of which stay small until [`Inbound::finish_handshake`] is called.
pub(crate) struct Inbound {
    /// Reassembles frames that span several reads.
    frames: Frames,
    authenticator: Authenticator,
    buffer: Vec<u8>,
    max_buffer_len: usize,
    /// The part of `buffer` that has been received but not yet parsed.
    unread: Range<usize>,
}

impl Inbound {
    pub(crate) fn new() -> Self {
        let mut frames = Frames::new();
        frames.limit(MAX_HANDSHAKE_BYTES);
        Self {
            frames,
            authenticator: Authenticator::disabled(),
            buffer: vec![0; MAX_HANDSHAKE_BYTES],
            max_buffer_len: MAX_HANDSHAKE_BYTES,
            unread: 0..0,
        }
    }

    /// Marks the end of the handshake. Later frames may be full size and are verified by `authenticator`.
    pub(crate) fn finish_handshake(&mut self, authenticator: Authenticator) {
        self.frames.limit(MAX_PAYLOAD);
        self.authenticator = authenticator;
        self.max_buffer_len = MAX_READ_BYTES;
    }

    /// Returns the payload of the next frame. `None` means that all received bytes have been consumed and the caller
    /// must read more into [`read_buffer`](Self::read_buffer).
    pub(crate) fn next_payload(&mut self) -> Result<Option<&[u8]>, ReadError> {
        let mut unread = &self.buffer[self.unread.clone()];
        let payload = self.frames.pull_mut(&mut unread)?;
        self.unread.start = self.unread.end - unread.len();
        payload.map(|payload| self.authenticator.open(payload)).transpose()
    }

    /// Decodes the next frame as a single value, if the frame has arrived.
    pub(crate) fn decode_next_frame<T: DeserializeOwned>(&mut self) -> Result<Option<T>, ReadError> {
        Ok(self.next_payload()?.map(decode).transpose()?)
    }

    /// Calls `on_value` with every value that has arrived and its size in bytes, and returns whether any frame was
    /// empty. Afterwards, the caller must read more into [`read_buffer`](Self::read_buffer).
    pub(crate) fn for_each_value<T: DeserializeOwned>(
        &mut self,
        mut on_value: impl FnMut(T, usize),
    ) -> Result<bool, ReadError> {
        let mut has_empty_frame = false;
        while let Some(mut payload) = self.next_payload()? {
            has_empty_frame |= payload.is_empty();
            while !payload.is_empty() {
                let len_before = payload.len();
                let value = decode_first(&mut payload)?;
                // A value that consumes no bytes would make this loop run forever.
                if payload.len() == len_before {
                    return Err(ReadError::Protocol("a frame contains a value of zero length".into()));
                }
                on_value(value, len_before - payload.len());
            }
        }
        Ok(has_empty_frame)
    }

    /// Returns the buffer for the next read. Call this only after all received bytes have been consumed.
    ///
    /// The buffer grows whenever a read fills it, so a busy connection needs few reads and a quiet one needs little
    /// memory.
    pub(crate) fn read_buffer(&mut self) -> &mut [u8] {
        if self.unread.end == self.buffer.len() && self.buffer.len() < self.max_buffer_len {
            let length = (READ_BUFFER_GROWTH_FACTOR * self.buffer.len()).min(self.max_buffer_len);
            self.buffer.resize(length, 0);
        }
        &mut self.buffer
    }

    /// Performs a single read from a connection.
    pub(crate) async fn read_from(&mut self, reader: &mut (impl AsyncRead + Unpin)) -> Result<(), ReadError> {
        let length = reader.read(self.read_buffer()).await?;
        self.mark_filled(length)
    }

    /// Records that `length` bytes were read into [`read_buffer`](Self::read_buffer). A length of 0 means that the
    /// other end has closed the connection.
    pub(crate) fn mark_filled(&mut self, length: usize) -> Result<(), ReadError> {
        self.unread = 0..length;
        match length {
            0 if self.frames.is_mid_frame() => {
                Err(ReadError::Protocol("the connection was closed in the middle of a frame".into()))
            }
            0 => Err(ReadError::Closed),
            _ => Ok(()),
        }
    }
}

/// The maximum payload size, and the size of the read buffer, until the handshake has finished.
pub(crate) const MAX_HANDSHAKE_BYTES: usize = 1024;
/// The maximum total size of the values in a frame, which is the maximum payload size minus the tag.
pub(crate) const MAX_VALUE_BYTES: usize = MAX_PAYLOAD - TAG_BYTES;
/// A frame is finished once it exceeds this size. Larger frames would barely reduce the overhead of headers and tags,
/// and would make the receiver wait longer for the first value.
pub(super) const TARGET_FRAME_BYTES: usize = 64 * 1024;
/// The most memory that the write buffer keeps allocated once everything has been written.
const MAX_RETAINED_BYTES: usize = 256 * 1024;
/// The maximum size of the read buffer, and therefore of a single read.
const MAX_READ_BYTES: usize = 256 * 1024;
/// The factor by which the read buffer grows when a read fills it.
const READ_BUFFER_GROWTH_FACTOR: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::{
        auth::{Secret, Side},
        key::Key,
    };

    /// Returns the sending and the receiving end of one direction of a connection that has a key.
    fn authenticated_pair() -> (Outbound, Inbound) {
        let secret = Secret::new(&Key::from_bytes([1; 32]), [b"hello", b"node"]);
        let mut inbound = Inbound::new();
        let (_, node_incoming) = secret.authenticators(Side::Node);
        inbound.finish_handshake(node_incoming);

        let (caller_outgoing, _) = secret.authenticators(Side::Caller);
        (Outbound::new(caller_outgoing), inbound)
    }

    /// Feeds `bytes` to `inbound` in chunks of at most `chunk_len` bytes, and returns the decoded values.
    fn receive_in_chunks<T: DeserializeOwned>(
        inbound: &mut Inbound,
        bytes: &[u8],
        chunk_len: usize,
    ) -> Result<Vec<T>, ReadError> {
        let mut values = Vec::new();
        let mut rest = bytes;
        while !rest.is_empty() {
            let buffer = inbound.read_buffer();
            let length = chunk_len.min(rest.len()).min(buffer.len());
            buffer[..length].copy_from_slice(&rest[..length]);
            rest = &rest[length..];

            inbound.mark_filled(length)?;
            inbound.for_each_value(|value, _| values.push(value))?;
        }
        Ok(values)
    }

    #[test]
    fn values_are_decoded_whatever_the_chunk_size() {
        for chunk_len in 1..70 {
            let (mut outbound, mut inbound) = authenticated_pair();
            outbound.push(&1_u64).unwrap();
            outbound.push(&2_u64).unwrap();
            let mut bytes = outbound.unwritten().to_vec();
            outbound.mark_written(bytes.len());
            assert_eq!(bytes.len(), FRAME_HEADER + 8 + 8 + TAG_BYTES, "two values share a frame");

            outbound.push_frame(&[]);
            outbound.push(&3_u64).unwrap();
            bytes.extend_from_slice(outbound.unwritten());
            assert_eq!(receive_in_chunks::<u64>(&mut inbound, &bytes, chunk_len).unwrap(), [1, 2, 3]);

            assert!(matches!(inbound.mark_filled(0), Err(ReadError::Closed)));
            receive_in_chunks::<u64>(&mut inbound, &bytes[..1], chunk_len).unwrap();
            assert!(matches!(inbound.mark_filled(0), Err(ReadError::Protocol(_))), "closed in the middle of a frame");
        }
    }

    #[test]
    fn large_values_are_spread_over_several_frames() {
        let (mut outbound, mut inbound) = authenticated_pair();
        let largest_value = "x".repeat(MAX_VALUE_BYTES - 8); // a string's length prefix takes 8 bytes
        let values = [
            "a".to_owned(),
            largest_value,
            "b".to_owned(),
            "y".repeat(TARGET_FRAME_BYTES),
            "z".repeat(TARGET_FRAME_BYTES),
            "c".to_owned(),
        ];
        let mut bytes = Vec::new();

        for value in &values {
            outbound.push(value).unwrap();
        }
        assert_eq!(outbound.push(&"x".repeat(MAX_VALUE_BYTES - 7)), Err(EncodeError::TooLong));

        while outbound.unwritten_len() > 0 {
            let length = outbound.unwritten().len().min(50_000);
            bytes.extend_from_slice(&outbound.unwritten()[..length]);
            outbound.mark_written(length);
        }

        assert!(receive_in_chunks::<String>(&mut inbound, &bytes, usize::MAX).unwrap() == values);
        assert!(inbound.read_buffer().len() <= MAX_READ_BYTES);
    }
}
